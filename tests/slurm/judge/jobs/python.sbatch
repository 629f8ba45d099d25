#!/usr/bin/env python3
#SBATCH -c 2 -o squares.txt
# The script needs no shell.
# Expect: [0, 1, 4, 9]
import multiprocessing
import os


def square(number):
    return number * number


if __name__ == "__main__":
    with multiprocessing.get_context("spawn").Pool(int(os.environ["SLURM_CPUS_PER_TASK"])) as pool:
        print(pool.map(square, range(4)))
