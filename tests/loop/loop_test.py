"""Runs seeded jobs in a plain loop and in each way to run, with the default settings.

Exit code 0 must mean the loop's files and output, and a job without an obstacle must exit with 0.
Usage: loop_test.py [FIRST_SEED [COUNT]]
"""
import collections
import concurrent.futures
import dataclasses
import os
import pathlib
import random
import re
import shlex
import shutil
import subprocess
import sys

from jobs import (CLUSTERS, EQUAL_CLONE, EQUAL_COPIES, NO_CLONE, NO_COPIES, OLDER_COPIES, SHARED,
                  VARIABLES_OF_UP, CommandJob, Job, Round, draw_commands)
from programs import PythonJob, draw_program
from support import harness, hosts
from support.harness import BUILD, PATIENCE_S
from support.ways import LOCAL, PIPELINES, PYTHON, Case, Result, WaysTest

COMMAND_WAYS = ("run", "submit", "exec", *PIPELINES, *PYTHON)
PROGRAM_WAYS = ("private executor", "executor")
# Together these seeds draw each kind of edit and of cluster.
FIXED_SEEDS = (7, 276, 574, 993, 1074, 1297, 1303, 1441, 1934)
NOT_PRODUCTS = {".fanmill", "__pycache__", "pipeline.toml"}


def draw_job(seed: int) -> Job:
    draw = random.Random(seed)
    return draw_program(draw) if draw.random() < 0.25 else draw_commands(draw)


def ways_of(job: Job) -> list[str]:
    if not isinstance(job, CommandJob):
        return list(PROGRAM_WAYS)
    # In Python, the script gets its value as "$1", so only a script's own name reveals a clone.
    hides_files = job.clone != NO_CLONE and not job.names_script
    # The client's tasks have no private folder, and an equal clone keeps their products.
    loses_products = job.clone == EQUAL_CLONE and bool(job.products)
    without = PYTHON if hides_files else ("python",) if loses_products else ()
    if job.copies == OLDER_COPIES:  # An Executor cannot know the files of a child process.
        without = (*without, "executor")
    return [way for way in COMMAND_WAYS if way not in without]


def may_fail(job: Job, now: Round, way: str) -> bool:
    """Returns True if the way meets an obstacle that a plain loop does not have."""
    if isinstance(job, PythonJob):
        is_far = way == "executor" and job.cluster != "here"
        return job.has_obstacle or (is_far and job.needs_project)
    assert isinstance(job, CommandJob)
    if way in PIPELINES and any(now.variables[name] is None for name in job.needed_variables):
        return True
    if way not in LOCAL and job.cluster == "far" and job.copies == OLDER_COPIES:
        return True
    if way in LOCAL or job.cluster == "here" or (job.is_private and way not in PYTHON):
        return False
    if way == "executor":  # A call cannot move to another host.
        return True
    needs_shared_disk = way in PIPELINES or bool(job.products)
    return job.cluster == "far" and (job.clone != EQUAL_CLONE or needs_shared_disk)


def tree(folder: pathlib.Path) -> dict[str, tuple[str, bytes | None]]:
    """Returns the mode and the bytes of everything in the folder, by its path."""
    return {str(path.relative_to(folder)): (oct(path.lstat().st_mode),
                                            path.read_bytes() if path.is_file() else None)
            for path in folder.rglob("*") if not NOT_PRODUCTS & set(path.parts)}


