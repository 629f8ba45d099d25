"""A group lives through a year with one cluster, on the machines of year_machines.sh.

Ada runs the servers behind one open port, and workers on two hosts. Ben and Dan share a desktop,
and Cleo's laptop gets in only through `ssh -L`. Each client has a task that lasts the whole year,
and a task for each event. A task waits for a lock that the test releases during that event.
At last, all machines lose their power during a batch and a pipeline.
"""
import collections
import fcntl
import json
import os
import pathlib
import pwd
import re
import signal
import socket
import subprocess
import sys
import unittest

from support import harness
from support.cleaner import clean
from support.harness import BUILD, ROOT, until

HERE = pathlib.Path(__file__).resolve().parent
PATIENCE_S = 120
STATE = ".local/state/fanmill"
# All machines see this folder. It has the locks, and a line for each start of a task.
YEAR = pathlib.Path("/run/year")
EVENTS = ["join", "revoke", "clean", "backup", "restart", "move", "end"]
TUNNEL = "ssh -fNL 7001:mill.test:7000 -o ExitOnForwardFailure=yes desk &>ssh.log"
TASK = f"""#!/bin/sh
echo "$1 $2" >>{YEAR}/starts
exec flock -s {YEAR}/"$2" echo "$2"
"""
CLIENT = f"""
import itertools, subprocess, sys, concurrent.futures, fanmill
work, *events = sys.argv[1:]

def task(event):
    return subprocess.check_output(["{YEAR}/task", work, event], text=True)

def reverse(number, data):
    with open("{YEAR}/starts", "a") as starts:
        starts.write(f"{{work}} {{number}}\\n")
    return data[::-1]

with fanmill.Executor(3, cwd="/", cluster=fanmill.connect(patience={PATIENCE_S})) as pool:
    year, numbers = pool.submit(task, "year"), itertools.count()
    for event in events:
        future, size = pool.submit(task, event), 1 << 20
        while concurrent.futures.wait([future], 0.1).not_done:
            assert pool.submit(reverse, next(numbers), b"ab" * size).result() == b"ba" * size
            size = 1
        print(future.result(), end="")
    print(year.result(), end="")
"""


def pipeline():
    """Each stage adds a line to the file of the stage before it."""
    stages = [("year", "seed"), *zip(EVENTS, ["seed", *EVENTS])]
    return "".join(f'[[stage]]\nname = "{name}"\nsend = "{before}"\nreturn = "{name}"\n'
                   f'run = "{YEAR}/task pipeline {name} | cat {before} - >{name}"\n'
                   for name, before in stages)


def starts():
    return collections.Counter((YEAR / "starts").read_text().splitlines())


def plug_in(machine: str) -> None:
    """Connects a machine after its boot, and drops the ARP queries of its former sockets.

    The namespace keeps those sockets. A new connection would join a query that has sent its last
    probe, and fail with "No route to host".
    """
    subprocess.run(["ip", "link", "set", machine, "up"], check=True)
    subprocess.run(["ip", "-n", machine, "neighbour", "flush", "all"], check=True)


def boot(machine: str, commands: str = "", has_network: bool = True) -> None:
    subprocess.run(["bash", "-c", '. "$0"; boot_machine "$@"', HERE / "machines.sh", machine,
                    commands], check=True)
    if has_network:
        plug_in(machine)


class Login:
    """A user's shell on a machine."""

    def __init__(self, user, machine):
        self.user, self.machine = user, machine
        self.home = pathlib.Path(os.environ["W"], "disks", machine, user)
        self.first_pid = int(pathlib.Path(os.environ["W"], f"{machine}.pid").read_text())

    def start(self, line, **options):
        uid = str(pwd.getpwnam(self.user).pw_uid)
        return subprocess.Popen(
            ["nsenter", "-t", str(self.first_pid), "-m", "-u", "-n", "-p", "setpriv",
             "--reuid", uid, "--regid", uid, "--clear-groups", "bash", "-ec", f"cd; {line}"],
            env={"HOME": f"/home/{self.user}", "PATH": "/usr/local/bin:/usr/bin:/bin",
                 "PYTHONPATH": "/usr/local/python"}, text=True, **options)

    def run(self, line, given="", code=0):
        """Returns stdout, or stderr if the line has to fail."""
        pipe = subprocess.PIPE
        process = self.start(line, stdin=pipe, stdout=pipe, stderr=pipe)
        out, errors = process.communicate(given, PATIENCE_S)
        assert process.returncode == code, f"{line}: {process.returncode}\n{out[-2000:]}{errors}"
        return errors if code else out


