"""The terms on which a batch shares a cluster: needs, priority, limit and order (R162 to R170).

A server drops an invalid spec without a reply, so the checks of lib/client/batch_terms.cc are
repeated here.
"""
from __future__ import annotations

import math
import operator
import re
from typing import Iterable, Mapping, SupportsIndex, Union

from . import fanmill_pb2 as pb
from ._batch import Batch
from ._connection import Connection
from ._errors import Error

_REVISION = 2
_CPUS_MAX = 4096
_MEMORY_KIB_MAX = 1 << 40
_RESOURCES_MAX = 16
_ITEMS_MAX = 4096
_TAG_BYTES_MAX = 255
_TAGS_MAX = 256
_TAGS_BYTES_MAX = 4096
_PRIORITY_MAX = 1_000_000
_EARLIER_BATCHES_MAX = 1024
_UINT32_MAX = (1 << 32) - 1
OWN_HANDLERS = ("exec", "noop", "sleep", "tool")
_RESERVED = {"cpus": "the option cpus", "memory": "the option memory", "tags": "the option on",
             "time": "another name"}

Texts = Union[str, Iterable[str]]
Earlier = Union[int, Batch]


def add_terms(spec: pb.Spec, *, cpus: int | None = None, memory: str | None = None,
              need: Texts | Mapping[str, int] | None = None, on: Texts | None = None,
              not_on: Texts | None = None, priority: int = 0, max_running: int | None = None,
              after: Earlier | Iterable[Earlier] | None = None,
              after_any: Earlier | Iterable[Earlier] | None = None,
              after_each: Earlier | None = None) -> None:
    """Writes the terms to a spec that has its handler."""
    if cpus is not None:
        spec.needs.cpus = _number("cpus", cpus, 1, _CPUS_MAX)
    if memory is not None:
        _add_memory(spec.needs, memory)
    for text in need_texts(need):
        for item in text.split(","):
            _add_item(spec.needs, item)
    _add_tags(spec.needs, _texts("on", on), _texts("not_on", not_on))
    if spec.no_rerun and spec.needs.memory_max_bytes:
        raise ValueError("with no_rerun, no task runs again with more memory; give memory one size")
    if spec.handler not in OWN_HANDLERS and (spec.needs.memory_bytes or spec.needs.items):
        raise ValueError(f"memory and need do not apply to {spec.handler!r}, a handler of the "
                         "workers; use a function or a fanmill.Tool")
    spec.priority = _number("priority", priority, -_PRIORITY_MAX, _PRIORITY_MAX)
    if max_running is not None:
        spec.max_running = _number("max_running", max_running, 1, _UINT32_MAX)
    succeeded, ended = _batches("after", after), _batches("after_any", after_any)
    if (count := len(succeeded) + len(ended)) > _EARLIER_BATCHES_MAX:
        raise ValueError(f"after and after_any name {count} batches; the limit is "
                         f"{_EARLIER_BATCHES_MAX}")
    if count or after_each is not None:
        each = 0 if after_each is None else _batch_number("after_each", after_each)
        spec.order.CopyFrom(pb.Order(after=succeeded, after_any=ended, after_each=each))


def need_texts(need: Texts | Mapping[str, int] | None) -> list[str]:
    if isinstance(need, Mapping):
        return [f"{name}={count}" for name, count in need.items()]
    return _texts("need", need)


def require_terms(connection: Connection, spec: pb.Spec) -> None:
    """Raises Error if the cluster would ignore a term of the spec (R153)."""
    needs, order = spec.needs, spec.order
    values = {"cpus": needs.cpus, "memory": needs.memory_bytes, "need": needs.items, "on": needs.on,
              "not_on": needs.not_on, "priority": spec.priority, "max_running": spec.max_running,
              "after": order.after, "after_any": order.after_any, "after_each": order.after_each}
    used = [option for option, value in values.items() if value]
    if used and connection.revision() < _REVISION:
        raise Error(f"this cluster is too old for the option {used[0]}; update its controller, "
                    "ventilator and sink")


def _add_memory(needs: pb.Needs, text: str) -> None:
    if not isinstance(text, str):
        raise TypeError(f'memory must be a str with a unit, such as "8G" or "8G,32G", not {text!r}')
    sizes = [_size(part) for part in text.split(",")]
    if len(sizes) > 2 or not all(sizes):
        raise ValueError(f"invalid memory {text!r} (expected a size with a unit from 1K to 1024T "
                         'such as "8G", or a first and a largest size such as "8G,32G")')
    first, largest = sizes[0], sizes[-1]
    if largest < first:
        raise ValueError(f'memory {text!r}: the largest size must come last, as in "8G,32G"')
    needs.memory_bytes = first
    needs.memory_max_bytes = largest if largest > first else 0


