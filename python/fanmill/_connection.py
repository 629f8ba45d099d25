"""The sockets to a cluster, and requests that are repeated until they have a reply.

Each conversation borrows a link of its own. Two iterators, or a finalizer that interrupts a
request, therefore never receive each other's replies.
"""
from __future__ import annotations

import collections
import contextlib
import itertools
import math
import os
import threading
import time
from typing import Any, Callable, Iterator, Sequence

import zmq
from google.protobuf.message import DecodeError

from . import _store_wire
from . import fanmill_pb2 as pb
from ._discovery import Access
from ._errors import Error, Unavailable, printable
from ._known import KnownBatches
from ._sockets import Sockets

REPEAT_S = 0.5
_NEW_SOCKET_AFTER_S = 2.0
_WAIT_MS = 100
_PROTOCOL = 1
REVISION_FILES = 3
REVISION_CALLS = 5
REVISION_SUMS = 9
_PARTS_KNOWN_S = 10.0


def ask_about(connection: Connection, verb: pb.Command.Verb, batch: int) -> pb.CommandReply:
    """Sends a command for a batch that exists. The controller learns of a new one a bit later."""
    for waited in pauses():
        reply = connection.command(verb, batch)
        if not reply.no_such_batch or waited > connection.patience:
            break
    return reply


def pauses(longest: float = 0.05) -> Iterator[float]:
    """Drives a polling loop. Yields the elapsed seconds, and sleeps a fifth of them in between."""
    begun = time.monotonic()
    while True:
        yield time.monotonic() - begun
        time.sleep(min(longest, 0.001 + (time.monotonic() - begun) / 5))


def await_message(*links: Link, descriptor: int | None = None) -> bool:
    """Waits a short time for a message or the descriptor. Returns True if that is readable."""
    sources: list[Any] = [(link.socket, zmq.POLLIN) for link in links]
    if descriptor is not None:
        sources.append((descriptor, zmq.POLLIN))
    ready: dict[Any, int] = dict(zmq.zmq_poll(sources, _WAIT_MS))
    return descriptor in ready


class Link:
    """A socket to the controller, the ventilator or the sink. It follows a restarted peer."""

    socket: Any

    def __init__(self, connection: Connection, peer: str) -> None:
        self._connection = connection
        self._peer = peer
        self._silent_since: float | None = None
        self._open()

    def send(self, message: pb.Envelope, fields: Sequence[bytes] = ()) -> None:
        """Never blocks. The message may get lost. `fields` has further fields, encoded already."""
        now = time.monotonic()
        if self._silent_since is None:
            self._silent_since = now
        elif now - self._silent_since > _NEW_SOCKET_AFTER_S and not self.socket.poll(0):
            if self._peer != "controller":
                with contextlib.suppress(Unavailable):
                    self._connection.command(pb.Command.ENDPOINTS, patience=REPEAT_S)
            self.socket.close()
            self._open()
            self._silent_since = time.monotonic()
        message.protocol = _PROTOCOL
        message.role = pb.CLIENT
        message.sender = self._connection.owner  # R229
        if not message.HasField("hello"):
            message.cluster = self._connection.cluster  # R3: a later cluster has other batches
        self._connection.known.on_request(message)
        try:
            self.socket.send(b"".join([message.SerializeToString(), *fields]), zmq.NOBLOCK)
        except zmq.Again:  # ZeroMQ drops the queue after a refused handshake.
            self._connection.sockets.check_ticket(self._peer, self._endpoint)

    def receive(self) -> Iterator[pb.Envelope]:
        """Yields the messages that have arrived."""
        while zmq.zmq_poll([(self.socket, zmq.POLLIN)], 0):
            try:
                message = pb.Envelope.FromString(self.socket.recv())
            except DecodeError:  # R1
                continue
            yield self._accept(message)

    def receive_pieces(self) -> Iterator[tuple[pb.StoreReply, list[memoryview]]]:
        """Yields the store's replies that have arrived, each with the bytes of its pieces."""
        while zmq.zmq_poll([(self.socket, zmq.POLLIN)], 0):
            try:
                message, pieces = _store_wire.parse(self.socket.recv(copy=False).buffer)
            except DecodeError:  # R1
                continue
            yield self._accept(message).store_reply, pieces

    def ask(self, request: pb.Envelope, is_reply: Callable[[pb.Envelope], bool],
            patience: float) -> pb.Envelope:
        # Counts repeats instead of time, so that a suspended client does not blame its peer.
        for _ in itertools.takewhile(lambda n: n * REPEAT_S < patience, itertools.count()):
            self.send(request)
            repeat = time.monotonic() + REPEAT_S
            while time.monotonic() < repeat:
                await_message(self)
                for reply in filter(is_reply, self.receive()):
                    return reply
        access = self._connection.access
        if not self.socket.poll(0, zmq.POLLOUT):
            self._connection.sockets.check_ticket(self._peer, self._endpoint)
        where = access.endpoint if access.ticket and access.ticket.has_door else self._endpoint
        raise Unavailable(f"no {self._peer} replied at {printable(where)} within {patience:g} s. "
                          + self._advice())

    def _advice(self) -> str:
        if failure := self._connection.sockets.door_failure():
            return (f"The door is out of reach ({failure}); check the network and any tunnel, or "
                    "ask the cluster's administrator")
        if self._connection.cluster:
            return f"Check that fanmill-{self._peer} is still running"
        if self._connection.access.ticket:
            return ("Ask the administrator whether the cluster is running, and whether its address "
                    "or its key has changed since the invitation")
        return ("Start a cluster with `fanmill up`, or use fanmill.local(). If the cluster is "
                "running, check the address and the key. The key changes after `fanmill down`, "
                "unless `fanmill up` has --keep-key")

    def _accept(self, message: pb.Envelope) -> pb.Envelope:
        if message.HasField("refused"):  # R2, R215, R226, R227
            raise Error(printable(message.refused.reason))
        self._silent_since = None
        self._connection.known.on_reply(message)
        return message

    def _open(self) -> None:
        self._endpoint = self._connection.endpoint_of(self._peer)
        self.socket = self._connection.sockets.connect(zmq.DEALER, self._peer, self._endpoint)


