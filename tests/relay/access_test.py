"""Which processes the relay refuses, and what it logs about them."""
import re
import resource
import socket
import subprocess

import zmq
from support import harness
from support.cluster import own_loopback
from support.relay import CONTROL, PORT, RelayTest


class Access(RelayTest):
    def knock(self, source):
        return self.enterContext(socket.create_connection((self.gateway, PORT), None, (source, 0)))

    def test_logs_each_refused_peer_with_its_reason(self):
        self.start_all(workers=0)
        right = self.key
        for self.key, reason in (([], "--key"), (self.new_key("other"), "has the wrong key")):
            self.start_worker()
            self.until(lambda: reason in self.log("relay").partition("event=refused peer=127.")[2])
            self.kill("worker")
        source = own_loopback()
        self.knock(source).sendall(b"GET / HTTP/1.1\r\n\r\n")
        self.until(lambda: f"peer={source} " in self.log("relay"))
        self.assertIn("not a Fanmill process", self.log("relay"))
        self.key = right
        self.assertEqual(len(self.status()["members"]), 2)

    def assert_keeps_out(self, relay_key):
        """The relay's key differs from the cluster's. No worker may get in, with either key."""
        self.start_all(workers=0)
        cluster_key, self.key, address = self.key, relay_key, own_loopback()
        self.start_relay(name="odd", listen=address)
        self.start_worker("like-relay", address)
        self.key = cluster_key
        self.start_worker("like-cluster", address)
        self.until(lambda: "no_answer" in self.log("odd") and "event=refused" in self.log("odd"))
        self.assertEqual(len(self.status()["members"]), 2)

    def test_is_no_open_door_into_a_cluster_with_a_key(self):
        self.assert_keeps_out([])

    def test_with_a_key_reaches_no_cluster_without_one(self):
        key, self.key = self.key, []
        self.assert_keeps_out(key)

    def test_limits_silent_connections_and_still_serves_other_hosts(self):
        self.start_all()
        before, source = self.relay_files(), own_loopback()
        for _ in range(800):
            self.knock(source)
        self.until(lambda: "count=256" in self.log("relay"))
        self.assertIn("have not shown a key", self.log("relay"))
        self.assertLess(min(self.relay_files() for _ in range(100)), before + 3 * 256 + 500)
        self.assert_each_once(self.submit_echoes(3), 3)
        self.assertLess(self.log("relay").count("event=refused"), 25)

    def test_refuses_connections_before_it_runs_out_of_descriptors(self):
        self.start_server("controller")
        self.start_relay(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256)))
        clients = [self.connect(zmq.DEALER, CONTROL) for _ in range(100)]
        self.until(lambda: "its maximum; raise ulimit -n" in self.log("relay"))
        for client in clients:
            client.close()
        self.assertEqual(self.status()["members"], [])

    def test_lets_no_local_process_around_its_gate(self):
        self.start_relay()
        listening = subprocess.check_output(["ss", "-Hxlp"], text=True)
        name = re.search(rf"@(fanmill-relay-\w+) .*pid={self.parts['relay'].pid},", listening)[1]
        local = self.enterContext(socket.socket(socket.AF_UNIX))
        local.connect("\0" + name)
        self.assertEqual(local.recv(1), b"")

    def test_refuses_a_sink_behind_it(self):
        self.start_relay()
        self.head = self.gateway
        self.start_server("sink")
        self.assertNotEqual(self.parts["sink"].wait(), 0)
        self.assertIn("start the sink beside the controller", self.log("sink"))

    def test_names_what_is_wrong_with_its_options(self):
        self.start_relay()
        for listen, code, text in (
                (["0.0.0.0:0", "--advertise", self.gateway], 2, "without a key"),
                (["0.0.0.0:0"], 2, "--advertise"),
                ([self.head], 2, "the controller's address"),
                ([f"ipc://{self.folder}/socket"], 2, "TCP address"),
                ([self.gateway], 5, "already in use")):
            with self.subTest(listen):
                relay = self.start("wrong", "fanmill-relay", "--controller", self.head,
                                   "--no-key", "--listen", *listen)
                self.assertEqual(relay.wait(), code)
                self.assertIn(text, self.log("wrong").splitlines()[-1])


if __name__ == "__main__":
    harness.main()
