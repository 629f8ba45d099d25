"""The further imports of a module, in the client and in the tools, keep the program's files."""
import ctypes
import importlib
import os
import pathlib
import sys
import textwrap
import time
import unittest
from typing import Any
from unittest import mock

import executor_rig
import fanmill
import rig
from executor_rig import call, values
from support import harness

# The source does not show this value, so the client imports the module once more.
WORK = "\nRATE = float('2')\ndef work(item): return RATE * item\n"
RESULTS = 'out = open("res.txt", "w")\nout.write("title\\n")'
EFFECTS = """
    import bz2, gzip, json, os, pathlib, shutil, tarfile, tempfile, numpy
    from os import remove
    shutil.rmtree("out", ignore_errors=True)
    os.makedirs("out/inner")
    for name in "deleted", "empty":
        pathlib.Path("out", name).touch()
    if os.path.exists("stale"):
        remove("stale")
    if os.path.exists("rotated"):
        os.rename("rotated", "rotated.1")
    if os.path.lexists("latest"):
        os.unlink("latest")
    os.symlink("out", "latest")
    pathlib.Path("text").write_text("[1]")
    assert json.load(open("text")) == [1]
    shutil.copy("text", "copy")
    with tempfile.NamedTemporaryFile("w", dir=".", delete=False) as draft:
        draft.write("new")
    os.replace(draft.name, "replaced")
    assert open("replaced").read() == "new"
    open("cut", "a").close(), os.truncate("cut", 0)
    os.close(os.open("low", os.O_WRONLY | os.O_CREAT | os.O_TRUNC))
    gzip.open("gzip", "w").close(), bz2.open("bz2", "w").close(), tarfile.open("tar", "w").close()
    numpy.savetxt("table", [1]), numpy.save("array.npy", [1])
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "a").touch()
        assert os.listdir(folder) == ["a"]
    assert not os.path.exists(folder)"""
CHANGED = ("out/inner/result out/deleted stale rotated text copy replaced cut low gzip bz2 tar "
           "table array.npy").split()
LOG = """
    import logging
    logging.basicConfig(filename="log", filemode="{mode}", format="%(message)s")
    def work(item): logging.warning("call")"""
PROGRAM = """
    import logging, fanmill, lib
    logging.warning("first")
    with fanmill.{pool}(2) as pool:
        list(pool.map(lib.work, range(4)))
    logging.warning("last")"""


def content_of(folder: pathlib.Path) -> dict[str, object]:
    return {str(path): path.is_file() and (path.read_bytes(), path.stat().st_mtime_ns)
            for path in folder.rglob("*") if "__pycache__" not in path.parts}


