"""The further imports of a module, in the client and in the tools, keep the program's files."""
import ctypes
import importlib
import os
import pathlib
import shutil
import sys
import textwrap
import time
import unittest
import warnings
from typing import Any
from unittest import mock

import executor_rig
import fanmill
import rig
from executor_rig import call, values
from fanmill import _syscalls
from support import harness

# The source does not show this value, so the client imports the module once more.
WORK = "\nRATE = len('ab') / 1\ndef work(item): return RATE * item\n"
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

SETUP = """
    echo title >res; rm -rf out; mkdir out; mv rotated rotated.1; rm -f latest; ln -s out latest
    echo new >draft && mv draft replaced; cp res copy; sed -i s/of/by/ edited; echo x >>log"""
DATABASE = """
    import sqlite3
    db = sqlite3.connect("{name}", uri=True, isolation_level=None)
    db.execute("pragma journal_mode={mode}")
    db.execute("create table if not exists rows (a)")
    {statement}
    def work(_): pass"""
# It stands for h5py.File(name, "w"), and also holds the GIL.
COMPILED = """
    import ctypes, os
    libc = ctypes.PyDLL(None)
    def empty(name): libc.close(libc.open(name.encode(), os.O_RDWR | os.O_CREAT | os.O_TRUNC, 420))
"""


def has_filter() -> bool:
    return rig.run(sys.executable, "-c", "from fanmill import _syscalls as s; print(s.listen())"
                   ).stdout.strip().isdigit()


needs_filter = unittest.skipUnless(_syscalls.is_supported() and has_filter(),
                                   "this system refuses the filter for system calls")


def content_of(folder: pathlib.Path) -> dict[str, object]:
    return {str(path): path.is_file() and (path.read_bytes(), path.stat().st_mtime_ns)
            for path in folder.rglob("*") if "__pycache__" not in path.parts}


