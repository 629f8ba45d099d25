"""Loops of small maps: an unchanged function travels and loads once, and a changed one again."""
import concurrent.futures
import functools
import os
import time
import unittest.mock

import executor_rig
import numpy
import rig
from executor_rig import call, needs, values
from fanmill._futures import pump
from fanmill._futures.values.blobs import BlobFolder
from support import harness

MB = 1 << 20


class Table:
    """Arrives as the text of its file."""

    def __init__(self, path):
        self.path = path

    def __reduce__(self):
        return self.path.read_text, ()


class Lazy(Table):
    """Leaves its cache out of its pickle."""

    __reduce__ = object.__reduce__

    def __getstate__(self):
        return {"path": self.path}

    def read(self, _):
        return vars(self).setdefault("cache", self.path.read_text())


class Logged:
    """Adds a line to the file `made` for each new object, in any process."""

    def __new__(cls):
        with open("made", "a") as file:
            print("made", file=file)
        return super().__new__(cls)

    def __init__(self):
        self.table = numpy.zeros(MB // 2)

    def read(self, at):
        return self.table[at]

    def add(self, at):
        self.table[at] += 1
        return self.table[at]


class Blobs(rig.Test):
    def test_only_equal_bytes_share_a_file(self):
        folder, kept = BlobFolder(str(self.folder)), {}
        for at in [0, 1, 2, MB // 2 + 1, MB + 6] * 2:
            data = bytearray(MB + 7)
            data[at] = 1
            blob = folder.add(data)
            self.assertIs(kept.setdefault(at, blob), blob)
            self.assertEqual((self.folder / blob.name).read_bytes(), data)
        self.assertEqual(len(os.listdir(self.folder)), 5)


class Loops:
    def setUp(self):
        super().setUp()
        self.pool, self.logged = self.executor(1), Logged()

    def test_loads_the_function_again_only_after_a_change(self):
        self.enterContext(unittest.mock.patch.object(pump, "_KEEP_FUNCTION_S", rig.LONG_S))
        for self.logged.table[7] in 1, 1, 1, 2, 2, 1:
            self.assertEqual(values(self.pool, self.logged.read, [7]), [self.logged.table[7]])
        self.assertIn(len((self.home / "made").read_text().split()) - 1, self.loads)

    def test_a_value_with_a_hidden_state_has_the_new_content_of_its_file(self):
        path = self.home / "table"
        table, cached = Table(path), functools.cache(lambda: path.read_text())
        for function in lambda _: table, lambda _: cached(), Lazy(path).read:
            for text in "ab":
                path.write_text(text)
                self.assertEqual(values(self.pool, function, [0]), [text])

    def test_a_write_of_a_call_does_not_reach_the_next_map(self):
        for _ in range(3):
            self.assertEqual(values(self.pool, self.logged.add, [7, 7]), [1, 1])

    def test_an_equal_function_gets_the_value_of_each_future(self):
        def read(_):
            return future
        for number in range(20):
            future = None  # The next one then often has the same id.
            future = concurrent.futures.Future()
            future.set_result(number)
            self.assertEqual(values(self.pool, read, [0]), [number])

    def test_an_equal_function_serves_another_number_of_arguments(self):
        self.assertEqual(values(self.pool, max, [(1, 2)]), [2])
        self.assertEqual(values(self.pool, max, [(1, 2)], [(3, 4)]), [(3, 4)])

    def test_frees_the_last_function_when_it_is_idle(self):
        self.enterContext(unittest.mock.patch.object(pump, "_KEEP_FUNCTION_S", 0.1))
        values(self.pool, self.logged.read, [7])
        rig.until(lambda: executor_rig.bytes_in(self.pool._home.folder.path) < MB)
        self.assertEqual(call(self.pool, self.logged.read, 7), 0)


class Private(Loops, executor_rig.PrivateTest):
    loads = [3]

    def test_doubles_keep_their_types_and_bits(self):
        def described(value):
            return type(value), value.dtype.str, value.dtype.metadata, value.tobytes()
        odd = numpy.frombuffer(bytes.fromhex("0100000000f0ff7f" "0000000000000080"), float)
        items = [*odd, odd, odd.astype(">f8"), numpy.zeros(1, numpy.dtype(float, metadata={1: 2}))]
        self.assertEqual([*map(described, values(self.pool, lambda each: each, items))],
                         [*map(described, items)])

    def test_a_function_brings_a_submodule_that_the_program_imports_between_two_maps(self):
        self.write("lab/__init__.py", "")
        self.write("lab/late.py", "N = 7")
        lab = __import__("lab")

        def read(is_late):
            return is_late and lab.late.N
        self.assertEqual(values(self.pool, read, [False]), [False])
        __import__("lab.late")
        self.assertEqual(values(self.pool, read, [True]), [7])

    @needs("joblib")
    def test_joblib_gives_the_values_in_order_from_joined_batches(self):
        import fanmill.joblib
        import joblib
        self.enterContext(unittest.mock.patch.object(fanmill.joblib, "_QUICK_S", rig.LONG_S))
        for count in *range(1, 70, 3), 500:
            before = self.pool.report().ok if count == 31 else 0
            with joblib.parallel_backend("fanmill", executor=self.pool):
                self.assertEqual(joblib.Parallel(2)(map(joblib.delayed(abs), range(count))),
                                 list(range(count)))
            if before:
                self.assertLess(self.pool.report().ok - before, 16)

    @needs("joblib")
    def test_joblib_spreads_the_slow_items_behind_quick_ones(self):
        import fanmill.joblib
        import joblib

        def work(item, failing):
            with open(rows, "a") as file:
                print(item, file=file)
            if item == 6:  # Its batch stops here.
                time.sleep(2 * stop)
            if item in (7, 8):  # These two end only in different processes.
                (signals / f"{item}").touch()
                while not (signals / f"{15 - item}").exists():
                    time.sleep(0.01)
            return item // (item != failing)

        def run(failing):
            return joblib.Parallel(2)(joblib.delayed(work)(item, failing) for item in range(60))
        signals, rows, stop = self.signals, self.signals / "rows", fanmill.joblib._SPLIT_AFTER_S
        self.enterContext(unittest.mock.patch.object(fanmill.joblib, "_QUICK_S", rig.LONG_S))
        with joblib.parallel_backend("fanmill", executor=self.executor(2)):
            self.assertEqual(run(None), list(range(60)))
            self.assertEqual(sorted(map(int, rows.read_text().split())), list(range(60)))
            self.assertRaises(ZeroDivisionError, run, 9)


class Shared(Loops, executor_rig.SharedTest):
    loads = range(3, 6)  # Either slot may take a map.

    def test_sends_an_unchanged_function_once(self):
        self.enterContext(unittest.mock.patch.object(pump, "_KEEP_FUNCTION_S", rig.LONG_S))
        from fanmill._futures import uploads
        with unittest.mock.patch.object(uploads, "reference_to", wraps=uploads.reference_to) as spy:
            for _ in range(5):
                values(self.pool, self.logged.read, range(32))
        self.assertEqual(spy.call_count, 1)


if __name__ == "__main__":
    harness.main()
