"""--remote and --each with each command that makes or reads a batch. R222, R223"""
import subprocess

import rig
from rig import COPY, VERBS, long
from support import harness
from support.files import noise


class EachTest(rig.ClusterTest):
    def test_a_glob_gives_the_same_sorted_files_in_a_local_and_a_remote_folder(self):
        for name in self.sources("b.x", "a.x", "B.x", "c.y", ".hidden.x", "d.x/e.x", "f/g/h.x"):
            self.write(f"here/{name}")
        self.sources(".fanmill/1-0/staged.x", ".fanmill-replaced/old.x")
        self.store.put("inner/neighbour.x", "")
        for glob, names in {"*.x": "B.x a.x b.x", "[a-c].?": "a.x b.x c.y", "*/*": "d.x/e.x",
                            "**/*.x": "B.x a.x b.x d.x/e.x f/g/h.x", "*/": "d.x f"}.items():
            for verb in VERBS:
                for folder, options in ("here", ()), ("in", self.remote):
                    done = self.fanmill(*verb, "-k", "--scratch", *options,
                                        f"--each={folder}/{glob}", "echo")
                    self.assertEqual(done.stdout.split(),
                                     [f"{folder}/{name}" for name in names.split()])
        self.assert_refused(2, "matches no", "run", *self.remote, "--each", "in/.*/**/*.x", "echo")
        self.assertEqual(self.store.seen("get|put"), [])

    def test_a_glob_costs_one_listing_of_its_literal_start(self):
        self.sources("a/1", "a/2", "a/deep/3", "b/4")
        self.fanmill("run", *self.remote, "--each", "in/a/*", "true")
        self.assertEqual(self.store.seen(rig.NO_PROBE + r"(?!.*\.fanmill)"), ["list in/a/"])

    def test_local_folders_need_no_rclone(self):
        self.write("in/a")
        for verb in VERBS:
            self.fanmill(*verb, "--each", "in/*", *COPY)
        self.assertEqual(self.tree("out"), {"a": b"text\n"})
        self.assertEqual((self.folder / "rclones").read_text(), "")


