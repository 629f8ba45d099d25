"""Draws small jobs of commands. A job is only data, and loop_test.py runs it.

Each file of a job prints its version, so a stale copy changes the result.
"""
import dataclasses
import gzip
import random
import shlex
from collections.abc import Mapping

# The shell of `fanmill up` has these variables, the umask 022, and other programs in its PATH.
VARIABLES_OF_UP = {"LEVEL": "old", "MODE": "old"}
VARIABLES = (*VARIABLES_OF_UP, "OUT")
TEXTS = (None, None, "old", "2", "res", "", "two words", "it's $HOME", "a=b")  # None: unset

# The workers of a cluster: "here" sees the user's disk, "far" is a host with its own one.
CLUSTERS = ("here", "here and far", "far")
# That host has nothing at the project's path, a clone with version 0 of each file, or an equal one.
NO_CLONE, OLDER_CLONE, EQUAL_CLONE = "no clone", "an older clone", "an equal clone"
# A path with this prefix lies outside the project. All hosts see that disk, or the far one has its
# own copies, which are older or equal.
SHARED = "$SHARED/"
NO_COPIES, OLDER_COPIES, EQUAL_COPIES = "no copies", "older copies", "equal copies"


@dataclasses.dataclass
class Round:
    """The user's state at one run."""
    edit: str
    versions: Mapping[str, int]  # by the path of the file
    variables: Mapping[str, str | None]
    damaged: str | None = None  # the path of an archive that is cut


