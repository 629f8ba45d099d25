"""A real cluster for the commands of `fanmill as-slurm`."""
from support.cluster import ClusterTest


class SlurmTest(ClusterTest):
    def slurm(self, *words, **options):
        return self.fanmill("as-slurm", *words, **options)

    def sbatch(self, *words, **options):
        """Returns the id of the new job."""
        return int(self.slurm("sbatch", "--parsable", *words, **options).stdout)
