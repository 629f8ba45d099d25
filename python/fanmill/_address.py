"""Parses and resolves addresses, by the rules of lib/net/address.cc."""
from __future__ import annotations

import contextlib
import re
import socket

from ._errors import Unavailable

_USUAL_PORT = 21000
_IPC_PATH_BYTES_MAX = 107
_ADDRESS = r"(?:tcp://)?(?:\[([^]\0]+)\]|([^][:/\0]+))(?::([0-9]{1,5}))?"


def resolve(address: str) -> str:
    """Returns the numeric ZeroMQ endpoint."""
    if re.fullmatch(rb"ipc:///[^\0]{1,%d}" % (_IPC_PATH_BYTES_MAX - 1), address.encode()):
        return address
    host, port = resolve_all(address)[0]
    return f"tcp://[{host}]:{port}" if ":" in host else f"tcp://{host}:{port}"


def resolve_all(address: str) -> list[tuple[str, int]]:
    """Returns each numeric host with the port. Hosts without a route come last."""
    name, port = split(address)
    try:
        found = socket.getaddrinfo(name, port, type=socket.SOCK_STREAM)
    except OSError as error:
        raise Unavailable(f"could not resolve the host of {address!r}: {error.strerror}; check the "
                          "spelling, or use its IP address") from None
    if len(found) > 1:  # Daemons listen on 127.0.0.1 by default, but "localhost" is often ::1.
        found.sort(key=lambda each: (not _has_route(each[0], each[4]), each[0] != socket.AF_INET))
    return [(socket.getnameinfo(each[4], socket.NI_NUMERICHOST | socket.NI_NUMERICSERV)[0], port)
            for each in found]


def split(address: str) -> tuple[str, int]:
    with contextlib.suppress(OSError):
        bare = address.removeprefix("tcp://")
        socket.inet_pton(socket.AF_INET6, bare.partition("%")[0])
        address = f"[{bare}]"
    parts = re.fullmatch(_ADDRESS, address)
    if parts is None or (port := int(parts[3] or _USUAL_PORT)) > 65535:
        raise ValueError(f"invalid address {address!r} (expected HOST:PORT, [IPV6]:PORT or "
                         "ipc:///PATH)")
    return parts[1] or parts[2], port


def is_local(endpoint: str) -> bool:
    return bool(re.match(r"ipc://|tcp://(127\.[0-9.]+|\[::1\]|\[::ffff:127\.[0-9.]+\]):", endpoint))


def _has_route(family: int, address: tuple[object, ...]) -> bool:
    """Connecting a UDP socket looks up the route, and sends nothing."""
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect(address)
    except OSError:
        return False
    return True
