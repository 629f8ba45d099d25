"""The commands with --software, and submitted pipelines with that key."""
import random
import shutil

import driver_rig
from support import harness
from support.cluster import ClusterTest

ENV = ("--software", "env")
MISSING_MODULE = "echo 'ModuleNotFoundError: No module named x' >&2; exit 1"


def write_environment(folder, word):
    for name in ("conda-meta", "bin"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    (folder / "noise").write_bytes(random.Random(1).randbytes(1000))  # It needs the store.
    (folder / "bin/tool").write_text(f'#!/bin/sh\necho {word}\neval "$1"\n')
    (folder / "bin/tool").chmod(0o755)


class SoftwareTest(ClusterTest):
    slots = 0

    def setUp(self):
        super().setUp()
        self.env["FANMILL_CACHE"] = str(self.folder / "cache")
        self.env["FANMILL_WORKER_IMAGE"] = "lab:7"  # This image then needs no runtime.
        self.start_worker("node1", 2)


class CommandsTest(SoftwareTest):
    def setUp(self):
        super().setUp()
        write_environment(self.folder / "env", "one")

    def test_bad_input_opens_no_batch(self):
        for options in (["--software", "none"], ["--software", "."], [*ENV, "--container", "x"],
                        ["--container", ""], ["--container=-x"], ["--container", "none.sif"]):
            self.fanmill("submit", *options, "tool", ":::", ":", code=2)
        self.assertEqual(self.objects("list", "--json"), [])

    def test_software_is_an_input_that_an_earlier_batch_may_change(self):
        writer = self.submit("--hold", "true", ":::", "1")
        done = self.fanmill("submit", *ENV, "--after", writer, "tool", ":::", ":")
        self.assertIn("the inputs are read now", done.stderr)
        builder = self.submit("--hold", "--return", "env/bin/tool", "true", ":::", "1")
        done = self.fanmill("submit", *ENV, "--after", builder, "tool", ":::", ":", code=2)
        self.assertIn("env/bin/tool", done.stderr)

    def test_the_software_and_its_program_do_not_travel_as_files(self):
        write_environment(self.folder / "work/e[n]v", "own")
        (self.folder / "work/data").touch()
        words = ["--cwd", "work", "--software", "work/e[n]v", "--send", ".", "./e[n]v/bin/tool"]
        for line in (["submit", "--wait", *words, ":::"], ["run", *words, ":::"], ["exec", *words]):
            self.assertEqual(self.fanmill(*line, "ls").stdout, "own\ndata\n")
        self.assertIn("# software: ", self.fanmill("run", "--dry-run", *words, ":::", 1).stdout)
        self.assertIn(f"software:  {self.folder}/work/e[n]v\n", self.fanmill("status", 1).stdout)
        self.fanmill("wait", 1)
        self.assertIn("waiting for software", self.fanmill("report", 1).stdout)

    def test_a_local_run_finds_its_program_in_the_environment_and_continues_with_it(self):
        self.fanmill("run", *ENV, "no-tool", ":::", 1, code=2)
        self.fanmill("run", *ENV, "tool", ":::", "test -e mended", code=1)
        (self.folder / "mended").touch()
        self.assertEqual(self.fanmill("continue", "--failed").stdout, "one\n")

    def test_exec_withholds_the_variables_of_other_software(self):
        self.env |= {"VIRTUAL_ENV": "/other", "GDAL_DATA": "/other/share", "KEPT": "/others",
                     "PYTHONPATH": "/lib:src", "PATH": "/other/bin:" + self.env["PATH"]}
        self.fanmill("exec", "env")
        for line in (["exec", *ENV, "env"], ["retry", "--wait", *ENV, "1.1"]):
            printed = self.fanmill(*line).stdout
            self.assertNotRegex(printed, r"/other\b")
            self.assertLessEqual({"PYTHONPATH=src", "KEPT=/others"}, set(printed.split()))
        self.assertIn("=/lib:src", self.fanmill("exec", *ENV, "--env", "PYTHONPATH", "env").stdout)
        printed = self.fanmill("exec", "--container", "lab:7", "env").stdout
        self.assertNotRegex(printed, r"/other\b|PYTHONPATH")

    def test_a_retry_keeps_the_old_software_unless_an_option_replaces_it(self):
        def retry(*options):
            done = self.fanmill("retry", "--wait", *options, "1.1")
            return done.stdout.strip(), "--resend" in done.stderr

        self.fanmill("submit", "--wait", *ENV, "tool", ":::", ":")
        self.assertEqual(retry(), ("one", False))
        write_environment(self.folder / "env", "two")
        self.assertIn("--resend", self.fanmill("retry", "1.1", code=2).stderr)
        self.assertEqual(retry("--allow-stale"), ("one", False))
        self.assertEqual(retry("--resend"), ("two", False))
        shutil.move(self.folder / "env", self.folder / "new")
        self.assertEqual(retry("--software", "new"), ("two", False))
        self.assertEqual(retry("--allow-stale"), ("one", False))
        self.fanmill("retry", "--resend", "1.1", code=2)

    def test_a_missing_module_names_the_option_once(self):
        tasks = [":::", MISSING_MODULE, MISSING_MODULE]
        for count, *line in ((1, "submit", "--wait", *tasks), (1, "wait", 1), (0, "run", *tasks),
                             (1, "exec", "sh", "-c", MISSING_MODULE),
                             (0, "submit", "--wait", *ENV, *tasks)):
            self.assertEqual(self.fanmill(*line, code=1).stderr.count("--software"), count, line)


class PipelineTest(driver_rig.Pipeline, SoftwareTest):
    def setUp(self):
        super().setUp()
        write_environment(self.work / "env", "one")

    def test_a_new_driver_adopts_no_task_with_old_software(self):
        self.write({**self.stages[0], "software": "env"}, self.stages[1])
        self.begin()
        self.kill_driver()
        write_environment(self.work / "env", "two")
        self.finish("first:a", "first:b")
        self.assertIn("0 tasks run", self.pipeline("run").stderr)

    def test_a_stage_fails_if_its_software_has_changed_before_it_begins(self):
        self.write({"name": "a", "run": f"touch {self.work}/env/new"},
                   {"name": "b", "run": "tool", "after": "a", "software": "env", "scratch": False},
                   {"name": "c", "run": MISSING_MODULE})
        done = self.pipeline("submit", "--wait", code=1)
        self.assertRegex(done.stderr, "b failed: .*env' has changed during the run")
        self.assertEqual((done.stdout, done.stderr.count('add software = "DIR"')), ("", 1))


if __name__ == "__main__":
    harness.main()
