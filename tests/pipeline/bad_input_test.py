"""The faults of a pipeline's file, and its limits."""
from support import harness
from support.pipeline import PipelineTest, stage, task


def with_x(value: str, run: str = ":", **keys: object) -> str:
    """Returns a file with the parameter X. The script is in line 5, and the keys follow."""
    return f"[params]\nX = '{value}'\n" + stage("a", run, **keys)


# The text, the line of its fault, and a part of the message. Only the file "in" exists.
FAULTS = [
    ("", 1, "no stage"),
    ("[[stage]]\nname = a", 2, "invalid TOML"),
    ("[[stage]]\nnamé = 1", 2, "invalid TOML"),
    ("[stage]", 1, "[[stage]]"),
    ("[[stage]]\nname = 'a'", 1, "lacks the key 'run'"),
    (stage("a", sned="in"), 4, "did you mean 'send'"),
    (stage("a", send=1), 4, "'send' must be"),
    (stage("a", timeout="soon"), 4, "timeout"),
    (stage("a", timeout="COMMAND --x :::"), 4, ": timeout 'COMMAND --x :::' is not"),
    (stage("a", retries="COMMAND"), 4, ": retries: 'COMMAND' is not"),
    (stage("a", array="COMMAND"), 1, "invalid array 'COMMAND'"),
    (stage("a", ": $(({}))", values=["COMMAND"]), 3, "'run' puts 'COMMAND' inside"),
    (stage("a", ": {x}", values=["COMMAND", 1], header=True), 3, "columns are: COMMAND"),
    (stage("a", env="UNSET"), 4, "'UNSET'"),
    (stage('a"b'), 2, "invalid name"),
    (stage("a") * 2, 5, "'a' already exists in line 1"),
    (stage("a", after="b") + stage("b"), 4, "cannot wait for 'b'"),
    (stage("a", "echo {#}", values=[1]), 3, "{#}"),
    (stage("a", send="{}"), 4, "has no values"),
    (stage("a", each="in", array="1-2"), 5, "both 'each' and 'array'"),
    (stage("a", "echo ran") + stage("b", send="gone"), 7, "'gone' does not exist"),
    (stage("a", "echo ran", returns="*.{}.o", values=[1, 2]) + stage("b", send="x"), 9, "'x'"),
    (stage("a", each="*.txt"), 4, "'*.txt' matches no file"),
    (stage("a", send="../in"), 4, "leaves the pipeline's folder"),
    (stage("a", returns="{}/x", values=[".."]), 4, "leaves the pipeline's folder"),
    (stage("a", returns=".fanmill/x"), 4, "record"),
    (stage("a", returns="o/", scratch=False), 4, "drop the final slash"),
    (stage("a", returns="o*", scratch=False), 4, "not literal"),
    (stage("a", log="logs/"), 4, "name one file"),
    (stage("a", log=".fanmill/x"), 4, "record"),
    (stage("a", log="{}/x", values=[".."]), 4, "leaves the pipeline's folder"),
    (stage("a", log="{}", values=[[1], [2]]), 4, "does not give one path"),
    (stage("a", log="{smple}", values=["sample", 1], header=True), 4, "did you mean 'sample'"),
    (stage("a", return_failed="{}"), 4, "has no values"),
    *((stage("a", shell=shell), 4, "invalid shell")
      for shell in (" ", "perl", "bash -eu pipefail", "bash -o", "bash '-e'", "{} bash")),
    (stage("a", "-x {}", shell="bash", values=[1]), 3, "as an option"),
    (stage("a", "echo `: {}`", shell="bash", values=[1]), 3, "inside backquotes"),
    ("shell = 'bash'\n" + stage("a"), 1, "[defaults]"),
    ("[defaults]\n[params]", 1, "no stage"),
    ("[defaults]\nlog = 'x'\n" + stage("a"), 2, "move it to a [[stage]]"),
    ("[defaults]\nshel = 'bash'\n" + stage("a"), 2, "did you mean 'shell'"),
    ("[defaults]\nshell = 'bsah -e'\n" + stage("a", "#!/bin/bash"), 2, "invalid shell"),
    ("[defaults]\ntimeout = 'soon'\n" + stage("a"), 2, "timeout"),
    ("[defaults]\nenv = 'UNSET'\n" + stage("a", env="A=1"), 2, "'UNSET'"),
    ("[params]\na-b = 1\n" + stage("a"), 2, "invalid name"),
    ("[params]\nX = [1]\n" + stage("a"), 2, "must be a string"),
    *((f"[params]\n{name} = 1\n" + stage("a"), 2, "rename it")
      for name in ("PATH", "FANMILL_CPUS", "BASH_ENV")),
    (with_x("x" * 2**17), 2, "128 KiB"),
    (with_x("x" * 2**16, send="${X}" * 17), 6, "1 MiB"),
    (with_x("o", returns="${Y}"), 6, "unknown parameter 'Y'"),
    (with_x("o", returns="$X/a"), 6, "in the form ${X}"),
    (with_x("", each="${X}"), 6, "give the parameter a value"),
    (with_x("..", returns="${X}/a"), 6, "leaves the pipeline's folder"),
    (with_x("1", scratch="${X}"), 6, "true or false"),
    (with_x("many", cpus="${X}"), 6, "'many'"),
    (with_x(":::", values=[1, "${X}", 2]), 6, "start with :::"),
    (with_x("{}", expect="${X}", values=[1]), 6, "never a placeholder"),
    (with_x("A=1", env="${X}"), 6, "cannot name a variable"),
    *((with_x(value, shell="${X}"), 6, "invalid shell")
      for value in ("echo bash", "sh -c date", "sh in bash", "bash --rcfile in")),
    *((with_x("a[$(date)]", run, shell="bash"), 5, "as code")
      for run in (": $((X))", "((X))", "[[ $X -gt 1 ]]", "let y=X", ": ${PWD:X}", ": ${!X}",
                  "a[X]=1", "y=$X; : $((y))", "declare -i y; y=$X")),
    (with_x("a[`date`]", ": $((Y))", env="Y=${X}"), 5, "as code"),
    (stage("a", temporary="yes"), 4, "true or false"),
    (task("a", return_failed="../x"), 1, "return-failed: the path"),
    (task("a", return_failed=list(map(str, range(1025)))), 1, "too many files"),
    (stage("a", ": {}", returns="o", values=[1, 2]), 4, "'a:2' (line 1) both return 'o'"),
    (stage("a", send="in", returns="in"), 4, "'in' is an input"),
    (stage("a", send="i*") + stage("b", returns="in"), 4, "task 'b' (line 5) returns it"),
    (stage("a", ": {}", array="0-1000000"), 1, "1,000,000 tasks"),
    ("".join(stage(f"s{n}") for n in range(257)), 769, "256 stages"),
    (stage("a", ":".ljust(2**17)), 3, "128 KiB"),
    (stage("a").ljust(2**20 + 1), 1, "1 MiB"),
    *((f"x = ['''\n''', {{{part * 100000}a = 1}}]", 2, "dots")
      for part in ("a.", "'.' . ", r'"\",".', r"'\'.")),
    ("x = " + ("{" + "a." * 199 + "a = ") * 250, 1, "invalid TOML"),
    (task("a") + "\n[1]", 3, "not a JSON object"),
    (task("a") * 2, 2, "duplicate id"),
    (task("a", after="b"), 1, "unknown id 'b'"),
    (task("a", send="x") + task("b", returns="x", after="a"), 1, "'x' of task 'b'"),
    (task("a", send="o/x", returns="o/") + task("b", returns="o/"), 1, "'o/x' of task 'a'"),
    (task("a", returns=list(map(str, range(32769)))), 1, "too many files"),
    ("".join(task(str(n), timeout=n + 1) for n in range(257)), 257, "distinct settings"),
    ("{}\n" * 1000001, 1000001, "1,000,000 tasks"),
]

