"""A client of `fanmill dashboard` that keeps within its limits on a machine of any speed."""
import contextlib
import http.client
import json
import time
import urllib.parse

from support.harness import PATIENCE_S, until

# The dashboard may end a connection whose request has not arrived after this time.
REQUEST_TIME_S = 1


def repeat_if_late(exchange):
    """Returns the first true result of the function. Only a late call may lose its connection."""
    def attempt():
        began = time.monotonic()
        try:
            return exchange()
        except ConnectionError:
            if time.monotonic() - began < REQUEST_TIME_S:
                raise
            return None

    return until(attempt, "the dashboard serves no request")


class Dashboard:
    def __init__(self, address):
        """`address` is the line that the command prints."""
        parts = urllib.parse.urlsplit(address.strip())
        self.port, self.key = parts.port, parts.fragment

    def request(self, path, method="GET", headers=None, body=None):
        """Returns the reply and its text. Without other headers, the request has the key."""
        if headers is None:
            headers = {"Authorization": "Bearer " + self.key}

        def exchange():
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
            with contextlib.closing(connection):
                connection.request(method, path, body, headers)
                reply = connection.getresponse()
                if reply.status == http.HTTPStatus.TOO_MANY_REQUESTS:
                    return None
                return reply, reply.read().decode()

        return repeat_if_late(exchange)

    def get(self, path):
        """Returns the text of the path, and fails on any refusal."""
        reply, text = self.request(path)
        assert reply.status == http.HTTPStatus.OK, text
        return text

    def state(self):
        return json.loads(self.get("/state"))
