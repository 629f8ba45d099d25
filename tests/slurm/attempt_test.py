"""What the worker does for a job: requeues, warnings, refusals, and the causes of stops. R282"""
import re

from rig import JobTest
from support import harness

HOG = "head -c 300M /dev/zero | tail | sleep 600"


class AttemptTest(JobTest):
    def state(self, job):
        return self.slurm("sacct", "-nP", "-oState,ExitCode", "-j", job).stdout.strip()

    def await_lines(self, name, count):
        path = self.folder / name
        self.until(lambda: path.exists() and len(path.read_text().splitlines()) >= count)


class Requeue(AttemptTest):
    def test_a_follower_sees_the_last_attempt(self):
        job = self.sbatch("--open-mode=append", "-olog", "--wrap", """
            echo $SLURM_JOB_ID ${SLURM_RESTART_COUNT-first}
            case $SLURM_RESTART_COUNT in 2) echo all >result; exit ;; esac
            echo half >result
            scontrol requeue $SLURM_JOB_ID
            [ "$SLURM_RESTART_COUNT" = 1 ] && exit 3
            exec sleep 600""")
        self.assertEqual(self.output("cat result", f"-dafterok:{job}"), "all\n")
        stop = rf"fanmill: error: \*+ JOB {job} ON \S+ CANCELLED AT \S+ DUE TO JOB REQUEUE \*+"
        self.assertRegex(self.read("log"), f"^{job} first\n{stop}\n{job} 1\n{stop}\n{job} 2\n$")
        self.assertEqual(self.state(job), "COMPLETED|0:0")

    def test_an_element_requeues_only_itself(self):
        self.sbatch("-W", "-a1-3", "--wrap", """
            echo run >>runs$SLURM_ARRAY_TASK_ID
            [ $SLURM_ARRAY_TASK_ID$SLURM_RESTART_COUNT != 2 ] ||
              srun scontrol requeue ${SLURM_ARRAY_JOB_ID}_2""")
        self.assertEqual([self.read(f"runs{index}").count("run") for index in (1, 2, 3)], [1, 2, 1])

    def test_a_requeued_element_lets_the_others_run(self):
        self.sbatch("-W", "-a1-2%1", "--wrap", "touch ran$SLURM_ARRAY_TASK_ID; "
                    "[ -e ran2 ] || scontrol requeue $SLURM_JOB_ID")

    def test_scontrol_shows_the_restarts(self):
        self.sbatch("-W", "--wrap", "scontrol show job $SLURM_JOB_ID | grep -o 'Restarts=.' >>seen"
                    '; [ -n "$SLURM_RESTART_COUNT" ] || scontrol requeue $SLURM_JOB_ID')
        self.assertEqual(self.read("seen"), "Restarts=0\nRestarts=1\n")

    def test_a_running_job_keeps_its_count_through_a_restart_of_the_ventilator(self):
        job = self.sbatch("--wrap", """
            echo ${SLURM_RESTART_COUNT-0} >>runs
            [ "$SLURM_RESTART_COUNT" != 1 ] || until [ -e go ]; do sleep 0.1; done
            [ "$SLURM_RESTART_COUNT" = 2 ] || scontrol requeue $SLURM_JOB_ID""")
        self.await_lines("runs", 2)
        self.restart("ventilator")
        self.assertEqual(self.state(job), "RUNNING|0:0")
        self.write("go", "")
        self.until(lambda: self.state(job) == "COMPLETED|0:0")
        self.assertEqual(self.read("runs"), "0\n1\n2\n")

    def test_a_waiting_job_keeps_its_count_through_a_restart_of_the_ventilator(self):
        job = self.sbatch("--wrap", """
            echo ${SLURM_RESTART_COUNT-0} >>runs
            [ "$SLURM_RESTART_COUNT" != 2 ] || until [ -e go ]; do sleep 0.1; done
            [ "$SLURM_RESTART_COUNT" = 3 ] || scontrol requeue $SLURM_JOB_ID""")
        self.await_lines("runs", 3)
        self.fanmill("pause", 1)
        self.write("go", "")
        self.until(lambda: self.state(job) == "PENDING|0:0")
        self.sbatch("-W", "--wrap=true")  # Its rows follow all earlier ones.
        self.restart("ventilator")
        self.fanmill("resume", 1)
        self.until(lambda: self.state(job) == "COMPLETED|0:0")
        self.assertEqual(self.read("runs"), "0\n1\n2\n3\n")
        self.fanmill("verify", "--state", self.folder / "state")

    def test_an_endless_job_pauses_between_its_attempts_until_a_cancel(self):
        job = self.sbatch("--wrap", "trap '' TERM; "
                          "date +%s.%N >>runs; scontrol requeue $SLURM_JOB_ID")
        self.await_lines("runs", 3)
        self.slurm("scancel", job)
        self.until(lambda: self.state(job) == "CANCELLED|0:0")
        starts = list(map(float, self.read("runs").split()))
        self.assertGreaterEqual(min(b - a for a, b in zip(starts, starts[1:])), 1)

    def test_a_cancel_wins_over_a_requeue_in_its_trap(self):
        job = self.sbatch("--wrap", "trap 'scontrol requeue $SLURM_JOB_ID; exit' TERM; "
                          "echo >>runs; while :; do sleep 0.1; done")
        self.await_lines("runs", 1)
        self.slurm("scancel", job)
        self.until(lambda: self.state(job) == "CANCELLED|0:0")
        self.assertEqual(self.read("runs"), "\n")
        self.assertRegex(self.read(f"slurm-{job}.out"), r"CANCELLED AT \S+ \*\*\*\n")

    def test_other_requeues_are_refused(self):
        self.assertIn("--no-requeue",
                      self.output("! scontrol requeue $SLURM_JOB_ID", "--no-requeue"))
        self.assertIn("only itself", self.output("scontrol requeue 1; true", code=1))
        self.assert_refused(1, "inside a job", "as-slurm", "scontrol", "requeue", "1")

    def test_a_requeue_needs_no_variable_for_its_mark(self):
        job = self.sbatch("--wrap", 'echo "run ${SLURM_RESTART_COUNT:-0}" >>runs; '
                          '[ -z "$SLURM_RESTART_COUNT" ] || exit 0; '
                          "env -u FANMILL_JOB_MARKS scontrol requeue $SLURM_JOB_ID")
        self.until(lambda: self.state(job).startswith("COMPLETED"))
        self.assertEqual(self.read("runs"), "run 0\nrun 1\n")

    def test_the_death_of_a_worker_counts_as_a_restart(self):
        self.start_worker("doomed", 1, "--tag", "own")
        job = self.sbatch("-Cown", "--wrap", "echo ${SLURM_RESTART_COUNT-first} >>runs; "
                          '[ -n "$SLURM_RESTART_COUNT" ] || exec sleep 600')
        self.await_lines("runs", 1)
        self.kill("doomed")
        self.start_worker("next", 1, "--tag", "own")
        self.until(lambda: self.state(job) == "COMPLETED|0:0")
        self.assertEqual(self.read("runs"), "first\n1\n")


