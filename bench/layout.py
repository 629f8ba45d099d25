"""Decides which commands measure each table of docs/performance/, and which of their rows and
columns the page shows. tables.py runs the commands, and replaces DIR by an empty folder."""
import dataclasses
import re
from collections.abc import Callable

from rows import Grid, rounded

Shape = Callable[[list[Grid]], list[Grid]]
GUIDE = "the Guide's pipeline"
HANDLERS = "**Fanmill**, handlers"
BESIDE_PEER = ("work", "Fanmill", "peer", "its figure", "Fanmill / peer")


@dataclasses.dataclass
class Command:
    line: str
    quick: str  # the line for --quick
    seconds: int  # roughly, on two idle cores; the time limit is three times that and a minute
    shape: Shape = list
    rows_max: int | None = None  # tables.py stops the command when it has printed so many rows


def pick(columns: dict[str, str], names: dict[str, str]) -> Shape:
    """Keeps and renames these columns, and the rows whose line matches a key of `names`. A new name
    can refer to the groups of its pattern. The first column is always kept."""
    def shape(grids: list[Grid]) -> list[Grid]:
        picked = [list(columns.values())]
        for header, *body in grids:
            for row in body if set(list(columns)[1:]) <= set(header) else []:
                for pattern, name in names.items():
                    if match := re.match(pattern, " | ".join(row)):
                        picked.append([match.expand(name)] + [
                            row[header.index(column)] for column in list(columns)[1:]])
        return [picked]
    return shape


def figure_in(cell: str) -> float:
    return float(cell.split()[0].replace(",", ""))


def side_by_side(grids: list[Grid]) -> list[Grid]:
    """Makes a column of each table of bench/compare, and adds Fanmill's ratios."""
    names = dict.fromkeys(row[0] for grid in grids for row in grid[1:])
    ordered = sorted(names, key=lambda name: (name != "baseline", "Fanmill" not in name))
    table = [[""]] + [[name] for name in ordered]
    for header, *body in grids:
        table[0].append(f"{header[0]}, {header[1]}")
        cells = {name: f"{value} ({ratio})" if ratio and "Fanmill" in name else value
                 for name, value, _, ratio in body}
        figures = {name: figure_in(value) for name, value, *_ in body if value[:1].isdigit()}
        if GUIDE in figures and HANDLERS in figures:
            cells[GUIDE] += f" (Fanmill: {figures[HANDLERS] / figures[GUIDE]:.1f} times)"
        for row in table[1:]:
            row.append(cells.get(row[0], ""))
    return [table]


def executor_first(grids: list[Grid]) -> list[Grid]:
    """Keeps `cluster.map` out of the Executor's table, because the next table has its rate."""
    return [[row for row in grid if "`cluster.map`" not in row] for grid in reversed(grids)]


def peer_by_fanmill(grids: list[Grid]) -> list[Grid]:
    """Inverts the last column, so that a ratio above 1 favours Fanmill, as in the other tables."""
    return [[[*header[:-1], "peer / Fanmill"]] +
            [[*cells, ratio and rounded(1 / figure_in(ratio))] for *cells, ratio in body]
            for header, *body in grids]


def halves_in_one_row(grids: list[Grid]) -> list[Grid]:
    """Replaces the shares of all cases with two owners by their range."""
    for grid in grids:
        halves = [row for row in grid if row[1].startswith("share of")]
        if shares := sorted((row[2] for row in halves), key=figure_in):
            grid[:] = [row for row in grid if row not in halves]
            grid.append(["all cases with two owners", "share of each",
                         f"{shares[0]} to {shares[-1]}"])
    return grids


def without(words: str, shape: Shape = list) -> Shape:
    """Drops the rows whose name has these words, because another table shows them."""
    return lambda grids: shape([[row for row in grid if words not in row[0]] for grid in grids])


def simulated(workers: str) -> Shape:
    return pick({"tasks": "workers: tasks", "of the bound": "time / bound",
                 "without delays": "ideal", "core": "core"},
                {r"(.*?) \|": workers + r": \1"})


def recovered(names: dict[str, str]) -> Shape:
    return pick({"journal": "restart", "seconds": "s"}, names)


