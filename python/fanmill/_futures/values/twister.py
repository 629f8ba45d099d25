"""Tells from the state of a random.Random whether the program has seeded it, or the system.

A seed is added to a fixed state again and again, and only that of the system is as long as the
state. The constants are those of init_by_array() and genrand_uint32() of the Mersenne Twister.
"""
from __future__ import annotations

import random

_WORD, _TOP = (1 << 32) - 1, 1 << 31
_SHIFT = 397
_PROBED_WORDS = 100
_TWISTS_MAX = 16  # Each stands for 312 calls of random(), and takes 0.2 ms.


def has_short_seed(generator: random.Random) -> bool:
    """Returns False also if the generator has drawn too many numbers since its seed."""
    words = list(generator.getstate()[1][:-1])
    if words[0] == _TOP:  # It has not drawn.
        return _repeats_its_seed(words)
    for _ in range(_TWISTS_MAX):
        _untwist(words)
        if _repeats_its_seed(words):
            return True
    return False


def _repeats_its_seed(words: list[int]) -> bool:
    fixed, last, terms = 19650218, 0, set()
    for at in range(1, _PROBED_WORDS):
        fixed = (_spread(fixed, 1812433253) + at) & _WORD
        word = ((words[at] + at) ^ _spread(words[at - 1], 1566083941)) & _WORD
        terms.add((word - (fixed ^ _spread(last, 1664525))) & _WORD)
        last = word
    return len(terms) < _PROBED_WORDS // 2


def _spread(word: int, factor: int) -> int:
    return (word ^ word >> 30) * factor


def _untwist(words: list[int]) -> None:
    def source(at: int) -> int:
        mixed = words[at] ^ words[(at + _SHIFT) % len(words)]
        return (mixed ^ 0x9908B0DF) << 1 | 1 if mixed & _TOP else mixed << 1
    for at in reversed(range(len(words))):
        words[at] = source(at) & _TOP | source(at - 1) & _TOP - 1
