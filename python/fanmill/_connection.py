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
from typing import Any, Callable, Iterator, NamedTuple, Sequence

import zmq
from google.protobuf.message import DecodeError

from . import _store_wire
from . import fanmill_pb2 as pb
from ._discovery import Access
from ._errors import Error, Unavailable, printable
from ._flow import Inflow, Outflow, has_flows
from ._known import KnownBatches
from ._sockets import Sockets

REPEAT_S = 0.5
_NEW_SOCKET_AFTER_S = 2.0
_STALL_S = 15.0  # three leases, as in R250. On a full link, TCP can stand still for 10 s.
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


class Server(NamedTuple):
    endpoint: str
    epoch: int = 0
    has_flows: bool = False


class Link:
    """A socket to the controller, the ventilator or the sink. It follows a restarted peer.

    If the peer has flows, a large message moves only while the caller keeps receiving.
    """

    socket: Any
    has_flows: bool
    _server: Server
    _inflow: Inflow

    def __init__(self, connection: Connection, peer: str) -> None:
        self._connection = connection
        self._peer = peer
        self._silent_since: float | None = None
        self._checked_at = self._moved_at = -math.inf
        self._outflow = Outflow()
        self._open()

    def send(self, message: pb.Envelope, fields: Sequence[bytes] = ()) -> int:
        """Never blocks. The message may get lost. `fields` has further fields, encoded already.

        Returns a number for has_passed().
        """
        self._check_silence()
        self._sign(message)
        message.sender = self._connection.owner  # R229
        message.takes_slices = self.has_flows
        self._connection.known.on_request(message)
        frame = b"".join([message.SerializeToString(), *fields])
        if self.has_flows:
            self._outflow.add(time.monotonic(), frame)
            self._send_outbox()
        else:
            self._send_frame(frame)
        return self._outflow.added

    def flush(self) -> None:
        """Passes the unsent bytes to ZeroMQ, because the caller stops receiving for a while."""
        if self._outflow.unsent:
            self._outflow.pump(time.monotonic(), ignores_window=True)
            self._send_outbox()

    def receive(self) -> Iterator[pb.Envelope]:
        """Yields the messages that have arrived."""
        while arrived := self._next(has_pieces=False):
            yield arrived[0]

    def receive_pieces(self) -> Iterator[tuple[pb.StoreReply, list[memoryview]]]:
        """Yields the store's replies that have arrived, each with the bytes of its pieces."""
        while arrived := self._next(has_pieces=True):
            yield arrived[0].store_reply, arrived[1]

    def has_unsent(self) -> bool:
        return bool(self._outflow.unsent)

    def is_busy(self) -> bool:
        """Returns True in the middle of a large message, in either direction."""
        return bool(self._outflow.unsent or self._inflow.joined_bytes)

    def window_bytes(self) -> float:
        return self._outflow.window.size if self.has_flows else math.inf

    def has_passed(self, number: int) -> bool:
        """Returns False while that message may be on its way in a flow. Poll it."""
        has_passed = not self.has_flows or self._outflow.has_passed(time.monotonic(), number)
        self._send_marks()
        return has_passed

    def may_repeat(self) -> bool:
        """Returns False while a request or a reply may be on its way in a flow. Poll it."""
        now = time.monotonic()
        is_drained = not self.has_flows or (now > self._moved_at + REPEAT_S
                                            and self._outflow.is_drained(now, self._moved_at))
        self._send_marks()
        return is_drained

    def ask(self, request: pb.Envelope, is_reply: Callable[[pb.Envelope], bool],
            patience: float, awaits_link: bool = True) -> pb.Envelope:
        """With `awaits_link`, the patience counts from the last movement of bytes."""
        # Counts rounds instead of time, so that a suspended client does not blame its peer.
        rounds = sends = 0
        while rounds * REPEAT_S < patience:
            is_sent, begun = False, time.monotonic()
            while time.monotonic() < begun + REPEAT_S:
                if not is_sent and (not sends or self.may_repeat()):
                    self.send(request)
                    is_sent, sends, begun = True, sends + 1, time.monotonic()
                await_message(self)
                for reply in filter(is_reply, self.receive()):
                    return reply
            if not awaits_link or self._moved_at < begun:
                may_be_stalled = self.is_busy() and begun < self._moved_at + _STALL_S
                rounds += not (awaits_link and may_be_stalled)
            elif sends == 1 or self.is_busy():  # quick repeats must not keep the wait alive
                rounds = 0
        access, endpoint = self._connection.access, self._server.endpoint
        if not self.socket.poll(0, zmq.POLLOUT):
            self._connection.sockets.check_ticket(self._peer, endpoint)
        where = access.endpoint if access.ticket and access.ticket.has_door else endpoint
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

    def _next(self, has_pieces: bool) -> tuple[pb.Envelope, list[memoryview]] | None:
        """Returns the next message for the caller, and serves the flows meanwhile."""
        joined = None
        while joined or zmq.zmq_poll([(self.socket, zmq.POLLIN)], 0):
            frame, joined = joined or self.socket.recv(copy=not has_pieces), None
            try:
                message, pieces = (_store_wire.parse(memoryview(frame)) if has_pieces
                                   else (pb.Envelope.FromString(frame), []))
            except DecodeError:  # R1
                continue
            if (body := message.WhichOneof("body")) == "refused":  # R2, R215, R226, R227
                raise Error(printable(message.refused.reason))
            self._silent_since = None
            if body == "slice":
                has_moved, joined = self._inflow.on_slice(message.slice)
                self._send_frame(self._encode(credit=self._inflow.credit))
            elif body == "credit":
                has_moved = self._outflow.on_credit(time.monotonic(), message.credit)
                self._send_outbox()
            else:
                self._connection.known.on_reply(message)
                return message, pieces
            if has_moved:
                self._moved_at = self._connection.moved_at = time.monotonic()
        self._outflow.tick(time.monotonic())
        self._send_marks()
        return None

    def _send_marks(self) -> None:
        if self._outflow.outbox:
            self._check_silence()
            self._send_outbox()

    def _send_outbox(self) -> None:
        outbox, self._outflow.outbox = self._outflow.outbox, []
        for each in outbox:
            self._send_frame(each if isinstance(each, bytes) else self._encode(slice=each))

    def _send_frame(self, frame: bytes) -> None:
        try:
            self.socket.send(frame, zmq.NOBLOCK)
        except zmq.Again:  # ZeroMQ drops the queue after a refused handshake.
            self._connection.sockets.check_ticket(self._peer, self._server.endpoint)

    def _encode(self, **body: Any) -> bytes:
        self._sign(message := pb.Envelope(**body))
        return bytes(message.SerializeToString())

    def _sign(self, message: pb.Envelope) -> None:
        message.protocol = _PROTOCOL
        message.role = pb.CLIENT
        if not message.HasField("hello"):
            message.cluster = self._connection.cluster  # R3: a later cluster has other batches

    def _check_silence(self) -> None:
        """Replaces the socket of a silent peer, unless a full link can explain the silence."""
        connection, now = self._connection, time.monotonic()
        if self._silent_since is None:
            self._silent_since = self._checked_at = now
        if now - self._checked_at <= _NEW_SOCKET_AFTER_S or self.socket.poll(0):
            return
        if self._peer == "controller":
            may_be_full = now < connection.moved_at + _STALL_S
        else:
            with contextlib.suppress(Unavailable):
                connection.command(pb.Command.ENDPOINTS, patience=REPEAT_S)
            may_be_full = (self.has_flows and now < self._silent_since + _STALL_S
                           and connection.server_of(self._peer) == self._server)
        self._checked_at = time.monotonic()
        if not may_be_full or not self.socket.poll(0, zmq.POLLOUT):
            self.socket.close()
            self._open()
            self._silent_since = self._checked_at

    def _open(self) -> None:
        self._server = server = self._connection.server_of(self._peer)
        self.socket = self._connection.sockets.connect(zmq.DEALER, self._peer, server.endpoint)
        self.has_flows = server.has_flows
        self._inflow = Inflow()
        if not self.has_flows:  # an older server may have taken the place of a newer one
            self._outflow.clear()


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
        self.moved_at = -math.inf  # a slice has last crossed one of its links then
        self.known = KnownBatches()
        self.drawn: dict[bytes, object] = {}  # the first task that has drawn from each random state
        self.requests = itertools.count(1)
        # The thread cannot read the results of these batches while it waits in an upload (R188).
        self.detached: collections.deque[int] = collections.deque(maxlen=1000)
        self._has_ended = has_ended
        self.is_private = has_ended is not None
        self._servers = {"controller": Server(access.endpoint)}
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
            is_kept = (not self._is_closed and not link.has_unsent()
                       and self._idle.setdefault(peer, link) is link)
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

    def server_of(self, peer: str) -> Server:
        waits = pauses()
        while peer not in self._servers:
            if next(waits) > self.patience:
                raise Unavailable(f"the cluster at {self.access.endpoint} has no {peer}; start one "
                                  f"with fanmill-{peer}")
            self.command(pb.Command.ENDPOINTS)
        return self._servers[peer]

    def revision(self) -> int:
        """Returns the lowest revision of the controller, the ventilator and the sink (R153)."""
        for peer in "ventilator", "sink":
            self.server_of(peer)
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
        for peer, endpoint, epoch in (
                ("ventilator", state.ventilator.intake, state.ventilator_epoch),
                ("sink", state.sink.facts, state.sink_epoch)):
            if endpoint:  # A private cluster has no network, so flows would only cost time.
                self._servers[peer] = Server(endpoint, epoch,
                                             not self.is_private and has_flows(state, peer))
        self._wish = wish
