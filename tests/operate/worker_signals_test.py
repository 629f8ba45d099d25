"""A worker receives the signals of schedulers and of a terminal."""
import contextlib
import itertools
import os
import pathlib
import signal
import time
from signal import SIGCONT, SIGINT, SIGKILL, SIGSTOP, SIGTERM, SIGUSR1, SIGUSR2, SIGXCPU

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S

# The first attempt of a task waits until the test opens the pipe `go`. Each prints its number.
WAIT = "[ $FANMILL_ATTEMPT != 1 ] || { echo $$ >pid; true <go; }; echo $FANMILL_ATTEMPT # {}"
TRAP = "trap 'exit 0' INT USR1 USR2 XCPU; "
TOOL = """echo ready 1; read -r _ id _
trap 'printf "ok $id 1\\n1"' INT
[ -e pid ] && printf "ok $id 1\\n2" || { echo $$ >pid; true <go; }
cat >/dev/null"""
# Each task of these two sends the signal $1 to the worker and to itself, and ends early.
SENDER = """trap 'printf "ok $id 4\\nhalf"; [ "$id" ] || exit 0' $1
[ $# = 2 ] || { echo ready 1; read -r _ id _; }
kill -$1 $(cat worker) $$; cat >/dev/null"""
# The first copy writes a file as soon as it continues. It ignores SIGTERM.
WRITER = """trap '' TERM; [ $# = 1 ] || { echo ready 1; read -r _ id _; }
if [ -e pid ]; then touch second; else exec 3<>go; echo $$ >pid; read -r _ <&3; : >written; fi
exec sleep 999"""


