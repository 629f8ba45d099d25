"""The notices of sbatch reach the caller of as-slurm, and srun and salloc answer outside a job."""
import socket

from rig import SlurmTest
from support import harness

TOO_LARGE = "sbatch --mem=1000T --wrap=true"
NOTICE = r"fanmill: .*no .*worker.*\n"


class Notices(SlurmTest):
    def shell(self, script):
        # The last command keeps the shell from becoming the one before it.
        return self.slurm("bash", "-c", script + "; exit")

    def test_a_notice_passes_an_engine_that_merges_or_captures_the_streams(self):
        for script in (f"{TOO_LARGE} 2>&1 | cat", f"{{ {TOO_LARGE} 2>&1 >&3 | cat >lost; }} 3>&1",
                       TOO_LARGE):
            done = self.shell(script)
            self.assertRegex(done.stdout, r"^Submitted batch job \d+\n$")
            self.assertRegex(done.stderr, f"^{NOTICE}$")
        self.assertEqual(self.slurm("squeue", "-ho%r").stdout, "ReqNodeNotAvail\n" * 3)
        self.assertIn("GPU type", self.shell("sbatch -Ga100:1 --wrap=true 2>&1 | cat").stderr)

    def test_an_error_stays_with_the_engine(self):
        done = self.shell("sbatch -dafterok:7 --wrap=true 2>&1 | cat")
        self.assertEqual((done.stdout[:14], done.stderr), ("sbatch: error:", ""))

    def test_later_lines_of_the_engine_do_not_overwrite_a_notice(self):
        self.fanmill("as-slurm", "bash", "-c", f"echo a >&2; {TOO_LARGE} 2>&1 | cat; echo b >&2",
                     before=("sh", "-c", '"$@" 2>engine.log', "sh"))
        self.assertRegex(self.log("engine"), f"^a\n{NOTICE}b\n$")

    def test_a_waiting_sbatch_does_not_keep_the_stream_open(self):
        waiter = f"exec 2>&1; {TOO_LARGE} -W --parsable; touch ended"
        done = self.shell(f"read -r id < <({waiter}); echo $id")
        self.assertRegex(done.stderr, f"^{NOTICE}$")
        self.slurm("scancel", int(done.stdout))
        self.until((self.folder / "ended").exists)

    def test_sbatch_submits_although_the_stream_has_no_reader(self):
        script = f"(trap '' PIPE; while echo >&2; do :; done); {TOO_LARGE} 2>&1 | cat >id; exit"
        self.fanmill("as-slurm", "bash", "-c", script, before=("sh", "-c", '"$@" 2>&1 | :', "sh"))
        self.assertIn("Submitted", (self.folder / "id").read_text())

    def test_a_trial_names_a_job_that_no_worker_suits(self):
        for option in ("-n64", "--mem=1000T", "-Cunknown", "-G1"):
            self.assertRegex(self.slurm("sbatch", "--test-only", option, "--wrap=true").stderr,
                             f"^{NOTICE}sbatch: the job is valid")
        self.assertRegex(self.slurm("sbatch", "--test-only", "--wrap=true").stderr, "^sbatch: ")
        self.assertEqual(self.slurm("squeue", "-h").stdout, "")


class OutsideAJob(SlurmTest):
    def test_srun_runs_one_task(self):
        done = self.slurm("srun", "hostname")
        self.assertEqual(done.stdout, socket.gethostname() + "\n")
        self.assertIn("no job id", done.stderr)
        (self.folder / "sub").mkdir()
        task = 'cat; echo $SLURM_PROCID $SLURM_CPUS_PER_TASK ${PWD##*/} "$@" >&2; exit 7'
        done = self.slurm("sh", "-c", '"$@" 2>&1', "sh", "srun", "-Qn1", "-N1", "-c2", "-Dsub",
                          "-t1:01", "--mem=1G", "-wnode1", "-Jtrial", "-pbig",
                          "sh", "-c", task, "sh", "-n", "{}", stdin="in\n", code=7)
        self.assertCountEqual(done.stdout.splitlines(), ["in", "0 2 sub -n {}"])
        status = " ".join(self.fanmill("status", 2).stdout.split())
        for setting in ("trial", "--timeout 2m", "--memory 1G", "--on node1", "--no-rerun"):
            self.assertIn(setting, status)

    def test_srun_refuses_what_would_change_the_result(self):
        for option, cause in (("-n2", "--ntasks"), ("-N2", "--nodes"), ("-oout", "-o outside"),
                              ("--export=NONE", "--export"), ("-wa,b", "one host"),
                              ("--pty", "--pty"), ("-t1h", "--time")):
            self.assert_refused(1, cause, "as-slurm", "srun", option, "true")
        self.assert_refused(1, "COMMAND", "as-slurm", "srun")
        self.assert_refused(1, "':'", "as-slurm", "srun", "true", ":", "true")
        self.assert_refused(1, "--ntasks", "as-slurm", "env", "SLURM_NTASKS=2", "srun", "true")
        self.assertEqual(self.objects("list", "--json"), [])

    def test_salloc_reaches_a_real_slurm_only_after_a_notice(self):
        real = self.folder / "real"
        real.mkdir()
        path = f"PATH={self.folder}/x.as-slurm:{real}"
        call = "as-slurm", "sh", "-c", f'link=$(command -v salloc); {path} "$link" -n2 --x'
        self.assert_refused(1, "use sbatch", *call)
        (real / "salloc").write_text('#!/bin/sh\necho "$PATH $*"\n')
        (real / "salloc").chmod(0o755)
        done = self.fanmill(*call)
        self.assertEqual(done.stdout, f"{real} -n2 --x\n")
        self.assertIn("from the real Slurm", done.stderr)


if __name__ == "__main__":
    harness.main()
