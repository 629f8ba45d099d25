"""The object store of one test, with a gate that counts, holds or fails rclone's requests.

The fake rclone asks the gate before each request. Under real.sh, the gate is a proxy between the
real rclone and the server, so the same rules serve both.
"""
import contextlib
import hashlib
import hmac
import http.client
import http.server
import json
import math
import os
import pathlib
import re
import socket
import socketserver
import threading
import time
import urllib.parse
import xml.etree.ElementTree

import fake_rclone
from fake_rclone import ERRORS, HALF_REPLY, HANG_UP, LOST_REPLY, WEB_PAGE

SERVER = os.environ.get("TEST_S3_SERVER")  # HOST:PORT
RCLONE = os.environ["TEST_RCLONE"] if SERVER else os.path.abspath(fake_rclone.__file__)
KEY_ID, SECRET = "key-of-the-tests", "secret-of-the-tests"  # real.sh has them too.


def exchange(method: str, target: str, body: bytes, headers: dict):
    with contextlib.closing(http.client.HTTPConnection(SERVER)) as server:
        server.request(method, target, body or None, headers)
        reply = server.getresponse()
        return reply.status, reply.getheaders(), reply.read()


class RealBucket:
    """The test's own way to the server. It uses no rclone, which would translate odd keys."""

    def __init__(self, name: str):
        self.name = name
        self.headers: dict[str, str] = {}  # of the last reply

    def send(self, method: str, key: str = "", body: bytes = b"", **fields: str) -> bytes | None:
        path = urllib.parse.quote(f"/{self.name}/{key}" if key else f"/{self.name}")
        query = urllib.parse.urlencode(sorted(fields.items()), quote_via=urllib.parse.quote)
        now, digest = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body)
        headers = {"host": SERVER, "x-amz-content-sha256": digest.hexdigest(), "x-amz-date": now}
        request = "\n".join([method, path, query, *map(":".join, headers.items()), "",
                             ";".join(headers), digest.hexdigest()])
        scope = f"{now[:8]}/us-east-1/s3/aws4_request"
        text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
        signature = f"AWS4{SECRET}".encode()
        for part in *scope.split("/"), text:
            signature = hmac.digest(signature, part.encode(), "sha256")
        headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, SignedHeaders="
                                    f"{';'.join(headers)}, Signature={signature.hex()}")
        status, fields, reply = exchange(method, f"{path}?{query}", body, headers)
        self.headers = dict(fields)
        assert status < 300 or (status, method) == (404, "GET"), reply
        return None if status == 404 else reply

    def keys(self, prefix: str, marker: str = "") -> list[str]:
        page = xml.etree.ElementTree.fromstring(self.send("GET", prefix=prefix, marker=marker))
        keys = [key.text for key in page.iterfind("{*}Contents/{*}Key")]
        has_more = page.findtext("{*}IsTruncated") == "true"
        return keys + (self.keys(prefix, keys[-1]) if has_more else [])

    def get(self, key: str) -> bytes | None:
        return self.send("GET", key)

    def put(self, key: str, data: bytes) -> None:
        self.send("PUT", key, data)

    def delete(self, key: str) -> None:
        self.send("DELETE", key)


def create_real_buckets() -> None:
    for bucket in RealBucket("lab"), RealBucket("public"):
        if bucket.send("GET") is None:
            bucket.send("PUT")
        bucket.put("ready", b"yes")
    rule = {"Effect": "Allow", "Principal": "*", "Action": ["s3:GetObject", "s3:ListBucket"],
            "Resource": ["arn:aws:s3:::public", "arn:aws:s3:::public/*"]}
    bucket.send("PUT", body=json.dumps({"Version": "2012-10-17", "Statement": [rule]}).encode(),
                policy="")


