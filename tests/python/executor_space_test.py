"""An Executor that lives long: it frees disk and memory, renews processes, and uses new workers."""
import collections
import concurrent.futures
import gc
import os
import random
import time
import weakref

import executor_rig
import fanmill
import numpy
import rig
from executor_rig import bytes_in, call, needs, values
from support import harness

MIB = 1 << 20
SINK_BYTES = 16 * MIB
TOTAL_BYTES = 4 * SINK_BYTES
PREPARED = None
NOISE = "import fanmill, os; fanmill.serve(lambda _: os.urandom(2 << 20), codec='bytes')"


def pieces(size, total=TOTAL_BYTES):
    """Yields different pieces that do not compress."""
    generator = random.Random(size)
    for _ in range(total // size):
        yield generator.randbytes(size)


def prepare():
    global PREPARED
    PREPARED = os.getpid()


def await_file(path):
    (path.parent / "began").touch()
    while not path.exists():
        time.sleep(0.01)


def overlap(folder, number, guests):
    """Takes 0.2 s, or no time after `guests` calls have run at once, which leaves the file `met`.

    The call has to end, because joblib and Dask send further calls only then.
    """
    met, end = folder.parent / "met", time.monotonic() + 0.2
    (folder / str(number)).touch()
    while not met.exists() and time.monotonic() < end:
        if len(os.listdir(folder)) >= guests:
            met.touch()
        time.sleep(0.01)
    (folder / str(number)).unlink()
    return number


class Space:
    """Each test passes TOTAL_BYTES through one executor for each size."""

    def assert_freed(self):
        for folder in self.tmp, self.folder / "state":
            rig.until(lambda: bytes_in(folder) < TOTAL_BYTES // 2)

    def test_frees_delivered_results(self):
        pool = self.executor(2)
        for size in 100_000, 3 * MIB:
            count = TOTAL_BYTES // size
            results = pool.map(lambda n: random.Random(n).randbytes(size), range(count),
                               buffersize=2, timeout=rig.LONG_S)
            self.assertEqual(sum(map(len, results)), count * size)
            self.assert_freed()

    def test_frees_the_arguments_of_ended_calls(self):
        pool = self.executor(2)
        for size in 25_000, 2 * MIB:
            self.assertEqual(set(values(pool, len, pieces(size), buffersize=MIB // size + 2)),
                             {size})
            self.assert_freed()

    def test_frees_dropped_handles_and_keeps_the_others(self):
        pool = self.executor(2)
        first = next(pieces(MIB))
        kept = pool.share(first)
        call(pool, len, kept)
        for number, piece in enumerate(pieces(2 * MIB)):
            self.assertEqual(call(pool, len, pool.share(piece, copy=number % 2 == 0)), 2 * MIB)
        self.assert_freed()
        self.assertTrue(values(pool, bytes, [kept] * 2) == [first] * 2)


class PrivateSpace(Space, executor_rig.PrivateTest):
    pass


class SmallSink(Space, executor_rig.SharedTest):
    parts_options = {"sink_options": ["--disk", "16M"]}

    def test_frees_the_space_of_other_calls_while_one_call_runs(self):
        pool = self.executor()
        slow = pool.submit(await_file, self.signals / "go")
        rig.until((self.signals / "began").exists)
        for piece in pieces(2 * MIB, 2 * SINK_BYTES):
            self.assertTrue(call(pool, bytes, piece) == piece)
        (self.signals / "go").touch()
        slow.result(rig.LONG_S)

    def test_a_look_at_one_detached_result_does_not_offer_any_for_deletion(self):
        pool, sizes = self.executor(), {"small": 10, "large": 5 * MIB // 4}
        for name, size in sizes.items():
            self.command("wait", str(pool.detach(os.urandom, [size] * 2, name=name)))
            self.assertEqual(len(next(pool.attach(name))), size)
        with self.cluster.caller(fanmill.Tool(*self.script(NOISE)), codec="bytes") as noise:
            for _ in range(10):
                self.assertEqual(len(noise(b"")), 2 * MIB)
        for name, size in sizes.items():
            self.assertEqual([*map(len, pool.attach(name))], [size] * 2)

    def test_attach_makes_room_for_its_own_batch_and_a_second_one_reports_the_loss(self):
        pool = self.executor()
        for size in 100_000, 2 * MIB:
            sizes = [size] * (2 * SINK_BYTES // size)
            pool.detach(os.urandom, sizes, name="much")
            self.assertEqual([*map(len, pool.attach("much", timeout=rig.LONG_S))], sizes)
            with self.assertRaisesRegex(fanmill.Error, "deleted"):
                list(pool.attach("much", timeout=rig.LONG_S))

    def test_takes_more_arguments_at_once_than_the_sink_holds(self):
        pool = self.executor()
        futures = [pool.submit(len, piece) for piece in pieces(MIB, 2 * SINK_BYTES)]
        self.assertEqual({each.result(rig.LONG_S) for each in futures}, {MIB})

    @needs("joblib")
    def test_frees_the_arrays_of_one_call_of_parallel(self):
        import fanmill.joblib  # noqa: F401
        import joblib
        arrays = (numpy.frombuffer(piece, "u1") for piece in pieces(MIB, 3 * SINK_BYTES))
        with joblib.parallel_backend("fanmill", executor=self.executor()):
            sizes = joblib.Parallel(batch_size=1, timeout=rig.LONG_S)(
                map(joblib.delayed(len), arrays))
        self.assertEqual(sizes, [MIB] * 48)


class Memory(executor_rig.PrivateTest):
    def test_frees_local_classes_in_the_program_and_in_the_process(self):
        def use_class(number):
            class Local:
                table = [number]
            self.assertIs(type(call(pool, Local)), Local)
            self.assertEqual(values(pool, lambda each: each.table, [Local()]), [[number]])
            return weakref.ref(Local)

        def count_classes():
            gc.collect()
            return sum(type(each) is type and each.__name__ == "Local" for each in gc.get_objects())
        pool = self.executor(1)
        classes = [use_class(number) for number in range(100)]
        rig.until(lambda: count_classes() < 25 and call(pool, count_classes) < 25)
        pool.shutdown()
        rig.until(lambda: (gc.collect(), not any(each() for each in classes))[1])

    def test_frees_the_arguments_and_results_of_ended_calls(self):
        pool, argument = self.executor(1), numpy.zeros(3)
        future = pool.submit(numpy.copy, pool.submit(numpy.copy, argument))
        references = [weakref.ref(each) for each in (argument, future, future.result(rig.LONG_S))]
        del argument, future
        rig.until(lambda: (call(pool, abs, 1), gc.collect(),
                           not any(each() is not None for each in references))[2])

    def test_a_process_runs_at_most_max_tasks_per_child_calls(self):
        def look(_=None):
            assert PREPARED == os.getpid()
            return PREPARED
        pool = self.executor(1, max_tasks_per_child=3, initializer=prepare)
        futures = [pool.submit(look) for _ in range(5)]
        pids = values(pool, look, range(7)) + [each.result(rig.LONG_S) for each in futures]
        self.assertEqual([*collections.Counter(pids).values()], [3] * 4)
        rig.until(lambda: sum(map(rig.is_alive, set(pids))) <= 1)

    def test_max_tasks_per_child_also_counts_packed_calls(self):
        pids = values(self.executor(2, max_tasks_per_child=1000), lambda _: os.getpid(),
                      range(4000))
        self.assertLessEqual(max(collections.Counter(pids).values()), 1000)

    def test_refuses_a_wrong_max_tasks_per_child(self):
        for error, count in (ValueError, 0), (TypeError, "2"):
            with self.assertRaisesRegex(error, "max_tasks_per_child must"):
                self.executor(max_tasks_per_child=count)


class LaterWorkers(executor_rig.SharedTest):
    SLOTS, CALLS = 5, 400
    parts_options = {"has_worker": False}

    def setUp(self):
        super().setUp()
        self.pool = self.executor()
        self.calls = [(self.signals, number, self.SLOTS) for number in range(self.CALLS)]

    def check(self, work):
        """Starts the work on one slot, and then adds the others."""
        self.parts.start("worker", name="first", slots=1)
        threads = concurrent.futures.ThreadPoolExecutor()
        self.addCleanup(threads.shutdown, wait=False)
        done = threads.submit(work)
        rig.until(lambda: os.listdir(self.signals))
        self.parts.start("worker", name="second", slots=self.SLOTS - 1)
        rig.until((self.folder / "met").exists)
        self.assertEqual(list(done.result(rig.LONG_S)), list(range(self.CALLS)))

    def test_a_running_map_uses_them(self):
        self.check(lambda: values(self.pool, overlap, *zip(*self.calls)))

    @needs("joblib")
    def test_a_running_call_of_parallel_uses_them(self):
        import fanmill.joblib  # noqa: F401
        import joblib

        def work():
            with joblib.parallel_backend("fanmill", executor=self.pool):
                return joblib.Parallel()(joblib.delayed(overlap)(*each) for each in self.calls)
        self.check(work)

    @needs("dask")
    def test_a_running_computation_of_dask_uses_them(self):
        import dask
        parts = [dask.delayed(overlap)(*each) for each in self.calls]
        self.check(lambda: dask.compute(*parts, scheduler=self.pool))

    @needs("joblib")
    def test_an_idle_executor_counts_them(self):
        import fanmill.joblib  # noqa: F401
        import joblib
        self.parts.start("worker", slots=self.SLOTS)
        with joblib.parallel_backend("fanmill", executor=self.pool):
            rig.until(lambda: joblib.effective_n_jobs(-1) == self.SLOTS)


if __name__ == "__main__":
    harness.main()
