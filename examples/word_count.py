#!/usr/bin/python3
"""Prints the ten most frequent words of some files: word_count.py FILE..."""
import collections
import re
import sys

import fanmill


def count_words(path: str) -> dict[str, int]:
    with open(path, encoding="utf-8", errors="replace") as file:
        return collections.Counter(re.findall(r"\w+", file.read().lower()))


if __name__ == "__main__":
    total: collections.Counter[str] = collections.Counter()
    with fanmill.local() as cluster:
        for counts in cluster.map(count_words, sys.argv[1:]):
            total.update(counts)
    for word, count in total.most_common(10):
        print(count, word)
