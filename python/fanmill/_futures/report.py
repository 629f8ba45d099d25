"""The report of an Executor, which a notebook displays as the report page."""
from __future__ import annotations

import dataclasses
import html
import os
import subprocess
import tempfile

from .._batch import Batch, Report
from .._connection import Connection
from .._errors import Error, printable
from .._software import find_programs


@dataclasses.dataclass
class Counts:
    """The calls that have ended."""

    ok: int = 0
    failed: int = 0
    cancelled: int = 0


@dataclasses.dataclass(frozen=True)
class CallReport(Report):
    """`ok`, `failed` and `cancelled` count calls. `workers` and the page count tasks."""

    tasks: int = 0  # each of them holds one call or more
    html: str = dataclasses.field(default="", repr=False)  # the page; empty if it was not made
    why_no_page: str = dataclasses.field(default="", repr=False)

    def _repr_html_(self) -> str:
        failed = f"<b>{self.failed:,} failed</b>" if self.failed else "0 failed"
        counts = (f"<p>{self.ok:,} calls succeeded, {failed} and {self.cancelled:,} were "
                  f"cancelled. They ran in {self.tasks:,} tasks. The page counts tasks, and a task "
                  "also succeeds if its calls raise exceptions.</p>")
        if not self.html:
            return f"{counts}<p>There is no page: {html.escape(self.why_no_page)}</p>"
        return (f'{counts}<iframe title="Fanmill report" sandbox="allow-scripts" style="width: '
                f'100%; height: 640px; border: 0; resize: vertical" '
                f'srcdoc="{html.escape(self.html)}"></iframe>')


def make_report(connection: Connection, batch: int, counts: Counts, withdrawn: int) -> CallReport:
    tasks = Batch(connection, batch, "bytes", None).report()
    try:
        page, why_no_page = _make_page(connection, batch), ""
    except (Error, OSError) as error:
        page, why_no_page = "", str(error)
    unreported = max(0, withdrawn - tasks.withdrawn)  # The controller may be behind.
    return CallReport(**{**vars(tasks), **vars(counts)}, html=page, why_no_page=why_no_page,
                      tasks=tasks.ok + max(0, tasks.failed - unreported))


def _make_page(connection: Connection, batch: int) -> str:
    access = connection.access
    with tempfile.TemporaryDirectory() as folder:
        command = [f"{find_programs('the report page')}/fanmill", "report", str(batch),
                   "--html", f"{folder}/page", "--controller", access.endpoint]
        if access.key:
            with open(os.open(f"{folder}/key", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
                file.write(access.ticket.text if access.ticket else b"%b %b\n" % access.key)
            command += ["--key", f"{folder}/key"]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True,
                              env={name: value for name, value in os.environ.items()
                                   if name != "FANMILL_KEY"})
        if not os.path.exists(f"{folder}/page"):
            raise Error(printable(done.stderr.decode(errors="replace").strip()))
        with open(f"{folder}/page", encoding="utf-8", errors="replace") as page:
            return page.read()
