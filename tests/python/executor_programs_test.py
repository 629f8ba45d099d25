"""An Executor in real programs: with their own classes, caches, large packages and folders."""
import collections
import dataclasses
import functools
import importlib
import multiprocessing
import os
import pickle
import unittest.mock

import executor_rig
import rig
from executor_rig import call, needs, values
from fanmill._futures import search
from support import harness


@dataclasses.dataclass
class Fit:
    k: int
    _: dataclasses.KW_ONLY
    notes: list = dataclasses.field(default_factory=list)


def halve(number):
    return number / 2


@functools.cache
def twice(number):
    return 2 * number


class Script(executor_rig.PrivateTest):
    def test_a_dataclass_has_its_fields(self):
        def look():
            k, notes = dataclasses.fields(Fit)
            return (dataclasses.asdict(Fit(1)), dataclasses.replace(Fit(1), k=2),
                    k.default is dataclasses.MISSING, notes.default_factory)
        self.assertEqual(call(self.executor(1), look), look())

    def test_a_call_saves_and_loads_the_objects_of_the_script(self):
        def save():
            data = pickle.dumps([Fit(1), halve])
            return data, pickle.loads(data)[0]
        pool = self.executor(1)
        for data, fit in call(pool, save), *values(pool, lambda _: save(), range(50)):
            self.assertEqual((pickle.loads(data), fit), ([Fit(1), halve], Fit(1)))

    def test_a_call_saves_a_cached_function_of_the_script(self):
        self.assertEqual(call(self.executor(1), lambda: pickle.dumps(twice)), pickle.dumps(twice))

    def test_a_call_names_the_cure_for_a_class_that_it_has_not_taken_along(self):
        error = self.executor(1).submit(pickle.loads, pickle.dumps(Fit(1))).exception(rig.LONG_S)
        self.assertIn("Define this one in an imported module", error.__notes__[0])

    def test_a_pool_inside_a_call_refuses_a_function_that_its_processes_lack(self):
        def nested():
            with multiprocessing.get_context("spawn").Pool(1) as inner:
                return inner.map(abs, [-1]), inner.map(halve, [1])
        self.assertRaises(pickle.PicklingError, call, self.executor(1), nested)

    def test_keeps_its_values_in_a_folder_with_a_long_name_and_deletes_all_its_folders(self):
        (long := self.tmp / ("job" * 30)).mkdir()
        with unittest.mock.patch.dict(os.environ, TMPDIR=str(long)):
            pool = self.executor(1)
        handle = pool.share(bytes(5 << 20))
        self.assertEqual(call(pool, len, handle), 5 << 20)
        self.assertGreaterEqual(executor_rig.bytes_in(long), 5 << 20)
        sockets = os.path.dirname(pool._home.connect().address.removeprefix("ipc://"))
        pool.shutdown()
        self.assertEqual((os.path.exists(sockets), os.listdir(long)), (False, []))


class Once(executor_rig.SharedTest):
    def test_runs_each_call_once_although_a_read_fills_a_cache(self):
        def note(item):
            with open(path, "a") as rows:
                print(item, names[item % 300], file=rows)
        names = collections.defaultdict(str, dict.fromkeys(range(299), "x"))
        shared = self.executor()
        self.cluster = None
        for way, run in {
                "private": functools.partial(values, self.executor(2)),
                "shared": functools.partial(values, shared),
                "detached": lambda *work: list(shared.attach(
                    shared.detach(*work, name="rows", chunksize=500), timeout=rig.LONG_S))}.items():
            path = self.signals / way
            run(note, range(1000))
            self.assertEqual(sorted(int(line.split()[0]) for line in path.read_text().splitlines()),
                             list(range(1000)), way)


class LargePackage(executor_rig.PrivateTest):
    """Each of its modules calls the next one."""

    def setUp(self):
        super().setUp()
        self.write("big/__init__.py", "")
        self.last = self.module("big.m60", """
            import functools
            LIMIT, OPTIONS, BEHIND = 1, {"rate": 1}, 1
            class Rule:
                k = 1
                @functools.cached_property
                def behind(self): return BEHIND
            TABLE = {"rule": [Rule()]}
            def run(): return LIMIT, OPTIONS["rate"], TABLE["rule"][0].k, Rule().behind""")
        for at in reversed(range(60)):
            names = [f"V{n}" for n in range(40)]
            self.first = self.module(f"big.m{at}", "\n".join([
                f"import os\nfrom big import m{at + 1}", f"PID = os.getpid() * {at < 30}",
                *(f"{name} = list(range(20))" for name in names),
                f"def run(): return (PID, {', '.join(names)}) and m{at + 1}.run()"]))

    def test_far_variables_travel_without_a_new_search(self):
        last, pool = self.last, self.executor(1)
        call(pool, self.first.run)
        with unittest.mock.patch.object(search.Search, "__init__", side_effect=AssertionError):
            for number in 2, 3, 1:
                last.LIMIT = last.Rule.k = last.BEHIND = number
                self.assertEqual(call(pool, self.first.run), self.first.run())
                last.OPTIONS["rate"] = number
                self.assertEqual(call(pool, self.first.run), (number,) * 4)

    def test_follows_a_far_class_through_a_reload_and_a_far_change_in_place(self):
        pool = self.executor(1)
        call(pool, self.first.run)
        importlib.reload(self.last)
        call(pool, self.first.run)
        self.last.Rule.k = 6
        self.assertEqual((call(pool, self.first.run), self.warned()), ((1, 1, 6, 1), []))
        self.last.TABLE["rule"][0].k = 7
        self.assertEqual(call(pool, self.first.run), (1, 1, 7, 1))

    def test_finds_an_assignment_in_a_module_that_the_program_imports_later(self):
        self.write("late.py", "N = 1")
        top = self.module("top", """
            from big import m0
            def run():
                import late
                return late.N, m0.run()""")
        pool = self.executor(1)
        self.assertEqual(call(pool, top.run), top.run())
        __import__("late").N = 2
        self.assertEqual(call(pool, top.run), top.run())

    @needs("mpmath")
    def test_a_copy_of_a_public_package_gives_right_results(self):
        import mpmath
        (self.home / "mpmath").symlink_to(os.path.dirname(mpmath.__file__))
        done = rig.run(*self.script("""
            import sys
            sys.path.insert(0, ".")
            import fanmill, mpmath
            with fanmill.Executor(2) as pool:
                for _ in range(3):
                    assert list(pool.map(lambda n: str(mpmath.zeta(n)), range(2, 8))) == [
                        str(mpmath.zeta(n)) for n in range(2, 8)]
            print("-packages" in mpmath.__file__)"""))
        self.assertEqual((done.stdout, done.stderr), ("False\n", ""))


if __name__ == "__main__":
    harness.main()
