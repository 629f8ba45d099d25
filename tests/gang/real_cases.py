"""Real MPI libraries, torchrun and firewalls on three hosts without ssh or names; see real.sh."""
import os
import pathlib
import subprocess
import sys

from support import harness, hosts
from support.harness import PATIENCE_S, ROOT

TOOLS = pathlib.Path(os.environ.get("MPI_TOOLS", ROOT / "build-tools/mpi"))
LIBRARIES = ("mpich", "openmpi", "openmpi4")
RANK = ("sleep", "86399")
TRAINING = """
import torch
import torch.distributed as dist

dist.init_process_group("gloo")
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(1, 1, bias=False))
model(torch.tensor([[float(dist.get_rank())]])).sum().backward()
print(f"gradient {model.module.weight.grad.item()}")
dist.destroy_process_group()
"""


def sums(ranks):
    return [f"rank {rank} of {ranks}, sum {sum(range(ranks))}, task (null)"
            for rank in range(ranks)]


def on_ranks(program, script):
    """The ranks run the MPI program first, because Open MPI 5 may hang if they end at once."""
    return f"mpirun sh -c '{program} >/dev/null && {script}'"


class RealTest(hosts.HostsTest):
    def setUp(self):
        super().setUp()
        self.path = self.env["PATH"]
        self.env.update(OMPI_ALLOW_RUN_AS_ROOT="1", OMPI_ALLOW_RUN_AS_ROOT_CONFIRM="1",
                        OMPI_MCA_mca_base_component_show_load_errors="0")

    def use(self, library, folder=None):
        """Puts the library into PATH, and returns a program that is linked with it."""
        prefix, program = TOOLS / library, (folder or self.folder) / "ranks"
        self.env["PATH"] = f"{prefix}/bin:{self.path}"
        subprocess.run(["cc", "-o", program, ROOT / "tests/slurm/judge/ranks.c", "-lmpi",
                        f"-I{prefix}/include", f"-L{prefix}/lib", f"-Wl,-rpath,{prefix}/lib",
                        "-Wl,--allow-shlib-undefined"], check=True)
        return program

    def mpi(self, *words, nodes=3, code=0):
        done = self.fanmill("exec", "--nodes", nodes, "--cpus", 2, "--mpi", *words, code=code)
        return sorted(done.stdout.splitlines())

    def start_ranks(self):
        command = self.start_command(
            "exec", "exec", "--nodes", 3, "--cpus", 2, "--mpi", "sh", "-c",
            f"hostname >{self.folder}/head; mpirun {' '.join(RANK)}; exit")
        self.until(lambda: len(self.ranks()) == 6)
        return command

    def ranks(self):
        return self.processes(*RANK)


class LibrariesTest(RealTest):
    def test_the_ranks_find_each_other(self):
        for library in LIBRARIES:
            with self.subTest(library):
                program = self.use(library)
                self.assertEqual(self.mpi("mpirun", program), sums(6))
                self.assertEqual(self.mpi("mpirun", program, nodes=1), sums(2))
                self.mpi("mpirun", program, 3, code=3)
                self.assertEqual(self.mpi("sh", "-c", on_ranks(program, "printenv FANMILL_NODE")
                                          + " && " + on_ranks(program, "hostname")),
                                 sorted(["0", "1", "2", *self.hosts] * 2))

    def test_hosts_may_lack_the_library_and_the_program(self):
        self.check_travel(bare=self.hosts)

    def test_one_host_may_have_the_library(self):
        self.check_travel(bare=("h2", "h3"))

    def check_travel(self, bare):
        for name in bare:
            self.run_on(name, f"mount -t tmpfs none {TOOLS}")
        for library in LIBRARIES:
            with self.subTest(library):
                self.use(library, self.work)
                travel = ("--software", TOOLS / library, "--send", "./ranks")
                self.assertEqual(self.mpi(*travel, "mpirun", "./ranks"), sums(6))
                look = on_ranks("../ranks", "echo $HOME; test . -ef $FANMILL_FILES/run && echo own")
                self.assertEqual(self.mpi(*travel, "sh", "-c", f"mkdir run; cd run; {look}"),
                                 [str(self.folder)] * 6 + ["own"] * 6)

    def test_an_interface_can_be_chosen(self):
        for name in self.hosts:  # as Docker does
            self.run_on(name, "ip link add docker0 up type veth peer name peer; "
                        "ip link set peer up; ip addr add 172.17.0.1/16 dev docker0")
        recipe = [word for name in ("UCX_NET_DEVICES", "FI_TCP_IFACE", "HYDRA_IFACE",
                                    "OMPI_MCA_btl_tcp_if_include", "OMPI_MCA_oob_tcp_if_include",
                                    "PRTE_MCA_prte_if_include")
                  for word in ("--env", f"{name}=eth0")]
        for library in LIBRARIES:
            with self.subTest(library):
                self.assertEqual(self.mpi(*recipe, "mpirun", self.use(library)), sums(6))

    def test_no_rank_survives_a_cancel_or_a_timeout(self):
        for number, library in enumerate(LIBRARIES):
            with self.subTest(library):
                self.use(library)
                command = self.start_ranks()
                self.fanmill("cancel", 2 * number + 1)
                command.wait(PATIENCE_S)
                self.assertEqual(self.ranks(), [])
                self.mpi("--timeout", "3s", "mpirun", *RANK, code=124)
                self.until(lambda: not self.ranks())

    def test_no_rank_survives_a_killed_worker(self):
        for library in LIBRARIES:
            with self.subTest(library):
                self.use(library)
                command = self.start_ranks()
                self.kill("h2")
                self.assertNotEqual(command.wait(PATIENCE_S), 0)
                self.until(lambda: not self.ranks())
                self.start_host_worker("h2")

    def test_no_rank_survives_the_host_of_part_0(self):
        self.use("mpich")
        self.start_ranks()
        head = (self.folder / "head").read_text().strip()
        self.run_on(head, "ip link set eth0 down")
        self.kill(head)
        self.until(lambda: not self.ranks())


