#!/usr/bin/env python3
"""Measures pipelines and transfers whose folders lie in object storage.

  hosts      a pipeline on 4 and on 12 hosts, against one
  submitter  the same on 12 hosts, with a submitter at a quarter of the speed
  traffic    the bytes that reach the sink and the submitter with 12 hosts
  many       10,000 objects against 1,000, the driver's memory, a second run without changes,
             and a new clone
  large      one object of 1 GB, against `rclone copyto`; the median of three runs

The pipeline splits 12 sources of 2.4 MB into 144 pieces, maps each, and merges one piece of each
source. Each stage writes new bytes. The hosts, the sink and the submitter have links of 4 Mbit/s,
and the store has 12 times that. `many` and `large` use one host and no limits. In `many`, each task
reads one small object and writes one.

The script needs root, iproute2, and `rclone` and `minio` in PATH. It uses the namespaces of
spread.py, from which no route leads outside. Each run has a new cluster with two slots on each
host, in which a first batch has started rclone. The script checks all products.
"""
import argparse
import collections
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator

import files
import ring
import rows
import spread
from files import Options, await_true, medians, output, seconds, show

SOURCES = 12  # also the pieces of each
PIECE_BYTES = 200_000
LINK_BYTES_PER_S = 500_000
STORE, SUBMITTER = "h31", "h32"
STORE_ADDRESS = "10.97.0.32:9000"
FANMILL = f"ip netns exec {SUBMITTER} fanmill"
REMOTE = '[remote]\nin = "s3://lab/{0}/in"\nwork = "s3://lab/{0}/work"\n'
ADD_ONE = r"tr '\000-\377' '\001-\377\000'"  # to each byte
SHUFFLE = f"""
[[stage]]
name = "split"
each = "in/*"
run = '''{ADD_ONE} < {{}} > new && split -d -n {SOURCES} new work/split/{{/}}-'''
send = "{{}}"
return = "work/split/{{/}}-*"

[[stage]]
name = "map"
each = "work/split/*"
run = '''{ADD_ONE} < {{}} > work/map/{{/}}'''
send = "{{}}"
return = "work/map/{{/}}"

[[stage]]
name = "merge"
values = {[f"{piece:02}" for piece in range(SOURCES)]}
run = '''cat work/map/*-{{}} | {ADD_ONE} > work/out/{{}}'''
send = "work/map/*-{{}}"
return = "work/out/{{}}"
"""
ONE_EACH = f"""
[[stage]]
name = "map"
each = "in/*"
run = '''{ADD_ONE} < {{}} > work/out/{{/}}'''
send = "{{}}"
return = "work/out/{{/}}"
"""


@dataclasses.dataclass
class Shuffle:
    seconds: float
    products_mb: float
    received_mb: dict[str, float]  # by machine


def start_store(work: pathlib.Path) -> None:
    for name in [name for name in os.environ
                 if re.match("AWS_|RCLONE_|MINIO_|.*_PROXY$", name.upper())]:
        del os.environ[name]
    user, secret, endpoint = "bench", os.urandom(16).hex(), f"http://{STORE_ADDRESS}"
    os.environ.update(
        AWS_EC2_METADATA_DISABLED="true", AWS_ENDPOINT_URL=endpoint, AWS_REGION="us-east-1",
        AWS_ACCESS_KEY_ID=user, AWS_SECRET_ACCESS_KEY=secret, RCLONE_CONFIG="/dev/null",
        RCLONE_CONFIG_STORE_TYPE="s3", RCLONE_CONFIG_STORE_PROVIDER="Other",
        RCLONE_CONFIG_STORE_ENV_AUTH="true", RCLONE_CONFIG_STORE_ENDPOINT=endpoint,
        MINIO_ROOT_USER=user, MINIO_ROOT_PASSWORD=secret, MINIO_UPDATE="off", MINIO_BROWSER="off",
        MINIO_PROMETHEUS_AUTH_TYPE="public")
    output(f"ip netns exec {STORE} minio server --quiet --address {STORE_ADDRESS} {work}/objects "
           "> store.log 2>&1 &")
    await_true(lambda: output("rclone mkdir store:lab && echo made || true"), "the store")


