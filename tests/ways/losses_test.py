"""Work that Fanmill drops, repeats or cannot finish gets a message at that moment."""
import os
import pty
import subprocess
import sys

from support import harness
from support.sandbox import SandboxTest
from support.ways import NO_FILES, Case, Result, WaysTest

# It answers its first task, and exits with 0 in the second one.
QUITTER = """echo ready 1
while read -r _ id size; do
  read -r -N "$size" value
  echo "$value" >>starts
  [ -z "$has_answered" ] || exit 0
  has_answered=1
  echo "ok $id 0"
done"""

WITHOUT_MAIN_THREAD = """import ctypes, threading, time
def grow():
    while ") Z" not in open("/proc/self/stat").read():
        time.sleep(0.01)
    data = b"x" * 100_000_000
    time.sleep(60)
threading.Thread(target=grow).start()
ctypes.CDLL(None).pthread_exit(0)"""


class OnACluster(WaysTest):
    slots = 1

    def test_a_task_fails_if_no_pattern_matches_its_files(self) -> None:  # R184
        self.check(Case("echo 1 >result", options={"return": "out/*"}, without=[*NO_FILES, "wait"],
                        ok=False, stderr="wrote 'result', but no file that"))
        self.check(Case("echo 2 >>in", files={"in": "1"}, options={"send": "in", "return": "*.x"},
                        ok=False, stderr="wrote 'in', but"), ways=["run", "submit"])

    def test_a_reader_fails_if_the_stdin_of_exec_stays_behind(self) -> None:  # R290
        for reader, code in ((["wc", "-c"], 1), (["sort"], 2), (["cat", "/dev/stdin"], 125),
                             ([sys.executable, "-c", "input()"], 1), (["--nodes=1", "cat"], 1)):
            self.assertIn("add --stdin", self.fanmill("exec", *reader, stdin="a", code=code).stderr)
        self.assertEqual(self.fanmill("exec", "--stdin", "wc", "-c", stdin="a").stdout, "1\n")
        (self.folder / "empty").touch()
        for name in "empty", os.devnull:
            done = self.fanmill("exec", "wc", "-c", before=["sh", "-c", f'"$@" <{name}', "sh"])
            self.assertEqual((done.stdout, done.stderr), ("0\n", ""))

    def test_exec_counts_a_pipe_whose_producer_has_yet_to_write(self) -> None:  # R290
        silent = ["sh", "-c", 'mkfifo slow; "$@" <>slow', "sh"]
        self.assertIn("add --stdin", self.fanmill("exec", "wc", before=silent, code=1).stderr)

    def test_exec_leaves_the_list_of_a_loop_alone(self) -> None:  # R290
        (self.folder / "list").write_text("a\nb\n")
        loop = ["sh", "-ec", 'while read x; do "$@" $x; done <list', "sh"]
        done = self.fanmill("exec", "echo", before=loop)
        self.assertEqual((done.stdout, done.stderr), ("a\nb\n", ""))
        self.assertEqual(self.fanmill("exec", "false", stdin="a", code=1).stderr, "")

    def test_a_range_counts_its_missing_batches(self) -> None:
        self.submit("true", ":::", "a")
        self.assertIn("skipping 2 numbers in 1-3 without", self.fanmill("wait", "1-3").stderr)
        self.assertNotIn("skipping", self.fanmill("wait", "1-1").stderr)

    def test_temporary_files_get_no_notice(self) -> None:
        def is_quiet(way: str, case: Case, result: Result) -> None:
            self.assertEqual(result.stderr, "")

        self.check(Case("echo 1 | tee part", options={"scratch": True}),
                   Case("echo 1 >$TMPDIR/part; cp $TMPDIR/part out", options={"return": "out"}),
                   Case("echo 1 >log", options={"return-failed": "log", "scratch": True}),
                   Case("touch in; echo 1 >.cache", files={"in": "1"}, options={"send": "in"}),
                   ways=["run"], also=is_quiet)

    def test_a_task_that_waits_for_its_own_slot_is_named(self) -> None:  # R198
        running = self.start_way("submit", Case("fanmill exec echo inner"))
        self.until(lambda: "find no room, such as batch 2" in running.output())
        self.start_worker("node2", 1)
        self.assertEqual(running.finish().stdout, "inner\n")

    def test_a_deleted_batch_cannot_vouch_for_an_input(self) -> None:
        (self.folder / "data").write_text("old")
        batch = self.submit("--return", "data", "--shell", "echo {} >data", ":::", "new")
        self.fanmill("wait", batch)
        self.fanmill("prune", batch)
        self.until(lambda: "dropped" in self.fanmill("status", batch).stdout)
        notice = "may lack files that batch 1 has returned"
        self.check(Case("true", files={"data": "old"}, options={"after": batch, "send": "data"},
                        stderr=notice), ways=["submit", "exec"])
        self.check(Case("true", files={"data": "old"}, stderr=notice,
                        options={"after": batch, "files": {"data": "data"}}), ways=["python"])

    def test_a_dropped_space_of_a_pipeline_is_named(self) -> None:
        (self.folder / "pipeline.toml").write_bytes(
            '[[stage]]\nname = "a"\nrun = """echo a\\\n  \u00a0b"""\n'.encode())
        self.assertRegex(self.fanmill("pipeline", "plan").stderr, "toml:4: .*special space")


