"""A task sees only its own GPUs, and a broken GPU fails few tasks. The GPUs are only names."""
import json

from support import harness
from support.cluster import ClusterTest
from support.harness import ROOT

BROKEN = ("--array", "1-40", "--shell",
          "case $CUDA_VISIBLE_DEVICES in *1*) exit 1; esac; sleep 0.05 # {}")
NVIDIA_SMI = """#!/bin/sh
test "$1" = -L || exec seq 0 2
echo 'GPU 0: NVIDIA A30 (UUID: GPU-aa00)
GPU 1: NVIDIA A30 (UUID: GPU-bb11)
  MIG 2g.12gb     Device  0: (UUID: MIG-b0)
  MIG 2g.12gb     Device  1: (UUID: MIG-b1)
GPU 2: NVIDIA A30 (UUID: GPU-cc22)'
"""
LISTS = ("CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES",
         "GPU_DEVICE_ORDINAL", "ZE_AFFINITY_MASK")


class Cases:
    """These hold on a cluster and on one machine. `batch` runs a batch on the GPUs 0 to 3."""

    def test_a_retry_gets_another_gpu(self):  # R201
        self.batch("--need", "gpu", "--retries", 1, *BROKEN)
        self.batch("--need", "gpu=2", "--retries", 1, *BROKEN)

    def test_a_broken_gpu_is_set_aside_and_named(self):  # R202
        done = self.batch("--need", "gpu", "--output", "jsonl", *BROKEN, code=1)
        rows = [json.loads(line) for line in done.stdout.splitlines()]
        for row in rows:
            self.assertEqual(row["items"] == {"gpu": ["1"]}, row["status"] == "failed")
        self.assertLess(sum(row["status"] == "failed" for row in rows), 15)
        self.assertIn("(with gpu=1)", done.stderr)
        self.assertIn("gpu=1 is set aside", done.stderr)

    def test_no_gpu_is_blamed_if_all_tasks_fail(self):  # R202
        for need in ("gpu", "gpu=3", "gpu=4"):
            done = self.batch("--need", need, "--retries", 2, "--array", "1-12", "false", code=1)
            self.assertNotIn("set aside", done.stderr)

    def test_each_attempt_learns_its_memory(self):  # R165
        script = ("--env", "FANMILL_MEMORY=1", "--array", 1, "--shell",
                  'echo "<$FANMILL_MEMORY>" >> sizes; kill -9 $$ # {}')
        self.batch("--memory", "64M,100M", *script, code=1)
        self.batch(*script, code=1)
        self.assertEqual((self.folder / "sizes").read_text(), f"<{64 << 20}>\n<{100 << 20}>\n<>\n")
        tool = self.batch("--memory", "64M", "--tool", "perl", ROOT / "tests/tools/puppet.pl",
                          ":::", "$ENV{FANMILL_MEMORY}")
        self.assertEqual(int(tool.stdout), 64 << 20)


class ClusterGpusTest(Cases, ClusterTest):
    slots = 0

    def setUp(self):
        super().setUp()
        self.start_worker("node1", 4, "--offer", "gpu=0-3")

    def batch(self, *words, code=0):
        return self.fanmill("submit", "--wait", *words, code=code)

    def test_ps_and_the_causes_name_the_items(self):  # R201
        self.batch("--need", "gpu", "false", ":::", "a", code=1)
        self.assertEqual(self.objects("ps", "--json", "1.1")[0]["items"], {"gpu": ["0"]})
        self.assertIn("(with gpu=0)", self.fanmill("status", 1, code=None).stdout)
        self.submit("--need", "gpu=2", "sleep", ":::", 999)
        running = self.until(lambda: self.objects("ps", "--json"))
        self.assertEqual(running[0]["items"], {"gpu": ["1", "2"]})
        self.assertRegex(self.fanmill("ps", "--wide").stdout, "ITEMS    VALUE\n.* gpu=1,2  999")
        self.assertNotIn("gpu", self.fanmill("ps").stdout)
        self.submit("--need", "gpu=2", "--retries", 1, "false", ":::", "a")
        self.until(lambda: "a retry avoids the items" in self.fanmill("status", 3).stdout)

    def test_the_job_and_the_gpus_of_the_worker_win_over_those_of_exec(self):  # R200
        self.env |= {"SLURM_JOB_ID": "1", "CUDA_VISIBLE_DEVICES": "2"}
        self.start_worker("job", 1)
        names = ("SLURM_JOB_ID", "SLURM_NTASKS", "SLURM_ARRAY_TASK_ID", LISTS[0], LISTS[2])
        self.env |= dict.fromkeys(names, "9")
        show = ("sh", "-c", "echo $" + "/$".join(names))
        for expected, *words in (("1//9/2/", "job"), ("9/9/9/9/9", "node1"),
                                 ("1//9/9/", "job", "--env", LISTS[0])):
            self.assertEqual(self.fanmill("exec", "--on", *words, *show).stdout, expected + "\n")


