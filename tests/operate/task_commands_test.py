"""fanmill ps, logs and results, for single tasks."""
import re
import subprocess

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S

WAIT = "until [ -e go ]; do sleep 0.05; done"


class TaskCommandsTest(ClusterTest):
    def go(self):
        (self.folder / "go").touch()

    def one_task(self, script, *options):
        return self.submit(*options, "sh", "-c", script, ":::", "a")

    def table_with(self, tasks, *name):
        """Returns the table of `ps` as soon as it lists exactly these tasks."""
        def listed():
            table = self.fanmill("ps", *name, code=None).stdout
            return sorted(line.split()[0] for line in table.splitlines()[1:]) == tasks and table
        return self.until(listed)

    def follow(self, name):
        """Starts `logs -f`, which writes to the files out and err."""
        with open(self.folder / "out", "wb") as out, open(self.folder / "err", "wb") as err:
            return self.start("logs", "fanmill", "logs", "-f", name, stdout=out, stderr=err)

    def text(self, name):
        return (self.folder / name).read_text()

    def test_ps_shows_running_tasks_and_the_state_of_named_ones(self):  # R146
        values = ["ok", "bad", "a\x1b[2J\nb", "x" * 300, "late"]
        script = f"case $0 in ok) exit;; bad) exit 7;; esac; {WAIT}"
        batch = self.submit("sh", "-c", script, ":::", *values)
        self.fanmill("results", f"{batch}.1-2", code=1)
        running = [f"{batch}.3", f"{batch}.4"]
        table = self.table_with(running, "last")
        self.assertRegex(table, r"^ +TASK +HOST +SLOT +TIME +ATTEMPT +VALUE\n")
        self.assertRegex(table, rf"{batch}\.3 .* 1  a\\x1b\[2J\\nb\n")
        self.assertRegex(table, rf"{batch}\.4 .* x{{100,200}}\.\.\.\n")
        tasks = {each["task"]: each for each in self.objects("ps", f"{batch}.1-5", "--json")}
        self.assertEqual([tasks[number]["state"] for number in range(1, 6)],
                         ["ok", "failed", "running", "running", "waiting"])
        self.assertEqual((tasks[2]["code"], tasks[3]["values"]), (7, [values[2]]))
        self.assertIn("failed: exit code 7", self.fanmill("ps", f"{batch}.2").stdout)
        self.assert_refused(2, "no task 6", "ps", f"{batch}.6")
        self.kill("sink")
        self.table_with(running)
        self.assert_refused(5, "sink", "ps", f"{batch}.1")

    def test_logs_follows_a_task_from_before_its_start(self):  # R157
        script = f"echo one; echo warning >&2; {WAIT}; echo two; exit 4"
        batch = self.one_task(script, "--hold")
        self.assertIn("is waiting", self.fanmill("logs", f"{batch}.1").stderr)
        logs = self.follow(str(batch))
        self.fanmill("start", batch)
        self.until(lambda: self.text("out") == "one\n" and "warning\n" in self.text("err"))
        so_far = self.fanmill("logs", "last.1")
        self.assertEqual((so_far.stdout, so_far.stderr), ("one\n", "warning\n"))
        self.restart("ventilator")
        self.go()
        self.assertEqual(logs.wait(PATIENCE_S), 1, self.text("err"))
        self.assertEqual(self.text("out"), "one\ntwo\n")
        self.assertEqual(self.text("err").splitlines().count("warning"), 1)
        self.assertIn("task 1: exit code 4", self.text("err"))
        self.assertEqual(self.fanmill("logs", f"{batch}.1", code=1).stdout, "one\ntwo\n")

    def test_logs_prints_the_same_bytes_as_results(self):  # R157
        noise = "head -c 5000000 /dev/urandom"
        batch = self.one_task(f"{noise}; {noise} >&2; {WAIT}; {noise}; {noise} >&2")
        logs = self.follow(f"{batch}.1")
        self.until(lambda: (self.folder / "err").stat().st_size >= 5000000)
        self.go()
        self.assertEqual(logs.wait(PATIENCE_S), 0)
        results = subprocess.run(["fanmill", "results", str(batch)], env=self.env, check=True,
                                 capture_output=True, timeout=PATIENCE_S)
        self.assertEqual(len(results.stdout), 10000000)
        self.assertTrue((self.folder / "out").read_bytes() == results.stdout)
        self.assertTrue((self.folder / "err").read_bytes().endswith(results.stderr))

    def test_logs_prints_a_new_attempt_from_its_start(self):
        script = f"if [ -e go ]; then echo second attempt; else echo first; {WAIT}; exit 1; fi"
        batch = self.one_task(script, "--retries", "1")
        logs = self.follow(f"{batch}.1")
        self.until(lambda: self.text("out") == "first\n")
        self.go()
        self.assertEqual(logs.wait(PATIENCE_S), 0)
        self.assertEqual(self.text("out"), "first\nsecond attempt\n")
        self.assertRegex(self.text("err"), "has started again|has ended with another output")

    def test_logs_ends_with_the_cancel_of_its_batch(self):
        batch = self.one_task(f"echo one; {WAIT}")
        logs = self.follow(f"{batch}.1")
        self.until(lambda: self.text("out") == "one\n")
        self.fanmill("cancel", batch)
        self.assertEqual(logs.wait(PATIENCE_S), 3, self.text("err"))

    def test_logs_prints_the_earlier_attempts_of_a_task_and_of_its_retry(self):  # R295
        script = f"""echo try $FANMILL_ATTEMPT; [ -e mended ] && exit
            [ $FANMILL_ATTEMPT = 1 ] && seq 100000 || {WAIT}; exit 7"""
        batch = self.one_task(script, "--retries", "1")
        first = "try 1\n" + "".join(f"{number}\n" for number in range(1, 100001))
        self.until(lambda: self.fanmill("logs", batch).stdout == "try 2\n")
        self.assertIn(f"fanmill logs --all {batch}.1", self.fanmill("logs", batch).stderr)
        self.until(lambda: re.search(rf"task {batch}.1: attempt 2 on \S+ is running",
                                     self.fanmill("status", batch).stdout))
        self.assertTrue(self.fanmill("logs", "--attempt", "1", batch).stdout == first)
        self.assertTrue(self.fanmill("logs", "--all", batch).stdout == first + "try 2\n")
        self.assert_refused(2, "are: 1-2", "logs", "--attempt", "3", batch)
        self.go()
        self.fanmill("wait", batch, code=1)
        (self.folder / "mended").touch()
        self.fanmill("retry", "--wait", batch)
        for name in batch, batch + 1:
            logs = self.fanmill("logs", "--all", name)
            self.assertTrue(logs.stdout == first + "try 2\ntry 1\n")
            self.assertEqual(re.findall(r"task (\d+).1, attempt (\d) on \S+: (.*)", logs.stderr),
                             [(str(batch), "1", "exit code 7"), (str(batch), "2", "exit code 7"),
                              (str(batch + 1), "1", "ok")])

    def test_status_names_the_attempt_of_a_late_success(self):
        batch = self.submit("--retries", "1", "sh", "-c", "[ $0$FANMILL_ATTEMPT != b1 ]",
                            ":::", "a", "b")
        self.fanmill("wait", batch)
        self.assertRegex(self.fanmill("status", batch).stdout,
                         rf"task {batch}.2: attempt 2 on \S+ has succeeded")
        (task,) = self.objects("status", batch, "--json")[0]["attempts"]
        self.assertEqual((task["task"], task["attempt"], task["state"]), (2, 2, "ok"))

    def test_logs_prints_the_output_of_a_cancelled_task(self):  # R292
        script = f"trap 'echo last; exit 1' TERM; echo $0; {WAIT}"
        batch = self.submit("sh", "-c", script, ":::", "a", "b", "c")
        for number, value, name, code in (1, "a", f"{batch}.1", 1), (2, "b", batch, 3):
            task = f"{batch}.{number}"
            logs = self.follow(task)
            self.until(lambda: self.text("out") == f"{value}\n")
            self.assertIn(f"(fanmill logs {batch}.", self.fanmill("cancel", name).stderr)
            self.assertEqual(logs.wait(PATIENCE_S), code, self.text("err"))
            self.assertEqual(self.text("out"), f"{value}\nlast\n")
            self.assertEqual(self.fanmill("logs", task, code=code).stdout, f"{value}\nlast\n")

    def test_a_log_of_the_cluster_outranks_a_task_of_the_same_name(self):
        self.env["FANMILL_STATE"] = str(self.folder / "state")
        (self.folder / "state/log").mkdir(parents=True)
        for name in ("127.1", "10.0.0.5", "node1.lan", "12"):
            (self.folder / f"state/log/{name}.log").write_text(name)
            self.assertEqual(self.fanmill("logs", name).stdout, name)
        self.assert_refused(2, "no log of '10.0.0.6'", "logs", "10.0.0.6")
        self.assert_refused(2, "no log of '1.1'", "logs", "--host", "1.1")
        self.assert_refused(2, "fanmill logs 13.TASK", "logs", "13")
        self.assert_refused(2, "no batch 1", "logs", "1.1")
        self.assert_refused(2, "one task", "logs", "1.1-2")
        self.assert_refused(2, "-f follows only", "logs", "-f", "sink")

    def test_results_prints_the_chosen_tasks(self):  # R161
        script = f"echo $0; [ $0 = 9 ] && {WAIT}; [ $(($0 % 3)) != 0 ]"
        batch = self.submit("--array", "1-9", "sh", "-c", script)
        self.assertEqual(self.fanmill("results", "-k", "last.2,4-5").stdout, "2\n4\n5\n")
        self.assertEqual(self.fanmill("results", "--failed", f"{batch}.1-4", code=1).stdout, "3\n")
        self.go()
        self.fanmill("wait", batch, code=1)
        self.assertEqual(self.fanmill("results", "--failed", "-k", "--tag", batch, code=1).stdout,
                         "3\t3\n6\t6\n9\t9\n")
        self.assert_refused(2, "no task 10", "results", f"{batch}.10")
        self.fanmill("prune", "last")
        for command in ("results", "logs", "ps"):
            self.assert_refused(5, "were deleted", command, f"{batch}.1")

    def test_tasks_of_a_retry_keep_their_numbers(self):  # R158
        script = "echo $FANMILL_TASK_ID; [ $(($0 % 3)) != 0 ]"
        self.fanmill("submit", "--wait", "--array", "1-9", "sh", "-c", script, code=1)
        retry = int(self.fanmill("retry", "last").stdout)
        results = self.objects("results", "-k", "--json", retry, code=1)
        self.assertEqual([task["task"] for task in results], [3, 6, 9])
        self.assertEqual(self.fanmill("results", f"{retry}.6", code=1).stdout, "6\n")
        self.assertEqual(self.fanmill("logs", f"{retry}.9", code=1).stdout, "9\n")
        self.assertEqual(self.objects("ps", f"{retry}.6", "--json")[0]["task"], 6)
        self.assert_refused(2, "no task 1", "logs", f"{retry}.1")
        self.kill("ventilator")
        self.assert_refused(5, "ventilator", "results", retry)

    def test_a_retry_keeps_its_numbers_after_a_restart_of_the_controller(self):  # R158
        script = f"[ $0 = 1 ] && exit; [ -e again ] || exit 1; {WAIT}; echo $0"
        self.fanmill("submit", "--wait", "--array", "1-3", "sh", "-c", script, code=1)
        (self.folder / "again").touch()
        retry = int(self.fanmill("retry", "last").stdout)
        self.table_with([f"{retry}.2", f"{retry}.3"])
        # The book does not record that the batch is a retry; only the ventilator knows that.
        self.kill("ventilator")
        self.restart("controller")
        self.assert_refused(5, "cannot read the task numbers", "cancel", f"{retry}.2")
        self.start_server("ventilator")
        self.until(lambda: self.fanmill("cancel", f"{retry}.2", code=None).returncode == 0)
        self.go()
        self.assertEqual(self.fanmill("results", retry, code=1).stdout, "3\n")


if __name__ == "__main__":
    harness.main()
