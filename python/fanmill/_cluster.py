"""The client's entry points: map(), stream() and submit()."""
from __future__ import annotations

import contextlib
import dataclasses
import itertools
import operator
import os
import sys
import time
import warnings
import weakref
from typing import Any, Callable, Generator, Iterable, Iterator, Mapping, Union, cast

from . import fanmill_pb2 as pb
from ._batch import Batch, cancel, warn_of_own_folders
from ._chunks import Chunks, expect_chunks
from ._codec import CHUNKS, VALUE_BYTES_MAX, codec_named
from ._connection import Connection, ask_about
from ._cures import CURES
from ._directory import describe_directory
from ._draws import CHUNK_VARIABLE
from ._drift import Drift
from ._environment import Environment, command_texts
from ._errors import Cancelled, Error, TaskFailed, printable
from ._function import HOME, locate
from ._link import REPEAT_S, await_message
from ._nested import before_termination, own_worker
from ._parcel import Files, Item, Parcel
from ._progress import upload_bar, with_bar
from ._reader import read_pages
from ._result import Result, ResultDecoder
from ._secrets import secret_values
from ._software import Software
from ._spec import Command, Tool, Work, add_files, batch_spec, codec_for, function_files
from ._stale import InputCheck
from ._store import Store
from ._system import IS_LINUX
from ._terms import micros
from ._variables import VARIABLES_FILE
from ._watch import Watch, log
from ._writer import Source, Writer, iterate, pack

_AHEAD = 100_000
_REOPEN_S = 4 * REPEAT_S  # the ventilator ignores a repeat while it stores the first request
_writers: dict[_Submission, Connection] = {}  # the unfinished batches of all threads

Items = Union[Iterable[Any], Callable[[Batch], Iterable[Any]]]


