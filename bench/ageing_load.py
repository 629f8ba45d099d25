"""The cluster of ageing.py, and the even load of its users. Each kind of work checks its result."""
import concurrent.futures
import contextlib
import functools
import operator
import os
import pathlib
import random
import shutil
import socket
import subprocess
import threading
import time
from collections.abc import Callable

import fanmill

PATIENCE_S = 600
CACHE_SIZE = "8M"  # Both workers fill it long before the sink reaches its limit of batches.
PIPELINE = """
[[stage]]
name = "double"
run = "cat source source > doubled"
send = "source"
return = "doubled"
temporary = true

[[stage]]
name = "join"
run = "cat doubled source > product"
send = ["doubled", "source"]
return = "product"
"""


def expect(actual: object, expected: object) -> None:
    if actual != expected:
        raise RuntimeError(f"expected {expected!r:.200}, but got {actual!r:.200}")


def innermost(pid: int) -> int:
    """Returns the process below the guardians of an idle worker."""
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return innermost(int(children[0])) if children else pid


class Site(contextlib.ExitStack):
    """A cluster with a door, a local worker, and a worker and a colleague with tickets."""

    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, disk: str) -> None:
        super().__init__()
        self.programs = programs
        self.folder = folder
        self.disk = disk
        self.state = folder / "state"
        self.newest = 0  # the number of a recent batch
        self.variables = {"PATH": f"{programs}:/usr/bin:/bin", "HOME": str(folder),
                          "FANMILL_CACHE": str(folder / "own-cache"), "TOKEN": "abcdef"}

    def __enter__(self) -> "Site":
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.start()
            on_failure.pop_all()
        return self

    def start(self) -> None:
        self.folder.mkdir(parents=True)
        with socket.create_server(("127.0.0.1", 0)) as probe:
            door = f"127.0.0.1:{probe.getsockname()[1]}"
        self.run("up", "--door", door, "--slots", "4", "--cache", str(self.folder / "cache"),
                 "--cache-size", CACHE_SIZE, "--disk", self.disk)
        self.callback(self.run, "down", "--now")
        self.run("join", self.invite("guest"), user="guest")
        self.invite("lab", "--worker")
        self.far_worker = self.start_worker("far")
        self.callback(self.far_worker.terminate)
        self.run("submit", "--wait", "--min-workers", "2", "true", ":::", "x")

    def run(self, *words: str, user: str = "state", code: int = 0, stdin: str = "") -> str:
        """Runs fanmill with the state directory of this name, and returns its stdout."""
        done = subprocess.run(
            ["fanmill", *words], env=self.variables | {"FANMILL_STATE": str(self.folder / user)},
            cwd=self.folder, input=stdin, text=True, capture_output=True, timeout=PATIENCE_S,
            check=False)
        if done.returncode != code:
            raise RuntimeError(f"{words} exited with {done.returncode}: {done.stdout}{done.stderr}")
        return done.stdout.strip()

    def invite(self, name: str, *options: str) -> str:
        ticket = self.folder / f"{name}.ticket"
        ticket.touch(mode=0o600)
        ticket.write_text(self.run("invite", name, *options))
        return str(ticket)

    def start_worker(self, tag: str) -> "subprocess.Popen[bytes]":
        with open(self.folder / f"{tag}.log", "wb") as log:
            return subprocess.Popen(
                ["fanmill-worker", "--key", "lab.ticket", "--slots", "2", "--tag", tag,
                 "--cache", str(self.folder / f"{tag}-cache"), "--cache-size", CACHE_SIZE],
                env=self.variables, cwd=self.folder, stdout=log, stderr=log)

    def parts(self) -> dict[str, tuple[int, pathlib.Path | None]]:
        """Returns the process and the folder of each part that stays up."""
        lines = (line.split() for name in ("pids", "supervisor")
                 for line in (self.state / name).read_text().splitlines())
        pids = {words[2]: int(words[0]) for words in lines}
        servers = ("controller", "ventilator", "sink")
        return {**{name: (pids[name], self.state / name) for name in servers},
                "door": (pids["door"], None),
                "supervisor": (pids["supervisor"], self.state / "pipelines"),
                "local worker": (innermost(pids["worker-1"]), self.folder / "cache"),
                "worker with a ticket": (innermost(self.far_worker.pid), self.folder / "far-cache")}


