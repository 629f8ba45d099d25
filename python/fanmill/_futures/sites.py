"""Finds the place from which the program starts a call, and what its code there may write.

Two calls have one site if the same loops have started both. Only the code of those loops has run
between them, so a large value needs no new reading unless that code writes to it.
"""
from __future__ import annotations

import ast
import dis
import functools
import linecache
import sys
from types import CodeType, FrameType, FunctionType
from typing import Any, Iterable, Iterator, NamedTuple

from .literals import FUNCTIONS, parse, written_by
from .values.modules import MISSING, Key, is_installed
from .writers import short_name

_LOOPS = (ast.For, ast.AsyncFor, ast.While, ast.ListComp, ast.SetComp, ast.DictComp,
          ast.GeneratorExp)
_CALLEES_MAX = 64


class _Place(NamedTuple):
    code: CodeType
    code_id: int  # A cell of a notebook has equal code in its next run.
    start: object  # This is the outermost loop around the call, or else its place in the code.


class Site:
    def __init__(self, places: tuple[_Place, ...], frames: list[FrameType]) -> None:
        self.places = places
        self.restless: set[Key] = set()  # These have changed between two of its calls.
        self._names: set[str] = set()
        self._ids: set[int] = set()  # of the values behind these names
        # The source of `python -c` or of a prompt is missing, so its loops may write to anything.
        self._is_blind = any(_has_loop_without_source(each.f_code) for each in frames)
        seen: set[CodeType] = set()
        loops = [at for at, each in enumerate(places) if isinstance(each.start, ast.AST)]
        for at, frame in enumerate(frames[:loops[-1] + 1] if loops else ()):
            node: Any = places[at].start  # A comprehension has a frame, but no definition.
            if at != loops[-1] and (at not in loops or isinstance(
                    _node_of(frame.f_code), FUNCTIONS)):
                node = _node_of(frame.f_code)
            self._add(node, {**frame.f_globals, **frame.f_locals}, seen)

    def may_write(self, key: Key, value: Any) -> bool:
        return (self._is_blind or key in self.restless or short_name(key) in self._names
                or id(value) in self._ids)

    def has_write_nearby(self, key: Key, value: Any) -> bool:
        """Returns True if any code of the script or of this site's files writes to the variable."""
        whole, seen = Site((), []), set[CodeType]()
        names = {name: each for frame in reversed(_program_frames())
                 for name, each in {**frame.f_globals, **frame.f_locals}.items()}
        main = vars(sys.modules["__main__"])
        for path in {str(main.get("__file__")), *(each.code.co_filename for each in self.places)}:
            whole._add(_tree_of(path), {**main, **names}, seen)
        return whole.may_write(key, value)

    def _add(self, code: ast.AST, names: dict[str, Any], seen: set[CodeType]) -> None:
        for node in ast.walk(code):
            for path in _written_paths(node):
                words = path.split(".")
                self._names.update(words)
                self._ids.update(id(_resolve(words[:at + 1], names)) for at in range(len(words)))
            if isinstance(node, ast.Call) and len(seen) < _CALLEES_MAX:
                callee = _resolve(ast.unparse(node.func).split("."), names)
                if type(callee) is FunctionType and callee.__code__ not in seen and (
                        _is_programs(callee.__code__.co_filename)):
                    seen.add(callee.__code__)
                    self._add(_node_of(callee.__code__), callee.__globals__, seen)


class Sites:
    """Returns the same object for as long as the calls have one site."""

    def __init__(self) -> None:
        self._site = Site((), [])
        self._caller: object = None

    def present(self, caller: FrameType | None = None) -> Site:
        """`caller` is probably the innermost frame of the program, which saves a walk."""
        mark = caller and (id(caller), caller.f_lasti, caller.f_code,
                           caller.f_back and caller.f_back.f_lasti)
        if mark and mark == self._caller and caller and caller.f_code is self._site.places[0].code:
            return self._site
        if not (frames := _program_frames()):  # A library continues in a thread of its own.
            return self._site
        places = tuple(_Place(each.f_code, id(each.f_code),
                              _loop_at(each.f_code, each.f_lineno) or each.f_lasti)
                       for each in frames)
        if _loops_of(places) != _loops_of(self._site.places):
            self._site = Site(places, frames)
        self._site.places = places
        self._caller = mark if frames[0] is caller else None
        return self._site


def _loops_of(places: tuple[_Place, ...]) -> tuple[_Place, ...]:
    """Leaves out the frames that a loop has entered."""
    return places[max((at for at, each in enumerate(places) if isinstance(each.start, ast.AST)),
                      default=0):]


def _program_frames() -> list[FrameType]:
    frames, frame = [], sys._getframe().f_back
    while frame:
        if _is_programs(frame.f_code.co_filename):
            frames.append(frame)
        frame = frame.f_back
    return frames


@functools.lru_cache(maxsize=4096)
def _is_programs(path: str) -> bool:
    package = __file__.removesuffix("sites.py").removesuffix("_futures/")
    return not (is_installed(path) or path.startswith((package, "<frozen")))


@functools.lru_cache(maxsize=1024)
def _loop_at(code: CodeType, line: int) -> ast.AST | None:
    for node in ast.walk(_node_of(code)):
        if isinstance(node, _LOOPS) and node.lineno <= line <= (node.end_lineno or 0):
            return node
    return None


@functools.lru_cache(maxsize=1024)
def _has_loop_without_source(code: CodeType) -> bool:
    return not linecache.getlines(code.co_filename) and any(
        step.opcode in (*dis.hasjrel, *dis.hasjabs) and step.argval < step.offset
        for step in dis.get_instructions(code))


@functools.lru_cache(maxsize=1024)
def _node_of(code: CodeType) -> ast.AST:
    """Returns the definition of a function or a lambda, and otherwise the whole file."""
    tree = _tree_of(code.co_filename)
    return next((node for node in ast.walk(tree) if isinstance(node, (*FUNCTIONS, ast.Lambda))
                 and getattr(node, "name", "<lambda>") == code.co_name
                 and 0 <= node.lineno - code.co_firstlineno <= len(
                     getattr(node, "decorator_list", ()))), tree)


@functools.lru_cache(maxsize=32)
def _tree_of(path: str) -> ast.AST:
    return parse("".join(linecache.getlines(path)))


def _written_paths(node: ast.AST) -> Iterator[str]:
    """A call whose result is unused may write to its arguments."""
    if path := written_by(node):
        yield path
    arguments: Iterable[ast.AST] = [node.target] if isinstance(node, ast.AugAssign) else ()
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
        arguments = node.value.args if getattr(node.value.func, "attr", "") not in (
            "submit", "map") else ()
    yield from (ast.unparse(each) for each in arguments
                if isinstance(each, (ast.Name, ast.Attribute)))


def _resolve(words: list[str], names: dict[str, Any]) -> Any:
    """Runs no code of a value."""
    value = names.get(words[0], MISSING)
    for word in words[1:]:
        try:
            own = object.__getattribute__(value, "__dict__")
        except AttributeError:
            own = {}
        value = own.get(word, vars(type(value)).get(word, MISSING))
    return value
