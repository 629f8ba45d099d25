"""The SLURMCluster of dask-jobqueue starts its workers as jobs."""
import os
import socket
import subprocess

import dask.bag
from dask_jobqueue import SLURMCluster
from distributed import Client

import lab
from support import harness


class DaskTest(lab.EngineTest):
    def start(self, jobs, **options):
        # Without a fixed host, Dask looks for its address by the route to a public one.
        self.cluster = self.enterContext(SLURMCluster(
            cores=1, memory="1GB", log_directory="logs", worker_extra_args=["--interface", "eth0"],
            scheduler_options={"host": lab.ADDRESS, "dashboard": False,
                               "dashboard_address": f"{lab.ADDRESS}:0"}, **options))
        self.cluster.scale(jobs=jobs)
        return self.enterContext(Client(self.cluster))

    def test_workers_on_both_hosts_compute_and_end_with_the_cluster(self):
        client = self.start(2, job_cpu=2)
        client.wait_for_workers(2)
        self.assertCountEqual(client.run(socket.gethostname).values(), ["h1", "h2"])
        squares = dask.bag.range(100, npartitions=10).map(pow, 2)
        self.assertEqual(squares.sum().compute(), 328350)
        self.assertRaises(ZeroDivisionError, client.submit(divmod, 1, 0).result)
        client.close()
        self.cluster.close()
        lab.until(lambda: not lab.output("squeue", "-h"), "the end of the jobs")

    def test_a_failing_job_leaves_its_log(self):
        self.start(1, job_script_prologue=["echo no such module >&2", "exit 7"])
        lab.until(lambda: self.cluster.workers and all(
            worker.job_id for worker in self.cluster.workers.values()), "the submission")
        job, = [worker.job_id for worker in self.cluster.workers.values()]
        self.assert_ends(job, "FAILED", 7)
        log = self.folder / f"logs/dask-worker-{job}.err"
        self.assertEqual(log.read_text(), "no such module\n")

    def test_scaling_down_cancels_a_job_that_has_no_worker_yet(self):
        self.start(1, job_script_prologue=[lab.ENDLESS])
        self.wait_for_endless_job()
        self.cluster.scale(0)
        self.assert_endless_job_is_cancelled()

    def test_another_worker_computes_the_result_of_a_cancelled_job_again(self):
        client = self.start(2)
        client.wait_for_workers(2)
        jobs = set(client.run(os.getenv, "SLURM_JOB_ID").values())
        future = client.submit(subprocess.getoutput, "echo $SLURM_JOB_ID")
        first = future.result()
        lab.output("scancel", first)
        self.assert_ends(first, "CANCELLED")
        self.assertEqual({first, future.result()}, jobs)


if __name__ == "__main__":
    harness.main()
