"""Keeps a further import of the user's modules from repeating its changes to the program's files.

During the import, stand-ins replace Python's functions for files. A write to a protected file goes
to a private copy, and a deletion only seems to succeed. An audit hook could only refuse both, and
would slow the process for ever. The system calls of child processes get the same answers. The tool
of a function imports this file, also under Python 3.8.
"""
from __future__ import annotations

import _thread
import io
import os
import stat
import sys
import time

from ._errors import Error
from ._shield_hooks import Hooks
from ._shield_paths import (callers, destroyed_by, is_for_libraries, is_installed, is_locked,
                            is_made_since, is_open_as, is_small, lineage, resolve)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Collection

    from ._shield_paths import Callers

if sys.platform != "win32":
    __import__("_posixsubprocess")  # An import of subprocess then finds its stand-in.

START_VARIABLE = "FANMILL_PROGRAM_START"
REFUSAL_START = "each process that imports your module would "

_CLOCK_LAG_S = 2.0  # of a file system behind the program's machine
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT
# Each name of the module os has the method that handles it.
_CHANGES = {"open": "_open", "mkdir": "_mkdir", "remove": "_remove", "unlink": "_remove",
            "rmdir": "_remove", "rename": "_rename", "replace": "_rename", "link": "_link",
            "symlink": "_link", "truncate": "_alter", "utime": "_alter",
            **dict.fromkeys(("system", "posix_spawn", "posix_spawnp"), "_run")}
_OTHERS = {**dict.fromkeys(("chmod", "chown"), "_alter"),
           **dict.fromkeys(("stat", "lstat", "listdir", "scandir"), "_look")}
_SQL_DENY, _SQL_DELETE, _SQL_DROP_TABLE, _SQL_UPDATE = 1, 9, 11, 23


