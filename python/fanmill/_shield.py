"""Keeps a further import of the user's modules from repeating its changes to the program's files.

During the import, stand-ins replace Python's functions for files. A write to a protected file goes
to a private copy, and a deletion only seems to succeed. An audit hook could only refuse both, and
would slow the process for ever. The tool of a function imports this file, also under Python 3.8.
"""
from __future__ import annotations

import _thread
import io
import os
import stat
import sys
import time

from ._errors import Error
from ._shield_paths import (callers, destroyed_by, is_for_libraries, is_installed, is_made_since,
                            is_open_as, is_small, lineage, resolve)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Iterator

_fork_exec = sys.platform == "win32" or __import__("_posixsubprocess").fork_exec  # of subprocess

START_VARIABLE = "FANMILL_PROGRAM_START"

_CLOCK_LAG_S = 2.0  # of a file system behind the program's machine
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT
# Each name of the module os has the method that handles it.
_CHANGES = {"open": "_open", "mkdir": "_mkdir", "remove": "_remove", "unlink": "_remove",
            "rmdir": "_remove", "rename": "_rename", "replace": "_rename", "link": "_link",
            "symlink": "_link", "truncate": "_alter", "utime": "_alter", "system": "_run"}
_OTHERS = {**dict.fromkeys(("chmod", "chown"), "_alter"),
           **dict.fromkeys(("stat", "lstat", "listdir", "scandir"), "_look")}


