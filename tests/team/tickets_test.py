"""invite, join, leave, people and revoke, and the limits of a ticket."""
import json
import socket
import subprocess
import textwrap

from rig import TeamTest
from support import harness
from support.harness import PATIENCE_S

STORED = ".local/state/fanmill/ticket"


class Tickets(TeamTest):
    def checks(self, *words, code=0):
        report = json.loads(self.fanmill("doctor", "--json", *words, code=code).stdout)
        return {check["check"]: check for check in report["checks"]}

    def test_a_colleague_joins_works_and_leaves(self):  # R229
        subprocess.run("umask 022; fanmill invite guest >ticket", shell=True, check=True,
                       env=self.env, cwd=self.folder, capture_output=True)
        ticket, stored = self.folder / "ticket", self.folder / "guest" / STORED
        with self.acting_as("guest"):
            wrapped = textwrap.fill(ticket.read_text(), 50, drop_whitespace=False)
            self.fanmill("join", "-", stdin=wrapped)
            self.assertEqual(self.fanmill("exec", "echo", "mine").stdout, "mine\n")
        self.assertEqual([path.stat().st_mode & 0o777 for path in (ticket, stored)], [0o600] * 2)
        self.fanmill("exec", "--share", "echo", "other")
        with self.acting_as("guest"):
            self.assertEqual(self.fanmill("results", "last").stdout, "mine\n")
            self.assertEqual(self.checks()["ring"]["result"], "skipped")
            self.assert_refused(5, "cannot stop workers or the cluster", "shutdown", "--now")
            self.assert_refused(5, "cannot stop workers or the cluster", "drain", "node1")
            self.assert_refused(5, "administrator", "invite", "friend")
            self.fanmill("leave")
            self.assertFalse(stored.exists())
            self.assertEqual(self.fanmill("results", "--key", ticket, 2).stdout, "other\n")
        self.assertIn("forbidden Command of guest", (self.folder / "controller.log").read_text())

    def test_a_revocation_ends_a_waiting_command_and_keeps_its_batch(self):  # R227
        ticket = self.join("guest", is_trusted=True)
        with self.acting_as("guest"):
            waiting = self.start("waiting", "fanmill", "submit", "--wait", "--shell",
                                 "touch began; until [ -e go ]; do sleep .1; done; echo {}",
                                 ":::", "kept")
        self.until((self.folder / "began").exists)
        self.assertIn("fanmill cancel 1\n", self.fanmill("revoke", "guest").stderr)
        self.assertEqual(waiting.wait(PATIENCE_S), 5)
        self.assertIn("revoked the ticket of guest", (self.folder / "waiting.log").read_text())
        old = ticket.rename(self.folder / "old")
        self.invite("guest")
        with self.acting_as("guest"):
            self.assert_refused(5, "revoked", "status")
            self.assert_refused(5, "revoked", "join", old)
            self.fanmill("join", ticket)
            (self.folder / "go").touch()
            self.fanmill("wait", "last")
            self.assertEqual(self.fanmill("results", "last").stdout, "kept\n")
        people = json.loads(self.fanmill("people", "--json").stdout)["people"]
        self.assertEqual([(each["name"], each["role"], each["revoked"]) for each in people],
                         [("guest", "person", True), ("guest", "person", False)])

    def test_each_ticket_serves_only_its_role(self):  # R226
        lab, guest = self.invite("lab", "--worker"), self.invite("guest")
        with self.acting_as("lab"):
            self.assert_refused(2, "fanmill-worker --key", "join", lab)
            self.assert_refused(5, "only for workers", "status", "--key", lab)
            self.start_worker("lab", 1, "--key", lab)
            self.start_worker("guest", 1, "--key", guest)
            self.start("relay", "fanmill-relay", "--key", lab, "--listen", "127.0.0.1:0")
        self.fanmill("exec", "--on", "lab", "true")
        self.fanmill("revoke", "lab")
        self.start_worker("late", 1, "--key", lab)
        for name, code, text in (("lab", 5, "revoked"), ("late", 5, "revoked"),
                                 ("guest", 5, "only for commands"), ("relay", 2, "is a ticket")):
            self.assertEqual(self.parts[name].wait(PATIENCE_S), code)
            self.assertIn(text, (self.folder / f"{name}.log").read_text())

    def test_join_finds_the_ticket_in_a_mail(self):
        line = self.invite("guest").read_text()
        mail = "Welcome!\n" * 200 + line.replace(" ", "\n> ") + "Regards\n"
        with self.acting_as("guest"):
            self.fanmill("join", "-", stdin=mail)
        self.assertEqual((self.folder / "guest" / STORED).read_text(), line)

    def test_bad_input_stores_nothing_and_shows_no_key(self):
        text = self.invite("guest").read_text()
        for name in ("Guest", ".guest", "a b", "a\nb", "", "a" * 65):
            self.assert_refused(2, "invalid name", "invite", name)
        self.assert_refused(2, "fanmill revoke guest", "invite", "guest")
        self.assert_refused(2, "for its hosts", "invite", "fleet-0123abcd")
        self.assert_refused(2, "no ticket of 'other'", "revoke", "other")
        (self.folder / "cut").write_text(text[:-2])
        (self.folder / "wide").write_text(text, encoding="utf-16")
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        with self.acting_as("guest"):
            for code, why, *words in (
                    (2, "incomplete", "cut"), (2, "UTF-16", "wide"), (2, "too long", "/dev/zero"),
                    (2, "does not contain", "key"), (2, "no such file", "missing"),
                    (2, "save it in a file", text), (2, "save it in a file", *text.split()),
                    (2, "HOST:PORT", "guest.ticket", "--door", "localhost"),
                    (5, "refused", "guest.ticket", "--door", "%s:%d" % closed.getsockname())):
                error = self.fanmill("join", *words, code=code).stderr
                self.assertIn(why, error)
                self.assertNotIn(text.split()[-1][:16], error)
            stored = self.folder / "guest" / STORED
            stored.parent.mkdir(0o700, parents=True)
            stored.with_name("address").write_text(self.head)
            self.assert_refused(2, "your own cluster", "join", "guest.ticket")
            self.assertFalse(stored.exists())

    def test_a_damaged_line_shuts_out_only_its_own_key(self):
        first, second = self.invite("first"), self.invite("second")
        people = self.folder / "people"
        people.write_text(people.read_text()[:-2])
        self.fanmill("status", "--key", first)
        self.assert_refused(5, "does not know it", "status", "--key", second)
        self.assertIn("line 2", self.checks(code=1)["people"]["text"])


if __name__ == "__main__":
    harness.main()
