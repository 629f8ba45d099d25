"""Reads from the program's source which code sets a variable, and from what.

It knows a variable by its last name, because a method may call its class `cls`.
"""
from __future__ import annotations

import ast
import collections
import functools
import re
import sys
from typing import Any, Iterable, Iterator

from .._sources import program_texts
from .literals import FUNCTIONS, Source, is_main_guard, source_of, written_by
from .values.modules import Key, is_users, value_of

# An import that calls one of these gives each process a value of its own on purpose.
OF_PROCESS = frozenset({"getpid", "current_process", "mkdtemp", "mkstemp", "TemporaryDirectory",
                        "NamedTemporaryFile"})
STOPWATCHES = frozenset({"monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns",
                         "default_timer"})
# Two imports that call one of these may agree by chance, and differ from a third.
UNSTEADY = frozenset({"time", "strftime", "ctime", "asctime", "now", "utcnow", "today", "localtime",
                      "gmtime", "random", "choice", "randint", "randrange", "shuffle", "integers"})

_MESSAGES = {"print", "logging", "warnings"}
_ADDING = {"add", "append", "extend", "insert"}
_READ_NODES = (ast.stmt, ast.Name, ast.Attribute, ast.Subscript, ast.Call, ast.IfExp)
_ASSIGNMENT = re.compile(rb"\b(\w+)\.(\w+) *[-+*/|]?=(?!=)")


class Writers:
    """The functions of one module. Each table has the names of variables by that of a function."""

    def __init__(self, source: Source) -> None:
        self.sets: dict[str, set[str]] = collections.defaultdict(set)  # A mere reset is no entry.
        self.adds: dict[str, set[str]] = collections.defaultdict(set)  # A second run adds again.
        self.fills: dict[str, set[str]] = collections.defaultdict(set)  # after a test, as a cache
        # These record that the function has changed its process, as `is_ready = True` does.
        self.flags: dict[str, set[str]] = collections.defaultdict(set)
        self.lazy_attributes: set[str] = set()  # The methods fill these in their object.
        self._tree = source.tree
        self._imported: set[str] = set()
        self._nodes: dict[str, list[ast.AST]] = collections.defaultdict(list)
        for node in _statements_in(source.tree):
            if isinstance(node, FUNCTIONS):
                self._nodes[node.name] += (each for each in ast.walk(node)
                                           if isinstance(each, _READ_NODES))
            elif isinstance(node, (ast.Import, ast.ImportFrom)):
                self._imported.update((alias.asname or alias.name).partition(".")[0]
                                      for alias in node.names)
        for name, nodes in self._nodes.items():
            self._add_function(name, nodes)

    @functools.cached_property
    def inputs(self) -> dict[str, set[str]]:
        """Has the names from which the import computes each variable, also through others."""
        direct: dict[str, set[str]] = collections.defaultdict(set)
        for name, nodes in self._nodes.items():
            direct[name] |= _names_in(nodes)
        for statement in _import_statements(self._tree.body):
            nodes = list(ast.walk(statement))
            used = _names_in(each for each in nodes
                             if isinstance(getattr(each, "ctx", None), ast.Load))
            for name in {*(each.id for each in nodes
                           if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store)),
                         *(each for function in used for each in self.sets.get(function, ()))}:
                direct[name] |= used
        return _Closure(direct)

    def _add_function(self, name: str, nodes: list[Any]) -> None:
        declared = {each for node in nodes if isinstance(node, ast.Global) for each in node.names}
        tested = _names_in(inner for node in nodes if isinstance(node, (ast.If, ast.IfExp, ast.Try))
                           for inner in ast.walk(vars(node).get("test") or vars(node)["body"][0]))
        resets = {target for node in nodes if isinstance(node, ast.Assign) and (
            repr(getattr(node.value, "value", 1)) in ("None", "False")) for target in node.targets}
        for node in nodes:
            path = written_by(node)
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
                path = node.id if node.id in declared else ""
            if not path or node in resets:
                continue
            short = path.rpartition(".")[2]
            if path == f"self.{short}" and isinstance(node, ast.Attribute):
                self.lazy_attributes |= {short} & tested
                continue
            self.sets[name].add(short)
            if short in tested or isinstance(node, ast.Call):
                self.fills[name].add(short)
            if type(node) is ast.Expr and vars(node)["value"].func.attr in _ADDING:
                self.adds[name].add(short)
        if "getpid" in _names_in(nodes):
            self.flags[name] = set(self.fills[name])
        elif (flags := set(_flags_in(nodes)) & self.sets[name] | self.adds[name] & tested) and (
                self._changes_process(name, set())):
            self.flags[name] = flags

    def _changes_process(self, function: str, seen: set[str]) -> bool:
        """Returns True if the function calls a library only for its effect, or writes to one."""
        seen.add(function)
        for node in self._nodes[function]:
            root = re.split(r"\W", written_by(node))[0]
            if isinstance(node, ast.Expr) and (name := getattr(
                    getattr(node.value, "func", None), "id", "")):
                if name not in _MESSAGES and name not in seen and (
                        name not in self._nodes or self._changes_process(name, seen)):
                    return True
            elif root in self._imported - _MESSAGES:
                return True
        return False


