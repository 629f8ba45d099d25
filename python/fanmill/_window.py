"""Limits the bytes that a transfer has in flight, like lib/files/window.h (R179)."""
from __future__ import annotations

import math

from ._pieces import PIECE_BYTES

NEAR_BYTES_MAX = 8 * PIECE_BYTES  # only a long link gets a larger window
FAR_BYTES_MAX = 12 << 20

_FIRST_BYTES = 4 * PIECE_BYTES
_NEAR_QUEUE_S = 0.05
_ROUND_TRIPS_PER_QUEUE = 3
# TCP doubles its own window for about so long. Until then, a late reply shows no full link.
_OPENING_ROUND_TRIPS = 10
_REST_S = 1.0


class Window:
    """Allows as many bytes as the link moves in its shortest round trip plus a short queue.

    Small messages on the same link then wait no longer than that.
    """

    def __init__(self) -> None:
        self.size = _FIRST_BYTES
        self.flying = 0
        self.shortest = math.inf
        self._began_at = self._rests_at = -math.inf

    def on_send(self, now: float, size: int) -> None:
        """`size` counts the pieces of the request or its reply."""
        if size and not self.flying and now >= self._rests_at:
            self._began_at, self.size = now, min(self.size, NEAR_BYTES_MAX)
        self.flying += size

    def on_reply(self, now: float, size: int, round_trip: float | None) -> None:
        """`round_trip` is None if it is unknown."""
        if round_trip:
            self.shortest = min(self.shortest, round_trip)
            self._resize(now, min(size, self.size), round_trip)
        if size:
            self.flying, self._rests_at = self.flying - size, now + _REST_S

    def _resize(self, now: float, share: int, round_trip: float) -> None:
        """The replies of one window scale it by the ratio of the wanted and the real round trip."""
        def scaled(queue: float) -> float:
            if now < self._began_at + _OPENING_ROUND_TRIPS * self.shortest:
                return self.size + share
            return self.size + share * min(1, (self.shortest + queue) / round_trip - 1)

        # A piece's own crossing is no queue, and TCP speeds up only while a further piece waits.
        crossing = min(round_trip * PIECE_BYTES / max(self.flying, 1), self.shortest)
        near = scaled(_NEAR_QUEUE_S)
        far = scaled(max(self.shortest / _ROUND_TRIPS_PER_QUEUE, 2 * crossing))
        # A window that is mostly unused proves nothing about a larger one.
        proven = min(max(4 * self.flying, self.size), FAR_BYTES_MAX)
        self.size = int(min(max(min(near, NEAR_BYTES_MAX), far, PIECE_BYTES), proven))
