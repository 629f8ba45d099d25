"""A real cluster with colleagues, and with a door if the test opens one."""
import contextlib

from support.cluster import ClusterTest
from support.harness import BUILD


class TeamTest(ClusterTest):
    """Commands have the cluster's key, except within `acting_as`."""

    def invite(self, name, *options):
        """Returns the path of a new ticket."""
        ticket = self.folder / f"{name}.ticket"
        ticket.touch(0o600)
        ticket.write_text(self.fanmill("invite", name, *options).stdout)
        return ticket

    def join(self, name, is_trusted=False):
        """Only a trusted colleague's tasks can use `self.folder`, the worker's home."""
        ticket = self.invite(name)
        if is_trusted:
            self.fanmill("trust", name)
        with self.acting_as(name):
            self.fanmill("join", ticket)
        return ticket

    @contextlib.contextmanager
    def acting_as(self, name):
        """Commands have their own home, and neither the cluster's key nor its address."""
        before = self.env
        self.env = {"PATH": before["PATH"], "HOME": str(self.folder / name),
                    "PYTHONPATH": str(BUILD / "python")}
        try:
            yield
        finally:
            self.env = before

    def backup_files_with(self, text: bytes) -> list[str]:
        """Makes the folder `backup`, and returns the names of its files that contain the text."""
        self.fanmill("backup", "--state", self.folder / "state", "backup")
        return [path.name for path in (self.folder / "backup").rglob("*")
                if path.is_file() and text in path.read_bytes()]

    def open_door(self, port=0, name="door"):
        """Returns the port. Later tickets lead through this door."""
        written = self.folder / "door.address"
        written.unlink(missing_ok=True)
        self.until((self.folder / "state").exists)
        self.start(name, "fanmill-relay", "--door", str(port), "--state", self.folder / "state",
                   "--address-file", written)
        self.until(written.exists)
        port = int(written.read_text().rpartition(":")[2])
        (self.folder / "door").write_text(f"localhost:{port}\n")
        return port
