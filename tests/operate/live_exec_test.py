"""fanmill exec -u prints each byte of each attempt once, as it arrives (R157)."""
import signal
import subprocess

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S

AWAIT_GO = "until [ -e go ]; do sleep 0.02; done"


class LiveExecTest(ClusterTest):
    def begin(self, script, *options):
        """Returns `exec` when it has printed the line "first"."""
        command = self.start(f"exec{len(self.parts)}", "fanmill", "exec", "-u", *options, "sh",
                             "-c", script, stdout=subprocess.PIPE, text=True)
        self.assertEqual(command.stdout.readline(), "first\n", self.logs())
        return command

    def assert_ends(self, command, output, code):
        self.assertEqual((command.stdout.read(), command.wait()), (output, code), self.logs())

    def test_the_output_continues_after_a_restart_of_the_servers(self):
        command = self.begin(f"echo first; {AWAIT_GO}; seq 300000; exit 7")
        self.restart("ventilator", "sink")
        (self.folder / "go").touch()
        self.assert_ends(command, "".join(f"{n + 1}\n" for n in range(300000)), 7)

    def test_each_short_attempt_is_printed(self):
        done = self.fanmill("exec", "-u", "--retries", 2, "--return", "out", "sh", "-c",
                            "echo same | tee out; echo e$FANMILL_ATTEMPT$FANMILL_LIVE_OUTPUT >&2; "
                            "[ $FANMILL_ATTEMPT = 3 ]")
        self.assertEqual(done.stdout, "same\n" * 3)
        self.assertRegex(done.stderr, r"^e1\n.*attempt 2.*\ne2\n.*attempt 3.*\ne3\n$")
        self.assertEqual((self.folder / "out").read_text(), "same\n")

    def test_a_stopped_task_prints_its_last_words(self):
        for stop in (lambda: command.terminate(), lambda: self.fanmill("cancel", 2),
                     lambda: self.fanmill("cancel", "3.1")):
            command = self.begin(f"trap 'echo last; exit' TERM; echo first; {AWAIT_GO}")
            stop()
            self.assert_ends(command, "last\n", 143)

    def test_a_stopped_reader_holds_no_task_and_gets_the_last_attempt(self):
        command = self.begin("[ -e go ] && echo second && exit; "
                             f"echo first; {AWAIT_GO}; exit 1", "--retries", "1")
        command.send_signal(signal.SIGSTOP)
        (self.folder / "go").touch()
        self.fanmill("wait", 1)
        command.send_signal(signal.SIGCONT)
        self.assert_ends(command, "second\n", 0)

    def test_a_closed_pipe_cancels_the_task(self):
        command = self.begin("while echo first; do sleep 0.02; done")
        command.stdout.close()
        self.assertEqual(command.wait(PATIENCE_S), 141)
        self.assertEqual(self.objects("status", 1, "--json")[0]["phase"], "cancelled")

    def test_a_signal_cancels_the_task_although_the_pipe_is_full(self):
        command = self.begin("echo first; seq 300000; sleep 600")
        self.until(lambda: command.terminate() or command.poll())
        self.assertEqual(command.returncode, 143)
        self.assertEqual(self.objects("status", 1, "--json")[0]["phase"], "cancelled")

    def test_errors_keep_their_codes(self):
        self.assert_refused(125, "cannot be combined", "exec", "-u", "--detach", "true")
        self.fanmill("exec", "-u", "./missing", code=127)
        self.fanmill("exec", "-u", "--timeout", "50ms", "sleep", 600, code=124)


if __name__ == "__main__":
    harness.main()
