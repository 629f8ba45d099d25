"""Describes the program's directory in a spec, by the rules of lib/client/directory_writer.cc.

A host with another folder of that path then compares the files that the tasks name (R289).
"""
from __future__ import annotations

import contextlib
import functools
import glob
import itertools
import json
import os
import re
import sys
from typing import Any, Callable, Iterable, Iterator

from . import fanmill_pb2 as pb
from ._futures.values.modules import is_users
from ._identity import identity_of
from ._named_words import Task, strings_in
from ._parcel import Item

_TASKS_MAX = _FILES_MAX = 256
_GLOBS_MAX = 16
_HASHED_BYTES_MAX = 16 << 20  # of one file; the list also ends when it has hashed so much
_SCRIPT_BYTES_MAX = 256 << 10
_VALUES_BYTES_MAX = 256 << 10
_SPEC_BYTES_MAX = (1 << 20) - 1024  # the rest is for the time of the submit
_ENTRY_BYTES = 64  # besides its path
_ENDINGS = (".sh", ".bash", ".py", ".r", ".pl", ".rb", ".jl", ".js", ".awk")


def describe_directory(spec: pb.Spec, items: object, encode: Callable[[Any], bytes],
                       is_function: bool) -> None:
    """Reads only the items of a collection, which can be read twice."""
    if not (identity := identity_of(os.fsdecode(spec.cwd))):
        return
    spec.directory.CopyFrom(pb.Directory(**identity._asdict(), is_incomplete=True))
    files = _Files(spec)
    command = [word.text for word in Task(spec, b"", 1).words() if not word.is_written]
    if is_function and spec.HasField("software"):  # the function's file travels
        command = sys.argv[1:]
    elif is_function:
        command += (each.__spec__.origin for each in list(sys.modules.values()) if is_users(each))
    files.add_words(map(str, command))
    if not isinstance(items, (list, tuple, range, set, frozenset, dict)):
        return
    size = 0
    with contextlib.suppress(TypeError, ValueError, RecursionError):  # the batch reports the item
        for number, item in enumerate(itertools.islice(items, _TASKS_MAX), 1):
            size += len(value := encode(item.value if type(item) is Item else item))
            if files.is_cut or size > _VALUES_BYTES_MAX:
                return
            files.add_words(_words_of(spec, value, number))
        spec.directory.is_incomplete = (files.is_cut or files.has_only_scripts
                                        or len(items) > _TASKS_MAX)


def _words_of(spec: pb.Spec, value: bytes, number: int) -> list[str]:
    if spec.handler == "exec":
        return [word.text for word in Task(spec, value, number).words() if not word.is_written]
    words = [os.fsdecode(value)]
    if b'"' in value:
        with contextlib.suppress(ValueError):
            words += strings_in(json.loads(value))
    return words


class _Files:
    def __init__(self, spec: pb.Spec) -> None:
        self.is_cut = False  # by a limit
        # An earlier batch may still write each other file.
        self.has_only_scripts = spec.HasField("order") and not spec.allow_stale
        self._spec = spec
        self._folder = os.path.realpath(os.fsdecode(spec.cwd))
        software = os.fsdecode(spec.software.folder)
        self._software = software and os.path.realpath(software)
        self._words: set[str] = set()
        self._paths: set[str] = set()
        self._globs = self._hashed_bytes = 0
        self._room_bytes = _SPEC_BYTES_MAX - spec.ByteSize()

    def add_words(self, words: Iterable[str]) -> None:
        for word in itertools.filterfalse(self._words.__contains__, words):
            self._words.add(word)
            matches = [word]
            if self._spec.handler == "exec" and re.search(r"[*?[]", word) and word.strip("*?."):
                self._globs += 1
                self.is_cut |= self._globs > _GLOBS_MAX
                matches += [] if self.is_cut else sorted(glob.glob(word, root_dir=self._folder))
            for match in matches:
                if not self.is_cut and (path := self._file_at(match)):
                    self._add(path)

    def _file_at(self, word: str) -> str:
        """Returns the path relative to the directory, or "" for a file that does not count."""
        if not os.path.isfile(path := os.path.join(self._folder, word)):
            return ""
        folder, target = os.path.realpath(os.path.dirname(path)), os.path.realpath(path)
        if self._software and _is_within(folder, self._software) or (
                _is_within(target, "/usr") and not _is_within(target, self._folder)):
            return ""
        if not os.path.isabs(word):
            return "/".join(part for part in word.split("/") if part not in ("", "."))
        if not _is_within(folder, self._folder):
            return ""
        return os.path.relpath(f"{folder}/{os.path.basename(path)}", self._folder)

    def _add(self, path: str) -> None:
        if self.is_cut or path in self._paths:
            return
        self._paths.add(path)
        is_script = self._is_script(path)
        if self.has_only_scripts and not is_script:
            return
        name, files = os.fsencode(path), self._spec.directory.files
        self._room_bytes -= len(name) + _ENTRY_BYTES
        self.is_cut = (len(files) == _FILES_MAX or self._hashed_bytes >= _HASHED_BYTES_MAX
                       or self._room_bytes < 0)
        if self.is_cut:
            return
        with contextlib.suppress(OSError):
            entry = files.add(path=name, size=os.path.getsize(f"{self._folder}/{path}"))
            if entry.size <= _HASHED_BYTES_MAX:
                import hashlib  # most batches name no file
                entry.sha256 = hashlib.sha256(data := self._read(path, entry.size)).digest()
                self._hashed_bytes += entry.size
                if is_script:
                    self._add_helpers(path, os.fsdecode(data[:_SCRIPT_BYTES_MAX]))

    def _add_helpers(self, script: str, text: str) -> None:
        """The other files that a script names may be its outputs."""
        names = {os.path.join(folder, name) for name in _helpers_of(text)
                 for folder in ("", os.path.dirname(script))}
        for path in filter(None, map(self._file_at, sorted(names))):
            if self._is_script(path) or os.access(f"{self._folder}/{path}", os.X_OK):
                self._add(path)

    def _is_script(self, path: str) -> bool:
        with contextlib.suppress(OSError):
            return path.lower().endswith(_ENDINGS) or self._read(path, 2) == b"#!"
        return False

    def _read(self, path: str, size: int) -> bytes:
        with open(f"{self._folder}/{path}", "rb") as file:
            return file.read(size)


@functools.lru_cache(maxsize=_FILES_MAX)
def _helpers_of(script: str) -> set[str]:
    """Each map() of a program reads the same modules."""
    return {name for line in script.split("\n") for name in _helpers_in(line)}


def _helpers_in(line: str) -> Iterator[str]:
    """Yields the paths that the line may name as scripts, as programs or as modules."""
    words = re.findall(r"""[^ \t\r;&|<>()[\]`'",=]+""", line)
    for word in [] if not words or words[0].startswith("#") else words:
        if len(words) > 1 and words[0] in ("import", "from"):
            for name in word, f"{words[1]}.{word}":
                yield from (f"./{name.replace('.', '/')}{end}" for end in (".py", "/__init__.py"))
        elif word.lower().endswith(_ENDINGS) or word.startswith("./"):
            yield word
            if word[0] in "$/":
                yield word.partition("/")[2]


def _is_within(path: str, folder: str) -> bool:
    """No path is within "/", whose files belong to the system."""
    return f"{path}/".startswith(f"{folder}/") and folder != "/"
