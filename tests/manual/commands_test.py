"""Runs the commands of the README, the tutorial, the recipes and the guides, in a terminal.
    commands_test.py BUILD [TEST...]

The class Guide tests the page that $GUIDE names.

The pages may have these blocks, and no others:
    ```sh          is run. Each command succeeds, unless its comment is "# exits with N".
    ```python      is run by python3, in the same shell.
    ```X           is only saved, if its first line is a comment with the name of a .py or .cc file.
    ```text        follows a block that is run, and shows all that it prints. "..." stands for any
                   text. Times, percentages, bars and the width of spaces may differ.
    ```X not-run   is skipped.
"""
import collections
import contextlib
import http.server
import os
import pathlib
import pty
import re
import select
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from support import harness

HERE = pathlib.Path(__file__).resolve().parent
DOCS = HERE.parents[1] / "docs"
BUILD = pathlib.Path(sys.argv[1]).resolve()
# These variables stand in for an installed C++ library.
LIBRARY = {"CPATH": DOCS.parent / "include", "LIBRARY_PATH": BUILD / "build-aux/library",
           "PKG_CONFIG_PATH": BUILD / "build-aux/library"}
# The hosts of a gang need an address that is no loopback one. Only networks.sh creates it.
OWN_ADDRESS = "10.99.0.1"
SILENCE_MAX_S = 60
GUIDE_WORDS_MAX = 899
REMARKS_MAX = 3
TIME = re.compile(r"\b(\d+\.\d+ ?|\d+ )[mu]?s\b|(?<=elapsed time: )\d+")
FILE_NAME = re.compile(r"(?:#|//) (\w+\.(?:py|cc))\n")
SHARE = re.compile(r"\b\d+\.\d+ ?%( +#+)?")

Step = collections.namedtuple("Step", "commands shown")


def steps_of(text):
    blocks = re.findall(r"(?ms)^```([^\n]*)\n(.*?)^```$", text)
    if 2 * len(blocks) != len(re.findall("```|~~~", text)):
        raise ValueError("a block is indented, is not closed, or has tildes")
    if re.search(r"\n\n(    |\t)", re.sub(r"(?s)```.*?```", "block", text)):
        raise ValueError("a block has no fence")
    steps, before = [], None
    for kind, body in blocks:
        if kind == "sh":
            steps.append(Step(body, None))
        elif kind in ("python", "cpp") and (name := FILE_NAME.match(body)):
            steps.append(Step(f"cat >{name[1]} <<'PROGRAM'\n{body}PROGRAM\n", None))
        elif kind == "python":
            steps.append(Step(f"python3 <<'PROGRAM'\n{body}PROGRAM\n", None))
        elif kind == "text" and before in ("sh", "python"):
            steps[-1] = steps[-1]._replace(shown=body)
        elif not kind.endswith(" not-run"):
            raise ValueError(f"this block is not run, and not marked as not-run:\n{body}")
        before = kind
    return steps


def plain(output):
    lines = SHARE.sub("SHARE", TIME.sub("TIME", output)).strip().splitlines()
    return "\n".join(" ".join(line.split()) for line in lines)


def matches(shown, printed):
    pattern = ".*".join(re.escape(part.strip()) for part in plain(shown).split("..."))
    return re.fullmatch(pattern, plain(printed), re.S) is not None


def in_terminal(script, folder, environment):
    """Returns all that the script prints."""
    screen, terminal = pty.openpty()
    printed = b""
    networks = [HERE / "networks.sh"] if environment["MOCK_CLIENT"] == OWN_ADDRESS else []
    command = [*networks, "bash", "-c", script]
    with subprocess.Popen(command, cwd=folder, env=environment, stdin=terminal,
                          stdout=terminal, stderr=terminal, start_new_session=True) as shell:
        os.close(terminal)
        with open(screen, "rb", buffering=0) as file, contextlib.suppress(OSError):  # EIO: the end
            while select.select([file], [], [], SILENCE_MAX_S)[0]:
                printed += file.read(65536)
            shell.kill()
    return printed.decode().replace("\r\n", "\n")


def processes_with(variable):
    """Returns the command line for each process id."""
    found = {}
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if variable.encode() in (process / "environ").read_bytes().split(b"\0"):
                found[int(process.name)] = (process / "cmdline").read_text().replace("\0", " ")
    return found


