"""Describes this machine for tables.py, and finds out whether it has other work."""
import os
import pathlib
import platform
import re
import statistics
import subprocess
import tempfile
import time

FOLDER = "/var/tmp"  # the benchmarks write here, because /tmp may be in memory
PEERS = {  # by their Debian package
    "findutils": "xargs", "parallel": "GNU parallel", "openmpi-bin": "Open MPI",
    "nats-server": "NATS", "gearman-job-server": "gearman", "beanstalkd": "beanstalkd",
    "python3-distributed": "Dask", "python3-celery": "Celery", "redis-server": "Redis",
    "python3-ipyparallel": "ipyparallel", "python3": "Python", "openssh-client": "OpenSSH",
    "rsync": "rsync", "python3-sklearn": "scikit-learn", "python3-joblib": "joblib",
    "make": "make", "ninja-build": "ninja", "slurmctld": "Slurm"}


def output(*command: str) -> str:
    """Returns what the command prints, or nothing if it is not installed."""
    try:
        return subprocess.run(command, capture_output=True, text=True).stdout.strip()
    except FileNotFoundError:
        return ""


def busy_cores(seconds: float = 0.5) -> float:
    """Returns how many cores were busy, on average, during the next seconds."""
    def busy_ticks() -> int:
        ticks = [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:8]]
        return sum(ticks) - ticks[3] - ticks[4]  # without idle and iowait

    before = busy_ticks()
    time.sleep(seconds)
    return (busy_ticks() - before) / os.sysconf("SC_CLK_TCK") / seconds


def processor() -> str:
    text = pathlib.Path("/proc/cpuinfo").read_text()
    fields = dict(re.findall(r"(?m)^(\w[\w ]*?)\s*: (.*)$", text))
    name = fields.get("model name", platform.machine())
    if "cpu family" in fields:  # a virtual machine may hide the exact name
        name += f" (family {fields['cpu family']}, model {fields['model']})"
    virtual = " virtual" if "hypervisor" in fields.get("flags", "") else ""
    return f"{name}, {len(os.sched_getaffinity(0))}{virtual} cores"


def sync_ms() -> float:
    times = []
    with tempfile.TemporaryFile(dir=FOLDER, buffering=0) as file:
        for _ in range(101):
            began = time.monotonic()
            file.write(bytes(4096))
            os.fdatasync(file.fileno())
            times.append(time.monotonic() - began)
    return 1e3 * statistics.median(times)


def peer_versions() -> str:
    found = {name: re.match(r"(?:\d+:)?(\d+(?:\.\d+)*)",
                            output("dpkg-query", "--show", "--showformat=${Version}", package))
             for package, name in PEERS.items()}
    return ", ".join(f"{name} {version[1]}" for name, version in found.items() if version)


def describe(bin_dir: str) -> dict[str, str]:
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    mount = output("findmnt", "--noheadings", "--output", "FSTYPE,SOURCE", "--target", FOLDER)
    system = platform.freedesktop_os_release().get("PRETTY_NAME", "Linux")
    return {
        "program": f"{output(bin_dir + '/fanmill', '--version')}, run on {time.strftime('%F')}",
        "processor": processor(),
        "memory": f"{memory / 2**30:.0f} GiB",
        "disk": f"{' on '.join(mount.split()[:2])}; appending and syncing 4 KiB takes "
                f"{sync_ms():.2f} ms",
        "system": f"{system}, kernel {platform.release().split('-')[0]}",
        "peers": peer_versions(),
    }
