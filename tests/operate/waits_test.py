"""No task waits for ever behind a wide one or for more memory, and tools start rarely."""
import subprocess

from support import harness
from support.cluster import ClusterTest

UNTIL_GO = "until [ -e go ]; do sleep 0.05; done"
GROW = "import sys, time; held = b'x' * (int(sys.argv[1]) << 20); time.sleep(1)"
TOOL = """import sys
with open("starts", "a") as log:
    log.write("x")
print("ready 1", flush=True)
for line in sys.stdin:
    sys.stdin.read(int(line.split()[2]))
    print("ok", line.split()[1], 0, flush=True)
"""


class ReservedRoom(ClusterTest):
    slots = 4

    def block_wide_task(self, then):
        """Batch 1 runs `then` when the file `go` exists. Batch 2 needs all slots."""
        self.fanmill("exec", "--detach", "sh", "-c", f"touch runs; {UNTIL_GO}; {then}")
        self.until((self.folder / "runs").exists)
        self.fanmill("exec", "--detach", "--cpus", self.slots, "true")

    def test_a_short_command_passes_and_a_long_one_prints_why_it_waits(self):  # R198
        self.block_wide_task("true")
        long = self.start("exec", "fanmill", "exec", "--expect", "1h", "true",
                          stderr=subprocess.PIPE, text=True)
        self.assertIn("reserved for a task of another batch", long.stderr.readline())
        self.assertEqual(self.fanmill("exec", "--timeout", "2s", "echo", "a").stdout, "a\n")
        (self.folder / "go").touch()
        self.assertEqual((long.stderr.read(), long.wait()), ("", 0))

    def test_the_running_task_can_call_exec(self):  # R198
        call = f"FANMILL_KEY=key FANMILL_CONTROLLER={self.head} fanmill exec"
        self.block_wide_task(f"{call} env {call} echo inner")
        (self.folder / "go").touch()
        self.fanmill("wait", 1, 2)
        self.assertEqual(self.fanmill("results", 1).stdout, "inner\n")


class SmallWorker(ClusterTest):
    slots = 1

    def start_worker(self, name, slots, *options):
        super().start_worker(name, slots, "--memory", "90M", "--offer", "gpu=0")

    def test_a_task_tries_the_size_of_the_largest_worker(self):  # R167
        done = self.fanmill("submit", "--wait", "--memory", "50M,800M",
                            "python3", "-S", "-c", GROW, ":::", 60)
        self.assertIn("no worker has 800 MiB of memory; the closest, node1, has 90", done.stderr)

    def test_a_small_task_that_kills_itself_fails(self):  # R167
        self.fanmill("exec", "--memory", "50M,800M", "timeout", "-s", "KILL", 0.1, "sleep", 99,
                     code=137)

    def count_starts(self, batches, *options):
        (self.folder / "tool.py").write_text(TOOL)
        self.fanmill("exec", "--detach", "sh", "-c", UNTIL_GO)
        for _ in range(batches):
            last = self.submit(*options, "--array", "1-5", "--tool", "python3", "-S", "tool.py")
        self.until(lambda: "in use" in self.fanmill("status", last).stdout)
        (self.folder / "go").touch()
        self.fanmill("wait", f"1-{last}")
        return len((self.folder / "starts").read_text())

    def test_ten_tools_start_once_each(self):  # R199
        self.assertEqual(self.count_starts(10), 10)

    def test_two_tools_on_one_gpu_start_once_each(self):  # R199
        self.assertEqual(self.count_starts(2, "--need", "gpu"), 2)


if __name__ == "__main__":
    harness.main()