class LocalGpusTest(Cases, ClusterTest):
    slots = 0

    def batch(self, *words, code=0):
        return self.fanmill("run", "-j4", "--offer", "gpu=0-3", *words, code=code)

    def show(self, text, *words):
        return self.fanmill("run", "--array", 1, *words, "--shell", f"echo {text} # {{}}")

    def test_each_runtime_sees_only_the_granted_gpu(self):  # R165
        words = ("$" + "/$".join(LISTS), "--offer", "gpu=1", "--need", "gpu")
        self.env |= dict.fromkeys(LISTS[2:], "0,1")
        self.assertEqual(self.show(*words).stdout, "1//1/1/1\n")
        self.env["ROCR_VISIBLE_DEVICES"] = "0,1"
        self.assertEqual(self.show(*words).stdout, "/1///1\n")
        self.env |= {"ROCR_VISIBLE_DEVICES": "4,5,6", "HIP_VISIBLE_DEVICES": "2"}
        self.assertEqual(self.show("$ROCR_VISIBLE_DEVICES", "--need", "gpu").stdout, "6\n")

    def test_auto_offers_instances_and_stays_within_the_assigned_gpus(self):  # R164
        (self.folder / "nvidia-smi").write_text(NVIDIA_SMI)
        (self.folder / "nvidia-smi").chmod(0o755)
        self.env["PATH"] = f"{self.folder}:{self.env['PATH']}"
        words = ("$CUDA_VISIBLE_DEVICES $CUDA_DEVICE_ORDER", "--offer", "gpu=auto", "--need")
        self.assertEqual(self.show(*words, "gpu=4").stdout, "0,MIG-b0,MIG-b1,2 PCI_BUS_ID\n")
        for assigned, offered in (("2,0", "2,0"), ("GPU-bb", "MIG-b0,MIG-b1")):
            self.env["CUDA_VISIBLE_DEVICES"] = assigned
            self.assertEqual(self.show(*words, "gpu=2").stdout, offered + "\n")
        self.env["CUDA_VISIBLE_DEVICES"] = ""
        self.assert_refused(5, "names no GPU", "run", *words[1:], "gpu", "true", ":::", "a")

    def test_offers_without_effect_get_a_warning(self):
        for text, *words in (("sees no GPU", "gpu=all", "--need", "gpu"),
                             ("name the resource gpu", "gpus=0,1", "--need", "gpus"),
                             ("add --need gpu", "gpu=0,1")):
            self.assertIn(text, self.show("a", "--offer", *words).stderr)
        self.assertEqual(self.show("a", "--offer", "gpu=0", "--need", "gpu").stderr, "")

    def test_up_warns_of_gpus_that_it_cannot_use(self):
        def up(*words):
            self.fanmill("down", code=None)
            return self.fanmill("up", "--port", 0, "--durability", "os", *words).stderr

        del self.env["FANMILL_CONTROLLER"], self.env["FANMILL_KEY"]
        self.addCleanup(self.fanmill, "down", "--now")
        self.env["CUDA_VISIBLE_DEVICES"] = "2,3"
        self.assertIn("fanmill up --workers 1 --slots 2", up("--workers", 2, "--slots", 1))
        del self.env["CUDA_VISIBLE_DEVICES"]
        self.assertIn("fanmill up --offer gpu=2,3", up())
        self.assertNotIn("GPU", up("--offer", "gpu=none"))
        self.assertIn("sees no GPU", up("--offer", "gpu=all"))


if __name__ == "__main__":
    harness.main()
