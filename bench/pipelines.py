#!/usr/bin/env python3
"""Runs graphs of tasks with `fanmill pipeline`, make, ninja and Snakemake.

A recorded graph has a JSON object on each line, with `id`, `kind`, `parents` and `seconds`. Parents
come first. Each task sleeps for its scaled time and writes one file, which its children read.
Without a graph, the benchmark measures generated pipelines of two sizes instead.
The peers are the Debian packages make, ninja-build and snakemake.
"""
import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator

import machine
import ring
import rows

RUN, SUBMIT = "`pipeline run`", "`pipeline submit`"
TOOLS = [RUN, SUBMIT, "make", "ninja", "Snakemake"]
UNPACKED = ring.ROOT + "/build-tools/usr"  # by .ci/run
SNAKEFILE = """import json
TASKS = {task["id"]: task for task in map(json.loads, open("graph.jsonl"))}
rule all:
    input: [task["return"] for task in TASKS.values()]
rule task:
    input: lambda w: TASKS[w.id]["send"]
    output: "o/{id}"
    params: script=lambda w: TASKS[w.id]["run"]
    shell: "{params.script}"
"""


@dataclasses.dataclass
class Task:
    id: str
    kind: str
    parents: list[str]
    seconds: float = 0


def read_graph(path: str) -> list[Task]:
    lines = map(json.loads, pathlib.Path(path).read_text().splitlines())
    return [Task(each["id"], each["kind"], each["parents"], each["seconds"]) for each in lines]


def layers(count: int) -> list[Task]:
    """Returns ten stages. Each task needs two tasks of the stage before it."""
    width = count // 10
    return [Task(f"t{stage}-{i}", f"s{stage}",
                 [f"t{stage - 1}-{(i + step) % width}" for step in (0, 1) if stage])
            for stage in range(10) for i in range(width)]


def bound(tasks: list[Task], slots: int) -> float:
    ends: dict[str, float] = {}
    for task in tasks:
        ends[task.id] = task.seconds + max((ends[each] for each in task.parents), default=0)
    return max(max(ends.values()), sum(task.seconds for task in tasks) / slots)


class Folder:
    """Has one graph in the languages of all tools."""

    def __init__(self, path: str, tasks: list[Task], scale: float, slots: int, bin_dir: str):
        self.path = pathlib.Path(path)
        self.tasks, self.slots, self.bin = len(tasks), slots, bin_dir
        self.peak_mb = 0.0  # of the last command, or of its driver
        plain, ninja = [], ["rule task\n  command = $script"]
        make = ["all: " + " ".join(f"o/{task.id}" for task in tasks)]
        for task in tasks:
            seconds = f"{task.seconds * scale:.6f}"
            script = (f"sleep {seconds}; " if scale else "") + f"echo {task.id} > o/{task.id}"
            inputs = [f"o/{each}" for each in task.parents]
            plain.append(json.dumps({"id": task.id, "stage": task.kind, "run": script,
                                     "send": inputs, "return": f"o/{task.id}",
                                     **({"expect": seconds} if scale else {})}))
            make.append(f"o/{task.id}: {' '.join(inputs)}\n\t{script}")
            ninja.append(f"build o/{task.id}: task {' '.join(inputs)}\n  script = {script}")
        for name, lines in {"graph.jsonl": plain, "Makefile": make, "build.ninja": ninja,
                            "Snakefile": [SNAKEFILE]}.items():
            (self.path / name).write_text("\n".join(lines) + "\n")

    def run(self, tool: str, is_fresh: bool = True) -> float:
        """Returns the seconds that the tool takes. The start of a cluster does not count."""
        if is_fresh:
            # A file system is slow to create files just after it has deleted many.
            old = tempfile.mkdtemp(dir=self.path)
            for name in ("o", ".fanmill", ".snakemake", ".ninja_log"):
                with contextlib.suppress(FileNotFoundError):
                    os.rename(self.path / name, f"{old}/{name}")
            (self.path / "o").mkdir()
        with contextlib.ExitStack() as stack:
            state = str(self.path / "state")
            if tool == SUBMIT:
                state, _ = stack.enter_context(
                    ring.cluster(self.bin, 1, parent=machine.FOLDER, slots=self.slots))
            pipeline = [self.bin + "/fanmill", "pipeline", "--state", state]
            jobs = f"-j{self.slots}"
            command = {RUN: pipeline + ["run", jobs, "graph.jsonl"],
                       SUBMIT: pipeline + ["submit", "--wait", "graph.jsonl"],
                       "make": ["make", "-rs", jobs]}.get(tool, [tool.lower(), jobs])
            seconds = self.measure(command)
        assert len(os.listdir(self.path / "o")) == self.tasks, f"{tool} has left tasks out"
        return seconds

    def measure(self, command: list[str]) -> float:
        self.peak_mb = 0
        began = time.monotonic()
        with subprocess.Popen(command, cwd=self.path, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE, text=True) as process:
            while True:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    _, errors = process.communicate(timeout=0.1)
                    break
                self.peak_mb = max(self.peak_mb, self.driver_mb())
        assert process.returncode == 0, errors
        return time.monotonic() - began

    def driver_mb(self) -> float:
        """Returns the peak memory so far. With `run`, the driver is below two guardians."""
        with contextlib.suppress(OSError, IndexError):
            pid = (self.path / ".fanmill/graph.jsonl.lock").read_text().split()[3]
            for _ in range(2):
                pid = (pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split() +
                       [pid])[0]
            status = pathlib.Path(f"/proc/{pid}/status").read_text()
            return int(status.split("VmHWM:")[1].split()[0]) * 1024 / 1e6
        return 0