class DoorTest(RealTest):
    def start_cluster(self):
        del self.env["FANMILL_KEY"], self.env["FANMILL_CONTROLLER"]
        door = f"{self.head}:7000"
        self.fanmill("up", "--door", door, "--workers", 1, "--slots", 2)
        self.addCleanup(self.fanmill, "down", "--now", code=None)
        ticket = self.worker_ticket()
        for name in ("h1", "h2"):
            self.add_host(name)
            self.start_host_worker(name, "--key", ticket)

    def test_torchrun_trains_on_the_servers_machine_and_two_hosts_of_the_door(self):
        (self.work / "train.py").write_text(TRAINING)
        done = self.fanmill("exec", "--nodes", 3, "--send", "train.py",
                            TOOLS / "torch/bin/torchrun", "--nproc_per_node", 2, "train.py")
        self.assertEqual(done.stdout.count("gradient 2.5"), 6, done)

    def test_no_rank_survives_the_end_of_the_cluster(self):
        self.use("openmpi")
        self.start_ranks()
        self.fanmill("down", "--now")
        self.until(lambda: not self.ranks())


class LauncherTest(hosts.HostsTest):
    hosts = ("h1", "h2")

    def mpi(self, script):
        other = 'other=$(sed -n "2s/:.*//p" "$HYDRA_HOST_FILE"); '
        return self.fanmill("exec", "--nodes", 2, "--mpi", "sh", "-c", other + script).stdout

    def test_the_exit_code_and_the_end_outlast_a_cut_link(self):
        """Each cut is longer than a connection waits for an acknowledgement."""
        cut = ('nft "add table ip t; add chain ip t c { type filter hook input priority 0; }; '
               'add rule ip t c ip saddr $FANMILL_HEAD drop"; sleep 15; nft flush ruleset')
        self.assertEqual(self.mpi(f""""$HYDRA_LAUNCHER_EXEC" $other 'echo once; {cut}; exit 7'
            echo $?; "$HYDRA_LAUNCHER_EXEC" $other '(sleep 1; {cut}) &'; sleep 3"""), "7\nonce\n")

    def test_an_agent_runs_more_lines_than_it_remembers(self):
        self.assertEqual(self.mpi('seq 1100 | xargs -P4 -n1 "$HYDRA_LAUNCHER_EXEC" $other echo')
                         .count("\n"), 1100)


class UnreachableTest(hosts.HostsTest):
    """The cases run side by side, each on its own hosts, because each takes most of a minute."""
    hosts = tuple(f"{case}{number}" for case in ("drop", "reject", "nat") for number in (1, 2, 3))

    def test_the_message_names_both_hosts(self):
        rules = {"drop": ("filter", "drop"), "reject": ("filter", "reject with tcp reset"),
                 "nat": ("nat", "redirect")}
        commands = {}
        for case, (kind, verdict) in rules.items():
            self.run_on(f"{case}2", f"""nft 'add table ip t
                add chain ip t c {{ type {kind} hook output priority 0; }}
                add rule ip t c ip daddr {self.addresses[case + "3"]} ip protocol tcp {verdict}'""")
            on = ",".join(f"{case}{number}" for number in (1, 2, 3))
            commands[case] = self.start_command(case, "exec", "--nodes", 3, "--on", on,
                                                "echo", "ran")
            if case == "nat":
                self.start("other", *self.on("nat2"), sys.executable, "-c", "import socket, time; "
                           "s = [socket.create_server(('127.0.0.1', port)) "
                           "for port in range(29601, 29621, 2)]; time.sleep(1000)")
        causes = {"drop": ": connection timed out. A firewall", "nat": ". That address may",
                  "reject": ": connection refused. A firewall"}
        for case, command in commands.items():
            self.assertEqual(command.wait(PATIENCE_S), 125, self.logs())
            self.assertRegex(self.log(case), rf"{case}2 \(part .\) cannot reach {case}3 \(part .\) "
                             rf"at {self.addresses[case + '3']}:296\d\d{causes[case]}")
            self.assertNotRegex(self.log(case), "(?m)^ran$")


if __name__ == "__main__":
    hosts.isolate()
    harness.main()
