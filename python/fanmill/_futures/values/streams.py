"""Reads, saves and seeds each kind of random generator, and finds the generators of a program.

A *hidden* generator is the one behind the functions of a library, such as random.random().
"""
from __future__ import annotations

import abc
import functools
import gc
import importlib
import itertools
import operator
import pickle
import random
import sys
from types import CodeType, FrameType, FunctionType, ModuleType
from typing import Any, Callable, Iterable, Iterator, NamedTuple, Union

Seed = tuple[int, int]  # the digest of a state, and the number of its earlier rounds
# The keys are ROUND, OF_CALLS, libraries, and the names and the numbers of generators.
Seeds = dict[Union[str, int], Any]

ROUND = ""  # This key has the number of the program's earlier rounds.
OF_CALLS = "calls "  # This key has further seeds for single calls, by their index.
# The copies of a SeedSequence would spawn equal children.
NAMES = {"Generator", "RandomState", "MT19937", "PCG64", "PCG64DXSM", "Philox", "SFC64",
         "SeedSequence"}
# Their copies would continue with equal values. A pickle names an inner iterator by itself.
ITERATORS = {"count", "cycle", "product", "permutations", "combinations",
             "combinations_with_replacement", "reversed", "iterator", "_deque_iterator",
             "dict_keyiterator", "dict_valueiterator", "dict_itemiterator", "list_reverseiterator",
             *(f"{kind}_iterator" for kind in ("list", "tuple", "range", "longrange", "str",
                                               "str_ascii", "bytes", "set", "odict"))}

_ALGORITHM = ("seed", "random", "getrandbits", "getstate", "setstate")
_ATOMS = {int, float, bool, type(None), str, bytes}
_SAMPLER_STATE = ("num_generated", "rng_seed", "_shift", "_permutations")
_KEY_WORDS = 624  # of a Mersenne Twister
_TWISTER_BYTES = 4 * (_KEY_WORDS + 1)  # NumPy keeps the position behind the key.
_TWISTS_MAX = 1000
_NUMBER_BYTES = 24
_FEW = 2000  # objects at one depth of a variable
_MANY = 20_000  # A look at all objects of the process takes as long as a walk through these.
_CODE = (FunctionType, type, ModuleType, CodeType, FrameType)


class _Library(NamedTuple):
    # This function of this module runs before each seed.
    module: str
    function: str


LIBRARIES = {
    "random": _Library("random", "seed"),
    "numpy.random": _Library("numpy.random", "seed"),
    # PyTorch's compilers recognise manual_seed() by its identity. It calls this even without a GPU.
    "torch": _Library("torch.cuda", "manual_seed_all")}


def is_generator(kind: type) -> bool:
    return issubclass(kind, random.Random) and not issubclass(kind, random.SystemRandom) or (
        kind.__name__ in NAMES and kind.__module__.startswith(("numpy.random", "torch"))
    ) or is_sampler(kind)


def is_sampler(kind: type) -> bool:
    """Returns True for an engine of scipy.stats.qmc whose points depend on the earlier ones."""
    return type(kind) is abc.ABCMeta and hasattr(kind, "fast_forward") and not any(
        each.__name__ == "LatinHypercube" for each in kind.__mro__)


def is_iterator(kind: type) -> bool:
    return kind.__name__ in ITERATORS and kind.__module__ in (
        "builtins", "itertools", "collections", "_collections")


def is_derivable(generator: Any) -> bool:
    """Returns False if the generator has an algorithm that derive() does not know."""
    if isinstance(generator, random.Random):
        kind = type(generator)
        return kind is random.Random or all(
            getattr(kind, name) is getattr(random.Random, name) for name in _ALGORITHM)
    kind = type(core_of(generator))
    return is_generator(kind) and kind.__name__ != "SeedSequence" and not is_sampler(kind)


def core_of(generator: Any) -> Any:
    """Returns the object that has the state. Several generators of NumPy may share it."""
    return getattr(generator, "_bit_generator", generator)


