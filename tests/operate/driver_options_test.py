"""Temporary files, logs, goals and --halt on a cluster, also across the death of the driver."""
import unittest.mock

import driver_rig
from support import harness
from support.cluster import ClusterTest
from support.harness import BUILD


class Case(driver_rig.Pipeline, ClusterTest):
    def count(self, field):
        return sum(batch[field] for batch in self.objects("list", "--json"))

    def text(self, name):
        return (self.work / name).read_text()

    def names(self, folder):
        return sorted(path.name for path in self.work.glob(f"{folder}/*"))

    def submit_until_killed(self, call, path, *words, state="stopped"):
        """The driver gets SIGKILL in place of its first such call for the path."""
        with unittest.mock.patch.dict(self.env, LD_PRELOAD=f"{BUILD}/bin/libdiskfault.so",
                                      FAULT_DIR=str(self.work / path), FAULT_CALL=call,
                                      FAULT_DO="kill"):
            self.pipeline("submit", *words)
        # A killed process loses its command line before its lock, so drivers() ends too early.
        self.until(lambda: self.status()["state"] != "running")
        self.assertEqual(self.status()["state"], state)


class EndTest(Case):
    def test_a_kill_after_the_last_summary_lets_the_next_run_repeat_the_failure(self):
        self.write({"name": "bad", "run": f"echo bad >>{self.folder}/runs; false"})
        self.pipeline("submit", "--wait", code=1)
        folder, = self.folder.glob("**/pipelines/*")
        self.submit_until_killed("unlink", folder / "batches", state="failed")
        self.assertTrue((folder / "batches").exists())
        self.pipeline("submit", "--wait", code=1)
        self.assertEqual(self.runs(), ["bad"] * 3)


class TemporaryTest(Case):
    def setUp(self):
        super().setUp()
        self.stages[0]["temporary"] = True
        self.write(*self.stages)

    def test_a_kill_between_a_readers_success_and_the_deletion_repeats_nothing(self):
        self.submit_until_killed("unlink", "first/a")
        self.assertIn("a", self.names("first"))
        plan = self.objects("pipeline", "plan", "--json", "work/pipeline.toml")
        self.assertEqual([row["action"] for row in plan if row["id"] == "second:a"], ["reuse"])
        self.finish()
        self.assertEqual(self.names("first"), [])

    def test_a_deleted_product_is_made_again_only_once(self):
        self.pipeline("submit", "--wait")
        (self.work / "second/a").unlink()
        self.hold("first:a", "second:a")
        for task in ("first:a", "second:a"):
            self.pipeline("submit")
            self.until(lambda: self.runs().count(task) == 2)
            self.kill_driver()
            (self.folder / f"hold-{task}").rmdir()
        self.finish("first:a", "second:a")
        self.assertEqual(self.names("first"), [])

    def test_a_new_driver_keeps_a_task_whose_product_it_does_not_yet_miss(self):
        self.write(self.stages[0], {**self.stage("all", "first/*"), "values": ["x"]})
        self.pipeline("submit", "--wait")
        (self.work / "all/x").unlink()
        self.hold("first:a", "first:b")
        self.pipeline("submit")
        self.until(lambda: len(self.runs()) == 5)
        self.kill_driver()
        (self.work / "first/a").write_text("this hides that all:x has to run")
        self.release()
        self.pipeline("wait")
        self.assertEqual(self.runs(), sorted(["all:x", "first:a", "first:b"] * 2))

    def test_a_kill_in_a_later_round_repeats_neither_a_task_nor_a_failure(self):
        self.write(self.stages[0], {**self.stage("all", "first/*"), "values": ["x"]},
                   {"name": "bad", "run": f"echo bad >>{self.folder}/runs; false"})
        self.pipeline("submit", "--wait", code=1)
        (self.folder / "runs").write_text("")
        (self.work / "a").write_text("new")
        self.hold("first:b")
        self.pipeline("submit")
        self.until(lambda: "first:b" in self.runs())
        self.kill_driver()
        self.release()
        self.pipeline("wait", code=1)
        self.assertEqual(self.runs(), ["all:x", "bad", "first:a", "first:b"])
        self.assertEqual((self.text("all/x"), self.names("first")), ("new" + self.text("b"), []))


