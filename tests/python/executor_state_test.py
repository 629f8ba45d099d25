"""The state that a call of an Executor sees: globals, copies, generators, files and variables."""
import functools
import gc
import heapq
import os
import pathlib
import random
import time
import types
import unittest
import unittest.mock
import weakref
from concurrent.futures import BrokenExecutor

import cloudpickle
import executor_rig
import fanmill
import numpy
import rig
from fanmill._futures.messages import Pack, Style
from fanmill._futures.tool import copies
from fanmill._futures.tool.writes import Witness
from executor_rig import call, needs, values
from support import harness

CONFIG = {"model": "small", "cut": 1}
CACHE = {}
MODEL = None
COUNT = 0


class Net:
    weights = None
    rate = 1


class Sampler:
    def __init__(self, generator):
        self.generator = generator

    def draw(self, _=None):
        return self.generator.random()


class Tracked:
    """Adds a line to the file `loaded` when a process loads it, and to `freed` at its end there."""

    def __init__(self, folder):
        self.folder, self.notes = folder, []

    def __setstate__(self, state):
        vars(self).update(state)
        add_line(self.folder / "loaded")
        weakref.finalize(self, add_line, self.folder / "freed")


def add_line(path):
    with open(path, "a") as file:
        print(os.getpid(), file=file)


def load():
    global MODEL
    MODEL = CONFIG["model"]
    CACHE["ready"] = True
    Net.weights = [Net.rate]


def count(_):
    global COUNT
    COUNT += 1
    return COUNT


def bump(_, array):
    array += 1
    return int(array[0])


def meet(folder, name):
    (folder / str(name)).touch()
    while len(list(folder.iterdir())) < 2:
        time.sleep(0.01)


def fill(out, at):
    out[at] = at + 1


class PoolTest(rig.Test):
    @classmethod
    def setUpClass(cls):
        cls.pool = fanmill.Executor(2)
        cls.addClassCleanup(cls.pool.shutdown, kill=True)


class Initializer(executor_rig.PrivateTest):
    def test_calls_see_its_changes_and_the_current_values_of_the_rest(self):
        def look(_=None):
            return MODEL, CACHE, Net.weights, CONFIG["cut"], Net.rate
        pool = self.executor(1, initializer=load)
        old = pool.share(Net())
        for number in 2, 3:
            with (unittest.mock.patch.dict(CONFIG, model="large", cut=number),
                  unittest.mock.patch.object(Net, "rate", number)):
                expected = "small", {"ready": True}, [1], number, number
                self.assertEqual([call(pool, look), call(pool, look, old),
                                  *values(pool, look, [Net(), old])], [expected] * 4)

    def test_its_crash_breaks_the_executor(self):
        for options in {}, {"task_timeout": 60}:
            with self.subTest(options):
                pool = self.executor(1, initializer=os._exit, initargs=[3], **options)
                with self.assertRaisesRegex(BrokenExecutor, "initializer"):
                    call(pool, abs, 1)
                self.assertRaises(BrokenExecutor, pool.submit, abs, 1)


