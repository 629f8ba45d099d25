"""What the process of a part gets from its worker. R283, R284"""
import os
import re
import shutil
import subprocess

from support import harness, hosts
from support.harness import BIN

STATE = ("ulimit -Sn; ls /proc/$$/fd; readlink /proc/$$/fd/0; echo $0 $LD_LIBRARY_PATH; "
         "env | grep -c FANMILL_GANG; exec grep -E '^Sig(Blk|Ign)' /proc/self/status")


class PartsTest(hosts.HostsTest):
    hosts = ("h1", "h2")

    def lines(self, *words, nodes=2):
        return self.fanmill("exec", "--nodes", nodes, *words).stdout.splitlines()

    def test_each_part_has_its_variables(self):
        script = ("echo $(hostname) $FANMILL_NODE $PET_NODE_RANK $FANMILL_NODES $PET_NNODES "
                  "$FANMILL_HEAD $PET_MASTER_ADDR $((FANMILL_PORT - PET_MASTER_PORT)) "
                  "$FANMILL_INTERFACE $GLOO_SOCKET_IFNAME $NCCL_SOCKET_IFNAME")
        lines = self.lines("--env", "NCCL_SOCKET_IFNAME=ib0", "sh", "-c", script)
        names = [line.split()[0] for line in lines]
        head = self.addresses[names[0]]
        self.assertCountEqual(names, self.hosts)
        self.assertEqual(lines, [f"{name} {part} {part} 2 2 {head} {head} 0 eth0 eth0 ib0"
                                 for part, name in enumerate(names)])

    def test_the_meeting_leaves_no_trace_in_the_command(self):
        words = ("--env", "LD_LIBRARY_PATH=.", "sh", "-c", STATE)
        for name in self.hosts:  # fanmill-worker could not start with this library.
            self.run_on(name, f"echo >{self.work}/libzmq.so.5")
        alone = self.fanmill("exec", *words).stdout.splitlines()
        self.assertEqual(self.lines(*words), alone * 2)
        self.assertEqual(self.lines("--mpi", *words), alone)

    def test_a_script_needs_no_first_line_but_its_interpreter(self):
        script = self.folder / "script"
        script.write_text("echo $FANMILL_NODE\n")
        script.chmod(0o755)
        self.assertEqual(self.lines(script), ["0", "1"])
        script.write_text("#!/nowhere\n")
        self.assertIn("the interpreter in its first line",
                      self.fanmill("exec", "--nodes", 2, script, code=127).stderr)

    def test_a_busy_port_fails_the_command_at_once(self):
        # The next gang has FANMILL_PORT + 2 for its command, and meets one port above that.
        for host, step in (("h1", 2), ("h2", 3)):
            port = int(self.lines("sh", "-c", "echo $FANMILL_PORT")[0]) + step
            listen = (f"import socket, time; s = socket.create_server(('', {port})); "
                      "print(flush=True); time.sleep(1000)")
            other = self.start(f"other-{host}", *self.on(host), "python3", "-c", listen,
                               stdout=subprocess.PIPE)
            other.stdout.readline()
            stderr = self.fanmill("exec", "--nodes", 2, "true", code=125).stderr
            self.assertRegex(stderr, rf"{host} \(part .\) cannot listen on {self.addresses[host]}:"
                                     f"{port}: address already in use; ")
            self.assertEqual(stderr.count("cannot listen"), 1, stderr)

    def test_a_last_line_without_words_is_not_quoted(self):
        script = r"[ $FANMILL_NODE = 0 ] || { printf 'no slots\n-----\n\0' >&2; exit 9; }"
        stderr = self.fanmill("exec", "--nodes", 2, "sh", "-c", script, code=9).stderr
        self.assertIn("fanmill: part 1 on h2 failed: exit code 9\n", stderr)


