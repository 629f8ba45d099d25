"""The user's shell and the gates of upgrade_story.py, on the machines of ssh_hosts.sh."""
import base64
import collections
import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import time

import store
from support import harness

# upgrade.sh copies both builds and the programs of the object store beside this file.
OLD, NEW, TOOLS = map(pathlib.Path(__file__).resolve().with_name, ("old", "new", "tools"))
HOME = pathlib.Path.home()
INSTALLED = HOME / "installed"
STATE = HOME / ".local/state/fanmill"
HOSTS = ["h1", "h2"]
PATIENCE_S = 180
LINK_BYTES_PER_S = 20e6 / 8  # upgrade.sh sets this rate.
STORE_KEYS = {"AWS_ACCESS_KEY_ID": store.KEY_ID, "AWS_SECRET_ACCESS_KEY": store.SECRET,
              "AWS_ENDPOINT_URL": f"http://{store.SERVER}", "AWS_EC2_METADATA_DISABLED": "true"}
NOISE = base64.b64encode(os.urandom(600_000)).decode()

# `gate WORK VALUE` records the start of a task. The first two tasks of each work pass. The next two
# wait for the gate "first", and all others for "second". `mark WORK VALUE` only records the start.
# `flood VALUE` prints its value, and also the noise until the gate "second" opens.
GATE_FILES = {
    "starts": "", "first": "", "second": "", "squares": "", "noise": NOISE,
    "flood": f'#!/bin/sh\ncd {HOME}; flock -ns second true || cat noise; echo " $1"\n',
    "mark": f'#!/bin/sh\necho "$1 $2" >>{HOME}/starts\n',
    "gate": f"""#!/bin/sh -e
cd {HOME}
case $({{ flock 3; ./mark "$1" "$2"; grep -c "^$1 " starts; }} 3<starts) in
  1 | 2) ;;
  3 | 4) exec flock -s first true ;;
  *) exec flock -s second true ;;
esac
"""}


class Gates:
    """The hosts have hard links to the files of the gates, and no other file of the user."""

    def __init__(self):
        for name, text in GATE_FILES.items():
            (HOME / name).write_text(text)
            (HOME / name).chmod(0o700)
            for host in HOSTS:
                os.link(HOME / name, f"{os.environ['W']}/{host}{HOME}/{name}")
        self._locks = {name: os.open(HOME / name, os.O_RDONLY) for name in ("first", "second")}
        for lock in self._locks.values():
            fcntl.flock(lock, fcntl.LOCK_EX)

    def open(self, name):
        os.close(self._locks.pop(name))

    def starts(self):
        """Returns the values that each work has started since the last `take_starts`, in order."""
        starts = collections.defaultdict(list)
        for work, value in map(str.split, (HOME / "starts").read_text().splitlines()):
            starts[work].append(int(value))
        return starts

    def take_starts(self):
        """Returns the sorted starts, and forgets them. REQUIRES: no task is running."""
        starts = {work: sorted(values) for work, values in self.starts().items()}
        (HOME / "starts").write_text("")
        return starts


class Command:
    """A line of the user's shell, which finds the programs and the package of `version`."""

    def __init__(self, line, version=INSTALLED):
        self.line = line
        self._folder = pathlib.Path(tempfile.mkdtemp(dir=HOME, prefix="command-"))
        with open(self._folder / "out", "w") as out, open(self._folder / "errors", "w") as errors:
            self.process = subprocess.Popen(
                ["bash", "-eo", "pipefail", "-c", line], cwd=HOME, stdout=out, stderr=errors,
                env={"HOME": str(HOME), "PATH": f"{version}/bin:{TOOLS}:/usr/bin:/bin",
                     "PYTHONPATH": f"{version}/python", "TEST_S3_SERVER": store.SERVER,
                     "TEST_RCLONE": store.RCLONE, **STORE_KEYS})

    def __str__(self):
        return f"$ {self.line}\n{self.output()[-3000:]}{(self._folder / 'errors').read_text()}"

    def output(self):
        return (self._folder / "out").read_text()

    def end(self, code=0):
        """Waits for this exit code, or for any if it is None. Returns stdout."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(PATIENCE_S)
        actual = self.process.returncode
        assert actual is not None, f"the command does not end:\n{self}"
        assert code in (None, actual), f"the exit code is {actual} instead of {code}:\n{self}"
        return self.output()


def run(line, version=INSTALLED, code=0):
    return Command(line, version).end(code)


def until(condition, waiting=()):
    """Waits for the condition. The commands in `waiting` must not end meanwhile."""
    def check_commands():
        for command in waiting:
            assert command.process.poll() is None, f"the command has ended early:\n{command}"

    harness.until(lambda: condition() or check_commands(), patience_s=PATIENCE_S)


def start_store():
    """Returns the bucket "lab". The server ends with the namespaces."""
    run(f"MINIO_ROOT_USER={store.KEY_ID} MINIO_ROOT_PASSWORD={store.SECRET} MINIO_BROWSER=off "
        f"MINIO_UPDATE=off minio server --address {store.SERVER} objects &")
    until(lambda: Command(f"python3 {store.__file__}").process.wait() == 0)
    return store.RealBucket("lab")


def load_of_links():
    """Returns the share of its rate that the fuller link has delivered in one second."""
    def received():
        lines = map(str.split, pathlib.Path("/proc/net/dev").read_text().splitlines())
        return [int(words[1]) for words in lines if words[0].startswith("far-")]

    began, before = time.monotonic(), received()
    time.sleep(1)
    most = max(new - old for old, new in zip(before, received()))
    return most / (time.monotonic() - began) / LINK_BYTES_PER_S


def install(version):
    """Puts new files at the paths of the installed ones, as a package manager does."""
    shutil.rmtree(INSTALLED, ignore_errors=True)
    shutil.copytree(version, INSTALLED)


def workers():
    members = json.loads(run("fanmill status --json"))["members"]
    return [each for each in members if each["role"] == "worker"]


def ready_hosts():
    return sorted(each["host"] for each in workers()
                  if each["state"] == "ready" and not each["draining"])


def retired_hosts():
    """Returns the hosts with a worker that drains, or has left after a drain."""
    return sorted({each["host"] for each in workers()
                   if each["draining"] or each["end"] == "drained"})


def running_programs():
    """Returns the programs that run from the user's home, here and on the hosts."""
    programs = []
    for link in pathlib.Path("/proc").glob("[0-9]*/exe"):
        with contextlib.suppress(OSError):
            programs.append(link.readlink())
    return [str(program) for program in programs if program.is_relative_to(HOME)]


def print_logs():
    for log in [*STATE.glob("log/*"), *STATE.glob("pipelines/*/*log")]:
        print(f"-- {log}", *log.read_text(errors="replace").splitlines()[-12:], sep="\n")
    print(run("fanmill status 2>&1", code=None), flush=True)
