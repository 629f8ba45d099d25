"""The small machine on which make_state.py writes a state, and states_test.py opens it.

Stored data contains absolute paths, a host name and ports. Both programs therefore run in
namespaces where these are always the same.
"""
import os
import pathlib
import socket
import subprocess
import sys

from support import harness

STATES = pathlib.Path(__file__).resolve().with_name("states")
TOP = pathlib.Path("/var/tmp")
HOME = TOP / "lab"  # An archive holds this folder.
STATE = HOME / "state"
SSH = TOP / "ssh-mock.sh"
ENVIRONMENT = {"PATH": f"{TOP}/bin:/usr/bin:/bin", "HOME": str(HOME), "FANMILL_STATE": str(STATE),
               "MOCK_HOMES": str(TOP / "hosts"), "MOCK_CLIENT": "127.0.0.1"}


def enter(programs):
    """Restarts this program in the namespaces. They end with it, and so do their processes.

    REQUIRES: the caller has read its files, because they may lie in the folder that this hides.
    """
    if "IN_STATE_LAB" not in os.environ:
        unshare = ["unshare", "-npfu" if os.getuid() == 0 else "-rnpfu", "--mount-proc",
                   "--kill-child"]
        os.environ.update(IN_STATE_LAB="1", PATH=os.environ["PATH"] + ":/usr/sbin")
        if subprocess.run([*unshare, "mount", "-t", "tmpfs", "lab", TOP]).returncode != 0:
            harness.skip_all("namespaces cannot be made here")
        # The shell stays as process 1, which reaps the daemons.
        os.execvp("unshare", [*unshare, "sh", "-c", '"$@"; exit', "sh", sys.executable, *sys.argv])
    ssh = (harness.ROOT / "tests/deploy/ssh-mock.sh").read_text()
    subprocess.run(f"""ip link set lo up && mount -t tmpfs lab {TOP} && mkdir {TOP}/bin &&
                       mount --no-canonicalize --bind . {TOP}/bin""",
                   shell=True, cwd=programs, check=True)
    socket.sethostname("lab")
    os.umask(0o022)
    SSH.write_text(ssh)
    SSH.chmod(0o755)


def start(line, stderr=subprocess.PIPE):
    """Starts a line of the user's shell."""
    return subprocess.Popen(["bash", "-eo", "pipefail", "-c", line], cwd=HOME, env=ENVIRONMENT,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr)


def finish(process, code=0):
    """Waits for this exit code, or for any if it is None. Returns stdout."""
    output, errors = process.communicate(timeout=harness.PATIENCE_S)
    assert code in (None, process.returncode), (
        f"$ {process.args[-1]}\n{output[-2000:].decode()}{(errors or b'').decode()}"
        f"the exit code is {process.returncode} instead of {code}")
    return output.decode()


def run(line, code=0):
    return finish(start(line), code)


def starts(work):
    """Returns the sorted numbers of the tasks that the work has started, with any repetitions."""
    lines = map(str.split, (HOME / "starts").read_text().splitlines())
    return sorted(int(number) for name, number in lines if name == work)