class Cluster:
    """The connection of one thread to a cluster, from fanmill.connect() or fanmill.local().

    `work` is a function, the name of a handler, a Tool or a Command. `codec` is "json" (the default
    for a function) or "bytes". The `options` are name, retries, retry_on, retry_delay, ok_exit,
    no_rerun, halt, task_timeout, grace, min_workers, start_timeout, hold, cwd, env, clean_env,
    share and python; cpus, pin, memory, need, on, not_on, priority and max_running; and after,
    after_any and after_each, which take a Batch or its number. `expect` has the expected seconds of
    an item, or is a function that returns them for an item. `files` maps names to bytes or paths,
    and every task reads them at $FANMILL_FILES/NAME. `allow_stale` accepts paths that an earlier
    batch has yet to update. The tasks run in `software`, the path of a conda environment or a venv
    (True: that of this program), which travels to the hosts; or in the image `container`, which
    also sees the paths `mount`. The tasks get this program's variables, or with `clean_env` those
    of their workers. `secrets` names variables that they get in any case, but no journal keeps.
    With `checkpoint`, each task runs in a private folder, and its next attempt gets the files that
    match. They are saved every `checkpoint_every` seconds.

    `items` may be a function that takes the new Batch and returns the items, for Batch.put().
    """

    def __init__(self, connection: Connection, on_close: Callable[[], None] = lambda: None) -> None:
        self.address = connection.access.endpoint
        self._connection = connection
        self._unfinished: set[_Submission] = set()
        self._close = weakref.finalize(self, _close, connection, self._unfinished, on_close)
        if own_worker(connection):
            before_termination(_abandon_all)

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def map(self, work: Work, items: Items, *, ahead: int = _AHEAD,
            codec: str | None = None, timeout: float | None = None, chunksize: int = 1,
            return_exceptions: bool = False, progress: bool = False,
            **options: Any) -> Generator[Any, None, None]:
        """Yields the value of each item, in the order of the items.

        The work starts when the first value is requested, and stays at most `ahead` items ahead of
        the caller. A failed task raises TaskFailed at its position, or yields it with
        `return_exceptions`. If the iteration ends early, the remaining tasks are cancelled.

        A task holds `chunksize` items, which succeed or fail together.
        """
        ahead, chunksize = _count("ahead", ahead), _count("chunksize", chunksize)
        if chunksize > 1:
            if not callable(work) or codec_for(work, codec) != "json":
                raise ValueError('chunksize must be 1, or higher for a function with codec="json"')
            if options.get("after_each") is not None:
                raise ValueError("after_each matches single items, so chunksize must be 1")
            if options.get("checkpoint"):
                raise ValueError("each item has its own checkpoint, so chunksize must be 1")
            if options.get("expect") is not None:
                options["expect"] = expect_chunks(options["expect"])
            options["env"] = {CHUNK_VARIABLE: str(chunksize), **(options.get("env") or {})}
            chunks = Chunks(cast(Iterable[Any], items), chunksize)
            submission = self._prepare(work, chunks, -(-ahead // chunksize), CHUNKS, options)
            lists = self._values(submission, timeout, return_exceptions=True)
            values = chunks.flatten(lists, return_exceptions)
        else:
            submission = self._prepare(work, items, ahead, codec, options)
            values = self._values(submission, timeout, return_exceptions)
        return _warn_if_unread("map", with_bar(values, items) if progress else values)

    def stream(self, work: Work, items: Items, *, ahead: int = _AHEAD,
               codec: str | None = None, timeout: float | None = None, inputs: bool = False,
               progress: bool = False, **options: Any) -> Generator[Result, None, None]:
        """Works like map(), but yields a Result as soon as its task succeeds or fails.

        With `inputs`, each result contains its item.
        """
        submission = self._prepare(work, items, _count("ahead", ahead), codec, options)

        def results() -> Generator[Result, None, None]:
            _, decode = codec_named(submission.codec)
            submission.source.kept = {} if inputs else None
            kept = submission.source.kept
            with self._writing(submission, timeout) as (writer, watch):
                decoder = ResultDecoder(decode, writer.store, submission.cure)
                for page in read_pages(self._connection, watch, writer.store, writer):
                    for result in decoder.results(page):
                        if kept is not None:
                            result.input = decode(kept.pop(result.task))
                        yield result
                        writer.consumed += 1
            if submission.may_leave_files:
                warn_of_own_folders(self._connection, submission.batch)
        return _warn_if_unread("stream", with_bar(results(), items) if progress else results())

    @contextlib.contextmanager
    def caller(self, work: Work, **options: Any) -> Iterator[Callable[[Any], Any]]:
        """Gives a function that runs one item, and returns its value or raises TaskFailed.

        All calls share one batch, so only the first ones wait for the batch and its tools to start.
        """
        pending: list[Any] = []

        def items() -> Iterator[Any]:
            while pending:
                yield pending.pop()

        def call(item: Any) -> Any:
            self._connection.claim()
            # The same errors inside map() would end the batch.
            value = encode(item.value if type(item) is Item else item)
            if len(value) > VALUE_BYTES_MAX or type(item) is Item:
                pack("the item", value, item, submission.request.spec)
            pending.append(item)
            for value in values:
                if isinstance(value, TaskFailed):
                    raise value
                return value
            raise Error("the batch of this caller has ended; make a new one with caller()")

        timeout = options.pop("timeout", None)
        submission = self._prepare(work, items(), 1, options.pop("codec", None), options)
        encode, _ = codec_named(submission.codec)
        values = self._values(submission, timeout, return_exceptions=True)
        with contextlib.closing(values):
            yield call
            next(values, None)  # seals the batch

    def submit(self, work: Work, items: Items, *, codec: str | None = None,
               timeout: float | None = None, **options: Any) -> Batch:
        """Returns when all items are durable. The batch then runs without this program."""
        return self._submit(self._prepare(work, items, sys.maxsize, codec, options), timeout)

    def _submit(self, submission: _Submission, timeout: float | None) -> Batch:
        with self._writing(submission, timeout) as (writer, watch):
            watch.nested = None  # this call does not wait for tasks
            self._connection.detached.append(writer.batch)
            durable = 0
            while (is_busy := writer.step()) or not (writer.is_sealed or writer.refusal):
                if writer.durable > durable:
                    durable = writer.durable
                    watch.on_progress()
                watch.check()
                if not is_busy:
                    await_message(*writer.links())
            if not writer.is_sealed:  # a restarted ventilator may have finished the batch
                status = ask_about(self._connection, pb.Command.STATUS, writer.batch)
                if not any(state.phase in (pb.DONE, pb.BATCH_FAILED) for state in status.states):
                    has_reason = any(progress.cancel_reason for progress in status.batches)
                    raise watch.cancellation() if has_reason else Cancelled(writer.refusal)
        batch = Batch(self._connection, writer.batch, submission.codec, self._open_notice)
        batch._may_leave_files = submission.may_leave_files
        return batch

    def batch(self, number: int, *, codec: str = "bytes") -> Batch:
        """Returns a batch that any client has submitted."""
        self._connection.claim()
        if not 0 < number < 1 << 32:
            raise ValueError(f"invalid batch number {number} (batches are numbered from 1)")
        if error := self._connection.command(pb.Command.STATUS, number).error:
            raise Error(printable(error))
        return Batch(self._connection, number, codec, self._open_notice)

    def clone(self) -> Cluster:
        """Returns another connection to this cluster, which belongs to the calling thread."""
        return Cluster(self._connection.clone())

    def close(self) -> None:
        """Cancels unfinished maps and streams, and ends a cluster of fanmill.local()."""
        self._close()

    def _open_notice(self, name: str, awaited: pb.BatchProgress) -> int:
        works: dict[str, Work] = {"tool": Tool("true"), "exec": Command("true")}
        with self.clone() as cluster:
            return cluster.submit(works.get(awaited.handler, awaited.handler), [], name=name,
                                  after_any=awaited.batch).id

    def _prepare(self, work: Work, items: Items, ahead: int, codec: str | None,
                 options: dict[str, Any]) -> _Submission:
        self._connection.claim()
        codec = codec_for(work, codec)
        files: Files | None = options.pop("files", None)
        expect = options.pop("expect") if callable(options.get("expect")) else None
        has_variables = isinstance(options.get("variables"), Environment)
        variables = options.pop("variables") if has_variables else None
        software = options.pop("software", None)
        if not isinstance(software, Software):  # an Executor packs once for all its batches
            software = Software(software, options.pop("container", None))
            if callable(work):
                software.check_python(options.get("python"))
            if not (self._connection.is_private or isinstance(work, str)):
                software.pack("files", files if isinstance(files, Mapping) else {},
                              options.get("env") or ())
        drift = Drift(work) if callable(work) and locate(work) else None
        unstored: dict[str, str] = options.pop("unstored") if has_variables else {}
        request = pb.OpenBatch(spec=batch_spec(work, codec, drift, unstored, software=software,
                                               **options))
        request.spec.owner = self._connection.owner
        request.secret_values.extend(secret_values(request.spec.secrets))
        if request.spec.inherits:  # All batches of an Executor have the same variables.
            (variables or Environment(
                bool(self._connection.access.ticket), command_texts(request.spec),
                files if isinstance(files, Mapping) else {}, callable(work))).add_to(request)
        entries = {os.fsencode(f"{name}={value}") for name, value in unstored.items()}
        if entries:  # They also travel with clean_env.
            request.caller_env.extend(sorted(entries.difference(request.caller_env)))
        own = function_files(work, software) if callable(work) and software.is_apart else {}
        if drift and drift.file:
            own[f"{HOME}/{VARIABLES_FILE}"] = drift.file

        def made() -> Iterator[Any]:
            batch = Batch(self._connection, submission.batch, submission.codec, self._open_notice)
            batch._check = check
            yield from iterate(cast(Callable[[Batch], Iterable[Any]], items)(batch))

        is_made = callable(items) and not hasattr(items, "__iter__")
        source = Source(made() if is_made else cast(Iterable[Any], items), codec_named(codec)[0],
                        expect and (lambda item: micros("the result of expect", expect(item))))
        source.watches_environment = (source.runs_code and request.spec.inherits
                                      and not has_variables)
        common = add_files(request.spec, {**(files or {}), **own} if own else files)
        check = InputCheck(self._connection, request.spec)
        check.check_files(files or {})
        if software.message.HasField("files"):
            check.check_files({"software": software.folder or os.fsdecode(software.message.image)})
        if IS_LINUX and "cwd" not in options and not self._connection.is_private:
            describe_directory(request.spec, items.source if type(items) is Chunks else items,
                               codec_named(codec)[0], callable(work))
        submission = _Submission(request, source, codec, ahead, common, check, software,
                                 CURES[software.cure] if callable(work) else "",
                                 request.spec.HasField("directory") and not callable(work))
        return submission

    def _values(self, submission: _Submission, timeout: float | None,
                return_exceptions: bool) -> Generator[Any, None, None]:
        early: dict[int, Any] = {}
        turn = 0
        large = pb.TerminalRow
        with self._writing(submission, timeout) as (writer, watch):
            decoder = ResultDecoder(codec_named(submission.codec)[1], writer.store, submission.cure)
            for page in read_pages(self._connection, watch, writer.store, writer):
                early.update(decoder.values(page))
                decoder.fetch_ahead(early, itertools.count(turn))
                while turn in early:
                    value = early.pop(turn)
                    if type(value) is large:
                        value = decoder.fetch(value)
                    if type(value) is TaskFailed and not return_exceptions:
                        raise value
                    yield value
                    turn += 1
                if page.lacks_room:  # the next value may wait for the space of later ones
                    decoder.fetch_ahead(early, early)
                    early.update({task: decoder.fetch(row) for task, row in early.items()
                                  if type(row) is large})
                writer.consumed = turn
        if submission.may_leave_files:
            warn_of_own_folders(self._connection, submission.batch)

    @contextlib.contextmanager
    def _writing(self, submission: _Submission,
                 timeout: float | None) -> Iterator[tuple[Writer, Watch]]:
        """Opens the batch, and cancels it if the block ends with an exception."""
        connection = self._connection
        connection.claim()
        connection.server_of("ventilator")  # Its revision is known once it has joined.
        connection.require_current_servers()
        try:
            self._unfinished.add(submission)
            _writers[submission] = connection
            opened = submission.open(connection, connection.patience)
            watch = Watch(connection, opened.batch, timeout, self._open_notice)
            with Store(connection, watch) as store:
                submission.send_files(store)
                with connection.link("ventilator") as link:
                    yield Writer(link, opened, submission.source, submission.ahead,
                                 submission.request.spec, store, submission.check), watch
                store.on_all_read()
        except BaseException:
            submission.abandon(connection)
            raise
        finally:
            self._unfinished.discard(submission)
            _writers.pop(submission, None)


@dataclasses.dataclass(eq=False)
class _Submission:
    """A batch that cannot finish without this process."""

    request: pb.OpenBatch
    source: Source
    codec: str
    ahead: int
    common: Parcel
    check: InputCheck
    software: Software
    cure: str  # for a function that lacks its interpreter or a module
    may_leave_files: bool  # in a host's own folder; a function returns its values instead
    is_stopped: Callable[[], bool] = bool  # another thread can end the upload
    batch: int = 0
    pid: int = 0  # the process that has to cancel the batch

    def open(self, connection: Connection, patience: float,
             awaits_link: bool = True) -> pb.BatchOpened:  # R80
        request = self.request
        with connection.link("ventilator") as link:
            if not request.token_low:
                request.token_high, request.token_low = memoryview(os.urandom(16)).cast("Q")
                request.spec.submitted_unix_us = time.time_ns() // 1000
                with contextlib.suppress(ValueError):  # R198
                    request.spec.caller = int(os.environ.get("FANMILL_BATCH_ID", 0))
                self.pid = os.getpid()
            opened = link.ask(pb.Envelope(open_batch=request),
                              lambda reply: reply.batch_opened.token_low == request.token_low,
                              patience, awaits_link).batch_opened
        if not opened.batch:
            self.pid = 0
            raise Error(printable(opened.error))
        self.batch = opened.batch
        return opened

    def send_files(self, store: Store) -> None:
        def on_put(left: int) -> None:
            if self.is_stopped():
                raise Cancelled(f"batch {self.batch} was stopped while it sent its software")
            show(left)

        store.send(self.common)
        with upload_bar("sending the software", self.software.parcel.size) as show:
            try:
                store.send(self.software.parcel, on_put)
            except FileNotFoundError as error:
                raise Error(f"cannot send the software, because {error.filename} was deleted after "
                            "the packing; start a new Executor or batch") from None

    def abandon(self, connection: Connection) -> None:
        if self.pid != os.getpid():
            return
        self.pid = 0
        try:
            if connection.is_ending():  # most likely the controller is gone
                connection.command(pb.Command.ENDPOINTS, patience=REPEAT_S)
            if not self.batch:  # Ctrl-C came before the reply
                self.open(connection, _REOPEN_S, awaits_link=False)
            cancel(connection, self.batch, self.request.spec.grace_us / 1e6 + connection.patience)
        except Error as error:
            if self.batch:
                log.warning("fanmill: while cancelling batch %d: %s", self.batch, error)


def _warn_if_unread(call: str, values: Generator[Any, None, None]) -> Generator[Any, None, None]:
    def watched() -> Generator[Any, None, None]:
        try:
            yield
        finally:  # a generator that is dropped loses its weak references before it gets here
            warning.detach()
        yield from values

    generator, caller = watched(), sys._getframe(2)
    warning = weakref.finalize(
        generator, warnings.warn_explicit, f"{call}() ran nothing, because the program never read "
        "its results: iterate over them, for example with list()", RuntimeWarning,
        caller.f_code.co_filename, caller.f_lineno, caller.f_globals.get("__name__", ""))
    next(generator)
    return generator


def _count(option: str, value: int) -> int:
    try:
        if (count := operator.index(value)) >= 1:
            return count
    except TypeError:
        raise TypeError(f"{option} must be an int, not {value!r}") from None
    raise ValueError(f"{option} must be at least 1, not {value}")


def _abandon_all() -> None:
    for submission, connection in list(_writers.items()):
        if submission.pid == os.getpid():
            with contextlib.suppress(Error):
                submission.abandon(connection.clone())  # the original may be in use


def _close(connection: Connection, unfinished: set[_Submission],
           on_close: Callable[[], None]) -> None:
    try:
        for submission in list(unfinished):
            submission.abandon(connection)
    finally:
        connection.close()
        on_close()
