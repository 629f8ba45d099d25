"""A TCP proxy that does to connections what bad networks do. It listens on one address on the ports
of another and passes everything on; `Proxy` then cuts, stalls, delays, throttles, resets, swallows,
doubles or refuses, for as long as it is told. In the process and on the loop of its user.

The parts of a cluster get behind it by --listen HERE --advertise PROXY, with --controller at the
proxy's address too: all that they tell each other then leads through it."""
import asyncio
import contextlib
import os
import socket
import struct
import time

UP, DOWN = 0, 1  # towards who listens, towards who connected
RECORDED_MAX = 256 * 1024
PIECE = 64 * 1024
PIECES_UNDER_WAY_MAX = 32
DOOR_CALL_BYTES = 10
EVERY_PROCESS = 0


class Wire:
    """A slow and distant link. Its connections take turns, with pieces of 10 ms."""

    def __init__(self, bytes_per_s, round_trip_s):
        self.bytes_per_s, self.round_trip_s = bytes_per_s, round_trip_s
        self.piece = min(PIECE, bytes_per_s // 100)
        self.free_at = [0.0, 0.0]  # by direction

    async def carry(self, way, size):
        """Waits until the bytes have left. Returns the time of their arrival."""
        self.free_at[way] = max(self.free_at[way], time.monotonic()) + size / self.bytes_per_s
        await asyncio.sleep(self.free_at[way] - time.monotonic())
        return time.monotonic() + self.round_trip_s / 2


class Link:
    """One connection: two sockets and two pumps."""

    def __init__(self, proxy, port, client, call=b""):
        self.proxy, self.port = proxy, port
        self.reader, self.writer = client
        self.client_port = self.writer.get_extra_info("peername")[1]
        self.target = None
        self.open = [asyncio.Event(), asyncio.Event()]  # by direction
        self.delay = [0.0, 0.0]
        self.wire = None
        self.cut_in = [False, False]  # the next piece is passed on in part, then all is cut
        self.swallows = [False, False]
        self.recorded = bytearray(call)  # the first bytes that went up
        self.closed = False
        for gate in self.open:
            gate.set()

    async def serve(self):
        try:
            reader, self.target = await self.proxy.connect(self.port)
        except OSError:
            return self.close(reset=True)
        self.target.write(bytes(self.recorded))
        pumps = [asyncio.create_task(self._pump(self.reader, self.target, UP)),
                 asyncio.create_task(self._pump(reader, self.writer, DOWN))]
        try:
            await asyncio.wait(pumps, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for pump in pumps:
                pump.cancel()
            self.close()

    async def _pump(self, reader, writer, way):
        under_way = asyncio.Queue(PIECES_UNDER_WAY_MAX)
        sender = asyncio.create_task(self._send(reader, under_way, way))
        try:
            with contextlib.suppress(OSError):
                await self._deliver(under_way, writer, way)
        finally:
            sender.cancel()

    async def _send(self, reader, under_way, way):
        with contextlib.suppress(OSError):
            while piece := await reader.read(self.wire.piece if self.wire else PIECE):
                if way == UP and len(self.recorded) < RECORDED_MAX:
                    self.recorded += piece
                arrival = await self.wire.carry(way, len(piece)) if self.wire else 0
                await under_way.put((arrival, piece))
        await under_way.put(None)

    async def _deliver(self, under_way, writer, way):
        while sent := await under_way.get():
            arrival, piece = sent
            await asyncio.sleep(max(self.delay[way], arrival - time.monotonic()))
            await self.open[way].wait()
            if self.cut_in[way]:
                writer.write(piece[:max(1, len(piece) // 2)])
                await writer.drain()
                return
            if not self.swallows[way]:
                writer.write(piece)
                await writer.drain()

    def close(self, reset=False):
        """Both sides; by RST, with what is still in the buffers lost, or in order."""
        self.closed = True
        self.proxy.links.discard(self)
        for gate in self.open:
            gate.set()
        for writer in (self.writer, self.target):
            if writer is not None:
                end(writer, reset)


def end(writer, reset):
    with contextlib.suppress(OSError):
        if reset:
            writer.get_extra_info("socket").setsockopt(
                socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            writer.transport.abort()
        else:
            writer.close()


def ports_of(pid):
    """Local ports of the TCP sockets that the process has open."""
    inodes = set()
    with contextlib.suppress(OSError):
        for name in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(OSError):
                inodes.add(os.readlink(f"/proc/{pid}/fd/{name}"))
    ports = set()
    with open("/proc/net/tcp", encoding="ascii") as table:
        next(table)
        for line in table:
            words = line.split()
            if f"socket:[{words[9]}]" in inodes:
                ports.add(int(words[1].split(":")[1], 16))
    return ports


class Proxy:
    """With `door`, all connections go to that port, and a link has the port that it calls for."""

    def __init__(self, host, target_host, ports, door=None):
        self.door = door
        self.host, self.target_host, self.ports = host, target_host, ports
        self.links = set()
        self.servers = []
        self.refused = set()  # ports where nobody is let in
        self.cut_off = {}     # pid -> ways that its new connections do not go
        self.wires = {}       # pid or EVERY_PROCESS -> the wire of its connections
        self.opened = 0
        self.tasks = set()

    async def start(self):
        for port in self.ports:
            self.servers.append(await asyncio.start_server(
                lambda r, w, port=port: self._accept(port, r, w), self.host, port, backlog=512))

    async def connect(self, port):
        return await asyncio.open_connection(self.target_host, self.door or port)

    async def _accept(self, port, reader, writer):
        try:
            call = await reader.readexactly(DOOR_CALL_BYTES) if self.door else b""
        except (OSError, asyncio.IncompleteReadError):
            return end(writer, reset=True)
        port = int.from_bytes(call[-2:], "big") or port
        if port in self.refused:
            return end(writer, reset=True)
        self.opened += 1
        link = Link(self, port, (reader, writer), call)
        for pid, ways in self.cut_off.items():
            if link.client_port in ports_of(pid):
                for way in ways:
                    link.open[way].clear()
        self.links.add(link)
        self._lay_wires([link])
        await link.serve()

    def of_pid(self, pid):
        ports = ports_of(pid)
        return [link for link in self.links if link.client_port in ports]

    def ordered(self):
        return sorted(self.links, key=lambda link: (link.port, link.client_port))

    def later(self, seconds, call):
        async def wait():
            await asyncio.sleep(seconds)
            call()
        task = asyncio.create_task(wait())
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    # ---- faults

    def stall(self, links, ways, seconds):
        """Nothing passes those ways for so long; then all of it does."""
        for link in links:
            for way in ways:
                link.open[way].clear()

        def go_on():
            for link in links:
                for way in ways:
                    link.open[way].set()
        self.later(seconds, go_on)

    def partition(self, pid, ways, seconds):
        """Neither do the connections that the process makes meanwhile. Those that stood still are
        reset at its end, as a network does that has forgotten them."""
        links = self.of_pid(pid)
        self.cut_off[pid] = ways
        for link in links:
            for way in ways:
                link.open[way].clear()

        def heal():
            self.cut_off.pop(pid, None)
            for link in set(links) | set(self.of_pid(pid)):
                link.close(reset=True)
        self.later(seconds, heal)

    def half_open(self, link, seconds):
        """Who listens sees the end of it; who connected sees nothing, and what it sends is gone."""
        link.swallows = [True, True]
        self.later(seconds, lambda: link.close(reset=True))

    def slow_down(self, link, delay, seconds):
        link.delay = [delay, delay]

        def speed_up():
            link.delay = [0.0, 0.0]
        self.later(seconds, speed_up)

    def throttle(self, pid, wire, seconds):
        """Puts all connections that the process makes, or has made, on the wire."""
        self.wires[pid] = wire
        self._lay_wires(self.links)

        def restore():
            if self.wires.get(pid) is wire:
                del self.wires[pid]
                self._lay_wires(self.links)
        self.later(seconds, restore)

    def _lay_wires(self, links):
        wire_of = {port: wire for pid, wire in self.wires.items() if pid != EVERY_PROCESS
                   for port in ports_of(pid)}
        for link in links:
            link.wire = wire_of.get(link.client_port, self.wires.get(EVERY_PROCESS))

    def refuse(self, ports, seconds):
        """Cuts what is there, and lets nobody in for so long."""
        self.refused |= set(ports)
        for link in self.ordered():
            if link.port in ports:
                link.close()
        self.later(seconds, lambda: self.refused.difference_update(ports))

    def double(self, link, seconds):
        """Says all that the client has said so far a second time, on a connection of its own, and
        takes what comes back for so long."""
        said = bytes(link.recorded)

        async def again():
            with contextlib.suppress(OSError):
                reader, writer = await self.connect(link.port)
                writer.write(said)
                with contextlib.suppress(asyncio.TimeoutError):
                    async with asyncio.timeout(seconds):
                        while await reader.read(PIECE):
                            pass
                end(writer, reset=True)
        task = asyncio.create_task(again())
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    def heal(self):
        for task in list(self.tasks):
            task.cancel()
        self.refused.clear()
        self.cut_off.clear()
        self.wires.clear()
        self._lay_wires(self.links)
        for link in self.ordered():
            if not all(gate.is_set() for gate in link.open) or any(link.swallows):
                link.close(reset=True)
            link.delay = [0.0, 0.0]

    async def stop(self):
        self.heal()
        for server in self.servers:
            server.close()
        for link in self.ordered():
            link.close(reset=True)
