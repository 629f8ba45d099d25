"""The meaning of the keys in a pipeline's file."""
import os

from support import harness
from support.pipeline import PipelineTest, stage, task

STRICT = "bash -euo pipefail"
PROGRAM = r"mkdir -p bin; printf '#!/bin/sh\necho 1\n' >bin/s; chmod +x bin/s"


class KeysTest(PipelineTest):
    def test_the_keys_for_logs_and_temporary_files_repeat_no_task(self) -> None:
        table = {"arg_file": "t", "jsonl": True}
        self.begin(stage("a", "touch {x}", returns="{x}", **table),
                   """printf '{"y":%s,"x":"o"}\\n' 1 2 >t""")
        self.assert_runs(1)
        (self.work / self.file).write_text(stage(
            "a", "touch {x}", returns="{x}", log="{y}.log", return_failed="{y}.err",
            temporary=True, allow_empty=True, **table))
        self.assert_runs(0)

    def test_an_attempt_in_place_keeps_the_files_that_it_finds(self) -> None:
        run = """echo >>n; mkdir -p ./-d; o='./-d/a *'; case $(wc -l <n) in
                 1) echo 1 >"$o";; 2) mkdir "$o"; echo 2 >"$o/f";; 3) ln -s gone "$o";;
                 *) echo 4 >"$o"; exit $#;; esac; false"""
        keys = {"scratch": False, "retries": 3, "retry_delay": "1ms"}
        for text in (stage("a", run, returns=r"-d/a \*", **keys),
                     task("a", run.rjust(2**17), returns="-d/a *", **keys),
                     task("a", run, returns="-d/a *", shell=STRICT, **keys),
                     task("a", run, returns="-d/a *", **keys)):
            self.begin(text, "mkdir -p .fanmill/replaced; echo 0 >.fanmill/replaced/-d")
            self.assert_runs(1)
            self.assertIn("moved '-d/a *' to '.fanmill/replaced/-d.2/a *.3'", self.stderr)
            self.assertEqual(self.shell("cat ./-d/*; cd .fanmill/replaced/-d.2; "
                                        "cat ../-d 'a *' *.2/f; readlink *.3"),
                             "4\n0\n1\n2\ngone\n")

    def test_an_empty_cell_names_no_input(self) -> None:
        self.begin(stage("a", "echo *", ["{1}", "{2}"], watch="{2}", arg_file="t", csv=True),
                   r"touch a b c; printf 'a,b\nc,\n' >t")
        self.assertCountEqual(self.pipeline("run").splitlines(), ["a b", "c"])

    def test_likely_mistakes_get_one_notice(self) -> None:
        table = {"arg_file": "t", "csv": True, "header": True}
        self.begin("[params]\nIDLE = 1\n[defaults]\nenv = ['S={id}', 'J={\"a\": 1}']\n"
                   + stage("a", ": {id}", exclude="{}", **table)
                   + stage("b", "#!/bin/sh -e\n: {id}", **table),
                   r"printf 'id,x\nA,#a\n#B,b\n' >t")
        self.assert_runs(4)
        for notice in ("line 3 of t starts with #", ":4: env: the braces", ":8: exclude: the",
                       ":2: no stage names the parameter 'IDLE'", "instead of '#!/bin/sh -e'"):
            self.assertEqual(self.stderr.count(notice), 1, self.stderr)

    def test_a_value_without_an_effect_is_a_fault(self) -> None:
        self.begin("[params]\nIDLE = 1\n" + stage("a"))
        self.pipeline("run", "--set", "IDLE=2", code=2)
        self.assertIn("--set would have no effect", self.stderr)
        self.begin(stage("a", array="1-3"))
        self.pipeline("run", code=2)
        self.assertIn("several values, but no placeholder", self.stderr)

    def test_a_parameter_in_bare_braces_gets_a_notice(self) -> None:
        self.begin("[params]\nN = 3\n" + stage("a", ": ${N}") + stage("b", ": {N} {N}"))
        self.assert_runs(2)
        self.assertEqual(self.stderr.count("{N} does not give the parameter"), 1, self.stderr)

    def test_the_advice_for_a_table_is_toml(self) -> None:
        self.begin(stage("a", ": {id}", arg_file="t"), "echo id,x >t")
        self.pipeline("plan", code=2)
        self.assertIn("add csv = true and header = true", self.stderr)

    def test_defaults_apply_where_they_fit(self) -> None:
        self.begin("[defaults]\ncsv = true\nheader = true\nenv = ['A=1', 'B=2']\nwatch = 't'\n"
                   + stage("a", "echo $A$B {y}", arg_file="t", env="B=3")
                   + stage("b", "echo $A$B {}", values=["v"])
                   + stage("c", "echo {k}; :>o", returns="o", arg_file="j", jsonl=True, watch=""),
                   r"""printf 'x,y\n4,5\n' >t; echo '{"k":6}' >j""")
        self.assertCountEqual(self.pipeline("run").splitlines(), ["13 5", "12 v", "6"])
        self.shell("echo >>t")
        self.assert_runs(2)


