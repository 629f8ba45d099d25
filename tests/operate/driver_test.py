"""A submitted pipeline survives the faults of its driver, its folder and its cluster."""
import shutil
import signal
import subprocess
import time

import driver_rig
import fleet_rig
from support import harness
from support.cluster import SERVERS, ClusterTest
from support.harness import PATIENCE_S


class DriverTest(driver_rig.Pipeline, ClusterTest):
    def test_a_second_driver_is_refused(self):
        self.begin()
        for words in (["run"], ["submit"], ["run", "--state", "other"]):
            self.assertIn(f"pid {self.status()['pid']}", self.pipeline(*words, code=2).stderr)
        self.finish()

    def test_no_task_runs_twice_after_the_death_of_the_driver_and_all_servers(self):
        self.begin()
        self.kill_driver()
        self.assertEqual(self.status()["state"], "stopped")
        self.restart(*SERVERS)
        self.finish()

    def test_an_edit_without_a_driver_replaces_only_its_task(self):
        self.begin()
        self.kill_driver()
        (self.work / "b").write_text("edited")
        self.pipeline("submit")
        self.until(lambda: self.runs().count("first:b") == 2)
        self.finish("first:b")

    def test_new_ranks_reach_adopted_tasks_and_a_new_ventilator(self):  # R221
        def sent():
            return sum(batch["tasks"] for batch in self.objects("list", "--json"))

        mass = {"name": "mass", "values": [str(n) for n in range(60)], "expect": "1m",
                "return": "mass/{}",
                "run": f"touch mass/{{}}; cd {self.folder}; echo mass >> runs; "
                       "grep -q first runs || sleep 1"}
        self.fanmill("submit", "--shell", "touch busy{}; exec sleep 600", ":::", 1, 2)
        self.until(lambda: len(list(self.folder.glob("busy?"))) == 2)
        self.write(mass, self.stages[0])
        self.pipeline("submit")
        self.until(lambda: sent() == 64)
        self.kill_driver()
        self.write(mass, self.stages[0], {**self.stages[1], "expect": "1h"})
        self.pipeline("submit")
        self.restart("ventilator")
        self.fanmill("cancel", 1)
        self.pipeline("wait")
        self.assertLess((self.folder / "runs").read_text().split().index("first:a"), 55)

    def test_a_product_in_place_that_changes_without_a_driver_is_made_again(self):
        self.write(*[{**stage, "scratch": False} for stage in self.stages])
        self.begin()
        self.kill_driver()
        self.release()
        self.until(lambda: sum(batch["ok"] for batch in self.objects("list", "--json")) == 3)
        (self.work / "second/a").unlink()
        product = self.work / "first/b"
        later = time.time() + 0.1  # The driver allows for the error of the clocks.
        self.until(lambda: product.write_text("edited") and product.stat().st_ctime > later)
        self.finish("first:b", "second:a")

    def test_a_new_cluster_runs_only_the_unrecorded_tasks(self):
        self.begin()
        for name in (*SERVERS, "node1"):
            self.kill(name)
        shutil.rmtree(self.folder / "state/witness")
        for role in SERVERS:
            shutil.rmtree(self.folder / "state" / role)
            self.start_server(role)
        self.start_worker("node2", 2)
        self.finish("first:b", "second:a")

    def test_an_edit_of_a_program_or_a_variable_repeats_its_task(self):
        tool = self.folder / "tool"
        self.write({"name": "a", "run": "tool | cat > t", "return": "t"})
        self.env["PATH"] = f"{self.folder}:{self.env['PATH']}"
        for word, level, count in ("a", "1", 1), ("a", "1", 0), ("b", "1", 1), ("b", "2", 1):
            tool.write_text(f"#!/bin/sh\necho {word} $LEVEL\n")
            tool.chmod(0o755)
            self.env["LEVEL"] = level
            self.assertIn(f"done: {count} task", self.pipeline("submit", "--wait").stderr)
            self.assertEqual((self.work / "t").read_text(), f"{word} {level}\n")

    def test_cancel_needs_no_driver_and_keeps_the_finished_tasks(self):
        self.begin()
        self.kill_driver()
        self.assertIn("all its processes have stopped", self.pipeline("cancel").stderr)
        self.pipeline("wait", code=3)
        self.await_quiet()
        self.pipeline("submit")
        self.finish("first:b", "second:a")

    def test_cancel_names_a_dead_sink(self):
        self.begin()
        self.kill("sink")
        self.assertIn("sink", self.pipeline("cancel", code=5).stderr)
        self.start_server("sink")
        self.await_quiet()
        self.pipeline("cancel")

    def test_the_cancel_of_an_adopted_batch_fails_its_tasks(self):
        self.begin()
        self.kill_driver()
        self.pipeline("submit")
        self.fanmill("pause", 2)
        self.until(lambda: "paused" in str(self.status()["stages"][1]["obstacle"]))
        self.fanmill("cancel", 2)
        self.release()
        self.assertIn("second:a failed", self.pipeline("wait", code=1).stderr)

    def test_the_results_wait_for_a_missing_folder(self):
        self.begin()
        away = self.work.rename(self.folder / "away")
        self.assertIn("is missing", self.pipeline("wait", code=5).stderr)
        self.release()
        self.await_quiet()
        away.rename(self.work)
        self.finish()

    def test_a_deleted_state_cancels_the_run(self):
        self.begin()
        shutil.rmtree(self.folder / "state/pipelines", ignore_errors=True)
        self.await_quiet()

    def test_the_results_wait_if_a_product_cannot_be_written(self):
        (self.work / "b").write_text("b" * 200_000)
        self.assertIn("first/b", self.limited("--fsize=100000", "submit", "--wait", code=5))
        self.await_quiet()
        self.finish()

    def test_cancel_drops_a_product_that_cannot_be_written(self):
        (self.work / "first").mkdir()
        (self.work / "first/b").symlink_to("../a/b")
        self.pipeline("submit", "--wait", code=5)
        self.pipeline("wait", code=5)
        self.pipeline("cancel")
        self.await_quiet()

    def test_a_replaced_task_in_place_does_not_start_again(self):
        stage = {"name": "a", "return": "x", "scratch": False, "retries": 1}
        self.write({**stage, "run": "echo old >x; until [ -e go ]; do sleep 0.02; done; false"})
        self.pipeline("submit")
        self.until(lambda: (self.work / "x").exists() and (self.work / "x").read_text())
        self.await_seal()
        self.kill_driver()
        self.write({**stage, "run": "echo new >x"})
        self.kill("controller")
        self.assertIn("may still be running", self.pipeline("run").stderr)
        self.start_server("controller")
        (self.work / "go").touch()
        self.await_quiet()
        self.assertEqual((self.work / "x").read_text(), "new\n")
        self.pipeline("submit", "--wait", "--force", "a")

    def test_wait_cancels_the_batches_that_a_local_run_could_not_reach(self):
        self.begin()
        self.kill_driver()
        self.kill("controller")
        self.release()
        self.assertIn("may still be running", self.pipeline("run").stderr)
        self.start_server("controller")
        self.fanmill("list")
        self.pipeline("wait")
        self.await_quiet()

    def test_stages_take_turns_if_descriptors_are_scarce(self):
        self.write(*[self.stage(f"s{i}", f"s{i - 20}/{{}}" if i >= 20 else "{}")
                     for i in range(60)])
        self.assertIn("120 tasks run", self.limited("--nofile=256", "submit", "--wait"))
        shutil.rmtree(self.work / ".fanmill")
        self.assertIn("120 tasks run", self.limited("--nofile=256", "run", "-j2"))

    def test_commands_advise_no_retry_for_the_batch_of_a_stage(self):
        self.write({**self.stages[0], "run": f"[ {{}} = a -o -e {self.folder}/mended ] && "
                                             "cp {} first/{}"})
        self.pipeline("submit", "--wait", code=1)
        (self.folder / "mended").mkdir()  # A new file would be a changed input of both tasks.
        for _ in ("before a retry", "after its success"):
            for verb in ("results", "wait"):
                said = self.fanmill(verb, 1, code=1).stderr
                self.assertIn("the failed task again: fanmill pipeline submit\n", said)
                self.assertNotRegex(said, "retry|--return-to|has succeeded")
            for words in (["status", 1], ["report", 1], ["doctor"]):
                done = self.fanmill(*words, code=None)
                self.assertNotIn("fanmill retry", done.stdout + done.stderr)
            self.assertRegex(self.fanmill("retry", "--wait", "--return-to", "other", 1).stderr,
                             "batch 1 is a stage of a pipeline, .*: fanmill pipeline submit\n")
        self.assertIn("1 task run, 1 reused", self.pipeline("submit", "--wait").stderr)

    def test_the_products_may_exceed_the_sink(self):
        self.kill("sink")
        self.start_server("sink", "--disk", "32M")
        self.write({"name": "make", "array": "1-30", "return": "x/{}",
                    "run": "head -c 1500000 /dev/urandom > x/{}"},
                   {"name": "use", "each": "x/*", "send": "{}", "run": "wc -c < {}"})
        self.assertEqual(self.pipeline("submit", "--wait").stdout, "1500000\n" * 30)

    def limited(self, limit, *words, code=0):
        done = subprocess.run(["prlimit", limit, "fanmill", "pipeline", *words], env=self.env,
                              cwd=self.work, capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr


class SupervisedDriverTest(driver_rig.Pipeline, fleet_rig.FleetTest):
    def setUp(self):
        super().setUp()
        self.up("--slots", 2)
        self.begin()

    def test_the_supervisor_replaces_a_killed_driver(self):
        self.kill_driver()
        self.send(signal.SIGKILL, "sink")
        self.release()
        self.await_state("done")
        self.finish()

    def test_up_resumes_the_run(self):
        self.fanmill("down", "--now")
        self.pipeline("wait", code=5)
        self.release()
        self.up()
        self.await_state("done")
        self.finish("first:b", "second:a")

    def test_run_replaces_a_stopped_run(self):
        self.fanmill("down", "--now")
        self.await_state("stopped")
        self.release()
        self.assertIn("3 tasks run", self.pipeline("run").stderr)
        self.up()
        self.assertIn("0 tasks run", self.pipeline("submit", "--wait").stderr)
        self.await_quiet()

    def test_up_completes_a_cancel(self):
        self.fanmill("down", "--now")
        self.pipeline("cancel", code=5)
        self.assertTrue((self.work / ".fanmill/pipeline.toml.fence").exists())
        self.up()
        self.await_quiet()
        self.pipeline("wait", code=3)


if __name__ == "__main__":
    harness.main()
