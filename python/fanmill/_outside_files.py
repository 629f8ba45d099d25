"""Finds the user's own files that a command reaches by an absolute path or through PATH and
PYTHONPATH, by the rules of lib/client/outside_files.cc (R289)."""
from __future__ import annotations

import contextlib
import functools
import glob
import os
import pathlib
import re
from typing import Iterator

from . import fanmill_pb2 as pb
from ._search_path import OWN_VARIABLE

FILES_MAX = 256
GLOBS_MAX = 16
HASHED_BYTES_MAX = 16 << 20  # of one file; a list also ends when it has hashed so much
SCRIPT_BYTES_MAX = 256 << 10
_SAMPLE_BYTES = 4096
_ENDINGS = (".sh", ".bash", ".py", ".r", ".pl", ".rb", ".jl", ".js", ".awk")
_FOLDERS_OF_EACH_HOST = {"bin", "boot", "dev", "etc", "lib", "lib64", "nix", "opt", "proc", "run",
                         "sbin", "snap", "sys", "usr", "var"}


class OutsideFiles:
    def __init__(self, spec: pb.Spec) -> None:
        self._spec = spec
        self._directory = os.path.realpath(os.fsdecode(spec.cwd))
        self._home = os.path.realpath(os.environ.get("HOME") or "/")
        self._software = os.fsdecode(spec.software.folder)
        self._named = dict(os.fsdecode(entry).partition("=")[::2] for entry in spec.env)
        self._words: set[str] = set()
        self._paths: set[str] = set()
        self._scripts: set[str] = set()
        self._globs = 0
        # Code and data have separate limits, so data cannot displace a program.
        self._files, self._hashed_bytes = [0, 0], [0, 0]

    def find(self, word: str) -> Iterator[pb.NamedFile]:
        """Yields the new files that the word names, and the code that a named script uses."""
        if not word or "\0" in word or word in self._words:
            return
        self._words.add(word)
        if "/" not in word:
            yield from self._of_program(word)
        if not os.path.isabs(path := self._expanded(word)):
            yield from self._of_code(f"{self._directory}/{path}", is_outside=False)
            return
        yield from self._of_path(path)
        if self._spec.handler == "exec" and re.search(r"[*?[]", path):
            self._globs += 1
            for match in sorted(glob.glob(path))[:FILES_MAX] if self._globs <= GLOBS_MAX else ():
                yield from self._of_path(match)

    def _of_program(self, name: str) -> Iterator[pb.NamedFile]:
        def has(folder: str) -> bool:
            return os.access(path := f"{folder}/{name}", os.X_OK) and os.path.isfile(path)

        if not any(map(has, self._users_program_folders)) or (
                self._software and has(f"{self._software}/bin")):
            return
        folder = next((each for each in self._folders_of("PATH") if has(each)), "")
        path = f"{folder}/./{name}"
        if self._is_users(path):
            yield from self._of_file(path, is_code=True)
            yield from self._of_code(path, is_outside=True)

    def _of_path(self, path: str) -> Iterator[pb.NamedFile]:
        """The files of the directory have a list of their own, if the tasks run there."""
        if self._is_users(path := str(pathlib.PurePath(path))):
            if self._spec.files.scratch or not is_within(os.path.realpath(os.path.dirname(path)),
                                                         self._directory):
                yield from self._of_file(path, is_script_at(path))
            yield from self._of_code(path, is_outside=True)

    def _of_file(self, path: str, is_code: bool) -> Iterator[pb.NamedFile]:
        if (path in self._paths or self._files[is_code] == FILES_MAX
                or self._hashed_bytes[is_code] >= HASHED_BYTES_MAX):
            return
        self._paths.add(path)
        with contextlib.suppress(OSError):
            file, hashed = describe_file("", path)
            self._hashed_bytes[is_code] += len(hashed)
            self._files[is_code] += 1
            yield file

    def _of_code(self, script: str, is_outside: bool) -> Iterator[pb.NamedFile]:
        """The other files that a script names may be its outputs."""
        if (len(self._scripts) >= FILES_MAX or not is_script_at(script)
                or (real := os.path.realpath(script)) in self._scripts):
            return
        self._scripts.add(real)
        text = os.fsdecode(_start_of(real, SCRIPT_BYTES_MAX)).replace("\0", " ")
        if real.endswith("sh") or re.match(r"#!.*sh( |\n|$)", text):
            for word in sorted(set(re.split(r"""[\s;&|<>()`'"=]+""", text))):
                yield from self._of_program(word) if "/" not in word else ()
        for name in map(self._expanded, sorted(helpers_of(text))):
            if os.path.isabs(name):
                yield from self._of_path(name)
            elif os.path.isfile(beside := f"{os.path.dirname(real)}/{name}"):
                yield from self._of_path(beside) if is_outside else self._of_code(beside, False)
            elif name.endswith(".py") and not self._software:
                for folder in *self._folders_of(OWN_VARIABLE), *self._folders_of("PYTHONPATH"):
                    yield from self._of_path(f"{folder}/{name}")

    def _is_users(self, path: str) -> bool:
        if not os.path.isfile(path) or not (os.access(path, os.W_OK)
                                            or os.stat(path).st_uid == os.geteuid()):
            return False
        real, software = os.path.realpath(path), self._spec.software
        if self._is_of_each_host(real) or (
                self._software and is_within(real, os.path.realpath(self._software))):
            return False
        # Installers put their compiled programs beside the user's scripts.
        if is_within(real, f"{self._home}/.local/bin") and not is_script_at(real):
            return False
        return not software.image or any(is_within(path, os.fsdecode(mount))
                                         for mount in software.mounts)

    def _is_of_each_host(self, real: str) -> bool:
        """The hidden files of a home are settings, keys and the work of installers."""
        if is_within(real, home := self._home):
            if real.startswith(f"{home}/.") and not is_within(real, f"{home}/.local/bin"):
                return True
        elif real.split("/")[1] in _FOLDERS_OF_EACH_HOST:
            return True
        path = pathlib.PurePath(real)
        return any(os.access(f"{folder}/{name}", os.F_OK) for folder in (path, *path.parents)
                   for name in ("pyvenv.cfg", "conda-meta"))

    @functools.cached_property
    def _users_program_folders(self) -> list[str]:
        """Most words are no program, so a search first looks only into these."""
        return [folder for folder in self._folders_of("PATH")
                if os.path.isdir(folder) and not self._is_of_each_host(os.path.realpath(folder))]

    def _expanded(self, word: str) -> str:
        """Replaces a leading ~, $NAME or ${NAME}."""
        first, slash, rest = word.partition("/")
        if first != "~" and not first.startswith("$"):
            return word
        value = self._value_of("HOME" if first == "~" else first.strip("${}"))
        return value + slash + rest if value else word

    def _folders_of(self, variable: str) -> list[str]:
        return list(filter(os.path.isabs, self._value_of(variable).split(":")))

    def _value_of(self, variable: str) -> str:
        return self._named.get(variable) or os.environ.get(variable) or ""


