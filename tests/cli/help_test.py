"""--help of every command and daemon fits 80 columns, cuts no text, and lists only options that the
command accepts. -h fits one screen. Usage: help_test.py BUILD"""
import functools
import os
import re
import subprocess
import sys
import unittest

from support import harness

BUILD = os.path.abspath(sys.argv[1])
FOLDER = os.path.dirname(os.path.abspath(__file__))
DAEMONS = ["fanmill-controller", "fanmill-ventilator", "fanmill-sink", "fanmill-worker",
           "fanmill-relay"]
COLUMNS = 80
ROWS = 24
GROUPS = ["Input", "Execution", "Files", "Resources", "Order", "Output", "Failures", "Time",
          "Cluster", "General"]
OPTION = re.compile(r" {2,6}((?:-\S+, )*-\S+)(?: (\S+))?(?: {2,}(.*))?$")  # names, value, text
ENDS_AT_ONCE = {"-h", "--help", "--version", "--completion", "--print-scheduler"}
UNKNOWN = "--no-such-option"

# No command here is to contact a cluster. If one does by mistake, it finds none.
ENVIRONMENT = {"HOME": "/h", "PATH": os.environ["PATH"], "FANMILL_STATE": "/nonexistent",
               "FANMILL_CONTROLLER": "ipc:///nonexistent/socket", "x": "for --secret"}

# An example of each kind of value. 08 is not a number for a parser that reads octal ones.
VALUES = {
    "ADDRESS": ENVIRONMENT["FANMILL_CONTROLLER"], "DIR": "/tmp", "DURATION": "5s",
    "DURATION[,MAX]": "1s,2s", "FILE": "/dev/null", "FIRST-LAST": "2000-2001", "HOST": "127.0.0.1",
    "LIST": "75", "N": "08", "NAME": "x", "NAME[=VALUE]": "X=1", "RANGE": "08-09", "SIZE": "64M",
    "PORT": "08", "TEXT": "x", "WHEN,WHY=N": "soon,fail=1",
    "BATCH": "08", "BATCHES": "08,last", "NAME[=COUNT]": "gpu=2", "SIZE[,LARGEST]": "64M,1G",
    "TAGS": "x,y", "PATH": "help_test.py", "CODES": "1,08", "GLOB": "*.py",
    "HOST:PORT": "127.0.0.1:7000", "NAME:PORT": "127.0.0.1:7000", "DATE": "2026-08-09",
}
COMMAND = "x{}"  # has the placeholder with and without --replace x
ALSO_NEEDED = {"--retry-on": ["--retries", "1"], "--retry-delay": ["--retries", "1"],
               "--joblog-usage": ["--joblog", VALUES["FILE"]], "--word": ["09"],
               "--owner": ["--keep", "1"],
               "--tool-start-timeout": ["--tool"], "--exclude": ["--send", VALUES["PATH"]],
               "--return-exclude": ["--return", "."]}
# These must join the list of the option that they need.
NEEDS = {("fanmill", "--mount"): (["--container"], "IMAGE"),
         ("fanmill-relay", "--state"): (["--door"], "PORT"),
         **{(daemon, "--insecure-network"): (["--no-key"], None) for daemon in DAEMONS}}
# The test of run and submit passes the first two itself, and the third needs an earlier run.
NOT_IN_DRY_RUN = {"--wait", "--dry-run", "--expect-from"}
# These take no COMMAND with a placeholder. block_source_test.cc has them.
NOT_IN_DRY_RUN |= {"--pipe", "--pipe-part", "--block", "--recend", "--recstart", "--header-prefix",
                   "--may-grow"}
# These need --hosts in run, and not in the other commands that have them.
NOT_IN_DRY_RUN |= {"--ssh", "--tunnel", "--remote-env"}
# Its folder must be an environment. tests/operate/software_test.py has it.
NOT_IN_DRY_RUN |= {"--software"}
# Even a dry run needs rclone. tests/objects/batch_test.py has it.
NOT_IN_DRY_RUN |= {"--remote"}


@functools.cache
def run(*words):
    path = os.path.join(BUILD, "bin", words[0])
    return subprocess.run([path, *words[1:]], input="1\n2\n", capture_output=True, text=True,
                          env=ENVIRONMENT, cwd=FOLDER, timeout=60)


def text_of(flag, *command):
    return run(*command, flag).stdout


def help_of(command):
    return text_of("--help", *command)


def page_of(command):
    """The manual page of a command, without its markup."""
    page = text_of("--man-page", *command)
    for mark, stands_for in (("\\-", "-"), ("\\(aq", "'"), ("\\(ti", "~"), ("\\e", "\\")):
        page = page.replace(mark, stands_for)
    return page


def commands():
    listed = help_of(["fanmill"]).split("\nCluster:\n")[0]
    names = re.findall(r"^  ([a-z][a-z-]*)  ", listed, re.MULTILINE)
    return [["fanmill"]] + [["fanmill", name] for name in names] + [[name] for name in DAEMONS]


def options(command):
    """Each option that --help lists: its names, the placeholder of its value, and what it does."""
    found = []
    for line in help_of(command).splitlines():
        option = OPTION.match(line)
        if option:
            found.append((option[1].split(", "), option[2], [option[3] or ""]))
        elif found and line.startswith(" " * 20):
            found[-1][2].append(line)
    texts = [(names, value, " ".join(" ".join(lines).split())) for names, value, lines in found]
    return [(names, value, re.sub(r" \((default|environment|repeatable).*", "", text))
            for names, value, text in texts]