class OptionsTest(Case):
    def test_logs_and_failed_files_arrive_with_and_without_a_driver(self):
        script = "; seq 200000; echo why {} >&2; seq 999 >core-{}; [ {} = a ]"
        self.write({**self.stages[0], "run": self.stages[0]["run"] + script, "log": "logs/{}",
                    "return-failed": "core-*"})
        numbers = "".join(f"{number + 1}\n" for number in range(200000))
        for run in (1, 2):
            self.hold("first:a", "first:b")
            self.pipeline("submit", "--force", "first")
            self.until(lambda: len(self.runs()) == 2 * run)
            if run == 2:
                self.await_seal()
                self.kill_driver()
            self.release()
            self.await_quiet()
            self.assertIn("why b; see logs/b", self.pipeline("wait", code=1).stderr)
            for name in "ab":
                own, _, report = self.text(f"logs/{name}").partition("fanmill: line 1: ")
                self.assertTrue(own == f"{numbers}why {name}\n")
                self.assertEqual(report.startswith("exit code 1 from [ b = a ]"), name == "b")
                (self.work / "logs" / name).unlink()
            self.assertEqual([path.name for path in self.work.glob("core*")], ["core-b"])
            self.assertEqual(len(self.text("core-b").split()), 999)
            (self.work / "core-b").unlink()
        self.assertEqual((len(self.runs()), self.names(".fanmill/replaced")), (4, []))

    def test_a_task_that_has_restored_its_old_product_gets_its_log_from_a_new_driver(self):
        self.pipeline("submit", "--wait", "--until", "first/a")
        self.write({**self.stages[0], "log": "logs/{}"})
        (self.work / "first/a").unlink()
        self.submit_until_killed("open,write", "logs/", "--until", "first/a")
        self.assertIn("1 task run", self.pipeline("wait").stderr)
        self.assertEqual((self.names("logs"), self.runs()), (["a"], ["first:a"] * 2))

    def test_a_task_in_place_gets_that_log_too(self):
        self.stages[0]["scratch"] = False
        self.write(*self.stages)
        self.test_a_task_that_has_restored_its_old_product_gets_its_log_from_a_new_driver()

    def test_a_new_driver_keeps_the_goal_the_parameters_and_the_accepted_products(self):
        self.write(*self.stages, {"name": "end", "run": 'echo "$X" | cat - second/a >"$X"',
                                  "send": "second/a", "return": "${X}"})
        (self.work / "pipeline.toml").write_text("[params]\nX = 1\n" + self.text("pipeline.toml"))
        (self.work / "second").mkdir()
        (self.work / "second/a").write_text("mine")
        self.hold("first:a")
        self.pipeline("submit", "--accept", "second/a", "--set", "X=x y", "--until", "x y")
        self.until(self.runs)
        self.kill_driver()
        self.release()
        self.pipeline("wait")
        self.assertEqual((self.runs(), self.text("x y")), (["first:a"], "x y\nmine"))

    def test_a_new_driver_knows_a_goal_behind_a_forced_stage(self):
        self.write({**self.stages[0], "return": "first/{}*"},
                   {"name": "end", "each": "first/*", "send": "{}", "run": "cp {} end/",
                    "return": "end/{/}"})
        self.pipeline("submit", "--wait", "--until", "first")
        self.hold("first:a")
        self.pipeline("submit", "--force", "first/a", "--until", "end/a")
        self.until(lambda: len(self.runs()) == 3)
        self.kill_driver()
        self.release()
        self.pipeline("wait")
        self.assertEqual((len(self.runs()), self.text("end/a")), (3, self.text("a")))

    def test_an_unknown_file_stays_out_if_a_stage_returns_nothing(self):
        (self.work / "hits").mkdir()
        (self.work / "hits/old").touch()
        self.write({"name": "filter", "run": "true", "return": "hits/*"},
                   {"name": "all", "run": "find . -name old", "send": "hits/*",
                    "allow-empty": True})
        done = self.pipeline("submit", "--wait", code=1)
        self.assertIn("left out 'hits/old'", done.stderr)
        self.assertEqual(done.stdout, "")

    def test_the_commands_know_a_run_that_had_nothing_to_do(self):
        self.pipeline("submit", "--wait")
        for verb in ("submit", "wait"):
            self.assertIn("0 tasks run, 4 reused", self.pipeline(verb).stderr)
        status = self.status()
        self.assertEqual((status["state"], status["pid"]), ("done", None))
        report, = self.objects("pipeline", "report", "--json", "work/pipeline.toml")
        self.assertEqual([stage["reused"] for stage in report["stages"]], [2, 2])
        self.assertIn("nothing to cancel", self.pipeline("cancel", code=5).stderr)
        self.pipeline("submit", "--force", "second/a")
        self.finish("second:a")


