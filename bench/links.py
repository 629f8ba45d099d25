#!/usr/bin/env python3
"""Measures batches behind one full link, with real TCP. It needs root.

Each row gets new namespaces, a new cluster with a key, and a link with a queue of 100 ms. The floor
is the payload with TCP's headers, divided by the rate. The bytes count both directions.
"""
import argparse
import concurrent.futures
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time

import ring
import rows

HEADER = ["work", "Mbit/s", "TCP", "s", "time / floor", "bytes / payload", "second starts"]
WITH_HEADERS = 1500 / 1448
STEP_SECONDS_MAX = 600
PACKAGE_BYTES = 300_000  # Each worker of an Executor fetches the compressed package once.
BEHIND_LINK = ["ip", "netns", "exec", "far"]
PLACES: dict[str, list[str]] = {"near": [], "far": BEHIND_LINK}  # by the end of the link
CALLS = """import fanmill, os, sys
tasks, sent, returned = map(int, sys.argv[1:])
starts = os.path.abspath("starts")
def call(argument):
    with open(starts, "a") as file:
        file.write("\\n")
    return os.urandom(returned)
with fanmill.Executor(cluster=fanmill.connect()) as pool:
    for result in pool.map(call, [os.urandom(sent) for _ in range(tasks)]):
        sys.stdout.buffer.write(result)
"""


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    mbit: float
    workers: int
    slots: int
    tasks: int
    returned: int  # bytes of each task
    sent: int = 0  # With an argument, a task is a call of Python.
    far_client: bool = False  # Otherwise the workers stand behind the link.
    flood: int = 0  # An earlier batch fills the link with outputs of this size.
    cancels_flood: bool = False
    bytes_max: float = 1.25  # for --check, as a multiple of the payload


ROWS = {
    "results": Row("16 workers, 48 Python results of 800 kB", 10, 16, 1, 48, 800_000, sent=1),
    "small": Row("4 workers, 400 outputs of 50 kB", 5, 4, 4, 400, 50_000),
    "large": Row("24 workers, 48 outputs of 1.5 MB", 20, 24, 2, 48, 1_500_000),
    "arguments": Row("16 workers, 48 arguments of 800 kB", 10, 16, 1, 48, 1, sent=800_000),
    "client": Row("a client sends 10 arguments of 700 kB", 2, 1, 4, 10, 1, sent=700_000,
                  far_client=True),
    # Heartbeats and reports take a larger part of so thin a link.
    "thin": Row("16 workers, 32 outputs of 250 kB", 1.6, 16, 1, 32, 250_000, bytes_max=1.4),
    "beside": Row("one task beside a batch that fills the link", 10, 2, 2, 1, 1, flood=50_000),
    "cancelled": Row("an output of 1 MB after `cancel` of such a batch", 10, 4, 2, 1, 1_000_000,
                     flood=3_000_000, cancels_flood=True),
}


def run(*words: object) -> bytes:
    done = subprocess.run(list(map(str, words)), capture_output=True, timeout=STEP_SECONDS_MAX)
    if done.returncode:
        sys.exit(f"links.py: {done.args} failed: {done.stderr.decode(errors='replace')}")
    return done.stdout


def make_link(row: Row, tcp: str) -> None:
    run("mount", "-t", "tmpfs", "none", "/run")
    run("ip", "netns", "add", "far")
    run("slow_link", *([10 * row.mbit, row.mbit, 30] if row.far_client else [row.mbit] * 2 + [2]))
    run("ip", "link", "set", "dev", "far", "netns", "far")
    for number, (device, place) in enumerate(PLACES.items(), 1):
        run(*place, "ip", "link", "set", "lo", "up")
        run(*place, "ip", "address", "add", f"10.9.0.{number}/24", "dev", device)
        run(*place, "ip", "link", "set", "dev", device, "txqueuelen", 20000, "up")
        run(*place, "ip", "route", "replace", "10.9.0.0/24", "dev", device, "congctl", tcp)


def crossed_bytes() -> int:
    devices = [json.loads(run(*place, "ip", "-s", "-j", "link", "show", device))[0]
               for device, place in PLACES.items()]
    return sum(device["stats64"]["rx"]["bytes"] for device in devices)


