"""A real cluster for the commands of `fanmill as-slurm`."""
from support.cluster import ClusterTest


class SlurmTest(ClusterTest):
    def slurm(self, *words, **options):
        return self.fanmill("as-slurm", *words, **options)

    def sbatch(self, *words, **options):
        """Returns the id of the new job."""
        return int(self.slurm("sbatch", "--parsable", *words, **options).stdout)


class JobTest(SlurmTest):
    slots = 4

    def read(self, name):
        return (self.folder / name).read_text()

    def write(self, name, text):
        (self.folder / name).write_text(text)
        (self.folder / name).chmod(0o755)

    def output(self, body, *options, code=0, shell="/bin/sh"):
        """Runs a script to its end, and returns what it has printed."""
        job = self.sbatch("-W", *options, stdin=f"#!{shell}\n{body}\n", code=code)
        return self.read(f"slurm-{job}.out")

    def variables(self, *options):
        return dict(entry.split("=", 1)
                    for entry in self.output("env -0", *options).split("\0")[:-1])
