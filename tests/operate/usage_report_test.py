"""The CPU time and the peak memory of real tasks in every output, and the ends that Python sees."""
import csv
import json
import os
import pwd
import subprocess
import sys
import textwrap

from support import harness
from support.cluster import ClusterTest
from support.harness import BUILD, PATIENCE_S

MIB = 1 << 20
PYTHON = "/usr/bin/python3"  # Debian's interpreter has zmq and protobuf
# The task holds so many MiB, and computes for 0.3 s by its own CPU clock.
WORK = """
import sys, time
held = b"x" * (int(sys.argv[1]) << 20)
while time.process_time() < 0.3:
    pass
sys.exit(int(sys.argv[1]) == 201)
"""


class UsageTest(ClusterTest):
    def setUp(self):
        super().setUp()
        (self.folder / "work.py").write_text(WORK)
        self.work = (sys.executable, "work.py")

    def assert_plausible(self, cpu_s, peak_bytes, run_s):
        self.assertTrue(0.29 <= cpu_s <= run_s + 0.1, (cpu_s, run_s))
        self.assertTrue(200 * MIB <= peak_bytes <= 300 * MIB, peak_bytes)

    def assert_joblog_is_plausible(self, task):
        with open(self.folder / "jobs.tsv") as file:
            rows = list(csv.DictReader(file, delimiter="\t"))
        row = next(row for row in rows if row["Seq"] == task)
        self.assertEqual(list(row)[-3:], ["CpuTime", "PeakMemory", "Command"])
        self.assert_plausible(float(row["CpuTime"]), int(row["PeakMemory"]),
                              float(row["JobRuntime"]))

    def python(self, text):
        """Runs the text beside a connection `cluster`, and returns the JSON that it prints."""
        script = ("import fanmill, json\n"
                  f"cluster = fanmill.connect(patience={PATIENCE_S})\n{textwrap.dedent(text)}")
        done = subprocess.run([PYTHON, "-c", script], cwd=self.folder, capture_output=True,
                              env={**self.env, "PYTHONPATH": str(BUILD / "python")}, text=True,
                              timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def test_every_output_of_a_batch_has_the_usage(self):  # R160
        batch, *usage = self.python(f"""
            batch = cluster.submit(fanmill.Command(*{self.work}), [b"200", b"0"])
            held, = (result for result in batch.results() if result.task == 0)
            print(json.dumps([batch.id, held.cpu_s, held.peak_memory_bytes, held.run_time]))""")
        self.assert_plausible(*usage)
        held, _ = self.objects("results", batch, "-k", "--output", "jsonl", "--joblog", "jobs.tsv",
                               "--joblog-usage")
        self.assertEqual([held["cpu_s"], held["peak_memory_bytes"], held["run_s"]], usage)
        self.assert_joblog_is_plausible("1")

        self.fanmill("wait", batch)
        report = json.loads(self.fanmill("report", batch, "--json").stdout)
        self.assertEqual(report["owner"], pwd.getpwuid(os.getuid()).pw_name)
        self.assertEqual(report["peak_memory"]["largest_bytes"], held["peak_memory_bytes"])
        self.assertGreaterEqual(report["cpu_s"], 0.58)
        self.assertRegex(self.fanmill("report", batch).stdout,
                         r"\nCPU time: .* % of the run time\nPeak memory: .* 2\d\d MiB \(task 1\)")

    def test_the_reports_of_a_retry_name_the_task_by_its_first_number(self):  # R158
        batch = self.submit(*self.work, ":::", "0", "201")
        self.fanmill("wait", batch, code=1)
        again = int(self.fanmill("retry", batch).stdout)
        self.fanmill("wait", again, code=1)
        self.assertIn("MiB (task 2)\n", self.fanmill("report", again).stdout)
        self.fanmill("report", again, "--html", "report.html")
        self.assertIn("MiB (task\u00a02: <bdi>201</bdi>)",
                      (self.folder / "report.html").read_text(encoding="utf-8"))

    def test_a_local_run_has_the_usage(self):
        del self.env["FANMILL_CONTROLLER"]
        done = self.fanmill("run", "--joblog", "jobs.tsv", "--joblog-usage", "--report", "json",
                            *self.work, ":::", "200")
        self.assert_joblog_is_plausible("1")
        report = json.loads(done.stderr)
        self.assert_plausible(report["cpu_s"], report["peak_memory"]["largest_bytes"],
                              report["run_s"])

    def test_the_report_of_a_halted_run_gives_the_reason(self):
        del self.env["FANMILL_CONTROLLER"]
        self.fanmill("run", "-j1", "--halt", "now,fail=1", "--report", "json", "--report-file",
                     "report.json", "false", ":::", "a", "b", code=3)
        report = json.loads((self.folder / "report.json").read_text())
        self.assertEqual(report["halted"], "1 task failed")

    def test_python_names_a_pause_a_cancelled_task_and_a_halt(self):  # R154, R155, R156
        batch = self.submit("--hold", "--halt", "now,fail=1", "sh", "-c", "{}", ":::", "true",
                            "false", "sleep 600")
        self.fanmill("pause", batch)
        self.fanmill("start", batch)
        self.until(lambda: "fanmill resume" in self.python(f"""
            try:
                next(cluster.batch({batch}).results(timeout=0))
            except fanmill.Timeout as error:
                print(json.dumps(str(error)))"""))
        self.fanmill("cancel", f"{batch}.1")
        self.fanmill("results", f"{batch}.1", code=1)  # waits for the end of the task
        self.fanmill("resume", batch)
        first, error, halted = self.python(f"""
            batch = cluster.batch({batch})
            ends = {{}}
            try:
                for result in batch.results():
                    ends[result.task] = [result.status, result.error, result.cpu_s]
            except fanmill.Cancelled as error:
                print(json.dumps([ends[0], str(error), batch.report().halted]))""")
        self.assertEqual(first, ["cancelled", "cancelled", None])
        self.assertEqual(error, f"batch {batch} was stopped by --halt (1 task failed)")
        self.assertEqual(halted, "1 task failed")


if __name__ == "__main__":
    harness.main()
