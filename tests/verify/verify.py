#!/usr/bin/env python3
"""Proves from the durable files of a cluster that every task of its batches has exactly one end. It
is the second opinion on `fanmill verify`: written from the definitions (proto/PROTOCOL.md, the
comments of proto/*.proto), in another language, on another reading of SQLite and protobuf, with none
of its code.

  tests/verify/verify.py [--state DIR] [BATCH...|all]

Exit codes: 0 nothing is wrong, 1 something is, 2 usage (no such batch or file), 5 cannot be read,
77 Debian's python3-protobuf or protoc is not there.
"""
import argparse
import os
import sqlite3
import subprocess
import sys
import tempfile

from facts import FAULTS_SHOWN, Facts, end_in
from journal_files import UNREADABLE, USAGE, Changed, Journal, give_up, pin_together

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
OK, FAULT, SKIPPED = 0, 1, 77
READINGS = 100


def load_records():
    """The modules of the two .proto files, which protoc makes on the spot."""
    try:
        import google.protobuf  # pylint: disable=import-outside-toplevel,unused-import
    except ImportError:
        give_up(SKIPPED, "%s lacks protobuf: install python3-protobuf, and run this with "
                "/usr/bin/python3" % sys.executable)
    with tempfile.TemporaryDirectory() as folder:
        try:
            subprocess.run(["protoc", "-I" + ROOT, "--python_out=" + folder,
                            "proto/fanmill.proto", "proto/records.proto"], cwd=ROOT, check=True)
        except OSError:
            give_up(SKIPPED, "protoc is not installed")
        sys.path.insert(0, folder)
        sys.dont_write_bytecode = True
        from proto import fanmill_pb2, records_pb2  # pylint: disable=import-outside-toplevel
        sys.path.pop(0)
    return fanmill_pb2, records_pb2


