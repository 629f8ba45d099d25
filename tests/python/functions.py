"""The functions that the tests send to workers."""
import os
import pathlib
import signal
import time

import fanmill

ROW = []


def same(value):
    return value


def refill(value):
    ROW[:] = [value]
    return ROW


def act(step):
    """The step is a verb and its argument."""
    verb, argument = step
    if verb == "raise":
        raise KeyError(argument)
    if verb == "fail":
        raise fanmill.Failed("no luck", argument)
    if verb == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    if verb == "hang":
        with open(argument, "w") as file:
            print(os.getpid(), file=file)
        signal.pause()
    while verb == "await" and not os.path.exists(argument):
        time.sleep(0.01)
    if verb == "fail once" and not os.path.exists(argument):
        os.mkdir(argument)
        raise fanmill.Failed("first attempt")
    return argument


def read_files(names):
    folder = pathlib.Path(os.environ["FANMILL_FILES"])
    return b"|".join((folder / name).read_bytes() for name in names.decode().split())


def surroundings(name):
    return os.getcwd(), os.environ[name]
