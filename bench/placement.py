#!/usr/bin/env python3
"""Simulates what placing each task beside its inputs would save on recorded graphs.

A graph has the format of pipelines.py, and also the sizes `source_bytes` (the inputs that no task
makes), `in_bytes` (the other inputs) and `out_bytes`. The simulation runs no program, and its
figures do not depend on the machine. Its model:

- The hosts and the sink have equal links. The transfers on a link share it fairly.
- A free slot takes the ready task with the longest path to the end, and waits for its inputs.
- An input comes from the host's cache, or else from the least busy of the sink and the hosts that
  have the whole file or receive it. No cache is ever full.
- A task uploads its output to the sink, while its slot runs the next task. The output also stays in
  the cache, and the children are ready after the upload.
- A task reads the same share of the output of each parent. Tasks of one kind with equal
  `source_bytes` read the same source file.

The columns compare three rules. Without placement, a task goes to the host with the most free
slots. With placement, it goes to the free host that lacks the fewest of its bytes, and a task may
pass others whose paths are at most 5 % longer. The bound makes all inputs from tasks free. Ties are
random, and each figure is a mean over the seeds.
"""
import argparse
import collections
import dataclasses
import heapq
import itertools
import json
import math
import pathlib
import random
import statistics
from collections.abc import Callable

import rows

HEADER = ["graph", "hosts x slots", "link, Mbit/s", "without placement, s", "placement saves",
          "free inputs save"]
ANYWHERE, BESIDE, FREE = RULES = ("anywhere", "beside", "free")
LINKS_MBIT = (1000, 100)
NEARLY_AS_LONG = 0.95  # A task with this share of the longest path may start first.
SINK = -1


@dataclasses.dataclass
class Task:
    id: str
    parents: list[str]
    seconds: float
    out_bytes: float
    sources: dict[str, float]  # the bytes that it reads, by the name of the file
    products: dict[str, float]  # likewise; an output has the id of its task as its name
    children: list["Task"] = dataclasses.field(default_factory=list)
    path_s: float = 0  # from its start to the end of the graph


@dataclasses.dataclass(eq=False)
class Transfer:
    source: int
    target: int
    bytes_left: float
    then: list[Callable[[], None]]
    feeder: "Transfer | None" = None  # brings the same file to the source
    bytes_per_s: float = 0


def read_graph(path: str) -> list[Task]:
    tasks: dict[str, Task] = {}
    for row in map(json.loads, pathlib.Path(path).read_text().splitlines()):
        made = {parent: tasks[parent].out_bytes for parent in row["parents"]}
        share = min(1, row["in_bytes"] / (sum(made.values()) or 1))
        task = Task(row["id"], row["parents"], row["seconds"], row["out_bytes"],
                    {f"{row['kind']}/{row['source_bytes']}": row["source_bytes"]},
                    {parent: size * share for parent, size in made.items()})
        tasks[task.id] = task
        for parent in task.parents:
            tasks[parent].children.append(task)
    for task in reversed(tasks.values()):
        task.path_s = task.seconds + max((child.path_s for child in task.children), default=0)
    return list(tasks.values())


class Network:
    """Has the clock, the timers and the transfers."""

    def __init__(self, bytes_per_s: float):
        self.bytes_per_s = bytes_per_s
        self.now = 0.0
        self.transfers: list[Transfer] = []
        self.timers: list[tuple[float, int, Callable[[], None]]] = []
        self.serials = itertools.count()

    def after(self, seconds: float, then: Callable[[], None]) -> None:
        heapq.heappush(self.timers, (self.now + seconds, next(self.serials), then))

    def step(self) -> None:
        """Moves the clock to the next events, and runs them."""
        self._share_links()
        passed = min([each.bytes_left / each.bytes_per_s for each in self.transfers] +
                     [self.timers[0][0] - self.now if self.timers else math.inf])
        self.now += passed
        for each in self.transfers:
            each.bytes_left -= passed * each.bytes_per_s
        ended = [each for each in self.transfers if each.bytes_left < 1]
        self.transfers = [each for each in self.transfers if each.bytes_left >= 1]
        for each in ended:
            for then in each.then:
                then()
        while self.timers and self.timers[0][0] <= self.now + 1e-9:
            heapq.heappop(self.timers)[2]()

    def _share_links(self) -> None:
        """Gives the transfers max-min fair rates. A transfer is no faster than its feeder."""
        users: dict[tuple[str, int], list[Transfer]] = collections.defaultdict(list)
        for each in self.transfers:
            users["out", each.source].append(each)
            users["in", each.target].append(each)
        spare = dict.fromkeys(users, self.bytes_per_s)
        while users:
            tightest = min(users, key=lambda link: spare[link] / len(users[link]))
            rate = spare[tightest] / len(users[tightest])
            for each in list(users[tightest]):
                each.bytes_per_s = rate
                for link in ("out", each.source), ("in", each.target):
                    spare[link] -= rate
                    users[link].remove(each)
                    if not users[link]:
                        del users[link]
        for each in self.transfers:
            if each.feeder and each.feeder.bytes_left >= 1:
                each.bytes_per_s = min(each.bytes_per_s, each.feeder.bytes_per_s)


