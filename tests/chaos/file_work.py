"""A batch whose tasks get files and return files. Every returned file must have its exact bytes,
and a reader that is killed must not leave a partial file under its final name. All tasks of a
batch also read one large file, which workers with a key pass to each other."""
import asyncio
import hashlib
import json
import os
import random
import shutil

import work

TASKS = 8
SIZES = (0, 200, 3000, 300_000, 2_500_000)  # inline, one piece, two pieces, and with an index
LARGE_BYTES = 5_000_000
SCRIPT = """#!/bin/sh
trap 'exit 0' TERM
sleep 0.1
cat common "$1" > "$1.out"
sha256sum < large
"""


class Batch:
    """Its files are made of the seed and the number of the batch alone."""

    def __init__(self, seed, number, folder):
        self.rng = random.Random(f"{seed}/files/{number}")
        self.name, self.folder = f"files-{number}", f"{folder}/files-{number}"
        self.common = random.Random(seed).randbytes(1000)
        self.inputs = {f"in{task}": self._bytes() for task in range(1, TASKS + 1)}
        self.large = self.rng.randbytes(LARGE_BYTES)
        self.output = hashlib.sha256(self.large).hexdigest() + "  -\n"
        self.id = None
        self.ended = self.is_read = False
        self.readers_killed = 0

    def _bytes(self):
        size = self.rng.choice(SIZES)
        if self.rng.random() < 0.5:
            return self.rng.randbytes(size)
        return self.rng.randbytes(size // 2).hex().encode()  # The sender compresses this.

    async def submit(self, cluster):
        """Returns an error, or "". The originals go at once, so that workers need the store."""
        source = self.folder + "/source"
        os.makedirs(source)
        common = {"common": self.common, "large": self.large, "job": SCRIPT.encode()}
        self.large = None
        for name, data in {**self.inputs, **common}.items():
            with open(f"{source}/{name}", "wb") as file:
                file.write(data)
        os.chmod(source + "/job", 0o755)
        code, out, said = await cluster.fanmill(
            "submit", "--hold", "--name", self.name, "--send", "common", "--send", "large",
            "--send", "{}", "--return", "{}.out", "./job", "{}", ":::", *self.inputs, cwd=source,
            timeout=300)
        shutil.rmtree(source)
        if code != 0:
            return f"{code} {said.strip()}"
        self.id = int(out)
        return ""

    async def start(self, cluster):
        while not self.ended and (await cluster.fanmill("start", str(self.id)))[0] != 0:
            await asyncio.sleep(0.2)

    async def read(self, cluster):
        """Reads until the batch has ended, and kills the first readers. Returns what is wrong."""
        target = self.folder + "/target"
        os.makedirs(target)
        lives = [self.rng.uniform(0.05, 0.6) for _ in range(2)]
        while True:
            code, out, said = await cluster.fanmill(
                "results", "--json", "--return-to", target, str(self.id),
                timeout=lives.pop() if lives else 3600)
            self.readers_killed += code is None
            wrong = self._wrong_files(target)
            if code in (0, 1) and not wrong:
                wrong = self._wrong_end(target, work.rows_of(out))
            elif code == 3 or "has lost" in said:
                wrong.append(f"the reader ended with {code}: {said.strip()}")
            if code in (0, 1) or wrong:
                self.ended = self.is_read = True
                if not wrong:
                    shutil.rmtree(self.folder)
                    self.inputs = {}
                return [f"{self.name}: {text}" for text in wrong]
            await asyncio.sleep(0.05)

    async def bytes_from_peers(self, cluster):
        """The report lacks the bytes of a worker that has died before it sent its account."""
        code, out, _ = await cluster.fanmill("report", "--json", str(self.id))
        workers = json.loads(out)["per_worker"] if code == 0 else []
        return sum(worker.get("file_bytes", {}).get("from_peers", 0) for worker in workers)

    def _wrong_files(self, target):
        wrong = []
        for name, data in self.inputs.items():
            if os.path.exists(f"{target}/{name}.out"):
                with open(f"{target}/{name}.out", "rb") as file:
                    if file.read() != self.common + data:
                        wrong.append(f"{name}.out has other bytes")
        return wrong

    def _wrong_end(self, target, rows):
        """A task is lost if its worker has died under it several times."""
        wrong = [f"a task ended as {row}" for row in rows if row["status"] not in ("ok", "lost")]
        wrong += [f"a task read other bytes in its large file: {row}" for row in rows
                  if row["status"] == "ok" and row.get("stdout") != self.output]
        if sorted(row["task"] for row in rows) != list(range(1, TASKS + 1)):
            wrong.append(f"its results are {rows}")
        expected = sorted(f"in{row['task']}.out" for row in rows if row["status"] == "ok")
        if sorted(os.listdir(target)) != expected:
            wrong.append(f"the reader wrote {sorted(os.listdir(target))}, not {expected}")
        return wrong
