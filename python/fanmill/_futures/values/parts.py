"""Takes a value apart, without the parts that differ between processes with equal values."""
from __future__ import annotations

import contextlib
import copyreg
import functools
import logging
import re
import sys
from types import (BuiltinFunctionType, CodeType, FunctionType, MappingProxyType,
                   MemberDescriptorType, MethodType, ModuleType)
from typing import Any

from .code import captured, read_code
from .handles import is_handle
from .modules import home_of, is_of_script, is_users

_FIXED = frozenset({int, float, bool, type(None), str, bytes, re.Pattern})
_CACHED = type(functools.cache(int))
_PRINTABLE = ("pathlib", "datetime", "decimal", "fractions", "uuid")
# Dataclasses, the models of Pydantic and the estimators of scikit-learn have one of these.
_MARKS_OF_SETTINGS = ("__dataclass_fields__", "__pydantic_fields__", "get_params")
_NAMESPACES = ("SimpleNamespace", "Namespace")
_WRAPPED = ("__func__", "fget", "__wrapped__", "func")
_PYDANTIC_STATE = ("__pydantic_extra__", "__pydantic_private__")
# A library fills such attributes by itself, also when the program only reads its object.
_RECORD = re.compile(r"_(.*cache|has_|.*_id$)|prog$")


class Unreadable(Exception):
    """pickle refuses the object, or it belongs to its process."""


class Attributes(dict[Any, Any]):
    """The order of these entries does not count."""


def is_code(value: Any) -> bool:
    return type(value) is FunctionType or _inner_of(value) is not None


def is_cached(value: Any) -> bool:
    return type(value) is _CACHED


def is_fixed(value: Any) -> bool:
    """Returns True if the fingerprint of this very object cannot change."""
    kind = type(value)
    if kind in (tuple, frozenset):
        return _FIXED.issuperset(map(type, value))
    if kind is FunctionType:
        return not (value.__closure__ or vars(value) or value.__kwdefaults__
                    or is_of_script(value)) and is_fixed(value.__defaults__)
    if issubclass(kind, type):
        return not is_of_script(value)
    return kind in _FIXED or issubclass(kind, (ModuleType, logging.Logger)) or (
        kind.__module__.startswith("pathlib"))


def is_own(kind: type) -> bool:
    return is_users(sys.modules.get(kind.__module__))


def has_settings(kind: Any) -> bool:
    """Returns True if the attributes are the whole value: of settings, or of a user's class."""
    return kind.__name__ in _NAMESPACES or (
        (kind.__new__ is object.__new__ or type(kind.__new__) is FunctionType)
        and not issubclass(kind, type)
        and (is_own(kind) or any(hasattr(kind, mark) for mark in _MARKS_OF_SETTINGS)))


def attributes_of(value: Any) -> Attributes:
    """Does not run the code of a proxy."""
    found = Attributes()
    with contextlib.suppress(AttributeError, TypeError):
        found.update(object.__getattribute__(value, "__dict__"))
    for base in type(value).__mro__:
        for name, slot in vars(base).items() if vars(base).get("__slots__") else ():
            if type(slot) is MemberDescriptorType:
                with contextlib.suppress(AttributeError):
                    found[name] = slot.__get__(value)
    return found


def parts_of(value: Any) -> Any:
    """Returns the parts of code and of settings, and None for an object of another kind."""
    kind = type(value)
    package = kind.__module__.partition(".")[0]
    if kind is FunctionType:
        return _of_function(value)
    if kind is CodeType:
        return value.co_code, value.co_names, value.co_consts
    if kind in (MethodType, BuiltinFunctionType):
        return getattr(value, "__func__", value.__name__), value.__self__
    if kind is MappingProxyType:
        return Attributes(value)
    if (inner := _inner_of(value)) is not None:
        return inner, getattr(value, "args", ()), getattr(value, "keywords", ())
    if has_settings(kind):
        state = attributes_of(value)
        if not is_own(kind) and kind.__name__ not in _NAMESPACES:
            state = _without_caches(kind, state)
        return kind, Attributes((name, each) for name, each in state.items()
                                if name[:2] != "__" or name in _PYDANTIC_STATE)
    if package == "pandas" and kind.__name__ == "DataFrame":  # a mere read may merge its blocks
        return value.columns, value.index, value.attrs, [each.array for _, each in value.items()]
    return str(value) if package in _PRINTABLE else None