class Run:
    """Runs one graph under one rule."""

    def __init__(self, tasks: list[Task], hosts: int, slots: int, network: Network, rule: str,
                 seed: int):
        self.network, self.rule, self.rng = network, rule, random.Random(seed)
        self.free = [slots] * hosts
        self.cached: list[dict[str, float]] = [{} for _ in range(hosts)]  # also bytes on their way
        self.arriving: list[dict[str, Transfer]] = [{} for _ in range(hosts)]
        self.waits = {task.id: len(task.parents) for task in tasks}
        self.ready = [task for task in tasks if not task.parents]
        self.left = len(tasks)

    def elapsed(self) -> float:
        while self.left:
            while self.ready and any(self.free):
                self._start(*self._choose())
            self.network.step()
        return self.network.now

    def _choose(self) -> tuple[Task, int]:
        hosts = [host for host, slots in enumerate(self.free) if slots]
        self.rng.shuffle(hosts)
        hosts.sort(key=lambda host: -self.free[host])
        self.ready.sort(key=lambda task: -task.path_s)
        if self.rule != BESIDE:
            return self.ready[0], hosts[0]
        urgent = [task for task in self.ready
                  if task.path_s >= NEARLY_AS_LONG * self.ready[0].path_s]
        return min(itertools.product(urgent, hosts),
                   key=lambda pair: sum(self._missing(*pair).values()))

    def _inputs(self, task: Task) -> dict[str, float]:
        return task.sources if self.rule == FREE else task.sources | task.products

    def _missing(self, task: Task, host: int) -> dict[str, float]:
        cached = self.cached[host]
        return {name: size - cached.get(name, 0) for name, size in self._inputs(task).items()
                if size > cached.get(name, 0)}

    def _start(self, task: Task, host: int) -> None:
        self.ready.remove(task)
        self.free[host] -= 1
        for name, size in self._missing(task, host).items():
            self._fetch(name, size, host)
        awaited = [each for name in self._inputs(task)
                   if (each := self.arriving[host].get(name)) and each.bytes_left >= 1]
        arrived = itertools.count()

        def on_input() -> None:
            if next(arrived) == len(awaited):
                self.network.after(task.seconds, lambda: self._on_exit(task, host))

        for each in awaited:
            each.then.append(on_input)
        on_input()

    def _fetch(self, name: str, size: float, host: int) -> None:
        total = self.cached[host].get(name, 0) + size
        holders = [peer for peer, cached in enumerate(self.cached) if cached.get(name, 0) >= total]
        self.cached[host][name] = total
        if (earlier := self.arriving[host].get(name)) and earlier.bytes_left >= 1:
            earlier.bytes_left += size
            return
        load: dict[int, float] = collections.defaultdict(float)
        for each in self.network.transfers:
            load[each.source] += each.bytes_left
        source = min([*holders, SINK], key=lambda holder: load[holder])
        feeder = None if source == SINK else self.arriving[source].get(name)
        self.arriving[host][name] = Transfer(source, host, size, [], feeder)
        self.network.transfers.append(self.arriving[host][name])

    def _on_exit(self, task: Task, host: int) -> None:
        self.free[host] += 1
        self.cached[host][task.id] = task.out_bytes
        self.network.transfers.append(
            Transfer(host, SINK, task.out_bytes, [lambda: self._on_upload(task)]))

    def _on_upload(self, task: Task) -> None:
        self.left -= 1
        for child in task.children:
            self.waits[child.id] -= 1
            if not self.waits[child.id]:
                self.ready.append(child)


def measure(graph: str, seeds: int) -> None:
    path, *clusters = graph.split(":")
    tasks = read_graph(path)
    for cluster, mbit in itertools.product(clusters, LINKS_MBIT):
        hosts, slots = map(int, cluster.split("x"))
        plain, *others = (statistics.mean(
            Run(tasks, hosts, slots, Network(mbit * 1e6 / 8), rule, seed).elapsed()
            for seed in range(seeds)) for rule in RULES)
        rows.show(HEADER, pathlib.Path(path).stem, f"{hosts} x {slots}", f"{mbit:,}", plain,
                  *(f"{round(100 * (1 - each / plain), 1) + 0.0} %" for each in others))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("graphs", nargs="+", metavar="FILE:HOSTSxSLOTS",
                        help="a recorded graph and its clusters, such as montage.jsonl:4x4:12x4")
    parser.add_argument("--seeds", type=int, default=5, help="runs of each rule (default: 5)")
    parser.add_argument("--bin", help=argparse.SUPPRESS)  # tables.py passes it to each script.
    args = parser.parse_args()
    for graph in args.graphs:
        measure(graph, args.seeds)


if __name__ == "__main__":
    main()
