"""The settings of a batch, which are called terms.

A server drops an invalid spec without a reply, so the checks of lib/client/term_table.cc are
repeated here.
"""
from __future__ import annotations

import itertools
import math
import operator
import os
import re
from typing import Any, Iterable, Mapping, SupportsIndex, Union

from . import fanmill_pb2 as pb
from ._batch import Batch
from ._system import IS_LINUX, SIGNALS, host_path

_SECONDS_MAX = 10 * 365 * 86400
_TIMEOUT_PERCENT_MAX = 1_000_000
_EXIT_CODE_MAX = 255
_SIGNAL_MAX = 64
_CPUS_MAX = 4096
_MEMORY_KIB_MAX = 1 << 40
_RESOURCES_MAX = 16
_ITEMS_MAX = 4096
_SHARES_MAX = 64
_ROUNDING_ERROR = 1e-9  # 1 / (1 / n) may be a little below n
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
Paths = Union[str, "os.PathLike[str]", Iterable[Union[str, "os.PathLike[str]"]]]
Earlier = Union[int, Batch]


def add_terms(spec: pb.Spec, *, retries: int = 0, no_rerun: bool = False,
              retry_on: int | str | Iterable[int | str] | None = None,
              ok_exit: int | str | Iterable[int | str] | None = None,
              retry_delay: float | tuple[float, float] | None = None, halt: str | None = None,
              task_timeout: float | str | None = None, grace: float = 5.0,
              expect: float | None = None, min_workers: int = 1,
              start_timeout: float | None = None, hold: bool = False, share: bool = False,
              cpus: int | None = None, pin: bool = False, memory: str | None = None,
              need: Texts | Mapping[str, float] | None = None, on: Texts | None = None,
              not_on: Texts | None = None, priority: int = 0, max_running: int | None = None,
              after: Earlier | Iterable[Earlier] | None = None,
              after_any: Earlier | Iterable[Earlier] | None = None,
              after_each: Earlier | None = None, allow_stale: bool = False) -> None:
    """Writes the terms to a spec that has its handler."""
    spec.MergeFrom(pb.Spec(retries=retries, no_rerun=no_rerun, min_workers=min_workers, hold=hold))
    if share not in (True, False, None):
        raise TypeError(f"share must be True or False, not {share!r}")
    spec.is_shared = bool(share)
    _add_retries(spec, retry_on, retry_delay)
    if ok_exit is not None:
        _add_ok_exit(spec, ok_exit)
    if halt is not None and halt != "never":
        _add_halt(spec.halt, halt)
    if task_timeout is not None:
        _add_timeout(spec, task_timeout)
    spec.grace_us = micros("grace", grace)
    if expect is not None:
        spec.expected_us = micros("expect", expect)
    if start_timeout is not None:
        spec.start_timeout_us = micros("start_timeout", start_timeout, 0.001)
    if cpus is not None:
        spec.needs.cpus = _number("cpus", cpus, 1, _CPUS_MAX)
    if pin not in (True, False, None):
        raise TypeError(f"pin must be True or False, not {pin!r}; the worker chooses the CPUs")
    if pin:
        spec.needs.pin = True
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
        spec.allow_stale = bool(allow_stale)


def need_texts(need: Texts | Mapping[str, float] | None) -> list[str]:
    if isinstance(need, Mapping):
        return [re.sub(r"(=[0-9]+)\.0$", r"\1", f"{name}={count!s}")  # 1.0 is a whole item.
                for name, count in need.items()]
    return _texts("need", need)


def mounted_paths(mount: Paths | None, has_container: bool) -> list[str]:
    """Returns the absolute paths. One that is missing here may exist on the hosts."""
    if isinstance(mount, Mapping) or not isinstance(mount, (Iterable, os.PathLike, type(None))):
        raise TypeError(f"mount must be a path or a list of paths, not {mount!r}")
    paths = []
    for each in [mount] if isinstance(mount, (str, bytes, os.PathLike)) else mount or ():
        if IS_LINUX:
            word = os.path.expanduser(os.fsdecode(each))
            path = os.path.realpath(word) if ".." in word.split("/") else os.path.abspath(word)
        else:
            word = path = host_path("mount", each)
        is_missing = not os.path.exists(word)
        if not has_container:
            raise ValueError("mount needs the option container")
        if not path.strip("/") or re.search(r"[\0-\x1f\x7f]", path) or (is_missing and ":" in word):
            raise ValueError(f"cannot mount {word!r} (expected one path below /, such as /data)")
        if is_missing and not word.startswith("/"):
            raise ValueError(f"mount {word!r} does not exist; correct it, or give its absolute "
                             "path on the hosts")
        paths.append(path)
    return paths


def micros(option: str, seconds: Any, least: float = 0) -> int:
    if not hasattr(seconds, "__float__"):
        raise TypeError(f"{option} must be a number of seconds, not {seconds!r}")
    if not least <= float(seconds) <= _SECONDS_MAX:
        raise ValueError(f"{option} must be from {least} to {_SECONDS_MAX} seconds, not {seconds}")
    return round(float(seconds) * 1e6)


def _add_retries(spec: pb.Spec, on: object, delay: object) -> None:
    if spec.no_rerun and spec.retries:
        raise ValueError("no_rerun excludes retries; drop one of them")
    if not spec.retries and (on is not None or delay is not None):
        raise ValueError("retry_on and retry_delay need retries, such as retries=3")
    if on is not None:
        _add_retry_on(spec, _words(on))
    delay = (0.1, 10) if delay is None else delay
    pair = delay if isinstance(delay, (tuple, list)) else (delay, delay)
    delays = [micros("retry_delay", each) for each in pair]
    if len(delays) != 2 or delays[1] < delays[0]:
        raise ValueError(f"invalid retry_delay {delay!r} (expected seconds, or the first and the "
                         "longest delay such as (0.1, 10))")
    spec.retry_delay_us, spec.retry_delay_max_us = delays


