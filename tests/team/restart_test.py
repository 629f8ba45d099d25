"""`fanmill restart`. FANMILL_OLD_BIN may name the programs of an earlier version."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess

from fleet_rig import PATIENCE, SSH, FleetTest, runs
from support import harness
from support.harness import BIN, ROOT


class RestartTest(FleetTest):
    def old_programs(self):
        """Returns a folder whose worker has another version."""
        if "FANMILL_OLD_BIN" in os.environ:
            return pathlib.Path(os.environ["FANMILL_OLD_BIN"])
        old = self.work / "old"
        old.mkdir()
        shutil.copy(BIN / "fanmill", old)
        for role in ("controller", "ventilator", "sink"):
            (old / f"fanmill-{role}").symlink_to(BIN / f"fanmill-{role}")
        worker = old / "fanmill-worker"
        worker.touch(0o700)
        worker.write_bytes(re.sub(rb"(\d\.\d+\.\d+\+)g", rb"\1o", (BIN / worker.name).read_bytes()))
        return old

    def are_replaced(self, old):
        new = self.workers()
        return new.keys() == old.keys() and not new.items() & old.items()

    def test_an_upgrade_keeps_tasks_and_clients_through_kills(self):
        self.bin = self.old_programs()
        self.up("n1", "--workers", "1")
        self.hold(2)
        pids, workers = self.pids(), self.workers()
        self.bin = BIN
        first = self.start("restart")
        self.until(lambda: not runs(pids["controller"]))
        first.kill()
        self.until(lambda: all(map(runs, self.pids().values())))
        self.fanmill("restart")
        self.assertEqual([name for name, pid in pids.items() if runs(pid)], ["worker-1"])
        self.until(lambda: len(self.workers(draining=True)) == len(self.workers()) == 1)
        os.kill(self.pids()["supervisor"], signal.SIGKILL)
        self.release()
        self.until(lambda: self.are_replaced(workers))

    def test_a_host_that_awaits_its_new_worker_is_no_problem(self):
        ssh, closed, called = (self.work / name for name in ("login", "closed", "called"))
        ssh.touch(0o700)
        ssh.write_text(f"#!/bin/sh\nwhile [ -e {closed} ]; do touch {called}; sleep 0.05; done\n"
                       f'exec {SSH[1]} "$@"\n')
        self.bin = self.old_programs()
        self.fanmill("up", "--port", "0", "--slots", "1", "--ssh", ssh, "n1")
        workers = self.workers()
        self.hold(1)
        self.bin = BIN
        self.fanmill("restart")
        self.until(lambda: self.workers(draining=True))
        closed.touch()
        self.release()
        self.until(called.exists)
        status = json.loads(self.fanmill("status", "--json"))
        self.assertEqual(([host["state"] for host in status["hosts"]], status["problems"]),
                         (["joining"], []))
        closed.unlink()
        self.until(lambda: self.are_replaced(workers))

    def in_shell(self, name, *words):
        """Runs a command in the folder `name`, with variables that have this value."""
        (self.work / name).mkdir(parents=True)
        state = os.path.relpath(self.state, self.work / name)
        variables = {**self.environment(), "FLAVOUR": name, "SSH_AUTH_SOCK": name}
        subprocess.run([self.bin / "fanmill", *words, "--state", state], env=variables,
                       cwd=self.work / name, check=True, timeout=PATIENCE)

    def test_an_upgrade_keeps_the_environment_of_each_part(self):
        self.bin = self.old_programs()
        self.in_shell("first", "up", "--port", "0", "--slots", "1")
        self.in_shell("second", "up")
        workers = self.workers()
        self.bin = BIN
        self.in_shell("a/third", "restart")
        self.until(lambda: self.are_replaced(workers))
        self.assertEqual(self.fanmill("submit", "--wait", "--clean-env", "printenv", ":::",
                                      "FLAVOUR"), "first\n")
        for name, pid in self.pids().items():
            shell = "second" if name == "supervisor" else "first"
            variables = pathlib.Path(f"/proc/{pid}/environ").read_text().split("\0")
            self.assertLess({f"FLAVOUR={shell}", "SSH_AUTH_SOCK=a/third"}, set(variables), name)
            self.assertTrue((self.work / shell).samefile(f"/proc/{pid}/cwd"), name)

    def test_a_host_moves_behind_a_later_door(self):
        self.up("n1")
        self.hold(1)
        workers = self.workers()
        self.up("--door", self.door, says="fanmill restart")
        self.fanmill("add", "n1")
        self.assertEqual(self.workers(), workers)
        self.fanmill("restart")
        self.release()
        self.until(lambda: self.are_replaced(workers))
        [key] = self.work.glob("home/.cache/fanmill/*/n1/key")
        self.assertIn(self.door, key.read_text())

    def test_the_old_worker_key_lasts_until_its_job_has_drained(self):  # R239
        self.up("--door", self.door, "--scheduler", ROOT / "tests/deploy/scheduler-mock.sh",
                "--time", "1h", "--", self.work)
        self.hold(1)
        self.fanmill("add", "n1")
        old = self.tickets()
        host = {"n1": self.workers()["n1"]}
        self.fanmill("restart", "--new-worker-key")
        self.until(lambda: self.are_replaced(host))
        self.assertLess(old, self.tickets())
        self.release()
        self.until(lambda: not old & self.tickets())
        self.assertEqual(self.fanmill("submit", "--wait", "echo", ":::", "a"), "a\n")

    def test_a_slow_disk_repeats_no_task(self):  # R113
        slow, starts = self.work / "slow", self.work / "starts"
        usual = self.environment()
        self.environment = lambda: {
            **usual, "LD_PRELOAD": str(BIN / "libdiskfault.so"), "FAULT_WHILE": str(slow),
            "FAULT_DIR": str(self.state / "ventilator"), "FAULT_CALL": "fsync",
            "FAULT_DO": "slow:7000"}
        self.fanmill("up", "--port", "0", "--slots", "1")
        client = self.start("submit", "--wait", "--shell", "echo {} >>starts",
                            stdin=subprocess.PIPE)

        def add(value):
            print(value, file=client.stdin, flush=True)
            self.until(lambda: starts.exists() and value in starts.read_text())

        add("first")
        self.fanmill("submit", "--wait", "true", ":::", "1")  # It follows all earlier commits.
        slow.touch()
        add("second")
        self.until(lambda: "diskfault" in (self.state / "log/ventilator.log").read_text())
        slow.unlink()
        add("third")
        self.fanmill("restart")
        errors = client.communicate(timeout=PATIENCE)[1]
        self.assertEqual(client.returncode, 0, errors)
        self.assertEqual(starts.read_text().split(), ["first", "second", "third"])

    def test_a_refusal_stops_nothing(self):
        self.fanmill("restart", code=5, says="no cluster")
        self.up()
        pids = self.pids()
        self.fanmill("restart", "--new-worker-key", code=2, says="needs a door")
        shutil.copy(BIN / "fanmill", self.work)
        self.bin = self.work
        self.fanmill("restart", code=5, says="nothing was restarted")
        self.assertTrue(all(map(runs, pids.values())))


if __name__ == "__main__":
    harness.main()