# The text, and the number of its tasks.
ACCEPTED = [
    ("\ufeff" + stage("a").replace("\n", "\r\n"), 1),
    (stage("a").ljust(2**20), 1),
    ("[[stage]]\nname = 'a'\nrun = '''\necho " + "0.5 a.txt " * 300 + "'''", 1),
    ("".join(stage(f"s{n}") for n in range(256)), 256),
    (task("a", expect=5e-5) + task("b", expect=0.1 + 0.2) + '{"id":"c","run":":","after":null}', 3),
    ("".join(task(str(n), after=str(n - 1) if n else None) for n in range(20000)), 20000),
    ("".join(task(str(n), log=f"l{n}", return_failed=f"f{n}") for n in range(300)), 300),
    # These two would have too many edges without a node between the stages.
    ("".join(task(f"a{n}", returns="o/") + task(f"b{n}", send=f"o/{n}") for n in range(4000)),
     8000),
    (stage("a", returns="o/{}", array="1-4000")
     + stage("b", ": {}", "o/*", array="1-4000", after="a"), 8000),
]


class BadInputTest(PipelineTest):
    def test_a_fault_is_refused_with_its_line_before_any_task_runs(self):
        for text, line, message in FAULTS:
            with self.subTest(text[:200]):
                self.begin(text, "touch in")
                for verb in ("plan", "run"):
                    self.assertEqual(self.pipeline(verb, code=2), "")
                    self.assertIn(f"{self.file}:{line}: ", self.stderr)
                    self.assertIn(message, self.stderr)

    def test_a_message_keeps_the_words_of_the_user(self):
        self.begin(stage("a", ": {1}", csv=True, **{"arg-file": "COMMANDS --x.csv"}),
                   """echo '"x"y,1' >'COMMANDS --x.csv'""")
        self.pipeline("plan", code=2)
        self.assertIn("COMMANDS --x.csv", self.stderr)
        self.begin(stage("a", "echo 'raise its --timeout' >&2; false"))
        self.pipeline("run", code=1)
        self.assertIn("exit code 1: raise its --timeout", self.stderr)

    def test_unusual_and_large_files_are_accepted(self):
        for text, tasks in ACCEPTED:
            with self.subTest(text[:200]):
                self.begin(text)
                self.assertEqual(self.pipeline("plan", "--json").count("\n"), tasks)

    def test_an_input_that_is_no_file_is_refused(self):
        for script in ("mkfifo d/x", "ln -s gone d/x", "ln -s x d/x", "ln -s . d/x; ln -s .. d/y"):
            with self.subTest(script):
                self.begin(stage("a", send="d"), "mkdir d; " + script)
                self.pipeline("run", code=2)
                self.assertIn("cannot read 'd/", self.stderr)

    def test_no_task_returns_its_input_through_a_link(self):
        for send, returns, code in (("d", "l/f", 2), ("l/f", "d/f", 2), ("d", "l/", 1)):
            for links in ("mkdir d; ln -s d l", "mkdir ../d; ln -s ../d; ln -s ../d l"):
                self.begin(stage("a", "echo 2 >l/f", send, returns), links + "; echo 1 >d/f")
                self.pipeline("run", code=code)
                self.assertEqual(self.shell("cat d/f"), "1\n")

    def test_a_late_fault_fails_the_run(self):
        for text, message in ((stage("b", each="o/*.txt"), "matches no file"),
                              (stage("b", ":>o/x/y", None, "o/x/y", after="a"), "be a folder"),
                              (stage("b", "touch o/x", returns="o/"), "both return 'o/x'")):
            self.begin(stage("a", "touch o/x", returns="o/") + text)
            self.pipeline("run", code=1)
            self.assertIn(message, self.stderr)


if __name__ == "__main__":
    harness.main()