def store_requests() -> collections.Counter[str]:
    """Returns the number of requests of each kind that the store has answered."""
    with urllib.request.urlopen(f"http://{STORE_ADDRESS}/minio/metrics/v3/api/requests") as reply:
        counts = re.findall(r'minio_api_requests_total\{name="(\w+)".* (\S+)',
                            reply.read().decode())
    assert counts, "this MinIO does not count its requests"
    return collections.Counter({name: int(float(count)) for name, count in counts})


def received_bytes(machine: str) -> int:
    link, = json.loads(output(f"ip -n {machine} -json -statistics link show uplink"))
    return int(link["stats64"]["rx"]["bytes"])


def lift_limits() -> None:
    for machine in ("sink", STORE, SUBMITTER, *spread.TWELVE):
        output(f"tc -n {machine} qdisc replace dev uplink root pfifo; "
               f"tc -n switch qdisc replace dev {machine} root pfifo")


@contextlib.contextmanager
def cluster(count: int) -> Iterator[None]:
    """Enters the submitter's folder. The sink has its rclone already."""
    names = spread.HOSTS[:count]
    with spread.cluster(names, slots=2, size=0), contextlib.chdir("home"):
        for name in names:
            output(f"{FANMILL} submit --wait --on {name} --remote first=s3://lab/first "
                   "--return first/{} touch first/{} ::: " + name)
        yield


def write_project(sources: list[bytes], stages: str) -> str:
    """Uploads the sources, writes the pipeline, and returns its prefix in the bucket."""
    prefix = os.urandom(4).hex()
    os.mkdir("../sources")
    for number, source in enumerate(sources):
        pathlib.Path(f"../sources/{number:05}").write_bytes(source)
    output(f"rclone copy --transfers 16 --s3-no-head ../sources store:lab/{prefix}/in")
    pathlib.Path("pipeline.toml").write_text(REMOTE.format(prefix) + stages)
    return prefix


def check_products(prefix: str, sources: list[bytes], stages: int) -> None:
    output(f"rclone copy --transfers 16 --use-server-modtime store:lab/{prefix}/work/out ../out")
    table = bytes((byte + stages) % 256 for byte in range(256))
    products = [path.read_bytes() for path in sorted(pathlib.Path("../out").iterdir())]
    assert products == [source.translate(table) for source in sources], "the products are wrong"


@functools.cache
def shuffle(count: int, scale: float, submitter_speed: float = 1) -> Shuffle:
    size = max(1, round(PIECE_BYTES * scale))
    pieces = [[os.urandom(size) for _ in range(SOURCES)] for _ in range(SOURCES)]
    with cluster(count):
        prefix = write_project([b"".join(source) for source in pieces], SHUFFLE)
        speeds = {STORE: 12, SUBMITTER: submitter_speed}
        for machine in ("sink", *speeds, *spread.HOSTS[:count]):
            spread.set_speed(machine, round(speeds.get(machine, 1) * LINK_BYTES_PER_S))
        before = {machine: received_bytes(machine) for machine in ("sink", SUBMITTER)}
        took = seconds(f"{FANMILL} pipeline submit --wait")
        received = {name: (received_bytes(name) - before[name]) / 1e6 for name in before}
        lift_limits()
        check_products(prefix, [b"".join(column) for column in zip(*pieces)], 3)
    return Shuffle(took, 3 * SOURCES * SOURCES * size / 1e6, received)


def hosts(args: Options) -> None:
    for count in (4, 12):
        show(f"the pipeline on {count} hosts", "s", shuffle(count, args.scale).seconds,
             "one host", shuffle(1, args.scale).seconds)


def submitter(args: Options) -> None:
    show("12 hosts, and a submitter at a quarter of the speed", "s",
         shuffle(12, args.scale, 0.25).seconds, "full speed", shuffle(12, args.scale).seconds)


def traffic(args: Options) -> None:
    run = shuffle(12, args.scale)
    for name, machine in (("sink", "sink"), ("submitter", SUBMITTER)):
        show(f"bytes into the {name}, with 12 hosts", "MB", run.received_mb[machine],
             "the products", run.products_mb)


