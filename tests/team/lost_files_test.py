"""Each command reports the loss of a cluster's files, and no server starts empty by itself."""
import os
import re
import shutil
import signal

from fleet_rig import FleetTest, runs
from support import harness
from support.cluster import ClusterTest

WAY_ON = "fanmill up --accept-loss"


class Rig(FleetTest):
    def environment(self) -> dict[str, str]:
        return {**super().environment(), "FANMILL_CACHE": str(self.work / "cache")}

    def begin(self, says: str = "") -> None:
        self.up(says=says)
        self.output = self.fanmill("submit", "--wait", "seq", ":::", "500000")

    def await_status(self, text: str) -> None:
        self.until(lambda: text in self.fanmill("status"))

    def assert_whole(self) -> None:
        self.assertEqual(self.fanmill("results", "1"), self.output)

    def accept(self) -> None:
        self.up(code=5, says=WAY_ON)
        self.up("--accept-loss", says="starts without the lost data")
        self.assertEqual(self.fanmill("exec", "echo", "new"), "new\n")
        self.assertNotIn("files_lost", self.fanmill("status", "--json"))


class InTheStateDirectory(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.begin()

    def test_all_journals_vanish_while_the_servers_run(self) -> None:
        for role in "controller", "ventilator", "sink":
            (self.state / role).rename(self.work / role)
        self.await_status("book.db was deleted")
        self.fanmill("backup", "copy", code=2, says="was deleted")
        self.fanmill("restart", code=5, says="fetch the results")
        self.up("--accept-loss", code=5, says="fetch the results")
        self.assert_whole()
        self.fanmill("down", says=WAY_ON)
        self.accept()

    def test_up_refuses_until_the_files_are_back(self) -> None:
        self.fanmill("down")
        for name in "controller", "ventilator/manifest.db", "sink":
            (self.state / name).rename(self.work / "away")
            self.up("--fresh", code=5, says=f"{self.state}/{name}")
            (self.work / "away").rename(self.state / name)
        (self.state / "sink/identity").unlink()
        self.up()
        self.assert_whole()

    def test_a_fresh_start_after_a_reboot_names_the_loss(self) -> None:
        self.kill_servers()
        shutil.rmtree(self.state / "sink")
        self.up("--fresh", code=5, says=WAY_ON)
        self.assertNotIn("on the machine", self.start("backup", "copy").communicate()[1])

    def test_the_state_of_an_earlier_version_has_no_witness(self) -> None:
        self.fanmill("down")
        for name in "witness", "controller", "ventilator", "sink":
            shutil.rmtree(self.state / name, ignore_errors=True)
        self.accept()

    def test_an_older_copy_of_a_folder(self) -> None:
        self.fanmill("down")
        shutil.copytree(self.state / "sink", self.work / "old")
        self.up()
        self.fanmill("down")
        shutil.rmtree(self.state / "sink")
        (self.work / "old").rename(self.state / "sink")
        self.fanmill("backup", "copy", code=1, says="older copy")
        self.accept()

    def test_the_supervisor_starts_no_empty_server(self) -> None:
        (self.state / "sink").rename(self.work / "away")
        os.kill(self.pids()["sink"], signal.SIGKILL)
        self.until(lambda: "--accept-loss" in (self.state / "log/sink.log").read_text())
        self.await_status(WAY_ON)
        self.assertFalse((self.state / "sink").exists())
        pids = self.pids().values()
        self.fanmill("down", says=WAY_ON)
        self.assertFalse(any(map(runs, pids)))
        self.accept()

    def test_a_segment(self) -> None:
        (self.state / "sink/ledger.db-large/000001").unlink()
        self.await_status("000001 was deleted")
        self.assertEqual(self.fanmill("doctor", code=1).count("000001 was deleted"), 1)
        self.fanmill("backup", "copy", code=1, says="000001")
        self.fanmill("down")
        self.up(says="000001 is missing")
        self.fanmill("prune", "1")
        self.until(lambda: "000001" not in self.fanmill("status"))

    def test_a_server_creates_its_lock_and_its_identity_again(self) -> None:
        files = [*self.state.glob("*/identity"), *self.state.glob("*/lock")]
        for path in files:
            path.unlink()
        self.up()
        self.until(lambda: all(path.exists() for path in files))
        self.fanmill("restart")
        self.assertIn("created again", (self.state / "log/sink.log").read_text())
        self.assert_whole()


class WithAHomeOnNfs(Rig):
    def environment(self) -> dict[str, str]:
        return {**super().environment(), "LD_PRELOAD": str(harness.BIN / "libdiskfault.so"),
                "FAULT_DIR": str(self.state), "FAULT_TYPE": "0x6969", "FAULT_CALL": "none"}

    def setUp(self) -> None:
        self.journals = ""
        self.addCleanup(lambda: shutil.rmtree(self.journals, ignore_errors=True))
        super().setUp()
        if self.start("--version").communicate()[1]:
            self.skipTest("this build has no usable libdiskfault.so; ./test chaos builds it")
        self.begin(says="FANMILL_STATE")
        self.journals = str((self.state / "sink").resolve().parent)
        self.assertTrue(re.search(r"/cluster-\w+$", self.journals))

    def test_neither_the_supervisor_nor_up_starts_empty(self) -> None:
        os.rename(self.journals, self.journals + ".gone")  # A server would create its lock again.
        shutil.rmtree(self.journals + ".gone")
        self.await_status("book.db was deleted")
        self.fanmill("restart", code=5, says="fetch the results")
        os.kill(self.pids()["controller"], signal.SIGKILL)
        self.until(lambda: "--accept-loss" in (self.state / "log/controller.log").read_text())
        self.fanmill("down", "--now", says=WAY_ON)
        self.accept()


class StartedByHand(ClusterTest):
    def test_the_doctor_reports_a_replaced_journal_and_a_start_needs_consent(self) -> None:
        (self.folder / "empty").touch()
        (self.folder / "empty").rename(self.folder / "state/sink/ledger.db")
        self.until(lambda: "event=files_lost" in self.log("sink"))
        self.until(lambda: "ledger.db was deleted" in self.fanmill("doctor", code=None).stdout)
        self.restart("sink")
        self.assertEqual(self.parts["sink"].wait(harness.PATIENCE_S), 5)
        self.assertRegex(self.log("sink"), "fanmill restore.*--accept-loss")
        self.start_server("sink", "--accept-loss")
        self.fanmill("exec", "true")


if __name__ == "__main__":
    harness.main()
