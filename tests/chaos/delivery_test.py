#!/usr/bin/env python3
"""A client whose machine loses its power, or whose disk fails, while tasks share their syncs."""
import itertools
import shutil
import signal

from support import harness
from support.files import FilesTest, noise

TASKS = 4
STAGE = ('[[stage]]\nname = "z"\neach = "in/*"\nsend = "{}"\nreturn = "out/{/}"\n'
         'run = "echo >> %s; cp {} out/{/}"\n')


class Delivery(FilesTest):
    needs_hiding = False

    def setUp(self):
        super().setUp()
        self.env["FANMILL_STATE"] = str(self.folder / "own")
        self.start_host("h", slots=TASKS)
        self.inputs = {str(i): self.write(f"in/{i}", noise(2000)) for i in range(TASKS)}
        self.out = self.work / "out"

    def fault(self, action, at=1, calls="write,fsync,rename", **more):
        settings = {"DIR": self.out, "DO": action, "AT": at, "CALL": calls, **more}
        return ["env", f"LD_PRELOAD={harness.BIN}/libdiskfault.so",
                *(f"FAULT_{name}={value}" for name, value in settings.items())]

    def run_batch(self):
        self.fanmill("submit", "--send", "in/{}", "--return", "out/{}", "--shell",
                     "cp in/{} out/{}; echo {}", ":::", *self.inputs)
        self.fanmill("wait", "1")
        return ["results", "1", "--return-to", "."]

    def test_a_power_cut_at_any_step_leaves_only_whole_files_and_loses_none(self):
        fetch = self.run_batch()
        most_unnamed = 0
        for step in itertools.count(1):
            reader = self.start("reader", *self.fault("lose", step), "fanmill", *fetch,
                                cwd=self.work)
            if reader.wait(harness.PATIENCE_S) == 0:
                break
            self.assertEqual(reader.returncode, -signal.SIGKILL, self.log("reader"))
            left = self.tree("out")
            named = {name: left[name] for name in left if not name.startswith(".fanmill-")}
            self.assertEqual(named, {name: self.inputs[name] for name in named}, step)
            most_unnamed = max(most_unnamed, len(left) - len(named))
            self.fanmill(*fetch)
            self.assertEqual(self.tree("out"), self.inputs, step)
            shutil.rmtree(self.out)
        self.assertGreater(step, 3 * TASKS)
        self.assertGreater(most_unnamed, 1, "the files of different tasks wait together")

    def test_a_failed_sync_keeps_only_its_own_file_in_the_store(self):
        fetch = self.run_batch()
        failed = self.fanmill(*fetch, before=self.fault("eio", calls="fsync"), code=5)
        self.assertIn("batch 1 has returned files that were not written", failed.stderr)
        self.assertEqual(len(self.tree("out")), TASKS - 1)
        self.fanmill(*fetch)
        self.assertEqual(self.tree("out"), self.inputs)

    def test_a_pipeline_repeats_no_task_when_its_driver_loses_the_power(self):
        runs = self.folder / "runs"
        self.write("pipeline.toml", STAGE % runs)
        # Each driver names one product, and dies before the second one.
        done = self.fanmill("pipeline", "submit", "--wait", before=self.fault("lose", 2, "rename"))
        self.assertEqual(done.stderr.count("diskfault: rename"), TASKS - 1, done.stderr)
        self.assertEqual(self.tree("out"), self.inputs)
        self.assertEqual(runs.read_text(), "\n" * TASKS)

    def test_the_next_run_deletes_the_unnamed_products_of_an_edited_stage(self):
        stage = STAGE % "/dev/null"
        self.write("pipeline.toml", stage)
        self.fanmill("pipeline", "submit", before=self.fault("kill", calls="rename"))
        self.until(lambda: self.objects("pipeline", "status", "--json")[0]["state"] == "stopped")
        self.assertTrue(self.tree("out"))
        self.write("pipeline.toml", stage.replace("{/}", "{/}.new"))
        self.fanmill("pipeline", "submit", "--wait")
        self.assertEqual(sorted(self.tree("out")), [name + ".new" for name in self.inputs])


if __name__ == "__main__":
    harness.main()
