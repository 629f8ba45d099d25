"""The whole ring, for the programs beside this file that measure it: ventilator, workers, sink and
controller, each a process, over TCP on loopback; and its yardstick, the ZeroMQ Guide's pipeline in
C++, which makes nothing durable and acknowledges nothing."""
import contextlib
import json
import os
import subprocess
import tempfile
from collections.abc import Iterator

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def guide(bin_dir: str, tasks: int, workers: int) -> float:
    """Tasks a second through the Guide's pipeline."""
    out = subprocess.run([bin_dir + "/guide_pipeline", str(tasks), str(workers)], check=True,
                         capture_output=True, text=True, timeout=120).stdout
    return float(out)


@contextlib.contextmanager
def cluster(bin_dir: str, workers: int, durability: str = "full",
            parent: str | None = None) -> Iterator[tuple[str, str]]:
    """While the block lasts, one with one slot a worker. Gives the folder of its state, which is in
    `parent`, and its address."""
    with tempfile.TemporaryDirectory(dir=parent) as folder:
        state = folder + "/state"
        fanmill = [bin_dir + "/fanmill"]
        where = ["--state", state]
        subprocess.run(fanmill + ["up", "--workers", str(workers), "--slots", "1", "--listen",
                                  "127.0.0.1:0", "--no-key", "--durability", durability] + where,
                       check=True, capture_output=True, timeout=60 + workers)
        try:
            with open(state + "/address", encoding="utf-8") as file:
                yield state, file.read().strip()
        finally:
            subprocess.run(fanmill + ["down", "--now"] + where, check=False, capture_output=True,
                           timeout=60 + workers)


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
