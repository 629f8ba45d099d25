"""Carries the connections of ZeroMQ through a cluster's door (R228).

ZeroMQ connects to a local socket of this process. One thread accepts there and calls the door,
which may block. Another thread copies the bytes of all connections. No thread starts later, because
Python 3.12 refuses that at exit, when unfinished batches still have to be cancelled.
"""
from __future__ import annotations

import collections
import contextlib
import socket
import threading
import time
import weakref

from . import _system
from ._address import resolve_all, split
from ._errors import Unavailable
from ._system import NO_SIGPIPE, READABLE, WRITABLE, poll

_PEERS = ("controller", "signals", "ventilator", "sink")
_CALL = b"FANMILL\1"
_RESOLVE_EVERY_S = 3.0
_CALL_PATIENCE_S = 3.0
_NEXT_ADDRESS_AFTER_S = 1.0
_FAR_S = 0.005
_TRUSTED_ROUND_TRIPS = 24
_PAUSE_S = 0.1  # Without free descriptors, a listener stays readable.
_BUFFER_BYTES = 1 << 20

_dialers: weakref.WeakValueDictionary[tuple[str, bytes], Dialer] = weakref.WeakValueDictionary()
_open_sockets: set[socket.socket] = set()


def dialer_for(door: str, cluster_key: bytes) -> Dialer:
    """Returns the dialer that all connections of this process to the cluster share."""
    dialer = _dialers.get((door, cluster_key)) or Dialer(door)
    _dialers[door, cluster_key] = dialer
    return dialer


def door_call(port: int) -> bytes:
    return _CALL + port.to_bytes(2, "big")


class Dialer:
    """Its threads and sockets end when its last user drops it. Any thread may use it."""

    def __init__(self, door: str) -> None:
        with contextlib.ExitStack() as undo:
            def keep(new: socket.socket) -> socket.socket:
                undo.callback(_close, new)
                return _adopt(new)

            listeners = {peer: keep(_system.new_listener()) for peer in _PEERS}
            self._endpoints = {peer: _system.listen(each) for peer, each in listeners.items()}
            stop, stopped = map(keep, _system.socket_pair())
            copier = _Copier(*map(keep, _system.socket_pair()))
            self._caller = _Caller(door, listeners, stopped, copier)
            for run in copier.run, self._caller.run:
                threading.Thread(target=run, name="fanmill-dialer", daemon=True).start()
            weakref.finalize(self, _close, stop).atexit = False
            undo.pop_all()

    def reach(self, peer: str, endpoint: str) -> str:
        """Returns the endpoint that leads to the peer, which has announced `endpoint`."""
        self._caller.ports[peer] = 0 if peer == "controller" else split(endpoint)[1]
        return self._endpoints[peer]

    def failure(self) -> str:
        """Returns why the last call did not reach the door, or "" if it did."""
        return self._caller.failure


class _Caller:
    """Opens a connection to the door for each one of ZeroMQ, until `stopped` is readable."""

    def __init__(self, door: str, listeners: dict[str, socket.socket], stopped: socket.socket,
                 copier: _Copier) -> None:
        self.ports = dict.fromkeys(listeners, 0)
        self.failure = ""
        self._door = door
        self._listeners = listeners
        self._stopped = stopped
        self._copier = copier
        self._addresses = resolve_all(door)
        self._resolve_at = time.monotonic() + _RESOLVE_EVERY_S
        self._reached = self._addresses[0]
        self._trusted_until = 0.0

    def run(self) -> None:
        sockets = [self._stopped, *self._listeners.values()]
        try:
            while self._stopped not in (ready := poll(dict.fromkeys(sockets, READABLE))):
                for peer in (peer for peer, each in self._listeners.items() if each in ready):
                    try:
                        self._accept(peer)
                    except OSError as error:  # ZeroMQ connects again.
                        self.failure = error.strerror or str(error)
                        poll({self._stopped: READABLE}, _PAUSE_S)
        finally:
            self._copier.stop()
            _close(*sockets)

    def _accept(self, peer: str) -> None:
        own = _adopt(self._listeners[peer].accept()[0])
        with contextlib.ExitStack() as undo:
            undo.callback(_close, own)
            # Every user can find the listener. ZeroMQ may have hung up during a slow call.
            if _system.admit(own):
                own.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _BUFFER_BYTES)
                self._copier.add(own, self._call(), door_call(self.ports[peer]))
                self.failure = ""
                undo.pop_all()

    def _call(self) -> socket.socket:
        """The result of a slow resolver or a slow search still serves the next call.

        If a far door has just accepted a call, further ones do not wait, so that they overlap.
        """
        if time.monotonic() < self._trusted_until:
            return _connect(self._reached, 0)
        if time.monotonic() >= self._resolve_at:
            with contextlib.suppress(Unavailable):
                self._addresses = resolve_all(self._door)
            self._resolve_at = time.monotonic() + _RESOLVE_EVERY_S
        errors = []
        addresses = sorted(self._addresses, key=lambda each: each != self._reached)
        for address in addresses:
            try:
                began = time.perf_counter()
                door = _connect(address, _CALL_PATIENCE_S if address == addresses[-1]
                                else _NEXT_ADDRESS_AFTER_S)
                self._reached = address
                round_trip = _system.round_trip_of(door, time.perf_counter() - began)
                if round_trip > _FAR_S:
                    self._trusted_until = time.monotonic() + _TRUSTED_ROUND_TRIPS * round_trip
                return door
            except OSError as error:
                errors.append(error)
        raise errors[0]


