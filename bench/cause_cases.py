"""The cases of causes.py: batches, and the faults that make them late."""
import dataclasses
import random
from dataclasses import dataclass, replace

# Each kind of fault has the cause that the report should give, and a title with its strength.
KINDS = {
    "link": ("link", "transfers fill a link of {:.2g} Mbit/s"),
    "sink": ("server_silent", "the sink stops for {:.0f} s"),
    "ventilator": ("server_silent", "the ventilator stops for {:.0f} s"),
    "syncs": ("disk", "syncs take {:.0f} ms, with `--no-rerun`"),
    "files": ("disk", "syncs take {:.0f} ms, with returned files"),
    "input": ("input", "the values arrive over {:.0f} s"),
    "busy": ("cpu", "{:.0f} other programs use each CPU of a host"),
    "crowded": ("cpu", "{:.0f} slots share each CPU"),
    "slow": ("slow_worker", "a host is {:.2g} times slower"),
    "memory": ("memory", "the memory suffices for one slot in {:.0f}"),
    "tail": ("tail", "the last task takes {:.0f} s longer"),
    "cut": ("worker_silent", "a host is cut off for {:.0f} s"),
    "paused": ("worker_silent", "a host is paused for {:.0f} s"),
    "expectation": ("expectation", "tasks need {:.2g} times the declared time"),
}
ON_LAST_HOST = {"busy", "slow", "cut", "paused"}
CPUS = 2  # The hosts of computing tasks divide so many CPUs.
# Even a sleeping task takes some CPU time from the clusters beside it.
SLOTS_MAX, TASKS_MAX = 8, 70
# In other pairs, one fault often hides the other: a slow input leaves time for a slow host.
PAIRS = [("ventilator", "slow"), ("cut", "expectation"), ("input", "tail"), ("link", "sink"),
         ("syncs", "tail"), ("busy", "ventilator"), ("memory", "tail"), ("paused", "expectation"),
         ("files", "slow"), ("crowded", "tail"), ("cut", "memory"), ("syncs", "ventilator")]


@dataclass(frozen=True)
class Batch:
    hosts: int = 2
    slots: int = 2  # of each host
    tasks: int = 40
    task_s: float = 0.4  # on average
    spread: float = 0  # the sigma of log-normal lengths
    computes: bool = False
    expects: bool = True
    seed: int = 0
    output_bytes: int = 0  # of each task
    files: int = 0  # Each task returns so many.
    sent_bytes: int = 0  # Each task gets a file of this size.
    returned_bytes: int = 0  # Each task returns a file of this size.

    def lengths_s(self) -> list[float]:
        draws = random.Random(self.seed)
        weights = [min(4, draws.lognormvariate(0, self.spread)) for _ in range(self.tasks)]
        unit = self.task_s * self.tasks / sum(weights)
        return [unit * weight for weight in weights]

    def __str__(self) -> str:
        return (f"{self.tasks} {'uneven' if self.spread else 'even'} tasks "
                f"{'compute' if self.computes else 'sleep'} {self.task_s:.2g} s on "
                f"{self.hosts}x{self.slots} slots{', `--expect`' if self.expects else ''}")


@dataclass(frozen=True)
class Fault:
    kind: str
    strength: float  # 0: the run has the options that this kind needs, but is undisturbed
    onset_s: float = 0  # after the start of the first task; 0: from the submission on

    @property
    def cause(self) -> str:
        return KINDS[self.kind][0]

    def __str__(self) -> str:
        onset = f" after {self.onset_s:.1f} s" if self.onset_s else ""
        return KINDS[self.kind][1].format(self.strength) + onset


@dataclass(frozen=True)
class Case:
    name: str = dataclasses.field(compare=False)
    batch: Batch
    faults: tuple[Fault, ...] = ()

    def has(self, kind: str) -> bool:
        return any(fault.kind == kind for fault in self.faults)

    def strength(self, *kinds: str) -> float:
        return sum(fault.strength for fault in self.faults if fault.kind in kinds)

    def without(self, *gone: Fault) -> "Case":
        kinds = [fault.kind for fault in gone]
        # Sleeping tasks take as long as if each slot had a CPU.
        batch = replace(self.batch, computes=False) if "crowded" in kinds else self.batch
        return Case("-no-".join([self.name, *kinds]), batch,
                    tuple(Fault(each.kind, 0) if each in gone else each for each in self.faults))

    def runs(self) -> list["Case"]:
        """Returns the case and those that it is compared with."""
        return list(dict.fromkeys([self, self.without(*self.faults),
                                   *map(self.without, self.faults)]))


