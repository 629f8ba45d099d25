"""Adds a ticket, a secret, a shared GPU, pinning, a bucket, restarts and backups to a pipeline."""
import contextlib
import os
import random
import shutil
import signal
import socket
import subprocess

import pipeline_project
import pipeline_story
from pipeline_story import SERVERS, until
from team_story import RCLONE

TOKEN = "story-token"
URL = "s3://lab/bucket"
KEYS = {"AWS_ACCESS_KEY_ID": "story-key", "AWS_SECRET_ACCESS_KEY": "story-password"}
ADMIN_COMMANDS = ("up", "down", "restart", "backup", "restore", "invite", "trust")
# The name, the inputs and the product of each further task. The first product is temporary.
CHAIN = (("upload", "in/a", "bucket/raw"), ("convert", "bucket/raw in/b", "bucket/kept"),
         ("download", "bucket/kept in/c", "fetched"))
# Each term has its keys, the words that show its effect, and their right value.
TERMS = (({"secret": "TOKEN"}, "$(printenv FANMILL_SECRETS TOKEN | tr a-z A-Z)",
          f"TOKEN {TOKEN.upper()}"),
         ({"need": "gpu=1/4"}, "$(printenv FANMILL_SHARE_GPU CUDA_VISIBLE_DEVICES)", "0.25 7"),
         ({"pin": True}, "$(env -u OMP_NUM_THREADS nproc)", "1"))


def free_port():
    """Returns a port below the kernel's range, so that no connection takes it in a restart."""
    while True:
        port = random.randrange(10000, 20000)
        with contextlib.suppress(OSError), socket.socket() as trial:
            trial.bind(("", port))
            return port


class Project(pipeline_project.Project):
    """The tasks of the chain write what they have got.

    In the clean folder, they have no terms and no bucket, and write the right values literally.
    """

    def __init__(self, dice, *args):
        self.terms = dice.sample(TERMS, len(TERMS))
        super().__init__(dice, *args)
        self.edit_settings()

    def chain(self, is_plain):
        for (name, inputs, product), (keys, probe, value) in zip(CHAIN, self.terms):
            entry = pipeline_project.stage(name, inputs, product)
            if self.file.endswith("toml"):
                probe, value = f"{probe} $FILE", f"{value} {self.parameter()}"
            else:
                entry.update(stage=name, id=entry.pop("name"))
            entry["run"] += f" && echo {value if is_plain else probe} >> {product}"
            yield entry if is_plain else {**entry, **keys, "temporary": name == "upload"}

    def parameter(self):
        return self.assignments[1].partition("=")[2] if self.assignments else self.params["FILE"]

    def plain_entries(self):
        return [*self.chain(is_plain=True), *super().plain_entries()]

    def user_text(self):
        text = self.text([*self.chain(is_plain=False), *self.entries])
        return text + f'[remote]\nbucket = "{URL}"\n' * self.file.endswith("toml")


class Story(pipeline_story.Story):
    project_type = Project

    def __init__(self, seed, home, options):
        super().__init__(seed, home, options)
        self.objects = {}  # those that the last run in the clean folder has written as files
        (home / "store/lab").mkdir(parents=True)
        (home / "store/keys").write_text(" ".join(KEYS.values()) + "\n")
        (home / "store.env").touch(0o600)
        (home / "store.env").write_text("".join(f"{name}={KEYS[name]}\n" for name in KEYS))
        self.up += ["--offer", "gpu=7", "--remote-env", str(home / "store.env")]
        self.admin_env = self.env | {"FANMILL_RCLONE": str(RCLONE),
                                     "AWS_ENDPOINT_URL": f"file://{home}/store"}
        self.env = self.admin_env | KEYS | {"TOKEN": TOKEN}
        self.has_ticket = self.dice.random() < 0.5
        if self.has_ticket:
            self.up += ["--door", f"127.0.0.1:{free_port()}"]
            self.env["FANMILL_STATE"] = str(home / "guest")

    def env_for(self, command):
        return self.admin_env if command in ADMIN_COMMANDS else self.env

    def options(self, verb):
        needs_url = self.project.file.endswith("jsonl") and verb not in ("status", "wait", "cancel")
        return [*super().options(verb), *["--remote", f"bucket={URL}"] * needs_url,
                *["--offer", "gpu=7"] * (verb == "run")]

    def begin(self):
        super().begin()
        if self.has_ticket:
            (self.home / "ticket").write_text(self.fanmill("invite", "guest"))
            self.fanmill("trust", "guest")  # The tasks note their runs in the home.
            self.fanmill("join", str(self.home / "ticket"))

    def await_stop_of_driver(self):
        """A guest's driver that has missed the signal waits, as it does in an outage."""
        def is_waiting():
            logs = self.home.glob("guest/pipelines/*/log")
            return any("(the pipeline waits)" in log.read_text() for log in logs)

        until(lambda: self.status()["state"] != "running" or is_waiting())
        if (status := self.status())["state"] == "running":
            with contextlib.suppress(ProcessLookupError):
                os.kill(status["pid"], signal.SIGKILL)
        super().await_stop_of_driver()

    def disturb(self, codes):
        if self.dice.random() < 0.5:
            return super().disturb(codes)
        self.await_tasks(self.has_no_driver)
        old = self.find_servers()
        self.fanmill("restart")
        assert old and not old & self.find_servers(), "a server has stayed"

    def find_servers(self):
        return {pid for name in SERVERS for pid in self.find_processes(name)}

    def restore(self):
        """The cluster returns to a backup from the middle of a run."""
        self.project.knows_products = False
        backup = self.home / "backup"
        shutil.rmtree(backup, ignore_errors=True)
        self.pipeline("submit")
        self.await_tasks(self.has_no_driver)
        self.fanmill("backup", str(backup))
        self.await_tasks(self.has_no_driver)
        self.fanmill("down", "--now")
        self.kill("drive")
        shutil.rmtree(self.home / "state")
        self.fanmill("restore", str(backup))
        self.fanmill(*self.up)
        restored = {batch["batch"] for batch in self.batches()}
        self.pipeline("submit", "--wait", codes=(0, 1))
        # A batch that was open in the backup waits for further tasks, until the user cancels it.
        # Other batches may end just before the cancel, and their old workers cannot confirm it.
        for batch in self.batches():
            if batch["batch"] in restored and not batch["ended"]:
                self.fanmill("cancel", str(batch["batch"]), codes=(0, 5, 6))
        until(self.have_batches_ended)
        self.edit(0)

    def events(self):
        return super().events() + [self.restore] * 5

    def run_in_clean_folder(self):
        status, products = super().run_in_clean_folder()
        self.objects = {name: products.pop(name) for name in ("bucket/raw", "bucket/kept")}
        return status, products

    def run_and_check(self):
        super().run_and_check()
        assert not (self.work / "bucket").exists()
        assert self.read_object("bucket/kept") == self.objects["bucket/kept"]
        assert not self.read_object("bucket/raw"), "the temporary object has stayed"
        if self.has_ticket:
            assert all(batch["owner"] == "guest" for batch in self.batches())
        until(lambda: subprocess.run(["grep", "-rqsF", TOKEN, self.home]).returncode != 0)

    def read_object(self, key):
        return subprocess.run([RCLONE, "get", self.home / "store/lab", key],
                              capture_output=True).stdout
