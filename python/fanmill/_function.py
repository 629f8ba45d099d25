"""Names a function in the client, and loads it by that name in a tool."""
from __future__ import annotations

import os
import sys

from ._finders import later_spec

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ._draws import DrawWatch

FILE_VARIABLE = "FANMILL_FUNCTION_FILE"
# It has the fingerprints of the other modules by their names, and counts only with that variable.
MODULES_VARIABLE = "FANMILL_FUNCTION_MODULES"
HOME = ".fanmill"  # the folder of a tool's own files, below $FANMILL_FILES
MODULES_FILE = "modules"  # it has the fingerprint of each module of the user, as JSON

_loading = ""  # the source that load() is running


def locate(function: Any) -> tuple[str, str]:
    """Returns source and name. The source is a file, or the name of a module in a package."""
    name = getattr(function, "__qualname__", "")
    module = sys.modules.get(getattr(function, "__module__", ""))
    if module is None or _find(module, name) != function:
        what = "a lambda" if name.endswith("<lambda>") else repr(name or function)
        raise TypeError(f"cannot send {what} to the workers, because they import a function by its "
                        "name: define it with def at the top level of a file")
    file = getattr(module, "__file__", None) or ""
    spec = module.__spec__
    is_source = os.path.isfile(file) and (spec is None or file.endswith(".py"))
    if not is_source and type(module.__loader__).__name__ == "SourceFileLoader":
        raise TypeError(f"cannot send {name!r} to the workers, because {file} no longer exists")
    if is_source and not module.__package__:
        return os.path.abspath(file), name
    if spec is not None:
        return spec.name, name
    raise TypeError(f"cannot send {name!r} to the workers, because it is not defined in a file: "
                    "move it to a module and import it from there")


def load(source: str, name: str, draws: DrawWatch, sent: str = "") -> Any:
    """Returns the function that locate() has named, or exits with the reason.

    `sent` is the folder of the batch's files, if the tool runs apart from the program's files.
    """
    global _loading
    _loading = source
    expected = os.environ.pop(FILE_VARIABLE, "")  # it does not apply to the batches of a task
    if (modules := os.environ.pop(MODULES_VARIABLE, "")) and expected:
        sys.meta_path.insert(0, _EditCheck(modules, sent))
    sys.meta_path.insert(0, draws)
    if sent and expected:
        sys.meta_path.insert(0, _CopyCheck(sent))
    if os.path.isabs(source):
        if sent and not os.path.exists(source):
            source = f"{sent}/{HOME}/function/{os.path.basename(source)}"
        module = _run_file(source, _read(source, expected), draws)
    else:
        __import__(source)
        module = sys.modules[source]
        if (path := expected.partition(":")[2]) == getattr(module, "__file__", None):
            _read(path, expected)
    _loading = ""
    function = _find(module, name)
    if function is None:
        sys.exit(f"importing {source} does not define {name}: define the function outside of "
                 'if __name__ == "__main__":')
    return function


def fingerprint(path: str, text: bytes) -> str:
    import binascii  # hashlib would slow the start of each tool
    return f"{binascii.crc32(text):08x}:{path}"


def place_of(path: str) -> str:
    """Stands for a path in a journal, because it may show a folder of the user's PYTHONPATH."""
    return fingerprint("", os.fsencode(path))[:-1]


def with_lf(source: bytes) -> bytes:
    """Python reads both kinds of line ends alike, so they do not make another version."""
    return source.replace(b"\r\n", b"\n")


def refuse_while_loading(call: str) -> None:
    """Keeps a script without a guard from starting more work in each of its tools."""
    if _loading:
        sys.exit(f"{_loading} calls fanmill.{call}() when a worker imports it: put that call under "
                 'if __name__ == "__main__":')


class _EditCheck:
    """Fails the import of a module whose file has changed since the submit."""

    def __init__(self, modules: str, sent: str) -> None:
        self._expected = {each.partition(":")[2]: each for each in modules.split("/")}
        self._sent = sent

    def find_spec(self, name: str, folders: Any = None, target: Any = None) -> Any:
        if not (expected := self._expected.get(name)):
            return None
        spec = later_spec(self, name, folders, target)
        path = spec and spec.origin or ""
        is_sent = self._sent and path.startswith(self._sent)
        if path.endswith(".py") and os.path.isfile(path) and not is_sent and (
                fingerprint(name, with_lf(_read(path, ""))) != expected):
            raise RuntimeError(_changed(path))  # A program may ignore an ImportError.
        return spec


class _CopyCheck:
    """Fails an import if the environment or the image has an old copy of a module of the user."""

    def __init__(self, sent: str) -> None:
        import json
        from importlib.machinery import PathFinder
        self._find, self._sent = PathFinder.find_spec, sent
        self._expected: dict[str, str] = json.loads(_read(f"{sent}/{HOME}/{MODULES_FILE}", ""))

    def find_spec(self, name: str, folders: Any = None, target: Any = None) -> None:
        spec = self._find(name, folders) if name in self._expected else None
        if not spec or not os.path.isfile(path := spec.origin or "") or path.startswith(self._sent):
            return
        original = self._expected[name].partition(":")[2]
        if place_of(path) != original and self._expected[name] != fingerprint(
                original, with_lf(_read(path, ""))):
            # A program may ignore an ImportError.
            raise RuntimeError(f"{path} is another version of {name} than the program has. Install "
                               "your package again in the environment or the image; pip install -e "
                               "also sends later edits")


def _read(path: str, expected: str) -> bytes:
    try:
        with open(path, "rb") as file:
            text = file.read()
    except OSError as error:
        sys.exit(f"could not read {path}: {error.strerror}; every worker needs this file")
    if expected and fingerprint(expected.partition(":")[2], text) != expected:
        sys.exit(_changed(path))
    return text


def _changed(path: str) -> str:
    return (f"{path} has changed since the batch was submitted, or differs on this host: restore "
            "it, or run the new code with: fanmill retry BATCH")


def _run_file(path: str, text: bytes, draws: DrawWatch) -> object:
    name, suffix = os.path.splitext(os.path.basename(path))
    if suffix != ".py" or name in sys.modules:
        name = "__fanmill_main__"
    module = sys.modules[name] = type(sys)(name)
    module.__file__ = path
    code = compile(text, path, "exec", dont_inherit=True)
    draws.importing(module, lambda: exec(code, vars(module)))
    return module


def _find(owner: object, name: str) -> object:
    for word in name.split("."):
        owner = getattr(owner, word, None)
    return owner
