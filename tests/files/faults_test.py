"""Bad paths, files that change, and disks that are full or damaged. R177, R181, R183"""
import os
import shutil

from support import harness
from support.files import MIB, FilesTest, noise, unshare
from support.proxy import UP

VERBS = (("submit", "--wait"), ("run",))


class BadPathTest(FilesTest):
    needs_hiding = False

    def make_bad_paths(self):
        """Returns a part of the message for each path."""
        self.write("secret", mode=0)
        self.write("../above")
        for folder, name, target in (("loop", "up", "."), ("device", "null", "/dev/null"),
                                     ("ring", "me", "me"), ("dangling", "link", "none")):
            (self.work / folder).mkdir()
            (self.work / folder / name).symlink_to(target)
        (self.work / "pipes").mkdir()
        os.mkfifo(self.work / "pipes/fifo")
        bad = {"missing": "'missing': no such file", "/etc/passwd": "--cwd", "../above": "--cwd",
               "loop": "'loop/up'", "device": "'device/null'", "ring": "'ring/me'",
               "pipes": "'pipes/fifo'", "dangling": "a missing file; leave it out with --exclude"}
        return bad | ({"secret": "'secret': permission denied"} if unshare() else {})

    def test_a_bad_common_path_is_refused_before_a_batch_exists(self):
        for path, text in self.make_bad_paths().items():
            for verb in VERBS:
                self.assert_refused(2, text, *verb, "--send", path, "true", ":::", 1)
        self.assert_refused(2, "--cwd", "submit", "--return", "../{}", "true", ":::", 1)
        self.assert_refused(2, "'none.sh'", "submit", "--scratch", "./none.sh", ":::", 1)
        self.write("plain.sh")
        self.assert_refused(2, "chmod +x", "submit", "--scratch", "./plain.sh", ":::", 1)
        self.assert_refused(125, "chmod +x", "exec", "--scratch", "./plain.sh")
        self.assertEqual(self.objects("list", "--json"), [])

    def test_a_bad_path_of_a_task_ends_only_that_task(self):
        self.start_host("node1")
        self.write("good")
        bad = self.make_bad_paths()
        for verb in VERBS:
            good, *others = self.results(*verb, "--send", "{}", "true", ":::", "good", *bad, code=1)
            self.assertEqual([good["status"], len(others)], ["ok", len(bad)])
            for task, text in zip(others, bad.values()):
                self.assertEqual(task["status"], "not_started")
                self.assertIn(text, task["stderr"])
            tasks = self.results(*verb, "--return", "{}", "touch", ":::", "../x", "new", code=1)
            self.assertEqual([task["status"] for task in tasks], ["not_started", "ok"])
            self.assertIn("'../x'", tasks[0]["stderr"])

    def test_a_file_that_changes_while_it_is_read_is_read_once_more(self):  # R177
        self.start_host("node1")
        (self.work / "restless").symlink_to("/proc/version")  # It has more bytes than its size.
        self.assert_refused(2, "keeps changing", "submit", "--send", "restless", "true", ":::", 1)
        self.write("once", noise(8 * MIB))
        self.gate.shut(UP)
        self.start_command("submit", "submit", "--wait", "--send", "{}", "cat", ":::", "once",
                           "restless")
        self.until(lambda: self.gate.holds)
        with self.stalled("submit"):  # Otherwise it may read the file while that is empty.
            self.write("once", "second version\n")
        self.gate.open()
        self.assertRegex(self.assert_ends("submit", 1), "(?s)second version.*keeps changing")


class ReturnTest(FilesTest):
    needs_hiding = False

    def setUp(self):
        super().setUp()
        self.start_host("node1")

    def test_a_missing_file_or_a_bad_link_fails_the_task_but_a_wildcard_may_match_nothing(self):
        for verb in VERBS:
            tasks = self.results(*verb, "--return", "out", "--return", "*.png", "--shell",
                                 "eval {}", ":::", ":", "ln -s /etc/passwd out", "mkfifo out",
                                 ": > out; ln -s .. a.png", ": > out", code=1)
            self.assertEqual([task.get("code", 0) for task in tasks], [1, 1, 1, 1, 0])
            for task, path in zip(tasks, ("out", "out", "out", "a.png")):
                self.assertIn(f"cannot return '{path}'", task["stderr"])
            self.assertEqual(self.tree(), {"out": b""})

    def test_a_task_that_fails_times_out_or_is_cancelled_returns_nothing(self):
        good = {"out": self.write("out")}
        words = ("--return", "out", "--shell", "echo half > out; eval {}", ":::")
        for verb in VERBS:
            tasks = self.results(*verb, "--timeout", "200ms", *words, "exit 3", "sleep 600", code=1)
            self.assertEqual((len(tasks), self.tree()), (2, good))
        self.start_command("submit", "submit", "--wait", *words,
                           'trap "exit 0" TERM; : > "$HOME/runs"; sleep 600 & wait')
        self.until((self.folder / "runs").exists)
        self.fanmill("cancel", 2)
        self.assert_ends("submit", 3)
        self.assertEqual(self.tree(), good)

    def test_the_later_of_two_different_files_gets_another_name(self):
        for verb in (("submit", "--wait"), ("run", "-j1")):
            done = self.fanmill(*verb, "-k", "--return", "out", "--return-to", verb[0], "--shell",
                                "echo {} > out", ":::", "a", "b", "a", code=1)
            # The uploads of `run` may overtake each other.
            self.assertIn(self.tree(verb[0]), (
                {"out": b"a\n", "out.task-2": b"b\n"},
                {"out": b"b\n", "out.task-1": b"a\n", "out.task-3": b"a\n"}))
            self.assertRegex(done.stderr, r"tasks \d and \d have both returned 'out'")

    def test_a_link_in_the_target_is_not_followed_and_the_files_stay_in_the_store(self):
        outside = {"file": self.write("../outside/file")}
        (self.work / "d").symlink_to("../outside")
        (self.work / "f").symlink_to("../outside/file")
        for verb in VERBS:
            done = self.fanmill(*verb, "--return", ".", "--shell",
                                "mkdir d; for f in d/file f g; do echo {} > $f; done", ":::", 1,
                                code=5)
            self.assertRegex(done.stderr, "d/file': the path has a symbolic link")
            self.assertEqual((self.tree("../outside"), self.tree()["g"]), (outside, b"1\n"))
        self.fanmill("results", "--return-to", "other", 1)
        self.assertEqual(self.tree("other"), dict.fromkeys(("d/file", "f", "g"), b"1\n"))

    def test_a_full_target_keeps_no_part_of_the_file(self):
        data = self.write("large", noise(2 * MIB))
        (self.work / "full").mkdir()
        full = [*self.after("mount -t tmpfs -o size=1m none full"), "sh", "-c",
                '"$@"; code=$?; ls -A full; exit $code', "sh"]
        for verb in VERBS:
            done = self.fanmill(*verb, "--send", "{}", "--return", "{}", "--return", "small",
                                "--return-to", "full", "touch", "small", ":::", "large", code=5,
                                before=full)
            self.assertIn("'full/large': no space left", done.stderr)
            self.assertEqual(done.stdout, "small\n")
        self.fanmill("results", "--return-to", "other", 1)
        self.assertEqual(self.tree("other"), {"large": data, "small": b""})


