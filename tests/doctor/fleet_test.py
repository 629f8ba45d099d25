"""The doctor on a cluster of `fanmill up`, whose hosts are folders of this machine."""
import os
import signal
import subprocess

from doctor_rig import PATIENT, DoctorTest
from support import harness
from support.harness import PATIENCE_S

SSH = """#!/bin/sh
HOME=$HOME/$1
shift
[ ! -e "$HOME/off" ] || { echo "ssh: connect to host port 22: No route to host" >&2; exit 255; }
PATH=$HOME/bin:$PATH
mkdir -p "$HOME" && SSH_CLIENT="127.0.0.1 40000 22" exec sh -c "$*"
"""


class Fleet(DoctorTest):
    def run_fanmill(self, *words):
        return subprocess.run(
            ["fanmill", *words], env=self.env, capture_output=True, text=True, timeout=PATIENCE_S
        )

    def run_doctor(self, *words):
        return self.run_fanmill("doctor", *PATIENT, *words)

    def up(self, *words):
        ssh = self.folder / "login"
        ssh.write_text(SSH)
        ssh.chmod(0o755)
        self.env["FANMILL_STATE"] = str(self.folder / "state")
        self.addCleanup(self.run_fanmill, "down", "--now")
        return self.run_fanmill("up", "--ssh", ssh, "--address", self.head, "--port", "0", *words)

    def test_a_host_with_another_processor_needs_a_build_of_its_own(self):
        uname = self.folder / "n2/bin/uname"
        uname.parent.mkdir(parents=True)
        uname.write_text('#!/bin/sh\n[ "$1" = -m ] && echo z80 || exec /bin/uname "$@"\n')
        uname.chmod(0o755)
        self.assertIn("its processor is z80", self.up("n1", "n2").stderr)
        for done in self.run_fanmill("status"), self.run_doctor(), self.run_doctor("n2"):
            text = " ".join(done.stdout.split())
            self.assertRegex(text, "z80.* build Fanmill on that host.* invite NAME --worker")
            self.assertNotIn("next attempt", text)

    def test_a_host_that_is_gone_and_a_controller_that_has_ended(self):
        state = self.folder / "state"
        up = self.up("--no-restart", "n1")
        self.assertEqual(up.returncode, 0, up.stderr)
        healthy = self.run_doctor("n1")
        self.assertEqual(healthy.returncode, 0, healthy.stdout)
        for line in ("the worker runs as process", "n1 can connect to", "event=started"):
            self.assertIn(line, healthy.stdout)

        self.run_fanmill("submit", "sleep", ":::", "1000")
        self.until(lambda: " running " in self.run_fanmill("list").stdout)
        record = next((self.folder / "n1").glob(".cache/fanmill/*/n1/worker"))
        for _ in range(2):  # the second signal also stops the task
            os.kill(int(record.read_text().split()[0]), signal.SIGTERM)
            self.until(lambda: " ready " not in self.worker_line())
        self.until(lambda: "none is ready" in self.run_fanmill("status").stdout)
        self.until(lambda: "worker_ended" in self.run_doctor("n1", "--json").stdout)
        self.assertNotIn("start one", self.run_fanmill("status").stdout)
        self.assertIn("none is ready; to find the cause", self.run_fanmill("status").stdout)
        self.assertIn('none is ready"', self.run_fanmill("status", "--json").stdout)
        for cause in ("host_missing", "no_worker", "fanmill add n1"):
            self.assertIn(cause, self.run_doctor("--json").stdout)
        (self.folder / "n1/off").touch()
        self.assertIn("host_unreachable", self.run_doctor("n1", "--json").stdout)
        (self.folder / "n1/off").unlink()

        lines = (state / "pids").read_text().splitlines()
        os.kill(next(int(x.split()[0]) for x in lines if "controller" in x.split()), signal.SIGKILL)
        self.until(lambda: "part_ended" in self.run_doctor("--json").stdout)
        self.finds("part_ended", says="controller is not running")
        with open(state / "log/controller.log", "a") as log:
            print("fanmill-controller: the disk is full", file=log)
        self.finds("part_ended", says="the disk is full. remove that cause, and run fanmill up")

    def worker_line(self):
        lines = self.run_fanmill("status").stdout.splitlines()
        return "".join(line for line in lines if line.startswith("worker"))


if __name__ == "__main__":
    harness.main()