class Shield:
    """A context for imports. It protects the files that have changed since the program's start.

    Any older file is the host's own, or the program has not run that import. With `scratch`, a
    folder for the copies, it protects all files, and creates none outside of that folder and of
    `open_folders`.
    """

    def __init__(self, scratch: str = "", open_folders: Collection[str] = ()) -> None:
        self._start = float(os.environ.pop(START_VARIABLE, "inf")) - _CLOCK_LAG_S
        self._scratch, self._is_total = scratch, bool(scratch)
        self._open_folders = open_folders
        self._imports: list[None] = []
        self._begun = time.time()
        self._hooks = Hooks({
            **{("os", name): getattr(self, method)
               for name, method in {**_CHANGES, **(_OTHERS if scratch else {})}.items()},
            ("io", "open"): self._open_file, ("_posixsubprocess", "fork_exec"): self._run,
            ("_sqlite3", "connect"): self._connect})
        self._lock = _thread.allocate_lock()  # An import does not end during an answer().
        self._spawners: dict[int, Callers] = {}  # by the thread that answers their child
        self.refusal = ""  # The import may have ignored this failure.
        self._made: set[str] = set()  # The import has really created these.
        self._copied: set[str] = set()
        self._gone: set[str] = set()
        self._descriptors: dict[int, tuple[str, os.stat_result]] = {}  # of copies
        self._files: list[tuple[Any, str]] = []  # weak references to the open copies
        self._locked: dict[str, str] = {}  # the refusal for each copy that may not stay open

    def __enter__(self) -> None:
        self._imports.append(None)
        if len(self._imports) == 1:
            self._begun, self.refusal = time.time(), ""
            self._hooks.begin()

    def __exit__(self, *error: object) -> None:
        with self._lock:
            self._imports.pop()
        if not self._imports:
            self._end()
        if self.refusal:
            raise Error(self.refusal)

    def answer(self, spawner: Callers, begun: float | None, name: str,
               arguments: tuple[Any, ...]) -> int | None:
        """Answers a system call of another process, as _syscalls.py describes it.

        `begun` is the start of its import. A child that outlives that may be working for the calls.
        """
        from ._syscalls import Unchanged

        def plain(*given: Any, **options: Any) -> Any:
            if given == arguments:
                raise Unchanged
            return getattr(os, name)(*given, **options)
        thread, path = _thread.get_ident(), arguments[0]
        with self._lock:
            if not (self._is_total or self._imports and begun == self._begun):
                raise Unchanged
            self._hooks.busy.add(thread)
            self._spawners[thread] = spawner
            try:
                # No copy can replace an open file. SQLite creates its journal for the first write.
                if name == "ftruncate" and not arguments[1] and self._has_data(path):
                    self._refuse(f"start a program that empties {path}")
                if name == "open" and path.endswith("-journal") and arguments[1] & os.O_CREAT and (
                        self._has_data(database := resolve(path[:-len("-journal")], None))):
                    self._refuse(f"start a program that changes the database {database}")
                if name == "ftruncate":
                    raise Unchanged
                result: int | None = getattr(self, _CHANGES[name])(plain, *arguments)
                if result is not None and (known := self._descriptors.pop(result, None)) and (
                        is_open_as(result, known[1])):
                    self._lock_copy(result, known[0], _refusal(
                        f"start a program that empties {known[0]}, and keeps writing to it"))
                return result
            finally:
                self._hooks.busy.remove(thread)
                del self._spawners[thread]

    def has_made(self, path: str) -> bool:
        return any(each in self._made or each == self._scratch for each in lineage(path))

    def _end(self) -> None:
        self._hooks.end()
        for handler in file_handlers():  # It may open its file at the first record.
            handler.mode = handler.mode.replace("w", "a")
        self._close_copies()
        for paths in self._made, self._copied, self._gone:
            paths.clear()
        self._locked.clear()

    def _close_copies(self) -> None:
        """A later write to a copy would get lost, so it fails."""
        for path, refusal in self._locked.items():
            if is_locked(self._copy_of(path)):
                self.refusal = refusal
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
            self._hooks.busy.discard(_thread.get_ident())  # An opener calls os.open().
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
            self._add_copy(whole, has_content=not (is_new or flags & (os.O_TRUNC | os.O_APPEND)))
            flags |= os.O_CREAT
        descriptor = plain(self._copy_of(whole), flags, mode)
        if flags & _WRITING:
            self._descriptors[descriptor] = whole, os.fstat(descriptor)
        if flags & os.O_RDWR and not self._is_total:  # The calls may write through a mapping.
            self._lock_copy(descriptor, whole, _refusal(
                f"empty {whole}", 'Create the file in the main block, and open it with "r+"'))
        return descriptor

    def _lock_copy(self, descriptor: int, path: str, refusal: str) -> None:
        """The lock lasts as long as the file is open or mapped."""
        import fcntl
        self._locked[path] = refusal
        try:
            fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:  # The import has its own lock.
            pass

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
            # Compiled code of the import may have made the file.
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
            if old in self._locked:
                self._locked[new] = self._locked[old].replace(old, new)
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

    def _run(self, plain: Any, *arguments: Any, **options: Any) -> Any:
        """In the client's import, the whole process has a filter (baseline.py)."""
        spawner, begun, name = callers(), self._begun, plain.__name__
        if self._is_total or spawner[2] is None or is_installed(spawner[2]):
            return plain(*arguments, **options)
        # The answering thread must not import these, because the tool follows each import.
        import shutil  # noqa: F401
        import tempfile  # noqa: F401

        from ._syscalls import start_watched
        # Such an action would wait for its answer while posix_spawn() holds the GIL.
        opens = any(each[0] == os.POSIX_SPAWN_OPEN for each in options.get("file_actions") or ())
        if not opens and (result := start_watched(
                lambda: plain(*arguments, **options), name != "system",
                lambda _, *call: self.answer(spawner, begun, *call))) is not None:
            return result
        for path in destroyed_by(name, (*arguments, *options.values())):
            if self._protects(path) and not is_made_since(path, self._begun):
                self._refuse(f"run a command that destroys {path}")
        return plain(*arguments, **options)

    def _connect(self, plain: Any, database: Any, *rest: Any, **options: Any) -> Any:
        """Opens a database of SQLite, whose rows no import can then delete or overwrite."""
        name = os.fsdecode(database)
        path = resolve(name[5:].partition("?")[0] if name[:5] == "file:" else name, None, True)
        self._protects(path)  # It notes a new database.

        def check(action: int, table: str, column: str, schema: str, trigger: str) -> int:
            if self._imports and action in (_SQL_DELETE, _SQL_DROP_TABLE, _SQL_UPDATE) and (
                    schema == "main" and not trigger and not table.startswith("sqlite_")):
                is_upkeep = action == _SQL_UPDATE and callers()[1]  # of a library's own tables
                if not is_upkeep and any(map(self._has_data, (path, f"{path}-wal"))):
                    self.refusal = _refusal(f"delete or overwrite the rows of {table} in {path}")
                    return _SQL_DENY
            return 0
        connection = plain(database, *rest, **options)
        connection.set_authorizer(check)
        return connection

    def _refuse(self, deed: str) -> None:
        self.refusal = _refusal(deed)
        raise PermissionError(deed)

    def _has_data(self, path: str) -> bool:
        return os.path.isfile(path) and os.path.getsize(path) > 0 and self._protects(path)

    def _protects(self, path: str) -> bool:
        """Notes a missing path that it does not protect, because the caller then creates it."""
        if not path or self.has_made(path):
            return False
        module, is_library, importer = self._spawners.get(_thread.get_ident()) or callers()
        if importer is None and not self._is_total or importer and is_installed(importer) or (
                is_library and is_for_libraries(path)):
            return False
        try:
            status = os.lstat(path)
        except OSError:
            is_temporary = module == "tempfile" and (
                os.path.dirname(path) == os.path.dirname(self._scratch)) or any(
                each in self._open_folders for each in lineage(path))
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


def file_handlers() -> list[Any]:
    """Returns the handlers of logging that empty their file."""
    logging = vars(sys.modules["logging"]) if "logging" in sys.modules else {}
    return [handler for each in list(logging.get("_handlerList", ()))
            if isinstance(handler := each(), logging.get("FileHandler", ()))
            and "w" in getattr(handler, "mode", "")]


def _refusal(deed: str, cure: str = "Do that in the program's main block") -> str:
    return f"{REFUSAL_START}{deed}. {cure}"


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
