"""Logs, goals, --accept and --halt."""
import json

from support import harness
from support.pipeline import PipelineTest, stage, task

MAP = (stage("map", "echo {} >o/{}", None, "o/{}", values=["a", "b c"])
       + stage("end", "cp o/{} e/", "o/{}", "e/{}", values=["a", "b c"]))


class LogTest(PipelineTest):
    def test_the_log_has_the_last_output_and_a_failure_names_it(self):
        script = "cat in; echo why >&2; grep 1 in >o"
        for text in (stage("a", script, "in", "o", log="l/a"),
                     stage("a", script, "in", "o", log="l/a", scratch=False),
                     task("a", script, "in", "o", log="l/a")):
            self.begin(text, "mkdir l; echo mine >l/a")
            for number, code in (1, 0), (2, 1):
                self.shell(f"echo {number} >in")
                self.assertEqual(self.pipeline("run", code=code), "")
                report = " fanmill: line 1: exit code 1 from grep 1 in > o; .*" if code else ""
                self.assertRegex(self.words("cat l/a .fanmill/replaced/l/*"),
                                 f"^{number} why{report} mine$")
            self.assertIn("a failed: exit code 1: why; see l/a", self.stderr)

    def test_bash_reads_no_start_file_below_an_ssh_login(self):
        self.begin(stage("a", "bash -c 'echo 1'", shell="bash -u", log="log"),
                   "echo 'echo greeting' >../.bashrc")
        self.env.update(SSH_CLIENT="127.0.0.1 1 22", HOME=str(self.top))
        self.assert_runs(1)
        self.assertEqual(self.words("cat log"), "1")

    def test_a_large_output_arrives_whole(self):
        self.begin(stage("a", "seq {} 500000; seq 300000 >&2", values=[1, 2], log="{}.log"))
        self.assert_runs(2)
        self.assertEqual(self.shell("cksum <2.log"), self.shell("(seq 2 500000; seq 300000)|cksum"))

    def test_a_log_is_no_input_and_does_not_count_for_reuse(self):
        self.begin(stage("a", ":>o/x", None, "o/x", log="o/log") + stage("b", "ls o >t", "o", "t"))
        for edit, count in (":", 2), ("rm -r .fanmill", 2), ("sed -i /^log/d p.toml", 0):
            self.shell(edit)
            self.assert_runs(count)
            self.assertNotRegex(self.stderr, "left|replaced")
            self.assertEqual(self.words("cat t"), "x")

    def test_the_habits_of_other_engines_get_a_message(self):
        strict = '[defaults]\nshell = "bash -o pipefail"\n'
        for text, code, message in (
                (stage("a", ": 2>a.log", log="a.log"), 0, "the script names its log"),
                (strict + stage("a", "#!/bin/bash -x\n:"), 0, "replaces the shell of [defaults]"),
                (stage("a", log="l/a") + stage("b", ":", "l/*"), 2, "no files besides logs"),
                (stage("a", threads=2), 2, "did you mean 'cpus'")):
            self.begin(text)
            self.pipeline("run", code=code)
            self.assertIn(message, self.stderr)

    def test_a_conflict_of_a_failed_attempt_does_not_fail_its_retry(self):
        script = "if mkdir $TOP/tried; then rm in; mkdir in; :>in/x; false; fi"
        self.begin(stage("a", script, "in", return_failed=".", retries=1), "echo mine >in")
        self.assert_runs(1)
        self.assertEqual(self.words("cat in"), "mine")

    def test_a_log_needs_a_name_of_its_own(self):
        for text in (stage("a", ": {}", values=[1, 2], log="x"), stage("a", log="p.toml"),
                     stage("a", ":", "in", log="in"), stage("a", ":", None, "o", log="o")):
            self.begin(text, "touch in")
            self.pipeline("run", code=2)
            self.assertRegex(self.stderr, r"p.toml:\d.* log")

    def test_the_files_of_a_failed_task_replace_no_others_and_are_no_inputs(self):
        script = "ls >seen{}; [ -e $TOP/go ] || { echo {} | tee in unsent core; false; }"
        self.begin(stage("a", script, ".", "seen{}", values=[1, 2], exclude="unsent",
                         return_failed="."), "echo mine | tee in unsent")
        self.pipeline("run", "-j1", code=1)
        self.assertEqual(self.words("cat in unsent in.task-?; sort core*"), "mine mine 1 2 1 2")
        self.assertIn("have a suffix", self.stderr)
        self.shell("touch ../go")
        self.assert_runs(2)
        self.assertEqual(self.words("cat seen1"), "in p.toml seen1")


class GoalTest(PipelineTest):
    def test_an_id_or_a_product_names_one_task(self):
        self.begin(MAP)
        self.assert_runs(2, "--until", "./e/b c")
        self.assert_runs(1, "--until", "map:a")
        self.assert_runs(1)
        self.assertEqual(self.plan("--force", f"{self.work}/o/a"), "map:a forced")
        self.assertEqual(self.plan("--force", "map:b"), "map:b c forced")
        self.assert_runs(1, "--force", "map", "--until", "e/a")
        self.assert_runs(0)
        self.pipeline("run", "--until", "e/x", code=2)
        self.assertIn("unknown stage, task or product 'e/x'", self.stderr)

    def test_a_late_task_is_known_when_its_values_are_reusable(self):
        self.begin(stage("a", "touch p/1 p/2", None, "p/")
                   + stage("b", "cp {} o/", "{}", "o/{/}", each="p/*"))
        self.pipeline("run", "--until", "o/1", code=2)
        self.assert_runs(1, "--until", "a")
        self.assert_runs(1, "--until", "o/1")
        self.assert_runs(2, "--force", "b:p/1")

    def test_the_plan_has_the_values_filled_in(self):
        self.begin(MAP)
        row = json.loads(self.pipeline("plan", "--json").splitlines()[-1])
        self.assertEqual((row["send"], row["return"]), (["o/b c"], ["e/b c"]))
        self.assertEqual(self.words(f"mkdir o e; echo 1 >'o/b c'; {row['run']}; cat e/*"), "1")


