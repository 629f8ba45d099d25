"""The options of submit and run that steer a batch: --halt, lists in --array, and costs."""
import shutil
import subprocess
import unittest

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S


class SubmitTest(ClusterTest):
    slots = 1

    def printed(self, *words, code=0):
        return self.fanmill(*words, code=code).stdout.split()

    def write_joblog(self, seconds):
        (self.folder / "log").write_text(
            "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\n" +
            "".join(f"1\t:\t0\t{run}\t0\t0\t0\t0\t{command}\n" for command, run in seconds.items()))

    def expected(self, *words):
        """Returns the declared cost of each task, in the order of the input."""
        return [task["expected_s"] for task in self.objects(words[0], "-k", "--output=jsonl",
                                                            *words[1:])]

    def test_without_values_it_names_exec_and_opens_an_empty_batch(self):
        done = self.fanmill("submit", "./merge")
        self.assertEqual(done.stdout, "1\n")
        self.assertIn("fanmill exec", done.stderr)

    def test_an_array_may_be_a_list(self):
        for command in (["submit", "--wait"], ["run"]):
            self.assertEqual(self.printed(*command, "-k", "--array=20-22,7,2,21", "echo", "{#}:{}"),
                             ["1:2", "2:7", "3:20", "4:21", "5:22"])

    def test_a_run_of_a_list_continues(self):
        self.assertEqual(self.printed("run", "-j1", "--halt=soon,fail=1", "--array=2,7,9-10",
                                      "--shell", "echo {}; test {} != 7", code=3), ["2", "7"])
        self.assertEqual(self.printed("continue", code=1), ["9", "10"])

    def test_halt_stops_a_batch_and_a_retry_of_it(self):  # R156
        script = "test {} -gt 2 && sleep 60; test {} = 1"
        for command in (["submit", "--wait"], ["run", "--controller", self.head]):
            done = self.fanmill(*command, "--halt=now,fail=1", "--array=1-9", "--shell", script,
                                code=3)
            self.assertIn("1 task failed", done.stderr)
        self.fanmill("retry", "--wait", "--cancelled", 1, code=3)
        self.fanmill("retry", "--wait", "--halt=never", 1, code=1)
        self.fanmill("retry", "--wait", "--halt=now,success=1", "1.1,3")

    def test_a_batch_halts_while_its_tasks_are_being_sent(self):  # R156
        for words, code, text in ((["--wait", "--halt=now,fail=1", "false"], 3, "by --halt"),
                                  (["--wait", "--halt=soon,success=1", "true"], 0, ""),
                                  (["--halt=soon,fail=1", "false"], 0, "--halt while its tasks")):
            endless = self.start("yes", "yes", stdout=subprocess.PIPE)
            submit = self.start("submit", "fanmill", "submit", *words, stdin=endless.stdout,
                                stderr=subprocess.PIPE, text=True)
            errors = submit.communicate(timeout=PATIENCE_S)[1]
            self.assertEqual(submit.returncode, code, errors)
            self.assertIn(text, errors)
            self.kill("yes")

    def test_a_batch_gives_its_run_times_to_the_same_values(self):
        self.submit("--handler=sleep", ":::", "20ms", "60ms", "40ms")
        runs = [task["run_s"] for task in self.objects("results", "-k", "--json", 1)]
        again = ["submit", "--wait", "--handler=sleep", "--expect-from=last", ":::"]
        self.assertEqual(self.expected(*again, "1ms", "60ms", "20ms"),
                         [sorted(runs)[1], runs[1], runs[0]])
        self.assertIn("no task of batch 2", self.fanmill(*again, "2ms", code=2).stderr)
        self.assertIn("only a cluster", self.fanmill("run", "--expect-from=1", "x", code=2).stderr)
        self.assertEqual(self.submit("true", ":::", "x"), 3)

    def test_the_longest_task_of_a_joblog_starts_first_however_long_it_is(self):
        # The low 32 bits of 4,300 s in microseconds are about 5 s.
        self.write_joblog({"echo a": 60, "echo b": 4300, "echo c": 90000})
        words = ["--expect-from=log", "echo", ":::", "a", "b", "c"]
        self.assertEqual(self.expected("submit", "--wait", *words), [60, 4300, 90000])
        self.assertEqual(self.printed("run", "-j1", *words), ["c", "b", "a"])

    def test_a_command_reads_the_joblog_that_it_overwrites(self):
        for command in (["submit", "--wait"], ["run"]):
            log = self.folder / f"{command[0]}.tsv"
            words = [*command, "--joblog", log, "--joblog-usage", "--expect-from", log.name]
            first = self.fanmill(*words, "sleep", ":::", 0.02)
            self.assertIn("no run times yet", first.stderr)
            run = float(log.read_text().splitlines()[1].split("\t")[3])
            self.assertEqual(self.expected(*words, "sleep", ":::", 0.02), [run])
            before = log.read_text()
            other = self.fanmill(*words, "echo", ":::", 0.02, code=2).stderr
            self.assertRegex(other, r"\A.*joblog of other commands.*\n\Z")
            self.assertEqual(log.read_text(), before)

    @unittest.skipUnless(shutil.which("parallel"), "needs GNU parallel")
    def test_the_joblog_of_gnu_parallel_matches(self):
        values = ["a b", "it's"]
        script = "echo x{} |\ncat"
        subprocess.run(["parallel", "--will-cite", "--joblog", "log", script, ":::", *values],
                       cwd=self.folder, env=self.env, check=True, capture_output=True)
        for value in values:
            self.fanmill("run", "--expect-from=log", "--shell", script, ":::", value)

    def test_a_run_continues_with_its_rewritten_joblog_and_without_one(self):
        rows = self.folder / "rows"
        self.write_joblog({"echo a 1": 1, "echo c 3": 3})
        rows.write_text("a,1\nwrong\n")
        self.assertEqual(self.printed("run", "--expect-from=log", "--joblog=log", "--csv", "-a",
                                      rows, "echo", code=2), ["a", "1"])
        rows.write_text("a,1\nb,2\nwrong\n")
        self.assertEqual(self.printed("continue", code=2), ["b", "2"])
        rows.write_text("a,1\nb,2\nc,3\n")
        (self.folder / "log").unlink()
        self.assertEqual(self.printed("continue"), ["c", "3"])

    def test_large_files_start_first(self):
        for name, size in (("a", 5), ("b", 900), ("c", 70)):
            (self.folder / name).write_text("x" * size)
        for command in (["submit", "--wait"], ["run", "-j1"]):
            done = self.fanmill(*command, "--expect=size", "echo", ":::", "gone", "a", "b", "c")
            self.assertEqual(done.stdout.split(), ["b", "c", "a", "gone"])
            self.assertIn("names no file ('gone')", done.stderr)

    def test_progress_needs_wait(self):
        self.assertIn("--wait", self.fanmill("submit", "--progress", "true", code=2).stderr)
        self.assertEqual(self.printed("submit", "--wait", "--progress", "echo", ":::", "a"), ["a"])


if __name__ == "__main__":
    harness.main()
