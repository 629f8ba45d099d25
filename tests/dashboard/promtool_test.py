"""Prometheus accepts /metrics. Exits with 77 (skipped) without promtool."""
import os
import re
import shutil
import subprocess

import rig
from support import harness
from support.harness import ROOT

PROMTOOL = shutil.which("promtool", path=f"{os.environ['PATH']}:{ROOT}/build-tools/usr/bin")


class PromtoolTest(rig.DashboardTest):
    def test_accepts_every_metric_with_hostile_names(self):
        self.start_cluster(rig.HOSTILE)
        self.start_dashboard()
        self.until(lambda state: not state["outages"])
        self.fanmill("submit", "--wait", "--handler", "noop", "--array", "1-5")
        self.submit(rig.HOSTILE + "\n")
        self.until(lambda _: "fanmill_slot_seconds_total{" in self.metrics())
        self.until(lambda _: "\nfanmill_sink_free_bytes " in self.metrics())
        text = self.metrics()
        names = [line.split()[2] for line in text.splitlines() if line.startswith("# TYPE")]
        self.assertEqual([name for name in names if not re.search(f"\n{name}[{{ ]", text)], [])
        check = subprocess.run([PROMTOOL, "check", "metrics"], input=text, text=True,
                               capture_output=True, check=False)
        self.assertEqual((check.returncode, check.stdout + check.stderr), (0, ""), text)


if __name__ == "__main__":
    if PROMTOOL is None:
        harness.skip_all("promtool is missing; .ci/run unpacks it from Debian's prometheus")
    harness.main()
