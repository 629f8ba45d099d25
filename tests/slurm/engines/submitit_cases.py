"""The AutoExecutor of submitit finds Slurm's commands, and uses them."""
import os
import signal
import subprocess
import tempfile

import submitit
from submitit.core.utils import FailedJobError, UncompletedJobError

import lab
from support import harness

SQUARE = "import submitit; print(submitit.SlurmExecutor('logs').submit(pow, %d, 2).result())"


def ranks():
    job = submitit.JobEnvironment()
    print("this is task", job.global_rank)
    return job.global_rank, job.local_rank, job.num_tasks, job.hostnames == [job.hostname]


class Resumable:
    """It waits for the warning of the time limit so many times, and then returns."""

    def __init__(self, stops):
        self.stops = stops
        self.saved = 0

    def __call__(self):
        while self.saved < self.stops:
            signal.pause()
        return self.saved, os.environ["SLURM_RESTART_COUNT"]

    def checkpoint(self):
        self.saved += 1
        return submitit.helpers.DelayedSubmission(self)


class SubmititTest(lab.EngineTest):
    def executor(self, folder="logs", **parameters):
        executor = submitit.AutoExecutor(folder)
        self.assertEqual(executor.cluster, "slurm")
        executor.update_parameters(**parameters)
        return executor

    def test_jobs_run_on_both_hosts(self):
        executor = self.executor(cpus_per_task=2, mem_gb=1, gpus_per_node=0, name="Ada's trial",
                                 slurm_partition="dev")
        jobs = [executor.submit(subprocess.getoutput, lab.MEET) for _ in range(2)]
        self.assertCountEqual([job.result() for job in jobs], ["h1", "h2"])
        for job in jobs:
            self.assert_ends(job.job_id, "COMPLETED", 0)
            self.assertEqual(job.get_info()["NodeList"], job.result())

    def test_an_array_runs_with_a_folder_for_each_element(self):
        # submitit creates these folders only after sbatch has returned.
        executor = self.executor("logs/%j", slurm_array_parallelism=3)
        jobs = executor.map_array(pow, range(6), [2] * 6)
        self.assertEqual([job.result() for job in jobs], [0, 1, 4, 9, 16, 25])

    def test_two_tasks_have_their_own_ranks_and_logs(self):
        job = self.executor(tasks_per_node=2, slurm_setup=["echo set up"]).submit(ranks)
        self.assertEqual(job.results(), [(0, 0, 2, True), (1, 1, 2, True)])
        for rank in 0, 1:
            self.assertIn(f"this is task {rank}", job.task(rank).stdout())
        self.assertIn("set up", job.task(0).stdout())

    def test_an_exception_fails_only_its_element(self):
        bad, good = self.executor().map_array(divmod, [7, 7], [0, 2])
        self.assertRaisesRegex(FailedJobError, "ZeroDivisionError", bad.result)
        self.assertEqual(good.result(), (3, 1))
        self.assert_ends(bad.job_id, "FAILED", 1)
        self.assert_ends(good.job_id, "COMPLETED", 0)

    def test_submitit_notices_a_job_that_dies_without_a_result(self):
        job = self.executor().submit(os._exit, 7)
        self.assertRaisesRegex(UncompletedJobError, "state: FAILED", job.result)
        self.assert_ends(job.job_id, "FAILED", 7)

    def test_cancel_ends_a_job_that_ignores_sigterm(self):
        job = self.executor().submit(os.system, f"trap '' TERM; {lab.ENDLESS}")
        self.assertEqual(self.wait_for_endless_job(), job.job_id)
        job.cancel()
        self.assert_endless_job_is_cancelled()
        self.assertTrue(job.done(force_check=True))
        self.assertEqual(job.state, "CANCELLED")

    def test_cancel_ends_single_elements(self):
        running, waiting, spared = self.executor(slurm_array_parallelism=1).map_array(
            subprocess.getoutput, [lab.ENDLESS, "touch wrong", "echo right"])
        self.wait_for_endless_job()
        self.assertEqual(waiting.get_info()["State"], "PENDING")
        waiting.cancel()
        running.cancel()
        self.assert_endless_job_is_cancelled(running.job_id)
        self.assertEqual(spared.result(), "right")
        self.assert_ends(waiting.job_id, "CANCELLED")
        self.assertFalse(os.path.exists("wrong"))

    def test_elements_continue_from_their_checkpoints_until_max_num_timeout(self):
        # Hydra's launcher uses the executor in this way.
        executor = submitit.AutoExecutor("logs", slurm_max_num_timeout=2)
        executor.update_parameters(timeout_min=1, slurm_signal_delay_s=50)
        patient, endless = executor.submit_array([Resumable(2), Resumable(3)])
        self.assertEqual(patient.result(), (2, "2"))
        self.assertRaisesRegex(FailedJobError, "timed-out too many times", endless.result)
        self.assert_ends(patient.job_id, "COMPLETED", 0)

    def test_a_second_cluster_does_not_get_the_results_of_the_first(self):
        # submitit names a result's file by the job's id. Each job is batch 1 of its cluster.
        for number in 3, 5:
            with tempfile.TemporaryDirectory() as state:
                fanmill = "env", f"FANMILL_STATE={state}", "fanmill"
                lab.output(*fanmill, "up", "--port", "0", "h1")
                try:
                    square = lab.output(*fanmill, "as-slurm", "python", "-c", SQUARE % number)
                    self.assertEqual(int(square), number * number)
                finally:
                    lab.output(*fanmill, "down", "--now")
        self.assertEqual(len(list(self.folder.glob("logs/*_result.pkl"))), 2)


if __name__ == "__main__":
    harness.main()