class Warnings(AttemptTest):
    def warned(self, signal, body):
        """Returns the traps that have run. If they were set too late, it tries again."""
        for delay in (1, 5, 25):
            self.write("task", "#!/bin/sh\ntrap 'touch got$SLURM_PROCID; exit 0' USR1\n"
                       f"sleep {2 * delay + 5} & wait; exit 1\n")
            done = self.slurm("sbatch", "-W", "-n2", "-t10", f"--signal={signal}@{600 - delay}",
                              "--wrap", body, code=None)
            if done.returncode == 0:
                break
        return sorted(path.name for path in self.folder.glob("got*"))

    def test_the_signal_reaches_the_tasks_but_not_the_script(self):
        self.assertEqual(self.warned("usr1", "trap 'touch got-script' USR1; srun task"),
                         ["got0", "got1"])

    def test_the_signal_reaches_a_single_task(self):
        self.assertEqual(self.warned("10", "srun -n1 task"), ["got0"])

    def test_with_b_the_signal_reaches_only_the_script(self):
        self.assertEqual(self.warned("B:SIGUSR1", "trap 'touch got-script; exit 0' USR1; "
                                     "srun task & wait $!"), ["got-script"])


class Steps(AttemptTest):
    def setUp(self):
        super().setUp()
        self.write("task", "#!/bin/sh\ntrap 'echo $SLURM_PROCID >>saved; exit 0' $1\n"
                   "echo >>up; while :; do sleep 0.1; done\n")

    def saved(self, signal, tasks, then):
        """Returns the number of tasks that have had the signal."""
        self.write("saved", "")
        self.output(f': >up; srun task {signal} & until [ "$(wc -l <up)" = {tasks} ]; '
                    f"do sleep 0.1; done; {then}", f"-n{tasks}", shell="/bin/bash")
        return len(self.read("saved").split())

    def test_steps_that_outlive_the_script_can_save_their_state(self):
        self.assertEqual([self.saved("TERM", tasks, "exit") for tasks in (1, 2)], [1, 2])

    def test_a_job_can_signal_its_own_steps(self):
        for signal, tasks in (("USR1", 1), ("USR1", 2), ("INT", 1), ("INT", 2)):
            self.assertEqual(self.saved(signal, tasks, f"scancel -s {signal} $SLURM_JOB_ID; wait"),
                             tasks)

    def test_a_job_can_signal_its_own_script(self):
        self.output("trap 'exit 4' USR2; scancel -bs usr2 $SLURM_JOB_ID; "
                    "while :; do sleep 0.1; done", code=4)


