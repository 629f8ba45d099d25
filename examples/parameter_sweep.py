#!/usr/bin/python3
"""Simulates a throw for each row, and adds the distance: parameter_sweep.py < throws.csv"""
import csv
import math
import sys

import fanmill

STEP_S = 0.0001


def throw(row: dict[str, str]) -> float:
    speed, angle, drag = float(row["speed"]), math.radians(float(row["angle"])), float(row["drag"])
    place, velocity = 0j, speed * complex(math.cos(angle), math.sin(angle))
    while place.imag >= 0:
        velocity -= (9.81j + drag * abs(velocity) * velocity) * STEP_S
        place += velocity * STEP_S
    return round(place.real, 1)


if __name__ == "__main__":
    table = csv.DictReader(sys.stdin)
    rows = list(table)
    output = csv.DictWriter(sys.stdout, [*(table.fieldnames or []), "distance"])
    output.writeheader()
    with fanmill.local() as cluster:
        for distance, row in zip(cluster.map(throw, rows), rows):
            output.writerow({**row, "distance": distance})
