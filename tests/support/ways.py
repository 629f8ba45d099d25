"""Takes a table of cases through every way to run. tests/ways/basics_test.py has examples.

An adapter turns a case into the command of its way, or raises Declined. That fails the test unless
the case or the table leaves the way out, so no way is omitted silently.
"""
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence

from support.cluster import ClusterTest
from support.harness import BUILD, PATIENCE_S


@dataclasses.dataclass
class Case:
    # A text runs in a shell, and a list of words runs directly if the way can do that.
    command: str | Sequence[str]
    # Each value replaces {} in one task. Without values or an option such as `each`, one task runs.
    values: Sequence[str] = ()
    # The texts of files in the new folder, by their paths. A text with "#!" is executable.
    files: Mapping[str, str] = dataclasses.field(default_factory=dict)
    # A shell script that then prepares the folder, for example with links.
    setup: str = ""
    # For example {"ok-exit": 1, "pin": True, "send": ["a", "b"]}.
    options: Mapping[str, object] = dataclasses.field(default_factory=dict)
    # The variables of the submitter. A shell expands them, as in {"PATH": "$PWD/bin:$PATH"}.
    env: Mapping[str, str] = dataclasses.field(default_factory=dict)
    # The ways that this case leaves out.
    without: Sequence[str] = ()

    # The other fields are the expectations of `check`.
    ok: bool = True
    lines: Sequence[str] | None = None  # all lines of stdout, in any order
    stderr: str = ""  # a regular expression
    products: Mapping[str, str | None] = dataclasses.field(default_factory=dict)  # None: absent

    @property
    def script(self):
        if isinstance(self.command, str):
            return self.command
        return " ".join(word if "{" in word else shlex.quote(word) for word in self.command)


@dataclasses.dataclass
class Result:
    code: int
    stdout: str
    stderr: str
    folder: pathlib.Path


class Declined(Exception):
    """The way cannot express the case."""


_SOURCES = {"each", "array", "arg-file"}
_FILE_OPTIONS = {"send", "return", "return-failed", "return-exclude", "exclude", "scratch",
                 "remote"}
_SBATCH_OPTIONS = {"cpus": "cpus-per-task", "memory": "mem", "name": "job-name", "cwd": "chdir",
                   "hold": "hold", "no-rerun": "no-requeue", "on": "constraint",
                   "not-on": "exclude"}


def _decline(case, names):
    if found := sorted(case.options.keys() & names):
        raise Declined(f"it has no option {found[0]}")


def _listed(value):
    return value if isinstance(value, (list, tuple)) else [value]


def _flags(options):
    return [f"--{name}" if each is True else f"--{name}={each}"
            for name, value in options.items() for each in _listed(value)]


def _as_one_task(case, words):
    _decline(case, _SOURCES)
    if len(case.values) > 1:
        raise Declined("it runs only one task")
    return [word.replace("{}", str(case.values[0])) if case.values else word for word in words]


def _batch_words(case):
    command = ["--shell", case.command] if isinstance(case.command, str) else case.command
    values = case.values or (() if case.options.keys() & _SOURCES else ["1"])
    # With -I, a command without a placeholder gets no further argument, as in the other ways.
    unchanged = [] if re.search(r"(?<!\$)\{\S*\}", case.script) else ["-I", "{}"]
    return [*_flags(case.options), *unchanged, *command, *([":::", *values] if values else [])]


def _run(case, folder):
    _decline(case, {"on", "not-on", "priority"})
    return ["fanmill", "run", "-j2", "-k", *_batch_words(case)]


def _submit(case, folder):
    return ["fanmill", "submit", "--wait", "-k", *_batch_words(case)]


def _submit_then_wait(case, folder):
    """The exit code and stderr are those of `submit` and `wait`. Stdout is that of `results`."""
    names = case.options.keys() - ({"send"} if "scratch" in case.options else set())
    fetch = "--return-to ." if names & {"send", "return", "return-failed", "checkpoint"} else ""
    return ["sh", "-c", 'batch=$(fanmill submit "$@") || exit; fanmill wait $batch >&2; code=$?; '
            f"fanmill results -k {fetch} $batch 2>../results.stderr; exit $code",
            "sh", *_batch_words(case)]


def _exec(case, folder):
    _decline(case, {"halt", "max-running", "min-workers", "start-timeout"})
    command = ["sh", "-c", case.command] if isinstance(case.command, str) else case.command
    return ["fanmill", "exec", *_as_one_task(case, [*_flags(case.options), *command])]


def _sbatch(case, folder):
    """The job appends its output to that of `sbatch`."""
    _decline(case, case.options.keys() - _SBATCH_OPTIONS.keys())
    options = {_SBATCH_OPTIONS[name]: value for name, value in case.options.items()}
    return ["fanmill", "as-slurm", "sbatch", "--wait", "--quiet", "--open-mode=append",
            "-o", folder.parent / "stdout", "-e", folder.parent / "stderr", *_flags(options),
            "--wrap", *_as_one_task(case, [case.script])]


def _pipeline(verb, case, folder):
    keys = {"name": "stage", "run": case.script, **case.options}
    if case.values:
        keys["values"] = list(case.values)
    (folder / "pipeline.toml").write_text(
        "[[stage]]\n" + "".join(f"{key} = {json.dumps(keys[key])}\n" for key in keys))
    return ["fanmill", "pipeline", *verb]