class CommandTest(rig.ClusterTest):
    def test_an_object_of_the_user_moves_aside_but_a_product_does_not(self):
        self.store.put("out/a", "mine")
        words = "run", *self.remote, "--return", "out/a", "--shell", "echo {} >out/a", ":::"
        self.assertIn("out/.fanmill-replaced/a.1'", self.fanmill(*words, "one").stderr)
        self.assertEqual(self.fanmill(*words, "another").stderr, "")
        self.assertEqual(self.take_products(), {"a": "another\n", ".fanmill-replaced/a.1": "mine"})

    @rig.fake_only
    def test_a_store_without_metadata_also_keeps_a_replaced_product(self):
        self.env["RCLONE_S3_FAKE_NO_LABELS"] = "1"
        words = "run", *self.remote, "--return", "out/a", "--shell", "echo {} >out/a", ":::"
        self.assertEqual(self.fanmill(*words, "one").stderr, "")
        self.assertIn("kept 'out/a' as", self.fanmill(*words, "another").stderr)

    def test_objects_keep_their_names_and_reach_no_local_folder(self):
        texts = self.sources("a", "sp ace+%20#?=&*", "é日本／", "-x", "q'\"", "a:b,c") | {"nil": ""}
        self.store.put("in/nil", "")
        for verb in VERBS:
            self.fanmill(*verb, *(word + "/" for word in self.remote), "--each", "in/*", *COPY)
            self.assertEqual(self.take_products(), texts)
            self.assertEqual(self.store.keys(), sorted(f"in/{name}" for name in texts))
            self.assertEqual(list(self.work.iterdir()), [])

    def test_the_bytes_pass_no_server_and_the_report_counts_them(self):
        text = noise(50_000).hex()
        self.store.put("in/a", text)
        self.publish(self.finished_batch(*COPY, ":::", "in/a"))
        self.assertEqual(self.take_products(), {"a": text})
        for path, data in self.tree(self.folder / "state").items():
            self.assertFalse(text[:64].encode() in data, path)
        report = self.fanmill("report", "--json", 1).stdout
        for field in "from_remote", "to_remote":
            self.assertRegex(report, rf'"{field}": ?100000\b')

    def test_each_task_gets_its_own_copy_of_a_large_object(self):
        text = "0123456789abcde\n" * (17 << 16)
        self.store.put("in/a", text)
        done = self.wait(*self.remote, "--send={}", "--shell", "wc -c < {}; echo >> {}", ":::",
                         "in/a", "in/a", "in/a")
        self.assertEqual(done.stdout.split(), [str(len(text))] * 3)

    @rig.real_only
    def test_a_product_in_several_parts_is_published_once(self):
        with self.variables(RCLONE_S3_UPLOAD_CUTOFF="5M"):
            self.start_host("node2")
        self.finished_batch("--on=node2", "--return={}", "--shell", "yes | head -c 129M >{}", ":::",
                            "out/a")
        for _ in range(2):
            self.publish(1)
        self.assertEqual(self.store.seen("copy out/a"), ["copy out/a"] * 2)  # A part has 128 MiB.
        self.assertTrue(self.take_products() == {"a": "y\n" * (129 << 19)})

    def test_a_task_mixes_local_and_remote_files(self):
        self.sources("ref/a", "ref/deep/b", "ref/c.tmp")
        self.write("local")
        for verb in VERBS:
            self.store.requests.clear()
            self.fanmill(*verb, *self.remote, "--send=in/ref", "--send=local", "--exclude=*.tmp",
                         "--return=out/{}/", "--return=list{}", "--return-to", verb[0], "--shell",
                         "echo local in/*/* > list{}; cp -r in/ref/deep out/{}", ":::", 1, 2, 3)
            self.assertEqual(self.take_products(),
                             {f"{n}/deep/b": long("ref/deep/b") for n in "123"})
            self.assertEqual(self.tree(verb[0]),
                             {f"list{n}": b"local in/ref/a in/ref/deep\n" for n in "123"})
            self.assertEqual(self.store.seen("get in"), ["get in/ref/a", "get in/ref/deep/b"])

    def test_a_local_parent_leaves_the_remote_folders_out(self):
        self.sources("a")
        self.write("local")
        for verb in VERBS:
            done = self.fanmill(*verb, *self.remote, "--send=.", "find", "-type", ":::", "f")
            self.assertEqual(done.stdout, "./local\n")

    def test_exec_reads_and_publishes(self):
        texts = self.sources("a")
        self.fanmill("exec", *self.remote, "--send=in/a", "--return=out/a", "cp", "in/a", "out")
        self.fanmill("exec", *self.remote, "--return=out/a", "--return-failed=out/log", "sh", "-c",
                     "echo half > out/a; echo why > out/log; exit 7", code=7)
        self.assertEqual(self.take_products(), texts | {"log": "why\n"})

    def test_products_wait_until_results_publishes_them(self):
        texts = self.sources("a", "b")
        done = self.fanmill("submit", *self.remote, "--each", "in/*", *COPY)
        self.assertIn("fanmill results --return-to . 1", done.stderr)
        self.fanmill("wait", 1)
        self.fanmill("results", 1)
        self.assertEqual((self.store.tree("out"), len(self.store.staged())), ({}, 2))
        self.fanmill("results", "--return-to", "elsewhere", "1.1")
        self.assertEqual((list(self.store.tree("out")), len(self.store.staged())), (["a"], 1))
        for _ in range(2):
            self.publish(1)
        self.assertEqual(self.store.seen(r"copy out/\w"), ["copy out/a", "copy out/b"])
        self.assertEqual((self.take_products(), self.tree()), (texts, {}))

    def test_retry_and_continue_keep_the_folders(self):
        texts = self.sources("a", "b")
        for first, again in zip(VERBS, (("retry", "--wait", 1), ("continue", "--failed"))):
            (self.folder / "b").touch()
            self.fanmill(*first, *self.remote, "--each", "in/*", *COPY[:-1],
                         COPY[-1] + '; ! rm "$HOME"/{/}', code=1)
            self.assertEqual(list(self.store.tree("out")), ["a"])
            self.fanmill(*again)
            self.assertEqual((self.take_products(), self.take_runs()), (texts, "a b b"))

    def test_continue_keeps_the_matches_of_its_glob(self):
        self.sources("b", "c")
        self.fanmill("run", *self.remote, "--each=in/*", "--shell", "echo {}; test {} = in/b",
                     code=1)
        self.sources("a")
        self.assertEqual(self.fanmill("continue", "--failed", code=1).stdout, "in/c\n")


