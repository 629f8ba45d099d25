"""Restarts of the relay, and of the parts behind it, in the middle of a batch. R132"""
from support import harness
from support.relay import RelayTest

TASKS = 60
# So few that a restarted relay usually gives a worker the old port of another one.
FEW_PORTS = ("--lane-ports", "21100-21105")


class Restart(RelayTest):
    def setUp(self):
        super().setUp()
        self.start_all(*FEW_PORTS, workers=3)
        self.go = self.folder / "go"  # the last tasks wait for it
        self.batch = self.submit_echoes(
            TASKS, f"while sleep 0.05; [ {{}} -gt 56 -a ! -e {self.go} ]; do sleep 0.5; done")
        self.until(lambda: any(batch["ok"] for batch in self.status()["batches"]))

    def assert_heals(self):
        self.go.touch()
        self.assert_each_once(self.batch, TASKS)
        self.fanmill("submit", "--wait", "--min-workers", "3", "true", given="x\n" * 12)

    def test_relay_is_back_at_once(self):
        self.kill("relay")
        self.start_relay(*FEW_PORTS)
        self.assert_heals()

    def test_relay_is_back_after_the_leases(self):
        self.kill("relay")
        self.until(lambda: self.log("ventilator").count("no contact with worker") >= 3)
        self.start_relay(*FEW_PORTS)
        self.assert_heals()

    def test_relay_follows_parts_to_other_ports(self):
        for role in ("controller", "ventilator", "sink"):
            self.kill(role)
            self.start_server(role)
        self.assert_heals()


if __name__ == "__main__":
    harness.main()
