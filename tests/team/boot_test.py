"""The crontab of docs/BOOT.md brings a cluster back, on the machines of boot_machines.sh.

Each outage has two machines of its own. All outages run at once, because they mostly wait.
"""
import concurrent.futures
import functools
import os
import pathlib
import re
import shlex
import signal
import socket
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable

from fleet_rig import runs
from support import harness
from support.harness import BUILD, ROOT, until
from year_test import HERE, PATIENCE_S, STATE, Login

HOSTS = pathlib.Path("/etc/hosts")
HOSTS_LOCK = threading.Lock()
# These are all orders of the address, the host and the servers. The names come in between.
ORDERS = ["servers address host host_name door_name", "servers door_name host_name host address",
          "address servers door_name host_name host", "address host host_name servers door_name",
          "host door_name servers address host_name", "host_name door_name host address servers"]


class Machine:
    def __init__(self, name: str, commands: str) -> None:
        self.name, self.commands = name, commands
        self.address = socket.gethostbyname(name)
        self.login = Login("ada", name)

    def switch_off(self) -> None:
        os.kill(self.login.first_pid, signal.SIGKILL)
        until(lambda: not runs(self.login.first_pid))

    def boot(self) -> None:
        subprocess.run(["bash", "-c", '. "$0"; boot_machine "$@"', HERE / "machines.sh", self.name,
                        self.commands], check=True)
        self.login = Login("ada", self.name)

    def set_address(self, is_there: bool) -> None:
        subprocess.run(["ip", "-n", self.name, "address", "add" if is_there else "delete",
                        f"{self.address}/24", "dev", "eth0"], check=True)

    def set_name(self, is_known: bool) -> None:
        line = f"{self.address} {self.name}\n"
        with HOSTS_LOCK:
            fresh = HOSTS.with_suffix(".new")
            fresh.write_text(HOSTS.read_text().replace(line, "") + (line if is_known else ""))
            fresh.rename(HOSTS)


class Lab:
    def __init__(self, number: int) -> None:
        self.head = Machine(f"head{number}", ":")
        self.node = Machine(f"node{number}", "/usr/sbin/sshd")
        self.state = self.head.login.home / STATE
        self.up = f"fanmill up --durability os {self.node.name}:1"
        self.door = f" --door {self.head.name}:7000"
        guide = (ROOT / "docs/BOOT.md").read_text()
        commands, = re.findall(r"```sh\n([^`]*@reboot[^`]*)```", guide)
        self.crontab = self.run(commands).splitlines()

    def run(self, line: str, code: int = 0) -> str:
        return self.head.login.run(line, code=code)

    def start_cron(self) -> None:
        *variables, line = self.crontab
        self.cron = self.head.login.start(shlex.join(
            ["env", "-i", "HOME=/home/ada", "LOGNAME=ada", "SHELL=/bin/sh", "PATH=/usr/bin:/bin",
             *variables, "/bin/sh", "-c", line.removeprefix("@reboot ")]) + " &>mail",
            stdin=subprocess.DEVNULL)

    def await_cron(self) -> str:
        assert self.cron.wait(PATIENCE_S) == 0
        return self.run("fanmill logs boot")

    def run_cron(self) -> str:
        self.start_cron()
        return self.await_cron()

    def reboot(self) -> None:
        self.head.switch_off()
        self.head.boot()

    def hold_batch(self) -> None:
        self.run("fanmill submit --hold --cwd / --shell 'hostname # {}' ::: 1")

    def check_batch(self) -> None:
        output = self.run("fanmill start 1 >&2; fanmill wait 1 >&2; fanmill results 1")
        assert output == f"{self.node.name}\n", output


def await_text(file: pathlib.Path, text: str) -> None:
    until(lambda: file.exists() and text in file.read_text(), f"{file} lacks {text}", PATIENCE_S)


