"""fanmill run --pipe and --pipe-part with real tasks, and how fanmill continue resumes them."""
import gzip
import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

from support import harness
from support.harness import BIN, until

FANMILL = str(BIN / "fanmill")
LINES = b"".join(b"%d\n" % number for number in range(10, 50))  # 20 blocks of -n2
# Task 3 waits for the file "go". Each task that starts leaves its number in "ran".
GATED = "echo {#} >> ran; [ {#} != 3 ] || until [ -e go ]; do sleep 0.02; done; cat"


class Pipe(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.place = {"cwd": self.folder,
                      "env": dict(os.environ, XDG_STATE_HOME=str(self.folder))}
        self.input = self.folder / "input"
        self.input.write_bytes(LINES)

    def fanmill(self, *words, stdin=None, code=0):
        given = {"stdin": subprocess.DEVNULL} if stdin is None else {"input": stdin}
        done = subprocess.run([FANMILL, *words], capture_output=True, timeout=60, **given,
                              **self.place)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def ran(self):
        path = self.folder / "ran"
        return [int(line) for line in path.read_text().split()] if path.exists() else []

    def interrupt(self, how, *words, stdin=b"", is_all=True):
        """Sends the signal while task 3 runs, and returns what the run has printed."""
        with subprocess.Popen([FANMILL, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, start_new_session=True, **self.place) as run:
            self.addCleanup(run.kill)
            run.stdin.write(stdin)
            run.stdin.close() if is_all else run.stdin.flush()
            until(lambda: 3 in self.ran())
            run.send_signal(how)
            if how == signal.SIGINT:
                run.stderr.readline()  # The run has handled the signal.
                (self.folder / "go").touch()
            self.assertNotEqual(run.wait(60), 0)
            printed = run.stdout.read()
        (self.folder / "go").touch()
        return printed

    def stopped_run(self, how, *words, **more):
        return self.interrupt(how, "run", "-kj1", "-n2", *words, "--shell", GATED, **more)

    def test_gives_each_task_its_block_and_keeps_every_byte(self):
        data = b"".join(b"%d,x\r\n" % number for number in range(300000)) + b"no line end"
        self.input.write_bytes(data)
        self.assertEqual(self.fanmill("run", "-k", "--pipe", "cat", stdin=data).stdout, data)
        for option in ("--pipe", "--pipe-part"):
            done = self.fanmill("run", "-kj3", option, "--block=50k", "-a", "input", "cat")
            self.assertEqual(done.stdout, data)

    def test_repeats_the_header(self):
        self.input.write_bytes(b'h\n"a\nb"\n5" c\n')
        for option in ("--pipe", "--pipe-part"):
            done = self.fanmill("run", "-k", option, "--csv", "--header", "-n1", "-a", "input",
                                "--shell", "echo {#}; cat")
            self.assertEqual(done.stdout, b'1\nh\n"a\nb"\n2\nh\n5" c\n')

    def test_the_ending_csv_keeps_quoted_cells_whole(self):
        table = self.folder / "t.CSV"
        table.write_bytes(b'sep=;\nh\n"a\nb"\nc\n')
        words = ("--header", "-n1", "wc", "-l")
        for option in ("--pipe", "--pipe-part"):
            self.assertEqual(self.fanmill("run", "-k", option, "-a", table, *words).stdout,
                             b"4\n3\n")
        with table.open() as stdin:
            self.assertEqual(subprocess.check_output([FANMILL, "run", "-k", "--pipe", *words],
                                                     stdin=stdin, **self.place), b"4\n3\n")
        done = self.fanmill("run", "--pipe", "--recend=\\n", "-a", table, *words)
        self.assertEqual(done.stdout, b"2\n" * 4)

    def test_a_csv_file_stays_one_if_continue_gets_it_from_a_pipe(self):
        rows = b'"a\nb"\n' * 2
        (self.folder / "t.csv").write_bytes(rows)
        self.fanmill("run", "--pipe", "-n1", "-a", "t.csv", "--shell", "[ -e go ] && wc -l", code=1)
        (self.folder / "go").touch()
        self.assertEqual(self.fanmill("continue", "--failed", "-a", "-", stdin=rows).stdout,
                         b"2\n2\n")

    def test_a_task_need_not_read_its_block(self):
        self.fanmill("run", "--pipe", "true", stdin=b"line\n" * 1000000)

    def test_a_retry_gets_the_same_block(self):
        done = self.fanmill("run", "-kj1", "--pipe", "-n4", "--retries=1", "--retry-delay=1ms",
                            "--shell", "mkdir {#} 2> /dev/null && exit 1; cat", stdin=LINES)
        self.assertEqual(done.stdout, LINES)

    def test_empty_and_wrong_input_and_a_dry_run_start_no_task(self):
        words = ("--pipe", "-n25", "touch", "{#}")
        self.fanmill("run", *words, stdin=b"")
        self.assertIn(b"gzip -dc", self.fanmill("run", *words, stdin=gzip.compress(LINES),
                                                code=2).stderr)
        self.assertEqual(self.fanmill("run", "--dry-run", *words, stdin=LINES).stdout,
                         b"touch 1\ntouch 2\n")
        self.assertFalse((self.folder / "1").exists())

    def test_continues_after_ctrl_c_with_the_same_stdin_only(self):
        printed = self.stopped_run(signal.SIGINT, "--pipe", stdin=LINES[:31], is_all=False)
        self.assertIn(b"same input again", self.fanmill("continue", code=2).stderr)
        self.assertIn(b"ends after 0 blocks", self.fanmill("continue", stdin=b"", code=2).stderr)
        self.assertIn(b"block 2 differs",
                      self.fanmill("continue", stdin=LINES.replace(b"12", b"21"), code=2).stderr)
        self.assertEqual(printed + self.fanmill("continue", stdin=LINES).stdout, LINES)
        self.assertEqual(self.ran(), list(range(1, 21)))

    def test_continues_after_a_kill_and_prints_all_output(self):
        for option in ("--pipe", "--pipe-part"):
            self.stopped_run(signal.SIGKILL, option, "-a", "input")
            self.assertEqual(self.fanmill("continue", "--all-output").stdout, LINES)
            for name in ("go", "ran"):
                (self.folder / name).unlink()

    def test_refuses_a_part_file_that_has_changed(self):
        printed = self.stopped_run(signal.SIGINT, "--pipe-part", "-a", "input")
        time_ns = self.input.stat().st_mtime_ns
        os.utime(self.input, (1, 1))
        self.assertIn(b"input has changed", self.fanmill("continue", code=2).stderr)
        for text, code in (LINES.replace(b"48", b"84"), 2), (LINES, 0):
            self.input.write_bytes(text)
            os.utime(self.input, ns=(time_ns, time_ns))
            printed += self.fanmill("continue", code=code).stdout
        self.assertEqual(printed, LINES)

    def test_no_task_succeeds_with_a_part_file_that_changes_during_the_run(self):  # R197
        for change in ("sed 's/^/x/' input > new; cat new > input", "printf x 1<> input",
                       ": > input", "tr 1 2 < input > new; touch -r input new; cp -p new input"):
            self.input.write_bytes(LINES)
            os.utime(self.input, (1, 1))
            done = self.fanmill("run", "-j1", "--pipe-part", "-a", "input", "--block=60", "--shell",
                                f"cat; {change}", code=1)
            self.assertRegex(done.stderr, b"(?s)2 of 2 tasks failed.*input'? has changed")
            self.assertNotIn(b"fanmill continue", done.stderr)

    def test_a_part_file_may_grow_or_get_another_time(self):  # R197
        words = ("run", "-j1", "--pipe-part", "-a", "input", "--block=60")
        for change in ("echo >> input", "touch input", "cp input new; mv new input"):
            for options in [], ["--may-grow"]:
                self.input.write_bytes(LINES)
                os.utime(self.input, (1, 1))
                done = self.fanmill(*words, *options, "--shell", f"cat; {change}")
                self.assertEqual((done.stdout, done.stderr), (LINES, b""))
        done = self.fanmill(*words, "--may-grow", "--shell", "sed -i 1s/^/x/ input", code=1)
        self.assertIn(b"input' has changed", done.stderr)

    def test_no_edit_of_a_large_part_file_is_silent(self):  # R197
        for offset in 0, (1 << 30) - 1, 1 << 30:
            self.input.write_bytes(b"")
            os.truncate(self.input, 1 << 30)
            os.utime(self.input, (1, 1))
            edit = f"printf x | dd of=input bs=1 seek={offset} conv=notrunc; touch -d @1 input"
            done = self.fanmill("run", "--pipe-part", "-a", "input", "--recend", "", "--block=1G",
                                "--shell", edit, code=1)
            self.assertIn(b"run the whole command again", done.stderr[-1000:])

    def test_a_file_may_grow_while_pipe_reads_it_but_not_change(self):
        for change, code in ("echo >> input", 0), ("printf x 1<> input", 2), (": > input", 2), (
                "printf x 1<> input; touch -d @1 input", 2):
            self.input.write_bytes(LINES * 200_000)  # The run holds only a part of it in memory.
            os.utime(self.input, (1, 1))
            done = self.fanmill("run", "-j1", "--pipe", "-a", "input", "--shell",
                                f"[ {{#}} != 1 ] || {change}", code=code)
            self.assertEqual(b"input has changed" in done.stderr, code == 2)

    def test_pipe_part_does_not_hold_a_block_in_memory(self):
        limited = ["sh", "-c", 'ulimit -d 32768; exec "$@"', "sh", FANMILL]
        if subprocess.run([*limited, "--version"], capture_output=True).returncode != 0:
            self.skipTest("a sanitizer needs more memory")
        self.input.write_bytes((b"x" * 999 + b"\n") * 40_000)
        for words in ["--block=1G"], ["--block=1G", "--csv"], ["-n40000"]:
            self.assertEqual(subprocess.check_output(
                [*limited, "run", "--dry-run", "--pipe-part", "-a", "input", *words, "cat"],
                **self.place), b"cat\n")

    def test_ok_exit_lets_grep_succeed(self):  # R196
        words = ("--pipe", "-n2", "-a", "input", "grep")
        self.assertIn(b"--ok-exit 1", self.fanmill("run", *words, "25", code=1).stderr)
        self.fanmill("continue", "--failed", "--ok-exit=1")
        self.assertEqual(self.fanmill("run", "--ok-exit=1", *words, "25").stdout, b"25\n")
        self.assertNotIn(b"--ok-exit", self.fanmill("run", "--ok-exit=1", *words, "[",
                                                    code=1).stderr)
        self.fanmill("run", "--ok-exit=9", "--shell", "kill -9 $$ # {}", ":::", "a", code=1)
        self.fanmill("run", "--ok-exit=256", *words, "25", code=2)

    def fail_even_tasks(self, *words, **more):
        script = "[ -e go ] || [ $(({#} % 2)) = 1 ] && echo {#} >> ran && cat"
        self.fanmill("run", "-kj1", "--header", "-n2", *words, "--shell", script, code=1, **more)
        (self.folder / "go").touch()
        (self.folder / "ran").unlink()
        lines = LINES.splitlines(keepends=True)
        return b"".join(lines[0] + b"".join(lines[at:at + 2]) for at in range(3, 40, 4))

    def test_runs_only_the_failed_blocks_again(self):
        for option in ("--pipe", "--pipe-part"):
            rest = self.fail_even_tasks(option, "-a", "input")
            self.assertEqual(self.fanmill("continue", "--failed").stdout, rest)
            self.assertEqual(self.ran(), list(range(2, 21, 2)))
            (self.folder / "go").unlink()

    def test_a_changed_block_fails_no_task(self):
        printed = self.stopped_run(signal.SIGTERM, "--pipe", stdin=LINES)
        changed = self.fanmill("continue", stdin=LINES.replace(b"16", b"61"), code=2)
        self.assertIn(b"block 4 differs", changed.stderr)
        self.assertTrue(LINES.startswith(printed))
        self.assertEqual(self.fanmill("continue", "--all-output", stdin=LINES).stdout, LINES)

    def test_ctrl_c_fails_no_task_that_waits_for_its_block(self):
        self.stopped_run(signal.SIGTERM, "--pipe", stdin=LINES)
        (self.folder / "ran").unlink()
        self.interrupt(signal.SIGINT, "continue", "-j3", stdin=LINES[:18], is_all=False)
        self.assertEqual(self.fanmill("continue", "--all-output", stdin=LINES).stdout, LINES)


if __name__ == "__main__":
    harness.main()
