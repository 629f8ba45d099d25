"""A retry knows the other retries of its batch, and keeps its order and its files."""
import os

from support import harness
from support.cluster import SERVERS, ClusterTest
from support.harness import PATIENCE_S

MENDED = ("--shell", "test -e ok{} && echo {} > out{}")
AWAIT_GO = "until test -e go; do sleep 0.02; done"


class RetryFamilyTest(ClusterTest):
    slots = 4

    def touch(self, *names):
        for name in names:
            (self.folder / name).touch()

    def write(self, name, text):
        (self.folder / name).write_text(text)
        (self.folder / name).chmod(0o755)

    def files(self, glob):
        return {path.name: path.read_text().strip() for path in self.folder.glob(glob)}

    def ended(self, *words, code=1):
        batch = self.submit(*words)
        self.fanmill("wait", batch, code=code)
        return batch

    def retry(self, *words):
        return int(self.fanmill("retry", *words).stdout)

    def printed(self, *words, code=0):
        return sorted(self.fanmill(*words, code=code).stdout.split())

    def assert_awaits(self, batch, earlier):
        self.assertIn(f"waiting for batch {earlier} to", self.fanmill("status", batch).stdout)

    def test_a_second_retry_leaves_out_the_tasks_of_the_first(self):  # R190
        self.ended("--shell", "echo {}; test -e ok{}", ":::", 1, 2, 3)
        self.touch("ok1")
        self.fanmill("retry", "--wait", 1, code=1)
        self.assertIn("fanmill retry 1", self.fanmill("wait", 1, code=1).stderr)
        held = self.retry("--hold", "2.2")
        self.restart(*SERVERS)
        self.touch("ok3")
        self.assertEqual(self.printed("results", self.retry(1)), ["3"])
        said = self.fanmill("wait", 1, code=1).stderr
        self.assertIn("1,3 have succeeded in batches 2,4; task 1.2 has not ended in batch 3", said)
        self.assertNotIn("fanmill retry", said)
        waiting = self.start("retry", "fanmill", "retry", "--wait", "1")
        self.until(lambda: "batch 3: waiting" in (self.folder / "retry.log").read_text())
        self.fanmill("start", held)
        self.assertEqual(waiting.wait(PATIENCE_S), 1)
        self.assertEqual(self.printed("retry", "--wait", "1.1"), ["1"])
        self.assert_refused(2, "--retry-on requires --retries", "retry", "--retry-on=3", 1)

    def test_simultaneous_retries_repeat_each_task_once(self):  # R190
        self.ended("--shell", "test -e ok && echo {} >> runs", ":::", 1, 2)
        self.touch("ok")
        commands = [self.start(f"retry{at}", "fanmill", "retry", "--wait", "--failed", name)
                    for at, name in enumerate(("1.1", "1", "1", "1", "1.2", "1"))]
        self.assertEqual({each.wait(PATIENCE_S) for each in commands}, {0}, self.logs())
        self.assertCountEqual(self.files("runs")["runs"].split(), "12")

    def test_a_new_batch_follows_the_retries_of_a_failed_one(self):  # R191
        self.touch("ok1")
        self.ended(*MENDED, ":::", 1, 2, 3, 4)
        self.touch("ok2", "ok3", "ok4")
        self.fanmill("retry", "--wait", "1.2")
        third = self.retry("--hold", "1.3")
        cat = ("cat", "out{}", ":::", 1, 2, 3, 4)
        self.ended("--after=1", *cat, code=3)
        each = self.submit("--after-each=1", *cat)
        fourth = self.retry("--hold", 1)
        whole = self.submit(f"--after=1,{fourth}", *cat)
        self.fanmill("start", third)
        self.assertEqual(self.printed("results", each, code=1), list("123"))
        self.assert_awaits(whole, fourth)
        self.fanmill("start", fourth)
        self.assertEqual(self.printed("results", whole), list("1234"))
        self.assertEqual(self.printed("retry", "--wait", each), ["4"])
        for order in "--after=1", "--after-each=1":
            self.assertEqual(self.printed("submit", "--wait", order, *cat), list("1234"))

    def test_a_new_batch_gets_no_file_from_before_a_retry(self):  # R191, R194
        self.write("mid", "old")
        self.ended("--return={}", "--shell", 'test "$V" && echo new > {}', ":::", "mid")
        self.fanmill("wait", self.retry("--env=V=1", 1))
        for order in "--after=1", "--after-each=1", "--after-any=1":
            self.assert_refused(2, "--return-to . 2", "submit", order, "cat", ":::", "mid")
        self.fanmill("retry", "--wait", 1)  # It has nothing to run, but files to write.
        self.assertEqual(self.files("mid"), {"mid": "new"})

    def test_after_any_awaits_a_retry_that_may_rewrite_its_input(self):  # R191
        self.ended("false", ":::", 1)
        again = self.retry("--hold", 1)
        self.assert_awaits(self.submit("--after-any=1", "true", ":::", 1), again)

    def test_a_changed_file_of_pipe_is_refused(self):  # R192
        self.ended("--shell", 'echo half$V > {}; test "$V"', ":::", "rows")
        self.ended("--after-each=1", "--pipe", "-a", "rows", "cat")
        self.ended("--pipe", "-a", "rows", "false")
        self.assertEqual(self.fanmill("retry", "--dry-run", "--resend", 3).stderr, "")
        again = self.retry("--hold", "--env=V=way", 1)
        self.assert_refused(2, "'rows' would be out of date", "retry", "--cancelled", 2)
        self.fanmill("start", again)
        self.fanmill("wait", again)
        self.assert_refused(2, "rows' has changed", "retry", "--cancelled", 2)
        self.assert_refused(2, "rows' has changed", "retry", "--resend", 3)
        self.assert_refused(2, "rows' has changed", "retry", 3)
        self.fanmill("retry", "--resend", "--allow-stale", "3.1")

    def test_a_retry_shares_the_limit_of_its_batch(self):  # R163
        self.submit("--max-running=1", "--shell",
                    f"test {{}} = 1 && exec test -e go; touch began; {AWAIT_GO}", ":::", 1, 2)
        self.until((self.folder / "began").exists)
        self.until(lambda: self.fanmill("retry", "--dry-run", 1).stdout)
        shared = self.retry(1)
        self.fanmill("retry", "--wait", "--max-running=2", "1.1", code=1)
        self.touch("go")
        self.fanmill("wait", shared)

    def test_a_chain_of_retries_keeps_each_condition(self):  # R191
        self.submit("--hold", "touch", ":::", "slow")
        self.ended(*MENDED, ":::", 1)
        self.ended("--after=1,2", "ls", "slow", ":::", "out1", code=3)
        self.assert_refused(2, "task 2.1, which has not succeeded; first run: fanmill retry 2.",
                            "retry", "--cancelled", 3)
        self.fanmill("retry", "--wait", "--cancelled", "--no-order", 3, code=1)
        again = self.retry("--hold", 2)
        last = self.retry("--cancelled", "--after", again, 3)
        self.fanmill("start", again)
        self.fanmill("wait", last, code=3)
        self.touch("ok1")
        self.fanmill("retry", "--wait", 2)
        last = self.retry("--cancelled", last)
        self.assert_awaits(last, 1)
        self.fanmill("start", 1)
        self.assertEqual(self.printed("results", last), ["out1", "slow"])

    def test_the_tasks_that_a_halt_left_undone_count(self):  # R191
        self.submit("--hold", "--max-running=1", "--halt=now,fail=1", "--shell",
                    f"test {{}} = 1 || {AWAIT_GO}; test -e go && echo {{}} > out{{}}",
                    ":::", 1, 2, 3)
        self.fanmill("exec", "--detach", "--after=1", "sh", "-c", "cat out*")
        self.fanmill("start", 1)
        self.fanmill("wait", 2, code=3)
        self.touch("go")
        part = self.retry(1)
        self.assert_refused(2, "1.2-3, which have not succeeded; first run: fanmill retry --cancel",
                            "retry", "--cancelled", "--after", part, 2)
        self.assertIn("tasks 1.2-3", self.fanmill("exec", "--after", part, "true").stderr)
        self.retry("--cancelled", 1)
        self.assertEqual(self.printed("retry", "--wait", "--cancelled", 2), ["1", "2", "3"])

    def test_each_stage_of_a_cancelled_pipeline_follows_the_retry_before_it(self):  # R191
        self.ended(*MENDED, ":::", 1)
        self.submit("--after=1", "cp", "out1", ":::", "copy")
        self.ended("--after=2", "cat", ":::", "copy", code=3)
        self.restart(*SERVERS)
        self.touch("ok1")
        first, _, last = (self.retry("--cancelled", *words) for words in (["--hold", 1], [2], [3]))
        self.fanmill("start", first)
        self.assertEqual(self.printed("results", last), ["1"])

    def test_tasks_follow_several_retries_and_a_batch_that_still_runs(self):  # R169, R191
        self.submit("--shell", f"test {{}} != 4 || {AWAIT_GO}; {MENDED[1]}", ":::", 1, 2, 3, 4)
        self.submit("--after-each=1", "cat", "out{}", ":::", 1, 2, 3)
        self.submit("--after=1", "cat", "out{}", ":::", 1, 4)
        self.fanmill("wait", 2, code=1)
        self.fanmill("cancel", 3)
        self.assert_refused(2, "tasks 1.1-3", "retry", 2)
        self.touch("ok1", "ok2", "ok3", "ok4")
        self.fanmill("retry", "--wait", "1.1")
        one, other = self.retry("--hold", "1.2"), self.retry("--hold", "1.3")
        each, whole = self.retry(2), self.retry("--cancelled", 3)
        self.fanmill("start", one)
        self.assert_awaits(each, other)
        self.fanmill("start", other)
        self.assertEqual(self.printed("results", each), ["1", "2", "3"])
        self.assert_awaits(whole, 1)
        self.touch("go")
        self.assertEqual(self.printed("results", whole), ["1", "4"])

    def test_arrays_stay_paired_by_index(self):  # R191
        self.touch("ok3")
        self.submit("--array=1-4", *MENDED)
        self.ended("--array=3-4", "--after-each=1", "cat", "out{}")
        self.assert_refused(2, "task 1.4,", "retry", 2)
        self.assert_refused(2, "name them: 2.1.", "retry", "2.1-2")
        self.touch("ok4")
        first, second = self.retry("--hold", "1.4"), self.retry("2.1-2")
        self.fanmill("start", first)
        self.assertEqual(self.printed("results", second), ["3", "4"])
        self.assert_refused(2, ".3-4,", "retry", "--after-each", self.ended("--array=1-4", "false"),
                            "2.1-2")

    def test_a_typed_batch_replaces_a_failed_or_a_deleted_one(self):  # R191
        self.touch("ok1")
        self.ended(*MENDED, ":::", 1, 2)
        self.ended("--after=1", "cat", ":::", "out2", code=3)
        self.touch("ok2")
        self.submit(*MENDED, ":::", 2)
        self.assertIn("batch 3 in its place",
                      self.fanmill("retry", "--wait", "--after=3", "2.1").stderr)
        again = self.retry(1)
        self.fanmill("prune", 1)
        self.assert_refused(2, "are deleted", "retry", "2.1")
        self.assertEqual(self.printed("retry", "--wait", "--after", again, "2.1"), ["2"])

    def test_changed_files_need_a_choice_between_old_and_new(self):  # R192
        (self.folder / "lib").mkdir()
        for name, text in (("j.sh", "#!/bin/sh\nexit 1"), ("a", "old\n"), ("b", "same\n")):
            self.write(name, text)
        self.ended("--send=lib", "--send={}", "./j.sh", ":::", "a", "b")
        self.touch("b")
        self.assertNotIn("--resend", self.fanmill("retry", "--dry-run", 1).stderr)
        for name, text in (("j.sh", "#!/bin/sh\ncat $1 lib/x"), ("a", "new\n"), ("lib/x", "x\n")):
            self.write(name, text)
        self.assert_refused(2, "changed since then: 'j.sh', 'a'; new: 'lib/x'", "retry", 1)
        self.fanmill("retry", "--wait", "--allow-stale", 1, code=1)
        self.assert_refused(2, "changed since then", "retry", 2)
        self.assertEqual(self.printed("retry", "--wait", "--resend", 2), ["new", "same", "x", "x"])

    def test_a_retry_notices_a_change_that_keeps_size_and_time(self):  # R192
        def write(letter):
            self.write("big", letter * (2 << 20))
            os.utime(self.folder / "big", (1, 1))

        write("a")
        self.ended("--send={}", "false", ":::", "big")
        self.ended("--pipe", "--block=4M", "-a", "big", "false")
        self.ended("--pipe-part", "--block=4M", "-a", "big", "false")
        write("b")
        for batch in 1, 2, 3:
            self.assert_refused(2, "big'", "retry", batch)

    def test_the_returned_files_of_a_batch_are_no_change(self):  # R192
        (self.folder / "work").mkdir()
        self.fanmill("submit", "--wait", "--send=work", "--return=work", "--shell",
                     'touch work/{}; test {} -le "${V:-1}"', ":::", 1, 2, 3, code=1)
        self.fanmill("retry", "--wait", "--env=V=2", 1, code=1)
        self.fanmill("retry", "--wait", "--env=V=3", 2)

    def test_a_retry_gets_no_file_from_before_the_retry_of_its_earlier_stage(self):  # R192, R194
        self.write("mid", "old")
        self.ended("--return={}", "--shell", 'test "$V" && echo new > {}', ":::", "mid")
        self.ended("--after-each=1", "--send={}", "cat", ":::", "mid")
        self.fanmill("wait", self.retry("--env=V=1", 1))
        self.assert_refused(2, "results --return-to . 3", "retry", "--resend", 2)
        self.fanmill("results", "--return-to=.", 3)
        self.assert_refused(2, "changed since then: 'mid'", "retry", 2)
        self.assertEqual(self.printed("retry", "--wait", "--resend", 2), ["new"])

    def test_the_script_of_exec_is_sent_again_if_it_exists(self):  # R192
        self.write("job", "exit 1")
        self.fanmill("exec", "--script", "--stdin", "job", stdin="x" * 300, code=1)
        self.write("job", "wc -c #" + "x" * 300)
        self.assert_refused(2, "/job'", "retry", "--dry-run", 1)
        self.assertEqual(self.printed("retry", "--wait", "--resend", 1), ["300"])
        (self.folder / "job").unlink()
        self.assertEqual(self.printed("retry", "--wait", "--resend", "2.1"), ["300"])

    def test_a_changed_file_of_pipe_part_is_refused(self):  # R192
        self.write("rows", "1\nx\n")
        self.ended("--pipe-part", "-a", "rows", "-n1", "grep", "-v", "x")
        self.write("rows", "1\n22\n")
        self.assert_refused(2, "rows' has changed", "retry", "--resend", 1)

    def test_no_task_replaces_the_file_of_another_in_the_family(self):  # R192
        self.write("out", "yesterday")
        self.ended("--return=out", "--shell", 'echo {}$V > out; test {} = 1 -o "$V"', ":::", 1, 2)
        self.fanmill("retry", "--wait", "--env=V=b", 1)
        self.fanmill("results", "--return-to=.", 1, code=1)
        self.assertEqual(self.files("out*"), {"out": "2b", "out.task-1": "1"})
        self.fanmill("retry", "--wait", "--env=V=c", "1.2")
        self.fanmill("retry", "--wait", "--env=V=d", "1.1", code=1)
        self.assertEqual(self.files("out*"), {"out": "2c", "out.task-1": "1d"})
        self.fanmill("results", "--return-to=new", 1, code=1)
        self.fanmill("prune", 1)
        self.fanmill("results", "--return-to=new", 2, code=1)
        self.assertEqual(self.files("new/*"), {"out": "1", "out.task-2": "2b"})

    def test_a_task_replaces_its_own_version_of_a_sent_file(self):  # R192
        self.write("log", "sent ")
        self.fanmill("exec", "--send=log", "--return=log", "sh", "-c", "echo $V >> log")
        self.fanmill("retry", "--wait", "--env=V=again", "1.1")
        self.assertEqual(self.files("log*"), {"log": "sent again"})
        self.write("log", "edited")
        self.assert_refused(2, "changed since then: 'log'", "retry", "1.1")

    def test_a_running_batch_spares_the_file_of_its_retry(self):  # R192
        script = f'echo {{}} > out; test {{}} = 1 && exec test "$V"; cd {self.folder}; {AWAIT_GO}'
        first = self.start("submit", "fanmill", "submit", "--wait", "--return=out", "--shell",
                           script, ":::", "1", "2")
        self.until(lambda: self.fanmill("retry", "--dry-run", 1, code=None).stdout)
        self.fanmill("retry", "--wait", "--env=V=1", 1)
        self.touch("go")
        self.assertEqual(first.wait(PATIENCE_S), 1)
        self.assertEqual(self.files("out*"), {"out": "1", "out.task-2": "2"})


if __name__ == "__main__":
    harness.main()
