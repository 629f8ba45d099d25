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
from typing import Any, Callable, Iterable

from . import fanmill_pb2 as pb
from ._futures.values.modules import is_users
from ._identity import identity_of
from ._named_words import Task, strings_in, words_of_script
from ._outside_files import (FILES_MAX, GLOBS_MAX, HASHED_BYTES_MAX, SCRIPT_BYTES_MAX, OutsideFiles,
                             describe_file, helpers_of, is_script_at, is_within)
from ._parcel import Item

_TASKS_MAX = 256
_VALUES_BYTES_MAX = 256 << 10
_SPEC_BYTES_MAX = (1 << 20) - 1024  # the rest is for the time of the submit
_ENTRY_BYTES = 64  # besides its path
_PLACES_MAX = 32
_MAKEFILES = ("GNUmakefile", "makefile", "Makefile")


def describe_directory(spec: pb.Spec, items: object, encode: Callable[[Any], bytes],
                       is_function: bool) -> None:
    """Reads only the items of a collection, which can be read twice."""
    if not (identity := identity_of(os.fsdecode(spec.cwd))):
        return
    spec.directory.CopyFrom(pb.Directory(**identity._asdict(), is_incomplete=True))
    files = _Files(spec)
    command = [word.text for word in Task(spec, b"", 1).words() if not word.is_written]
    modules: list[str] = []
    if is_function and spec.HasField("software"):  # the function's file travels
        command = sys.argv[1:]
    elif is_function:
        modules = [str(each.__spec__ and each.__spec__.origin)
                   for each in list(sys.modules.values()) if is_users(each)]
    files.add_words(command + modules)
    if not is_function:
        files.add_used(command)
    inside = os.path.join(os.fsdecode(spec.cwd), "")
    outside = [path for path in modules if spec.files.scratch or not path.startswith(inside)]
    files.add_outside(outside if is_function else command)
    if not isinstance(items, (list, tuple, range, set, frozenset, dict)):
        return
    size = 0
    with contextlib.suppress(TypeError, ValueError, RecursionError):  # the batch reports the item
        for number, item in enumerate(itertools.islice(items, _TASKS_MAX), 1):
            size += len(value := encode(item.value if type(item) is Item else item))
            if size > _VALUES_BYTES_MAX:
                return
            files.add_words(words := _words_of(spec, value, number))
            if spec.handler == "exec":
                files.add_used(words)
            if spec.handler == "exec" or b"/" in value:
                files.add_outside(words)
        spec.directory.is_incomplete = (files.is_cut or files.has_only_scripts
                                        or len(items) > _TASKS_MAX)


def files_used_by(words: list[bytes], spec: pb.Spec) -> list[str]:
    """Returns the paths of the files that the words and their scripts use."""
    folder = os.fsdecode(spec.cwd) or os.getcwd()
    bare = pb.Spec(handler="exec", env=spec.env, cwd=os.fsencode(folder), inherits=True)
    files, texts = _Files(bare), [*map(os.fsdecode, words)]
    files.add_words(texts)
    files.add_used(texts)
    files.add_outside(texts)
    return [os.path.join(folder, os.fsdecode(file.path)) for file in bare.directory.files]


def _words_of(spec: pb.Spec, value: bytes, number: int) -> list[str]:
    if spec.handler == "exec":
        return [word.text for word in Task(spec, value, number).words() if not word.is_written]
    words = [os.fsdecode(value)]
    if b'"' in value:
        with contextlib.suppress(ValueError):
            words += strings_in(json.loads(value))
    return words


