"""Workers and `fanmill run` give each task its CPUs, memory and GPUs, and enforce the memory."""
import collections
import json
import os
import pathlib
import time

from support import harness
from support.cluster import ClusterTest
from support.harness import ROOT

# Each tenth task holds 300 MiB. With its first size it stays until it is killed.
GROW = """import os, sys, time
with open("attempts", "a") as log:
    log.write(sys.argv[1] + "\\n")
if int(sys.argv[1]) % 10 == 0:
    held = b"x" * (300 << 20)
    time.sleep(0.3 if os.environ["FANMILL_ATTEMPT"] == "3" else 999)
"""
# It fails if another task has its GPU.
USE_GPU = ('mkdir "gpu$CUDA_VISIBLE_DEVICES" && sleep 0.03 && rmdir "gpu$FANMILL_RESOURCE_GPU" && '
           'echo "$CUDA_VISIBLE_DEVICES" # {}')


class Cases:
    """These hold on a cluster and on one machine. `batch` runs a batch to its end."""

    def test_only_the_tasks_that_need_more_memory_run_again(self):  # R166, R167
        (self.folder / "grow.py").write_text(GROW)
        self.batch("--memory", "100M,400M", "--array", "1-20", "python3", "-S", "grow.py")
        attempts = collections.Counter((self.folder / "attempts").read_text().split())
        self.assertEqual(attempts, {str(n): 3 if n % 10 == 0 else 1 for n in range(1, 21)})

    def test_a_task_above_its_largest_size_fails(self):  # R166, R167
        (self.folder / "grow.py").write_text(GROW)
        done = self.batch("--memory", "50M,80M", "--array", "10", "python3", "-S", "grow.py",
                          code=1)
        self.assertIn("fanmill: killed: it used more than --memory 80M\n", done.stderr)
        self.assertNotIn("probably", done.stderr)

    def test_the_summary_of_many_kills_does_not_guess_their_cause(self):  # R166
        (self.folder / "grow.py").write_text(GROW)
        done = self.batch("--memory", "30M", "python3", "-S", "grow.py", ":::", *[10] * 11, code=1)
        self.assertRegex(done.stderr, r"11 tasks \(.*\): killed by signal 9 \(SIGKILL\): fanmill: ")

    def test_env_wins_over_the_defaults_of_a_command_and_of_a_tool(self):  # R165
        given = ["--scratch", "--cpus", 1, "--env", "TMPDIR=/big", "--env", "OMP_NUM_THREADS=7"]
        self.assertEqual(self.batch(*given, "printenv", "TMPDIR", ":::", "OMP_NUM_THREADS").stdout,
                         "/big\n7\n")
        tool = 'echo ready 1; read _ id _; printf "ok $id ${#TMPDIR}\\n$TMPDIR"; cat >/dev/null'
        self.assertEqual(self.batch(*given, "--tool", "sh", "-c", tool, ":::", 1).stdout, "/big\n")

    def test_open_mpi_binds_no_ranks_of_a_task_with_a_part_of_the_host(self):  # R165
        four, five = "OMPI_MCA_hwloc_base_binding_policy", "PRTE_MCA_hwloc_default_binding_policy"
        show = ["--shell", f"echo ${four},${five} # {{}}", ":::", 1]
        self.assertEqual(self.batch(*show).stdout, ",\n")
        for cpus in 1, 2:
            policy = "none" if cpus < os.cpu_count() else ""
            self.assertEqual(self.batch("--cpus", cpus, *show).stdout, f"{policy},{policy}\n")
            self.assertEqual(self.batch("--cpus", cpus, "--env", f"{four}=core", *show).stdout,
                             f"core,{policy}\n")

    def test_no_gpu_is_in_two_tasks_at_once(self):  # R165
        used = self.batch("--need", "gpu=1", "--array", "1-20", "--shell", USE_GPU).stdout.split()
        self.assertEqual(len(used), 20)
        self.assertLessEqual(set(used), {"4", "6"})

    def test_no_process_of_an_ended_task_keeps_its_gpu(self):  # R165
        self.batch("--need", "gpu=2", "--array", "1-2", "--shell", "--", """
            flock --nonblock lock true || exit 1
            setsid flock lock sh -c 'touch held{}; exec sleep 999' &
            until test -e held{}; do sleep 0.01; done""")

    def test_no_task_of_a_run_inside_an_ended_task_keeps_its_gpu(self):  # R165
        (self.folder / "inner.sh").write_text(
            "flock lock sh -c 'touch held$0; exec sleep 999' $1; echo ended")
        self.batch("--need", "gpu=2", "--array", "1-2", "--shell", "--", """
            flock --nonblock lock true || exit 1
            setsid fanmill run sh inner.sh ::: {} > /dev/null 2>&1 &
            until test -e held{}; do sleep 0.01; done""")

    def test_the_limit_holds_for_processes_that_outlive_the_command(self):  # R166
        (self.folder / "grow.py").write_text(GROW)
        done = self.batch("--memory", "50M", "--grace", "10m", "--array", "10", "--shell",
                          "python3 -S grow.py {} &", code=1)
        self.assertIn("fanmill: killed: it used more than --memory 50M\n", done.stderr)

    def test_a_tool_gets_its_gpu(self):  # R165
        used = self.batch("--need", "gpu=2", "--tool", "perl", ROOT / "tests/tools/puppet.pl",
                          ":::", *['"$$:$ENV{CUDA_VISIBLE_DEVICES} "'] * 5).stdout.split()
        self.assertEqual(used, [used[0].split(":")[0] + ":4,6"] * 5)


