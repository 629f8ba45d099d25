"""Servers that return with an older or an empty state, while the workers and the clients live on.
The result of each batch is then right, or a clear error."""
import asyncio
import os
import pathlib
import random
import re
import shutil
import signal
import tempfile
import time

import parts

SERVERS = ("controller", "ventilator", "sink")
PATIENCE_S = 120
CLEAR_ERROR = re.compile(r"has lost|are lost|was cancelled|has no results")


async def until(condition):
    give_up = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < give_up, "the condition never held"
        await asyncio.sleep(0.02)


def is_stopped(pid):
    return all(stat.read_text().rpartition(") ")[2].startswith("T")
               for stat in pathlib.Path(f"/proc/{pid}/task").glob("*/stat"))


async def copy_state(cluster):
    """Returns a copy of one instant, like the snapshot of a disk."""
    pids = [cluster.parts[name].pid for name in SERVERS]
    assert all(pids), "a server does not run"
    for pid in pids:
        parts.send(pid, signal.SIGSTOP)
    await until(lambda: all(map(is_stopped, pids)))
    copy = tempfile.mkdtemp(prefix="copy-", dir=cluster.folder)
    for name in SERVERS:
        shutil.copytree(f"{cluster.folder}/state/{name}", f"{copy}/{name}")
    for pid in pids:
        parts.send(pid, signal.SIGCONT)
    return copy


def without_journals(copy):
    """Leaves only the ids, without which the other parts would refuse the server at once."""
    for path in pathlib.Path(copy).glob("*/*"):
        if path.is_dir():
            shutil.rmtree(path)
        elif path.name != "identity":
            path.unlink()
    return copy


async def restart(cluster, servers=SERVERS, copy=None):
    """Kills the servers, and starts them again. Their state is then `copy`, if there is one."""
    def restore(part):
        part.between = lambda: None
        shutil.rmtree(f"{cluster.folder}/state/{part.name}")
        # The witness goes too, as with the whole disk. The server would otherwise refuse to start.
        pathlib.Path(cluster.folder, "state/witness", part.name).unlink(missing_ok=True)
        shutil.copytree(f"{copy}/{part.name}", f"{cluster.folder}/state/{part.name}")

    starts = {cluster.parts[name]: cluster.parts[name].starts for name in servers}
    for part in starts:
        if copy:
            part.between = lambda part=part: restore(part)
        part.kill()
    await until(lambda: all(part.starts > before for part, before in starts.items()))
    give_up = time.monotonic() + PATIENCE_S
    while (await cluster.fanmill("list"))[0] != 0:
        assert time.monotonic() < give_up, "the controller does not answer"


class Batch:
    """Its command, its values and its file all have its name. Its last task waits for `release`."""

    def __init__(self, cluster, name, *options):
        self.name = name
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="batch-", dir=cluster.folder))
        (self.folder / "file").write_text(f"{name}-file\n" * 100)
        values = [f"{name}-1", f"{name}-2", f"{name}-last"]
        self.right = [f"{name} {value} {name}-file" for value in values]
        script = (f"case {{}} in *last) touch {self.folder}/began;"
                  f" until [ -e {self.folder}/release ]; do sleep 0.05; done ;; esac;"
                  f" echo {name} {{}} $(uniq file)")
        self.client = asyncio.create_task(cluster.fanmill(
            "submit", "--wait", "--send", "file", *options, "--shell", script, ":::", *values,
            cwd=self.folder, timeout=PATIENCE_S))

    async def began(self):
        await until(lambda: os.path.exists(self.folder / "began") or self.client.done())
        return self

    async def wrong(self, may_be_lost=False):
        """Lets the batch end, and returns what is wrong with it."""
        (self.folder / "release").touch()
        code, out, said = await self.client
        lines = sorted(out.splitlines())
        if code == 0 and lines == self.right:
            return []
        is_clear = code in (3, 5) and CLEAR_ERROR.search(said) and set(lines) <= set(self.right)
        return [] if may_be_lost and is_clear else [f"{self.name}: {code} {lines} {said.strip()}"]


async def one_round(cluster, seed, note):
    """Returns what is wrong after one rollback, which the seed chooses."""
    rng = random.Random(f"{seed}/rollback")
    servers = rng.choice([SERVERS, SERVERS, rng.sample(SERVERS, 1), rng.sample(SERVERS, 2)])
    kept = await Batch(cluster, "kept").began()
    copy = await copy_state(cluster)
    if is_empty := rng.random() < 0.3:
        without_journals(copy)
    if rng.random() < 0.5:
        await restart(cluster)
    wrong = await kept.wrong() if rng.random() < 0.5 else []
    old = await Batch(cluster, "old").began()
    note(f"rollback of {', '.join(servers)} to an {'empty' if is_empty else 'older'} state")
    await restart(cluster, servers, copy)
    new = Batch(cluster, "new")
    # If only the sink knows the lost numbers, the first batch may come before it reports them.
    for found in await asyncio.gather(new.wrong(may_be_lost="sink" not in servers),
                                      old.wrong(may_be_lost=True), kept.wrong(may_be_lost=True)):
        wrong += found
    return wrong + await Batch(cluster, "later").wrong()
