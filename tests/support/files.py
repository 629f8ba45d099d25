"""A real cluster whose workers do not see the submitter's folder, with a gate before its sink."""
import contextlib
import fcntl
import functools
import os
import random
import subprocess

from support.cluster import ClusterTest
from support.harness import PATIENCE_S
from support.proxy import Gate

MIB = 1 << 20
SINK_PORTS = (21002, 21005)
# Without these two rights, root has to respect the modes of files as any owner does.
AS_OWNER = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]


@functools.cache
def unshare():
    """Returns the words that give a command its own mounts, or None."""
    for words in (["unshare", "--mount"], ["unshare", "--map-root-user", "--mount"]):
        with contextlib.suppress(OSError):
            probe = [*words, *AS_OWNER, "mount", "-t", "tmpfs", "none", "/tmp"]
            if subprocess.run(probe, capture_output=True).returncode == 0:
                return words
    return None


def noise(size):
    return random.randbytes(size)


class FilesTest(ClusterTest):
    """Commands run in `self.work`. A test starts its own workers, which share `self.cache`."""
    slots = 0
    gate = None
    needs_hiding = True  # False: the tests also hold if a worker sees the submitter's folder.

    def setUp(self):
        super().setUp()
        self.work = self.folder / "home" / "work"
        self.work.mkdir(parents=True)
        self.cache = self.folder / "cache"
        self.env["FANMILL_CACHE"] = str(self.cache)

    def other_address(self, offset):
        """Returns another loopback address that belongs to this test."""
        first, second, rest = self.head.split(".", 2)
        return f"{first}.{int(second) - 64 * offset}.{rest}"

    def start_server(self, role, *options):
        if role != "sink":
            return super().start_server(role, *options)
        if self.gate is None:
            self.gate = Gate(self.other_address(1), self.head, SINK_PORTS)
            self.addCleanup(self.gate.close)
        self.start(role, "fanmill-sink", "--listen", self.head, "--durability", "os",
                   "--advertise", self.other_address(1), "--state", self.folder / "state", *options)

    def after(self, script):
        """Returns the words that run a command after the script, which may mount and unmount."""
        if unshare() is None:
            self.skipTest("needs a mount namespace")
        return [*unshare(), "sh", "-c", script + ' && exec "$@"', "sh"]

    def start_host(self, name, *options, slots=1, script=":", sees_work=False, host=None):
        """Starts a worker, by default on a host of its name, and waits until it is ready."""
        words = []
        if unshare() or (self.needs_hiding and not sees_work):
            script += "" if sees_work else " && mount -t tmpfs none home"
            words = [*self.after(f"{script} && hostname {host or name}"), *AS_OWNER]
            words.insert(1, "--uts")
        self.start(name, *words, "fanmill-worker", "--name", name, "--slots", str(slots), *options)
        self.await_worker(name)

    def fanmill(self, *words, code=0, stdin="", before=()):
        """Runs the command in the submitter's folder, with only the rights of an owner."""
        owner = AS_OWNER if os.geteuid() == 0 and unshare() else []
        return super().fanmill(*words, code=code, stdin=stdin, before=[*before, *owner],
                               cwd=getattr(self, "work", None))

    def wait(self, *words, **options):
        return self.fanmill("submit", "--wait", "-k", *words, **options)

    def start_command(self, name, *words):
        return self.start(name, "fanmill", *map(str, words), cwd=self.work)

    def assert_ends(self, name, code=0):
        """Waits for the process, and returns its output."""
        self.assertEqual(self.parts[name].wait(PATIENCE_S), code, self.logs())
        return self.log(name)

    def write(self, path, data=b"text\n", mode=0o644):
        """Creates a file in the submitter's folder, and returns its bytes."""
        path = self.work / path
        path.parent.mkdir(parents=True, exist_ok=True)
        data = data.encode() if isinstance(data, str) else data
        path.write_bytes(data)
        path.chmod(mode)
        return data

    def tree(self, folder="."):
        """Returns the bytes of each file below the folder, by its path."""
        root = self.work / folder
        return {str(path.relative_to(root)): path.read_bytes()
                for path in root.rglob("*") if path.is_file()}

    def entries(self):
        """Returns the complete files of the cache."""
        return [path for path in self.cache.glob("files/*") if path.suffix != ".part"]

    def kill_host(self, name):
        """Kills the worker, and waits until its child has released the locks of its folders."""
        self.kill(name)
        for path in self.cache.glob("work/*.lock"):
            with open(path) as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)

    def await_no_folders(self):
        self.until(lambda: not any(os.listdir(root) for root in self.cache.glob("work/*")
                                   if root.is_dir()))

    def results(self, *words, code=0):
        """Returns the JSON object of each task, in their order."""
        return self.objects(words[0], "--output=jsonl", "-k", *words[1:], code=code)
