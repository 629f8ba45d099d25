"""What the programs of this folder share. Each of them drives one peer, and all are called alike:

  bench/peers/NAME.py [--workers N] [--chunk N] [--one-at-a-time] < TASKS

Each line of TASKS is a task: an empty one does nothing, a number sleeps so many seconds, and a path
runs that program with the words after it. A program starts a server of its own on a free port of
loopback with workers of one slot each, sends the tasks, waits for a result of each, and prints the
seconds from the first task to the last result; with --one-at-a-time those that a single task took,
at the median. What it takes to start and stop is not counted. Exit code 77: something is not
installed, which the line on stderr names.

Peers run as they are installed: what they keep, where a file does not say otherwise, is in memory.
"""
import argparse
import contextlib
import importlib.util
import multiprocessing
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

SKIPPED = 77
START_TIMEOUT_S = 30


def work(task):
    """What a worker does with a task."""
    if task.startswith("/"):
        command = task.split()
        os.waitpid(os.posix_spawn(command[0], command, os.environ), 0)
    elif task:
        time.sleep(float(task))


def work_all(tasks):
    for task in tasks:
        work(task)


def split(tasks, size):
    return [tasks[i:i + size] for i in range(0, len(tasks), size)]


def connect(port):
    """A stream to a server that may still be starting."""
    give_up = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            connection = socket.create_connection(("127.0.0.1", port))
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return connection.makefile("rwb")
        except ConnectionRefusedError:
            if time.monotonic() > give_up:
                raise
            time.sleep(0.01)


@contextlib.contextmanager
def running(*command):
    """While the block lasts, the command runs, in a folder of its own."""
    with tempfile.TemporaryDirectory() as folder:
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as process:
            try:
                yield
            finally:
                process.terminate()


@contextlib.contextmanager
def server(*command):
    """The same for a server: gives its port, which is added to the command."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with running(*command, str(port)):
        connect(port).close()
        yield port


@contextlib.contextmanager
def workers(count, loop, *args):
    """While the block lasts, so many processes run loop(*args, number)."""
    processes = [multiprocessing.Process(target=loop, args=(*args, number), daemon=True)
                 for number in range(count)]
    for process in processes:
        process.start()
    try:
        yield
    finally:
        for process in processes:
            process.kill()
            process.join()


def arguments(programs, modules=()):
    """Of the command line; ends here when something that is needed is not installed."""
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--workers", type=int, default=2)
    parser.add_argument("--chunk", type=int, default=1,
                        help="tasks to hand out at a time, where users of the peer do that")
    parser.add_argument("--one-at-a-time", action="store_true")
    args = parser.parse_args()
    os.environ["PATH"] += ":/usr/sbin"  # where Debian has some of the servers
    missing = [name for name in programs if not shutil.which(name)]
    missing += ["python3-" + name for name in modules if not importlib.util.find_spec(name)]
    if missing:
        print(" and ".join(missing) + " not installed", file=sys.stderr)
        sys.exit(SKIPPED)
    return args


def seconds_of(run, tasks):
    began = time.monotonic()
    run(tasks)
    return time.monotonic() - began


def main(cluster, programs, modules=()):
    """cluster(args) is a context: in it, run(tasks) returns when all have their results."""
    args = arguments(programs, modules)
    tasks = sys.stdin.read().splitlines()
    with cluster(args) as run:
        run(["0.1"] * args.workers)  # so that all are there
        if args.one_at_a_time:
            print(statistics.median(seconds_of(run, [task]) for task in tasks))
        else:
            print(seconds_of(run, tasks))