class WorkersTest(hosts.HostsTest):
    hosts = ()

    def start_pair(self, *options, programs=(("fanmill-worker",),) * 2):
        for name, program in zip(("h1", "h2"), programs):
            if name not in self.addresses:
                self.add_host(name)
            self.start_host_worker(name, *options, program=program)
        for name in ("h1", "h2"):
            self.await_worker(name)

    def test_a_worker_may_be_replaced_on_disk_or_run_by_the_loader(self):
        for name in ("replaced", "loaded"):
            shutil.copy(BIN / "fanmill-worker", self.folder / name)
        loader = re.search(r"/\S*/ld-linux\S*", self.run_on_self("ldd", BIN / "fanmill-worker"))[0]
        self.start_pair(programs=((self.folder / "replaced",),
                                  ("env", "-C", self.folder, loader, "--library-path", "$ORIGIN",
                                   "./loaded")))
        os.remove(self.folder / "replaced")
        script = 'for host in h1 h2; do "$HYDRA_LAUNCHER_EXEC" $host hostname; done'
        done = self.fanmill("exec", "--nodes", 2, "--mpi", "sh", "-c", script)
        self.assertCountEqual(done.stdout.split(), ["h1", "h2"])

    def test_a_container_gets_the_variables(self):
        runtime = self.folder / "runtime"
        runtime.write_text('#!/bin/sh\n[ "$1" = run ] || exit 0\nshift 2\n'
                           'exec env -i FANMILL_CONTAINER_SETUP="$FANMILL_CONTAINER_SETUP" "$@"\n')
        runtime.chmod(0o755)
        self.env["FANMILL_CONTAINER_COMMAND"] = str(runtime)
        self.start_pair()
        done = self.fanmill("exec", "--nodes", 2, "--container", "example.test/image", "sh", "-c",
                            "echo $FANMILL_NODE $PET_NODE_RANK $GLOO_SOCKET_IFNAME")
        self.assertEqual(done.stdout, "0 0 eth0\n1 1 eth0\n")

    @staticmethod
    def run_on_self(*words):
        return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


class OwnClusterTest(hosts.HostsTest):
    def start_cluster(self):
        del self.env["FANMILL_KEY"], self.env["FANMILL_CONTROLLER"]
        for name in ("h1", "h2"):
            self.add_host(name)

    def up(self, *options):
        self.fanmill("up", *options, before=self.on("h1"))
        self.addCleanup(self.fanmill, "down", "--now", before=self.on("h1"))

    def heads(self, nodes=2):
        return self.fanmill("exec", "--cwd", "/", "--nodes", nodes, "printenv", "FANMILL_HEAD",
                            before=self.on("h1")).stdout.split()

    def join(self, address):
        self.start_host_worker("h2", "--key", self.worker_ticket(self.on("h1")),
                               "--controller", address)

    def test_a_cluster_on_loopback_runs_one_part(self):
        self.up()
        self.assertEqual(self.heads(nodes=1), ["127.0.0.1"])

    def test_only_a_waiting_gang_outlasts_a_shutdown(self):
        self.up()
        self.fanmill("exec", "--detach", "--nodes", 2, "true", before=self.on("h1"))
        self.fanmill("exec", "--detach", "--nodes", 1, "sh", "-c", 'touch "$HOME/ran"; sleep 600',
                     before=self.on("h1"))
        self.until((self.folder / "ran").exists)
        stderr = self.fanmill("down", "--now", before=self.on("h1")).stderr
        self.assertRegex(stderr, "batch 1 has 2 tasks left and continues .*, unless the shutdown")
        self.fanmill("up", before=self.on("h1"))
        self.assertIn("fanmill retry 2", self.fanmill("wait", 2, code=1,
                                                      before=self.on("h1")).stderr)
        self.until(lambda: "needs 2 hosts" in self.fanmill("status", 1,
                                                           before=self.on("h1")).stdout)

    def test_the_servers_machine_takes_part_beside_a_host_of_the_door(self):
        self.up("--door", f"{self.addresses['h1']}:7000", "--workers", 1)
        self.join(f"{self.addresses['h1']}:7000")
        self.assertIn(self.heads()[1], self.addresses.values())

    def test_that_machine_need_not_know_the_name_of_the_door(self):
        self.up("--door", "localhost:7000", "--workers", 1)
        self.join(f"{self.addresses['h1']}:7000")
        self.assertIn(self.heads()[1], self.addresses.values())

    def test_hosts_may_have_ipv6(self):
        for number, name in enumerate(("h1", "h2"), 1):
            try:
                self.run_on(name, f"ip addr add fd00::{number}/64 dev eth0 nodad")
            except subprocess.CalledProcessError:
                self.skipTest("this kernel has no IPv6")
        self.up("--address", "fd00::1", "--workers", 1)
        self.join("[fd00::1]:21000")
        self.assertIn(self.heads()[1], ["fd00::1", "fd00::2"])


if __name__ == "__main__":
    hosts.isolate()
    harness.main()