class _Closure(dict[str, set[str]]):
    def __init__(self, direct: dict[str, set[str]]) -> None:
        self._direct = direct

    def __missing__(self, name: str) -> set[str]:
        queue, found = [name], set[str]()
        for each in queue:
            queue += self._direct.get(each, found) - found
            found |= self._direct.get(each, found)
        return self.setdefault(name, found)


def writers_of(module: str) -> Writers:
    return _writers_of(source_of(module))


def is_computed_from(key: Key, names: frozenset[str]) -> bool:
    """Returns True if the import uses one of the names to compute the variable."""
    return _mentions(source_of(key[0]), names) and not names.isdisjoint(
        writers_of(key[0]).inputs[short_name(key)])


def is_cache(key: Key) -> bool:
    return any(short_name(key) in names for names in writers_of(key[0]).fills.values())


def short_name(key: Key) -> str:
    return key[1].rpartition(".")[2]


def assignments_in_program() -> set[tuple[int, str]]:
    """Returns the id of the module or class, and the name, for each `config.LIMIT = ...`."""
    found: set[tuple[int, str]] = set()
    for name, module in list(sys.modules.items()):
        if name == "__main__" or is_users(module):
            marks = vars(module).get("__spec__"), len(vars(module).get("_ih", ()))
            for owner, attribute in _assignments_in(name, id(marks[0]), marks[1]):
                found.update((id(each), attribute)
                             for each in (value_of((name, owner)), sys.modules.get(owner)))
    return found


@functools.lru_cache(maxsize=4096)
def _assignments_in(module: str, *version: int) -> set[tuple[str, str]]:
    return {(owner.decode(), name.decode()) for text in program_texts([module])
            for owner, name in _ASSIGNMENT.findall(re.sub(rb"#.*", b"", text))}


@functools.lru_cache(maxsize=1024)
def _mentions(source: Source, names: frozenset[str]) -> bool:
    return bool(re.search(rf"\b({'|'.join(names)})\(".encode(), source.text))


_writers_of = functools.lru_cache(maxsize=256)(Writers)


def _flags_in(nodes: list[Any]) -> Iterator[str]:
    """Yields the names that a function sets to True, always or after a test of them."""
    tested: set[str] = set()
    for node in sorted(nodes, key=lambda each: getattr(each, "lineno", 0)):
        if isinstance(node, ast.If):
            tested |= _names_in(ast.walk(node.test))
        elif isinstance(node, ast.Assign) and getattr(node.value, "value", None) is True:
            names = _names_in(node.targets)
            yield from names if node in nodes[0].body else names & tested


def _statements_in(node: ast.AST) -> Iterator[ast.AST]:
    for each in ast.iter_child_nodes(node):
        if not isinstance(each, ast.expr):
            yield each
            yield from _statements_in(each)


def _import_statements(body: list[ast.stmt]) -> Iterator[ast.stmt]:
    for each in body:
        if isinstance(each, ast.ClassDef):
            yield from _import_statements(each.body)
        elif not (isinstance(each, FUNCTIONS) or is_main_guard(each)):
            yield each


def _names_in(nodes: Iterable[Any]) -> set[str]:
    return {node.id if isinstance(node, ast.Name) else node.attr for node in nodes
            if isinstance(node, (ast.Name, ast.Attribute))}