class Shield:
    """A context for imports. It protects the files that have changed since the program's start.

    Any older file is the host's own, or the program has not run that import. With `scratch`, a
    folder for the copies, it protects all files, and creates none outside of that folder.
    """

    def __init__(self, scratch: str = "") -> None:
        self._start = float(os.environ.pop(START_VARIABLE, "inf")) - _CLOCK_LAG_S
        self._scratch, self._is_total = scratch, bool(scratch)
        self._imports: list[None] = []
        self._busy: set[int] = set()  # These threads are inside this class.
        self._replaced: list[tuple[Any, str, _StandIn]] = []
        self._stand_ins: dict[int, _StandIn] = {}
        self._made: set[str] = set()  # The import has really created these.
        self._copied: set[str] = set()
        self._gone: set[str] = set()
        self._descriptors: dict[int, tuple[str, os.stat_result]] = {}  # of copies
        self._files: list[tuple[Any, str]] = []  # weak references to the open copies

    def __enter__(self) -> None:
        self._imports.append(None)
        if len(self._imports) > 1:
            return
        self._begun = time.time()
        methods = {id(io.open): "_open_file", id(_fork_exec): "_run"}
        for name, method in {**_CHANGES, **(_OTHERS if self._is_total else {})}.items():
            methods[id(getattr(os, name, None) or self)] = method
        for owner, names in _owners():
            for name, value in names:
                if id(value) in methods:
                    stand_in = self._stand_ins.setdefault(
                        id(value), _StandIn(self, value, getattr(self, methods[id(value)])))
                    _assign(owner, name, stand_in)
                    self._replaced.append((owner, name, stand_in))

    def __exit__(self, *error: object) -> None:
        self._imports.pop()
        if self._imports:
            return
        while self._replaced:
            owner, name, stand_in = self._replaced.pop()
            if (owner if type(owner) is dict else vars(owner)).get(name) is stand_in:
                _assign(owner, name, stand_in.__wrapped__)
        for handler in file_handlers():  # It may open its file at the first record.
            handler.mode = handler.mode.replace("w", "a")
        self._close_copies()
        for paths in self._made, self._copied, self._gone:
            paths.clear()

    def _close_copies(self) -> None:
        """A later write to a copy would get lost, so it fails."""
        while self._files:
            reference, path = self._files.pop()
            try:
                if (file := reference()) is not None:
                    _refuse_writes(file, path)
            except ValueError:  # The file is closed or detached.
                pass
        while self._descriptors:
            descriptor, (_, status) = self._descriptors.popitem()
            if is_open_as(descriptor, status):
                os.dup2(nothing := os.open(os.devnull, os.O_RDONLY), descriptor, inheritable=False)
                os.close(nothing)
        if self._scratch:
            import shutil
            shutil.rmtree(self._scratch, ignore_errors=True)
            self._scratch = ""

    def _open_file(self, plain: Any, file: Any, mode: Any = "r", *rest: Any, **options: Any) -> Any:
        if mode in ("r", "rb", "rt") and not self._copied or len(rest) > 5 or options.get("opener"):
            self._busy.discard(_thread.get_ident())  # An opener calls os.open().
            return plain(file, mode, *rest, **options)
        options["opener"] = lambda path, flags: self._open(
            getattr(os.open, "__wrapped__", os.open), path, flags, 0o666)
        opened = plain(file, mode, *rest, **options)
        if (known := self._descriptors.get(opened.fileno())) and is_open_as(
                opened.fileno(), known[1]):
            import weakref
            self._files.append((weakref.ref(opened), known[0]))
        return opened

    def _open(self, plain: Any, path: Any, flags: int, mode: int = 0o777, *,
              dir_fd: int | None = None) -> Any:
        whole = resolve(path, dir_fd, follows=True) if flags & _WRITING or self._copied else ""
        if whole not in self._copied:
            is_new = whole in self._gone or not os.path.lexists(whole)
            if not flags & _WRITING or not self._protects(whole) or (
                    not flags & os.O_CREAT if is_new
                    else flags & os.O_EXCL or not os.path.isfile(whole)):
                return plain(path, flags, mode, dir_fd=dir_fd)
            if not self._is_total:
                if callers()[0] == "logging":
                    return plain(whole, flags & ~os.O_TRUNC | os.O_APPEND, mode)
                is_lock = "lock" in os.path.basename(whole) and not os.path.getsize(whole)
                if is_lock or not (is_new or flags & os.O_TRUNC):
                    return plain(whole, flags & ~os.O_TRUNC & ~os.O_EXCL, mode)
                if flags & os.O_RDWR:  # The calls may write through a mapping.
                    raise Error(f"each process that imports your module would empty {whole}. "
                                'Create the file in the main block, and open it with "r+"')
            self._add_copy(whole, has_content=not (is_new or flags & (os.O_TRUNC | os.O_APPEND)))
            flags |= os.O_CREAT
        descriptor = plain(self._copy_of(whole), flags, mode)
        if flags & _WRITING:
            self._descriptors[descriptor] = whole, os.fstat(descriptor)
        return descriptor

    def _mkdir(self, plain: Any, path: Any, mode: int = 0o777, *,
               dir_fd: int | None = None) -> None:
        whole = resolve(path, dir_fd)
        if whole in self._gone:
            self._gone.remove(whole)
        elif whole in self._copied or not os.path.lexists(whole) and self._protects(whole):
            self._add_copy(whole)
            plain(self._copy_of(whole), mode)
        else:
            plain(path, mode, dir_fd=dir_fd)

    def _remove(self, plain: Any, path: Any, *, dir_fd: int | None = None) -> None:
        whole = resolve(path, dir_fd)
        if was_copied := whole in self._copied:
            self._copied.remove(whole)
            if os.path.isfile(self._copy_of(whole)):
                os.remove(self._copy_of(whole))
        if os.path.lexists(whole) and (self._protects(whole) or os.path.isdir(whole) and any(
                os.path.join(whole, name) in self._gone for name in os.listdir(whole))):
            self._gone.add(whole)
        elif not was_copied:
            plain(path, dir_fd=dir_fd)

    def _rename(self, plain: Any, src: Any, dst: Any, **folders: Any) -> None:
        old, new = (resolve(path, folders.get(f"{name}_dir_fd"))
                    for name, path in (("src", src), ("dst", dst)))
        if old not in self._copied:
            if not os.path.lexists(old):
                return plain(src, dst, **folders)  # type: ignore[no-any-return]
            # A child process of the import may have made the file.
            is_own = not self._protects(old) or not self._is_total and (
                not os.path.lexists(new) and is_made_since(old, self._begun))
            if not is_own:
                self._gone.add(old)
                if self._is_total and is_small(old):
                    self._add_copy(new, has_content=True, source=old)
                return None
            if not self._protects(new):
                return plain(src, dst, **folders)  # type: ignore[no-any-return]
        import shutil
        source = self._copy_of(old) if old in self._copied else old
        self._copied.discard(old)
        if self._protects(new):
            self._add_copy(new)
            new = self._copy_of(new)
        shutil.move(source, new)
        return None

    def _link(self, plain: Any, src: Any, dst: Any, *rest: Any, **options: Any) -> None:
        whole = resolve(dst, options.get("dst_dir_fd", options.get("dir_fd")))
        if whole in self._gone:
            self._gone.remove(whole)
        elif os.path.lexists(whole) or not self._protects(whole):
            plain(src, dst, *rest, **options)

    def _alter(self, plain: Any, path: Any, *rest: Any, **options: Any) -> None:
        whole = resolve(path, options.get("dir_fd"), follows=True)
        if whole in self._copied:
            plain(self._copy_of(whole), *rest, **options)
        elif not (os.path.lexists(whole) and self._protects(whole)):
            plain(path, *rest, **options)

    def _look(self, plain: Any, path: Any = None, **options: Any) -> Any:
        whole = resolve(path, options.get("dir_fd")) if self._copied else ""
        return plain(self._copy_of(whole) if whole in self._copied else path, **options)

    def _run(self, plain: Any, command: Any, *rest: Any) -> Any:
        """A child process has no shield. In the client, the kernel refuses its changes."""
        for path in () if self._is_total else destroyed_by(command, rest[3] if rest else None):
            if self._protects(path) and not is_made_since(path, self._begun):
                raise Error("each process that imports your module would run a command that "
                            f"destroys {path}. Run that command in the program's main block")
        return plain(command, *rest)

    def _protects(self, path: str) -> bool:
        """Notes a missing path that it does not protect, because the caller then creates it."""
        if not path or any(each in self._made or each == self._scratch for each in lineage(path)):
            return False
        module, is_library, importer = callers()
        if importer is None and not self._is_total or importer and is_installed(importer) or (
                is_library and is_for_libraries(path)):
            return False
        try:
            status = os.lstat(path)
        except OSError:
            is_temporary = module == "tempfile" and (
                os.path.dirname(path) == os.path.dirname(self._scratch))
            if is_temporary or not self._is_total:
                self._made.add(path)
            return path not in self._made
        is_device = stat.S_ISCHR(status.st_mode)
        return not is_device and (self._is_total or status.st_ctime >= self._start)

    def _copy_of(self, path: str) -> str:
        return self._scratch + os.path.splitdrive(path)[1]

    def _add_copy(self, path: str, has_content: bool = False, source: str = "") -> None:
        if not self._scratch:
            import tempfile
            self._scratch = os.path.realpath(tempfile.mkdtemp(prefix="fanmill-import-"))
        os.makedirs(os.path.dirname(self._copy_of(path)), exist_ok=True)
        if has_content:
            if not is_small(source or path):
                raise PermissionError(f"this import may not write to {path}")
            import shutil
            shutil.copyfile(source or path, self._copy_of(path))
        self._copied.add(path)
        self._gone.discard(path)


