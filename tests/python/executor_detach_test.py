"""The calls of an Executor on a shared cluster while its program sleeps, and after its end."""
import concurrent.futures
import dataclasses
import json
import os
import signal
import subprocess
import textwrap
import time

import executor_rig
import fanmill
import numpy
import rig
from executor_rig import call
from fanmill import fanmill_pb2 as pb
from support import harness

CALLS = 30
MODEL = None

CLIENT = """
    import fanmill, os, pathlib, sys, time
    signals = pathlib.Path(sys.argv[1])
    class Square:
        def __init__(self, n): self.n = n
        def value(self): return self.n ** 2
    def work(n):
        while n >= free_calls and not (signals.parent / "go").exists():
            time.sleep(0.01)
        (signals / str(n)).touch()
        return Square(n)
    free_calls = int(sys.argv[2])
    pool = fanmill.Executor(cluster=fanmill.connect())
    """


@dataclasses.dataclass
class Point:
    x: int


def work(signals, number):
    """Leaves a file when it starts, and ends when the file `go` exists."""
    (signals / str(number)).touch()
    while not (signals.parent / "go").exists():
        time.sleep(0.01)
    return number


def load(name):
    global MODEL
    MODEL = name


class ClientTest(executor_rig.SharedTest):
    def start_client(self, text, free_calls=0):
        """The calls after the first `free_calls` wait for the file `go`."""
        script = self.script(textwrap.dedent(CLIENT) + textwrap.dedent(text))
        client = self.enterContext(subprocess.Popen(
            [*script, self.signals, str(free_calls)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True))
        self.addCleanup(client.kill)
        return client

    def await_tasks(self, batch):
        """Waits until the cluster has all calls. Each slow call is a task."""
        status = "status", "--json", str(batch)
        rig.until(lambda: json.loads(self.command(*status))["tasks"] >= CALLS)

    def started(self):
        return sorted(map(int, os.listdir(self.signals)))

    def go(self):
        (self.folder / "go").touch()


class Sleep(ClientTest):
    def test_calls_continue_while_the_program_is_stopped(self):
        client = self.start_client(f"""
            futures = [pool.submit(work, n) for n in range({CALLS // 2})]
            squares = pool.map(work, range({CALLS // 2}, {CALLS}))
            print(pool.batch, flush=True)
            print([each.value() for each in [*(f.result() for f in futures), *squares]])""")
        self.await_tasks(int(client.stdout.readline()))
        client.send_signal(signal.SIGSTOP)
        self.go()
        rig.until(lambda: len(self.started()) == CALLS)
        client.send_signal(signal.SIGCONT)
        self.assertEqual(client.communicate(timeout=rig.LONG_S)[0].strip(),
                         str([n * n for n in range(CALLS)]))

    def submit_all(self):
        """Returns when two calls run and the cluster has the others."""
        pool = self.executor()
        futures = [pool.submit(work, self.signals, number) for number in range(CALLS)]
        self.await_tasks(pool.batch)
        rig.until(lambda: len(self.started()) == 2)
        return pool, futures

    def test_cancel_keeps_a_call_in_the_cluster_from_running(self):
        pool, futures = self.submit_all()
        self.assertEqual([futures[number].cancel() for number in self.started()], [False] * 2)
        self.assertEqual([each.cancel() for each in futures[20:25]], [True] * 5)
        self.go()
        self.assertFalse(concurrent.futures.wait(futures, rig.LONG_S).not_done)
        pool.shutdown()
        self.assertEqual(self.started(), [*range(20), *range(25, CALLS)])

    def test_a_call_runs_exactly_if_its_cancel_fails(self):
        pool, futures = self.submit_all()
        self.go()
        ran = [number for number in reversed(range(CALLS)) if not futures[number].cancel()]
        pool.shutdown()
        self.assertEqual(self.started(), sorted(ran))
        self.assertEqual([futures[number].result(0) for number in ran], ran)

    def test_a_shutdown_cancels_the_calls_in_the_cluster(self):
        pool, futures = self.submit_all()
        pool.shutdown(wait=False, cancel_futures=True)
        rig.until(lambda: all(each.cancelled() for each in futures[10:]))
        self.go()
        pool.shutdown()
        self.assertEqual(self.started(), [n for n in range(CALLS) if not futures[n].cancelled()])

    def test_the_early_end_of_a_map_cancels_its_calls_in_the_cluster(self):
        signals, pool = self.signals, self.executor()
        numbers = pool.map(lambda n: n and work(signals, n), range(CALLS))
        self.await_tasks(pool.batch)
        self.assertEqual(next(numbers), 0)
        numbers.close()
        rig.until(lambda: pool.report().cancelled >= CALLS - 10)
        self.go()
        pool.shutdown()
        self.assertLess(len(self.started()), 10)


class Detach(ClientTest):
    def attach(self, name, **options):
        with self.executor() as pool:
            return list(pool.attach(name, timeout=rig.LONG_S, **options))

    def test_gives_every_result_once_after_kill_9_of_the_program_and_all_servers(self):
        client = self.start_client(f"""
            print(pool.detach(work, range({CALLS}), name="night"), flush=True)
            input()""", free_calls=10)
        number = int(client.stdout.readline())
        rig.until(lambda: len(self.started()) == 10)
        client.kill()
        roles = "controller", "ventilator", "sink", "worker"
        for role in roles:
            self.parts.kill(role)
        for role in roles:
            self.parts.start(role)
        self.go()
        for name in "night", number, "night":
            self.assertEqual([each.value() for each in self.attach(name)],
                             [n * n for n in range(CALLS)])

    def test_a_program_ends_before_its_detached_calls(self):
        client = self.start_client("with pool: pool.detach(work, range(3), name='night')")
        self.assertEqual(client.wait(rig.LONG_S), 0)
        pool = self.executor()
        with self.assertRaises(TimeoutError):
            next(pool.attach("night", timeout=0.05))
        self.go()
        self.assertEqual([each.value() for each in self.attach("night")], [0, 1, 4])

    def test_neither_a_kill_of_the_executor_nor_an_early_end_of_attach_cancels_them(self):
        signals, pool = self.signals, self.executor()
        pool.detach(lambda n: n and work(signals, n), range(6), name="night")
        numbers = pool.attach("night", timeout=rig.LONG_S)
        self.assertEqual(next(numbers), 0)
        del numbers
        pool.shutdown(kill=True)
        self.go()
        self.assertEqual(self.attach("night"), list(range(6)))

    def test_raises_like_map_or_returns_the_exceptions(self):
        pool = self.executor()
        pool.detach(lambda n: os._exit(3) if n == 4 else 6 // (n - 2), range(6), name="night")
        numbers = pool.attach("night", timeout=rig.LONG_S)
        self.assertEqual([next(numbers), next(numbers)], [-3, -6])
        with self.assertRaises(ZeroDivisionError) as caught:
            next(numbers)
        self.assertIsInstance(caught.exception.__cause__, fanmill.RemoteTraceback)
        self.assertEqual([type(each) for each in self.attach("night", return_exceptions=True)],
                         [int, int, ZeroDivisionError, int, fanmill.TaskFailed, int])

    def test_the_cluster_reports_a_call_that_raises(self):
        pool = self.executor()
        batch = self.cluster.batch(pool.detach(lambda n: 1 / n, [1, 0], name="night"))
        failed, = (each for each in batch.results(timeout=rig.LONG_S) if not each.ok)
        self.assertTrue(failed.error.endswith("ZeroDivisionError: division by zero"), failed.error)
        self.assertRaises(ZeroDivisionError, list, pool.attach("night"))

    def test_the_cluster_reports_a_call_that_raises_beside_a_large_result(self):
        pool = self.executor()
        number = pool.detach(lambda n: bytes(3_000_000 // n), [1, 0], name="night", chunksize=2)
        failed, = self.cluster.batch(number).results(timeout=rig.LONG_S)
        self.assertEqual(failed.code, 113)
        large, error = self.attach("night", return_exceptions=True)
        self.assertEqual((large, type(error)), (bytes(3_000_000), ZeroDivisionError))

    def test_yields_the_results_of_fanmill_retry_in_their_places(self):
        pool, paths = self.executor(), [self.signals / str(number) for number in range(5)]
        for number in 0, 2:
            paths[number].write_text(str(number))
        batch = pool.detach(lambda path: int(path.read_text()), paths, name="night")
        for missing in (1, 4), (3,):
            rig.until(lambda: self.cluster.batch(batch).report().phase == "failed")
            for number in missing:
                paths[number].write_text(str(number))
            self.command("retry", str(batch))
            batch += 1
        self.assertEqual(list(pool.attach("night", timeout=rig.LONG_S)), list(range(5)))

    def test_a_retry_stays_unread_until_attach_has_reached_its_end(self):
        pool, path = self.executor(), self.signals / "value"
        batch = pool.detach(lambda _: path.read_text(), range(2), name="night")
        rig.until(lambda: self.cluster.batch(batch).report().phase == "failed")
        path.write_text("mended")
        self.command("retry", str(batch))
        rig.until(lambda: self.cluster.batch(batch + 1).report().phase == "done")

        def is_read():
            request = pb.ReadRequest(batch=batch + 1, only_ends=True)
            return self.cluster._connection.ask("sink", "read", request).is_read

        self.assertEqual(next(pool.attach("night")), "mended")
        self.assertFalse(is_read())
        self.assertEqual(self.attach("night"), ["mended"] * 2)
        rig.until(is_read)

    def test_a_task_that_is_too_large_to_fail_prints_its_exception(self):
        def fail(size):
            import sys
            sys.modules["fanmill._futures.tool.runner"]._FAILED_BYTES_MAX = 0
            raise ValueError(bytes(size))

        number = self.executor().detach(fail, [100_000], name="night")
        result, = self.cluster.batch(number).results()
        self.assertIn(b"this task counts as ok", result.stdout)

    def test_yields_the_finished_values_of_a_cancelled_batch(self):
        signals, pool = self.signals, self.executor()
        number = pool.detach(lambda n: work(signals, n) if n in (0, 4) else n, range(7),
                             name="night", chunksize=2)
        rig.until(lambda: self.started() == [0, 4] and self.cluster.batch(number).report().ok)
        self.command("cancel", str(number))
        self.assertEqual([None if isinstance(each, fanmill.Cancelled) else each
                          for each in self.attach("night", return_exceptions=True)],
                         [None, None, 2, 3, None, None, None])
        self.assertRaises(fanmill.Cancelled, self.attach, "night")
        self.go()
        self.command("retry", "--cancelled", str(number))
        self.assertEqual(self.attach("night"), list(range(7)))

    def test_commands_name_the_function_of_a_task(self):
        number = self.executor().detach(work, [self.signals], [0], name="night")
        rig.until(self.started)
        self.assertIn("(value: 'work')", rig.run("fanmill", "cancel", f"{number}.1").stderr)
        done = rig.run("fanmill", "results", "--output", "jsonl", str(number), code=1)
        self.assertIn('"work"', done.stdout)

    def test_an_edit_does_not_reach_the_calls(self):
        own = self.module("own", "def number(_): return 1")
        pool = self.executor()
        self.parts.kill("worker")
        pool.detach(own.number, range(3), name="night")
        self.write("own.py", "def number(_): return 22")
        self.parts.start("worker")
        self.assertEqual(list(pool.attach("night", timeout=rig.LONG_S)), [1] * 3)

    def test_takes_several_iterables_chunks_and_no_items(self):
        pool = self.executor()
        pool.detach(divmod, range(100), [7] * 200, name="chunks", chunksize=8)
        self.assertEqual(self.attach("chunks"), [divmod(n, 7) for n in range(100)])
        pool.detach(lambda n: 1 // n, [1, 0, 1], name="error", chunksize=3)
        self.assertEqual([type(each) for each in self.attach("error", return_exceptions=True)],
                         [int, ZeroDivisionError, int])
        pool.detach(abs, [], name="empty")
        self.assertEqual(self.attach("empty"), [])

    def test_retries_and_has_the_needs_of_options(self):
        def flaky(number):
            if not (signals / str(number)).exists():
                (signals / str(number)).touch()
                raise OSError("the first attempt fails")
            return os.environ["OMP_NUM_THREADS"]
        signals = self.signals
        self.executor().options(retries=1, threads=3).detach(flaky, range(3), name="night")
        self.assertEqual(self.attach("night"), ["3"] * 3)

    def test_a_name_means_its_newest_batch(self):
        pool = self.executor()
        old, new = (pool.detach(Point, [number], name="night") for number in (1, 2))
        self.assertEqual([self.attach(name)[0].x for name in (old, new, "night")], [1, 2, 2])

    def test_refuses_an_unknown_or_pruned_name_and_continues(self):
        pool = self.executor()
        number = pool.detach(abs, [-1], name="night")
        self.assertEqual(self.attach("night"), [1])
        rig.until(lambda: self.cluster.batch(number).report().phase == "done")
        self.command("prune", str(number))
        foreign = self.cluster.submit("noop", [""], name="foreign")
        for name in "nihgt", 999, "night", number, "foreign", foreign.id, pool.batch:
            with self.subTest(name):
                self.assertRaisesRegex(fanmill.Error, str(name), pool.attach, name)
        self.assertEqual(call(pool, abs, -1), 1)

    def test_raises_the_error_of_an_item_that_does_not_pickle(self):
        pool = self.executor()
        with self.assertRaisesRegex(TypeError, "pickle"):
            self.attach(pool.detach(id, [1, (n for n in [])], name="night"))
        self.assertEqual(call(pool, abs, -1), 1)


class DetachOnHosts(executor_rig.HostsTest):
    def test_the_calls_keep_the_initializer_the_sent_files_and_large_values(self):
        def scale(array):
            work(signals, 0)
            return MODEL, own.double(array) + handle
        signals, own = self.signals, self.module("own", "def double(x): return 2 * x")
        array = numpy.arange(300_000)
        with self.executor(initializer=load, initargs=["small"], send=[own]) as pool:
            handle = pool.share(array)
            pool.detach(scale, [array, array + 1, array + 2], name="night")
        (self.folder / "go").touch()
        found = list(self.executor().attach("night", timeout=rig.LONG_S))
        self.assertEqual([name for name, _ in found], ["small"] * 3)
        for number, (_, value) in enumerate(found):
            self.assertTrue(numpy.array_equal(value, 3 * array + 2 * number))


class Private(executor_rig.PrivateTest):
    def test_refuses_detach_and_attach_and_continues(self):
        pool = self.executor(1)
        self.assertRaisesRegex(fanmill.Error, "cluster=", pool.detach, abs, [1], name="night")
        self.assertRaises(fanmill.Error, pool.attach, "night")
        self.assertEqual(call(pool, abs, -1), 1)


if __name__ == "__main__":
    harness.main()
