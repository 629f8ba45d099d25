"""fanmill exec behaves like the command that it runs."""
import os
import signal
import subprocess

from support import harness
from support.cluster import SERVERS, ClusterTest
from support.harness import PATIENCE_S

# The command writes its process id, and needs a moment to stop.
SLOW_TO_STOP = "trap 'sleep 0.3; exit' TERM; echo $$ >pid.new; mv pid.new pid; sleep 600 & wait"


class ExecTest(ClusterTest):
    def exec(self, *words, code=0):
        return self.fanmill("exec", *words, code=code)

    def variables(self, *options):
        entries = self.exec(*options, "env", "-0").stdout.split("\0")[:-1]
        return dict(entry.split("=", 1) for entry in entries)

    def start_slow_command(self):
        """Returns `exec` and the process id of its running task."""
        pid = self.folder / "pid"
        pid.unlink(missing_ok=True)
        command = self.start("exec", "fanmill", "exec", "sh", "-c", SLOW_TO_STOP)
        self.until(pid.exists)
        return command, int(pid.read_text())

    def test_the_words_arrive_unchanged(self):
        words = ["{}", "{#}", "{%}", "{1}", "a{.}", ":::", "", "--", "--help", "a b\n'c'", "$HOME"]
        self.assertEqual(self.exec("printf", "[%s]", *words).stdout,
                         "".join(f"[{word}]" for word in words))
        self.assertEqual(self.exec("sh", "-c", 'echo {} ${#} "$0"', "{}").stdout, "{} 0 {}\n")
        self.assertEqual(self.exec("--dry-run", "echo", "{}", "").stdout, "echo '{}' ''\n")

    def test_only_the_output_of_the_task_is_printed(self):
        done = self.exec("sh", "-c", "cat; pwd; printf oops >&2; exit 7", code=7)
        self.assertEqual((done.stdout, done.stderr), (f"{self.folder.resolve()}\n", "oops"))
        self.assertEqual(self.exec("seq", 500000).stdout.split(),
                         [str(number) for number in range(1, 500001)])

    def test_the_task_gets_no_stdin(self):
        self.assertEqual(self.fanmill("exec", "cat", stdin="not for the task", code=1).stdout, "")

    def test_the_exit_code_tells_how_the_task_ended(self):
        for script, code in (("exit 255", 255), ("exit 130", 130), ("kill -INT $$", 130),
                             ("kill -KILL $$", 137)):
            self.assertEqual(self.exec("sh", "-c", script, code=code).stderr, "")
        self.assertIn("--timeout", self.exec("--timeout", "50ms", "sleep", 600, code=124).stderr)
        self.assertIn("./missing", self.exec("./missing", code=127).stderr)

    def test_wrong_usage_has_its_own_code_and_opens_no_batch(self):
        for words, text in (([], "COMMAND is missing"), ([""], "empty word"),
                            (["--tag", "true"], "unknown option --tag"),
                            (["--timeout", "200%", "true"], "needs a duration"),
                            (["echo"] + ["x"] * 65536, "65537 words")):
            self.assertRegex(self.exec(*words, code=125).stderr, f"^fanmill: .*{text}.*\n$")
        self.env.update({f"LARGE{i}": "x" * (110000 + i) for i in range(10)})
        self.assertRegex(self.exec("true", code=125).stderr, "Unset LARGE9 .* --clean-env")
        self.assertEqual(self.fanmill("exec", "--clean-env", "--detach", "true").stdout, "1\n")

    def test_the_task_gets_the_variables_of_the_caller(self):
        local = ("HOSTNAME", "DISPLAY", "TMPDIR", "SSH_AUTH_SOCK", "XDG_RUNTIME_DIR", "FANMILL_X")
        self.env.update(dict.fromkeys(local, "/caller"), HOME="/caller", A="1\n2=3", HOMES="")
        found = self.variables()
        self.assertEqual([name for name in found if found[name] == "/caller"], [])
        self.assertEqual((found["A"], found["HOMES"]), ("1\n2=3", ""))
        found = self.variables("--env", "A=4", "--env", "DISPLAY")
        self.assertEqual((found["A"], found["DISPLAY"]), ("4", "/caller"))
        found = self.variables("--clean-env", "--env", "HOMES")
        self.assertEqual((found.get("A"), found["HOMES"]), (None, ""))

    def test_the_flags_of_make_lose_only_what_cannot_work_in_a_task(self):
        for given, sent in (
                (r"k -j8 --jobserver-auth=3,4 -- X=a\ -j2\\ .SHELLFLAGS=exec\ sh\ -c SHELL=fanmill",
                 r"k -- X=a\ -j2\\"),
                (" -j8 --jobserver-auth=fifo:/tmp/a -- SHELL:=/bin/fanmill", " --"),
                ("-j8 -- .SHELLFLAGS=-ec SHELL=bash", "-j8 -- .SHELLFLAGS=-ec SHELL=bash")):
            self.env["MAKEFLAGS"] = given
            self.assertEqual(self.variables()["MAKEFLAGS"], sent)

    def test_a_signal_stops_the_task_before_the_command_ends(self):
        for number, code in ((signal.SIGINT, -signal.SIGINT), (signal.SIGTERM, 143),
                             (signal.SIGHUP, 129)):
            command, task = self.start_slow_command()
            command.send_signal(number)
            self.assertEqual(command.wait(PATIENCE_S), code)
            self.assertRaises(ProcessLookupError, os.kill, task, 0)
        lines = (self.folder / "exec.log").read_text().splitlines()
        # Only a stop that takes more than a second prints this notice.
        self.assertEqual([line for line in lines if "waiting for the command" not in line], [])

    def test_a_cancel_by_the_link_ends_the_command_after_its_task(self):
        command, task = self.start_slow_command()
        cancel = self.start("cancel", "fanmill-cancel", "1")
        self.assertEqual(command.wait(PATIENCE_S), 143)
        self.assertRaises(ProcessLookupError, os.kill, task, 0)
        self.assertIn("was cancelled", (self.folder / "exec.log").read_text())
        self.assertEqual(cancel.wait(PATIENCE_S), 0)

    def test_ps_shows_the_command_and_a_cancel_of_its_task_ends_it(self):
        command, _ = self.start_slow_command()
        self.until(lambda: "trap 'sleep" in self.fanmill("ps", code=None).stdout)
        self.fanmill("cancel", "1.1")
        self.assertEqual(command.wait(PATIENCE_S), 143)

    def test_a_detached_command_has_its_name_and_its_results(self):
        batch = int(self.exec("--detach", "/bin/echo", "a", "{}").stdout)
        self.fanmill("wait", batch)
        self.assertIn("command:   /bin/echo a {}", self.fanmill("status", batch).stdout)
        self.assertEqual(self.fanmill("results", batch).stdout, "a {}\n")
        self.exec("sh", "-c", ": an argument")
        self.exec("--detach", "--name", "a \x1b", "true")
        self.assertRegex(self.fanmill("list").stdout, r" echo\n.* sh\n.* a \\x1b\n")  # R299

    def test_the_command_outlasts_a_restart_of_the_servers(self):
        command = self.start("exec", "fanmill", "exec", "sh", "-c",
                             "touch began; until [ -e go ]; do sleep 0.02; done; exit 9")
        self.until((self.folder / "began").exists)
        self.restart(*SERVERS)
        (self.folder / "go").touch()
        self.assertEqual(command.wait(PATIENCE_S), 9, self.logs())

    def test_a_shutdown_is_a_failure_of_fanmill(self):
        command, _ = self.start_slow_command()
        self.fanmill("shutdown", "--now")
        self.assertEqual(command.wait(PATIENCE_S), 125, self.logs())

    def test_a_waiting_command_is_cancelled_when_the_cluster_drains(self):
        self.submit("--shell", "touch began{}; until [ -e go ]; do sleep 0.02; done", ":::", 1, 2)
        self.until(lambda: len(list(self.folder.glob("began*"))) == 2)
        command = self.start("exec", "fanmill", "exec", "--min-workers", "2", "touch", "late")
        self.until(lambda: "ready" in (self.folder / "exec.log").read_text())
        self.start("shutdown", "fanmill", "shutdown")
        self.assertEqual(command.wait(PATIENCE_S), 125, self.logs())
        self.assertEqual(self.objects("status", 2, "--json")[0]["phase"], "cancelled")


class WithoutWorkersTest(ClusterTest):
    slots = 0

    def test_the_command_prints_why_it_waits(self):
        command = self.start("exec", "fanmill", "exec", "true", stderr=subprocess.PIPE, text=True)
        self.assertRegex(command.stderr.readline(), "^fanmill: batch 1: .*worker")
        self.start_worker("node1", 1)
        self.assertEqual(command.wait(PATIENCE_S), 0)


if __name__ == "__main__":
    harness.main()
