#!/usr/bin/env python3
"""Measures what a far link and a slow disk cost, with real TCP. It needs root, sshd and rsync.

  everyday  small files, a pipeline, outputs, Python results and 60 MB, from near and afar
  many      small files and a pipeline with 2,000 tasks
  trips     the round trips of submit --wait true
  large     300 MB on 300 Mbit/s
  disk      small files and a pipeline on a disk that needs 20 ms for a sync
  cancel    a cancel beside a transfer

Each figure gets new namespaces and a new cluster with a key. A whole run takes about 8 minutes.
"""
import argparse
import concurrent.futures
import dataclasses
import gzip
import json
import os
import pathlib
import shutil
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable

import link_rig
import rows
from link_rig import BEHIND_LINK, FAR, NEAR, run

HEADER = ["work", "case", "s", "reference", "its s", "difference", "ratio", "`rsync`, s"]
GROUPS = ("everyday", "many", "trips", "large", "disk", "cancel")
MB = 1_000_000
SMALL = 20_000
ROUND_TRIP_MS = 80
SSHD = "/usr/sbin/sshd"
SSH = ("ssh -F none -i /run/key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/run/known "
       "-o BatchMode=yes")
TASK = "sleep 0.1; gzip <{} >{}.gz"
PIPELINE = f"""[[stage]]
name = "pack"
each = "stage/*.in"
run = "{TASK}"
send = "{{}}"
return = "{{}}.gz"
"""


@dataclasses.dataclass(frozen=True)
class Place:
    link: tuple[float, ...]  # the arguments of slow_link
    far: str = "client"  # or "worker"; with "host", no cluster is running yet
    door: bool = False
    slow_disk: bool = False

    @property
    def client(self) -> list[str]:
        return BEHIND_LINK if self.far == "client" else []

    def timed(self, *words: object, prints: int | None = None) -> float:
        began = time.monotonic()
        printed = len(run(*self.client, *words))
        require(prints in (None, printed), f"the results have {printed} bytes, not {prints}")
        return time.monotonic() - began


LOSSY = {f"lossy link to a {far}{' through the door' * door}": Place((20, 20, 1000, 2), far, door)
         for far in ("client", "worker") for door in (False, True)}
PLACES = {
    "near": Place((100, 100, 0)),
    "far client": Place((100, 100, ROUND_TRIP_MS)),
    "far worker": Place((100, 100, ROUND_TRIP_MS), "worker"),
    "peer": Place((100, 100, ROUND_TRIP_MS), "host"),
    "far client, 300 Mbit/s": Place((300, 300, ROUND_TRIP_MS)),
    "peer, 300 Mbit/s": Place((300, 300, ROUND_TRIP_MS), "host"),
    "quick disk": Place((10_000, 10_000, 0)),
    "slow disk": Place((10_000, 10_000, 0), slow_disk=True),
    "slow link to a host": Place((3, 3, 1000), "host"),
    **LOSSY,
}


def require(condition: object, problem: str) -> None:
    if not condition:
        sys.exit(f"distance.py: {problem}")


def make_files(folder: str, count: int, size: int) -> list[pathlib.Path]:
    os.mkdir(folder)
    paths = [pathlib.Path(folder, f"{number}.in") for number in range(count)]
    for path in paths:
        path.write_bytes(os.urandom(size))
    run("sync", "-f", folder)
    return paths


def check_products(inputs: list[pathlib.Path]) -> None:
    for path in inputs:
        product = path.with_suffix(".in.gz")
        require(gzip.decompress(product.read_bytes()) == path.read_bytes(), f"{product} is wrong")


def start_sshd() -> None:
    home = pathlib.Path.home() / "host"
    run("mkdir", "/run/sshd", home)
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/run/key")
    run(*BEHIND_LINK, SSHD, "-f", "/dev/null", "-h", "/run/key", "-o", f"SetEnv=HOME={home}",
        "-o", "AuthorizedKeysFile=/run/key.pub", "-o", "StrictModes=no")
    run("sh", "-c", "until [ -e /run/sshd.pid ]; do sleep 0.01; done")


# Each of the following works runs in new namespaces, and returns its seconds.

def files(place: Place, tasks: int) -> float:
    inputs = make_files("small", tasks, SMALL)
    seconds = place.timed("fanmill", "submit", "--wait", "--send", "{}", "--return", "{}.gz",
                          "--shell", TASK, ":::", *inputs)
    check_products(inputs)
    return seconds


