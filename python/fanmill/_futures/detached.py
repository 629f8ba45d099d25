"""Runs a map as a sealed batch that needs no client, and reads its results in any later program."""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
import math
import re
import sys
from typing import Any, Iterable, Iterator

from .. import fanmill_pb2 as pb
from .._batch import Batch
from .._cluster import Cluster
from .._connection import Connection, pauses
from .._errors import Cancelled, Error, TaskFailed, printable
from .._function import HOME
from .._inputs import Inputs
from .._parcel import Item, Reference
from .._result import Result
from .._store import Store
from .._terms import numbers_in
from .._watch import Watch
from . import guard
from .answers import AnswerLoader, check_initializer, restore_answer
from .dependents import Parent
from .environment import ChangeTable
from .home import Home
from .intake import Intake
from .messages import RAISED_CODE, source_file
from .output import Output
from .packs import blobs_of, label_of, move_function_to_file, pack_bytes
from .receivers import MapResults
from .schedule import Calls, join
from .uploads import reference_to
from .values.blobs import Blob

# This variable marks a detached batch. Its value is the version of Python that made the pickles.
_MARK = "FANMILL_DETACHED"
_PYTHON = "%d.%d" % sys.version_info[:2]


def detach(home: Home, intake: Intake, options: dict[str, Any], function: Any,
           iterables: tuple[Iterable[Any], ...], chunksize: int) -> int:
    """Returns the number of the batch when all its calls are durable."""
    blocks = _read_all(intake, function, iterables)
    for calls in blocks[:1]:
        move_function_to_file(calls.job, home.folder)
    common = {part for calls in blocks[:1] for part in calls.job.function or ()
              if type(part) is Blob}
    references: dict[Blob, Reference] = {}

    def items(batch: Batch) -> Iterator[Any]:
        cleanup.callback(guard.start(cluster._connection, batch.id, ""))
        for calls in blocks:
            for at in range(0, len(calls.items), chunksize):
                pack = calls.part(at, at + chunksize, None)
                value = label_of(pack) + pack_bytes(pack, options["retries"])
                files = {f"{HOME}/{blob.name}": references.get(blob) or references.setdefault(
                    blob, reference_to(blob)) for blob in blobs_of(pack) if blob not in common}
                yield Item(value, files) if files else value

    tool, terms = home.launch.batch(
        ChangeTable(filter(None, (calls.surroundings.change for calls in blocks))), **options)
    terms["files"].update((f"{HOME}/{blob.name}", blob.path) for blob in common)
    terms["files"].update((f"{HOME}/{source_file(checksum)}", source)
                          for checksum, source in home.observer.sources().items())
    terms["env"][_MARK] = _PYTHON
    if options["retries"]:  # the tool has repeated the calls that raise
        terms["retry_on"] = (f"1-{RAISED_CODE - 1},{RAISED_CODE + 1}-255,timeout,signal,"
                             "not-started")
    with home.connect() as cluster, contextlib.ExitStack() as cleanup:
        submission = cluster._prepare(tool, items, sys.maxsize, "bytes", terms)
        submission.request.spec.has_labels = True
        batch = cluster._submit(submission, None)
    return batch.id


def find(home: Home, name: str | int) -> int:
    """Returns the number of a detached batch whose results the cluster has."""
    with home.connect() as cluster:
        connection = cluster._connection
        if isinstance(name, str):
            batches = [each for each in _list_batches(connection) if each.name == name
                       and each.owner == connection.owner and not each.retry_of]
        else:
            batches = [*connection.command(pb.Command.STATUS, cluster.batch(name).id).batches]
        for batch in sorted(batches, key=lambda each: -each.batch):
            if connection.access.ticket and batch.owner not in ("", connection.owner):  # R236
                raise Error(f"batch {batch.batch} belongs to {printable(batch.owner)}, and a "
                            "ticket can attach only to its own calls")
            spec = _spec_of(connection, batch.batch)
            python = [each.partition(b"=")[2].decode() for each in spec.env
                      if each.startswith(f"{_MARK}=".encode())] if spec else []
            if spec and not python:
                continue  # for example, the batch of an Executor with this name
            if not spec or batch.results_dropped:
                raise Error(f"the results of {name!r} (batch {batch.batch}) were deleted, to make "
                            "room or by fanmill prune; run the calls again")
            if python != [_PYTHON]:
                raise Error(f"{name!r} has the results of Python {printable(python[0])}; attach to "
                            "it with that version")
            return batch.batch
    raise Error(f"the cluster has no detached calls {name!r} of the user {connection.owner}. They "
                "may have been pruned; `fanmill list` shows the batches")


