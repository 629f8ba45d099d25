"""fanmill.Executor on a shared cluster: workers without the client's files, and deaths."""
import concurrent.futures
import contextlib
import importlib
import os
import shutil
import signal
import subprocess
import sys
import time
import unittest
import unittest.mock

import fanmill
import numpy
import rig
from support import harness
from support.harness import ROOT


class SharedTest(rig.Test):
    def setUp(self):
        super().setUp()
        os.environ["FANMILL_CACHE"] = str(self.folder / "cache")
        self.parts = self.enterContext(rig.Parts(self.folder))
        self.cluster = self.enterContext(self.parts.connect())

    def executor(self, *arguments, **options):
        pool = fanmill.Executor(*arguments, cluster=self.cluster, **options)
        self.addCleanup(pool.shutdown, kill=True)
        return pool


class Workers(SharedTest):
    def write_package(self):
        home = self.folder / "home"
        (home / "own").mkdir(parents=True)
        (home / "own" / "weight").write_text("3")
        (home / "own" / "__init__.py").write_text(
            "def weigh(x): return x * int(open(__path__[0] + '/weight').read())")
        self.enterContext(unittest.mock.patch("sys.path", [str(home), *sys.path]))
        self.addCleanup(sys.modules.pop, "own")
        return home, importlib.import_module("own")

    def test_slots_map_one_file_of_a_shared_array_and_cannot_change_it(self):  # R184
        def spoil(array):
            with open("/proc/self/maps") as maps:
                inodes = {line.split()[4] for line in maps if "/cache/work/" in line}
            total = int(array.sum())
            with contextlib.suppress(ValueError):  # it may be read-only
                array[:] = 0
            return inodes, total

        pool = self.executor()
        array = numpy.arange(1_200_000)
        shared = pool.share(array)
        answers = [pool.submit(spoil, shared).result() for _ in range(3)]
        entries = {str(path.stat().st_ino) for path in self.folder.glob("cache/files/*")}
        for inodes, total in answers:
            self.assertEqual(total, array.sum())
            self.assertTrue(inodes and inodes <= entries, (inodes, entries))

    def test_needs_none_of_the_files_of_the_client(self):
        home, own = self.write_package()
        hidden = [home, self.folder / "tmp", rig.BUILD / "python", ROOT / "python",
                  *importlib.import_module("cloudpickle").__path__]
        hide = "".join(f"mount -t tmpfs none '{folder}'; " for folder in hidden) + 'exec "$@"'
        hidden[1].mkdir()
        blind = ["unshare", "--map-root-user", "--mount", "sh", "-ec", hide, "-"]
        if subprocess.run([*blind, "true"]).returncode:
            self.skipTest("this user may not make a mount namespace")
        self.parts.kill("worker")
        self.parts.start("worker", prefix=blind)
        self.addCleanup(os.chdir, os.getcwd())
        (home / "work").mkdir()
        os.chdir(home / "work")
        with unittest.mock.patch("tempfile.tempdir", str(hidden[1])):
            pool = self.executor(send=[own], initializer=len, initargs=[bytes(1 << 20)])
        array = numpy.arange(1_200_000)
        handle = pool.share(array)
        self.assertEqual(pool.submit(os.listdir, home).result(), [])
        self.assertEqual(list(pool.map(lambda n: own.weigh(n), range(3))), [0, 3, 6])
        for value in pool.map(own.weigh, [handle, handle, array, array]):
            self.assertTrue(numpy.array_equal(value, 3 * array))
        self.assertEqual(list(pool.map(lambda n: array[n], range(300))), list(range(300)))
        copies = set()
        for _ in range(12):
            copies.update(pool.submit(lambda _: [
                (each.path, each.stat().st_mtime_ns) for each in os.scandir(
                    os.environ["FANMILL_FILES"] + "/.fanmill") if each.stat().st_size > 9e6
            ], handle).result())
            pool.submit(abs, 1).result()
        # A slot keeps its second copy of the shared file.
        self.assertIn(len(copies), range(1, 2 * len(dict(copies)) + 1))

    def test_names_a_missing_module_and_goes_on(self):
        home, own = self.write_package()
        shutil.rmtree(home)
        pool = self.executor()
        with self.assertRaisesRegex(ModuleNotFoundError, r"lacks the module 'own'.*send="):
            pool.submit(own.weigh, 1).result()
        self.assertEqual(pool.submit(abs, -1).result(), 1)

    def test_runs_the_new_code_of_a_module_that_an_earlier_call_has_imported(self):
        home, own = self.write_package()
        pool = self.enterContext(fanmill.Executor(1))
        pool.submit(exec, "import own").result()
        (home / "own" / "__init__.py").write_text("def weigh(x): return 0")
        self.assertEqual(pool.submit(importlib.reload(own).weigh, 1).result(), 0)

    def test_names_a_wrong_or_missing_interpreter(self):
        other = self.folder / "other"
        other.write_text(f"""#!{sys.executable}
import runpy, sys
sys.version_info, sys.argv = (3, 99), sys.argv[1:]
runpy.run_path(sys.argv[0], run_name="__main__")""")
        other.chmod(0o755)
        for python, text in (other, "is Python 3.99, and cannot"), ("absent", "none of these"):
            with self.subTest(text), self.assertRaisesRegex(fanmill.TaskFailed, text):
                self.executor(python=str(python)).submit(abs, 1).result()

    def test_runs_no_more_calls_than_max_workers(self):
        def is_alone(_):
            os.mkdir(lock)
            time.sleep(0.002)
            os.rmdir(lock)
            return True
        lock = self.folder / "lock"
        self.assertTrue(all(self.executor(1).map(is_alone, range(50))))

    def test_refuses_a_network_without_a_key(self):
        with fanmill.connect(self.parts.address, self.parts.key, insecure_network=True) as cluster:
            with self.assertRaisesRegex(fanmill.Error, "start the cluster with a key"):
                fanmill.Executor(cluster=cluster)