class Connection:
    """The links of one thread to one cluster."""

    def __init__(self, access: Access, patience: float,
                 has_ended: Callable[[], bool] | None = None) -> None:
        """`has_ended` serves a caller that has started the processes of the cluster."""
        if not patience > 0:
            raise ValueError(f"patience must be above 0, not {patience}")
        self.access = access
        self.owner = access.own_name()
        self.sockets = Sockets(access)
        self.patience = patience
        self.cluster = 0
        self.known = KnownBatches()
        self.drawn: dict[bytes, object] = {}  # the first task that has drawn from each random state
        self.requests = itertools.count(1)
        # The thread cannot read the results of these batches while it waits in an upload (R188).
        self.detached: collections.deque[int] = collections.deque(maxlen=1000)
        self._has_ended = has_ended
        self.is_private = has_ended is not None
        self._endpoints = {"controller": access.endpoint}
        self._wish = pb.RUN
        self._is_closed = False
        self._all_know_files = False
        self._ask_for_parts_at = 0.0
        try:
            self._join()
        except BaseException:
            self.sockets.close()
            raise

    def clone(self) -> Connection:
        clone = Connection(self.access, self.patience, self._has_ended)
        clone.known = self.known
        return clone

    def claim(self) -> None:
        """Checks that this thread may use the connection. Connects again after a fork."""
        if self._is_closed:
            raise Error("the connection to the cluster is closed; read all results inside the "
                        "`with` block")
        if self._pid != os.getpid():
            self._join()
        if self._thread is not threading.current_thread():
            raise Error(f"this connection belongs to the thread {self._thread.name!r}; call "
                        "cluster.clone() or fanmill.connect() in each thread")

    def close(self) -> None:
        self._is_closed = True
        self._signals.close()  # pyzmq leaves the sockets of a parent process alone
        while self._idle:
            self._idle.popitem()[1].socket.close()
        self.sockets.close()

    @contextlib.contextmanager
    def link(self, peer: str) -> Iterator[Link]:
        """Lends a link. After an exception the link is closed, which ends a read (R68)."""
        link = self._idle.pop(peer, None) or Link(self, peer)
        is_kept = False
        try:
            yield link
            is_kept = not self._is_closed and self._idle.setdefault(peer, link) is link
        finally:
            if not is_kept:
                link.socket.close()

    def command(self, verb: pb.Command.Verb, batch: int = 0,
                patience: float | None = None, last_of: str = "",
                batches_from: int = 0) -> pb.CommandReply:
        """Returns the controller's reply, which may contain an error."""
        request = next(self.requests)
        command = pb.Command(verb=verb, batch=batch, request=request, last_of=last_of,
                             batches_from=batches_from)
        answer = self._ask(pb.Envelope(command=command),
                           lambda each: each.command_reply.request == request, patience)
        self.known.on_command_reply(batch, answer)
        reply = answer.command_reply
        self._learn(reply.state, reply.wish)
        if any(progress.only_phase for progress in reply.batches):
            reply.error = ""  # R159: the error is for older clients
        return reply

    def ask(self, peer: str, kind: str, request: Any, patience: float | None = None) -> Any:
        """Numbers a request such as `values_request`, and returns its `values_reply`."""
        there, back = ("steer", "steered") if kind == "steer" else (
            f"{kind}_request", f"{kind}_reply")
        number = request.request = next(self.requests)
        with self.link(peer) as link:
            return getattr(link.ask(pb.Envelope(**{there: request}),
                                    lambda reply: bool(getattr(reply, back).request == number),
                                    patience or self.patience), back)

    def endpoint_of(self, peer: str) -> str:
        waits = pauses()
        while peer not in self._endpoints:
            if next(waits) > self.patience:
                raise Unavailable(f"the cluster at {self.access.endpoint} has no {peer}; start one "
                                  f"with fanmill-{peer}")
            self.command(pb.Command.ENDPOINTS)
        return self._endpoints[peer]

    def revision(self) -> int:
        """Returns the lowest revision of the controller, the ventilator and the sink (R153)."""
        for peer in "ventilator", "sink":
            self.endpoint_of(peer)
        return self.command(pb.Command.ENDPOINTS).revision

    def all_parts_know_files(self) -> bool:
        """Returns True if the cluster has a worker, and none of its parts is too old (R175).

        The answer may be some seconds old, so that short batches need no further request.
        """
        if self._has_ended and not self._ask_for_parts_at:  # its worker may not have joined yet
            self._all_know_files = self.revision() >= REVISION_FILES
            self._ask_for_parts_at = math.inf
        if time.monotonic() >= self._ask_for_parts_at:
            with contextlib.suppress(Unavailable):
                status = self.command(pb.Command.STATUS, last_of=self.owner)
                workers = [each.revision for each in status.members
                           if each.role == pb.WORKER and not each.gone]
                self._all_know_files = min(status.revision, *workers or [0]) >= REVISION_FILES
                if workers and status.revision:
                    self._ask_for_parts_at = time.monotonic() + _PARTS_KNOWN_S
        return self._all_know_files

    def is_ending(self) -> bool:
        """Returns True if the cluster is shutting down, or has shut down."""
        return bool(self._wish != pb.RUN or self._signals.poll(0) or self._is_gone())

    def is_replaced(self) -> bool:
        """Returns True if another cluster answers at the address. It ignores all requests (R3)."""
        with contextlib.suppress(Unavailable):
            return self._greet(REPEAT_S).cluster != self.cluster
        return False

    def _greet(self, patience: float | None = None) -> pb.Welcome:
        return self._ask(pb.Envelope(hello=pb.Hello()),
                         lambda reply: bool(reply.HasField("welcome")), patience).welcome

    def _is_gone(self) -> bool:
        return self._has_ended is not None and self._has_ended()

    def _join(self) -> None:
        self._idle: dict[str, Link] = {}
        welcome = self._greet()
        self.cluster = self.cluster or welcome.cluster
        self._signals = self.sockets.connect(zmq.SUB, "signals", welcome.signal)
        self._signals.subscribe("all DRAIN ")
        self._signals.subscribe("all KILL ")
        self._learn(welcome.state, welcome.state.wish)
        self._pid = os.getpid()
        self._thread = threading.current_thread()

    def _ask(self, request: pb.Envelope, is_reply: Callable[[pb.Envelope], bool],
             patience: float | None = None) -> pb.Envelope:
        if self._is_gone():
            raise Unavailable("the cluster of fanmill.local() has ended")
        with self.link("controller") as link:
            return link.ask(request, is_reply, patience or self.patience)

    def _learn(self, state: pb.ClusterState, wish: pb.Wish) -> None:
        for peer, endpoint in ("ventilator", state.ventilator.intake), ("sink", state.sink.facts):
            if endpoint:
                self._endpoints[peer] = endpoint
        self._wish = wish
