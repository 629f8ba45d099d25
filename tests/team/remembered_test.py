"""A later command restores the sink's limits, the workers' environment and a host's settings."""
import os
import pathlib
import shlex
import signal

from fleet_rig import PATIENCE, FleetTest
from support import harness


class SinkLimits(FleetTest):
    def limits(self) -> list[str]:
        words = pathlib.Path(f"/proc/{self.pids()['sink']}/cmdline").read_text().split("\0")
        return [value for option, value in zip(words, words[1:]) if option in ("--keep", "--disk")]

    def test_the_limits_last_until_they_are_unset(self) -> None:
        self.up("--keep", "1", "--disk", "64M")
        for _ in range(2):
            self.fanmill("submit", "--wait", "echo", ":::", "a")
        self.until(lambda: not self.fanmill("results", "1", code=None))
        self.assertEqual(self.fanmill("results", "2"), "a\n")
        sink = self.pids()["sink"]
        os.kill(sink, signal.SIGKILL)
        self.until(lambda: self.pids()["sink"] != sink and self.limits() == ["1", "64M"])
        self.fanmill("backup", "copy")
        self.fanmill("down")
        self.state = self.work / "restored"
        self.fanmill("restore", "copy")
        self.up(says="--keep 1 --disk 64M")
        self.assertEqual(self.limits(), ["1", "64M"])
        for _ in range(2):
            self.up("--keep", "all", says="to change them: fanmill restart")
        self.fanmill("restart")
        self.assertEqual(self.limits(), ["64M"])
        self.assertNotIn("--disk", self.fanmill("up", "--dry-run", "--disk", "all"))

    def test_a_wrong_limit_starts_nothing(self) -> None:
        for words in "--keep 0", "--keep 100001", "--disk 1M", "--disk 2T", "--disk much":
            self.up(*words.split(), code=2, says=words.split()[0])
        self.assertFalse(self.state.exists())


class Environment(FleetTest):
    exported: dict[str, str] = {}

    def environment(self) -> dict[str, str]:
        return super().environment() | self.exported

    def setUp(self) -> None:
        super().setUp()
        self.path = f"/my env/bin:{os.environ['PATH']}"
        self.exported = {"PATH": self.path, "TOKEN": "swordfish", "SSH_TTY": "/dev/null"}
        self.up()
        self.exported = {"PYTHONPATH": "/other"}

    def begin_batch(self) -> None:
        self.fanmill("submit", "--shell", "touch {}; sleep 1h", ":::", "begun")
        self.until((self.work / "begun").exists)

    def worker_paths(self) -> list[str]:
        entries = pathlib.Path(f"/proc/{self.pids()['worker-1']}/environ").read_text().split("\0")
        return sorted(entry for entry in entries if "PATH=" in entry)

    def test_a_batch_keeps_its_search_paths_until_down_and_up(self) -> None:
        self.begin_batch()
        for _ in range(2):
            self.kill_servers()
            self.up()
            self.assertEqual(self.worker_paths(), [f"PATH={self.path}"])
        self.assertNotIn("swordfish", (self.state / "settings").read_text())
        self.fanmill("down", "--now", code=None)  # The killed workers confirm nothing.
        self.up()
        self.assertEqual(self.worker_paths(), [f"PATH={os.environ['PATH']}", "PYTHONPATH=/other"])

    def test_without_a_batch_only_the_directory_of_a_setup_stays(self) -> None:
        (self.work / "activate").touch()
        self.up("--setup", ". ./activate")
        self.fanmill("shutdown")
        self.work /= "elsewhere"
        self.work.mkdir()
        self.up()
        self.assertIn("PYTHONPATH=/other", self.worker_paths())


class Drain(FleetTest):
    def test_the_printed_command_restores_the_host(self) -> None:
        self.up("""node2 slots=3 memory=2G offer=gpu=1 tag=big setup="X='a $b'" """)
        hosts = self.rows("hosts")
        errors = self.start("drain", "node2").communicate(timeout=PATIENCE)[1]
        advice, = (line for line in errors.splitlines() if "fanmill add" in line)
        self.fanmill(*shlex.split(advice.partition(": fanmill ")[2]), says="ready (3 slots)")
        self.assertEqual(self.rows("hosts"), hosts)


class RestoredCopy(FleetTest):
    def test_it_reads_no_log_on_the_hosts_of_its_original(self) -> None:
        self.up("node2")
        self.fanmill("backup", "copy")
        original, self.state = self.state, self.work / "restored"
        self.addCleanup(setattr, self, "state", original)
        self.fanmill("restore", "copy")
        self.fanmill("logs", "node2", code=5, says="is a restored copy")


if __name__ == "__main__":
    harness.main()
