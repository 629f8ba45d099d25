"""fanmill cancel, pause, resume and prune, with names of batches and tasks."""
import json
import os
import signal

from support import harness
from support.cluster import SERVERS, ClusterTest
from support.harness import PATIENCE_S

# The task leaves its process id in N.pid, and runs until the file `go` exists.
WAITS = "echo $$ > {#}.tmp; mv {#}.tmp {#}.pid; until [ -e go ]; do sleep 0.05; done #"


class SteerCommandsTest(ClusterTest):
    def pid_of(self, task):
        path = self.folder / f"{task}.pid"
        self.until(path.exists)
        return int(path.read_text())

    def started(self):
        return sorted(int(path.stem) for path in self.folder.glob("*.pid"))

    def status_of(self, batch):
        return next(each for each in self.objects("list", "--json") if each["batch"] == batch)

    def hold(self):
        return self.submit("--hold", "--array", "1-3", "true")

    def test_cancel_stops_only_the_named_tasks(self):  # R154
        stubborn = "trap '' TERM INT HUP; setsid sleep 1000 & echo $! > {#}.child; "
        batch = self.submit("--array", "1-10002", "--grace", "200ms", "--shell", stubborn + WAITS)
        first, second = self.pid_of(1), self.pid_of(2)
        children = [int((self.folder / f"{task}.child").read_text()) for task in (1, 2)]
        done = self.fanmill("cancel", f"{batch}.1,3-10002")
        self.assertIn(f"tasks {batch}.1,3-10002 are cancelled", done.stderr)
        alive = [os.path.exists(f"/proc/{pid}") for pid in (first, second, *children)]
        self.assertEqual(alive, [False, True, False, True])
        (self.folder / "go").touch()
        self.fanmill("wait", batch, code=1)
        self.assertEqual((self.started(), self.pid_of(2)), ([1, 2], second))
        status = self.status_of(batch)
        self.assertEqual((status["ok"], status["failed"]), (1, 10001))
        states = [task["state"] for task in self.objects("ps", f"{batch}.1-3", "--json")]
        self.assertEqual(states, ["cancelled", "ok", "cancelled"])
        self.fanmill("verify", batch, "--state", self.folder / "state")

    def test_wrong_names_of_tasks_change_nothing(self):
        batch = self.submit("--array", "1-3", "--shell", "[ {} = 1 ] && exit; " + WAITS)
        self.fanmill("results", f"{batch}.1")
        self.pid_of(3)
        self.assert_refused(2, "no task 4", "cancel", f"{batch}.2", f"{batch}.4")
        self.assert_refused(2, "no batch 99", "cancel", "99.1")
        self.until(lambda: self.status_of(batch)["ok"] == 1)
        self.assert_refused(5, "ended", "cancel", f"{batch}.1")
        self.assertIn("(1 had ended)", self.fanmill("cancel", "last.1-2").stderr)
        (self.folder / "go").touch()
        self.fanmill("wait", batch, code=1)
        self.assertEqual(self.status_of(batch)["ok"], 2)
        for words in (("cancel", f"{batch}.3"), ("pause", batch), ("resume", batch)):
            self.assert_refused(5, "has ended (failed)", *words)

    def test_cancel_names_a_silent_worker(self):  # R154
        batch = self.submit("--array", "1-2", "--shell", WAITS)
        with open(f"/proc/{self.pid_of(1)}/stat", encoding="ascii") as stat:
            worker = int(stat.read().split()[3])  # the parent of the task
        os.kill(worker, signal.SIGSTOP)
        try:
            done = self.fanmill("cancel", f"{batch}.1", code=6)
        finally:
            os.kill(worker, signal.SIGCONT)
        self.assertRegex(done.stderr, "node1.* did NOT confirm")

    def test_a_pause_survives_the_restart_of_each_server(self):  # R155
        batch = self.submit("--array", "1-20", "--shell", WAITS)
        self.until(lambda: len(self.started()) == 2)
        self.fanmill("pause", "last")
        self.assertTrue(self.status_of(batch)["paused"])
        running = self.started()
        (self.folder / "go").touch()
        for role in SERVERS:
            self.restart(role)
            # The worker has had free slots if another batch has run.
            self.fanmill("submit", "--wait", "--array", "1-4", "true")
            self.assertEqual(self.started(), running, role)
        self.assertIn(f"fanmill resume {batch}", self.fanmill("status", batch).stdout)
        self.fanmill("resume", batch)
        self.fanmill("wait", batch)
        self.assertEqual(self.started(), list(range(1, 21)))
        report = json.loads(self.fanmill("report", batch, "--json").stdout)
        self.assertGreater(report["lost"]["paused"], 0)
        self.assertAlmostEqual(report["run_s"] + sum(report["lost"].values()),
                               report["capacity_s"], places=4)

    def test_requests_wait_for_a_ventilator_that_restarts(self):
        batch, other = self.hold(), self.hold()
        self.until(lambda: all(each["sealed"] for each in self.objects("list", "--json")))
        self.kill("ventilator")
        commands = [self.start("pause", "fanmill", "pause", str(batch)),
                    self.start("cancel", "fanmill", "cancel", f"{other}.2")]
        self.assertIn("no ventilator answered", self.fanmill("ps", code=5).stderr)
        self.assertEqual([each.poll() for each in commands], [None, None], self.logs())
        self.start_server("ventilator")
        self.assertEqual([each.wait(PATIENCE_S) for each in commands], [0, 0], self.logs())
        self.until(lambda: self.status_of(batch)["paused"])
        self.fanmill("start", "last")
        results = self.objects("results", other, "-k", "--json", code=1)
        self.assertEqual([task["status"] for task in results], ["ok", "cancelled", "ok"])

    def test_last_and_ranges_are_refused_while_the_list_of_batches_is_incomplete(self):
        self.fanmill("submit", "--wait", "--array", "1-1", "true")
        newest = self.hold()
        self.kill("ventilator")
        self.restart("controller")
        self.until(lambda: "incomplete" in self.fanmill("status", "last", code=5).stderr)
        self.assert_refused(5, "incomplete", "cancel", "1-9")
        self.start_server("ventilator")
        listed = self.until(lambda: self.objects("status", "last", "--json", code=None))
        self.assertEqual(listed[0]["batch"], newest)

    def test_a_range_skips_the_batches_to_which_it_does_not_apply(self):
        ended = self.submit("--array", "1-1", "echo")
        self.fanmill("wait", ended)
        held = [self.hold(), self.hold()]
        self.fanmill("pause", "1-9")
        self.assertEqual([self.status_of(batch)["paused"] for batch in held], [True, True])
        self.fanmill("resume", "1-9", "--others")
        self.assertEqual([self.status_of(batch)["paused"] for batch in held], [False, False])
        self.assertIn("results of 1 batch", self.fanmill("prune", "1-9").stderr)
        self.fanmill("cancel", "1-9")
        phases = [self.status_of(batch)["phase"] for batch in (ended, *held)]
        self.assertEqual(phases, ["done", "cancelled", "cancelled"])

    def test_an_ended_batch_does_not_keep_cancel_from_the_others(self):
        ended = self.submit("--array", "1-1", "true")
        self.fanmill("wait", ended)
        held = self.hold()
        self.fanmill("cancel", ended, 99, held, code=5)
        self.assertEqual(self.status_of(held)["phase"], "cancelled")


if __name__ == "__main__":
    harness.main()
