"""The options software and container. `fanmill pack` checks and packs their values (R209)."""
from __future__ import annotations

import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile
import weakref
from typing import Iterable, Iterator, Mapping, Union

from . import _system
from . import fanmill_pb2 as pb
from ._cures import OPTION_VARIABLE
from ._errors import Error, Unavailable, printable
from ._parcel import Parcel

Path = Union[str, "os.PathLike[str]"]

PACKAGE = os.path.dirname(os.path.abspath(__file__))
_WRONG_USAGE = 2
_IMAGE_NAME = r"(?a)(\w+://|(?!.*\.sif\Z))\w[\w.@+-]*(:\w[\w.-]*)?(/[\w.@:+-]+)*"
_INSTALLED = r"/(site-packages|dist-packages|lib(64)?/python3[.\dt]*)(/|$)|__path_hook__$"


class Software:
    """The environment or the image of some batches. Its `option` is "" if they have neither."""

    def __init__(self, software: bool | Path | None = None, container: Path | None = None) -> None:
        self.message = pb.Software()
        self.parcel = Parcel()
        self.editables: list[str] = []  # the paths of those that travel
        self.sent_copies: list[bytes] = []  # these variables select the sent copies of editables
        self.option = ""
        value: object = container
        if software is not None and software is not False:
            _system.require_linux("the option software")
            if container is not None:
                raise ValueError("software excludes container; drop one of them")
            if software is True and sys.prefix == sys.base_prefix and not os.path.isdir(
                    f"{sys.prefix}/conda-meta"):
                raise ValueError("software=True needs a conda environment or a venv, and "
                                 f"{sys.executable} belongs to neither. Run this program in one")
            self.option, value = "software", sys.prefix if software is True else software
        elif container is not None:
            self.option = "container"
        if self.option:
            if not isinstance(value, (str, os.PathLike)):
                kinds = "True or a path" if container is None else "a name or a path"
                raise TypeError(f"{self.option} must be {kinds}, not {value!r}")
            self._value = os.path.expanduser(value)
            self._run("--check")
        self.folder = os.fsdecode(self.message.folder)
        self.cure = _system.cure_key(self.option)
        self.is_apart = bool(self.cure)  # the tasks lack the program's interpreter and packages
        self.variables = {OPTION_VARIABLE: self.cure} if self.cure else {}

    def pack(self, keyword: str, files: Mapping[str, object], env: Iterable[str]) -> None:
        """Takes the snapshot that travels. Without this call, the workers use the original.

        `files` come from the option `keyword`, and `env` has the names of the user's variables.
        """
        if self.option:
            lines = [f"sent {os.fsencode(name).hex()} {os.fsencode(path).hex()}"
                     for name, path in files.items() if isinstance(path, (str, os.PathLike))]
            lines += (f"env {os.fsencode(name).hex()}" for name in env)
            self._run("--sent-by", f"{keyword}=", stdin="\n".join(lines))
            if self.folder and not self._lock_archives():
                self.parcel, self.editables, self.sent_copies = Parcel(), [], []
                self._run("--sent-by", f"{keyword}=", stdin="\n".join(lines))

    def origin_of(self, files: Mapping[str, object]) -> str:
        """Returns the folder in which the names of a sent editable package start, or ""."""
        places = tuple(os.path.join(os.fsdecode(entry).partition("=")[2], "")
                       for entry in self.sent_copies)
        modules = {os.path.realpath(each) for each in self.editable_modules()} if places else ()
        return next((path.removesuffix(f"/{name}") for name, path in files.items()
                     if name.startswith(places) and name.endswith(".py") and isinstance(path, str)
                     and os.path.realpath(path) in modules), "")

    def check_python(self, python: str | None, version: str = "") -> None:
        """Raises ValueError unless an environment can run functions, and has this version."""
        if not self.folder:
            return
        if python:
            raise ValueError("software brings its own interpreter; drop python")
        if os.path.samefile(self.folder, sys.prefix):
            return
        try:
            own = subprocess.check_output([f"{self.folder}/bin/python3", "-V"]).decode().strip()
        except (OSError, subprocess.CalledProcessError) as error:
            raise ValueError(f"software {self.folder!r} has no working bin/python3; install Python "
                             "in it") from error
        if version and not own.startswith(f"Python {version}."):
            raise ValueError(f"software {self.folder!r} has {printable(own)}, and cannot load the "
                             f"functions of Python {version}. Run this program with "
                             f"{self.folder}/bin/python3")

    def search_path(self) -> list[str]:
        """Returns the program's sys.path, without the folders that this software replaces."""
        if not _system.IS_LINUX:
            return []
        folders = [os.path.abspath(folder) for folder in sys.path]
        return [each for each in folders if not self.option or not (
            re.search(_INSTALLED, each) or os.path.realpath(each) in self.editables)]

    def editable_modules(self) -> Iterator[str]:
        for path in self.editables:
            yield from filter(os.path.isfile, [path, f"{path}.py"])
            for folder, folders, names in os.walk(path):
                folders[:] = [name for name in folders if name.isidentifier()
                              and not os.path.lexists(f"{folder}/{name}/bin/python")]
                yield from (f"{folder}/{name}" for name in names if name.endswith((".py", ".so")))

    def editable_data(self) -> Iterator[str]:
        """Yields the other files and the folders inside the editable packages."""
        for init in (each for each in self.editable_modules() if each.endswith("/__init__.py")):
            package = os.path.dirname(init)
            if not os.path.exists(f"{os.path.dirname(package)}/__init__.py"):
                for folder, folders, names in os.walk(package):
                    folders[:] = [name for name in folders
                                  if name[0] != "." and name != "__pycache__"]
                    yield from (folder, *(f"{folder}/{name}" for name in names if name[0] != "."))

    def _lock_archives(self) -> bool:
        """Protects them from `fanmill prune --caches`. Returns false if that came first."""
        paths = {path for path, _, _ in self.parcel.pieces.values() if isinstance(path, str)}
        for folder in {os.path.dirname(path) for path in paths}:
            # Without locks, that command deletes no archive.
            weakref.finalize(self, _system.lock_folder(folder))
        return all(map(os.path.exists, paths))

    def _run(self, *flags: str, stdin: str = "") -> None:
        is_image = self.option == "container"
        try:
            program = find_programs("an image in a file or a folder" if is_image
                                    else "the option software") + "/fanmill"
        except Unavailable:
            if not (is_image and re.fullmatch(_IMAGE_NAME, self._value)):
                raise
            self.message.image = self._value.encode()  # The hosts look the name up.
            return
        with tempfile.TemporaryFile("w+") as output:  # with a pipe, the program shows no progress
            done = subprocess.run([program, "pack", *flags, "--", self.option, self._value],
                                  input=stdin.encode(), stdout=output)
            output.seek(0)
            lines = output.read().splitlines()
        for line in lines:
            kind, *words = line.split(" ")
            match kind, [*map(bytes.fromhex, words)]:
                case "error", [text]:
                    raise (ValueError if done.returncode == _WRONG_USAGE else Error)(
                        printable(os.fsdecode(text)))
                case "software", [message]:
                    self.message.ParseFromString(message)
                case "editable", [path]:
                    self.editables.append(os.path.realpath(os.fsdecode(path)))
                case "variable", [entry]:
                    self.sent_copies.append(entry)
                case "item", [size, names, path, text]:
                    self.parcel.add_hashed(os.fsdecode(path) or text, int(size), names)
        if done.returncode:
            raise Error(f"`{program} pack` has failed with code {done.returncode}; see stderr. If "
                        "that program is older than this package, update it")


def package_files() -> dict[str, str]:
    """Returns the path of each module of this package, by a name that starts with fanmill/."""
    return {f"fanmill/{name}": f"{PACKAGE}/{name}"
            for name in glob.glob("**/*.py", root_dir=PACKAGE, recursive=True)}


def find_programs(user: str = "fanmill.local()") -> str:
    """Returns the folder of the programs: of the same build or installation, or from PATH."""
    _system.require_linux(user)
    parent = os.path.dirname(PACKAGE)
    # A build has python/ beside bin/, and `pip install --target` has the package itself there.
    folders = [re.sub(r"/python$|/lib(64)?/python[^/]*/(site|dist)-packages$", "", parent) + "/bin"]
    worker = shutil.which("fanmill-worker", path=":".join(folders + os.get_exec_path()))
    if worker is None:
        raise Unavailable(f"{user} needs the program fanmill-worker: install the package fanmill, "
                          "or add the folder of its programs to PATH. The wheel *-none-any.whl has "
                          "no programs; it needs a cluster from fanmill.connect()")
    return os.path.dirname(os.path.realpath(worker))