def state_of(pid):
    """Returns the letter that ps shows, or Z if the process is gone."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0]
    except (FileNotFoundError, ProcessLookupError):
        return "Z"


def is_pending(number, pid):
    words = pathlib.Path(f"/proc/{pid}/status").read_text().split()
    return int(words[words.index("ShdPnd:") + 1], 16) >> (number - 1) & 1


def is_asleep(pid):
    return all(state_of(thread) in "SZ" for thread in os.listdir(f"/proc/{pid}/task"))


def child_of(pid):
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text())


def send(number, *pids):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class WorkerSignals(ClusterTest):
    slots = 0

    def start_job(self, *task, prefix=(), **options):
        """Starts the cluster's only worker in a new session, and waits until it runs the task."""
        for name in {"job", "spare"} & set(self.parts):
            self.kill(name)
        for name in ("pid", "go", "job.log"):
            (self.folder / name).unlink(missing_ok=True)
        os.mkfifo(self.folder / "go")
        self.tag = os.urandom(4).hex()
        self.job = self.start("job", "setsid", *(["--ctty"] if options else []), "prlimit",
                              "--core=0", "env", "--default-signal", "FANMILL_JOB_ID=1", *prefix,
                              "fanmill-worker", "--slots", "1", "--tag", self.tag, **options)
        self.batch = self.submit("--on", self.tag, "--array", "1", *task)
        pid = self.folder / "pid"
        self.task = int(self.until(lambda: pid.exists() and pid.read_text()))
        self.until(lambda: state_of(self.task) == "S")
        inner = child_of(self.job.pid)
        self.worker = (self.job.pid, inner, child_of(inner))
        self.until(lambda: os.getpgid(inner) == inner)

    def await_drain(self):
        self.until(lambda: "taking no more tasks" in (self.folder / "job.log").read_text())

    def let_task_end(self):
        (self.folder / "go").write_text("")

    def assert_result_of(self, attempt):
        self.assertEqual(self.fanmill("results", self.batch).stdout.strip(), str(attempt))

    def assert_rerun(self, *worker_codes):
        self.start_worker("spare", 1, "--tag", self.tag)
        self.assert_result_of(2)
        self.assertIn(self.job.wait(PATIENCE_S), worker_codes)

    def test_a_stop_signal_to_all_processes_voids_the_attempt(self):  # R66, R103
        for number, *task in ((SIGINT, "--shell", TRAP + WAIT), (SIGXCPU, "--shell", WAIT),
                              (SIGINT, "--tool", "sh", "tool"), (SIGUSR2, "--tool", "sh", "tool")):
            with self.subTest(number=number, task=task):
                (self.folder / "tool").write_text(TOOL)
                self.start_job(*task)
                session = [pid for pid in self.worker if os.getsid(pid) == self.job.pid]
                send(number, *session, self.task)
                self.assert_rerun(0)

    def test_a_task_that_ends_while_its_worker_is_stopped_keeps_its_result(self) -> None:
        self.start_job("--timeout", "2", "--retries", "1", "--shell", WAIT,
                       prefix=("env", "-u", "FANMILL_JOB_ID"))
        late = time.monotonic() + 2
        send(SIGSTOP, self.worker[-1])
        self.until(lambda: state_of(self.worker[-1]) == "T")
        self.let_task_end()
        self.until(lambda: state_of(self.task) == "Z" and time.monotonic() > late)
        send(SIGCONT, self.worker[-1])
        self.assert_result_of(1)

    def test_the_signal_may_reach_the_task_first(self):  # R66
        # The run time gives the worker its longest patience.
        self.start_job("--shell", "[ -e pid ] || sleep 0.25; " + TRAP + WAIT)
        send(SIGINT, self.task)
        self.until(lambda: state_of(self.task) == "Z")
        send(SIGINT, *reversed(self.worker))
        self.assert_rerun(0)

    def test_a_task_that_survives_sigint_runs_again_after_sigterm(self):  # R103
        self.start_job("--shell", "trap '' INT; trap 'exit 0' TERM; " + WAIT)
        send(SIGINT, *self.worker, self.task)
        self.await_drain()
        send(SIGTERM, *self.worker, self.task)
        self.assert_rerun(0, 128 + SIGTERM)  # The drain may end before the signal counts.

    def test_a_task_runs_again_after_a_signal_that_only_its_worker_ignores(self):  # R66
        for number in (SIGUSR1, SIGINT):
            self.start_job("--shell", TRAP + WAIT, prefix=("env", "--ignore-signal=INT"))
            send(number, *self.worker, self.task)
            self.assert_result_of(2)
        send(SIGINT, *self.worker)  # It does not concern a later task.
        self.batch = self.submit("--array", "1", "--shell", "echo $FANMILL_ATTEMPT # {}")
        self.assert_result_of(1)

    def test_every_other_signal_voids_the_attempt_in_any_order(self):  # R66, R103
        orders = itertools.cycle([(3, 2, 1, 0), (0, 1, 2, 3), (2, 3, 0, 1), (1, 0, 3, 2)])
        outlived = ("HUP", "PIPE", "URG", "WINCH", "XFSZ")
        for name in (*outlived, "QUIT", "ALRM", "PWR", "RTMAX"):
            with self.subTest(name):
                number = int(signal.Signals["SIG" + name])
                self.start_job("--shell",
                               f"[ -e pid ] || sleep 0.25; trap 'exit 0' {number}; {WAIT}")
                send(number, *((*self.worker, self.task)[each] for each in next(orders)))
                if name in outlived:
                    self.assert_result_of(2)
                else:
                    self.assert_rerun(0)

    def test_a_task_that_handles_sigtstp_runs_again(self):  # R66
        self.start_job("--shell", "trap 'exit 0' TSTP; " + WAIT)
        send(signal.SIGTSTP, *self.worker[1:], self.task)
        self.assert_result_of(2)

    def test_a_task_that_always_signals_its_job_fails(self):  # R66
        self.start_job("--shell", WAIT)
        self.let_task_end()
        (self.folder / "worker").write_text(" ".join(map(str, self.worker)))
        (self.folder / "sender").write_text(SENDER)
        for kind, name in itertools.product(((), ("--tool",)), ("HUP", "URG")):
            done = self.fanmill("submit", "--wait", *kind, "sh", "sender", name, ":::", "x", code=1)
            self.assertIn("this task may be incomplete", done.stderr)

    def test_a_task_that_ignores_repeated_signals_succeeds(self):  # R66
        self.start_job("--shell", "trap '' HUP; echo $$ >pid; read -r _ <go; echo whole # {}")
        for _ in range(4):
            with open(self.folder / "go", "w"):
                task = int((self.folder / "pid").read_text())
                send(signal.SIGHUP, *self.worker, task)
                self.until(lambda: not is_pending(signal.SIGHUP, self.worker[2]))
                self.until(lambda: is_asleep(self.worker[2]))
            self.until(lambda: state_of(task) == "Z")
        send(signal.SIGHUP, *self.worker)
        self.assert_result_of("whole")

    def test_a_task_keeps_its_result_after_sighup_to_a_worker_under_nohup(self):  # R66
        self.start_job("--shell", WAIT, prefix=("env", "-u", "FANMILL_JOB_ID", "nohup"))
        send(signal.SIGHUP, *self.worker)
        self.let_task_end()
        self.assert_result_of(1)

    def test_a_task_keeps_its_result_through_a_suspension_of_each_process(self):  # R66
        self.start_job("--shell", WAIT)
        send(signal.SIGTSTP, self.task, *reversed(self.worker))
        self.fanmill("status")
        for number in (SIGSTOP, SIGCONT):
            send(number, self.task, *reversed(self.worker))
        self.let_task_end()
        self.assert_result_of(1)

    def test_a_rescheduled_copy_does_not_continue_after_a_suspension(self):  # R220
        (self.folder / "writer").write_text(WRITER)
        for kind in ((), ("--tool",)):
            self.start_job(*kind, "sh", "writer")
            send(SIGSTOP, -self.job.pid)
            self.until(lambda: state_of(self.task) == "T")
            (self.folder / "go").write_text("\n")
            self.start_worker("spare", 1, "--tag", self.tag)
            self.until((self.folder / "second").exists)
            (self.folder / "second").unlink()
            self.fanmill("logs", f"{self.batch}.1", code=None)  # It follows the spare's report.
            send(SIGCONT, -self.job.pid)
            self.until(lambda: state_of(self.task) == "Z")
            self.assertFalse((self.folder / "written").exists())

    def test_a_task_keeps_its_result_through_a_suspension_and_a_warning(self):  # R103
        self.start_job("--shell", WAIT)
        send(SIGUSR1, -self.job.pid)
        send(SIGSTOP, -self.job.pid)
        self.until(lambda: state_of(self.task) == "T")
        send(SIGCONT, -self.job.pid)
        send(SIGUSR2, -self.job.pid)
        self.await_drain()
        self.let_task_end()
        self.assert_result_of(1)
        self.assertEqual(self.job.wait(PATIENCE_S), 0)

    def test_a_task_keeps_its_result_after_ctrl_c(self):  # R66
        keyboard, terminal = (self.enterContext(open(fd, "wb", 0)) for fd in os.openpty())
        self.start_job("--shell", WAIT, stdin=terminal)
        keyboard.write(b"\x03")
        self.await_drain()
        self.let_task_end()
        self.start_worker("spare", 1, "--tag", self.tag)
        self.assert_result_of(1)

    def test_a_task_that_signals_only_itself_fails(self):  # R66
        self.start_worker("spare", 4)
        batch = self.submit("--shell", "ulimit -c 0; echo $FANMILL_ATTEMPT; kill -s {} $$; echo on",
                            ":::", "INT", "USR1", "USR2", "XCPU")
        self.assertEqual(self.fanmill("results", batch, code=1).stdout, "1\n" * 4)

    def test_sigkill_to_the_process_group_leaves_no_process(self):  # R104
        self.start_job("--shell", "[ -e pid ] || { sleep 999 & }; " + WAIT)
        processes = (*self.worker, self.task, child_of(self.task))
        send(SIGKILL, -self.job.pid)
        self.until(lambda: all(state_of(pid) == "Z" for pid in processes))
        self.assert_rerun(-SIGKILL)


if __name__ == "__main__":
    harness.main()
