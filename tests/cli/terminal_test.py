"""fanmill run on a terminal: what a person sees in the end, with the line of progress coming and
going meanwhile.  terminal_test.py FOLDER-OF-EXECUTABLES"""
import os
import pty
import signal
import subprocess
import sys
import tempfile
import unittest

from support import harness


def shown(text):
    """The lines that are left on a terminal that was sent this."""
    lines, line, column = [], "", 0
    while text:
        if text.startswith("\033["):
            end = next(i for i, char in enumerate(text[2:], 2) if char.isalpha())
            if text[end] == "K":
                line = line[:column]
            text = text[end + 1:]
            continue
        char, text = text[0], text[1:]
        if char == "\r":
            column = 0
        elif char == "\n":
            lines.append(line)
            line, column = "", 0
        else:
            line = line[:column] + char + line[column + 1:]
            column += 1
    return lines + [line]


class Terminal(unittest.TestCase):
    def run_there(self, script, typed=b"", then=None):
        """Of `sh -c SCRIPT` with a terminal of its own: all that came there, and its exit code.
        Keys are typed at once, and for then=(TEXT, KEYS) when the text has come."""
        with tempfile.TemporaryDirectory() as state:
            environment = {**os.environ, "TERM": "xterm", "FANMILL_STATE": state}
            child, terminal = pty.fork()
            if child == 0:
                os.execvpe("sh", ["sh", "-c", script], environment)
            text = b""
            os.write(terminal, typed)
            while True:
                try:
                    came = os.read(terminal, 65536)
                except OSError:  # nobody has it open any more
                    break
                text += came
                if then is not None and then[0] in text:
                    os.write(terminal, then[1])
                    then = None
                if not came:
                    break
            code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
            os.close(terminal)
            return text.decode(), code

    def test_output_within_a_line_is_not_wiped_out(self):
        text, code = self.run_there("fanmill run -j1 --shell 'sleep 0.4; printf hello{}' ::: 1 2 3")
        self.assertEqual(code, 0)
        self.assertIn("0/3", text, "no line of progress was drawn")
        self.assertEqual(shown(text)[0], "hello1hello2hello3")
        self.assertIn("3 tasks in", shown(text)[1])

    def test_the_line_is_there_while_tasks_print(self):
        text, code = self.run_there("fanmill run -j1 --shell 'sleep 0.2; echo {}' ::: 1 2 3 4 5")
        self.assertEqual(code, 0)
        self.assertEqual(shown(text)[:5], ["1", "2", "3", "4", "5"])
        behind_three = text.split("3\r\n")[-1]
        self.assertRegex(behind_three, r"^[^\n]*/5 ", "it comes back at once behind each output")

    def test_a_pager_has_the_terminal_for_itself(self):
        text, code = self.run_there("fanmill run -j1 --shell 'sleep 0.5; echo {}' ::: 1 2 | cat")
        self.assertEqual((text.split(), code), (["1", "2"], 0))

    def test_nothing_is_drawn_from_the_background(self):
        text, code = self.run_there(
            "set -m; fanmill run -j1 --shell 'sleep 0.5; echo {}' ::: 1 2 & wait $!")
        self.assertEqual(code, 0)
        self.assertEqual(text.split("\r\n")[:2], ["1", "2"])
        self.assertNotIn("\033", text)

    def test_nothing_is_drawn_into_what_is_being_typed(self):
        text, code = self.run_there("fanmill run -j1", typed=b"sleep 0.5; echo slept $((6 * 7))\n",
                                    then=(b"slept 42", b"\x04"))
        self.assertEqual(code, 0)
        self.assertNotIn("\033", text.split("slept 42")[0])

    def test_a_line_is_not_drawn_where_tasks_write_themselves(self):
        text, code = self.run_there(
            "fanmill run --progress -u -j1 --shell 'sleep 0.4; echo {}' ::: 1 2")
        self.assertEqual(code, 0)
        self.assertEqual(text.split("\r\n")[:2], ["1", "2"])
        self.assertNotIn("\033", text)

    def test_ctrl_c_ends_a_loop_too(self):
        text, code = self.run_there(
            "for i in 1 2 3; do fanmill run -j1 --shell 'echo begun; sleep 0.5' ::: $i b; done",
            then=(b"0/2", b"\x03"))
        self.assertEqual(code, -signal.SIGINT)
        self.assertEqual(text.count("finishing 1 task"), 1)

    def test_ctrl_c_while_a_task_waits_for_its_retry(self):
        text, _ = self.run_there("fanmill run --retries 1 --retry-delay 1h --shell 'exit 1' ::: 1",
                                 then=(b" 0 running", b"\x03"))
        self.assertIn("no task is running; stopping\r\n", text)
        self.assertIn("stopped: 0 tasks done, 1 left to run", text)

    def test_the_line_names_the_slow_task_for_which_outputs_wait(self):
        text, code = self.run_there(
            "fanmill run -k -j2 --shell 'sleep {}; echo {}' ::: 2.5 0.1 0.1 0.1 0.1")
        self.assertEqual(code, 0)
        self.assertIn("4 outputs wait for task 1", text)
        self.assertRegex(text, r"4/5  80%  1 running for \ds")
        self.assertNotIn("ETA 0s  (0s to 0s)", text)

    def test_a_task_that_reads_the_terminal_is_told_that_it_cannot(self):
        text, code = self.run_there("fanmill run -j1 sh -c 'read x </dev/tty' ::: 1")
        self.assertEqual(code, 1, text)


if __name__ == "__main__":
    os.environ["PATH"] = os.path.abspath(sys.argv.pop(1)) + ":" + os.environ["PATH"]
    assert subprocess.run(["fanmill", "--version"], check=True, capture_output=True)
    harness.main()
