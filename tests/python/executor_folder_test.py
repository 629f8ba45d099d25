"""Python's batches and calls on hosts that do not share the program's directory (R289)."""
import concurrent.futures
import glob
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest.mock

import executor_rig
import fanmill
import rig
from executor_rig import call
from fanmill import _identity
from support import harness

UNSHARED = "does not share the program's directory"


class Clone(executor_rig.HostsTest):
    """h1 has a copy of the program's directory, and h2 an empty folder."""

    def setUp(self) -> None:
        super().setUp()
        self.write("data", "old")
        self.write("late.py", "VERSION = 'old'")
        shutil.copytree(self.home, self.folder / "copy")
        self.start_host("h1", home=self.folder / "copy")

    def test_a_call_cannot_use_the_files_of_a_host(self) -> None:
        home = self.home
        for host in executor_rig.HOSTS:
            pool = self.executor(on=host)
            for function in (lambda: open("data"), (home / "data").read_text, os.listdir,
                             lambda: open("../data"), lambda: glob.glob("results/*"),
                             lambda: list(home.glob("*")), lambda: open(home / "out", "w"),
                             lambda: subprocess.run(["cat", home / "data"]),
                             pathlib.Path("out").touch, lambda: os.system("mkdir out; >out/1")):
                self.assertRaisesRegex(fanmill.Error, f"{host} {UNSHARED}", call, pool, function)
        accepting = self.executor(on="h1", cwd=".")
        self.assertEqual(call(accepting, pathlib.Path("data").read_text), "old")

    def test_a_call_or_its_child_cannot_look_for_an_entry_of_the_directory(self) -> None:
        pool, data = self.executor(on="h2"), self.home / "data"
        for function, argument in (
                (os.path.exists, "data"), (os.path.isfile, data), (pathlib.Path.exists, data),
                (os.remove, "data"), (os.path.getsize, "data"), *(
                    (subprocess.getoutput, command) for command in (
                        "cat data 2>/dev/null | wc -l", "cat *.py", "find . -type f", "ls -l",
                        "rm -f data", "echo >data", f"cat '{data}' | wc -l"))):
            with self.subTest(argument):
                self.assertRaisesRegex(fanmill.Error, UNSHARED, call, pool, function, argument)
                self.assertFalse(call(pool, os.path.exists, "absent"))
        self.assertEqual(call(pool, subprocess.getoutput, "ls"), "data\nlate.py")
        self.assertEqual(call(pool, pathlib.Path.resolve, data), data)
        self.assertEqual(call(pool, subprocess.check_output,
                              [sys.executable, "-c", "import json; print(1)"]), b"1\n")

    def test_the_calls_follow_the_entries_of_the_directory(self) -> None:
        pool = self.executor(on="h2")
        for count in 1, 500:  # Many names travel as a file.
            self.assertFalse(call(pool, os.path.exists, "new"))
            for name in "new", *(os.urandom(9).hex() for _ in range(count)):
                (self.home / name).touch()
            self.assertRaisesRegex(fanmill.Error, UNSHARED, call, pool, os.path.exists, "new")
            os.remove("new")

    def test_no_import_and_no_initializer_outlasts_a_missed_file(self) -> None:
        conf = self.module("conf", "import os\nHAS = os.path.exists('data')\ndef f(): return 1")
        self.assertRaisesRegex(fanmill.Error, UNSHARED, call,
                               self.executor(on="h2", send=[conf], retries=1), conf.f)
        pool = self.executor(on="h2", initializer=os.path.exists, initargs=["data"], retries=1)
        self.assertRaises(concurrent.futures.BrokenExecutor, call, pool, int)

    def test_a_call_without_those_files_works_and_gets_no_warning(self) -> None:
        def use_temporary_files() -> str:
            pathlib.Path("draft").write_text("text")
            with tempfile.TemporaryDirectory() as folder:
                os.mkdir(f"{folder}/below")
                text = pathlib.Path(shutil.copy("draft", f"{folder}/below")).read_text()
            os.remove("draft")
            return text
        shutil.rmtree(self.home)
        (self.home / "unknown").mkdir(parents=True)
        os.chdir(self.home / "unknown")
        pool = self.executor()
        self.assertEqual(call(pool, use_temporary_files), "text")
        self.assertRaises(SyntaxError, call, pool, compile, "1 +", "<text>", "eval")
        self.assertEqual(self.warned(), [])

    def test_a_call_imports_only_modules_that_were_compared(self) -> None:
        def version() -> str:
            import late
            return late.VERSION
        self.write("late.py", "VERSION = 'new'")
        self.assertRaisesRegex(fanmill.Error, "late.py.* another version", call,
                               self.executor(on="h1"), version)
        self.assertEqual(call(self.executor(on="h1", send=["late.py"]), version), "new")
        self.module("late", "VERSION = 'old'")
        self.assertEqual(call(self.executor(on="h1"), version), "old")

    def test_a_batch_compares_the_files_that_its_tasks_name(self) -> None:
        def cat(items: object, **options: str) -> list[bytes]:
            return list(self.cluster.map(fanmill.Command("cat"), items, on="h1",
                                         timeout=rig.LONG_S, **options))
        with self.assertLogs("fanmill") as logs:
            self.assertEqual(cat(["data"]), [b"old"])
            list(self.cluster.stream(fanmill.Command("true"), ["-"], on="h1"))
            list(self.cluster.submit(fanmill.Command("true"), ["-"], on="h1").results())
        self.assertEqual(sum("h1 ran tasks in its own folder" in line for line in logs.output), 3)
        self.assertRaisesRegex(fanmill.TaskFailed, "'data' may differ", cat, iter(["data"]))
        self.write("data", "new")
        for name in "data", str(self.home / "data"):
            self.assertRaisesRegex(fanmill.TaskFailed, "(?s)'data' differs.*cwd=", cat, [name])
        self.assertEqual(cat(["data"], cwd="."), [b"old"])

    def test_a_batch_compares_samples_of_a_large_file(self) -> None:
        for root in self.folder / "copy", self.home:
            (root / "large").write_bytes(bytes(range(251)) * 70_001)
        self.start_host("h1", home=self.folder / "copy")
        list(self.cluster.map(fanmill.Command("ls"), ["large"], on="h1"))
        with open("large", "r+b") as file:
            os.pwrite(file.fileno(), b"other", 251 * 35_000)
        with self.assertRaisesRegex(fanmill.TaskFailed, "'large' differs"):
            list(self.cluster.map(fanmill.Command("ls"), ["large"], on="h1"))

    def test_a_batch_compares_the_files_behind_its_words(self) -> None:
        self.write("data", "new")
        self.write("late.py", "VERSION = 'new'")
        for root in self.folder / "copy", self.home:
            (root / "sub").mkdir()
            (root / "sub/a.sh").write_text(f"echo {root.name}")
            (root / "show.sh").write_text("cat data")
            (root / "Makefile").write_text("all: data\n\tcat $<")
        self.start_host("h1", home=self.folder / "copy")
        for name, command in (("late.py", [sys.executable, "-m", "late"]),
                              ("late.py", [sys.executable, "-c", "import late"]),
                              ("sub/a.sh", ["sh", "-c", "cd sub && sh a.sh"]),
                              ("data", ["sh", "show.sh"]), ("data", ["make"])):
            with self.assertRaisesRegex(fanmill.TaskFailed, f"'{name}' differs"):
                list(self.cluster.map(fanmill.Command(*command), ["-"], on="h1"))

    def test_a_batch_compares_the_users_files_outside_the_directory(self) -> None:
        for root, word in (self.folder / "copy", "old"), (self.home, "new"):
            (root / "project").mkdir()
            (root / "project/fit.py").write_text("import late")
            (root / "late.py").write_text(f"VERSION = {word!r}")
            (root / "data").write_text(word)
            (root / "tool").write_text(f"#!/bin/sh\necho {word}")
            (root / "tool").chmod(0o755)
        self.start_host("h1", home=self.folder / "copy")
        os.chdir(self.home / "project")
        env = {"PATH": f"{self.home}:/usr/bin", "PYTHONPATH": str(self.home)}
        for name, command in (("tool", ["tool"]), ("late.py", [sys.executable, "fit.py"]),
                              ("data", ["cat", str(self.home / "data")])):
            with self.assertRaisesRegex(fanmill.TaskFailed, f"{self.home}/{name}' differs"):
                list(self.cluster.map(fanmill.Command(*command), ["-"], on="h1", env=env))

    def test_a_function_compares_its_modules_and_items(self) -> None:
        self.write("data", "new")
        work = self.module("work", "import late\ndef read(item): return open(item['in']).read()")
        shutil.copy(self.home / "work.py", self.folder / "copy")
        self.start_host("h1", home=self.folder / "copy")
        for name in "data", "late.py":
            with self.assertRaisesRegex(fanmill.TaskFailed, f"'{name}' differs"):
                list(self.cluster.map(work.read, [{"in": "data"}], on="h1", chunksize=2))
            self.module("late", "VERSION = 'new'")


class Identity(executor_rig.PrivateTest):
    def test_equal_inodes_need_one_machine_or_a_network(self) -> None:
        home = str(self.home)
        own = _identity.identity_of(home)._replace(is_networked=False)
        other = own._replace(machine=own.machine ^ (1 << 32 | 1))
        with unittest.mock.patch.object(_identity, "_is_networked", return_value=False):
            self.assertTrue(own.is_at(home))
            self.assertTrue(own._replace(machine=own.machine ^ 1 << 32, device=0).is_at(home))
            self.assertTrue(other._replace(is_networked=True).is_at(home))
            self.assertFalse(other.is_at(home))
            self.assertFalse(own._replace(device=own.device + 1).is_at(home))
            self.assertFalse(own._replace(inode=0, is_networked=True).is_at(home))


class Shared(executor_rig.SharedTest):
    def test_a_worker_recognises_the_directory_that_python_has_described(self) -> None:
        self.write("data", "text")
        found = self.cluster.map(fanmill.Command("cat"), iter(["data"]), timeout=rig.LONG_S)
        self.assertEqual(list(found), [b"text"])


if __name__ == "__main__":
    harness.main()
