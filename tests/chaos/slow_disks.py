"""Disks that are slow for a while. diskfault.c delays their calls."""
import os
import pathlib
import random
import time

WEIGHTS = {"slow_disk": 4}
# The syncs of the others are slow. A worker syncs nothing, so each change of its files is slow.
SYNCING = ("controller", "ventilator", "sink", "client")
SYNC_MS = (20, 200, 1500, 6000)  # The last one exceeds a lease.
WRITE_MS = (5, 50, 300)


class SlowDisks:
    """Each part has a disk, and all commands share the disk "client"."""

    def __init__(self, bin_dir: str, folder: str) -> None:
        self._library = f"{bin_dir}/libdiskfault.so"
        self._folder = folder
        self._slow_until: dict[str, float] = {}
        if not os.path.exists(self._library):
            raise SystemExit(f"{self._library} is missing; build the target part-chaos")

    def environ(self, name: str) -> dict[str, str]:
        """Returns the variables that put a process on this disk."""
        is_worker = name.startswith("worker")
        return {"LD_PRELOAD": self._library, "FAULT_DO": "slow", "FAULT_COUNT": "0",
                "FAULT_WHILE": str(self._switch(name)),
                "FAULT_DIR": f"{self._folder}/{name}/" if is_worker else self._folder,
                "FAULT_CALL": "open,write,rename,unlink" if is_worker else "fsync"}

    def slow_down(self, workers: list[str], rng: random.Random) -> str:
        """Draws the disks, the delay and the duration. Returns them for the log."""
        names = rng.choice([*([name] for name in SYNCING), SYNCING, [rng.choice(workers)], workers])
        ms = rng.choice(SYNC_MS if names[0] in SYNCING else WRITE_MS)
        seconds = rng.uniform(2, 15)
        for name in names:
            self._switch(name).write_text(str(ms))
            self._slow_until[name] = time.monotonic() + seconds
        return f"{', '.join(names)} {ms} ms {seconds:.1f} s"

    def speed_up(self, everything: bool = False) -> None:
        for name, until in list(self._slow_until.items()):
            if everything or time.monotonic() >= until:
                self._switch(name).unlink()
                del self._slow_until[name]

    def _switch(self, name: str) -> pathlib.Path:
        return pathlib.Path(self._folder, f"slow-{name}")