def fault_of(job: Job, now: Round, way: str, result: Result, loop: Result) -> str:
    """Returns how the result differs from the loop's, or "" if it is right."""
    # A stage also fails if the loop's shell hides the failure.
    if loop.code or (now.damaged and way in PIPELINES):
        return "" if result.code else "exit code 0, although a command has failed"
    if result.code:
        return "" if may_fail(job, now, way) else f"exit code {result.code} without an obstacle"
    is_right = result.stdout == loop.stdout
    if way in PIPELINES:  # The tasks print in any order, and a reused one prints nothing.
        lines = collections.Counter(result.stdout.splitlines())
        all_lines = collections.Counter(loop.stdout.splitlines())
        may_reuse = isinstance(job, CommandJob) and job.products and now is not job.rounds[0]
        is_right = lines <= all_lines if may_reuse else lines == all_lines
    if not is_right:
        return f"other output: {result.stdout!r:.600}, but the loop has {loop.stdout!r:.600}"
    files, right = tree(result.folder), tree(loop.folder)
    for path in sorted(files.keys() | right.keys()):
        if files.get(path) != right.get(path):
            return (f"other file {path}: {files.get(path)!r:.300}, "
                    f"but the loop has {right.get(path)!r:.300}")
    return ""


def case_of(job: CommandJob, way: str, shared: str) -> Case:
    def fill(text: str) -> str:
        return text.replace(SHARED, shared)

    options: dict[str, object] = {}
    if job.is_private and way not in PYTHON:
        options = {"send": job.send, "return": job.products}
    elif way in PIPELINES:
        options = {"scratch": False, "send": job.imports, "return": job.products}
    options = {name: value for name, value in options.items() if value != []}
    takes_glob = job.glob and way not in ("loop", "exec", *PYTHON)
    command = fill(job.command) if isinstance(job.command, str) else list(map(fill, job.command))
    return Case(command, values=() if takes_glob else job.values,
                options={**options, "each": job.glob} if takes_glob else options)


def write_files(job: Job, now: Round, project: pathlib.Path | None,
                shared: pathlib.Path | None) -> None:
    """Brings the files of the given folders to the state of the round."""
    if project and not project.exists():
        for name in "in", "out", "store":
            (project / name).mkdir(parents=True)
        (project / "in" / "linked").symlink_to("../store")
    for name, version in now.versions.items():
        folder = shared if name.startswith(SHARED) else project
        if folder is None:
            continue
        path = folder / name.removeprefix(SHARED)
        content = job.content(name, version, name == now.damaged)
        old = path.stat() if path.exists() else None
        if old and path.read_bytes() == content:
            continue
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        path.chmod(0o755 if content.startswith(b"#!") else 0o644)
        if old and job.keeps_times:
            os.utime(path, ns=(old.st_atime_ns, old.st_mtime_ns))


