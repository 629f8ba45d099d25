"""Snakemake 7 submits its jobs with --slurm."""
import os
import re
import subprocess

import lab
from support import harness

SNAKEFILE = f"""
localrules: total
rule total:
    input: "3.square", "4.square"
    output: "total"
    shell: "echo $(($(cat {{input}} | paste -sd+))) >{{output}}"
rule square:
    input: "{{n}}.number"
    output: "{{n}}.square"
    threads: 2
    resources: runtime=10, mem_mb=1500
    shell: "echo $(($(cat {{input}}) ** 2)) >{{output}}; echo has {{threads}} $SLURM_MEM_PER_NODE"
rule bad:
    output: "bad.txt"
    shell: "echo reason $((6 * 7)) >&2; exit 7"
rule endless:
    output: "endless.txt"
    shell: "{lab.ENDLESS}"
rule unsuited:
    output: "unsuited.txt"
    resources: slurm_extra="--gres=gpu:a100:1"
    shell: "touch {{output}}"
"""


class SnakemakeTest(lab.EngineTest):
    def start(self, rule):
        (self.folder / "Snakefile").write_text(SNAKEFILE)
        with open("log", "w") as log:
            # By default, Snakemake asks for one job's state every 33 seconds.
            self.snakemake = subprocess.Popen(
                ["snakemake", rule, "-j4", "--slurm", "--default-resources",
                 "--max-status-checks-per-second", "1"], stdout=log, stderr=log,
                env=os.environ | {"PYTHONPATH": "/srv/debian/usr/lib/python3/dist-packages"})
        self.addCleanup(self.snakemake.kill)

    def read(self, name):
        return (self.folder / name).read_text()

    def jobs(self):
        return re.findall(r"submitted with SLURM jobid (\S+) ", self.read("log"))

    def finish(self, code):
        self.assertEqual(self.snakemake.wait(lab.PATIENCE_S), code, self.read("log"))
        return self.jobs()

    def test_a_workflow_runs_and_repeats_only_the_edited_part(self):
        for number in 3, 4:
            (self.folder / f"{number}.number").write_text(str(number))
        self.start("total")
        self.assertEqual((len(self.finish(0)), self.read("total")), (2, "25\n"))
        (self.folder / "4.number").write_text("10")
        self.start("total")
        job, = self.finish(0)
        self.assertEqual(self.read("total"), "109\n")
        self.assertIn("has 2 1500\n", self.read(f".snakemake/slurm_logs/rule_square/{job}.log"))

    def test_a_failing_job_fails_the_workflow_and_leaves_its_log(self):
        self.start("bad")
        job, = self.finish(1)
        self.assertIn("SLURM status is: 'FAILED'", self.read("log"))
        self.assertIn("reason 42", self.read(f".snakemake/slurm_logs/rule_bad/{job}.log"))

    def test_snakemake_notices_a_cancelled_job(self):
        self.start("endless")
        lab.output("scancel", self.wait_for_endless_job())
        self.finish(1)
        self.assertIn("SLURM status is: 'CANCELLED'", self.read("log"))
        self.assert_endless_job_is_cancelled()

    def test_no_notice_of_sbatch_takes_the_place_of_the_id(self):
        # Snakemake merges stderr into stdout, and takes the last word.
        self.start("unsuited")
        lab.until(self.jobs, "the submission")
        self.assertEqual(self.jobs(), lab.output("squeue", "-ho", "%i", "-t", "PD").split())
        lab.output("scancel", *self.jobs())
        self.finish(1)


if __name__ == "__main__":
    harness.main()
