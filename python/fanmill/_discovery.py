"""Finds the address and the key of a cluster, with the same checks as the `fanmill` command."""
from __future__ import annotations

import codecs
import contextlib
import dataclasses
import errno
import os
import pwd
import re
import shlex
import socket
import stat
import struct

import zmq

from ._errors import Error, Unavailable

_USUAL_PORT = 21000
_IPC_PATH_BYTES_MAX = 107
_KEY_FILE_BYTES_MAX = 256
_ADDRESS = r"(?:tcp://)?(?:\[([^]\0]+)\]|([^][:/\0]+))(?::([0-9]{1,5}))?"
_Z85_KEY = rb"([][0-9a-zA-Z.:+=^!/*?&<>(){}@%$#-]{40})"


@dataclasses.dataclass(frozen=True)
class Access:
    """The controller's endpoint, and the public and the secret key of the cluster."""

    endpoint: str
    key: tuple[bytes, bytes] | None = dataclasses.field(default=None, repr=False)
    insecure_network: bool = False

    def check(self, endpoint: str) -> None:
        if self.key is None and not self.insecure_network and not _is_local(endpoint):
            raise Error(f"refusing to use {endpoint!r} without a key: pass key=FILE, set "
                        "FANMILL_KEY, or pass insecure_network=True")


def find_cluster(controller: str | None, key: str | os.PathLike[str] | None,
                 insecure_network: bool) -> Access:
    if "" in (controller, key):
        raise ValueError("the address or the name of the key file is empty")
    address = controller or os.environ.get("FANMILL_CONTROLLER", "")
    key_file = os.fspath(key) if key else os.environ.get("FANMILL_KEY", "")
    if not address:
        own_address, own_key = _read_record()
        endpoint = _resolve(own_address or "127.0.0.1")
        key_file = key_file or own_key
        if not key_file:
            _check_listener(endpoint)
    else:
        endpoint = _resolve(address)
        with contextlib.suppress(Error, ValueError):  # the caller may mean another cluster
            own_address, own_key = _read_record()
            if own_key and not key_file and _resolve(own_address) == endpoint:
                key_file = own_key
    return Access(endpoint, _load_key(key_file) if key_file else None, insecure_network)


def _state_directories() -> list[str]:
    if named := os.environ.get("FANMILL_STATE"):
        return [named]
    base = os.environ.get("XDG_STATE_HOME", "")
    if not base.startswith("/"):
        base = os.path.expanduser("~/.local/state")
    return [f"{base}/fanmill", f"{base}/fanmill/systemd", f"/var/lib/fanmill/{_user(os.geteuid())}"]


def _read_record() -> tuple[str, str]:
    """Returns the address and the key file that `fanmill up` wrote. Either may be empty."""
    for state in _state_directories():
        if not os.path.exists(f"{state}/address"):
            continue
        refusal = f"could not use the state directory {state!r}"
        for owner in {os.lstat(state).st_uid, os.stat(state).st_uid} - {0, os.geteuid()}:
            raise Error(f"{refusal}: it belongs to {_user(owner)}; set FANMILL_STATE to a "
                        "directory of your own")
        if os.stat(state).st_mode & (stat.S_IWGRP | stat.S_IWOTH):
            raise Error(f"{refusal}: other users can write to it; to prevent that: chmod go-w "
                        + shlex.quote(state))
        key = f"{state}/cluster.key"
        try:
            with open(f"{state}/address", encoding="utf-8") as file:
                return file.readline().rstrip("\n"), key if os.path.lexists(key) else ""
        except OSError as error:
            raise Error(f"{refusal}: {error}") from None
    return "", ""


def _resolve(address: str) -> str:
    """Returns the numeric ZeroMQ endpoint."""
    if re.fullmatch(rb"ipc:///[^\0]{1,%d}" % (_IPC_PATH_BYTES_MAX - 1), address.encode()):
        return address
    with contextlib.suppress(OSError):
        bare = address.removeprefix("tcp://")
        socket.inet_pton(socket.AF_INET6, bare.partition("%")[0])
        address = f"[{bare}]"
    parts = re.fullmatch(_ADDRESS, address)
    if parts is None or (port := int(parts[3] or _USUAL_PORT)) > 65535:
        raise ValueError(f"invalid address {address!r} (expected HOST:PORT, [IPV6]:PORT or "
                         "ipc:///PATH)")
    try:
        found = socket.getaddrinfo(parts[1] or parts[2], port, type=socket.SOCK_STREAM)
    except OSError as error:
        raise Unavailable(f"could not resolve the host of {address!r}: {error.strerror}; check the "
                          "spelling, or use its IP address") from None
    # Daemons listen on 127.0.0.1 by default, and "localhost" is often ::1 first.
    best = min(found, key=lambda entry: entry[0] != socket.AF_INET)
    host, _ = socket.getnameinfo(best[4], socket.NI_NUMERICHOST | socket.NI_NUMERICSERV)
    return f"tcp://[{host}]:{port}" if ":" in host else f"tcp://{host}:{port}"


def _is_local(endpoint: str) -> bool:
    return bool(re.match(r"ipc://|tcp://(127\.[0-9.]+|\[::1\]|\[::ffff:127\.[0-9.]+\]):", endpoint))


def _check_listener(endpoint: str) -> None:
    """Refuses a controller on this machine that belongs to another user."""
    if endpoint.startswith("ipc://") or not _is_local(endpoint):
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


def _load_key(path: str) -> tuple[bytes, bytes]:
    refusal = f"cannot use the key file {path!r}"
    try:
        file = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    except OSError as error:
        link = "it is a symbolic link; use the path of the file itself"
        why = link if error.errno == errno.ELOOP else error.strerror
        raise Error(f"{refusal}: {why}") from None
    try:
        status = os.fstat(file)
        if not stat.S_ISREG(status.st_mode):
            raise Error(f"{refusal}: it is not a regular file")
        if status.st_uid != os.geteuid():
            raise Error(f"{refusal}: it belongs to {_user(status.st_uid)}; make a copy that "
                        "belongs to you")
        if status.st_mode & 0o077:
            raise Error(f"{refusal}: other users can access it; run chmod 600 {shlex.quote(path)}")
        text = os.read(file, _KEY_FILE_BYTES_MAX).removeprefix(codecs.BOM_UTF8)
    finally:
        os.close(file)
    pair = re.fullmatch(_Z85_KEY + b" " + _Z85_KEY + rb"\r?\n?", text)
    with contextlib.suppress(zmq.ZMQError):
        if pair is not None and zmq.curve_public(pair[2]) == pair[1]:
            return pair[1], pair[2]
    raise Error(f"{refusal}: it does not contain a Fanmill key; "
                "for a new cluster, create one with fanmill keygen")


def _user(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"user {uid}"
