"""The links to a cluster, and what they have learnt about it.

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
from typing import Any, Callable, Iterator

import zmq

from . import __version__
from . import fanmill_pb2 as pb
from ._discovery import Access
from ._distance import Distance
from ._errors import Error, Unavailable, printable
from ._known import KnownBatches
from ._link import REPEAT_S, Link, Server
from ._sockets import Sockets

REVISION = 14  # kRevision of lib/core/limits.h
_PARTS_KNOWN_S = 10.0
# A restart may be under way. The controller also reports a server until its successor has joined.
_UPGRADE_S = 2.0
_FIRST_REPLY_ROUND_TRIPS = 6
# From this round trip on, a connection opens the links of a batch in advance.
_FAR_S = 0.01
_BATCH_PEERS = ("ventilator", "ventilator", "sink", "sink")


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


class Connection:
    """The links of one thread to one cluster."""

    def __init__(self, access: Access, patience: float,
                 has_ended: Callable[[], bool] | None = None,
                 model: Connection | None = None) -> None:
        """`has_ended` serves a caller that has started the processes of the cluster.

        A `model` passes on what it has learnt, so that all links can open at once.
        """
        if not patience > 0:
            raise ValueError(f"patience must be above 0, not {patience}")
        self.access = access
        self.owner = access.own_name()
        self.distance: Distance = model.distance if model else Distance(access)
        self.stretch = self.distance.stretch
        self.round_trip: float = model.round_trip if model else 0.0  # the shortest so far
        self.sockets = Sockets(access, self.distance)
        self.patience = patience
        self.cluster = 0
        self.moved_at = -math.inf  # a slice has last crossed one of its links then
        self.known: KnownBatches = model.known if model else KnownBatches()
        self.requests = itertools.count(1)
        # The thread cannot read the results of these batches while it waits in an upload (R188).
        self.detached: collections.deque[int] = collections.deque(maxlen=1000)
        self._has_ended = has_ended
        self.is_private = has_ended is not None
        self._servers: dict[str, Server] = (dict(model._servers) if model and model._is_far()
                                            else {"controller": Server(access.endpoint)})
        self._current_at: float | None = None  # of the last reply, if no server was too old
        self._wish = pb.RUN
        self._is_closed = False
        try:
            self._join()
        except BaseException:
            self._close_links()
            raise

    def clone(self) -> Connection:
        return Connection(self.access, self.patience, self._has_ended, self)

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
        self._close_links()

    def prepare(self, *peers: str) -> None:
        """Starts the handshakes of an idle link for each of these names. Never blocks."""
        for peer in filter(self._servers.__contains__, peers):
            if len(self._idle[peer]) < peers.count(peer):
                with contextlib.suppress(Error):  # the first use reports it
                    self._idle[peer].insert(0, Link(self, peer))

    @contextlib.contextmanager
    def link(self, peer: str) -> Iterator[Link]:
        """Lends a link. After an exception the link is closed, which ends a read (R68)."""
        link = self._take_idle(peer) or Link(self, peer)
        is_kept = False
        try:
            yield link
            is_kept = (not self._is_closed and not link.has_unsent()
                       and len(self._idle[peer]) < (len(_BATCH_PEERS) if self._is_far() else 1))
        finally:
            if is_kept:
                self._idle[peer].append(link)
            else:
                link.socket.close()

    def command(self, verb: pb.Command.Verb, batch: int = 0,
                patience: float | None = None, last_of: str = "",
                batches_from: int = 0) -> pb.CommandReply:
        """Returns the controller's reply, which may contain an error."""
        if verb in (pb.Command.START, pb.Command.CANCEL):
            self.require_current_servers(patience)
        request, began = next(self.requests), time.monotonic()
        command = pb.Command(verb=verb, batch=batch, request=request, last_of=last_of,
                             batches_from=batches_from)
        answer = self._ask(pb.Envelope(command=command),
                           lambda each: each.command_reply.request == request, patience)
        self.known.on_command_reply(batch, answer)
        reply = answer.command_reply
        self._learn(reply.state, reply.wish, reply.revision)
        self.round_trip = min(self.round_trip, time.monotonic() - began)
        if any(progress.only_phase for progress in reply.batches):
            reply.error = ""  # R159: the error is for older clients
        return reply

    def ask(self, peer: str, kind: str, request: Any, patience: float | None = None) -> Any:
        """Numbers a request such as `values_request`, and returns its `values_reply`."""
        if kind == "steer":
            self.require_current_servers(patience)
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

    def require_current_servers(self, patience: float | None = None) -> None:
        """Raises Error if a server is older than this package (R153).

        Call it before a request that opens or changes a batch.
        """
        # A cluster can go back to an older version while a program stays connected.
        if self._current_at is not None and time.monotonic() > self._current_at + _PARTS_KNOWN_S:
            self._current_at = time.monotonic()  # It stands while the controller is silent.
            with contextlib.suppress(Unavailable):
                self.command(pb.Command.ENDPOINTS, patience=REPEAT_S)
        waits = pauses()
        while self._current_at is None:
            is_last = next(waits) > _UPGRADE_S
            status = self.command(pb.Command.STATUS, patience=patience, last_of=self.owner)
            if is_last and self._current_at is None:
                cure = ("of the programs" if self.is_private else
                        "on the cluster's machine, and run fanmill restart there")
                raise Error(f"cannot open or change a batch on older servers: {_oldest(status)}, "
                            f"and this client has version {__version__} (revision {REVISION}). "
                            f"Install this version {cure}")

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

    def _is_far(self) -> bool:
        return self.round_trip > _FAR_S and not self.is_private

    def _take_idle(self, peer: str) -> Link | None:
        with contextlib.suppress(IndexError):
            while (link := self._idle[peer].pop()).is_outdated():
                link.socket.close()
            return link
        return None

    def _close_links(self) -> None:
        while self._idle:
            for link in self._idle.popitem()[1]:
                link.socket.close()
        self.sockets.close()

    def _join(self) -> None:
        self._idle: dict[str, list[Link]] = collections.defaultdict(list)
        if self._is_far():
            self.prepare("controller", *_BATCH_PEERS)
        began = time.monotonic()
        welcome = self._greet()
        self.round_trip = self.round_trip or (time.monotonic() - began) / _FIRST_REPLY_ROUND_TRIPS
        self.cluster = self.cluster or welcome.cluster
        self._signals = self.sockets.connect(zmq.SUB, "signals", welcome.signal)
        self._signals.subscribe("all DRAIN ")
        self._signals.subscribe("all KILL ")
        self._learn(welcome.state, welcome.state.wish, welcome.revision)
        if self._is_far():
            self.prepare(*_BATCH_PEERS)
        self._pid = os.getpid()
        self._thread = threading.current_thread()

    def _ask(self, request: pb.Envelope, is_reply: Callable[[pb.Envelope], bool],
             patience: float | None = None) -> pb.Envelope:
        if self._is_gone():
            raise Unavailable("the cluster of fanmill.local() has ended")
        with self.link("controller") as link:
            return link.ask(request, is_reply, patience or self.patience)

    def _learn(self, state: pb.ClusterState, wish: pb.Wish, revision: int) -> None:
        for peer, endpoint, epoch in (
                ("ventilator", state.ventilator.intake, state.ventilator_epoch),
                ("sink", state.sink.facts, state.sink_epoch)):
            if endpoint:
                self._servers[peer] = Server(endpoint, epoch)
        self._wish = wish
        self._current_at = time.monotonic() if revision >= REVISION else None


def _oldest(status: pb.CommandReply) -> str:
    """Names the version of the server that gives the status its revision."""
    oldest = min((each for each in status.members if each.role != pb.WORKER),
                 key=lambda each: int(each.revision), default=None)
    if oldest is None or 0 < status.revision < oldest.revision:  # No status lists the controller.
        return f"the controller has revision {status.revision}"
    return (f"the {pb.Role.Name(oldest.role).lower()} has version {printable(oldest.version)} "
            f"(revision {oldest.revision})")
