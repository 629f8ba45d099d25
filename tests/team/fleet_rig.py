"""A cluster of `fanmill up` on a loopback address, whose hosts and jobs are local processes."""
import contextlib
import json
import os
import pathlib
import random
import signal
import socket
import subprocess
import tempfile
import unittest

from support.harness import BIN, ROOT, until

SSH = ("--ssh", ROOT / "tests/deploy/ssh-mock.sh")
PATIENCE = 120


def free_port():
    """Returns a port outside the kernel's range, so that no connection takes it in a restart."""
    while True:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", random.randrange(6100, 9999)))
            return probe.getsockname()[1]


def runs(pid):
    try:
        return ") Z" not in pathlib.Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return False


class FleetTest(unittest.TestCase):
    until = staticmethod(until)

    def setUp(self):
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.state = self.work / "state"
        self.bin = BIN
        self.door = f"localhost:{free_port()}"
        self.addCleanup(self.fanmill, "down", "--now", code=None)

    def environment(self):
        return {"PATH": os.environ["PATH"], "HOME": str(self.work), "MOCK_HOME": "home",
                "FANMILL_STATE": str(self.state), "MOCK_HOMES": str(self.work),
                "MOCK_CLIENT": "127.0.0.1"}

    def start(self, *words, stdin=subprocess.DEVNULL):
        process = self.enterContext(subprocess.Popen(
            [self.bin / "fanmill", *words], env=self.environment(), cwd=self.work, text=True,
            stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def fanmill(self, *words, code=0, says=""):
        process = self.start(*words)
        output, errors = process.communicate(timeout=PATIENCE)
        if code is not None:
            self.assertEqual(process.returncode, code, errors)
        self.assertIn(says, errors)
        return output

    def up(self, *words, **expected):
        self.fanmill("up", "--port", "0", "--durability", "os", "--slots", "1", *SSH, *words,
                     **expected)

    def rows(self, name):
        return [line.split() for line in (self.state / name).read_text().splitlines()]

    def pids(self):
        return {row[2]: int(row[0]) for row in self.rows("supervisor") + self.rows("pids")}

    def tickets(self):
        return {row[0] for row in self.rows("people") if "valid" in row}

    def invite(self, name):
        path = self.work / name
        path.touch(0o600)
        path.write_text(self.fanmill("invite", name))
        return path

    def workers(self, draining=False):
        """Returns the pids of the ready or the draining workers, by their names."""
        members = json.loads(self.fanmill("status", "--json"))["members"]
        return {each["name"]: each["pid"] for each in members
                if each["role"] == "worker" and each["state"] == "ready"
                and each["draining"] == draining}

    def hold(self, count, *words):
        """Starts tasks that run until `release`, and a client that waits for them."""
        starts = self.work / "starts"
        starts.touch()
        self.values = [str(number) for number in range(count)]
        self.client = self.start(
            "submit", "--wait", *words, "--shell",
            "echo {} >>starts; until [ -e go ]; do sleep 0.05; done; echo {}", ":::", *self.values)
        self.until(lambda: len(starts.read_text().split()) == count)

    def release(self):
        """Checks that each task has started once, and that the client gets all results."""
        (self.work / "go").touch()
        output, errors = self.client.communicate(timeout=PATIENCE)
        self.assertEqual((self.client.returncode, sorted(output.split())), (0, self.values), errors)
        self.assertEqual(sorted((self.work / "starts").read_text().split()), self.values)

    def kill_servers(self):
        for name, pid in self.pids().items():
            os.kill(pid, signal.SIGTERM if name == "supervisor" else signal.SIGKILL)
            self.until(lambda: not runs(pid))
