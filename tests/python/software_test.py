"""The options software and container, with a venv that lacks fanmill and cloudpickle (R209)."""
import importlib
import os
import pathlib
import shutil
import sys
import unittest
import unittest.mock
import venv

import executor_rig
import fanmill
import rig
from executor_rig import call
from support import harness


def make_venv(folder):
    """Returns its site-packages, which has the module `installed`."""
    venv.create(folder, symlinks=True)
    site, = pathlib.Path(folder).absolute().glob("lib/python*/site-packages")
    (site / "installed.py").write_text("NAME = 'of the venv'; __version__ = '1'")
    return site


def imported(name):
    return importlib.import_module(name).NAME


class Private(executor_rig.PrivateTest):
    def test_uses_the_environment_in_place(self):
        make_venv("env")
        pool = self.executor(1, software=pathlib.Path("env"))
        self.assertEqual(call(pool, lambda: sys.prefix), str(self.home / "env"))
        self.assertRaises(ModuleNotFoundError, call, pool, imported, "zmq")
        self.assertEqual(list(self.folder.glob("cache/packed/*")), [])

    def test_a_container_needs_no_folder_of_the_executor(self):
        os.environ["FANMILL_WORKER_IMAGE"] = "lab:7"  # the worker runs this image directly
        pool, large = self.executor(1, container="lab:7"), os.urandom(3 << 20)
        self.assertTrue(call(pool, bytes, large) == large)
        self.assertEqual(call(pool, lambda: sys.argv[2:]), [])
        error = pool.submit(imported, "absent").exception(rig.LONG_S)
        self.assertIn("Install it in the image", str(error.__cause__))

    @executor_rig.needs("joblib")
    def test_joblib_passes_the_option_to_its_own_executor(self):
        joblib, backend = map(importlib.import_module, ["joblib", "fanmill.joblib"])
        (make_venv("env") / "joblib").symlink_to(joblib.__path__[0])
        with joblib.parallel_backend("fanmill", n_jobs=2, software="env"):
            names = joblib.Parallel()([joblib.delayed(imported)("installed")])
        _, (pool, _) = backend._idle.popitem()
        pool.shutdown()  # A dropped executor would still write to the folder while that is deleted.
        self.assertEqual(names, ["of the venv"])


class Shared(executor_rig.SharedTest):
    def test_refuses_bad_input_before_a_batch_exists(self):
        make_venv("env")
        self.write("empty/conda-meta/history", "")
        self.write("old/conda-meta/history", "")
        self.write("old/bin/python3", "#!/bin/sh\necho Python 3.1.4").chmod(0o755)
        for text, options in (
                ("excludes", {"software": "env", "container": "lab"}),
                ("software 'absent'", {"software": "absent"}), ("pyvenv.cfg", {"software": "."}),
                ("software ''", {"software": ""}), ("null", {"software": "env\0"}),
                ("bin/python3", {"software": "empty"}),
                ("drop python", {"software": "env", "python": "python3"}),
                ("not an image", {"container": ""}), ("not an image", {"container": "--help"}),
                ("needs the option container", {"mount": "/data"}),
                ("one path below /", {"container": "lab", "mount": ["/data", "/a:/b"]}),
                ("does not exist", {"container": "lab", "mount": "absent"}),
                ("check the path", {"container": "absent.sif"})):
            with self.subTest(options):
                self.assertRaisesRegex(ValueError, text, self.executor, **options)
                self.assertRaisesRegex(ValueError, text, self.cluster.submit, abs, [1], **options)
        self.assertRaisesRegex(ValueError, "has Python 3.1.4", self.executor, software="old")
        with unittest.mock.patch.multiple(sys, prefix="/usr", base_prefix="/usr"):
            self.assertRaisesRegex(ValueError, "belongs to neither", self.executor, software=True)
        self.assertRaisesRegex(TypeError, "a name or a path", self.executor, container=True)
        self.assertRaisesRegex(ValueError, "handler", self.cluster.map, "noop", [], software="env")
        self.assertEqual(self.cluster.submit("noop", [""]).id, 1)

    def test_a_missing_interpreter_or_module_names_the_option(self):
        with self.assertRaisesRegex(fanmill.TaskFailed, "software=True"):
            call(self.executor(python="absent"), abs, 1)
        error = self.executor().submit(imported, "absent").exception(rig.LONG_S)
        self.assertIn("software=True", str(error.__cause__))
        for options in {}, {"python": "absent"}:
            with self.assertRaisesRegex(fanmill.TaskFailed, "software=True"):
                list(self.cluster.map(importlib.import_module, ["absent"], **options))


