"""The program's assignments to its modules reach the calls, or else each affected call raises."""
import argparse
import pathlib
import sqlite3
import sys
import unittest.mock
import warnings

import executor_rig
import fanmill
import numpy
import rig
from executor_rig import call, values
from fanmill._futures import baseline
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

    def test_a_cache_does_not_outlive_a_change_of_a_variable(self):
        own, pool = self.module("own", """
            import functools
            N, MEMO = 1, {}
            cached = functools.cache(lambda: N)
            def by_function(): return cached()
            def by_dict(): return MEMO.setdefault(0, N)
            def direct(): return N"""), self.executor(1)
        for function in own.by_function, own.by_dict, own.direct:
            self.assertEqual([call(pool, function) for own.N in (1, 2, 3, 1)], [1, 2, 3, 1])

    def test_a_container_stays_the_default_of_an_argument(self):
        own = self.module("own", "SEEN = {}\ndef note(n, seen=SEEN): seen[n] = n; return SEEN[n]")
        own.note(0)
        self.assertEqual(values(self.executor(1), own.note, [1, 2]), [1, 2])

    def test_sends_each_kind_of_value(self):
        pool = self.executor(1)
        for self.config.LIMIT in (None, {"a", "b"}, pathlib.Path("a"), numpy.float32(2), range(3),
                                  argparse.Namespace(rate=[1j]), list(range(2000)),
                                  bytes(300_000), [abs]):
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
                import lab.odd
                return lab.odd.COMPUTED""")
        self.config.LIMIT = self.config.COMPUTED = 5
        for function in (own.by_statement, own.relative, own.by_text, own.by_prefix, own.by_package,
                         own.by_format, own.computed):
            self.assertEqual(call(self.executor(1), function), 5, function)
        self.assertEqual((self.warned(), {"late", "lab.nets"} & sys.modules.keys()), ([], set()))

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
        pool = self.executor(1)
        self.assertEqual(call(pool, lambda name: __import__(name).computed(), "config"), 5)
        config.COMPUTED = (n for n in "a")
        self.assertRaisesRegex(fanmill.Error, "config.COMPUTED", call, self.executor(1),
                               lambda name: __import__(name).computed(), "config")
        self.assertEqual(call(self.executor(1), lambda name: __import__(name).pi > 3, "math"), True)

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
            def read(): return READY, LOADED, VERBOSE, DEBUG
            def prepare(): once(), load()""")
        own.once(), own.load(), own.parse("-v"), own.debug()
        self.assertRaisesRegex(fanmill.Error, r"own.(READY|LOADED) .* in the initializer", call,
                               self.executor(1), own.read)
        self.assert_right(self.executor(1, initializer=own.prepare), own.read)

    def test_the_calls_have_the_times_of_the_program_and_their_own_folders(self):
        own = self.module("own", """
            import datetime, os, pathlib, tempfile, time
            from pathlib import Path
            T0, DAY = time.time(), datetime.datetime.now(datetime.timezone.utc)
            TICK = time.perf_counter()
            OUT, LOG = Path("out") / "a", pathlib.Path("log")
            SEED = time.time_ns()
            def read(): return 0 - T0, 0 - TICK, DAY == 0, OUT, LOG
            TMP = tempfile.mkdtemp()
            FILE, PID = f"{TMP}/a", os.getpid()
            STAMP = time.strftime("%H%M%S")
            def seed(): return SEED, STAMP
            def of_process(): return os.path.dirname(FILE) == TMP, PID == os.getpid(), TMP""")
        own.OUT = own.LOG = pathlib.Path("other")
        self.assert_right(self.executor(1), own.read)
        self.assert_right(self.executor(1), own.seed)
        *checks, folder = call(self.executor(1), own.of_process)
        self.assertEqual((checks, folder == own.TMP), ([True, True], False))

    def test_only_a_filter_that_names_a_variable_keeps_the_value_of_the_import(self):
        self.config.COMPUTED, pool = 2, self.executor(1)
        for text in "", ".*":
            warnings.filterwarnings("ignore", text, RuntimeWarning)
            self.assertEqual(call(pool, self.config.computed), 2)
        warnings.filterwarnings("ignore", "config.COMPUTED has")
        self.assertEqual(call(pool, self.config.computed), 1)

    def test_an_unchanged_variable_stays_that_of_the_process(self):
        host = self.module("host", """
            import os
            KIND = os.environ.get("DEVICE", "cpu")
            OPTIONS = {"device": KIND}
            def read(): return KIND, OPTIONS["device"]""")
        pool = self.executor(1, env={"DEVICE": "gpu"})
        self.assertEqual(call(pool, host.read), ("gpu", "gpu"))
        host.OPTIONS["device"] = "other"
        self.assertEqual(call(pool, host.read), ("gpu", "other"))

    def test_an_assignment_travels_although_it_equals_the_import_on_this_machine(self):
        host = self.module("host", "import os\nDEVICE = os.environ.get('DEVICE', 'cpu')")
        self.module("choice", "import host\ndef choose(): host.DEVICE = 'cpu'").choose()
        self.assertEqual(call(self.executor(1, env={"DEVICE": "gpu"}), lambda: host.DEVICE), "cpu")

    def test_a_new_process_has_the_value_of_a_file_that_has_changed_since_the_import(self):
        self.write("rate", "1")
        own = self.module("own", "import pathlib\nRATE = pathlib.Path('rate').read_text()")
        pool = self.executor(1, max_tasks_per_child=1)
        for text in "12":
            self.write("rate", text)
            self.assertEqual(call(pool, lambda: own.RATE), "1")

    def test_literals_and_definitions_need_no_further_import(self):
        self.config.LIMIT = 2
        with unittest.mock.patch.object(baseline.Baseline, "_import", side_effect=AssertionError):
            self.assert_right(self.executor(1), self.config.read)

    def test_a_large_value_loads_once_in_a_process_and_again_after_a_change(self):
        own, pool = self.module("own", """
            TABLE, LIMIT = None, 1
            class Table(list):
                def __setstate__(self, state): print(file=open("loads", "a"), flush=True)
            def read(): return TABLE[0] + LIMIT"""), self.executor(1)
        own.TABLE = own.Table(range(100_000))
        own.TABLE.name = "a"
        for own.TABLE[0] in 1, 2:
            for own.LIMIT in range(5):
                self.assertEqual(call(pool, own.read), own.read())
                call(pool, abs, 1)
        self.assertEqual((self.home / "loads").read_text(), "\n\n")

    def test_a_value_keeps_its_links_to_other_variables_and_to_the_script(self):
        own, pool = self.module("own", """
            import threading
            UNSET, K = object(), 1
            OPTIONS = {"mode": UNSET, "lock": threading.Lock(), "rule": lambda: K}
            def read():
                with OPTIONS["lock"]:
                    return OPTIONS["mode"] is UNSET, OPTIONS["rule"](), OPTIONS["hook"]()"""
                                ), self.executor(1)
        own.OPTIONS["hook"] = lambda: FACTOR
        global FACTOR
        for FACTOR in range(40):
            own.K = FACTOR // 20
            self.assert_right(pool, own.read)

    def test_a_list_from_a_set_has_the_order_of_the_program(self):
        own = self.module("own", f"NAMES = list({set('abcdefghijk')})\ndef read(): return NAMES")
        self.assert_right(self.executor(1), own.read)

    def test_a_registry_has_the_entries_of_a_module_that_no_call_imports(self):
        own = self.module("own", "NAMES = list('a')\ndef read(): return NAMES")
        self.module("plugin", "import own\nown.NAMES.append('b')")
        self.assert_right(self.executor(1), own.read)

    def test_each_process_opens_its_own_connection_although_the_program_has(self):
        own = self.module("own", """
            import sqlite3
            CONNECTION, is_open = None, False
            def connection():
                global CONNECTION, is_open
                if not is_open:
                    CONNECTION, is_open = sqlite3.connect(":memory:"), True
                return CONNECTION
            class Store:
                def __init__(self): self.number, self._connection = 1, None
                def read(self):
                    if self._connection is None:
                        self._connection = sqlite3.connect(":memory:")
                    return self._connection.execute("select ?", [self.number]).fetchall()
            STORE = Store()
            def read(): return connection().execute("select 1").fetchall(), STORE.read()""")
        own.STORE.number = 2
        own.read()
        self.addCleanup(own.CONNECTION.close)
        self.addCleanup(own.STORE._connection.close)
        self.assert_right(self.executor(1), own.read)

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
        for config.LIMIT, config.Model.rate in (1, 7), (7, 8), (1, 1):
            self.assertEqual(call(pool, config.read)[::2], (7, config.Model.rate))
        config.LIMIT = 2
        self.assertRaisesRegex(fanmill.Error, "config.LIMIT .* initializer", call, pool,
                               config.read)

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

    def test_refuses_an_assignment_between_the_items_of_a_map(self):
        config, pool = self.config, self.executor(1)
        config.LIMIT = 5
        self.assertEqual(values(pool, config.read, (n for n in range(9))), [config.read()] * 9)
        self.assertEqual(self.warned(), [])
        self.assertRaisesRegex(fanmill.Error, r"config.LIMIT .* submit\(\)", values, pool,
                               config.read, (0 for config.LIMIT in range(999)))
        self.assertEqual(len([config.set_limit(n) for n, _ in enumerate(
            pool.map(config.read, (n for n in range(99)), buffersize=4))]), 99)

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

    def test_each_call_raises_for_as_long_as_a_value_cannot_travel(self):
        config, pool = self.config, self.executor(1, retries=1)
        config.COMPUTED = sqlite3.connect(":memory:")
        self.addCleanup(config.COMPUTED.close)
        for way in call, call, lambda *work: values(*work, [0]):
            self.assertRaisesRegex(fanmill.Error, "config.COMPUTED has changed .*sqlite3", way,
                                   pool, config.computed)
        self.assert_right(pool, config.read)
        config.COMPUTED = 1
        self.assert_right(pool, config.computed)

    def test_a_call_raises_if_its_process_cannot_load_a_value(self):
        class Odd:
            def __reduce__(self):
                return int, ("text",)
        self.config.COMPUTED = Odd()
        self.assertRaisesRegex(fanmill.Error, "cannot load .* config.COMPUTED .*ValueError", call,
                               self.executor(1), self.config.computed)


class Hosts(executor_rig.HostsTest):
    def test_the_initializer_and_all_kinds_of_calls_have_small_and_large_values(self):
        config = self.module("config", CONFIG)
        config.COMPUTED = numpy.arange(100_000)
        pool = self.executor(send=[config], cwd="/", initializer=config.computed)
        for config.LIMIT in 2, list(range(100_000)):
            self.assertEqual(call(pool, config.read), config.read())
            self.assertEqual(values(pool, lambda n: config.computed()[n], range(9)), [*range(9)])
            pool.detach(config.read, range(4), name="night")
            self.assertEqual(list(pool.attach("night", timeout=rig.LONG_S)), [config.read()] * 4)

    def test_an_unchanged_variable_is_that_of_the_host_and_does_not_leave_the_program(self):
        host = self.module("host", "import socket\nNAME = socket.gethostname()\nN = 1")
        host.N, pool = 2, self.executor(send=[host], cwd="/", on="h1")
        self.assertEqual(call(pool, lambda: (host.NAME, host.N)), ("h1", 2))


if __name__ == "__main__":
    harness.main()
