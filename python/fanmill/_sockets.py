"""Opens ZeroMQ sockets with a key or a ticket, either directly or through the door."""
from __future__ import annotations

import contextlib
import os
from typing import Any

import zmq

from ._dialer import Dialer, dialer_for
from ._discovery import Access
from ._distance import Distance
from ._errors import Error, Unavailable

_HANDSHAKE_S = 3.0
# ZeroMQ always reaches the dialer, so it never backs off. `ssh -L` prints each failed call.
_REDIAL_MS = 500
_ZAP_DENIED = 400
_FILES_OF_SOCKET = 12  # with a new context and a dialer


def _check_free_files() -> None:
    """Without free descriptors, libzmq aborts the process, or never connects."""
    try:
        with contextlib.ExitStack() as taken:
            for _ in range(_FILES_OF_SOCKET // 2):
                for end in os.pipe():
                    taken.callback(os.close, end)
    except OSError:
        raise Error("too many open files for another connection; raise this process's limit "
                    "(ulimit -n)") from None


class Sockets:
    """The caller closes each socket that it gets."""

    def __init__(self, access: Access, distance: Distance) -> None:
        self._distance = distance
        self._access = access
        self._dialer: Dialer | None = None

    def close(self) -> None:
        self._dialer = None

    def connect(self, kind: int, peer: str, endpoint: str) -> Any:
        socket = self._new_socket(kind)
        try:
            self._connect(socket, peer, endpoint)
        except BaseException:
            socket.close()
            raise
        return socket

    def check_ticket(self, peer: str, endpoint: str) -> None:
        """Tries a handshake, and raises Error if the peer refuses the ticket (R227)."""
        if not (ticket := self._access.ticket):
            return
        from zmq.utils.monitor import parse_monitor_message  # It imports asyncio, which is slow.
        # A monitor blocks ZeroMQ if its reader closes first, so only this brief socket has one.
        with self._new_socket(zmq.DEALER) as socket, socket.get_monitor_socket(
                zmq.EVENT_HANDSHAKE_FAILED_AUTH | zmq.EVENT_HANDSHAKE_SUCCEEDED
                | zmq.EVENT_DISCONNECTED | zmq.EVENT_CONNECT_RETRIED,
                f"inproc://fanmill-{os.urandom(8).hex()}") as events:
            try:
                self._connect(socket, peer, endpoint)
                if not events.poll(int(1000 * self._distance.stretch(_HANDSHAKE_S))):
                    return
                first = parse_monitor_message(events.recv_multipart())
            finally:
                socket.disable_monitor()
        if first["event"] == zmq.EVENT_HANDSHAKE_FAILED_AUTH and first["value"] == _ZAP_DENIED:
            raise Error(f"the cluster has revoked the ticket of {ticket.name}, or does not know "
                        "it; ask its administrator for a new one")

    def door_failure(self) -> str:
        """Returns why the door is out of reach, or ""."""
        return self._dialer.failure() if self._dialer else ""

    def _new_socket(self, kind: int) -> Any:
        _check_free_files()
        socket = zmq.Context.instance().socket(kind)  # a forked process gets a new context
        socket.linger = 0
        socket.ipv6 = True
        key, ticket = self._access.key, self._access.ticket
        if key is not None:
            socket.curve_publickey, socket.curve_secretkey = key
            socket.curve_serverkey = ticket.cluster_key if ticket else key[0]
        return socket

    def _connect(self, socket: Any, peer: str, endpoint: str) -> None:
        access = self._access
        access.check(endpoint)
        try:
            if access.ticket and access.ticket.has_door:
                self._dialer = dialer_for(access.endpoint, access.ticket.cluster_key)
                socket.reconnect_ivl = _REDIAL_MS
                socket.connect(self._dialer.reach(peer, endpoint))
            else:
                socket.connect(endpoint)
        except (zmq.ZMQError, OSError) as error:
            raise Unavailable(f"could not connect to {endpoint!r}: {error}") from None
