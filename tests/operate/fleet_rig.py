"""A cluster of fanmill up, with its supervisor."""
import os

from support.cluster import ClusterTest


class FleetTest(ClusterTest):
    """The test calls `up`. The cluster ends with the test."""
    servers = ()
    slots = 0

    def setUp(self):
        super().setUp()
        self.state = self.folder / "state"
        self.env["FANMILL_STATE"] = str(self.state)
        del self.env["FANMILL_KEY"]
        self.addCleanup(self.fanmill, "down", "--now", code=None)

    def up(self, *options):
        self.fanmill("up", "--listen", self.head, "--durability", "os", *options)

    def send(self, number, *names):
        """Sends the signal to these parts."""
        for line in (self.state / "pids").read_text().splitlines():
            pid, _, name, _ = line.split()
            if name in names:
                os.kill(int(pid), number)
