"""The words of a task that may name files, by the rules of lib/command/named_words.cc."""
from __future__ import annotations

import contextlib
import json
import os
import re
from typing import Any, Callable, Iterable, Iterator, NamedTuple

from . import fanmill_pb2 as pb
from ._inputs import unpack

_SHELLS = {"sh", "dash", "bash", "ksh", "zsh", "ash", "mksh"}
_OPEN_NO_FILES = {"echo", "printf", "rm", "mkdir"}
_TOOL_VALUE_BYTES_MAX = 4096
_QUOTED = r"""\\(.)|'([^']*)'?|"((?:\\.|[^"])*)"?"""
_TOKEN = rf"(?P<word>(?:{_QUOTED}|[^ \t\n;&|<>()`])+)|[^ \t]"
# No argument has a NUL, so a placeholder becomes its number between two of them.
_MARK = "\0([0-9]+)\0"


class Word(NamedTuple):
    text: str
    is_written: bool = False  # It follows a > in a script.


class Task:
    """Fills the placeholders of a batch with the values of one task."""

    def __init__(self, spec: pb.Spec, payload: bytes, number: int) -> None:
        self._spec, self._payload = spec, payload
        self._values = list(map(os.fsdecode, unpack(payload) if spec.packed else [payload]))
        self._known = {**dict(zip(spec.names, self._values)), "#": str(number), "%": "1",
                       **{str(at): value for at, value in enumerate(self._values, 1)}}
        self._marks: list[list[str]] = []  # the texts for which each mark stands

    def patterns(self, patterns: Iterable[bytes]) -> list[str]:
        """Returns patterns of --return, in which a backslash escapes the wildcards of values."""
        return [text for pattern in patterns for text in self._fill(
            self._mark(pattern), lambda value: re.sub(r"([*?[\\])", r"\\\1", value))]

    def words(self) -> list[Word]:
        """Returns the arguments, the words of a script, and the VALUE of each NAME=VALUE."""
        words = [Word(text, word.is_written) for word in self._marked_words()
                 for text in self._fill(word.text)]
        words += [Word(word.text.partition("=")[2]) for word in words]
        return [word for word in words if word.text]

    def _marked_words(self) -> Iterator[Word]:
        argv = self._tool_argv() if self._spec.handler == "tool" else self._command_argv()
        if argv[0] in _OPEN_NO_FILES:
            del argv[1:]
        script = _script_at(argv)
        for at, word in enumerate(argv):
            if at != script:
                yield Word(word)
            elif re.fullmatch(_MARK, word) and not self._spec.shell:  # The value is the script.
                yield from words_of_script(" ".join(self._fill(word)))
            else:
                yield from words_of_script(word)

    def _tool_argv(self) -> list[str]:
        texts = [os.fsdecode(self._payload[:_TOOL_VALUE_BYTES_MAX])]
        with contextlib.suppress(ValueError, RecursionError):
            texts += strings_in(json.loads(texts[0]))  # A function gets its item as JSON.
        return [*map(os.fsdecode, self._spec.argv), self._new_mark(texts)]

    def _command_argv(self) -> list[str]:
        argv = list(map(self._mark, self._spec.argv))
        appends = not self._spec.replace and "\0" not in "".join(argv)
        last = [self._new_mark(self._values)] if appends else []
        if self._spec.shell:
            return ["sh", "-c", " ".join([argv[0], *last]), *argv[1:]]
        return argv + last

    def _mark(self, word: bytes) -> str:
        """Hides the placeholders, so that no character of a value splits a script."""
        def mark(found: re.Match[str]) -> str:
            inside = found[1] or ""
            for part in "", "/.", "//", "/", ".":
                name = inside.removesuffix(part)
                if name in self._known or not name:
                    values = [self._known[name]] if name else self._values
                    return self._new_mark([_part_of(value, part) for value in values])
            return found[0]
        return re.sub(re.escape(self._spec.replace or "{}") + r"|\{([^{}]+)\}", mark,
                      os.fsdecode(word))

    def _new_mark(self, texts: list[str]) -> str:
        self._marks.append([text.replace("\0", " ") for text in texts] or [""])
        return f"\0{len(self._marks) - 1}\0"

    def _fill(self, word: str, quote: Callable[[str], str] = str) -> list[str]:
        """Returns the word once for each value that its marks stand for."""
        pieces = [list(map(quote, self._marks[int(piece)])) if at % 2 else [piece]
                  for at, piece in enumerate(re.split(_MARK, word))]
        return ["".join(texts[turn % len(texts)] for texts in pieces)
                for turn in range(max(map(len, pieces)))]


def _script_at(argv: list[str]) -> int | None:
    """Returns the index of the script in a command such as `nice bash -o pipefail -c SCRIPT`."""
    for at in (at for at, word in enumerate(argv, 1) if os.path.basename(word) in _SHELLS):
        has_script = False
        while at < len(argv) and re.match("[-+].", option := argv[at]):
            if option.startswith("--"):
                at += 1 + (option in ("--rcfile", "--init-file"))
            else:
                has_script |= "c" in option
                at += 1 + option.lower().count("o")
        if has_script:
            return at
    return None


def words_of_script(script: str) -> Iterator[Word]:
    program, is_written = "", False
    for token in re.finditer(_TOKEN, script, re.S):
        if token["word"]:
            text = re.sub(_QUOTED, _unquoted, token[0], flags=re.S)
            if is_written or program not in _OPEN_NO_FILES or re.search(r"\$\(|`", text):
                yield Word(text, is_written)
            program = program or text
        elif token[0] != ">":
            program = ""
        is_written = token[0] == ">"


def _unquoted(found: re.Match[str]) -> str:
    return found[1] or found[2] or re.sub(r"\\(.)", r"\1", found[3] or "")


def strings_in(item: Any) -> Iterator[str]:
    if isinstance(item, str):
        yield os.fsdecode(os.fsencode(item))  # It raises ValueError if no path has this text.
    elif isinstance(item, (list, dict)):
        for each in item.values() if isinstance(item, dict) else item:
            yield from strings_in(each)


def _part_of(value: str, part: str) -> str:
    if part == "//":
        return os.path.dirname(value.rstrip("/") or value) or "."
    value = os.path.basename(value) if "/" in part else value
    return re.sub(r"\.[^./]*\Z", "", value) if "." in part else value
