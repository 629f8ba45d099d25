"""fanmill.Executor with a private cluster. This file is the main module, so it travels by value."""
import concurrent.futures
import contextlib
import dataclasses
import functools
import gc
import glob
import importlib
import io
import itertools
import os
import pickle
import signal
import subprocess
import sys
import threading
import time
import types
import unittest
import unittest.mock

import cloudpickle
import fanmill
import numpy
import rig
from support import harness

LIMIT = 0.5
COUNT = 0
MODEL = None
ROW = []


@dataclasses.dataclass
class Point:
    x: int

    def is_above(self):
        return self.x > LIMIT


class Refusal(Exception):
    def __init__(self, code, *, why):
        super().__init__(f"{code}: {why}")
        self.code, self.lock = code, threading.Lock()


class Unloadable:
    def __reduce__(self):
        return int, ("no number",)


def is_above(x):
    return x > LIMIT


def count():
    global COUNT
    COUNT += 1
    return COUNT


def throw(error):
    raise error


def refuse():
    raise Refusal(7, why="no")


@functools.lru_cache
def fibonacci(n):
    return n if n < 2 else fibonacci(n - 1) + fibonacci(n - 2)


def load_model(size):
    global MODEL
    MODEL = [os.getpid()] * size


def await_file(path):
    while not path.exists():
        time.sleep(0.01)


def meet(folder, name, guests):
    (folder / str(name)).write_text(f"{os.getpid()}\n")
    while len(list(folder.iterdir())) < guests:
        time.sleep(0.01)
    return name


