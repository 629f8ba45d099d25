"""The ids of elements, and dependencies on them."""
import subprocess

from rig import SlurmTest
from support import harness
from support.cluster import SERVERS
from support.harness import BUILD, PATIENCE_S

# It submits an array as the sbatch of 0.2.0 did, without has_short_ids.
OLD_SBATCH = """import fanmill
with fanmill.connect() as cluster:
    submission = cluster._prepare("noop", [b"a"] * 3, 100, None, {"hold": True})
    submission.request.spec.job.array = "2,5,9"
    cluster._submit(submission, None)
"""
# Element 2 fails.
GATED = "i=$SLURM_ARRAY_TASK_ID; until [ -e go$i ]; do sleep 0.05; done; [ $i != 2 ]"


class IdsTest(SlurmTest):
    slots = 4

    def rows(self, fields, *ids):
        selection = ["-j", ",".join(map(str, ids))] if ids else []
        return self.slurm("sacct", "-nPo", fields, *selection).stdout.split()

    def test_the_last_element_has_the_id_of_the_array(self):
        job = self.sbatch("-Wa2,5,9", "-o%a", "--wrap=echo $SLURM_JOB_ID")
        own = [(self.folder / index).read_text().strip() for index in "259"]
        self.restart(*SERVERS)
        self.assertEqual(self.rows("jobidraw", job), own)
        self.assertEqual(self.rows("jobid", own[1]), [f"{job}_5"])
        self.assertEqual(int(own[2]), job)
        self.assertEqual(self.rows("jobidraw", f"{job}_9"), [str(job)])
        self.assertEqual(self.rows("jobid", int(own[0]) + 1, int(own[0]) + 7), [])

    def test_each_id_has_31_bits_and_finds_only_its_element(self):
        # These arrays spread over the whole range, on both sides of the ids of jobs.
        first = self.sbatch("-H", "--wrap=true")
        for _ in range(30):
            self.sbatch("-Ha0,3999999,4000000", "--wrap=true")
        rows = [row.split("|") for row in self.rows("jobid,jobidraw")]
        names = {int(raw): name for name, raw in rows if name.endswith(("_0", "_3999999"))}
        self.assertEqual(len(names), 60)
        for raw in names:
            self.assertIn(raw, range(1, 2**31))
            self.assertNotIn(raw, range(first, first + 147_000_000))
        self.assertEqual(self.rows("jobid", *names), list(names.values()))

    def test_the_elements_of_an_older_sbatch_keep_their_long_ids(self):
        subprocess.run(["/usr/bin/python3", "-c", OLD_SBATCH], check=True, timeout=PATIENCE_S,
                       env={**self.env, "PYTHONPATH": str(BUILD / "python")})
        job = self.objects("list", "--json")[0]["slurm_job_id"]
        old = [2**31 + job * 1_134_903_170 % 1_836_311_903 + index for index in (2, 5, 9)]
        self.assertEqual(self.rows("jobidraw"), list(map(str, old)))
        self.assertEqual(self.rows("jobid", old[2]), [f"{job}_9"])
        self.slurm("scancel", old[1])
        self.slurm("scontrol", "release", job)
        self.until(lambda: not self.slurm("squeue", "-h").stdout)
        self.restart(*SERVERS)
        self.assertEqual(self.rows("state", *old), ["COMPLETED", "CANCELLED", "COMPLETED"])
        self.sbatch("-W", f"-dafterok:{old[0]}", "--wrap=true")

    def test_a_dependency_on_an_element_waits_for_its_array(self):
        job = self.sbatch("-a1-3", "--wrap", GATED)
        first = self.rows("jobidraw", job)[0]
        patient = self.slurm("sbatch", f"-dafterany:{first}:{job}_2", "-Jpatient", "--wrap=true")
        strict = self.slurm("sbatch", f"-dafterok:{job}_1:{job}_3", "-Jstrict", "--wrap=true")
        self.assertEqual(patient.stderr, "")
        self.assertRegex(strict.stderr, f"^.* array {job}, and is cancelled if any .*\n$")
        for kind, name, cause in (("aftercorr", first, "whole array"),
                                  ("afterok", f"{job}_4", "no job")):
            self.assert_refused(1, cause, "as-slurm", "sbatch", f"-d{kind}:{name}", "--wrap=true")

        (self.folder / "go1").touch()
        self.until(lambda: self.rows("state", first) == ["COMPLETED"])
        self.assertEqual(self.slurm("sbatch", "-W", f"-dafterok:{first}", "--wrap=true").stderr, "")
        self.assertEqual(self.slurm("squeue", "-ho%r", "-npatient,strict").stdout.split(),
                         ["Dependency"] * 2)
        for name in "go2", "go3":
            (self.folder / name).touch()
        self.until(lambda: not self.slurm("squeue", "-h").stdout)
        self.assertEqual(self.rows("jobname,state", job + 1, job + 2),
                         ["patient|COMPLETED", "strict|CANCELLED"])


if __name__ == "__main__":
    harness.main()
