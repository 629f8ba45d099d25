"""Keeps large buffers in files, outside of the pickles that refer to them."""
from __future__ import annotations

import contextlib
import mmap
import os
import threading
import weakref
from typing import Any, Union

Buffer = Union[bytes, bytearray, memoryview]

KEPT = "-kept"  # ends the name of a file that a tool loads only once
MAPPED_BYTES = 8 << 20  # a smaller file is read, because each mapping keeps a file descriptor

_SAMPLE_BYTES = 1024
_COMPARED_BYTES = 256 << 10  # at a time, so that they stay in the processor's cache


class Blob:
    """A file of the client, which is deleted with this object. It is pickled as its name."""

    def __init__(self, folder: BlobFolder, data: Buffer, is_shared: bool = False,
                 suffix: str = "") -> None:
        self.folder = folder
        self.name = write(folder.path, data, suffix)
        self.path = f"{folder.path}/{self.name}"
        self.size = len(data)
        self.is_shared = is_shared  # many calls use it, so the cluster keeps it
        weakref.finalize(self, _delete_in_process, self.path, os.getpid()).atexit = False

    def __reduce__(self) -> tuple[Any, ...]:
        return str, (self.name,)

    def has(self, data: memoryview) -> bool:
        """Returns True if the file has these bytes. REQUIRES: it has as many."""
        part = bytearray(min(_COMPARED_BYTES, len(data)))  # Only this type compares quickly.
        with contextlib.suppress(OSError), open(self.path, "rb") as file:
            for at in range(0, len(data), _COMPARED_BYTES):
                del part[file.readinto(part):]
                if part != data[at:at + _COMPARED_BYTES]:  # type: ignore[comparison-overlap]
                    return False
            return True
        return False


class BlobFolder:
    """Gives equal bytes the same blob. Any thread may use it."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.kept: set[str] = set()  # the names of the living blobs from add_kept()
        self.last_function: object = None  # this snapshot keeps its blobs for the next map
        self.busy_at = 0.0  # the last time at which any batch had calls
        self._blobs: weakref.WeakValueDictionary[object, Blob] = weakref.WeakValueDictionary()
        self._lasting: list[Blob] = []
        self._lock = threading.Lock()

    def add(self, data: Buffer) -> Blob:
        """Compares the bytes with two blobs of the same size and sample. A third needs a hash."""
        view = memoryview(data)
        sample = len(view), bytes(view[::len(view) // _SAMPLE_BYTES | 1])
        with self._lock:
            key: object = None
            for place in (sample, 1), (sample, 0):
                if not (blob := self._blobs.get(place)):
                    key = place
                elif blob.has(view):
                    return blob
            if not key:
                import hashlib  # A tool starts faster without it.
                key = hashlib.sha256(view).digest()
            return self._blobs.get(key) or self._blobs.setdefault(key, Blob(self, data))

    def add_shared(self, data: Buffer) -> Blob:
        return Blob(self, data, is_shared=True)

    def add_kept(self, data: Buffer) -> Blob:
        blob = Blob(self, data, is_shared=True, suffix=KEPT)
        self.kept.add(blob.name)
        weakref.finalize(blob, self.kept.discard, blob.name).atexit = False
        return blob

    def add_lasting(self, data: Buffer) -> Blob:
        """Returns a blob that lasts as long as this object."""
        self._lasting.append(Blob(self, data))
        return self._lasting[-1]


def write(folder: str, data: Buffer, suffix: str = "") -> str:
    """Returns the name of a new file with the data."""
    name = os.urandom(8).hex() + suffix
    try:
        with open(f"{folder}/{name}", "wb") as file:
            file.write(data)
    except OSError as error:
        delete(f"{folder}/{name}")
        raise OSError(error.errno, f"could not keep a value of {len(data)} bytes in {folder}: "
                      f"{error.strerror}. Set TMPDIR to a folder with more space") from None
    return name


def read(folder: str, name: str, mapped_bytes: int = MAPPED_BYTES) -> bytearray | mmap.mmap:
    """Returns a buffer that the caller may change. The file stays as it is."""
    with open(f"{folder}/{name}", "rb") as file:
        size = os.fstat(file.fileno()).st_size
        if size >= mapped_bytes:
            return mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY)
        data = bytearray(size)
        file.readinto(data)
    return data


def take(folder: str, name: str) -> bytearray:
    """Returns the content of a file, and deletes the file."""
    with open(f"{folder}/{name}", "rb") as file:
        os.unlink(file.name)
        data = bytearray(os.fstat(file.fileno()).st_size)
        file.readinto(data)
    return data


def delete(path: str) -> None:
    with contextlib.suppress(OSError):
        os.unlink(path)


def _delete_in_process(path: str, pid: int) -> None:
    if pid == os.getpid():  # a forked process has a copy of the Blob
        delete(path)
