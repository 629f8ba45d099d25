"""What each of the three files says of each batch, for verify.py."""
import hashlib
import zlib

FAULTS_SHOWN = 20
PIECE_ROWS, STORE_RECORD_ROWS = 2**32 - 3, 2**32 - 2  # in place of a batch
RESULT_OK = 0  # of enum Status


class Batch:
    def __init__(self, number):
        self.number = number
        # manifest
        self.in_manifest = False
        self.appended = 0
        self.drops_values = False  # appends may be missing, except for the last one. R203
        self.sealed = None
        self.closed_there = None
        # ledger
        self.in_ledger = False
        self.opened = False
        self.ledger_seal = None
        self.ends = {}          # task -> "ok" or "failed", of single tasks
        self.runs = bytearray() # by task: 1 for an OK that came in a run of them
        self.ok = self.failed = self.late = 0
        self.parts = {}         # (task, chunk, stream) -> {part: bytes}
        self.halves = {}        # task -> why its last result does not count
        self.released = set()   # tasks whose end is known though its row may be gone
        self.highest = -1
        self.closed = None      # (row, BatchClosed)
        # book
        self.report = None      # (row, BatchReport)

    def has_end(self, task):
        return task in self.ends or (task < len(self.runs) and self.runs[task] == 1)

    def end(self, task, how):
        self.ends[task] = how
        if how == "ok":
            self.ok += 1
        else:
            self.failed += 1
        self.halves.pop(task, None)

    def end_run(self, first, count):
        """All of a run are OK and news: then it costs nothing for each of them."""
        if len(self.runs) < first + count:
            self.runs.extend(bytes(first + count - len(self.runs)))
        if any(self.runs[first:first + count]):
            return False
        if self.ends and any(task in self.ends for task in range(first, first + count)):
            return False
        self.runs[first:first + count] = b"\1" * count
        self.ok += count
        if self.halves:
            for task in range(first, first + count):
                self.halves.pop(task, None)
        return True

    def total(self):
        """Of a closed batch: all its tasks."""
        closed = self.closed[1]
        if self.seal_at_end is not None:
            return self.seal_at_end
        # A task that was lost before it was durable may have ended all the same.
        return max(closed.ok + closed.failed + closed.cancelled_tasks, self.ok + self.failed)

    seal_at_end = None


def tasks_of(task_set):
    task = task_set.first
    yield task
    for i in range(1, task_set.count):
        task += task_set.delta[i - 1] if task_set.delta else 1
        yield task


def end_in(closed):
    return (closed.cancelled, closed.ok, closed.failed, closed.cancelled_tasks)


