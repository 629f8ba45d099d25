#!/usr/bin/env python3
"""Ages a cluster whose servers stay up, and prints how its processes grow and slow down.

Growth counts from the moment at which the sink drops its first batch, which is the last limit that
the run passes. The exit code is 1 if a result is wrong, a part has restarted, or verify fails.
"""
import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import statistics
import tempfile
import time

import rows
from ageing_load import Load, Site, expect

SAMPLES = 540
Figures = dict[str, float]  # by column


@dataclasses.dataclass
class Sample:
    seconds: float
    batches: int
    is_at_limits: bool
    parts: dict[str, Figures]

    def age(self) -> str:
        return f"{self.batches:,} batches in {self.seconds / 60:.0f} minutes"


def disk_mib(folder: pathlib.Path) -> float:
    blocks = 0
    for parent, folders, files in os.walk(folder):
        for name in folders + files:
            with contextlib.suppress(FileNotFoundError):
                blocks += os.lstat(os.path.join(parent, name)).st_blocks
    return blocks / 2048


def measure(pid: int, folder: pathlib.Path | None) -> Figures:
    process = pathlib.Path("/proc", str(pid))
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    figures = {"memory, MiB": int(status["RssAnon"].split()[0]) / 1024,
               "descriptors": len(os.listdir(process / "fd")), "threads": int(status["Threads"])}
    return figures | ({"disk, MiB": disk_mib(folder)} if folder else {})


def age(site: Site, batches: int, seconds: float) -> list[Sample]:
    """Runs the load, and logs each sample. A part that has restarted raises an error."""
    parts = site.parts()
    samples = []
    began = time.monotonic()
    with Load(site, batches, seconds) as load:
        while not load.wait(max(0.2, seconds / SAMPLES)):
            figures = {name: measure(*part) for name, part in parts.items()}
            figures["logs"] = {"disk, MiB": disk_mib(site.state / "log")}
            is_at_limits = json.loads(site.run("status", "1", "--json"))["results_dropped"]
            samples.append(Sample(time.monotonic() - began, site.newest, is_at_limits, figures))
            with open(site.folder / "samples.jsonl", "a", encoding="ascii") as log:
                print(json.dumps(dataclasses.asdict(samples[-1])), file=log)
    return samples


def growth(samples: list[Sample]) -> rows.Grid:
    """Compares the medians of the first and the last fifth of the samples."""
    fifth = max(1, len(samples) // 5)

    def cell(part: str, column: str) -> str:
        if column not in samples[0].parts[part]:
            return ""
        first, last = (statistics.median(sample.parts[part][column] for sample in some)
                       for some in (samples[:fifth], samples[-fifth:]))
        return f"{round(last, 1):g}" + (f" ({100 * (last / first - 1):+.1f} %)" if first else "")

    columns = list(samples[0].parts["sink"])
    return [["at the end (growth)", *columns]] + [
        [part, *(cell(part, column) for column in columns)] for part in samples[0].parts]


def timed(site: Site, *words: str) -> float:
    began = time.monotonic()
    site.run(*words)
    return time.monotonic() - began


def slowdown(old: Site, new: Site, *words: str) -> str:
    """Runs the command on both clusters in turn, and compares the medians."""
    pairs = [(timed(old, *words), timed(new, *words)) for _ in range(31)]
    aged, fresh = (statistics.median(times) for times in zip(*pairs, strict=True))
    return f"{1000 * aged:.1f} ms, {aged / fresh:.2f} times that of a new cluster"


def examine(site: Site, new: Site) -> rows.Grid:
    recent = str(site.newest)
    results = site.run("results", recent, "--json")
    grid = [["`exec true`", slowdown(site, new, "exec", "true")],
            ["`status`", slowdown(site, new, "status")],
            ["`restart`, and then `exec true`",
             f"{timed(site, 'restart') + timed(site, 'exec', 'true'):.2f} s"],
            ["`verify`", f"passes in {timed(site, 'verify'):.1f} s"]]
    expect(site.run("results", recent, "--json"), results)
    return grid


def show(grid: rows.Grid) -> None:
    for row in grid[1:]:
        rows.show(grid[0], *row)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=90)
    parser.add_argument("--batches", type=int, default=160_000)
    parser.add_argument("--disk", default="400M", help="the space of the sink")
    parser.add_argument("--bin", type=pathlib.Path,
                        default=pathlib.Path(__file__).parent.parent / "build/bin")
    parser.add_argument("--keep", type=pathlib.Path, metavar="DIR",
                        help="work in this new folder, and leave the state and the samples there")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="ageing-", dir="/var/tmp") as scratch:
        folder = (options.keep or pathlib.Path(scratch)).resolve()
        with Site(options.bin.resolve(), folder / "old", options.disk) as site:
            samples = age(site, options.batches, 60 * options.minutes)
            late = [sample for sample in samples if sample.is_at_limits]
            show(growth(late or samples))
            course = [["what", "result"], ["the whole run", samples[-1].age()],
                      ["until all limits", late[0].age() if late else "not reached"]]
            with Site(site.programs, folder / "new", options.disk) as new:
                show(course + examine(site, new))


if __name__ == "__main__":
    main()
