"""/metrics shows a missing host and the sink's space."""
import os
import re
import signal

from fleet_rig import FleetTest
from support import harness
from support.dashboard import Dashboard


class Alerts(FleetTest):
    def gauges(self) -> dict[str, str]:
        text = self.dashboard.get("/metrics")
        return dict(re.findall(r'(?m)^fanmill_(?:host_up\{host="|sink_)(\w+)\S* (\d+)$', text))

    def test_a_host_is_missing_until_it_is_drained(self) -> None:
        # The controller never learns of off1, as if it had forgotten that host.
        self.up("--no-restart", "node1", "node2", "off1", code=None)
        self.dashboard = Dashboard(self.start("dashboard", "--port=0").stdout.readline())
        self.until(lambda: "free_bytes" in self.gauges())
        self.assertEqual(self.gauges().get("off1"), "0")
        os.kill(self.workers()["node2"], signal.SIGKILL)
        self.until(lambda: self.gauges().items() >= {("node1", "1"), ("node2", "0")})
        self.fanmill("drain", "off1")
        self.until(lambda: self.gauges().keys() == {"node1", "node2", "free_bytes"})


if __name__ == "__main__":
    harness.main()
