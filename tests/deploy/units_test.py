"""A cluster that runs from its systemd units, under a small stand-in for the systemd of a user.
  units_test.py BUILD_DIR"""
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
import uuid

from support import harness
from support.harness import until

BUILD = os.path.abspath(sys.argv[1])
ROLES = ["controller", "ventilator", "sink", "worker"]
PATIENCE_S = 60


class Unit:
    """One instance of a unit. Knows the settings that these units have, as systemd.service(5) and
    systemd.kill(5) define them."""

    def __init__(self, role, home):
        self.settings = {}
        self.main = None
        path = "%s/share/systemd/user/fanmill-%s@.service" % (BUILD, role)
        specifiers = {"%i": "test", "%h": home, "%%": "%"}
        with open(path, encoding="utf-8") as file:
            for line in file:
                if re.match("[A-Z][A-Za-z]*=", line):
                    name, value = line.rstrip("\n").split("=", 1)
                    value = re.sub("%.", lambda found: specifiers[found.group()], value)
                    self.settings.setdefault(name, []).append(value)
        # systemd gives this id to every process of a unit, and here it tells them from others.
        self.id = uuid.uuid4().hex
        self.environment = {"HOME": home, "PATH": BUILD + "/bin:/usr/bin:/bin",
                            "INVOCATION_ID": self.id}
        variables = [word for line in self.settings["Environment"] for word in shlex.split(line)]
        file_name = self.settings["EnvironmentFile"][0].removeprefix("-")
        if os.path.exists(file_name):
            with open(file_name, encoding="utf-8") as file:
                variables += file.read().splitlines()
        self.environment.update(variable.split("=", 1) for variable in variables)

    def command(self, setting):
        words = []
        for word in shlex.split(self.settings[setting][0]):
            if re.fullmatch(r"\$\w+", word):
                words += shlex.split(self.environment.get(word[1:], ""))
            else:
                words.append(re.sub(r"\$\$|\$\{(\w+)\}", lambda found: "$" if found.group() == "$$"
                                    else self.environment.get(found.group(1), ""), word))
        return words

    def start(self):
        self.main = subprocess.Popen(
            self.command("ExecStart"), start_new_session=True, env=self.environment,
            cwd=self.environment["HOME"], umask=int(self.settings.get("UMask", ["022"])[0], 8))

    def processes(self):
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open("/proc/%s/environ" % pid, "rb") as file:
                    if b"INVOCATION_ID=" + self.id.encode() in file.read().split(b"\0"):
                        found.append(int(pid))
            except OSError:
                pass  # it has ended, or is another user's
        return found

    def begin_stop(self):
        assert self.settings["KillMode"] == ["mixed"]
        self.main.send_signal(signal.SIGTERM)  # and to no other process of the unit

    def end_stop(self):
        """Returns the exit code of the main process, and how many others had to be killed."""
        code = self.main.wait(int(self.settings["TimeoutStopSec"][0].removesuffix("s")))
        return code, self.kill()

    def kill(self):
        """Kills all processes of the unit, and returns how many there were."""
        left = self.processes()
        for pid in left:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass  # a guardian was faster
        return len(left)


class UnitsTest(unittest.TestCase):
    def setUp(self):
        self.home = tempfile.mkdtemp()
        self.state = self.home + "/.local/state/fanmill/systemd"
        pid = os.getpid()
        # No other test uses this address.
        address = "127.%d.%d.%d" % (64 + (pid >> 16 & 63), pid >> 8 & 255, pid & 255)
        os.makedirs(self.home + "/.config/fanmill")
        with open(self.home + "/.config/fanmill/test.env", "w", encoding="utf-8") as file:
            file.write("FANMILL_CONTROLLER=%s\n"
                       "FANMILL_VENTILATOR_OPTIONS=--listen %s\n"
                       "FANMILL_SINK_OPTIONS=--listen %s --log-level info\n"
                       % (address, address, address))
        self.units = {role: Unit(role, self.home) for role in ROLES}

    def tearDown(self):
        for unit in self.units.values():
            unit.kill()
            if unit.main is not None:
                unit.main.wait()
        shutil.rmtree(self.home)

    def fanmill(self, *words):
        """As the user types it, who names neither the controller nor the key."""
        environment = {"HOME": self.home, "PATH": "/usr/bin:/bin"}
        return subprocess.run([BUILD + "/bin/fanmill", *words], check=True, capture_output=True,
                              text=True, timeout=PATIENCE_S, env=environment,
                              cwd=self.home).stdout

    def test_a_cluster_runs_from_its_units(self):
        for role in reversed(ROLES):
            self.units[role].start()
        until(lambda: os.path.exists(self.state + "/address"), "the controller's address")
        self.assertEqual(self.fanmill("submit", "--wait", "echo", "{}", ":::", "a"), "a\n")

        # The signal that stops a unit must not reach its tasks.
        script = "touch began; until [ -e go ]; do sleep 0.01; done; echo done"
        batch = self.fanmill("submit", "--", "sh", "-c", script, ":::", "1").split()[-1]
        until(lambda: os.path.exists(self.home + "/began"), "the task")
        self.units["worker"].begin_stop()
        with open(self.home + "/go", "w", encoding="utf-8"):
            pass
        self.assertEqual(self.units["worker"].end_stop(), (0, 0))
        self.assertEqual(self.fanmill("results", batch), "done\n")

        for role in reversed(ROLES[:-1]):
            self.units[role].begin_stop()
            self.assertEqual(self.units[role].end_stop(), (0, 0), role)

    def test_a_worker_of_the_system_runs_only_while_network_file_systems_are_mounted(self):
        path = BUILD + "/share/systemd/system/fanmill-worker@.service"
        with open(path, encoding="utf-8") as file:
            self.assertRegex(file.read(), r"(?m)^After=.* remote-fs\.target\b")

    def test_a_unit_with_a_wrong_option_is_not_started_again(self):
        controller = self.units["controller"]
        controller.environment["FANMILL_CONTROLLER_OPTIONS"] = "--no-such-option"
        controller.start()
        self.assertEqual([str(controller.main.wait())],
                         controller.settings["RestartPreventExitStatus"])


if __name__ == "__main__":
    harness.main(own_arguments=1)