TABLES = {
    "peers": [Command("bench/compare", "bench/compare --runs 1 --tasks 10 --noops 20000",
                      170, side_by_side)],
    "functions": [Command("PYTHONPATH=build/python bench/functions.py",
                          "PYTHONPATH=build/python bench/functions.py --scale 0.01",
                          150, without("results of", executor_first))],
    "small-maps": [Command("PYTHONPATH=build/python bench/small_maps.py",
                           "PYTHONPATH=build/python bench/small_maps.py --scale 0.01", 70)],
    "results": [Command("PYTHONPATH=build/python bench/functions.py --row results",
                        "PYTHONPATH=build/python bench/functions.py --row results --scale 0.01",
                        40)],
    "durability": [Command("bench/ring_bench.py --tasks 5000000",
                           "bench/ring_bench.py --tasks 1000 --runs 1", 15,
                           pick({"": "no-op tasks", "relative to `full`": "relative to `full`"},
                                {r"(`--durability os.*?) \|": r"\1"}))],
    "growth": [Command("bench/growth.py", "bench/growth.py --scale 0.001 --runs 1", 55)],
    "workers": [Command("bench/fleet.py --workers 200 1000",
                        "bench/fleet.py --workers 2 10 --idle 1", 75)],
    "simulation": [
        Command("build/bin/scale_sim --only '100 ms each'",
                "build/bin/scale_sim --tasks 1000 --only '100 ms each'", 12, simulated("1,000")),
        Command("build/bin/scale_sim --only '5 % 10 s'",
                "build/bin/scale_sim --tasks 1000 --only '5 % 10 s'", 15, simulated("1,000")),
        Command("build/bin/scale_sim --workers 4096 --tasks 300000 --only '1 s, declared'",
                "build/bin/scale_sim --workers 4096 --tasks 1000 --only '1 s, declared'", 15,
                simulated("4,096"))],
    "shares": [Command("build/bin/sharing_sim", "build/bin/sharing_sim --only '4 slots: five'",
                       40, halves_in_one_row)],
    "sharing": [Command("bench/sharing.py", "bench/sharing.py --scale 0.01", 200,
                        without("GPU"))],
    "gpus": [Command("bench/sharing.py --only gpus", "bench/sharing.py --only gpus --scale 0.01",
                     15)],
    "slurm": [Command("bench/slurm.py", "bench/slurm.py --jobs 2 --listed 10", 400)],
    "fleet": [Command("bench/operate.py fleet", "bench/operate.py fleet --workers 4 --runs 1", 20)],
    "exec": [Command("bench/operate.py exec", "bench/operate.py exec --runs 1 --batches 8", 60)],
    "files": [Command("bench/files.py", "bench/files.py --runs 1 --scale 0.01", 240,
                      without("MiB to one host", peer_by_fanmill))],
    "large": [Command("bench/files.py --only large", "bench/files.py --only large --scale 0.01", 50,
                      pick({name: name for name in BESIDE_PEER}, {r"(.*one host.*?) \|": r"\1"}))],
    "serving": [Command("bench/spread.py --only busy", "bench/spread.py --only busy --runs 1", 30)],
    "spread": [Command("bench/spread.py", "bench/spread.py --only deaths --runs 1", 200,
                       without("serves a file")),
               Command("build/bin/spread_sim", "build/bin/spread_sim", 30)],
    "links": [Command("bench/links.py --jobs 2", "bench/links.py --only beside --tcp cubic", 300)],
    "distance": [Command("bench/distance.py", "bench/distance.py --only trips", 500)],
    "objects": [Command("bench/objects.py --only hosts submitter traffic",
                        "bench/objects.py --only traffic --scale 0.01", 420),
                Command("bench/objects.py --only many large",
                        "bench/objects.py --only many large --scale 0.01", 360)],
    "sites": [Command("build/bin/site_sim", "build/bin/site_sim", 60)],
    "placement": [Command(
        "bench/placement.py build-graphs/montage.jsonl:4x4:12x4:48x1 build-graphs/rnaseq.jsonl:4x4 "
        "build-graphs/blast.jsonl:25x4", "bench/placement.py build-graphs/rnaseq.jsonl:4x4", 15)],
    "software": [Command("bench/files.py --only software",
                         "bench/files.py --only software --runs 1 --scale 0.01", 90,
                         peer_by_fanmill)],
    "graphs": [Command(
        "bench/pipelines.py build-graphs/rnaseq.jsonl:3 build-graphs/montage.jsonl:16",
        "bench/pipelines.py build-graphs/rnaseq.jsonl:3 --bound 1 --runs 1", 420)],
    "pipelines": [Command("bench/pipelines.py", "bench/pipelines.py --tasks 20 --runs 1", 250)],
    "costs": [Command("bench/costs.py", "bench/costs.py --unit 1000 --runs 1", 270)],
    "traces": [Command("build/bin/cost_traces build-graphs/Lotaru-traces",
                       "build/bin/cost_traces build-graphs/Lotaru-traces", 1)],
    "restart": [
        Command("build/bin/recovery_bench DIR 10000000", "build/bin/recovery_bench DIR 10000", 10,
                recovered({r"ledger.* 512 in a row \| checkpoint": "sink, finished batch",
                           r"manifest.* as lines, half": "ventilator, half-finished batch"}),
                rows_max=4),
        Command("build/bin/recovery_bench DIR 1000000", "build/bin/recovery_bench DIR 1000", 20,
                recovered({r"ledger.* one in a row \| all rows": "sink, worst case"}),
                rows_max=9),
        Command("bench/operate.py supervisor", "bench/operate.py supervisor --runs 1", 5)],
    "relay": [Command("bench/relay.py --runs 3",
                      "bench/relay.py --runs 1 --tasks 1000 --idle-workers 4 --idle 1", 25),
              Command("bench/relay.py --door --runs 3",
                      "bench/relay.py --door --runs 1 --tasks 1000", 60)],
    "doctor": [Command("bench/operate.py doctor",
                       "bench/operate.py doctor --workers 4 --runs 1", 5)],
    "forecast": [Command(
        "bench/expected_end.py record DIR --seed 2 --each 2 --clusters 32",
        "bench/expected_end.py record DIR --each 1 --only even --scale 0.4", 75,
        pick({"kind": "batches", "inside": "end within the band", "width": "width",
              "error": "error"}, {r"all \| (\d+)": r"\1"}))],
    "causes": [Command("bench/causes.py", "bench/causes.py --cases memory", 400,
                       pick({"what": "what", "result": "result"}, {r"(.*?) \|": r"\1"}))],
    "estimates": [Command("bench/replay_bench.py --tasks 250",
                          "bench/replay_bench.py --tasks 60", 40,
                          pick({"change": "change", "error": "error"}, {r"(.*?) \|": r"\1"}))],
}
