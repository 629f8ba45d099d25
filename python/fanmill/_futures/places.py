"""Counts the places of a cluster: the calls with given needs that its workers can run at once."""
from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from typing import Any

from .. import _local
from .. import fanmill_pb2 as pb
from .._cluster import Cluster
from .._connection import Connection, pauses
from .._errors import Error
from .._offers import places_by_need, workers_of
from .._terms import add_terms

_NEEDS = ("cpus", "pin", "memory", "need", "on", "not_on")


def needs_of(options: dict[str, Any]) -> pb.Needs:
    spec = pb.Spec(handler="tool")
    add_terms(spec, **{name: options[name] for name in _NEEDS if name in options})
    return spec.needs


def start_private(places: int | None, needs: pb.Needs) -> tuple[Cluster, str]:
    """Its worker offers the GPUs that this process may use, because any call may ask for one."""
    has_list = {"CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES"} & os.environ.keys()
    must_search = not has_list and (any(item.name == "gpu" for item in needs.items) or _has_gpus())
    return _local.start(places and places * (needs.cpus or 1),
                        *(["--offer", "gpu=auto"] if must_search else []))


def count_places(connection: Connection, needs: pb.Needs) -> int:
    return sum(min(places_by_need(worker, needs).values()) for worker in _workers(connection))


def count_private_places(connection: Connection, needs: pb.Needs) -> int:
    """Waits for the only worker. Raises Error if it can run no call, since no other will come."""
    for _ in pauses():
        if workers := _workers(connection):
            break
    places = places_by_need(workers[0], needs)
    for need in (need for need, count in places.items() if not count):
        if need == "tags":
            need = "tags (the options on and not_on)"
        raise Error(f"this machine cannot meet the calls' need of {need}; ask for less, or pass "
                    "cluster=fanmill.connect() for a cluster that can")
    return min(places.values())


def count_private_slots(connection: Connection) -> int:
    return sum(worker.slots for worker in _workers(connection))


def kill_tools(folder: str) -> None:
    """Sends SIGKILL to the processes of a private cluster, whose last argument is the folder."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb") as file:
            if file.read().endswith(b"\0%b\0" % os.fsencode(folder)):
                os.kill(int(pid), signal.SIGKILL)


def _has_gpus() -> bool:
    """A worker refuses to start if it searches for GPUs and finds none."""
    try:
        listed = subprocess.run(["nvidia-smi", "--query-gpu=index", "--format=csv,noheader"],
                                stdin=subprocess.DEVNULL, capture_output=True, timeout=10,
                                check=True)
    except (OSError, subprocess.SubprocessError):
        return False
    return bool(listed.stdout.strip())


def _workers(connection: Connection) -> list[pb.Member]:
    return workers_of(connection.command(pb.Command.STATUS, patience=1, last_of=connection.owner))
