"""`fanmill up` with a door and with tickets, on a copy, and after a move."""
import os
import shutil
import signal
import socket
import subprocess

from fleet_rig import PATIENCE, FleetTest, free_port, runs
from support import harness
from support.harness import BIN


class UpTest(FleetTest):
    def test_bad_doors_change_nothing(self):
        self.up("--door", "localhost", code=2, says="NAME:PORT")
        self.up("--door", self.door, "--no-key", code=2)
        with socket.create_server(("127.0.0.1", 0)) as taken:
            self.up("--door", f"localhost:{taken.getsockname()[1]}", code=5, says="in use")
        self.assertFalse((self.state / "door").exists())

    def test_the_door_outlasts_a_kill_and_down(self):
        self.up("--door", self.door)
        echo = ("submit", "--wait", "--key", self.invite("bob"), "echo", ":::", "a")
        self.up("--door", f"localhost:{free_port()}", code=2, says="fanmill down")
        self.up("--new-key", code=2, says="fanmill down")
        door = self.pids()["door"]
        os.kill(door, signal.SIGKILL)
        self.until(lambda: self.pids()["door"] != door)
        self.assertEqual(self.fanmill(*echo), "a\n")
        self.assertIn("door", self.fanmill("logs").split())
        self.fanmill("down", says="--door " + self.door)
        self.up("--no-key", code=2, says="has a door")
        self.up()
        self.assertEqual(self.fanmill(*echo), "a\n")
        self.fanmill("shutdown")
        self.until(lambda: not any(map(runs, self.pids().values())))

    def test_a_ticket_keeps_the_key_until_new_key(self):
        self.up()
        self.invite("bob")
        key = self.rows("cluster.key")
        self.fanmill("down")
        self.up("--fresh")
        self.assertEqual(self.rows("cluster.key"), key)
        self.fanmill("down")
        self.up("--new-key", says="revokes 1 ticket")
        self.assertNotEqual(self.rows("cluster.key"), key)
        self.assertEqual(self.tickets(), set())

    def test_hosts_get_a_ticket_and_a_new_one_after_its_revocation(self):
        (self.work / "env").touch(0o600)
        self.up("--door", self.door, "n1", "--remote-env", "env")
        [key] = self.work.glob("home/.cache/fanmill/*/n1/key")
        [name] = self.tickets()
        self.assertRegex(key.read_text(), f"door {self.door} .* {name} worker")
        self.assertTrue(key.with_name("remote-env").exists())
        self.fanmill("revoke", name)
        self.up(says="n1: ready")
        self.assertNotIn(name, key.read_text())

    def test_a_supervisor_without_hosts_notices_a_later_ticket(self):  # R239
        """It writes the files of a slow `restart`, because a dead server can hide the fault."""
        self.up("--door", self.door, "--workers", "0")
        self.fanmill("restart", "--new-worker-key")
        names, ticket = self.tickets(), shutil.copy(self.state / "fleet.ticket", self.work)
        self.fanmill("restart", "--new-worker-key")
        self.until(lambda: not names & self.tickets())
        self.fanmill("down")
        self.up()
        # The supervisor starts a driver here only after its first look at the workers.
        run = self.state / "pipelines/empty"
        for folder in run.parent, run:
            folder.mkdir(0o700)
        for name in "lock", "batches":
            (run / name).touch()
        self.until((run / "log").exists)
        people = self.work / "people"
        people.touch(0o600)
        people.write_text((self.state / "people").read_text().replace(" revoked ", " valid "))
        os.rename(ticket, self.state / "fleet.ticket")
        people.rename(self.state / "people")
        self.until(lambda: self.tickets() == names)

    def test_a_copy_starts_only_after_the_original_has_died(self):
        self.up("--door", self.door, "n1")
        self.hold(1, "--key", self.invite("bob"))
        workers = self.workers()
        copy = shutil.copytree(self.state, self.work / "copy")
        (copy / "machine").unlink()
        for words in (["up"], ["down"], ["add", "n1"], ["restart"]):
            self.fanmill(*words, "--state", copy, code=5, says="is a copy")
        for name in ("pids", "address"):  # Another machine reaches only the door.
            (copy / name).unlink()
        self.fanmill("up", "--state", copy, code=5, says="running at " + self.door)
        self.fanmill("restart", "--new-worker-key")  # The move also keeps a worker that drains.
        self.kill_servers()
        self.state = self.state.rename(self.work / "moved")
        self.fanmill("up", code=None)  # It reports the drain if that has begun.
        self.until(lambda: self.workers(draining=True) == workers)
        self.release()

    def test_a_colleague_cannot_act_on_the_fleet(self):
        self.up("--door", self.door)
        ticket = self.invite("bob")
        self.addCleanup(setattr, self, "state", self.state)
        self.state = self.work / "colleague"
        self.fanmill("join", ticket)
        for words in (["down"], ["add", "n1"], ["restart"]):
            self.fanmill(*words, code=5, says="only its administrator")
        self.addCleanup(self.fanmill, "down")
        self.up(says="also joined")

    def test_a_colleagues_stopped_pipeline_does_not_advise_up(self):
        self.up("--workers", "0")
        (self.work / "pipeline.toml").write_text('[[stage]]\nname = "only"\nrun = "true"\n')
        client = self.start("pipeline", "submit", "--wait", "--key", self.invite("bob"),
                            "--state", self.work / "colleague")
        self.until(lambda: "/only" in self.fanmill("list", "--json"))
        self.fanmill("down")
        self.assertIn("its administrator has to start it", client.communicate(timeout=PATIENCE)[1])

    def test_down_asks_only_a_typing_user_about_other_owners(self):
        self.up("--workers", "0")
        self.fanmill("submit", "--key", self.invite("colleague"), "echo", ":::", "a")
        self.until(lambda: "colleague" in self.fanmill("list", "--json"))
        for line, code, text in (("exec $F down", 5, "[y/N]"), ("exec $F shutdown", 5, "[y/N]"),
                                 ("$F down; exit $?", 0, "has 1 task left")):
            done = subprocess.run(["script", "-qec", line, "/dev/null"], text=True,
                                  input="n\n" if code else "", capture_output=True,
                                  env={**self.environment(), "F": BIN / "fanmill"},
                                  timeout=PATIENCE)
            self.assertEqual(done.returncode, code, done.stdout)
            self.assertIn("batch 1 of colleague", done.stdout)
            self.assertIn(text, done.stdout)

    def test_add_reports_a_worker_that_drains(self):
        self.up("n1")
        self.hold(1)
        self.start("drain", "n1")
        self.until(lambda: not (self.state / "hosts").exists())
        self.fanmill("add", "n1", code=6, says="n1: its worker drains")
        self.release()
        self.until(self.workers)


if __name__ == "__main__":
    harness.main()
