"""An Executor on two hosts that share no folder with the program or with each other."""
import glob
import importlib
import os
import pathlib
import socket
import subprocess
import sys
import time

import executor_rig
import fanmill
import numpy
import rig
from executor_rig import HOSTS, call, needs, values
from support import harness


def on_both_hosts(pool, folder, function):
    """Returns the function's value by the name of the host."""
    def meet(_):
        (folder / socket.gethostname()).touch()
        while len(list(folder.iterdir())) < 2:
            time.sleep(0.01)
        return socket.gethostname(), function()
    folder.mkdir()
    return dict(values(pool, meet, range(2)))


def sent(name):
    return pathlib.Path(os.environ["FANMILL_FILES"], name)


def install(home, version):
    """Writes the package `exact` as pip would, and returns the folder for sys.path."""
    site = home / "env" / "site-packages"
    record = f"exact-{version}.dist-info"
    for name, text in {"exact/__init__.py": f"__version__ = '{version}'\ndef get(): return 1",
                       f"{record}/METADATA": f"Name: exact\nVersion: {version}\n",
                       f"{record}/RECORD": "exact/__init__.py,,\n",
                       f"{record}/top_level.txt": "exact\n"}.items():
        (site / name).parent.mkdir(parents=True, exist_ok=True)
        (site / name).write_text(text)
    return site


class Hosts(executor_rig.HostsTest):
    def test_the_hosts_lack_the_files_of_the_program_and_hash_a_text_alike(self):
        self.write("data", "")
        home = self.home
        found = on_both_hosts(self.executor(cwd="/"), self.signals / "met",
                              lambda: (os.listdir(home), hash("text")))
        self.assertEqual(found, dict.fromkeys(HOSTS, ([], found["h1"][1])))

    def test_refuses_an_edited_module_until_the_edit_is_undone(self):
        self.module("low", "def number(): return 1")
        top = self.module("top", "import low\ndef number(_=0): return low.number()")
        pool = self.executor(send=["low.py", "top.py"])
        on_both_hosts(pool, self.signals / "met", top.number)
        self.module("low", "def number(): return 2")
        self.assertRaisesRegex(fanmill.Error, "low.* another version", call, pool, top.number)
        self.assertRaisesRegex(fanmill.Error, "another version", values, pool, top.number, [0])
        self.assertEqual(call(self.executor(send=["low.py", "top.py"]), top.number), 2)
        self.module("low", "def number(): return 1")
        self.assertEqual(call(pool, top.number), 1)

    def test_warns_once_of_a_host_with_another_version_of_a_package(self):
        for host, version in ("h1", "2.4.0"), ("h2", "1.24.2"):
            install(self.folder / host, version)
            self.start_host(host, home=self.folder / host)
        sys.path.append(str(install(self.home, "2.4.0")))
        exact, pool = importlib.import_module("exact"), self.executor()
        for name in "first", "second":
            on_both_hosts(pool, self.signals / name, exact.get)
            self.assertEqual(len(self.warned("h2", "exact", "2.4.0", "1.24.2")), 1, self.warned())
        self.assertEqual(self.warned("h1", "exact"), [])

    def test_a_search_in_a_missing_directory_raises(self):
        os.chdir(self.write("work/data/a", "").parents[1])
        pool = self.executor(on="h1")
        self.assertRaisesRegex(fanmill.Error, "cannot use 'data'", call, pool, glob.glob, "data/*")

    def test_a_mapped_file_arrives_as_a_copy_that_refuses_writes(self):
        table, pool = numpy.memmap("table", int, "w+", shape=1 << 17), self.executor(1)
        table[:] = range(len(table))
        for view in table, table[5:50:5]:
            self.assertEqual(call(pool, lambda a: int(a.sum()), view), view.sum())
            self.assertRaisesRegex(ValueError, "read-only", call, pool, lambda a: a.fill(0), view)

    def test_a_mapped_file_is_not_mistaken_for_a_file_of_the_host(self):
        (self.folder / "h1").mkdir()
        (self.folder / "h1" / "table").write_bytes(bytes(32))
        self.start_host("h1", home=self.folder / "h1")
        table = numpy.memmap("table", int, "w+", shape=4)
        table[:] = 7
        self.assertEqual(call(self.executor(on="h1"), lambda a: a.tolist(), table), [7] * 4)

    def test_options_choose_the_host(self):
        self.start_host("h2", "--offer", "licence=a")
        pool = self.executor()
        for options, host in (({"on": "h1"}, "h1"), ({"not_on": "h1"}, "h2"),
                              ({"need": "licence=1"}, "h2")):
            with self.subTest(options):
                self.assertEqual(set(values(pool.options(**options),
                                            lambda _: socket.gethostname(), range(20))), {host})

    @needs("dask")
    @needs("pandas")
    def test_dask_shuffles_all_rows_or_names_the_method_that_does(self):
        import dask
        import dask.bag
        import dask.dataframe
        import pandas
        frame = dask.dataframe.from_pandas(pandas.DataFrame({"k": numpy.arange(4000) % 500}), 8)
        bag, pool = dask.bag.from_sequence(range(400), npartitions=8), self.executor()
        on_both_hosts(pool, self.signals / "met", lambda: dask.dataframe.__name__)
        for name, work, size in (("shuffle", frame.shuffle("k"), 4000),
                                 ("merge", frame.merge(frame, on="k"), 32_000),
                                 ("bag", bag.groupby(str, shuffle="disk"), 400)):
            with self.subTest(name):
                try:
                    self.assertEqual(len(work.compute(scheduler=pool)), size)
                except fanmill.Error as error:
                    self.assertIn("tasks", str(error))
        is_old = int(dask.__version__.split(".")[0]) < 2023
        with dask.config.set({"shuffle" if is_old else "dataframe.shuffle.method": "tasks"}):
            self.assertEqual(len(frame.shuffle("k").compute(scheduler=pool)), 4000)


