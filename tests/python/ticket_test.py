"""Tickets, the door and secrets, from Python."""
import concurrent.futures
import json
import os
import subprocess
from unittest import mock

import fanmill
import rig
from fanmill._discovery import find_cluster
from support import harness

SHELL = fanmill.Command("sh", "-c", "{}")


class Texts(rig.Test):
    def test_a_ticket_is_checked_like_the_command_and_never_shown(self):
        path, secret = self.folder / "ticket", "5e" * 32
        path.touch(0o600)
        line = f"fanmill-ticket 1 door [::1]:7 {'ab' * 32} bob person {secret}"
        path.write_bytes(("\ufeff" + line.replace(" ", "\r\n\xa0")).encode())
        access = find_cluster(None, path, False)
        self.assertEqual((access.endpoint, access.own_name()), ("tcp://[::1]:7", "bob"))
        self.assertNotIn(secret, repr(access))
        for text in (f"Hi, your fanmill-ticket is:\n```\n{line}\n```\nAda", f"`{line}`.",
                     f"\u201c{line}\u201d", "Hello\n" * 300 + line.replace(" ", "\n> >")):
            path.write_bytes(text.encode())
            self.assertEqual(find_cluster(None, path, False).key, access.key)
        for why, text in [
                ("incomplete", line[:-1]), ("several", f"{line} {line}"), ("damaged", line + "0"),
                ("does not contain", line[:14]), ("version", line.replace(" 1 ", " 2 ")),
                ("damaged", line.replace("bob", "Bob")), ("damaged", line.replace(":7", ":0")),
                ("damaged", line.replace("person", secret)), ("UTF-16", line)]:
            path.write_text(text, "utf-16" if why == "UTF-16" else "utf-8")
            with self.assertRaisesRegex(fanmill.Error, why) as raised:
                fanmill.connect(key=path)
            self.assertNotIn(secret[:16], str(raised.exception))
            self.assertIn(why, rig.run("fanmill", "list", "--key", path, "--controller",
                                       f"ipc://{self.folder}/none", code=2).stderr)
        for option in "key", "controller":
            with self.assertRaisesRegex(ValueError, "^expected .* not the text of a ticket"):
                fanmill.connect(**{option: line})


