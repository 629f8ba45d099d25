"""The functions that the tests send to workers."""
import itertools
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


def nest(step):
    """Runs a call of the given kind, when the other outer tasks have started."""
    import concurrent.futures

    from fanmill import _nested, _watch
    address, kind, folder, peers, options = step
    _watch._STILL_S = 0.2
    open(f"{folder}/began{os.getpid()}", "w").close()
    while len(os.listdir(folder)) < peers:
        time.sleep(0.01)
    cluster = fanmill.connect(address, patience=90)
    if kind == "patient":  # the other task ends after this one has looked eight times
        check, looks = _nested.NestedWait.check, itertools.count()
        _nested.NestedWait.check = lambda wait: (check(wait), os.mkdir(f"{folder}/{next(looks)}"))
        return list(cluster.map(same, [1]))
    if kind == "map":
        return list(cluster.map(same, [1], **options))
    if kind == "executor":
        with fanmill.Executor(cluster=cluster) as pool:
            return [pool.submit(abs, 1).result()]
    if kind == "results":
        return [result.value for result in cluster.submit(same, [1]).results()]
    if kind == "thread":
        with concurrent.futures.ThreadPoolExecutor() as threads:
            items = [("hang", f"{folder}/pid")]
            return threads.submit(lambda: list(cluster.clone().map(act, items))).result()
    if kind == "deeper":
        return list(cluster.map(nest, [[address, "map", folder, 0, {}]]))
    cluster.submit(same, [1])
    return act(("await", f"{folder}/7"))


def read_files(names):
    folder = pathlib.Path(os.environ["FANMILL_FILES"])
    return b"|".join((folder / name).read_bytes() for name in names.decode().split())


def surroundings(name):
    return os.getcwd(), os.environ[name]
