"""A cluster whose workers and clients have tickets, and reach the servers only through the door."""
import asyncio
import contextlib
import pathlib
import random
import socket
import time

import parts

# The door takes the place of the relay, so the faults of the relay hit it.
WEIGHTS = {"kill_relay": 12}


def free_port():
    """The door needs its port again after each kill, and the kernel hands out only higher ones."""
    while True:
        port = random.SystemRandom().randrange(10000, 20000)
        with contextlib.suppress(OSError), socket.socket() as trial:
            trial.bind(("", port))
            return port


class Cluster(parts.Cluster):
    """FANMILL_KEY names the cluster's key. A proxy of the caller may stand before the door."""

    def __init__(self, bin_dir, folder, slots, proxied, disks):
        super().__init__(bin_dir, folder, 0, slots, offers=True, disks=disks)
        self.port = free_port()
        self.door = f"{self.proxy_host}:{parts.CONTROL}" if proxied else f"{self.host}:{self.port}"

    async def open_door(self, workers):
        self.worker_argv[self.worker_argv.index("--controller") + 1] = self.door
        self.worker_argv += ["--key", await self.invite("lab", "--worker")]
        self.ticket = await self.invite("guest")
        assert (await self.fanmill("trust", "guest"))[0] == 0  # The tasks write beside the key.
        self._add("relay", [f"{self.bin_dir}/fanmill-relay", "--door", str(self.port),
                            "--state", f"{self.folder}/state"])
        for _ in range(workers):
            self.add_worker()

    async def invite(self, name, *options):
        """Waits for the servers, and returns the file of a new ticket."""
        pathlib.Path(self.folder, "door").write_text(self.door + "\n")
        give_up = time.monotonic() + 60
        while (ended := await self.fanmill("invite", name, *options))[0] != 0:
            assert time.monotonic() < give_up, ended
            await asyncio.sleep(0.1)
        assert f" door {self.door} " in ended[1]
        (path := pathlib.Path(self.folder, f"{name}.ticket")).touch(0o600)
        path.write_text(ended[1])
        return str(path)

    def ports(self):
        return [parts.CONTROL]

    def access(self, verb):
        if verb in ("invite", "trust", "shutdown"):
            return super().access(verb)
        return {"FANMILL_CONTROLLER": self.door, "FANMILL_KEY": self.ticket}
