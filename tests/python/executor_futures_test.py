"""Futures as the arguments of an Executor's calls."""
import concurrent.futures
import functools
import operator
import os
import random
import time
import types

import executor_rig
import fanmill
import numpy
import rig
from executor_rig import call, values
from support import harness

PARENT = None


def after(path, value):
    while not path.exists():
        time.sleep(0.01)
    return value


def add_one(number):
    return number + 1


class Arguments(rig.Test):
    @classmethod
    def setUpClass(cls):
        cls.pool = fanmill.Executor(2)
        cls.addClassCleanup(cls.pool.shutdown, kill=True)

    def test_a_future_arrives_as_its_value_at_any_depth(self):
        global PARENT
        pool, go = self.pool, self.folder / "go"
        for state in "waiting", "ended":
            with self.subTest(state):
                PARENT = parent = pool.submit(after, go, 7)
                if state == "ended":
                    parent.result(rig.LONG_S)
                futures = [
                    pool.submit(abs, parent), pool.submit(lambda key: key, key=parent),
                    pool.submit(lambda d: d["x"][0][0], {"x": [(parent,)]}),
                    pool.submit(lambda each: each.x, types.SimpleNamespace(x=parent)),
                    pool.submit(max, {parent}), pool.submit(max, {parent: 0}),
                    pool.submit(lambda: parent), pool.submit(lambda: PARENT),
                    pool.submit(lambda x=parent: x), pool.submit(functools.partial(abs, parent)),
                    pool.submit(max, parent, parent), pool.options(threads=2).submit(abs, parent)]
                maps = [pool.map(abs, [parent, -7], timeout=rig.LONG_S),
                        pool.map(max, [[parent], [7]], timeout=rig.LONG_S),
                        pool.map(lambda _: parent, range(2), timeout=rig.LONG_S)]
                go.touch()
                self.assertEqual([each.result(rig.LONG_S) for each in futures], [7] * len(futures))
                self.assertEqual([*map(list, maps)], [[7, 7]] * 3)

    def test_a_future_may_be_the_function(self):
        self.assertEqual(call(self.pool, self.pool.submit(lambda: add_one), 1), 2)

    def test_takes_the_snapshot_of_the_other_arguments_at_the_submit(self):
        parent, items = concurrent.futures.Future(), [1]
        child = self.pool.submit(operator.add, items, parent)
        items.append(2)
        parent.set_result([3])
        self.assertEqual(child.result(rig.LONG_S), [1, 3])

    def test_each_child_gets_its_own_copy_of_a_large_value(self):
        def spoil(array):
            array += 1
            return int(array.sum())
        parent = self.pool.submit(numpy.zeros, 1_200_000)
        self.assertEqual(values(self.pool, spoil, [parent] * 4), [1_200_000] * 4)
        self.assertFalse(parent.result().any())

    def test_a_waiting_call_holds_no_slot(self):
        parent = concurrent.futures.Future()
        children = [self.pool.submit(add_one, parent) for _ in range(50)]
        numbers = self.pool.map(add_one, [parent, 1], timeout=rig.LONG_S)
        self.assertEqual(call(self.pool, abs, -1), 1)
        self.assertFalse(any(each.running() or each.done() for each in children))
        parent.set_result(1)
        self.assertEqual([*numbers, *(each.result(rig.LONG_S) for each in children)], [2] * 52)

    def test_a_child_inherits_the_exception_without_running(self):
        pool, ran, never = self.pool, self.folder / "ran", concurrent.futures.Future()
        self.addCleanup(never.cancel)
        parent = pool.submit(operator.getitem, {}, "key")
        child = pool.submit(lambda *_: ran.touch(), never, [parent])
        for future in child, pool.submit(abs, child):
            error = future.exception(rig.LONG_S)
            self.assertEqual((type(error), error.args), (KeyError, ("key",)))
            self.assertIsInstance(error.__cause__, fanmill.RemoteTraceback)
        numbers = pool.map(abs, [-1, parent], timeout=rig.LONG_S)
        self.assertEqual(next(numbers), 1)
        self.assertRaises(KeyError, next, numbers)
        self.assertRaises(fanmill.TaskFailed, call, pool, abs, pool.submit(os._exit, 3))
        self.assertFalse(ran.exists())

    def test_a_child_inherits_a_cancel_and_its_own_cancel_spares_the_parent(self):
        root = concurrent.futures.Future()
        parent = self.pool.submit(add_one, root)
        cancelled, sibling = (self.pool.submit(add_one, parent) for _ in range(2))
        grandchild = self.pool.submit(add_one, cancelled)
        self.assertTrue(cancelled.cancel())
        late = self.pool.submit(add_one, cancelled)
        for future in grandchild, late:
            self.assertRaises(concurrent.futures.CancelledError, future.result, rig.LONG_S)
            self.assertTrue(future.cancelled())
        with self.assertRaises(concurrent.futures.CancelledError):
            values(self.pool, abs, [cancelled])
        root.set_result(0)
        self.assertEqual(sibling.result(rig.LONG_S), 2)
        self.assertFalse(concurrent.futures.wait([cancelled, grandchild], rig.LONG_S).not_done)

    def chain(self, length):
        last = root = concurrent.futures.Future()
        for _ in range(length):
            last = self.pool.submit(add_one, last)
        return root, last

    def test_a_long_chain_gives_its_value(self):
        root, last = self.chain(2000)
        root.set_result(0)
        self.assertEqual(last.result(rig.LONG_S), 2000)

    def test_a_long_chain_passes_on_an_exception_or_a_cancel(self):
        with self.assertNoLogs("concurrent.futures"):
            root, last = self.chain(5000)
            root.set_result("no number")
            self.assertIsInstance(last.exception(rig.LONG_S), TypeError)
            root, last = self.chain(5000)
            root.cancel()
            self.assertRaises(concurrent.futures.CancelledError, last.result, rig.LONG_S)

    def test_a_random_graph_gives_the_values_of_a_loop(self):
        def mix(number, parents):
            return (number + 31 * sum(parents)) % 1_000_003
        generator, futures, expected = random.Random(1), [], []
        for number in range(500):
            parents = generator.sample(range(number), min(number, generator.choice([0, 1, 2, 30])))
            futures.append(self.pool.submit(mix, number, [futures[at] for at in parents]))
            expected.append(mix(number, [expected[at] for at in parents]))
        self.assertEqual([each.result(rig.LONG_S) for each in futures], expected)

    def test_takes_the_futures_of_other_executors(self):
        go = self.folder / "go"
        with fanmill.Executor(1) as other, concurrent.futures.ThreadPoolExecutor() as threads:
            child = self.pool.submit(operator.add, other.submit(after, go, 1),
                                     threads.submit(after, go, 2))
            go.touch()
            self.assertEqual(child.result(rig.LONG_S), 3)
            self.assertRaisesRegex(TypeError, "pickle", call, self.pool, id,
                                   threads.submit(lambda: (n for n in [])))

    def test_a_future_of_a_closed_executor_fails_only_its_call(self):
        with fanmill.Executor(1) as other:
            parent = other.submit(abs, -1)
        self.assertIsInstance(self.pool.submit(abs, parent).exception(rig.LONG_S), fanmill.Error)
        self.assertEqual(call(self.pool, abs, -1), 1)


