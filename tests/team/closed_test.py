"""Default clusters give another user of the machine nothing. Each test has a network of its own,
so the parts take their usual ports, and every socket in it belongs to the test."""
import concurrent.futures
import contextlib
import ctypes
import os
import pathlib
import random
import shutil
import socket
import subprocess
import sys
import tempfile

from support import harness
from support.dashboard import Dashboard
from support.harness import BUILD, PATIENCE_S
from support.sandbox import SandboxTest

CLONE_NEWNET = 0x40000000
ROLES = "worker", "sink", "ventilator", "controller"
SECRET = "private-to-alice"
DOOR = 7000
KNOCK = b"\xff" + bytes(8) + b"\x7f\x03"  # It makes ZeroMQ name its mechanism.
SHARED_FOLDERS = {tempfile.gettempdir(), "/tmp", "/var/tmp", "/dev/shm", "/run"}
PAGES = "/", "/state", "/metrics"


def door_call(port):
    return b"FANMILL\1" + port.to_bytes(2, "big")


def listeners():
    """Returns the family and the address of each socket that listens in this network."""
    found = []
    for line in subprocess.check_output(["ss", "-Hlntx"], text=True).splitlines():
        kind, _, _, _, local, *_ = line.split()
        if kind == "tcp":
            host, _, port = local.rpartition(":")
            host = host.strip("[]").removeprefix("::ffff:")
            found.append((socket.AF_INET, ("127.0.0.1" if host == "*" else host, int(port))))
        else:
            found.append((socket.AF_UNIX, "\0" + local[1:] if local[0] == "@" else local))
    return found


def reply_to(listener, request, size):
    """Returns `size` bytes, or all that arrives before the connection ends."""
    reply = b""
    with socket.socket(listener[0]) as peer, contextlib.suppress(ConnectionError, PermissionError):
        peer.settimeout(PATIENCE_S)
        peer.connect(listener[1])
        peer.sendall(request)
        while len(reply) < size and (more := peer.recv(size)):
            reply += more
    return reply


def paths_of(uid, roots):
    """Returns all that lies in or below the user's entries of these folders."""
    paths = []
    for entry in (entry for root in roots for entry in pathlib.Path(root).iterdir()):
        with contextlib.suppress(FileNotFoundError):
            if entry.lstat().st_uid == uid:
                paths.append(entry)
                for folder, folders, files in os.walk(entry):
                    paths += [pathlib.Path(folder, name) for name in folders + files]
    return paths