class DamageTest(FilesTest):
    def read_model(self, *values, code=0):
        """Each task runs its value, and then compares the common file with its true bytes."""
        return self.results("submit", "--wait", "--send", "model", "--shell",
                            'eval {}; cmp model "$HOME/true"', ":::", *values, code=code)

    def write_model(self):
        return self.write("../../true", self.write("model", noise(2 * MIB)))

    def test_tasks_get_the_sent_bytes_if_the_original_changes(self):
        self.start_host("node1", sees_work=True)
        self.write_model()
        self.read_model(f"echo >> {self.work}/model", "rm model; exit 0", ":")
        self.assertEqual((self.work / "model").stat().st_size, 2 * MIB + 1)

    def test_a_damaged_or_deleted_cache_is_filled_again(self):  # R181
        self.start_host("node1")
        self.write_model()
        self.read_model(":")
        [entry] = self.entries()
        before = entry.stat()
        entry.chmod(0o644)
        entry.write_bytes(noise(2 * MIB))
        self.read_model(":")
        self.kill_host("node1")
        entry.chmod(0o644)
        entry.write_bytes(bytes(2 * MIB))  # A crash of the machine may leave this.
        os.utime(entry, ns=(before.st_atime_ns, before.st_mtime_ns))
        self.start_host("node2", host="node1")
        self.read_model(":")
        self.await_no_folders()
        shutil.rmtree(self.cache)
        self.read_model(":")

    def test_tasks_leave_a_host_whose_disk_is_full_or_that_lacks_the_file_of_pipe_part(self):
        (self.folder / "small").mkdir()
        self.start_host("node1", "--cache", "small/cache",
                        script="mount -t tmpfs -o size=1m,mode=700 none small")
        self.write_model()
        self.write("lines", "a\nb\n")
        batches = {"--cache": ("--send", "model", "true", ":::", 1, 2),
                   "use --pipe": ("--scratch", "--pipe-part", "-a", "lines", "-n1", "cat")}
        for text, batch in [(text, self.submit(*words)) for text, words in batches.items()]:
            for task in self.results("results", batch, code=1):
                self.assertEqual(task["status"], "not_started")
                self.assertRegex(task["stderr"], f"node1: .*{text}")
        self.start_host("node2", sees_work=True)
        for words in batches.values():
            self.wait(*words)

    def damage_store(self, data):
        """Overwrites these bytes in the files of the sink."""
        for path in (self.folder / "state/sink").rglob("*"):
            if path.is_file() and (offset := path.read_bytes().find(data)) >= 0:
                with open(path, "r+b") as file:
                    file.seek(offset)
                    file.write(bytes(len(data)))

    def test_a_lost_piece_ends_its_tasks_and_is_named_by_results_and_verify(self):
        lost, returned = self.write("lost", noise(MIB)), self.write("../../out", noise(MIB))
        self.write("good")
        self.start_host("node1")
        self.submit("--return", "out", "--shell", 'cp "$HOME"/{} .', ":::", "out")
        self.fanmill("wait", 1)
        self.submit("--hold", "--send", "{}", "true", ":::", "lost", "good")
        self.kill("sink")
        self.damage_store(lost[5000:5032])
        self.damage_store(returned[5000:5032])
        self.fanmill("verify", "--state", self.folder / "state", code=1)
        self.start_server("sink")
        self.fanmill("start", 2)
        tasks = self.results("results", 2, code=1)
        self.assertEqual([task["status"] for task in tasks], ["not_started", "ok"])
        self.assertRegex(tasks[0]["stderr"], "^(fanmill: )?the sink has lost a part of 'lost'")
        done = self.fanmill("results", "--return-to", "target", 1, code=5)
        self.assertIn("the sink has lost a part of 'out'", done.stderr)
        self.assertEqual(self.tree("target"), {})


if __name__ == "__main__":
    harness.main()