def attach(home: Home, number: int, timeout: float | None,
           return_exceptions: bool) -> Iterator[Any]:
    """Yields the values in the order of the items."""
    loader = AnswerLoader(home.folder.path, home.notices)
    position = 0
    with home.connect() as cluster, contextlib.ExitStack() as cleanup:
        connection = cluster._connection
        watch = Watch(connection, number, None, None)
        inputs = Inputs(connection, watch, cleanup.enter_context(Store(connection, watch)), bytes)
        for task, end in enumerate(_ends_in_order(cluster, number, timeout)):
            values, errors = (_failures(end, _count_calls(inputs, task))
                              if isinstance(end, Cancelled)
                              else _outcome(end, position, loader, inputs))
            for at, value in enumerate(values):
                if at in errors and not return_exceptions:
                    raise errors[at]
                yield errors.get(at, value)
            position += len(values)


def _ends_in_order(cluster: Cluster, number: int,
                   timeout: float | None) -> Iterator[Result | Cancelled]:
    """Yields the result of each task, or the cancellation that has left the task without one."""
    readers: list[Iterator[Result]] = []
    repeated = functools.cache(lambda: _repeated(cluster, number, timeout, readers))
    early: dict[int, Result] = {}
    turn = 0
    try:
        for result in cluster.batch(number)._results(timeout, keeps=True):
            early[result.task] = result if result.ok else repeated().pop(result.task, result)
            while turn in early:
                yield early.pop(turn)
                turn += 1
    except Cancelled as error:
        batches = cluster._connection.command(pb.Command.STATUS, number).batches
        count = max([turn, *(each.tasks for each in batches), *(task + 1 for task in early)])
        for task in range(turn, count):
            found = early.pop(task, None) or repeated().pop(task, None)
            yield found or error
        if not any(each.sealed and not each.only_phase for each in batches):
            raise  # the number of the calls is unknown
    for reader in readers:
        with contextlib.suppress(Error):
            next(reader, None)


def _repeated(cluster: Cluster, number: int, timeout: float | None,
              readers: list[Iterator[Result]]) -> dict[int, Result]:
    """Returns the newest result of each task that `fanmill retry` has run again (R158).

    The results count as read only when the caller takes `readers` to their ends.
    """
    family, results = {number}, {}
    for batch in sorted(_list_batches(cluster._connection), key=lambda each: each.batch):
        if batch.retry_of in family:
            family.add(batch.batch)
            if not batch.results_dropped and (spec := _spec_of(cluster._connection, batch.batch)):
                numbers = numbers_in(spec.numbers)
                readers.append(cluster.batch(batch.batch)._results(timeout, keeps=True))
                count = batch.tasks if batch.sealed and not batch.only_phase else len(numbers)
                with contextlib.suppress(Cancelled):
                    for result in itertools.islice(readers[-1], count or None):
                        task = numbers[result.task] - 1 if numbers else result.task
                        results[task] = dataclasses.replace(result, task=task)
    return results


def _read_all(intake: Intake, function: Any, iterables: tuple[Iterable[Any], ...]) -> list[Calls]:
    """It waits for the futures among the arguments, because no client will."""
    def add(calls: Calls, parents: list[Parent]) -> None:
        if parents:
            calls.parents = {id(each): intake.dependents.snapshot_of(each.result())[0]
                             for each in parents}
        if not (blocks and join(blocks[-1], calls)):
            blocks.append(calls)

    blocks: list[Calls] = []
    reader = intake.reader(function, iterables, MapResults(), None, add)
    reader.is_strict = True
    reader.read_to(math.inf)
    return blocks


def _outcome(result: Result, position: int, loader: AnswerLoader,
             inputs: Inputs) -> tuple[list[Any], dict[int, BaseException]]:
    (output := Output(None)).add(result.stdout, is_last=True)
    if restore_answer(result, output):
        answer = loader.answer_of(result)
        output.add(answer.output, is_last=True)
        return loader.load(answer, result.host)
    check_initializer(result, output, starts_early=False)
    failure = TaskFailed(result)
    failure.items = range(position, position + _count_calls(inputs, result.task))
    return _failures(failure, len(failure.items))


def _failures(error: BaseException, count: int) -> tuple[list[Any], dict[int, BaseException]]:
    return [None] * count, dict.fromkeys(range(count), error)


def _count_calls(inputs: Inputs, task: int) -> int:
    label = re.match(rb"[^\n]* \((\d+) calls\)\n", inputs.take(task))
    return int(label[1]) if label else 1


def _list_batches(connection: Connection) -> list[pb.BatchProgress]:  # R174
    for waited in pauses():  # a restarted controller learns the batches from the ventilator
        reply = connection.command(pb.Command.STATUS)
        if reply.knows_all_batches or waited > connection.patience:
            break
    batches = [*reply.batches]
    while reply.batches_next:
        reply = connection.command(pb.Command.STATUS, batches_from=reply.batches_next)
        batches += reply.batches
    return batches


def _spec_of(connection: Connection, batch: int) -> pb.Spec | None:
    """Returns None if the ventilator has deleted the batch."""
    reply = connection.ask("ventilator", "values", pb.ValuesRequest(batch=batch))
    return reply.spec if reply.HasField("spec") else None
