"""Only the accepted attempt of a task gets the name of its product. R223"""
import itertools
import signal

import rig
from rig import NO_PROBE, UPLOAD, VERBS
from store import HANG_UP, LOST_REPLY
from support import harness

WRITE = ("--return=out/{}", "--shell", 'echo {} >> "$HOME/runs"; echo new > out/{}; echo made {}')


class AttemptTest(rig.ClusterTest):
    def test_the_late_upload_of_a_lost_worker_only_adds_a_staged_object(self):
        upload = self.store.hold(UPLOAD)
        self.start_command("submit", "submit", "--wait", *self.remote, "--return=out/{}", "--shell",
                           "echo $FANMILL_ATTEMPT > out/{}", ":::", "a")
        self.await_request(upload)
        self.freeze("node1")
        self.start_host("node2")
        self.assert_ends("submit")
        self.assertEqual((self.store.tree("out"), self.store.staged()), ({"a": "2\n"}, []))
        upload.end()
        for pid in self.rclones():  # The worker itself might stop the upload.
            rig.signal_family(pid, signal.SIGCONT)
        self.until(self.store.staged)
        rig.signal_family(self.parts["node1"].pid, signal.SIGCONT)
        self.publish(1)
        self.assertEqual(self.take_products(), {"a": "2\n"})
        self.assertEqual(self.store.seen("(put|copy) out/a"), ["copy out/a"])

    def test_a_failed_attempt_replaces_nothing(self):
        for verb in VERBS:
            self.store.put("out/9", "old\n")
            self.fanmill(*verb, *self.remote, "--retries=1", "--return=out/{}", "--shell",
                         "echo $FANMILL_ATTEMPT > out/{}; test $FANMILL_ATTEMPT = {}", ":::", 2, 9,
                         code=1)
            self.assertEqual(self.take_products(), {"2": "2\n", "9": "old\n"})

    def test_a_later_batch_replaces_a_product_of_the_same_size(self):
        batches = [self.finished_batch("--return=out/a", "--shell", "echo {} > out/a", ":::", value)
                   for value in (1, 2)]
        for batch in batches:
            self.publish(batch)
            self.assertEqual(self.store.tree("out"), {"a": f"{batch}\n"})

    def test_the_later_of_two_tasks_with_one_path_gets_another_name(self):
        for verb in VERBS:
            words = (*verb, *self.remote, "--return=out/a", "--shell", "echo {} > out/a", ":::")
            self.fanmill(*words, 0, 0)
            self.assertEqual(self.take_products(), {"a": "0\n"})
            self.assertIn("both returned 'out/a'", self.fanmill(*words, 1, 2, code=1).stderr)
            self.assertIn(self.take_products(), ({"a": "1\n", "a.task-2": "2\n"},
                                                 {"a": "2\n", "a.task-1": "1\n"}))

    def test_a_product_hides_no_folder_and_is_hidden_by_no_object(self):
        old = {"d/keep": "mine", "f": "mine"}
        for name, text in old.items():
            self.store.put(f"out/{name}", text)
        done = self.wait(*self.remote, "--return={}", "touch", ":::", "out/d", "out/f/x", code=5)
        self.assertIn("'out/d' is a folder", done.stderr)
        self.assertIn("'out/f' is an object", done.stderr)
        self.assertEqual(self.store.seen("copy out/[df]"), [])
        for name in old:
            self.store.delete(f"out/{name}")
        self.until(lambda: not self.store.lists_folder("out/d"))
        self.publish(1)
        self.assertEqual(self.take_products(), {"d": "", "f/x": ""})

    def test_that_also_holds_across_retry_and_continue(self):
        for first, again in zip(VERBS, (("retry", "--wait", 1), ("continue", "--failed"))):
            (self.folder / "2").touch()
            self.fanmill(*first, *self.remote, "--return=out/a", "--shell",
                         'echo {} > out/a; ! rm "$HOME"/{}', ":::", 1, 2, code=1)
            self.assertIn("both returned 'out/a'", self.fanmill(*again, code=1).stderr)
            self.assertEqual(self.take_products(), {"a": "1\n", "a.task-2": "2\n"})

    def test_the_file_of_a_failure_does_not_replace_that_of_its_retry(self):
        self.finished_batch("--return=out/a", "--return-failed=out/a", "--shell",
                            'echo {}$GOOD > out/a; test "$GOOD"', ":::", "a", code=1)
        self.fanmill("retry", "--wait", "--env=GOOD=1", 1)
        self.publish(1, code=1)
        self.assertEqual(self.take_products(), {"a": "a1\n"})

    def test_an_edit_of_a_sent_object_stays(self):
        for name in "ab":
            self.store.put(f"out/{name}", "old\n")
        self.finished_batch("--send=out/{}", *WRITE, ":::", "a", "b")
        self.store.put("out/b", "own\n")
        self.publish(1, code=1)
        self.assertEqual(self.take_products(), {"a": "new\n", "b": "own\n", "b.task-2": "new\n"})


