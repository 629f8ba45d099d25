"""The import hooks of an Executor never fail an import. Stand-ins replace the large libraries."""
import importlib.util
import os
import sys
import warnings

import executor_rig
import rig
from executor_rig import call
from support import harness

# Like PyTorch, it has its functions before it can answer them, and imports other libraries.
TORCH = """
    import os
    float32, float64, _state = "float32", "float64", {}
    def get_default_dtype(): return _state["dtype"] if _state else os.abort()
    def set_default_dtype(dtype): _state["dtype"] = dtype if _state else os.abort()
    def is_grad_enabled(): return True
    import mpmath, plugin
    _state["dtype"] = float32"""


class Imports(executor_rig.PrivateTest):
    def setUp(self):
        super().setUp()
        self.write("site-packages/torch.py", TORCH)
        self.write("site-packages/mpmath.py", "class mp: prec = 53\nclass iv: prec = 53")
        self.write("plugin.py", "")
        os.environ["PYTHONPATH"] += f":{self.home}/site-packages:{self.home}"

    def output_of(self, text):
        done = rig.run(*self.script(text))
        self.assertEqual(done.stderr, "")
        return done.stdout.split()

    def test_leaves_a_library_alone_until_its_import_has_ended(self):
        self.write("own.py", "import torch\ndef read(): return torch.get_default_dtype()")
        self.assertEqual(self.output_of("""
            import fanmill
            def late(): return __import__("torch").get_default_dtype()
            def show(function, **options):
                with fanmill.Executor(1, **options) as pool:
                    print(pool.submit(function).result())
            show(late)
            import own, torch
            torch.set_default_dtype(torch.float64)
            show(late), show(own.read), show(late, initializer=late)
            """), ["float32", *["float64"] * 3])

    def test_the_program_submits_during_the_import_of_a_library(self):
        self.write("plugin.py", "import __main__\ngetattr(__main__, 'during', int)()")
        self.assertEqual(self.output_of("""
            import fanmill
            pool = fanmill.Executor(1)
            def during(): print(pool.submit(abs, -1).result())
            import torch
            torch.set_default_dtype(torch.float64)
            print(pool.submit(torch.get_default_dtype).result())"""), ["1", "float64"])

    def test_imports_a_library_whose_settings_are_unreadable(self):
        self.write("site-packages/sklearn.py", "def get_config(): raise OSError\nN = 7")
        self.assertEqual(self.output_of("""
            import fanmill, sklearn
            print(fanmill.Executor(1).submit(lambda: sklearn.N).result())"""), ["7"])

    def test_a_call_returns_the_spec_of_a_library(self):
        self.assertEqual(call(self.executor(1), importlib.util.find_spec, "numpy").name, "numpy")

    def test_imports_a_module_that_lies_outside_of_the_path(self):
        spec = importlib.util.spec_from_file_location(
            "by_file", self.write("far/01-fit.py", "def read(): return 7"))
        sys.modules["by_file"] = by_file = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(by_file)
        self.write("far/pack/__init__.py", "from .inner import read")
        self.write("far/pack/inner.py", "def read(): return 8")
        sys.path.append(f"{self.home}/far")
        pack = importlib.import_module("pack")
        sys.path.pop()
        pool = self.executor(1, initializer=by_file.read)
        self.assertEqual([call(pool, by_file.read), call(pool, pack.read)], [7, 8])

    def test_imports_odd_modules(self):
        warnings.simplefilter("ignore", BytesWarning)
        pool = self.executor(1)
        for name, text in {
                "no_file": "del __file__",
                "number_as_name": "globals()[1] = 2",
                "closed_class": "class M(type): __module__ = property(lambda _: 1 / 0)\n"
                                "class C(metaclass=M): pass",
                "bare_generator": "import random\nR = random.Random.__new__(random.Random)",
                "two_categories": "import warnings\n"
                                  "warnings.simplefilter('error', (BytesWarning, UnicodeWarning))",
                "wrapped_finders": "import sys, types\nsys.meta_path[:] = [types.SimpleNamespace("
                                   "find_spec=f.find_spec) for f in sys.meta_path]\nimport plugin",
        }.items():
            with self.subTest(name):
                self.write(f"{name}.py", f"N = 7\n{text}")
                self.assertEqual(call(pool, lambda: __import__(name).N), 7)


if __name__ == "__main__":
    harness.main()