def reduced(value: Any) -> Any:
    """Returns the parts that pickle would write, without the caches."""
    kind: Any = type(value)
    if is_handle(kind):
        raise Unreadable
    try:
        if callable(value) and (hasattr(kind, "__wrapped__")
                                or "__wrapped__" in attributes_of(value)):
            return value.__wrapped__  # a decorator, such as a compiler, has records of its process
        reduce = copyreg.dispatch_table.get(kind)
        parts = reduce(value) if reduce else kind.__reduce_ex__(value, 4)
    except Exception:
        raise Unreadable from None
    if isinstance(parts, str):
        return parts
    arguments, state, items, pairs = (*parts, None, None, None)[1:5]
    if type(state) is dict:
        state = _without_caches(kind, state)
    return arguments, state, items and list(items), pairs and dict(pairs)


def arrays_of(value: Any) -> list[Any] | None:
    """Returns NumPy's arrays for an array or a tensor, whose pickle would have its address."""
    kind = type(value)
    if kind.__module__ == "numpy" and hasattr(kind, "flat"):
        return [value]
    if kind.__module__.startswith("torch") and hasattr(kind, "data_ptr") and hasattr(kind, "numpy"):
        with contextlib.suppress(Exception):
            tensors = [value.detach().cpu()]
            if "sparse" in str(value.layout):
                sparse = tensors[0].to_sparse().coalesce()
                tensors = [sparse.indices(), sparse.values()]
            tensors.append(tensors[0].new_tensor([value.requires_grad, *value.shape]))
            return [(each.float() if "bfloat" in str(each.dtype) else each).numpy()
                    for each in tensors]
    return None


def _of_function(function: FunctionType) -> Any:
    """The code of a library counts only if the library has made the function at run time."""
    name = function.__globals__.get("__name__", "")
    if name == "functools" and "registry" in vars(function):  # singledispatch also has a cache
        return vars(function)["registry"]
    if is_of_script(function):
        return (function.__code__, Attributes(vars(function)),
                list(captured(function, read_code(function.__code__)[0])))
    if not is_users(sys.modules.get(name)) and (
            home_of(function) or "__wrapped__" in vars(function)):
        return name, function.__qualname__, Attributes(vars(function))
    cells = []
    for cell in function.__closure__ or ():
        with contextlib.suppress(ValueError):  # the variable has no value yet
            cells.append(cell.cell_contents)
    return (function.__code__, function.__defaults__, function.__kwdefaults__, cells,
            Attributes(vars(function)))


def _inner_of(value: Any) -> Any:
    """Returns the function inside a method, a property, a cache or a partial, or else None."""
    if type(value).__module__ in ("builtins", "functools") and not isinstance(
            value, (type, ModuleType)):
        for name in _WRAPPED:
            if (inner := getattr(value, name, None)) is not None:
                return inner
    return None


def _without_caches(kind: type, state: dict[Any, Any]) -> Attributes:
    """A cached property stores its value under its own name."""
    return Attributes((name, each) for name, each in state.items() if type(name) is not str or not (
        _RECORD.match(name) or name in _cached_properties(kind)))


@functools.lru_cache(maxsize=256)
def _cached_properties(kind: type) -> set[str]:
    return {name for base in kind.__mro__ for name, each in vars(base).items()
            if "cache" in type(each).__name__.lower() and hasattr(type(each), "__get__")}