class Copies(PoolTest):
    def test_each_call_of_a_map_has_its_own_function(self):
        class Counter:
            total = 0

            def __init__(self):
                self.items = []

            def __call__(self, item):
                self.items.append(item)
                return len(self.items)

        def with_default(item, items=[]):
            items.append(item)
            return len(items)

        def with_class(_):
            Counter.total += 1
            return Counter.total

        def with_rare_write(item):
            seen = len(items) + 1
            if item == 150:
                items.append(item)
            return seen
        items, small, large = [], numpy.zeros(3), numpy.zeros(1_200_000)
        handle = self.pool.share(large)
        for name, function, calls in (
                ("global", count, 300), ("object", Counter(), 300), ("default", with_default, 300),
                ("class", with_class, 300), ("rare write", with_rare_write, 3000),
                ("closure", lambda item: items.append(item) or len(items), 300),
                ("small array", functools.partial(bump, array=small), 300),
                ("large array", functools.partial(bump, array=large), 6),
                ("handle", functools.partial(bump, array=handle), 6),
                ("handle in a closure", lambda item: bump(item, handle), 6)):
            with self.subTest(name):
                self.assertEqual(set(values(self.pool, function, range(calls))), {1})

    def test_a_call_of_a_map_does_not_see_a_write_that_a_later_call_undoes(self):
        def look(item):
            seen, state["is_special"] = state["is_special"], item % 100 == 50
            return seen
        state = {"is_special": False}
        self.assertEqual(set(values(self.pool, look, range(3000))), {False})

    def test_a_call_of_a_map_does_not_see_a_hidden_write_that_a_later_call_undoes(self):
        def swap(target, key, value):
            seen, target[key] = target[key], value
            return seen

        def swap_in_table(value):
            seen, table[7] = table[7], value
            return seen

        def add_in_table(item):
            seen, row = grid[0][item * 0], grid[0]
            row[item * 0] += {50: 1, 51: -1}.get(item % 100, 0)
            return seen

        def slowly(item):
            time.sleep(0.004)
            return swap(rows, 7, item == 2)

        class Slots:
            __slots__ = ("flag",)

            def __init__(self):
                self.flag = False

        def in_slot(item):
            seen = slots.flag
            setattr(slots, "flag", item % 100 == 50)
            return seen
        nested, array, slots = {"a": [[False]]}, numpy.zeros(3, bool), Slots()
        grid = [[0] * 3000]
        heap, table, rows = [False], [False] * 3000, [False] * 300
        for name, function, calls in (
                ("argument", lambda item: swap(nested["a"][0], 0, item % 100 == 50), 3000),
                ("array", lambda item: bool(swap(array, 1, item % 100 == 50)), 3000),
                ("slot", in_slot, 3000),
                ("library", lambda item: heapq.heapreplace(heap, item % 100 == 50), 3000),
                ("large, in a helper", lambda item: swap_in_table(item % 100 == 50), 3000),
                ("large, by an alias", add_in_table, 3000),
                ("large, in a slow call", slowly, 40)):
            with self.subTest(name):
                self.assertEqual(set(values(self.pool, function, range(calls))), {False})

    def test_a_pause_in_a_check_does_not_make_a_slow_call_count_as_quick(self):
        pack = Pack(0, ("a snapshot",), False, None, None, b"", Style.ONE, [], None)
        loader = types.SimpleNamespace(load=lambda _: abs, lasting_objects=list, warnings=[])
        copy = copies.Copy(loader, types.SimpleNamespace(streams_of=lambda *_: []), pack)
        with unittest.mock.patch.object(copies, "mark_of", lambda *_: time.sleep(0.2)):
            copy.caller()
            copy.check(call_seconds=1.0)
        self.assertTrue(not copy.has_changed and copy.needs_single_calls)

    def test_only_a_write_to_a_captured_value_calls_for_single_checks(self):
        def label(row, table):
            row["name"] = table[row["id"]]
            return numpy.sort([row["id"]])
        for keywords, is_write in ({"table": {}}, False), ({"row": {}}, True):
            witness = Witness([None, functools.partial(label, **keywords)], ())
            self.assertEqual(witness.has_seen_writes, is_write)
        reader = cloudpickle.loads(cloudpickle.dumps(lambda key: keywords.get(key)))
        self.assertFalse(Witness([None, reader], ()).needs_looks)

    def test_each_call_of_a_map_has_its_own_copy_of_a_repeated_item(self):
        for item in numpy.zeros(3), self.pool.share(numpy.zeros(3)):
            self.assertEqual(set(values(self.pool, bump, range(300), [item] * 300)), {1})

    def test_a_class_attribute_that_a_call_adds_does_not_reach_the_next_call(self):
        def mark():
            had_mark, Net.mark = hasattr(Net, "mark"), True
            return had_mark
        self.assertEqual([call(self.pool, mark) for _ in range(5)], [False] * 5)

    def test_a_process_loads_a_value_without_copies_once(self):
        def look(tracked):
            tracked.notes.append(None)
            return os.getpid(), len(tracked.notes)
        with fanmill.Executor(2) as pool:
            handle = pool.share(Tracked(self.folder), copy=False)
            seen = [call(pool, look, handle) for _ in range(10)]
            seen += values(pool, look, [handle] * 100)
            seen += values(pool, lambda _: look(handle), range(100))
        self.assertEqual(len(set(seen)), 210)
        self.assertCountEqual((self.folder / "loaded").read_text().split(),
                              {str(pid) for pid, _ in seen})

    def test_a_process_frees_a_value_without_copies_after_its_handle(self):
        with fanmill.Executor(1) as pool:
            handle = pool.share(Tracked(self.folder), copy=False)
            call(pool, id, handle)
            call(pool, gc.collect)
            self.assertFalse((self.folder / "freed").exists())
            last = pool.submit(lambda tracked: tracked.notes, handle)
            del handle
            self.assertEqual(last.result(rig.LONG_S), [])
            rig.until(lambda: (call(pool, gc.collect), (self.folder / "freed").exists())[1])