class ClosedTest(SandboxTest):
    def setUp(self):
        if os.geteuid() != 0 or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            self.skipTest("only root can create a network and become another user")
        first = random.randrange(3_100_000, 3_900_000)
        self.uids = {"alice": first, "bob": first + 1}
        self.addCleanup(self.remove_leftovers)
        super().setUp()
        self.env["PATH"] += ":/usr/sbin"
        subprocess.run(["ip", "link", "set", "lo", "up"], env=self.env, check=True)
        self.folder.chmod(0o755)
        for name, uid in self.uids.items():
            (self.folder / name).mkdir()
            (self.folder / name).chmod(0o755)
            os.chown(self.folder / name, uid, uid)
        self.home = self.folder / "alice"
        try:
            self.run_as("bob", "fanmill", "--version")
        except (OSError, AssertionError):
            self.skipTest("other users may not run this build")

    def remove_leftovers(self):
        for root in SHARED_FOLDERS:
            for uid in self.uids.values():
                shutil.rmtree(f"{root}/fanmill-{uid}", ignore_errors=True)

    def login(self, name):
        home, uid = self.folder / name, self.uids[name]
        env = {**self.env, "USER": name, "HOME": home, "PYTHONPATH": BUILD / "python"}
        return {"user": uid, "group": uid, "extra_groups": [], "cwd": home, "env": env,
                "umask": 0o002}

    def run_as(self, name, *argv):
        done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=PATIENCE_S, **self.login(name))
        self.assertEqual(done.returncode, 0, done.stderr + self.logs())
        return done.stdout

    @contextlib.contextmanager
    def as_bob(self):
        groups = os.getgroups()
        os.setgroups([])
        os.setegid(self.uids["bob"])
        os.seteuid(self.uids["bob"])
        try:
            yield
        finally:
            os.seteuid(0)
            os.setegid(0)
            os.setgroups(groups)

    def start_work(self):
        """Alice runs a cluster by hand, one of `fanmill up` and `fanmill run`, each with a task."""
        for role in ROLES:
            self.start(role, f"fanmill-{role}", **self.login("alice"))
        self.until(lambda: "event=started" in self.log("controller"))
        second = "env", f"FANMILL_STATE={self.home}/second", "fanmill"
        self.addCleanup(self.run_as, "alice", *second, "down", "--now")
        self.run_as("alice", *second, "up", "--slots", "1", "--door", f"localhost:{DOOR}")
        self.run_as("alice", *second, "invite", "carol")
        self.run_as("alice", "sh", "-c",
                    f"umask 077; yes {SECRET} | head -c 2000000 >data; mkdir began")
        task = f"echo {SECRET}; touch {self.home}/began/{{}}; exec sleep 1000"
        commands = {"hand": ["fanmill"], "up": second}
        for name, command in commands.items():
            self.run_as("alice", *command, "submit", "--hold", "--name", SECRET, "--send", "data",
                        "--shell", f"head -1 data >new; {task}", ":::", name)
        (self.home / "data").unlink()  # The workers then download it, and serve it on their ports.
        for command in commands.values():
            self.run_as("alice", *command, "start", "1")
        self.start("run", "fanmill", "run", "--shell", task, ":::", "run", **self.login("alice"))
        page = self.start("dashboard", "fanmill", "dashboard", stdout=subprocess.PIPE, text=True,
                          **self.login("alice")).stdout.readline()
        self.until(lambda: len(os.listdir(self.home / "began")) == 3)
        dashboard = Dashboard(page)
        self.until(lambda: SECRET in dashboard.get("/state"))
        return dashboard

    def test_no_file_socket_page_or_command_gives_bob_anything(self):
        dashboard = self.start_work()
        intrude = "exec", "touch", self.home / "intruder"
        commands = [self.start(f"bob-{number}", *words, **self.login("bob"))
                    for number, words in enumerate([
                        ["fanmill", *intrude],
                        ["fanmill", "--controller", "127.0.0.1:21000", *intrude],
                        ["fanmill", "--controller", "127.0.0.1:22000", *intrude],
                        [sys.executable, "-c", "import fanmill; fanmill.connect(patience=0.1)"]])]
        self.assert_files_closed()
        self.assert_sockets_closed()
        self.assert_no_keys_in_ps(dashboard.key)
        for number, command in enumerate(commands):
            self.assertNotEqual(command.wait(PATIENCE_S), 0)
            self.assertIn("belongs to user", self.log(f"bob-{number}"))
            self.assertNotRegex(self.log(f"bob-{number}").splitlines()[-1], "--|insecure")
        self.assertFalse((self.home / "intruder").exists())

    def assert_files_closed(self):
        paths = paths_of(self.uids["alice"], filter(os.path.isdir, [self.folder, *SHARED_FOLDERS]))
        self.assertEqual(len([path for path in paths if path.name == "data"]), 2)
        with self.as_bob():
            reached = [path for path in paths if any(
                os.access(path, mode, effective_ids=True) for mode in (os.R_OK, os.W_OK))]
        self.assertEqual(reached, [self.home])

    def assert_sockets_closed(self):
        found = listeners()
        ports = [address[1] for family, address in found if family == socket.AF_INET]
        door = socket.AF_INET, ("127.0.0.1", DOOR)
        with self.as_bob(), concurrent.futures.ThreadPoolExecutor(len(found)) as pool:
            greetings = list(pool.map(lambda each: reply_to(each, KNOCK, 32), found))
            others = [each for each, reply in zip(found, greetings) if reply[12:17] != b"CURVE"]
            pages = [reply_to(each, f"GET {page} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode(),
                              1 << 20) for each in others for page in PAGES]
            behind_door = [reply_to(door, door_call(port) + KNOCK, 32) for port in [0, *ports]]
        self.assertGreater(len(found) - len(others), 2 * 8)  # servers, a lane and a file port
        self.assertIn(b"CURVE", behind_door[0])
        for listener, reply in [*zip(found, greetings), *((door, each) for each in behind_door)]:
            self.assertNotRegex(reply, b"NULL|PLAIN", listener)
        self.assertTrue(any(page.startswith(b"HTTP") for page in pages))
        for page in pages:
            self.assertNotRegex(page, f"{SECRET}|alice|fanmill_".encode())

    def assert_no_keys_in_ps(self, page_key):
        lines = self.run_as("bob", "sh", "-c", "cat /proc/[0-9]*/cmdline | tr -cd ' -~'")
        for state in ".local/state/fanmill", "second":
            for key in page_key, *(self.home / state / "cluster.key").read_text().split():
                self.assertNotIn(key, lines)

    def test_a_worker_ignores_the_controller_of_another_user(self):  # R305
        for name, options in ("open", ["--no-key"]), ("closed", ["--listen", "127.0.0.1:22000"]):
            self.start(name, "fanmill-controller", "--state", name, "--durability", "os", *options,
                       **self.login("bob"))
            self.until(lambda: "event=started" in self.log(name))
        self.start("worker", "fanmill-worker", **self.login("alice"))
        self.start("named", "fanmill-worker", "--controller", "127.0.0.1:22000",
                   **self.login("alice"))
        for name in "worker", "named":
            self.until(lambda: "belongs to user" in self.log(name))
        self.run_as("alice", "fanmill", "list", "--insecure-network")
        self.start("controller", "fanmill-controller", "--listen", "127.0.0.1:0", "--durability",
                   "os", **self.login("alice"))
        self.until(lambda: "event=started" in self.log("worker"))
        self.assertNotIn("127.0.0.1:21000", self.log("worker").partition("event=started")[2])
        self.assertNotIn("event=started", self.log("named"))


if __name__ == "__main__":
    harness.main()
