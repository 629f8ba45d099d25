"""Copies of a project that submit their pipelines."""
import copy_cases
import rig
from support import harness


class SubmitTest(copy_cases.Cases, rig.ClusterTest):
    pass


if __name__ == "__main__":
    harness.main()
