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
import sys
import time

import link_rig
import rows
from link_rig import BEHIND_LINK, crossed_bytes, outputs, run

HEADER = ["work", "Mbit/s", "TCP", "s", "time / floor", "bytes / payload", "second starts"]
WITH_HEADERS = 1500 / 1448
PACKAGE_BYTES = 300_000  # Each worker of an Executor fetches the compressed package once.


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


def fill_link(row: Row) -> None:
    run("fanmill", "submit", *outputs(300_000_000 // row.flood, row.flood))
    link_rig.await_bytes(10 * row.mbit * 1e6 / 8)
    if row.cancels_flood:
        run("fanmill", "cancel", "last")


def measure(row: Row, tcp: str) -> list[float]:
    """Returns the seconds, the bytes on the link and the starts. It needs new namespaces."""
    link_rig.make_link((10 * row.mbit, row.mbit, 30) if row.far_client else (row.mbit, row.mbit, 2),
                       tcp)
    link_rig.start_cluster(row.workers, row.slots, row.far_client)
    if row.flood:
        fill_link(row)
    work = (link_rig.calls(row.tasks, row.sent, row.returned) if row.sent else
            ["fanmill", "submit", "--wait", *outputs(row.tasks, row.returned, "echo >>starts")])
    before, began = crossed_bytes(), time.monotonic()
    printed = run(*(BEHIND_LINK if row.far_client else []), *work)
    seconds = time.monotonic() - began
    if len(printed) != row.tasks * row.returned:
        sys.exit(f"links.py: {row.title}: the results have {len(printed)} bytes")
    return [seconds, crossed_bytes() - before, os.path.getsize("starts")]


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
    link_rig.add_options(parser)
    args = parser.parse_args()
    if args.inside is not None:
        print(json.dumps(measure(ROWS[args.only[0]], args.tcp[0])))
        return
    link_rig.require_root()
    known = pathlib.Path("/proc/sys/net/ipv4/tcp_available_congestion_control").read_text().split()
    for tcp in set(args.tcp) - set(known):
        print(f"skipped: the kernel lacks {tcp}; try: modprobe tcp_{tcp}")
    with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
        runs = {(name, tcp): pool.submit(link_rig.apart, args.bin, "--only", name, "--tcp", tcp)
                for tcp in args.tcp if tcp in known for name in args.only}
        wrong = [f"{name} with {tcp}" for (name, tcp), figures in runs.items()
                 if not show(ROWS[name], tcp, *figures.result())]
    if args.check and wrong:
        sys.exit("links.py: too many starts or bytes: " + ", ".join(wrong))


if __name__ == "__main__":
    main()
