"""Takes the snapshots of the changed variables of modules, for the tools of an Executor."""
from __future__ import annotations

from typing import Any

from .blobs import BlobFolder
from .modules import Key
from .snapshots import ClientFreezer, Found, Snapshot, _Pickler
from .variables import VariablePickler

_FILE_BYTES_MIN = 4 << 10  # A file travels once, and a pickle with each pack.


class _ModulePickler(VariablePickler, _Pickler):
    pass


class ModuleFreezer(ClientFreezer):
    def __init__(self, folder: BlobFolder, is_private: bool) -> None:
        super().__init__(folder.add_shared, folder, is_private)

    def freeze_variable(self, key: Key, value: Any,
                        named: dict[int, Key]) -> tuple[Snapshot, dict[int, Key]]:
        pickler, found = _ModulePickler(self), Found()
        pickler.begin(key, named)
        data, large = pickler.run(value, found)
        if found.futures:
            raise TypeError("it contains a future")
        first = data if len(data) < _FILE_BYTES_MIN else self.file_of(memoryview(data))
        return (first, *map(self.file_of, large)), pickler.links
