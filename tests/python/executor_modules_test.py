"""The calls of an Executor after the program has edited its modules, or has assigned to them."""
import functools
import importlib
import os
import sys
import unittest.mock

import cloudpickle
import executor_rig
import fanmill
import rig
from executor_rig import call, needs, values
from fanmill._futures.values import modules
from support import harness

LOW = """
    def number(*_): return {0}
    class Thing:
        def number(self): return {0}"""
# The source does not show a computed value, so only a new import does.
CONFIG = """
    LIMIT, NAMES, UNUSED, CACHE = int(1), {"a": [int(1)]}, 1, {}
    class Model:
        rate = int(1)
        def score(self): return self.rate
    def limit(): return LIMIT
    def square(n): return CACHE.setdefault(n, n * n)"""


class Edits(executor_rig.PrivateTest):
    def test_every_way_to_a_module_runs_its_new_code(self):
        self.write("pack/__init__.py", "")
        low = self.module("pack.low", LOW.format(0))
        top = self.module("top", """
            import importlib, pack.low
            def number(): return pack.low.number()
            def lazy(): return importlib.import_module("pack.low").number()""")
        pack, pool = sys.modules["pack"], self.executor(1)
        ways = {"function": lambda: call(pool, low.number),
                "other module": lambda: call(pool, top.number),
                "import in a call": lambda: call(pool, top.lazy),
                "package": lambda: call(pool, lambda: pack.low.number()),
                "argument": lambda: call(pool, lambda f: f(), low.number),
                "method": lambda: call(pool, low.Thing().number),
                "item": lambda: values(pool, lambda each: each.number(), [low.Thing()])[0],
                "handle": lambda: call(pool, lambda each: each.number(), pool.share(low.Thing())),
                "partial": lambda: values(pool, functools.partial(low.number, 0), [0])[0]}
        self.assertEqual(call(pool, top.number), 0)
        for version, (name, way) in enumerate(ways.items(), 1):
            with self.subTest(name):
                self.module("pack.low", LOW.format(version))
                self.assertEqual(way(), version)
        self.assertEqual(self.warned(), [])

    def test_one_map_does_not_mix_two_versions(self):
        low, pool = self.module("low", LOW.format(1)), self.executor(2)
        self.assertEqual(call(pool, low.number), 1)
        self.module("low", LOW.format(2))
        self.assertEqual(set(values(pool, low.number, range(3000))), {2})

    def test_an_edit_without_a_reload_does_not_reach_a_call(self):
        low, pool = self.module("low", LOW.format(1)), self.executor(1)
        self.write("low.py", LOW.format(2))
        self.assertEqual(call(pool, low.number), 1)
        importlib.reload(low)
        self.assertEqual(call(pool, low.number), 2)

    def test_a_name_from_before_the_reload_keeps_its_old_code(self):
        self.module("low", LOW.format(1))
        top = self.module("top", "from low import number\ndef get(): return number()")
        pool = self.executor(1)
        self.assertEqual(call(pool, top.get), 1)
        self.module("low", LOW.format(2))
        self.assertEqual(call(pool, top.get), 1)

    def test_the_initializer_has_run_in_the_process_of_the_new_code(self):
        low = self.module("low", LOW.format(1))
        state = self.module("state", "ready = []\ndef prepare(): ready.append(True)")
        pool = self.executor(1, initializer=state.prepare)
        for version in 1, 2:
            self.module("low", LOW.format(version))
            self.assertEqual(call(pool, lambda: (low.number(), state.ready)), (version, [True]))
        self.assertEqual(self.warned(), [])

    @needs("joblib")
    def test_joblib_runs_the_new_code(self):
        import fanmill.joblib  # noqa: F401
        import joblib
        with joblib.parallel_backend("fanmill", executor=self.executor(1)):
            for version in 1, 2:
                low = self.module("low", LOW.format(version))
                self.assertEqual(joblib.Parallel()([joblib.delayed(low.number)()] * 3),
                                 [version] * 3)

    @needs("IPython")
    def test_autoreload_runs_the_new_code_also_in_a_new_executor(self):
        self.write("low.py", LOW.format(1))
        cells = ["%load_ext autoreload", "%autoreload 2",
                 "import fanmill, low, os; from low import number; pool = fanmill.Executor(1)",
                 "thing = low.Thing(); print(pool.submit(low.number).result())",
                 "code = open('low.py').read(); _ = open('low.py', 'w').write(code.replace('1', "
                 "'22'))",
                 "print(*[pool.submit(f).result() for f in (low.number, number, thing.number)])",
                 "print(fanmill.Executor(1).submit(low.number).result())"]
        os.environ["IPYTHONDIR"] = str(self.folder / "ipython")
        done = rig.run(*self.script(f"""
            import sys
            from IPython.core.interactiveshell import InteractiveShell
            sys.path.insert(0, "")
            shell = InteractiveShell.instance()
            for cell in {cells!r}:
                shell.run_cell(cell).raise_error()"""))
        self.assertEqual(done.stdout.split(), ["1", "22", "22", "22", "22"])
        self.assertNotIn("RuntimeWarning", done.stderr)

    @needs("IPython")
    def test_autoreload_also_brings_a_constant_and_the_argument_of_a_decorator(self):
        self.write("low.py", """
            import functools
            K = 1
            def scaled(k): return lambda f: functools.wraps(f)(lambda: k * f())
            @scaled(3)
            def number(): return K""")
        edit = "code = open('low.py').read(); _ = open('low.py', 'w').write(code.replace({}))"
        show = "print(low.number(), pool.submit(low.number).result())"
        cells = ["%load_ext autoreload", "%autoreload 2",
                 "import fanmill, low, os; pool = fanmill.Executor(1)", show,
                 edit.format("'1', '20'") + "; os.utime('low.py', (2e9, 2e9))", show,
                 edit.format("'3', '400'") + "; os.utime('low.py', (3e9, 3e9))", show]
        os.environ["IPYTHONDIR"] = str(self.folder / "ipython")
        done = rig.run(*self.script(f"""
            import sys
            from IPython.core.interactiveshell import InteractiveShell
            sys.path.insert(0, "")
            for cell in {cells!r}:
                InteractiveShell.instance().run_cell(cell).raise_error()"""))
        self.assertEqual(done.stdout.split(), ["3", "3", "60", "60", "8000", "8000"])

    def test_a_module_with_a_class_of_its_own_travels_by_its_name(self):
        odd = self.module("odd", """
            import sys
            number = 7
            class Odd(type(sys)): pass
            sys.modules[__name__].__class__ = Odd""")
        pool = self.executor(1)
        self.assertEqual(call(pool, lambda: odd.number), 7)
        odd.number = 8
        self.assertEqual(call(pool, lambda: odd.number), 8)

    def test_calls_follow_the_path_of_the_program(self):
        pool = self.executor(1)
        call(pool, abs, 1)
        self.write("later/late.py", LOW.format(7))
        sys.path.append(str(self.home / "later"))
        self.assertEqual(call(pool, importlib.import_module("late").number), 7)


