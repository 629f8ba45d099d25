"""Measures the round trip to a cluster whose reply is late, as lib/net/distance.h does (R266)."""
from __future__ import annotations

import contextlib
import math
import socket
import threading
import time

from ._address import resolve_all
from ._dialer import door_call
from ._discovery import Access
from ._errors import Unavailable
from ._system import NO_SIGPIPE

_ROUND_TRIPS_PER_WAIT = 12
_KNOCK_AFTER_S = 0.6
_KNOCK_EVERY_S = 10.0
_KNOCK_STEP_S = 4.0
_UNMEASURED_HANDSHAKE_S = 3.4
_ROUND_TRIP_MAX_S = 2.0


class Distance:
    """A near or absent cluster keeps a round trip of about 0. Any thread may use this object."""

    def __init__(self, access: Access) -> None:
        self._access = access
        self._round_trip = 0.0
        self._next_knock = math.inf if access.endpoint.startswith("ipc://") else -math.inf
        self._is_knocking = False

    def on_silence(self, since: float) -> None:
        """Starts a knock if one is due. Never blocks."""
        now = time.monotonic()
        if now < max(self._next_knock, since + _KNOCK_AFTER_S + 2 * self._round_trip):
            return
        self._next_knock = now + self.stretch(_KNOCK_EVERY_S)
        with contextlib.suppress(RuntimeError):  # Python 3.12 starts no thread at exit.
            threading.Thread(target=self._measure, name="fanmill-knock", daemon=True).start()

    def stretch(self, near_s: float) -> float:
        """Returns how long to wait for this cluster, if `near_s` suits a near one."""
        # The rounding keeps a near cluster's waits exactly as they are.
        return near_s + round(_ROUND_TRIPS_PER_WAIT * self._round_trip, 1)

    def may_be_connecting(self, opened: float) -> bool:
        """Returns True if a socket that was opened then may still be in its handshake."""
        unmeasured = _UNMEASURED_HANDSHAKE_S if self._is_knocking else 0
        return time.monotonic() < opened + self.stretch(unmeasured)

    def _measure(self) -> None:
        self._is_knocking = True
        with contextlib.suppress(Unavailable):
            for address in resolve_all(self._access.endpoint):
                if self._time_knock(address, _ROUND_TRIP_MAX_S):
                    # A stalled server or a lost packet may have delayed the first knock.
                    self._time_knock(address, self._round_trip)
                    break
        self._is_knocking = False

    def _time_knock(self, address: tuple[str, int], most: float) -> bool:
        """Returns True if the controller has sent a byte."""
        began = time.monotonic()
        with contextlib.suppress(OSError), socket.create_connection(address, _KNOCK_STEP_S) as way:
            # This early estimate is too low if TCP's handshake ends at a tunnel.
            self._round_trip = min(most, max(self._round_trip, time.monotonic() - began))
            if self._access.ticket and self._access.ticket.has_door:
                way.sendall(door_call(0), NO_SIGPIPE)
            if way.recv(64):
                self._round_trip = min(most, (time.monotonic() - began) / 2)
                return True
        return False
