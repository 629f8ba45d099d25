"""Hosts that have a folder of their own at the path of the submitter's directory (R289)."""
import os
import shlex
import shutil
import subprocess
import sys

from support import harness
from support.files import MIB, FilesTest

OWN_FOLDER = "clone ran tasks in its own folder"
DIFFERS = "and its {!r} differs from the submitter's"


class OwnFolderTest(FilesTest):
    """The host `clone` sees `self.copy` in place of `self.work`."""

    def setUp(self) -> None:
        super().setUp()
        self.copy = self.folder / "copy"
        self.write("sim.sh", "echo old $1\n")
        self.write("a.txt", "a\n")
        self.write("b.txt", "b\n")

    def start_clone(self) -> None:
        shutil.copytree(self.work, self.copy, symlinks=True)
        self.start_host("clone", script="mount --bind copy home/work", sees_work=True)

    def assert_unfit(self, text: str, *words: object, stdin: str = "") -> str:
        done = self.wait(*words, code=1, stdin=stdin)
        self.assertEqual(done.stdout, "")
        self.assertIn(text, done.stderr)
        self.assertNotIn(OWN_FOLDER, done.stderr)
        return done.stderr

    def test_the_tasks_of_an_edited_script_go_to_the_host_that_shares_it(self) -> None:
        self.start_clone()
        self.start_host("shared", sees_work=True)
        self.write("sim.sh", "echo new $1\n")
        done = self.wait("sh", "sim.sh", ":::", *range(6))
        self.assertEqual(done.stdout, "".join(f"new {n}\n" for n in range(6)))
        self.assertNotIn(OWN_FOLDER, done.stderr)
        done = self.wait("--on", "shared", "cat", stdin="a.txt\nb.txt\n")
        self.assertEqual((done.stdout, done.stderr), ("a\nb\n", ""))

    def test_a_difference_fails_the_task_and_names_the_file_and_the_cure(self) -> None:
        self.start_clone()
        self.write("sim.sh", "echo new $1\n")
        self.write("b.txt", "B\n")
        self.write("c.txt")
        errors = self.assert_unfit(DIFFERS.format("sim.sh"), "sh", "sim.sh", ":::", 1)
        self.assertIn("add: --send sim.sh\n", errors)
        (self.folder / "link").symlink_to(self.work)
        for folder in self.work, self.folder / "link":
            self.assert_unfit(DIFFERS.format("sim.sh"), "sh", folder / "sim.sh", ":::", 1)
        self.assert_unfit(DIFFERS.format("b.txt"), "cat", ":::", "b.txt")
        self.assert_unfit(DIFFERS.format("b.txt"), "--shell", "cat <{}.txt", ":::", "b")
        self.assert_unfit(DIFFERS.format("b.txt"), "--shell", "cat [ab].txt {}", ":::", "-")
        self.assert_unfit("it lacks 'c.txt'", "cat", ":::", "c.txt")
        for words in ["sh", "sim.sh"], ["--script", "call.sh"]:
            self.write("call.sh", "#!/bin/sh\nsh sim.sh\n")
            self.assertIn(DIFFERS.format("sim.sh"), self.fanmill("exec", *words, code=127).stderr)
        self.assertEqual(self.wait("--cwd", ".", "sh", "sim.sh", ":::", 1).stdout, "old 1\n")
        self.assertEqual(self.fanmill("exec", "--cwd", ".", "cat", "b.txt").stdout, "b\n")

    def test_equal_files_run_and_each_summary_names_the_host(self) -> None:
        self.start_clone()
        done = self.wait("--shell", "cat {}; echo changed >>{}", ":::", "a.txt", "a.txt")
        self.assertEqual(done.stdout, "a\na\nchanged\n")
        self.assertIn(OWN_FOLDER, done.stderr)
        self.assertIn(OWN_FOLDER, self.fanmill("wait", "last").stderr)
        self.assertIn(OWN_FOLDER, self.fanmill("status", "last").stdout)
        self.assertIn(OWN_FOLDER, self.fanmill("exec", "true").stderr)
        self.assertEqual(self.fanmill("exec", "--scratch", "true").stderr, "")

    def test_compares_the_helpers_of_a_script_but_not_its_outputs(self) -> None:
        self.write("bin/top.sh", 'sh "$(dirname $0)/low.sh" >log.txt; cat log.txt\n')
        self.write("bin/low.sh", "echo low\n")
        self.write("fit.py", "from lab import model\n")
        self.write("lab/model.py", "")
        self.start_clone()
        self.write("log.txt")
        self.assertEqual(self.wait("sh", "bin/top.sh", ":::", 1).stdout, "low\n")
        self.write("bin/low.sh", "echo LOW\n")
        self.write("lab/model.py", "RATE = 1\n")
        self.assert_unfit(DIFFERS.format("bin/low.sh"), "sh", "bin/top.sh", ":::", 1)
        self.assert_unfit(DIFFERS.format("lab/model.py"), "cat", "fit.py", ":::", "-")

    def test_compares_what_a_command_uses_and_advises_what_works(self) -> None:
        python = sys.executable, "-B"
        cases = {"pkg/fit.py": (*python, "-m", "pkg.fit"), "m.py": (*python, "-c", "import m"),
                 "n.py": (*python, "imp.py"), "sc/a.sh": ("sh", "-c", "cd sc && sh a.sh"),
                 "cfg.txt": ("sh", "show.sh"), "rule.txt": ("make", "-s")}
        self.write("imp.py", "import n\nopen('log', 'w')\n")
        self.write("show.sh", "cat cfg.txt\n")
        self.write("Makefile", "log: rule.txt\n\t@cat $<\n.PHONY: log\n")
        texts = {"py": "print('%s')\n", "sh": "echo %s\n", "txt": "%s\n"}
        for path in cases:
            self.write(path, texts[path.split(".")[1]] % "old")
        self.start_clone()
        self.write("log", "an earlier output")
        for path, command in cases.items():
            with self.subTest(path):
                self.assertEqual(self.fanmill("exec", *command).stdout, "old\n")
                self.write(path, texts[path.split(".")[1]] % "new")
                errors = self.fanmill("exec", *command, code=127).stderr
                self.assertIn(DIFFERS.format(path), errors)
                advice = shlex.split(errors.rpartition("add: ")[2].partition("\n")[0])
                self.assertEqual(self.fanmill("exec", *advice, *command).stdout, "new\n")

    def test_a_file_beyond_the_list_is_refused_unless_the_batch_has_written_it(self) -> None:
        for number in range(257):
            self.write(f"in/{number:03}")
        self.start_clone()
        self.assert_unfit("its 'a.txt' may differ", "cat", stdin="a.txt\n")
        self.assertEqual(self.wait("sh", "sim.sh", stdin="1\n").stdout, "old 1\n")
        self.assertEqual(self.wait("--shell", "echo {} | tee -a log", stdin="1\n2\n").stdout,
                         "1\n2\n")
        self.write("list", "a.txt\nb.txt\n")
        self.assertEqual(self.wait("-a", "list", "cat").stdout, "a\nb\n")
        self.assertEqual(self.fanmill("exec", "sh", "-c", "cat in/[01]* | wc -l").stdout, "200\n")
        self.assertIn("its 'in/256' may differ",
                      self.fanmill("exec", "sh", "-c", "cat in/*", code=127).stderr)

    def test_a_file_of_the_home_beyond_the_list_is_refused(self) -> None:
        home = self.folder / "user"
        self.env["HOME"] = str(home)
        for path in home / "ref", home / ".rc", self.folder / "data":
            self.write(path, "a\n")
        self.start_clone()
        self.assert_unfit(f"its '{home}/ref' may differ", "cat", stdin=f"{home}/ref\n")
        done = self.wait("cat", home / "ref", stdin=f"{home}/.rc\n{self.folder}/data\n")
        self.assertEqual(done.stdout, "a\n" * 4)

    def test_compares_a_large_file_by_its_size_and_three_samples(self) -> None:
        self.write("large", b"")
        os.truncate(self.work / "large", 16 * MIB + 1)
        self.start_clone()
        self.wait("test", "-s", ":::", "large")
        for offset in 0, 8 * MIB, 16 * MIB:
            with open(self.work / "large", "r+b", buffering=0) as file:
                os.pwrite(file.fileno(), b"x", offset)
                self.assert_unfit(DIFFERS.format("large"), "test", "-s", ":::", "large")
                os.pwrite(file.fileno(), b"\0", offset)
        os.truncate(self.work / "large", 17 * MIB)
        self.assert_unfit(DIFFERS.format("large"), "test", "-s", ":::", "large")

    def test_the_system_may_differ_also_behind_a_link(self) -> None:
        self.start_clone()
        for folder, program in (self.work, "false"), (self.copy, "true"):
            (folder / "program").symlink_to(f"/usr/bin/{program}")
        self.wait("./program", "/etc/passwd", ":::", 1)

    def test_a_follower_trusts_only_scripts(self) -> None:
        self.start_clone()
        first = self.submit("true", ":::", 1)
        self.assertEqual(self.wait("--after", first, "sh", "sim.sh", ":::", 1).stdout, "old 1\n")
        self.assert_unfit("its 'a.txt' may differ", "--after", first, "cat", ":::", "a.txt")

    def test_a_retry_compares_the_present_files(self) -> None:
        self.start_clone()
        self.wait("sh", "sim.sh", ":::", "a.txt")
        self.write("sim.sh", "echo new $1\n")
        done = self.fanmill("retry", "--wait", "1.1", code=1)
        self.assertIn(DIFFERS.format("sim.sh"), done.stderr)
        self.assertEqual(self.fanmill("retry", "--wait", "--cwd", ".", "1.1").stdout, "old a.txt\n")
        shutil.copy(self.work / "sim.sh", self.copy)
        self.assertEqual(self.fanmill("retry", "--wait", "1.1").stdout, "new a.txt\n")

    def test_a_tool_and_its_values_are_compared(self) -> None:
        self.write("tool.sh", """echo ready 1
            while read -r _ id size _; do echo ok $id $size; head -c $size; done""")
        self.start_clone()
        tool = "--tool", "sh", "tool.sh"
        done = self.wait(*tool, stdin='1\na.txt\n2\n["b.txt"]\n3\n', code=1)
        self.assertEqual(done.stdout, "1\n2\n3\n")
        for text in "its 'a.txt' may differ", "its 'b.txt' may differ", OWN_FOLDER:
            self.assertIn(text, done.stderr)
        self.write("tool.sh", "exit 1")
        self.assert_unfit(DIFFERS.format("tool.sh"), *tool, ":::", 1)

    def test_a_stage_in_place_needs_the_shared_folder_for_its_products(self) -> None:
        self.start_clone()
        self.addCleanup(self.kill_driver)

        def run(keys: str, code: int) -> subprocess.CompletedProcess[str]:
            self.write("pipeline.toml", f"[[stage]]\nname = 'one'\nscratch = false\n{keys}\n")
            return self.fanmill("pipeline", "submit", "--wait", code=code)

        done = run('run = "sh sim.sh"', 0)
        self.assertEqual(done.stdout, "old\n")
        self.assertIn(f"one: {OWN_FOLDER}", done.stderr)
        self.write("sim.sh", "echo new\n")
        self.assertIn(DIFFERS.format("sim.sh"), run('run = "sh sim.sh 1"', 1).stderr)
        self.assertIn("the products would stay", run('run = ">out"\nreturn = "out"', 1).stderr)
        self.assertFalse((self.copy / "out").exists())

    def test_a_job_of_sbatch_compares_the_files_of_its_script(self) -> None:
        self.start_clone()
        sbatch = "as-slurm", "sbatch", "--wait", "-o", "log", "--wrap", "sh sim.sh"
        self.fanmill(*sbatch)
        self.write("sim.sh", "echo new\n")
        self.assertNotEqual(self.fanmill(*sbatch, code=None).returncode, 0)
        self.assertIn(DIFFERS.format("sim.sh"), self.fanmill("status", "last").stdout)
        self.fanmill(*sbatch, "-D", ".")
        self.assertEqual((self.copy / "log").read_text(), "old\n")

    def test_a_part_does_not_start_with_other_files(self) -> None:
        self.start_clone()
        self.write("sim.sh", "echo new\n")
        done = self.fanmill("exec", "--nodes", 1, "sh", "sim.sh", code=127)
        self.assertIn(DIFFERS.format("sim.sh"), done.stderr)


if __name__ == "__main__":
    harness.main()
