"""Limits the requests that a transfer has in flight, like lib/files/window.h (R179)."""
from __future__ import annotations

import math

REQUESTS_MAX = 8  # a relay has room for so many

_FIRST_SIZE = 4
_QUEUE_S = 0.05


class Window:
    """Allows as many requests as the link moves in its shortest round trip plus 50 ms.

    Small messages on the same link then wait no longer than that.
    """

    def __init__(self) -> None:
        self.size = _FIRST_SIZE
        self._shortest = math.inf

    def on_reply(self, round_trip: float, is_large: bool) -> None:
        self._shortest = min(self._shortest, round_trip)
        if is_large:
            has_queue = round_trip > self._shortest + _QUEUE_S
            self.size = max(1, self.size - 1) if has_queue else min(REQUESTS_MAX, self.size + 1)