class Hosts(executor_rig.HostsTest):
    def test_the_environment_travels_and_no_old_module_gives_a_result(self):
        """The steps share one test, because the packing and the unpacking take most of its time."""
        self.site = make_venv("env")
        (self.site / "project.pth").write_text(f"{self.home}/src\n")
        sys.path += str(self.site), str(self.home / "src")
        self.write("src/edited.py", "NAME = 1\ndef name(): return NAME")
        self.write("src/lazy.py", "NAME = 1")
        self.write("src/reader.py", "import os, pathlib\ndef names(): return os.listdir(DATA)\n"
                   "DATA = pathlib.Path(__file__).parents[1] / 'data'")
        self.write("lab/lab/__init__.py", "NAME = 'of the package'")
        self.write(self.site / "__editable__lab.py", f"MAPPING = {{'lab': '{self.home}/lab/lab'}}")
        self.write("lab/lab/tables/rates.csv", "1")
        self.write("data/a.csv", "")
        self.write(self.site / "shadowed/__init__.py", "def name(_=0): return 'old'")
        self.write("shadowed/__init__.py", "def name(_=0): return 'new'")
        self.options = {"software": "env", "on": "h1", "cwd": "/"}
        self.check_batches()
        self.check_old_copy()
        self.check_project()
        self.check_edits()
        self.check_later_batches()

    def check_batches(self):
        own = self.module("own", "def name(module): return __import__(module).NAME")
        self.assertEqual(list(self.cluster.map(own.name, ["installed", "lazy", "sent"],
                                               files={"sent.py": b"NAME = 7"}, **self.options)),
                         ["of the venv", 1, 7])
        with self.assertRaisesRegex(fanmill.TaskFailed, 'cwd="/"'):
            list(self.cluster.map(own.name, [""], **{**self.options, "cwd": "src"}))
        command = fanmill.Command("python", "-c")
        self.assertEqual(list(self.cluster.map(command, ["import installed"], **self.options)),
                         [b""])

    def check_old_copy(self):
        shadowed = importlib.import_module("shadowed")
        with self.executor(**self.options, initializer=shadowed.name) as pool:
            self.assertRaisesRegex(fanmill.Error, "another version", call, pool, shadowed.name)
        with self.executor(**self.options, send=[shadowed]) as pool:
            self.assertEqual(call(pool, shadowed.name), "new")
        self.assertEqual(self.warned(), [])
        del sys.modules["shadowed"]  # Only the call imports it.
        with self.assertRaisesRegex(fanmill.TaskFailed, "another version of shadowed"):
            list(self.cluster.map(sys.modules["own"].name, ["shadowed"], **self.options))
        sys.modules["shadowed"] = shadowed

    def check_project(self):
        with self.executor(**self.options, send=["src", "data", "lab"]) as pool:
            self.assertEqual(call(pool, importlib.import_module("reader").names), ["a.csv"])
            self.assertEqual(call(pool, imported, "lab"), "of the package")
            reader = sys.modules["reader"]
            # Only the check of a function's first call remains.
            call(pool, exec, "from fanmill._futures.tool.lost_files import Budget\n"
                             "Budget.allows = lambda *_: False", {})
            self.assertRaisesRegex(fanmill.Error, "'data/a.csv' in its copy", call, pool,
                                   lambda: (reader.DATA / "a.csv").write_text("new"))
        self.assertEqual(self.warned(), [])

    def check_edits(self):
        edited = importlib.import_module("edited")
        with self.executor(**self.options) as pool:
            sys.path.append("/later")
            path = call(pool, lambda: sys.path)
            self.assertEqual([each for each in path
                              if each.startswith((f"{self.home}/", sys.base_prefix + "/lib"))], [])
            self.assertEqual((call(pool, edited.name), self.warned()), (1, []))
            self.write("installed.py", "NAME = 'newer'")
            call(pool, imported, "installed")
            self.assertTrue(self.warned("h1", "installed copy of installed"))
            self.write("lab/lab/tables/rates.csv", "2")
            rig.until(lambda: "rates.csv has changed" in str(
                pool.submit(abs, 1).exception(rig.LONG_S)))
            self.write("lab/lab/tables/rates.csv", "1")
            self.write("src/lazy.py", "NAME = 2")
            rig.until(lambda: "lazy.py has changed" in str(
                pool.submit(imported, "lazy").exception(rig.LONG_S)))
            self.write("src/edited.py", "NAME = 2\ndef name(): return NAME")
            importlib.reload(edited)
            self.assertRaisesRegex(fanmill.Error, "py has changed", call, pool, edited.name)

    def check_later_batches(self):
        with self.executor(**self.options) as pool:
            shutil.rmtree(self.folder / "cache/packed")
            shutil.rmtree("env")
            self.assertEqual(call(pool.options(priority=1), sys.modules["edited"].name), 2)
            pool.detach(imported, ["installed", "lazy"], name="night")
            self.assertEqual(list(pool.attach("night", timeout=rig.LONG_S)), ["of the venv", 2])
            self.assertRaisesRegex(fanmill.Error, "another version", call, pool, imported,
                                   "shadowed")


if __name__ == "__main__":
    harness.main()
