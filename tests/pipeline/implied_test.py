"""The inputs that count for reuse although no key names them."""
import shutil
import sys

from support import harness
from support.pipeline import PipelineTest, stage, task

TOOL = "mkdir -p ../bin; echo 'echo %s' >../bin/tool; chmod +x ../bin/tool"
PACKAGES = "../env/lib/python3.9/site-packages"
HERE = {"scratch": False}
PYTHON = f"{sys.executable} -B"

# Each case has a pipeline, a script that prepares it, an edit with %s, and the plan after the edit.
EDITS = {
    "a program": (stage("a", "tool >t", None, "t"), "", TOOL, "a input tool (in PATH)"),
    "a program in a sent script": (
        task("a", "sh job >t", "job", "t"), "printf '# it\\047s\\necho \"$(tool)\"' >job", TOOL,
        "a input tool (in PATH)"),
    "a file": (stage("a", "cat $TOP/ref >t", None, "t"), "", "echo %s >../ref", "a input $TOP/ref"),
    "a glob": (stage("a", "cat ~/*.x >t", None, "t"), "", "echo %s >../a.x", "a input ~/*.x"),
    "a module": (stage("a", f"{PYTHON} s.py >t", "s.py", "t"),
                 "mkdir ../lib; echo import mylib >s.py", "echo 'print(%s)' >../lib/mylib.py",
                 "a software PYTHONPATH"),
    "an environment": (
        stage("a", "cd $TOP/env; cat lib/*/*/m.py >$OLDPWD/t", None, "t"), f"mkdir -p {PACKAGES}",
        f"echo %s >{PACKAGES}/m.py", "a software VIRTUAL_ENV"),
    "an editable package": (
        stage("a", "cd $TOP/src; cat m.py >$OLDPWD/t", None, "t"),
        f"mkdir -p ../src {PACKAGES}; echo $TOP/src >{PACKAGES}/m.pth", "echo %s >../src/m.py",
        "a software VIRTUAL_ENV"),
    "a script in place": (stage("a", f"{PYTHON} fit.py >t", None, "t", **HERE), "",
                          "echo 'print(%s)' >fit.py", "a input fit.py"),
    "a module beside it": (stage("a", f"{PYTHON} s/fit.py >t", None, "t", **HERE),
                           "mkdir -p s/p; echo 'from p import m' >s/fit.py",
                           "echo 'print(%s)' >s/p/m.py", "a input s/p/m.py"),
    "the file of each": (stage("a", "n={.}; cat $n.txt >t", None, "t", each="*.txt", **HERE), "",
                         "echo %s >x.txt", "a:x.txt input x.txt"),
    "the folder of each": (stage("a", "cd {}; cat x >../../t", None, "t", each="d/*/", **HERE),
                           "mkdir -p d/e", "echo %s >d/e/x", "a:d/e input d/e"),
}