class Ends:
    def start_chain(self):
        pool = self.executor(1)
        futures = [pool.submit(after, self.signals / "go", 0)]
        for _ in range(20):
            futures.append(pool.submit(add_one, futures[-1]))
        rig.until(futures[0].running)
        return pool, futures

    def test_the_shutdown_waits_for_waiting_calls(self):
        pool, futures = self.start_chain()
        pool.shutdown(wait=False)
        (self.signals / "go").touch()
        pool.shutdown()
        self.assertEqual(futures[-1].result(0), 20)

    def test_the_shutdown_cancels_waiting_calls_on_request(self):
        pool, futures = self.start_chain()
        pool.shutdown(wait=False, cancel_futures=True)
        (self.signals / "go").touch()
        pool.shutdown()
        self.assertEqual([each.cancelled() for each in futures], [False] + [True] * 20)

    def test_a_kill_ends_calls_whose_parent_never_ends(self):
        pool, futures = self.start_chain()
        futures.append(pool.submit(abs, concurrent.futures.Future()))
        pool.shutdown(kill=True)
        self.assertTrue(all(each.done() for each in futures))


class PrivateEnds(Ends, executor_rig.PrivateTest):
    def test_a_program_waits_for_its_chain_at_exit(self):
        done = rig.run(*self.script("""
            import fanmill
            pool, last = fanmill.Executor(1), 0
            for _ in range(20):
                last = pool.submit(lambda n: n + 1, last)
            pool.submit(print, last)"""))
        self.assertEqual((done.stdout, done.stderr), ("20\n", ""))


class SharedEnds(Ends, executor_rig.SharedTest):
    pass


if __name__ == "__main__":
    harness.main()
