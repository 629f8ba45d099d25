"""The measurements of real processes reach the findings of `status`, `report` and `run --report`.

A busy machine adds causes of its own. So each fault lasts or grows until it outweighs them.
"""
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import time
import unittest
import unittest.mock
from collections.abc import Callable
from typing import Any

from support import harness
from support.cluster import ClusterTest, server_command
from support.sandbox import SandboxTest

GATED = "touch started; until [ -e gate ]; do sleep 0.05; done; : {}"
COMPUTE = "import sys, time\nwhile time.process_time() < float(sys.argv[1]): pass"


def child_of(pid: int) -> int:
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])


def finding_of(report: Any, cause: str) -> Any:
    return next((each for each in report.get("findings", []) if each["cause"] == cause), None)


def grow_until_named(cause: str, report_with: Callable[[float], Any]) -> Any:
    """Returns the finding. The function gets the seconds of the fault, and returns a report."""
    for seconds in 0.5, 1.5, 5, 15:
        report = report_with(seconds)
        if finding := finding_of(report, cause):
            return finding
    raise AssertionError(f"no finding has the cause {cause}: {report}")


class ClusterCausesTest(ClusterTest):
    slots = 1

    def submit_gated(self) -> int:
        batch = self.submit("--array", "1-3", "--shell", GATED)
        self.until((self.folder / "started").exists)
        return batch

    def hold_until_named(self, batch: int, cause: str) -> None:
        """Returns when `status` gives the cause a third of the batch's time."""
        seen: list[Any] = []

        def is_named() -> bool:
            seen[:] = self.objects("status", "--json", code=None)
            findings = [finding_of(each, cause) for status in seen for each in status["batches"]
                        if each["batch"] == batch]
            least_s = max(1, (time.monotonic() - self.began) / 3)
            return any(each and each["lost_s"] > least_s for each in findings)

        harness.until(is_named, lambda: f"status does not name {cause}: {seen}")

    def submit(self, *words: object, stdin: str = "") -> int:
        self.began = time.monotonic()
        return super().submit(*words, stdin=stdin)

    def report(self, batch: int) -> Any:
        self.fanmill("wait", batch)
        return json.loads(self.fanmill("report", "--json", batch).stdout)

    def assert_reported(self, batch: int, cause: str, word: str = "") -> None:
        report = self.report(batch)
        finding = finding_of(report, cause)
        self.assertTrue(finding, report)
        self.assertIn(word, finding["text"])
        self.assertIn(finding["text"], " ".join(self.fanmill("report", batch).stdout.split()))

    def test_a_stopped_sink_is_named(self) -> None:  # R273
        batch = self.submit_gated()
        with self.stalled("sink"):
            (self.folder / "gate").touch()
            self.hold_until_named(batch, "server_silent")
        self.assert_reported(batch, "server_silent", "sink")

    def test_a_stopped_worker_is_named(self) -> None:  # R270, R273
        batch = self.submit_gated()
        worker = child_of(child_of(self.parts["node1"].pid))  # below its two guardians
        os.kill(worker, signal.SIGSTOP)
        try:
            (self.folder / "gate").touch()
            self.hold_until_named(batch, "worker_silent")
        finally:
            os.kill(worker, signal.SIGCONT)
        self.assert_reported(batch, "worker_silent", socket.gethostname()[:10])

    def test_slow_input_is_named(self) -> None:  # R274
        self.began = time.monotonic()
        submit = self.start("submit", "fanmill", "submit", "touch", stdin=subprocess.PIPE)
        with submit.stdin:
            os.write(submit.stdin.fileno(), b"started\n")
            self.until((self.folder / "started").exists)
            self.hold_until_named(1, "input")
            submit.stdin.write(b"last\n")
        self.assert_reported(1, "input")

    def test_slow_syncs_are_named(self) -> None:  # R272
        slow = self.folder / "slow"

        def report_with(seconds: float) -> Any:
            self.kill("sink")
            slow.unlink(missing_ok=True)
            command = server_command("sink", self.head, self.folder / "state")
            command[command.index("os")] = "full"
            self.start("sink", *command, env=dict(
                self.env, LD_PRELOAD=f"{harness.BIN}/libdiskfault.so", FAULT_DIR=str(self.folder),
                FAULT_CALL="fsync", FAULT_COUNT="0", FAULT_WHILE=str(slow),
                FAULT_DO=f"slow:{500 * seconds:.0f}"))
            self.fanmill("submit", "--wait", "touch", ":::", slow)
            return self.report(self.submit("--no-rerun", "--array", "1-4", "true"))

        self.assertIn("sink", grow_until_named("disk", report_with)["text"])

    def test_a_slow_worker_is_named(self) -> None:
        with unittest.mock.patch.dict(self.env, IS_SLOW="yes"):
            self.start_worker("node2", 4)
        self.await_worker("node2")
        finding = grow_until_named("slow_worker", lambda seconds: self.report(self.submit(
            "--min-workers", 2, "--array", "1-30", "--expect", "10ms", "--shell",
            f'[ -z "$IS_SLOW" ] || sleep {seconds}; : {{}}')))
        self.assertEqual(finding["where"], "node2")


class RunCausesTest(SandboxTest):
    def report(self, *words: object, before: list[str]) -> Any:
        self.fanmill("run", "--report", "json", "--report-file", "report", *words, before=before)
        return json.loads((self.folder / "report").read_text())

    @unittest.skipUnless(os.path.exists("/proc/self/schedstat"), "the kernel reports no CPU waits")
    def test_two_slots_on_one_cpu_are_named(self) -> None:  # R271
        grow_until_named("cpu", lambda seconds: self.report(
            "-j", 2, sys.executable, "-Sc", COMPUTE, ":::", *[seconds / 2] * 4,
            before=["taskset", "-c", str(min(os.sched_getaffinity(0)))]))

    def test_slow_input_is_named(self) -> None:  # R274
        grow_until_named("input", lambda seconds: self.report("true", before=[
            "sh", "-c", f'for i in 1 2; do echo $i; sleep {seconds}; done | "$@"', "sh"]))


if __name__ == "__main__":
    harness.main()