class Calls(rig.Test):
    @classmethod
    def setUpClass(cls):
        cls.pool = cls.enterClassContext(fanmill.Executor(2))

    def call(self, *arguments, **keywords):
        return self.pool.submit(*arguments, **keywords).result(rig.LONG_S)

    def test_runs_any_callable_with_any_arguments(self):
        step = 3
        self.assertEqual(self.call(lambda x, fn: x + fn + step, 1, fn=2), 6)
        self.assertEqual(self.call(functools.partial(divmod, 7), 2), (3, 1))
        self.assertEqual(self.call(Point(1).is_above), True)
        self.assertEqual(self.call(fibonacci, 60), 1548008755920)
        self.assertEqual(self.call(lambda: lambda: step)(), 3)
        self.assertEqual(list(self.pool.map(pow, [2, 3], itertools.count(2))), [4, 27])
        items = [(0, 1), {1: 2}, {3}, b"\xff", "x" * 300_000, numpy.int64(4), None, 1 << 200]
        self.assertEqual(list(self.pool.map(lambda x: x, items)), items)

    def test_packs_quick_calls(self):
        before = self.pool.report()
        self.assertTrue(list(self.pool.map(lambda x: -x, range(-50_000, 0))) == [
            *range(50_000, 0, -1)])
        after = self.pool.report()
        self.assertEqual(after.ok - before.ok, 50_000)
        self.assertLess(after.tasks - before.tasks, 10_000)

    def test_returns_instances_of_the_original_class_and_leaves_it_unchanged(self):
        method = Point.is_above
        points = list(self.pool.map(lambda p: Point(p.x + p.is_above()), map(Point, range(300))))
        self.assertEqual(points, [Point(x + (x > 0)) for x in range(300)])
        self.assertIs(Point.is_above, method)

    def test_takes_a_snapshot_of_the_globals_for_each_submit(self):
        futures = []
        for limit in 0.5, 0.5, 0.5, 0.9, 0.9, 0.9, 0.5:
            with unittest.mock.patch.dict(globals(), LIMIT=limit):
                futures.append(self.pool.submit(is_above, 0.7))
        self.assertEqual([each.result() for each in futures], [True] * 3 + [False] * 3 + [True])

    def test_takes_a_snapshot_of_a_module_that_travels_by_value(self):
        config = types.ModuleType("config")
        self.assertEqual([self.call(lambda: config.x) for config.x in range(4)], [0, 1, 2, 3])
        exec("def get(): return x", vars(config))
        with unittest.mock.patch.dict(sys.modules, config=config):
            cloudpickle.register_pickle_by_value(config)
            self.addCleanup(cloudpickle.unregister_pickle_by_value, config)
            self.assertEqual(self.call(config.get), 3)

    def test_gives_each_submit_its_own_copy(self):
        futures = [self.pool.submit(count) for _ in range(300)]
        self.assertEqual({each.result() for each in futures}, {1})

    def test_is_not_confused_by_reused_objects(self):
        def items(item={}):
            for item["n"] in range(500):
                yield item

        def row(item):
            ROW[:] = [item["n"]]
            return ROW
        self.assertEqual(list(self.pool.map(row, items())), [[n] for n in range(500)])

    def test_raises_the_original_exception_at_its_position(self):
        values = self.pool.map(lambda x: {}[x] if x == 700 else x, range(1000))
        self.assertEqual(list(itertools.islice(values, 700)), list(range(700)))
        with self.assertRaises(KeyError) as caught:
            next(values)
        self.assertEqual(caught.exception.args, (700,))
        self.assertIsInstance(caught.exception.__cause__, fanmill.RemoteTraceback)
        self.assertRegex(str(caught.exception.__cause__), r"^on \S+:\n.*\n.*\n.*{}\[x\] if x")

    def test_raises_exceptions_that_pickle_cannot_rebuild(self):
        error = self.pool.submit(refuse).exception()
        self.assertEqual((type(error), str(error), error.code), (Refusal, "7: no", 7))
        self.assertEqual(self.pool.submit(open, "/absent").exception().filename, "/absent")
        self.assertEqual(self.pool.submit(sys.exit, 3).exception().code, 3)

    @unittest.skipIf(sys.version_info < (3, 11), "needs Python 3.11")
    def test_raises_a_group_of_such_exceptions(self):
        group = self.pool.submit(lambda: throw(ExceptionGroup("", [Refusal(7, why="")])))
        self.assertEqual(group.exception().exceptions[0].code, 7)

    def test_fails_only_the_call_that_crashes(self):
        def crash(x):
            return os.kill(os.getpid(), signal.SIGKILL) if x == 2500 else x
        futures = [self.pool.submit(crash, x) for x in range(3000)]
        failure = futures.pop(2500).exception()
        self.assertRegex(str(failure), "^killed by signal 9")
        self.assertIn("during a call of crash", failure.__notes__[0])
        self.assertEqual([each.result() for each in futures], [*range(2500), *range(2501, 3000)])
        with self.assertRaisesRegex(fanmill.TaskFailed, "^item 2500: killed"):
            list(self.pool.map(crash, range(3000)))

    def test_fails_only_the_call_whose_values_do_not_travel(self):
        pool = self.pool
        for error, note, call in (
                (TypeError, "an argument could not be pickled", (id, threading.Lock())),
                (TypeError, "cannot take its executor along", (lambda: pool.submit(abs, 1),)),
                (TypeError, "returned a lock", (threading.Lock,)),
                (ValueError, "could not load the result", (Unloadable,)),
                (ValueError, "no number", (id, Unloadable()))):
            with self.subTest(note):
                found = self.pool.submit(*call).exception(rig.LONG_S)
                self.assertIsInstance(found, error)
                self.assertIn(note, f"{found} {getattr(found, '__notes__', '')}")
        values = self.pool.map(bool, [1, threading.Lock()])
        self.assertIs(next(values), True)
        self.assertRaisesRegex(TypeError, "cannot pickle", next, values)

    def test_gives_each_call_its_own_copy_of_large_arrays(self):
        def spoil(array):
            array += 1
            return array
        array = numpy.arange(1_200_000)
        handle = self.pool.share({"array": array})
        futures = [self.pool.submit(lambda d: spoil(d[0]["array"]), [handle]) for _ in range(3)]
        futures += [self.pool.submit(spoil, array) for _ in range(3)]
        array[:] = 0
        for future in futures:
            self.assertTrue(numpy.array_equal(spoil(future.result()), numpy.arange(2, 1_200_002)))

    def test_keeps_no_file_after_its_last_call(self):
        folder = self.pool._home.folder.path
        self.call(abs, 1)
        gc.collect()  # The tracebacks of earlier tests hold their changes of the variables.
        self.assertEqual(sum(map(len, self.pool.map(bytes, [bytearray(1 << 20)] * 3))), 3 << 20)
        change = self.pool._home.observer._state.change  # of the variables, by the test's setup
        rig.until(lambda: set(os.listdir(folder)) == {"setup", change.name if change else "setup"})

    def test_refuses_a_handle_that_has_left_its_executor(self):
        handle = self.pool.share(bytes(1 << 20))
        with fanmill.Executor(1) as other, self.assertRaisesRegex(ValueError, "another executor"):
            other.submit(len, handle).result()
        with self.assertRaisesRegex(pickle.UnpicklingError, "pass the handle itself"):
            self.call(pickle.loads, pickle.dumps(handle, 5))

    def test_starts_as_many_calls_as_it_has_slots_also_after_quick_ones(self):
        def call(name):
            return name if name > 1 else meet(folder, name, 2)
        folder = self.folder
        list(self.pool.map(call, range(2, 5000)))
        self.assertEqual(list(self.pool.map(call, [0, 1], timeout=rig.LONG_S)), [0, 1])

    def test_runs_a_map_that_is_never_read(self):
        self.pool.map(lambda path: path.write_text("\n"), [self.folder / "done"])
        rig.text_of(self.folder / "done")

    def test_reads_an_endless_input_only_as_far_as_the_buffer_reaches(self):
        numbers = itertools.count()
        values = self.pool.map(abs, numbers, buffersize=10)
        self.assertEqual(list(itertools.islice(values, 100)), list(range(100)))
        self.assertLessEqual(next(numbers), 110)

    def test_cancels_only_calls_that_are_not_sent(self):
        futures = [self.pool.submit(await_file, self.folder / "go") for _ in range(4)]
        rig.until(futures[1].running)
        self.assertEqual([each.cancel() for each in futures[1:3]], [False, True])
        (self.folder / "go").touch()
        self.assertEqual(len(concurrent.futures.wait(futures, rig.LONG_S).done), 4)

    def test_serves_many_threads(self):
        with concurrent.futures.ThreadPoolExecutor(8) as threads:
            values = threads.map(lambda n: self.call(abs, -n), range(200))
            self.assertEqual(list(values), list(range(200)))

    def test_prints_the_output_of_a_call_before_its_result(self):
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            self.call(print, "grüß", "dich")
            self.assertEqual(printed.getvalue(), "grüß dich\n")

    def test_refuses_calls_after_a_fork(self):
        if not (child := os.fork()):
            try:
                self.pool.submit(abs, 1)
            except fanmill.Error as error:
                os._exit("after a fork" not in str(error))
            os._exit(2)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assertEqual(self.call(abs, -1), 1)


