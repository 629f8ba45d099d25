"""Converts between Python objects and the bytes of tasks and results.

The JSON codec calls the C part of the standard `json` module directly. json.dumps() and
json.loads() take longer for a small value than the rest of a task's way through a cluster, and
importing them doubles the start time of a tool.
"""
from __future__ import annotations

import _json

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable

    Encode = Callable[[Any], bytes]
    Decode = Callable[[bytes], Any]

VALUE_BYTES_MAX = 1 << 20
LARGE_VALUE_BYTES_MAX = 1 << 30
CHUNKS = "json-chunks"  # the codec of a function that is called for each element of a list
IMMUTABLE = frozenset((int, float, str, bool, type(None)))


def codec_named(name: str) -> tuple[Encode, Decode]:
    if name == "bytes":
        return _to_bytes, bytes
    if name == "json":
        return _to_json, _from_json
    if name == CHUNKS:
        return _chunk_to_json, _from_json
    raise ValueError(f'unknown codec {name!r} (expected "bytes" or "json")')


def _to_bytes(value: Any) -> bytes:
    if isinstance(value, bytes):
        return value
    if isinstance(value, str):
        return value.encode("utf-8", "surrogateescape")
    if isinstance(value, (bytearray, memoryview)):
        return bytes(value)
    if value is None:
        return b""
    raise TypeError(f'expected bytes or str, not {type(value).__name__}; pass codec="json"')


def _refuse(value: Any) -> None:
    advice = 'pass codec="bytes"' if isinstance(value, bytes) else "convert it first"
    raise TypeError(f"JSON cannot hold a value of type {type(value).__name__}; {advice}")


class _ScannerSettings:
    strict = True
    object_hook = object_pairs_hook = None
    parse_int = int
    parse_float = parse_constant = float


_c: Any = _json
_scan = _c.make_scanner(_ScannerSettings)
_pieces = _c.make_encoder(
    markers=None, default=_refuse, encoder=_c.encode_basestring_ascii, indent=None,
    key_separator=":", item_separator=",", sort_keys=False, skipkeys=False, allow_nan=True)


def _to_json(value: Any) -> bytes:
    if type(value) is int:
        return b"%d" % value
    return "".join(_pieces(value, 0)).encode()


class _Snapshot(bytes):
    __slots__ = ()


def snapshot(value: Any) -> _Snapshot:
    """Encodes an element of a chunk at once, because the program may reuse a list or a dict."""
    return _Snapshot(_to_json(value))


def _chunk_to_json(chunk: list[Any]) -> bytes:
    try:
        return _to_json(chunk)
    except TypeError:
        return b"[%b]" % b",".join([x if type(x) is _Snapshot else _to_json(x) for x in chunk])


def _from_json(data: bytes) -> Any:
    try:
        text = data.decode()
        value, end = _scan(text, 0)
        if end == len(text):
            return value
    except Exception:  # json.loads() skips white space, and explains what is invalid
        pass
    import json
    try:
        return json.loads(data)
    except ValueError as error:
        raise ValueError(f"the value {data[:60]!r} is not JSON: {error}") from None
