"""`fanmill dashboard` outlives every part of its cluster."""
import re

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
            self.assertIn(f'fanmill_up{{part="{role}"}} 0\n', self.metrics())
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

    def test_the_space_of_the_sink_follows_its_results(self):  # R65
        def free_mib():
            found = re.search(r"(?m)^fanmill_sink_free_bytes (\d+)$", self.metrics())
            return int(found[1]) >> 20 if found else -1

        self.start_cluster()
        self.kill("sink")
        self.start_server("sink", "--disk", "64M")
        self.start_dashboard()
        self.fanmill("exec", "--detach", "head", "-c", "20M", "/dev/zero")
        self.fanmill("wait", 1)
        self.until(lambda _: 30 < free_mib() < 44)
        self.fanmill("prune", 1)
        self.until(lambda _: 50 < free_mib() < 64)


if __name__ == "__main__":
    harness.main()