def kill_leftovers(variable, patience_s):
    """Kills the processes that do not end in time, and returns their command lines."""
    deadline = time.monotonic() + patience_s
    while (left := processes_with(variable)) and time.monotonic() < deadline:
        time.sleep(0.01)
    for pid in left:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    return left.values()


def faults_of(text, patience_s=10, **variables):
    """Runs the blocks in one shell, with an empty home. Returns a text for each fault."""
    steps = steps_of(text)
    script = "set -o pipefail; trap 'echo \"<exit $?>\"' ERR\n"
    script += "".join(f"{step.commands}echo '<end>'\n" for step in steps)
    with tempfile.TemporaryDirectory() as home:
        os.makedirs(f"{home}/own/folder")
        os.mkdir(f"{home}/.mocks")
        for name in ("ssh", "micromamba", "podman", "sbatch", "scancel", "sinfo", "squeue"):
            os.symlink(HERE / "mock.sh", f"{home}/.mocks/{name}")
        try:
            outputs = in_terminal(script, f"{home}/own/folder", {
                "PATH": f"{BUILD}/bin:{home}/.mocks:/usr/bin:/bin", "PYTHONPATH": f"{BUILD}/python",
                "HOME": home, "LC_ALL": "C.UTF-8", "TERM": "dumb",
                "FANMILL_CACHE": f"{home}/.files",
                "MOCK_HOMES": home, "MOCK_CLIENT": "127.0.0.1", **variables}).split("<end>\n")
        finally:
            left = kill_leftovers(f"MOCK_HOMES={home}", patience_s)
    faults = [f"this process is left: {command}" for command in left]
    if len(outputs) <= len(steps):
        faults.append(f"{steps[len(outputs) - 1].commands}did not end:\n{outputs[-1]}")
    for (commands, shown), output in zip(steps, outputs[:-1]):
        if re.findall(r"<exit (\d+)>", output) != re.findall(r"# exits with (\d+)", commands):
            faults.append(f"{commands}has other exit codes:\n{output}")
        elif shown and not matches(shown, re.sub(r"<exit \d+>\n", "", output)):
            faults.append(f"{commands}should print:\n{shown}but printed:\n{output}")
    return faults


class BusyProxy(http.server.BaseHTTPRequestHandler):
    """Stands in for every web server. It refuses the first request for each URL."""
    requests = []

    def do_GET(self):
        self.requests.append(self.path)
        self.send_response(503 if self.requests.count(self.path) == 1 else 200)
        self.end_headers()
        self.wfile.write(b"a document\n")

    def log_message(self, *_):
        pass


class Page(unittest.TestCase):
    def assert_works(self, text, **variables):
        self.assertTrue(steps_of(text))
        if faults := faults_of(text, **variables):
            self.fail("\n" + "\n".join(faults))


class Guide(Page):
    def setUp(self):
        self.text = (DOCS / os.environ["GUIDE"]).read_text()

    def test_is_short(self):
        self.assertLessEqual(len(self.text.split()), GUIDE_WORDS_MAX)

    def test_each_section_is_an_example_or_a_table_with_few_remarks(self):
        for section in re.split(r"(?m)^## ", self.text)[1:]:
            with self.subTest(section.splitlines()[0]):
                self.assertTrue(any(step.shown for step in steps_of(section)) or "|---|" in section)
                self.assertLessEqual(section.count("\n- "), REMARKS_MAX)

    def test_works(self):
        self.assertNotIn("not-run", self.text)
        can_hide = subprocess.run(["unshare", "-mu", "true"], capture_output=True).returncode == 0
        has_gangs = os.environ["GUIDE"] == "SEVERAL-HOSTS.md"
        if has_gangs and not can_hide:
            self.skipTest("namespaces cannot be made here")
        if not can_hide:
            harness.report_skip("namespaces cannot be made here")
        with tempfile.TemporaryDirectory() as store:
            os.mkdir(f"{store}/lab")
            self.assert_works(self.text, MOCK_HIDES="own" if can_hide else "",
                              MOCK_CLIENT=OWN_ADDRESS if has_gangs else "127.0.0.1",
                              FANMILL_RCLONE=str(HERE.parent / "objects/fake_rclone.py"),
                              AWS_ENDPOINT_URL=f"file://{store}", AWS_ACCESS_KEY_ID="reader",
                              AWS_SECRET_ACCESS_KEY="of the manual", **LIBRARY)