class Team(rig.Test):
    def setUp(self):
        super().setUp()
        self.parts = self.enterContext(rig.Parts(self.folder))
        self.admin = self.enterContext(self.parts.connect())
        rig.await_servers(self.admin)

    def invite(self, name, *options):
        (path := self.folder / name).touch(0o600)
        path.write_text(rig.run("fanmill", "invite", name, *options).stdout)
        return path

    def connect(self, ticket):
        return self.enterContext(fanmill.connect(key=ticket, patience=rig.LONG_S))

    def test_a_joined_client_owns_its_work_behind_the_door(self):  # R228, R229
        self.parts.open_door()
        ticket = self.invite("bob")
        os.environ["FANMILL_STATE"] = str(self.folder / "joined")
        rig.run("fanmill", "join", ticket)
        with fanmill.Executor(1, cluster=self.connect(None)) as pool:
            data = os.urandom(5 << 20)
            self.assertTrue(pool.submit(bytes, data).result() == data)
            number = pool.detach(abs, [-1, -2], name="later")
            self.assertEqual(list(pool.attach("later")), [1, 2])
            self.assertEqual(pool.report().why_no_page, "")
        self.assertRegex(rig.run("fanmill", "status", "--json", str(number)).stdout,
                         '"owner": ?"bob"')

    def test_a_forbidden_request_names_the_owner(self):  # R226, R230, R232
        ann, bob = (self.connect(self.invite(name)) for name in ("ann", "bob"))
        held = ann.submit(SHELL, ["sleep 600"], hold=True)
        held.report()  # This waits until the controller knows the batch.
        foreign = bob.batch(held.id)
        for request in foreign.cancel, foreign.start:
            self.assertRaisesRegex(fanmill.Error, "belongs to ann", request)
        held.start()  # The sink learns the owner at the start.
        with self.assertRaisesRegex(fanmill.Error, "belongs to ann"):
            rig.until(lambda: not foreign.put(bytes(1000)))
        with fanmill.Executor(cluster=bob) as pool:
            self.assertRaisesRegex(fanmill.Error, "belongs to ann", pool.attach, held.id)
        self.admin.batch(held.id).cancel()
        self.assertRaisesRegex(fanmill.Cancelled, "was cancelled by ", list, held.results())
        large = ann.submit(bytes, [bytes(2 << 20)], codec="bytes", files={}, share=True)
        large.report()
        self.assertEqual([len(each.value) for each in bob.batch(large.id).results()], [2 << 20])
        with self.assertRaisesRegex(fanmill.Error, "only for workers"):
            self.connect(self.invite("lab", "--worker"))

    def test_a_revocation_ends_each_wait(self):  # R227
        ticket = self.invite("bob")
        bob = self.connect(ticket)
        batch = bob.submit(SHELL, ["true"], hold=True)
        with fanmill.Executor(cluster=bob, on="absent") as pool:
            future = pool.submit(abs, -1)
            rig.run("fanmill", "revoke", "bob")
            self.assertRaisesRegex(concurrent.futures.BrokenExecutor, "revoked", future.result)
        for _ in "an open connection", "a new one":
            self.assertRaisesRegex(fanmill.Error, "revoked", list, batch.results())
        self.assertRaisesRegex(fanmill.Error, "revoked the ticket of bob", self.connect, ticket)

    def test_a_map_survives_the_door_and_new_ports(self):
        port = self.parts.open_door()
        ticket = self.invite("bob")
        values = self.connect(ticket).map(SHELL, ["echo 1", "echo 2"], ahead=1)
        next(values)
        for name in "door", "sink", "ventilator":
            self.parts.kill(name)

        def names_the_door():
            with self.assertRaises(fanmill.Unavailable) as raised:
                fanmill.connect(key=ticket, patience=0.1)
            return "door is out of reach" in str(raised.exception)
        rig.until(names_the_door)
        self.parts.open_door(port)
        for name in "sink", "ventilator":
            self.parts.start(name)
        self.assertEqual(list(values), [b"2\n"])

    def test_a_full_door_is_named_as_a_cause(self):
        self.parts.open_door(prefix=("prlimit", "--nofile=256"))
        ticket = self.invite("bob")
        with self.assertRaisesRegex(fanmill.Unavailable, "door may be full"):
            for _ in range(128):
                self.enterContext(fanmill.connect(key=ticket, patience=1))

    def test_the_dialer_ends_with_its_connections_and_serves_a_fork_and_the_exit(self):
        self.parts.open_door()
        done = rig.run(*self.script("""
            import os, sys, threading, time, warnings, fanmill, zmq
            warnings.filterwarnings("ignore", ".*use of fork")
            def used():
                return threading.active_count(), len(os.listdir("/proc/self/fd"))
            with zmq.Context.instance().socket(zmq.PAIR):
                before = used()
            for _ in range(3):
                with fanmill.connect(patience=90) as cluster:
                    list(cluster.map("noop", ["a"]))
            while used() >= before:
                time.sleep(0.01)
            cluster = fanmill.connect(patience=90)
            values = cluster.map("noop", ["a"] * 9, ahead=1)
            next(values)
            if os.fork() == 0:
                sys.exit(list(cluster.map("noop", ["a"])) != [b""])
            assert os.wait()[1] == 0
            next(values)
        """), env={**os.environ, "FANMILL_KEY": self.invite("bob")})
        self.assertEqual(done.stderr, "")
        self.assertEqual(self.admin.batch(4).report().phase, "cancelled")

    def test_a_secret_reaches_the_tasks_but_no_journal(self):  # R237
        value = "t" + os.urandom(16).hex()
        self.enterContext(mock.patch.dict(os.environ, TOKEN=value, LARGE=value * 1000))
        for why, options in [
                ("only the name", {"secrets": [f"TOKEN={value}"]}), ("unset", {"secrets": [value]}),
                ("a list", {"secrets": {"TOKEN": value}}), ("itself uses", {"secrets": "PATH"}),
                ("both", {"secrets": "TOKEN", "env": {"TOKEN": value}}),
                ("32 KiB", {"secrets": "LARGE"})]:
            with self.assertRaisesRegex((TypeError, ValueError), why) as raised:
                self.admin.submit(SHELL, ["true"], **options)
            self.assertNotIn(value, str(raised.exception))
        batch = self.admin.submit(SHELL, ["echo ${#TOKEN}"], secrets=["TOKEN"])
        self.assertEqual((batch.id, json.loads(next(batch.results()).value)), (1, len(value)))

        def read(name):
            return os.environ[name].upper()
        with fanmill.Executor(1, cluster=self.admin, secrets=["TOKEN"]) as pool:
            self.assertEqual(pool.submit(read, "TOKEN").result(), value.upper())
            self.assertEqual([*pool.attach(pool.detach(read, ["TOKEN"], name="a"))],
                             [value.upper()])
        rig.until(lambda: subprocess.call(["grep", "-rqs", value, self.parts.state]) == 1)


if __name__ == "__main__":
    harness.main()