class LoopTest(WaysTest, hosts.HostsTest):
    """All jobs share three clusters of `fanmill up`, and the host h1."""
    seeds: tuple[int, ...] | range = FIXED_SEEDS

    def start_cluster(self) -> None:
        del self.env["FANMILL_CONTROLLER"], self.env["FANMILL_KEY"]
        self.env["FANMILL_CACHE"] = str(self.folder / "cache")
        self.add_host("h1")
        old = self.folder / "old"
        old.mkdir()
        (old / "tool").write_text("#!/bin/sh\necho the program in the PATH of up\n")
        (old / "tool").chmod(0o755)
        variables = [f"{name}={text}" for name, text in VARIABLES_OF_UP.items()]
        for number, cluster in enumerate(CLUSTERS):
            state = self.state_of(cluster)
            before = ["env", f"FANMILL_STATE={state}", f"PATH={old}:{self.env['PATH']}", *variables]
            port = 21000 + 1000 * number
            self.fanmill("up", "--address", self.head, "--port", port, "--durability", "os",
                         "--workers", int("here" in cluster), "--slots", 2, before=before)
            self.addCleanup(self.fanmill, "down", "--now", before=before)
            if "far" in cluster:
                self.start(f"h1-{port}", *self.on("h1"), "fanmill-worker", "--slots", "2",
                           "--name", "h1", "--cache", self.folder / "disk" / str(port),
                           "--controller", f"{self.head}:{port}", "--key", state / "cluster.key")
                self.until(lambda: re.search("ready .*h1",
                                             self.fanmill("status", before=before).stdout))

    def state_of(self, cluster: str) -> pathlib.Path:
        return self.folder / cluster.replace(" ", "-")

    def test_exit_code_0_means_the_files_and_the_output_of_a_loop(self) -> None:
        for seed in self.seeds:
            with self.subTest(seed=seed):
                job = draw_job(seed)
                if faults := self.faults_of(job, str(seed)):
                    self.fail("\n".join([
                        f"seed {seed}", job.describe(), "", *faults,
                        f"to replay: tests/run --build {BUILD} tests/loop/loop_test.py {seed}"]))

    def faults_of(self, job: Job, name: str) -> list[str]:
        """Returns the first fault of each way. Each way has a project of its own."""
        shared = (self.folder / "shared" if job.copies == NO_COPIES else self.work) / name / "user"
        host_root = pathlib.Path(f"/proc/{self.parts['h1-host'].pid}/root")
        folders = {way: self.work / name / way.replace(" ", "-") / "project"
                   for way in ("loop", *ways_of(job))}
        faults: list[str] = []
        for now in job.rounds:
            older = Round("", dict.fromkeys(job.files, 0), {})
            for folder in folders.values():
                write_files(job, now, folder, shared)
                if job.clone != NO_CLONE:
                    write_files(job, now if job.clone == EQUAL_CLONE else older,
                                host_root / folder.relative_to("/"), None)
            if job.copies != NO_COPIES:
                write_files(job, now if job.copies == EQUAL_COPIES else older, None,
                            host_root / shared.relative_to("/"))
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                futures = {way: pool.submit(self.run_job, job, now, way, folder, shared)
                           for way, folder in folders.items()}
            loop = futures.pop("loop").result()
            if loop.code and not now.damaged:
                return [f"the plain loop fails: {loop.stderr}"]
            for way, future in futures.items():
                result = future.result()
                if fault := fault_of(job, now, way, result, loop):
                    faults.append(f"{way}, at '{now.edit}': {fault}\n  {result.stderr[-700:]}")
                    del folders[way]
        for root in self.work, host_root / self.work.relative_to("/"):
            shutil.rmtree(root / name, ignore_errors=True)
        return faults

    def run_job(self, job: Job, now: Round, way: str, folder: pathlib.Path,
                shared: pathlib.Path) -> Result:
        variables = {**now.variables, "FANMILL_STATE": self.state_of(job.cluster),
                     "PATH": f"{shared}/bin:{self.env['PATH']}",
                     "PYTHONPATH": f"{shared}/lib:{self.env['PYTHONPATH']}"}
        exports = [f"{name}={text}" for name, text in variables.items() if text is not None]
        before = ["env", *exports, "sh", "-c", f'umask {job.umask:o}; exec "$@"', "sh"]

        def run_plainly(*words: str) -> Result:
            done = subprocess.run([*before, *words], cwd=folder, env=self.env, text=True,
                                  stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE_S)
            return Result(done.returncode, done.stdout, done.stderr, folder)

        if not isinstance(job, CommandJob):
            return run_plainly(sys.executable, "main.py", way)
        case = case_of(job, way, f"{shared}/")
        if way == "loop":
            results = [run_plainly("sh", "-c", case.script.replace("{}", shlex.quote(value)))
                       for value in job.values]
        elif way == "exec":
            results = [self.run_way(way, dataclasses.replace(case, values=[value]), folder=folder,
                                    before=before) for value in job.values]
        else:
            return self.run_way(way, case, folder=folder, before=before)
        return Result(max(abs(each.code) for each in results),
                      "".join(each.stdout for each in results),
                      "".join(each.stderr for each in results), folder)


if __name__ == "__main__":
    hosts.isolate()
    os.umask(0o022)
    numbers = [int(word) for word in sys.argv[1:3] if word.isdigit()]
    if numbers:
        LoopTest.seeds = range(numbers[0], numbers[0] + (numbers[1:] or [1])[0])
    harness.main(len(numbers))