def start_cluster(row: Row) -> None:
    """The end of the namespaces stops all its processes."""
    said = run("sh", "-c", "fanmill up --workers 0 --address 10.9.0.1 2>&1").decode()
    os.environ.update(FANMILL_CONTROLLER=re.findall(r"running at ([\d.:]+\d)", said)[0],
                      FANMILL_KEY=os.path.abspath("state/cluster.key"))
    for number in range(row.workers):
        worker = (f'hostname h{number}; exec fanmill-worker --controller "$FANMILL_CONTROLLER" '
                  f'--key "$FANMILL_KEY" --slots {row.slots} --cache "$PWD/cache{number}"')
        subprocess.Popen([*([] if row.far_client else BEHIND_LINK), "unshare", "-u", "sh", "-c",
                          worker], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    run("fanmill", "submit", "--wait", "--min-workers", row.workers, "true", ":::", 1)


def outputs(tasks: int, size: int, first: str = ":") -> list[object]:
    return ["--array", f"1-{tasks}", "--shell", f"{first}; head -c {size} /dev/urandom; : {{}}"]


def fill_link(row: Row) -> None:
    run("fanmill", "submit", *outputs(300_000_000 // row.flood, row.flood))
    give_up = time.monotonic() + STEP_SECONDS_MAX
    while crossed_bytes() < 10 * row.mbit * 1e6 / 8:
        if time.monotonic() > give_up:
            sys.exit("links.py: the first batch did not fill the link")
        time.sleep(0.5)
    if row.cancels_flood:
        run("fanmill", "cancel", "last")


def measure(row: Row, tcp: str) -> list[float]:
    """Returns the seconds, the bytes on the link and the starts. It needs new namespaces."""
    make_link(row, tcp)
    start_cluster(row)
    if row.flood:
        fill_link(row)
    work = (["/usr/bin/python3", "-c", CALLS, row.tasks, row.sent, row.returned] if row.sent else
            ["fanmill", "submit", "--wait", *outputs(row.tasks, row.returned, "echo >>starts")])
    before, began = crossed_bytes(), time.monotonic()
    printed = run(*(BEHIND_LINK if row.far_client else []), *work)
    seconds = time.monotonic() - began
    if len(printed) != row.tasks * row.returned:
        sys.exit(f"links.py: {row.title}: the results have {len(printed)} bytes")
    return [seconds, crossed_bytes() - before, os.path.getsize("starts")]


def measure_apart(name: str, tcp: str, programs: pathlib.Path) -> list[float]:
    with tempfile.TemporaryDirectory() as home:
        variables = {"HOME": home, "FANMILL_STATE": home + "/state",
                     "PATH": f"{programs}:{ring.ROOT}/build/bin:{os.environ['PATH']}",
                     "PYTHONPATH": str(programs.parent / "python")}
        return list(json.loads(subprocess.check_output(
            ["unshare", "-mnpf", "--mount-proc", "--kill-child", sys.executable,
             os.path.abspath(__file__), "--inside", "--only", name, "--tcp", tcp],
            cwd=home, env=variables)))


def show(row: Row, tcp: str, seconds: float, crossed: float, starts: float) -> bool:
    """Prints the row. Returns true if its counts are right."""
    payload = row.tasks * (row.sent + row.returned)
    floor = payload * WITH_HEADERS * 8 / (row.mbit * 1e6)
    ratios: list[str | float] = ["", ""] if row.flood else [seconds / floor, crossed / payload]
    rows.show(HEADER, row.title, f"{row.mbit:g}", tcp, seconds, *ratios, f"{starts - row.tasks:g}")
    packages = row.workers * PACKAGE_BYTES if row.sent and not row.far_client else 0
    # Beside a flood of 300 MB, the task must get its turn long before the flood has passed.
    most = 15e6 if row.flood else row.bytes_max * payload + packages
    return starts == row.tasks and crossed <= most


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=ROWS, default=list(ROWS),
                        help="measure only these rows")
    parser.add_argument("--tcp", nargs="+", default=["cubic", "bbr"],
                        help="the congestion controls of TCP (default: cubic bbr)")
    parser.add_argument("--check", action="store_true",
                        help="fail if a task starts twice, or if too many bytes cross the link")
    parser.add_argument("--jobs", type=int, default=1, help="rows at a time (default: 1)")
    parser.add_argument("--bin", type=pathlib.Path, default=pathlib.Path(ring.ROOT, "build/bin"),
                        help="folder of the programs, with python/ beside it (default: build/bin)")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.inside:
        print(json.dumps(measure(ROWS[args.only[0]], args.tcp[0])))
        return
    if os.geteuid() != 0 or not os.path.exists("/dev/net/tun"):
        print("skipped: the link needs root and /dev/net/tun")
        sys.exit(77)
    known = pathlib.Path("/proc/sys/net/ipv4/tcp_available_congestion_control").read_text().split()
    for tcp in set(args.tcp) - set(known):
        print(f"skipped: the kernel lacks {tcp}; try: modprobe tcp_{tcp}")
    with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
        runs = {(name, tcp): pool.submit(measure_apart, name, tcp, args.bin.resolve())
                for tcp in args.tcp if tcp in known for name in args.only}
        wrong = [f"{name} with {tcp}" for (name, tcp), figures in runs.items()
                 if not show(ROWS[name], tcp, *figures.result())]
    if args.check and wrong:
        sys.exit("links.py: too many starts or bytes: " + ", ".join(wrong))


if __name__ == "__main__":
    main()