def describe_file(folder: str, name: str) -> tuple[pb.NamedFile, bytes]:
    """Also returns the content of a small file. The hash of a large one covers three samples."""
    import hashlib  # most batches name no file
    path = os.path.join(folder, name)
    entry = pb.NamedFile(path=os.fsencode(name), size=os.path.getsize(path))
    with contextlib.suppress(OSError), open(path, "rb") as file:
        if entry.size <= HASHED_BYTES_MAX:
            entry.sha256 = hashlib.sha256(content := file.read(entry.size)).digest()
            return entry, content
        samples = hashlib.sha256()
        for number in range(3):
            file.seek((entry.size - _SAMPLE_BYTES) * number // 2)
            samples.update(file.read(_SAMPLE_BYTES))
        entry.sha256 = samples.digest()
    return entry, b""


def is_script_at(path: str) -> bool:
    return os.path.isfile(path) and (path.lower().endswith(_ENDINGS) or _start_of(path, 2) == b"#!")


def _start_of(path: str, size: int) -> bytes:
    with contextlib.suppress(OSError), open(path, "rb") as file:
        return file.read(size)
    return b""


@functools.lru_cache(maxsize=FILES_MAX)
def helpers_of(script: str) -> set[str]:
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


def is_within(path: str, folder: str) -> bool:
    """No path is within "/", whose files belong to the system."""
    return f"{path}/".startswith(f"{folder}/") and folder != "/"