class VersionTest(rig.ClusterTest):
    def test_a_changed_missing_or_archived_object_fails_only_its_task(self):
        texts = self.sources("a", "b", "c", "d")
        self.submit("--hold", *self.remote, "--each", "in/*", *COPY)
        self.store.put("in/b", long("B"))  # It has the same size, so only its time differs.
        self.store.delete("in/c")
        archive = self.store.fail("get in/d", "InvalidObjectState")
        self.fanmill("start", 1)
        self.fanmill("wait", 1, code=1)
        good, *others = self.results("results", "--return-to=.", 1, code=1)
        self.assertEqual((good["status"], self.take_runs()), ("ok", "a"))
        for task, name in zip(others[:2], "bc", strict=True):
            self.assertRegex(task["stderr"],
                             f"'in/{name}' has changed since the batch was submitted.*--resend")
        self.assertEqual([task["stderr"] for task in others[2:]],
                         [f"'{self.store.url('in/d')}' is archived; restore it"])
        archive.end()
        self.sources("c")
        self.assert_refused(2, "changed since then: 'in/b'", "retry", 1)
        self.fanmill("retry", "--wait", "--allow-stale", 1, code=1)
        self.assertEqual(self.take_runs(), "d")
        self.fanmill("retry", "--wait", "--resend", 2)
        self.assertEqual(self.take_products(), texts | {"b": long("B")})

    def test_the_cache_serves_only_the_same_version(self):
        words = (*self.remote, "--send=in/a", "cat", ":::", "in/a")
        for word in "12":
            self.store.put("in/a", long(word))
            self.assertEqual([self.wait(*words).stdout for _ in "12"], [long(word)] * 2)
        self.assertEqual(self.store.seen("get in"), ["get in/a"] * 2)

    def test_an_overwrite_during_a_download_gives_no_task_a_mix(self):
        for verb in VERBS:
            path = f"in/{verb[0]}"
            self.store.put(path, long("old"))
            self.store.fail(f"get {path}", rig.store.HALF_REPLY, times=1)
            rest = self.store.hold(f"get {path}")
            self.start_command(verb[0], *verb, *self.remote, *COPY, ":::", path)
            self.assertTrue(self.await_request(rest, verb[0]))
            self.store.put(path, long("new"))
            rest.end()
            self.assertIn(f"'{path}' has changed", self.assert_ends(verb[0], 1))
            self.assertEqual((self.take_runs(), self.take_products()), ("", {}))

    def test_a_stream_of_values_gets_the_objects_as_they_are_then(self):
        for verb in VERBS:
            name = verb[0]
            self.store.put(f"in/{name}/a", "first\n")
            values = self.start(name, "fanmill", *verb, "-k", *self.remote, "--send={}", "--shell",
                                "cat {}/*", cwd=self.work, stdin=subprocess.PIPE, text=True).stdin
            print(f"in/{name}", file=values, flush=True)
            self.until(lambda: "first" in (self.folder / f"{name}.log").read_text())
            for path, text in ("/a", "again\n"), ("/b", "added\n"), ("-new/a", "new\n"):
                self.store.put(f"in/{name}{path}", text)
            with values:
                values.write(f"in/{name}\nin/{name}-new\n")
            self.assertRegex(self.assert_ends(name), "(?s)first\n.*again\nadded\n.*new\n")

    def test_after_refuses_an_unpublished_product_under_any_name_of_its_folder(self):
        self.store.put("out/a", "old\n")
        self.finished_batch("--return=out/a", "--shell", "echo {} > out/a", ":::", "new")
        readers = [("--after=1", f"--remote={name}={self.store.url('out')}", "--send={}", *words)
                   for name, words in (("out", ("cat", ":::", "out/a")),
                                       ("in", ("cat", ":::", "in/a")),
                                       ("in", ("--each=in/*", "cat")))]
        for words in readers:
            self.assertIn("batch 1", self.wait(*words, code=2).stderr)
        self.publish(1)
        for words in readers:
            self.assertEqual(self.wait(*words).stdout, "new\n")

    def test_up_to_32_literal_paths_need_no_listing(self):
        paths = [f"in/{name}" for name in self.sources(*map(str, range(33)))]
        for count, requests in (32, [f"head {path}" for path in paths[:32]]), (33, ["list in/"]):
            self.store.requests.clear()
            self.submit("--hold", *self.remote, "--send={}", "true", ":::", *paths[:count])
            self.assertEqual(self.store.seen(rig.NO_PROBE), sorted(requests))


if __name__ == "__main__":
    harness.main()
