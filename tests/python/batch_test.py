"""submit(), and the results, the report and the cancellation of a batch."""
import itertools
import json

import fanmill
import rig
from functions import act, same
from support import harness


class Batch(rig.LocalTest):
    def test_outlives_its_connection(self):
        gate = self.folder / "gate"
        with self.cluster.clone() as other:
            number = other.submit(act, [("await", str(gate))]).id
        batch = self.cluster.batch(number, codec="json")
        with self.assertRaises(fanmill.Timeout):
            next(batch.results(timeout=0))
        gate.touch()
        self.assertEqual([result.value for result in batch.results()], [str(gate)])

    def test_the_report_agrees_with_the_command(self):
        batch = self.cluster.submit(act, [("", 1), ("fail", 2), ("", 3)])
        self.assertEqual(len(list(batch.results())), 3)
        rig.until(lambda: batch.report().efficiency is not None)
        report = batch.report()
        self.assertEqual((report.phase, report.ok, report.failed, report.workers),
                         ("failed", 2, 1, {"local": 3}))
        printed = json.loads(self.command("report", "--json", str(batch.id)).stdout)
        self.assertAlmostEqual(report.efficiency, printed["efficiency"], 2)
        self.assertAlmostEqual(report.elapsed, printed["elapsed_s"])
        self.assertFalse(batch.cancel())

    def test_nothing_runs_after_a_cancel(self):
        batch = self.cluster.submit(act, [("hang", f"{self.folder}/{n}") for n in range(2)])
        pids = [rig.text_of(self.folder / str(n)) for n in range(2)]
        self.assertTrue(batch.cancel())
        self.assertFalse(any(map(rig.is_alive, pids)))
        with self.assertRaises(fanmill.Cancelled):
            list(batch.results())

    def test_is_cancelled_before_its_start(self):
        batch = self.cluster.submit("absent", ["a"])
        self.assertTrue(batch.cancel())
        with self.assertRaises(fanmill.Cancelled):
            list(batch.results())

    def test_a_cancel_by_another_client_ends_the_submission(self):
        for call in (self.cluster.map, self.cluster.submit):
            def items(number):
                rig.until(lambda: f"endless-{number}" in self.command("list").stdout)
                self.command("cancel", str(number))
                yield from itertools.repeat("")
            number = self.cluster.submit("noop", []).id + 1
            with self.assertRaises(fanmill.Cancelled):
                list(call("noop", items(number), name=f"endless-{number}"))

    def test_submit_waits_for_room(self):  # R82
        gate = self.folder / "gate"
        self.cluster.submit(act, [("await", str(gate))] * 2)
        items = [bytes(1 << 20)] * 100
        with rig.on_log(gate.touch):
            batch = self.cluster.submit("noop", items)
        gate.touch()
        self.assertEqual(sorted(result.task for result in batch.results()), list(range(100)))

    def test_results_contain_their_inputs_on_request(self):  # R134
        batch = self.cluster.submit(same, ([n, "x" * 500] for n in range(5000)))
        self.assertEqual(sum(each.input == each.value for each in batch.results(inputs=True)), 5000)
        self.assertIsNone(next(batch.results()).input)

    def test_reads_the_inputs_of_the_commands_batches(self):
        for arguments, inputs in [(["--array", "7-8", "echo"], [b"7", b"8"]),
                                  (["echo", ":::", "a", ":::", "b" * 200], [[b"a", b"b" * 200]])]:
            batch = self.cluster.batch(int(self.command("submit", *arguments).stdout))
            self.assertEqual(sorted(each.input for each in batch.results(inputs=True)), inputs)

    def test_reports_deleted_results_and_unknown_batches(self):
        batch = self.cluster.submit("noop", ["a"])
        list(batch.results())
        self.command("wait", str(batch.id))
        self.command("prune", str(batch.id))
        with self.assertRaisesRegex(fanmill.Error, "were deleted"):
            list(batch.results())
        with self.assertRaisesRegex(fanmill.Error, "there is no batch 999"):
            self.cluster.batch(999)
        with self.assertRaises(ValueError):
            self.cluster.batch(0)


if __name__ == "__main__":
    harness.main()
