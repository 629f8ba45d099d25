"""Decides which of the program's assignments to a module travel to the calls.

A variable qualifies if its module's source sets it once, to a literal. Every host then starts with
the same value, so another value comes from the program. `DEVICE = find_gpu()` stays the host's own.
"""
from __future__ import annotations

import ast
import collections
import contextlib
import functools
import importlib.util
import pathlib
import re
import sys
import warnings
from types import FunctionType
from typing import Any, Callable, Container, Iterable, Iterator, Sequence

from .values import plain
from .values.modules import Key, is_users, stamp_of, value_of

_SOURCE_BYTES_MAX = 1 << 20
_LITERAL_BYTES_MAX = 2048  # each call checks such a variable, even if it never changes
_ALIASES_MAX = 8
_LITERAL = (ast.Constant, ast.Tuple, ast.List, ast.Set, ast.Dict, ast.UnaryOp, ast.BinOp,
            ast.unaryop, ast.operator, ast.Load, ast.Call, ast.keyword)
_MAKERS = {"dict": dict, "list": list, "set": set, "float": float, "Path": pathlib.Path,
           "pathlib": pathlib}
# A start time has one of these in place of a literal, so that the program's value travels.
_DATE, _STOPWATCH = plain.dump("a date"), plain.dump("a stopwatch")
_CLOCKS = {"time": _DATE, "now": _DATE, "utcnow": _DATE,
           "monotonic": _STOPWATCH, "perf_counter": _STOPWATCH, "default_timer": _STOPWATCH}
_CLOCK = re.compile(rf"(?:\w+\.)*({'|'.join(_CLOCKS)})(?:_ns)?\([\w.=]*\)")
_MAIN_GUARD = "__name__ == '__main__'"
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)


class OwnVariables:
    """The variables that each process sets itself, because it runs these functions.

    `unfit` are the variables of the functions whose present values cannot travel.
    """

    def __init__(self, functions: Iterable[FunctionType], unfit: Iterable[Key]) -> None:
        self._unfit = unfit
        self._functions: dict[str, set[str]] = collections.defaultdict(set)
        for each in functions:
            self._functions[each.__globals__["__name__"]].add(each.__code__.co_name)
        self._names_in = functools.cache(self._find_names)

    def __contains__(self, key: Any) -> bool:
        return _short(key)[1] in self._names_in(key[0])

    def stranded(self, withheld: Iterable[Key]) -> Iterator[Key]:
        """Yields the variables whose assigned value is unfit, or that a Choice has withheld."""
        source_of = functools.cache(_source_of)
        for key in sorted([*self._unfit, *withheld]):
            if "." not in key[1] and (literal := _literal_of(key, source_of)) and (
                    plain.is_atom(literal[1])):
                yield key

    def _find_names(self, module: str) -> set[str]:
        """A flag such as `_loaded = True` would keep a process from loading its own model."""
        source_of = functools.cache(_source_of)
        source, names = source_of(module), set()
        changed = {name: source.changed_by[name] for name in self._functions.get(module, ())}
        candidates = set().union(*changed.values())
        unfit = {_short(key)[1] for key in self._unfit if key[0] == module
                 and _short(key)[1] in candidates and _literal_of(key, source_of)}
        for name, each in changed.items():
            names |= each if each & unfit else source.assigned_by[name]
        return names


class Choice:
    """`values` are the plain variables that some calls use. Those in one of `own` do not travel."""

    def __init__(self, values: dict[Key, Any], own: Sequence[Container[Key]]) -> None:
        self.assignments: plain.Assignments = {}
        self.watched: list[Key] = []  # a change must not go unnoticed
        self.withheld: list[Key] = []  # these were assigned, but each process sets them itself
        source_of = functools.cache(_source_of)
        outline_of = functools.cache(functools.partial(_source_of, is_outline=True))
        for key, value in values.items():
            if (literal := _literal_of(key, outline_of)) and (present := plain.dump(value)):
                self.watched.append(key)
                if present == literal[1] or not (literal := _literal_of(key, source_of)):
                    continue
                origin, first = literal
                if origin[1] in source_of(origin[0]).flags or any(key in each for each in own):
                    self.withheld.append(key)
                else:
                    self.assignments[key] = origin, (
                        plain.for_this_host(present) if first is _STOPWATCH else present)