_CLIENT = """
with fanmill.connect() as cluster:
    for output in cluster.map(fanmill.Command(*words, "{}"), values, **keywords):
        sys.stdout.buffer.write(output)
"""
_EXECUTOR = """
with fanmill.connect() as cluster, fanmill.Executor(cluster=cluster, **keywords) as pool:
    for output in pool.map(subprocess.check_output, [[*words, value] for value in values]):
        sys.stdout.buffer.write(output)
"""


def _python(program, lacks, case, folder):
    """Values pass unchanged, so a duration must be a number of seconds."""
    _decline(case, _SOURCES | _FILE_OPTIONS | lacks)
    renamed = {"timeout": "task_timeout", "secret": "secrets"}
    keywords = {renamed.get(name, name.replace("-", "_")): value
                for name, value in case.options.items()}
    if "env" in keywords:
        keywords["env"] = dict(each.split("=", 1) for each in _listed(keywords["env"]))
    words = ["sh", "-c", case.script.replace("{}", '"$1"'), "sh"]
    given = words, list(map(str, case.values or ["1"])), keywords
    return [sys.executable, "-c",
            f"import fanmill, subprocess, sys\nwords, values, keywords = {given!r}{program}"]


_ADAPTERS = {
    "run": _run,
    "submit": _submit,
    "wait": _submit_then_wait,
    "exec": _exec,
    "sbatch": _sbatch,
    "pipeline run": functools.partial(_pipeline, ["run", "-j2"]),
    "pipeline submit": functools.partial(_pipeline, ["submit", "--wait"]),
    "python": functools.partial(_python, _CLIENT, set()),
    "executor": functools.partial(_python, _EXECUTOR, {
        "expect", "halt", "hold", "retry-on", "retry-delay", "ok-exit", "no-rerun", "max-running"}),
}
WAYS = tuple(_ADAPTERS)
LOCAL = ("run", "pipeline run")
ONE_TASK = ("exec", "sbatch")
PIPELINES = ("pipeline run", "pipeline submit")
PYTHON = ("python", "executor")
NO_FILES = ("sbatch", *PYTHON)


@dataclasses.dataclass
class Running:
    process: subprocess.Popen
    folder: pathlib.Path

    def output(self, stream="stderr"):
        """Returns the text so far."""
        return (self.folder.parent / stream).read_text(errors="replace")

    def finish(self):
        code = self.process.wait(PATIENCE_S)
        return Result(code, self.output("stdout"), self.output("stderr"), self.folder)

    def kill(self):
        if self.process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


class WaysTest(ClusterTest):
    """All cases of a test share its cluster. Each run has a new folder within a new folder."""

    def setUp(self):
        super().setUp()
        self.env.update(FANMILL_STATE=str(self.folder / "state"), PYTHONPATH=str(BUILD / "python"))
        self.addCleanup(self.kill_driver)

    def check(self, *cases, ways=WAYS, also=None):
        """Checks each case in each way. The function `also(way, case, result)` may check more."""
        for case in cases:
            self.assertLessEqual(set(case.without), set(WAYS))
            for way in (way for way in ways if way not in case.without):
                with self.subTest(way=way, command=case.command, options=case.options):
                    result = self.run_way(way, case)
                    self.assert_expected(case, result)
                    if also:
                        also(way, case, result)

    def assert_expected(self, case, result):
        self.assertEqual(result.code == 0, case.ok, result)
        if case.lines is not None:
            self.assertCountEqual(result.stdout.splitlines(), case.lines, result)
        if case.stderr:
            self.assertRegex(result.stderr, case.stderr)
        for name, text in case.products.items():
            path = result.folder / name
            self.assertEqual(path.read_text() if path.exists() else None, text, (name, result))

    def run_way(self, way, case, **options):
        return self.start_way(way, case, **options).finish()

    def start_way(self, way, case, folder=None, before=()):
        """Does not wait. `folder` is that of an earlier run, and `before` wraps the command."""
        folder = folder or self.new_folder(case)
        exports = "".join(f'export {name}="{value}"; ' for name, value in case.env.items())
        argv = [*before, "sh", "-c", exports + 'exec "$@"', "sh", *_ADAPTERS[way](case, folder)]
        env = {name: value for name, value in self.env.items()
               if way not in LOCAL or name not in ("FANMILL_CONTROLLER", "FANMILL_KEY")}
        with open(folder.parent / "stdout", "a") as out, open(folder.parent / "stderr", "a") as err:
            out.truncate(0)
            err.truncate(0)
            running = Running(subprocess.Popen(
                list(map(str, argv)), cwd=folder, env=env, stdin=subprocess.DEVNULL, stdout=out,
                stderr=err, start_new_session=True), folder)
        self.addCleanup(running.kill)
        return running

    def new_folder(self, case):
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder)) / "work"
        folder.mkdir()
        for name, text in case.files.items():
            path = folder / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            path.chmod(0o755 if text.startswith("#!") else 0o644)
        if case.setup:
            subprocess.run(["sh", "-ec", case.setup], cwd=folder, env=self.env, check=True)
        return folder
