"""Real programs within their memory and their GPU, and the report about them."""
import json

from support import harness
from support.cluster import ClusterTest

# It holds 20 MiB at a time, and then as many MiB as its argument names.
RELEASES_PAGES = """
import mmap, sys, time
regions = [mmap.mmap(-1, 20 << 20, flags=mmap.MAP_PRIVATE) for _ in range(8)]
for region in regions:
    for _ in range(20):
        region.write(b"x" * (1 << 20))
    region.madvise(mmap.MADV_FREE)
time.sleep(0.7)
held = b"x" * (int(sys.argv[1]) << 20)
time.sleep(600 if held else 0)
"""
# The main thread of its child ends. The other thread keeps the inherited lock.
LEAVES_A_THREAD = """
import ctypes, os, threading, time
child = os.fork()
if child == 0:
    os.setsid()
    threading.Thread(target=time.sleep, args=(600,)).start()
    ctypes.CDLL(None).pthread_exit(None)
while ") Z " not in open(f"/proc/{child}/stat").read():
    time.sleep(0.01)
"""


class ScarceResourcesTest(ClusterTest):
    slots = 0

    def setUp(self):
        super().setUp()
        self.start_worker("node1", 4, "--offer", "gpu=0", "--memory", "100M")

    def test_sort_stays_within_its_memory(self):  # R166
        script = "ulimit -m; seq 1500000 > n; sort n | { sleep 0.7; wc -l; }"
        self.assertEqual(self.fanmill("exec", "--memory", "40M", "sh", "-c", script).stdout,
                         "40960\n1500000\n")

    def test_released_pages_do_not_count(self):  # R166
        words = "exec", "--memory", "80M", "python3", "-c", RELEASES_PAGES
        self.fanmill(*words, 0)
        self.assertIn("more than --memory 80M", self.fanmill(*words, 100, code=137).stderr)

    def test_a_gpu_is_free_only_after_the_last_thread(self):  # R165
        locks = "exec", "--need", "gpu", "flock", "-n", "lock"
        self.fanmill(*locks, "python3", "-c", LEAVES_A_THREAD)
        self.fanmill(*locks, "true")

    def test_the_best_time_counts_gpus_and_memory(self):  # R95
        self.start_worker("node2", 4, "--offer", "gpu=none", "--memory", "10M")
        tasks = "sleep", ":::", *["0.1"] * 4
        self.fanmill("run", "-j4", "--offer", "gpu=0", "--need", "gpu", "--report", "json",
                     "--report-file", "run.json", *tasks)
        reports = [json.loads((self.folder / "run.json").read_text())]
        for need in "--need=gpu", "--memory=60M":
            self.fanmill("wait", self.submit(need, *tasks))
            reports.append(json.loads(self.fanmill("report", "--json", "last").stdout))
        for report in reports:
            self.assertGreater(report["lower_bound_s"], 0.39, report)


if __name__ == "__main__":
    harness.main()
