"""Refuses a file that an earlier batch has yet to bring up to date on this machine (R194)."""
from __future__ import annotations

import bisect
import contextlib
import fnmatch
import glob
import os
import re
import shlex
from typing import Iterator

from . import fanmill_pb2 as pb
from ._connection import Connection
from ._errors import Error
from ._inputs import Block
from ._named_words import Task
from ._parcel import Files, Parcel
from ._store import ALL_TASKS, Lost, Store
from ._system import IS_LINUX
from ._watch import ENDS, Watch, log

_INDIRECT_BATCHES_MAX = 256
_TASKS_EXPANDED_MAX = 100_000
_GLOBS_PER_FOLDER_MAX = 256
_FRAGMENT = r"""[^\s;&|<>()`'"=]+"""
_UNREAD = rf">\s*{_FRAGMENT}|(?:^|[;&|(\n])\s*(?:echo|printf|rm|mkdir) [^;&|<()`\n]*"
_WRITES = "batch {0} has yet to write it. Wait for that batch first"

_Findings = Iterator[tuple[str, str]]  # stale paths, each with its reason


class InputCheck:
    """Reads the batches that the spec follows, and sets its `follows_no_returns`."""

    def __init__(self, connection: Connection, spec: pb.Spec) -> None:
        self._connection, self._spec = connection, spec
        self._sends = spec.files.HasField("common") or spec.software.HasField("files")
        self._returned = _StalePaths()
        self._unsendable = _StalePaths()  # A command may name these.
        self._last_words: set[str] = set()  # of the previous task; they have passed
        self._unfetched = ""  # the reason for the returned files of the batch that was read last
        self._unfinished = 0
        self._unchecked = 0  # a batch that is deleted or too far back
        self._has_fetch = b"--return-to" in b" ".join(spec.argv)
        if spec.HasField("order") and not spec.allow_stale:
            self._read_batches()
        may_lack_files = bool(self._unfetched and spec.argv and not self._has_fetch)
        if may_lack_files:
            log.warning("fanmill: a file that this batch needs may be out of date: %s",
                        self._unfetched)
        self._checks_words = may_lack_files and IS_LINUX and not (spec.hold or spec.files.scratch)

    def check_files(self, files: Files) -> None:
        for path in files.values():
            if not isinstance(path, (str, os.PathLike)):
                continue
            real = os.fsdecode(os.path.realpath(path))
            for stale in self._returned, self._unsendable:
                _refuse(".", stale.at(real))
                _refuse(".", stale.inside(real, counts_missing=True))
            if self._unfinished:
                log.warning("fanmill: %r is read now, although batch %d has not ended. If it "
                            "changes the file, wait for it first; if not, allow_stale=True hides "
                            "this warning", os.fsdecode(path), self._unfinished)
                self._unfinished = 0
            if self._unchecked:
                log.warning("fanmill: the inputs may lack files that batch %d has returned, "
                            "because it is deleted or too far back for a check; allow_stale=True "
                            "hides this warning", self._unchecked)
                self._unchecked = 0

    def check_values(self, first: int, values: list[bytes]) -> None:
        """Checks the files that these tasks name in the shared folder."""
        if not self._checks_words:
            return
        folder = os.fsdecode(os.path.realpath(self._spec.cwd))
        for task, value in enumerate(values, first):
            words = {word.text for word in Task(self._spec, value, task + 1).words()
                     if not word.is_written}
            for word in sorted(words - self._last_words):
                _refuse(folder, self._named_by(folder, word))
            self._last_words = words

    def _named_by(self, folder: str, word: str) -> _Findings:
        path = os.path.join(folder, word)
        if os.path.exists(path):
            path = os.path.realpath(path)
            if os.path.commonpath([path, folder]) != path:
                yield from self._returned.at(path)
                yield from self._returned.inside(path, counts_missing=False)
            return
        if re.search(r"[*?[]", word):
            yield from self._returned.matching(os.path.realpath(path))
        # The word may be code, as in python -c "open('data')".
        for fragment in {word, *re.findall(_FRAGMENT, re.sub(_UNREAD, " ", word))}:
            with contextlib.suppress(RecursionError):  # glob recurses for each slash.
                for path in glob.iglob(os.path.join(glob.escape(folder), fragment)):
                    yield from self._returned.at(os.path.realpath(path))

    def _read_batches(self) -> None:
        batches = _awaited(self._spec.order)
        most = len(batches) + _INDIRECT_BATCHES_MAX
        has_returns = False
        for _, batch in zip(range(most), batches):
            page = self._connection.ask("ventilator", "values", pb.ValuesRequest(batch=batch))
            status = self._connection.command(pb.Command.STATUS, batch)
            spec, has_ended = page.spec, any(state.phase in ENDS for state in status.states)
            returns = bool(_returned_patterns(spec))
            has_returns |= returns
            is_dropped = any(each.results_dropped for each in status.batches)
            if has_ended and not page.HasField("spec") or returns and is_dropped:
                self._unchecked = batch
            if returns and not IS_LINUX:  # The paths of all batches belong to other machines.
                self._unfetched = _why_returned(page)
            ended = self._read_results(page) if returns and IS_LINUX else set()
            if not has_ended and spec.argv:
                self._has_fetch |= b"--return-to" in page.SerializeToString()
                if IS_LINUX and (returns or (self._sends and not spec.files.scratch)):
                    self._read_tasks(page, ended)
            goes_on = not spec.follows_no_returns or (self._sends and not has_ended)
            order = status.batches[0].order if status.batches else spec.order
            more = {*(_awaited(order) if goes_on else ()), spec.retry_of}
            batches.extend(more - {0, *batches})
        if len(batches) > most:
            self._unchecked = batches[most]
        self._spec.follows_no_returns = not has_returns and len(batches) <= most

    def _read_results(self, values: pb.ValuesReply) -> set[int]:
        """Notes the returned files that are not here. Returns the tasks that have ended."""
        spec, batch = values.spec, values.batch
        request = pb.ReadRequest(batch=batch, tasks=ALL_TASKS)  # the results stay unread
        ends = self._connection.ask("sink", "read", pb.ReadRequest(batch=batch, only_ends=True))
        ended: set[int] = set()
        folder, why = spec.files.return_to or spec.cwd, _why_returned(values)
        while True:
            page = self._connection.ask("sink", "read", request)
            ended.update(row.task for row in page.rows)
            for row, listed in self._file_lists(batch, page):
                end_us = max(spec.submitted_unix_us, row.start_unix_us + row.run_us)
                for file in listed.files:
                    path = os.fsdecode(os.path.join(folder, file.path))
                    if not _is_fetched(path, file, end_us, ends.is_read):
                        self._returned.add(path, why)
                        self._unfetched = why
            if not page.more:
                if page.has_gaps and not spec.files.returns_all:  # That would match every file.
                    self._note_unlisted(values, ended)
                return ended
            request.cursor = page.next

    def _note_unlisted(self, page: pb.ValuesReply, listed: set[int]) -> None:
        """Notes the old files that match the patterns of tasks whose results are deleted (R189)."""
        spec, why = page.spec, _why_returned(page)
        folder = glob.escape(os.fsdecode(spec.files.return_to or spec.cwd))
        tasks, since = zip(_numbers(spec.numbers), self._values(page)), spec.submitted_unix_us / 1e6
        patterns = {each for number, (task, value) in tasks if task not in listed
                    for each in Task(spec, value, number).patterns(spec.files.returned)}
        for pattern in map(_as_glob, patterns):
            stale = self._returned if pattern.strip("./*") else self._unsendable
            for inside in "", "/**":
                for path in glob.iglob(f"{folder}/{pattern}{inside}", recursive=True):
                    if os.path.isfile(path) and os.path.getctime(path) < since:
                        stale.add(path, why)
                        self._unfetched = why

    def _file_lists(self, batch: int,
                    page: pb.ReadReply) -> Iterator[tuple[pb.TerminalRow, pb.FileList]]:
        with Store(self._connection, Watch(self._connection, batch, None, None)) as store:
            lists = [store.request(pb.Attachment.FromString(row.attachment).files)
                     for row in page.rows]
            for row, download in zip(page.rows, lists):
                with contextlib.suppress(Lost):
                    yield row, pb.FileList.FromString(bytes(store.take(download)))

    def _read_tasks(self, page: pb.ValuesReply, ended: set[int]) -> None:
        spec, batch = page.spec, page.batch
        folder = os.fsdecode(os.path.realpath(spec.files.return_to or spec.cwd))
        patterns = _returned_patterns(spec)
        why = _why_returned(page) if patterns else _WRITES.format(batch)
        if patterns:
            self._unfetched = why
        else:
            self._unfinished = batch
        for number, (task, value) in zip(_numbers(spec.numbers), self._values(page)):
            if task in ended:
                continue
            filled = Task(spec, value, number)
            for pattern in filled.patterns(patterns):
                if not (pattern.strip("./*") and self._returned.add_pattern(folder, pattern, why)):
                    self._unfinished = batch
            if self._unfinished == batch:
                stale = self._returned if patterns else self._unsendable
                for word in filled.words():
                    if word.is_written and not word.text.startswith("/dev/"):
                        stale.add(os.path.join(folder, word.text), why)

    def _values(self, page: pb.ValuesReply) -> Iterator[tuple[int, bytes]]:
        while True:
            for block in map(Block, page.tasks):
                for task in block.tasks:
                    if task >= _TASKS_EXPANDED_MAX:
                        self._unfinished = page.batch
                        return
                    yield task, block.payload(task)
            if page.last:
                return
            if not page.tasks:  # its submitter has more to send
                self._unfinished = page.batch
                return
            page = self._connection.ask("ventilator", "values",
                                        pb.ValuesRequest(batch=page.batch, cursor=page.next))


