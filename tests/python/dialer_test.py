"""The dialer, with a plain socket in place of the door (R228)."""
import concurrent.futures
import os
import socket
import subprocess
import sys
import threading
from unittest import mock

import rig
from fanmill import _dialer
from fanmill._errors import Unavailable
from support import harness


def receive(source, size=-1):
    source.settimeout(rig.LONG_S)
    with source.makefile("rb") as file:
        return file.read(size)


class Dialer(rig.Test):
    def setUp(self):
        super().setUp()
        self.door = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.door.settimeout(rig.LONG_S)
        self.closed = self.enterContext(socket.socket())
        self.closed.bind(("127.0.0.1", 0))
        self.resolver = self.enterContext(mock.patch.object(
            _dialer, "resolve_all", return_value=[self.door.getsockname()]))
        self.enterContext(mock.patch.object(_dialer, "_RESOLVE_EVERY_S", 0))
        self.dialer = _dialer.Dialer("mill.test:7000")
        self.name = self.dialer.reach("sink", "tcp://127.0.0.1:258").removeprefix("ipc://@")

    def tearDown(self):
        del self.dialer
        rig.until(lambda: threading.active_count() == 1)
        self.assertEqual(_dialer._open_sockets, set())

    def dial(self):
        near = self.enterContext(socket.socket(socket.AF_UNIX))
        near.connect("\0" + self.name)
        return near

    def tunnel(self):
        near, far = self.dial(), self.enterContext(self.door.accept()[0])
        self.assertEqual(receive(far, 10), b"FANMILL\1\1\2")
        return near, far

    def test_a_stalled_connection_loses_nothing_and_holds_up_no_other(self):
        (near, far), data = self.tunnel(), os.urandom(16 << 20)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            for each in near, far:
                each.settimeout(rig.LONG_S)
                threads.submit(each.sendall, data)
            other_near, other_far = self.tunnel()
            other_far.sendall(b"last words")
            other_far.close()
            self.assertEqual(receive(other_near), b"last words")
            self.assertTrue(receive(near, len(data)) == receive(far, len(data)) == data)

    def test_it_follows_the_name_and_tries_each_address(self):
        self.resolver.return_value = [self.closed.getsockname()]
        self.assertEqual(receive(self.dial()), b"")
        self.assertIn("refused", rig.until(self.dialer.failure))
        self.resolver.return_value = [self.closed.getsockname(), self.door.getsockname()]
        self.tunnel()
        self.resolver.side_effect = Unavailable("no answer")
        self.tunnel()
        self.assertEqual(self.dialer.failure(), "")

    def test_it_admits_no_other_process(self):
        rig.run(sys.executable, "-c", "import socket; near = socket.socket(socket.AF_UNIX); "
                f"near.connect(chr(0) + {self.name!r}); assert not near.recv(1)")

    def test_an_address_without_a_route_is_skipped(self):
        isolated = ["unshare", "-nm", "sh", "-ec"]
        network = ("ip link add eth0 up type veth peer name eth1; ip link set eth1 up; "
                   "ip address add fd99::2/64 dev eth0 nodad")
        if subprocess.run([*isolated, network], capture_output=True).returncode:
            self.skipTest("network namespaces cannot be made here")
        (self.folder / "hosts").write_text("10.99.0.1 mill.test\nfd99::1 mill.test\n")
        script = self.script("from fanmill._address import resolve; print(resolve('mill.test:7'))")
        done = rig.run(*isolated, f'{network}; mount --bind {self.folder}/hosts /etc/hosts; "$@"; '
                       'ip address add 10.99.0.2/24 dev eth0; "$@"', "sh", *script)
        self.assertEqual(done.stdout.split(), ["tcp://[fd99::1]:7", "tcp://10.99.0.1:7"])


if __name__ == "__main__":
    harness.main()
