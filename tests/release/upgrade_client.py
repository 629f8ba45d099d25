"""The Python programs of upgrade_story.py. Each works with the old package and the new one.

Usage: upgrade_client.py FUNCTION [ARGUMENT...]
"""
import dataclasses
import os
import subprocess
import sys

import fanmill


@dataclasses.dataclass
class Fit:
    square: int
    weights: bytes


def fit(seed, work):
    """Each second result is too large for a message, so it passes the store of files."""
    subprocess.run([os.path.expanduser("~/gate"), work, str(seed)], check=True)
    return Fit(seed**2, weights_of(seed))


def weights_of(seed):
    return bytes([seed]) * (2_000_000 if seed % 2 else 10)


def print_fits(fits):
    for seed, result in enumerate(fits, 1):
        assert result.weights == weights_of(seed)
        print(result.square)


def executor():
    return fanmill.Executor(2, cluster=fanmill.connect(patience=180), cwd="/")


def detach(*seeds):
    with executor() as pool:
        pool.detach(lambda seed: fit(seed, "sweep"), map(int, seeds), name="sweep")


def attach():
    with executor() as pool:
        print_fits(pool.attach("sweep"))


def calls(*seeds):
    """Makes one call at a time, so that the later ones go to the new servers."""
    with executor() as pool:
        print_fits(pool.submit(fit, int(seed), "calls").result() for seed in seeds)


def use_all():
    with fanmill.connect() as cluster:
        assert list(cluster.map(fanmill.Command("echo"), ["a", "b"], cwd="/")) == [b"a\n", b"b\n"]
        batch = cluster.submit(fanmill.Command("test", "a", "="), ["a", "b"], cwd="/")
        assert sorted(result.ok for result in batch.results()) == [False, True]
        assert (batch.report().ok, batch.report().failed) == (1, 1)
        assert cluster.submit(fanmill.Command("true"), ["a"], hold=True).cancel()
    with executor() as pool:
        assert list(pool.map(lambda x: x + 1, range(2000))) == list(range(1, 2001))
        large = os.urandom(3_000_000)
        assert pool.submit(lambda data: data[::-1], pool.share(large)).result() == large[::-1]
        assert pool.submit(str, pool.submit(abs, -7)).result() == "7"
        assert isinstance(pool.submit(int, "seven").exception(), ValueError)
        assert isinstance(pool.submit(os._exit, 3).exception(), fanmill.TaskFailed)
        assert list(pool.attach(pool.detach(abs, [-1, -2], name="later"))) == [1, 2]


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
