"""Pipelines with --after-each, and retries with more memory, while servers are killed."""
from support import harness
from support.cluster import SERVERS, ClusterTest

# STAGE NUMBER: each task notes its start and its success. Task 7 of the first stage fails, and the
# other tasks of that stage wait for the file that the test creates for their block of 20.
STAGE = """
echo "start $1 $2" >> log
if [ "$1" = 1 ]; then
  [ "$2" != 7 ] || [ -e mended ] || exit 1
  until [ -e "go$((($2 - 1) / 20))" ]; do sleep 0.02; done
fi
echo "end $1 $2" >> log
"""


class PipelineTest(ClusterTest):
    slots = 4

    def stage(self, number, tasks, *options):
        return self.submit("--array", f"1-{tasks}", *options, "--", "sh", "stage.sh", number, "{}")

    def log(self):
        path = self.folder / "log"
        return path.read_text().splitlines() if path.exists() else []

    def ends(self, batch, code):
        return {row["task"]: (row["status"], row.get("stderr", ""))
                for row in self.objects("results", "--json", batch, code=code)}

    def test_three_stages_keep_their_order_when_each_server_is_killed(self):  # R170
        (self.folder / "stage.sh").write_text(STAGE)
        first = self.stage(1, 80, "--max-running", 2)
        second = self.stage(2, 80, "--after-each", first)
        third = self.stage(3, 81, "--after-each", second)
        for block, role in enumerate(SERVERS):
            (self.folder / f"go{block}").touch()
            self.until(lambda: f"end 3 {block * 20 + 10}" in self.log())
            self.restart(role)
        (self.folder / "go3").touch()

        expected = dict.fromkeys(range(1, 81), ("ok", ""))
        self.assertEqual(self.ends(second, 1),
                         {**expected, 7: ("cancelled", f"task 7 of batch {first} failed")})
        ends = self.ends(third, 1)
        # The sink lists a cancelled task as failed, and after a restart it may be the only source.
        self.assertRegex(ends[7][1], f"^task 7 of batch {second} (was cancelled|failed)$")
        self.assertEqual(ends, {**expected, 7: ("cancelled", ends[7][1]),
                                81: ("cancelled", f"batch {second} has no task 81")})
        log = self.log()
        for index, line in enumerate(log):
            event, stage, task = line.split()
            if event == "start" and stage != "1":
                self.assertIn(f"end {int(stage) - 1} {task}", log[:index])
        self.assertIn(f"task 7: cancelled: task 7 of batch {first} failed",
                      self.fanmill("wait", second, code=1).stderr)
        self.fanmill("verify", "--state", self.folder / "state")

        (self.folder / "mended").touch()
        again = int(self.fanmill("retry", first).stdout)
        follower = int(self.fanmill("retry", "--after-each", again, second).stdout)
        self.assertEqual(self.ends(follower, 0), {7: ("ok", "")})

    def test_only_a_failed_earlier_task_needs_its_retry_first(self):
        for command, needs_retry in (("false", True), ("true", False)):
            first = self.submit(command, ":::", 1)
            self.fanmill("wait", first, code=int(needs_retry))
            said = self.fanmill("submit", "--wait", "--after-each", first, "true", ":::", 1, 2,
                                code=1).stderr
            self.assertEqual(f"retry those of batch {first} first" in said, needs_retry, said)

    def test_a_retry_waits_only_for_the_earlier_tasks_that_have_not_succeeded(self):  # R170
        first = self.submit("--array", "1-4", "--shell", "--", "test {} = 1 || test -e ok{}")
        second = self.submit("--array", "1-4", "--after-each", first, "--shell", "--",
                             "test {} != 1 && test {} != 2 || test -e mended")
        self.fanmill("wait", second, code=1)
        for name in ("ok2", "ok3", "mended"):
            (self.folder / name).touch()
        once = int(self.fanmill("retry", f"{first}.2").stdout)
        self.fanmill("wait", once)
        again = int(self.fanmill("retry", "--hold", f"{first}.3").stdout)
        self.assert_refused(2, f"task {first}.4,", "retry", "--after-each", again, second)
        follower = int(self.fanmill("retry", "--after-each", again, f"{second}.1-3").stdout)
        self.fanmill("start", again)
        # Task 2 has succeeded only in a batch that `again` does not repeat.
        self.assertEqual(self.ends(follower, 0), dict.fromkeys((1, 2, 3), ("ok", "")))

    def test_a_retry_follows_a_retry_whose_original_is_deleted(self):  # R170
        first = self.submit("--array", "1-2", "--shell", "--", "test {} = 1 || test -e mended")
        second = self.submit("--array", "1-2", "--after-each", first, "--shell", "--",
                             "test -e mended # {}")
        self.fanmill("wait", second, code=1)
        (self.folder / "mended").touch()
        again = int(self.fanmill("retry", first).stdout)
        self.fanmill("prune", first)
        done = self.fanmill("retry", "--after-each", again, second)
        self.assertEqual(self.ends(int(done.stdout), 0), {1: ("ok", ""), 2: ("ok", "")})

    def test_a_batch_follows_one_that_the_ventilator_has_forgotten(self):  # R170
        first = self.submit("--array", "1-5", "--shell", "--", "test {} = 1 || test {} = 3")
        self.fanmill("wait", first, code=1)
        retry = int(self.fanmill("retry", first).stdout)
        self.fanmill("wait", retry, code=1)
        self.restart("ventilator")
        ends = self.ends(self.submit("--array", "1-3", "--after-each", first, "true"), 1)
        self.assertEqual(ends, {1: ("ok", ""), 3: ("ok", ""),
                                2: ("cancelled", f"task 2 of batch {first} failed")})
        ends = self.ends(self.submit("--array", "1-2", "--after-each", retry, "true"), 1)
        self.assertEqual(ends, {1: ("cancelled", f"batch {retry} has no task 1"),
                                2: ("cancelled", f"task 2 of batch {retry} failed")})

    def test_deleted_results_matter_only_if_a_task_has_failed(self):  # R170
        good = self.submit("--array", "1-2", "true")
        mixed = self.submit("--array", "1-2", "--shell", "--", "test {} = 1")
        self.fanmill("wait", good)
        self.fanmill("wait", mixed, code=1)
        self.fanmill("prune", good, mixed)
        self.fanmill("wait", self.submit("--array", "1-2", "--after-each", good, "true"))
        follower = self.submit("--array", "1-2", "--hold", "--after-each", mixed, "true")
        last = self.submit("--array", "1-1", "--after", follower, "true")
        self.fanmill("start", follower)
        self.assertEqual(set(self.ends(follower, 1).values()),
                         {("cancelled", f"the results of batch {mixed} were deleted")})
        self.assertIn(f"because batch {follower} failed", self.fanmill("wait", last, code=3).stderr)


class MoreMemoryTest(ClusterTest):
    def test_kills_are_counted_across_a_restart(self):  # R167
        # The third attempt has the largest size, so its kill is the only failure.
        batch = self.submit("--array", "1-1", "--memory", "10M,40M", "--shell", "--", """
            : {}; echo start >> log
            if [ "$(wc -l < log)" = 2 ]; then until [ -e go ]; do sleep 0.02; done; fi
            kill -9 $$""")
        log = self.folder / "log"
        self.until(lambda: log.exists() and log.read_text().count("start") == 2)
        self.restart("ventilator", "sink")
        (self.folder / "go").touch()
        [row] = self.objects("results", "--json", batch, code=1)
        self.assertEqual((row["status"], row["code"], row["attempt"]), ("signalled", 9, 3))
        self.fanmill("verify", "--state", self.folder / "state")


if __name__ == "__main__":
    harness.main()
