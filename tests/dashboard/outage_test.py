"""`fanmill dashboard` outlives every part of its cluster."""
import rig
from support import harness


def missing(state):
    return [outage["part"] for outage in state["outages"]]


class OutageTest(rig.DashboardTest):
    def test_names_the_missing_part_and_recovers(self):
        self.start_dashboard()
        self.assertEqual(missing(self.until(missing)), ["controller"])
        self.start_cluster()
        self.submit()
        for role in ("sink", "ventilator", "controller"):
            self.kill(role)
            state = self.until(lambda state: missing(state) == [role])
            self.assertEqual(state["batches"][0]["ok"], 17)
            self.assertIn(f'fanmill_up{{part="{role}"}} 0\n', self.request("/metrics")[1])
            self.start_server(role)
            self.until(lambda state: not missing(state) and
                       any("eta" in batch for batch in state["batches"]))

        # Another cluster at the same address, with another key.
        for name in ("worker", "sink", "ventilator", "controller"):
            self.kill(name)
        (self.folder / "key").unlink()
        self.until(lambda state: "controller" in missing(state))
        self.fanmill("keygen", self.folder / "key")
        self.start_cluster("node2", "other-state")
        self.until(lambda state: not missing(state) and not state["batches"] and
                   [worker["name"] for worker in state["workers"]] == ["node2"])


if __name__ == "__main__":
    harness.main()
