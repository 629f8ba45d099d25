"""/metrics shows a missing host and the sink's space."""
import http.client
import os
import re
import signal
import urllib.parse

from fleet_rig import PATIENCE, FleetTest
from support import harness


class Alerts(FleetTest):
    def gauges(self) -> dict[str, str]:
        connection = http.client.HTTPConnection(self.page.netloc, timeout=PATIENCE)
        connection.request("GET", "/metrics",
                           headers={"Authorization": f"Bearer {self.page.fragment}"})
        text = connection.getresponse().read().decode()
        connection.close()
        return dict(re.findall(r'(?m)^fanmill_(?:host_up\{host="|sink_)(\w+)\S* (\d+)$', text))

    def test_a_host_is_missing_until_it_is_drained(self) -> None:
        # The controller never learns of off1, as if it had forgotten that host.
        self.up("--no-restart", "node1", "node2", "off1", code=None)
        self.page = urllib.parse.urlsplit(self.start("dashboard", "--port=0").stdout.readline())
        self.until(lambda: "free_bytes" in self.gauges())
        self.assertEqual(self.gauges().get("off1"), "0")
        os.kill(self.workers()["node2"], signal.SIGKILL)
        self.until(lambda: self.gauges().items() >= {("node1", "1"), ("node2", "0")})
        self.fanmill("drain", "off1")
        self.until(lambda: self.gauges().keys() == {"node1", "node2", "free_bytes"})


if __name__ == "__main__":
    harness.main()