class User:
    """The kinds of work. Each thread has one user, and each call gets the next number."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.run = site.run
        self.guest = functools.partial(site.run, user="guest")

    @functools.cached_property
    def cluster(self) -> fanmill.Cluster:
        address = (self.site.state / "address").read_text().split()[0]
        return fanmill.connect(address, str(self.site.state / "cluster.key"), patience=PATIENCE_S)

    def handler(self, _: int) -> None:
        batch = self.cluster.submit("noop", ["a", "b", "c"])
        expect([result.ok for result in batch.results(timeout=PATIENCE_S)], [True] * 3)
        self.site.newest = batch.id

    def command(self, number: int) -> None:
        values = self.cluster.map(fanmill.Command("echo"), [str(number)], timeout=PATIENCE_S)
        expect(list(values), [b"%d\n" % number])

    def secret(self, number: int) -> None:
        expect(self.guest("exec", "--secret", "TOKEN", "sh", "-c", f"echo {number} ${{#TOKEN}}"),
               f"{number} 6")

    def files(self, _: int) -> None:
        data = os.urandom(100_000)
        (self.site.folder / "sent").write_bytes(data)
        self.run("submit", "--wait", "--send", "{}", "--return", "returned", "--shell",
                 "cat {} {} > returned", ":::", "sent")
        expect((self.site.folder / "returned").read_bytes(), 2 * data)

    def blocks(self, number: int) -> None:
        counts = self.guest("submit", "--wait", "--pipe", "--block", "4k", "wc", "-l",
                            stdin=f"{number:09}\n" * 1000)
        expect(sum(map(int, counts.split())), 1000)

    def failure(self, number: int) -> None:
        failed = self.run("submit", "--retries", "1", "ls", ":::", f"missing-{number}")
        expect(self.run("exec", "--after-any", failed, "echo", "later"), "later")
        self.run("results", failed, code=1)  # The sink keeps unread results.
        self.run("retry", "--wait", failed, code=1)

    def cancel(self, _: int) -> None:
        self.run("cancel", self.run("submit", "--hold", "sleep", ":::", "1000"))

    def job(self, number: int) -> None:
        self.run("as-slurm", "sbatch", "--wait", "-o", "job.out", "--wrap", f"echo {number}")
        expect((self.site.folder / "job.out").read_text(), f"{number}\n")

    def pipeline(self, _: int) -> None:
        data = os.urandom(10_000)
        (self.site.folder / "source").write_bytes(data)
        (self.site.folder / "pipeline.toml").write_text(PIPELINE)
        self.run("pipeline", "submit", "--wait")
        expect((self.site.folder / "product").read_bytes(), 3 * data)

    def executor(self, number: int) -> None:
        with fanmill.Executor(max_workers=1, cluster=self.cluster) as pool:
            expect(sum(pool.map(operator.neg, [number] * 50, timeout=PATIENCE_S)), -50 * number)

    def visiting_worker(self, number: int) -> None:
        with self.site.start_worker("visitor") as worker:
            try:
                expect(self.run("exec", "--on", "visitor", "echo", "here"), "here")
            finally:
                (worker.kill if number % 2 else worker.terminate)()

    def visiting_colleague(self, number: int) -> None:
        ticket = self.site.invite(f"visitor{number}")
        expect(self.run("exec", "--key", ticket, "echo", "in", user="visitor"), "in")
        self.run("revoke", f"visitor{number}")

    def prune(self, _: int) -> None:
        self.guest("prune", "--keep", "200")

    def backup(self, _: int) -> None:
        self.run("backup", "backup")
        shutil.rmtree(self.site.folder / "backup")


Work = Callable[[User, int], None]
# Each entry is a thread, with its calls for every 10,000 batches. A failure makes three batches,
# and a pipeline makes two.
MIX: list[tuple[Work, float]] = [
    *[(User.handler, 1000)] * 7, *[(User.command, 1000)] * 2,
    (User.secret, 300), (User.files, 200), (User.blocks, 50), (User.failure, 60),
    (User.cancel, 80), (User.job, 100), (User.pipeline, 25), (User.executor, 15),
    (User.visiting_worker, 20), (User.visiting_colleague, 5), (User.prune, 10), (User.backup, 0.6)]


class Load(concurrent.futures.ThreadPoolExecutor):
    """Spreads the calls of each thread evenly over the time. A late thread catches up."""

    def __init__(self, site: Site, batches: int, seconds: float) -> None:
        super().__init__(len(MIX))
        self.stopped = threading.Event()
        self.users = [self.submit(self.repeat, functools.partial(work, User(site)),
                                  max(1, round(share * batches / 10_000)), seconds)
                      for work, share in MIX]

    def repeat(self, call: Callable[[int], None], count: int, seconds: float) -> None:
        began = time.monotonic()
        for number in range(count):
            due = began + (number + random.random()) * seconds / count
            if self.stopped.wait(due - time.monotonic()):
                return
            call(number)

    def wait(self, seconds: float) -> bool:
        """Returns True if all work has ended. Raises the error of a failed call."""
        ended, running = concurrent.futures.wait(self.users, seconds, "FIRST_EXCEPTION")
        for user in ended:
            user.result()
        return not running

    def __exit__(self, *_: object) -> None:
        self.stopped.set()
        self.shutdown()
