"""The result of a task, and how it is made of the sink's rows."""
from __future__ import annotations

import collections
import dataclasses
import re
from typing import Any, Callable, Iterable, Iterator

from . import fanmill_pb2 as pb
from ._downloader import Download
from ._errors import Error, TaskFailed, printable
from ._store import Lost, Store
from ._system import SIGNALS

_STATUS_NAMES = {number: name.lower() for name, number in pb.Status.items()}
_SIGNAL_NAMES = {number: f" ({name})" for name, number in reversed(SIGNALS.items())}
_OWN_FOLDER = b"this host has its own folder"
_LACKS = {"failed": rb"\n(ModuleNotFound|Import)Error: .*\n$",
          "not_started": rb"No module named|ImportError|not found|option: -P|needs this file"}
_ERROR_BYTES_MAX = 64 << 10


@dataclasses.dataclass(slots=True)
class Result:
    """The end of one task."""

    task: int  # the position of its item, from 0
    value: Any  # None if the task failed
    status: str  # ok, failed, signalled, timed_out, not_started, lost or cancelled
    code: int  # the exit code, or the number of the signal
    stdout: bytes
    stderr: bytes
    attempt: int  # from 1
    run_time: float  # seconds
    worker: int
    host: str
    slot: int  # from 1; 0 for a lost task, like `start`
    start: float  # seconds since 1970, by the worker's clock
    input: Any = None  # the item, if the caller passes inputs=True
    cpu_s: float | None = None  # CPU time; None if it is unknown, as for a function or a tool
    peak_memory_bytes: int | None = None  # likewise; also None for a short and small task
    items: dict[str, list[str]] | None = None  # of each needed resource, such as {"gpu": ["1"]}

    @property
    def ok(self) -> bool:
        return self.status == "ok"

    @property
    def error(self) -> str:
        """Returns how and why the task failed, or "" if it succeeded."""
        if self.ok:
            return ""
        how = {"failed": f"failed with code {self.code}",
               "signalled": f"killed by signal {self.code}{_SIGNAL_NAMES.get(self.code, '')}"
               }.get(self.status, self.status.replace("_", " "))
        why = printable(self.stderr[-_ERROR_BYTES_MAX:].decode(errors="backslashreplace").rstrip())
        return f"{how}: {why}" if why else how


