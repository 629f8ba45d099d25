"""Stands in for `ssh -N`. It serves each `-R HOST:PORT:HOST:PORT` on this machine."""
import asyncio
import contextlib
import itertools
import sys


async def copy(reader, writer):
    with contextlib.closing(writer):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()


async def forward(host, port, target_host, target_port):
    async def connect(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            target_reader, target_writer = await asyncio.open_connection(target_host, target_port)
            await asyncio.gather(copy(reader, target_writer), copy(target_reader, writer))

    server = await asyncio.start_server(connect, host, port)
    await server.serve_forever()


async def main():
    await asyncio.gather(*(forward(*value.split(":"))
                           for option, value in itertools.pairwise(sys.argv) if option == "-R"))


asyncio.run(main())
