"""Finds the address and the key of a cluster, with the same checks as the `fanmill` command."""
from __future__ import annotations

import codecs
import contextlib
import dataclasses
import errno
import os
import re
import shlex
import socket
import stat
import struct

import zmq

from . import _system
from ._address import is_local, resolve
from ._errors import Error
from ._ticket import Ticket, looks_like_ticket, parse_ticket, refuse_pasted_ticket

_KEY_FILE_BYTES_MAX = 16 << 10
_OWNER_BYTES_MAX = 64
_Z85_KEY = rb"([][0-9a-zA-Z.:+=^!/*?&<>(){}@%$#-]{40})"


@dataclasses.dataclass(frozen=True)
class Access:
    """The endpoint of the controller or the door, and the client's public and secret key."""

    endpoint: str
    key: tuple[bytes, bytes] | None = dataclasses.field(default=None, repr=False)
    insecure_network: bool = False
    ticket: Ticket | None = None

    def own_name(self) -> str:
        """Returns the ticket's name or the login name. Without both: $USER, or else the uid."""
        if self.ticket:
            return self.ticket.name
        name = _system.login_name()
        return name.encode(errors="replace")[:_OWNER_BYTES_MAX].decode(errors="ignore")

    def check(self, endpoint: str) -> None:
        if self.key is None and not self.insecure_network and not is_local(endpoint):
            raise Error(f"refusing to use {endpoint!r} without a key: pass key=FILE, set "
                        "FANMILL_KEY, or pass insecure_network=True")


def find_cluster(controller: str | None, key: str | os.PathLike[str] | None,
                 insecure_network: bool) -> Access:
    if "" in (controller, key):
        raise ValueError("the address or the name of the key file is empty")
    address = controller or os.environ.get("FANMILL_CONTROLLER") or ""
    key_file = os.fspath(key) if key else os.environ.get("FANMILL_KEY", "")
    for argument in address, key_file:
        refuse_pasted_ticket(os.fsdecode(argument))
    if key_file and not address:
        address = _address_in(key_file)
    if not (address or key_file or _system.IS_LINUX):
        raise Error(f"no cluster runs on {_system.NAME}, so connect() needs a ticket: pass "
                    "key=FILE, or set FANMILL_KEY to that file")
    if not address:
        own_address, own_key = _read_record()
        address, key_file = own_address or "127.0.0.1", key_file or own_key
        if not key_file:
            _check_listener(resolve(address))
    elif not key_file:
        with contextlib.suppress(Error, ValueError):  # the caller may mean another cluster
            own_address, own_key = _read_record()
            if own_key and resolve(own_address) == resolve(address):
                key_file = own_key
    pair, ticket = _load_key(key_file) if key_file else (None, None)
    if ticket and ticket.has_door:  # The dialer resolves the name, also after a move.
        if address.startswith("ipc://"):
            raise ValueError(f"invalid address {address!r} for a door (expected HOST:PORT)")
        return Access("tcp://" + address.removeprefix("tcp://"), pair, insecure_network, ticket)
    return Access(resolve(address), pair, insecure_network, ticket)


def _state_directories() -> list[str]:
    if named := os.environ.get("FANMILL_STATE"):
        return [named]
    base = os.environ.get("XDG_STATE_HOME", "")
    if not base.startswith("/"):
        base = os.path.expanduser("~/.local/state")
    return [f"{base}/fanmill", f"{base}/fanmill/systemd", f"/var/lib/fanmill/{_user(os.geteuid())}"]


def _read_record() -> tuple[str, str]:
    """Returns the address and the key file of `fanmill up` or `join`. Either may be empty."""
    if not _system.IS_LINUX:
        return "", ""
    states = _state_directories()
    for state in states:
        if (os.path.exists(f"{state}/restored_address")
                and not os.path.exists(f"{state}/controller/lock")):  # as in lib/net/restored.h
            raise Error(f"{state!r} is a restored copy whose cluster has not started; start it "
                        "with fanmill up. To reach the original, use its own state directory")
        if not os.path.exists(f"{state}/address"):
            continue
        _check_directory(state)
        key = f"{state}/cluster.key"
        try:
            with open(f"{state}/address", encoding="utf-8") as file:
                return file.readline().rstrip("\n"), key if os.path.lexists(key) else ""
        except OSError as error:
            raise Error(f"could not use the state directory {state!r}: {error}") from None
    if os.path.exists(joined := f"{states[0]}/ticket"):
        _check_directory(states[0])
        return _address_in(joined), joined
    return "", ""


