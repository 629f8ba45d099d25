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

    def test_a_task_that_returns_none_of_its_files_names_one(self) -> None:
        self.check(Case("echo 1 >result", options={"return": "out/*"}, without=[*NO_FILES, "wait"],
                        stderr="wrote 'result', but returned no file"))
        self.check(Case("echo 2 >>in", files={"in": "1"}, options={"send": "in"},
                        stderr="wrote 'in', but"),
                   Case("cp in model; echo done", files={"in": "1"}, options={"send": "in"},
                        stderr="wrote 'model', but"), ways=["run", "submit"])

    def test_exec_names_its_unread_stdin(self) -> None:
        self.assertIn("add --stdin", self.fanmill("exec", "wc", "-l", stdin="a\n").stderr)
        self.assertEqual(self.fanmill("exec", "--stdin", "wc", "-l", stdin="a\n").stderr, "")
        self.assertEqual(self.fanmill("exec", "wc", "-l", stdin="").stderr, "")

    def test_a_range_counts_its_missing_batches(self) -> None:
        self.submit("true", ":::", "a")
        self.assertIn("skipping 2 numbers in 1-3 without", self.fanmill("wait", "1-3").stderr)
        self.assertNotIn("skipping", self.fanmill("wait", "1-1").stderr)

    def test_temporary_files_get_no_notice(self) -> None:
        def is_quiet(way: str, case: Case, result: Result) -> None:
            self.assertEqual(result.stderr, "")

        self.check(Case("echo 1 | tee part", options={"scratch": True}),
                   Case("echo 1 >part; cp part out", options={"return": "out"}),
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

    def test_values_without_a_partner_get_a_notice(self) -> None:
        self.assertIn("lists of 2 and 1 values",
                      self.fanmill("run", "true", ":::", "a", "b", ":::+", "x").stderr)
        self.assertEqual(self.fanmill("run", "true", ":::", "a", ":::+", "x").stderr, "")

    def test_fastq_gets_a_notice_unless_its_reads_stay_whole(self) -> None:
        def advice(*options: str) -> str:
            return self.fanmill("run", "--pipe", *options, "wc", stdin="@r\nAC\n+\nII\n" * 9).stderr

        for options in [], ["-n", "6"]:
            self.assertIn("looks like FASTQ", advice(*options))
        for options in ["--recstart", "@"], ["-n", "8"]:
            self.assertEqual(advice(*options), "")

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

    def test_continue_names_another_program_and_a_missing_variable(self) -> None:
        (self.folder / "cat").symlink_to("/bin/false")
        first = ["env", f"PATH={self.folder}:{self.env['PATH']}", "SCALE=hush"]
        self.fanmill("run", "--shell", "cat {} ${SCALE}", ":::", os.devnull, before=first, code=1)
        self.assertNotIn("hush", (self.folder / "state/run/1/run.json").read_text())
        self.assertNotIn("began", self.fanmill("continue", "--failed", before=first, code=1).stderr)
        self.assertRegex(self.fanmill("continue", "--failed").stderr,
                         "but your PATH now gives .*/cat.*\n.*SCALE, which is unset")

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