class PublishingTest(rig.ClusterTest):
    def test_a_reader_may_be_killed_before_each_request(self):
        for step in itertools.count():
            self.store.put("out/a", "old\n")
            batch = self.finished_batch(*WRITE, ":::", "a")
            request, name = self.store.hold(NO_PROBE, skip=step), f"reader{step}"
            self.start_command(name, "results", "--return-to=.", batch)
            if not self.await_request(request, name):
                break
            self.kill(name)
            self.until(lambda: len(self.rclones()) == 1)
            request.end(HANG_UP)
            products = {"a": "new\n", ".fanmill-replaced/a.1": "old\n"}
            if "made" in (self.folder / f"{name}.log").read_text():
                self.assertEqual(self.store.tree("out"), products)
            self.assertEqual(self.publish(batch).stdout, "made a\n")
            # A move is a copy and a deletion, and a kill between them repeats the copy.
            self.assertIn(self.take_products(),
                          (products, {**products, ".fanmill-replaced/a.2": "old\n"}))
            self.assertEqual(self.take_runs(), "a")
        self.assertGreater(step, 4)

    def test_continue_completes_a_run_that_was_killed_while_it_published(self):
        for pattern in UPLOAD, "copy out/a", r"delete out/\.fanmill/\d":
            request = self.store.hold(pattern)
            self.start_command("run", "run", *self.remote, *WRITE, ":::", "a")
            self.await_request(request)
            self.kill("run")
            self.until(lambda: not self.rclones())
            request.end(HANG_UP)
            self.until(lambda: self.fanmill("continue", code=None).returncode == 0)
            self.assertEqual(self.take_products(), {"a": "new\n"})

    def test_a_reader_may_overtake_another_one_within_a_move(self):
        self.finished_batch(*WRITE, ":::", "a")
        copy = self.store.hold("copy out/a")
        self.start_command("slow", "results", "--return-to=.", 1)
        self.await_request(copy)
        self.publish(1)
        copy.end()
        self.assert_ends("slow")
        self.assertEqual(self.take_products(), {"a": "new\n"})

    def test_two_readers_keep_all_products_of_one_path(self):
        self.finished_batch("--return=out/a", "--shell", "echo {} > out/a", ":::", *"123456")
        copies = self.store.hold("copy out/a$", times=2)
        for name in "first", "second":
            self.start_command(name, "results", "--return-to=.", 1)
        self.await_request(copies, count=2)
        copies.end()
        for name in "first", "second":
            self.assert_ends(name, 1)
        self.assertEqual(sorted(self.take_products().values()), [f"{n}\n" for n in "123456"])

    def test_lost_replies_do_no_harm(self):
        rules = [self.store.fail(pattern, LOST_REPLY, times=1)
                 for pattern in (UPLOAD, "copy out/a", r"delete out/\.fanmill/\d")]
        self.wait(*self.remote, *WRITE, ":::", "a")
        self.assertTrue(all(rule.taken for rule in rules))
        self.assertEqual((self.take_products(), self.take_runs()), ({"a": "new\n"}, "a"))

    def test_a_lost_staged_object_is_named_and_spares_the_other_products(self):
        self.store.put("out/a", "old\n")
        self.finished_batch("--return=out/{}", "--shell", "echo {}{}{} > out/{}", ":::", "a", "b")
        for key in self.store.staged():
            if self.store.bucket.get(self.store.prefix + key) == b"aaa\n":
                self.store.delete(key)
        self.assertRegex(self.publish(1, code=5).stderr, "'out/a' is lost")
        self.assertEqual(self.store.tree("out"), {"a": "old\n", "b": "bbb\n"})


if __name__ == "__main__":
    harness.main()
