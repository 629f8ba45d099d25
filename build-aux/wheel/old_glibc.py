"""Adapts finished programs and libraries to glibc 2.28, without compiling them again.

Most symbols with a newer version exist in 2.28 too: glibc 2.34 only moved them from libpthread and
libdl to libc. Their references lose the version. old_glibc.c supplies the other symbols.
"""
import platform
import re
import struct
import subprocess
import sys
from pathlib import Path

OLDEST = 28  # the minor version of glibc
_BASE = "GLIBC_2.2.5"  # the loader prefers this version for a reference without a version
_BASE_HASH = 0x09691A75
_LIBRARY = "libfanmill-glibc.so"


def adapt(programs: list[Path], libraries: Path) -> int:
    """Changes the files, and returns the minor version of glibc that they need afterwards."""
    native = int(platform.libc_ver()[1].split(".")[1])
    if platform.machine() != "x86_64":
        return native
    own = libraries / _LIBRARY
    subprocess.run(["gcc", "-O2", "-s", "-shared", "-fPIC", "-o", own,
                    Path(__file__).with_suffix(".c"), "-Wl,--no-as-needed",
                    "-l:libpthread.so.0", "-l:libdl.so.2", "-l:libresolv.so.2"], check=True)
    files = programs + sorted(libraries.iterdir())
    needed = {name for _, version, name in _symbols(*files) if _is_new(version)}
    missing = needed - _old_symbols() - {name for at, _, name in _symbols(own) if int(at, 16)}
    if missing:
        print(f"fanmill: the wheel needs glibc 2.{native}, because 2.{OLDEST} lacks "
              f"{', '.join(sorted(missing))}. A wheel from Debian 12 runs on 2.{OLDEST}.",
              file=sys.stderr)
        own.unlink()
        return native
    subprocess.run(["patchelf", "--add-needed", _LIBRARY, *programs], check=True)
    for file in files:
        _drop_new_versions(file)
    return OLDEST


def _output(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True)


def _is_new(version: str) -> bool:
    number = re.match(r"GLIBC_2\.(\d+)", version)
    return int(number[1]) > OLDEST if number else version.startswith("GLIBC_")


def _symbols(*files: str | Path) -> list[tuple[str, str, str]]:
    """Returns the address, the version and the name of each dynamic symbol."""
    return re.findall(r"^([0-9a-f]{16}) .*\t\w+ +\(?([\w.]*)\)? +(\S+)$",
                      _output("objdump", "-T", *files), re.MULTILINE)


def _old_symbols() -> set[str]:
    """Returns the symbols of this machine's glibc that 2.28 has with the same meaning."""
    libc, libm = (_symbols(_output("gcc", f"-print-file-name={name}").strip())
                  for name in ("libc.so.6", "libm.so.6"))
    new = {(at, name) for at, version, name in libc if _is_new(version)}
    differs = {name for at, version, name in libc if version == _BASE and (at, name) not in new}
    moved = {name for at, version, name in libc if not _is_new(version) and (at, name) in new}
    # The old versions in libm differ only in an obsolete way to report errors.
    return moved - differs | {name for _, version, name in libm if version == _BASE}


def _drop_new_versions(file: Path) -> None:
    """Edits the tables Elf64_Verneed, Elf64_Vernaux and Elf64_Versym of <elf.h> in place."""
    data = bytearray(file.read_bytes())
    sections = {name: (int(at, 16), int(size, 16)) for name, at, size in re.findall(
        r"\] (\S+) +\w+ +\w{16} (\w+) (\w+)", _output("readelf", "-SW", file))}
    strings, strings_size = sections[".dynstr"]
    dropped = set()
    need, to_next_need = sections[".gnu.version_r"][0], 1
    while to_next_need:
        count, to_entry, to_next_need = struct.unpack_from("<2xH4xII", data, need)
        entry = need + to_entry
        for _ in range(count):
            flags, index, name, to_next = struct.unpack_from("<4xHHII", data, entry)
            if _is_new(data[strings + name:data.index(0, strings + name)].decode()):
                dropped.add(index)
                base = data.index(f"{_BASE}\0".encode(), strings, strings + strings_size) - strings
                struct.pack_into("<IHHI", data, entry, _BASE_HASH, flags, index, base)
            entry += to_next
        need += to_next_need
    start, size = sections[".gnu.version"]
    for at in range(start, start + size, 2):
        if struct.unpack_from("<H", data, at)[0] in dropped:
            struct.pack_into("<H", data, at, 1)  # VER_NDX_GLOBAL
    file.write_bytes(data)
