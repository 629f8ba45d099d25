"""The functions that functions.py measures. Started as a program, this file is a tool."""
import os
import resource
import sys
import time

TYPE_CHECKING = False  # importing `typing` would slow down the start of each tool
if TYPE_CHECKING:
    from typing import Any


def same(item: int) -> int:
    return item


def same_for_all(items: list[int]) -> list[int]:
    return [same(item) for item in items]


def sum_of_part(array: "Any", part: int, parts: int) -> int:
    return int(array[len(array) * part // parts:len(array) * (part + 1) // parts].sum())


def noise(count: int) -> "Any":
    """Returns a new array of random integers, so neither a cache nor compression helps."""
    import numpy
    return numpy.random.SFC64().random_raw(count)


def nap(crashes: bool) -> None:
    time.sleep(0.01)
    if crashes:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        os.abort()


def spin(folder: str) -> None:
    os.mkdir(f"{folder}/{os.getpid()}")
    while True:
        pass


if __name__ == "__main__":
    i, o = sys.stdin.buffer, sys.stdout.fileno()
    os.write(o, b"ready 1\n")
    for line in i:
        _, task, size = line.split()
        value = i.read(int(size))
        os.write(o, b"ok %s %d\n%s" % (task, len(value), value))
