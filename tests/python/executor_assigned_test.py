"""The program's assignments to its modules reach the calls, or else each affected call is loud."""
import argparse
import logging
import os
import pathlib
import sys
import warnings

import executor_rig
import numpy
import rig
from executor_rig import call, values
from support import harness

CONFIG = """
    LIMIT = 1
    OPTIONS: dict = {"a": [60 * 60]}
    COMPUTED = int("1")
    class Model:
        rate = 1
    def read(*_): return LIMIT, repr(OPTIONS), Model().rate
    def computed(*_): return COMPUTED
    def set_limit(value):
        global LIMIT
        LIMIT = value
    if __name__ == "__main__":
        LIMIT = 9"""


class Private(executor_rig.PrivateTest):
    def setUp(self):
        super().setUp()
        self.config = self.module("config", CONFIG)

    def assert_right(self, pool, function):
        self.assertEqual(call(pool, function), function())
        self.assertEqual(self.warned(), [])

    def test_each_call_of_a_loop_has_its_values_under_any_filter(self):
        config, pool = self.config, self.executor(2)
        changes = (config.set_limit, lambda n: setattr(config.Model, "rate", n),
                   lambda n: config.OPTIONS["a"].__setitem__(0, 3600 * n))
        for action, change in zip(("error", "ignore", "always"), changes):
            warnings.simplefilter(action, RuntimeWarning)
            pairs = []
            for number in 2, 3, *[1] * 300, 4, 1, 1.0, True, 1:
                change(number)
                pairs.append((pool.submit(config.read), config.read()))
            for future, expected in pairs:
                self.assertEqual(repr(future.result(rig.LONG_S)), repr(expected))
        pool.shutdown()
        self.assertEqual(self.warned(), [])

    def test_the_value_of_the_program_replaces_that_of_an_earlier_call(self):
        pool, self.config.LIMIT = self.executor(1), 2
        self.assert_right(pool, self.config.read)
        call(pool, self.config.set_limit, 7)
        self.assert_right(pool, self.config.read)

    def test_warns_of_a_cache_that_is_older_than_a_variable(self):
        own, pool = self.module("own", """
            import functools
            N, MEMO = 1, {}
            cached = functools.cache(lambda: N)
            def by_function(): return cached()
            def by_dict(): return MEMO.setdefault(0, N)
            def direct(): return N"""), self.executor(1)
        warnings.simplefilter("error", RuntimeWarning)
        own.N = 2
        self.assertEqual([call(pool, own.by_function), call(pool, own.by_dict)], [2, 2])
        own.N = 3
        self.assertEqual(call(pool, own.direct), 3)
        self.assertRaisesRegex(RuntimeWarning, "own.N, but own.cached", call, pool, own.by_function)
        self.assertRaisesRegex(RuntimeWarning, "own.N, but own.MEMO", call, pool, own.by_dict)

    def test_a_container_stays_the_default_of_an_argument(self):
        own = self.module("own", "SEEN = {}\ndef note(n, seen=SEEN): seen[n] = n; return SEEN[n]")
        own.note(0)
        self.assertEqual(values(self.executor(1), own.note, [1, 2]), [1, 2])

    def test_sends_each_kind_of_plain_value(self):
        pool = self.executor(1)
        for self.config.LIMIT in (None, {"a", "b"}, pathlib.Path("a"), numpy.float32(2), range(3),
                                  argparse.Namespace(rate=[1j]), list(range(2000))):
            self.assert_right(pool, self.config.read)

    def test_checks_each_of_many_variables(self):
        names = [f"V{n:03}" for n in range(100)]
        many = self.module("many", "".join(f"{name} = [0]\n" for name in names)
                           + f"def total(): return sum({'+'.join(names)})")
        pool, plan = self.executor(1), [*[0] * 300, 1, 0]
        futures = [pool.submit(many.total) for many.V099[0] in plan]
        self.assertEqual([each.result(rig.LONG_S) for each in futures], plan)

    def test_a_later_import_has_the_values_that_it_has_in_the_program(self):
        user = self.module("user", """
            import config
            from config import LIMIT, OPTIONS
            DOUBLE = 2 * LIMIT
            def read(): return LIMIT, DOUBLE, OPTIONS, OPTIONS is config.OPTIONS, config.read()""")
        self.write("late.py", "from config import LIMIT")
        pool = self.executor(1)
        self.config.LIMIT = self.config.OPTIONS["b"] = 5
        self.assert_right(pool, self.config.read)
        self.assert_right(pool, user.read)
        self.assert_right(pool, lambda: __import__("late").LIMIT)

    def test_a_call_that_imports_the_module_has_the_value(self):
        def read():
            import config
            return config.LIMIT
        self.config.LIMIT = 5
        self.assert_right(self.executor(1), read)

    def test_a_module_that_only_the_call_imports_has_the_values(self):
        self.write("late.py", """
            from config import *
            def read(): return LIMIT
            def unused(): return COMPUTED""")
        self.write("net_a.py", "from config import LIMIT")
        self.write("lab/nets/deep.py", "from ..first import LIMIT")
        self.write("lab/first.py", "from config import LIMIT")
        self.write("lab/odd.py", "from config import COMPUTED")
        self.write("broken.py", "def")
        own = self.module("lab.own", """
            import importlib
            def by_statement():
                import late
                return late.read()
                import absent, broken
            def relative():
                from .nets import deep
                return deep.LIMIT
            def by_text(): return __import__("late").read()
            def by_prefix(name="deep"): return importlib.import_module(f"lab.nets.{name}").LIMIT
            def by_package(): return importlib.import_module(".deep", package="lab.nets").LIMIT
            def by_format(name="a"): return importlib.import_module("net_%s" % name).LIMIT
            def computed():
                import lab.odd""")
        self.config.LIMIT = self.config.COMPUTED = 5
        for function in (own.by_statement, own.relative, own.by_text, own.by_prefix, own.by_package,
                         own.by_format):
            self.assertEqual(call(self.executor(1), function), 5, function)
        self.assertEqual((self.warned(), {"late", "lab.nets"} & sys.modules.keys()), ([], set()))
        call(self.executor(1), own.computed)
        self.assertTrue(self.warned("config.COMPUTED"))

    def test_a_module_with_a_computed_name_or_folder_has_the_values(self):
        def by_folder():
            sys.path.append("lib")
            import hidden
            return hidden.read()
        for path in "plugin.py", "lib/hidden.py":
            self.write(path, "from config import read")
        config = self.config
        config.LIMIT = config.Model.rate = config.OPTIONS["b"] = config.COMPUTED = 5
        self.assertEqual(call(self.executor(1), lambda name: __import__(name).read(), "plugin"),
                         config.read())
        self.assertEqual((call(self.executor(1), by_folder), self.warned()), (config.read(), []))

    def test_a_flag_does_not_travel_without_its_setup(self):
        own = self.module("own", """
            READY = LOADED = VERBOSE = DEBUG = False
            def once():
                global READY
                if not READY:
                    repr("a setup")
                    READY = True
            def load():
                global LOADED
                repr("a setup")
                LOADED = True
            def parse(words):
                global VERBOSE
                if words.count("-v"):
                    VERBOSE = True
                if VERBOSE:
                    repr("a message")
            def debug():
                global DEBUG
                DEBUG = True
            def read(): return READY, LOADED, VERBOSE, DEBUG""")
        own.once(), own.load(), own.parse("-v"), own.debug()
        self.assertEqual(call(self.executor(1), own.read), (False, False, True, True))
        self.assertTrue(self.warned("own.READY") and self.warned("own.LOADED"))

    def test_a_start_time_and_a_path_need_no_warning(self):
        own = self.module("own", """
            import datetime, pathlib, time
            from pathlib import Path
            T0, DAY = time.time(), datetime.datetime.now(datetime.timezone.utc)
            TICK = time.perf_counter()
            OUT, LOG = Path("out") / "a", pathlib.Path("log")
            SEED = time.time_ns()
            def read(): return 0 - T0, 0 - TICK, DAY == 0, OUT, LOG
            def seed(): return SEED""")
        own.OUT = own.LOG = pathlib.Path("other")
        self.assert_right(self.executor(1), own.read)
        self.assertNotEqual(call(self.executor(1), own.seed), own.SEED)

    def test_only_a_filter_that_names_a_warning_hides_it(self):
        self.config.COMPUTED = 2
        warnings.simplefilter("ignore")
        with self.assertLogs("fanmill") as logs:
            values(self.executor(1), self.config.computed, range(9))
        self.assertEqual(str(logs.output).count("has another value"), 1)
        warnings.filterwarnings("ignore", "config.COMPUTED has", append=True)
        with self.assertLogs("fanmill") as logs:
            logging.getLogger("fanmill").warning("the block needs one record")
            call(self.executor(1), self.config.computed)
        self.assertNotIn("COMPUTED", str(logs.output))

    def test_a_value_that_the_import_computes_stays_that_of_the_host(self):
        host = self.module("host", f"""
            import os
            HAS_GPU = os.getpid() == {os.getpid()}
            A = "gpu" if HAS_GPU else "cpu"
            B, C, D = "cpu", ["cpu"], "cpu"
            def find():
                global D
                D = A
            find()
            if HAS_GPU:
                B = C[0] = "gpu"
            def read(): return {{A, B, C[0], D}}""")
        self.assertEqual(call(self.executor(1), host.read), {"cpu"})

    def test_each_process_sets_itself_up_although_the_program_has(self):
        lazy = self.module("lazy", """
            import os, threading
            ready, NAMES, LOCKS, STATE = False, set(), {}, {}
            def by_flag():
                global ready
                if not ready:
                    ready, os.environ["LAZY"] = True, str(os.getpid())
                return os.environ["LAZY"] == str(os.getpid())
            def by_key():
                if not STATE:
                    STATE["pid"] = os.getpid()
                return STATE["pid"] == os.getpid()
            def by_table():
                if "a" not in NAMES:
                    NAMES.add("a")
                    LOCKS["a"] = threading.Lock()
                return "a" in LOCKS""")
        pool = self.executor(1)
        for function in lazy.by_flag, lazy.by_key, lazy.by_table:
            self.assertEqual([function(), call(pool, function)], [True, True])

    def test_the_initializer_sees_the_values_and_keeps_its_own(self):
        config = self.config
        config.Model.rate = 7
        pool = self.executor(1, initializer=lambda: config.set_limit(config.Model.rate))
        for config.LIMIT, config.Model.rate in (1, 7), (2, 8), (1, 1):
            self.assertEqual(call(pool, config.read)[::2], (7, config.Model.rate))
        self.assertEqual(len(self.warned()), 1)
        self.assertTrue(self.warned("config.LIMIT"))

    def test_a_process_fills_its_own_list_although_the_program_has(self):
        lazy = self.module("lazy", """
            import csv
            DONE, WORDS = set(), []
            def load(): WORDS.extend("ab")
            def read(name="semicolon"):
                if name not in DONE:
                    csv.register_dialect(name, delimiter=";")
                    DONE.add(name)
                return WORDS, name in csv.list_dialects()""")
        lazy.load(), lazy.read()
        self.assert_right(self.executor(1, initializer=lazy.load), lazy.read)

    def test_the_initializer_keeps_a_value_that_equals_the_literal(self):
        self.config.LIMIT = 2
        pool = self.executor(1, initializer=self.config.set_limit, initargs=[1])
        self.assertEqual(call(pool, self.config.read)[0], 1)

    def test_warns_of_an_assignment_between_the_items_of_a_map(self):
        config, pool = self.config, self.executor(1)
        config.LIMIT = 5
        self.assertEqual(values(pool, config.read, (n for n in range(9))), [config.read()] * 9)
        self.assertEqual(self.warned(), [])
        values(pool, config.read, (0 for config.LIMIT in (1, 2, 3)))
        self.assertTrue(self.warned("config.LIMIT", "submit()"))

    def test_an_invalid_escape_in_the_source_does_not_stop_a_value(self):
        old = self.module("old", "N = 1\ndef read(): return N, '\\d'")
        self._warnings.clear()
        warnings.simplefilter("error")
        old.N = 2
        self.assert_right(self.executor(1), old.read)

    def test_a_program_may_try_its_function_first(self):
        tried = self.module("tried", """
            import functools
            MEMO, CALLS = {}, 0
            class Thing:
                count = 0
                def __init__(self): Thing.count += 1
            @functools.singledispatch
            def size(value): return 0
            size.register(int, abs)
            def square(n):
                global CALLS
                CALLS += bool(Thing())
                return MEMO.setdefault(n, size(n) ** 2)""")
        tried.square(9)
        pool = self.executor(1)
        self.assertEqual(values(pool, tried.square, range(3)), [0, 1, 4])
        call(pool, abs, 1)
        self.assertEqual(call(pool, lambda: list(tried.MEMO)), [9, 0, 1, 2])
        self.assertEqual(self.warned(), [])

    def test_warns_of_a_value_that_cannot_travel(self):
        for self.config.LIMIT in bytes(20_000), [abs]:
            self._warnings.clear()
            self.assertEqual(call(self.executor(1), self.config.read)[0], 1)
            self.assertTrue(self.warned("config.LIMIT"))

    def test_an_error_filter_fails_each_affected_call(self):
        config, pool = self.config, self.executor(1, retries=1)
        config.COMPUTED = 2
        call(pool, config.computed)
        warnings.simplefilter("error", RuntimeWarning)
        for config.COMPUTED in 2, 2, 3:
            self.assertRaisesRegex(RuntimeWarning, "COMPUTED", call, pool, config.computed)
        self.assertEqual(call(pool, config.read), config.read())
        with numpy.errstate(over="call", call=print):
            for _ in range(2):
                self.assertRaisesRegex(RuntimeWarning, "seterrcall", call, pool, numpy.geterr)
        config.COMPUTED = 1
        self.assertEqual(call(pool, config.computed), 1)


class Hosts(executor_rig.HostsTest):
    def test_detached_calls_have_the_value_or_detach_warns(self):
        config = self.module("config", CONFIG)
        pool = self.executor(send=[config], cwd="/")
        config.LIMIT = 2
        pool.detach(config.read, range(4), name="night")
        self.assertEqual(list(pool.attach("night", timeout=rig.LONG_S)), [config.read()] * 4)
        self.assertEqual(self.warned(), [])
        config.LIMIT = numpy.ones(3)
        pool.detach(config.read, range(4), name="night")
        self.assertTrue(self.warned("config.LIMIT", "cannot travel"))

    def test_detach_warns_of_a_plain_value_that_each_process_sets_itself(self):
        config = self.module("config", CONFIG)
        config.LIMIT = 2
        self.executor(send=[config], cwd="/").detach(
            lambda n: config.set_limit(config.LIMIT + n), [3], name="night")
        self.assertTrue(self.warned("config.LIMIT", "cannot travel"))


if __name__ == "__main__":
    harness.main()
