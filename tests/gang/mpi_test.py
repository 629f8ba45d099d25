"""The agents and the launcher of --mpi, with a shell in the place of mpirun. R284, R286"""
import contextlib
import os
import signal

from support import harness, hosts
from support.harness import PATIENCE_S

# `on PART LINE` calls the launcher as mpirun does.
ON = 'on() { "$HYDRA_LAUNCHER_EXEC" "$(sed -n "$(($1 + 1))s/:.*//p" "$HYDRA_HOST_FILE")" "$2"; }; '
RANK = ("sleep", "86399")


class MpiTest(hosts.HostsTest):
    def mpi(self, script, *options, nodes=3, code=0):
        return self.fanmill("exec", "--nodes", nodes, "--mpi", *options, "sh", "-c", ON + script,
                            code=code)

    def start_ranks(self, *options, before=""):
        """Starts a rank on each host, in a session of its own, as MPICH does."""
        script = f"for part in 0 1 2; do on $part '{before} setsid {' '.join(RANK)} & wait' & done"
        command = self.start_command("exec", "exec", "--nodes", 3, "--mpi", *options, "sh", "-c",
                                     f"{ON}hostname >{self.folder}/head; {script}; wait")
        self.until(lambda: len(self.processes(*RANK)) == 3)
        return command

    def assert_all_gone(self, command):
        self.assertNotEqual(command.wait(PATIENCE_S), 0)
        self.until(lambda: not self.processes(*RANK))

    def test_the_launcher_runs_lines_again_and_again_and_returns_their_codes(self):
        done = self.mpi("for part in 1 2 1; do on $part 'echo part $FANMILL_NODE; exit 7'; "
                        "echo $?; done; on 2 'kill -9 $$'; echo $?; on 0 'echo part $FANMILL_NODE'")
        self.assertEqual(done.stdout.splitlines(),
                         ["7", "7", "7", "137", "part 0", "part 1", "part 1", "part 2"])

    def test_a_slow_line_runs_once(self):
        self.assertEqual(self.mpi("on 1 'echo once; sleep 1.2'").stdout, "once\n")

    def test_the_libraries_get_the_hosts_and_no_slurm_job(self):
        self.env.update(SLURM_JOB_ID="5")
        script = ('cat "$HYDRA_HOST_FILE" "$PRTE_MCA_prte_default_hostfile"; '
                  "echo $OMP_NUM_THREADS $SLURM_JOB_ID; on 1 'echo $OMP_NUM_THREADS $SLURM_JOB_ID'")
        self.assertCountEqual(self.mpi(script, "--cpus", 2).stdout.splitlines(),
                              [address + slots for address in self.addresses.values()
                               for slots in (":2", " slots=2")] + ["1", "1"])
        self.assertEqual(self.mpi("on 0 'echo $OMP_NUM_THREADS'", "--env", "OMP_NUM_THREADS=2",
                                  nodes=1).stdout, "2\n")

    def test_the_launcher_refuses_a_host_outside_its_gang(self):
        script = 'for host in h1 h2 h3; do "$HYDRA_LAUNCHER_EXEC" $host true; echo $?; done'
        done = self.mpi(script, nodes=2)
        self.assertCountEqual(done.stdout.split(), ["0", "0", "125"])
        self.assertRegex(done.stderr, "cannot launch on h.: this command has only the hosts 10.99")

    def test_part_0_passes_on_the_end_of_its_command(self):
        self.mpi("exit 3", code=3)
        self.assertIn("SEGV", self.mpi("ulimit -c 0; kill -SEGV $$", code=139).stderr)

    def test_lines_run_in_the_same_folder_of_their_own_scratch(self):
        (self.work / "input").write_text("sent\n")
        done = self.mpi('mkdir run; cd run; on 1 "cat ../input $PWD/../input"; '
                        """on 2 'test "$HOME" = "$PWD" && cat ../input # orted'""",
                        "--send", "input")
        self.assertEqual(done.stdout, "sent\n" * 3)
        for name in self.hosts:
            self.assertNotIn("fanmill-mpi", self.run_on(name, "ls /dev/shm"))

    def test_the_parts_of_a_ticket_are_confined_and_still_meet(self):  # R302
        if not self.objects("status", "--json")[0]["members"][-1]["landlock"]:
            self.skipTest("this kernel has no Landlock")
        (ticket := self.folder / "bob.ticket").touch(0o600)
        ticket.write_text(self.fanmill("invite", "bob").stdout)
        self.env.update(FANMILL_KEY=str(ticket))
        (self.work / "input").write_text("sent\n")
        done = self.mpi(f'on 1 "cat $PWD/input; cat {self.folder}/key || echo closed"',
                        "--send", "input")
        self.assertEqual(done.stdout, "sent\nclosed\n")

    def test_no_rank_outlives_a_success(self):
        self.mpi(f"on 1 'setsid {' '.join(RANK)} &'")
        self.assertEqual(self.processes(*RANK), [])

    def test_a_cancel_gives_all_lines_their_grace_and_leaves_no_rank(self):
        save = f'trap "sleep 0.2; touch {self.folder}/saved-$FANMILL_NODE" TERM;'
        command = self.start_ranks("--grace", f"{PATIENCE_S}s", before=save)
        self.start_command("cancel", "cancel", 1)
        self.until(lambda: len(list(self.folder.glob("saved-[12]"))) == 2)
        for pid in self.processes(*RANK):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.assert_all_gone(command)

    def test_no_rank_outlives_a_cancel(self):
        command = self.start_ranks("--grace", "100ms")
        self.fanmill("cancel", 1)
        self.assert_all_gone(command)

    def test_no_rank_outlives_the_worker_of_an_agent(self):
        command = self.start_ranks("--grace", "100ms")
        self.kill(min(set(self.hosts) - {self.head_host()}))
        self.assert_all_gone(command)

    def test_no_rank_outlives_the_worker_of_part_0(self):
        command = self.start_ranks("--grace", "100ms")
        self.kill(self.head_host())
        self.assert_all_gone(command)

    def head_host(self):
        return (self.folder / "head").read_text().strip()


if __name__ == "__main__":
    hosts.isolate()
    harness.main()