def derive(generator: Any, stream: int, index: int) -> None:
    """Seeds the generator for the call with this index. REQUIRES: is_derivable()."""
    number = stream << 48 | index
    if isinstance(generator, random.Random):
        generator.seed(number)
    elif _is_torch(generator):  # It reads only 32 bits, so the calls count up from one hash.
        seed = (_digest(b"%x" % stream) + index) % (1 << 63)
        generator.manual_seed(seed)
        if generator is hidden_generator("torch") and _has_cuda():
            sys.modules["torch.cuda"].random.manual_seed_all(seed)
    else:
        words = sys.modules["numpy"].frombuffer(number.to_bytes(_NUMBER_BYTES, "little"), "<u4")
        core, is_legacy = core_of(generator), type(generator).__name__ == "RandomState"
        if is_legacy and type(core).__name__ == "MT19937":
            generator.seed(words)
            return
        core.__init__(words)  # This also replaces the SeedSequence that spawn() uses.
        if is_legacy:
            generator.set_state({**generator.get_state(legacy=False), "has_gauss": 0})


def get_state(generator: Any) -> Any:
    if isinstance(generator, random.Random):
        return generator.getstate()
    if _is_torch(generator):
        return generator.get_state()
    is_legacy = type(generator).__name__ == "RandomState"
    return generator.get_state(legacy=False) if is_legacy else core_of(generator).state


def set_state(generator: Any, state: Any) -> None:
    if isinstance(generator, random.Random):
        generator.setstate(state)
    elif hasattr(generator, "set_state"):
        generator.set_state(state)
    else:
        core_of(generator).state = state


def digest_of(generator: Any) -> int:
    """Returns 64 bits that are equal for equal states, also in another process."""
    core = core_of(generator)
    # Each submit() reads the hidden generators, so their kinds have a quick way.
    if type(core) is random.Random:
        return hash(core.getstate()[1]) % (1 << 64)
    if type(core).__name__ == "MT19937" and is_generator(type(core)):
        import ctypes
        return _digest(ctypes.string_at(core.ctypes.state_address, _TWISTER_BYTES))
    if is_sampler(type(core)):  # Its inner generator gets a stream, so that does not count.
        state = {name: vars(core).get(name) for name in _SAMPLER_STATE}
        return _digest(_bytes_of({name: each for name, each in state.items()
                                  if type(each) is int or hasattr(each, "tobytes")}))
    if is_iterator(type(core)):
        return _digest(repr(_position_of(core)).encode())
    return _digest(_bytes_of(get_state(core)))


def restart_mark(generator: Any) -> object:
    """Returns an object that the method reset() of a sampler replaces."""
    return vars(generator).get("rng") if is_sampler(type(generator)) else None


def origin_of(generator: Any) -> Any:
    """Returns a value for has_only_drawn()."""
    if _is_torch(generator):
        return generator.initial_seed()
    if not hasattr(generator, "seed") or not is_derivable(generator):
        return None
    state = get_state(generator)
    if isinstance(generator, random.Random):
        return state[1][:_KEY_WORDS]
    return tuple(state["state"]["key"].tolist()) if state["bit_generator"] == "MT19937" else None


def has_only_drawn(generator: Any, origin: Any) -> bool:
    """Returns False if the generator has got a new seed since origin_of()."""
    present = origin_of(generator)
    if type(origin) is not tuple:
        return bool(present == origin)
    twister = random.Random(0)
    twister.setstate((random.Random.VERSION, (*origin, _KEY_WORDS), None))
    for _ in range(_TWISTS_MAX):
        if origin_of(twister) == present:
            return True
        twister.getrandbits(32 * _KEY_WORDS)
    return False


def hidden_generator(library: str) -> Any:
    """Returns None if the library is not imported, or another module has its name."""
    names = getattr(sys.modules.get(library), "__dict__", {})
    found = names.get("default_generator") if library == "torch" else getattr(
        names.get("random"), "__self__", None)
    return found if found is not None and is_generator(type(found)) else None


def import_hidden(library: str) -> Any:
    importlib.import_module(library)
    return hidden_generator(library)


def library_of(generator: Any) -> str:
    """Returns an empty name unless the generator is a hidden one."""
    return next((name for name in LIBRARIES if hidden_generator(name) is generator), "")


def hook_seed(library: str, before: Callable[[], None]) -> None:
    """Reports each seed of a hidden generator, whose state does not show a repeated seed."""
    module, name = LIBRARIES[library]
    original = getattr(sys.modules[module], name)

    @functools.wraps(original)
    def seed(*arguments: Any, **keywords: Any) -> Any:
        before()
        return original(*arguments, **keywords)
    seed.__module__, seed.__qualname__ = module, name  # for pickle
    setattr(sys.modules[module], name, seed)


