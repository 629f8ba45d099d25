"""All views give the same account of a batch, however it has ended. R234"""
import json
import os
import re
import sys

from support import harness
from support.cluster import ClusterTest
from support.dashboard import Dashboard

# The first call takes the only slot until the executor has withdrawn the others. With an argument,
# that call then ends its process, which fails its task.
WITHDRAWING = """
import os, sys, time, fanmill
def await_file(name, crashes=False):
    while not os.path.exists(name):
        time.sleep(0.02)
    if crashes:
        os._exit(7)
with fanmill.Executor(cluster=fanmill.connect()) as executor:
    futures = [executor.submit(await_file, os.path.abspath("end"), i == 0 and len(sys.argv) > 1)
               for i in range(20)]
    await_file("cancel")
    for future in reversed(futures[1:]):
        future.cancel()
"""
REPORTING = "import fanmill, json; print(json.dumps(vars(fanmill.connect().batch({}).report())))"
ENDS = ("ok", "failed", "cancelled")


class Counts(ClusterTest):
    slots = 1

    def setUp(self):
        super().setUp()
        self.env["PYTHONPATH"] = str(harness.BUILD / "python")
        self.start("dashboard", "fanmill", "dashboard", "--port", "0")
        address = self.until(lambda: re.search(r"http://.+/#\w{32}", self.log("dashboard")))
        self.dashboard = Dashboard(address[0])

    def test_all_views_agree_on_batches_of_commands(self):
        # A value is the exit code of its task, and "w" waits for the halt.
        for options, values, code, headline, counts in (
                ([], "001", 1, "1 of 3", (2, 1, 0)),
                (["--hold"], "00", 3, "Cancelled", (0, 0, 2)),
                (["--halt", "now,fail=1"], "01w", 3, "Halted", (1, 1, 1)),
                (["--halt", "now,success=1"], "10w", 0, "Halted", (1, 1, 1))):
            with self.subTest(options=options):
                batch = self.submit(*options, "--shell", "[ {} != w ] || sleep 600; exit {}",
                                    ":::", *values)
                if "--hold" in options:
                    self.fanmill("cancel", batch)
                self.assert_views(batch, code, headline, *counts)

    def test_no_view_counts_a_withdrawn_task(self):
        self.withdraw()
        self.assertRegex(self.progress_line(), r"(?<!\d)0 done(?!.*failed)")
        ok, withdrawn = self.finish()
        self.assert_views(1, 0, "succeeded", ok, 0, 0, withdrawn)
        self.assertNotIn("kind of failure", self.dashboard.get("/state"))

    def test_withdrawn_tasks_do_not_hide_a_failure(self):
        self.withdraw("crash")
        ok, withdrawn = self.finish()
        self.assert_views(1, 1, "1 of ", ok, 1, 0, withdrawn)
        self.assertRegex(self.fanmill("wait", 1, code=1).stderr, "task 1: .*7")

    def test_retry_does_not_guess_the_withdrawn_tasks(self):
        self.withdraw()
        self.fanmill("cancel", "1.1")
        self.finish()
        self.assertIn("name the tasks", self.fanmill("retry", 1, code=2).stderr)

    def withdraw(self, *words):
        self.start("program", sys.executable, "-c", WITHDRAWING, *words)
        self.until(lambda: [(each["tasks"], each["out"] > 0)
                            for each in self.objects("list", "--json")] == [(20, True)])
        (self.folder / "cancel").touch()
        self.until(lambda: "withdrawn" in self.objects("status", 1, "--json")[0])

    def finish(self):
        """Returns the numbers of ok and of withdrawn tasks. Some calls were too late to cancel."""
        (self.folder / "end").touch()
        self.fanmill("wait", 1, code=None)
        [status] = self.objects("status", 1, "--json")
        return status["ok"], status["withdrawn"]

    def assert_views(self, batch, code, headline, ok, failed, cancelled, withdrawn=0):
        tasks = ok + failed + cancelled
        # The sink deletes the results that an Executor has read.
        for command in ["wait"] if withdrawn else ["wait", "results"]:
            said = self.fanmill(command, batch, code=code).stderr
            self.assertEqual(re.findall(r"(\d+) of (\d+) tasks? failed", said),
                             [(str(failed), str(tasks))] if failed else [])
            self.assertNotIn(": cancelled", said)
        self.assertEqual(self.fanmill("status", batch, "--word").stdout,
                         "failed\n" if code else "success\n")
        self.assertRegex(self.fanmill("list").stdout,
                         rf"(?m)^ *{batch} +\w+ +{tasks} +{ok} +{failed} ")
        listed = [each["batch"] for each in self.objects("list", "--failed", "--json")]
        self.assertEqual(batch in listed, failed > 0)

        expected = dict(tasks=tasks, ok=ok, failed=failed, cancelled=cancelled, withdrawn=withdrawn)
        for name, view, keys in self.records_of(batch):
            with self.subTest(view=name):
                self.assertEqual({key: view.get(key, 0) for key in keys},
                                 {key: expected[key] for key in keys})
        for words in ("report", batch), ("verify", "--state", "state", batch):
            self.assertIn(f"{ok} ok, {failed} failed, {cancelled} cancelled",
                          self.fanmill(*words).stdout)
        self.fanmill("report", batch, "--html", "page")
        page = (self.folder / "page").read_text()
        self.assertIn(headline, re.search("(?s)<h1.*?</h1>", page)[0])
        self.assertEqual(sum(map(int, re.findall(r"<td class=big>(\d+)<", page))), failed)

        held = self.submit("--hold", "true", ":::", 1)  # It keeps the retries from running.
        for options, repeated in ([], failed), (["--cancelled"], failed + cancelled):
            retry = self.fanmill("retry", *options, "--after-any", held, batch, code=None)
            if withdrawn and failed and "task 1 of batch 1 is deleted" in retry.stderr:
                continue  # A slow run loses that value before the batch ends. R203
            self.assertEqual(retry.returncode, 0, retry.stderr)
            self.assertNotIn("not repeated", retry.stderr)
            self.assertEqual(self.drop(int(retry.stdout)) if retry.stdout else 0, repeated)

    def drop(self, batch):
        """Cancels the batch, and returns the number of its tasks."""
        self.fanmill("cancel", batch)
        self.fanmill("wait", batch, code=3)
        return self.objects("status", batch, "--json")[0]["tasks"]

    def records_of(self, batch):
        """Yields the name, the counts and the promised keys of each view for programs."""
        [status] = self.objects("status", batch, "--json")
        yield "status", status, ("tasks", *ENDS, "withdrawn")
        yield "causes", {"failed": sum(each["failed"] for each in status["failures"])}, ["failed"]
        yield "report", json.loads(self.fanmill("report", batch, "--json").stdout), ("tasks", *ENDS)
        proofs = json.loads(self.fanmill("verify", "--state", "state", "--json", batch).stdout)
        yield "verify", proofs["batches"][0], ("tasks", *ENDS, "withdrawn")
        self.start(f"python{batch}", sys.executable, "-c", REPORTING.format(batch)).wait()
        yield "Python", json.loads(self.log(f"python{batch}")), (*ENDS, "withdrawn")
        [shown] = self.until(lambda: [each for each in self.dashboard.state()["batches"]
                                      if each["batch"] == batch and each["ended"]])
        yield "dashboard", shown, ("tasks", "ok", "failed")
        if "started" in shown:
            attempts = self.dashboard.state()["failed_attempts"]
            yield "failed attempts", {"failed": attempts - status["retried"]}, ["failed"]
        metrics = re.findall(rf'tasks_total{{batch="{batch}",status="(\w+)"}} (\d+)',
                             self.dashboard.get("/metrics"))
        yield "metrics", {end: int(count) for end, count in metrics}, ENDS

    def progress_line(self):
        screen, terminal = (self.enterContext(open(end, "r+b", 0)) for end in os.openpty())
        os.set_blocking(screen.fileno(), False)
        self.start("wait", "fanmill", "wait", "--progress", "1", stderr=terminal,
                   env={**self.env, "TERM": "xterm"})
        return self.until(lambda: re.search(r"\d+ done.*", (screen.read() or b"").decode()))[0]


if __name__ == "__main__":
    harness.main()
