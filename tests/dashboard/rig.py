"""A real cluster with a key, and `fanmill dashboard` beside it."""
import select
import subprocess

from support.cluster import SERVERS, ClusterTest
from support.dashboard import Dashboard
from support.harness import PATIENCE_S, until

HOSTILE = "</script><img src=x onerror=document.title=1>\"'\\\u202e" + "W" * 150
# Task 1 runs until the test ends, tasks 2 and 3 fail, and the others succeed.
SCRIPT = 'case {} in 1) sleep 600;; 2|3) echo "$LINE" >&2; exit 3;; esac'


class DashboardTest(ClusterTest):
    servers = ()
    slots = 0

    def start_cluster(self, worker="node1", state="state"):
        for role in SERVERS:
            self.start_server(role, state=state)
        self.start("worker", "fanmill-worker", "--name", worker, "--slots", "3")

    def start_dashboard(self, *options):
        out = self.start("dashboard", "fanmill", "dashboard", "--port", "0", *options,
                         stdout=subprocess.PIPE).stdout
        self.assertTrue(select.select([out], [], [], PATIENCE_S)[0], self.logs())
        self.address = out.readline().decode().strip()
        self.assertRegex(self.address, r"^http://127\.0\.0\.1:\d+/#[0-9a-f]{32}$", self.logs())
        self.dashboard = Dashboard(self.address)

    def submit(self, name="photos", line="bad input"):
        """Submits 20 tasks of SCRIPT, and returns the state when only task 1 is left."""
        self.until(lambda state: not state["outages"])
        self.fanmill("submit", "--name", name, "--array", "1-20", "--retries", "0", "--cwd", "/",
                     "--env", "LINE=" + line, "--shell", SCRIPT)
        return self.until(lambda state: state["failed_attempts"] == 2 and state["busy"] == 1 and
                          any(batch["ok"] == 17 and batch["failed"] == 2 and "eta" in batch
                              for batch in state["batches"]))

    def metrics(self):
        return self.dashboard.get("/metrics")

    def until(self, condition):
        """Returns the first state that meets the condition."""
        return until(lambda: condition(state := self.dashboard.state()) and state,
                     lambda: self.dashboard.get("/state") + self.logs())
