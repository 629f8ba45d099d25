"""`fanmill dashboard` as an HTTP server: what it serves, and what it refuses."""
import contextlib
import pathlib
import select
import signal
import socket
import subprocess
import time

import rig
from support import harness
from support.dashboard import repeat_if_late
from support.harness import BUILD, PATIENCE_S


class HttpTest(rig.DashboardTest):
    def test_shows_a_batch_from_its_start_to_its_end(self):
        self.start_cluster()
        self.start_dashboard()
        state = self.submit()
        eta = state["batches"][0]["eta"]
        self.assertTrue(state["at"] <= eta["least"] <= eta["likely"] <= eta["most"], eta)
        causes = [(each["why"], each["line"], each["failed"]) for each in state["failures"]]
        self.assertEqual(causes, [("exit code 3", "bad input", 2)])
        state = self.until(lambda state: any(slot and slot[-1][2] == "overdue"
                                             for slot in state["workers"][0]["bars"]))
        self.assertIn('fanmill_slots{worker="node1",state="busy"} 1\n', self.metrics())

        self.kill("worker")
        self.until(lambda state: any(event["subject"] == "node1" and "died" in event["text"]
                                     for event in state["events"]))
        self.start("cancel", "fanmill", "cancel", "1")
        self.until(lambda state: state["events"][-1]["text"] == "was cancelled")

    def test_serves_data_only_for_the_key_in_a_header(self):
        self.start_dashboard()
        secret = self.dashboard.key
        key = {"Authorization": "Bearer " + secret}
        page, text = self.dashboard.request("/", headers={})
        self.assertEqual(page.status, 200)
        self.assertNotIn(secret, text)
        self.assertIn("frame-ancestors 'none'", page.getheader("Content-Security-Policy"))
        self.assertFalse([name for name, _ in page.getheaders()
                          if name.startswith(("Access-Control", "Set-Cookie"))])
        for status, path, method, headers, body in [
                (200, "/state", "GET", key | {"Host": "localhost:9000"}, None),
                (401, "/state", "GET", {}, None),
                (401, "/metrics?key=" + secret, "GET", {"Cookie": "key=" + secret}, None),
                (404, f"/{secret}/state", "GET", {}, None),
                (401, "/state", "HEAD", {}, None),
                (405, "/state", "POST", key, None),
                (421, "/state", "GET", key | {"Host": "example.org"}, None),
                (413, "/state", "GET", key | {"Content-Length": "1000000"}, None)]:
            reply, _ = self.dashboard.request(path, method, headers, body)
            self.assertEqual(reply.status, status, path)

        listeners = [line.split()[1] for name in ("tcp", "tcp6")
                     if (table := pathlib.Path("/proc/net", name)).exists()
                     for line in table.read_text().splitlines() if line.split()[3] == "0A"]
        self.assertIn(f"0100007F:{self.dashboard.port:04X}", listeners)
        self.parts["dashboard"].send_signal(signal.SIGTERM)
        self.assertEqual(self.parts["dashboard"].wait(PATIENCE_S), 128 + signal.SIGTERM)

    def test_takes_requests_of_32_kib_with_any_cookies(self):
        self.start_dashboard()
        for cookies in ("a=b", "; ".join(f"c{n}=v" for n in range(1000))):
            for size, status in ((32 << 10, b"200"), ((32 << 10) + 1, b"431")):
                start = f"GET / HTTP/1.1\r\nHost: localhost\r\nCookie: {cookies}"
                self.assertEqual(self.reply_to(start.ljust(size - 4, "x")).split()[1], status)

    def test_replies_to_head_without_a_body(self):
        self.start_dashboard()
        head, get = (self.reply_to(f"{method} / HTTP/1.1\r\nHost: localhost")
                     .partition(b"\r\n\r\n") for method in ("HEAD", "GET"))
        self.assertRegex(head[0], rb"(?s)^HTTP/1.1 200 .*Content-Length: %d\b" % len(get[2]))
        self.assertEqual(head[2], b"")

    def reply_to(self, headers):
        def exchange():
            with self.connect() as connection:
                connection.sendall(headers.encode() + b"\r\n\r\n")
                reply = b"".join(iter(lambda: connection.recv(1 << 16), b""))
            if not reply:
                raise ConnectionResetError("the dashboard sent no reply")
            return reply

        return repeat_if_late(exchange)

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.dashboard.port), PATIENCE_S)

    def test_ends_slow_connections_and_then_serves_others(self):
        self.start_dashboard()
        slow = [self.enterContext(self.connect()) for _ in range(64)]
        give_up = time.monotonic() + PATIENCE_S
        while slow:
            self.assertLess(time.monotonic(), give_up)
            for connection in slow:
                with contextlib.suppress(ConnectionError):
                    connection.send(b"G")
            ended = select.select(slow, [], [], 0.5)[0]
            slow = [connection for connection in slow if connection not in ended]
        self.assertEqual(self.dashboard.request("/state")[0].status, 200)

    def test_keeps_its_key_only_in_a_private_file(self):
        file = self.folder / "page.key"
        keys = []
        for options in ([], ["--page-key", file], ["--page-key", file]):
            self.start_dashboard(*options)
            keys.append(self.dashboard.key)
            self.kill("dashboard")
        self.assertNotEqual(keys[0], keys[1])
        self.assertEqual(keys[1:], 2 * [file.read_text().strip()])
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)

        refused = ["dashboard", "--port", "0", "--page-key", file]
        file.write_text("short\n")
        self.assertIn("32 hexadecimal digits", self.fanmill(*refused, code=2).stderr)
        file.chmod(0o644)
        self.assertIn("chmod 600", self.fanmill(*refused, code=2).stderr)

    def test_names_a_port_that_is_in_use(self):
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        self.assertIn(f"127.0.0.1:{taken}: address already in use; choose another port",
                      self.fanmill("dashboard", "--port", str(taken), code=5).stderr)

    def test_other_commands_do_not_load_the_library(self):
        libraries = subprocess.check_output(["ldd", BUILD / "bin/fanmill"], text=True)
        self.assertIn("libc.so", libraries)
        self.assertNotRegex(libraries, "microhttpd|gnutls")


if __name__ == "__main__":
    harness.main()
