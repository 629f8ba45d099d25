"""The common parts of the engines' cases. They run only in the namespaces of real.sh."""
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import unittest

from support import harness
from support.harness import PATIENCE_S

HERE = pathlib.Path(__file__).resolve().parent
ADDRESS = "10.99.0.1"

# Two jobs run this command at once, and each prints its host. A job with 2 CPUs fills a host.
MEET = "touch met.$SLURM_JOB_ID; until [ $(ls met.* | wc -l) = 2 ]; do sleep 0.2; done; hostname"
ENDLESS = "echo $SLURM_JOB_ID $$ >began.new; mv began.new began; exec sleep 3600"

if socket.gethostname() != "head" or not os.path.ismount("/srv/work"):
    sys.exit("an engine may contact outside addresses, so start these cases with real.sh")


def output(*command):
    return subprocess.check_output(command, text=True, timeout=PATIENCE_S).strip()


def until(condition, what):
    harness.until(condition, lambda: f"{what}\n{output('sacct')}")


class EngineTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(dir="/srv/work"))
        self.enterContext(contextlib.chdir(self.folder))
        self.addCleanup(output, "scancel", "--me")
        # Most engines wait for a job without a limit.
        signal.signal(signal.SIGALRM, lambda *_: self.fail(f"timed out:\n{output('sacct')}"))
        signal.alarm(2 * PATIENCE_S)
        self.addCleanup(signal.alarm, 0)

    def wait_for_endless_job(self):
        """Returns the id of the job that runs ENDLESS."""
        until((self.folder / "began").exists, "the start of the job")
        return (self.folder / "began").read_text().split()[0]

    def assert_ends(self, job, state, exit_code=None):
        until(lambda: job not in output("squeue", "-rho", "%i").split(), f"the end of job {job}")
        row = output("sacct", "-nPX", "-o", "State,ExitCode", "-j", job).split("|")
        self.assertEqual(row[0], state)
        if exit_code is not None:
            self.assertEqual(row[1], f"{exit_code}:0")

    def assert_endless_job_is_cancelled(self, element=None):
        job, pid = (self.folder / "began").read_text().split()
        self.assert_ends(element or job, "CANCELLED")
        # The hosts share their process ids. A zombie has ended, and has no command line.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            self.assertEqual(pathlib.Path(f"/proc/{pid}/cmdline").read_text(), "",
                             "a process has outlived its job")
