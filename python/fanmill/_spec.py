"""Turns the arguments of map(), stream() and submit() into the spec of a batch."""
from __future__ import annotations

import contextlib
import itertools
import json
import os
import re
import site
import sys
from typing import Any, Callable, Container, Iterator, Mapping, Union

from . import fanmill_pb2 as pb
from ._checkpoints import add_checkpoints
from ._draws import SEEDS_VARIABLE
from ._drift import Drift
from ._environment import own_umask
from ._function import HOME, MODULES_FILE, fingerprint, locate, place_of, with_lf
from ._futures.rounds import seeds_of_module
from ._futures.values.modules import is_users
from ._parcel import Data, Files, Parcel
from ._search_path import OWN_VARIABLE, WHOLE_VARIABLE
from ._secrets import secret_names
from ._shield import START_VARIABLE
from ._software import Software, package_files
from ._system import IS_LINUX, host_path, sent_name, sent_word, start_time
from ._terms import OWN_HANDLERS, Paths, Texts, add_terms, mounted_paths
from ._variables import WITH_VARIABLES

_SPEC_BYTES_MAX = 1 << 20
_MODULES_MAX = 10_000
# A file such as types.py in the tasks' directory must not replace the standard module. The command
# does not spell the name of the whole path, which `fanmill retry` would then demand.
_START = (f"import os, sys; e, n = os.environ, '{OWN_VARIABLE}'; sys.path[:] = filter(None, ["
          "*e.get('_' + n, e[n]).split(':'), *sys.path]); import fanmill.__main__ as m; "
          "m.main_own()")
_START_SENT = (f"import os, sys; sys.path.insert(0, os.environ['FANMILL_FILES'] + '/{HOME}'); "
               "sys.path[:] = filter(None, sys.path); import fanmill.__main__ as m; m.main_sent()")


class _Program:
    def __init__(self, program: str | os.PathLike[str], *arguments: str | os.PathLike[str]) -> None:
        self.argv = [os.fsencode(sent_word(word)) for word in (program, *arguments)]


class Tool(_Program):
    """A program that stays running and answers tasks, as with `fanmill submit --tool`."""


class Command(_Program):
    """A program that starts once for each item. {} is the item, and the value is its stdout."""


Work = Union[str, Tool, Command, Callable[[Any], Any]]


class Imports:
    """The variables that let a tool import as the program does. The user's own `env` wins.

    `seed` is the PYTHONHASHSEED that the tool needs, if any. _search_path.py has the tool's side.
    """

    def __init__(self, software: Software, env: Container[str], seed: str) -> None:
        self.whole = _module_path(software).split(":")
        own = list(self.whole)
        for entry in os.environ.get("PYTHONPATH", "").split(":"):
            with contextlib.suppress(ValueError):
                own.remove(entry and os.path.abspath(entry))
        self.stored = {OWN_VARIABLE: ":".join(own) * ("PYTHONPATH" not in env),
                       "FANMILL_TOOL_NAME": "Python"}  # for the spec
        self.unstored: dict[str, str] = {}  # These come from variables of the user.
        names = []
        if not any(set(self.whole) - set(own)):
            self.whole = []
        elif "PYTHONPATH" not in env:
            self.unstored[WHOLE_VARIABLE] = ":".join(self.whole)
            names.append("PYTHONPATH")
        if seed and "PYTHONHASHSEED" not in env:
            is_users_seed = seed == os.environ.get("PYTHONHASHSEED")
            (self.unstored if is_users_seed else self.stored)["PYTHONHASHSEED"] = seed
            names += ["PYTHONHASHSEED"] * is_users_seed
        # `fanmill retry` then demands these variables, and also sends them with a ticket.
        self.comment = " # " + " ".join(names) if names else ""


def codec_for(work: Work, codec: str | None) -> str:
    return codec or ("json" if callable(work) else "bytes")