class ClusterGrantsTest(Cases, ClusterTest):
    slots = 0

    def setUp(self):
        super().setUp()
        self.start_worker("node1", 4, "--offer", "gpu=4,6", "--memory", "1G", "--tag", "ssd")

    def batch(self, *words, code=0):
        return self.fanmill("submit", "--wait", *words, code=code)

    def test_the_grant_wins_over_the_variables_of_exec(self):  # R165
        self.env["CUDA_VISIBLE_DEVICES"] = "9"
        done = self.fanmill("exec", "--on", "ssd", "--cpus", 3, "--need", "gpu=2", "sh", "-c",
                            "echo $CUDA_VISIBLE_DEVICES $FANMILL_CPUS $OMP_NUM_THREADS")
        self.assertEqual(done.stdout, "4,6 3 3\n")

    def test_a_killed_worker_leaves_no_process_on_its_gpus(self):  # R165
        batch = self.submit("--need", "gpu=1", "--memory", "100M", "--array", "1-4", "--shell",
                            "test -e again || { echo $$ >> pids; exec sleep 999; } # {}")
        pids = self.folder / "pids"
        self.until(lambda: pids.exists() and len(pids.read_text().split()) == 2)
        self.kill("node1")
        self.until(lambda: not any(pathlib.Path("/proc", pid).exists()
                                   for pid in pids.read_text().split()))
        (self.folder / "again").touch()
        self.env["CUDA_VISIBLE_DEVICES"] = "0"
        self.start_worker("node2", 2)
        self.fanmill("wait", batch)

    def test_a_worker_takes_only_tasks_that_end_before_its_job(self):  # R168
        self.kill("node1")
        self.env["SLURM_JOB_END_TIME"] = str(int(time.time()) + 3600)
        self.start_worker("job", 1, "--time-limit", "9h")
        self.start_worker("limited", 1, "--time-limit", "1h")
        self.until(lambda: {"job", "limited"} <= set(self.fanmill("status").stdout.split()))
        long = self.submit("--expect", "2h", "--array", "1", "touch")
        self.batch("--expect", "50m", "--array", "2", "touch")
        self.assertFalse((self.folder / "1").exists())
        self.env["SLURM_JOB_END_TIME"] = "1"  # An end that has passed does not count.
        self.start_worker("free", 1)
        self.fanmill("wait", long)

    def test_a_worker_without_memory_takes_only_tasks_that_need_none(self):  # R164
        self.start_worker("bare", 1, "--memory", "0")
        self.submit("--on", "bare", "--memory", "1M", "--array", "1", "touch")
        self.batch("--on", "bare", "--array", "2", "touch")
        self.until(lambda: "bare, has 0 bytes of memory" in self.fanmill("status").stdout)
        self.assertFalse((self.folder / "1").exists())

    def test_a_worker_refuses_wrong_offers(self):  # R164
        for words in (["--memory", "8"], ["--offer", "gpu"], ["--offer", "gpu=0,0"],
                      ["--offer", "gpu=auto,1"], ["--tag", "a b"], ["--time-limit", "0"]):
            self.assertEqual(self.start(words[0], "fanmill-worker", *words).wait(), 2)
            log = self.folder / f"{words[0]}.log"
            self.assertRegex(log.read_text(), f"^fanmill-worker: {words[0]}: [^\n]*\n$")
            log.unlink()