class Proxy(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(ConnectionError):  # The tests kill rclone.
            super().handle()

    def log_message(self, *_):
        pass

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path, _, query = self.path.partition("?")
        verb = "copy" if "X-Amz-Copy-Source" in self.headers else self.command.lower()
        key = urllib.parse.unquote(path)[1:].partition("/")[2]
        if prefix := dict(urllib.parse.parse_qsl(query)).get("prefix"):
            verb, key = "list", prefix
        fault = self.server.judge(verb, key)
        if fault in ERRORS:
            status, text = ERRORS[fault]
            self.send_page(status, f"<Error><Code>{fault}</Code><Message>{text}</Message></Error>")
        elif fault == WEB_PAGE:
            self.send_page(200, "<html><body>Please log in.</body></html>")
        elif fault != HANG_UP:
            status, headers, data = exchange(self.command, self.path, body, dict(self.headers))
            if fault != LOST_REPLY:
                self.send(status, headers, data, len(data) // 2 if fault == HALF_REPLY else None)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

    def parse_request(self):
        is_valid = super().parse_request()
        self.close_connection = True
        return is_valid

    def send_page(self, status, text):
        self.send(status, [("Last-Modified", self.date_time_string())], text.encode(), None)

    def send(self, status, headers, data, end):
        self.send_response_only(status)
        for name, value in {"Content-Length": len(data), **dict(headers),
                            "Connection": "close"}.items():
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else data[:end])


class Question(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(ConnectionError):
            if line := self.rfile.readline():
                self.wfile.write(self.server.judge(*json.loads(line)).encode())


@contextlib.contextmanager
def serving(server: socketserver.BaseServer):
    server.daemon_threads = True
    server.socket.listen(socket.SOMAXCONN)
    threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
    with server:
        yield server
        server.shutdown()


class Rule:
    """Takes `times` matching requests, after it has let `skip` of them pass."""

    def __init__(self, pattern: str, fault: str | None, skip: int, times: float):
        self.pattern, self.fault, self.skip, self.times = pattern, fault, skip, times
        self.taken: list[str] = []
        self.ended = threading.Event()

    def takes(self, request: str) -> bool:
        if self.ended.is_set() or len(self.taken) == self.times:
            return False
        if not re.match(self.pattern, request):
            return False
        self.skip -= 1
        if self.skip < 0:
            self.taken.append(request)
        return self.skip < 0

    def end(self, fault: str = "") -> None:
        """Takes no further requests. The held ones continue, or meet this fault."""
        if self.fault is None:
            self.fault = fault
        self.ended.set()


class Store(contextlib.ExitStack):
    """All keys lie below a prefix of the test's own, which these methods add and remove.

    A request is a text such as "get in/a". The verbs are list, head, get, put, copy and delete,
    and a copy names its target. Each pattern has to match the start of that text.
    """

    def __init__(self, folder: pathlib.Path):
        super().__init__()
        self.prefix = f"test-{os.urandom(6).hex()}/"
        self.requests: list[str] = []
        self.rules: list[Rule] = []
        self.lock = threading.Lock()
        if SERVER:
            self.bucket, self.public = RealBucket("lab"), RealBucket("public")
            gate = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Proxy)
            self.endpoint = f"http://127.0.0.1:{gate.server_address[1]}"
        else:
            self.bucket = fake_rclone.Bucket(f"{folder}/lab")
            self.public = fake_rclone.Bucket(f"{folder}/public")
            os.makedirs(self.bucket.folder)
            os.makedirs(self.public.folder)
            (folder / "public.public").touch()
            (folder / "keys").write_text(f"{KEY_ID} {SECRET}\n")
            gate = socketserver.ThreadingUnixStreamServer(f"{folder}/gate", Question)
            self.endpoint = f"file://{folder}"
        gate.judge = self.judge
        self.enter_context(serving(gate))

    def judge(self, verb: str, key: str) -> str:
        request = f"{verb} {key.removeprefix(self.prefix)}"
        with self.lock:
            self.requests.append(request)
            rule = next((rule for rule in self.rules if rule.takes(request)), None)
        if rule and rule.fault is None:
            rule.ended.wait()
        return rule.fault if rule else ""

    def fail(self, pattern: str, fault: str | None = "ServiceUnavailable", skip: int = 0,
             times: float = math.inf) -> Rule:
        self.rules.append(Rule(pattern, fault, skip, times))
        self.callback(self.rules[-1].end, HANG_UP)
        return self.rules[-1]

    def hold(self, pattern: str, skip: int = 0, times: float = 1) -> Rule:
        return self.fail(pattern, None, skip, times)

    def seen(self, pattern: str) -> list[str]:
        return sorted(request for request in self.requests if re.match(pattern, request))

    def url(self, folder: str) -> str:
        return f"s3://lab/{self.prefix}{folder}"

    def put(self, key: str, text: str) -> None:
        self.bucket.put(self.prefix + key, text.encode())

    def delete(self, key: str) -> None:
        self.bucket.delete(self.prefix + key)

    def keys(self, start: str = "") -> list[str]:
        return sorted(key.removeprefix(self.prefix) for key in self.bucket.keys(self.prefix + start)
                      if not key.endswith("/"))

    def lists_folder(self, folder: str) -> bool:
        """SeaweedFS lists an emptied folder until its next cleanup."""
        if not SERVER:
            return bool(self.keys(folder + "/"))
        path = self.prefix + folder
        page = self.bucket.send("GET", prefix=os.path.dirname(path) + "/", delimiter="/")
        return f"<Prefix>{path}/</Prefix>".encode() in page

    def staged(self) -> list[str]:
        return [key for key in self.keys() if re.search(r"/\.fanmill/\d", key)]

    def media_type(self, key: str) -> str:
        if not SERVER:
            return self.bucket.find(self.prefix + key).media_type
        self.bucket.get(self.prefix + key)
        return self.bucket.headers["Content-Type"]

    def records(self) -> list[str]:
        """Returns the keys of the successes that pipelines have shared."""
        return [key for key in self.keys() if "/.fanmill-successes/" in key]

    def tree(self, folder: str) -> dict[str, str]:
        """Returns the text of each object below the folder, except in its staging folder."""
        return {key[len(folder) + 1:]: data.decode() for key in self.keys(folder + "/")
                if "/.fanmill/" not in key
                if (data := self.bucket.get(self.prefix + key)) is not None}


if __name__ == "__main__":
    create_real_buckets()