class Options(rig.Test):
    def test_keeps_the_globals_of_the_initializer(self):
        with fanmill.Executor(2, initializer=load_model, initargs=[3]) as pool:
            values = [pool.submit(lambda: MODEL == [os.getpid()] * 3) for _ in range(20)]
            self.assertTrue(all(each.result() for each in values))
            self.assertEqual(set(pool.map(lambda _: len(MODEL), range(20))), {3})

    def test_breaks_if_the_initializer_fails(self):
        with fanmill.Executor(1, initializer=refuse) as pool:
            error = pool.submit(abs, 1).exception()
            self.assertIsInstance(error, concurrent.futures.BrokenExecutor)
            self.assertIsInstance(error.__cause__, Refusal)
            self.assertRaisesRegex(type(error), "initializer has failed", pool.submit, abs, 1)

    def test_repeats_failed_calls_and_stops_slow_ones(self):
        def attempt(name, fail):
            with open(folder / name, "a") as file:
                print(file=file)
                return file.tell() if file.tell() == 3 else fail()
        folder = self.folder
        with fanmill.Executor(2, retries=2, task_timeout=20) as pool:
            self.assertEqual(list(pool.map(attempt, "ab", [refuse, lambda: os._exit(1)])), [3, 3])
            self.assertRaises(Refusal, pool.submit(refuse).result)
        self.assertEqual((pool.report().ok, pool.report().failed), (2, 1))
        with fanmill.Executor(1, task_timeout=0.1) as pool:
            self.assertEqual(pool.submit(signal.pause).exception().result.status, "timed_out")

    def test_gives_each_call_its_needs(self):
        def variables(name):
            return meet(folder, name, 2) and (os.environ["CUDA_VISIBLE_DEVICES"],
                                              os.environ["MKL_NUM_THREADS"], os.environ["MODE"])
        folder = self.folder
        with unittest.mock.patch.dict(os.environ, CUDA_VISIBLE_DEVICES="4,5"):
            with fanmill.Executor(3, gpus=1, cpus=2, memory="300M", env={"MODE": "a"}) as pool:
                self.assertEqual(set(pool.map(variables, "ab")), {("4", "2", "a"), ("5", "2", "a")})
            self.assertRaisesRegex(fanmill.Error, "need of gpu=3", fanmill.Executor, gpus=3)

    def test_pinned_calls_share_a_gpu(self):  # R240, R243
        def grant(name):
            return meet(folder, name, 2) and (os.environ["FANMILL_SHARE_GPU"],
                                              len(os.sched_getaffinity(0)))
        folder = self.folder
        with unittest.mock.patch.dict(os.environ, CUDA_VISIBLE_DEVICES="4"):
            with fanmill.Executor(3, gpus=0.5, pin=True) as pool:
                self.assertEqual(list(pool.map(grant, "ab")), [("0.5", 1)] * 2)
                self.assertEqual(pool._max_workers, 2)
                self.assertRaisesRegex(ValueError, "such as 1/4", pool.options, gpus=1.5)
                whole = pool.options(gpus=1.0).submit(os.getenv, "FANMILL_SHARE_GPU")
                self.assertIsNone(whole.result())

    def test_runs_an_edited_module_from_its_reload_on(self):
        self.script("def score(): return 1", "edited.py")
        with unittest.mock.patch("sys.path", [str(self.folder), *sys.path]):
            edited = importlib.import_module("edited")
            with fanmill.Executor(1) as pool:
                def call():
                    return pool.submit(lambda: edited.score()).result()
                self.assertEqual([call(), call(), call()], [1, 1, 1])
                self.script("def score(): return 22", "edited.py")
                self.assertEqual(call(), 1)
                importlib.reload(edited)
                self.assertEqual(call(), 22)

    def test_names_wrong_options(self):
        for error, text, options in (
                (ValueError, "max_workers", {"max_workers": 0}),
                (TypeError, "no option 'chunksize'", {"chunksize": 1}),
                (TypeError, "threads must be an int", {"threads": "2"}),
                (ValueError, "invalid memory", {"memory": "much"}),
                (TypeError, "fanmill.connect", {"cluster": "node1"}),
                (FileNotFoundError, "cannot send 'absent'", {"send": ["absent"]}),
                (TypeError, "cannot pickle", {"initializer": id, "initargs": [threading.Lock()]})):
            with self.subTest(text), self.assertRaisesRegex(error, text):
                fanmill.Executor(**options)


