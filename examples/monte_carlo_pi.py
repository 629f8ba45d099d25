#!/usr/bin/python3
"""Estimates pi until the standard error is small enough: monte_carlo_pi.py [ERROR]"""
import itertools
import math
import random
import sys

import fanmill

POINTS = 50_000


def count_hits(seed: int) -> int:
    draw = random.Random(seed).random
    return sum(math.hypot(draw(), draw()) < 1 for _ in range(POINTS))


if __name__ == "__main__":
    goal = float(sys.argv[1]) if len(sys.argv) > 1 else 0.0005
    hits = points = 0
    with fanmill.local() as cluster:
        for count in cluster.map(count_hits, itertools.count(), ahead=256):
            hits += count
            points += POINTS
            share = hits / points
            error = 4 * math.sqrt(share * (1 - share) / points)
            if error < goal:
                break  # cancels the remaining tasks
    print(f"{4 * share:.5f} +- {error:.5f} from {points} points")
