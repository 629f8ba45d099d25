#!/usr/bin/python3 -IS
"""Stands in for `rclone rcd` and an S3 server, with the replies and errors of rclone 1.73.

Name this file in FANMILL_RCLONE, and set AWS_ENDPOINT_URL=file://FOLDER. That folder has:

  BUCKET/        the objects; create this folder yourself
  BUCKET.public  if it exists, a request without a key may read the bucket
  keys           lines of "ACCESS_KEY_ID SECRET"; without this file, each key is valid
  requests       a line of JSON for each request that the real rclone would send
  gate           a Unix socket that may hold or fail each request, if it exists; see store.py

A script reaches the objects with: fake_rclone.py put|get|list|delete FOLDER/BUCKET [KEY]
"""
import contextlib
import functools
import json
import os
import re
import socket
import sys
import threading
import time
from typing import Any, NamedTuple

PAGE = 1000
# Without these options the real program loses data or wastes requests, which this one cannot show.
OPTIONS = {"--rc-no-auth", "--no-check-dest", "--use-server-modtime", "--s3-no-check-bucket"}
OPERATIONS = {"list": "ListObjects", "head": "HeadObject", "get": "GetObject", "put": "PutObject",
              "copy": "CopyObject", "delete": "DeleteObject"}
ERRORS = {
    "AccessDenied": (403, "Access Denied."),
    "ExpiredToken": (400, "The provided token has expired."),
    "InvalidAccessKeyId": (403, "The Access Key Id you provided does not exist in our records."),
    "InvalidObjectState": (403, "The operation is not valid for the object's storage class"),
    "NoSuchBucket": (404, "The specified bucket does not exist"),
    "NoSuchKey": (404, "The specified key does not exist."),
    "ServiceUnavailable": (503, "Please try again."),
    "SignatureDoesNotMatch":
        (403, "The request signature we calculated does not match the signature you provided."),
}
# The gate may also choose one of these faults.
HANG_UP, LOST_REPLY, HALF_REPLY, WEB_PAGE = "hang up", "lost reply", "half reply", "web page"


class Failure(Exception):
    pass


class Object(NamedTuple):
    data: bytes
    time: float
    label: str = ""
    media_type: str = ""


class Bucket:
    """Each object is one file, so it changes in one step, and any key is possible."""

    def __init__(self, folder: str):
        self.folder = folder

    def path(self, key: str) -> str:
        return f"{self.folder}/={key.replace('%', '%25').replace('/', '%2F')}"

    def keys(self, prefix: str = "") -> list[str]:
        keys = (name[1:].replace("%2F", "/").replace("%25", "%")
                for name in os.listdir(self.folder) if name[0] == "=")
        return sorted(key for key in keys if key.startswith(prefix))

    def find(self, key: str) -> Object | None:
        with contextlib.suppress(FileNotFoundError), open(self.path(key), "rb") as file:
            facts = json.loads(file.readline())
            return Object(file.read(), *facts)
        return None

    def get(self, key: str) -> bytes | None:
        return (found := self.find(key)) and found.data

    def put(self, key: str, data: bytes, label: str = "", at: float = 0,
            media_type: str = "") -> None:
        with open(f"{self.folder}/{os.urandom(8).hex()}", "wb") as file:
            file.write(json.dumps([at or time.time(), label, media_type]).encode() + b"\n" + data)
        os.replace(file.name, self.path(key))

    def delete(self, key: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            os.remove(self.path(key))


@functools.cache
def own_key() -> tuple[str, str]:
    """Like the real program, it reads the keys of the default profile only once."""
    if os.environ.get("AWS_ACCESS_KEY_ID"):
        return os.environ["AWS_ACCESS_KEY_ID"], os.environ.get("AWS_SECRET_ACCESS_KEY", "")
    path = os.environ.get("HOME", "") + "/.aws/credentials"
    with contextlib.suppress(OSError), open(path) as file:
        lines = dict(re.findall(r"(\w+) = (\S+)", file.read()))
        return lines.get("aws_access_key_id", ""), lines.get("aws_secret_access_key", "")
    return "", ""


def item(path: str, size: int, seconds: float, is_folder: bool = False) -> dict[str, Any]:
    moment = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds))
    return {"Path": path, "Name": path.rpartition("/")[2], "Size": size, "IsDir": is_folder,
            "ModTime": f"{moment}.{int(seconds % 1 * 1000):03}000000Z"}


