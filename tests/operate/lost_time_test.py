"""The report of a real batch names the causes of its idle slots, and adds up. R165, R171"""
import json

from support import harness
from support.cluster import ClusterTest


class LostTimeTest(ClusterTest):
    slots = 0

    def report(self, *options):
        """Runs four tasks, and returns their report."""
        batch = self.submit(*options, "--", "sleep", stdin="0.3\n" * 4)
        self.fanmill("wait", batch)
        report = json.loads(self.fanmill("report", batch, "--json").stdout)
        self.assertAlmostEqual(report["capacity_s"],
                               report["run_s"] + sum(report["lost"].values()), places=6)
        return report

    def test_each_limit_has_its_cause(self):
        self.start_worker("node1", 5, "--offer", "gpu=0,1")
        wide = self.report("--cpus", 2)
        self.assertAlmostEqual(wide["run_s"], 2 * wide["task_run_s"], places=6)
        self.assertLessEqual(wide["speedup"], 2)
        self.assertEqual(wide["smaller_needs"], "--cpus 1")
        self.assertEqual(self.report("--need", "gpu=1")["scarce"][0]["resource"], "gpu")
        self.assertGreater(self.report("--max-running", 1)["lost"]["limited"], 0)


if __name__ == "__main__":
    harness.main()
