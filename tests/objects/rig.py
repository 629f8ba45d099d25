"""Projects whose folders "in" and "out" lie in an object store, with and without a cluster."""
import contextlib
import os
import pathlib
import shlex
import signal

import store
from support import cluster, pipeline
from support.cluster import SERVERS
from support.files import FilesTest
from support.sandbox import temporary_folder

VERBS = (("submit", "--wait"), ("run",))
UPLOAD = r"put out/\.fanmill/\d"
NO_PROBE = r"(?!.*/probe-)\w+ \w"  # Fanmill also tries the store with names that no object has.
COPY = ("--send", "{}", "--return", "out/{/}", "--shell",
        'echo {/} >> "$HOME/runs"; cp {} out/{/}')


def fake_only(test):
    """Marks a test that needs what no real server or rclone offers."""
    return None if store.SERVER else test


def real_only(test):
    return test if store.SERVER else None


def long(word: str) -> str:
    """Returns a text that is too long to travel within a list of files."""
    return f"{word}\n" * 300


def stage(name: str, run: str, *paths, **keys) -> str:
    """Returns a stage whose tasks note their runs."""
    value = ":{/}" if {"each", "values", "arg_file"} & set(keys) else ""
    return pipeline.stage(name, f'echo {name}{value} >> "$HOME/runs"; {run}', *paths, **keys)


def task(name: str, run: str, *paths, **keys) -> str:
    return pipeline.task(name, f'echo {name} >> "$HOME/runs"; {run}', *paths, **keys)


def variables_of(pid: int) -> str:
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/environ").read_text(errors="replace")
    return ""


def signal_family(pid: int, number: int) -> None:
    with contextlib.suppress(OSError):
        os.kill(pid, number)
        for children in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
            for child in children.read_text().split():
                signal_family(int(child), number)


class LocalTest(FilesTest):
    """It has no daemons. The pipelines use `run`."""
    servers = ()
    needs_hiding = False
    verb = ("run", "-j2")

    def setUp(self):
        self.store = self.enterContext(store.Store(temporary_folder(self)))
        super().setUp()
        # This script notes each start, and saves the hashing of a real rclone for each batch.
        self.write("../../rclone", '#!/bin/sh\necho $$ >> "$HOME/rclones"\n'
                   f'exec {shlex.quote(store.RCLONE)} "$@"\n', 0o755)
        for name in "runs", "rclones":
            self.write(f"../../{name}", "")
        self.env.update(
            FANMILL_RCLONE=f"{self.folder}/rclone", FANMILL_STATE=f"{self.folder}/state",
            AWS_EC2_METADATA_DISABLED="true", AWS_REGION="us-east-1",
            AWS_ENDPOINT_URL=self.store.endpoint, AWS_ACCESS_KEY_ID=store.KEY_ID,
            AWS_SECRET_ACCESS_KEY=store.SECRET)
        self.remote = tuple(f"--remote={name}={self.store.url(name)}" for name in ("in", "out"))

    @contextlib.contextmanager
    def variables(self, **changes):
        """Changes the variables of the processes that start meanwhile. None removes one."""
        usual = self.env
        self.env = {name: value for name, value in (usual | changes).items() if value is not None}
        try:
            yield
        finally:
            self.env = usual

    def impatient(self):
        return self.variables(FANMILL_REMOTE_PATIENCE="1s")

    def sources(self, *names: str) -> dict[str, str]:
        """Creates these objects in the folder "in", and returns their texts."""
        for name in names:
            self.store.put(f"in/{name}", long(name))
        return {name: long(name) for name in names}

    def take_products(self) -> dict[str, str]:
        """Empties the folder "out", which must have no staged object, and returns its texts."""
        self.assertEqual(self.store.staged(), [])
        products = self.store.tree("out")
        for name in products:
            self.store.delete(f"out/{name}")
        return products

    def take_runs(self) -> str:
        """Returns the tasks that have run since the last call."""
        runs = (self.folder / "runs").read_text().split()
        (self.folder / "runs").write_text("")
        return " ".join(sorted(runs))

    def rclones(self) -> list[int]:
        """Returns the ids of the running rclones. Their HOME rules out a reused id."""
        return [pid for pid in map(int, (self.folder / "rclones").read_text().split())
                if f"HOME={self.folder}\0" in variables_of(pid)]

    def await_request(self, rule: store.Rule, name: str | None = None, count: int = 1) -> bool:
        """Returns False if the named process has ended before the rule took the requests."""
        self.until(lambda: len(rule.taken) >= count or name and self.parts[name].poll() is not None)
        return len(rule.taken) >= count

    def define(self, *stages: str) -> None:
        self.write("pipeline.toml", f'[remote]\nin = "{self.store.url("in")}"\n'
                   f'out = "{self.store.url("out")}"\n' + "".join(stages))

    def pipeline(self, *words, code=0) -> str:
        """Runs the pipeline, keeps its stderr, and returns the tasks that have run."""
        self.stderr = self.fanmill("pipeline", *self.verb, *words, code=code).stderr
        return self.take_runs()

    def logs(self):
        return super().logs() + "\n-- requests\n" + "\n".join(self.store.requests[-15:])


class ClusterTest(LocalTest):
    """It has servers, and with `has_host` a worker. The pipelines use `submit`."""
    verb = ("submit", "--wait")
    has_host = True
    servers = SERVERS
    start_server = cluster.ClusterTest.start_server  # The sink has no gate.

    def setUp(self):
        super().setUp()
        self.addCleanup(self.kill_driver)
        if self.has_host:
            self.start_host("node1", slots=2)

    def start_host(self, name, *options, **keys):
        with self.variables(FANMILL_CACHE=str(self.cache / name)):
            super().start_host(name, *options, **keys)

    def freeze(self, name: str) -> None:
        self.addCleanup(signal_family, self.parts[name].pid, signal.SIGCONT)
        signal_family(self.parts[name].pid, signal.SIGSTOP)

    def finished_batch(self, *words, code=0) -> int:
        """Runs a batch without a reader, and returns its number."""
        batch = self.submit(*self.remote, *words)
        self.fanmill("wait", batch, code=code)
        return batch

    def publish(self, batch: int, code=0):
        return self.fanmill("results", "--return-to", ".", batch, code=code)