def all_return(order: str, lab: Lab) -> None:
    lab.run(lab.up + lab.door)
    lab.hold_batch()
    lab.reboot()
    lab.node.switch_off()
    lab.head.set_address(False)
    lab.head.set_name(False)
    lab.node.set_name(False)
    # The events behind the servers come after the end of `fanmill up`, and thus of its time limits.
    events = {"servers": lab.run_cron, "host": lab.node.boot,
              "address": lambda: lab.head.set_address(True),
              "door_name": lambda: lab.head.set_name(True),
              "host_name": lambda: lab.node.set_name(True)}
    for event in order.split():
        events[event]()
    lab.check_batch()


def a_worker_outlives_the_ssh_agent_and_the_disk_is_late(lab: Lab) -> None:
    lab.run('mv .ssh/id_ed25519 key; eval "$(ssh-agent)"; ssh-add key;' + lab.up + lab.door)
    lab.run("fanmill submit --shell 'echo {} >>starts; until [ -e go ]; do sleep 0.1; done' ::: x")
    starts = lab.node.login.home / "starts"
    await_text(starts, "x")
    lab.reboot()
    away = lab.state.rename(lab.state.with_name("away"))
    lab.start_cron()
    await_text(lab.head.login.home / "mail", "boot.log")
    assert not lab.state.exists()
    away.rename(lab.state)
    lab.await_cron()
    starts.with_name("go").touch()
    lab.run("fanmill wait 1")
    assert starts.read_text() == "x\n"


def without_a_door_the_address_and_the_host_are_late(last_command: str, lab: Lab) -> None:
    lab.run(lab.up)
    lab.hold_batch()
    lab.run(last_command)
    lab.reboot()
    lab.node.switch_off()
    lab.head.set_address(False)
    errors = lab.run("fanmill up --timeout 1ms", code=5)
    assert lab.head.address in errors and "moves" not in errors, errors
    lab.start_cron()
    await_text(lab.state / "log/boot.log", "waiting up to")
    lab.head.set_address(True)
    assert f"running at {lab.head.address}:21000" in lab.await_cron()
    lab.node.boot()
    lab.check_batch()


def a_batch_keeps_its_software_through_down_and_a_reboot(lab: Lab) -> None:
    lab.run("fanmill up --durability os --slots 1; PATH=/env/bin:$PATH SCALE=10 fanmill submit "
            "--shell 'echo {} >starts; [ -e go ] || sleep 1h; echo $SCALE $PATH' ::: x")
    await_text(lab.head.login.home / "starts", "x")
    lab.run("fanmill down --now; touch go")
    lab.reboot()
    lab.run_cron()
    assert lab.run("fanmill wait 1 >&2; fanmill results 1").startswith("10 /env/bin:")


OUTAGES: list[Callable[[Lab], None]] = [
    *(functools.partial(all_return, order) for order in ORDERS),
    a_worker_outlives_the_ssh_agent_and_the_disk_is_late,
    functools.partial(without_a_door_the_address_and_the_host_are_late, "true"),
    functools.partial(without_a_door_the_address_and_the_host_are_late, "fanmill down"),
    a_batch_keeps_its_software_through_down_and_a_reboot]


class Boot(unittest.TestCase):
    def test_the_cluster_returns_after_each_outage(self) -> None:
        labs = [Lab(number + 1) for number in range(len(OUTAGES))]
        with concurrent.futures.ThreadPoolExecutor(len(labs)) as pool:
            ends = [pool.submit(outage, lab) for outage, lab in zip(OUTAGES, labs)]
        for outage, lab, end in zip(OUTAGES, labs, ends):
            with self.subTest(outage):
                if end.exception():
                    print(outage, lab.run(f"tail {STATE}/log/*; fanmill status 2>&1 || :"))
                end.result()


if __name__ == "__main__":
    if sys.argv[1:2] != ["inside"]:
        os.execvp("bash", ["bash", HERE / "boot_machines.sh", BUILD, str(len(OUTAGES)),
                           sys.executable, HERE / "boot_test.py", "inside"])
    harness.main(own_arguments=1)