class _StalePaths:
    """Paths and patterns with their reasons. The queries take real paths."""

    def __init__(self) -> None:
        self._paths: dict[str, str] = {}
        self._sorted: list[str] = []
        self._globs: dict[str, dict[str, str]] = {}  # by the folder before the first wildcard

    def add(self, path: str, why: str) -> None:
        self._paths[os.path.realpath(path)] = why

    def add_pattern(self, folder: str, pattern: str, why: str) -> bool:
        """Returns False if the pattern's folder has too many."""
        parts = os.path.normpath(pattern).split("/")
        while parts and re.fullmatch(r"(?s)(\\.|[^*?[\\])*", parts[0]):
            folder += "/" + re.sub(r"\\(.)", r"\1", parts.pop(0))
        if not parts:
            self.add(folder, why)
            return True
        globs = self._globs.setdefault(os.path.realpath(folder), {})
        if has_room := len(globs) < _GLOBS_PER_FOLDER_MAX:
            globs[_as_glob("/".join(parts))] = why
        return has_room

    def at(self, path: str) -> _Findings:
        """Yields the path if it is stale, or lies in a stale folder."""
        for above, names in _splits(path):
            if above in self._paths:
                yield path, self._paths[above]
            for pattern, why in self._globs.get(above, {}).items():
                if _matches(names, pattern.split("/")):
                    yield path, why

    def inside(self, folder: str, counts_missing: bool) -> _Findings:
        for path in self._starting_with(folder):
            if path == folder or path.startswith(folder + "/"):
                if path in self._paths and (counts_missing or os.path.exists(path)):
                    yield path, self._paths[path]
                for pattern, why in self._globs.get(path, {}).items():
                    yield f"{path}/{pattern}", why
        if any("/" in each for above, _ in _splits(folder) for each in self._globs.get(above, ())):
            for parent, folders, files in os.walk(folder):
                for name in folders + files:
                    yield from self.at(f"{parent}/{name}")

    def matching(self, pattern: str) -> _Findings:
        """Yields the paths that a shell would find, if they had been fetched."""
        for path in self._starting_with(re.split(r"[*?[]", pattern)[0]):
            if _matches(path.split("/"), _as_glob(pattern).split("/")):
                if path.count("/") == pattern.count("/"):
                    yield from self.at(path)
                    yield from self.inside(path, counts_missing=False)
        yield from self.at(pattern)

    def _starting_with(self, start: str) -> list[str]:
        if len(self._sorted) != len(self._paths) + len(self._globs):
            self._sorted = sorted([*self._paths, *self._globs])
        return self._sorted[bisect.bisect_left(self._sorted, start):
                            bisect.bisect_left(self._sorted, start + "\U0010ffff")]


