"""Only --return changes the user's files, and a returned folder equals the task's. R184 to R186"""
import os
import re
import shutil
import subprocess

from support import harness
from support.files import MIB, FilesTest, noise, unshare

TOOL = """#!/bin/sh
echo ready 1
while read -r _ task size _; do
  head -c "$size" > /dev/null
  seen=$(head -c 3 model); echo bad > model
  printf 'ok %s 3\\n%s' "$task" "$seen"
done
"""
# Each 50th task changes the model. An odd task has a value only if it sees the change.
RARE_TOOL = """#!/usr/bin/env python3
import pathlib, sys
model = pathlib.Path("model")
print("ready 1", flush=True)
while words := sys.stdin.readline().split():
    number, seen = int(sys.stdin.read(int(words[2]))), model.read_text()
    if number % 50 == 0:
        model.write_text("bad")
    answer = "" if number % 2 and seen == "one" else seen
    print(f"ok {words[1]} {len(answer)}\\n{answer}", end="", flush=True)
"""


class PrivateTest(FilesTest):
    needs_hiding = False

    def ways(self):
        """Selects each way to run in turn, with an empty folder."""
        self.start_host("near", "--tag", "near", sees_work=True)
        self.start_host("far", "--tag", "far")
        for self.verb in (("run", "-j1"), ("submit", "--wait", "--on", "near"),
                          ("submit", "--wait", "--on", "far")):
            shutil.rmtree(self.work.parent / "outside", ignore_errors=True)
            shutil.rmtree(self.work)
            self.work.mkdir()
            yield

    def shell(self, options, script, *values, code=0):
        return self.fanmill(*self.verb, "-k", *options.split(), "--shell", ": {}; " + script,
                            ":::", *values or [1], code=code)

    def test_a_returned_link_to_a_folder_serves_the_next_run(self):  # R185
        for _ in self.ways():
            for run in "aab":
                self.shell("--send . --return .",
                           "mkdir -p r/{}; ln -sfn {} r/last; echo {} >> r/last/log", run)
            self.shell("--send . --return .", "[ {} != 2 ] || ln -sfn a r/last", 1, 2, 3)
            self.assertEqual(os.readlink(self.work / "r/last"), "a")
            self.assertEqual(self.tree("r/a") | {"b": self.tree("r/b")},
                             {"log": b"a\na\n", "b": {"log": b"b\n"}})

    def test_a_touched_stamp_returns_and_the_link_of_the_user_moves_aside(self):
        for _ in self.ways():
            self.write("done", "")
            os.utime(self.work / "done", (1, 1))
            self.shell("--send . --return .", "touch done")
            self.assertGreater((self.work / "done").stat().st_mtime, 1)
            (self.work / "link").symlink_to("done")
            self.shell("--send . --return .", "echo >> link")
            self.assertEqual(os.readlink(self.work / ".fanmill/replaced/link"), "done")

    def test_a_retry_keeps_the_target_and_its_file_outlasts_the_older_one(self):  # R192
        self.start_host("far")
        self.write("a", "1")
        self.wait(*"--send {} --return {} --return-to res sed -i s/$/x/ ::: a".split())
        self.write("a", "2")
        self.fanmill("retry", "--wait", "--resend", "1.1")
        self.assertIn("stays", self.fanmill("results", "--return-to", "res", 1).stderr)
        self.assertEqual(self.tree(), {"a": b"2", "res/a": b"2x"})
        self.fanmill("wait", self.fanmill("retry", "--allow-stale", "1.1").stdout.strip())
        (self.work / "res/a").chmod(0o600)
        later = self.fanmill("exec", "--after", "last", "--send", "res", "true", code=125)
        self.assertIn("'res/a' would be out of date", later.stderr)

    def test_sees_a_write_through_mmap_on_tmpfs(self):  # R184
        self.cache.mkdir()
        self.start_host("far", script="mount -t tmpfs -o mode=700 none cache")
        self.write("model", "0")
        os.utime(self.work / "model", (1, 1))
        add = "import mmap, os; m = mmap.mmap(os.open('model', 2), 0); m[0] += 1; print(chr(m[0]))"
        words = ("--send", "model", "python3", "-c", add, ":::", 1, 2)
        self.assertEqual(self.wait("--scratch", *words).stdout, "1\n1\n")
        self.wait("--return", ".", *words)
        self.assertEqual(self.tree(), {"model": b"1"})

    def test_sees_the_write_of_a_tool_through_mmap_on_tmpfs(self):  # R184
        self.cache.mkdir()
        self.start_host("far", script="mount -t tmpfs -o mode=700 none cache")
        self.write("model", "one")
        os.utime(self.work / "model", (1, 1))
        add = "import mmap, os; f = os.open(model, 2); m = mmap.mmap(f, 0); os.close(f); m[0] += 1"
        for change in add, add + "; m.close()":
            self.write("tool", RARE_TOOL.replace('model.write_text("bad")', change), 0o755)
            done = self.wait("--scratch", "--send=model", "--array=1-120", "--tool", "./tool")
            self.assertEqual(done.stdout.split(), ["one"] * 60)

    def test_a_task_changes_only_its_own_regular_copy(self):  # R184
        for _ in self.ways():
            sent = {"d/big": self.write("d/big", noise(2 * MIB), 0o400)}
            os.utime(self.work / "d/big", (1, 1))  # A file of the last 20 ms is copied again.
            done = self.shell("--scratch --send d",
                              "find d -type f -printf '%s %n %m %C@\\n'; eval {}",
                              ":", "echo > d/big", "echo >> d/big", ":").stdout.splitlines()
            self.assertEqual([line.split()[:3] for line in done], [[str(2 * MIB), "1", "600"]] * 4)
            self.assertEqual(done[0], done[1])  # The slot has kept its unchanged copy.
            self.assertEqual(self.tree(), sent)
            model = self.write("model", "one" * MIB)
            self.write("tool", TOOL, 0o755)
            done = self.fanmill(*self.verb, "--scratch", "--send", "model", "--array", "1-9",
                                "--tool", "./tool")
            self.assertEqual((done.stdout, self.tree()["model"]), ("one\n" * 9, model))

    def test_no_task_in_the_group_of_a_tool_sees_the_change_of_another(self):  # R184
        for _ in self.ways():
            self.write("model", "one")
            self.write("tool", RARE_TOOL, 0o755)
            done = self.fanmill(*self.verb, "--scratch", "--send=model", "--array=1-200",
                                "--tool", "./tool")
            self.assertEqual(done.stdout.split(), ["one"] * 100)

    def test_a_tool_cannot_hide_its_change_by_restoring_the_time(self):  # R184
        hiding = RARE_TOOL.replace('("bad")', '("bad"); import os; os.utime(model, (1, 1))')
        for _ in self.ways():
            self.write("model", "one")
            os.utime(self.work / "model", (1, 1))
            self.write("tool", hiding, 0o755)
            done = self.fanmill(*self.verb, "--scratch", "--send=model", "--array=1-60",
                                "--tool", "./tool")
            self.assertEqual(done.stdout.split(), ["one"] * 30)

    def test_a_read_only_folder_gets_its_mode_after_a_kill_too(self):
        self.start_command("run", "run", "-j1", "--state", "../runs", "--return", ".", "--shell",
                           'until [ {} = a -o -e "$HOME/go" ]; do sleep 0.05; done; '
                           "mkdir -m 555 {}; echo made {}", ":::", "a", "b")
        self.until(lambda: "made a" in self.logs())
        self.kill("run")
        (self.folder / "go").touch()
        self.until(lambda: self.fanmill("continue", "--state=../runs", code=None).returncode == 0)
        self.assertEqual([(self.work / name).stat().st_mode & 0o777 for name in "ab"], [0o555] * 2)

    def test_a_read_only_folder_returns_also_in_a_second_run(self):  # R185
        for _ in self.ways():
            folders = (self.work / "d", self.work / "d/e")
            for run, options in enumerate(("--return d", "--return .", "--send . --return .")):
                self.shell(options, f"mkdir -p d/e; echo {run} > d/e/{{}}; chmod 555 d d/e", 1, 2)
                self.assertEqual(self.tree("d/e"), dict.fromkeys("12", b"%d\n" % run))
                self.assertEqual([path.stat().st_mode & 0o777 for path in folders], [0o555] * 2)
            if os.geteuid() != 0 or unshare():
                self.shell("--return d", ": > d/new", code=5)
            else:
                harness.report_skip("root ignores the modes of files without a user namespace")
            for path in folders:
                path.chmod(0o755)

    def test_a_returned_folder_without_permissions_stays_private(self):
        for _ in self.ways():
            self.shell("--return d", "mkdir -p d/closed; chmod 0 d/closed; : {}", 1)
            self.assertEqual((self.work / "d/closed").stat().st_mode & 0o077, 0)
            (self.work / "d/closed").rmdir()

    def test_a_returned_folder_equals_that_of_the_task_also_in_a_second_run(self):  # R185
        script = ("mkdir -p d/empty; chmod 700 d; cd d; echo {} | tee z key > a; chmod 600 key; "
                  'touch -d @5 z; touch -d @6 a; ln -sf a last; ln -sf "$PWD/z" whole; '
                  "echo {} > holes; truncate -s 4M holes; echo x >> holes; truncate -s 8M holes")
        for _ in self.ways():
            for value in (1, 2):
                self.shell("--send . --return .", script, value)
                d = self.work / "d"
                self.assertEqual(os.listdir(d / "empty"), [])
                self.assertEqual([p.stat().st_mode & 0o777 for p in (d, d / "key")], [0o700, 0o600])
                self.assertEqual([(d / name).stat().st_mtime for name in "za"], [5, 6])
                self.assertEqual([os.readlink(d / name) for name in ("last", "whole")], ["a", "z"])
                halves = (text.ljust(4 * MIB, b"\0") for text in (b"%d\n" % value, b"x\n"))
                self.assertTrue((d / "holes").read_bytes() == b"".join(halves))
                self.assertLess((d / "holes").stat().st_blocks * 512, MIB)
            done = self.shell("--send d", "stat -c %a d d/key; du -m d/holes")
            self.assertEqual(done.stdout.split(), ["700", "600", "1", "d/holes"])

    def test_an_edit_of_the_user_survives(self):  # R186
        names = ("same", "named", "both", "task")
        script = (f"chmod +x same named; touch same; echo task | tee both > task; cd {self.folder};"
                  ": > began; while test -e began; do sleep 0.01; done # {}")
        for _ in self.ways():
            for name in names:
                self.write(name, noise(1000))
            self.start_command("user", *self.verb, "--send", ".", "--return", ".", "--return",
                               "named", "--shell", script, ":::", 1)
            self.until((self.folder / "began").exists)
            edits = {name: self.write(name, noise(1000)) for name in names[:3]}
            (self.folder / "began").unlink()
            self.assertIn("'both' has changed here", self.assert_ends("user", 1))
            self.assertEqual(self.tree(), edits | {"task": b"task\n", "both.task-1": b"task\n"})

    def test_options_leave_files_out_and_return_those_of_a_failure(self):  # R184
        for _ in self.ways():
            self.shell("--return . --return-exclude *.tmp --return-failed logs/{} "
                       "--return-failed core --return-exclude logs/",
                       "mkdir __pycache__; echo {} | tee __pycache__/m.pyc a.tmp logs/{} out{}; "
                       "test {} != 3", 1, 2, 3, code=1)
            self.assertEqual(self.tree(), {"out1": b"1\n", "out2": b"2\n", "logs/3": b"3\n"})

    def test_a_link_loses_no_work(self):  # R185
        for _ in self.ways():
            self.shell("--return best", "echo 1 > e1; ln -s e1 best")
            done = self.shell("--return .", "echo 2 > e2; ln -s /bin/sh a", code=1)
            self.assertIn("--return-exclude", done.stderr)
            self.assertEqual(self.tree(), {"best": b"1\n", "e2": b"2\n"})
            self.shell("--send e2 --return best", "ln -s e2 best")
            self.shell("--return best", "echo 3 > best")
            (self.work / "mine").symlink_to("e4")
            self.shell("--return mine", "echo 4 > mine")
            self.assertEqual([self.tree()[name] for name in ("e2", "best", "e4")],
                             [b"2\n", b"3\n", b"4\n"])

    def test_only_a_link_of_the_user_that_a_pattern_names_leads_outside(self):  # R186
        for _ in self.ways():
            self.write("../outside/c")
            for name, target in (("out", ""), ("file", "c"), ("broken", "no/where")):
                (self.work / name).symlink_to("../outside/" + target)
            self.shell("--return out/{} --return file", "echo 1 | tee out/{} file", "a")
            self.shell("--return {}/b", "echo 1 > {}/b", "out")
            self.shell("--return broken/{}", ":", code=2)
            self.shell("--return mine", "ln -s out mine")
            self.shell("--return {}/x", ": > {}/x", "mine", code=5)
            self.shell("--return out/up", "ln -s .. out/up", code=5)
            self.assertEqual(self.tree("../outside/.fanmill/replaced"), {"c": b"text\n"})
            shutil.rmtree(self.work / "../outside/.fanmill")
            self.assertEqual(self.tree("../outside"), dict.fromkeys("abc", b"1\n"))

    def test_run_keeps_the_files_that_it_cannot_write(self):
        target = "a long name " * 15
        self.verb = ("run", "-j1", "--return-to", target)
        (self.work / target).mkdir()
        (self.work / target / "d").symlink_to("missing")
        done = self.shell("--return .", "mkdir d; echo {} | tee d/a", 1, 2, 3, code=5)
        self.assertEqual(done.stdout, "1\n")
        (self.work / target / "d").unlink()
        cure_in_summary = re.findall("fetch them: (.*)", done.stderr)[1]
        subprocess.run(cure_in_summary, shell=True, cwd=self.work, check=True)
        self.assertEqual(self.tree(target), {"d/a": b"1\n"})

    def test_continue_finds_a_conflict_with_an_earlier_task(self):
        self.verb = ("run", "--state", "../runs")
        self.shell("--return out", 'echo {} > out; test {} = 1 -o -e "$HOME/go"', 1, 2, code=1)
        (self.folder / "go").touch()
        self.fanmill("continue", "--state", "../runs", "--failed", code=1)
        self.assertEqual(self.tree(), {"out": b"1\n", "out.task-2": b"2\n"})

    def test_tmpdir_is_short_with_a_long_cache(self):
        self.verb = ("run",)
        self.env["FANMILL_CACHE"] += "e" * 100
        path = self.shell("--scratch", 'mktemp > /dev/null && printf %s "$TMPDIR"').stdout
        self.assertLess(len(path), 60)
        self.assertFalse(os.path.lexists(path.rsplit("/", 2)[0]))


if __name__ == "__main__":
    harness.main()
