"""Each way passes on its checkpoints, and a private folder returns its files by default."""
import dataclasses
import json
import pathlib
import shutil
import sys

from support import harness
from support.ways import NO_FILES, PIPELINES, PYTHON, WAYS, Case, WaysTest

COMMANDS = ("run", "submit", "wait", "exec")
# Each attempt adds a line to the checkpoint, and the second one succeeds.
COUNT = 'echo step >>ck; [ $(wc -l <ck) -ge 2 ] && echo {} $(wc -l <ck)'
RESUMING_CALLS = """import fanmill, os, sys
def train(name):
    with open("ck", "a+") as file:
        file.write(name)
        file.seek(0)
        text = file.read()
    if text == "r":
        raise ValueError("once more")
    if text == "c":
        os._exit(9)
    return text
if __name__ == "__main__":
    with fanmill.Executor(2, checkpoint="ck", retries=1, cluster=CLUSTER) as pool:
        print(*pool.map(train, "rcrabcd"), type(pool.options(retries=0).submit(train, "r")
                                                .exception()).__name__)
"""


class Checkpoints(WaysTest):
    def test_each_task_resumes_from_its_own_files(self) -> None:
        case = Case(COUNT, values=["a", "b"], lines=["a 2", "b 2"],
                    options={"checkpoint": "ck", "checkpoint-every": 30, "retries": 1})
        self.check(case, ways=[*PIPELINES, *PYTHON])
        self.check(dataclasses.replace(case, values=["a"], lines=["a 2"],
                                       products={"ck": "step\nstep\n"}), ways=COMMANDS)

    def test_a_pattern_has_the_values_of_its_task(self) -> None:
        self.check(Case(COUNT.replace("ck", "{}.ck"), values=["a", "b"], lines=["a 2", "b 2"],
                        options={"checkpoint": "{}.ck", "retries": 1}),
                   ways=["run", "submit", *PIPELINES])

    def test_retry_and_continue_resume_but_a_new_batch_does_not(self) -> None:
        words = "--checkpoint", "ck", "--shell", COUNT, ":::", "a"
        for _ in range(2):
            self.fanmill("submit", "--wait", *words, code=1)
            self.fanmill("run", *words, code=1)
        retry = "retry", "--wait", "--return-to=got", "--checkpoint-every=5s", "last"
        self.assertEqual(self.fanmill(*retry).stdout, "a 2\n")
        self.assertIn("files:     --return . --checkpoint ck --checkpoint-every 5s\n",
                      self.fanmill("status", "last").stdout)
        self.assertEqual(self.fanmill("continue", "--failed").stdout, "a 2\n")
        self.assertIn("a retry has the checkpoints of the old batch",
                      self.fanmill("retry", "--checkpoint=other", "last.1", code=2).stderr)

    def test_a_stage_resumes_only_with_the_same_recipe_inputs_and_project(self) -> None:
        case = Case(f"{COUNT} >out", values=["a"], files={"in": "1"},
                    options={"checkpoint": "ck", "send": "in", "return": "out"})
        for way in PIPELINES:
            def succeeds(folder: pathlib.Path, command: str = "", **options: object) -> bool:
                changed = dataclasses.replace(case, command=command or case.command,
                                              options={**case.options, **options})
                return self.run_way(way, changed, folder=folder).code == 0

            with self.subTest(way=way):
                folder, copy = self.new_folder(case), self.new_folder(Case(""))
                self.assertFalse(succeeds(folder))
                shutil.copytree(folder, copy, dirs_exist_ok=True)
                self.assertFalse(succeeds(copy))
                self.assertFalse(succeeds(folder, f"{case.command}; true"))
                (folder / "in").write_text("2")
                self.assertFalse(succeeds(folder))
                self.assertTrue(succeeds(folder, timeout="1h"))
                self.assertEqual((folder / "out").read_text(), "a 2\n")
                self.assertFalse((folder / "ck").exists())
                again = self.run_way(way, dataclasses.replace(
                    case, options={**case.options, "checkpoint": "other"}), folder=folder)
                self.assertIn("0 tasks run", again.stderr)
                (folder / "out").unlink()
                self.assertFalse(succeeds(folder))

    def test_json_lines_with_their_own_paths_share_a_batch(self) -> None:
        tasks = [{"id": name, "run": COUNT.replace("ck", name).replace("{}", name), "retries": 1,
                  "checkpoint": name} for name in "ab"]
        (self.folder / "p.jsonl").write_text("\n".join(map(json.dumps, tasks)))
        done = self.fanmill("pipeline", "submit", "--wait", "p.jsonl")
        self.assertCountEqual(done.stdout.splitlines(), ["a 2", "b 2"])
        self.fanmill("status", 2, code=2)

    def test_a_call_resumes_after_an_exception_and_after_a_crash(self) -> None:
        for cluster in "None", "fanmill.connect()":
            (self.folder / "main.py").write_text(RESUMING_CALLS.replace("CLUSTER", cluster))
            done = self.fanmill(before=["sh", "-c", '"$0" main.py', sys.executable])
            self.assertEqual(done.stdout, "rr cc rr a b cc d ValueError\n")

    def test_settings_that_cannot_work_are_refused(self) -> None:
        def refused(text: str, **options: object) -> Case:
            return Case("true", options=options, ok=False, stderr=text)

        ways = [way for way in WAYS if way != "sbatch"]
        self.check(refused(r"checkpoint.*\.\.", checkpoint="../ck"),
                   refused("checkpoint.every.* checkpoint|requires --checkpoint",
                           **{"checkpoint-every": 5}), ways=ways)
        self.check(refused("with scratch = false", checkpoint="ck", scratch=False), ways=PIPELINES)
        self.assertIn("does not work with --handler", self.fanmill(
            "submit", "--handler=noop", "--checkpoint=ck", ":::", 1, code=2).stderr)

    def test_a_dry_run_prints_the_checkpoint(self) -> None:
        options = "--dry-run", "--checkpoint=ck{#}", "--checkpoint-every=10s"
        first = "# --checkpoint 'ck{#}' --checkpoint-every 10s\n"
        self.assertEqual(self.fanmill("run", *options, "echo", ":::", "a").stdout,
                         f"{first}echo a\n#   returns '.'\n#   resumes from 'ck1'\n")
        self.assertEqual(self.fanmill("exec", *options, "echo").stdout, f"{first}echo\n")