def _words_in(path: str, text: str) -> list[str]:
    """Returns the words of a script that may name its inputs."""
    text = re.sub(r"(?m)^\s*#(?!!).*", "", text)
    if path.endswith((*_MAKEFILES, ".mk")):  # a target with a recipe is an output
        text = re.sub(r"(?m)^([^\t\n:]+):(?=.*\n\t)", r">\1;", text).replace("\t@", "\t")
    elif not path.endswith("sh") and not re.match(r"#!.*sh( |\n|$)", text):
        quoted = r"""(save\w*\(|to_csv\(|to_parquet\()?(['"])(.*?)\2(, *['"][wa]b?['"])?"""
        return [name for call, _, name, mode in re.findall(quoted, text) if not call + mode]
    words = list(words_of_script(text))
    written = {word.text for word in words if word.is_written}
    return [word.text.rpartition("=")[2] for word in words if word.text not in written]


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
        self._followed: set[str] = set()
        self._listed = self._globs = self._hashed_bytes = 0
        self._room_bytes = _SPEC_BYTES_MAX - spec.ByteSize()

    def add_words(self, words: Iterable[str]) -> None:
        for word in itertools.filterfalse(self._words.__contains__, words):
            self._words.add(word)
            matches = [word]
            if self._spec.handler == "exec" and re.search(r"[*?[]", word) and word.strip("*?."):
                self._globs += 1
                self.is_cut |= self._globs > GLOBS_MAX
                matches += [] if self.is_cut else sorted(glob.glob(word, root_dir=self._folder))
            for match in matches:
                if not self.is_cut and (path := self._file_at(match)):
                    self._add(path)

    def add_used(self, words: list[str], places: tuple[str, ...] = ("",), text: str = "") -> None:
        """Looks the words up in each named folder too, and follows the scripts among them, as
        lib/client/name_lookup.cc does."""
        words = [*words, *(_MAKEFILES if "make" in words else ())]
        code = [text, *words, *(f"import {name} {name}.__main__"
                                for option, name in zip(words, words[1:]) if option == "-m")]
        imports = re.findall(r"(?:from +\S+ +)?import [^;\n]*", "\n".join(code))
        words = sorted({*words, *helpers_of("\n".join(imports))})
        words = [word for word in words if "\0" not in word and not os.path.isabs(word)]
        folders = [path for place in places for word in words
                   if os.path.isdir(f"{self._folder}/{(path := os.path.join(place, word))}")]
        unique = dict.fromkeys(os.path.normpath(each) for each in (*places, *folders))
        places = tuple(unique)[:_PLACES_MAX]
        for place, word in itertools.product(places, words):
            if self.is_cut or not (path := self._file_at(f"{place}/{word}")):
                continue
            self._add(path)
            is_script = path.endswith(_MAKEFILES) or is_script_at(f"{self._folder}/{path}")
            if is_script and path not in self._followed and len(self._followed) < FILES_MAX:
                self._followed.add(path)
                with contextlib.suppress(OSError):
                    script = os.fsdecode(self._read(path, SCRIPT_BYTES_MAX))
                    self.add_used(_words_in(path, script), (*places, os.path.dirname(path)), script)

    def add_outside(self, words: Iterable[str]) -> None:
        for word in words if self._spec.inherits else ():
            for file in self._outside.find(word):
                size = len(file.path) + _ENTRY_BYTES
                if size <= self._room_bytes and (not self.has_only_scripts
                                                 or is_script_at(os.fsdecode(file.path))):
                    self._room_bytes -= size
                    self._spec.directory.files.append(file)

    @functools.cached_property
    def _outside(self) -> OutsideFiles:
        return OutsideFiles(self._spec)

    def _file_at(self, word: str) -> str:
        """Returns the path relative to the directory, or "" for a file that does not count."""
        if not os.path.isfile(path := os.path.join(self._folder, word)):
            return ""
        folder, target = os.path.realpath(os.path.dirname(path)), os.path.realpath(path)
        if self._software and is_within(folder, self._software) or (
                is_within(target, "/usr") and not is_within(target, self._folder)):
            return ""
        if not os.path.isabs(word):
            return "/".join(part for part in word.split("/") if part not in ("", "."))
        if not is_within(folder, self._folder):
            return ""
        return os.path.relpath(f"{folder}/{os.path.basename(path)}", self._folder)

    def _add(self, path: str) -> None:
        if self.is_cut or path in self._paths:
            return
        self._paths.add(path)
        is_script = is_script_at(f"{self._folder}/{path}")
        if self.has_only_scripts and not is_script:
            return
        name, files = os.fsencode(path), self._spec.directory.files
        self._room_bytes -= len(name) + _ENTRY_BYTES
        self.is_cut = (self._listed == FILES_MAX or self._hashed_bytes >= HASHED_BYTES_MAX
                       or self._room_bytes < 0)
        if self.is_cut:
            return
        self._listed += 1
        with contextlib.suppress(OSError):
            entry, content = describe_file(self._folder, path)
            files.append(entry)
            self._hashed_bytes += len(content)
            if is_script:
                self._add_helpers(path, os.fsdecode(content[:SCRIPT_BYTES_MAX]))

    def _add_helpers(self, script: str, text: str) -> None:
        """The other files that a script names may be its outputs."""
        names = {os.path.join(folder, name) for name in helpers_of(text)
                 for folder in ("", os.path.dirname(script))}
        for path in filter(None, map(self._file_at, sorted(names))):
            if is_script_at(whole := f"{self._folder}/{path}") or os.access(whole, os.X_OK):
                self._add(path)

    def _read(self, path: str, size: int) -> bytes:
        with open(f"{self._folder}/{path}", "rb") as file:
            return file.read(size)
