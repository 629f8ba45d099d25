"""The inputs that count for reuse although no key names them."""
import pathlib
import shutil
import sys

from support import harness
from support.pipeline import PipelineTest, stage, task

TOOL = "mkdir -p ../bin; echo 'echo %s' >../bin/tool; chmod +x ../bin/tool"
PACKAGES = "lib/python{}.{}/site-packages".format(*sys.version_info)
REAL_PYTHON = pathlib.Path(sys.executable).resolve()
VENV = (f"(v=../%s; mkdir -p $v/bin $v/{PACKAGES}; ln -s {REAL_PYTHON} $v/bin/python; "
        f"echo home = {REAL_PYTHON.parent} >$v/pyvenv.cfg)")
ENVIRONMENT = "a software venv or conda environment"
SHIM = r"""printf '#!/bin/sh\nexec ~/$(cat ~/version)/bin/python "$@"'"""
PRINT = "echo 'print(%s)'"
HERE = {"scratch": False}
PYTHON = f"{REAL_PYTHON} -B"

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
    "an active environment": (
        stage("a", "python -Bc 'import m' >t", None, "t"), VENV % "env",
        f"{PRINT} >../env/{PACKAGES}/m.py", ENVIRONMENT),
    "an editable package": (
        stage("a", "python -Bc 'import m' >t", None, "t"),
        f"{VENV % 'env'}; mkdir ../src; echo $TOP/src >../env/{PACKAGES}/m.pth",
        f"{PRINT} >../src/m.py", ENVIRONMENT),
    "an environment that the script activates": (
        stage("a", ". ~/v/bin/activate; python -Bc 'import m' >t", None, "t"),
        f"{VENV % 'v'}; echo PATH=$TOP/v/bin:$PATH >../v/bin/activate",
        f"{PRINT} >../v/{PACKAGES}/m.py", ENVIRONMENT),
    "the Python of an environment": (
        stage("a", "~/v/bin/python -Bc 'import m' >t", None, "t"), VENV % "v",
        f"{PRINT} >../v/{PACKAGES}/m.py", ENVIRONMENT),
    "the user site": (
        stage("a", f"{PYTHON} -c 'import m' >t", None, "t"), f"mkdir -p ../.local/{PACKAGES}",
        f"{PRINT} >../.local/{PACKAGES}/m.py", "a software Python's user site"),
    "the Python behind a shim": (
        stage("a", "PATH=~/shims:$PATH; python3 -Bc 'import m' >t", None, "t"),
        f"{VENV % 'v'}; mkdir ../shims; echo v >../version; {SHIM} >../shims/python3; "
        "chmod +x ../shims/python3", f"{PRINT} >../v/{PACKAGES}/m.py",
        "a software Python's packages"),
    "a program behind a shim": (
        stage("a", "PATH=~/shims:$PATH; tool >t", None, "t"),
        f"{VENV % 'v'}; mkdir ../shims; echo v >../version; {SHIM} >../shims/python3; "
        "sed s/python/tool/ ../shims/python3 >../shims/tool; chmod +x ../shims/*",
        TOOL.replace("bin", "v/bin"), "a input tool (behind its shim)"),
    "the user library of R": (
        stage("a", "Rscript() { cat ~/R/*/*/p/R/$1; }; Rscript p.rdb >t", None, "t"),
        "mkdir -p ../R/x86_64-pc-linux-gnu-library/4.2/p/R",
        "echo %s >../R/x86_64-pc-linux-gnu-library/4.2/p/R/p.rdb", "a software R's user library"),
    "a folder of sys.path": (
        stage("a", f"{PYTHON} s.py >t", "s.py", "t"),
        "mkdir ../own; echo \"import sys; sys.path.insert(0, '$TOP/own'); import m\" >s.py",
        f"{PRINT} >../own/m.py", "a input m.py (in {top}/own)"),
    "a file behind a variable": (stage("a", "D=~/d; cat $D/ref >t", None, "t"), "mkdir ../d",
                                 "echo %s >../d/ref", "a input $D/ref"),
    "a file behind cd": (stage("a", "(cd ~/d; cd e; cat ref) >t", None, "t"), "mkdir -p ../d/e",
                         "echo %s >../d/e/ref", "a input ref (in e (in ~/d))"),
    "a program in the script's PATH": (
        stage("a", "export PATH=$HOME/own:$PATH; sh s.sh >t", "s.sh", "t"), "echo tool >s.sh",
        TOOL.replace("bin", "own"), "a input tool (in $HOME/own)"),
    "a file behind a sourced variable": (
        stage("a", ". ~/vars; cat $D/ref >t", None, "t"), "mkdir ../d; echo D=$TOP/d >../vars",
        "echo %s >../d/ref", "a input $D/ref"),
    "a module of -m": (stage("a", f"{PYTHON} -m p.fit >t", None, "t", **HERE), "mkdir p",
                       f"{PRINT} >p/fit.py", "a software p"),
    "a module of -c": (stage("a", f'{PYTHON} -c "import m" >t', None, "t", **HERE), "",
                       f"{PRINT} >m.py", "a input m.py"),
    "a module of a here-document": (
        stage("a", f"{PYTHON} >t <<END\nimport m\nEND", None, "t", **HERE), "", f"{PRINT} >m.py",
        "a input m.py"),
    "a module that its package loads": (
        stage("a", f"{PYTHON} -c 'import p' >t", None, "t", **HERE),
        "mkdir p; echo \"__import__('p.m')\" >p/__init__.py", f"{PRINT} >p/m.py", "a software p"),
    "a script behind cd": (stage("a", "(cd sc && sh a.sh) >t", None, "t", **HERE), "mkdir sc",
                           "echo 'echo %s' >sc/a.sh", "a input sc/a.sh"),
    "a script of a makefile": (
        stage("a", "make -s", None, "t", **HERE), r"printf 't:\n\t@sh a.sh >$@' >Makefile",
        "echo 'echo %s' >a.sh", "a input a.sh"),
    "a script in place": (stage("a", f"{PYTHON} fit.py >t", None, "t", **HERE), "",
                          "echo 'print(%s)' >fit.py", "a input fit.py"),
    "a module beside it": (stage("a", f"{PYTHON} s/fit.py >t", None, "t", **HERE),
                           "mkdir -p s/p; echo 'from p import m' >s/fit.py",
                           "echo 'print(%s)' >s/p/m.py", "a software s/p"),
    "the file of each": (stage("a", "cat $(echo {.}).txt >t", None, "t", each="*.txt", **HERE), "",
                         "echo %s >x.txt", "a:x.txt input x.txt"),
    "the folder of each": (stage("a", "cd {}; cat x >../../t", None, "t", each="d/*/", **HERE),
                           "mkdir -p d/e", "echo %s >d/e/x", "a:d/e input d/e"),
}


