"""A client behind a slow link and the door sends and receives each byte once (R246 to R249)."""
import contextlib
import os
import time

import fanmill
import rig
from support import harness
from support.proxy import UP, SlowLink

BYTES_PER_S = 4e6
STALL_S = 2.6  # longer than each timer that repeats a request or checks a socket
INLINE, STORED = 900_000, 1_200_000


def stall():
    time.sleep(STALL_S)


class FarClient(rig.Test):
    def setUp(self):
        super().setUp()
        parts = self.parts = self.enterContext(rig.Parts(self.folder))
        with parts.connect() as admin:
            rig.await_servers(admin)
        port = int(parts.open_door())
        self.link = self.enterContext(
            contextlib.closing(SlowLink(("127.0.0.1", port), BYTES_PER_S)))
        (parts.state / "door").write_text(f"127.0.0.1:{self.link.port}\n")
        (ticket := self.folder / "ticket").touch(0o600)
        ticket.write_text(rig.run("fanmill", "invite", "bob").stdout)
        self.cluster = self.enterContext(fanmill.connect(key=ticket, patience=rig.LONG_S))

    def echo(self, size, on_upload, on_download):
        """Runs the actions in mid-transfer. Returns the copies in the busier direction."""
        data = os.urandom(size)
        with fanmill.Executor(1, cluster=self.cluster) as pool:
            pool.submit(int).result(rig.LONG_S)
            self.link.moved = [0, 0]
            self.link.events = [[(size // 2, on_upload)], [(size // 2, on_download)]]
            self.assertTrue(pool.submit(bytes, data).result(rig.LONG_S) == data)
            self.assertEqual(self.link.events, [[], []])
            return max(self.link.moved) / size

    def restart(self, role):
        self.parts.kill(role)
        self.parts.start(role)

    def test_a_stall_repeats_no_append_and_no_result(self):
        self.assertLess(self.echo(INLINE, stall, stall), 1.15)

    def test_a_stall_repeats_no_piece(self):
        self.assertLess(self.echo(STORED, stall, stall), 1.15)

    def test_a_stall_repeats_no_spec(self):
        self.link.events[UP].append((50_000, stall))
        self.cluster.submit(fanmill.Command("true"), [], env={"LARGE": "x" * 100_000})
        self.assertLess(self.link.moved[UP], 150_000)

    def test_pieces_survive_a_cut(self):
        self.echo(STORED, self.link.cut, self.link.cut)

    def test_an_append_and_a_result_survive_kill_9(self):
        self.echo(INLINE, lambda: self.restart("ventilator"), lambda: self.restart("sink"))

    def test_an_append_leaves_before_the_iterable_blocks(self):
        def items():
            yield bytes(INLINE)
            rig.until(lambda: self.link.moved[UP] > INLINE)
        self.cluster.submit("noop", items())


if __name__ == "__main__":
    harness.main()
