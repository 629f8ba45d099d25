"""Encodes and decodes the messages of the store, and keeps the bytes of pieces out of protobuf.

protobuf would copy a piece up to three times, each time into new memory. That takes longer than
the piece's hash.
"""
from __future__ import annotations

from typing import NamedTuple, Sequence

from google.protobuf.message import DecodeError

from . import fanmill_pb2 as pb

_VARINT, _LENGTH_DELIMITED = 0, 2
_FIXED_BYTES = {1: 8, 5: 4}  # by wire type
_VARINT_BYTES_MAX = 10
_COPIED_BYTES_MAX = 16 << 10  # protobuf parses a short message faster


class Request(NamedTuple):
    message: pb.StoreRequest
    pieces: Sequence[tuple[bytes, bytes, bool]] = ()  # of a put: name, bytes and is_compressed

    def as_field(self) -> list[bytes]:
        """Returns the parts of Envelope.store_request."""
        parts = [self.message.SerializeToString()]
        for name, piece, is_compressed in self.pieces:
            parts += _field(pb.StoreRequest.PUT_FIELD_NUMBER,
                            [pb.Piece(name=name, is_compressed=is_compressed).SerializeToString()]
                            + _field(pb.Piece.BYTES_FIELD_NUMBER, [piece]))
        return _field(pb.Envelope.STORE_REQUEST_FIELD_NUMBER, parts)


def parse(frame: memoryview) -> tuple[pb.Envelope, list[memoryview]]:
    """Returns the message and the bytes of its pieces. The message itself may lack these bytes."""
    if len(frame) <= _COPIED_BYTES_MAX:
        message = pb.Envelope.FromString(bytes(frame))
        return message, [memoryview(piece.bytes) for piece in message.store_reply.pieces]
    rest, replies = _cut_out(pb.Envelope.STORE_REPLY_FIELD_NUMBER, frame)
    message, views = pb.Envelope.FromString(rest), []
    for reply in replies:
        rest, pieces = _cut_out(pb.StoreReply.PIECES_FIELD_NUMBER, reply)
        message.store_reply.MergeFromString(rest)
        for piece in pieces:
            rest, found = _cut_out(pb.Piece.BYTES_FIELD_NUMBER, piece)
            message.store_reply.pieces.add().MergeFromString(rest)
            views.append(found[-1] if found else frame[:0])
    return message, views


def _field(number: int, parts: list[bytes]) -> list[bytes]:
    """Puts the head of a length-delimited field before the parts."""
    head = bytearray()
    for value in number << 3 | _LENGTH_DELIMITED, sum(map(len, parts)):
        while value > 0x7f:
            head.append(value & 0x7f | 0x80)
            value >>= 7
        head.append(value)
    return [bytes(head), *parts]


def _cut_out(number: int, message: memoryview) -> tuple[bytes, list[memoryview]]:
    """Returns the other fields of the message, and the contents of a length-delimited field."""
    rest, found = [], []
    kept = at = 0
    while at < len(message):
        begin = at
        tag, at = _varint(message, at)
        if tag & 7 == _VARINT:
            _, at = _varint(message, at)
        elif tag & 7 == _LENGTH_DELIMITED:
            size, at = _varint(message, at)
            at += size
            if tag >> 3 == number:
                rest.append(message[kept:begin])
                found.append(message[at - size:at])
                kept = at
        elif tag & 7 in _FIXED_BYTES:
            at += _FIXED_BYTES[tag & 7]
        else:
            raise DecodeError("invalid wire type")
    if at > len(message):
        raise DecodeError("truncated field")
    return b"".join([*rest, message[kept:]]), found


def _varint(message: memoryview, at: int) -> tuple[int, int]:
    """Returns the number at this position, and the position behind it."""
    value = shift = 0
    for byte in message[at:at + _VARINT_BYTES_MAX]:
        value |= (byte & 0x7f) << shift
        if byte < 0x80:
            return value, at + shift // 7 + 1
        shift += 7
    raise DecodeError("invalid varint")