class Ends(rig.Test):
    def start(self, text):
        """Returns the client, and the process ids of a running call and of the call's child."""
        script = self.script("""
            import fanmill, pathlib, subprocess
            def run():
                subprocess.run("echo $PPID $$ > pids; exec sleep 600", shell=True)
            """ + text)
        client = self.enterContext(subprocess.Popen(
            script, cwd=self.folder, stderr=subprocess.PIPE, text=True,
            env={**os.environ, "TMPDIR": str(self.folder)}))
        self.addCleanup(client.kill)
        return client, rig.text_of(self.folder / "pids").split()

    def assert_all_ends(self, client, pids):
        client.wait(rig.LONG_S)
        rig.until(lambda: not any(map(rig.is_alive, pids)))
        rig.until(lambda: not glob.glob(f"{self.folder}/fanmill-*"))

    def test_ctrl_c_ends_the_calls_and_their_children(self):
        for text in ("with fanmill.Executor(1) as pool: pool.submit(run).result()",
                     "with fanmill.Executor(1) as pool: pool.submit(run)",
                     "fanmill.Executor(1).submit(run).result()"):
            with self.subTest(text):
                client, pids = self.start(text)
                client.send_signal(signal.SIGINT)
                self.assert_all_ends(client, pids)
                self.assertIn("KeyboardInterrupt", client.stderr.read())
                (self.folder / "pids").unlink()

    def test_kill_9_of_the_client_leaves_nothing(self):
        client, pids = self.start("fanmill.Executor(1).submit(run).result()")
        client.kill()
        self.assert_all_ends(client, pids)

    def test_kill_ends_running_and_waiting_calls(self):
        pool = fanmill.Executor(1)
        running, waiting = (pool.submit(meet, self.folder, name, 3) for name in "ab")
        pid = rig.text_of(self.folder / "a")
        pool.shutdown(kill=True)
        self.assertFalse(rig.is_alive(pid))
        self.assertIsInstance(running.exception(0), fanmill.Cancelled)
        self.assertTrue(waiting.cancelled())

    def test_a_program_waits_for_its_calls_at_exit(self):
        done = rig.run(*self.script("""
            import fanmill
            pool = fanmill.Executor(1)
            pool.map(print, range(3))"""))
        self.assertEqual((done.stdout, done.stderr), ("0\n1\n2\n", ""))

    def test_an_unused_executor_ends_and_reports(self):
        with fanmill.Executor(1) as pool:
            pass
        self.assertEqual(pool.report().ok, 0)
        self.assertRaisesRegex(RuntimeError, "after shutdown", pool.submit, abs, 1)


if __name__ == "__main__":
    harness.main()
