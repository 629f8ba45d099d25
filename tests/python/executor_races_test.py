"""fanmill.Executor with interrupts, late replies, blocked iterators and odd modules."""
import atexit
import concurrent.futures
import contextlib
import gc
import io
import logging
import os
import signal
import threading
import time

import fanmill
import rig
from executor_rig import PrivateTest, SharedTest, call, values
from support import harness


class Private(PrivateTest):
    def test_runs_a_module_with_cycles_in_its_data(self):
        graph = self.module("graph", """
            ROOT = {"children": []}
            ROOT["children"] += [{"parent": ROOT}, {"parent": ROOT}]
            RING = [{} for _ in range(4000)]
            for at, node in enumerate(RING):
                node.update(left=RING[at - 1], right=RING[(at + 1) % 4000])
            def count(): return len(ROOT["children"]) + len(RING)""")
        self.assertEqual(call(self.executor(1), graph.count), 4002)
        self.assertEqual(self.warned(), [])

    def test_runs_the_items_of_an_iterator_that_waits_for_them(self):
        def items():
            for first in 0, 10:
                yield from (self.signals / str(n) for n in range(first, first + 10))
                rig.until(lambda: len(os.listdir(self.signals)) == first + 10)
        self.assertEqual(values(self.executor(2), lambda path: os.mkdir(path) or int(path.name),
                                items()), list(range(20)))

    def test_each_executor_follows_a_new_log_level(self):
        pools, logger = [self.executor(1), self.executor(1)], logging.getLogger("races")
        self.addCleanup(logger.setLevel, logging.NOTSET)
        for level in logging.ERROR, logging.DEBUG:
            logger.setLevel(level)
            self.assertEqual([call(each, lambda: logger.level) for each in pools], [level] * 2)

    def test_a_future_keeps_no_descriptor_of_its_ended_executor(self):
        futures, counts = [], []
        for _ in range(4):
            with fanmill.Executor(1) as pool:
                futures.append(pool.submit(abs, 1))
            counts.append(len(os.listdir("/proc/self/fd")))
        rig.until(lambda: len(os.listdir("/proc/self/fd")) <= counts[0])

    def test_a_new_future_may_have_the_address_of_a_dropped_one(self):
        pool = self.executor(1)
        for number in range(20):
            self.assertTrue(pool.submit(abs, concurrent.futures.Future()).cancel())
            gc.collect()
            child = pool.submit(abs, parent := concurrent.futures.Future())
            parent.set_result(-number)
            self.assertEqual(child.result(rig.LONG_S), number)

    def test_all_children_end_although_a_callback_is_interrupted(self):
        def interrupt(_):
            raise KeyboardInterrupt
        pool, parent = self.executor(1), concurrent.futures.Future()
        children = [pool.submit(abs, parent) for _ in range(3)]
        children[0].add_done_callback(interrupt)
        self.assertRaises(KeyboardInterrupt, parent.cancel)
        children.append(pool.submit(abs, parent))
        self.assertTrue(all(each.cancelled() for each in children))

    def test_a_buffered_map_keeps_its_options_beside_many_others(self):
        pool = self.executor(1)
        results = pool.options(priority=100).map(abs, range(10), buffersize=1)
        self.assertEqual(next(results), 0)
        rig.until(lambda: pool.report().ok)
        for priority in range(1, 34):
            pool.options(priority=priority)
        self.assertEqual(list(results), list(range(1, 10)))

    def test_stop_shows_the_last_output_of_the_call(self):
        def work():
            print("last words")
            (signals / "began").touch()
            signal.pause()
        signals, pool = self.signals, self.executor(1)
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            future = pool.submit(work)
            rig.until((signals / "began").exists)
            self.assertTrue(pool.stop(future))
        self.assertEqual(printed.getvalue(), "last words\n")

    def test_stop_spares_the_slow_call_of_the_same_pack(self):
        def work(number):
            if number == 10:
                signal.signal(signal.SIGTERM, lambda *_: (signals / "term").touch())
                (signals / "began").touch()
                while not (signals / "go").exists():
                    time.sleep(0.01)
            return number
        signals, pool = self.signals, self.executor(1, grace=1)
        for future in [pool.submit(work, 0) for _ in range(3000)]:
            future.result(rig.LONG_S)
        gate = concurrent.futures.Future()
        futures = [pool.submit(lambda number, _: work(number), n, gate) for n in range(20)]
        gate.set_result(None)
        rig.until((signals / "began").exists)
        self.assertTrue(pool.stop(futures.pop(15)))
        (signals / "go").touch()
        self.assertEqual([each.result(rig.LONG_S) for each in futures],
                         [n for n in range(20) if n != 15])


class Shared(SharedTest):
    def test_a_call_has_the_modules_of_its_worker(self):
        self.write("site/installed.py", "NUMBER = 7")
        self.parts.kill("worker")
        self.parts.start("worker", prefix=["env", f"PYTHONPATH={self.home}/site"])
        pool = self.executor(clean_env=True)
        self.assertEqual(call(pool, lambda: __import__("installed").NUMBER), 7)

    def test_the_shutdown_waits_for_the_exit_handlers(self):
        def finish():
            time.sleep(0.5)
            (signals / "finished").touch()
        signals = self.signals
        with self.executor(1) as pool:
            call(pool, lambda: bool(atexit.register(finish)))
        self.assertTrue((signals / "finished").exists())

    def test_quick_calls_that_have_waited_for_a_worker_are_packed(self):
        self.parts.kill("worker")
        pool = self.executor()
        results = pool.map(abs, range(-20_000, 0), timeout=rig.LONG_S)
        rig.until(lambda: pool._pump.steering._writer.durable == 20_000)
        self.parts.start("worker")
        self.assertTrue(list(results) == list(range(20_000, 0, -1)))
        pool.shutdown()
        self.assertLess(pool.report().tasks, 10_000)

    def test_a_cancel_without_a_reply_fails_no_other_call(self):
        def wait(number):
            while not (signals / "go").exists():
                time.sleep(0.01)
            return number
        signals, pool = self.signals, self.executor()
        futures = [pool.submit(wait, number) for number in range(20)]
        rig.until(lambda: pool._pump.steering._writer.durable == 20)
        self.assertTrue(futures.pop().cancel())
        rig.until(lambda: pool._pump.steering._writer.durable > 30)
        ventilator = self.parts.running["ventilator"]
        ventilator.send_signal(signal.SIGSTOP)
        canceller = threading.Thread(target=futures.pop().cancel)
        canceller.start()
        canceller.join()
        ventilator.send_signal(signal.SIGCONT)
        (signals / "go").touch()
        self.assertEqual([each.result(rig.LONG_S) for each in futures], list(range(18)))


if __name__ == "__main__":
    harness.main()