def _add_retry_on(spec: pb.Spec, words: list[str]) -> None:  # R107
    names = {f"signal:{number}": number for number in range(1, _SIGNAL_MAX + 1)}
    for name, number in SIGNALS.items():
        names[f"signal:{name}"] = names[f"signal:{name[3:]}"] = number
    codes: set[int] = set()
    for word in words:
        if (found := _exit_codes(word)) and 0 not in found:
            codes.update(found)
        elif word not in ("any", "timeout", "not-started", "signal", *names):
            raise ValueError(f"retry_on: unknown failure {word!r} (expected exit codes or ranges "
                             f"from 1 to {_EXIT_CODE_MAX}, timeout, signal, signal:N, not-started "
                             'or any, such as "75,100-110,timeout")')
    signals = {number for name, number in names.items() if name in words or "signal" in words}
    if "any" not in words:
        spec.retry_on.CopyFrom(pb.RetryOn(
            codes=ranges_of(codes), signals=ranges_of(signals), timed_out="timeout" in words,
            not_started="not-started" in words))


def _add_ok_exit(spec: pb.Spec, value: object) -> None:  # R196
    if spec.handler != "exec":
        raise ValueError("ok_exit works only for a fanmill.Command")
    parts = [_exit_codes(word) for word in _words(value)]
    if not all(parts):
        raise ValueError(f"invalid ok_exit {value!r} (expected exit codes from 0 to "
                         f'{_EXIT_CODE_MAX}, such as 1, [1, 3] or "1,3-5")')
    if codes := {code for part in parts for code in part} - {0}:
        spec.ok_exit.CopyFrom(ranges_of(codes))


def _words(value: object) -> list[str]:
    if isinstance(value, Iterable) and not isinstance(value, (str, bytes)):
        value = ",".join(map(str, value))
    return str(value).split(",")


def _exit_codes(word: str) -> range:
    """Returns the codes of a word such as "75" or "100-110", or none if it has another form."""
    found = re.fullmatch(r"([0-9]{1,9})(?:-([0-9]{1,9}))?", word)
    if found and (last := int(found[2] or found[1])) <= _EXIT_CODE_MAX:
        return range(int(found[1]), last + 1)
    return range(0)


def ranges_of(numbers: set[int]) -> pb.Ranges:
    edges = sorted(numbers ^ {number + 1 for number in numbers})
    return pb.Ranges(step=[edge - before for before, edge in zip([0, *edges], edges)])


def numbers_in(ranges: pb.Ranges) -> list[int]:
    edges = list(itertools.accumulate(ranges.step))
    return [number for span in map(range, edges[::2], edges[1::2]) for number in span]


def _add_halt(halt: pb.Halt, text: str) -> None:  # R156
    found = re.fullmatch(r"(soon|now),(fail|success)=0*([1-9][0-9]{0,17})(%?)", str(text))
    if not found or (found[4] and int(found[3]) > 100):
        raise ValueError(f'invalid halt {text!r} (expected a text such as "soon,fail=1", '
                         '"now,fail=10%" or "now,success=1")')
    halt.now, halt.on_ok = found[1] == "now", found[2] == "success"
    halt.percent, halt.count = (int(found[3]), 0) if found[4] else (0, int(found[3]))


def _add_timeout(spec: pb.Spec, timeout: float | str) -> None:
    if not (found := re.fullmatch(r"([0-9]+)%", str(timeout))):
        spec.timeout_us = micros("task_timeout", timeout, 0.001)
    elif spec.handler == "exec":
        spec.timeout_percent = _number("the percentage of task_timeout", int(found[1]), 101,
                                       _TIMEOUT_PERCENT_MAX)
    else:
        raise ValueError(f"task_timeout={timeout!r} works only for a fanmill.Command; give seconds")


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
    found = re.fullmatch(r"\s*\+?([0-9]+\.?[0-9]*|\.[0-9]+)\s*([KMGT])(?:I?B)?", text.upper(),
                         re.ASCII)
    kib = float(found[1]) * 1024.0 ** "KMGT".index(found[2]) if found else 0
    return math.ceil(kib) << 10 if 1 <= kib <= _MEMORY_KIB_MAX else 0


def _add_item(needs: pb.Needs, text: str) -> None:
    found = re.fullmatch(r"([a-z][a-z0-9_]{0,31})(?:=(.+))?", text)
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
    count = found[2] or "1"
    if re.fullmatch("[0-9]{1,9}", count) and 1 <= int(count) <= _ITEMS_MAX:
        needs.items.add(name=name, count=int(count))
    elif not (shares := _shares(count)):
        raise ValueError(f"the count of {name} must be an int from 1 to {_ITEMS_MAX}, or a share "
                         f"1/N with N from 2 to {_SHARES_MAX} such as 1/4 or 0.25, not {count!r}")
    elif any(item.shares for item in needs.items):
        raise ValueError(f"need {text!r}: a task can share only one resource; ask for whole items "
                         f'of the others, as in "{name}=1"')
    else:
        needs.items.add(name=name, count=1, shares=shares)


def _shares(text: str) -> int:  # R240
    """Returns N for "1/N", the largest N with N * x <= 1 for a decimal x, and otherwise 0."""
    found = re.fullmatch(r"1/([0-9]+)|([0-9]*\.[0-9]+)", text)
    if not found or not (number := float(found[1] or found[2])):
        return 0
    shares = number if found[1] else 1 / number + _ROUNDING_ERROR
    return int(shares) if 2 <= shares < _SHARES_MAX + 1 else 0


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
