"""The calls of an Executor after the program has changed a setting of a library."""
import concurrent.futures
import contextlib
import decimal
import locale
import os
import pickle
import subprocess
import sys
import time
import warnings

import executor_rig
import fanmill
from executor_rig import call, needs, values
from support import harness


def seventh(*_):
    return str(decimal.Decimal(1) / 7)


@contextlib.contextmanager
def setting(write, value, default):
    write(value)
    try:
        yield
    finally:
        write(default)


def digits(count):
    return decimal.localcontext(decimal.Context(prec=count))


@contextlib.contextmanager
def filtered(*arguments, **keywords):
    with warnings.catch_warnings():
        warnings.filterwarnings(*arguments, **keywords)
        yield


def is_raised(category=UserWarning):
    try:
        warnings.warn("no fit", category)
    except Warning:
        return True
    return False


class Private(executor_rig.PrivateTest):
    def assert_follows(self, change, function):
        pool, before = self.executor(1), function()
        with change:
            inside, future = function(), pool.submit(function)
        self.assertNotEqual(inside, before)
        self.assertEqual([call(pool, function), future.result()], [before, inside])
        self.assertEqual(self.warned(), [])

    def test_follows_the_context_of_decimal(self):
        self.assert_follows(digits(50), seventh)
        self.assert_follows(decimal.localcontext(decimal.Context(traps=[])),
                            lambda: decimal.getcontext().traps[decimal.DivisionByZero])

    def test_follows_the_limit_of_recursion(self):
        with setting(sys.setrecursionlimit, 5000, 1000):
            self.assertEqual(call(self.executor(1), sys.getrecursionlimit), 5000)

    def test_follows_the_locale(self):
        self.assert_follows(
            setting(lambda name: locale.setlocale(locale.LC_TIME, name), "C.UTF-8", "C"),
            lambda: locale.setlocale(locale.LC_TIME))

    def test_follows_the_time_zone(self):
        def write(zone):
            os.environ["TZ"] = zone
            time.tzset()
        write("UTC")
        self.assert_follows(setting(write, "XXX-5", "UTC"), lambda: time.localtime(0).tm_hour)

    def test_follows_the_filters_of_warnings(self):
        class Own(UserWarning):
            pass

        def count():
            with warnings.catch_warnings(record=True) as caught:
                warnings.warn("no fit")
            return len(caught)
        self.assert_follows(filtered("error"), is_raised)
        self.assert_follows(filtered("error", "no f", Own), lambda: (is_raised(Own), is_raised()))
        self.assert_follows(filtered("ignore"), count)

    def test_an_import_neither_meets_nor_overrides_a_later_filter(self):
        old = self.module("old", """
            import warnings
            warnings.warn("this module is old", FutureWarning)
            warnings.simplefilter("ignore", UserWarning)
            def run(function): return function()""")
        self.assert_follows(filtered("error"), lambda: old.run(is_raised))
        warnings.resetwarnings()
        self.assert_follows(filtered("error"), lambda: old.run(is_raised))

    def test_the_filters_return_after_a_call_has_changed_or_replaced_them(self):
        def spoil(number):
            found = is_raised()
            if number % 2:
                warnings.filters = list(warnings.filters)
            warnings.simplefilter("ignore")
            return found
        pool = self.executor(1)
        with filtered("error"):
            self.assertEqual(set(values(pool, spoil, range(500))), {True})
        self.assertFalse(call(pool, is_raised))

    def test_a_call_can_pickle_its_filters(self):
        def with_copy():
            warnings.filters = pickle.loads(pickle.dumps(warnings.filters))
            return is_raised()
        self.assert_follows(filtered("error"), with_copy)

    def test_only_a_later_filter_of_the_program_overrides_that_of_the_initializer(self):
        warnings.simplefilter("ignore", UserWarning)
        pool = self.executor(1, initializer=warnings.simplefilter, initargs=("error", UserWarning))
        for message, expected in ("other", True), ("no fit", False), ("other", True):
            with filtered("ignore", message):
                self.assertEqual(call(pool, is_raised), expected)

    @needs("matplotlib")
    def test_follows_matplotlib(self):
        import matplotlib.style
        self.assert_follows(matplotlib.style.context("ggplot"), lambda: [
            matplotlib.rcParams[name] for name in ("axes.grid", "axes.prop_cycle")])

    @needs("matplotlib")
    def test_follows_the_default_style_in_spite_of_a_matplotlibrc(self):
        self.write("matplotlibrc", "font.size: 20")
        program = self.write("plot.py", """
            import fanmill, matplotlib.style
            matplotlib.style.use("default")
            print(fanmill.Executor(1).submit(lambda: matplotlib.rcParams["font.size"]).result())""")
        self.assertEqual(subprocess.check_output([sys.executable, program]), b"10.0\n")

    @needs("matplotlib")
    def test_refuses_a_colormap_that_the_worker_lacks(self):
        import matplotlib
        with matplotlib.rc_context({"image.cmap": "own"}):
            self.assertRaisesRegex(fanmill.Error, "colormap own.* initializer", call,
                                   self.executor(1), lambda: matplotlib.rcParams["image.cmap"])

    @needs("xarray")
    def test_follows_xarray(self):
        import xarray
        one, two = (xarray.DataArray([1], {"x": [x]}, "x") for x in (1, 2))
        self.assert_follows(
            setting(lambda way: xarray.set_options(arithmetic_join=way), "outer", "inner"),
            lambda: len(one + two))

    def test_follows_numpy(self):
        import numpy
        self.assert_follows(numpy.printoptions(precision=2), lambda: str(numpy.ones(1) / 7))
        self.assert_follows(numpy.errstate(divide="raise"), numpy.geterr)

    @needs("pandas")
    def test_follows_pandas(self):
        import pandas
        self.assert_follows(pandas.option_context("display.precision", 2),
                            lambda: str(pandas.Series([1 / 7])))
        self.assert_follows(pandas.option_context("mode.chained_assignment", "raise"),
                            lambda: pandas.get_option("mode.chained_assignment"))

    @needs("sklearn")
    def test_follows_scikit_learn(self):
        import sklearn
        self.assert_follows(sklearn.config_context(assume_finite=True), sklearn.get_config)

    @needs("mpmath")
    def test_follows_mpmath(self):
        import mpmath
        self.assert_follows(mpmath.workdps(40), lambda: str(mpmath.sqrt(2)))
        context = mpmath.mp
        self.assert_follows(mpmath.workdps(40), lambda: str(context.sqrt(2)))

    @needs("torch")
    def test_follows_pytorch(self):
        import torch
        self.assert_follows(setting(torch.set_default_dtype, torch.float64, torch.float32),
                            lambda: torch.tensor(0.1).item())
        self.assert_follows(torch.no_grad(), lambda: torch.is_grad_enabled())

    @needs("torch")
    def test_each_call_of_a_map_starts_with_the_gradient_of_the_program(self):
        import torch
        pool, net = self.executor(1), torch.nn.Linear(2, 1)

        def gradient(_):
            net(torch.ones(2)).sum().backward()
            return net.bias.grad.item()
        for _ in range(2):
            self.assertEqual(values(pool, gradient, range(20)), [gradient(0)] * 20)
        net.bias.data = torch.zeros(3)
        self.assertEqual(call(pool, len, net.bias), 3)

    @needs("jax")
    def test_follows_jax(self):
        import jax.numpy
        self.assert_follows(
            setting(lambda value: jax.config.update("jax_enable_x64", value), True, False),
            lambda: float(jax.numpy.array(0.1)))

    def test_a_sweep_gives_each_call_its_setting_also_in_threads(self):
        def sweep(counts):
            futures = []
            for decimal.getcontext().prec in counts:
                futures.append(pool.submit(seventh))
            return [len(each.result()) - 2 for each in futures]
        pool, plans = self.executor(2), [[*[28] * 200, n, 28, *range(1, 99)] for n in (5, 6)]
        with concurrent.futures.ThreadPoolExecutor(2) as threads:
            self.assertEqual(list(threads.map(sweep, plans)), plans)

    @needs("joblib")
    def test_all_calls_of_a_map_and_of_joblib_have_the_setting(self):
        import fanmill.joblib  # noqa: F401
        import joblib
        import numpy
        pool, read = self.executor(2), lambda _: numpy.geterr()["over"]
        with numpy.errstate(over="raise"), joblib.parallel_backend("fanmill", executor=pool):
            self.assertEqual(set(values(pool, read, range(99), buffersize=2)), {"raise"})
            self.assertEqual(set(joblib.Parallel()(map(joblib.delayed(read), range(99)))),
                             {"raise"})

    def test_a_map_keeps_the_setting_of_its_start(self):
        with digits(2):
            results = self.executor(1).map(seventh, range(4), buffersize=1)
        self.assertEqual(list(results), ["0.14"] * 4)

    @needs("joblib")
    def test_another_call_does_not_change_the_setting_of_joblib(self):
        import fanmill.joblib  # noqa: F401
        import joblib
        pool = self.executor(2)

        def calls():
            for _ in range(50):
                with digits(5):
                    pool.submit(seventh)
                yield joblib.delayed(seventh)()
        with digits(2), joblib.parallel_backend("fanmill", executor=pool):
            self.assertEqual(set(joblib.Parallel()(calls())), {"0.14"})

    def test_the_setting_of_the_program_returns_after_that_of_a_call(self):
        pool = self.executor(1)
        with digits(2):
            call(pool, lambda: setattr(decimal.getcontext(), "prec", 9))
            self.assertEqual(call(pool, seventh), "0.14")

    def test_a_call_may_leave_a_setting_changed(self):
        pool = self.executor(1)
        for count in 9, 10:
            call(pool, lambda n: setattr(decimal.getcontext(), "prec", n), count)
            self.assertEqual(len(call(pool, seventh)), count + 2)
        self.assertEqual(self.warned(), [])

    def test_refuses_an_iterator_of_a_map_that_changes_a_setting(self):
        def items():
            for count in range(1, 99):
                with digits(count):
                    yield count
        with contextlib.closing(items()) as iterator:
            self.assertRaisesRegex(fanmill.Error, "the iterator of a map .* prec of decimal",
                                   values, self.executor(1), seventh, iterator)

    def test_refuses_the_error_handler_of_numpy(self):
        import numpy
        with numpy.errstate(over="call", call=print):
            self.assertRaisesRegex(fanmill.Error, "seterrcall.* initializer", call,
                                   self.executor(1), numpy.geterr)

    def test_a_setting_waits_for_the_import_of_its_library(self):
        import numpy
        with numpy.errstate(over="raise"):
            pool = self.executor(1)
            self.assertFalse(call(pool, lambda: "numpy" in sys.modules))
            self.assertEqual(call(pool, lambda: __import__("numpy").geterr()["over"]), "raise")

    def test_the_import_of_a_module_does_not_undo_a_later_setting(self):
        with digits(28):
            self.module("setup", "import decimal\ndecimal.getcontext().prec = 50")
            money = self.module("money", """
                import decimal, setup
                THIRD = decimal.Decimal(1) / 3
                def both(): return THIRD, decimal.Decimal(1) / 7""")
            for decimal.getcontext().prec in 50, 28, 9:
                for options in {}, {"initializer": money.both}:
                    self.assertEqual(call(self.executor(1, **options), money.both), money.both())

    def test_the_setting_of_a_call_does_not_reach_the_import_of_its_module(self):
        money = self.module("money", """
            import decimal
            THIRD = decimal.Decimal(1) / 3
            def both(): return THIRD, decimal.Decimal(1) / 7""")
        self.assert_follows(digits(2), money.both)

    def test_the_settings_of_the_initializer_and_of_a_module_of_the_calls_stay(self):
        self.write("late.py", "import decimal\ndecimal.getcontext().prec = 4")
        with digits(2):
            pool = self.executor(1, initializer=lambda: setattr(decimal.getcontext(), "prec", 3))
            self.assertEqual(call(pool, seventh), "0.143")
        self.assertEqual(call(pool, seventh), "0.143")
        with digits(2):
            call(pool, lambda: bool(__import__("late")))
            self.assertEqual(call(pool, seventh), "0.1429")
        self.assertEqual(self.warned(), [])

    def test_a_thread_of_a_library_does_not_get_the_setting_of_an_earlier_call(self):
        pool = self.executor(1)
        with digits(2):
            call(pool, seventh)
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            self.assertEqual(thread.submit(pool.submit, seventh).result().result(), seventh())

    def test_the_setting_of_an_initializer_returns_after_that_of_the_program(self):
        pool = self.executor(1, initializer=lambda: setattr(decimal.getcontext(), "prec", 3))
        self.assertEqual(call(pool, seventh), "0.143")
        with digits(2):
            self.assertEqual(call(pool, seventh), "0.14")
        self.assertEqual(call(pool, seventh), "0.143")

    def test_raises_for_a_setting_that_the_worker_refuses(self):
        pool = self.executor(1, initializer=lambda: delattr(sys, "setrecursionlimit"))
        with setting(sys.setrecursionlimit, 5000, 1000):
            self.assertRaisesRegex(fanmill.Error, "refuses .*recursionlimit=5000", call, pool,
                                   sys.getrecursionlimit)
        self.assertEqual(call(pool, sys.getrecursionlimit), 1000)


class Shared(executor_rig.SharedTest):
    def test_a_detached_map_has_the_setting(self):
        pool = self.executor()
        with digits(2):
            pool.detach(seventh, range(2), name="night")
        self.assertEqual(list(pool.attach("night")), ["0.14"] * 2)


if __name__ == "__main__":
    harness.main()