def pipeline(place: Place, tasks: int) -> float:
    inputs = make_files("stage", tasks, SMALL)
    pathlib.Path("pipeline.toml").write_text(PIPELINE)
    seconds = place.timed("fanmill", "pipeline", "submit", "--wait")
    check_products(inputs)
    return seconds


def outputs(place: Place, tasks: int, size: int) -> float:
    return place.timed("fanmill", "submit", "--wait", *link_rig.outputs(tasks, size),
                       prints=tasks * size)


def calls(place: Place, tasks: int, size: int) -> float:
    return place.timed(*link_rig.calls(tasks, 1, size), prints=tasks * size)


def send(place: Place, size: int) -> float:
    return place.timed("fanmill", "exec", "--send", *make_files("sent", 1, size), "true")


def fetch(place: Place, size: int) -> float:
    source = make_files("../made", 1, size)[0].resolve()
    seconds = place.timed("fanmill", "exec", "--return", "product", "mv", source, "product")
    require(os.path.getsize("product") == size, "the returned file has another size")
    return seconds


def one_task(place: Place) -> float:
    return statistics.median(place.timed("fanmill", "submit", "--wait", "true", ":::", 1)
                             for _ in range(5))


def cancel(place: Place, size: int) -> float:
    """Cancels a running task. With a size, such a file is on its way to the worker."""
    batch = int(run("fanmill", "submit", "--shell", "touch ../began; sleep {}", ":::", 1000))
    run("sh", "-c", "until [ -e ../began ]; do sleep 0.05; done")
    if not size:
        return place.timed("fanmill", "cancel", batch)
    path = str(make_files("sent", 1, size)[0])
    transfer = subprocess.Popen([*place.client, "fanmill", "exec", "--send", path, "true"],
                                stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    link_rig.await_bytes(size / 4)
    seconds = place.timed("fanmill", "cancel", batch)
    require(transfer.poll() is None, "the transfer ended before the cancel")
    return seconds


def rsync(place: Place, count: int, size: int, directions: int = 1) -> float:
    start_sshd()
    make_files("sent", count, size)
    there = f"{FAR}:{os.getcwd()}/there/"
    return sum(place.timed("rsync", "-a", "-e", SSH, *ends)
               for ends in [("sent/", there), (there, "back/")][:directions])


def tcp(_: Place, size: int) -> float:
    with socket.create_server((NEAR, 7000)) as server:
        began = time.monotonic()
        subprocess.Popen([*BEHIND_LINK, "bash", "-c", f"exec cat /dev/zero >/dev/tcp/{NEAR}/7000"],
                         stderr=subprocess.DEVNULL)
        with server.accept()[0] as connection:
            while size > 0 and (data := connection.recv(min(size, MB), socket.MSG_WAITALL)):
                size -= len(data)
            require(size == 0, "the plain connection ended early")
            return time.monotonic() - began


def each_way(place: Place) -> float:
    return sum([place.timed("fanmill", "status"), files(place, 4), pipeline(place, 4),
                outputs(place, 2, 100_000),
                place.timed("fanmill", "results", "last", prints=200_000),
                fetch(place, SMALL), calls(place, 4, SMALL), cancel(place, 0),
                place.timed("fanmill", "as-slurm", "sbatch", "--wait", "--wrap", "true")])


def copy_worker(place: Place) -> float:
    """The copy takes longer than a login may."""
    start_sshd()
    return sum([place.timed("fanmill", "up", "--ssh", SSH, FAR), fetch(place, SMALL),
                place.timed("fanmill", "down"),
                place.timed("fanmill", "run", "--ssh", SSH, "--hosts", FAR, "--tunnel",
                            "echo", ":::", "a", prints=2)])


Work = Callable[..., float]
# Each row has a title, the work, its numbers, and those of rsync.
EVERYDAY: list[tuple[str, Work, tuple[int, ...], tuple[int, ...]]] = [
    ("200 tasks of 0.1 s, 20 kB each way", files, (200,), (200, SMALL, 2)),
    ("a pipeline of 200 such tasks", pipeline, (200,), (200, SMALL, 2)),
    ("200 outputs of 100 kB", outputs, (200, 100_000), (200, 100_000)),
    ("20 Python results of 2 MB", calls, (20, 2 * MB), (20, 2 * MB)),
    ("send 60 MB", send, (60 * MB,), (1, 60 * MB)),
    ("return 60 MB", fetch, (60 * MB,), (1, 60 * MB)),
]


def work_inside(place: Place, work: Work, numbers: list[int]) -> float:
    link_rig.make_link(place.link)
    if place.slow_disk:
        os.environ["LD_PRELOAD"] = link_rig.slow_sync()
    if place.far != "host":
        link_rig.start_cluster(1, 4, place.far == "client", place.door)
    os.makedirs("work", exist_ok=True)
    os.chdir("work")
    return work(place, *numbers)


def show(title: str, case: str, seconds: float, reference: str, its: float, *peer: float) -> None:
    rows.show(HEADER, title, case, seconds, reference, its, f"{seconds - its:.2f} s", seconds / its,
              *peer)


class Groups:
    """Has a method for each group of rows."""

    def __init__(self, programs: pathlib.Path) -> None:
        self._programs = programs
        self._known: dict[tuple[str, ...], float] = {}

    def measure(self, place: str, work: Work, *numbers: int) -> float:
        words = (place, work.__name__, *map(str, numbers))
        if words not in self._known:
            self._known[words] = link_rig.apart(self._programs, *words)
        return self._known[words]

    def everyday(self) -> None:
        for title, work, numbers, copied in EVERYDAY:
            for place in ("far client", "far worker"):
                show(title, place, self.measure(place, work, *numbers), "near",
                     self.measure("near", work, *numbers), self.measure("peer", rsync, *copied))

    def many(self) -> None:
        for title, work, _, _ in EVERYDAY[:2]:
            show(title.replace("200", "2,000"), "far client",
                 self.measure("far client", work, 2000), "near", self.measure("near", work, 2000))

    def trips(self) -> None:
        far, near = (self.measure(place, one_task) for place in ("far client", "near"))
        rows.show(HEADER, "`submit --wait true`", "far client", far, "near", near,
                  f"{(far - near) * 1000 / ROUND_TRIP_MS:.1f} round trips", "",
                  self.measure("peer", rsync, 1, 1))

    def large(self) -> None:
        place, peer, size = "far client, 300 Mbit/s", "peer, 300 Mbit/s", 300 * MB
        for title, work in (("send 300 MB", send), ("return 300 MB", fetch)):
            show(title, place, self.measure(place, work, size), "plain TCP",
                 self.measure(peer, tcp, size), self.measure(peer, rsync, 1, size))

    def disk(self) -> None:
        for title, work, numbers, _ in EVERYDAY[:2]:
            show(title, "slow disk", self.measure("slow disk", work, *numbers), "quick disk",
                 self.measure("quick disk", work, *numbers))

    def cancel(self) -> None:
        for place in ("far client", "far worker"):
            show("`cancel` beside a transfer", place, self.measure(place, cancel, 100 * MB),
                 "idle link", self.measure(place, cancel, 0))


def check(groups: Groups) -> None:
    """The cases mostly wait, so they run side by side."""
    cases: dict[str, Work] = dict.fromkeys(LOSSY, each_way)
    if os.path.exists(SSHD):
        cases["slow link to a host"] = copy_worker
    else:
        print("skipped: the copy of the worker needs sshd (openssh-server)")

    def check_one(place: str) -> None:
        print(f"ok: {place}, after {groups.measure(place, cases[place]):.0f} s", flush=True)

    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
        list(pool.map(check_one, cases))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", nargs="+", choices=GROUPS, default=GROUPS,
                        help="measure only these groups of rows")
    choice.add_argument("--check", action="store_true",
                        help="only check that each way works with a round trip of 1 s and 2 %% of "
                        "the packets lost, and that the worker's copy crosses a slow link")
    link_rig.add_options(parser)
    args = parser.parse_args()
    if args.inside:
        place, work, *numbers = args.inside
        print(json.dumps(work_inside(PLACES[place], globals()[work], list(map(int, numbers)))))
        return
    link_rig.require_root()
    groups = Groups(args.bin)
    if args.check:
        return check(groups)
    require(os.path.exists(SSHD) and shutil.which("rsync"), "install openssh-server and rsync")
    for name in args.only:
        getattr(groups, name)()


if __name__ == "__main__":
    main()
