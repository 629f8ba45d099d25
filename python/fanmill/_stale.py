"""Refuses a file that an earlier batch has yet to bring up to date on this machine (R194)."""
from __future__ import annotations

import contextlib
import fnmatch
import glob
import os
import re
import shlex
from typing import Any, Iterator

from . import fanmill_pb2 as pb
from ._connection import REVISION_FILES, Connection
from ._errors import Error
from ._inputs import Block, unpack
from ._store import ALL_TASKS, Files, Lost, Parcel, Store
from ._watch import ENDS, Watch, log

_INDIRECT_BATCHES_MAX = 256
_TASKS_EXPANDED_MAX = 100_000
_GLOBS_MAX = 256
_WORD = r"""[^\s;&|<>()`'"=\0]+"""
_UNREAD = rf">\s*{_WORD}|(?:^|[;&|(\n]|-c )\s*(?:echo|printf|rm|mkdir) [^;&|<()`\n]*"
_WRITES = "batch {0} has yet to write it. Wait for that batch first"


class InputCheck:
    """Reads the batches that the spec follows, and sets its `follows_no_returns`."""

    def __init__(self, connection: Connection, spec: pb.Spec) -> None:
        self._connection, self._spec = connection, spec
        self._sends = spec.files.HasField("common") or spec.software.HasField("files")
        # These have the reason for each stale path. A command may name those of `_sent_paths`.
        self._paths: dict[str, str] = {}
        self._globs: dict[str, str] = {}
        self._sent_paths: dict[str, str] = {}
        self._unfetched = ""  # the reason for the returned files of the batch that was read last
        self._unfinished = 0
        self._has_fetch = b"--return-to" in b" ".join(spec.argv)
        if spec.HasField("order") and not spec.allow_stale:
            if connection.revision() >= REVISION_FILES:
                self._read_batches()
        may_lack_files = bool(self._unfetched and spec.argv and not self._has_fetch)
        if may_lack_files:
            log.warning("fanmill: a file that this batch needs may be out of date: %s",
                        self._unfetched)
        self._checks_words = may_lack_files and not spec.hold

    def check_files(self, files: Files) -> None:
        for path in files.values():
            if not isinstance(path, (str, os.PathLike)):
                continue
            self._check(".", os.fsdecode(path), self._sent_paths)
            if self._unfinished:
                log.warning("fanmill: %r is read now, although batch %d has not ended. If it "
                            "changes the file, wait for it first; if not, allow_stale=True hides "
                            "this warning", os.fsdecode(path), self._unfinished)
                self._unfinished = 0

    def check_values(self, first: int, values: list[bytes]) -> None:
        """Checks the files that these tasks name in the shared folder."""
        folder = os.fsdecode(self._spec.cwd)
        for task, value in enumerate(values if self._checks_words else (), first):
            words = _expand(self._spec, self._spec.argv, value[:4096], task + 1, str)
            text = re.sub(_UNREAD, " ", " ".join([*words, os.fsdecode(value[:4096])]))
            for word in re.findall(_WORD, text):
                for path in glob.glob(os.path.join(glob.escape(folder), word)):
                    self._check(folder, os.path.relpath(path, folder), {})

    def _check(self, folder: str, path: str, more: dict[str, str]) -> None:
        above = os.path.realpath(os.path.join(folder, path))
        while above != "/":
            matches = (why for pattern, why in self._globs.items() if _matches(above, pattern))
            if why := self._paths.get(above) or more.get(above) or next(matches, ""):
                raise Error(f"{path!r} would be out of date: {why} (allow_stale=True uses the file "
                            "as it is)")
            above = os.path.dirname(above)

    def _read_batches(self) -> None:
        batches = _awaited(self._spec.order)
        most = len(batches) + _INDIRECT_BATCHES_MAX
        has_returns = False
        for _, batch in zip(range(most), batches):
            page = self._connection.ask("ventilator", "values", pb.ValuesRequest(batch=batch))
            status = self._connection.command(pb.Command.STATUS, batch)
            spec, has_ended = page.spec, any(state.phase in ENDS for state in status.states)
            returns = bool(spec.files.returned or spec.files.returned_failed)
            has_returns |= returns
            ended = self._read_results(page) if returns else set()
            if not has_ended and spec.argv:
                self._has_fetch |= b"--return-to" in page.SerializeToString()
                if returns or (self._sends and not spec.files.scratch):
                    self._read_tasks(page, ended)
            goes_on = not spec.follows_no_returns or (self._sends and not has_ended)
            order = status.batches[0].order if status.batches else spec.order
            more = {*(_awaited(order) if goes_on else ()), spec.retry_of}
            batches.extend(more - {0, *batches})
        self._spec.follows_no_returns = not has_returns and len(batches) <= most

    def _read_results(self, values: pb.ValuesReply) -> set[int]:
        """Notes the returned files that are not here. Returns the tasks that have ended."""
        spec, batch = values.spec, values.batch
        store = Store(self._connection, Watch(self._connection, batch, None, None))
        request = pb.ReadRequest(batch=batch, tasks=ALL_TASKS)  # the results stay unread
        ended: set[int] = set()
        folder, why = spec.files.return_to or spec.cwd, _why_returned(values)
        while True:
            page = self._connection.ask("sink", "read", request)
            for row in page.rows:
                ended.add(row.task)
                end_us = max(spec.submitted_unix_us, row.start_unix_us + row.run_us)
                with contextlib.suppress(Lost):
                    listed = store.get(pb.Attachment.FromString(row.attachment).files)
                    for file in pb.FileList.FromString(listed).files:
                        path = os.fsdecode(os.path.realpath(os.path.join(folder, file.path)))
                        if not file.is_link and not _is_fetched(path, file.content, end_us):
                            self._paths[path] = self._unfetched = why
            if not page.more:
                if page.has_gaps:
                    self._note_unlisted(values, ended)
                return ended
            request.cursor = page.next

    def _note_unlisted(self, page: pb.ValuesReply, listed: set[int]) -> None:
        """Notes the old files that match the patterns of tasks whose results are deleted (R189)."""
        spec, why = page.spec, _why_returned(page)
        folder = glob.escape(os.fsdecode(spec.files.return_to or spec.cwd))
        tasks, since = zip(_numbers(spec.numbers), self._values(page)), spec.submitted_unix_us / 1e6
        patterns = {each for number, (task, value) in tasks if task not in listed
                    for each in _expand(spec, spec.files.returned, value, number, glob.escape)}
        for pattern in patterns:
            paths = self._paths if pattern.strip("./*") else self._sent_paths
            for inside in "", "/**":
                for path in glob.iglob(f"{folder}/{pattern}{inside}", recursive=True):
                    if os.path.isfile(path) and os.path.getctime(path) < since:
                        paths[os.path.realpath(path)] = self._unfetched = why

    def _read_tasks(self, page: pb.ValuesReply, ended: set[int]) -> None:
        spec, batch = page.spec, page.batch
        folder = os.fsdecode(os.path.realpath(spec.files.return_to or spec.cwd))
        patterns = [*spec.files.returned, *spec.files.returned_failed]
        why = _why_returned(page) if patterns else _WRITES.format(batch)
        if patterns:
            self._unfetched = why
        else:
            self._unfinished = batch
        for number, (task, value) in zip(_numbers(spec.numbers), self._values(page)):
            if task in ended:
                continue
            for pattern in _expand(spec, patterns, value, number, glob.escape):
                is_glob = re.search(r"[*?[]", pattern)
                if not pattern.strip("./*") or (is_glob and len(self._globs) >= _GLOBS_MAX):
                    self._unfinished = batch
                elif is_glob:
                    self._globs[os.path.normpath(os.path.join(glob.escape(folder), pattern))] = why
                else:
                    self._paths[os.path.realpath(f"{folder}/{pattern}")] = why
            if self._unfinished == batch:
                script = " ".join(_expand(spec, spec.argv, value, number, str))
                for word in re.findall(rf">\s*({_WORD})", script):
                    self._sent_paths[os.path.realpath(os.path.join(folder, word))] = why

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