@dataclasses.dataclass
class Job:
    cluster: str
    clone: str
    umask: int
    # The texts by path, with VERSION for the version. None is an archive of numbers.
    files: dict[str, str | None] = dataclasses.field(default_factory=dict)
    rounds: list[Round] = dataclasses.field(default_factory=list)
    keeps_times: bool = False  # An edit keeps the file's time, as `cp -p` can.
    copies: str = NO_COPIES

    def content(self, path: str, version: int, is_damaged: bool = False) -> bytes:
        text = self.files[path]
        if text is None:
            # The numbers overfill a pipe, so `zcat | head` ends by SIGPIPE.
            lines = [f"{path} {version}", *map(str, range(30_000 + version))]
            archive = gzip.compress("\n".join(lines).encode(), compresslevel=1, mtime=0)
            return archive[:len(archive) // 2] if is_damaged else archive
        # Python's own cache misses an edit of equal size within a second.
        padding = "#" * version if path.endswith(".py") else ""
        return (text.replace("VERSION", str(version)) + padding).encode()

    def draw_rounds(self, draw: random.Random, variables: list[str], archives: list[str]) -> None:
        """Adds a first run, and up to two edits of a file, of `variables` or of `archives`."""
        now = Round("first run", dict.fromkeys(self.files, 1),
                    {name: draw.choice(TEXTS) for name in VARIABLES})
        self.rounds = [now]
        scripts = [path for path, text in self.files.items() if text is not None]
        for _ in range(draw.choice((1, 1, 2))):
            kind = draw.choice(["file", *["script"] * 2 * bool(scripts),
                                *["variable"] * 2 * bool(variables), *["damage"] * bool(archives)])
            if now.damaged:
                now = dataclasses.replace(now, edit=f"restore {now.damaged}", damaged=None)
            elif kind == "damage":
                path = draw.choice(archives)
                now = dataclasses.replace(now, edit=f"cut {path}", damaged=path)
            elif kind == "variable":
                name = draw.choice(variables)
                text = draw.choice([text for text in TEXTS if text != now.variables[name]])
                now = Round(f"set {name} to {text!r}", now.versions, {**now.variables, name: text})
            else:
                path = draw.choice(scripts if kind == "script" else list(self.files))
                now = Round(f"edit {path}", {**now.versions, path: now.versions[path] + 1},
                            now.variables)
            self.rounds.append(now)

    def describe(self) -> str:
        lines = [f"workers: {self.cluster}; the far host has {self.clone} and {self.copies}; "
                 f"umask {self.umask:03o}; edits keep the time: {self.keeps_times}"]
        lines += [f"--- {path}\n{text.rstrip()}" for path, text in self.files.items() if text]
        lines += [f"--- {each.edit}: {each.variables}" for each in self.rounds]
        return "\n".join(lines)


@dataclasses.dataclass
class CommandJob(Job):
    command: str | list[str] = ""
    values: list[str] = dataclasses.field(default_factory=list)
    glob: str = ""  # It matches the values, also in the linked folder in/linked.
    is_private: bool = False  # The tasks get `send` in a private folder, or run in the project.
    send: list[str] = dataclasses.field(default_factory=list)
    imports: list[str] = dataclasses.field(default_factory=list)  # No word names these sent files.
    products: list[str] = dataclasses.field(default_factory=list)
    needed_variables: list[str] = dataclasses.field(default_factory=list)  # without a default
    names_script: bool = False  # The command names a file of the project without a placeholder.

    def describe(self) -> str:
        return (f"command: {self.command!r}\nvalues: {self.values} {self.glob}\n"
                f"private folder: {self.is_private}; send {self.send}; return {self.products}\n"
                + super().describe())


class _Steps:
    """Each public method adds the files of one step of the script, and returns its command."""

    def __init__(self, job: CommandJob, draw: random.Random, archive: str) -> None:
        self._job, self._draw, self._archive = job, draw, archive
        self.variables: list[str] = []

    def count(self) -> str:
        return self._draw.choice(("zcat @ | wc -l", "zcat @ | sort -r | sed -n 1p",
                                  "zcat @ | cksum", "gzip -t @")).replace("@", self._archive)

    def peek(self) -> str:
        """A strict shell must accept these commands, although a part of each fails."""
        return self._draw.choice((
            "zcat @ | head -n 1", "if zcat @ | grep -q 5; then echo yes; else echo no; fi",
            "zcat @ | grep -c absent || echo none", "test -d @ && echo folder; echo file",
        )).replace("@", self._archive)

    def variable(self) -> str:
        name = self._read_variable()
        if self._draw.random() < 0.7:
            return f'echo "{name} is ${{{name}-unset}}"'
        self._job.needed_variables.append(name)
        return f'echo "${name}/"{{}}'

    def script(self) -> str:
        self._add("step.sh", self._shell_script("script"))
        self._job.names_script = True
        return self._draw.choice(("sh step.sh {}", "./step.sh {}"))

    def program(self) -> str:
        self._add(SHARED + "bin/tool", self._shell_script("program"))
        return "tool {}"

    def reference(self) -> str:
        self._add(SHARED + "ref.txt", "reference VERSION\n")
        return f"cat {SHARED}ref.txt"

    def python(self) -> str:
        module = self._draw.choice(("mylib.py", SHARED + "lib/mylib.py"))
        self._add(module, "NUMBER = VERSION\n")
        self._job.imports += [module] * (not module.startswith(SHARED))
        self._add("fit.py", "import os, mylib\nprint('fit VERSION', mylib.NUMBER, "
                            f"os.environ.get('{self._read_variable()}'))\n")
        self._job.names_script = True
        return "python3 -S fit.py {}"

    def _shell_script(self, name: str) -> str:
        return f'#!/bin/sh\necho "{name} VERSION $1 ${{{self._read_variable()}-unset}}"\n'

    def _read_variable(self) -> str:
        self.variables.append(self._draw.choice(VARIABLES))
        return self.variables[-1]

    def _add(self, path: str, text: str) -> None:
        self._job.files[path] = text
        self._job.send += [path] * (not path.startswith(SHARED))


def draw_setting(draw: random.Random) -> tuple[str, str, int]:
    """Returns the first three fields of a job."""
    cluster = draw.choice(("here", *CLUSTERS))
    clone = NO_CLONE if cluster == "here" else draw.choice((NO_CLONE, OLDER_CLONE, OLDER_CLONE))
    return cluster, clone, draw.choice((0o022, 0o022, 0o077, 0o027, 0o002))


def draw_commands(draw: random.Random) -> CommandJob:
    job = CommandJob(*draw_setting(draw), keeps_times=draw.random() < 0.3,
                     is_private=draw.random() < 0.5)
    archive, product = _draw_values(job, draw)
    steps = _Steps(job, draw, archive)
    names = draw.sample(("count", "peek", "variable", "script", "program", "reference", "python"),
                        draw.choice((1, 2, 2, 3)))
    if job.clone != NO_CLONE and not {"count", "peek", "script", "python"} & set(names):
        names.append("script")  # A command that names no file of the project may run in any clone.
    lines = [getattr(steps, name)() for name in names]
    if "{}" not in "".join(lines):
        lines.append("echo {}")
    _draw_command(job, draw, lines, product)
    # The products of a task in a clone would stay on its host.
    if job.clone != NO_CLONE and (job.is_private or not job.products) and draw.random() < 0.25:
        job.clone = EQUAL_CLONE
    archives = [path for path, text in job.files.items() if text is None]
    job.draw_rounds(draw, steps.variables, archives * ("count" in names))
    if job.cluster != "here" and any(path.startswith(SHARED) for path in job.files):
        job.copies = draw.choice((NO_COPIES, OLDER_COPIES, OLDER_COPIES, EQUAL_COPIES))
    return job


def _draw_values(job: CommandJob, draw: random.Random) -> tuple[str, str]:
    """Adds the archives. Returns the patterns of a task's archive and of its product."""
    names = ["a", "b", "c"][:draw.choice((2, 3))]
    style = draw.choice(("names", "paths", "glob"))
    if style == "glob":
        job.glob = "in/**/*.gz"
        names[-1] = f"linked/{names[-1]}"
    paths = [f"in/{name}.gz" for name in names]
    job.files.update(dict.fromkeys(paths))
    job.values = names if style == "names" else paths
    archive, product = ("in/{}.gz", "out/{}") if style == "names" else ("{}", "{}.out")
    job.send.append(archive)
    return archive, product


def _draw_command(job: CommandJob, draw: random.Random, lines: list[str], product: str) -> None:
    script = draw.choice(("\n", "; ")).join(lines)
    if draw.random() < 0.3:
        is_plain = len(lines) == 1 and not set(script.replace(SHARED, "")) & set("|;$")
        job.command = shlex.split(script) if is_plain else script
        return
    job.products = [product]
    job.command = draw.choice((f"exec > {product}; {script}", f"({script}) > {product}",
                               f'work() {{ {script}; }}; work "$@" > {product}',
                               f"({script}) | tee {product}"))
    extra = draw.choice(("", "", "mode", "folder"))
    if extra == "mode":
        job.command += f"\nchmod +x {product}"
    elif extra == "folder":
        job.command += f"\nmkdir -p {product}.d; cp {product} {product}.d/copy"
        job.products.append(f"{product}.d")