class Deaths(SharedTest):
    def test_every_future_gets_its_result_once_through_kill_9_of_each_part(self):
        def square(n):
            while n % 2000 == 1999 and not (folder / str(n // 2000)).exists():
                time.sleep(0.01)  # calls are under way at each kill
            return n * n
        folder, ended, pool = self.folder, [], self.executor()
        futures = [pool.submit(square, n) for n in range(10_000)]
        for n, future in enumerate(futures):
            future.add_done_callback(lambda _, n=n: ended.append(n))
        for step, role in enumerate(["sink", "ventilator", "controller", "worker", "sink"]):
            rig.until(futures[2000 * step + 1999].running)
            self.parts.kill(role)
            (folder / str(step)).touch()
            self.parts.start(role)
        pool.shutdown()
        self.assertTrue([each.result(0) for each in futures] == [n * n for n in range(10_000)])
        self.assertTrue(sorted(ended) == list(range(10_000)))

    def test_the_batch_ends_with_a_killed_client(self):
        (self.folder / "tmp").mkdir()
        script = self.script("""
            import fanmill, os, time
            pool = fanmill.Executor(cluster=fanmill.connect())
            pool.submit(lambda: print(os.getpid(), file=open("pid", "w")) or time.sleep(600))""")
        with subprocess.Popen(script, cwd=self.folder,
                              env={**os.environ, "TMPDIR": str(self.folder / "tmp")}) as client:
            pid = rig.text_of(self.folder / "pid")
            client.kill()
        rig.until(lambda: self.cluster.batch(1).report().phase == "cancelled")
        self.assertFalse(rig.is_alive(pid))
        self.assertEqual(os.listdir(self.folder / "tmp"), [])

    def test_a_cancel_of_the_batch_breaks_the_executor(self):
        pool = self.executor()
        futures = [pool.submit(time.sleep, 600) for _ in range(10)]
        rig.until(futures[0].running)
        self.cluster.batch(pool.batch).cancel()
        for future in futures:
            self.assertIsInstance(future.exception(rig.LONG_S), concurrent.futures.BrokenExecutor)
        self.assertIn("was cancelled", str(future.exception()))

    def test_ends_all_futures_after_interrupts_and_a_callback_that_exits(self):
        def interrupt(_, frame):
            if "_futures/" in frame.f_code.co_filename:
                raise KeyboardInterrupt
        pool, futures, go = self.executor(1), {}, self.folder / "go"
        os.mkfifo(go)
        pool.submit(go.read_text).add_done_callback(sys.exit)
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, interrupt))
        signal.setitimer(signal.ITIMER_REAL, 0.0003, 0.0003)
        for n in range(10_000):
            with contextlib.suppress(KeyboardInterrupt):
                futures[n] = pool.submit(abs, n)
        signal.setitimer(signal.ITIMER_REAL, 0)
        with self.assertLogs("fanmill", "ERROR"):
            go.write_text("")
            self.assertTrue(all(each.result(rig.LONG_S) == n for n, each in futures.items()))

    def test_an_unused_executor_ends_without_a_worker(self):
        self.parts.kill("worker")
        pool = self.executor()
        pool.shutdown()
        rig.until(lambda: pool.report().phase in ("done", "cancelled"))


if __name__ == "__main__":
    harness.main()
