"""squeue, sacct, scancel, sinfo, scontrol and sacctmgr on a real cluster."""
import os
import pwd
import shlex
import signal
import socket
import subprocess
import time

from rig import SlurmTest
from support import harness
from support.cluster import SERVERS
from support.harness import BUILD, PATIENCE_S

USER = pwd.getpwuid(os.geteuid()).pw_name
HOST = socket.gethostname()
# It outlasts SIGTERM until the test creates its file `go`.
STUBBORN = ("i=$SLURM_ARRAY_TASK_ID; trap 'touch term$i' TERM; echo $SLURM_JOB_ID >id$i; "
            "touch up$i; until [ -e go$i ]; do sleep 0.05; done")


class QueryTest(SlurmTest):
    def ask(self, line):
        """Returns the lines of a command that has to succeed silently."""
        done = self.slurm(*shlex.split(line))
        self.assertEqual(done.stderr, "")
        return done.stdout.splitlines()

    def queue(self):
        return dict(line.split() for line in self.ask("squeue -ho '%i %t'"))

    def ends(self, options=""):
        return self.ask(f"sacct -nPX -o state,exitcode {options}")

    def await_files(self, *names):
        self.until(lambda: all((self.folder / name).exists() for name in names))

    def test_the_default_formats_are_those_of_slurm(self):
        self.submit("--hold", "true", ":::", "a")
        job = self.sbatch("-H", "-J", "a-long-job-name", "-c2", "-t90", "--mem=9M", "--wrap=true")
        self.assertEqual(self.ask("squeue"), [
            "             JOBID PARTITION     NAME     USER ST       TIME  NODES NODELIST(REASON)",
            f"{job:18}   fanmill a-long-j {USER:>8.8} PD       0:00      1 (JobHeldUser)"])
        self.assertEqual(self.ask("squeue -ho '<%.2i|%A|%9T|%C|%l|%L|%m|%B|%N|%S|%K>'"),
                         [f"<{job}|{job}|PENDING  |2|1:30:00|1:30:00|9M|n/a||N/A|N/A>"])
        self.assertEqual(self.ask("sacct"), [
            "JobID           JobName  Partition    Account  AllocCPUS      State ExitCode ",
            "------------ ---------- ---------- ---------- ---------- ---------- -------- ",
            f"{job:<12} a-long-jo+    fanmill                     2    PENDING      0:0 "])
        self.assertEqual(self.ask("sacct -p -o NODEL,Comment -o elapsed"),
                         ["NodeList|Comment|Elapsed|", "None assigned||00:00:00|"])
        self.assertEqual(self.ask("sacct -no jobid%2,state%-9"), [f"{job} PENDING   "])
        self.assertIn("JobIDRaw", "".join(self.ask("sacct --helpformat")))
        self.assertEqual(self.ask("sinfo"), ["PARTITION AVAIL  TIMELIMIT  NODES  STATE NODELIST",
                                             f"fanmill*     up   infinite      1   idle {HOST}"])
        self.assertEqual(self.ask("scontrol show hostname n[08-09],x"), ["n08", "n09", "x"])
        self.assertIn(f"Slurm job id: {job}\n", self.fanmill("status", 2).stdout)
        self.assertEqual([batch.get("slurm_job_id") for batch in self.objects("list", "--json")],
                         [None, job])
        self.ask(f"scontrol release {job}")
        self.until(lambda: not self.ask(f"squeue -h -j {job}"))
        self.assertRegex(self.ask(f"scontrol -o show jobid -dd {job}")[0],
                         f"^JobId={job} .*JobState=COMPLETED .*ExitCode=0:0 .*NodeList={HOST} ")
        self.assertIn(f"   WorkDir={self.folder}", self.ask(f"scontrol show job={job}"))

    def test_bad_input_is_refused_by_name_and_changes_nothing(self):
        job = self.sbatch("-H", "-a1-2", "--wrap=true")
        for line, word in [
                ("squeue -t bad", "--states"), ("squeue -o %Y", "%Y"), ("squeue -o %.", "--format"),
                ("squeue 7", "'7'"), ("squeue -j 7", "Invalid job id"), ("squeue --start", "start"),
                ("sacct -j 1_x", "1_x"), ("sacct -o state%x", "--format"), ("sinfo -o %Y", "%Y"),
                ("scancel", "--me"), ("scancel -u ''", "--me"), ("scancel --me ''", "--me"),
                (f"scancel {job} 1_[", "1_["), (f"scancel {job}.0", ".0"),
                (f"scancel --signal=USR1 {job}", "--signal"), ("scontrol", "missing"),
                (f"scontrol requeue {job}", "requeue"), (f"scontrol release {job}_1", "elements"),
                ("scontrol release 7", "Invalid job id"), ("scontrol show job 7", "Invalid job id"),
                ("squeue -O JobID,Bad", "'Bad'"), ("squeue -O JobID -o %i", "--Format"),
                ("scancel -t '' --me", "--state"), ("scancel -t PD,R --me", "--state"),
                ("sacct -S soon", "--starttime"), ("sacct -E now-1year", "--endtime"),
                ("sacct -S ''", "--starttime"), ("sacctmgr add user", "add user")]:
            self.assert_refused(1, word, "as-slurm", *shlex.split(line))
        for line in ("scancel 7", "scancel -n ''", f"scancel -n x {job}", f"scancel {job}_3",
                     "scancel -u another", "squeue -hj 7,8", "sacct -nj 7", "squeue -hu another"):
            self.assertEqual(self.ask(line), [])
        self.assertEqual(self.ask("squeue -ho %r"), ["JobHeldUser"] * 2)

    def test_a_release_works_while_the_job_also_waits_for_something_else(self):
        wide = self.sbatch("-H", "-c99", "--wrap=true")
        later = self.sbatch("-H", f"-dafterok:{wide}", "--wrap=true")
        for _ in range(2):
            self.ask(f"scontrol release {wide},{later}")
        self.assertEqual(self.ask("squeue -ho %r"), ["ReqNodeNotAvail", "Dependency"])

    def test_the_lines_of_nextflow_snakemake_9_and_miniwdl(self):
        (self.folder / "run").write_text(
            "#!/bin/bash\n#SBATCH -J nf-step_(1)\n#SBATCH -o out\n#SBATCH --no-requeue\n"
            '#SBATCH --signal B:USR2@30\n#SBATCH -t 01:00:00\n#SBATCH --mem 100M\nexec "$@"\n')
        good = self.ask("sbatch run")[0].split()[-1]
        self.assertIn(f"   Command={self.folder}/run", self.ask(f"scontrol show job {good}"))
        words = "--wait --parsable --job-name call-a --ntasks 1 --mincpu 2 --mem 99M --time 5 run"
        bad = int(self.slurm("sbatch", *words.split(), "sh", "-c", "exit 7", code=7).stdout)
        held = self.sbatch("-H", "--job-name", "uuid", "--export=ALL", "--comment", "rule_a",
                           "--ntasks=1", "--cpus-per-task=1", "--wrap=true")
        self.until(lambda: good not in self.queue())
        line = f"squeue --noheader -o '%i %t' -t all -p short -u {USER}"
        self.assertEqual(self.ask(f'sh -c "{line} 2>&1 | cat"'),
                         [f"{good} CD", f"{bad} F", f"{held} PD"])
        self.assertEqual(self.ask("squeue --format=%i|%T --states=all --noheader --name uuid"),
                         [f"{held}|PENDING"])
        self.ask(f"scancel {held} {good} --clusters=all")
        self.assertEqual(
            self.ask("sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State "
                     "--starttime 2020-01-01T00:00 --endtime now --name uuid"),
            [f"{held}|CANCELLED"])
        self.assertEqual(self.ask(f"sacct -j {bad} -n -X -o nodelist%-256")[0].strip(), HOST)
        self.assertEqual(self.ask("sinfo -o %P"), ["PARTITION", "fanmill*"])
        self.assertIn("MinJobAge               = 300 sec", self.ask("scontrol show config"))
        self.assertEqual(self.ask(f"sacctmgr -n -s list user {USER} format=account%256"), [])
        self.assertEqual(self.ask("sshare -U --format Account%256 --noheader"), [])

    def test_snakemake_9_finds_the_id_of_an_array_among_the_raw_ids(self):
        job = self.sbatch("-W", "--job-name", "uuid", "--array=1-3", "--wrap=true")
        self.assertIn(f"{job}|COMPLETED", self.ask(
            "sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State "
            "--starttime 2020-01-01T00:00 --endtime now --name uuid"))

    def test_the_gpu_jobs_of_snakemake_9(self):
        self.start_worker("gpus", 2, "--offer", "gpu=5")
        # On Slurm too, --ntasks-per-gpu wins over the -n1 of the step.
        for tasks, cpus in ((1, "--cpus-per-gpu=2"), (2, "--cpus-per-task=1")):
            self.sbatch("-Woout", "-A", "lab", "--gpus=1", f"--ntasks-per-gpu={tasks}", cpus,
                        f"--wrap=srun -n1 --cpu-bind=q {cpus} printenv CUDA_VISIBLE_DEVICES")
            self.assertEqual((self.folder / "out").read_text(), "5\n" * tasks)

    def test_the_lines_of_psij(self):
        (self.folder / "run").write_text(
            '#!/bin/bash\n#SBATCH --job-name="a"\n#SBATCH --nodes=1\n#SBATCH --ntasks=1\n'
            "#SBATCH --ntasks-per-node=1\n#SBATCH --time=0:10:0\n#SBATCH -e /dev/null\n"
            "#SBATCH -o /dev/null\n#SBATCH --export=ALL\nscontrol show hostnames >hosts; exit 3\n")
        bad = self.sbatch("-W", "run", code=3)
        held = self.sbatch("-H", "run")
        self.assertEqual(self.ask("squeue -O JobArrayID,StateCompact,Reason -t all --me"), [
            "".join(f"{cell:<20}" for cell in row) for row in (
                ("JOBID", "ST", "REASON"), (bad, "F", "NonZeroExitCode"),
                (held, "PD", "JobHeldUser"))])
        self.assertEqual(self.ask("squeue -h --Format 'jobid:2|,STATE:.9,name:|,reason:3'"),
                         [f"{held}|  PENDINGa|Job"])
        self.ask(f"scancel -Q {held}")
        self.assertCountEqual(self.ask("squeue --me -o %i -h -r -t all"), [str(bad), str(held)])

    def test_a_cancel_by_state_spares_the_other_jobs_and_elements(self):
        job = self.sbatch("-a1-4", "--wrap=touch up$SLURM_ARRAY_TASK_ID; exec sleep inf")
        self.await_files("up1", "up2")
        self.sbatch("-H", "--wrap=true")
        self.ask("scancel -t suspended")
        self.assertEqual(len(self.queue()), 5)
        self.ask(f"scancel -t PENDING -u {USER}")
        self.until(lambda: self.queue() == {f"{job}_1": "R", f"{job}_2": "R"})
        held = self.sbatch("-H", "--wrap=true")
        self.ask(f"env SCANCEL_STATE=r scancel {job} {held}")
        self.until(lambda: self.queue() == {str(held): "PD"})

    def test_sacct_lists_the_jobs_of_a_time_window(self):
        self.env["TZ"] = "UTC"
        self.sbatch("-W", "-Jended", "-a1", "--wrap=true")
        self.sbatch("-H", "-Jheld", "--wrap=true")
        past, future = (time.gmtime(time.time() + days * 86400) for days in (-2, 2))

        def names(options):
            return self.ask(f"sacct -nPo jobname {options}")

        for form in ("%F", "%FT%R", "%FT%T", "'%F %T'", "%m%d%y", "%m/%d/%y-%I:%M%p", "%m.%d.%y"):
            self.assertEqual(names(time.strftime(f"-S {form}", future)), ["held"])
            self.assertEqual(names(time.strftime(f"-S 1970-01-01 -E {form}", past)), [])
        for start in (time.strftime("%m%d", past), "now-1hour", "now-600", "NOW-2weeks"):
            self.assertEqual(names(f"-S {start} -E now"), ["ended", "held"])
        for start in ("now+1days", "today", "noon", "midnight", "23:59:59"):
            self.assertIn("held", names(f"-S {start}"))
        self.assertEqual(names("-E now-10minutes"), [])

    def test_a_script_gets_a_notice_if_an_ignored_filter_widens_its_selection(self):
        job = self.sbatch("-H", "--wrap=true")
        for line in (f"squeue -p gpu -j {job}", "squeue -p fanmill", "sacct -M all"):
            self.ask(line)
        for line in ("squeue -p gpu", "squeue -M far", "sacct -M far"):
            self.assertIn("is ignored", self.slurm("sh", "-c", line).stderr)

    def test_scancel_refuses_to_widen_its_selection(self):
        job = self.sbatch("-H", "--wrap=true")
        self.assertIn("would spare none",
                      self.slurm("sh", "-c", "! scancel -M far --me").stderr)
        self.assertEqual(self.queue(), {str(job): "PD"})
        self.ask(f"scancel -M far {job}")

    def test_a_cancel_ends_a_row_only_with_its_last_process(self):
        job = self.sbatch("-a", "3,5,7,9", "--wrap", STUBBORN)
        self.await_files("up3", "up5")
        raw_id = int((self.folder / "id3").read_text())
        self.assertEqual(self.ask(f"squeue -hj{raw_id} -o '%i %A %t %N'"),
                         [f"{job}_3 {raw_id} R {HOST}"])
        self.ask(f"scancel {raw_id} {job}_[7,9]")
        self.await_files("term3")
        self.until(lambda: not {f"{job}_7", f"{job}_9"} & set(self.queue()))
        self.assertEqual(self.queue(), {f"{job}_3": "CG", f"{job}_5": "R"})
        (self.folder / "go3").touch()
        self.until(lambda: self.queue() == {f"{job}_5": "R"})
        self.ask("scancel --me")
        self.await_files("term5")
        self.restart(*SERVERS)
        self.assertEqual(self.queue(), {f"{job}_5": "CG"})
        self.assertEqual(self.ends(f"-j {job}_3 -j {job}_5"), ["CANCELLED|0:0", "RUNNING|0:0"])
        (self.folder / "go5").touch()
        self.until(lambda: not self.queue())
        self.assertEqual(self.ends(), ["CANCELLED|0:0"] * 4)

    def test_a_query_waits_for_the_jobs_that_only_the_ventilator_knows(self):
        name = "é" * 500 + "\n"
        indexes = range(0, 20000, 2)
        job = self.sbatch("-H", "-J", name, "-a", ",".join(map(str, indexes)), "--wrap=true")
        self.parts["ventilator"].send_signal(signal.SIGSTOP)
        self.restart("controller")
        query = self.start("query", "fanmill", "as-slurm", "squeue", "-ho%K", "-n", name,
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.until(lambda: self.fanmill("list", code=None).returncode == 0)
        self.parts["ventilator"].send_signal(signal.SIGCONT)
        self.assertEqual(list(map(int, query.communicate(timeout=PATIENCE_S)[0].split())),
                         list(indexes))
        self.assertEqual(self.ask(f"squeue -hj {job}_2 -o %3j%j"), [f"é {name[:-1]}\\n"])

    def test_a_notice_names_the_exit_codes_that_a_prune_has_deleted(self):
        job = self.sbatch("-a1-600", "-o", "/dev/null",
                          "--wrap", "exit $((2 + SLURM_ARRAY_TASK_ID % 2))")
        self.until(lambda: not self.queue())
        words = "as-slurm", "sacct", "-nPj", job, "-o", "exitcode"
        self.assertEqual(set(self.fanmill(*words).stdout.split()), {"2:0", "3:0"})
        self.fanmill("prune", 1)
        self.assertIn("appear as 1", self.fanmill(*words).stderr)

    def test_ends_outlast_a_retry_a_prune_later_batches_and_a_restart(self):
        job = self.sbatch("-J", "old-job", "-a0-2", "--wrap", "exit $SLURM_ARRAY_TASK_ID")
        self.sbatch("--wrap", "kill -USR1 $$")
        self.until(lambda: not self.queue())
        ends = ["COMPLETED|0:0", "FAILED|1:0", "FAILED|2:0", f"FAILED|0:{signal.SIGUSR1:d}"]
        self.assertEqual(self.ends(), ends)
        self.assertEqual(self.ask(f"sacct -nPj {job} -o nodelist"), [HOST] * 3)
        self.fanmill("retry", 1)
        self.fanmill("prune", 1, 2)
        subprocess.run(
            ["/usr/bin/python3", "-c", "import fanmill\nwith fanmill.connect() as cluster:\n"
             "  for _ in range(1010): list(cluster.map('noop', [b'a']))"],
            env={**self.env, "PYTHONPATH": str(BUILD / "python")}, check=True, timeout=PATIENCE_S)
        self.until(lambda: self.objects("status", 1, "--json")[0]["tasks"] is None)
        self.restart("controller")
        self.assertEqual(self.ends(), ends)
        self.assertEqual(self.ends("--name old-job"), ends[:3])
        old = self.objects("list", "--name", "old-", "--json")[0]
        self.assertEqual([old[key] for key in ("slurm_job_id", "name", "owner", "phase")],
                         [job, "old-job", USER, "failed"])
        self.assertIn("ExitCode=2:0", self.ask(f"scontrol -o show job {job}_2")[0])
        self.fanmill("verify", "--state", self.folder / "state")


if __name__ == "__main__":
    harness.main()
