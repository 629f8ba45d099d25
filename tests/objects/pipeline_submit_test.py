"""Submitted pipelines with remote folders. R222, R223"""
import comparison
import rig
from pipeline_cases import Cases
from support import harness


class ComparisonTest(comparison.Comparison, rig.ClusterTest):
    seed = 2

    def setUp(self):
        super().setUp()
        self.start_host("node2")


class SubmitTest(Cases, rig.ClusterTest):
    pass


if __name__ == "__main__":
    harness.main()
