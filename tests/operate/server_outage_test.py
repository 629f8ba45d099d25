"""A server dies during a shutdown, or the controller stalls beside a workflow engine."""
import signal

import fleet_rig
from support import harness
from support.cluster import SERVERS
from support.harness import PATIENCE_S


class ShutdownTest(fleet_rig.FleetTest):
    def begin(self, command, *options):
        """Returns the command, which waits for a task."""
        self.up(*options)
        self.submit("--shell", "echo {} >> runs; until [ -e go ]; do sleep 0.05; done; echo kept",
                    ":::", "once")
        self.until((self.folder / "runs").exists)
        ending = self.start("ending", "fanmill", command)
        self.until(lambda: "waiting for 1 running task" in self.log("ending"))
        return ending

    def assert_work_survives(self, ending, *servers):
        self.send(signal.SIGKILL, *servers)
        (self.folder / "go").touch()
        if ending:
            self.assertEqual(ending.wait(PATIENCE_S), 0, self.logs())
        self.until((self.state / "controller/shut_down").exists)
        self.up()
        self.assertEqual(self.fanmill("results", 1).stdout, "kept\n")
        self.assertEqual((self.folder / "runs").read_text(), "once\n")

    def test_down_restarts_the_sink(self):
        self.assert_work_survives(self.begin("down"), "sink")
        self.assertIn("restarted the sink", self.log("ending"))

    def test_down_restarts_all_servers_without_a_supervisor(self):
        self.assert_work_survives(self.begin("down", "--no-restart"), *SERVERS)

    def test_the_supervisor_restarts_the_ventilator_during_a_shutdown(self):
        self.assert_work_survives(self.begin("shutdown"), "ventilator")

    def test_the_supervisor_continues_after_an_interrupted_down(self):
        ending = self.begin("down")
        ending.terminate()
        ending.wait(PATIENCE_S)
        self.assert_work_survives(None, "controller", "sink")


class WorkflowTest(fleet_rig.FleetTest):
    def test_status_wait_and_exec_outlast_a_stall(self):
        self.up("--no-restart")
        self.fanmill("exec", "true")
        self.fanmill("wait", 1)
        self.send(signal.SIGSTOP, "controller")
        word = self.start("word", "fanmill", "status", "--word", "1")
        job = self.start("job", "fanmill", "exec", "--detach", "true")
        later = self.start("later", "fanmill", "exec", "--after=1", "true")
        wait = self.start("wait", "fanmill", "wait", "1")
        self.assert_refused(5, "no controller answered", "wait", "--timeout=1s", 1)
        self.until(lambda: all(map(self.log, ("word", "job", "later", "wait"))))
        self.send(signal.SIGCONT, "controller")
        for command in word, job, later, wait:
            self.assertEqual(command.wait(PATIENCE_S), 0, self.logs())
        self.assertRegex(self.log("word"), "retrying.*\nsuccess\n$")
        self.assertRegex(self.log("job"), "\n[23]\n$")

    def test_status_does_not_wait_for_a_cluster_that_was_shut_down(self):
        self.up()
        self.fanmill("shutdown")
        self.assert_refused(5, "no controller answered", "status", "--word", 1)


if __name__ == "__main__":
    harness.main()
