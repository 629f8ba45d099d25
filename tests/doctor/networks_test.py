"""Faults between two machines, which the doctor has to name. Exits with 77 (skipped) where network
namespaces cannot be made."""
import os
import subprocess

from doctor_rig import PATIENT, DoctorTest
from support import harness
from support.relay import PORT


class TwoMachines(DoctorTest):
    """The servers run in one network namespace, the worker and the doctor in another."""

    def namespace(self, machine):
        return f"fanmill-{os.getpid()}-{machine}"

    def machine_of(self, name):
        machine = "node" if name == "worker" else self.client if name == "client" else "head"
        return ["ip", "netns", "exec", self.namespace(machine)]

    def setUp(self):
        self.client = "node"
        head, node = self.namespace("head"), self.namespace("node")
        for machine in (head, node):
            subprocess.run(["ip", "netns", "add", machine], check=True)
            self.addCleanup(subprocess.run, ["ip", "netns", "del", machine])
        for words in (
            f"-n {head} link add eth0 type veth peer eth0 netns {node}",
            f"-n {head} address add 10.98.2.1/24 dev eth0",
            f"-n {node} address add 10.98.2.2/24 dev eth0",
            *(
                f"-n {each} link set {device} up"
                for each in (head, node)
                for device in ("lo", "eth0")
            ),
        ):
            subprocess.run(["ip", *words.split()], check=True)
        super().setUp()
        self.head = self.gateway = "10.98.2.1"

    def block(self, ports, device="eth0", action="drop"):
        rules = (
            "table inet firewall { chain input { type filter hook input priority 0; "
            f"iifname {device} tcp dport {ports} {action}; }}; }}"
        )
        subprocess.run([*self.machine_of("controller"), "nft", rules], check=True)

    def start_with_a_joining_worker(self):
        self.start_cluster(ready=2)
        self.await_members(1, "joining")
        self.assertIn("fanmill doctor", self.fanmill("status"))


class Networks(TwoMachines):
    def test_names_and_routes(self):
        self.finds("unknown_host", to="no-such-host.invalid")  # this namespace has no name server
        self.finds("port_unreachable", to="10.98.3.1", says="network is unreachable")
        self.block(PORT)
        self.finds(
            "port_unreachable", "--timeout", "3s", says=f"allow TCP port {PORT} of {self.head}"
        )

    def test_a_sink_that_advertises_loopback(self):
        self.start_part("sink", "--listen", "127.0.0.1")
        self.start_with_a_joining_worker()
        self.assertEqual(
            self.finds("advertises_loopback").count("restart fanmill-sink with --listen"), 1
        )

    def test_a_ventilator_that_advertises_loopback_seen_from_its_own_machine(self):
        self.start_part("controller", "--listen", "0.0.0.0", "--advertise", self.head)
        self.start_part("ventilator", "--listen", "127.0.0.1")
        self.start_with_a_joining_worker()
        self.client = "head"
        self.finds("advertises_loopback", to="127.0.0.1", says="fanmill-ventilator")

    def test_a_network_without_a_key(self):
        self.key = ["--insecure-network"]
        self.start_cluster()
        self.finds(None, *PATIENT)
        self.finds("insecure_network", key=[])

    def test_a_disk_that_is_nearly_full(self):
        (self.folder / "sink").mkdir(mode=0o700)
        self.start_part(
            "sink",
            before=[
                "sh",
                "-c",
                'mount -t tmpfs -o size=64m,mode=700 none "$0" && exec "$@"',
                self.folder / "sink",
            ],
        )
        self.start_cluster()
        self.finds("disk_full", *PATIENT, says="MiB are free in " + str(self.folder / "sink"))


class Firewalls(TwoMachines):
    def test_signals(self):
        self.block(PORT + 1)
        self.start_cluster()
        text = self.finds("signals_lost", says="worker 1 (worker) receives no signals")
        self.assertIn("this machine receives no signals", text)

    def test_lanes(self):
        self.block("21100-21999")
        self.start_with_a_joining_worker()
        self.assertEqual(len(self.finds("lane_blocked", says="--lane-ports").splitlines()), 2)

    def test_a_port_forward_without_the_lanes_is_a_note(self):
        self.head = self.gateway = "127.0.0.1"
        self.client = "head"
        self.machine_of = lambda name: ["ip", "netns", "exec", self.namespace("head")]
        self.start_cluster()
        self.block("21100-21999 tcp flags == syn", "lo", "reject with tcp reset")
        done = self.run_doctor()
        self.assertIn("is not forwarded to this machine", done.stdout)
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_results(self):
        self.block(PORT + 2)
        self.start_with_a_joining_worker()
        self.finds("results_blocked", says="results of worker 1 (worker) do not reach the sink")

    def test_leases_seen_from_the_servers_machine(self):
        self.block(PORT + 4)
        self.start_with_a_joining_worker()
        self.client = "head"
        self.finds("lease_blocked", "worker", says=f"port {PORT + 4}")

    def test_acks(self):
        self.block(PORT + 3, "lo")
        self.start_with_a_joining_worker()
        self.finds("acks_lost", says=f"{self.head}:{PORT + 3}")


class Mtu(TwoMachines):
    def setUp(self):
        super().setUp()
        self.client = "head"
        self.start_cluster()

    def lose_large_packets(self, direction):
        rules = (
            f"table inet mtu {{ chain lose {{ type filter hook {direction}put priority 0; "
            f"{direction[0]}ifname eth0 meta length > 1400 drop; }}; }}"
        )
        subprocess.run([*self.machine_of("controller"), "nft", rules], check=True)

    def test_towards_the_worker(self):
        self.finds(None, *PATIENT)
        self.lose_large_packets("out")
        self.finds("large_packets_lost", says="from the ventilator reach worker 1")

    def test_towards_the_sink(self):
        self.lose_large_packets("in")
        self.finds("large_packets_lost", says="from worker 1 (worker) reach the sink")

    def test_after_a_large_output_has_blocked_the_results(self):
        self.lose_large_packets("in")
        self.fanmill("submit", "--", "head", "-c", "10000", ":::", "/dev/zero")
        self.await_members(1, "joining")
        self.assertIn("likely cause is a wrong MTU", self.run_doctor("--timeout", "3s").stdout)

    def test_a_blocked_output_arrives_after_the_repair(self):  # R247 R250
        self.lose_large_packets("in")
        self.fanmill("submit", "--", "head", "-c", "100000", ":::", "/dev/zero")
        self.until(self.has_blocked_connection)
        self.assertIn("likely cause is a wrong MTU", self.run_doctor().stdout)
        subprocess.run([*self.machine_of("controller"), "nft", "flush table inet mtu"], check=True)
        self.assertEqual(self.fanmill("results", "1"), "\0" * 100000)
        self.assertEqual(self.fanmill("exec", "echo", "small"), "small\n")

    def has_blocked_connection(self):
        lines = subprocess.check_output([*self.machine_of("worker"), "ss", "-Htn"], text=True)
        return any(int(line.split()[2]) > 10000 for line in lines.splitlines())


if __name__ == "__main__":
    if subprocess.run(["unshare", "--net", "--mount", "true"], capture_output=True).returncode != 0:
        harness.skip_all("network namespaces cannot be made here")
    harness.main()