def _expand(spec: pb.Spec, words: Any, payload: bytes, number: int, quote: Any) -> list[str]:
    """Returns each word with the values of a task, once for each value that {} stands for."""
    values = [os.fsdecode(value) for value in (unpack(payload) if spec.packed else [payload])]
    known = {**dict(zip(spec.names, values)), "#": str(number),
             **{str(at): value for at, value in enumerate(values, 1)}}

    def fill(found: re.Match[str]) -> str:
        if (value := known.get(found[1])) is None:
            return found[0]
        if found[2] == "//":
            return str(quote(os.path.dirname(value) or "."))
        value = os.path.basename(value) if "/" in found[2] else value
        return str(quote(os.path.splitext(value)[0] if "." in found[2] else value))

    filled = []
    for word in words:
        for value in values:
            known[""] = value
            filled.append(re.sub(r"\{([^{}]*?)(//|/\.|/|\.|)\}", fill,
                                 os.fsdecode(word).replace(spec.replace or "{}", "{}")))
    return filled


def _matches(path: str, pattern: str) -> bool:
    is_as_deep = "**" in pattern or path.count("/") == pattern.count("/")
    return is_as_deep and fnmatch.fnmatchcase(path, pattern.replace("**/", "*"))


def _is_fetched(path: str, content: pb.Content, end_us: int) -> bool:
    """A file that has changed after the end of its task was fetched, and perhaps edited since."""
    try:
        return os.stat(path).st_mtime_ns > end_us * 1000 or Parcel().add(path) == content
    except (OSError, ValueError):
        return False
