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
import time

import zmq

from . import _system
from ._address import is_local, resolve
from ._errors import Error, Unavailable
from ._ticket import Ticket, looks_like_ticket, parse_ticket, refuse_pasted_ticket

_KEY_FILE_BYTES_MAX = 16 << 10
_OWNER_BYTES_MAX = 64
_SEARCH_EVERY_S = 0.02
_KNOCK_PATIENCE_S = 1.0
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
            raise Error(f"refusing to use {endpoint!r} without a key: pass key=FILE, or set "
                        "FANMILL_KEY. If you have started the cluster with --no-key, pass "
                        "insecure_network=True")


def find_cluster(controller: str | None, key: str | os.PathLike[str] | None,
                 insecure_network: bool, patience: float = 0.0) -> Access:
    """Waits up to `patience` seconds for a controller of this user that is still starting. R306"""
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
    if not address and key_file:
        address = _read_record()[0] or "127.0.0.1"
    elif not key_file and _system.IS_LINUX:
        address, key_file = _await_cluster(address, insecure_network, patience)
    pair, ticket = _load_key(key_file) if key_file else (None, None)
    if ticket and ticket.has_door:  # The dialer resolves the name, also after a move.
        if address.startswith("ipc://"):
            raise ValueError(f"invalid address {address!r} for a door (expected HOST:PORT)")
        return Access("tcp://" + address.removeprefix("tcp://"), pair, insecure_network, ticket)
    return Access(resolve(address), pair, insecure_network, ticket)


def _await_cluster(named: str, insecure_network: bool, patience: float) -> tuple[str, str]:
    """Returns the address and the key file, which is empty for a cluster without a key."""
    deadline = time.monotonic() + patience
    while True:
        try:
            own_address, own_key = _read_record()
            is_recorded = bool(own_address) and (
                not named or resolve(own_address) == resolve(named))
        except (Error, ValueError):
            if not named:
                raise
            own_address, own_key, is_recorded = "", "", False  # the caller may mean another cluster
        address = named or own_address or "127.0.0.1"
        if is_recorded and own_key:
            return address, own_key
        if insecure_network:
            return address, ""
        endpoint = resolve(address)
        key_file, is_found, stranger = _choose_key(endpoint, is_recorded)
        if is_found or not (patience > 0 or stranger):
            return address, key_file
        if time.monotonic() < deadline:
            time.sleep(_SEARCH_EVERY_S)
        elif stranger:
            raise Error(f"you have no cluster here, and the one at {endpoint} belongs to "
                        f"{stranger}. To start your own: fanmill up")
        else:
            raise Unavailable(f"no controller answered at {endpoint} within {patience:g} s. Start "
                              "a cluster with `fanmill up`, or use fanmill.local()")


def _choose_key(endpoint: str, is_recorded: bool) -> tuple[str, bool, str]:
    """Returns the key file, whether the search is over, and any other user that listens there."""
    if not is_local(endpoint):
        return "" if is_recorded else _own_key(), True, ""
    owner = _listener_owner(endpoint)  # first: a controller writes its key before it listens
    if owner is not None and owner != os.geteuid():
        return "", False, _user(owner)
    key_file = _own_key()
    if is_recorded or (owner is not None and not key_file):
        return "", True, ""
    greeting = _knock(endpoint)
    # A listener that has come meanwhile needs the checks above. Some kernels show no owners.
    is_found = owner is not None or (greeting is not None and _listener_owner(endpoint) is None)
    return "" if greeting and greeting[12:16] == b"NULL" else key_file, is_found, ""


def _knock(endpoint: str) -> bytes | None:
    """Returns the start of the listener's greeting (RFC 23), or None if nothing listens."""
    greeting = None
    where: str | tuple[str, int]
    with contextlib.suppress(OSError):
        if endpoint.startswith("ipc://"):
            family, where = socket.AF_UNIX, endpoint.removeprefix("ipc://")
        else:
            host, port = _host_and_port(endpoint)
            family, where = socket.AF_INET6 if ":" in host else socket.AF_INET, (host, port)
        with socket.socket(family) as peer:
            peer.settimeout(_KNOCK_PATIENCE_S)
            peer.connect(where)
            greeting = b""
            peer.sendall(b"\xff" + bytes(8) + b"\x7f\x03")
            while len(greeting) < 16 and (more := peer.recv(16)):
                greeting += more
    return greeting


def _host_and_port(endpoint: str) -> tuple[str, int]:
    host, _, port = endpoint.removeprefix("tcp://").rpartition(":")
    return host.strip("[]"), int(port)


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
        if _is_restored(state):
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


def _is_restored(state: str) -> bool:
    """As in lib/net/restored.h."""
    return (os.path.exists(f"{state}/restored_address")
            and not os.path.exists(f"{state}/controller/lock"))


def _own_key() -> str:
    """Returns the key file of the user's own cluster, or "" if there is no usable one."""
    states = _state_directories()
    state = next((each for each in states
                  if os.path.exists(f"{each}/address") or _is_restored(each)), states[0])
    with contextlib.suppress(Error):
        if os.path.lexists(key := f"{state}/cluster.key") and not _is_restored(state):
            _check_directory(state)
            return key
    return ""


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


def _listener_owner(endpoint: str) -> int | None:
    """Returns the user whose process listens at an address of this machine."""
    if endpoint.startswith("ipc://"):
        with contextlib.suppress(OSError):
            return os.stat(endpoint.removeprefix("ipc://")).st_uid
        return None
    host, port = _host_and_port(endpoint)
    hosts = [host] if ":" in host else [f"::ffff:{host}", host, "::ffff:0.0.0.0", "0.0.0.0"]
    owners = {}
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        with contextlib.suppress(OSError), open(table, encoding="ascii") as lines:
            owners.update({row[1]: int(row[7]) for row in map(str.split, lines) if row[3] == "0A"})
    for each in [*hosts, "::"]:
        packed = socket.inet_pton(socket.AF_INET6 if ":" in each else socket.AF_INET, each)
        words = "".join(f"{word:08X}" for word, in struct.iter_unpack("=I", packed))
        if (owner := owners.get(f"{words}:{port:04X}")) is not None:
            return owner
    return None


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
    if b"\0" in text:
        raise Error(f"{refusal}: it contains a NUL byte; if it is UTF-16, convert it with iconv")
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