class Files(executor_rig.PrivateTest):
    def pools(self) -> list[Any]:
        return [self.executor(2), self.enterContext(fanmill.local(2))]

    def assert_refused(self, work: Any, text: str, path: pathlib.Path) -> None:
        before = path.read_bytes()
        for pool in self.pools():
            with self.assertRaisesRegex(fanmill.Error, f"{text}.* main block"):
                values(pool, work, [1])
            self.assertEqual(path.read_bytes(), before)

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

    @needs_filter
    def test_no_child_process_repeats_a_change(self) -> None:
        self.write("setup.sh", SETUP)
        for start in ('subprocess.run(["sh", "setup.sh"])', 'os.system("sh setup.sh")',
                      'os.waitpid(os.posix_spawnp("sh", ["sh", "setup.sh"], os.environ), 0)'):
            lib = self.module("lib", f"import os, subprocess\n{start}\ndef work(x): return x")
            for name in "res", "out/result", "rotated", "replaced", "copy", "edited":
                self.write(name, "of the program")
            before = content_of(self.home)
            for pool in self.pools():
                self.assertEqual(values(pool, lib.work, [1, 2]), [1, 2])
            log, after = str(self.home / "log"), content_of(self.home)
            self.assertNotEqual(after.pop(log), before.pop(log))
            self.assertEqual(after, before)

    @needs_filter
    @unittest.skipUnless(shutil.which("cc"), "there is no compiler")
    def test_an_import_compiles_its_library(self) -> None:
        self.write("twice.c", "int twice(int x) { return 2 * x; }")
        lib = self.module("lib", """
            import ctypes, subprocess
            subprocess.run("cc -shared -fPIC -o twice.so twice.c".split(), check=True)
            def work(x): return ctypes.CDLL("./twice.so").twice(x)""")
        before = content_of(self.home)
        for pool in self.pools():
            self.assertEqual(values(pool, lib.work, [1, 2]), [2, 4])
        self.assertEqual(content_of(self.home), before)

    @needs_filter
    def test_a_child_process_that_no_copy_can_serve_raises(self) -> None:
        # The background process holds the file until the import's process closes its stdin.
        cases = [('os.system("truncate -s0 res")', "empties .*/res"),
                 ('child = subprocess.Popen("exec 3>&1 >res; echo >&3; cat", shell=True, stdin=-1, '
                  "stdout=-1)\nchild.stdout.readline()", "empties .*/res, and keeps writing")]
        for command, text in cases:
            lib = self.module("lib", f"import os, subprocess\n{command}\ndef work(_): pass")
            self.assert_refused(lib.work, text, self.write("res", "of the program"))
        lib.child.communicate()

    def test_a_child_process_that_outlives_the_import_works_for_the_calls(self) -> None:
        lib = self.module("lib", """
            import subprocess
            child = subprocess.Popen("while read x; do echo $x >res; echo; done", shell=True,
                                     stdin=-1, stdout=-1, bufsize=0)
            def write(text):
                child.stdin.write(text + b"\\n"), child.stdout.readline()""")
        self.addCleanup(lib.child.communicate)
        self.write("late.py", "import lib\nlib.write(b'second')")
        self.write("res", "of the program")
        self.enterContext(warnings.catch_warnings())
        warnings.filterwarnings("ignore", "lib.child has")
        pool = self.executor(1)
        call(pool, lib.write, b"first")
        self.assertEqual((self.home / "res").read_text(), "first\n")
        call(pool, lambda: importlib.import_module("late") and None)
        self.assertEqual((self.home / "res").read_text(), "second\n")

    def test_without_the_filter_a_destroying_command_raises(self) -> None:
        for command in ('os.system("rm -rf ./ou* && mkdir out")', 'os.system("echo a >out/res")',
                        'subprocess.run(["/bin/rm", "-f", "res"], cwd="out")'):
            lib = self.module("lib", textwrap.dedent(f"""
                import os, subprocess, unittest.mock
                with unittest.mock.patch("fanmill._syscalls.is_supported", bool):
                    {command}
                def work(_): pass"""))
            self.assert_refused(lib.work, "destroys .*/out", self.write("out/res", "of program"))

    def test_no_import_deletes_the_rows_of_a_database(self) -> None:
        for name, mode, statement in (
                ("a.db", "delete", 'db.executescript("drop table rows; create table rows (a)")'),
                ("file:b.db?mode=rwc", "wal", 'db.execute("delete from rows")'),
                ("c.db", "delete", 'db.execute("update rows set a = 0")')):
            lib = self.module("lib", DATABASE.format(name=name, mode=mode, statement=statement))
            self.addCleanup(lib.db.close)
            lib.db.execute("insert into rows values (7)")
            self.assert_refused(lib.work, r"rows of rows in .*\.db", self.write("other", ""))
            self.assertEqual(lib.db.execute("select a from rows").fetchall(), [(7,)])

    def test_that_error_also_comes_if_the_calls_use_the_connection(self) -> None:
        lib = self.module("lib", textwrap.dedent(DATABASE.format(
            name="a.db", mode="delete", statement='db.execute("delete from rows")'))
            + "\ndef read(_): return db.total_changes")
        self.addCleanup(lib.db.close)
        self.assert_refused(lib.read, r"rows of rows in .*/a\.db", self.home / "a.db")

    @needs_filter
    def test_no_child_process_changes_a_database(self) -> None:
        self.write("reset.py", DATABASE.format(name="a.db", mode="delete",
                                               statement='db.execute("drop table rows")'))
        lib = self.module("lib", 'import os, sys\nos.system(f"{sys.executable} reset.py 2>&-")\n'
                                 "def work(_): pass")
        self.assert_refused(lib.work, "changes the database .*/a.db", self.home / "a.db")

    def test_an_import_reads_a_database_and_the_calls_change_it(self) -> None:
        lib = self.module("lib", """
            import contextlib, sqlite3
            def run(statement):
                with contextlib.closing(sqlite3.connect("a.db", 60)) as db, db:
                    return db.execute(statement).fetchall()
            run("create table if not exists rows (a)"), run("insert into rows values (1)")
            assert run("select * from rows")""")
        for pool in self.executor(1), self.enterContext(fanmill.local(1)):
            self.assertEqual(values(pool, lib.run, ["delete from rows"]), [[]])
            self.assertEqual(lib.run("select * from rows"), [])

    @needs_filter
    def test_compiled_code_that_empties_a_file_raises(self) -> None:
        self.module("store", COMPILED)
        for path in self.home / "res", self.tmp / "res":
            self.module("results", f"import store\nstore.empty({str(path)!r})")
            for text in "import results\ndef work(_): pass", "def work(_): import results":
                lib = self.module("lib", text)
                path.write_text("of the program")
                self.assert_refused(lib.work, "destroy .*/res through compiled code", path)

    @needs_filter
    @executor_rig.needs("joblib")
    def test_joblib_raises_likewise(self) -> None:
        self.write("lib.py", COMPILED + '    empty("res")\n    def work(_): pass')
        script = self.script("""
            import fanmill, joblib, lib
            open("res", "w").write("of the program")
            import fanmill.joblib
            try:
                joblib.Parallel(2, backend="fanmill")(map(joblib.delayed(lib.work), range(2)))
            except fanmill.Error as error:
                print(error)""")
        os.environ["PYTHONPATH"] += f":{self.home}"
        self.assertIn("through compiled code", rig.run(*script).stdout)
        self.assertEqual((self.home / "res").read_text(), "of the program")

    def test_compiled_code_makes_its_own_files(self) -> None:
        self.write("site-packages/library.py", COMPILED + '    empty("library.log")')
        sys.path.append(str(self.home / "site-packages"))
        lib = self.module("lib", """
            import ctypes, os, library
            library.empty(f"{os.getpid()}.h5"), library.empty(f"{os.getpid()}.h5")
            if not os.path.exists("cache"):
                library.empty("cache")
            def work(x): return x""")
        for pool in self.pools():
            self.assertEqual(values(pool, lib.work, [1, 2]), [1, 2])

    def test_a_module_without_compiled_code_needs_no_further_import(self) -> None:
        lib = self.module("lib", """
            import logging, numpy
            logging.getLogger("lib").debug(numpy.arange(3).sum())
            def work(x): return x""")
        with mock.patch("fanmill._futures.baseline.Baseline._import") as further:
            self.assertEqual([values(pool, lib.work, [1]) for pool in self.pools()], [[1], [1]])
        further.assert_not_called()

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

    def test_a_file_that_an_import_writes_reads_and_closes_gets_a_copy(self) -> None:
        lib = self.module("lib", "with open('a', 'w+b') as file: file.write(b'new')" + WORK)
        path = self.write("a", "of the program")
        for pool in self.pools():
            self.assertEqual(values(pool, lib.work, [1]), [2])
        self.assertEqual(path.read_text(), "of the program")

    def test_a_copy_that_stays_open_or_mapped_raises(self) -> None:
        for text in ("held = open('a', 'w+')",
                     "open('a', 'w+').close()\nheld = numpy.memmap('a', mode='r+', shape=2)",
                     "held = numpy.memmap('b', mode='w+', shape=2)\nos.rename('b', 'a')"):
            lib = self.module("lib", f"import numpy, os\n{text}{WORK}")
            self.addCleanup(getattr(lib.held, "close", int))
            self.write("b", "")
            self.assert_refused(lib.work, "would empty .*/a", self.write("a", "of the program"))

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
