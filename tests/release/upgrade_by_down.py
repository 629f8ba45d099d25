"""A running cluster of 0.2.0 upgrades only by `down` and `up`.

FANMILL_OLD_BIN names the programs of that release; upgrade.sh builds them.
"""
import os
import pathlib

from support import harness
from team.fleet_rig import PATIENCE, FleetTest, runs


class DownAndUpTest(FleetTest):
    def test_restart_stops_nothing_and_down_and_up_lose_no_result(self):
        self.bin = pathlib.Path(os.environ["FANMILL_OLD_BIN"]).resolve()
        self.assertRegex(self.fanmill("--version"), r"^fanmill 0\.2\.0\b")
        self.up("n1", "--workers", "1")
        ended = self.fanmill("submit", "echo", ":::", "a", "b").strip()
        self.fanmill("wait", ended)
        # Tasks 1 and 2 end, two others keep both slots, and the rest waits.
        starts, values = self.work / "starts", list("12345678")
        starts.touch()
        batch = self.fanmill(
            "submit", "--shell", "echo {} >>starts; "
            "until [ {} -le 2 -o -e go ]; do sleep 0.05; done; echo {}", ":::", *values).strip()
        self.until(lambda: len(starts.read_text().split()) == 4)
        pids, workers = self.pids(), self.workers()
        processes = [*pids.values(), *workers.values()]

        self.bin = harness.BIN
        self.fanmill("restart", code=5,
                     says="Nothing was restarted; use fanmill down and then fanmill up")
        self.assertEqual((self.pids(), self.workers()), (pids, workers))
        self.assertTrue(all(map(runs, processes)))

        down = self.start("down")
        self.until(lambda: self.workers(draining=True) == workers)
        (self.work / "go").touch()
        errors = down.communicate(timeout=PATIENCE)[1]
        self.assertEqual(down.returncode, 0, errors)
        self.until(lambda: not any(map(runs, processes)))
        self.assertEqual(len(starts.read_text().split()), 4)

        self.fanmill("up", "--port", "0")
        self.assertEqual(self.workers().keys(), workers.keys())
        self.assertEqual(self.fanmill("results", "-k", "--tag", ended), "a\ta\nb\tb\n")
        self.assertEqual(self.fanmill("results", "-k", batch).split(), values)
        self.assertEqual(sorted(starts.read_text().split()), values)
        self.fanmill("verify")


if __name__ == "__main__":
    if "FANMILL_OLD_BIN" not in os.environ:
        harness.skip_all("FANMILL_OLD_BIN does not name the programs of 0.2.0")
    harness.main()