class Files(executor_rig.PrivateTest):
    def pools(self) -> list[Any]:
        return [self.executor(2), self.enterContext(fanmill.local(2))]

    def test_a_file_that_the_module_has_opened_keeps_its_bytes(self) -> None:
        lib = self.module("lib", RESULTS + WORK)
        with lib.out:
            for pool in self.pools():
                print("header", file=lib.out, flush=True)
                print(*values(pool, lib.work, [1, 2]), file=lib.out)
        self.assertEqual((self.home / "res.txt").read_text(), "title\n" + "header\n2.0 4.0\n" * 2)

    def test_a_call_cannot_write_to_such_a_file(self) -> None:
        lib = self.module("lib", "import csv\n" + RESULTS + textwrap.dedent("""
            rows, data = csv.writer(out), open("data", "wb")
            def work(way):
                [lambda: print(1, file=out), lambda: rows.writerow("a"), lambda: data.write(b"a")
                 ][way]()"""))
        with lib.out, lib.data:
            for pool in self.pools():
                for way in range(3):
                    with self.assertRaisesRegex(fanmill.Error, 'cannot write to .*home/.* "a"'):
                        values(pool, lib.work, [way])

    def test_no_import_repeats_a_change(self) -> None:
        lib = self.module("lib", textwrap.dedent(EFFECTS) + WORK)
        for name in CHANGED:
            (self.home / name).write_text("of the program")
        before = content_of(self.home)
        for pool in self.pools():
            self.assertEqual(values(pool, lib.work, [1, 2]), [2, 4])
            self.assertEqual(content_of(self.home), before)
        self.assertEqual([*self.tmp.glob("fanmill-import-*")], [])

    def test_the_import_of_the_client_succeeds_and_creates_nothing(self) -> None:
        lib = self.module("lib", textwrap.dedent(EFFECTS) + textwrap.dedent("""
            import sqlite3
            os.makedirs(run := f"runs/{os.getpid()}")
            open(f"{run}/notes", "w").close()
            assert os.listdir(run) == ["notes"]
            with open("imports", "a") as file:
                file.write("x")
            DB = sqlite3.connect(":memory:")  # It could not travel after a failed import.
            def work(): return DB.execute("select 7").fetchone()"""))
        self.addCleanup(lib.DB.close)
        self.assertEqual(call(self.executor(1), lib.work), (7,))
        self.assertEqual((len(os.listdir("runs")), (self.home / "imports").read_text()), (2, "xx"))

    @unittest.skipIf(ctypes.CDLL(None).syscall(444, None, 0, 1) < 3, "the kernel lacks Landlock")
    def test_no_child_process_of_the_client_changes_a_file(self) -> None:
        lib = self.module("lib", textwrap.dedent("""
            import os
            if "FANMILL_SLOT" not in os.environ:
                os.system("rm -f gone; : >cut; mkdir -p runs/$$")""") + WORK)
        for name in "gone", "cut":
            (self.home / name).write_text("of the program")
        before = content_of(self.home)
        self.assertEqual(call(self.executor(1), lib.work, 1), 2)
        self.assertEqual(content_of(self.home), before)

    def test_a_destroying_command_raises_with_the_cure(self) -> None:
        for command in ('os.system("rm -rf ./ou* && mkdir out")', 'os.system("echo a >out/res")',
                        'subprocess.run(["/bin/rm", "-f", "res"], cwd="out")'):
            lib = self.module("lib", f"import os, subprocess\n{command}\ndef work(_): pass")
            result = self.write("out/res", "of the program")
            for pool in self.pools():
                with self.assertRaisesRegex(fanmill.Error, "destroys .*/out.* main block"):
                    values(pool, lib.work, [1])
                self.assertEqual(result.read_text(), "of the program")

    def test_a_child_process_makes_and_removes_its_own_files(self) -> None:
        self.write("late.py", """
            import os
            os.system("echo a >draft; echo b >waste 2>/dev/null"), os.system("rm waste")
            os.rename("draft", "cache")""")
        call(self.executor(1), lambda: importlib.import_module("late") and None)
        self.assertEqual([*map(os.path.exists, ("draft", "waste", "cache"))], [False, False, True])

    def test_a_log_has_each_record_once(self) -> None:
        for mode, pool in ("w", "Executor"), ("w", "local"), ("a", "Executor"), ("a", "local"):
            (self.home / "log").unlink(missing_ok=True)
            self.write("lib.py", LOG.format(mode=mode))
            os.environ["PYTHONPATH"] += f":{self.home}"
            rig.run(*self.script(PROGRAM.format(pool=pool)))
            self.assertEqual((self.home / "log").read_text().split(),
                             ["first", *["call"] * 4, "last"])

    def test_a_mapped_file_raises_with_the_cure(self) -> None:
        lib = self.module("lib", "import numpy\nA = numpy.memmap('a', mode='w+', shape=2)" + WORK)
        lib.A[:] = 7
        self.assertRaisesRegex(fanmill.Error, r'would empty .*/a\. .*"r\+"', call, self.executor(1),
                               lib.work, 1)
        self.assertEqual((self.home / "a").read_bytes(), b"\7\7")

    def test_an_import_changes_the_files_that_are_older_than_the_program(self) -> None:
        self.write("late.py", """
            import os
            os.remove("stale"), os.makedirs("cache", exist_ok=True)
            out = open("old", "w", buffering=1)""")
        for name in "stale", "old":
            self.write(name, "of an earlier run")
        with mock.patch("fanmill._futures.launch.start_time", lambda: time.time() + 60):
            pool = self.executor(1)
        call(pool, lambda: print("new", file=importlib.import_module("late").out))
        self.assertEqual([os.path.exists("stale"), os.path.isdir("cache"),
                          (self.home / "old").read_text()], [False, True, "new\n"])

    def test_the_calls_have_the_plain_functions(self) -> None:
        lib = self.module("lib", """
            import os
            from os import remove
            def work(name):
                open(name, "w").close()
                remove(name)
                return type(open).__name__, type(os.remove).__name__""")
        for pool in self.pools():
            self.write("name", "")
            self.assertEqual([*values(pool, lib.work, ["name"])[0], os.path.exists("name")],
                             [type(sys.exit).__name__] * 2 + [False])


if __name__ == "__main__":
    harness.main()
