"""The surroundings of a program that uses an Executor: a private cluster, a shared one, two hosts.

A call must not use this module or rig, because the hosts lack both.
"""
import contextlib
import importlib
import importlib.util
import itertools
import os
import subprocess
import sys
import textwrap
import time
import unittest
import unittest.mock
import warnings

import fanmill
import rig
from support.harness import ROOT

HOSTS = ("h1", "h2")

# Python takes a file with the same size and second for unchanged, so each edit gets a later time.
_edit_times = itertools.count(int(time.time()) - 100_000, 2)


def needs(module):
    return unittest.skipUnless(importlib.util.find_spec(module), f"{sys.executable} lacks {module}")


def bytes_in(folder):
    """Returns the disk space of the files below the folder, which may change meanwhile."""
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(OSError):
                total += os.lstat(f"{parent}/{name}").st_blocks * 512
    return total


def call(pool, function, /, *arguments, **keywords):
    return pool.submit(function, *arguments, **keywords).result(rig.LONG_S)


def values(pool, function, *iterables, **options):
    return list(pool.map(function, *iterables, timeout=rig.LONG_S, **options))


class PrivateTest(rig.Test):
    """The program runs in `home`, imports from there, and has `tmp` as its $TMPDIR.

    The test and its calls signal each other through the files of `signals`.
    """
    cluster = None

    def setUp(self):
        super().setUp()
        self.home, self.tmp, self.signals = (self.folder / name for name in ("home", "tmp", "s"))
        for folder in self.home, self.tmp, self.signals:
            folder.mkdir()
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.home)
        self.enterContext(unittest.mock.patch.dict(
            os.environ, TMPDIR=str(self.tmp), FANMILL_CACHE=str(self.folder / "cache")))
        self.enterContext(unittest.mock.patch("tempfile.tempdir", str(self.tmp)))
        self.enterContext(unittest.mock.patch("sys.path", [str(self.home), *sys.path]))
        self.addCleanup(self.forget_modules)
        self._warnings = self.enterContext(warnings.catch_warnings(record=True))
        warnings.simplefilter("always", RuntimeWarning)

    def executor(self, *arguments, **options):
        pool = fanmill.Executor(*arguments, cluster=self.cluster, **options)
        self.addCleanup(pool.shutdown, kill=True)
        return pool

    def warned(self, *words):
        """Returns the texts of the RuntimeWarnings so far that have all the words."""
        texts = [str(each.message) for each in self._warnings if each.category is RuntimeWarning]
        return [text for text in texts if all(word in text for word in words)]

    def write(self, name, text):
        path = self.home / name
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = self.home / "draft"
        draft.write_text(textwrap.dedent(text))
        os.utime(draft, (next(_edit_times),) * 2)
        draft.replace(path)
        importlib.invalidate_caches()
        return path

    def module(self, name, text):
        """Writes the module, and then imports or reloads it."""
        self.write(name.replace(".", "/") + ".py", text)
        if name in sys.modules:
            return importlib.reload(sys.modules[name])
        return importlib.import_module(name)

    def forget_modules(self):
        for name, module in list(sys.modules.items()):
            if str(vars(module).get("__file__")).startswith(str(self.folder)):
                del sys.modules[name]


class SharedTest(PrivateTest):
    """The cluster has a worker with two slots, which sees the files of the program."""
    parts_options = {}

    def setUp(self):
        super().setUp()
        self.parts = self.enterContext(rig.Parts(self.folder, **self.parts_options))
        self.cluster = self.enterContext(self.parts.connect())

    def command(self, verb, *arguments):
        return rig.run("fanmill", verb, "--controller", self.parts.address, "--key", self.parts.key,
                       *arguments).stdout


class HostsTest(SharedTest):
    """Each of HOSTS has one slot, and its own name, cache, `home` and `tmp`, which start empty.

    The hosts also lack Fanmill's package and the tests. They see `signals`.
    """
    parts_options = {"has_worker": False}

    def setUp(self):
        super().setUp()
        if subprocess.run([*self._prefix("probe"), "true"], capture_output=True).returncode:
            self.skipTest("this user may not make namespaces")
        for host in HOSTS:
            self.start_host(host)

    def start_host(self, host, *options, home=None):
        """Starts a host, or starts it again. Its `home` is a copy of the given folder."""
        if host in self.parts.running:
            self.parts.running[host].terminate()
            self.parts.running[host].wait()
        self.parts.start("worker", "--cache", self.folder / f"cache-{host}", *options,
                         prefix=self._prefix(host, home), name=host, slots=1)
        list(self.cluster.map("noop", [""], on=host, timeout=rig.LONG_S))

    def _prefix(self, host, home=None):
        hidden = (self.home, self.tmp, rig.BUILD / "python", ROOT / "python", ROOT / "tests")
        steps = ["cd /", f"hostname {host}", *(f"mount -t tmpfs none '{each}'" for each in hidden),
                 *([f"cp -r '{home}/.' '{self.home}'"] if home else []), 'exec "$@"']
        return ["unshare", "--map-root-user", "--mount", "--uts",
                "sh", "-ec", "; ".join(steps), "-"]