class Refusal(AttemptTest):
    def test_a_refused_command_fails_its_job(self):
        for command, cause in (("srun --pty true & wait", "--pty"),
                               ("srun -N2 true", "--nodes"),
                               ("srun -c2 true", "more CPUs"),
                               ("sbatch --begin=now --wrap=true", "--begin"),
                               ("sbatch --begin=now /bin/sh --test-only", "--begin"),
                               ("sbatch -dsingleton --wrap=true", "--dependency"),
                               ("scancel --signal=USR1 1", "--signal"),
                               ("scancel $SLURM_JOB_ID.0", "step"),
                               ("sbcast --send-libs a b", "--send-libs"),
                               ("scontrol update JobId=1 TimeLimit=5", "update")):
            job = self.sbatch("-W", "--wrap", f"exec 2>/dev/null; {command}; true", code=1)
            self.assertEqual(self.state(job), "FAILED|1:0")
            self.assertRegex(self.fanmill("results", "last", code=1).stderr, f"refused: .*{cause}")

    def test_a_refused_query_or_an_error_that_slurm_shares_does_not(self):
        output = self.output("squeue --json; scontrol show node; scancel; sbatch missing; "
                             "srun missing; scontrol write batch_script 1; "
                             "sbatch -p a --test-only --begin=now; srun --mpi=list; true")
        self.assertEqual(len(re.findall("error:", output)), 8)


class Memory(AttemptTest):
    def exceed(self, body, shell):
        output = self.output(body, "--mem=50M", code=253, shell=shell)
        self.assertEqual(output.count("DUE TO MEMORY LIMIT"), 1)

    def test_a_trap_learns_of_the_kill(self):
        for shell in ("/bin/sh", "/bin/bash"):
            self.exceed(f"trap 'touch {shell[5:]}.ended' EXIT; {HOG}", shell)
            self.assertTrue((self.folder / f"{shell[5:]}.ended").exists())

    def test_a_script_does_not_go_on(self):
        self.exceed(f"{HOG}; : >done", "/bin/sh")
        self.exceed(f"trap 'exit 0' EXIT; {HOG}; : >done", "/bin/bash")
        self.assertFalse((self.folder / "done").exists())

    def test_a_script_that_ignores_the_signal_is_killed(self):
        self.exceed(f"trap '' TERM; {HOG}; sleep 600", "/bin/sh")


if __name__ == "__main__":
    harness.main()