def _size(text: str) -> int:
    """Returns the number of bytes, or 0 if the text is no size."""
    found = re.fullmatch(r"([0-9]+\.?[0-9]*|\.[0-9]+)([KMGT])(?:I?B)?", text.upper())
    kib = float(found[1]) * 1024.0 ** "KMGT".index(found[2]) if found else 0
    return math.ceil(kib) << 10 if 1 <= kib <= _MEMORY_KIB_MAX else 0


def _add_item(needs: pb.Needs, text: str) -> None:
    found = re.fullmatch(r"([a-z][a-z0-9_]{0,31})(?:=([0-9]{1,9}))?", text)
    if not found:
        raise ValueError(f'invalid need {text!r} (expected NAME or NAME=COUNT such as "gpu=2"; a '
                         "name starts with a letter, and has at most 32 lower-case letters, digits "
                         "and '_')")
    name = found[1]
    if name in _RESERVED:
        raise ValueError(f"need {text!r}: the name {name} is reserved; use {_RESERVED[name]}")
    if any(item.name == name for item in needs.items):
        raise ValueError(f'need names {name} twice; name it once, with a count such as "{name}=2"')
    if len(needs.items) == _RESOURCES_MAX:
        raise ValueError(f"a task can need at most {_RESOURCES_MAX} kinds of resources")
    count = _number(f"the count of {name} in need", int(found[2] or 1), 1, _ITEMS_MAX)
    needs.items.add(name=name, count=count)


def _add_tags(needs: pb.Needs, on: list[str], not_on: list[str]) -> None:
    groups = [_tags("on", text) for text in on]
    excluded = [tag for text in not_on for tag in _tags("not_on", text)]
    sizes = [len(tag.encode()) for group in (*groups, excluded) for tag in group]
    if len(sizes) > _TAGS_MAX or sum(sizes) > _TAGS_BYTES_MAX:
        raise ValueError(f"on and not_on can name at most {_TAGS_MAX} tags of {_TAGS_BYTES_MAX} "
                         "bytes in all; give the workers a common tag (fanmill-worker --tag)")
    for group in groups:
        if set(group) <= set(excluded):
            raise ValueError(f"not_on excludes every worker of on={','.join(group)!r}")
        needs.on.add(any=group)
    if excluded:
        needs.not_on.extend(excluded)


def _tags(option: str, text: str) -> list[str]:
    tags = text.split(",")
    if all(re.fullmatch("[^\0- \x7f\ud800-\udfff]+", tag) and len(tag.encode()) <= _TAG_BYTES_MAX
           for tag in tags):
        return tags
    raise ValueError(f"invalid {option} {text!r} (expected tags, hosts or names of workers such as "
                     f'"ssd,node7", each of at most {_TAG_BYTES_MAX} bytes, without spaces)')


def _texts(option: str, value: Texts | None) -> list[str]:
    if value is None:
        return []
    texts = list(value) if isinstance(value, Iterable) and not isinstance(value, str) else [value]
    if not all(isinstance(text, str) for text in texts):
        raise TypeError(f"{option} must be a str or a list of them, not {value!r}")
    return texts


def _batches(option: str, value: Earlier | Iterable[Earlier] | None) -> list[int]:
    if value is None:
        return []
    if isinstance(value, (str, bytes, bytearray)) or not isinstance(value, Iterable):
        return [_batch_number(option, value)]
    return sorted({_batch_number(option, batch) for batch in value})


def _batch_number(option: str, batch: object) -> int:
    if isinstance(batch, Batch):
        return batch.id
    if not isinstance(batch, SupportsIndex):
        raise TypeError(f"{option} needs a fanmill.Batch or its number, not {batch!r}")
    return _number(f"a batch of {option}", batch, 1, _UINT32_MAX)


def _number(option: str, value: SupportsIndex, least: int, most: int) -> int:
    if not isinstance(value, SupportsIndex):
        raise TypeError(f"{option} must be an int, not {value!r}")
    if not least <= (number := operator.index(value)) <= most:
        raise ValueError(f"{option} must be from {least} to {most}, not {number}")
    return number
