#!/usr/bin/env python3
"""Measures how files travel with tasks, and --pipe, each beside its peer; medians.

  small     20 files of 100 kB and a script to a host, and 20 files back
  large     256 MiB to one host, the same batch again, and 256 MiB to three hosts
  pipe      --pipe and --pipe-part with wc -l
  busy      a small task and a cancel, while a file or an output fills a link of 100 Mbit/s
  prefetch  tasks whose files need that link for three quarters of their run time
  folder    tasks with a common folder of 2,000 small files
  software  a conda environment with NumPy, only with --only; it needs micromamba and zstd
  memory    the peak memory of each part with a file of 10 GiB; it needs 50 GiB in /var/tmp

The script needs root, and the Debian packages openssh-server, iproute2, rsync and parallel. It runs
in namespaces of its own. Each host is an sshd behind a virtual link, with its own home and
/var/tmp, and cannot see the submitter's files. Slow rows and GNU parallel run once.
"""
import argparse
import contextlib
import hashlib
import mmap
import os
import pathlib
import pwd
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

import machine
import ring
import rows

HEADER = ["work", "Fanmill", "peer", "its figure", "Fanmill / peer"]
HOSTS = ("h1", "h2", "h3")
SSHD = "/usr/sbin/sshd"
MIB = 1 << 20
LINK_BYTES_PER_S = 12_500_000
LIMIT_S = 600  # of one command
PACKAGES = {SSHD: "openssh-server", "scp": "openssh-client", "tc": "iproute2"}
SSH = "ssh -F ../ssh_config"
SUBMIT = "fanmill submit --wait"
SCRIPT = pathlib.Path(sys.argv[0])  # this one, or spread.py

Options = argparse.Namespace


def output(command: str) -> str:
    done = subprocess.run(["bash", "-ec", command], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=LIMIT_S)
    if done.returncode:
        sys.exit(f"{SCRIPT.name}: `{command}` exited with {done.returncode}: {done.stderr}")
    return done.stdout.strip()


def seconds(command: str) -> float:
    began = time.monotonic()
    output(command)
    return time.monotonic() - began


def await_true(condition: Callable[[], object], what: str, limit_s: int = 60) -> None:
    give_up = time.monotonic() + limit_s
    while not condition():
        if time.monotonic() > give_up:
            sys.exit(f"{SCRIPT.name}: waited {limit_s} s for {what}")
        time.sleep(0.01)


def medians(runs: int, turn: Callable[[], list[float]]) -> list[float]:
    return [statistics.median(each) for each in zip(*(turn() for _ in range(runs)))]


def show(work: str, unit: str, own: float, peer: str, figure: float | None) -> None:
    cells = [rows.NOT_INSTALLED] if figure is None else [
        f"{rows.rounded(figure)} {unit}", rows.rounded(own / figure)]
    rows.show(HEADER, work, f"{rows.rounded(own)} {unit}", peer, *cells)


def has_peer(program: str) -> bool:
    if not shutil.which(program):
        print(f"files.py: a peer is missing: apt-get install {program}", file=sys.stderr)
    return shutil.which(program) is not None


