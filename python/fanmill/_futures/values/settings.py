"""Reads and writes the settings of libraries that change results, such as a precision."""
from __future__ import annotations

import contextlib
import contextvars
import functools
import io
import operator
import pickle
import sys
import warnings
from typing import Any, Callable, NamedTuple

import cloudpickle

from . import filters
from .modules import is_loaded

Key = tuple[str, str]  # the module, and the name of its setting
Settings = dict[Key, Any]
Values = dict[str, Any]

# If this is set, submit() sends these settings instead of the present ones.
pinned: contextvars.ContextVar[Settings | None] = contextvars.ContextVar("pinned", default=None)

FILTERS = "warnings", "filters"

_LOCALES = ("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")
_NUMPY_FORMAT = {"precision": 8, "threshold": 1000, "edgeitems": 3, "linewidth": 75,
                 "suppress": False, "sign": "-", "floatmode": "maxprec", "legacy": False}
_PANDAS_FORMAT = ("precision", "max_rows", "max_columns", "max_colwidth", "width")
_XARRAY = {"arithmetic_join": "inner", "keep_attrs": "default"}
_OF_SCREEN = ("backend", "backend_fallback", "interactive")  # a tool has no screen

_numpy_format = operator.itemgetter(*_NUMPY_FORMAT)
_pandas_format = operator.itemgetter(*_PANDAS_FORMAT)
_last_reads: dict[str, tuple[Values, Settings]] = {}  # all values, and the changed ones
_imported: dict[str, object] = {}  # the libraries of on_imported()
_ready: tuple[int, list[tuple[str, Any]]] = 0, []  # behind the number of all modules
_last_style: tuple[Values, Values] = {}, {}  # the rcParams, and their values as settings


class _Library(NamedTuple):
    """Each function takes the module first."""

    read: Callable[[Any], Values]
    write: Callable[[Any, str, Any], object]
    defaults: Callable[[Any], Values]


def of_program() -> Settings:
    """Returns the settings for the calls."""
    found = changed()
    if described := filters.described():
        found[FILTERS] = described
    return found


def changed() -> Settings:
    """Returns the settings of this thread that differ from their defaults."""
    found: Settings = {}
    for name, module in _ready_libraries():
        try:
            values, last = LIBRARIES[name].read(module), _last_reads.get(name)
            if not last or last[0] is not values and last[0] != values:
                defaults = defaults_of(name)
                last = _last_reads[name] = values, {
                    (name, each): value for each, value in values.items()
                    if value != defaults.get(each, value)}
        except Exception:  # it is an unknown version, or another module with this name
            continue
        if last[1]:
            found.update(last[1])
    return found


def is_ready(name: str) -> bool:
    """Returns True if the import of a library has ended. An earlier use may crash the process."""
    module = sys.modules.get(name)
    return _imported.get(name, ...) is module or is_loaded(module) and not getattr(
        vars(module).get("__spec__"), "_initializing", False)


def on_imported(name: str) -> None:
    """An import hook calls this, because Python marks the end of an import only after the hook."""
    _imported[name] = sys.modules.get(name, ...)


def differences(old: Settings, new: Settings) -> list[Key]:
    return [key for key in {**old, **new} if old.get(key, ...) != new.get(key, ...)]


def lasting_changes(old: Settings, new: Settings) -> list[Key]:
    """Leaves out the recursion limit, since a higher one changes no result."""
    return [] if old == new else [key for key in differences(old, new) if key[0] != "sys"]


def name_of(key: Key) -> str:
    name = "style (rcParams)" if key[0] == "matplotlib" else f"setting {key[1]}"
    return f"the {name} of {key[0].lstrip('_')}"


def read(key: Key) -> Any:
    return LIBRARIES[key[0]].read(sys.modules[key[0]])[key[1]]


def write(key: Key, value: Any) -> None:
    with warnings.catch_warnings():  # the program has seen that a setting is deprecated
        warnings.simplefilter("ignore")
        LIBRARIES[key[0]].write(sys.modules[key[0]], key[1], value)


@functools.cache
def defaults_of(name: str) -> Values:
    return LIBRARIES[name].defaults(sys.modules[name])


def _ready_libraries() -> list[tuple[str, Any]]:
    global _ready
    if (last := _ready)[0] != (count := len(sys.modules)):
        present = [name for name in LIBRARIES if name in sys.modules]
        found = [(name, sys.modules.get(name)) for name in present if is_ready(name)]
        last = _ready = count if len(found) == len(present) else 0, found
    return last[1]


def _of_context(context: Any) -> Values:
    return {"prec": context.prec, "rounding": context.rounding, "Emin": context.Emin,
            "Emax": context.Emax, "traps": context.traps.copy()}


def _of_numpy(numpy: Any) -> Values:
    values: Values = numpy.geterr()
    values["printoptions"] = _numpy_format(numpy.get_printoptions())
    return values


def _write_numpy(numpy: Any, name: str, value: Any) -> None:
    if name == "printoptions":
        numpy.set_printoptions(**dict(zip(_NUMPY_FORMAT, value)))
    elif value in ("call", "log") and numpy.geterrcall() is None:
        raise ValueError("the function of seterrcall() does not travel")
    else:
        numpy.seterr(**{name: value})