class ResultDecoder:
    """Decodes the pages of one batch in their order. Raises Error if results are missing (R111)."""

    def __init__(self, decode: Callable[[Any], Any], store: Store, cure: str = "") -> None:
        """`cure` follows the error of a Python tool that lacks its interpreter or a module."""
        self._cure = cure.encode()
        self._decode = decode
        self._store = store
        self._parts: dict[tuple[int, int], list[bytes]] = {}  # by task and stream
        self._downloads: collections.deque[Download] = collections.deque()  # in the order of use
        self._unfetched = 0  # the large values that values() has left in the store
        self._arriving: collections.deque[pb.TerminalRow] = collections.deque()
        self._count = 0
        self._sum = 0  # of the counted tasks

    def results(self, page: pb.ReadReply) -> Iterator[Result]:
        rows = [*page.rows]
        for row in rows:
            if row.attachment:
                self._request(row)
        return self._results(page, rows)

    def results_at_hand(self, page: pb.ReadReply) -> Iterator[Result]:
        """Never waits. The results with large values follow through take_arriving()."""
        others = []
        for row in page.rows:
            if row.attachment and self._request(row):
                self._arriving.append(row)
                self._count += 1
                self._sum += row.task
            else:
                others.append(row)
        if self._arriving:
            self._store.ask_more()
        return self._results(page, others)

    def has_arrived(self) -> bool:
        return bool(self._arriving) and self._downloads[0].has_ended()

    def take_arriving(self, waits: bool) -> Iterator[Result]:
        while self._arriving and (waits or self.has_arrived()):
            yield self._counted_result(self._arriving.popleft())

    def values(self, page: pb.ReadReply) -> dict[int, Any]:
        """Returns a value or a TaskFailed for each task. This is much faster than results().

        A large value stays in the store until the caller needs it: it passes that row to fetch().
        """
        decode = self._decode
        values = {}
        others = []
        for row in page.rows:
            if (value := row.value) and not row.stderr_bytes:  # a task with a value has succeeded
                values[row.task] = decode(value)
            elif row.attachment and pb.Attachment.FromString(row.attachment).HasField("value"):
                values[row.task] = row
                self._unfetched += 1
            else:
                others.append(row)
        self._count += len(values)
        self._sum += sum(values)
        for result in self._results(page, others):
            values[result.task] = result.value if result.ok else TaskFailed(result)
        return values

    def fetch_ahead(self, values: dict[int, Any], tasks: Iterable[int]) -> None:
        """The caller will fetch the large values of these tasks, up to the first absent task."""
        for task in tasks if self._unfetched else ():
            if task not in values:
                break
            if type(values[task]) is pb.TerminalRow:
                self._request(values[task])

    def fetch(self, row: pb.TerminalRow) -> Any:
        """REQUIRES: fetch_ahead()."""
        self._unfetched -= 1
        result = self._counted_result(row)
        return result.value if result.ok else TaskFailed(result)

    def _request(self, row: pb.TerminalRow) -> bool:
        """Returns False if the row has no large value."""
        attachment = pb.Attachment.FromString(row.attachment)
        if row.part or not attachment.HasField("value"):
            return False
        self._downloads.append(self._store.request(attachment.value))
        return True

    def _counted_result(self, row: pb.TerminalRow) -> Result:
        result, = self._results(pb.ReadReply(), [row])
        self._count -= 1
        self._sum -= row.task
        return result

    def _results(self, page: pb.ReadReply, rows: Iterable[pb.TerminalRow]) -> Iterator[Result]:
        for row in rows:
            first, status = row.task, _STATUS_NAMES.get(row.status, "failed")
            if row.part:
                if status != "ok":
                    verb = "deleted, to make room, the" if page.has_gaps else "lost"
                    raise Error(f"the sink has {verb} output of item {first} of batch {page.batch}")
                self._parts.setdefault((first, row.stream), []).append(row.bytes)
                continue
            err: bytes
            out, err = row.stdout_bytes, row.stderr_bytes
            if self._parts:
                out = b"".join([*self._parts.pop((first, 1), ()), out])
                err = b"".join([*self._parts.pop((first, 2), ()), err])
            if row.dropped and status == "ok" and not _has_value(row):  # stdout is the value
                status = "lost"
                err = b"%bthe worker dropped %d bytes, so the output is cut\n" % (err, row.dropped)
            if status in _LACKS and (self._cure or _OWN_FOLDER in err):
                err = _with_cure(err, status, self._cure)
            data: bytes | memoryview = row.value or out
            if row.attachment:
                attachment = pb.Attachment.FromString(row.attachment)
                self._store.has_returned_files |= attachment.HasField("files")
                try:
                    if attachment.HasField("value"):
                        data = self._store.take_result(first, self._downloads.popleft())
                except Lost as why:
                    status, err = "lost", b"%b%b\n" % (err, str(why).encode())
            value = self._decode(data) if status == "ok" else None
            start, run = row.start_unix_us / 1e6, row.run_us / 1e6
            shared = (value, status, row.code, out, err, row.attempt, run, row.worker, row.host,
                      row.slot)
            cpu, peak = row.cpu_us / 1e6 or None, row.peak_kib * 1024 or None
            items = _parse_items(row.items) if row.items else None
            for n in range(row.more + 1):
                self._count += 1
                self._sum += first + n
                yield Result(first + n, *shared, start and start + n * run, None, cpu, peak, items)
        missing = page.closed.ok + page.closed.failed - self._count
        if missing > 0 and page.has_gaps:
            raise Error(f"the sink has deleted {missing} of the results of batch {page.batch} to "
                        "make room, after an earlier reader had received them")
        if missing > 0:
            raise Error(f"the sink has lost {missing} of the results of batch {page.batch}")
        # A sink that has returned with an older state may repeat some results in place of others.
        tasks = page.closed.ok + page.closed.failed
        if tasks and not page.closed.cancelled and self._sum != tasks * (tasks - 1) // 2:
            raise Error(f"the sink has lost results of batch {page.batch} that were already read, "
                        "and their tasks ran again; read the results from the start")


def _with_cure(error: bytes, status: str, cure: bytes) -> bytes:
    if _OWN_FOLDER in error:
        cure = b'In Python, send the files with files=, or accept each host\'s own with cwd="."'
    elif status == "not_started" and b"--cwd" in error:
        cure = b'In Python, pass a directory that the hosts have, such as cwd="/"'
    elif not re.search(_LACKS[status], error):
        return error
    return b"%b\n%b\n" % (error.rstrip(), cure)


def _has_value(row: pb.TerminalRow) -> bool:
    return bool(row.value or pb.Attachment.FromString(row.attachment).HasField("value"))


def _parse_items(text: bytes) -> dict[str, list[str]]:
    words = (word.partition("=") for word in text.decode(errors="replace").split(" "))
    return {resource: items.split(",") for resource, _, items in words}
