"""The report of real runs, and the report that a run with nothing to do keeps."""
import json
from typing import Any

from support import harness
from support.pipeline import PipelineTest, stage

COPY = stage("copy", "cp {} {/}.out", "{}", "{/}.out", each="in/*")
INPUTS = "mkdir -p in; echo a > in/a; echo bbb > in/b"


class Report(PipelineTest):
    def report(self) -> Any:
        return json.loads(self.pipeline("report", "--json"))

    def test_a_wrong_expect_is_the_cause(self) -> None:
        self.begin(COPY + 'expect = "1h"\ncpus = 2\nmemory = "100M"\n', INPUTS)
        self.assert_runs(2, "-j", "2")
        report = self.report()
        row, = report["stages"]
        self.assertEqual((report["cause"]["kind"], report["cause"]["stage"]), ("expect", "copy"))
        self.assertEqual((row["expected_work_s"], row["cpus"], row["memory_bytes"]),
                         (4 * 3600, 2, 100 << 20))
        self.assertCountEqual([point["bytes"] for point in row["points"]], [2, 4])
        self.assertIn(report["cause"]["text"], self.pipeline("report"))

    def test_a_local_run_keeps_its_measurements(self) -> None:
        self.begin(stage("a", "sleep 1", expect="10ms"))
        self.assert_runs(1)
        self.assertNotEqual(self.report()["findings"], [])

    def test_unknown_values_open_the_range_and_change_the_expected_time(self) -> None:
        self.begin(stage("split", "mkdir -p in; cd in; xargs touch < ../list", "list", "in/*",
                         expect="1s")
                   + COPY + 'expect = "2s"\n', "seq 1 > list")
        self.assert_runs(2, "-j1")
        self.shell("seq 4 > list")
        self.assertRegex(self.pipeline("plan"),
                         "3.00 s on 1 slot\nrange: 3.00 s or more of work, .* of copy are unknown")
        self.pipeline("run", "-j1", "--force", "copy")
        self.assertIn("expected 9.00 s (at first 3.00 s, before the values of copy were known)",
                      self.pipeline("report"))

    def test_a_task_that_was_killed_for_its_memory_gets_advice(self) -> None:
        self.begin(stage("a", "python3 -c 'import signal; a = b\"a\" * 2**26; signal.pause()'",
                         memory="32M"))
        self.pipeline("run", code=1)
        self.assertRegex(self.pipeline("report"), r'as a next try, write: memory = "\d+M"')

    def test_runs_with_nothing_to_do_keep_the_last_report(self) -> None:
        self.begin(COPY, INPUTS)
        for tasks in 2, 1:
            self.assert_runs(tasks)
            text, report = self.pipeline("report"), self.report()
            self.assertIsNone(report.pop("earlier"))
            for _ in range(2):
                self.assert_runs(0)
                line, rest = self.pipeline("report").split("\n\n", 1)
                self.assertRegex(line, r"^The last run had nothing to do\..* 2\d{3}-.* UTC\.$")
                self.assertEqual(rest, text)
                last = self.report()
                self.assertEqual((last["work_s"], last["earlier"]), (0, report))
            self.assertIn("2 reused", self.pipeline("status"))
            self.pipeline("report", "--html", "page")
            self.assertIn(line, self.shell("cat page"))
            self.shell("echo more >> in/a")

    def test_a_run_that_was_killed_at_its_start_keeps_the_report(self) -> None:
        self.begin(COPY, INPUTS)
        self.assert_runs(2)
        self.assert_runs(0)
        summary, = self.top.glob("state/pipelines/*/summary")
        summary.write_bytes(b"")  # It is running, and has no stages yet.
        self.assertRegex(self.pipeline("report"), "^The last run was stopped .*\n\ndone: 2 ok")
        self.assert_runs(0)
        self.assertIn("done: 2 ok", self.pipeline("report"))
        (summary.parent / "earlier/summary").write_bytes(b"\xff")
        self.assertIn("All tasks were reused.", self.pipeline("report"))

    def test_an_earlier_report_hides_no_failure(self) -> None:
        self.begin(COPY, INPUTS)
        self.assert_runs(2)
        self.rewrite(COPY + stage("fail", "false"))
        self.pipeline("run", code=1)
        report = self.report()
        self.assertEqual((report["cause"]["kind"], report["earlier"]), ("failures", None))


if __name__ == "__main__":
    harness.main()
