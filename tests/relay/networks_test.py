"""Three network namespaces: the gateway is in both networks, and forwards no packets. Exits with 77
(skipped) where namespaces cannot be made."""
import os
import subprocess

from support import harness
from support.relay import RelayTest


def namespace(machine):
    return f"fanmill-{os.getpid()}-{machine}"


def ip(words):
    return subprocess.run(["ip", *words.split()], check=True, capture_output=True, text=True).stdout


class Networks(RelayTest):
    def machine_of(self, name):
        is_behind = name.startswith(("worker", "client"))
        machine = "node" if is_behind else "gateway" if name == "relay" else "head"
        return ["ip", "netns", "exec", namespace(machine)]

    def setUp(self):
        for machine in ("gateway", "head", "node"):
            ip(f"netns add {namespace(machine)}")
            self.addCleanup(ip, f"netns del {namespace(machine)}")
            ip(f"-n {namespace(machine)} link set lo up")
        gateway = namespace("gateway")
        for machine, net in (("head", "10.98.0"), ("node", "10.98.1")):
            ip(f"-n {gateway} link add {machine} type veth peer eth0 netns {namespace(machine)}")
            for inside, device, number in ((gateway, machine, 1), (namespace(machine), "eth0", 2)):
                ip(f"-n {inside} address add {net}.{number}/24 dev {device}")
                ip(f"-n {inside} link set {device} up")
        super().setUp()
        self.head, self.gateway = "10.98.0.2", "10.98.1.1"

    def test_workers_and_clients_need_no_route_to_the_cluster(self):
        self.assertRaises(subprocess.CalledProcessError, ip,
                          f"-n {namespace('node')} route get {self.head}")
        self.start_all(workers=2)
        self.assert_each_once(self.submit_echoes(50), 50)
        connections = ip(f"netns exec {namespace('node')} ss -Htn state established").splitlines()
        self.assertGreaterEqual(len(connections), 8)
        self.assertEqual([line for line in connections if self.gateway not in line], [])
        self.fanmill("shutdown")
        self.assertEqual([self.parts[f"worker-{n}"].wait() for n in (1, 2)], [0, 0])


if __name__ == "__main__":
    if subprocess.run(["unshare", "--net", "--mount", "true"], capture_output=True).returncode != 0:
        harness.skip_all("network namespaces cannot be made here")
    harness.main()