class ParameterTest(PipelineTest):
    def test_a_plain_clean_spares_the_products_of_other_parameters(self):
        self.begin("[params]\nN = 1\n" + stage("a", ":>o/{}", None, "o/{}", array="1-${N}"))
        for number in "32":
            self.pipeline("run", "--set", f"N={number}")
        self.assertEqual(self.pipeline("clean"), "")
        self.assertIn("spared 2 products of other parameter values", self.stderr)
        self.assertEqual(self.pipeline("clean", "--set", "N=2"), "o/3\n")
        self.assertEqual(self.pipeline("clean", "--set", "N=1"), "o/2\n")

    def test_the_command_to_resume_has_the_options(self):
        self.begin("[params]\nN = 1\n" + stage("a", ":>$TOP/on; exec sleep $N"))
        run = self.start("run", "--set", "N=999", "--until", "a")
        self.until((self.top / "on").exists)
        run.terminate()
        self.finish(run, 143)
        self.assertRegex(self.stderr, "p.toml --set '?N=999'? --until a")

    def test_no_hidden_arithmetic_runs_a_value(self):
        for script in ("[[ 1 &&\n$V\t-gt 1 ]]", "RANDOM=$V", "a[$V]+=1", 'read "$V"',
                       'declare "$V=1"'):
            self.begin("[params]\nV = 1\n" + stage("a", script, shell="bash"))
            self.pipeline("run", "--set", "V=a[$(date)]", code=2)
            self.assertIn("as code", self.stderr)


class AcceptTest(PipelineTest):
    def test_only_the_tasks_that_lack_a_product_run(self):
        self.begin(MAP, "mkdir o; echo mine >o/a")
        self.assertEqual(self.plan("--accept", "map"), "map:b c new, end:a new")
        self.assert_runs(3, "--accept", "map")
        self.assert_runs(0)
        self.rewrite(MAP.replace("echo", ": ; echo"))
        self.assert_runs(0, "--accept", "map")
        self.assertEqual(self.words("cat e/a"), "mine")
        self.assert_runs(3, "--force", "map")
        self.assertEqual(self.words("cat e/a .fanmill/replaced/o/*"), "a mine")

    def test_a_folder_and_a_deleted_temporary_product_are_accepted(self):
        text = (stage("a", "echo 1 >x", None, "x", temporary=True)
                + stage("b", "false", "x", "d"))
        self.begin(text, "mkdir d; touch d/f")
        self.assert_runs(1, "--accept", "d")
        self.rewrite(text.replace("echo", ": ; echo"))
        self.assert_runs(0, "--accept", "a")
        self.shell("rm d/f")
        self.assertEqual(self.plan(), "a temporary x, b output d/f")

    def test_a_finished_project_needs_no_temporary_products(self):
        self.begin(MAP.replace("values", "temporary = true\nvalues", 1), "mkdir e; echo mine >e/a")
        self.assert_runs(2, "--accept", "map", "--accept", "end")
        self.assert_runs(0)
        self.assertEqual(self.words("cat e/*; rm e/a"), "mine b c")
        self.assert_runs(2)

    def test_a_missing_temporary_folder_is_made_for_a_reader_of_its_files(self):
        for send in "d/f", "*/f", "d", "d/":
            self.begin(stage("a", "mkdir d; echo 1 >d/f", None, "d", temporary=True)
                       + stage("b", "cp d/f t", send, "t"), "mkdir e; touch e/f")
            self.assert_runs(2, "--accept", "a")
            self.assert_runs(0)

    def test_a_glob_is_not_accepted(self):
        self.begin(stage("a", ":>d/f", None, "d/*"), "mkdir d; touch d/f")
        self.assert_runs(1, "--accept", "a")
        self.assertIn("--accept does not apply to the stage 'a'", self.stderr)


class HaltTest(PipelineTest):
    def test_the_condition_ends_the_run(self):
        for script, halt, code in ("false", "soon,fail=2", 3), ("true", "now,success=1", 0):
            self.begin(stage("a", f"echo {{}}; {script}", array="1-300"))
            self.assertLess(len(self.pipeline("run", "-j1", "--halt", halt, code=code).split()), 50)
            self.assertRegex(self.stderr, r"--halt: \d+ tasks? \w+; \d+ tasks remain")
        self.pipeline("run", "--halt", "1", code=2)

    def test_soon_keeps_the_running_task_and_now_kills_it(self):
        wait = "until [ -e $TOP/{} ] || [ ! -e $TOP ]; do sleep 0.02; done"
        for when, plan in ("soon", "b always, c always"), ("now", "a new, b always"):
            self.begin(task("a", f":>$TOP/on; {wait.format('go')}; :>a", None, "a")
                       + task("b", wait.format("on") + "; false") + task("c", "echo c", "a"))
            run = self.start("run", "-j2", "--halt", f"{when},fail=1")
            if when == "soon":
                self.until((self.top / "on").exists)
                self.until(lambda: json.loads(self.pipeline("status", "--json"))["halted"])
                (self.top / "go").touch()
            self.assertEqual(self.finish(run, 3), "")
            self.assertEqual(self.plan(), plan)

    def test_a_stage_behind_a_failure_is_named(self):
        self.begin(stage("a", "false", None, "o/") + stage("b", ": {}", "{}", each="o/*/"))
        self.pipeline("run", code=1)
        self.assertIn("the whole stage 'b' did not start", self.stderr)


if __name__ == "__main__":
    harness.main()
