"""The order of a run, its failures and interruptions, and its report."""
import json
import signal

from support import harness
from support.pipeline import PipelineTest, stage, task

AWAIT_GO = "until [ -e $TOP/go ] || [ ! -e $TOP ]; do sleep 0.02; done"
HELD = (stage("a", "echo a; :>a", None, "a")
        + stage("b", f"touch $TOP/held; {AWAIT_GO}; echo b; :>b", "a", "b")
        + stage("c", "echo c", "b"))


class RunTest(PipelineTest):
    def test_the_critical_path_starts_first(self):
        self.begin(task("short", "echo short", expect=5) + task("head", "echo head", expect=1)
                   + task("tail", expect=9, after="head"))
        self.assertRegex(self.pipeline("plan", "-j", "2"), r"15\S* s of work, 10\S* s on 2 slots")
        self.assertEqual(self.pipeline("run", "-j", "1"), "head\nshort\n")

    def test_a_continued_line_keeps_a_first_letter_that_is_not_ascii(self):
        self.begin('[[stage]]\nname = "a"\nrun = """echo \\\n  été \\\n  Ж \\\n  あ"""')
        self.assertEqual(self.pipeline("run"), "été Ж あ\n")

    def test_a_chain_keeps_its_slot(self):
        self.begin(task("s", "echo s", expect="5s", stage="side") + task("a", "echo a", expect="1s")
                   + task("b", "echo b", expect="9s", after="a", stage="last"))
        # A slot that idles for half a second may go to "s", so only a quicker run counts.
        self.until(lambda: self.is_quick("run", "-j1"))
        self.assertEqual(self.stdout.split(), ["a", "b", "s"])

    def is_quick(self, *words):
        self.stdout = self.pipeline(*words)
        return json.loads(self.pipeline("report", "--json"))["elapsed_s"] < 0.5

    def test_a_task_in_a_retry_delay_leaves_its_slot_to_others(self):
        self.begin(task("a", "false", expect="9s", retries=1, retry_delay="1h")
                   + task("b", ": >t", None, "t"))
        process = self.start("run", "-j1")
        self.until((self.work / "t").exists)
        process.terminate()
        self.finish(process, 143)

    def test_a_script_may_fill_its_line(self):
        sizes = {"a": 2**17 - 1, "b": 2**17, "c": 2**20 - 100}
        self.begin("".join(task(name, f"echo $# '{'x' * (size - 15)}{{}}' >{name}", None, name)
                           for name, size in sizes.items()))
        self.assert_runs(3)
        for name, size in sizes.items():
            self.assertTrue(self.shell(f"cat {name}") == "0 " + "x" * (size - 15) + "{}\n", name)

    def test_no_task_replaces_the_file(self):
        self.begin(stage("a", ": >p.toml", None, "p.toml"))
        self.pipeline("run", code=2)
        self.assertIn("would replace 'p.toml'", self.stderr)

    def test_a_task_starts_while_the_stage_above_still_runs(self):
        for returned in ("o/{}/x", "o/{}/", "o/{}/*"):
            self.begin(stage("a", f"[ {{}} = 10 ] || {AWAIT_GO}; :>o/{{}}/x", None, returned,
                             values=[1, 10])
                       + stage("b", "touch $TOP/go", "o/{}/x", values=[1, 10]))
            self.assert_runs(4, "-j", "2")

    def test_a_failure_stops_only_its_dependents_although_an_old_product_exists(self):
        self.begin(stage("a", "[ {} = 1 ] && :>o/{}", None, "o/{}", values=[1, 2])
                   + stage("b", "echo {}", "{}", each="o/*") + stage("c", "echo c", "o"),
                   "mkdir o; touch o/2")
        self.assertEqual(self.pipeline("run", code=1), "o/1\n")
        self.assertIn("a:2 failed: exit code 1", self.stderr)

    def test_the_expected_time_follows_slots_and_limits(self):
        for keys, time in ({}, "20.0 s"), ({"max_running": 2}, "30.0 s"), ({"cpus": 3}, "50.0 s"):
            self.begin(stage("a", ": {}", array="1-5", expect="10s", **keys))
            self.assertIn(f" {time} on 4 slots", self.pipeline("plan", "-j4"))

    def test_a_stage_may_have_more_tasks_than_its_window(self):
        self.begin(stage("a", ": {}", array="1-10200", scratch=False))
        self.patience_s = None  # A sanitizer may need minutes, and ctest ends a hang.
        self.assert_runs(10200)

    def test_a_forgotten_input_fails_its_task(self):
        self.begin(stage("a", "cat in"), "touch in")
        self.pipeline("run", code=1)

    def hold(self):
        self.begin(HELD)
        run = self.start("run")
        self.until((self.top / "held").exists)
        return run

    def test_ctrl_c_keeps_the_products_of_the_running_task(self):
        run = self.hold()
        run.send_signal(signal.SIGINT)
        self.assertIn("Ctrl-C", run.stderr.readline())
        (self.top / "go").touch()
        self.assertEqual(self.finish(run, -signal.SIGINT), "a\nb\n")
        self.assertEqual(self.pipeline("run"), "c\n")

    def test_a_second_run_is_refused_until_the_first_is_killed(self):
        run = self.hold()
        self.pipeline("run", code=2)
        self.assertIn(str(run.pid), self.stderr)
        self.until(lambda: self.plan() == "b new")
        run.kill()
        self.finish(run, -signal.SIGKILL)
        (self.top / "go").touch()
        self.assertEqual(self.pipeline("run"), "b\nc\n")

    def test_the_times_of_the_chain_add_up(self):
        self.begin(HELD, "touch ../go")
        for ids in ("abc", "c"):
            self.pipeline("run", "-j", "3")
            report = json.loads(self.pipeline("report", "--json"))
            chain = report["chain"]
            self.assertEqual(([link["id"] for link in chain], report["slots"]), (list(ids), 3))
            times = [link[key] for link in chain for key in ("waited_s", "run_s", "overhead_s")]
            self.assertGreaterEqual(min(times), 0)
            self.assertAlmostEqual(sum(times), report["elapsed_s"], 4)
            for key in ("work_s", "critical_path_s"):
                self.assertAlmostEqual(sum(link["run_s"] for link in chain), report[key], 4)

    def test_numbers_keep_their_usual_digits(self):
        values = [0.0, 0.0001, 1e-05, 100000.0, -7]
        self.begin(stage("a", "echo {}", values=values))
        self.assertCountEqual(self.pipeline("run").split(), map(str, values))

    def test_names_stay_text(self):
        names = ["a b", "*", "[x]", "x\\", "\n", "\udcff", "{}", "$(exit)", "'", '"', "\x1b[2J"]
        self.begin(stage("a", "cp {} o/{/}", "{}", "o/{/}", each="in/*")
                   + stage("node", "cat o/*", "o/*"), "mkdir in")
        for name in names:
            (self.work / "in" / f"<evil>{name}").write_text("x")
        self.assertEqual(self.pipeline("run"), "x" * len(names))
        self.pipeline("report", "--html", "page")
        self.assertIn("&lt;evil", self.shell("cat page"))
        self.assertNotIn("<evil", self.shell("cat page"))
        self.assertIn('"a" -> "node";', self.pipeline("plan", "--dot"))
        self.shell("rm o/*2J")
        self.assertNotIn("\x1b", self.pipeline("plan"))
        self.assertEqual(self.plan(), "a:in/<evil>\x1b[2J output o/<evil>\x1b[2J")


if __name__ == "__main__":
    harness.main()