def _refuse(folder: str, findings: _Findings) -> None:
    for path, why in findings:
        path = path.removeprefix(os.path.realpath(folder) + "/")
        raise Error(f"{path!r} would be out of date: {why} (allow_stale=True uses the file as it "
                    "is)")


def _returned_patterns(spec: pb.Spec) -> list[bytes]:
    files, saved = spec.files, spec.files.checkpoints
    return [*files.returned, *files.returned_failed, *(() if saved.stays_behind else saved.paths)]


def _why_returned(page: pb.ValuesReply) -> str:
    folder = shlex.quote(os.fsdecode(page.spec.files.return_to or page.spec.cwd))
    return (f"batch {page.batch} returns it, and returned files stay in the cluster. Fetch them "
            f"first: fanmill results --return-to {folder} {page.batch}")


def _awaited(order: pb.Order) -> list[int]:
    return sorted({*order.after, *order.after_any, order.after_each} - {0})


def _numbers(numbers: pb.Ranges) -> Iterator[int]:  # R158
    steps, end = iter(numbers.step or [1, 1 << 40]), 0
    for gap, count in zip(steps, steps):
        end += gap + count
        yield from range(end - count, end)


def _splits(path: str) -> Iterator[tuple[str, list[str]]]:
    """Yields the path and each folder above it, with the names that lead from there to the path."""
    names = path.split("/")
    for count in range(len(names), 1, -1):
        yield "/".join(names[:count]), names[count:]


def _as_glob(pattern: str) -> str:
    """Translates a shell's pattern to the syntax of the modules glob and fnmatch."""
    return re.sub(r"\\(.)|\[\^", lambda found: glob.escape(found[1]) if found[1] else "[!", pattern)


def _matches(names: list[str], parts: list[str]) -> bool:
    """Returns True if the parts of a pattern match the first names of a path."""
    if not parts:
        return True
    if parts[0] == "**":
        return any(_matches(names[at:], parts[1:]) for at in range(len(names) + 1))
    if not names or (names[0].startswith(".") and not parts[0].startswith(".")):
        return False
    return fnmatch.fnmatchcase(names[0], parts[0]) and _matches(names[1:], parts[1:])


def _is_fetched(path: str, file: pb.FileEntry, end_us: int, is_read: bool) -> bool:
    """A file that has changed after the end of its task was fetched, and perhaps edited since.

    A missing file of a batch that was read went to another folder.
    """
    try:
        status = os.stat(path, follow_symlinks=not file.is_link)
    except OSError:
        return is_read
    if (status.st_ctime_ns if is_read else status.st_mtime_ns) > end_us * 1000:
        return True
    try:
        if file.is_link:
            return os.readlink(os.fsencode(path)) == file.content.name
        return Parcel().add(path) == file.content
    except (OSError, ValueError):
        return False
