"""Compares the needs of a task with the offer of a worker (R164)."""
from __future__ import annotations

from . import fanmill_pb2 as pb


def workers_of(status: pb.CommandReply) -> list[pb.Member]:
    """Returns the workers that take tasks."""
    return [each for each in status.members
            if each.role == pb.WORKER and not each.gone and not each.draining]


def places_by_need(worker: pb.Member, needs: pb.Needs) -> dict[str, int]:
    """Returns the number of tasks that each need allows on the idle worker."""
    places = {f"cpus={needs.cpus}": worker.slots // (needs.cpus or 1)}
    if needs.memory_bytes:
        places["memory"] = worker.offer.memory_bytes // needs.memory_bytes
    offered = {item.name: item.count for item in worker.offer.items}
    for item in needs.items:
        places[item_text(item)] = offered.get(item.name, 0) // item.count * (item.shares or 1)
    tags = {*worker.offer.tags, worker.name, worker.host, worker.host.partition(".")[0]}
    if any(tags.isdisjoint(group.any) for group in needs.on) or tags.intersection(needs.not_on):
        places["tags"] = 0
    return places


def item_text(item: pb.Amount) -> str:
    """Returns a text such as "gpu=2" or "gpu=1/4"."""
    return f"{item.name}={item.count}" + (f"/{item.shares}" if item.shares else "")
