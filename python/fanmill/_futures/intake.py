"""Turns the arguments of submit(), map() and share() into snapshots, on the caller's thread."""
from __future__ import annotations

import contextvars
import math
import sys
import time
from types import FunctionType, MethodType
from typing import Any, Callable, Collection, Iterable, Iterator

from .._errors import Error
from .._progress import Progress
from . import rounds
from .dependents import Dependents, Parent, check_parents
from .home import Home
from .items import NUMBER_BYTES, ItemReader, Send, size_of
from .jobs import Jobs
from .messages import Style
from .pump import Pump
from .receivers import Future, MapResults
from .schedule import Calls
from .shapes import Shapes
from .values import submodules
from .values.snapshots import BLOB_BYTES_MIN, NUMBERS, ClientFreezer, Found, Shared, explain

_GATHER_S = 0.001

submodules.add_cache()


class Intake:
    """`progress` is the bar for all calls."""

    def __init__(self, home: Home, shapes: Shapes, progress: Progress | None) -> None:
        self._shapes = None if home.launch.shares_folder else shapes
        self._folder, self._observer = home.folder, home.observer
        self._freezer = ClientFreezer(home.folder.add, home.folder, home.launch.shares_folder)
        self._with_tokens = self._freezer.with_tokens(home.folder.add)
        self._jobs = Jobs(self._freezer, progress)
        self.dependents = Dependents(self._freezer, home.observer)

    def submit(self, pump: Pump, function: Any, args: tuple[Any, ...],
               kwargs: dict[str, Any]) -> Future:
        future, found = Future(pump), None
        captured: Iterable[Any] = ()
        item: Any
        try:
            job = self._jobs.for_submit(function)
            if job.function and not kwargs and NUMBERS.issuperset(map(type, args)):
                item, size, code = [args, kwargs], NUMBER_BYTES * (1 + len(args)), job.found.code
            else:
                found = Found()
                item = self._freezer.freeze(
                    (args, kwargs) if job.function else (function, args, kwargs), found)
                size = size_of(item)
                code = {**job.found.code, **found.code} if found.code else job.found.code
                if found.futures:
                    check_parents(found.futures.values())
                if found.generators:
                    captured = self._captured_by(function, found)
            message = self._observer.for_calls(code, None, sys._getframe(1).f_back)
        except Exception as error:
            if not isinstance(error, (Error, Warning)):
                explain(error, "The function or an argument could not be pickled or stored.")
            future.set_exception(error)
            pump.backlog.counts.failed += 1
            return future
        job.context = contextvars.copy_context()
        calls = Calls(job, [item], [future], size, message, found.classes if found else {})
        batch = rounds.pinned.get()
        future.seeds = (batch.round if batch else rounds.Round()).seeds(
            captured, self._observer.generators_of(code) if self._observer.has_generators else ())
        if batch and found and found.generators:
            future.seeds = batch.round.add_own(future.seeds, self._of_functions(batch, found))
        self._add(pump, calls, found.futures.values() if found else (), future=future)
        return future

    def _add(self, pump: Pump, calls: Calls, parents: Collection[Parent], wakes: bool = True,
             future: Future | None = None) -> Pump:
        """Returns the pump that has taken the calls."""
        if self._shapes and (calls.surroundings.change or pump.successor):
            with self._shapes.successor(pump, calls.surroundings.change) as pump:
                if future:
                    future.pump = pump
                return self._add_to(pump, calls, parents, wakes)
        return self._add_to(pump, calls, parents, wakes)

    def _add_to(self, pump: Pump, calls: Calls, parents: Collection[Parent], wakes: bool) -> Pump:
        if parents:
            self.dependents.add(calls, pump.backlog, parents)
        else:
            pump.backlog.add(calls, wakes=wakes)
        return pump

    def _captured_by(self, function: Any, found: Found) -> list[Any]:
        """The object of a method and the arguments of a partial count from their second call."""
        captured = self._freezer.captured(found)
        if type(function) is not FunctionType:
            found.functions.append(function)
            captured.update((key, each) for key, each in self._freezer.captured(found).items()
                            if key not in captured and rounds.is_repeat(each))
        return list(captured.values())

    def _of_functions(self, batch: rounds.Batch, found: Found) -> Iterator[tuple[int, Any]]:
        """Yields each generator in the object of a method or in a partial, with its call."""
        known: dict[int, dict[int, Any]] = {}
        for index, function in enumerate(batch.functions, batch.first):
            if type(function) is not FunctionType:
                key = id(function.__self__ if type(function) is MethodType else function)
                if key not in known:
                    own = Found()
                    own.functions, own.generators = [function], found.generators
                    known[key] = self._freezer.captured(own)
                yield from ((index, each) for each in known[key].values())

    def map(self, pump: Pump, function: Any, iterables: tuple[Iterable[Any], ...],
            timeout: float | None, buffersize: int | None, bar: Progress | None,
            check: Callable[[], None]) -> Iterator[Any]:
        """It calls `check` before it adds calls."""
        gathers_until, pumps = 0.0, {pump}

        def send(calls: Calls, parents: list[Parent]) -> None:
            check()
            pumps.add(self._add(pump, calls, parents, time.monotonic() > gathers_until))

        def read_to(end: float) -> int:
            """The pump would make small packs of the first items, so it sleeps for a moment."""
            nonlocal gathers_until
            gathers_until, before = time.monotonic() + _GATHER_S, reader.count
            if reader.read_to(end) > before:
                (pump.successor or pump).backlog.wake()
            return reader.count

        def end(used: int) -> None:
            results.is_cancelled = True
            reader.close()
            for each in list(pumps) if used < reader.count else ():
                each.backlog.on_cancelled_map()

        deadline = None if timeout is None else time.monotonic() + timeout
        results = MapResults()
        reader = self.reader(function, iterables, results, bar, send)
        pump.backlog.add_reader(reader)
        try:
            read_to(buffersize or math.inf)
        except BaseException:
            end(0)
            raise
        return results.read(lambda used: read_to(used + (buffersize or 0)), deadline, end)

    def reader(self, function: Any, iterables: tuple[Iterable[Any], ...], results: MapResults,
               bar: Progress | None, send: Send) -> ItemReader:
        is_one = len(iterables) == 1
        job = self._jobs.for_map(function, Style.ONE if is_one else Style.MANY, results, bar)
        self._folder.busy_at = time.monotonic()  # the pump learns of these calls only later
        self._folder.last_function = job.function
        return ItemReader(iterables[0] if is_one else zip(*iterables), job, self._freezer,
                          self._with_tokens, self._observer, send)

    def share(self, value: Any, copy: bool) -> Shared:
        found, store = Found(), self._folder.add_shared if copy else self._folder.add_kept
        freezer = self._freezer.with_tokens(store)
        return Shared(freezer.freeze(value, found, BLOB_BYTES_MIN if copy else 0), found)