@contextlib.contextmanager
def folder_of(tasks: list[Task], scale: float, slots: int, bin_dir: str) -> Iterator[Folder]:
    with tempfile.TemporaryDirectory(dir=machine.FOLDER) as path:
        yield Folder(path, tasks, scale, slots, bin_dir)


def show(name: str, figures: dict[str, float]) -> None:
    rows.show(["", *TOOLS], name, *(figures.get(tool, "") for tool in TOOLS))


def measure_graph(graph: str, tools: list[str], args: argparse.Namespace) -> None:
    path, _, count = graph.rpartition(":")
    tasks, slots, name = read_graph(path), int(count), pathlib.Path(path).stem
    with folder_of(tasks, 0, slots, args.bin) as folder:
        turns = [{tool: folder.run(tool) for tool in tools} for _ in range(args.runs)]
        show(f"{name} without sleeps, {len(tasks)} tasks on {slots} slots, s",
             {tool: statistics.median(turn[tool] for turn in turns) for tool in tools})
    if args.bound:
        with folder_of(tasks, args.bound / bound(tasks, slots), slots, args.bin) as folder:
            show(f"{name} on {slots} slots, times the bound of {args.bound:g} s",
                 {tool: folder.run(tool) / args.bound for tool in tools})


def measure_sizes(tools: list[str], args: argparse.Namespace) -> None:
    for count in (args.tasks, 10 * args.tasks):
        first, again, memory = {}, {}, {}
        with folder_of(layers(count), 0, 4, args.bin) as folder:
            for tool in tools if count == args.tasks else [RUN]:
                if tool not in ("Snakemake", "make"):  # These two check the files of ninja.
                    first[tool] = folder.run(tool)
                    memory[tool] = folder.peak_mb
                runs = 1 if tool == "Snakemake" else args.runs
                again[tool] = statistics.median(folder.run(tool, False) for _ in range(runs))
        show(f"{count:,} tasks on 4 slots, s", first)
        show("then with nothing to do, s", again)
        show("peak memory of the driver, MB", {tool: mb for tool, mb in memory.items() if mb})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("graphs", nargs="*", metavar="FILE:SLOTS", help="recorded graphs")
    parser.add_argument("--bound", type=float, default=30,
                        help="scale each graph to a bound of so many seconds; 0 skips the sleeps "
                             "(default: 30)")
    parser.add_argument("--tasks", type=int, default=10_000,
                        help="size of the smaller generated pipeline (default: 10000)")
    parser.add_argument("--runs", type=int, default=5,
                        help="take the median of so many short runs (default: 5)")
    parser.add_argument("--peers", nargs="*", choices=TOOLS[2:],
                        default=["ninja", "make", "Snakemake"], help="(default: all)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin",
                        help="folder of the programs (default: build/bin)")
    args = parser.parse_args()
    args.bin = os.path.abspath(args.bin)
    os.environ["PATH"] += f":{UNPACKED}/bin"
    os.environ["PYTHONPATH"] = UNPACKED + "/lib/python3/dist-packages"
    tools = [RUN, SUBMIT] + [peer for peer in args.peers if shutil.which(peer.lower())]
    for graph in args.graphs:
        measure_graph(graph, tools, args)
    if not args.graphs:
        measure_sizes(tools, args)


if __name__ == "__main__":
    main()