class ImpliedTest(PipelineTest):
    def begin(self, text: str, script: str = "") -> None:
        super().begin(text, script)
        self.env.update(PATH=f"{self.top}/bin:{self.top}/env/bin:{self.env['PATH']}",
                        HOME=str(self.top), PYTHONPATH=f"{self.top}/lib",
                        VIRTUAL_ENV=f"{self.top}/env")

    def test_each_edit_repeats_the_task(self) -> None:
        for name, (text, script, edit, plan) in EDITS.items():
            with self.subTest(name):
                self.begin(text, f"{script}\n{edit % 1}")
                self.assert_runs(1)
                self.shell(edit % 1)
                self.assertEqual(self.plan(), "")
                self.shell(edit % 2)
                self.assertEqual(self.plan(), plan.format(top=self.top))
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

    def test_variables_that_the_script_does_not_name(self) -> None:
        self.begin(stage("a", f"{PYTHON} -c 'import m' >t; f", None, "t", shell="bash"),
                   """mkdir ../lib; echo 'import os; os.getenv("LEVEL")' >../lib/m.py""")
        self.env["BASH_FUNC_f%%"] = "() { :; }"
        self.assert_runs(1)
        for name, value, reason in (
                ("TZ", "EST5", "TZ"), ("LANG", "de_DE.UTF-8", "LANG or LC_*"),
                ("LC_COLLATE", "C", "LANG or LC_*"), ("LEVEL", "1", "LEVEL"),
                ("BASH_FUNC_f%%", "() { true; }", "BASH_FUNC_f%%")):
            self.env[name] = value
            self.assertEqual(self.plan(), f"a variable {reason}")
            self.assert_runs(1)
        self.env.update({"LANG": "de_DE.utf8", "LC_TERMINAL": "x", "BASH_FUNC_g%%": "() { :; }"})
        self.assert_runs(0)

    def test_another_path_or_an_unused_environment_repeats_nothing(self) -> None:
        self.begin(stage("a", "export PATH=~/own:$PATH; sort /dev/null | wc >t", None, "t"))
        self.assert_runs(1)
        self.shell(f"{VENV % 'v'}; echo >../v/{PACKAGES}/m.py")
        self.env.update(PATH=f"{self.top}/v/bin:{self.env['PATH']}", VIRTUAL_ENV=f"{self.top}/v")
        self.assert_runs(0)

    def test_a_folder_or_an_environment_that_the_task_fills_repeats_nothing(self) -> None:
        self.begin(stage("a", "sh s.sh; v/bin/python -c '' >t", None, "t", **HERE),
                   f"echo 'mkdir -p out; cd out; truncate -s +1 size; {VENV % 'v'}; "
                   f"echo >../v/{PACKAGES}/m.py' >s.sh")
        self.assert_runs(1)
        self.assert_runs(0)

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
                   + stage("b", "cp mid t", None, "t", **HERE)
                   + stage("c", "cp in d/e", "in", "d/e")
                   + stage("d", "cd d; cp e ../u", None, "u", **HERE), "echo 1 >in")
        self.assert_runs(4)
        self.shell("echo 2 >in")
        self.assert_runs(4)
        self.assertEqual(self.words("cat t u"), "2 2")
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

    def test_an_old_success_with_the_value_of_path_is_reused(self) -> None:
        self.begin("", "mkdir .fanmill")
        shutil.copytree(harness.ROOT / "tests/pipeline/with_path", self.work, dirs_exist_ok=True)
        self.shell("mv record .fanmill/p.toml.record")
        self.assert_runs(0)
        self.shell("echo 2 >input")
        self.assert_runs(1)

    def test_a_moved_project_keeps_its_successes(self) -> None:
        self.begin(stage("a", "sh s.sh >t", None, "t", **HERE),
                   "mkdir -p env/bin env/lib/python3/site-packages; touch env/pyvenv.cfg; "
                   "echo ': $DATA; tool' >s.sh")
        for name, count in ("first", 1), ("second", 0):
            self.work = self.work.rename(self.top / name)
            self.shell("echo \"# $PWD/env\" | tee env/bin/tool env/lib/python3/site-packages/m.py; "
                       "chmod +x env/bin/tool")
            self.env.update(PATH=f"{self.work}/env/bin:{self.env['PATH']}",
                            VIRTUAL_ENV=f"{self.work}/env", DATA=f"{self.work}/data")
            self.assert_runs(count)


if __name__ == "__main__":
    harness.main()