class HaltTest(Case):
    def start_halting(self, halt, ending="[ -e mended ]"):
        """first:a runs until its release. The 300 tasks end only after its start."""
        script = (f"cd {self.folder}; until [ -s runs ]; do sleep 0.02; done; echo {{}} >>many; "
                  f"[ -e mended ] || sleep 0.05; {ending}")
        self.write(*[{**stage, "values": ["a"]} for stage in self.stages],
                   {"name": "many", "array": "1-300", "run": script, "max-running": 1})
        self.hold("first:a")
        self.pipeline("submit", "--halt", halt)
        self.until(lambda: self.status()["halted"])

    def assert_halted(self, code, products):
        self.assertIn("--halt: ", self.pipeline("wait", code=code).stderr)
        self.await_quiet()
        self.assertLess(len(self.text("../many").split()), 300)
        for failure in self.status()["failures"]:
            self.assertRegex(f"{failure['id']} {failure['cause']}",
                             r"^many:\d+ exit code 1: .* from \[ -e mended \];")
        self.assertEqual((self.runs(), self.names("first")), (["first:a"], products))

    def assert_completes(self, *repeated):
        (self.folder / "mended").touch()
        self.release()
        self.pipeline("submit", "--wait")
        self.assertEqual(self.runs(), [*repeated, "first:a", "second:a"])
        self.await_quiet()

    def test_soon_keeps_the_running_task(self):
        self.start_halting("soon,fail=2")
        self.release()
        self.assert_halted(3, ["a"])
        self.assert_completes()

    def test_now_kills_the_running_task(self):
        self.start_halting("now,fail=2")
        self.assert_halted(3, [])
        self.assert_completes("first:a")

    def test_a_new_driver_continues_the_halt(self):
        self.start_halting("soon,fail=50%")
        self.until(lambda: self.count("ended") == 1)
        self.kill_driver()
        self.pipeline("wait", "--timeout", "1ms", code=4)
        self.release()
        self.assert_halted(3, ["a"])

    def test_a_new_driver_continues_the_halt_for_a_success(self):
        self.start_halting("soon,success=3", "true")
        self.kill_driver()
        self.release()
        self.assert_halted(0, ["a"])

    def test_a_new_driver_takes_no_killed_task_for_a_failure(self):
        self.stages[0].update(run="trap '' TERM; " + self.stages[0]["run"], grace="1h")
        self.start_halting("now,fail=50%")
        self.until(lambda: self.count("cancelled") > 0)
        self.kill_driver()
        self.release()
        self.assert_halted(3, unittest.mock.ANY)

    def test_a_stage_halts_while_no_driver_lives(self):
        self.write({**self.stages[0], "run": self.stages[0]["run"] + "; false"})
        self.hold("first:a", "first:b")
        self.pipeline("submit", "--halt", "now,fail=1")
        self.until(lambda: len(self.runs()) == 2)
        self.kill_driver()
        (self.folder / "hold-first:a").rmdir()
        self.await_quiet()
        self.pipeline("wait", code=3)
        self.assertEqual([failure["id"] for failure in self.status()["failures"]], ["first:a"])

    def test_a_plain_submit_replaces_a_halting_run(self):
        self.start_halting("soon,fail=2")
        self.kill_driver()
        self.assert_completes()

    def test_a_halt_ends_a_batch_that_no_worker_can_start(self):
        self.write({**self.stages[0], "cpus": 64}, {"name": "bad", "run": "false"})
        self.pipeline("submit", "--wait", "--halt", "soon,fail=1", code=3)
        self.assertEqual([failure["id"] for failure in self.status()["failures"]], ["bad"])
        self.await_quiet()


if __name__ == "__main__":
    harness.main()
