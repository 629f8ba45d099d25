"""Reads the variables of the option `secrets`, by the rules of lib/core/secrets.cc (R237).

No error quotes a value, or an invalid name, which may be a value.
"""
from __future__ import annotations

import os
import re
from typing import Iterable

_SECRETS_MAX = 64
_BYTES_MAX = 32 << 10


def secret_names(secrets: str | Iterable[str] | None, env: Iterable[str]) -> list[str]:
    """Returns the sorted names. `env` has those of the ordinary variables."""
    if secrets is None:
        return []
    if hasattr(secrets, "items") or not isinstance(secrets, Iterable):
        raise TypeError("secrets must be a list with the names of environment variables")
    names = [secrets] if isinstance(secrets, str) else list(secrets)
    for name in names:
        if not isinstance(name, str) or not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]{0,254}", name):
            raise ValueError("invalid secret: expected only the name of a variable (letters, "
                             "digits and _); put the value into os.environ, and pass its name")
        if name.startswith("FANMILL_") or name in ("PATH", "HOME", "PWD", "TMPDIR"):
            raise ValueError(f"invalid secret: Fanmill itself uses {name}, and may print it; "
                             "choose another name")
        if name in env:
            raise ValueError(f"{name} is both in env and in secrets; drop it from env")
    # A token can look like a name, so the error gives only the position.
    for position, name in enumerate(names):
        if not os.environ.get(name):
            raise ValueError(f"the variable that secrets[{position}] names is unset or empty; put "
                             "the value into os.environ, and pass its name")
    return sorted(set(names))


def secret_values(names: Iterable[bytes]) -> list[bytes]:
    values = [os.fsencode(os.environ[name.decode()]) for name in names]
    if len(values) > _SECRETS_MAX or sum(map(len, values)) > _BYTES_MAX:
        raise ValueError(f"a batch can have at most {_SECRETS_MAX} secrets of {_BYTES_MAX >> 10} "
                         "KiB in all; put more into a file on the hosts")
    return values