class Assignments(executor_rig.PrivateTest):
    def setUp(self):
        super().setUp()
        self.config = self.module("config", CONFIG)

    def assert_right(self, pool, function):
        self.assertEqual(call(pool, function), function())

    def assert_follows(self, pool, function, change):
        self.assert_right(pool, function)
        before = repr(function())
        change()
        self.assertNotEqual(repr(function()), before)
        self.assert_right(pool, function)

    def test_follows_each_kind_of_change(self):
        config, pool = self.config, self.executor(1)
        changes = {"LIMIT": (config.limit, lambda: setattr(config, "LIMIT", 2)),
                   "NAMES": (lambda: config.NAMES["a"], lambda: config.NAMES["a"].append(2)),
                   "rate": (config.Model().score, lambda: setattr(config.Model, "rate", 2))}
        for name, (function, change) in changes.items():
            with self.subTest(name):
                self.assert_follows(pool, function, change)

    def test_follows_the_state_of_functions_and_of_settings(self):
        hidden = self.module("hidden", """
            import configparser, functools
            def attribute(): return attribute.k
            attribute.k = K = int(1)
            def indirect(): return globals().get("K")
            def closure(cell): return lambda new=None: cell.append(new) if new else len(cell)
            counted = closure([])
            def default(options={}): return len(options)
            @functools.singledispatch
            def dispatch(x=0): return 1
            def dispatched(): return dispatch(0)
            SETTINGS = configparser.ConfigParser()
            def sections(): return SETTINGS.sections()""")
        changes = {"attribute": (hidden.attribute, lambda: setattr(hidden.attribute, "k", 2)),
                   "K": (hidden.indirect, lambda: setattr(hidden, "K", 2)),
                   "counted": (lambda: hidden.counted(), lambda: hidden.counted(1)),
                   "default": (hidden.default, lambda: hidden.default.__defaults__[0].update(a=1)),
                   "dispatch": (hidden.dispatched, lambda: hidden.dispatch.register(int, abs)),
                   "SETTINGS": (hidden.sections, lambda: hidden.SETTINGS.add_section("new"))}
        pool = self.executor(1)
        for name, (function, change) in changes.items():
            with self.subTest(name):
                self.assert_follows(pool, function, change)

    def test_follows_every_way_to_a_variable(self):
        user = self.module("user", """
            import config
            class Thing:
                def method(self): return config.BOUND
                @classmethod
                def of_class(cls): return config.OF_CLASS
            def imports():
                import other
                return other.IMPORTED
            def imports_name():
                from other import FROM
                return FROM""")
        other, pool = self.module("other", "IMPORTED = FROM = int(1)"), self.executor(1)
        config = self.module("config", "BOUND = OF_CLASS = int(1)")
        for module, name, function in ((config, "BOUND", user.Thing().method),
                                       (config, "OF_CLASS", user.Thing.of_class),
                                       (other, "IMPORTED", user.imports),
                                       (other, "FROM", user.imports_name)):
            with self.subTest(name):
                setattr(module, name, 2)
                self.assert_right(pool, function)

    def test_follows_a_change_inside_a_large_value(self):
        tables = self.module("tables", """
            import numpy
            ARRAY, ROWS = numpy.zeros(10_000_000), {n: 0 for n in range(100_000)}
            LIST, SAME = [0] * 1_200_000, numpy.zeros(10_000_000)
            def of_array(): return ARRAY[9_777_777], SAME[0]
            def of_rows(): return ROWS[77_777]
            def of_list(): return LIST[1_177_777]""")
        pool = self.executor(1)
        tables.ARRAY[9_777_777] = tables.ROWS[77_777] = tables.LIST[1_177_777] = 1
        for name, function in (("ARRAY", tables.of_array), ("ROWS", tables.of_rows),
                               ("LIST", tables.of_list)):
            with self.subTest(name):
                self.assert_right(pool, function)

    def test_each_call_of_a_tight_loop_has_its_content_of_a_large_value(self):
        tables = self.module("tables", """
            LIST = [0] * 100_000
            def first(*_): return LIST[0]
            def set_first(n): LIST[0] = n""")
        pool, alias, plan = self.executor(1), tables.LIST, [*[0] * 50, 1, 0, 2]
        self.assertEqual([call(pool, tables.first) for alias[0] in plan], plan)
        futures = []
        for n in plan:
            tables.set_first(n)
            futures.append(pool.submit(tables.first))
        self.assertEqual([each.result(rig.LONG_S) for each in futures], plan)
        self.assertEqual([values(pool, tables.first, [0])[0] for tables.LIST[0] in plan], plan)

    def test_a_program_without_a_source_file_has_its_content_of_a_large_value(self):
        tables = self.module("tables", "LIST = [0] * 100_000\ndef first(): return LIST[0]")
        names = {"tables": tables, "pool": self.executor(1), "plan": [*[0] * 50, 1, 0]}
        with unittest.mock.patch.object(modules.Budget, "allows", return_value=False):
            exec("futures = [pool.submit(tables.first) for tables.LIST[0] in plan]", names)
        self.assertEqual([each.result(rig.LONG_S) for each in names["futures"]], names["plan"])

    def test_a_loop_may_fill_the_large_cache_of_its_calls(self):
        own = self.module("own", """
            MEMO = dict.fromkeys(range(-50_000, 0))
            class Square:
                def of(self, n): return MEMO.setdefault(n, n * n)""")
        pool = self.executor(1)
        pairs = [(pool.submit(own.Square().of, n), own.Square().of(n)) for n in range(99)]
        pool.shutdown()
        self.assertEqual([each.result() for each, _ in pairs], [each for _, each in pairs])

    def test_a_change_between_two_loops_or_after_the_last_one_raises_nothing(self):
        tables = self.module("tables", "LIST = [0] * 300_000\ndef first(): return LIST[0]")
        pool = self.executor(1)
        before = [pool.submit(tables.first) for _ in range(99)]
        tables.LIST[0] = 1
        after = [pool.submit(tables.first) for _ in range(99)]
        tables.LIST[0] = 2
        pool.shutdown()
        self.assertEqual([each.result() for each in before + after], [0] * 99 + [1] * 99)

    def test_the_shutdown_raises_after_a_hidden_write_that_calls_may_have_missed(self):
        tables = self.module("tables", "NESTED = [[0] * 300_000]\ndef first(): return NESTED[0][0]")
        pool, write = self.executor(1), tables.NESTED[0].__setitem__
        with unittest.mock.patch.object(modules.Budget, "allows", return_value=False):
            [(write(0, n), pool.submit(tables.first)) for n in range(3)]
        self.assertRaisesRegex(fanmill.Error, "tables.NESTED in place", pool.shutdown)

    def test_accepts_a_large_value_in_any_quick_loop(self):
        tables = self.module("tables", """
            LIST, SMALL = [0] * 1_200_000, list(range(1000))
            def first(*_): return LIST[0] + SMALL[0]""")
        pool, state = self.executor(1), {}
        futures = [pool.submit(tables.first) for _ in range(3000)]
        self.assertEqual({each.result(rig.LONG_S) for each in futures}, {0})
        self.assertEqual(set(values(pool, tables.first, range(1000), buffersize=1)), {0})
        self.assertEqual(self.warned(), [])
        for state["n"] in range(3000):
            pool.submit(tables.first)
        pool.shutdown()
        self.assertEqual(self.warned(), [])

    def test_sees_a_change_inside_a_value_with_many_objects(self):
        tables = self.module("tables", """
            import numpy
            class Row:
                def __init__(self): self.cells = [range(1)]
            HUGE, ROWS = numpy.broadcast_to(1, 1 << 32), [Row() for _ in range(20_000)]
            def read(): return HUGE.size, ROWS[-1].cells""")
        self.assert_follows(self.executor(1), tables.read, lambda: tables.ROWS[-1].cells.append(1))

    def test_follows_a_change_inside_an_object_of_a_library(self):
        made = {"deque": ("collections.deque([1])", "value.append(2)", "list(value)"),
                "array": ("array.array('i', [1])", "value[0] = 2", "value[0]"),
                "wrapper": ("textwrap.TextWrapper()", "value.width = 3", "value.width"),
                "chain": ("collections.ChainMap({'a': [1]})", "value['a'][0] = 2", "value['a']"),
                "text": ("io.StringIO('a')", "value.write('b')", "value.getvalue()"),
                "with_lock": ("queue.Queue()", "value.maxsize = 3", "value.maxsize"),
                "method": ("collections.UserDict().get", "value.__self__['a'] = 1", "value('a')"),
                "order": ("{'a': 1, 'b': int(2)}", "value['a'] = value.pop('a')", "list(value)"),
                "deep": ("functools.reduce(lambda a, _: [a], range(99), [])",
                         "functools.reduce(lambda a, _: a[0], range(99), value).append(1)",
                         "value"),
                "square": ("[numpy.arange(4).reshape(2, 2)]", "value[0] = value[0].T",
                           "str(value)"),
                "function": ("[textwrap.wrap]", "value[0] = textwrap.fill", "value[0]('a')"),
                "factory": ("collections.defaultdict(int)", "value.default_factory = list",
                            "repr(value)"),
                "objects": ("numpy.array(['a', None])", "value[1] = 'b'", "value[1]")}
        if importlib.util.find_spec("pandas"):
            made["frame"] = ("__import__('pandas').DataFrame({'a': range(99), 'b': 'x'})",
                             "value.loc[77, 'b'] = 'y'", "value.loc[77, 'b']")
        else:
            harness.report_skip(f"{sys.executable} lacks pandas")
        held = self.module("held", "\n".join([
            "import array, collections, functools, io, queue, textwrap, numpy",
            *(f"{name}_ = {text}\ndef of_{name}(): return {read.replace('value', name + '_', 1)}"
              for name, (text, _, read) in made.items())]))
        pool = self.executor(1)
        for name, (_, change, _) in made.items():
            with self.subTest(name):
                self.assert_follows(pool, getattr(held, f"of_{name}"), functools.partial(
                    exec, change, {**vars(held), "value": getattr(held, f"{name}_")}))

    def test_follows_a_nested_setting_that_a_tight_loop_changes_and_restores(self):
        held = self.module("held", """
            from types import SimpleNamespace
            SETTINGS = SimpleNamespace(fit=SimpleNamespace(rate=0))
            def rate(): return SETTINGS.fit.rate""")
        pool, plan = self.executor(1), [*[0] * 3000, 1, 0]
        futures = [pool.submit(held.rate) for held.SETTINGS.fit.rate in plan]
        self.assertEqual([each.result(rig.LONG_S) for each in futures], plan)

    def test_follows_a_deleted_attribute_and_of_a_variable_with_a_computed_name(self):
        held = self.module("held", """
            A = B = int(1)
            class Base: k = 1
            class Child(Base): k = 2""")
        del held.Child.k
        held.A = 2
        self.assertEqual(call(self.executor(1), lambda name: (held.Child.k, getattr(held, name)),
                              "a".upper()), (1, 2))
        held.B = 2
        self.assert_right(self.executor(1), lambda: "{0.B}".format(held))

    def test_finds_a_variable_behind_a_function_in_a_large_table_or_an_object(self):
        rules = self.module("rules", """
            import collections
            A = B = int(1)
            TABLE = {**{n: abs for n in range(5000)}, "last": lambda: A}
            HELD = collections.UserDict(rule=lambda: B)
            def apply(): return TABLE["last"]() + HELD["rule"]()""")
        rules.A = rules.B = 2
        self.assert_right(self.executor(1), rules.apply)

    def test_accepts_objects_that_the_program_has_only_used(self):
        used = self.module("used", """
            import concurrent.futures, ipaddress, logging, random, re, sqlite3, threading
            from os import environ
            from sys import stdout
            LOG, LOCK, WORDS = logging.getLogger("used"), threading.Lock(), re.compile("a+")
            DB, NET = sqlite3.connect(":memory:"), ipaddress.ip_network("10.0.0.0/8")
            THREADS, RANDOM = concurrent.futures.ThreadPoolExecutor(1), random.Random()
            PATHS = [f"{__file__}.{n}" for n in range(5000)]
            SETS = {str(n): {"a", "b", "c"} for n in range(99)}
            def use():
                with LOCK:
                    LOG.debug("%s", (WORDS.match("a"), DB.execute("select 1"), PATHS, SETS))
                THREADS.submit(abs, -1).result()
                return str(NET.hostmask), all((RANDOM, environ, stdout))
            """)
        self.addCleanup(used.THREADS.shutdown)
        self.addCleanup(used.DB.close)
        pool = self.executor(1)
        for _ in range(2):
            self.assertEqual(used.use(), call(pool, used.use))
        self.assertEqual(self.warned(), [])

    def test_follows_an_assignment_before_the_executor(self):
        self.config.LIMIT = 2
        top = self.module("top", "import config\ndef limit(_): return config.limit()")
        self.assertEqual(values(self.executor(1), top.limit, range(3)), [2] * 3)

    def test_follows_a_replaced_function_and_a_replaced_method(self):
        config, pool = self.config, self.executor(1)
        self.assert_follows(pool, lambda: config.limit(),
                            lambda: setattr(config, "limit", lambda: 2))
        plain = config.Model.score
        self.assert_follows(pool, lambda: config.Model().score(), lambda: setattr(
            config.Model, "score", functools.wraps(plain)(lambda self: plain(self) + 1)))

    def test_an_edit_before_the_executor_does_not_reach_a_call_without_a_reload(self):
        low = self.module("low", LOW.format(1))
        self.write("low.py", LOW.format(2))
        self.assert_right(self.executor(1), lambda: (low.number(), low.Thing().number()))

    def test_accepts_state_that_calls_keep_in_a_module(self):
        config, pool = self.config, self.executor(1)
        for n in range(5):
            self.assertEqual(call(pool, config.square, n), n * n)
        self.assertEqual(call(pool, lambda: len(config.CACHE)), 5)
        self.assertEqual(self.warned(), [])

    def test_a_call_ignores_a_variable_that_it_does_not_use(self):
        self.config.UNUSED = (n for n in "a")
        self.assert_right(self.executor(1), self.config.limit)

    def test_a_module_may_travel_by_value(self):
        config, pool = self.config, self.executor(1)
        call(pool, config.limit)
        cloudpickle.register_pickle_by_value(config)
        self.addCleanup(cloudpickle.unregister_pickle_by_value, config)
        for config.LIMIT in 2, 3:
            self.assertEqual(call(pool, config.limit), config.LIMIT)
        self.assertEqual(self.warned(), [])


if __name__ == "__main__":
    harness.main()
