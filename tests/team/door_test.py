"""The door: one port for workers and commands, which leads only to the cluster. R228"""
import contextlib
import os
import random
import socket
import subprocess

from rig import TeamTest
from support import harness
from support.cluster import SERVERS
from support.harness import PATIENCE_S

GREETING = b"\xff" + bytes(8) + b"\x7f\3\0"


def call(port):
    return b"FANMILL\1" + port.to_bytes(2, "big")


class Door(TeamTest):
    slots = 0

    def setUp(self):
        super().setUp()
        self.port = self.open_door()
        self.join("guest")

    def connect(self, first=b""):
        connection = self.enterContext(
            socket.create_connection(("127.0.0.1", self.port), PATIENCE_S))
        connection.sendall(first)
        return connection

    def rest_of(self, connection):
        """Returns the bytes that arrive until the door closes the connection."""
        rest = b""
        with contextlib.suppress(ConnectionResetError):
            while more := connection.recv(4096):
                rest += more
        return rest

    def test_tasks_and_files_pass_and_outlast_a_kill_of_the_servers(self):
        lab = self.invite("lab", "--worker")
        (signs := self.folder / "signs").mkdir()
        data = random.Random(1).randbytes(3 << 20)
        (self.folder / "data").write_bytes(data)
        with self.acting_as("guest"):
            self.start_worker("lab", 1, "--key", lab, "--cache", self.folder / "cache",
                              "--open", f"{signs}:rw")
            waiting = self.start(
                "waiting", "fanmill", "submit", "--wait", "--send", "data", "--return", "copy",
                "--shell", "echo >>{}/began; until [ -e {}/go ]; do sleep .1; done; cp data copy",
                ":::", signs)
        self.until((signs / "began").exists)
        self.restart(*SERVERS)
        (signs / "go").touch()
        self.assertEqual(waiting.wait(PATIENCE_S), 0, self.logs())
        self.assertEqual((self.folder / "copy").read_bytes(), data)
        self.assertEqual((signs / "began").read_text(), "\n")
        direct = subprocess.check_output(["ss", "-Htnp", "dst", self.head], text=True)
        self.assertIn("fanmill-sink", direct)
        self.assertNotIn("fanmill-worker", direct)
        self.assertIn("leads to this cluster", self.fanmill("doctor").stdout)

    def test_it_closes_all_other_connections(self):
        descriptors = f"/proc/{self.parts['door'].pid}/fd"
        before = len(os.listdir(descriptors))
        # The other service has a port in the usual range of lanes.
        other = self.enterContext(socket.create_server((self.head, 21500)))
        noise = random.Random(2)
        silent = [self.connect(), self.connect(b"FANM")]
        for first in (b"GET / HTTP/1.0\r\n\r\n", GREETING, b"FANMILL\2\0\0", call(self.port),
                      call(21500) + GREETING, *(noise.randbytes(size) for size in range(10, 99))):
            self.assertEqual(self.rest_of(self.connect(first)), b"")
        keyless = self.connect(call(0) + GREETING + b"NULL".ljust(52, b"\0"))
        self.assertNotIn(b"READY", self.rest_of(keyless))
        with self.acting_as("guest"):
            self.fanmill("status")
        self.assertEqual([self.rest_of(each) for each in silent], [b"", b""])
        other.setblocking(False)
        self.assertRaises(BlockingIOError, other.accept)
        self.until(lambda: len(os.listdir(descriptors)) <= before)

    def test_errors_name_the_door(self):
        second = self.start("second", "fanmill-relay", "--door", str(self.port), "--state", "state")
        self.assertEqual(second.wait(PATIENCE_S), 5)
        self.assertIn("with --door", (self.folder / "second.log").read_text())
        self.assertIn("needs a ticket", self.fanmill(
            "doctor", "--controller", f"127.0.0.1:{self.port}", code=1).stdout)
        self.kill("controller")
        with self.acting_as("guest"):
            self.assert_refused(5, f"at the door localhost:{self.port}", "status")


class Names(TeamTest):
    def setUp(self):
        if subprocess.run(["unshare", "-rmn", "true"], capture_output=True).returncode != 0:
            self.skipTest("this machine allows no namespaces")
        super().setUp()

    def test_a_worker_waits_until_the_name_of_the_door_resolves(self):
        door, hosts = f"mill.test:{self.open_door()}", self.folder / "hosts"
        hosts.touch()
        (self.folder / "only-files").write_text("hosts: files\n")
        self.start("lab", "unshare", "-rm", "sh", "-ec", f"""mount --bind hosts /etc/hosts
            mount --bind only-files /etc/nsswitch.conf
            exec fanmill-worker --name lab --controller {door} --key "$0" --cache cache""",
                   self.invite("lab", "--worker"))
        self.until(lambda: "could not resolve" in (self.folder / "lab.log").read_text())
        hosts.write_text("127.0.0.1 mill.test\n")
        self.fanmill("exec", "--on", "lab", "true")

    def test_a_client_skips_an_address_without_a_route(self):
        (self.folder / "hosts").write_text("192.0.2.1 mill\n::1 mill\n")
        script = """PATH=$PATH:/usr/sbin; ip link set lo up; mount --bind hosts /etc/hosts
            ip address | grep -q ::1 || exit 77
            fanmill-controller --listen ::1 --state six & trap "kill $!" EXIT
            fanmill status --controller mill"""
        code = self.start("six", "unshare", "-rmn", "sh", "-ec", script).wait(PATIENCE_S)
        if code == 77:
            self.skipTest("this machine has no IPv6")
        self.assertEqual(code, 0, self.logs())


if __name__ == "__main__":
    harness.main()