class _Copier:
    """Copies bytes between pairs of sockets. It reads no more than it can pass on."""

    def __init__(self, wake: socket.socket, woken: socket.socket) -> None:
        self._wake, self._woken = wake, woken
        self._new = collections.deque[tuple[socket.socket, socket.socket, bytes]]()
        self._partners: dict[socket.socket, socket.socket] = {}
        self._unsent: dict[socket.socket, memoryview] = {}  # The key is the destination.
        self._buffer = memoryview(bytearray(_BUFFER_BYTES))

    def add(self, own: socket.socket, door: socket.socket, call: bytes) -> None:
        """Another thread calls this method and stop()."""
        self._new.append((own, door, call))
        with contextlib.suppress(BlockingIOError):
            self._wake.send(b"\0", NO_SIGPIPE)

    def stop(self) -> None:
        _close(self._wake)

    def run(self) -> None:
        try:
            while self._step():
                pass
        finally:
            _close(self._woken, *self._partners)

    def _step(self) -> bool:
        """Returns False after stop()."""
        wanted = {each: READABLE * (partner not in self._unsent)
                  | WRITABLE * (each in self._unsent)
                  for each, partner in self._partners.items()}
        ready = poll({**wanted, self._woken: READABLE})
        for each, events in ready.items():
            if each in self._partners and not self._copy(each, events):
                for ended in each, self._partners[each]:
                    del self._partners[ended]
                    self._unsent.pop(ended, None)
                    _close(ended)
        is_stopped = self._woken in ready and not self._woken.recv_into(self._buffer)
        while self._new:
            own, door, call = self._new.popleft()
            self._unsent[door] = memoryview(call)
            self._partners.update({own: door, door: own})
        return not is_stopped

    def _copy(self, ready: socket.socket, events: int) -> bool:
        """Returns False if the connection has ended."""
        partner = self._partners[ready]
        try:
            if events & READABLE:
                if not (size := ready.recv_into(self._buffer)):
                    return False
                if rest := _send(partner, self._buffer[:size]):
                    self._unsent[partner] = memoryview(bytes(rest))
            if events & WRITABLE and (rest := _send(ready, self._unsent.pop(ready))):
                self._unsent[ready] = rest
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return bool(events & (READABLE | WRITABLE))


def _connect(address: tuple[str, int], patience: float) -> socket.socket:
    """With a patience of 0, it returns before the connection is complete."""
    family, _, _, _, target = socket.getaddrinfo(*address, type=socket.SOCK_STREAM)[0]
    door = _adopt(socket.socket(family))
    try:
        _system.set_tcp_options(door)
        door.settimeout(patience)
        with contextlib.suppress(BlockingIOError):
            door.connect(target)
        door.setblocking(False)
    except OSError:
        _close(door)
        raise
    return door


def _send(destination: socket.socket, data: memoryview) -> memoryview:
    """Returns the bytes that did not fit."""
    try:
        return data[destination.send(data, NO_SIGPIPE):]
    except BlockingIOError:
        return data


def _adopt(new: socket.socket) -> socket.socket:
    _open_sockets.add(new)
    new.setblocking(False)
    return new


def _close(*sockets: socket.socket) -> None:
    for each in sockets:
        each.close()
        _open_sockets.discard(each)


def _on_fork() -> None:
    """The child has none of the threads, and must not keep its parent's connections open."""
    _dialers.clear()
    while _open_sockets:
        _open_sockets.pop().close()


_system.after_fork(_on_fork)
