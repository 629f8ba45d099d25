"""fanmill retry repeats tasks with their numbers and values. R158"""
import random

from support import harness
from support.cluster import SERVERS, ClusterTest
from support.harness import BUILD, PATIENCE_S

# A task prints its numbers and its value, and fails if a file of that name is in $BAD.
REPORT = 'echo {#} $FANMILL_TASK_ID {}; test ! -e "$BAD"/{}'
AWAIT_GO = "until test -e go; do sleep 0.02; done"


class RetryTest(ClusterTest):
    def mark_bad(self, name, values):
        (self.folder / name).mkdir()
        for value in values:
            (self.folder / name / value).touch()
        return f"--env=BAD={name}"

    def ran(self, *words, code=0, stdin=""):
        """Returns the sorted lines that the command prints."""
        return sorted(self.fanmill(*words, code=code, stdin=stdin).stdout.splitlines())

    def restart_all(self):
        self.kill("node1")
        self.restart(*SERVERS)
        self.start_worker("node1", self.slots)

    def refuses(self, text, *words):
        lines = self.fanmill("retry", *words, code=2).stderr.splitlines()
        self.assertEqual(len(lines), 1, lines)
        self.assertIn(text, lines[0])

    def test_exactly_the_failed_tasks_run_again_after_a_restart_of_all_parts(self):
        chance = random.Random(1)
        first = chance.sample(range(1, 5001), 2000)
        second = chance.sample(first, 300)

        def bad(name, numbers):
            return self.mark_bad(name, (f"v {n * 7}" for n in numbers))

        def lines(numbers):
            return sorted(f"{n} {n} v {n * 7}" for n in numbers)

        self.submit(bad("a", first), "--shell", REPORT,
                    stdin="".join(f"v {n * 7}\n" for n in range(1, 5001)))
        self.fanmill("wait", 1, code=1)
        self.restart_all()
        self.assertEqual(self.fanmill("retry", bad("b", second), 1).stdout, "2\n")
        self.assertEqual(self.ran("results", 2, code=1), lines(first))
        self.restart_all()
        self.assertEqual(self.ran("retry", "--wait", bad("c", []), 2), lines(second))
        nothing = self.fanmill("retry", "last")
        self.assertEqual(nothing.stdout, "")
        self.assertIn("batch 3: no task has failed", nothing.stderr)

    def test_tables_keep_their_names_and_outputs_show_the_numbers(self):
        self.fanmill("submit", "--wait", "--csv", "--header", "--shell",
                     "echo {#} {city}; exit {code}", stdin='city,code\nx,0\n"a,b",1\n', code=1)
        [task] = self.objects("retry", "--wait", "--output=jsonl", "--joblog=log", 1, code=1)
        self.assertEqual(task["stdout"], "2 a,b\n")
        logged = (self.folder / "log").read_text().splitlines()[1].split("\t")
        self.assertEqual((logged[0], logged[-1]), ("2", "sh -c 'echo 2 a,b; exit 1'"))

    def test_an_empty_name_replaces_the_old_one(self):
        self.fanmill("submit", "--wait", "--name=old", "true", ":::", "a")
        self.fanmill("retry", "1.1")
        self.fanmill("retry", "--name", "", "1.1")
        names = {batch["batch"]: batch["name"] for batch in self.objects("list", "--json")}
        self.assertEqual(names, {1: "old", 2: "old", 3: ""})

    def test_named_tasks_of_an_array_run_however_they_ended(self):
        self.fanmill("submit", "--wait", "--array", "10-100:10", self.mark_bad("a", ["30", "90"]),
                     "--shell", REPORT, code=1)
        self.assertEqual(self.ran("retry", "--wait", "1.2-3,7", code=1),
                         ["2 2 20", "3 3 30", "7 7 70"])
        self.assertEqual(self.ran("retry", "--wait", "2.7"), ["7 7 70"])
        self.assertEqual(self.ran("retry", "--wait", "--failed", "1.1-5", code=1), ["3 3 30"])
        self.assertIn("echo 9 ", self.ran("retry", "--dry-run", 1)[1])
        self.refuses("4", "2.4")
        self.refuses("11", "1.11")
        self.refuses("99", "99")
        self.refuses("--timeout", "--timeout=soon", 1)
        self.fanmill("prune", 1)
        self.refuses("batch 1", 1)
        self.assertEqual(self.submit("true", ":::", "x"), 5)

    def test_a_tool_gets_the_same_values(self):
        (self.folder / "tool.py").write_text(
            "import fanmill, os\n"
            "def work(value):\n"
            "    assert value.decode() != os.environ['BAD']\n"
            "    return value.upper()\n"
            "fanmill.serve(work)\n")
        self.fanmill("submit", "--wait", "--env=BAD=b", f"--env=PYTHONPATH={BUILD}/python",
                     "--tool", "python3", "tool.py", ":::", "a", "b", "c", code=1)
        self.assertEqual(self.ran("retry", "--wait", "--tag", "--env=BAD=", 1), ["b\tB"])

    def test_a_running_batch_gives_its_failed_tasks_and_a_cancelled_one_the_rest(self):
        self.submit("--shell", f"test {{}} = 1 || {AWAIT_GO}; echo {{#}}; test -e go",
                    ":::", 1, 2, 3, 4)
        self.until(lambda: self.fanmill("retry", "--dry-run", 1).stdout)
        self.refuses("task 1.4 has not ended", "1.1,4")
        held = self.fanmill("retry", "--hold", 1)
        self.assertIn("more tasks may fail", held.stderr)
        self.fanmill("cancel", 1)
        (self.folder / "go").touch()
        self.fanmill("start", 2)
        self.assertEqual(self.ran("results", 2), ["1"])
        self.assertIn("3 cancelled tasks", self.fanmill("retry", "--dry-run", 1).stderr)
        self.assertEqual(self.ran("retry", "--wait", "--cancelled", 1), ["2", "3", "4"])
        self.assertEqual(self.ran("retry", "--wait", "2.1"), ["1"])  # It does not copy --hold.

    def test_a_cancelled_task_has_stopped_before_its_retry_starts(self):
        script = ("test -e began && exec test -e stopped; trap 'touch term' TERM; touch began; "
                  "until [ -e go ]; do sleep 0.02; done; touch stopped # {}")
        self.submit("--grace", "10m", "--shell", script, ":::", 1)
        self.until((self.folder / "began").exists)
        self.start("cancel", "fanmill", "cancel", "1")
        self.until((self.folder / "term").exists)
        self.until(lambda: '"stopping"' in self.fanmill("ps", "1.1", "--json", code=None).stdout)
        retry = self.start("retry", "fanmill", "retry", "--wait", "--cancelled", "1")
        self.until(lambda: "to confirm" in (self.folder / "retry.log").read_text())
        (self.folder / "go").touch()
        self.assertEqual(retry.wait(PATIENCE_S), 0, self.logs())

    def test_options_stay_unless_they_are_typed(self):
        self.fanmill("submit", "--wait", "--timeout=50ms", "--retries=1", "--retry-delay=0",
                     "--shell", "test -e go || sleep 60; exit {}", ":::", 7, code=1)
        [kept] = self.objects("retry", "--wait", "--output=jsonl", 1, code=1)
        self.assertEqual((kept["status"], kept["attempt"]), ("timed_out", 2))
        (self.folder / "go").touch()
        [new] = self.objects("retry", "--wait", "--output=jsonl", "--timeout=1h", "--retry-on=9",
                             1, code=1)
        self.assertEqual((new["status"], new["attempt"]), ("failed", 1))

    def test_too_many_ranges_are_refused_with_a_part_that_fits(self):
        self.fanmill("submit", "--wait", "--array=1-1200", "--shell", "exit $(({} % 2))", code=1)
        # The numbers share 1 MiB with the variables. These leave room for about half of them.
        large = [f"--env=V{n}={'x' * 104_676}" for n in range(10)]
        refusal = self.fanmill("retry", *large, 1, code=2).stderr
        self.assertIn("600 separate ranges", refusal)
        part = refusal.split("fanmill retry ")[1].split()
        commands = self.ran("retry", "--dry-run", *large, *part)
        self.assertEqual(2 * len(commands) - 1, int(part[-1].split("-")[1]))
        self.assertEqual(self.fanmill("retry", "--hold", *large, *part).stdout, "2\n")

    def test_only_the_time_of_a_success_replaces_a_declared_cost(self):
        self.fanmill("submit", "--wait", "--expect={2}", "--shell", "exit {1}",
                     ":::", 0, 1, ":::+", "2h", "3h", code=1)
        measured = self.objects("results", "-k", "--json", 1, code=1)[0]["run_s"]

        def expected(*words):
            tasks = self.objects("retry", "--wait", "-k", "--output=jsonl", *words, code=1)
            return [task["expected_s"] for task in tasks]

        self.assertEqual(expected("1.1-2"), [measured, 3 * 3600])
        self.assertEqual(expected("--expect=5s", "1.1-2"), [5, 5])


if __name__ == "__main__":
    harness.main()