class Work:
    """A client that waits for its tasks."""

    def __init__(self, login, name, line):
        self.out, self.errors = login.home / f"{name}.out", login.home / f"{name}.log"
        self.process = login.start(f"exec >{name}.out 2>{name}.log; {line}",
                                   stdin=subprocess.DEVNULL)

    def end(self, code=0):
        assert self.process.wait(PATIENCE_S) == code, self.errors.read_text()
        return (self.errors if code else self.out).read_text()


class Year(unittest.TestCase):
    def setUp(self):
        YEAR.mkdir()
        for name, text in ("task", TASK), ("client.py", CLIENT), ("starts", ""):
            (YEAR / name).write_text(text)
            (YEAR / name).chmod(0o777)
        self.locks = {name: self.enterContext(open(YEAR / name, "w"))
                      for name in [*EVENTS, "year", "cut"]}
        for lock in self.locks.values():
            fcntl.flock(lock, fcntl.LOCK_EX)
        self.ada, self.cleo = Login("ada", "first"), Login("cleo", "laptop")
        self.ben, self.dan = Login("ben", "desk"), Login("dan", "desk")
        self.hosts = pathlib.Path("/etc/hosts").read_text()
        self.works = {}

    def test_no_task_runs_twice_and_the_backup_is_whole(self):  # R226 to R228, R238, R239
        harness.run_steps(self.begin, self.join, self.revoke, self.clean, self.backup, self.restart,
                          self.move, self.end, self.power_cut, self.restore,
                          on_failure=self.print_logs)

    def begin(self):
        self.give_name_to("first")
        self.ada.run(f"fanmill up --door mill.test:7000 --open {YEAR}:rw node1:12 node2:12")
        for login in self.ben, self.dan:
            login.run("fanmill join -", self.ada.run(f"fanmill invite {login.user}"))
        self.ben.run("echo seed >seed; cat >pipeline.toml", pipeline())
        self.start_batch(self.ben, "batch", EVENTS)
        self.start_client(self.ben, "python", EVENTS)
        self.works["pipeline"] = Work(self.ben, "pipeline",
                                      "fanmill pipeline submit --wait >&2; cat end year")
        self.start_batch(self.dan, "dan-batch", EVENTS)
        self.start_client(self.dan, "dan-python", EVENTS)
        self.await_tasks("year", "join")

    def join(self):
        self.release("join")
        self.cleo.run("cat >ticket", self.ada.run("fanmill invite cleo"))
        for login, port in (self.cleo, 7000), (self.ben, 21000):  # The firewall drops both.
            login.run(f"timeout 0.3 bash -c ': </dev/tcp/mill.test/{port}'", code=124)
        self.cleo.run(f"{TUNNEL}; fanmill join ticket --door 127.0.0.1:7001")
        self.start_batch(self.cleo, "cleo-batch", EVENTS[1:])
        self.start_client(self.cleo, "cleo-python", EVENTS[1:])
        self.await_tasks("year", "revoke")
        self.assertIn("belongs to ben",
                      self.cleo.run(f"fanmill cancel {self.number_of('batch')}", code=5))
        self.assertIn("administrator", self.cleo.run("fanmill shutdown --now", code=5))

    def revoke(self):
        self.ada.run("fanmill revoke dan")
        self.assertIn("revoked", self.works.pop("dan-batch").end(code=5))
        self.assertIn("revoked", self.works.pop("dan-python").end(code=1))
        self.assertIn("revoked", self.dan.run("fanmill list", code=5))
        self.release("revoke")
        self.await_tasks("clean")

    def clean(self) -> None:
        """Each machine has its own /tmp and /var/tmp. The state counts as temporary too."""
        for machine in "first", "node1", "node2", "desk", "laptop":
            folders = ["/tmp", "/var/tmp", *["/home/ada/.local"] * (machine == "first")]
            clean(*map(pathlib.Path, folders),
                  inside=["nsenter", "-t", str(Login("ada", machine).first_pid), "-m", "-n", "-p"])
        self.release("clean")
        self.await_tasks("backup")

    def backup(self):
        self.ben.run("mkdir archive; cd archive; fanmill submit --name archive --return {}.txt "
                     "--shell 'seq {} | tee {}.txt' ::: 3 500000 | xargs fanmill wait")
        self.release("backup")
        self.ada.run("fanmill backup copy; fanmill verify --state copy")
        self.await_tasks("restart")

    def restart(self):
        before = self.server_pids()
        self.release("restart")
        self.ada.run("fanmill restart")
        self.assertTrue(before and before.isdisjoint(self.server_pids()))
        self.await_tasks("move")

    def move(self):
        """The machine loses its power, so no peer sees the end of a connection.

        A quick call of Python may then run again, because it can start before it is durable (R113).
        """
        durable = set(starts())
        self.ada.run("fanmill submit --cwd / true")  # Its reply follows all earlier commits.
        old, self.ada = self.ada, Login("ada", "second")
        subprocess.run(["ip", "link", "set", old.machine, "down"], check=True)
        os.kill(old.first_pid, signal.SIGKILL)
        self.until(lambda: not os.path.exists(f"/proc/{old.first_pid}"))
        self.release("move")
        (old.home / ".local").rename(self.ada.home / ".local")
        self.give_name_to("second")
        # In a build without a commit, the restart replaces the workers. One may still drain.
        said = self.ada.run(f"rm {STATE}/machine; fanmill up 2>&1 || echo exit $?")
        for host in "node1", "node2":
            self.assertRegex(said, f"{host}: (ready|its worker drains)")
        self.assertEqual(re.findall(r"(?m)^exit (\d+)", said),
                         ["6"] if "its worker drains" in said else [], said)
        self.await_tasks("end")
        self.calls_at_cut = {task for task in starts().keys() - durable if task[-1].isdigit()}

    def end(self):
        self.release("end", "year")
        printed = {name: self.works.pop(name).end().split() for name in list(self.works)}
        self.assertEqual(printed, {
            "batch": ["year", *EVENTS], "python": [*EVENTS, "year"],
            "cleo-batch": ["year", *EVENTS[1:]], "cleo-python": [*EVENTS[1:], "year"],
            "pipeline": ["seed", *EVENTS, "seed", "year"]})
        self.assert_whole(self.ada, "dan-batch")
        self.assertEqual(self.repeated(), {})
        self.assertIn("revoked", self.dan.run("fanmill list", code=5))
        self.until(lambda: {"ben", "cleo", "dan"} <= set(self.ada.run("fanmill usage").split()))
        self.ada.run("fanmill verify")

    def power_cut(self) -> None:
        """A host returns first, then the servers, then their network, and then the other host."""
        batch = self.ben.run(f"fanmill submit --cwd / --max-running 1 {YEAR}/task late ::: "
                             "join cut end").strip()
        self.ada.run("cat >pipeline.toml; fanmill pipeline submit",
                     f'[[stage]]\nname = "cut"\nreturn = "out"\n'
                     f'run = "{YEAR}/task stage cut >out"\n')
        self.until(lambda: {"late cut", "stage cut"} <= starts().keys()
                   and json.loads(self.ada.run(f"fanmill status --json {batch}"))["ok"] == 1)
        machines = "second", "node1", "node2", "desk", "laptop"
        pids = [Login("ada", machine).first_pid for machine in machines]
        for machine in machines:
            subprocess.run(["ip", "link", "set", machine, "down"], check=True)
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        self.until(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in pids))
        self.release("cut")
        clean(*(self.ada.home / STATE / name
                for name in ("controller", "ventilator", "sink", "pipelines")))

        bare_host = "mount -t tmpfs none /usr/local; /usr/sbin/sshd"
        boot("node2", bare_host)
        boot("second", has_network=False)
        self.ada = Login("ada", "second")
        line = re.findall(r"(?m)^@reboot (.*)", (ROOT / "docs/BOOT.md").read_text())[0]
        log = self.ada.home / STATE / "log/boot.log"
        cron = Work(self.ada, "cron", f"export FANMILL_STATE=~/{STATE}; {line}")
        self.until(lambda: log.exists() and log.read_text())
        plug_in("second")
        cron.end()
        boot("node1", bare_host)
        boot("desk", "/usr/sbin/sshd")
        boot("laptop")
        self.ben, self.dan = Login("ben", "desk"), Login("dan", "desk")
        self.cleo = Login("cleo", "laptop")
        self.cleo.run(TUNNEL)

        self.assertEqual(self.ben.run(f"fanmill results -k {batch}"), "join\ncut\nend\n")
        self.until((self.ada.home / "out").exists)  # No command has restarted the driver.
        self.assertEqual(self.ada.run("fanmill pipeline wait >&2; cat out"), "cut\n")
        self.assertEqual(self.repeated(), {"late cut": 2, "stage cut": 2})
        self.assert_whole(self.cleo, "batch")
        self.until(lambda: [host["state"] for host in json.loads(
            self.ada.run("fanmill status --json"))["hosts"]] == ["ready"] * 2)
        self.ada.run("fanmill verify; fanmill down; fanmill verify")

    def restore(self):
        self.ada = Login("ada", "spare")
        (Login("ada", "first").home / "copy").rename(self.ada.home / "copy")
        self.give_name_to("spare")
        self.ada.run("fanmill restore copy; fanmill up")
        self.ben.run(f"fanmill results -k --return-to again {self.number_of('archive')} >out;"
                     "(seq 3; seq 500000) | cmp - out; cat again/{3,500000}.txt | cmp - out")
        self.assert_whole(self.cleo, "batch")
        self.assertEqual(starts()["batch join"], 1)
        self.assertIn("revoked", self.dan.run("fanmill list", code=5))
        self.ada.run("fanmill down; fanmill verify")

    def start_batch(self, login, name, events):
        self.works[name] = Work(login, name, f"fanmill submit --wait -k --name {name} --cwd / "
                                f"--share --max-running 2 {YEAR}/task {name} ::: year "
                                + " ".join(events))

    def start_client(self, login, name, events):
        self.works[name] = Work(login, name, f"python3 {YEAR}/client.py {name} {' '.join(events)}")

    def release(self, *events):
        for event in events:
            self.locks[event].close()

    def await_tasks(self, *events):
        self.until(lambda: {f"{work} {event}" for work in self.works for event in events}
                   <= starts().keys())

    def repeated(self):
        return {task: count for task, count in starts().items()
                if count > (2 if task in self.calls_at_cut else 1)}

    def assert_whole(self, login, name):
        self.assertEqual(login.run(f"fanmill results -k {self.number_of(name)}").split(),
                         ["year", *EVENTS])

    def number_of(self, name):
        def found():
            rows = map(json.loads, self.ada.run("fanmill list --json").splitlines())
            return [row["batch"] for row in rows if row["name"] == name]
        return self.until(found)[0]

    def server_pids(self):
        members = json.loads(self.ada.run("fanmill status --json"))["members"]
        return {each["pid"] for each in members
                if each["role"] != "worker" and each["state"] == "ready"}

    def give_name_to(self, machine):
        address = socket.gethostbyname(machine)
        pathlib.Path("/etc/hosts.new").write_text(f"{self.hosts}{address} mill.test\n")
        os.rename("/etc/hosts.new", "/etc/hosts")

    def until(self, condition):
        def holds():
            if value := condition():
                return value
            for name, work in self.works.items():
                self.assertIsNone(work.process.poll(), f"{name} has ended")

        return until(holds, patience_s=PATIENCE_S)

    def print_logs(self):
        print("started:", *(task for task in starts() if not task[-1].isdigit()), sep="; ")
        for log in sorted(pathlib.Path(os.environ["W"], "disks").rglob("*log")):
            if log.is_file():
                print(f"-- {log}", *log.read_text(errors="replace").splitlines()[-12:], sep="\n")
        print(self.ada.run("fanmill status 2>&1 || :"), flush=True)


if __name__ == "__main__":
    if sys.argv[1:2] != ["inside"]:
        os.execvp("bash", ["bash", HERE / "year_machines.sh", BUILD, sys.executable,
                           HERE / "year_test.py", "inside"])
    harness.main(own_arguments=1)
