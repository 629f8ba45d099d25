"""Reads and writes the settings of libraries that change results, such as a precision."""
from __future__ import annotations

import contextvars
import functools
import operator
import sys
import warnings
from typing import Any, Callable, NamedTuple

from .modules import is_loaded

Key = tuple[str, str]  # the module, and the name of its setting
Settings = dict[Key, Any]
Values = dict[str, Any]

# If this is set, submit() sends these settings instead of the present ones.
pinned: contextvars.ContextVar[Settings | None] = contextvars.ContextVar("pinned", default=None)

_LOCALES = ("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")


class _Library(NamedTuple):
    """Each function takes the module first."""

    read: Callable[[Any], Values]
    write: Callable[[Any, str, Any], object]
    defaults: Callable[[Any], Values]


def changed() -> Settings:
    """Returns the settings of this thread that differ from their defaults."""
    found: Settings = {}
    for name, module, read_all in _loaded(len(sys.modules)):
        try:
            values, defaults = read_all(module), defaults_of(name)
        except (AttributeError, KeyError):  # its import has not ended
            continue
        if values != defaults:
            found.update(((name, each), value) for each, value in values.items()
                         if value != defaults.get(each, value))
    return found


def differences(old: Settings, new: Settings) -> list[Key]:
    return [key for key in {**old, **new} if old.get(key, ...) != new.get(key, ...)]


def read(key: Key) -> Any:
    return LIBRARIES[key[0]].read(sys.modules[key[0]])[key[1]]


def write(key: Key, value: Any) -> None:
    with warnings.catch_warnings():  # the program has seen that a setting is deprecated
        warnings.simplefilter("ignore")
        LIBRARIES[key[0]].write(sys.modules[key[0]], key[1], value)


@functools.cache
def defaults_of(name: str) -> Values:
    return LIBRARIES[name].defaults(sys.modules[name])


@functools.lru_cache(maxsize=1)
def _loaded(module_count: int) -> list[tuple[str, Any, Callable[[Any], Values]]]:
    return [(name, module, library.read) for name, library in LIBRARIES.items()
            if is_loaded(module := sys.modules.get(name))]


def _of_context(context: Any) -> Values:
    return {"prec": context.prec, "rounding": context.rounding, "Emin": context.Emin,
            "Emax": context.Emax, "traps": context.traps.copy()}


def _of_pandas(pandas: Any) -> Values:
    groups = pandas._config.config._global_config
    return {"mode": groups["mode"].copy(), "future": groups.get("future", {}).copy()}


def _write_pandas(pandas: Any, group: str, options: Values) -> None:
    for name, value in options.items() - _of_pandas(pandas)[group].items():
        pandas.set_option(f"{group}.{name}", value)


def _defaults_of_pandas(pandas: Any) -> Values:
    known = pandas._config.config._registered_options
    return {group: {name: known[f"{group}.{name}"].defval for name in options}
            for group, options in _of_pandas(pandas).items()}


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
        operator.methodcaller("geterr"),
        # The function of seterrcall() does not travel.
        lambda numpy, name, way: numpy.seterr(**{name: "warn" if way in ("call", "log") else way}),
        lambda _: {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}),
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
