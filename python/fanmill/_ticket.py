"""Reads the line that `fanmill invite` prints, by the rules of lib/net/ticket.cc."""
from __future__ import annotations

import dataclasses
import re
from typing import Callable

from zmq.utils import z85

from ._errors import Error

_MARK = b"fanmill-ticket"
_WORDS = 8
_KEY_DIGITS = 64
_FIELDS = (r"(?a)(door|direct) ((?:[\w.%-]{1,255}|\[[\w.%:-]{1,255}\]):(\d{1,5})) "
           r"([0-9a-fA-F]{64}) ([a-z0-9][a-z0-9._-]{0,63}) (?:person|worker) ([0-9a-fA-F]{64})")


@dataclasses.dataclass(frozen=True)
class Ticket:
    """The keys are in Z85, as ZeroMQ takes them."""

    has_door: bool
    address: str
    cluster_key: bytes
    name: str
    secret_key: bytes = dataclasses.field(repr=False)
    text: bytes = dataclasses.field(repr=False)


def looks_like_ticket(text: bytes) -> bool:
    return _MARK in text


def refuse_pasted_ticket(argument: str) -> None:
    """Raises ValueError if a ticket stands for a path or an address, which errors would print."""
    if re.search(r"fanmill-ticket\s+\d+\s", argument):
        raise ValueError("expected the name of a file or an address, not the text of a ticket; "
                         "save the ticket in a file, and pass key=FILE")


def parse_ticket(path: str, text: bytes) -> Ticket:
    """Raises an Error that quotes nothing of the text."""
    def refusal(why: str, cure: str = "") -> Error:
        cure = cure or "copy the whole line that fanmill invite has printed"
        return Error(f"cannot use the ticket {path!r}: {why}; {cure}")

    # Mail programs wrap and quote lines, and turn blanks into no-break spaces.
    words = re.findall(rb"[^ \t\r\n]+", text.replace(b">", b"").replace(b"\xc2\xa0", b" "))
    starts = [at for at, word in enumerate(words[:-1])
              if word.endswith(_MARK) and words[at + 1].isdigit()]
    if not starts:
        raise refusal("it does not contain 'fanmill-ticket 1'")
    if len(starts) > 1:
        raise refusal("it contains several tickets", "keep only one")
    words = words[starts[0]:][:_WORDS]
    words[-1] = re.split(rb"[^0-9A-Za-z]", words[-1])[0]
    if words[1] != b"1":
        raise refusal("its version is unknown", "install the cluster's version of Fanmill")
    if len(words) < _WORDS or len(words[-1]) < _KEY_DIGITS:
        raise refusal("it is incomplete")
    fields = re.fullmatch(_FIELDS, b" ".join(words[2:]).decode("latin-1"))
    if fields is None or not 0 < int(fields[3]) <= 65535:
        raise refusal("it is damaged")
    way, address, _, cluster_key, name, secret_key = fields.groups()
    return Ticket(way == "door", address, _to_z85(cluster_key), name, _to_z85(secret_key), text)


def _to_z85(digits: str) -> bytes:
    encode: Callable[[bytes], bytes] = z85.encode
    return encode(bytes.fromhex(digits))
