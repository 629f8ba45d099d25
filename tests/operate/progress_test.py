"""How far a batch is: status, list, wait and the progress line."""
import os
import pty
import pwd
import re
import select
import signal
import time

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S

OWNER = pwd.getpwuid(os.geteuid()).pw_name
NARROW = "BATCH PHASE TASKS OK FAILED OUT AGE HANDLER NAME".split()
WIDE = NARROW[:-1] + ["SLOTS", "LEFT", "OWNER", "NAME"]


class ProgressTest(ClusterTest):
    def start_long_batch(self, *options):
        """Returns the number of a running batch that has a forecast."""
        batch = self.submit("--array", "1-9000", *options, "--shell", "sleep 0.2 # {}")
        self.until(lambda: self.objects("status", batch, "--json")[0]["left_s"])
        return batch

    def on_terminal(self, *words):
        """Starts the command on a terminal. Returns a function that returns its output so far."""
        master, terminal = pty.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, terminal)
        self.start(words[0], "fanmill", *map(str, words), stdout=terminal, stderr=terminal,
                   env={**self.env, "TERM": "xterm", "NO_COLOR": "1"})
        screen = bytearray()

        def read():
            while select.select([master], [], [], 0)[0]:
                screen.extend(os.read(master, 65536))
            return screen.decode()
        return read

    def word(self, batch):
        return self.fanmill("status", "--word", batch).stdout

    def test_status_prints_one_word(self):
        held = self.submit("--hold", "true", ":::", "a")
        self.assertEqual(self.word(held), "running\n")
        self.fanmill("cancel", held)
        self.assertEqual(self.word(held), "failed\n")
        for program, code, word in (("true", 0, "success\n"), ("false", 1, "failed\n")):
            self.fanmill("wait", self.submit(program, ":::", "a"), code=code)
            self.assertEqual(self.word("last"), word)
        self.assertIn("there is no batch 9", self.fanmill("status", "--word", 9, code=2).stderr)
        self.assertIn("BATCH", self.fanmill("status", "--word", code=2).stderr)

    def test_list_filters_batches(self):
        self.fanmill("submit", "--wait", "--name", "good run", "true", ":::", "a")
        self.fanmill("submit", "--wait", "--name", "bad run", "false", ":::", "a", code=1)
        self.fanmill("wait", "1-2", code=1)
        self.fanmill("status", self.submit("--hold", "--name", "bad idea", "true", ":::", "a"))
        for words, batches in ((["--mine"], [1, 2, 3]), (["--running"], [3]), (["--failed"], [2]),
                               (["--name", "bad"], [2, 3]), (["--name", "good", "--failed"], [])):
            listed = self.objects("list", "--json", *words)
            self.assertEqual([each["batch"] for each in listed], batches, words)

    def test_only_a_terminal_and_wide_get_the_new_columns(self):
        batch = self.start_long_batch("--name", "long")
        self.assertEqual(self.fanmill("list").stdout.splitlines()[0].split(), NARROW)
        self.assertEqual(self.fanmill("status", batch).stdout.splitlines()[0].split(), NARROW)
        self.assertEqual(self.fanmill("list", "--wide").stdout.splitlines()[0].split(), WIDE)
        self.until(lambda: " min " in self.fanmill("list", "--wide").stdout)
        screen = self.on_terminal("status")
        self.until(lambda: "long" in screen())
        self.assertRegex(screen(), rf"SLOTS +LEFT +OWNER +NAME\s+.* {OWNER} +long")

    def test_status_describes_a_batch(self):
        batch = self.start_long_batch("--timeout", "10m", "--retries", "2", "--env", "KEY=secret")
        text = self.until(lambda: "tasks/s" in (out := self.fanmill("status", batch).stdout)
                          and " left (" in out and out)
        self.assertRegex(text, rf"submitted: \d+-\d+-\d+ [\d:]+ by {OWNER}\n")
        self.assertIn("command:   --shell 'sleep 0.2 # {}'\n", text)
        self.assertIn(f"directory: {self.folder}\n", text)
        self.assertIn("limits:    --timeout 10m --retries 2\n", text)
        self.assertNotIn("secret", text)
        self.fanmill("pause", batch)
        state = self.until(lambda: [each for each in self.objects("list", "--json")
                                    if each["paused"]])[0]
        self.assertIsNone(state["left_s"])
        self.assertAlmostEqual(state["submitted_unix_s"], time.time(), delta=10 * PATIENCE_S)

    def test_status_works_while_a_server_does_not_reply(self):
        batch = self.start_long_batch()
        for role in ("sink", "ventilator"):
            self.parts[role].send_signal(signal.SIGSTOP)
            state = self.objects("status", batch, "--json")[0]
            self.assertEqual((state["phase"], state["left_s"]), ("running", None))
            self.parts[role].send_signal(signal.SIGCONT)

    def test_a_batch_that_only_waits_to_retry_has_no_time_left(self):
        batch = self.submit("--retries", "1", "--retry-delay", "1h", "false", ":::", "a")
        state = self.until(lambda: [each for each in self.objects("status", batch, "--json")
                                    if each["waiting_kind"] == "back_off"])[0]
        self.assertIsNone(state["left_s"])

    def test_wait_draws_a_line_and_erases_it(self):
        batch = self.start_long_batch()
        screen = self.on_terminal("wait", batch)
        line = r"\r\d+/9000  \d+%  \d running  [\d.]+/s  ETA \d+:\d\d"
        self.until(lambda: re.search(line, screen()))
        self.fanmill("cancel", batch)
        self.assertEqual(self.parts["wait"].wait(PATIENCE_S), 3)
        self.until(lambda: "not done" in screen())
        self.assertRegex(screen(), r"\r\x1b\[Kfanmill: batch 1 was cancelled[^\r]*\r\n$")

    def test_a_halted_batch_ends_as_in_run(self):  # R156
        for halt, script, values, code, word in (
                ("soon,fail=1", "exit 1 # {}", "1-1", 3, "failed\n"),
                ("now,success=1", "[ {} = 2 ] || sleep 600", "1-5", 0, "success\n")):
            self.fanmill("submit", "--wait", "--halt", halt, "--array", values, "--shell", script,
                         code=code)
            for command in ("wait", "results"):
                said = self.fanmill(command, "last", code=code).stderr
                self.assertEqual("stopped by --halt, because 1 task failed" in said, code == 3)
            self.assertEqual(self.word("last"), word)
            self.assertIn("stopped by --halt", self.fanmill("status", "last").stdout)

    def test_messages_have_the_numbers_of_a_retry(self):  # R158
        done = self.fanmill("submit", "--wait", "--array", "1-9", "--shell", "[ {} != 7 ]", code=1)
        self.assertIn("to run the failed task again: fanmill retry 1\n", done.stderr)
        batch = int(self.fanmill("retry", 1).stdout)
        self.assertIn("task 7: exit code 1", self.fanmill("wait", batch, code=1).stderr)
        text = self.fanmill("status", batch).stdout
        self.assertIn("task 7: exit code 1", text)
        self.assertIn("as a retry of batch 1\n", text)
        self.assertEqual(self.objects("status", batch, "--json")[0]["failures"][0]["tasks"], [7])
        self.kill("ventilator")
        self.assertIn(" 1 task: exit code 1", self.fanmill("status", batch).stdout)
        self.assertIn(" 1 task: exit code 1", self.fanmill("wait", batch, code=1).stderr)

    def test_reading_chosen_tasks_ends_before_the_batch(self):  # R161
        batch = self.submit("--array", "1-4", "--shell",
                            "echo {}; case {} in 2) exit 1;; 4) sleep 600;; esac")
        self.assertEqual(self.fanmill("results", "-k", f"{batch}.1,3").stdout, "1\n3\n")
        done = self.fanmill("results", "--failed", f"{batch}.1-3", code=1)
        self.assertEqual(done.stdout, "2\n")
        self.assertIn("1 of 3 tasks failed", done.stderr)
        self.fanmill("cancel", f"{batch}.4")
        self.assertRegex(self.fanmill("wait", batch, code=1).stderr, r"task 4: cancelled\n")


if __name__ == "__main__":
    harness.main()