class ImpliedTest(PipelineTest):
    def begin(self, text: str, script: str = "") -> None:
        super().begin(text, script)
        self.env.update(PATH=f"{self.top}/bin:{self.env['PATH']}", HOME=str(self.top),
                        PYTHONPATH=f"{self.top}/lib", VIRTUAL_ENV=f"{self.top}/env")

    def test_each_edit_repeats_the_task(self) -> None:
        for name, (text, script, edit, plan) in EDITS.items():
            with self.subTest(name):
                self.begin(text, f"{script}\n{edit % 1}")
                self.assert_runs(1)
                self.shell(edit % 1)
                self.assertEqual(self.plan(), "")
                self.shell(edit % 2)
                self.assertEqual(self.plan(), plan)
                self.assert_runs(1)
                self.assertEqual((self.words("cat t"), self.stderr.count("\n")), ("2", 1))
                self.assert_runs(0)
                self.assertNotIn("watch", self.stderr)

    def test_only_a_named_variable_counts_and_only_its_hash_is_stored(self) -> None:
        self.begin(stage("a", "sh s.sh >t", "s.sh", "t"), "echo 'echo $LEVEL $TERM' >s.sh")
        for variables, plan in (({}, "a new"), ({"LEVEL": "hidden"}, "a variable LEVEL"),
                                ({"OTHER": "1", "TERM": "vt100"}, "")):
            self.env.update(variables)
            self.assertEqual(self.plan(), plan)
            self.pipeline("run")
        self.assertEqual(self.shell("grep -rl hidden . ../state"), "./t\n")
        del self.env["LEVEL"]
        self.assertEqual(self.plan(), "a variable LEVEL")

    def test_outputs_and_caches_repeat_nothing(self) -> None:
        self.begin(stage("a", "echo {} >>$TOP/runs; date +%N | tee -a seen {}.py; "
                         "truncate -s +1 size",
                         None, "{}.py", values=["x", "y"], log="log.{}.txt", **HERE)
                   + stage("b", "ls x.py y.py log.x.txt >t; : late", None, "t", after="a", **HERE)
                   + stage("c", "date +%N >late", None, "late"), "echo >m.py")
        self.env["PYTHONPATH"] = str(self.work)
        self.assert_runs(4)
        self.shell("mkdir __pycache__; touch __pycache__/m.py notes m.py")
        self.assert_runs(0)
        self.assert_runs(1, "--force", "c")
        self.assert_runs(0)

    def test_a_file_that_changes_during_its_task_is_an_output_only_the_second_time(self) -> None:
        self.begin(stage("a", "truncate -s +1 $TOP/seen >t", None, "t"), "touch ../seen")
        for count in 1, 1, 0:
            self.assert_runs(count)

    def test_an_edit_during_the_task_repeats_it(self) -> None:
        self.begin(stage("a", "cat $TOP/ref >t; cd $TOP; [ -e once ] || echo 2 | tee once ref",
                         None, "t"), "echo 1 >../ref")
        for count, text in (1, "1"), (1, "2"), (0, "2"):
            self.assert_runs(count)
            self.assertEqual(self.words("cat t"), text)
        self.shell("echo 3 >../ref")
        self.assert_runs(1)

    def test_a_task_in_place_waits_for_the_product_that_it_names(self) -> None:
        self.begin(stage("a", "cp in mid", "in", "mid")
                   + stage("b", "cp mid t", None, "t", **HERE), "echo 1 >in")
        self.assert_runs(2)
        self.shell("echo 2 >in")
        self.assert_runs(2)
        self.assertEqual(self.words("cat t"), "2")
        self.assert_runs(0)

    def test_accept_forgives_a_program_but_not_the_file_of_a_value(self) -> None:
        self.begin(stage("a", "tool | cat - $TOP/{} >{}", None, "{}", values=["x", "y"]),
                   f"touch ../x ../y; {TOOL % 1}")
        self.assert_runs(2)
        self.shell(f"echo 2 >../y; {TOOL % 2}")
        self.assertEqual(self.plan("--accept", "a"), "a:y input $TOP/y")
        self.assert_runs(1, "--accept", "a")
        self.assert_runs(0)

    def test_an_old_record_adopts_the_present_versions(self) -> None:
        self.begin("", "mkdir ../lib .fanmill; echo 1 >../lib/m.py")
        shutil.copytree(harness.ROOT / "tests/pipeline/format_1", self.work, dirs_exist_ok=True)
        self.shell("mv record .fanmill/p.toml.record")
        self.assert_runs(0, "--until", "copy")
        self.shell("echo 2 >../lib/m.py")
        self.assertEqual(self.plan(), "copy:input software PYTHONPATH")

    def test_a_moved_project_keeps_its_successes(self) -> None:
        self.begin(stage("a", "sh s.sh >t", None, "t", **HERE),
                   "mkdir -p env/bin env/lib/python3/site-packages; echo ': $DATA; tool' >s.sh")
        for name, count in ("first", 1), ("second", 0):
            self.work = self.work.rename(self.top / name)
            self.shell("echo \"# $PWD/env\" | tee env/bin/tool env/lib/python3/site-packages/m.py; "
                       "chmod +x env/bin/tool")
            self.env.update(PATH=f"{self.work}/env/bin:{self.env['PATH']}",
                            VIRTUAL_ENV=f"{self.work}/env", DATA=f"{self.work}/data")
            self.assert_runs(count)


if __name__ == "__main__":
    harness.main()
