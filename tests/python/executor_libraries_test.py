"""Imports each real library of the table of settings in each order. Only `.ci/run --full` runs it.

Each order needs a new process, which imports the library again.
"""
import importlib.util
import subprocess

import executor_rig
import rig
from fanmill._futures.values import settings
from support import harness

# Each library has a statement that changes a setting, and an expression that depends on it.
LIBRARIES = {
    "sys": ("sys.setrecursionlimit(5000)", "sys.getrecursionlimit() == 5000"),
    "locale": ("locale.setlocale(locale.LC_TIME, 'C.UTF-8')", "locale.setlocale(locale.LC_TIME)"),
    "decimal": ("decimal.getcontext().prec = 3", "str(decimal.Decimal(1) / 7)"),
    "mpmath": ("mpmath.mp.dps = 40", "str(mpmath.sqrt(2))"),
    "numpy": ("numpy.seterr(all='raise')", "numpy.geterr()"),
    "matplotlib": ("matplotlib.rc('font', size=20)", "matplotlib.rcParams['font.size']"),
    "pandas": ("pandas.set_option('display.precision', 2)", "str(pandas.Series([1 / 7]))"),
    "xarray": ("xarray.set_options(arithmetic_join='outer')",
               "xarray.get_options()['arithmetic_join']"),
    "sklearn": ("sklearn.set_config(assume_finite=True)", "sklearn.get_config()"),
    "torch": ("torch.set_default_dtype(torch.float64)", "torch.tensor(0.1).item()"),
    "jax": ("jax.config.update('jax_enable_x64', True)", "float(jax.numpy.array(0.1))")}

START = """
import fanmill, warnings
warnings.filterwarnings("error", category=RuntimeWarning, module="__main__")
def late():
    import {names}
    return {read}
def change():
    import {names}
    {change}
def check(function, **options):
    with fanmill.Executor(1, **options) as pool:
        first, second = (pool.submit(function).result() for _ in range(2))
    assert first == second, (first, second)
    return first
"""
EACH_ORDER = """
default = check(late)
found = dict(only_initializer=check(late, initializer=change),
             only_module=check(lambda: __import__("changing").read()))
import own, {names}
assert default == late(), default
change()
assert default != late()
found.update(program=check(lambda: {read}), call=check(late), module=check(own.read),
             initializer=check(late, initializer=late))
print([(order, value) for order, value in found.items() if value != late()])
"""


class Libraries(executor_rig.PrivateTest):
    def output_of(self, program, names):
        changes, reads = zip(*map(LIBRARIES.get, names))
        words = {"names": ", ".join(names), "change": "; ".join(changes),
                 "read": f"[{', '.join(reads)}]"}
        self.script("import {names}\ndef read(): return {read}".format(**words), "own.py")
        self.script("from own import *\n" + words["change"], "changing.py")
        return subprocess.check_output(self.script((START + program).format(**words)), text=True,
                                       timeout=10 * rig.LONG_S).strip()

    def test_covers_the_table(self):
        self.assertEqual({name.lstrip("_") for name in settings.LIBRARIES}, set(LIBRARIES))

    def test_all_libraries_together(self):
        names = list(filter(importlib.util.find_spec, LIBRARIES))
        for order in names, names[::-1]:
            self.assertEqual(self.output_of("change(); print(check(late) == late())", order),
                             "True")


def add_test(name):
    def test(self):
        self.assertEqual(self.output_of(EACH_ORDER, [name]), "[]")
    setattr(Libraries, f"test_{name}_in_each_order", executor_rig.needs(name)(test))


for library in LIBRARIES:
    add_test(library)

if __name__ == "__main__":
    harness.main()