class _Source:
    """An outline skips the functions, which saves most of the time. It may have more literals."""

    def __init__(self, text: bytes = b"", package: str = "", is_outline: bool = False) -> None:
        self.variables: dict[str, bytes | Key | None] = {}  # a literal, an alias, or anything else
        # These have the names of variables by the name of a function.
        self.assigned_by: dict[str, set[str]] = collections.defaultdict(set)
        self.changed_by: dict[str, set[str]] = collections.defaultdict(set)  # in any way
        self.flags: set[str] = set()  # each records that this process has run a setup
        self._package = package
        tree = _tree_of(text) if text else ast.Module([], [])
        for node in () if is_outline else ast.walk(tree):
            if isinstance(node, _FUNCTIONS):
                self._add_function(node)
        self._add_block(tree.body, "")
        for name, first in self.variables.items():
            if first in (_DATE, _STOPWATCH) and not _only_measures(name, tree):
                self.variables[name] = None

    def _add_function(self, function: ast.FunctionDef | ast.AsyncFunctionDef) -> None:
        name, nodes = function.name, list(ast.walk(function))
        declared = {each for node in nodes if isinstance(node, ast.Global) for each in node.names}
        self.flags.update(declared and declared.intersection(_flags_of(function.body, nodes)))
        counters = {node.target for node in nodes if isinstance(node, ast.AugAssign)}
        for node in nodes:
            if isinstance(getattr(node, "ctx", None), ast.Store) and node not in counters:
                if isinstance(node, ast.Name) and node.id in declared:
                    self.assigned_by[name].add(node.id)
                elif isinstance(node, ast.Attribute) and getattr(node.value, "id", "") != "self":
                    self.assigned_by[name].add(node.attr)
                elif isinstance(node, ast.Subscript) and isinstance(node.slice, ast.Constant):
                    self.assigned_by[name].add(_changed_by(node).rpartition(".")[2])
            elif isinstance(node, ast.Expr):  # such as `done.add(name)`
                self.assigned_by[name].add(_changed_by(node).rpartition(".")[2])
        self.changed_by[name].update(declared, self.assigned_by[name], (
            path.rpartition(".")[2] for path in map(_changed_by, nodes)))

    def _add_block(self, statements: list[ast.stmt], prefix: str) -> None:
        for each in statements:
            if isinstance(each, ast.ClassDef):
                self._add_block(each.body, f"{prefix}{each.name}.")
            elif isinstance(each, ast.ImportFrom) and each.names[0].name != "*":
                home = importlib.util.resolve_name("." * each.level + (each.module or ""),
                                                   self._package)
                for alias in each.names:
                    self._bind(prefix + (alias.asname or alias.name), (home, alias.name))
            elif isinstance(each, (ast.Assign, ast.AnnAssign)) and each.value:
                self._add_effects(each.value, prefix)
                self._drop_shared([each.value, *getattr(each.value, "args", ())])
                for target in each.targets if isinstance(each, ast.Assign) else [each.target]:
                    self._add_assignment(target, each.value, prefix)
            elif isinstance(each, _FUNCTIONS):
                self._drop_shared([*each.args.defaults, *each.args.kw_defaults])
            elif not (isinstance(each, ast.If) and ast.unparse(each.test) == _MAIN_GUARD):
                self._add_effects(each, prefix)

    def _add_assignment(self, target: ast.expr, value: ast.expr, prefix: str) -> None:
        if isinstance(target, ast.Name):
            self._bind(prefix + target.id, _literal(value))
        elif isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple) and (
                len(target.elts) == len(value.elts)):
            for pair in zip(target.elts, value.elts):
                self._add_assignment(*pair, prefix)
        else:
            self._add_effects(target, prefix)

    def _add_effects(self, code: ast.AST, prefix: str) -> None:
        """Drops the variables that this code may change during the import."""
        for node in ast.walk(code):
            names: Iterable[str] = [_changed_by(node)]
            if isinstance(node, ast.Name):
                names = (self.changed_by[node.id] if isinstance(node.ctx, ast.Load)
                         else [prefix + node.id])
            elif isinstance(node, ast.alias):
                names = self.variables if node.name == "*" else [node.asname or node.name]
            self.variables.update(dict.fromkeys(names))

    def _drop_shared(self, nodes: Iterable[ast.AST | None]) -> None:
        """Another object may hold a container that these nodes name, and would keep the old one."""
        for name in (node.id for node in nodes if isinstance(node, ast.Name)):
            if isinstance(found := self.variables.get(name), bytes) and not plain.is_atom(found):
                self.variables[name] = None

    def _bind(self, path: str, value: bytes | Key | None) -> None:
        self.variables[path] = None if path in self.variables else value


