"""The programs under a seccomp filter that makes system calls fail, as on an old kernel.
Usage: old_kernel_test.py BIN_DIR [TEST...]"""
import contextlib
import errno
import os
import pathlib
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest

from support import harness
from support.harness import until

BIN = pathlib.Path(sys.argv[1]).resolve()
SSH_MOCK = str(pathlib.Path(__file__).resolve().parent.parent / "deploy" / "ssh-mock.sh")
PATIENCE_SECONDS = 60
NOT_NEEDED = "pidfd_open,close_range,clone3"
NEEDED = ["pidfd_send_signal", "waitid(P_PIDFD)", "clone(CLONE_PIDFD)",
          "prctl(PR_SET_CHILD_SUBREAPER)", "getrandom", "signalfd", "eventfd", "epoll_create1"]
# No other process uses this loopback address.
ADDRESS = "127.%d.%d.%d" % (64 + (os.getpid() >> 16 & 63), os.getpid() >> 8 & 255,
                            os.getpid() & 255)
PROGRAMS = {
    "fanmill": ["run", "true", ":::", "1"],
    "fanmill-controller": ["--listen", ADDRESS],
    "fanmill-ventilator": ["--controller", ADDRESS],
    "fanmill-sink": ["--controller", ADDRESS],
    "fanmill-worker": ["--controller", ADDRESS],
    "fanmill-relay": ["--controller", ADDRESS, "--listen", ADDRESS + ":0"],
}
# Writes the pids of the task and of a daemon in another session to the file $0.
TASK = 'setsid sleep 1000 & echo $$ $! >"$0.new"; mv "$0.new" "$0"; exec sleep 1000'


def without(calls, error=errno.ENOSYS):
    return [str(BIN / "without_calls"), str(error), calls]


