"""Gives the tool's process the directory, the paths and the other surroundings of the client."""
from __future__ import annotations

import contextlib
import importlib
import logging
import multiprocessing.resource_tracker
import os
import sys
from typing import Any, Callable

from ..._search_path import whole
from ..entries import names_in
from ..environment import ToolChanges
from ..messages import Folders, Setup, Surroundings
from ..values import sent_project
from .own_settings import OwnSettings
from .stand_in_folder import StandInFolder


class Process:
    """It applies only the changes of the client, so that those of a call stay until then."""

    def __init__(self, setup: Setup, first: Surroundings, read: Callable[[str], Any],
                 private_folder: str) -> None:
        self._read = read
        self.stand_in = StandInFolder()
        self.settings = OwnSettings()
        self._first_argv = first.argv or []
        self._sent = sent_project.search_path() if setup.sent_modules else []
        sys.path[:0] = self._sent
        if setup.authkey:
            multiprocessing.current_process().authkey = setup.authkey
        _leave_shared_memory()
        self._variables = ToolChanges(private_folder)
        self._last = first._replace(cwd="", levels={}, argv=None, umask=None)
        sys.argv[:] = self._first_argv
        self.follow(first._replace(argv=None))

    def follow(self, new: Surroundings) -> None:
        old, self._last = self._last, new
        if new.umask != old.umask and new.umask is not None:
            os.umask(new.umask)
        if has_moved := (new.cwd, new.cwd_identity) != (old.cwd, old.cwd_identity) and new.cwd:
            self._enter(new)
        if has_moved or new.entries != old.entries:
            self.stand_in.offer(lambda: names_in(new.entries, self._read))
        self.stand_in.expect(new.files)
        if new.argv != old.argv:
            sys.argv[:] = self._first_argv if new.argv is None else new.argv
        if new.path != old.path:
            before, behind, *earlier = map(_folders_of, (*new.path, *old.path))
            clients = {*self._sent, *before, *behind, *earlier[0], *earlier[1]}
            own = [folder for folder in sys.path if folder not in clients]
            sys.path[:] = *self._sent, *before, *own, *behind
        if new.path != old.path or new.files != old.files:
            importlib.invalidate_caches()
        self._variables.follow(new.change)
        for logger in {name for name, _ in new.levels.items() ^ old.levels.items()}:
            logging.getLogger(logger).setLevel(new.levels.get(logger, logging.NOTSET))
        self.settings.follow(new.settings)

    def _enter(self, new: Surroundings) -> None:
        if new.cwd_identity and new.cwd_identity.is_at(new.cwd):
            with contextlib.suppress(OSError):
                os.chdir(new.cwd)
                return self.stand_in.end()
        self.stand_in.replace(new.cwd)


def _folders_of(folders: Folders) -> list[str]:
    return [whole[each] if isinstance(each, int) else each
            for each in folders if whole or isinstance(each, str)]


def _leave_shared_memory() -> None:
    """Python would delete each SharedMemory that a call has opened, when this process ends."""
    tracker = multiprocessing.resource_tracker
    for name in "register", "unregister":
        def track(resource: Any, kind: str, original: Any = getattr(tracker, name)) -> None:
            if kind != "shared_memory":
                original(resource, kind)
        setattr(tracker, name, track)