class Verdict:
    """What the three together prove."""

    def __init__(self, facts):
        self.facts = facts

    def judge_gaps(self, missing):
        """Only whole batches that have ended are forgotten; book and ledger say so themselves."""
        facts, present = self.facts, self.facts.present
        forgot = {
            "book.db": False,
            "manifest.db": bool((facts.reported | present["ledger.db"] - {0}) - present["manifest.db"]),
            "ledger.db": any(n not in present["ledger.db"] or self.was_dropped(facts.batches[n])
                             for n in facts.reported),
        }
        for name, rows in missing.items():
            if rows and not forgot[name] and not facts.forgot[name]:
                shown = ", ".join(str(row) for row in rows[:FAULTS_SHOWN])
                facts.fault(name, rows[0], 0, None, "rows are missing, %d in all (%s ...), and no "
                            "batch was forgotten" % (facts.missing[name], shown))

    def was_dropped(self, batch):
        """R68: its results went to make room; what came after that is of no batch any more."""
        if batch.report is None or not self.facts.missing.get("ledger.db"):
            return False
        if batch.closed and not batch.closed[1].cancelled:
            return False
        summary = batch.report[1].summary
        counted = not summary.cancelled or summary.ok + summary.failed > 0
        return not batch.in_ledger or (counted and not batch.opened and batch.ledger_seal is None)

    def judge(self, batch):
        """What is to be said of the batch."""
        def complain(file, row, text):
            self.facts.fault(file, row, batch.number, None, text)
        if self.was_dropped(batch):
            end = end_in(batch.report[1].summary)
            return "ended, no longer provable: its results were dropped; reported %d ok, %d failed, " \
                   "%d cancelled" % end[1:]
        only_values = batch.closed_there and not batch.report and not batch.in_ledger
        if only_values and self.facts.forgot_reports:
            return "ended long ago: only its values are left"  # for a moment. R135
        if batch.closed is None and (batch.report or batch.closed_there):
            complain("ledger.db", 0, "is over, but not CLOSED")
        if not batch.in_manifest:
            if batch.closed is None and batch.report is None:
                complain("manifest.db", 0, "lives, but has no tasks")
            elif not self.facts.missing.get("manifest.db"):
                complain("manifest.db", 0, "was never there")
        elif batch.ledger_seal is not None and batch.ledger_seal != batch.sealed:
            complain("ledger.db", 0, "seals %s tasks, the manifest %s" % (batch.ledger_seal,
                                                                         batch.sealed))
        if batch.closed is None:
            return "not ended: %d tasks, %d ok, %d failed" % (batch.appended, batch.ok, batch.failed)
        row, closed = batch.closed
        total = batch.total()
        cancelled = max(0, total - batch.ok - batch.failed) if closed.cancelled else 0
        end = (closed.cancelled, batch.ok, batch.failed, cancelled)
        if batch.in_manifest and total < batch.appended:
            complain("ledger.db", row, "%d tasks are CLOSED of %d" % (total, batch.appended))
        if batch.closed_there and end_in(batch.closed_there[1]) != end:
            complain("manifest.db", batch.closed_there[0], "has another end than the ledger")
        if batch.report:
            row, report = batch.report
            phases = self.facts.fanmill
            phase = phases.BATCH_CANCELLED if closed.cancelled else (
                phases.BATCH_FAILED if batch.failed else phases.DONE)
            if end_in(report.summary) != end or report.phase != phase:
                complain("book.db", row, "reports another end than the ledger has")
            elif report.summary.tasks not in (0, total):
                complain("book.db", row, "reports %d tasks of %d" % (report.summary.tasks, total))
        return "%s: %d tasks, %d ok, %d failed, %d cancelled, %d late%s" % (
            "proven" if batch.report else "closed, not reported yet", total, *end[1:], batch.late,
            "" if batch.in_manifest else " (not in the manifest any more)")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("--state", default=os.environ.get("FANMILL_STATE"))
    parser.add_argument("batch", nargs="*")
    arguments = parser.parse_args()
    if not arguments.state or not all(b == "all" or b.isdigit() for b in arguments.batch):
        give_up(USAGE, "usage: verify.py --state DIR [BATCH...|all]")
    wanted = set() if "all" in arguments.batch else {int(b) for b in arguments.batch}
    records = load_records()
    for _ in range(READINGS):
        try:
            return verify(arguments.state, wanted, records)
        except Changed as changed:
            what = str(changed)
    give_up(UNREADABLE, what + " is written each time it is read: try again")
    return None


def verify(state, wanted, records):
    journals = [Journal(os.path.join(state, path), os.path.basename(path)[:-3])
                for path in ("controller/book.db", "ventilator/manifest.db", "sink/ledger.db")]
    before = pin_together(journals)
    facts = Facts(records)
    missing = {journal.name: facts.read(journal) for journal in journals}
    for journal, version in zip(journals, before):
        if journal.alone and journal.version() != version:
            raise Changed(journal.path)
    for number in sorted(wanted - set(facts.batches)):
        give_up(USAGE, "there is no batch %d" % number)
    verdict = Verdict(facts)
    verdict.judge_gaps(missing)
    told = [(n, verdict.judge(facts.batches[n])) for n in sorted(wanted or facts.batches)]
    faults = [text for batch, text in facts.faults if batch in wanted or batch == 0 or
              not wanted or "CRC" in text]
    for text in faults[:FAULTS_SHOWN]:
        print(text)
    if len(faults) > FAULTS_SHOWN:
        print("and %d more" % (len(faults) - FAULTS_SHOWN))
    wrong = {batch for batch, _ in facts.faults}
    for number, text in told:
        print("batch %d: %s" % (number, text.replace("proven", "WRONG", 1) if number in wrong else text))
    return FAULT if faults else OK


if __name__ == "__main__":
    try:
        sys.exit(main())
    except sqlite3.Error as failed:
        give_up(UNREADABLE, str(failed))