def options_of(module: str) -> Iterator[str]:
    """Yields the paths of the literal variables that can travel to any code, unlike a cache."""
    source = _source_of(module)
    changed = set().union(*source.changed_by.values())
    for path, first in source.variables.items():
        if isinstance(first, bytes) and first not in _CLOCKS.values() and path not in source.flags:
            is_state = path.rpartition(".")[2] in changed and (
                first == plain.dump(None) or not plain.is_atom(first))
            if not is_state and plain.dump(value_of((module, path))):
                yield path


def _literal_of(key: Key, source_of: Callable[[str], _Source]) -> tuple[Key, bytes] | None:
    """Follows `from config import LIMIT` to the variable that has the literal."""
    for _ in range(_ALIASES_MAX):
        found = source_of(key[0]).variables.get(key[1])
        if not isinstance(found, tuple):
            return (key, found) if found else None
        key = found
    return None


def _source_of(name: str, is_outline: bool = False) -> _Source:
    if not is_users(sys.modules.get(name)):
        return _Source()
    spec: Any = sys.modules[name].__spec__
    return _parse(spec.origin, spec.parent, stamp_of(spec.origin), is_outline)


@functools.lru_cache(maxsize=4096)
def _parse(path: str, package: str, stamp: object, is_outline: bool) -> _Source:
    with contextlib.suppress(Exception), open(path, "rb") as file:  # an edit may have broken it
        if len(text := file.read(_SOURCE_BYTES_MAX)) < _SOURCE_BYTES_MAX:
            return _Source(text, package, is_outline)
    return _Source()


def _tree_of(text: bytes) -> ast.Module:
    with warnings.catch_warnings():  # the import has already reported an invalid escape
        warnings.filterwarnings("ignore", module="<literals>")
        return ast.parse(text, "<literals>")


def _literal(value: ast.expr) -> bytes | None:
    """Also accepts `60 * 60`, `dict(a=1)` and `Path("out")`."""
    if isinstance(value, ast.Call) and (clock := _CLOCK.fullmatch(ast.unparse(value))):
        return _CLOCKS[clock[1]]
    if all(isinstance(node, _LITERAL) or getattr(node, "id", getattr(node, "attr", "")) in _MAKERS
           for node in ast.walk(value)):
        with contextlib.suppress(Exception):  # the module may have another class named Path
            made = eval(compile(ast.Expression(value), "", "eval"), dict(_MAKERS))
            return plain.dump(made, _LITERAL_BYTES_MAX)
    return None


def _only_measures(name: str, tree: ast.Module) -> bool:
    """A time that serves as a seed or in a file's name has to stay that of each process."""
    uses, operands = set(), set()
    for node in ast.walk(tree):
        match node:
            case ast.Name(found, ast.Load()) if found == name:
                uses.add(node)
            case ast.BinOp(_, ast.Sub(), start):
                operands.add(start)
            case ast.Compare(left, _, others):
                operands.update(getattr(each, "left", each) for each in (left, *others))
    return bool(uses) and uses <= operands


def _flags_of(body: list[ast.stmt], nodes: list[ast.AST]) -> Iterator[str]:
    """Yields the names that a function sets to True beside other work, always or after a test."""
    if any(isinstance(node, ast.Call) or _changed_by(node) for node in nodes):
        tested: set[str] = set()
        for node in sorted(nodes, key=lambda each: getattr(each, "lineno", 0)):
            match node:
                case ast.If(test):
                    tested.update(getattr(each, "id", "") for each in ast.walk(test))
                case ast.Assign([ast.Name(name)], ast.Constant(True)) if (
                        name in tested or node in body):
                    yield name


def _changed_by(node: ast.AST) -> str:
    """Returns "a.b" for `a.b = 1`, `a.b[0] = 1` and `a.b.append(1)`, and otherwise ""."""
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call) and isinstance(
            node.value.func, ast.Attribute):
        node = node.value.func.value
    elif not isinstance(node, (ast.Attribute, ast.Subscript)) or isinstance(node.ctx, ast.Load):
        return ""
    while isinstance(node, ast.Subscript):
        node = node.value
    return ast.unparse(node)


def _short(key: Key) -> Key:
    """Drops the name of a class, because a method may call it `cls`."""
    return key[0], key[1].rpartition(".")[2]