class Generators(executor_rig.PrivateTest):
    def check(self, ways, warns):
        """Each way gets its own executor if it has to warn, because a text appears only once."""
        pool = None
        for name, way in ways.items():
            with self.subTest(name):
                if pool and warns:
                    pool.shutdown(wait=False)
                pool = self.executor(1) if warns or not pool else pool
                self._warnings.clear()
                way(pool)
                self.assertEqual(bool(self.warned("same numbers")), warns, self.warned())

    def test_warns_if_two_calls_draw_from_equal_arguments(self):
        plain = random.Random(1)
        self.check({
            "argument": lambda pool: [call(pool, random.Random.random, plain) for _ in range(2)],
            "item": lambda pool: values(pool, Sampler.draw,
                                        [Sampler(numpy.random.RandomState(1))] * 2),
            "handle": lambda pool: values(pool, Sampler.draw, [pool.share(Sampler(plain))] * 2),
        }, warns=True)

    def test_does_not_warn_of_generators_of_their_own_or_unused_ones(self):
        plain = random.Random(1)
        self.check({
            "seeds": lambda pool: values(pool, lambda n: random.Random(n).random(), range(5)),
            "items": lambda pool: values(pool, Sampler.draw, [
                Sampler(numpy.random.default_rng(seed)) for seed in range(5)]),
            "arguments": lambda pool: [call(pool, Sampler(random.Random(seed)).draw)
                                       for seed in range(5)],
            "module": lambda pool: values(pool, lambda _: numpy.random.random(), range(5)),
            "unused": lambda pool: values(pool, id, [Sampler(plain)] * 5),
        }, warns=False)

    @needs("scipy")
    def test_warns_of_a_distribution_only_if_it_draws(self):
        from scipy.stats import norm
        pool = self.executor(1)
        self.assertEqual([call(pool, lambda: norm.pdf(0)) for _ in range(3)], [norm.pdf(0)] * 3)
        self.assertEqual(self.warned(), [])
        numbers = {call(pool, lambda: norm.rvs()) for _ in range(3)}
        self.assertTrue(len(numbers) == 3 or self.warned("same numbers"))


