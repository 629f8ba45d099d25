"""Decides which figures open docs/PERFORMANCE.md. Each one is a cell of another table, so it
changes with that table."""
import dataclasses
import re

from rows import Grid

MISSING = "**not measured**"


@dataclasses.dataclass
class Headline:
    question: str
    method: str  # a link below docs/performance/
    table: str  # a key of layout.TABLES
    # In both texts, {ROW|COLUMN} stands for a cell. The first row that starts with ROW counts, and
    # " / " separates its cells.
    fanmill: str
    reference: str


def cell(grids: list[Grid], start: str, column: str) -> str:
    """Returns the figure without a ratio in brackets, or MISSING if the table has none."""
    for header, *body in grids:
        for row in body:
            if column in header and " / ".join(row).startswith(start):
                figure = row[header.index(column)].partition(" (")[0]
                return figure if figure[:1].isdigit() else MISSING
    return MISSING


def fill(text: str, grids: list[Grid]) -> str:
    return re.sub(r"\{(.*?)\|(.*?)\}", lambda found: cell(grids, found[1], found[2]), text)


def grid(tables: dict[str, list[Grid]]) -> Grid:
    return [["question", "Fanmill", "peer or floor"]] + [
        [f"[{line.question}](performance/{line.method})",
         fill(line.fanmill, tables[line.table]), fill(line.reference, tables[line.table])]
        for line in HEADLINES]


HEADLINES = [
    Headline("How long do 1,000 short commands take?", "tasks.md#comparison-with-other-tools",
             "peers", "{**Fanmill**, commands|many `/bin/true`, ms} ms",
             "`xargs -P`: {`xargs -P`|many `/bin/true`, ms} ms; "
             "GNU parallel: {GNU parallel|many `/bin/true`, ms} ms"),
    Headline("How many no-op tasks end in a second, synced to disk?",
             "tasks.md#comparison-with-other-tools",
             "peers", "{**Fanmill**, handlers|no-op, tasks/s}",
             "a bare ring that syncs: {baseline|no-op, tasks/s}"),
    Headline("How long do 500 trivial Slurm jobs take?", "tasks.md#slurm-scripts",
             "slurm", "{500 jobs|Fanmill}", "Slurm with its defaults: {500 jobs|its figure}"),
    Headline("How long does a local `map` of 32 short Python calls take?", "python.md#small-maps",
             "small-maps", "{maps in a loop|`Executor`, ms} ms",
             "`ProcessPoolExecutor`: {maps in a loop|its ms} ms"),
    Headline("How long does one local Python call take?", "python.md#python-functions",
             "functions", "{one call at a time|`Executor`}",
             "`ProcessPoolExecutor`: {one call at a time|its figure}"),
    Headline("How long do 50 Python results of 10 MB take on a cluster?", "python.md#large-results",
             "results", "{50 results of 10 MB, durable|`Executor`}",
             "`ProcessPoolExecutor`: {50 results of 10 MB, durable|its figure}"),
    Headline("How long does a local pipeline of 10,000 trivial tasks take?",
             "pipelines.md#many-tasks",
             "pipelines", "{10,000 tasks|`pipeline run`} s", "ninja: {10,000 tasks|ninja} s"),
    Headline("How long do 256 MiB take to one host?", "files.md#one-large-file",
             "large", "{256 MiB to one host /|Fanmill}",
             "`scp`: {256 MiB to one host /|its figure}"),
    Headline("How long do 8 MB take to 32 hosts, at 40 Mbit/s?", "files.md#one-file-to-many-hosts",
             "spread", "{8 MB to 32 hosts|Fanmill}", "to one host: {8 MB to 32 hosts|its figure}"),
    Headline("How long does a pipeline of 2,000 tasks take across a round trip of 80 ms?",
             "links.md#far-links-and-slow-disks",
             "distance", "{a pipeline of 2,000|s} s",
             "without the delay: {a pipeline of 2,000|its s} s"),
]
