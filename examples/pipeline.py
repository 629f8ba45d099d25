#!/usr/bin/python3
"""Prints the Mersenne primes 2^p - 1 with p below 100 * BLOCKS: pipeline.py [BLOCKS]

The results of the first batch are the tasks of the second one, and both run at the same time.
"""
import itertools
import math
import sys

import fanmill


def primes_in(block: int) -> list[int]:
    numbers = range(max(2, 100 * block), 100 * (block + 1))
    return [n for n in numbers if all(n % d for d in range(2, math.isqrt(n) + 1))]


def lucas_lehmer(p: int) -> tuple[int, bool]:
    candidate, rest = (1 << p) - 1, 4
    for _ in range(p - 2):
        rest = (rest * rest - 2) % candidate
    return p, p == 2 or rest == 0


if __name__ == "__main__":
    blocks = range(int(sys.argv[1]) if len(sys.argv) > 1 else 25)
    with fanmill.local() as cluster:
        exponents = itertools.chain.from_iterable(cluster.map(primes_in, blocks))
        for p, is_prime in cluster.map(lucas_lehmer, exponents):
            if is_prime:
                print(f"2^{p} - 1")
