"""A real cluster for the commands of `fanmill as-slurm`."""
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from operate.rig import BUILD, PATIENCE_S, ROOT, SERVERS, ClusterTest  # noqa: E402

__all__ = ["BUILD", "PATIENCE_S", "ROOT", "SERVERS", "ClusterTest", "SlurmTest"]


class SlurmTest(ClusterTest):
    def slurm(self, *words, **options):
        return self.fanmill("as-slurm", *words, **options)

    def sbatch(self, *words, **options):
        """Returns the id of the new job."""
        return int(self.slurm("sbatch", "--parsable", *words, **options).stdout)
