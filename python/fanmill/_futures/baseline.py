"""Finds the values that an import gives to the variables of the user's modules on this machine.

Python keeps no record of them, so a new process imports the modules. A tool cannot decide that:
`DEVICE = find_gpu()` differs on its host, although the program has not changed it.
"""
from __future__ import annotations

import contextlib
import os
import pickle
import subprocess
import sys
import tempfile
from typing import Collection

from .._errors import Error
from .._software import PACKAGE
from . import fresh_import
from .fresh_import import Reply, Request
from .import_losses import LossWatch, modules_to_check
from .read_only import open_folders
from .values.modules import Key, origins_of, stamp_of

_IMPORT_MAX_S = 600.0  # An import may wait for a lock that the program holds.
_START = ("import sys; sys.path.insert(0, sys.argv[1]); "
          "from fanmill._futures.fresh_import import main; main()")


class Baseline:
    """`hash_seed` is that of the tools, because it decides the order of a set."""

    def __init__(self, hash_seed: str) -> None:
        self.hash_seed = hash_seed
        self.failures: dict[str, str] = {}  # the error of each import that has failed
        self._checksums: dict[frozenset[str], dict[Key, int | None]] = {}  # by the homes
        self._losses: dict[frozenset[str], str] = {}  # Likewise a file that they would destroy.
        self._place: object = None
        self._specs: dict[str, object] = {}  # of the modules at that time
        self._stamps: dict[str, object] = {}  # of the files that the imports have read
        self._variables: dict[str, str | None] = {}  # Likewise for the environment.

    def forget_if_outdated(self) -> bool:
        """Returns True if a new import might give other values now."""
        if self._checksums and (
                self._place != _place()
                or any(os.environ.get(name) != value for name, value in self._variables.items())
                or any(stamp_of(path) != stamp for path, stamp in self._stamps.items())
                or any(_spec_of(name) is not spec for name, spec in self._specs.items())):
            self.forget()
            return True
        return False

    def is_used(self) -> bool:
        return bool(self._checksums)

    def forget(self) -> None:
        self.failures, self._checksums, self._specs = {}, {}, {}
        self._stamps, self._variables, self._losses = {}, {}, {}

    def checksums(self, keys: Collection[Key], homes: frozenset[str]) -> dict[Key, int | None]:
        """`homes` are the modules of the calls' own code. A failed import gives None.

        Raises Error if their import would destroy a file of the program in a tool.
        """
        is_new = homes not in self._checksums
        if is_new and not keys and not modules_to_check(homes):
            return {}
        known = self._checksums.setdefault(homes, {})
        missing = [key for key in keys if key not in known]
        if (missing or is_new) and homes not in self._losses:
            known.update({**self._import(missing, homes), **known})
        if homes in self._losses:
            raise Error("each process that imports your module would destroy "
                        f"{self._losses[homes]} through compiled code. Create the file in the "
                        "program's main block")
        return {key: known.setdefault(key, None) for key in keys}

    def _import(self, keys: list[Key], homes: frozenset[str]) -> dict[Key, int | None]:
        if fresh_import.is_running:
            raise Error("a module starts calls during its import; put them into a function")
        wanted, order = {key[0] for key in keys}, list(sys.modules)
        others = [name for name in order if name in wanted and name not in homes]
        others += (name for name in modules_to_check(homes) if name not in {*homes, *wanted})
        main = vars(sys.modules["__main__"])
        files = (getattr(sys.modules.get(name), "__file__", None) for name in {*homes, *wanted})
        own = [".", *(os.path.dirname(each) for each in files if each)]
        reply = Reply({}, dict.fromkeys(wanted, "its process has ended or has hung"), {}, {})
        with (contextlib.suppress(OSError, subprocess.TimeoutExpired, EOFError, pickle.PickleError),
              tempfile.TemporaryDirectory(prefix="fanmill-import-") as scratch):
            scratch = os.path.realpath(scratch)
            folders = open_folders(scratch, own)
            with LossWatch(scratch, folders) as watch:
                request = Request([name for name in order if name in homes], others,
                                  keys, list(map(str, sys.path)), list(map(str, sys.argv)),
                                  dict(origins_of(order)), str(main.get("__file__")),
                                  main.get("__package__"), scratch, folders, watch.channel)
                output = self._run(request)
            if watch.lost:
                self._losses[homes] = watch.lost
            reply = Reply(*pickle.loads(output))
        self._place = _place()
        self.failures.update(reply.failures)
        self._stamps.update(reply.stamps)
        self._variables.update((name, os.environ.get(name)) for name in reply.variables)
        self._specs.update((name, _spec_of(name)) for name, _ in [*keys, *reply.checksums])
        return reply.checksums

    def _run(self, request: Request) -> bytes:
        with subprocess.Popen(
                [sys.executable, *["-O"] * sys.flags.optimize, "-c", _START,
                 os.path.dirname(PACKAGE)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL, env={**os.environ, "PYTHONHASHSEED": self.hash_seed},
                pass_fds=[request.channel] * (request.channel >= 0),
                start_new_session=True) as process:
            try:
                return process.communicate(pickle.dumps(tuple(request)), _IMPORT_MAX_S)[0]
            finally:
                process.terminate()  # See supervisor.py.


def _place() -> object:
    with contextlib.suppress(OSError):
        return os.getcwd(), *sys.argv
    return None


def _spec_of(name: str) -> object:
    return getattr(sys.modules.get(name), "__spec__", None)