class Send(executor_rig.HostsTest):
    def test_refuses_two_files_with_one_name(self):
        for name in "train/d.csv", "test/d.csv":
            self.write(name, name)
        with self.assertRaisesRegex(ValueError, "d.csv"):
            self.executor(send=["train/d.csv", "test/d.csv"])
        pool = self.executor(send=["train/d.csv", self.home / "train" / "d.csv"])
        self.assertEqual(call(pool, lambda: sent("d.csv").read_text()), "train/d.csv")

    def test_a_folder_arrives_whole(self):
        def look():
            return (sent("store/.zarray").read_text(), sent("store/.hidden/a").read_text(),
                    os.listdir(sent("store/empty")), os.access(sent("store/.zarray"), os.X_OK),
                    subprocess.check_output([sent("store/run")]),
                    subprocess.check_output([sent("alone")]))
        self.write("store/.zarray", "shape")
        self.write("store/.hidden/a", "a")
        (self.home / "store" / "empty").mkdir()
        for name in "store/run", "alone":
            self.write(name, "#!/bin/sh\necho ran").chmod(0o755)
        self.assertEqual(call(self.executor(send=["store", "alone"]), look),
                         ("shape", "a", [], False, b"ran\n", b"ran\n"))

    def test_raises_after_a_change_of_a_sent_file_but_not_of_a_log(self):
        def read():
            return sent("data/d.csv").read_text()
        self.write("data/d.csv", "old")
        self.write("data/run.log", "old")
        pool, other = self.executor(send=["data"]), self.executor(send=["data"])
        self.write("data/run.log", "new")
        self.write("data/plot.png", "new")
        self.assertEqual(call(pool, read), "old")
        path = self.write("data/e.csv", "new")
        self.assertRaisesRegex(fanmill.Error, "data has changed", call, other, read)
        path.unlink()
        self.write("data/d.csv", "new")
        for _ in range(2):
            self.assertRaisesRegex(fanmill.Error, "d.csv has changed", call, pool, read)