def write_random(name: str, size: int) -> None:
    """No piece of the file can be compressed or equals another one, so no cache has it."""
    filler = os.urandom(MIB // 4 - 16)
    with open(name, "wb") as file:
        for at in range(0, size, MIB // 4):
            file.write((os.urandom(16) + filler)[:size - at])


def traffic(pid: int | str = "self") -> tuple[int, int]:
    """Returns the bytes that the link of the process has received and sent."""
    fields = pathlib.Path(f"/proc/{pid}/net/dev").read_text().split("uplink:")[1].split()
    return int(fields[0]), int(fields[8])


def link_bytes() -> int:
    """Returns the bytes that have crossed the link, in both directions."""
    return sum(traffic())


def rate_limit(bytes_per_s: int) -> str:
    """Returns the words for `tc qdisc` that limit what a device sends."""
    return f"root tbf rate {8 * bytes_per_s} burst 64k latency 20ms"


def start_hosts(work: pathlib.Path) -> None:
    """REQUIRES: this process has its own mounts and network, and its children end with it."""
    output(f"""cd {work}; mount -t tmpfs none /run; mkdir /run/sshd; ip link set lo up
        ip netns add hosts; ip link add uplink type veth peer downlink netns hosts
        ip address add 10.98.0.1/24 dev uplink; ip link set uplink up
        ip -n hosts address add 10.98.0.2/24 dev downlink; ip -n hosts link set downlink up
        ip -n hosts link set lo up; ssh-keygen -q -t ed25519 -N '' -f /run/key; : > /run/empty""")
    home = pwd.getpwuid(0).pw_dir
    config = ""
    for port, host in enumerate(HOSTS, 2201):
        config += f"Host {host}\nPort {port}\n"
        output(f"""mkdir -p {work}/{host}/home {work}/{host}/tmp
            ip netns exec hosts sh -ec 'mount --bind {work}/{host}/home {home}
              mount --bind {work}/{host}/tmp {machine.FOLDER}
              {SSHD} -f /run/empty -p {port} -h /run/key -o AuthorizedKeysFile=/run/key.pub \\
                -o StrictModes=no -o PidFile=/run/{host}.pid -o "Subsystem sftp internal-sftp"'""")
        await_true(pathlib.Path(f"/run/{host}.pid").exists, "sshd")
    (work / "ssh_config").write_text(
        config + "Host *\nHostName 10.98.0.2\nIdentityFile /run/key\nBatchMode yes\n"
        "StrictHostKeyChecking no\nUserKnownHostsFile /run/known\nLogLevel ERROR\n")


@contextlib.contextmanager
def cluster(hosts: str, slots: int) -> Iterator[None]:
    output(f"fanmill up --ssh '{SSH}' --slots {slots} {hosts}")
    yield
    output("fanmill down --now; rm -rf ../state ../h?/tmp/*")


@contextlib.contextmanager
def slow_link() -> Iterator[None]:
    rate = rate_limit(LINK_BYTES_PER_S)
    output(f"tc qdisc add dev uplink {rate}; tc -n hosts qdisc add dev downlink {rate}")
    yield
    output("tc qdisc del dev uplink root; tc -n hosts qdisc del dev downlink root")


def small(args: Options) -> None:
    count = max(2, round(20 * args.scale))
    pathlib.Path("count.sh").write_text('#!/bin/sh\nwc -c < "$1" > "${1%.txt}.out"\n')
    os.chmod("count.sh", 0o755)

    def timed(command: str) -> float:
        output("rm -rf ./*.out ../h1/home/job")
        for number in range(count):
            write_random(f"{number}.txt", 100_000)
        took = seconds(command)
        assert output("cat ./*.out").split() == ["100000"] * count
        return took

    own = f"fanmill run --ssh '{SSH}' --hosts h1 -j2 --send {{}} --return {{.}}.out"
    commands = [own + " ./count.sh {} ::: *.txt"]
    if has_peer("rsync"):
        commands.append(f"""rsync -ae '{SSH}' count.sh *.txt h1:job/
            {SSH} h1 'cd job && ls *.txt | xargs -P2 -n1 ./count.sh'
            rsync -ae '{SSH}' 'h1:job/*.out' .""")
    timed(commands[0])  # copies the worker program
    run, *hand = medians(args.runs, lambda: list(map(timed, commands)))
    work = f"{count} files of 100 kB to a host and back, `run --hosts`"
    show(work, "s", run, "rsync, ssh, rsync", hand[0] if hand else None)
    show(work, "s", run, "GNU parallel", timed(
        f"parallel --ssh '{SSH}' -S 2/h1 --wd job --bf count.sh --trc {{.}}.out ./count.sh {{}} "
        "::: *.txt") if hand and has_peer("parallel") else None)


def large(args: Options) -> None:
    size = round(256 * MIB * args.scale)
    send = f"{SUBMIT} --send big true ::: 1"
    copy = "scp -F ../ssh_config big h1:; rm ../h1/home/big"

    def hashing() -> float:
        began = time.monotonic()
        with open("big", "rb") as file:
            hashlib.file_digest(file, "sha256")
        return time.monotonic() - began

    def to_one() -> list[float]:
        write_random("big", size)
        figures: list[float] = []
        for _ in range(2):
            before = link_bytes()
            figures += [seconds(send), link_bytes() - before]
        return figures + [seconds(copy), hashing()]

    def in_used_memory(command: str) -> float:
        """A virtual machine may have to get each page that was free for long from its host."""
        write_random("big", size)
        os.sync()
        mmap.mmap(-1, 8 * size, mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()
        return seconds(command)

    with cluster("h1", 1):
        first, sent, again, sent_again, scp, hashed = medians(args.runs, to_one)
    with cluster("h1", 1):
        warm, warm_scp = medians(args.runs, lambda: [in_used_memory(send), in_used_memory(copy)])
    work = f"{rows.rounded(size / MIB)} MiB to"
    show(work + " one host", "s", first, "scp", scp)
    show("the same batch again", "s", again, "SHA-256 of the file", hashed)
    show("its bytes on the link", "kB", sent_again / 1e3, "the first batch", sent / 1e3)
    write_random("big", size)
    with cluster(" ".join(HOSTS), 1):  # the tasks wait for each other, so each host runs one
        own = seconds(f"{SUBMIT} --send big --shell 'touch /run/began{{}}; until ls /run/began1 "
                      "/run/began2 /run/began3; do sleep 0.02; done' ::: 1 2 3")
    show(work + " one host, in memory that was just used", "s", warm, "scp", warm_scp)
    show(work + " three hosts", "s", own, "three scps at once", seconds(
        f"echo {' '.join(HOSTS)} | xargs -n1 -P3 sh -c 'scp -F ../ssh_config big $0:'; "
        "rm ../h?/home/big"))


def pipe(args: Options) -> None:
    lines = round(4_000_000 * args.scale)
    output(f"seq -f %058.0f {lines} > lines")

    def timed(command: str) -> float:
        took = seconds(command + " wc -l > counts")
        assert sum(map(int, output("cat counts").split())) == lines
        return took

    def compare(option: str, run: str, splitter: str, parallel: str) -> None:
        own, bare = medians(args.runs, lambda: [timed(run), timed(splitter)])
        work = f"`run {option} wc -l`, {rows.rounded(59 * lines / 1e6)} MB, 2 slots"
        show(work, "s", own, "a bare splitter", bare)
        show(work, "s", own, "GNU parallel", timed(parallel) if has_peer("parallel") else None)

    compare("--pipe", "cat lines | fanmill run -j2 --pipe", "cat lines | bare_splitter 2 -",
            "cat lines | parallel -j2 --pipe")
    compare("--pipe-part", "fanmill run -j2 --pipe-part -a lines", "bare_splitter 2 lines",
            "parallel -j2 --pipepart --block 1M -a lines")


def busy(args: Options) -> None:
    size = 60 * MIB
    write_random("big", size)

    def small_commands() -> list[float]:
        sleeper = output("rm -f /run/asleep; fanmill submit --cwd / "
                         "--shell 'touch /run/asleep; exec sleep {}' ::: 1000")
        await_true(pathlib.Path("/run/asleep").exists, "a task")
        return [seconds(f"{SUBMIT} --cwd / true ::: 1"), seconds(f"fanmill cancel {sleeper}")]

    with cluster("h1", 4), slow_link():
        idle = medians(args.runs, small_commands)
        for name, words in (("a file", "--send big true ::: 1"),
                            ("an output", f"--cwd / head -c {{}} /dev/urandom ::: {size}")):
            before = link_bytes()
            bulk = output("fanmill submit " + words)
            await_true(lambda: link_bytes() > before + 2 * MIB, "the transfer")
            loaded = medians(args.runs, small_commands)
            note = "" if link_bytes() < before + size else " (the transfer ended earlier)"
            output(f"fanmill wait {bulk}")
            for work, own, peer in zip(("submit --wait true", "cancel"), loaded, idle):
                show(f"`{work}` while {name} fills 100 Mbit/s{note}", "s", own, "idle link", peer)
        ended = output("cat ../state/log/ventilator.log").count("no contact with worker")
        rows.show(HEADER, "leases that ended meanwhile", str(ended))


def prefetch(args: Options) -> None:
    count = max(2, round(200 * args.scale))
    for number in range(count):
        write_random(f"{number}.in", round(0.15 * LINK_BYTES_PER_S))
    with cluster("h1", 1), slow_link():
        own = seconds(f"{SUBMIT} --send {{}} --shell 'exec sleep 0.2 < {{}}' ::: *.in")
    show(f"{count} tasks of 200 ms, each with 150 ms of transfer, 1 slot", "s", own,
         "their run time", 0.2 * count)


def folder(args: Options) -> None:
    files = round(2000 * args.scale)
    for number in range(files):
        os.makedirs(f"src/{number // 50}", exist_ok=True)
        pathlib.Path(f"src/{number // 50}/{number}").write_bytes(os.urandom(2000))
    with cluster("h1", 1):
        output(f"{SUBMIT} --send src true ::: 1")  # fills the cache
        for tasks in (1, 50):
            own, peer = medians(args.runs, lambda: [
                1e3 * seconds(f"{SUBMIT} {option} --array 1-{tasks} true") / tasks
                for option in ("--send src", "--cwd /")])
            show(f"a task with a common folder of {files:,} files, in a batch of {tasks}", "ms",
                 own, "without files", peer)


def software(args: Options) -> None:
    if not (os.path.exists("../env") and has_peer("zstd")):
        print("files.py: the row software needs micromamba and zstd", file=sys.stderr)
        return
    count = max(2, round(2000 * args.scale))
    first = f"FANMILL_CACHE=cache {SUBMIT} --cwd / --software ../env python -c pass ::: 1"

    def turn() -> list[float]:
        output("rm -rf cache copy; mkdir copy; sync")
        tar = seconds("tar -c --exclude __pycache__ -C .. env | zstd | tar -x --zstd -C copy")
        with cluster("h1", 1):
            output("sync")
            figures = [tar]
            for _ in range(2):
                before = link_bytes()
                figures += [seconds(first), (link_bytes() - before) / 1000]
            output("sync")
            return figures + [
                seconds(f"seq {count} | FANMILL_CACHE=cache {SUBMIT} --cwd / {option} true")
                * 1000 / count for option in ("--software ../env", "")]

    tar, took, sent, again, sent_again, task, plain = medians(args.runs, turn)
    size = output("du -sm --apparent-size copy").split()[0]
    show(f"first result in an environment of {size} MiB", "s", took, "tar, zstd, tar", tar)
    show("a later batch in it", "s", again, "the first batch", took)
    show("its bytes on the link", "kB", sent_again, "the first batch", sent)
    show("each task in it", "ms", task, "without `--software`", plain)


def memory(args: Options) -> None:
    def peaks(size: int) -> dict[str, float]:
        write_random("big", size)
        with cluster("h1", 1):
            submit = subprocess.Popen(f"{SUBMIT} --send big true ::: 1".split())
            client = 0.0
            while submit.poll() is None:
                with contextlib.suppress(OSError):
                    client = max(client, ring.peak_mib(submit.pid))
                time.sleep(0.01)
            assert submit.returncode == 0
            worker = int(output("cat ../h1/home/.cache/fanmill/*/h1/worker").split()[0])
            pids = ring.parts("../state") | {"worker": worker}
            return {"submit": client} | {name: ring.peak_mib(pid) for name, pid in pids.items()}

    size = round(10 * 1024 * MIB * args.scale)
    usual = peaks(MIB)
    for part, peak in peaks(size).items():
        show(f"peak memory of the {part}, file of {rows.rounded(size / 2**30)} GiB".replace(
            "the submit", "`submit`"), "MiB", peak, "file of 1 MiB", usual[part])


ROWS = {row.__name__: row for row in (small, large, pipe, busy, prefetch, folder, software, memory)}


def set_environment(bin_dir: str, work: pathlib.Path) -> None:
    for name in [name for name in os.environ if name.startswith("FANMILL_")]:
        del os.environ[name]
    os.environ.update(PATH=f"{bin_dir}:{os.environ['PATH']}", TMPDIR=str(work))


def measure(args: Options, work: pathlib.Path) -> None:
    set_environment(args.bin, work)
    os.environ.update(FANMILL_STATE=str(work / "state"), PARALLEL_HOME=str(work))
    start_hosts(work)
    for name in dict.fromkeys(args.only):
        with tempfile.TemporaryDirectory(dir=work) as files, contextlib.chdir(files):
            ROWS[name](args)


def require(packages: dict[str, str]) -> None:
    """Exits unless the user is root and has these programs. The values are their packages."""
    if os.geteuid() != 0:
        sys.exit(f"{SCRIPT.name}: the namespaces of the hosts need root; run this script with sudo")
    for program, package in packages.items():
        if not shutil.which(program):
            sys.exit(f"{SCRIPT.name}: {program} is missing; install it: apt-get install {package}")


def check(args: Options) -> None:
    require(PACKAGES)
    if "pipe" in args.only and not os.path.exists(args.bin + "/bare_splitter"):
        sys.exit("files.py: bare_splitter is missing; run: cmake --build build --target benchmarks")
    needed_gib = 1 + args.scale * (49 if "memory" in args.only else 1 + args.runs)
    if shutil.disk_usage(machine.FOLDER).free < needed_gib * 2**30:
        sys.exit(f"files.py: {machine.FOLDER} needs {needed_gib:.0f} GiB of free space; free some, "
                 "or choose less with --only or --scale")


@contextlib.contextmanager
def work_folder() -> Iterator[str]:
    """Gives a folder, and deletes it after the block, also if a signal ends the script."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    work = tempfile.mkdtemp(prefix=f"fanmill-{SCRIPT.stem}-", dir=machine.FOLDER)
    try:
        yield work
    except KeyboardInterrupt:
        sys.exit(130)
    finally:
        await_true(lambda: not subprocess.call(["rm", "-rf", work]), "the deletion of " + work)


def run_in_namespaces(work: str) -> int:
    """Runs the script again with --inside, and returns its exit code."""
    # When the first process of a namespace ends, the kernel kills all others there.
    return subprocess.call(
        ["unshare", "--net", "--mount-proc", "--pid", "--kill-child", sys.executable,
         SCRIPT.resolve(), *sys.argv[1:], "--inside", work], start_new_session=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=ROWS, metavar="ROW",
                        default=[name for name in ROWS if name != "software"],
                        help="measure only these rows")
    parser.add_argument("--runs", type=int, default=3, help="runs of each command (default: 3)")
    parser.add_argument("--scale", type=float, default=1, help="factor for the sizes (default: 1)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the programs")
    parser.add_argument("--inside", type=pathlib.Path, help=argparse.SUPPRESS)
    args = parser.parse_args()
    args.bin = os.path.abspath(args.bin)
    if args.inside:
        return measure(args, args.inside)
    check(args)
    with work_folder() as work:
        if "software" in args.only and shutil.which("micromamba"):  # The namespace has no network.
            output(f"micromamba create -qy -p {work}/env -c conda-forge python=3.12 numpy file")
        sys.exit(run_in_namespaces(work))


if __name__ == "__main__":
    main()
