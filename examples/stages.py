#!/usr/bin/python3
"""Sorts files, compresses them, and prints the checksums of the results: stages.py FILE...

All three batches are submitted at once, and the cluster keeps their order. The compression of a
file starts as soon as that file is sorted.
"""
import sys

import fanmill

if __name__ == "__main__":
    files = sys.argv[1:]
    with fanmill.local() as cluster:
        ordered = cluster.submit(fanmill.Command("sort", "-S100M", "-o", "{}.sorted", "--", "{}"),
                                 files, memory="200M,800M")
        packed = cluster.submit(fanmill.Command("gzip", "-fn", "--", "{}.sorted"), files,
                                after_each=ordered, priority=1, max_running=2)
        try:
            for line in cluster.map(fanmill.Command("sha256sum", "--", "{}.sorted.gz"), files,
                                    after=packed):
                print(line.decode(), end="")
        except fanmill.Cancelled as error:
            sys.exit(str(error))
