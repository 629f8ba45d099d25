"""How connect() finds a cluster, and what it refuses."""
import os
import socket
import subprocess
import sys
import unittest
from unittest import mock

import fanmill
import rig
from fanmill._discovery import Access, find_cluster
from support import harness


class Package(unittest.TestCase):
    def test_has_the_number_of_the_command(self):
        printed = subprocess.check_output(["fanmill", "--version"], text=True).strip()
        self.assertEqual(printed.partition("+")[0], f"fanmill {fanmill.__version__}")


class Connect(rig.Test):
    def test_prefers_arguments_to_variables_and_those_to_fanmill_up(self):
        state = self.folder / "state"
        self.addCleanup(rig.run, "fanmill", "down", "--now", "--state", state)
        rig.run("fanmill", "up", "--state", state, "--listen", "127.0.0.1:0", "--durability", "os")
        address, key = rig.text_of(state / "address"), str(state / "cluster.key")
        nowhere = f"{self.folder}/nowhere"
        wrong = {"FANMILL_CONTROLLER": f"ipc://{nowhere}", "FANMILL_KEY": nowhere}
        for arguments, variables in [
                ((), {}),
                ((address.replace("127.0.0.1", "localhost"),), {}),
                ((), {"FANMILL_CONTROLLER": address, "FANMILL_KEY": key, "FANMILL_STATE": nowhere}),
                ((address, key), wrong)]:
            with self.subTest(arguments=arguments), mock.patch.dict(os.environ, variables):
                with fanmill.connect(*arguments, patience=rig.LONG_S) as cluster:
                    self.assertEqual(list(cluster.map("noop", ["a"])), [b""])
        with mock.patch.dict(os.environ, wrong):
            with self.assertRaisesRegex(fanmill.Unavailable, "nowhere.*fanmill up"):
                fanmill.connect(key=key, patience=0.1)
            with fanmill.local(1) as cluster:
                self.assertEqual(list(cluster.map("noop", ["a"])), [b""])
        rig.run("fanmill", "keygen", self.folder / "other")
        with self.assertRaisesRegex(fanmill.Unavailable, "check the address and the key"):
            fanmill.connect(key=self.folder / "other", patience=0.1)

    def test_checks_a_key_file_like_the_command(self):
        address, key = f"ipc://{self.folder}/none", self.folder / "key"

        def refuses(path, why):
            with self.assertRaisesRegex(fanmill.Error, why):
                fanmill.connect(address, path)
            done = rig.run("fanmill", "status", "--controller", address, "--key", path, code=2)
            self.assertIn(why, done.stderr)

        refuses(key, "such file")
        rig.run("fanmill", "keygen", key)
        public, secret = key.read_bytes().split()
        (self.folder / "link").symlink_to(key)
        refuses(self.folder / "link", "symbolic link")
        os.mkfifo(self.folder / "pipe", 0o600)
        refuses(self.folder / "pipe", "not a regular file")
        key.write_bytes(b"\xef\xbb\xbf%s %s\r\n" % (public, secret))
        self.assertEqual(find_cluster(address, key, False).key, (public, secret))
        for text in (b"", secret + b" " + public, public + b" " + b"#" * 40, b"\xff" * 81):
            key.write_bytes(text)
            refuses(key, "does not contain a Fanmill key")
        key.chmod(0o640)
        refuses(key, "chmod 600")
        if os.geteuid() == 0:
            os.chown(key, 65534, -1)
            refuses(key, "belongs to")
        else:
            harness.report_skip("only root can give files away")

    def test_refuses_a_state_directory_that_others_can_write_to(self):
        self.record(f"ipc://{self.folder}/none").chmod(0o770)
        with self.assertRaisesRegex(fanmill.Error, "chmod go-w"):
            fanmill.connect()

    @unittest.skipUnless(os.geteuid() == 0, "only root can become another user")
    def test_refuses_a_controller_of_another_user(self):
        os.seteuid(65534)
        try:
            listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        finally:
            os.seteuid(0)
        self.record(f"127.0.0.1:{listener.getsockname()[1]}")
        with self.assertRaisesRegex(fanmill.Error, "you have no cluster here"):
            fanmill.connect(patience=0.1)
        with self.assertRaisesRegex(fanmill.Error, "you have no cluster here"):  # R306
            fanmill.connect(f"localhost:{listener.getsockname()[1]}", patience=0.1)

    def test_allows_only_local_endpoints_without_a_key(self):
        for endpoint in ("ipc:///a", "tcp://127.0.0.1:1", "tcp://[::1]:1"):
            Access("").check(endpoint)
        with self.assertRaisesRegex(fanmill.Error, "without a key"):
            Access("").check("tcp://127.invalid:1")
        Access("", insecure_network=True).check("tcp://127.invalid:1")

    def test_accepts_a_bare_ipv6_address(self):
        self.assertEqual(find_cluster("::1", None, False).endpoint, "tcp://[::1]:21000")

    def test_refuses_invalid_addresses(self):
        for address in ("", "::1:21000", "127.0.0.1:65536", "udp://a", "ipc://a",
                        "ipc:///" + "a" * 107):
            with self.subTest(address), self.assertRaises(ValueError):
                find_cluster(address, None, False)

    def test_names_missing_packages(self):
        done = rig.run(sys.executable, "-S", "-c", "import fanmill; fanmill.local()", code=1)
        self.assertIn("python3-zmq", done.stderr)

    def record(self, address):
        state = self.folder / "state"
        state.mkdir(mode=0o700)
        (state / "address").write_text(address)
        return state


if __name__ == "__main__":
    harness.main()