class ShellTest(PipelineTest):
    def test_a_strict_shell_sees_a_failure_in_a_pipe(self) -> None:
        run = "(exit 7) | cat &>o # {}"
        for scratch in True, False:
            keys = {"returns": "o", "scratch": scratch}
            for text in (stage("a", run, shell=STRICT, **keys),
                         stage("a", run, shell=STRICT, values=[1], **keys),
                         stage("a", f"#!/usr/bin/env -S {STRICT}\n{run}", **keys),
                         f"[defaults]\nshell = '{STRICT}'\n"
                         + stage("a", f"#!/bin/bash\n{run}", **keys),
                         task("a", run, shell=STRICT, **keys),
                         task("a", run.rjust(2**17), shell=STRICT, **keys)):
                self.begin(text)
                self.pipeline("run", code=1)
                self.assertIn("exit code 7", self.stderr)

    def test_the_default_shell_is_strict_in_each_form(self) -> None:
        run = ": {} >o; (exit 7) | cat"
        for scratch in True, False:
            keys = {"returns": "o", "scratch": scratch}
            for text in (stage("a", run, **keys), stage("a", run, values=[1], ok_exit=1, **keys),
                         stage("a", f"#!/bin/bash\n{run}", **keys), task("a", run, **keys),
                         task("a", run.rjust(2**17), **keys),
                         stage("a", ":>o; (exit 7); :", **keys)):
                self.begin(text)
                self.pipeline("run", code=1)
                self.assertIn("exit code 7", self.stderr)
                self.assertRegex(self.stderr,
                                 "line [12]: exit code 7 from .*; if that is no failure")
            self.begin(stage("a", run, shell="/bin/sh", **keys))
            self.assert_runs(1)

    def test_a_long_script_is_as_strict_as_a_short_one(self) -> None:
        for scratch in True, False:
            for size in 2**17 - 1, 2**17, 2**19:
                keys = {"returns": "o", "scratch": scratch}
                self.begin(task("a", "false | cat || true; echo $# >o".rjust(size), **keys))
                self.assert_runs(1)
                self.assertEqual(self.shell("cat o"), "0\n")
                self.begin(task("a", ":>o; (exit 7) | cat & wait".rjust(size), **keys))
                self.pipeline("run", code=1)
                self.assertIn("exit code 7", self.stderr)

    def test_a_failure_names_its_command_and_its_cure(self) -> None:
        for run, texts in (
                (":\ncat none | wc -l", ["exit code 1: cat: none: No such file",
                                         "a: line 2: exit code 1 from cat none; if that is no "
                                         "failure, write { cat none || true; }"]),
                ("diff /dev/null /etc/passwd >o", ["if the files differ; to count that as"]),
                (": $OPTIONAL", ["if it is optional, write ${OPTIONAL-}"])):
            self.begin(stage("a", run))
            self.pipeline("run", code=1)
            for text in texts:
                self.assertIn(text, self.stderr)

    def test_only_a_script_that_could_hide_a_failure_repeats_in_the_strict_shell(self) -> None:
        self.begin("[defaults]\nshell = '/bin/sh'\n"
                   + stage("a", "awk 'BEGIN { print $1; }' >a && :", returns="a")
                   + stage("b", ": | cat >b", returns="b"))
        self.assert_runs(2)
        self.shell("sed -i /^shell/d p.toml")
        self.assertEqual(self.plan(), "b command")
        self.assert_runs(0, "--accept", "b")
        self.assert_runs(0)

    def test_a_value_never_runs_in_arithmetic(self) -> None:
        self.begin(stage("a", "v={}; echo $((v)) | cat", values=["PATH[$(:>$TOP/ran)]"]))
        self.pipeline("run", code=2)
        self.assertIn("could run a part of the value as code", self.stderr)

    def test_values_stay_words(self) -> None:
        values = ["a  b", "US$5", "it's", "{a,b}", "$(echo x)"]
        for scratch in True, False:
            self.begin(stage("a", "#!/bin/bash\n[[ 1 ]] && echo {}", values=values,
                             scratch=scratch))
            self.assertCountEqual(self.pipeline("run").splitlines(), values)
            self.begin(stage("a", "echo {} | cat", values=values, scratch=scratch))
            self.assertCountEqual(self.pipeline("run").splitlines(), values)
            self.begin(stage("a", "{}", shell="bash", values=["echo x"], scratch=scratch))
            self.assertEqual(self.pipeline("run", code=1), "")

    def test_another_shell_is_another_command(self) -> None:
        self.begin(stage("a", ": | cat >o", returns="o"))
        self.assert_runs(1)
        self.shell("""echo 'shell = "/bin/sh"' >>p.toml""")
        self.assertEqual(self.plan(), "a command")
        self.assert_runs(1)
        self.shell("sed -i s,/bin/sh,bash, p.toml")
        self.assertEqual(self.plan(), "a command")

    def test_the_hints_name_the_line_for_bash(self) -> None:
        if not os.path.realpath("/bin/sh").endswith("/dash"):
            self.skipTest("/bin/sh is not dash")
        self.begin(stage("a", ": &>o"))
        self.pipeline("run", code=2)
        self.assertIn("the line #!/bin/bash", self.stderr)