class OnThisMachine(SandboxTest):
    def setUp(self) -> None:
        super().setUp()
        self.env.update(FANMILL_STATE=str(self.folder / "state"),
                        FANMILL_CACHE=str(self.folder / "cache"))

    def test_no_rerun_holds_if_a_tool_exits_within_a_task(self) -> None:  # R151
        (self.folder / "tool").write_text(QUITTER)
        self.fanmill("run", "-j1", "--no-rerun", "--tool", "bash", "tool", ":::", "a", "b", code=1)
        self.assertEqual((self.folder / "starts").read_text(), "a\nb\n")

    def test_the_memory_limit_holds_without_a_main_thread(self) -> None:
        done = self.fanmill("run", "--memory", "50M", sys.executable, "-c", WITHOUT_MAIN_THREAD,
                            ":::", 1, code=1)
        self.assertIn("more than --memory", done.stderr)

    def test_values_without_a_partner_are_refused(self) -> None:
        self.assertIn("lists of 2 and 1 values",
                      self.fanmill("run", "true", ":::", "a", "b", ":::+", "x", code=2).stderr)

    def test_a_long_run_outlasts_its_reader(self) -> None:
        lister = ["sh", "-c", '"$@" | true', "sh"]
        self.fanmill("run", "-j1", "--shell", "sleep {}; seq 99999", ":::", 0, 600, before=lister)
        self.assertEqual(list((self.folder / "state/run").iterdir()), [])
        done = self.fanmill("run", "-j1", "--shell", "sleep {}; echo {}", ":::", 10, 0,
                            before=lister)
        self.assertIn("to resume: fanmill continue", done.stderr)
        self.assertEqual(self.fanmill("continue", "--all-output").stdout, "10\n0\n")

    def test_continue_names_the_bytes_that_a_killed_run_has_not_recorded(self) -> None:
        out = self.folder / "out"
        into_file = ["sh", "-c", '"$@" >>out', "sh"]
        task = "[ {} = a ] || [ -e again ] || { touch again; kill -9 $PPID; sleep 600; }; echo {}"
        self.fanmill("run", "-j1", "--shell", task, ":::", "a", "b", before=into_file, code=137)
        with out.open("a") as file:
            file.write("torn")
        size = out.stat().st_size
        self.assertRegex(self.fanmill("continue", before=into_file).stderr,
                         f"bytes [13] to {size} of out hold outputs that it prints again")

    def test_continue_is_no_advice_for_an_unsent_file(self) -> None:
        (self.folder / "in").touch()
        advice = self.fanmill("run", "--scratch", "cat", ":::", "in", code=1).stderr
        self.assertIn("--send {}", advice)
        self.assertNotIn("continue", advice)

    def test_continue_refuses_another_program_unless_it_is_wanted(self) -> None:
        (self.folder / "cat").symlink_to("/bin/false")
        first = ["env", f"PATH={self.folder}:{self.env['PATH']}"]
        (self.folder / "job.sh").write_text('cat "$1"')
        self.fanmill("run", "sh", "job.sh", ":::", os.devnull, before=first, code=1)
        self.fanmill("continue", "--failed", before=first, code=1)
        self.assertRegex(self.fanmill("continue", "--failed", code=2).stderr,
                         "but your PATH now gives .*/cat.*--new-env")
        self.fanmill("continue", "--failed", "--new-env")

    def test_continue_refuses_other_values_of_the_variables_of_a_script(self) -> None:
        (self.folder / "job.sh").write_text("sh helper.sh")
        (self.folder / "helper.sh").write_text('echo "$SCALE $LATER $KEPT $TOKEN"; false')
        self.env.update(SCALE="hush", UNUSED="1", KEPT="1", TOKEN="1")
        self.fanmill("run", "--env=KEPT", "--secret=TOKEN", "sh", "job.sh", ":::", 1, code=1)
        self.assertNotIn("hush", (self.folder / "state/run/1/run.json").read_text())
        self.env.update(UNUSED="2", KEPT="2", TOKEN="2", SHLVL="9")
        self.assertEqual(self.fanmill("continue", "--failed", code=1).stdout, "hush  1 2\n")
        for name, change in (("SCALE", "SCALE=2"), ("SCALE", "-uSCALE"), ("LATER", "LATER=1"),
                             ("TZ", "TZ=Etc/GMT+7")):
            done = self.fanmill("continue", "--failed", before=["env", change], code=2)
            self.assertIn(f"another value of {name};", done.stderr)
        self.env.update(SCALE="2")
        self.fanmill("continue", "--failed", "--new-env", code=1)
        self.assertEqual(self.fanmill("continue", "--failed", code=1).stdout, "2  1 2\n")

    def test_continue_keeps_the_umask(self) -> None:
        private = ["sh", "-c", 'umask 077; exec "$@"', "sh"]
        self.fanmill("run", "--shell", "umask; false {}", ":::", 1, before=private, code=1)
        self.assertEqual(self.fanmill("continue", "--failed", code=1).stdout, "0077\n")

    def test_a_terminal_shows_which_run_has_the_number_now(self) -> None:
        self.fanmill("run", "false", ":::", 1, code=1)
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        subprocess.run(["fanmill", "continue", "1", "--failed"], env=self.env, stderr=terminal,
                       stdin=subprocess.DEVNULL, timeout=harness.PATIENCE_S)
        os.close(terminal)
        self.assertIn(b"resuming run 1", os.read(screen, 4096))

    def test_the_deletion_of_an_unfinished_run_gets_a_notice(self) -> None:
        self.fanmill("run", "-j1", "--halt", "now,fail=1", "sleep", ":::", "x", 600, code=3)
        os.utime(self.folder / "state/run/1", (0, 0))
        for number in range(2, 22):
            (self.folder / f"state/run/{number}").mkdir()
        self.assertIn("deleted the unfinished run 1,", self.fanmill("run", "true", ":::", 1).stderr)


if __name__ == "__main__":
    harness.main()
