"""Reads from the source of a module what its import gives to a variable, where that is certain.

This saves most programs the further import of baseline.py.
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
import threading
import warnings
from types import CodeType, FunctionType, ModuleType, SimpleNamespace
from typing import Any, Iterable, Iterator, NamedTuple

from .values.fingerprints import fingerprint
from .values.modules import MISSING, Key, home_of, is_users, stamp_of, value_of
from .values.parts import is_fixed

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)

_SOURCE_BYTES_MAX = 1 << 20
_ALIASES_MAX = 8
_LITERAL = (ast.Constant, ast.Tuple, ast.List, ast.Set, ast.Dict, ast.UnaryOp, ast.BinOp,
            ast.unaryop, ast.operator, ast.Load, ast.Call, ast.keyword)
_MAKERS: dict[str, Any] = {
    "dict": dict, "list": list, "set": set, "frozenset": frozenset, "tuple": tuple, "int": int,
    "float": float, "range": range, "Path": pathlib.Path,
    "pathlib": SimpleNamespace(Path=pathlib.Path), "re": SimpleNamespace(compile=re.compile),
    "threading": SimpleNamespace(Lock=threading.Lock)}
_MAKER_NAMES = {*_MAKERS, "compile", "Lock"}
_PLAIN_DECORATORS = {"staticmethod", "classmethod", "property"}
_MAIN_GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")


class _Literal(NamedTuple):
    checksum: int | None
    is_fixed: bool


class Source:
    def __init__(self, text: bytes = b"", package: str = "") -> None:
        self.text, self._package = text, package
        self._variables: dict[str, Any] = {}
        self._functions: dict[str, list[ast.AST]] = collections.defaultdict(list)

    @functools.cached_property
    def tree(self) -> ast.Module:
        return parse(self.text)

    @functools.cached_property
    def variables(self) -> dict[str, Any]:
        """Has a literal, an alias, a definition, or None for anything else."""
        try:
            self._add_block(self.tree.body, "")
        except (ImportError, RecursionError):
            return dict.fromkeys(self._variables)
        return self._variables

    @functools.cached_property
    def shapes(self) -> set[object]:
        return shapes_in(self.text)

    def _add_block(self, statements: list[ast.stmt], prefix: str) -> None:
        for each in statements:
            if isinstance(each, (ast.ClassDef, *FUNCTIONS)):
                self._add_definition(each, prefix)
            elif isinstance(each, ast.Import):
                for alias in each.names:
                    home = alias.name if alias.asname else alias.name.partition(".")[0]
                    self._bind(prefix + (alias.asname or home), (home, ""))
            elif isinstance(each, ast.ImportFrom) and each.names[0].name != "*":
                home = importlib.util.resolve_name("." * each.level + (each.module or ""),
                                                   self._package)
                for alias in each.names:
                    self._bind(prefix + (alias.asname or alias.name), (home, alias.name))
            elif isinstance(each, (ast.Assign, ast.AnnAssign)) and each.value:
                self._add_effects([each.value], prefix)
                for target in each.targets if isinstance(each, ast.Assign) else [each.target]:
                    self._add_assignment(target, each.value, prefix)
            else:
                self._add_effects(vars(each)["orelse"] if is_main_guard(each) else [each], prefix)

    def _add_definition(self, node: Any, prefix: str) -> None:
        self._add_effects(node.decorator_list, prefix)
        self._functions[node.name].append(node)
        is_plain = _PLAIN_DECORATORS.issuperset(map(ast.unparse, node.decorator_list))
        self._bind(prefix + node.name, node if is_plain or type(node) is ast.ClassDef else None)
        if isinstance(node, ast.ClassDef):
            self._add_block(node.body, f"{prefix}{node.name}.")

    def _add_assignment(self, target: ast.expr, value: ast.expr, prefix: str) -> None:
        if isinstance(target, ast.Name):
            found = self.evaluate(value)
            self._bind(prefix + target.id, None if found is MISSING else _Literal(
                fingerprint(found).checksum, is_fixed(found)))
        elif isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple) and (
                len(target.elts) == len(value.elts)):
            for pair in zip(target.elts, value.elts):
                self._add_assignment(*pair, prefix)
        else:
            self._add_effects([target], prefix)

    def _add_effects(self, code: Iterable[ast.AST], prefix: str) -> None:
        """Drops the variables that this code may change during the import."""
        nodes = [node for each in code for node in ast.walk(each)]
        entered: set[ast.AST] = set()
        for node in nodes:
            names: Iterable[str] = [written_by(node)]
            if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
                names = [prefix + node.id]
            elif isinstance(node, (ast.ClassDef, *FUNCTIONS)):
                names = [prefix + node.name] if node not in entered else []
            elif isinstance(node, ast.alias):
                names = self._variables if node.name == "*" else [node.asname or node.name]
            elif isinstance(node, ast.Name):
                found = self._variables.get(node.id)
                names = (self._variables if node.id in ("globals", "vars", "exec", "setattr")
                         else [node.id] if type(found) is _Literal and not found.is_fixed else [])
                for function in set(self._functions.get(node.id, ())) - entered:
                    entered.add(function)
                    nodes += ast.walk(function)
            self._variables.update(dict.fromkeys(names))

    def evaluate(self, value: ast.expr) -> Any:
        """Also accepts `60 * 60`, `dict(a=1)` and `Path("out")`. Returns MISSING for any other."""
        names = {getattr(node, "id", getattr(node, "attr", type(node).__name__))
                 for node in ast.walk(value)}
        is_by_chance = names & {"Set", "set", "frozenset"} and names & {"list", "tuple", "dict"}
        if not is_by_chance and all(  # Each process has its own order of a set.
                isinstance(node, _LITERAL)
                or getattr(node, "id", getattr(node, "attr", "")) in _MAKER_NAMES
                for node in ast.walk(value)):
            makers = {name: each for name, each in _MAKERS.items()
                      if self._variables.get(name, (name, "")) in ((name, ""), ("pathlib", name))}
            with contextlib.suppress(Exception), warnings.catch_warnings():
                warnings.simplefilter("ignore")
                return eval(compile(ast.Expression(value), "", "eval"),
                            {**makers, "__builtins__": {}})
        return MISSING

    def _bind(self, path: str, value: Any) -> None:
        is_same_import = type(value) is tuple and self._variables.get(path) == value
        self._variables[path] = value if is_same_import or path not in self._variables else None


def is_as_imported(key: Key, value: Any, checksum: int | None) -> bool | None:
    """Returns None if the source does not show the answer."""
    for _ in range(_ALIASES_MAX):
        source = source_of(key[0])
        found = source.variables.get(key[1], MISSING)
        if value is MISSING:
            return True if source.tree.body and found is MISSING else None
        if type(found) is _Literal:
            return found.checksum == checksum
        if isinstance(found, ast.AST):
            return _is_defined_by(found, source, key, value) or None
        if type(found) is not tuple:
            return None
        key, module = (found[0], found[1]), sys.modules.get(found[0])
        if isinstance(value, ModuleType) or not is_users(module):
            is_same = value is (value_of(key) if key[1] else module)
            return is_same and (is_fixed(value) or bool(home_of(value))) or None
    return None


def source_of(name: str) -> Source:
    if not is_users(module := sys.modules.get(name)):
        return Source()
    path = str(vars(module).get("__file__"))
    return _read(path, vars(module).get("__package__") or "", stamp_of(path))


def parse(text: bytes | str) -> ast.Module:
    """Returns an empty tree if an edit has broken the text."""
    with warnings.catch_warnings(), contextlib.suppress(SyntaxError, ValueError, RecursionError):
        warnings.filterwarnings("ignore", module="<literals>")  # The import has reported these.
        return ast.parse(text, "<literals>")
    return ast.Module([], [])


def is_main_guard(node: ast.AST) -> bool:
    return isinstance(node, ast.If) and ast.unparse(node.test) in _MAIN_GUARDS


def written_by(node: ast.AST) -> str:
    """Returns "a.b" for `a.b = 1`, `a.b[0] = 1` and `a.b.append(1)`, and otherwise ""."""
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call) and isinstance(
            node.value.func, ast.Attribute):
        node = node.value.func.value
    elif isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "setdefault":
        node = node.func.value  # type: ignore[attr-defined]
    elif not isinstance(node, (ast.Attribute, ast.Subscript)) or isinstance(node.ctx, ast.Load):
        return ""
    while isinstance(node, ast.Subscript):
        node = node.value
    return ast.unparse(node)


def shape_of(code: CodeType) -> object:
    """Returns the parts of the code that a new comment does not change."""
    constants = (shape_of(each) if type(each) is CodeType else (type(each), each)
                 for each in code.co_consts)
    return code.co_name, code.co_code, code.co_names, *constants


@functools.lru_cache(maxsize=8)
def shapes_in(text: bytes) -> set[object]:
    """Returns the shape of all code in a source, or none if it does not compile."""
    with warnings.catch_warnings(), contextlib.suppress(SyntaxError, ValueError):
        warnings.filterwarnings("ignore", module="<literals>")
        return set(map(shape_of, _nested(compile(text, "<literals>", "exec", dont_inherit=True))))
    return set()


def _nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for each in code.co_consts:
        if type(each) is CodeType:
            yield from _nested(each)


def _is_defined_by(node: Any, source: Source, key: Key, value: Any) -> bool:
    if isinstance(node, ast.ClassDef):
        return isinstance(value, type) and (value.__module__, value.__qualname__) == key
    kinds = [ast.unparse(each) for each in node.decorator_list]
    if kinds == [type(value).__name__]:
        value = value.fget if type(value) is property else value.__func__
    if type(value) is not FunctionType or (value.__module__, value.__qualname__) != key or (
            vars(value) or value.__code__.co_freevars not in ((), ("__class__",))):
        return False
    given = [*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()]
    written = [*node.args.defaults, *filter(None, node.args.kw_defaults)]
    return shape_of(value.__code__) in source.shapes and (
        not given and not written
        or fingerprint(given).checksum == fingerprint([*map(source.evaluate, written)]).checksum)


@functools.lru_cache(maxsize=256)
def _read(path: str, package: str, stamp: object) -> Source:
    with contextlib.suppress(Exception), open(path, "rb") as file:
        if len(text := file.read(_SOURCE_BYTES_MAX)) < _SOURCE_BYTES_MAX:
            return Source(text, package)
    return Source()
