"""Finds differences between a function in the client and the same function in a tool.

A tool imports the function's file again. That file may have changed since the client imported it,
and the client may have set variables that the import does not set.
"""
from __future__ import annotations

import ast
import dis
import functools
import inspect
import numbers
import os
import reprlib
import sys
from importlib.machinery import SourceFileLoader
from types import CodeType, FunctionType, MethodType
from typing import Any, Iterator

from ._errors import Error
from ._function import FILE_VARIABLE, fingerprint
from ._system import is_recent
from ._warnings import warn_at

_GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")
_CONSTANT_PARTS = (ast.Constant, ast.BinOp, ast.UnaryOp, ast.operator, ast.unaryop)
_SCALARS = (numbers.Number, str, bytes, type(None), type(...))
_warned: set[tuple[str, str]] = set()


def pin_file(function: Any) -> dict[str, str]:
    """Returns the variable with which a tool refuses another version of the function's file."""
    module = sys.modules[function.__module__]
    path = getattr(module, "__file__", None) or ""
    if not os.path.isfile(path) or (module.__spec__ and not path.endswith(".py")):
        return {}
    with open(path, "rb") as file:
        text = file.read()
    codes, reads = _reach(function, vars(module))
    # An import hook or a decorator may rewrite code, so only a recent file is compared.
    if type(module.__loader__) is SourceFileLoader and is_recent(path):
        if not set(map(_shape, codes)) <= _shapes(text):
            raise Error(f"{path} has changed since this program imported it, so the tasks would "
                        "run other code: start the program again, or reload the module")
    constants = _constants(text, function.__qualname__.split(".")[0]) if reads else {}
    for name in reads & constants.keys():
        value, line = constants[name]
        own = vars(module).get(name, value)
        is_same = isinstance(own, _SCALARS) and (own == value or own != own and value != value)
        if not is_same and (path, name) not in _warned:
            warning = (
                f"{name} is {reprlib.repr(value)} in the tasks, but {reprlib.repr(own)} in this "
                "program, because each worker imports the file again: pass the value in the items")
            warn_at(warning, (path, line, module.__name__))
            _warned.add((path, name))
    return {FILE_VARIABLE: fingerprint(os.path.abspath(path), text)}


def _reach(function: Any, variables: dict[str, Any]) -> tuple[set[CodeType], set[str]]:
    """Returns the code in one module that the function uses, and the globals that it reads."""
    codes: set[CodeType] = set()
    reads: set[str] = set()
    values, seen = [function], set()
    for value in values:
        if id(value) in seen:
            continue
        seen.add(id(value))
        values.append(inspect.getattr_static(value, "__wrapped__", None))
        if type(value) is MethodType:
            values.append(value.__func__)
        elif issubclass(type(value), type) and value.__module__ == variables["__name__"]:
            values += vars(value).values()
        elif type(value) is FunctionType and value.__code__.co_filename == variables["__file__"]:
            codes.add(value.__code__)
            reads |= (names := _globals_read(value.__code__))
            values += map(variables.get, names)
    return codes, reads


@functools.lru_cache(1024)
def _globals_read(code: CodeType) -> set[str]:
    return {step.argval for each in _nested(code) for step in dis.get_instructions(each)
            if step.opname == "LOAD_GLOBAL"}


def _nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in filter(inspect.iscode, code.co_consts):
        yield from _nested(constant)


def _shape(code: CodeType) -> object:
    """Returns the parts of the code that a new comment does not change."""
    constants = (_shape(each) if inspect.iscode(each) else each for each in code.co_consts)
    return code.co_name, code.co_code, code.co_names, *constants


@functools.lru_cache(8)
def _shapes(text: bytes) -> set[object]:
    try:
        return set(map(_shape, _nested(compile(text, "", "exec", dont_inherit=True))))
    except (SyntaxError, ValueError):
        return set()


@functools.lru_cache(32)
def _constants(text: bytes, function: str) -> dict[str, tuple[object, int]]:
    """Returns the value and the line of each variable whose value in a tool is certain."""
    found: dict[str, tuple[object, int]] = {}
    functions: dict[str, list[ast.AST]] = {}
    nodes: list[ast.AST] = [ast.Name(function, ast.Load())]  # of all code that a tool may run
    for statement in ast.parse(text).body if _shapes(text) else []:
        match statement:
            case ast.If(test) if ast.unparse(test) in _GUARDS:
                nodes += statement.orelse
            case ast.FunctionDef(name, decorator_list=[]):
                functions.setdefault(name, []).append(statement)
                nodes += statement.args, ast.Name(name, ast.Store())
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, value) if (
                    value and all(isinstance(each, _CONSTANT_PARTS) for each in ast.walk(value))):
                found[name] = eval(ast.unparse(value)), statement.lineno
            case _:
                nodes.append(statement)
    for node in nodes:
        nodes += ast.iter_child_nodes(node)
        match node:
            case ast.Name("globals" | "vars" | "exec" | "setattr") | ast.alias("*"):
                return {}
            case ast.Name(name, ast.Load()):
                nodes += functions.pop(name, [])
            case (ast.Name(name) | ast.Attribute(_, name, ast.Store()) | ast.FunctionDef(name)
                  | ast.ClassDef(name)):
                found.pop(name, None)
            case ast.alias(name, other):
                found.pop(other or name.split(".")[0], None)
    return found
