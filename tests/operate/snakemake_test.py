"""Snakemake 7 runs its jobs on a cluster through fanmill exec."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S, ROOT

DETACHED = ["--cluster", "fanmill exec --script --detach --stamped",
            "--cluster-status", "fanmill status --word", "--cluster-cancel", "fanmill-cancel"]
UNPACKED = ROOT / "build-tools/usr"  # by .ci/run
PYTHON = {"PYTHONPATH": f"{UNPACKED}/lib/python3/dist-packages"}
SNAKEMAKE = shutil.which("snakemake", path=f"{UNPACKED}/bin:{os.environ['PATH']}")
SNAKEFILE = """
rule all:
    input: "good.txt", "bad.txt"
rule good:
    output: "good.txt"
    shell: "echo $GREETING from batch ${{FANMILL_BATCH_ID:+N}} > {output}"
rule bad:
    output: "bad.txt"
    shell: "exit 7"
rule endless:
    output: "endless.txt"
    shell: "echo $$ > pid.new; mv pid.new pid; sleep 600; touch {output}"
"""


class SnakemakeTest(ClusterTest):
    def snakemake(self, *words):
        (self.folder / "Snakefile").write_text(SNAKEFILE)
        # With CI, Snakemake checks its jobs each second instead of every ten.
        self.env.update(PYTHON, GREETING="hello", CI="true")
        return self.start("snakemake", SNAKEMAKE, "-j2", "--keep-going", *words,
                          start_new_session=True)

    def assert_one_job_fails(self, snakemake):
        self.assertEqual(snakemake.wait(PATIENCE_S), 1, self.logs())
        self.assertEqual((self.folder / "good.txt").read_text(), "hello from batch N\n")
        log = (self.folder / "snakemake.log").read_text()
        self.assertIn("Error in rule bad", log)
        self.assertIn("1 of 3 steps", log)

    def test_waiting_commands_report_success_and_failure(self):
        self.assert_one_job_fails(self.snakemake("--cluster-sync", "fanmill exec --script"))

    def test_detached_commands_report_success_and_failure(self):
        self.assert_one_job_fails(self.snakemake(*DETACHED))

    def test_ctrl_c_cancels_a_detached_job(self):
        snakemake = self.snakemake("endless.txt", *DETACHED)
        self.until((self.folder / "pid").exists)
        os.killpg(snakemake.pid, signal.SIGINT)
        snakemake.wait(PATIENCE_S)
        self.fanmill("wait", 1, code=3)
        # The worker reaps an orphan later, and a dead process has no command line.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            pid = int((self.folder / "pid").read_text())
            self.assertEqual(pathlib.Path(f"/proc/{pid}/cmdline").read_text(), "")
        self.assertNotIn("Traceback", (self.folder / "snakemake.log").read_text())


if __name__ == "__main__":
    if not SNAKEMAKE or not subprocess.check_output(
            [SNAKEMAKE, "--version"], env={**os.environ, **PYTHON}).startswith(b"7."):
        harness.skip_all("Snakemake 7 is not installed")
    harness.main()
