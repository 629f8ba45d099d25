"""Finds the calls that draw from equal copies of one random generator of the program.

The client gives each generator a number. A tool reports the copies from which a call has drawn,
because many objects carry a generator that they never use.
"""
from __future__ import annotations

import contextlib
import itertools
import os
import pickle
import random
import zlib
from typing import Any, Iterator, NamedTuple

WARNING = ("several calls get a copy of one random generator, so they draw the same numbers. Pass "
           "a seed to each call, and make the generator there")

NAMES = {"Generator", "RandomState", "MT19937", "PCG64", "PCG64DXSM", "Philox", "SFC64"}

# A draw has the number of the generator, the checksum of its first state, and the number of its
# copy. An older detached answer lacks the last one.
Draw = tuple[int, ...]

_NUMBERED_MAX = 1024
_KEY_WORDS = 624  # of a Mersenne Twister
_TWISTS_MAX = 1000
_numbers = itertools.count()
_numbered: dict[int, tuple[Any, int]] = {}  # by id; the entry keeps the id from being reused


class _Copy(NamedTuple):
    generator: Any
    draw: Draw
    state: int  # at the last look
    owner: object  # None: it ends with its call


class _Seed(NamedTuple):
    """The owner of a generator of watch_seed(), until its first change."""

    key: tuple[int, ...]

    def leads_to(self, generator: Any) -> bool:
        """Returns True if draws alone have given the generator its state."""
        if not self.key:
            return not hasattr(generator, "seed")
        twister, key = random.Random(0), _key_of(generator)
        twister.setstate((random.Random.VERSION, (*self.key, _KEY_WORDS), None))
        for _ in range(_TWISTS_MAX):
            if _key_of(twister) == key:
                return True
            twister.getrandbits(32 * _KEY_WORDS)
        return False


_copies: list[_Copy] = []
_copy_numbers = itertools.count(int(os.urandom(7).hex(), 16))
_owners: list[object] = [None]  # the last one owns the copies that are loaded now


def is_generator(kind: type) -> bool:
    return issubclass(kind, random.Random) and not issubclass(kind, random.SystemRandom) or (
        kind.__name__ in NAMES and kind.__module__.startswith(("numpy.random", "torch")))


def seeded_state_of(value: Any) -> Any:
    """Returns the state of a generator of NumPy that has a seed from the program, or else None."""
    if type(value).__name__ != "Generator" or not is_generator(type(value)):
        return None
    bits = getattr(value, "bit_generator", None)
    entropy = getattr(getattr(bits, "_seed_seq", None), "entropy", None)
    is_drawn = type(entropy) is int and entropy >> 64  # NumPy takes 128 bits from the system
    return bits.state if bits and entropy is not None and not is_drawn else None


def reduce(generator: Any) -> tuple[Any, ...]:
    make, arguments, *rest = generator.__reduce_ex__(5)
    entry = _numbered.pop(id(generator), None) or (generator, next(_numbers))
    if len(_numbered) >= _NUMBERED_MAX:
        _numbered.pop(next(iter(_numbered)), None)
    _numbered[id(generator)] = entry
    return make, arguments, (entry[1], rest[0] if rest else None), None, None, _restore


def watch_variable(name: str, generator: Any) -> None:
    """Each process makes this generator by itself, perhaps from the same seed."""
    _watch(generator, -zlib.crc32(name.encode()), name)


def watch_seed(name: str, generator: Any) -> None:
    """Calls may seed this generator again. It then counts by its state after the first of them."""
    _watch(generator, -zlib.crc32(name.encode(), state_of(generator)), _Seed(_key_of(generator)))


def named_draw(name: str, state: int) -> Draw:
    """Returns the draw from this process's copy of a generator that each process has."""
    return -zlib.crc32(name.encode()), state, next(_copy_numbers)


def take_draws() -> list[Draw]:
    """Returns each copy that has changed since the last look."""
    draws, lasting = [], []
    for generator, draw, last, owner in _copies:
        if (state := state_of(generator)) != last:
            if isinstance(owner, _Seed):
                draw = draw if owner.leads_to(generator) else (draw[0], state, draw[2])
                owner = "process"
            draws.append(draw)
        if owner is not None:
            lasting.append(_Copy(generator, draw, state, owner))
    _copies[:] = lasting
    return draws


@contextlib.contextmanager
def owned_by(owner: object) -> Iterator[None]:
    """Keeps watching the copies that the block loads, because later calls use them."""
    _owners.append(owner)
    try:
        yield
    finally:
        _owners.pop()


def release(gone: object) -> None:
    """Stops watching the copies of an owner after the next take_draws()."""
    _copies[:] = [copy._replace(owner=None) if copy.owner == gone else copy for copy in _copies]


def _restore(generator: Any, numbered: tuple[int, Any]) -> None:
    number, state = numbered
    if state is not None:
        generator.__setstate__(state)
    _watch(generator, number, _owners[-1])


def _watch(generator: Any, number: int, owner: object) -> None:
    state = state_of(generator)
    _copies.append(_Copy(generator, (number, state, next(_copy_numbers)), state, owner))


def _key_of(generator: Any) -> tuple[int, ...]:
    """Returns () unless the generator is a Mersenne Twister that takes a new seed."""
    if isinstance(generator, random.Random):
        return tuple(random.Random.getstate(generator)[1][:_KEY_WORDS])
    state = generator.get_state(legacy=False) if type(generator).__name__ == "RandomState" else {}
    return tuple(state["state"]["key"].tolist()) if state.get("bit_generator") == "MT19937" else ()


def state_of(generator: Any) -> int:
    if isinstance(generator, random.Random):
        return zlib.crc32(pickle.dumps(random.Random.getstate(generator)))
    if hasattr(generator, "initial_seed"):  # PyTorch
        return zlib.crc32(bytes(generator.get_state().tolist()))
    return zlib.crc32(pickle.dumps(generator))
