"""Files, references, and values above 1 MiB (R175, R176, R177, R178, R179)."""
import os
import random
import tempfile
import unittest

import fanmill
import rig
from fanmill import fanmill_pb2 as pb
from functions import read_files, same
from support import harness

NOISE = random.Random(1).randbytes((3 << 20) + 1)  # it travels plain
TEXT = b"a worker compresses this\n" * 100_000


def setUpModule():
    os.environ["FANMILL_CACHE"] = unittest.enterModuleContext(tempfile.TemporaryDirectory())


class Files(rig.LocalTest):
    def test_carries_large_values_and_results(self):
        items = [b"a", NOISE, b"", TEXT, bytes((1 << 20) + 1), b"z"]
        self.assertTrue(list(self.cluster.map(same, items, codec="bytes")) == items)
        batch = self.cluster.submit(same, items, codec="bytes")
        results = sorted(batch.results(inputs=True), key=lambda result: result.task)
        self.assertTrue([(each.input, each.value) for each in results] == [*zip(items, items)])
        with self.cluster.caller(same) as call:
            self.assertTrue(call(["x" * (2 << 20)]) == ["x" * (2 << 20)])

    def test_gives_tasks_common_files_and_their_own(self):
        (self.folder / "noise").write_bytes(NOISE)
        files = {"in/noise": self.folder / "noise", "small": b"s", "empty": b""}

        def items(batch):
            text = batch.put(TEXT)
            self.assertTrue(batch.get(text) == TEXT)
            yield fanmill.Item("own small", {"own": text})
            yield "in/noise empty"
            yield fanmill.Item("own", {"own": bytearray(257)})

        values = list(self.cluster.map(read_files, items, codec="bytes", files=files))
        self.assertTrue(values == [TEXT + b"|s", NOISE + b"|", bytes(257)])

    def test_gives_a_command_its_files(self):
        cat = fanmill.Command("sh", "-c", 'cat "$FANMILL_FILES"/{}')
        items = [fanmill.Item("own", {"own": b"mine"}), "own"]
        mine, absent = self.cluster.map(cat, items, files={}, return_exceptions=True)
        self.assertEqual(mine, b"mine")
        self.assertIn("No such file", str(absent))

    def test_names_wrong_arguments(self):
        for error, text, work, items, files in (
                (ValueError, "invalid file name", same, [1], {"../a": b""}),
                (ValueError, "not a regular file", same, [1], {"a": self.folder}),
                (FileNotFoundError, "absent", same, [1], {"a": "/absent"}),
                (TypeError, "must map", same, [1], ["a"]),
                (ValueError, "a handler of the workers", "noop", [""], {"a": b""}),
                (ValueError, "needs the option files", same, [fanmill.Item(1, {})], None)):
            with self.subTest(text), self.assertRaisesRegex(error, text):
                self.cluster.submit(work, items, files=files)
        batch = self.cluster.submit("noop", [""])
        list(batch.results())
        self.assertRaisesRegex(fanmill.Cancelled, "has ended", batch.put, TEXT)
        self.assertRaisesRegex(fanmill.Error, "has lost", batch.get,
                               fanmill.Reference(999, os.urandom(32)))


class Restarts(rig.Test):
    def test_a_transfer_waits_for_the_sink(self):
        parts = self.enterContext(rig.Parts(self.folder))
        with parts.connect() as cluster:
            def items(batch):
                parts.kill("sink")
                parts.start("sink")
                yield NOISE
            self.assertTrue(list(cluster.map(same, items, codec="bytes")) == [NOISE])


class NoWorker(rig.Test):
    def setUp(self):
        super().setUp()
        self.parts = self.enterContext(rig.Parts(self.folder, has_worker=False))
        self.cluster = self.enterContext(self.parts.connect())
        self.value = NOISE[:2_000_000]

    def test_a_batch_accepts_a_large_value_before_a_worker_has_joined(self):
        batch = self.cluster.submit(same, [self.value], codec="bytes")
        self.parts.start("worker")
        self.assertTrue([result.value for result in batch.results()] == [self.value])

    def test_an_executor_accepts_a_large_value_before_a_worker_has_joined(self):
        with fanmill.Executor(cluster=self.cluster) as pool:
            future = pool.submit(bytes, self.value)
            rig.until(lambda: any(batch.tasks for batch in
                                  self.cluster._connection.command(pb.Command.STATUS).batches))
            self.parts.start("worker")
            self.assertTrue(future.result(rig.LONG_S) == self.value)


if __name__ == "__main__":
    harness.main()
