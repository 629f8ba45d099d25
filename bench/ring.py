"""The whole ring, for the programs beside this file that measure it: ventilator, workers, sink and
controller, each a process, over TCP on loopback; and its yardstick, the ZeroMQ Guide's pipeline in
C++, which makes nothing durable and acknowledges nothing."""
import contextlib
import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


@contextlib.contextmanager
def process_group(command: list[str], grace_s: float,
                  **options: Any) -> Iterator["subprocess.Popen[str]"]:
    """Runs the command during the block. Then its processes get SIGINT, so that a script can stop
    its cluster, and SIGKILL when the command has ended or `grace_s` have passed."""
    with subprocess.Popen(command, start_new_session=True, text=True, **options) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGINT)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(grace_s)
                os.killpg(process.pid, signal.SIGKILL)


def guide(bin_dir: str, tasks: int, workers: int) -> float:
    """Tasks a second through the Guide's pipeline."""
    out = subprocess.run([bin_dir + "/guide_pipeline", str(tasks), str(workers)], check=True,
                         capture_output=True, text=True, timeout=120).stdout
    return float(out)


@contextlib.contextmanager
def cluster(bin_dir: str, workers: int, durability: str = "full", parent: str | None = None,
            slots: int = 1, options: tuple[str, ...] = ()) -> Iterator[tuple[str, str]]:
    """Runs a cluster during the block. Gives the folder of its state, which is in `parent`, and its
    address."""
    with tempfile.TemporaryDirectory(dir=parent) as folder:
        state = folder + "/state"
        fanmill = [bin_dir + "/fanmill"]
        where = ["--state", state]
        try:
            subprocess.run(fanmill + ["up", "--workers", str(workers), "--slots", str(slots),
                                      "--listen", "127.0.0.1:0", "--no-key", "--durability",
                                      durability, "--timeout", f"{30 + workers}s",
                                      *options] + where,
                           check=True, capture_output=True, timeout=60 + workers)
            with open(state + "/address", encoding="utf-8") as file:
                yield state, file.read().strip()
        finally:
            subprocess.run(fanmill + ["down", "--now"] + where, check=False, capture_output=True,
                           timeout=60 + workers)


def parts(state: str) -> dict[str, int]:
    """Returns the process id of each part of the cluster, by its name."""
    with open(state + "/pids", encoding="utf-8") as file:
        return {name: int(pid) for pid, _, name, *_ in map(str.split, file)}


def peak_mib(pid: int) -> float:
    """Returns the greatest peak memory among the process and its descendants."""
    with open(f"/proc/{pid}/status", encoding="utf-8") as file:
        own = sum(int(line.split()[1]) / 1024 for line in file if line.startswith("VmHWM"))
    with open(f"/proc/{pid}/task/{pid}/children", encoding="utf-8") as file:
        return max([own] + [peak_mib(int(child)) for child in file.read().split()])


def rate_of_noops(bin_dir: str, address: str, tasks: int, workers: int) -> float:
    """Tasks a second by the report's own elapsed time."""
    command = [bin_dir + "/fanmill"]
    to = ["--controller", address]
    batch = subprocess.run(
        command + ["submit", "--handler", "noop", "--array", f"1-{tasks}",
                   "--min-workers", str(workers)] + to,
        check=True, capture_output=True, text=True, timeout=60).stdout.strip()
    subprocess.run(command + ["wait", batch] + to, check=True, timeout=300)
    report = json.loads(subprocess.run(command + ["report", "--json", batch] + to, check=True,
                                       capture_output=True, text=True, timeout=60).stdout)
    assert report["ok"] == tasks, report
    return tasks / float(report["elapsed_s"])