class Pages(Page):
    def test_readme(self):
        self.assertLess(len((DOCS.parent / "README.md").read_text().split()), 1100)
        # The folder stands in for a checkout that is built. The page itself sets both paths.
        checkout = ('```sh\nln -s "$BUILD" build; ln -s "$DOCS" docs; unset PYTHONPATH\n'
                    'echo "exec build/bin/fanmill demo" >run; chmod +x run\n```\n')
        self.assert_works(checkout + (DOCS.parent / "README.md").read_text(),
                          BUILD=BUILD, DOCS=DOCS, PATH="/usr/bin:/bin")

    def test_tutorial(self):
        self.assert_works((DOCS / "TUTORIAL.md").read_text())

    def test_pipelines(self):
        for page in "pipelines", "pipeline-settings", "pipeline-files", "pipeline-inputs":
            self.assert_works((DOCS / f"reference/{page}.md").read_text())
        example = DOCS.parent / "examples/search_index"
        commands = "".join(re.findall(r"(?m)^#   (.*\n)", (example / "pipeline.toml").read_text()))
        self.assert_works(
            f'```sh\ncp "$EXAMPLE"/* .\n{commands}grep ^zebra index.txt\n```\n```text\n'
            "fanmill: done: ... 0 reused ...\npatent ... GPL-3:23 ...\n"
            "fanmill: done: 3 tasks run ...\nfanmill: done: ... 6 reused ...\nzebra BSD:1\n```\n",
            EXAMPLE=example)

    def test_recipes(self):
        proxy = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), BusyProxy))
        threading.Thread(target=proxy.serve_forever).start()
        self.addCleanup(proxy.shutdown)
        url = f"http://127.0.0.1:{proxy.server_port}"
        introduction, *recipes = re.split(r"(?m)^## ", (DOCS / "RECIPES.md").read_text())
        self.assertEqual(steps_of(introduction), [])
        for recipe in recipes:
            with self.subTest(recipe.splitlines()[0]):
                self.assert_works(recipe, http_proxy=url, https_proxy=url)
        self.assertEqual(set(collections.Counter(BusyProxy.requests).values()), {2})


class Checker(unittest.TestCase):
    def test_accepts_a_true_page(self):
        self.assertEqual(faults_of(
            "```sh\nx=1\nfalse  # exits with 1\n```\n```sh not-run\nfalse\n```\n"
            "```sh\necho $x took 0.25 s; seq 3\n```\n```text\n1 took 1.5 s\n...\n3\n```\n"), [])

    def test_saves_a_named_program(self):
        self.assertEqual(faults_of(
            "```python\n# a.py\nprint('$x')\nexit(3)\n```\n"
            "```sh\npython3 a.py  # exits with 3\n```\n```text\n$x\n```"), [])

    def test_finds_a_false_page(self):
        for text in ("```sh\nfalse\ntrue\n```", "```sh\nfalse | cat\n```", "```sh\nexit\n```",
                     "```sh\ntrue  # exits with 1\n```", "```sh\nseq 2\n```\n```text\n1\n```",
                     "```python\nframe\n```", "```python\nprint(2)\n```\n```text\n1\n```"):
            with self.subTest(text):
                self.assertEqual(len(faults_of(text)), 1)

    def test_finds_a_process_that_is_left(self):
        text = "```sh\nread < <(exec setsid perl -le '$| = 1; print; sleep' <&- 2>&-)\n```"
        fault, = faults_of(text, patience_s=0)
        self.assertIn("is left: perl", fault)

    def test_refuses_a_block_that_it_would_not_run(self):
        for text in ("```bash\nls\n```", "```\nls\n```", "```text\n1\n```", "```sh\nls\n",
                     "- a\n  ```sh\n  ls\n  ```", "~~~sh\nls\n~~~", "Type:\n\n    ls\n"):
            with self.subTest(text), self.assertRaises(ValueError):
                steps_of(text)


if __name__ == "__main__":
    if not os.path.isdir("/usr/share/common-licenses"):
        harness.skip_all("the pages use the licence texts of Debian")
    harness.main(own_arguments=1)