class Finder:
    """Finds generators at one time. It calls no method of a value, which may change or load it."""

    def __init__(self) -> None:
        self._barren: set[int] = set()  # the ids of objects without a generator

    def in_module(self, module: ModuleType) -> Iterator[tuple[str, Any]]:
        for variable, value in list(vars(module).items()):
            if type(variable) is str and variable[:2] != "__" and type(value) not in _ATOMS:
                yield from self.in_variable(module, variable)

    def in_variable(self, module: ModuleType, variable: str) -> Iterator[tuple[str, Any]]:
        """Yields each generator with a name that holds in all processes."""
        for count, each in enumerate(self.in_values([vars(module).get(variable)], module.__name__)):
            yield f"{module.__name__}.{variable} {count}", each

    def in_values(self, level: list[Any], home: str) -> list[Any]:
        """Also enters the functions and the classes of the module `home`."""
        found: list[Any] = []
        seen: set[int] = set()
        while level:
            if len(level) > _FEW and "torch" not in sys.modules:  # Python tracks the other kinds.
                level = [*filter(gc.is_tracked, level)]
            if len(seen) + len(level) > _MANY and "torch" not in sys.modules and (
                    len(found) >= len(self._alive)
                    and self._alive <= {id(core_of(each)) for each in found}):
                break
            new = dict(zip(map(id, level), level))
            for key in {*filter(seen.__contains__, new), *filter(self._barren.__contains__, new)}:
                del new[key]
            seen.update(new)
            parts: list[Any] = []
            for each in _of_kinds([*new.values()], _is_special):
                del new[id(each)]
                if not is_generator(type(each)):
                    parts += _parts_of(each, home)
                elif not library_of(each):
                    found.append(each)
            level = gc.get_referents(*new.values())
            level += parts
        if not found:
            self._barren |= seen
        return found

    @functools.cached_property
    def _alive(self) -> set[int]:
        """The ids of the cores of all generators that a program may have made."""
        of_tempfile = getattr(sys.modules.get("tempfile"), "_name_sequence", None)
        others = *map(hidden_generator, LIBRARIES), getattr(of_tempfile, "_rng", None)
        cores = [*map(core_of, _of_kinds(gc.get_objects(), is_generator))]
        inner = (getattr(each, "_seed_seq", None) for each in cores)
        return {*map(id, cores)} - {id(core_of(each)) for each in (*others, *inner)}


def _of_kinds(values: list[Any], wants: Callable[[type], bool]) -> Iterable[Any]:
    try:
        kinds = {*filter(wants, set(map(type, values)))}
    except TypeError:  # A metaclass refuses a hash.
        return [each for each in values if wants(type(each))]
    return itertools.compress(values, map(kinds.__contains__, map(type, values))) if kinds else ()


def _is_special(kind: type) -> bool:
    return issubclass(kind, _CODE) or is_generator(kind) or kind.__name__ == "ndarray"


def _parts_of(value: Any, home: str) -> Iterable[Any]:
    kind = type(value)
    if kind is FunctionType and value.__module__ == home:
        return value.__defaults__, value.__kwdefaults__, value.__closure__
    if issubclass(kind, type) and vars(value).get("__module__") == home:
        return [*vars(value).values()]
    if kind.__module__ == "numpy" and kind.__name__ == "ndarray" and value.dtype == object:
        return value.flat  # type: ignore[no-any-return]
    return ()


def _position_of(value: Any) -> object:
    """Does not read the items of an iterator."""
    if type(value).__name__ == "count":
        return repr(value)
    if type(value).__name__ == "cycle":
        return operator.length_hint(value.__reduce__()[1][0])
    return value.__reduce__()[2:] if type(value).__module__ == "itertools" else (
        operator.length_hint(value))


def _is_torch(generator: Any) -> bool:
    return hasattr(type(generator), "initial_seed")


@functools.cache
def _has_cuda() -> bool:
    return bool(sys.modules["torch.cuda"].is_available())


def _bytes_of(state: Any) -> bytes:
    if type(state) is dict:
        return b",".join(map(_bytes_of, state.values()))
    if type(state).__name__ == "Tensor":
        return bytes(state.tolist())
    return bytes(state.tobytes()) if hasattr(state, "tobytes") else pickle.dumps(state, 5)


def _digest(data: bytes) -> int:
    import hashlib  # It would slow the start of each tool.
    return int.from_bytes(hashlib.blake2b(data, digest_size=8).digest(), "little")