class Defaults(WaysTest):
    def test_a_private_folder_returns_its_new_and_changed_files(self) -> None:
        case = Case("cp in new; echo 2 >>in", files={"in": "1\n"}, options={"send": "in"},
                    products={"in": "1\n2\n", "new": "1\n"})
        self.check(case, dataclasses.replace(case, options={"send": "in", "scratch": True},
                                             products={"in": "1\n", "new": None}),
                   dataclasses.replace(case, options={"send": "in", "return-exclude": "new"},
                                       products={"in": "1\n2\n", "new": None}),
                   Case("touch new", options={"return-failed": "log"}, products={"new": ""}),
                   ways=[way for way in WAYS if way not in (*NO_FILES, *PIPELINES)])

    def test_a_batch_that_may_only_print_refuses_only_its_visible_outputs(self) -> None:
        for name in "in", "other", "out":
            (self.folder / name).touch()
        self.fanmill("submit", "--hold", "--send=in", "--shell", "cat in >{}", ":::", "out")
        for sent, code in ("other", 0), ("out", 2):
            self.fanmill("submit", "--after=1", "--send={}", "cat", ":::", sent, code=code)

    def test_python_is_unbuffered_where_it_prints_a_log(self) -> None:
        self.env.pop("PYTHONUNBUFFERED", None)
        show = ["printenv", "PYTHONUNBUFFERED"]
        batches = "run", "submit", *PIPELINES
        self.check(Case(show, lines=["1"]), Case(show, env={"PYTHONUNBUFFERED": ""}, lines=[""]),
                   Case("printenv PYTHONUNBUFFERED >>all", ok=False), ways=["exec"])
        self.check(Case(show, ok=False), ways=[*batches, "sbatch", *PYTHON])
        self.check(Case(show, options={"timeout": 600}, lines=["1"]),
                   Case("printenv PYTHONUNBUFFERED | cat", options={"checkpoint": "ck"},
                        lines=["1"]), ways=[*batches, "python"])


if __name__ == "__main__":
    harness.main()