class MappedFiles(PoolTest):
    def test_a_write_to_a_mapped_file_or_its_view_reaches_the_file(self):
        for name, view in {"whole": lambda a: a, "slice": lambda a: a[2:], "step": lambda a: a[::2],
                           "reversed": lambda a: a[::-1], "transposed": lambda a: a.T,
                           "column": lambda a: a[:, 1], "plain": numpy.asarray}.items():
            with self.subTest(name):
                out = numpy.memmap(self.folder / name, float, "w+", offset=24, shape=(8, 3))
                expected = numpy.zeros((8, 3))
                call(self.pool, fill, view(out), 0)
                values(self.pool, functools.partial(fill, view(out)), [1])
                values(self.pool, fill, [view(out)], [2])
                for at in range(3):
                    fill(view(expected), at)
                self.assertEqual(out.tolist(), expected.tolist())

    def test_a_call_does_not_write_to_a_file_that_the_program_only_reads(self):
        path = self.folder / "table.npy"
        numpy.save(path, numpy.arange(4))
        table = numpy.load(path, mmap_mode="r")
        self.assertEqual(call(self.pool, lambda a: a.tolist(), table[1:]), [1, 2, 3])
        self.assertRaisesRegex(ValueError, "read-only", call, self.pool, fill, table, 0)
        private = numpy.load(path, mmap_mode="c")
        private[0] = 9
        self.assertEqual(call(self.pool, lambda a: a.tolist(), private), [9, 1, 2, 3])
        self.assertEqual(numpy.load(path).tolist(), [0, 1, 2, 3])

    def test_a_mapping_of_a_deleted_or_replaced_file_arrives_with_its_values(self):
        path = self.folder / "table"
        table = numpy.memmap(path, int, "w+", shape=4)
        table[:] = 7
        path.unlink()
        self.assertEqual(call(self.pool, lambda a: a.tolist(), table), [7] * 4)
        path.write_bytes(bytes(32))
        self.assertEqual(call(self.pool, lambda a: a.tolist(), table), [7] * 4)

    @needs("joblib")
    def test_joblib_fills_a_small_or_large_mapped_file(self):
        import fanmill.joblib  # noqa: F401
        import joblib
        for size in 4, 1 << 18:
            out = numpy.memmap(self.folder / str(size), float, "w+", shape=size)
            with joblib.parallel_backend("fanmill", executor=self.pool):
                joblib.Parallel()(joblib.delayed(fill)(out, at) for at in range(4))
            self.assertEqual(out[:4].tolist(), [1, 2, 3, 4])


class Surroundings(executor_rig.PrivateTest):
    def test_all_processes_hash_a_text_alike(self):
        signals, pool = self.signals, self.executor(2)
        hashes = values(pool, lambda n: meet(signals, n) or hash("text"), range(2))
        hashes.append(call(pool.options(threads=2), hash, "text"))
        self.assertEqual(len(set(hashes)), 1)

    def test_a_call_has_the_directory_and_the_variables_of_its_submit(self):
        def look():
            return pathlib.Path("x").read_text(), os.environ.get("MODE")
        pool, futures = self.executor(1), []
        for name in "a", "b", "c":
            os.chdir(self.write(f"{name}/x", name).parent)
            os.environ["MODE"] = name
            futures.append(pool.submit(look))
        del os.environ["MODE"]
        futures.append(pool.submit(look))
        self.assertEqual([each.result(rig.LONG_S) for each in futures],
                         [("a", "a"), ("b", "b"), ("c", "c"), ("c", None)])

    def test_the_options_cwd_and_env_stay(self):
        pool = self.executor(1, cwd=self.signals, env={"MODE": "given"})
        os.chdir(self.tmp)
        self.assertEqual(call(pool, lambda: (os.getcwd(), os.environ["MODE"])),
                         (str(self.signals), "given"))

    @needs("joblib")
    def test_the_own_executor_of_joblib_follows_the_directory(self):
        self.write("a/x", "a")
        self.write("b/x", "b")
        done = rig.run(*self.script("""
            import fanmill.joblib, joblib, os
            for name in "a", "../b":
                os.chdir(name)
                read = joblib.delayed(lambda: open("x").read())
                print(*joblib.Parallel(2, backend="fanmill")([read(), read()]))"""))
        self.assertEqual(done.stdout, "a a\nb b\n")


if __name__ == "__main__":
    harness.main()