def _of_matplotlib(matplotlib: Any) -> Values:
    """A value is a pickle, so that only a process with Matplotlib loads it."""
    global _last_style
    last = _last_style
    with contextlib.suppress(ValueError, Warning):  # a value has become an array
        if dict.__eq__(last[0], matplotlib.rcParams):
            return last[1]
    style = {name: value.copy() if type(value) is list else value
             for name, value in dict.items(matplotlib.rcParams)}
    edited = {name: value for name, value in style.items() if last[0].get(name, ...) is not value}
    last = _last_style = style, {**last[1], **_pickled_style(edited)}
    return last[1]


def _write_matplotlib(matplotlib: Any, name: str, pickled: bytes) -> None:
    value = pickle.loads(pickled)
    if name == "image.cmap" and isinstance(value, str) and value not in matplotlib.colormaps:
        raise ValueError(f"the registered colormap {value} does not travel")
    matplotlib.rcParams[name] = value


def _defaults_of_matplotlib(matplotlib: Any) -> Values:
    """A setting of a matplotlibrc has no default, since only some workers may read that file."""
    first = _pickled_style(matplotlib.rcParamsOrig)
    return {name: value if value == first.get(name) else None
            for name, value in _pickled_style(matplotlib.rcParamsDefault).items()}


def _pickled_style(style: Values) -> Values:
    def pickled(value: Any) -> bytes:
        pickler = cloudpickle.CloudPickler(file := io.BytesIO(), 5)
        pickler.fast = True  # equal values then give equal bytes
        with contextlib.suppress(Exception):  # the tool refuses the incomplete pickle, and warns
            pickler.dump(value)
        return file.getvalue()
    return {name: pickled(value) for name, value in dict.items(style) if name not in _OF_SCREEN}


def _of_pandas(pandas: Any) -> Values:
    groups = pandas._config.config._global_config
    return {"mode": groups["mode"].copy(), "future": groups.get("future", {}).copy(),
            "display": dict(zip(_PANDAS_FORMAT, _pandas_format(groups["display"])))}


def _write_pandas(pandas: Any, group: str, options: Values) -> None:
    for name, value in options.items() - _of_pandas(pandas)[group].items():
        pandas.set_option(f"{group}.{name}", value)


def _defaults_of_pandas(pandas: Any) -> Values:
    known = pandas._config.config._registered_options
    defaults = {group: {name: known[f"{group}.{name}"].defval for name in options}
                for group, options in _of_pandas(pandas).items()}
    defaults["display"]["max_columns"] = 0  # a notebook has another default than a tool
    return defaults


@functools.lru_cache(maxsize=1)
def _of_locale(locale: Any, all_names: str) -> Values:
    return {name: locale.setlocale(getattr(locale, name)) for name in _LOCALES}


LIBRARIES = {
    "sys": _Library(
        lambda _: {"recursionlimit": sys.getrecursionlimit()},
        lambda _, name, limit: sys.setrecursionlimit(max(limit, sys.getrecursionlimit())),
        lambda _: {"recursionlimit": 1000}),
    "_locale": _Library(
        lambda locale: _of_locale(locale, locale.setlocale(locale.LC_ALL)),
        lambda locale, name, value: locale.setlocale(getattr(locale, name), value),
        lambda _: dict.fromkeys(_LOCALES, "C")),
    "decimal": _Library(
        lambda decimal: _of_context(decimal.getcontext()),
        lambda decimal, name, value: setattr(decimal.getcontext(), name, value),
        lambda decimal: _of_context(decimal.Context(
            28, decimal.ROUND_HALF_EVEN, -999999, 999999,
            traps=[decimal.InvalidOperation, decimal.DivisionByZero, decimal.Overflow]))),
    "mpmath": _Library(
        lambda mpmath: {"mp": mpmath.mp.prec, "iv": mpmath.iv.prec},
        lambda mpmath, name, value: setattr(getattr(mpmath, name), "prec", value),
        lambda _: {"mp": 53, "iv": 53}),
    "numpy": _Library(
        _of_numpy, _write_numpy,
        lambda _: {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn",
                   "printoptions": _numpy_format(_NUMPY_FORMAT)}),
    "matplotlib": _Library(_of_matplotlib, _write_matplotlib, _defaults_of_matplotlib),
    "xarray": _Library(
        lambda xarray: {name: xarray.core.options.OPTIONS[name] for name in _XARRAY},
        lambda xarray, name, value: xarray.set_options(**{name: value}),
        lambda _: _XARRAY),
    "pandas": _Library(_of_pandas, _write_pandas, _defaults_of_pandas),
    "sklearn": _Library(
        operator.methodcaller("get_config"),
        lambda sklearn, name, value: sklearn.set_config(**{name: value}),
        operator.attrgetter("_config._global_config")),  # set_config() changes only a copy
    "torch": _Library(
        lambda torch: {"default_dtype": str(torch.get_default_dtype()).removeprefix("torch."),
                       "grad_enabled": torch.is_grad_enabled()},
        lambda torch, name, value: torch.set_grad_enabled(value) if name == "grad_enabled"
        else torch.set_default_dtype(getattr(torch, value)),
        lambda _: {"default_dtype": "float32", "grad_enabled": True}),
    "jax": _Library(
        lambda jax: {"jax_enable_x64": jax.config.jax_enable_x64},
        lambda jax, name, value: jax.config.update(name, value),
        lambda _: {"jax_enable_x64": False}),
}
