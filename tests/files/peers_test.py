"""Hosts pass files to each other. Workers with different caches stand for the hosts.
R210, R211, R212"""
import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import unittest

from support import harness
from support.cluster import SERVERS, ClusterTest
from support.files import MIB, FilesTest, noise, unshare
from support.harness import PATIENCE_S
from support.proxy import DOWN

try:
    import zmq
    from zmq.utils.monitor import recv_monitor_message
except ImportError:
    zmq = None

SIZE = 6 * MIB
PIECE = 256 << 10
INSIDE = "FANMILL_TEST_OWN_NETWORK"  # It is set if this script has a network of its own.


def family(pid):
    """Returns the process and its descendants."""
    found = [pid]
    for each in found:
        with contextlib.suppress(OSError):
            for path in pathlib.Path(f"/proc/{each}/task").glob("*/children"):
                found += map(int, path.read_text().split())
    return found


def send_signal(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class PeersTest(FilesTest):
    """The submitter has the file `in`."""

    def setUp(self):
        super().setUp()
        self.data = self.write("in", noise(SIZE))

    def start_peers(self, *names, options=()):
        for name in names:
            self.start_host(name, "--cache", self.cache / name, *options)

    def kill_peer(self, name):
        """Also kills the worker's child, which would otherwise serve for a moment longer."""
        send_signal(reversed(family(self.parts[name].pid)), signal.SIGKILL)
        self.kill(name)

    def endpoint(self, name):
        return re.search(r"event=started .*serves=(\S+)", self.log(name))[1]

    def ports(self, name):
        """Returns the TCP ports on which the processes of the worker listen."""
        sockets = set()
        for pid in family(self.parts[name].pid):
            with contextlib.suppress(OSError):
                for number in os.listdir(f"/proc/{pid}/fd"):
                    with contextlib.suppress(OSError):
                        sockets.add(os.readlink(f"/proc/{pid}/fd/{number}"))
        self.assertTrue(any(each.startswith("socket:") for each in sockets))
        rows = [line.split() for table in pathlib.Path("/proc/net").glob("tcp*")
                for line in table.read_text().splitlines()]
        return [int(row[1].split(":")[1], 16) for row in rows
                if row[3] == "0A" and f"socket:[{row[9]}]" in sockets]

    def send(self, name, path="in"):
        """Starts a batch whose only task prints the hash of the file on this host."""
        return self.submit("--on", name, "--send", path, "sha256sum", ":::", path)

    def report(self, batch):
        self.fanmill("wait", batch)
        return json.loads(self.fanmill("report", "--json", batch).stdout)

    def file_bytes(self, batch):
        """Returns the bytes of the only worker that has run a task of the batch."""
        [worker] = [each for each in self.report(batch)["per_worker"] if each["tasks"]]
        return worker["file_bytes"]

    def assert_hash(self, batch, path="in"):
        digest = hashlib.sha256((self.work / path).read_bytes()).hexdigest()
        self.assertEqual(self.fanmill("results", batch).stdout, f"{digest}  {path}\n")

    def bytes_from_sink(self, name):
        """Sends the file to the host. This needs no report, which would wait for dead workers."""
        before = self.gate.moved[DOWN]
        self.assert_hash(self.send(name))
        return self.gate.moved[DOWN] - before

    def sources(self, batch, path="in"):
        """Checks the hash. Returns the bytes from the sink, from peers and from the cache."""
        self.assert_hash(batch, path)
        counts = self.file_bytes(batch)
        return counts["fetched"], counts["from_peers"], counts["cached"]

    def assert_source(self, name, source, path="in"):
        """Sends the file to the host, and checks that it comes from there."""
        counts = dict(zip(("sink", "peers", "cache"), self.sources(self.send(name, path), path)))
        # The list of the file's pieces is small, and may come from elsewhere.
        self.assertGreaterEqual(counts.pop(source), SIZE, f"{counts}{self.logs()}")
        self.assertLess(sum(counts.values()), PIECE)

    def entry(self, name):
        [path] = [path for path in self.cache.glob(f"{name}/files/*")
                  if path.stat().st_size == SIZE]
        return path


class SpreadTest(PeersTest):
    def test_the_sink_sends_a_common_file_once_and_the_report_has_the_sources(self):
        self.start_peers("a", "b", "c")
        # The tasks wait for each other, so each host runs one.
        batch = self.submit("--send", "in", "--shell", 'sha256sum in; cd "$HOME"; : > began{}; '
                            "until [ -e began1 -a -e began2 -a -e began3 ]; do sleep 0.02; done",
                            ":::", 1, 2, 3)
        report = self.report(batch)
        self.assertEqual(self.fanmill("results", batch).stdout,
                         3 * f"{hashlib.sha256(self.data).hexdigest()}  in\n")
        counts = [worker["file_bytes"] for worker in report["per_worker"]]
        self.assertEqual([(each["fetched"] + each["from_peers"]) // MIB for each in counts],
                         3 * [SIZE // MIB])
        self.assertLess(sum(each["fetched"] for each in counts), 1.5 * SIZE, self.logs())
        self.assertLess(self.gate.moved[DOWN], 1.5 * SIZE)
        self.assertIsInstance(report["is_link_bound"], bool)
        self.assertEqual("Links decided the time" in self.fanmill("report", batch).stdout,
                         report["is_link_bound"])
        self.assertNotIn("is_link_bound", self.report(self.submit("--cwd", "/", "true", ":::", 1)))

    def test_a_host_serves_later_batches_also_if_it_has_the_file_from_a_peer(self):
        self.start_peers("a", "b", "c")
        self.assert_source("a", "sink")
        self.assert_source("b", "peers")
        self.assert_source("b", "cache")
        self.kill_peer("a")
        self.assertLess(self.bytes_from_sink("c"), PIECE)

    def test_a_new_worker_serves_a_file_after_it_has_used_it_from_the_cache(self):
        self.start_peers("a", "b")
        self.assert_source("a", "sink")
        self.kill_peer("a")
        self.start_host("again", "--cache", self.cache / "a")
        self.assertLess(self.bytes_from_sink("again"), PIECE)
        self.assertLess(self.bytes_from_sink("b"), PIECE)

    def test_a_folder_of_small_files_passes_between_hosts(self):
        self.start_peers("a", "b")
        data = b"".join(self.write(f"many/{number:02}", noise(SIZE // 64)) for number in range(64))
        for name in "ab":
            batch = self.submit("--on", name, "--send", "many", "--shell",
                                "cat {}/* | sha256sum", ":::", "many")
            self.assertEqual(self.fanmill("results", batch).stdout.split()[0],
                             hashlib.sha256(data).hexdigest())
        self.assertGreater(self.file_bytes(batch)["from_peers"], SIZE / 2)
        self.assertLess(self.gate.moved[DOWN], 1.5 * SIZE)

    def test_a_returned_file_stays_in_the_cache_and_is_served(self):
        self.start_peers("a", "b")
        self.wait("--on", "a", "--return", "out", "--shell", "head -c {} /dev/urandom > out",
                  ":::", SIZE)
        before = self.gate.moved[DOWN]
        self.assert_source("b", "peers", "out")
        self.assert_source("a", "cache", "out")
        self.assertLess(self.gate.moved[DOWN] - before, MIB)

    def test_the_report_of_a_pipeline_has_the_sources_while_its_cluster_runs(self):
        self.env["FANMILL_STATE"] = str(self.folder / "state")
        self.start_peers("a", "b")
        stages = [("first", "a", "in"), ("second", "b", "first"), ("third", "b", "second")]
        self.write("pipeline.toml", "".join(
            f'[[stage]]\nname = "{name}"\non = "{host}"\nsend = "{source}"\nreturn = "{name}"\n'
            f'run = "echo {name} | cat - {source} > {name}"\n'
            for name, host, source in stages).encode())
        self.fanmill("pipeline", "submit", "--wait")
        self.assertEqual((self.work / "third").read_bytes(), b"third\nsecond\nfirst\n" + self.data)
        counts = json.loads(self.fanmill("pipeline", "report", "--json").stdout)["file_bytes"]
        self.assertEqual([counts[name] // SIZE for name in ("fetched", "from_peers", "cached",
                                                            "returned")], [1, 1, 1, 3])
        self.assertIn("6 MiB from peers", self.fanmill("pipeline", "report").stdout)
        for verb in "submit", "run", "submit":  # These have nothing to do.
            self.fanmill("pipeline", verb)
            report = json.loads(self.fanmill("pipeline", "report", "--json").stdout)
            self.assertEqual((report["file_bytes"], report["earlier"]["file_bytes"]),
                             (None, counts))
        self.kill("controller")
        report = json.loads(self.fanmill("pipeline", "report", "--json").stdout)["earlier"]
        self.assertEqual((report["state"], report["file_bytes"]), ("done", None))
        self.assertIsNone(report["submitter_link_s"], "the driver ran beside the sink")

    def test_a_driver_on_another_host_records_its_wait_for_the_sink(self):
        self.env["FANMILL_STATE"] = str(self.folder / "state")
        self.start_peers("a")
        self.write("pipeline.toml", b'[[stage]]\nname = "read"\nsend = "in"\nrun = "true"\n')
        subprocess.run([*unshare(), "--uts", "sh", "-ec",
                        "hostname far-away; fanmill pipeline submit --wait"],
                       env=self.env, cwd=self.work, check=True)
        report = json.loads(self.fanmill("pipeline", "report", "--json").stdout)
        self.assertIsInstance(report["submitter_link_s"], float)
        self.assertNotEqual(report["submitter_link_s"], 0)


class FaultTest(PeersTest):
    def setUp(self):
        super().setUp()
        self.start_peers("a", "b")

    def hold_chain(self):
        """Returns the batches of a, which waits for the sink, and of b, which has bytes from a."""
        self.gate.shut(DOWN, SIZE // 2)
        first = self.send("a")
        self.until(lambda: self.gate.holds)
        second = self.send("b")
        # The gate lets less than a piece through to b.
        self.until(lambda: any(self.data[:PIECE] in path.read_bytes()
                               for path in self.cache.glob("b/files/*.part")))
        return first, second

    def stop(self, name):
        pids = family(self.parts[name].pid)
        self.addCleanup(send_signal, pids, signal.SIGCONT)
        send_signal(pids, signal.SIGSTOP)

    def test_a_host_serves_while_it_still_receives(self):
        first, second = self.hold_chain()
        self.assertTrue(list(self.cache.glob("a/files/*.part")))
        self.gate.open()
        self.assertEqual(self.sources(first)[1], 0)
        self.assertGreaterEqual(self.sources(second)[1], PIECE)

    def test_the_sink_replaces_a_peer_that_is_killed_in_the_middle(self):
        _, second = self.hold_chain()
        self.kill_peer("a")
        self.gate.open()
        self.assert_hash(second)

    def test_the_sink_replaces_a_peer_that_is_stopped_in_the_middle(self):
        _, second = self.hold_chain()
        self.stop("a")
        self.gate.open()
        self.assert_hash(second)

    def test_the_log_names_a_silent_peer(self):
        self.assert_source("a", "sink")
        self.stop("a")
        self.assertGreater(self.bytes_from_sink("b"), SIZE)
        self.assertRegex(self.log("b"), "event=notice .*" + re.escape(self.endpoint("a")))

    def test_a_worker_at_the_address_of_its_peer_does_not_read_from_itself(self):
        self.assert_source("a", "sink")
        [port] = self.ports("a")
        self.kill_peer("a")
        self.until(lambda: f":{port:04X} 00000000:0000 0A" not in pathlib.Path(
            "/proc/net/tcp").read_text())
        self.start_peers("c", options=("--serve-ports", f"{port}-{port}"))
        self.assertGreater(self.bytes_from_sink("c"), SIZE)
        self.assertIn("another worker replies at its address", self.log("c"))

    def test_a_chain_survives_a_restart_of_the_sink(self):
        batches = self.hold_chain()
        self.kill("sink")
        self.gate.cut()
        self.start_server("sink")
        for batch in batches:
            self.assert_hash(batch)

    def test_the_sink_replaces_a_peer_with_a_damaged_entry(self):
        self.assert_source("a", "sink")
        entry = self.entry("a")
        before = entry.stat()
        entry.chmod(0o600)
        with open(entry, "r+b") as file:
            file.seek(SIZE // 2)
            file.write(b"damage")
        entry.chmod(before.st_mode)
        os.utime(entry, ns=(before.st_atime_ns, before.st_mtime_ns))
        self.assertGreaterEqual(self.sources(self.send("b"))[0], PIECE)

    def test_the_sink_replaces_a_peer_whose_entry_was_deleted(self):
        self.assert_source("a", "sink")
        self.entry("a").unlink()
        self.assert_hash(self.send("b"))


class PortTest(PeersTest):
    def test_a_worker_with_serve_no_has_no_port(self):
        self.start_peers("a", options=("--serve", "no"))
        self.start_peers("b")
        self.assertEqual((self.endpoint("a"), self.ports("a")), ("no", []))
        self.assert_source("a", "sink")
        self.assert_source("b", "sink")

    def test_a_worker_takes_one_free_port_of_its_range(self):
        self.start_peers("a", options=("--serve", "yes", "--serve-ports", "any"))
        [port] = self.ports("a")
        host = re.fullmatch(rf"tcp://([\d.]+):{port}", self.endpoint("a"))[1]
        with socket.create_server((host, 0)) as taken:
            first = taken.getsockname()[1]
            self.start_peers("b", options=("--serve-ports", f"{first}-{first + 50}"))
        [port] = self.ports("b")
        self.assertIn(port, range(first + 1, first + 51))
        self.assertEqual(self.endpoint("b"), f"tcp://{host}:{port}")
        self.assert_source("b", "sink")
        self.assert_source("a", "peers")

    def test_the_doctor_names_a_worker_that_found_no_free_port(self):
        self.start_peers("a")
        [port] = self.ports("a")
        self.start_peers("b", options=("--serve-ports", f"{port}-{port}"))
        checks = json.loads(self.fanmill("doctor", "--json").stdout)["checks"]
        [text] = [check["text"] for check in checks if check["check"] == "peers"]
        self.assertRegex(text, rf"\(b\) serves no files .* --serve-ports {port}-{port}: address")
        self.assert_source("a", "sink")
        self.assert_source("b", "peers")

    def test_bad_values_are_refused(self):
        bad = [("--serve", "maybe"), *(("--serve-ports", ports)
                                       for ports in ("some", "9-3", "1-70000"))]
        for option, value in bad:
            for command in (["fanmill-worker"], ["fanmill", "up", "--dry-run"]):
                done = subprocess.run([*command, option, value], env=self.env, text=True,
                                      capture_output=True, timeout=PATIENCE_S)
                self.assertEqual(done.returncode, 2, done)
                self.assertIn(value, done.stderr)

    def test_a_worker_without_a_key_has_no_port_and_no_peers(self):
        for role in SERVERS:
            self.kill(role)
        os.remove(self.env.pop("FANMILL_KEY"))
        with contextlib.suppress(FileNotFoundError):  # The servers may not have created it yet.
            shutil.rmtree(self.folder / "state")
        for role in SERVERS:
            self.start_server(role, "--no-key")
        self.start_peers("a", "b", options=["--no-key"])
        for name in "ab":
            self.assert_source(name, "sink")
            self.assertEqual((self.endpoint(name), self.ports(name)), ("no", []))

    def is_admitted(self, endpoint, server_key=None, pair=None):
        """Returns true if the handshake succeeds. No message passes before it has."""
        with zmq.Context() as context, context.socket(zmq.DEALER) as client:
            client.linger = 0
            if pair:
                client.curve_serverkey = server_key
                client.curve_publickey, client.curve_secretkey = pair
            with client.get_monitor_socket(
                    zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED) as monitor:
                monitor.rcvtimeo = 1000 * PATIENCE_S
                client.connect(endpoint)
                event = recv_monitor_message(monitor)["event"]
                client.disable_monitor()
        return event == zmq.EVENT_HANDSHAKE_SUCCEEDED

    @unittest.skipUnless(zmq, "needs pyzmq")
    def test_the_port_admits_only_holders_of_the_key(self):
        self.start_peers("a", "b")
        self.assert_source("a", "sink")
        own, other = (self.folder / "key").read_bytes().split(), zmq.curve_keypair()
        self.assertTrue(self.is_admitted(self.endpoint("a"), own[0], own))
        self.assertFalse(self.is_admitted(self.endpoint("a"), own[0], other))
        self.assertFalse(self.is_admitted(self.endpoint("a"), other[0], other))
        self.assertFalse(self.is_admitted(self.endpoint("a")))
        self.assert_source("b", "peers")


def shell(script):
    return ["sh", "-ec", "PATH=$PATH:/usr/sbin:/sbin\n" + script]


if INSIDE in os.environ:
    class FirewallTest(PeersTest):
        """Each host has a network of its own. A bridge joins it to the servers."""
        HOSTS = ("alpha", "beta")

        def setUp(self):
            for number, name in enumerate(self.HOSTS, 2):
                subprocess.run(shell(f"""ip netns add {name}
                    ip link add name {name} type veth peer eth0 netns {name}
                    ip link set {name} master bridge0 up; ip -n {name} link set lo up
                    ip -n {name} address add 10.96.0.{number}/24 dev eth0
                    ip -n {name} link set eth0 up"""), check=True)
            super().setUp()

        def start_server(self, role, *options):
            self.head = self.env["FANMILL_CONTROLLER"] = "10.96.0.1"
            ClusterTest.start_server(self, role, *options)

        def start(self, name, *argv, **options):
            enter = ["nsenter", f"--net=/run/netns/{name}"] if name in self.HOSTS else []
            return super().start(name, *enter, *argv, **options)

        def named_by_doctor(self):
            found = json.loads(self.fanmill("doctor", "--json").stdout)
            checks = [check for check in found["checks"] if check["check"] == "peers"]
            self.assertEqual({check["result"] for check in checks}, {"fine"})
            return [name for name in self.HOSTS if any(name in check["text"] for check in checks)]

        def test_hosts_that_cannot_reach_each_other_use_the_sink_and_the_doctor_names_them(self):
            self.start_peers(*self.HOSTS)
            self.assertEqual(self.named_by_doctor(), [])
            self.assert_source("alpha", "sink")
            self.assert_source("beta", "peers")
            for name in self.HOSTS:  # The bridge drops all packets between isolated ports.
                subprocess.run(shell(f"ip link set {name} type bridge_slave isolated on"),
                               check=True)
            self.write("in", noise(SIZE))
            self.assert_source("alpha", "sink")
            self.assert_source("beta", "sink")
            self.assertEqual(self.named_by_doctor(), list(self.HOSTS))
else:
    class FirewallTest(unittest.TestCase):
        def test_in_a_network_of_its_own(self):
            words = [*(unshare() or ()), "--net", *shell("""mount -t tmpfs none /run
                ip link set lo up; ip link add name bridge0 type bridge; ip link set bridge0 up
                ip address add 10.96.0.1/24 dev bridge0; exec "$@" """), "sh"]
            probe = "ip netns add probe; ip link add name probe type veth peer eth0 netns probe"
            if not unshare() or subprocess.run([*words, *shell(probe)],
                                               capture_output=True).returncode:
                self.skipTest("needs network namespaces and iproute2")
            done = subprocess.run([*words, sys.executable, __file__, "FirewallTest"], text=True,
                                  env={**os.environ, INSIDE: "1"}, capture_output=True)
            self.assertEqual(done.returncode, 0, done.stderr)


if __name__ == "__main__":
    harness.main()
