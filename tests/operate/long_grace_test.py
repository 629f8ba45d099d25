"""Commands that stop a task wait for its whole --grace, if it ignores SIGTERM."""
import os
import signal

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S

# The grace is longer than the patience of any command.
DEAF = ("--grace", "23s", "sh", "-c",
        "trap '' TERM; echo $$ >$0.new; mv $0.new $0.pid; exec sleep 600")


class LongGraceTest(ClusterTest):
    slots = 4

    def pid_of(self, name):
        path = self.folder / f"{name}.pid"
        self.until(path.exists)
        return int(path.read_text())

    def test_each_command_returns_after_its_task_and_blames_no_worker(self):
        self.start_worker("node2", 1)
        for name, host in (("batch", "node1"), ("task", "node1"), ("drain", "node2")):
            self.fanmill("exec", "--detach", "--on", host, *DEAF, name)
        self.start("exec", "fanmill", "exec", "--on", "node1", *DEAF, "exec")
        tasks = {name: self.pid_of(name) for name in ("batch", "task", "drain", "exec")}
        self.start("batch", "fanmill", "cancel", "1")
        self.start("task", "fanmill", "cancel", "2.1")
        self.start("drain", "fanmill", "drain", "--now", "node2")
        self.parts["exec"].send_signal(signal.SIGTERM)
        for name, pid in tasks.items():
            code = self.parts[name].wait(PATIENCE_S)
            said = (self.folder / f"{name}.log").read_text()
            self.assertEqual(code, 143 if name == "exec" else 0, said)
            self.assertNotIn("NOT confirm", said)
            self.assertRaises(ProcessLookupError, os.kill, pid, 0)


if __name__ == "__main__":
    harness.main()