class ParametersTest(PipelineTest):
    def test_a_value_repeats_only_the_stages_that_name_it(self) -> None:
        self.begin("[params]\nN = 1\nF = 'in'\nEXTRA = ''\nCPUS = 1\nCOPY = true\n"
                   + stage("a", "((n = N)); echo $n >a", returns="a", shell="bash")
                   + stage("b", "cat $(printenv F) >b", ["${F}*", "${EXTRA}"], "b", env="F",
                           cpus="${CPUS}", scratch="${COPY}"), "echo x >in")
        self.env["N"] = "9"
        self.assert_runs(2)
        self.assertEqual(self.shell("cat a b"), "1\nx\n")
        self.assertEqual(self.plan("--set", "CPUS=2", "--set", "COPY=false"), "b command")
        self.assert_runs(1, "--set", "N=2")
        self.assertEqual(self.shell("cat a"), "2\n")
        self.assertEqual(self.plan(), "a variable N")

    def test_a_value_stays_text(self) -> None:
        run = 'printf %s "$X" "$Y" >"o/$X"'
        for value in ("a  b,c=d", "'\"; $(echo x) `echo y`", "{}{1}{#}{id}", "${X}", "a\nb", "-ä"):
            for keys in {}, {"values": ["v"], "shell": STRICT}, {"scratch": False}:
                self.begin("[params]\nX = 1\n"
                           + stage("a", run, "i/${X}", "o/${X}", env="Y=${X}", **keys)
                           + stage("b", "cat o/{}", "o/${X}", values=["${X}"]), "mkdir i")
                (self.work / "i" / value).touch()
                self.assertEqual(self.pipeline("run", "--set", f"X={value}"), value * 2)

    def test_a_wrong_assignment_is_refused(self) -> None:
        toml = "[params]\nFAST = true\n" + stage("a", "echo $FAST")
        for text, word, message in ((toml, "FAST", "write --set NAME=VALUE"),
                                    (toml, "FSAT=true", "did you mean 'FAST'"),
                                    (toml, "FAST=yes", ":2: --set 'FAST=yes'"),
                                    (stage("a"), "A=1", "declare it under [params]"),
                                    (task("a"), "A=1", "has no parameters")):
            self.begin(text)
            self.assertEqual(self.pipeline("run", "--set", word, code=2), "")
            self.assertIn(message, self.stderr)


class ProgramTest(PipelineTest):
    def test_the_program_behind_comments_and_set_is_an_input(self) -> None:
        for start in "set -e; ", "# it's; a\n\n  set -e # b; c\nset -u && \\\n":
            for form in stage, task:
                for keys in {}, {"scratch": False}, {"send": "bin", "exclude": "s"}:
                    self.begin(form("a", start + "bin/s >o", returns="o", **keys), PROGRAM)
                    self.assert_runs(1)
                    self.shell("echo >>bin/s")
                    self.assertEqual(self.plan(), "a input bin/s")

    def test_it_may_be_a_product_or_missing(self) -> None:
        for form in stage, task:
            for returns in "bin/s", "bin/":
                self.begin(form("a", PROGRAM, returns=returns)
                           + form("b", "set -e; bin/s >o", returns="o")
                           + form("c", "set -e; ./gone || true; :>p", returns="p"))
                self.assert_runs(3)
                self.assert_runs(0)

    def test_it_is_no_second_input(self) -> None:
        for send in "bin", "b*/*", "{}":
            self.begin(stage("a", "set -e; bin/s >o", send, "o", values=["bin"]), PROGRAM)
            self.assert_runs(1)
            (self.work / self.file).write_text(
                stage("a", "set -e; bin/s >o", [send, "bin/s"], "o", values=["bin"]))
            self.assertIn("input bin/s", self.plan())

    def test_windows_line_ends_are_named(self) -> None:
        for text, code in ((stage("a", "./s"), 2), (task("a", "set -e; ./s"), 2),
                           (stage("a", ": && ./s", "s"), 1)):
            for line in "/bin/sh", "/usr/bin/env sh":
                self.begin(text, rf"printf '#!{line}\r\n' >s; chmod +x s")
                self.pipeline("run", code=code)
                self.assertIn("ends in CR LF, as on Windows; remove the CR", self.stderr)


if __name__ == "__main__":
    harness.main()