def batch_spec(work: Work, codec: str, drift: Drift | None = None,
               unstored: dict[str, str] | None = None, *, name: str = "",
               cwd: str | os.PathLike[str] = ".", env: Mapping[str, str] | None = None,
               python: str | None = None, software: Software = Software(),
               mount: Paths | None = None, secrets: Texts | None = None,
               clean_env: bool = False, checkpoint: Paths | None = None,
               checkpoint_every: float | None = None, **terms: Any) -> pb.Spec:
    """Adds the variables that the work needs, but that no journal may keep, to `unstored`."""
    for option in terms.keys() - add_terms.__kwdefaults__:
        raise TypeError(f"this call has no option {option!r}; the options of a batch are "
                        + ", ".join([*batch_spec.__kwdefaults__, "container", "files",
                                     *add_terms.__kwdefaults__]))
    if clean_env not in (True, False, None):
        raise TypeError(f"clean_env must be True or False, not {clean_env!r}")
    mounts = mounted_paths(mount, software.option == "container")
    spec = pb.Spec(name=name, secrets=map(os.fsencode, secret_names(secrets, env or ())))
    if isinstance(work, str):
        if env or cwd != ".":
            raise ValueError(f"cwd and env do not apply to {work!r}, a handler of the workers")
        if spec.secrets:
            raise ValueError(f"secrets do not apply to {work!r}, a handler of the workers")
        if software.option:
            raise ValueError(f"{software.option} does not apply to {work!r}, a handler of the "
                             "workers; use a function or a fanmill.Tool")
        spec.handler = work
        add_terms(spec, **terms)
        add_checkpoints(spec, checkpoint, checkpoint_every)
        return spec
    if callable(work):
        drift = drift or Drift(work)
        source, function = locate(work)
        named = {name for name in env or () if name != "PYTHONPATH" or not software.is_apart}
        imports = Imports(software, named, drift.hash_seed)
        if unstored is not None:
            unstored.update(imports.unstored)
        if software.is_apart:
            if os.path.isabs(source):  # The tool expects a / before a drive too.
                source = "/" + sent_name(source).removeprefix("/")
            start = [python or "python3", "-c", _START_SENT + imports.comment]
        else:
            start = [python or sys.executable, "-c", _START + imports.comment]
        env = {**imports.stored, START_VARIABLE: str(start_time()), **drift.variables,
               **_seeds_variable(work, source), **(env or {})}
        work = Tool(*start, source, function, codec + WITH_VARIABLES * bool(drift.file),
                    *drift.arguments)
        spec.name = name or function[:60]
    if not isinstance(work, _Program):
        raise TypeError("expected a function, the name of a handler, a fanmill.Tool or a "
                        f"fanmill.Command, not {type(work).__name__}")
    spec.handler = "tool" if isinstance(work, Tool) else "exec"
    add_terms(spec, **terms)
    add_checkpoints(spec, checkpoint, checkpoint_every)
    if software.option:
        spec.software.CopyFrom(software.message)
        spec.software.mounts.extend(map(os.fsencode, mounts))
        spec.env.extend(software.sent_copies)
    spec.argv.extend(work.argv)
    spec.inherits = not clean_env
    if (umask := own_umask()) is not None:
        spec.umask = umask
    spec.cwd = os.fsencode(host_path("cwd", "/" if cwd == "." and not IS_LINUX else cwd))
    spec.env.extend(os.fsencode(f"{key}={value}") for key, value in (env or {}).items()
                    if os.fsencode(f"{key}") not in spec.secrets)
    if spec.ByteSize() > _SPEC_BYTES_MAX:
        raise ValueError(f"the command line and the environment have {spec.ByteSize()} bytes; the "
                         f"limit is {_SPEC_BYTES_MAX}. Put large data into a file")
    return spec


def function_files(function: Any, software: Software) -> dict[str, Data]:
    """Returns the files that the tool of a function needs apart from the program's machine."""
    paths = dict(itertools.islice(_modules_in(_module_path(software).split(":")), _MODULES_MAX))
    for name, module in list(sys.modules.items()):
        if is_users(module) and (spec := module.__spec__) and spec.name == name and spec.origin:
            paths[name] = spec.origin
    modules = {}
    for name, path in paths.items():
        with contextlib.suppress(OSError), open(path, "rb") as file:
            modules[name] = fingerprint(place_of(path), with_lf(file.read()))
    files: dict[str, Data] = {MODULES_FILE: json.dumps(modules).encode(), **package_files()}
    if os.path.isabs(source := locate(function)[0]):
        files[f"function/{os.path.basename(source)}"] = source
    return {f"{HOME}/{name}": path for name, path in files.items()}


def _modules_in(folders: list[str], package: str = "") -> Iterator[tuple[str, str]]:
    """Yields the name and the file of each module that a call could import, but imports none."""
    import pkgutil
    for finder, name, _ in pkgutil.iter_modules([each for each in folders if each]):
        if (spec := finder.find_spec(name, None)) and os.path.isfile(spec.origin or ""):
            yield package + name, str(spec.origin)
            yield from _modules_in(spec.submodule_search_locations or [], f"{package}{name}.")


def add_files(spec: pb.Spec, files: Files | None) -> Parcel:
    """Returns the common files. It allows large values for a tool or a handler (R175)."""
    parcel = Parcel()
    if files is not None:
        if spec.argv:
            spec.files.common.CopyFrom(parcel.add_list(files))
        elif files:
            raise ValueError(f"files do not apply to {spec.handler!r}, a handler of the workers")
    if spec.handler == "tool" or spec.handler not in OWN_HANDLERS:
        spec.files.large_values = True
    return parcel


def _seeds_variable(function: Callable[..., Any], source: str) -> dict[str, str]:
    name = os.path.basename(source).removesuffix(".py") if source.endswith(".py") else source
    return {SEEDS_VARIABLE: json.dumps(seeds_of_module(sys.modules[function.__module__], name))}


def _module_path(software: Software) -> str:
    """Returns the folders of sys.path, without those that the interpreter adds by itself."""
    if not IS_LINUX:
        return ""
    library = re.escape(os.path.join(sys.base_prefix, sys.platlibdir, "python"))
    standard = re.compile(library + r"3\.?\d+t?(\.zip|/lib-dynload)?")
    sites = set(site.getsitepackages())
    if site.ENABLE_USER_SITE:
        sites.add(site.getusersitepackages())
    # The tasks may have another interpreter, which does not add these folders.
    sites -= {os.path.abspath(path) for path in os.environ.get("PYTHONPATH", "").split(":")}
    paths = software.search_path()
    return ":".join(path for path in paths if path not in sites and not standard.fullmatch(path))
