"""The worker of a job checks its GPUs against the request of the job. R164"""
import shutil

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S

NVIDIA_SMI = """#!/bin/sh
for gpu in 0 1 2 3; do
  if [ "$1" = -L ]; then echo "GPU $gpu: $PWD $NODE (UUID: GPU-$gpu)"; else echo $gpu; fi
done"""


class JobGpus(ClusterTest):
    slots = 0

    def setUp(self):
        super().setUp()
        (self.folder / "nvidia-smi").write_text(NVIDIA_SMI)
        (self.folder / "nvidia-smi").chmod(0o755)

    def start_job(self, name, gpus, *variables):
        """Returns the log of the worker when it is ready or has ended."""
        job = self.start(name, "env", f"PATH={self.folder}", f"FANMILL_JOB_GPUS={gpus}", *variables,
                         shutil.which("fanmill-worker", path=self.env["PATH"]), "--name", name,
                         "--offer", "gpu=auto")
        self.until(lambda: job.poll() is not None or name in self.fanmill("status").stdout)
        return (self.folder / f"{name}.log").read_text()

    def test_only_one_job_gets_gpus_that_no_variable_assigns(self):
        self.assertRegex(self.start_job("job-1", 1), "notice.*CUDA_VISIBLE_DEVICES.*sees 4 GPUs")
        self.assertRegex(self.start_job("job-2", 1), "CUDA_VISIBLE_DEVICES.*Another job")
        self.assertEqual(self.parts["job-2"].poll(), 5)
        self.assertIn("items=gpu:4", self.start_job("job-3", 1, "NODE=other"))
        self.parts["job-1"].terminate()
        self.parts["job-1"].wait(PATIENCE_S)
        self.assertIn("items=gpu:4", self.start_job("job-4", 1))

    def test_jobs_with_gpus_of_their_own_share_a_host(self):
        for name, *request in (("job-1", 4), ("job-2", 4), ("job-3", 1, "CUDA_VISIBLE_DEVICES=2")):
            log = self.start_job(name, *request)
            self.assertIn(f"items=gpu:{request[0]}", log)
            self.assertNotIn("CUDA_VISIBLE_DEVICES", log)

    def test_a_job_without_nvidia_smi_offers_the_first_gpus(self):
        (self.folder / "nvidia-smi").unlink()
        self.assertIn("nvidia-smi is not in the PATH", self.start_job("job-1", 2))
        done = self.fanmill("exec", "--need", "gpu=2", "/usr/bin/printenv", "CUDA_VISIBLE_DEVICES")
        self.assertEqual(done.stdout, "0,1\n")


if __name__ == "__main__":
    harness.main()
