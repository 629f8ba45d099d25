"""Holds the calls that have futures among their arguments, until these have their values."""
from __future__ import annotations

import collections
import concurrent.futures
import dataclasses
import functools
import threading
import weakref
from typing import Any, Callable, Iterable

from .._errors import Error
from .backlog import Backlog
from .receivers import Future
from .schedule import Calls
from .surroundings import Observer
from .values.snapshots import Found, Freezer, Snapshot, explain

Parent = concurrent.futures.Future[Any]

_thread = threading.local()


@dataclasses.dataclass(eq=False)
class _Child:
    calls: Calls | None  # None: it is no longer held
    backlog: Backlog
    missing: int
    parents: list[Parent]  # they stay alive, because their ids are the keys of their values
    code: dict[int, Any] = dataclasses.field(default_factory=dict)  # of their values


class Dependents:
    """`freezer` takes the snapshots of the values."""

    def __init__(self, freezer: Freezer, observer: Observer) -> None:
        self._freezer = freezer
        self._observer = observer
        self._lock = threading.Lock()
        self._children: weakref.WeakKeyDictionary[Parent, list[_Child]] = (
            weakref.WeakKeyDictionary())

    def add(self, calls: Calls, backlog: Backlog, parents: Iterable[Parent]) -> None:
        listed = list(parents)
        child = _Child(calls, backlog, len(listed), listed)
        calls.parents = {}
        backlog.add(calls, is_held=True)
        if type(calls.targets) is list:
            calls.targets[0].add_done_callback(functools.partial(_on_child_done, child))
        for parent in listed:
            with self._lock:
                children = self._children.setdefault(parent, [])
                children.append(child)
                is_first = len(children) == 1
            if is_first:
                if type(parent) is Future and not parent.before_result:
                    parent.before_result = self._on_value
                parent.add_done_callback(self._on_done)

    def snapshot_of(self, value: Any) -> tuple[Snapshot, Found]:
        found = Found()
        try:
            snapshot = self._freezer.freeze(value, found)
            if found.futures:
                raise TypeError("the value of a future contains a further future")
        except Exception as error:
            raise explain(error, "The value of a future among the arguments could not be pickled.")
        return snapshot, found

    def _on_value(self, parent: Parent, value: Any) -> None:
        if not (children := self._take(parent)):
            return
        try:
            snapshot, found = self.snapshot_of(value)
        except Exception as error:
            return _end(children, error)
        for child in children:
            with self._lock:
                child.missing -= 1
                if (calls := child.calls) and calls.parents is not None:
                    calls.parents[id(parent)] = snapshot
                    calls.own_classes.update(found.classes)
                    child.code.update(found.code)
                is_ready = not child.missing
            if calls and is_ready:
                child.calls, child.parents = None, []
                try:
                    if child.code:
                        calls.surroundings = self._observer.extend(calls.surroundings, child.code)
                except Error as error:
                    child.backlog.release(calls, error, False)
                else:
                    child.backlog.release(calls)

    def _on_done(self, parent: Parent) -> None:
        if parent.cancelled():
            _end(self._take(parent), None)
        elif (error := parent.exception()) is not None:
            _end(self._take(parent), error)
        else:
            self._on_value(parent, parent.result())

    def _take(self, parent: Parent) -> list[_Child]:
        with self._lock:
            return self._children.pop(parent, [])


def check_parents(parents: Iterable[Parent]) -> None:
    for parent in parents:
        if type(parent) is Future and parent.pump.first.backlog.is_closing:
            raise Error("an argument is a future of an executor that is shut down; pass the "
                        "future's result() instead")


def _on_child_done(child: _Child, future: Parent) -> None:
    if child.calls and future.cancelled():
        _end([child], None)


def _end(children: list[_Child], error: BaseException | None) -> None:
    """Gives the calls the error, or cancels them. It uses a queue, because chains are long."""
    queue: collections.deque[Callable[[], None]] = vars(_thread).setdefault(
        "queue", collections.deque())
    is_nested = bool(queue)
    for child in children:
        calls, child.calls, child.parents = child.calls, None, []
        if calls:
            queue.append(functools.partial(child.backlog.release, calls, error, error is None))
    interrupt = None
    while queue and not is_nested:
        try:
            try:
                queue[0]()
            finally:
                queue.popleft()
        except BaseException as raised:  # such as Ctrl-C; the other calls still need their ends
            interrupt = raised
    if interrupt:
        raise interrupt
