"""A cluster and one link with real TCP, for links.py, distance.py and causes.py.

A script calls `apart` to run itself again in new namespaces. Their end stops all its processes.
"""
import argparse
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any

import ring

SCRIPT = pathlib.Path(sys.argv[0]).resolve()
STEP_SECONDS_MAX = 600
NEAR, FAR = "10.9.0.1", "10.9.0.2"  # The servers are near.
BEHIND_LINK = ["ip", "netns", "exec", "far"]
ENDS: dict[str, list[str]] = {"near": [], "far": BEHIND_LINK}
CALLS = """import fanmill, os, sys
tasks, sent, returned = map(int, sys.argv[1:])
starts = os.path.expanduser("~/starts")
def call(argument):
    with open(starts, "a") as file:
        file.write("\\n")
    return os.urandom(returned)
with fanmill.Executor(cluster=fanmill.connect()) as pool:
    for result in pool.map(call, [os.urandom(sent) for _ in range(tasks)]):
        sys.stdout.buffer.write(result)
"""


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--bin", type=pathlib.Path, default=pathlib.Path(ring.ROOT, "build/bin"),
                        help="folder of the programs, with python/ beside it (default: build/bin)")
    parser.add_argument("--inside", nargs="*", help=argparse.SUPPRESS)


def require_root() -> None:
    if os.geteuid() != 0 or not os.path.exists("/dev/net/tun"):
        print("skipped: the link needs root and /dev/net/tun")
        sys.exit(77)


def apart(programs: pathlib.Path, *words: str) -> Any:
    """Runs the script with --inside and the words in a new home. Returns the JSON of its stdout."""
    programs = programs.resolve()
    with tempfile.TemporaryDirectory() as home:
        variables = {"HOME": home, "FANMILL_STATE": home + "/state",
                     "FANMILL_CACHE": home + "/cache",
                     "PATH": f"{programs}:{ring.ROOT}/build/bin:{os.environ['PATH']}",
                     "PYTHONPATH": str(programs.parent / "python")}
        done = subprocess.run(["unshare", "-mnpf", "--mount-proc", "--kill-child", sys.executable,
                               str(SCRIPT), "--inside", *words],
                              cwd=home, env=variables, stdout=subprocess.PIPE)
    if done.returncode:
        sys.exit(f"{SCRIPT.name}: this case failed: {' '.join(words)}")
    return json.loads(done.stdout)


def run(*words: object) -> bytes:
    done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, capture_output=True,
                          timeout=STEP_SECONDS_MAX)
    if done.returncode:
        said = (done.stderr or done.stdout[-2000:]).decode(errors="replace")
        sys.exit(f"{SCRIPT.name}: {done.args} failed: {said}")
    return done.stdout


def make_link(shape: tuple[float, ...], tcp: str = "cubic") -> None:
    """`shape` has the arguments of slow_link."""
    run("mount", "-t", "tmpfs", "none", "/run")
    run("ip", "netns", "add", "far")
    run("slow_link", *shape)
    run("ip", "link", "set", "dev", "far", "netns", "far")
    for address, (device, place) in zip((NEAR, FAR), ENDS.items()):
        run(*place, "ip", "link", "set", "lo", "up")
        run(*place, "ip", "address", "add", f"{address}/24", "dev", device)
        run(*place, "ip", "link", "set", "dev", device, "txqueuelen", 20000, "up")
        run(*place, "ip", "route", "replace", "10.9.0.0/24", "dev", device, "congctl", tcp)


def crossed_bytes() -> int:
    devices = [json.loads(run(*place, "ip", "-s", "-j", "link", "show", device))[0]
               for device, place in ENDS.items()]
    return sum(device["stats64"]["rx"]["bytes"] for device in devices)


def await_bytes(count: float) -> None:
    give_up = time.monotonic() + STEP_SECONDS_MAX
    while crossed_bytes() < count:
        if time.monotonic() > give_up:
            sys.exit(f"{SCRIPT.name}: the transfer did not fill the link")
        time.sleep(0.5)


def start_cluster(workers: int, slots: int, far_client: bool, door: bool = False) -> None:
    """Either the client or the workers are far. The workers cannot see the new folder ~/work."""
    access = start_servers(door)
    for number in range(workers):
        start_worker(number, [] if far_client else BEHIND_LINK, f"{access} --slots {slots}")
    await_workers(workers)
    if far_client:
        os.environ["FANMILL_STATE"] = os.path.abspath("laptop")
        if door:
            run(*BEHIND_LINK, "fanmill", "join", "guest")


def start_servers(door: bool = False) -> str:
    """Returns the options with which a worker connects."""
    os.mkdir("work")
    if door:
        run("fanmill", "up", "--workers", 0, "--door", f"{NEAR}:7000")
        run("sh", "-ec", "umask 077; fanmill invite guest >guest; fanmill invite lab --worker >lab")
        run("fanmill", "trust", "guest")  # The tasks count their starts in the home.
        return "--key lab"
    said = run("sh", "-c", f"fanmill up --workers 0 --address {NEAR} 2>&1").decode()
    os.environ.update(FANMILL_CONTROLLER=re.findall(r"running at ([\d.:]+\d)", said)[0],
                      FANMILL_KEY=os.path.abspath("state/cluster.key"))
    return '--controller "$FANMILL_CONTROLLER" --key "$FANMILL_KEY"'


def start_worker(number: int, place: list[str], options: str) -> int:
    """Starts the host hNUMBER through the command `place`. Returns the process id of its worker."""
    worker = (f'hostname h{number}; mount -t tmpfs none work; '
              f'exec fanmill-worker {options} --cache "$PWD/cache{number}"')
    return subprocess.Popen([*place, "unshare", "-um", "sh", "-c", worker],
                            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).pid


def await_workers(workers: int) -> None:
    run("fanmill", "submit", "--wait", "--min-workers", workers, "true", ":::", 1)


def slow_sync() -> str:
    """Returns the value of LD_PRELOAD for a slow disk."""
    return shutil.which("libslow_sync.so", os.R_OK) or sys.exit(
        f"{SCRIPT.name}: libslow_sync.so is missing; build the target benchmarks")


def outputs(tasks: int, size: int, first: str = ":") -> list[object]:
    return ["--array", f"1-{tasks}", "--shell", f"{first}; head -c {size} /dev/urandom; : {{}}"]


def calls(tasks: int, sent: int, returned: int) -> list[object]:
    return ["/usr/bin/python3", "-c", CALLS, tasks, sent, returned]