def fixed() -> list[Case]:
    return [Case(fault.kind, batch, (fault,)) for fault, batch in [
        (Fault("link", 5), Batch(tasks=24, task_s=0.05, output_bytes=300_000, expects=False)),
        (Fault("sink", 15, 2), Batch()),
        (Fault("ventilator", 12, 1), Batch()),
        (Fault("syncs", 150), Batch(task_s=0.1)),
        (Fault("files", 150), Batch(tasks=24, files=40)),
        (Fault("input", 12), Batch(task_s=0.1)),
        (Fault("busy", 5), Batch(hosts=1, tasks=16, task_s=0.2, computes=True)),
        (Fault("crowded", 4), Batch(hosts=1, slots=8, tasks=48, task_s=0.2, computes=True)),
        (Fault("slow", 5), Batch(tasks=60)),
        (Fault("memory", 4), Batch(hosts=1, slots=4, tasks=32)),
        (Fault("tail", 8), Batch(expects=False)),
        (Fault("cut", 10, 1), Batch(tasks=72)),
        (Fault("paused", 10, 1), Batch(tasks=72)),
        (Fault("expectation", 3), Batch())]] + with_small_files()


def with_small_files() -> list[Case]:
    batch = Batch(tasks=70, task_s=0.1, expects=False)
    return [Case("link-sent", replace(batch, sent_bytes=40_000), (Fault("link", 3),)),
            Case("link-returned", replace(batch, returned_bytes=40_000), (Fault("link", 3),)),
            Case("files-both", replace(batch, sent_bytes=4000, returned_bytes=4000),
                 (Fault("files", 150),))]


def drawn(seed: int) -> list[Case]:
    return [draw(f"drawn-{kind}-{number}", seed, kind) for number in (1, 2) for kind in KINDS]


def pairs(seed: int) -> list[Case]:
    return [draw("+".join(kinds), seed, *kinds) for kinds in PAIRS]


def healthy(seed: int) -> list[Case]:
    return [draw(f"healthy-{number}", seed) for number in range(1, 51)]


def draw(name: str, seed: int, *kinds: str) -> Case:
    draws = random.Random(f"{seed} {name}")
    computes = bool({"busy", "crowded"} & set(kinds)) or (
        len(kinds) < 2 and "memory" not in kinds and draws.random() < 0.12)
    fewest = 2 if {"slow", "cut", "paused"} & set(kinds) else 1
    hosts = draws.randint(fewest, CPUS if computes else 3)
    slots = CPUS // hosts if computes else draws.randint(1, SLOTS_MAX // hosts)
    span_s = draws.uniform(2, 3) if computes else draws.uniform(3, 7)
    if "crowded" in kinds:
        slots, span_s = slots * draws.randint(2, 4), span_s * 0.7
    if "memory" in kinds:
        slots = 2 * draws.randint(1, SLOTS_MAX // hosts // 2)
    if hosts * slots == 1 and "tail" in kinds:
        slots = 2
    rounds = draws.uniform(5, min(20, TASKS_MAX / (hosts * slots)))
    tasks = round(rounds * hosts * slots)
    batch = Batch(hosts, slots, tasks, span_s / rounds, draws.choice([0, 0, 0.3, 0.7]), computes,
                  "expectation" in kinds or ("tail" not in kinds and draws.random() < 0.5),
                  draws.getrandbits(32), 3_000_000 // tasks if "link" in kinds else 0,
                  draws.choice([2, 10, 20]) if "files" in kinds else 0)
    return Case(name, batch, tuple(draw_fault(kind, batch, span_s, draws) for kind in kinds))


def draw_fault(kind: str, batch: Batch, span_s: float, draws: random.Random) -> Fault:
    """`span_s` is about the time of the undisturbed batch."""
    factor, onset_s = draws.uniform(1.6, 3), draws.uniform(0.1, 0.6) * span_s
    if kind == "sink":  # The workers go on for a while without it.
        return Fault(kind, draws.randint(8, 15), onset_s)
    if kind in ("ventilator", "cut", "paused"):
        return Fault(kind, draws.randint(5, 12), onset_s)
    if kind in ("syncs", "files"):
        return Fault(kind, draws.randint(120, 350), draws.choice([0, onset_s]))
    if kind == "busy":
        return Fault(kind, draws.randint(2, 4), draws.choice([0, onset_s]))
    return Fault(kind, {"link": batch.tasks * batch.output_bytes * 8e-6 / (factor * span_s),
                        "input": factor * span_s,
                        "crowded": batch.hosts * batch.slots / CPUS,
                        "slow": draws.uniform(3, 8),
                        "memory": 3 if batch.slots == 6 else 2,
                        "tail": (factor - 1) * span_s,
                        "expectation": factor}[kind])