class LocalGrantsTest(Cases, ClusterTest):
    slots = 0

    def setUp(self):
        super().setUp()
        del self.env["FANMILL_CONTROLLER"], self.env["FANMILL_KEY"]

    def start_server(self, role, *options):
        """These tests need no cluster."""

    def batch(self, *words, code=0):
        return self.fanmill("run", "-j4", "--offer", "gpu=4,6", *words, code=code)

    def test_the_end_of_a_task_spares_a_run_inside_another_task(self):  # R165
        # Task 2 of the inner run has the numbers of the outer task 2, and outlives it.
        (self.folder / "inner.sh").write_text("touch inner$1; until test -e 3; do sleep 0.01; done")
        self.fanmill("run", "-j2", "--offer", "gpu=0,1", "--need", "gpu=1", "--array", "1-3",
                     "--shell", "--", """case {} in
            1) fanmill run -j2 sh inner.sh ::: 1 2;;
            2) until test -e inner2; do sleep 0.01; done;;
            3) touch 3;;
            esac""")

    def test_j_counts_tasks(self):
        script = ("touch {}; until test -e 1 -a -e 2 -a -e 3; do sleep 0.01; done; "
                  "echo $FANMILL_CPUS")
        done = self.fanmill("run", "-j3", "--cpus", 64, "--array", "1-3", "--shell", script)
        self.assertEqual(done.stdout, "64\n" * 3)

    def test_without_j_the_run_has_only_slots_that_tasks_can_use(self):
        done = self.fanmill("run", "--offer", "gpu=0", "--need", "gpu=1", "--report", "json",
                            "true", ":::", "a", "b")
        self.assertEqual([each["slots"] for each in json.loads(done.stderr)["per_worker"]], [1])

    def test_the_limit_of_an_array_holds(self):  # R163
        self.batch("--array", "1-8%1", "--shell", "mkdir one && sleep 0.02 && rmdir one # {}")

    def test_a_retry_with_more_memory_does_not_halt_the_run(self):  # R167
        self.batch("--halt", "now,fail=1", "--memory", "50M,100M", "--array", "1", "--shell",
                   "test $FANMILL_ATTEMPT = 2 || kill -9 $$ # {}")

    def test_needs_that_the_machine_cannot_meet_are_refused(self):  # R164
        for text, *words in (("--offer gpu=0,1, or use --offer gpu=auto", "--need", "gpu=1"),
                             ("offers only 1", "--need", "gpu=2", "--offer", "gpu=2"),
                             ("--offer licence=1-4", "--need", "licence=1"),
                             ("add -j1", "--cpus", 4096),
                             ("lower -j or --cpus", "--cpus", 4096, "-j2"),
                             ("may need 900T", "--memory", "900T"),
                             ("may need 900T", "--memory", "1M,900T"),
                             ("invalid offer", "--offer", "GPU=1"),
                             ("drop either", "--offer", "gpu=0", "--controller", self.head)):
            self.assert_refused(2, text, "run", *words, "echo", ":::", "a")
        self.assertNotIn("echo", self.fanmill("continue", "--list", code=None).stdout)

    def test_continue_keeps_the_needs_and_accepts_other_items(self):  # R164
        self.env["CUDA_VISIBLE_DEVICES"] = "3"
        self.fanmill("run", "-j1", "--cpus", 2, "--need", "gpu=1", "--array", "1-3", "--halt",
                     "now,fail=1", "--shell",
                     "echo {} $FANMILL_CPUS $CUDA_VISIBLE_DEVICES; test {} != 1", code=3)
        del self.env["CUDA_VISIBLE_DEVICES"]
        refused = self.fanmill("continue", code=2)
        self.assertIn("offers no gpu", refused.stderr)
        done = self.fanmill("continue", "--offer", "gpu=5", code=1)
        self.assertEqual(done.stdout, "2 2 5\n3 2 5\n")


if __name__ == "__main__":
    harness.main()