def _check_directory(state: str) -> None:
    refusal = f"could not use the state directory {state!r}"
    for owner in {os.lstat(state).st_uid, os.stat(state).st_uid} - {0, os.geteuid()}:
        raise Error(f"{refusal}: it belongs to {_user(owner)}; set FANMILL_STATE to a "
                    "directory of your own")
    if os.stat(state).st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        raise Error(f"{refusal}: other users can write to it; to prevent that: chmod go-w "
                    + shlex.quote(state))


def _address_in(key_file: str) -> str:
    """Returns "" for the cluster's own key."""
    _, ticket = _load_key(key_file)
    return ticket.address if ticket else ""


def _check_listener(endpoint: str) -> None:
    """Refuses a controller on this machine that belongs to another user."""
    if endpoint.startswith("ipc://") or not is_local(endpoint):
        return
    host, _, port = endpoint.removeprefix("tcp://").rpartition(":")
    hosts = [host[1:-1]] if ":" in host else [f"::ffff:{host}", host, "::ffff:0.0.0.0", "0.0.0.0"]
    owners = {}
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        with contextlib.suppress(OSError), open(table, encoding="ascii") as lines:
            owners.update({row[1]: int(row[7]) for row in map(str.split, lines) if row[3] == "0A"})
    for each in [*hosts, "::"]:
        packed = socket.inet_pton(socket.AF_INET6 if ":" in each else socket.AF_INET, each)
        words = "".join(f"{word:08X}" for word, in struct.iter_unpack("=I", packed))
        owner = owners.get(f"{words}:{int(port):04X}")
        if owner == os.geteuid():
            return
        if owner is not None:
            raise Error(f"you have no cluster here, and the one at {host}:{port} belongs to "
                        f"{_user(owner)}. To start your own: fanmill up. To use that one: "
                        f'fanmill.connect("{host}:{port}")')


def _load_key(path: str) -> tuple[tuple[bytes, bytes], Ticket | None]:
    refusal = f"cannot use the key file {path!r}"
    try:
        file = os.open(path, _system.KEY_FILE_FLAGS)
    except OSError as error:
        link = "it is a symbolic link; use the path of the file itself"
        why = link if error.errno == errno.ELOOP else error.strerror
        raise Error(f"{refusal}: {why}") from None
    try:
        status = os.fstat(file)
        if not stat.S_ISREG(status.st_mode):
            raise Error(f"{refusal}: it is not a regular file")
        has_modes = not _system.IS_WINDOWS
        if has_modes and status.st_uid != os.geteuid():
            raise Error(f"{refusal}: it belongs to {_user(status.st_uid)}; make a copy that "
                        "belongs to you")
        if has_modes and status.st_mode & 0o077:
            raise Error(f"{refusal}: other users can access it; run chmod 600 {shlex.quote(path)}")
        text = os.read(file, _KEY_FILE_BYTES_MAX).removeprefix(codecs.BOM_UTF8)
    finally:
        os.close(file)
    if looks_like_ticket(text):
        ticket = parse_ticket(path, text)
        return (zmq.curve_public(ticket.secret_key), ticket.secret_key), ticket
    pair = re.fullmatch(_Z85_KEY + b" " + _Z85_KEY + rb"\r?\n?", text)
    with contextlib.suppress(zmq.ZMQError):
        if pair is not None and zmq.curve_public(pair[2]) == pair[1]:
            return (pair[1], pair[2]), None
    raise Error(f"{refusal}: it does not contain a Fanmill key; "
                "for a new cluster, create one with fanmill keygen")


def _user(uid: int) -> str:
    return _system.user_name(uid) or f"user {uid}"