def run_and_watch() -> list[float]:
    """Returns the seconds of the pipeline, and the peak MB of its driver without its rclone."""
    began, peak_kib, pid = time.monotonic(), 0, None
    output(f"{FANMILL} pipeline submit")
    with subprocess.Popen(f"{FANMILL} pipeline wait > ../wait.log 2>&1", shell=True) as wait:
        while wait.poll() is None:
            pid = pid or json.loads(output(f"{FANMILL} pipeline status --json"))["pid"]
            with contextlib.suppress(OSError, IndexError):  # The driver has ended.
                status = pathlib.Path(f"/proc/{pid}/status").read_text()
                peak_kib = int(re.findall(r"VmHWM:\s*(\d+)", status)[0])
            time.sleep(0.05)
    assert wait.returncode == 0, pathlib.Path("../wait.log").read_text()
    return [time.monotonic() - began, peak_kib * 1024 / 1e6]


def many(args: Options) -> None:
    def turn(count: int) -> tuple[list[float], collections.Counter[str]]:
        sources = [os.urandom(1000) for _ in range(count)]
        with cluster(1):
            prefix = write_project(sources, ONE_EACH)
            figures = run_and_watch()
            check_products(prefix, sources, 1)
            before = store_requests()
            figures.append(seconds(f"{FANMILL} pipeline submit --wait"))
            requests = store_requests() - before
            os.mkdir("clone")
            shutil.copy("pipeline.toml", "clone")
            figures.append(seconds(f"{FANMILL} pipeline submit --wait clone/pipeline.toml"))
            stage, = json.loads(
                output(f"{FANMILL} pipeline status --json clone/pipeline.toml"))["stages"]
            assert stage["reused"] == count, "the clone has run tasks"
            print("objects.py: the requests of the clone:",
                  dict(store_requests() - before - requests), file=sys.stderr)
            return figures, requests

    few = max(1, round(1000 * args.scale))
    (small, _), (big, requests) = turn(few), turn(10 * few)
    for (work, unit), own, peer in zip(
            ((f"a pipeline with {10 * few:,} objects", "s"), ("the memory of its driver", "MB"),
             ("a second run without changes", "s")), big, small):
        show(work, unit, own, f"{few:,} objects", peer)
    pages = 2 * -(-10 * few // 1000)
    rows.show(files.HEADER, "the requests of that second run", str(requests.total()),
              "one for each folder and 1,000 objects", str(pages), requests.total() / pages)
    rows.show(files.HEADER, "its downloads", str(requests["GetObject"]))
    show("a new clone, which runs no task", "s", big[3], "that second run", big[2])
    print("objects.py: the requests of the second run:", dict(requests), file=sys.stderr)


def large(args: Options) -> None:
    size = round(1e9 * args.scale)
    files.write_random("large", size)
    output("rclone moveto large store:lab/large/file")

    def turn() -> list[float]:
        with cluster(1):
            output("sync")
            own = seconds(f"{FANMILL} submit --wait --remote in=s3://lab/large --send {{}} "
                          f"--shell 'test $(stat -c %s {{}}) = {size}' ::: in/file")
            output("sync")
            return [own, seconds("ip netns exec h1 rclone copyto store:lab/large/file copy")]

    own, peer = medians(3, turn)
    show(f"{size / 1e9:g} GB to one host", "s", own, "`rclone copyto`", peer)


ROWS = {row.__name__: row for row in (hosts, submitter, traffic, many, large)}


def measure(args: Options, work: pathlib.Path) -> None:
    files.set_environment(args.bin, work)
    os.environ.update(HOME=str(work), FANMILL_CONTROLLER=spread.SINK, LC_ALL="C",
                      FANMILL_KEY=str(work / "cluster/key"),
                      FANMILL_STATE=str(work / "cluster/submitter"))
    os.chdir(work)
    spread.start_network()
    lift_limits()
    start_store(work)
    for name in dict.fromkeys(args.only):
        ROWS[name](args)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=ROWS, metavar="ROW", default=list(ROWS),
                        help="measure only these rows")
    parser.add_argument("--scale", type=float, default=1, help="factor for the sizes (default: 1)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the programs")
    parser.add_argument("--inside", type=pathlib.Path, help=argparse.SUPPRESS)
    args = parser.parse_args()
    args.bin = os.path.abspath(args.bin)
    if args.inside:
        return measure(args, args.inside)
    files.require({"tc": "iproute2"})
    if not (shutil.which("rclone") and shutil.which("minio")):
        sys.exit("objects.py: rclone or minio is not in PATH; install the packages rclone and "
                 "minio-server from conda-forge")
    with files.work_folder() as work:
        raise SystemExit(files.run_in_namespaces(work))


if __name__ == "__main__":
    main()