class _StandIn:
    """A module may keep it, as after `from os import remove`. It then equals the function."""

    def __init__(self, shield: Shield, plain: Any, handle: Callable[..., Any]) -> None:
        self.__wrapped__, self._shield, self._handle = plain, shield, handle

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        shield, thread = self._shield, _thread.get_ident()
        if not shield._imports or thread in shield._busy:
            return self.__wrapped__(*arguments, **options)
        shield._busy.add(thread)
        try:
            return self._handle(self.__wrapped__, *arguments, **options)
        finally:
            shield._busy.discard(thread)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.__wrapped__, name)

    def __eq__(self, other: object) -> bool:
        return other is self or other is self.__wrapped__

    def __hash__(self) -> int:
        return hash(self.__wrapped__)

    def __reduce__(self) -> tuple[Any, ...]:
        import operator
        return operator.getitem, ([self.__wrapped__], 0)


def file_handlers() -> list[Any]:
    """Returns the handlers of logging that empty their file."""
    logging = vars(sys.modules["logging"]) if "logging" in sys.modules else {}
    return [handler for each in list(logging.get("_handlerList", ()))
            if isinstance(handler := each(), logging.get("FileHandler", ()))
            and "w" in getattr(handler, "mode", "")]


def _owners() -> Iterator[tuple[Any, list[tuple[str, Any]]]]:
    """Some libraries keep their own references to the functions."""
    def part(module: str, name: str) -> Any:
        return getattr(sys.modules.get(module), "__dict__", {}).get(name)
    yield os, [(name, getattr(os, name)) for name in (*_CHANGES, *_OTHERS) if hasattr(os, name)]
    for module, name in (("builtins", "open"), ("io", "open"), ("bz2", "_builtin_open"),
                         ("tarfile", "bltn_open"), ("_posixsubprocess", "fork_exec"),
                         ("subprocess", "_fork_exec")):
        yield sys.modules.get(module), [(name, part(module, name))]
    if accessor := part("pathlib", "_NormalAccessor"):  # Python 3.10
        yield accessor, list(vars(accessor).items())
    if openers := getattr(part("numpy.lib._datasource", "_file_openers"), "_file_openers", None):
        yield openers, list(openers.items())


def _assign(owner: Any, name: str, value: Any) -> None:
    if type(owner) is dict:
        owner[name] = value
    else:
        setattr(owner, name, value)


def _refuse_writes(file: Any, path: str) -> None:
    def refuse(data: object) -> int:
        raise Error(f"a call cannot write to {path}, because each process that imports your module "
                    'would empty it. Return the data from the call, or open the file with "a"')
    file.flush()
    if isinstance(file, io.TextIOWrapper):
        file.reconfigure(write_through=True)
        file = file.buffer
    for layer in file, getattr(file, "raw", file):
        layer.write = refuse