class Facts:
    """All that stands in the rows, and what is wrong with a row where it stands."""
    def __init__(self, records):
        self.fanmill, self.records = records
        self.batches = {}
        self.present = {"book.db": set(), "manifest.db": set(), "ledger.db": set()}
        self.reported = set()
        self.missing = {}
        self.tokens = 0
        self.forgot_reports = False
        self.forgot = {"book.db": False, "manifest.db": False, "ledger.db": False}
        self.faults = []  # (batch or 0, sentence)

    def batch(self, number):
        return self.batches.setdefault(number, Batch(number))

    def fault(self, file, row, batch, task, text):
        where = file + (" row %d" % row if row else "")
        where += ", batch %d" % batch if batch else ""
        where += ", task %d" % (task + 1) if task is not None else ""
        self.faults.append((batch, where + ": " + text))

    def read(self, journal):
        expected = 1
        missing = []
        take = {"book.db": self.take_book, "manifest.db": self.take_manifest,
                "ledger.db": self.take_ledger}[journal.name]
        if journal.name == "ledger.db":
            for row in journal.rows(batch=0):
                if row.sound and not row.is_frame:
                    self.take_released(self.records.LedgerRecord.FromString(row.bytes))
        for row in journal.rows():
            missing.extend(range(expected, min(row.sequence, expected + FAULTS_SHOWN)))
            self.missing[journal.name] = self.missing.get(journal.name, 0) + row.sequence - expected
            expected = row.sequence + 1
            of_store = journal.name == "ledger.db" and row.batch in (PIECE_ROWS, STORE_RECORD_ROWS)
            if not row.sound:
                self.fault(journal.name, row.sequence, 0 if of_store else row.batch, None,
                           "not what was written (CRC)")
                continue
            self.present[journal.name].add(0 if of_store else row.batch)
            try:
                (self.take_store if of_store else take)(row)
            except Exception as error:  # pylint: disable=broad-except
                if "DecodeError" not in type(error).__name__:
                    raise
                self.fault(journal.name, row.sequence, row.batch, None, "cannot be parsed")
        last = journal.last()
        if journal.committed > last:
            self.fault(journal.name, last + 1, 0, None,
                       "rows that were committed are gone: %d" % (journal.committed - last))
        if last >= expected:
            missing.extend(range(expected, min(last + 1, expected + FAULTS_SHOWN)))
            self.missing[journal.name] = self.missing.get(journal.name, 0) + last + 1 - expected
        return missing

    def take_book(self, row):
        record = self.records.BookRecord.FromString(row.bytes)
        fact = record.WhichOneof("fact")
        if fact is None or row.is_frame:
            self.fault("book.db", row.sequence, row.batch, None, "says nothing")
        elif fact == "batch":
            self.batch(record.batch.batch)
        elif fact == "bygone":
            self.forgot["book.db"] = True
            if record.bygone.ended.step:
                self.forgot_reports = True
                self.forgot["manifest.db"] = self.forgot["ledger.db"] = True
        elif fact == "report":
            batch = self.batch(record.report.batch)
            self.reported.add(batch.number)
            if batch.report is None:
                batch.report = (row.sequence, record.report)
            elif end_in(batch.report[1].summary) != end_in(record.report.summary):
                self.fault("book.db", row.sequence, batch.number, None,
                           "reports another end than row %d" % batch.report[0])

    def take_manifest(self, row):
        record = self.records.ManifestRecord.FromString(row.bytes)
        fact = record.WhichOneof("fact")
        if fact == "forgotten" and row.batch == 0:
            self.tokens += 1
            self.forgot["manifest.db"] |= self.tokens >= 256  # R80: older ones are deleted
            return
        if fact is None or row.is_frame or record.batch != row.batch:
            self.fault("manifest.db", row.sequence, row.batch, None, "is no fact of its batch")
            return
        batch = self.batch(row.batch)

        def complain(text):
            self.fault("manifest.db", row.sequence, row.batch, None, text)
        if (fact == "opened") == batch.in_manifest:
            complain("opened again" if batch.in_manifest else "comes before its batch was opened")
        batch.in_manifest = True
        self.forgot["ledger.db"] |= record.opened.spec.HasField("files")  # R180
        batch.drops_values |= record.opened.spec.drops_values
        self.forgot["manifest.db"] |= batch.drops_values or record.restarted.attempt > 1  # R282
        over = batch.sealed is not None or batch.closed_there is not None
        if fact == "appended":
            if over:
                complain("appends after the seal or the end")
            elif record.appended.first < batch.appended or (
                    record.appended.first > batch.appended and not batch.drops_values):
                complain("appends from task %d on, behind %d tasks" %
                         (record.appended.first + 1, batch.appended))
            batch.appended = max(batch.appended, record.appended.first + record.appended.count)
        elif fact == "sealed":
            if over:
                complain("seals again, or after the end")
            elif record.sealed.tasks != batch.appended:
                complain("seals %d tasks of %d" % (record.sealed.tasks, batch.appended))
            batch.sealed = record.sealed.tasks
        elif fact in ("steered", "halted"):
            shares = record.steered.action in (record.steered.SHARE, record.steered.UNSHARE)
            if batch.closed_there is not None and not shares:
                complain("steers the batch after its end")
            elif fact == "steered" and record.steered.batch != row.batch:
                complain("steers another batch")
            elif sum(record.steered.tasks.step) > batch.appended and not batch.drops_values:
                complain("cancels a task that was not appended")
        elif fact == "closed":
            if batch.closed_there is not None:
                complain("closes again")
            batch.closed_there = (row.sequence, record.closed)

    def take_store(self, row):
        """Checks the hash of a plain piece. Python's library cannot read a compressed one."""
        self.forgot["ledger.db"] = True  # R180: the store deletes rows without a record of it.
        if row.batch != PIECE_ROWS:
            return
        piece = self.fanmill.Piece.FromString(row.bytes)
        check = (zlib.crc32(piece.bytes).to_bytes(4, "little")  # R225
                 if piece.name.startswith(b"fanmill-sum:")
                 else hashlib.sha256(piece.bytes).digest())
        if not piece.is_compressed and not piece.name.endswith(check):
            self.fault("ledger.db", row.sequence, 0, None, "the piece does not match its SHA-256")

    def take_ledger(self, row):
        if row.is_frame:
            envelope = self.fanmill.Envelope.FromString(row.bytes)
            body = envelope.WhichOneof("body")
            if body not in ("results", "output") or getattr(envelope, body).batch != row.batch:
                self.fault("ledger.db", row.sequence, row.batch, None, "is no result of its batch")
                return
            batch = self.batch(row.batch)
            batch.in_ledger = True
            if body == "results":
                self.take_results(row, batch, envelope.results)
            else:
                self.take_part(row, batch, envelope.output)
            return
        record = self.records.LedgerRecord.FromString(row.bytes)
        fact = record.WhichOneof("fact")
        if fact == "ventilator_epoch":
            return
        if fact in ("forgotten", "released"):
            self.forgot["ledger.db"] = True
            return
        told = getattr(record, fact) if fact else None
        if fact is None or (told if fact in ("read", "delivered") else told.batch) != row.batch:
            self.fault("ledger.db", row.sequence, row.batch, None, "is no fact of its batch")
            return
        batch = self.batch(row.batch)
        batch.in_ledger = True
        if fact == "opened":
            batch.opened = True
        elif fact == "sealed":
            self.take_seal(row, batch, record.sealed.tasks)
        elif fact == "final_failed":
            self.take_final_failed(row, batch, record.final_failed.task)
        elif fact == "closed":
            self.take_closed(row, batch, record.closed)

    def take_released(self, record):
        """R105: rows went to their reader; the newest of these says what stood in all of them."""
        if record.WhichOneof("fact") != "released":
            return
        told = record.released
        batch = self.batch(told.batch)
        batch.ends, batch.ok, batch.failed = {}, 0, 0
        batch.in_ledger, batch.opened = True, told.opened
        batch.ledger_seal = told.tasks if told.sealed else None
        for how, ranges in (("ok", told.ok), ("failed", told.failed)):
            at = 0
            for gap, length in zip(ranges.step[::2], ranges.step[1::2]):
                for task in range(at + gap, at + gap + length):
                    batch.end(task, how)
                at += gap + length
        batch.released = set(batch.ends)

    def known_tasks(self, batch):
        if batch.sealed is not None:
            return batch.sealed
        return batch.ledger_seal if batch.ledger_seal is not None else 1 << 40

    def is_stray(self, row, batch, task):
        if task < self.known_tasks(batch):
            batch.highest = max(batch.highest, task)
            return False
        self.fault("ledger.db", row.sequence, batch.number, task, "was never appended")
        return True

    def take_part(self, row, batch, part):
        if self.is_stray(row, batch, part.task) or batch.closed or batch.has_end(part.task):
            return
        key = (part.task, part.chunk, part.stream)
        batch.parts.setdefault(key, {}).setdefault(part.part, len(part.bytes))

    def take_results(self, row, batch, chunk):
        count = chunk.tasks.count
        if chunk.status and len(chunk.status) != count:
            self.fault("ledger.db", row.sequence, batch.number, None, "has too few statuses")
            return
        plain = not (batch.closed or chunk.large or chunk.status or chunk.tasks.delta)
        first = chunk.tasks.first
        if plain and first + count <= self.known_tasks(batch) and batch.end_run(first, count):
            batch.highest = max(batch.highest, first + count - 1)
            return
        if not batch.closed and not self.parts_are_there(row, batch, chunk):
            return
        for i, task in enumerate(tasks_of(chunk.tasks)):
            if self.is_stray(row, batch, task):
                continue
            if not batch.closed and task in batch.released:
                continue
            if batch.closed or batch.has_end(task):
                batch.late += 1
            elif not chunk.status or chunk.status[i] == RESULT_OK:
                batch.end(task, "ok")

    def parts_are_there(self, row, batch, chunk):
        """R64: all parts of its large outputs are in rows before this one, or it does not count."""
        wrong = []
        for large in chunk.large:
            if batch.has_end(large.task) or large.parts == 0:
                continue
            parts = batch.parts.get((large.task, chunk.chunk, large.stream), {})
            lacking = [i for i in range(large.parts) if i not in parts]
            if lacking:
                for task in tasks_of(chunk.tasks):
                    if not batch.has_end(task):
                        batch.halves[task] = "its result in row %d lacks part %d of %d" % (
                            row.sequence, lacking[0] + 1, large.parts)
                return False
            size = sum(parts[i] for i in range(large.parts))
            if size != large.size:
                wrong.append((large.task, "an output of %d bytes has parts of %d" %
                              (large.size, size)))
        for task, text in wrong:
            self.fault("ledger.db", row.sequence, batch.number, task, text)
        return True

    def take_seal(self, row, batch, tasks):
        if batch.ledger_seal is not None and batch.ledger_seal != tasks:
            self.fault("ledger.db", row.sequence, batch.number, None,
                       "seals %d tasks, and %d were sealed before" % (tasks, batch.ledger_seal))
            return
        if batch.highest >= tasks:
            self.fault("ledger.db", row.sequence, batch.number, batch.highest,
                       "has a result, and %d tasks are sealed" % tasks)
        batch.ledger_seal = tasks

    def take_final_failed(self, row, batch, task):
        if self.is_stray(row, batch, task):
            return
        if batch.closed:
            self.fault("ledger.db", row.sequence, batch.number, task, "FINAL_FAILED after CLOSED")
        elif task in batch.released:
            return
        elif batch.has_end(task):
            self.fault("ledger.db", row.sequence, batch.number, task,
                       "FINAL_FAILED, and it had its end (%s)" % batch.ends.get(task, "ok"))
        else:
            batch.end(task, "failed")

    def take_closed(self, row, batch, closed):
        def complain(text, task=None):
            self.fault("ledger.db", row.sequence, batch.number, task, text)
        if batch.closed:
            complain("CLOSED again")
            return
        batch.closed = (row.sequence, closed)
        batch.seal_at_end = batch.ledger_seal
        ends = batch.ok + batch.failed
        said = closed.ok + closed.failed + closed.cancelled_tasks
        if closed.cancelled:
            # What was on its way to the disk when the cancel came stands before CLOSED, and counts.
            other_sum = batch.ledger_seal is not None and said != batch.total()
            if other_sum or closed.ok > batch.ok or closed.failed > batch.failed:
                complain("CLOSED says %d ok, %d failed of %d, and there are %d and %d of %d" % (
                    closed.ok, closed.failed, said, batch.ok, batch.failed, batch.total()))
            elif ends > batch.total():
                complain("CLOSED with more ends than tasks")
            return
        if batch.ledger_seal is None:
            complain("CLOSED as done without a seal")
        elif ends < batch.ledger_seal:
            without = [t for t in range(min(batch.ledger_seal, ends + FAULTS_SHOWN))
                       if not batch.has_end(t)]
            for task in without[:FAULTS_SHOWN]:
                complain("CLOSED, and it has no end: " + batch.halves.get(task, "no result counts"),
                         task)
        if (closed.ok, closed.failed, closed.cancelled_tasks) != (batch.ok, batch.failed, 0):
            complain("CLOSED says %d ok, %d failed, %d cancelled, and there are %d and %d" % (
                closed.ok, closed.failed, closed.cancelled_tasks, batch.ok, batch.failed))