def stat_of(pid):
    """Returns the fields of /proc/PID/stat after the name, or None if the process is gone."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return None


def is_alive(pid):
    stat = stat_of(pid)
    return stat is not None and stat[0] != "Z"


def wait_until(condition):
    until(condition, patience_s=PATIENCE_SECONDS)


class Case(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.work = pathlib.Path(folder.name)
        self.env = {name: value for name, value in os.environ.items()
                    if not name.startswith("FANMILL_")}
        self.env.update(FANMILL_STATE=str(self.work / "state"), MOCK_CLIENT=ADDRESS,
                        MOCK_HOMES=str(self.work / "homes"))

    def call(self, launcher, program, *words):
        return subprocess.run([*launcher, BIN / program, *words], env=self.env, cwd=self.work,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS, check=False)

    def fanmill(self, *words, code=0):
        done = self.call(without(NOT_NEEDED), "fanmill", *words)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def up(self, ssh, *hosts, code=0):
        self.addCleanup(self.call, [], "fanmill", "down", "--now")
        return self.fanmill("up", "--address", ADDRESS, "--port", "0", "--ssh", shlex.join(ssh),
                            *hosts, code=code)


class WithoutPidfdOpen(Case):
    def await_task(self, name):
        """Returns the pids that TASK has written."""
        wait_until((self.work / name).exists)
        pids = [int(word) for word in (self.work / name).read_text().split()]
        self.addCleanup(self.kill_leftovers, {pid: stat_of(pid)[19] for pid in pids})
        return pids

    @staticmethod
    def kill_leftovers(starts):
        for pid, start in starts.items():
            stat = stat_of(pid)
            if stat is not None and stat[19] == start:
                with contextlib.suppress(ProcessLookupError):  # A zombie may be reaped just now.
                    os.kill(pid, signal.SIGKILL)

    def worker_on(self, host):
        record, = self.work.glob(f"homes/{host}/.cache/fanmill/*/{host}/worker")
        return int(record.read_text().split()[0])

    def test_the_filter_blocks_the_call(self):
        done = subprocess.run([*without(NOT_NEEDED), sys.executable, "-c",
                               "import os; os.pidfd_open(os.getpid())"],
                              capture_output=True, text=True, check=False)
        self.assertIn(f"Errno {errno.ENOSYS}", done.stderr)

    def test_run_works(self):
        self.assertEqual(self.fanmill("run", "-k", "echo", ":::", "a", "b").stdout, "a\nb\n")

    def test_a_task_inherits_no_other_descriptor(self):
        opens_many = 'for fd in {3..400}; do eval "exec $fd</dev/null"; done; exec "$@"'
        done = self.call(["bash", "-c", opens_many, "bash", *without(NOT_NEEDED)], "fanmill",
                         "run", "ls", ":::", "/proc/self/fd")
        self.assertEqual(done.stdout.split(), ["0", "1", "2", "3"])  # ls opens the last one

    def test_the_demo_works(self):
        self.fanmill("demo")

    def test_hosts_start_and_stop(self):
        self.up([SSH_MOCK], "n1", "--workers", "1")
        self.fanmill("add", "n2")
        workers = [self.worker_on("n1"), self.worker_on("n2")]
        self.assertEqual(self.fanmill("submit", "--wait", "echo", ":::", "a").stdout, "a\n")
        self.fanmill("down")
        self.assertEqual([pid for pid in workers if is_alive(pid)], [])

    def test_tasks_end_with_a_killed_worker(self):
        self.up([SSH_MOCK], "n1")
        self.fanmill("submit", "--", "sh", "-c", TASK, ":::", "pids")
        pids = self.await_task("pids")
        os.kill(self.worker_on("n1"), signal.SIGKILL)
        wait_until(lambda: not any(map(is_alive, pids)))

    def test_tasks_end_with_any_process_of_a_run(self):
        for victim in ["outer", "inner", "working"]:
            with self.subTest(victim=victim), subprocess.Popen(
                    [*without(NOT_NEEDED), BIN / "fanmill", "run", "--", "sh", "-c", TASK, ":::",
                     victim], env=self.env, cwd=self.work, stderr=subprocess.DEVNULL) as run:
                try:
                    pids = self.await_task(victim)
                    working = int(stat_of(pids[0])[1])
                    guarded = {"outer": run.pid, "inner": int(stat_of(working)[1]),
                               "working": working}
                    os.kill(guarded[victim], signal.SIGKILL)
                    wait_until(lambda: not any(map(is_alive, [*pids, *guarded.values()])))
                finally:
                    run.kill()


class WithoutANeededCall(Case):
    def test_each_program_names_the_call_in_one_line(self):
        for program, words in PROGRAMS.items():
            for call in NEEDED:
                for error in [errno.ENOSYS, errno.EINVAL, errno.EPERM]:
                    with self.subTest(program=program, call=call, error=error):
                        done = self.call(without(call, error), program, *words)
                        self.assertEqual((done.returncode, done.stdout), (5, ""))
                        line, = done.stderr.splitlines()
                        self.assertIn(f"{program}: the system call {call} is not available", line)
                        self.assertIn("use Linux 5.4 or newer", line)
        self.assertEqual(list(self.work.iterdir()), [])

    def test_a_process_limit_is_no_missing_call(self):
        done = self.call(without("clone(CLONE_PIDFD)", errno.EAGAIN), "fanmill", "keygen", "key")
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_help_works(self):
        asks = [[program, option] for program in PROGRAMS
                for option in ["--help", "--version", "--man-page"]]
        for ask in [*asks, ["fanmill", "--completion", "bash"], ["fanmill", "run", "--help"]]:
            with self.subTest(ask=ask):
                done = self.call(without(",".join(NEEDED)), *ask)
                self.assertEqual((done.returncode, done.stderr), (0, ""))
                self.assertIn("fanmill", done.stdout)

    def test_up_and_add_show_the_line_of_a_host(self):
        ssh = [*without("pidfd_send_signal"), SSH_MOCK]
        line = self.call(ssh[:-1], "fanmill-worker").stderr
        self.assertIn("pidfd_send_signal", line)
        self.assertIn(f"n1: its worker ended: {line}",
                      self.up(ssh, "n1", "--workers", "1", code=6).stderr)
        self.assertIn(f"n2: its worker ended: {line}", self.fanmill("add", "n2", code=6).stderr)


if __name__ == "__main__":
    harness.main(own_arguments=1)
