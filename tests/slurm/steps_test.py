"""The tasks, CPUs, GPUs and variables of steps. judge/ compares further ones with a real Slurm."""
from rig import JobTest
from support import harness

# It holds its GPU and one of two CPUs until two steps have met, and fails if one of them is taken.
HOLD = """#!/bin/sh -e
mkdir "gpu$CUDA_VISIBLE_DEVICES$1"
if mkdir cpu0 2>/dev/null; then cpu=0; else mkdir cpu1; cpu=1; fi
touch "met$SLURM_STEP_ID"
until [ "$(echo met* | wc -w)" -ge 2 ]; do sleep 0.1; done
rmdir "cpu$cpu" "gpu$CUDA_VISIBLE_DEVICES$1"
echo ok
"""
MEET = "sh -c 'touch met$SLURM_STEP_ID; until [ $(echo met* | wc -w) = 3 ]; do sleep 0.1; done'"


class Steps(JobTest):
    def setUp(self):
        super().setUp()
        self.start_worker("gpus", 4, "--offer", "gpu=4,5")
        self.await_worker("gpus")

    def lines(self, body, *options):
        return sorted(self.output(body, *options).splitlines())

    def test_steps_wait_for_free_cpus_and_gpus(self):
        self.write("hold", HOLD)
        for job, step in (("-n2", "--exclusive -n1 hold $i"), ("-c4", "-n1 -c2 hold $i"),
                          ("-n4 --gres=gpu:2", "-n1 --gres=gpu:1 hold"),
                          ("-n2 --gpus-per-task=1", "-n1 hold")):
            body = f"rm -f met*; for i in 1 2 3 4 5 6 7 8; do srun -Q {step} & done; wait"
            self.assertEqual(self.lines(body, *job.split()), ["ok"] * 8, job)

    def test_other_steps_start_at_once(self):
        self.output(f"srun {MEET} & srun --overlap -c1 {MEET} & srun -c1 srun -c1 {MEET}; wait")

    def test_a_killed_step_frees_its_resources(self):
        # The parent of the first step never reaps it.
        body = ("mkfifo pid; sh -c \"srun -G1 -c1 sh -c 'echo \\$\\$ >pid; exec sleep 600' & "
                "exec sleep 600\" & kill -9 $(cat pid); srun -G1 -c1 echo next; kill $!")
        self.assertIn("next", self.output(body, "-G1").splitlines())

    def test_the_tasks_of_a_killed_srun_end_before_the_next_step_starts(self):
        body = ("mkfifo pid; srun -G1 sh -c 'echo $$ >pid; exec sleep 600' & old=$(cat pid); "
                "kill -9 $!; srun -QG1 test ! -e /proc/$old/exe")
        self.output(body, "-G1")

    def test_an_exclusive_job_has_all_gpus_and_a_step_those_that_it_requests(self):
        show = "sh -c 'echo ${CUDA_VISIBLE_DEVICES-unset}'"
        self.assertEqual(self.output(f"{show}; srun -G1 {show}; srun {show}", "--exclusive",
                                     "-wgpus"), "4,5\n4\nunset\n")
        self.assertIn("more GPUs", self.output("srun -G3 true; true", "--exclusive", code=1))

    def test_a_single_task_has_the_stdin_of_srun_and_reports_a_signal_as_a_code(self):
        self.assertEqual(self.output("seq 2 | while read -r i; do srun echo $i; done"), "1\n2\n")
        self.output("exec srun sh -c 'kill $$'", code=143)

    def test_the_folder_and_the_name_affect_only_the_files_of_single_tasks(self):
        body = "mkdir d; srun -Dd -Jstep -o%x -e%x%t true; echo job* d/*"
        self.assertEqual(self.output(body, "-Jjob"), "job d/step0\n")

    def test_a_step_runs_with_any_path(self):
        body = "srun=$(command -v srun); PATH=/none; $srun -l /bin/sh -c 'echo $PATH'"
        self.assertEqual(self.output(body), "0: /none\n")
        self.assertEqual(self.output("echo a | xargs srun echo", shell="/bin/bash -l")[-2:], "a\n")

    def test_sbcast_copies_a_file(self):
        self.assertEqual(self.output("echo a >one; sbcast -f one two; cat two"), "a\n")

    def test_a_small_step_passes_a_large_one(self):
        self.output("mkfifo up go; srun -n1 -c1 sh -c ': >up; cat go' & cat up; "
                    "srun -n1 -c2 true & srun -n1 -c1 sh -c ': >go'; wait", "-c2")

    def test_the_count_of_tasks_follows_from_gpus_or_cpus(self):
        show = "sh -c 'echo $SLURM_PROCID:$CUDA_VISIBLE_DEVICES'"
        for job, step, lines in (("--gpus=2 --gpus-per-task=1", "", "0:4 1:5"),
                                 ("--gpus=2 --ntasks-per-gpu=2", "", "0:4 1:4 2:5 3:5"),
                                 ("-n2 --ntasks-per-gpu=1", "", "0:4 1:5"),
                                 ("-c4", "-c2", "0: 1:"),
                                 ("-c1", "--overcommit -n2", "0: 1:"),
                                 ("-n6 --overcommit", "", "0: 1: 2: 3: 4: 5:"),
                                 ("-G2", "--gres=none", "0:")):
            self.assertEqual(self.lines(f"srun {step} {show}", *job.split()), lines.split(), job)

    def test_the_default_of_the_threads_follows_the_step(self):
        show = "printenv OMP_NUM_THREADS"
        self.assertEqual(self.output(f"srun -n1 -c4 {show}; srun -n1 {show}", "-n4"), "4\n1\n")
        self.assertEqual(self.output(f"srun -n2 {show}", "--exclusive"), "2\n2\n")
        self.assertEqual(self.output(f"srun --exclusive {show}", "-c4"), "4\n")
        self.assertEqual(self.output(f"OMP_NUM_THREADS=1 srun -n1 -c4 {show}", "-n4"), "1\n")

    def test_export_selects_the_variables(self):
        show = "sh -c 'echo ${A-no} ${B-no} $SLURM_STEP_ID'"
        body = (f"export A=1 B=2; srun --export=A {show}; srun --export=B=3 {show}\n"
                f"SLURM_EXPORT_ENV=NONE srun {show}\n"
                f"SLURM_EXPORT_ENV=NONE srun --export=ALL {show}")
        self.assertEqual(self.output("srun --export=\"ALL,A='x,y'\" printenv A"), "'x,y'\n")
        self.assertEqual(self.output(body), "1 no 0\nno 3 1\nno no 2\n1 2 3\n")

    def test_open_mpi_4_sees_no_step_id_unless_the_job_names_it(self):
        self.write("orted", "")
        self.env["PATH"] += f":{self.folder}"
        self.assertEqual(self.output("srun env | grep -c '^SLURM_STEP_*ID=0'"), "1\n")
        self.assertEqual(self.output("srun printenv SLURM_STEP_ID"), "0\n")

    def test_the_end_of_one_task_can_stop_the_others(self):
        tasks = "sh -c '[ $SLURM_PROCID = 0 ] || exec sleep 600; exit $0'"
        self.output(f"SLURM_KILL_BAD_EXIT=1 srun {tasks} 1", "-n2", code=143)
        self.output(f"srun --wait=1 {tasks} 0", "-n2", code=137)

    def test_a_step_accepts_each_form_of_a_time_limit(self):
        body = "for t in 5 0:09 1:00:00 1-0 1-08:09 0 UNLIMITED; do srun -t $t echo; done; wait"
        self.assertEqual(self.output(body), "\n" * 7)
        for limit in ("1h", "1:", "1:2:3:4", "1:2-3"):
            self.assertIn("invalid --time", self.output(f"srun -t {limit} true", code=1))

    def test_a_notice_names_an_ignored_setting(self):
        self.assertRegex(self.output("SLURM_TASK_PROLOG=x srun -w elsewhere true"),
                         "SLURM_TASK_PROLOG is ignored.*\n.*--nodelist elsewhere is ignored")


if __name__ == "__main__":
    harness.main()