class OneMachine(executor_rig.SharedTest):
    def test_calls_follow_the_directory_and_the_path_and_map_the_same_file(self):
        pool = self.executor(1)
        call(pool, abs, 1)
        os.chdir(self.write("later/late.py", "def fill(a): a[:] = 7").parent)
        sys.path.append(os.getcwd())
        table = numpy.memmap("table", int, "w+", shape=4)
        call(pool, importlib.import_module("late").fill, table[1:])
        self.assertEqual(table.tolist(), [0, 7, 7, 7])
        self.assertEqual(call(pool, os.getcwd), os.getcwd())
        self.assertEqual(self.warned(), [])

    def test_a_call_runs_the_new_code_of_an_edited_module(self):
        pool = self.executor(1)
        for version in 1, 2:
            low = self.module("low", f"def number(): return {version}")
            self.assertEqual(call(pool, low.number), version)

    @needs("dask")
    def test_dask_shuffles_through_the_disk(self):
        import dask.bag
        bag = dask.bag.from_sequence(range(400), npartitions=8)
        groups = bag.groupby(lambda n: str(n % 50), shuffle="disk")
        self.assertEqual([len(rows) for _, rows in groups.compute(scheduler=self.executor())],
                         [8] * 50)

    def test_the_shutdown_waits_for_the_exit_handlers_of_the_initializer(self):
        def prepare():
            import atexit
            atexit.register(path.write_text, "closed")
            atexit.register(time.sleep, 0.3)  # This handler is slow, and runs first.
        path = self.signals / "file"
        with self.executor(1, initializer=prepare) as pool:
            pool.submit(abs, 1).result(rig.LONG_S)
        self.assertEqual(path.read_text(), "closed")


class Ignored(executor_rig.SharedTest):
    def sent(self, **options):
        return sorted(call(self.executor(send=["src"], **options), lambda: [
            os.path.relpath(f"{folder}/{name}", os.environ["FANMILL_FILES"])
            for folder, _, names in os.walk(os.environ["FANMILL_FILES"] + "/src")
            for name in names]))

    def test_leaves_out_the_same_files_as_the_command(self):
        names = sorted(f"src/{name}" for name in (
            "a.py", ".env", "d/secret.env", "tmp/x", "d/tmp", "top", "d/top", "d/e/7", "*", "#c"))
        for name in names:
            self.write(name, "")
        self.write(".fanmillignore",
                   "\ufeff*.env\r\n#c\n tmp/ \n/src/top\nsrc/**/[[:digit:]]\n\\*\nsrc\n")
        self.assertEqual(self.sent(fanmillignore=False), names)
        kept = self.sent()
        self.assertEqual(kept, ["src/#c", "src/a.py", "src/d/tmp", "src/d/top"])
        self.assertEqual(kept, sorted(
            self.command("exec", "--send", "src", "find", "src", "-type", "f").split()))

    def test_the_current_folder_and_a_package_lack_them_too(self):
        for name in ".env", "lab/__init__.py", "lab/.env", "lab/a":
            self.write(name, "")
        self.write(".fanmillignore", ".env")
        for sent in ".", self.module("lab.model", ""):
            names = call(self.executor(send=[sent]), lambda: [
                name for _, _, names in os.walk(os.environ["FANMILL_FILES"]) for name in names])
            self.assertEqual(("a" in names, ".env" in names), (True, False))

    def test_refuses_a_wrong_file_only_if_it_applies(self):
        self.write("src/a", "")
        for text in "!a", "a\0":
            self.write(".fanmillignore", text)
            self.assertRaisesRegex(ValueError, "fanmillignore", self.sent)
            self.assertEqual(self.sent(fanmillignore=False), ["src/a"])
            self.assertEqual(call(self.executor(1), abs, -1), 1)
        self.assertRaises(TypeError, self.sent, fanmillignore="a")


if __name__ == "__main__":
    harness.main()