class S3:
    features = {"BucketBased": True, "Copy": True, "Move": False}

    def __init__(self, settings: dict[str, str], root: str):
        self.endpoint = settings.get("endpoint", "")
        self.top = self.endpoint.removeprefix("file://")
        self.name, _, self.prefix = (root + "/").partition("/")
        self.bucket = Bucket(f"{self.top}/{self.name}")
        self.signs = settings.get("env_auth") == "true"

    def failure(self, verb: str, fault: str) -> Failure:
        start = f"operation error S3: {OPERATIONS[verb]}, "
        if fault not in ERRORS:
            return Failure(f"{start}exceeded maximum number of attempts, 2, https response error "
                           "StatusCode: 0, RequestID: , HostID: , request send failed, "
                           f'Get "{self.endpoint}/{self.name}": {fault}')
        status, text = ERRORS[fault]
        if status == 404 and verb in ("list", "head"):
            return Failure("directory not found" if verb == "list" else "object not found")
        if verb == "head":  # Its reply has no body.
            text = {400: "Bad Request", 403: "Forbidden", 503: "Service Unavailable"}[status]
            fault = text.replace(" ", "")
        return Failure(f"{start}https response error StatusCode: {status}, RequestID: 18F67A9E, "
                       f"HostID: dd9025ba, api error {fault}: {text}")

    def refusal(self, verb: str) -> str:
        if not self.signs:
            if verb in ("put", "copy", "delete") or not os.path.exists(
                    self.bucket.folder + ".public"):
                return "AccessDenied"
        elif os.path.exists(f"{self.top}/keys"):
            with open(f"{self.top}/keys") as lines:
                secret = dict(map(str.split, lines)).get(own_key()[0])
            if secret != own_key()[1]:
                return "SignatureDoesNotMatch" if secret else "InvalidAccessKeyId"
        return "" if os.path.isdir(self.bucket.folder) else "NoSuchBucket"

    @contextlib.contextmanager
    def request(self, verb: str, path: str):
        """Yields the gate's choice, unless the request fails before it has an effect."""
        if self.signs and not own_key()[0]:
            raise Failure(f"operation error S3: {OPERATIONS[verb]}, get identity: get credentials: "
                          "failed to refresh cached credentials, no EC2 IMDS role found")
        if not os.path.isdir(self.top):
            raise self.failure(verb, "dial tcp 127.0.0.1:1: connect: connection refused")
        line, fault = json.dumps([verb, self.prefix + path]) + "\n", ""
        with open(f"{self.top}/requests", "a") as log:
            log.write(line)
        if os.path.exists(f"{self.top}/gate"):
            with socket.socket(socket.AF_UNIX) as gate:
                gate.connect(f"{self.top}/gate")
                gate.sendall(line.encode())
                fault = gate.makefile().read()
        fault = fault or self.refusal(verb)
        if fault in ERRORS:
            raise self.failure(verb, fault)
        if fault != HANG_UP:
            yield fault
        if fault in (HANG_UP, LOST_REPLY):
            raise self.failure(verb, "EOF")

    def existing(self, verb: str, path: str) -> Object:
        if found := self.bucket.find(self.prefix + path):
            return found
        raise self.failure(verb, "NoSuchKey")

    def stat(self, path: str) -> dict[str, Any]:
        with self.request("head", path) as fault:
            found = Object(b"<html>", 1e9) if fault == WEB_PAGE else self.existing("head", path)
        return {**item(path, len(found.data), int(found.time)),
                "Metadata": {"fanmill": found.label} if found.label else {}}

    def entries(self, folder: str, is_deep: bool) -> list[dict[str, Any]]:
        start = folder and folder + "/"
        with self.request("list", start) as fault:
            keys = [] if fault == WEB_PAGE else self.bucket.keys(self.prefix + start)
        files, folders = [], set()
        for key in keys:
            *above, name = key[len(self.prefix + start):].split("/")
            for depth in range(len(above) if is_deep else len(above[:1])):
                folders.add(start + "/".join(above[:depth + 1]))
            if name and (is_deep or not above) and (found := self.bucket.find(key)):
                files.append(item(key[len(self.prefix):], len(found.data), found.time))
        for _ in range(PAGE, len(files) + (0 if is_deep else len(folders)), PAGE):
            with self.request("list", start):
                pass
        return files + [item(path, 0, 946684800, True) for path in sorted(folders)]

    def read(self, path: str) -> bytes:
        """After a broken reply, it takes the rest from the object that then has the key."""
        size, data, fault = self.stat(path)["Size"], b"", HALF_REPLY
        while fault == HALF_REPLY:
            with self.request("get", path) as fault:
                rest = self.existing("get", path).data[len(data):]
            data += rest[:len(rest) // 2] if fault == HALF_REPLY else rest
        if len(data) != size:
            raise Failure(f"corrupted on transfer: sizes differ src {size} vs dst {len(data)}")
        return data

    def write(self, path: str, data: bytes, headers: dict[str, str]) -> None:
        with self.request("put", path):
            self.bucket.put(self.prefix + path, data, headers.get("X-Amz-Meta-Fanmill", ""),
                            media_type=headers.get("Content-Type", ""))
        self.stat(path)

    def move(self, source: str, target: str) -> None:
        self.stat(source)
        with self.request("copy", target):
            found = self.existing("copy", source)
            self.bucket.put(self.prefix + target, found.data, found.label,
                            media_type=found.media_type)
        self.stat(target)
        self.delete(source)

    def delete(self, path: str) -> None:
        with self.request("delete", path):
            self.bucket.delete(self.prefix + path)


class Web:
    features = {"BucketBased": False, "Copy": False, "Move": False}

    def __init__(self, settings: dict[str, str], root: str):
        self.url = settings["url"] + (root and root + "/")

    def open(self, method: str, path: str) -> Any:
        import urllib.request  # It would triple the time of each start.
        try:
            return urllib.request.urlopen(
                urllib.request.Request(self.url + urllib.parse.quote(path), method=method))
        except urllib.error.HTTPError as error:
            raise Failure("object not found" if error.code == 404 else
                          f"failed to stat: HTTP Error: {error.code} {error.reason}")
        except OSError:
            raise Failure("failed to stat: dial tcp 127.0.0.1:1: connect: connection refused")

    def stat(self, path: str) -> dict[str, Any]:
        import email.utils
        with self.open("HEAD", path) as reply:
            date = email.utils.parsedate_tz(reply.headers["Last-Modified"])
            return item(path, int(reply.headers.get("Content-Length", -1)),
                        email.utils.mktime_tz(date) if date else 0)

    def entries(self, folder: str, is_deep: bool) -> list[dict[str, Any]]:
        raise Failure("directory not found")

    def read(self, path: str) -> bytes:
        with self.open("GET", path) as reply:
            return reply.read()


class Local:
    def __init__(self, settings: dict[str, str], root: str):
        self.root = root

    def read(self, path: str) -> bytes:
        with open(os.path.join(self.root, path), "rb") as file:
            return file.read()

    def write(self, path: str, data: bytes, headers: dict[str, str]) -> None:
        with open(os.path.join(self.root, path), "wb") as file:
            file.write(data)


def open_remote(text: str) -> Any:
    """Takes ":TYPE,SETTING='VALUE':ROOT", or "NAME:ROOT" with RCLONE_CONFIG_NAME_ variables."""
    name, inline, root = re.fullmatch(r"(:?[^,:]+)((?:'[^']*'|[^':])*):(.*)", text, re.S).groups()
    start = f"RCLONE_CONFIG_{name.upper()}_"
    settings = {key[len(start):].lower(): value for key, value in os.environ.items()
                if key.startswith(start)}
    for key, quoted, plain in re.findall(r",(\w+)=(?:'((?:''|[^'])*)'|([^,]*))", inline):
        settings[key] = quoted.replace("''", "'") or plain
    kind = name[1:] if name[0] == ":" else settings.get("type")
    if kind is None:
        raise Failure(f'didn\'t find section in config file ("{name}")')
    return {"s3": S3, "http": Web, "local": Local}[kind](settings, root)


def call(method: str, given: dict[str, Any]) -> dict[str, Any]:
    if method == "core/version":
        return {"decomposed": [1, int(os.environ.get("FAKE_RCLONE_VERSION", 73)), 3]}
    remote = open_remote(given.get("fs") or given["srcFs"])
    path, options = given.get("remote", given.get("srcRemote")), given.get("opt", {})
    if method == "operations/fsinfo":
        return {"Features": remote.features}
    if method == "operations/list":
        try:
            return {"list": remote.entries(path, options.get("recurse", False))}
        except Failure as failure:
            raise Failure(f"error in ListJSON: {failure}")
    if method == "operations/stat":
        try:
            return {"item": remote.stat(path)}
        except Failure as failure:
            if options.get("filesOnly") and str(failure) != "object not found":
                raise
            return {"item": None}
    if os.environ.get("RCLONE_DRY_RUN"):
        return {}
    if method == "operations/copyfile":
        headers = {header["Key"]: header["Value"]
                   for header in given.get("_config", {}).get("UploadHeaders", [])
                   if not os.environ.get("RCLONE_S3_FAKE_NO_LABELS")}
        open_remote(given["dstFs"]).write(given["dstRemote"], remote.read(path), headers)
    elif method == "operations/movefile":
        remote.move(path, given["dstRemote"])
    elif method == "operations/deletefile":
        remote.stat(path)
        remote.delete(path)
    elif method == "operations/purge":
        for entry in remote.entries(path, True):
            if not entry["IsDir"]:
                remote.delete(entry["Path"])
    else:
        raise Failure(f'couldn\'t find method "{method}"')
    return {}


def answer(connection: socket.socket) -> None:
    with contextlib.suppress(OSError), connection, connection.makefile("rb") as lines:
        head = b""
        while (line := lines.readline()).strip():
            head += line
        method = head.split()[1][1:].decode()
        given = json.loads(lines.read(int(re.search(rb"Content-Length: (\d+)", head)[1])))
        try:
            status, reply = 200, call(method, given)
        except Exception as error:  # Nothing reads stderr, so a bug here must show in the reply.
            text = str(error) if isinstance(error, Failure) else repr(error).lower()
            status = 404 if text.endswith("not found") else 500
            reply = {"error": text, "input": given, "path": method, "status": status}
        connection.sendall(f"HTTP/1.0 {status} \r\n\r\n{json.dumps(reply)}\n".encode())


def serve(options: list[str]) -> None:
    if missing := OPTIONS - set(options):
        sys.exit(f"the real rclone needs {' '.join(missing)}")
    path, = (word.partition("unix://")[2] for word in options if "unix://" in word)
    with socket.create_server(path, family=socket.AF_UNIX, backlog=1024) as server:
        while True:
            threading.Thread(target=answer, args=server.accept()[:1], daemon=True).start()


def main() -> None:
    match sys.argv[1:]:
        case "rcd", *options:
            serve(options)
        case "put", folder, key:
            Bucket(folder).put(key, sys.stdin.buffer.read())
        case "get", folder, key:
            found = Bucket(folder).find(key) or sys.exit(f"{key} does not exist")
            sys.stdout.buffer.write(found.data)
        case "list", folder, *prefix:
            sys.stdout.writelines(f"{key}\n" for key in Bucket(folder).keys(*prefix))
        case "delete", folder, key:
            Bucket(folder).delete(key)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
