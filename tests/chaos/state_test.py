"""Where `fanmill run` stores its state, and what it reports about that disk. Faults of calls come
from diskfault.c.

  tests/run tests/chaos/state_test.py BIN-DIR [Test.name]
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest

from support import harness
from support.harness import until

BIN = os.path.abspath(sys.argv.pop(1)) if len(sys.argv) > 1 else ""
SHIM = BIN + "/libdiskfault.so"
LUSTRE = "0x0BD00BD0"
IN_VAR_TMP = f"/var/tmp/fanmill-{os.geteuid()}"
PATIENCE_S = 60


class State(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="fanmill-state-")
        self.addCleanup(shutil.rmtree, self.folder)
        self.home = self.folder + "/home"
        os.mkdir(self.home)

    def start(self, *words, faults=None, home=None):
        environ = {name: value for name, value in os.environ.items()
                   if name not in ("FANMILL_STATE", "XDG_STATE_HOME")}
        environ["HOME"] = home or self.home
        if faults is not None:
            environ.update({"LD_PRELOAD": SHIM, "FAULT_DIR": self.home, **faults})
        return subprocess.Popen([BIN + "/fanmill", *words], env=environ, stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def fanmill(self, *words, **more):
        process = self.start(*words, **more)
        out, said = process.communicate(timeout=PATIENCE_S)
        return process.returncode, out, said


class Links(State):
    def test_a_run_is_stored_and_resumed_below_a_link(self):
        os.symlink("home", self.folder + "/link")
        home = self.folder + "/link"
        self.assertEqual(self.fanmill("run", "echo", ":::", "a", home=home), (0, "a\n", ""))
        code, _, said = self.fanmill("run", "sh", "-c", "test -e $HOME/{}", ":::", "a", home=home)
        self.assertEqual(code, 1)
        self.assertIn("fanmill continue 1 --failed", said)
        with open(self.home + "/a", "w", encoding="ascii"):
            pass
        self.assertEqual(self.fanmill("continue", "1", "--failed", home=home)[0], 0)

    def test_the_state_directory_is_a_link(self):
        os.symlink("home", self.folder + "/link")
        run = ("run", "--state", self.folder + "/link", "echo", ":::", "a")
        self.assertEqual(self.fanmill(*run), (0, "a\n", ""))


class FileSystems(State):
    """statfs calls the home directory a Lustre file system."""
    faults = {"FAULT_TYPE": LUSTRE}

    def setUp(self):
        super().setUp()
        self.kept = set(self.runs())
        self.addCleanup(self.remove_runs)

    def runs(self):
        folder = IN_VAR_TMP + "/run"
        return [f"{folder}/{name}" for name in os.listdir(folder)] if os.path.isdir(folder) else []

    def remove_runs(self):
        for run in set(self.runs()) - self.kept:
            shutil.rmtree(run, ignore_errors=True)

    def test_a_new_run_is_stored_on_a_local_disk(self):
        code, out, said = self.fanmill("run", "echo", ":::", "a", faults=self.faults)
        self.assertEqual((code, out), (0, "a\n"))
        self.assertEqual(said, f"fanmill: {self.home}/.local/state/fanmill is not on a known local "
                         f"file system, so this run is stored in {IN_VAR_TMP}\n")

    def test_continue_finds_runs_in_both_places(self):
        self.assertEqual(self.fanmill("run", "false", ":::", "old")[0], 1)
        self.assertEqual(os.listdir(self.home + "/.local/state/fanmill/run"), ["1"])
        code, _, said = self.fanmill("run", "false", ":::", "new", faults=self.faults)
        self.assertEqual(code, 1)
        new = said.split("fanmill continue ")[1].split()[0]
        self.assertGreater(int(new), 1)
        code, out, _ = self.fanmill("continue", "--list", faults=self.faults)
        rows = {line.split()[0]: line.split()[-1] for line in out.splitlines()[1:]}
        self.assertEqual((rows["1"], rows[new]), ("old", "new"))
        code, _, said = self.fanmill("continue", "1", "--failed", faults=self.faults)
        self.assertEqual(code, 1)
        self.assertIn("its lock may not stop processes on other machines", said)
        code, _, said = self.fanmill("continue", new, "--failed", faults=self.faults)
        self.assertEqual(code, 1)
        self.assertNotIn("lock", said)

    def test_a_live_run_is_not_resumed_though_its_lock_is_granted(self):
        go = self.folder + "/go"
        script = f"echo $1 >> {self.folder}/starts; until test -e {go}; do sleep 0.05; done"
        run = self.start("run", "--state", self.home, "sh", "-c", script, "sh", ":::", "a",
                         faults=self.faults)
        until(lambda: os.path.exists(self.folder + "/starts") or self.assertIsNone(run.poll()))
        code, _, said = self.fanmill("continue", "--state", self.home, "1", faults=self.faults)
        self.assertEqual(code, 5, said)
        self.assertIn(f"run 1 is still running (process {run.pid})", said)
        with open(go, "w", encoding="ascii"):
            pass
        run.communicate(timeout=PATIENCE_S)
        self.assertEqual(run.returncode, 0)
        with open(self.folder + "/starts", encoding="ascii") as starts:
            self.assertEqual(starts.read(), "a\n")

    def test_a_chosen_directory_is_used_with_a_warning(self):
        code, out, said = self.fanmill("run", "--state", self.home, "echo", ":::", "a",
                                       faults=self.faults)
        self.assertEqual((code, out), (0, "a\n"))
        self.assertRegex(said, "is not on a known local file system, .* choose a local one with "
                         "--state DIR")


class Errors(State):
    def test_a_run_that_fills_the_quota_says_so_and_can_be_resumed(self):
        flag = self.folder + "/quota-is-full"
        code, out, said = self.fanmill(
            "run", "--shell", f": {{}}; touch {flag}; echo done", ":::", "a",
            faults={"FAULT_CALL": "write", "FAULT_COUNT": "0", "FAULT_DO": "edquot",
                    "FAULT_WHILE": flag})
        self.assertEqual((code, out), (5, ""))
        # The file of the progress has a timer, so it may be the first one that is written.
        self.assertRegex(
            said, r"(ledger|manifest)\.db: disk quota exceeded; free some space on that disk|"
            "progress-1: disk quota exceeded; free some space there")
        self.assertEqual(self.fanmill("continue", "1")[:2], (0, "done\n"))

    def test_a_disk_that_cannot_be_read_is_no_damaged_file(self):
        for number in "1", "2", "3":
            self.assertEqual(self.fanmill("run", "false", ":::", *"abc")[0], 1)
            code, _, said = self.fanmill("continue", number, "--failed", faults={
                "FAULT_CALL": "read", "FAULT_FILE": ".db", "FAULT_AT": number, "FAULT_COUNT": "0",
                "FAULT_DO": "eio"})
            self.assertEqual(code, 5, said)
            self.assertRegex(said, r"\.db: (input/output|disk I/O) error; check that the disk")
            self.assertNotIn("damaged", said)


if __name__ == "__main__":
    harness.main()
