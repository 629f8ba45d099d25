"""TCP proxies that count, hold or delay the bytes of each way."""
import contextlib
import queue
import socket
import threading
import time

UP, DOWN = 0, 1  # to the server, and from it


def _shut_down(*sockets):
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


class Proxy:
    """Forwards each address of `routes` to its target. A subclass delays and counts in `admit`."""
    piece_bytes = 16 << 10

    def __init__(self, routes):
        self.moved = [0, 0]
        self.ends = []  # both sockets of each connection
        self.servers = [socket.create_server(address) for address in routes]
        for route in zip(self.servers, routes.values()):
            threading.Thread(target=self._serve, args=route, daemon=True).start()

    def admit(self, way, size, total):
        """Returns False to break the connection, which has read `total` bytes in this way."""
        raise NotImplementedError

    def close(self):
        _shut_down(*self.servers)
        for server in self.servers:
            server.close()

    def _serve(self, server, target):
        with contextlib.suppress(OSError):
            while client := server.accept()[0]:
                threading.Thread(target=self._link, args=(client, target), daemon=True).start()

    def _link(self, client, target):
        with client, contextlib.suppress(OSError), socket.create_connection(target) as server:
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.ends.append(end)
            back = threading.Thread(target=self._pump, args=(server, client, DOWN), daemon=True)
            back.start()
            self._pump(client, server, UP)
            back.join()

    def _pump(self, source, target, way):
        total = 0
        with contextlib.suppress(OSError):
            while data := source.recv(self.piece_bytes):
                total += len(data)
                if not self.admit(way, len(data), total):
                    break
                target.sendall(data)
        _shut_down(source, target)


class Gate(Proxy):
    """Holds large transfers in their middle, while small messages pass."""
    SMALL = 64 << 10  # A connection that has moved no more than this is never held.

    def __init__(self, host, target, ports):
        self.rate = None  # bytes a second, for each way of each connection
        self.limits = [None, None]
        self.holds = False
        self.cuts = 0
        self.changed = threading.Condition()
        super().__init__({(host, port): (target, port) for port in ports})

    @property
    def piece_bytes(self):
        return 4096 if self.rate else self.SMALL

    def shut(self, way, after=1 << 20):
        self.holds = False
        self.limits[way] = self.moved[way] + after

    def open(self):
        with self.changed:
            self.limits = [None, None]
            self.changed.notify_all()

    def cut(self):
        """Opens the gate, but breaks the connections that it holds."""
        self.cuts += 1
        self.open()

    def close(self):
        self.open()
        super().close()

    def admit(self, way, size, total):
        if rate := self.rate:
            time.sleep(size / rate)
        with self.changed:
            cuts = self.cuts
            while cuts == self.cuts and total > self.SMALL and self._is_shut(way):
                self.holds = True
                self.changed.wait()
            if cuts != self.cuts:
                return False
            self.moved[way] += size
            return True

    def _is_shut(self, way):
        return self.limits[way] is not None and self.moved[way] > self.limits[way]


class SlowLink(Proxy):
    """All its connections share one rate in each way."""

    def __init__(self, target, bytes_per_s):
        self.events = [[], []]  # each has a count of bytes and an action, which blocks the link
        self._bytes_per_s = bytes_per_s
        self._locks = threading.Lock(), threading.Lock()
        super().__init__({("127.0.0.1", 0): target})
        self.port = self.servers[0].getsockname()[1]

    def cut(self):
        """Breaks all connections."""
        _shut_down(*self.ends)

    def admit(self, way, size, total):
        with self._locks[way]:
            time.sleep(size / self._bytes_per_s)
            self.moved[way] += size
            if self.events[way] and self.moved[way] > self.events[way][0][0]:
                self.events[way].pop(0)[1]()
        return True


class FarLink(Proxy):
    """Delays each way by half of `round_trip_s`, which a test may change. It has no rate.

    `round_trips` is the longest chain of requests and replies over all connections, including TCP's
    handshakes. A pause adds nothing to it. Each request counts as caused by all earlier replies,
    so a chain also grows with heartbeats, and with requests that leave over a round trip apart.
    """
    piece_bytes = 1 << 20

    def __init__(self, routes: dict[tuple[str, int], tuple[str, int]], round_trip_s: float) -> None:
        self.round_trip_s = round_trip_s
        self._depths = [0, 0]  # the longest chain that each way has delivered
        self._lock = threading.Lock()
        super().__init__(routes)
        self.host, self.port = self.servers[0].getsockname()

    @property
    def round_trips(self) -> int:
        return self._depths[DOWN]

    def _link(self, client: socket.socket, target: tuple[str, int]) -> None:
        depth = self._next_depth(UP)
        for way in (UP, DOWN):  # This is TCP's handshake.
            time.sleep(self.round_trip_s / 2)
            self._count(way, depth, 0)
        super()._link(client, target)

    def _pump(self, source: socket.socket, target: socket.socket, way: int) -> None:
        pieces: queue.SimpleQueue[tuple[float, int, bytes] | None] = queue.SimpleQueue()

        def read() -> None:
            with contextlib.suppress(OSError):
                while data := source.recv(self.piece_bytes):
                    due = time.monotonic() + self.round_trip_s / 2
                    pieces.put((due, self._next_depth(way), data))
            pieces.put(None)

        threading.Thread(target=read, daemon=True).start()
        with contextlib.suppress(OSError):
            for due, depth, data in iter(pieces.get, None):
                time.sleep(max(0, due - time.monotonic()))
                self._count(way, depth, len(data))
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    def _next_depth(self, way: int) -> int:
        return self._depths[DOWN] + 1 if way == UP else self._depths[UP]

    def _count(self, way: int, depth: int, size: int) -> None:
        with self._lock:
            self._depths[way] = max(self._depths[way], depth)
            self.moved[way] += size