def operands(command):
    """Words that the command needs besides options."""
    usage = help_of(command).splitlines()[0]
    if command == ["fanmill"]:
        return ["list"]
    verb = ["plan"] if " VERB" in usage else []
    return verb + ["09"] * len(re.findall(r" (?:BATCH|DIR|FILE|NAME)\b", usage))


def usage_code(command):
    return 125 if command == ["fanmill", "exec"] else 2


def together(command):
    """The options of a command in lists of those that it accepts on one line."""
    lists = []
    for names, value, text in options(command):
        if names[-1] in ENDS_AT_ONCE:
            continue
        line = next(line for line in page_of(command).splitlines() if line.startswith(text))
        excluded = set(re.findall(r"--[a-z-]+", line.partition("not with ")[2]))
        if needed := NEEDS.get((command[0], names[-1])):
            next(one for one in lists if needed in one).append((names, value))
            continue
        for each in lists:
            if not excluded.intersection(other[-1] for other, _ in each):
                each.append((names, value))
                break
        else:
            lists.append([(names, value)])
    return lists


def typed(listed, which=-1):
    """The options as a user may type them, by their first or last names."""
    words = {names[-1]: [names[which], *([VALUES.get(value, value.split("|")[0])] if value else [])]
             for names, value in listed}
    if "--not-on" in words:
        words["--not-on"][1] = "x"  # It must not exclude all tags of --on.
    for name in words.keys() & ALSO_NEEDED.keys():
        words.setdefault(ALSO_NEEDED[name][0], ALSO_NEEDED[name])
    return sum(words.values(), [])


def refused(command, listed):
    """The options that the command refuses even alone. Some that it accepts do not go together."""
    done = run(*command, *typed(listed), COMMAND)
    if (done.returncode, done.stderr) == (0, ""):
        return []
    if len(listed) == 1:
        return [(listed[0][0], done.stderr)]
    half = len(listed) // 2
    return refused(command, listed[:half]) + refused(command, listed[half:])


class HelpTest(unittest.TestCase):
    def test_no_line_is_too_long(self):
        for command in commands():
            for line in help_of(command).splitlines():
                with self.subTest(command=command):
                    self.assertLessEqual(len(line), COLUMNS, line)

    def test_the_short_help_fits_one_screen_with_the_examples_first(self):
        for command in commands():
            done = run(*command, "-h")
            lines = done.stdout.splitlines()
            with self.subTest(command=command):
                self.assertEqual((done.returncode, done.stderr), (0, ""))
                self.assertLess(len(lines), ROWS)  # The next prompt needs a row too.
                self.assertLessEqual(max(map(len, lines)), COLUMNS)
                self.assertRegex(done.stdout.split("\n\n")[1], r"^Examples:\n  .*fanmill")
                self.assertNotIn("ptions:\n\n", done.stdout)
                self.assertTrue(lines[-1].endswith(" ".join([*command, "--help"])), lines[-1])

    def test_the_short_help_has_the_main_options(self):
        for command, main in (("run", {"--slots", "--keep-order", "--shell", "--retries"}),
                              ("submit", {"--wait", "--shell", "--send", "--return", "--cpus",
                                          "--memory", "--retries"}),
                              ("up", {"--workers", "--slots", "--hosts"}),
                              ("down", {"--now", "--ssh", "--state"})):
            found = map(OPTION.match, text_of("-h", "fanmill", command).splitlines())
            with self.subTest(command=command):
                self.assertLessEqual(main, {each[1].split()[-1] for each in found if each})

    def test_the_short_help_names_every_command(self):
        listed = re.findall(r"[\w-]+", text_of("-h", "fanmill").partition("\nCommands:")[2])
        self.assertLessEqual({each[1] for each in commands() if each[1:]}, set(listed))

    def test_options_are_in_the_same_groups_everywhere(self):
        for command in commands():
            text = help_of(command)
            groups = re.findall(r"^(\w+):\n +-", text, re.MULTILINE)
            with self.subTest(command=command):
                self.assertEqual(groups, [group for group in GROUPS if group in groups])
                self.assertEqual(groups[-1], "General")
                self.assertNotRegex(text, "Excludes:|Needs:")

    def test_the_text_of_each_option_is_whole(self):
        for command in commands():
            for names, _, text in options(command):
                with self.subTest(command=command, option=names[-1]):
                    self.assertNotEqual(text, "")
                    self.assertIn("\n" + text, page_of(command))

    def test_run_and_submit_accept_each_option_that_they_list(self):
        for command in (["fanmill", "run"], ["fanmill", "submit", "--wait"]):
            for listed in together(command[:2]):
                listed = [each for each in listed if each[0][-1] not in NOT_IN_DRY_RUN]
                with self.subTest(command=command):
                    waiting = [each for each in listed if each[0] != ["--stamped"]]
                    self.assertEqual(refused([*command, "--dry-run"], waiting), [])
        done = run("fanmill", "submit", "--dry-run", "--stamped", COMMAND)
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_every_command_accepts_each_name_that_it_lists(self):
        for command in commands():
            for listed in together(command):
                for which in (0, -1):
                    done = run(*command, *typed(listed, which), *operands(command), UNKNOWN)
                    with self.subTest(command=command, options=typed(listed, which)):
                        self.assertEqual(done.returncode, usage_code(command))
                        self.assertIn("unknown option " + UNKNOWN + ";", done.stderr)

    def test_numbers_are_decimal(self):
        for command in commands():
            for name in [names[-1] for names, value, _ in options(command) if value == "N"]:
                done = run(*command, name, "0x10", *operands(command))
                with self.subTest(command=command, option=name):
                    self.assertEqual(done.returncode, usage_code(command))
                    self.assertIn("'0x10' is not a number", done.stderr)


if __name__ == "__main__":
    harness.main(own_arguments=1)
