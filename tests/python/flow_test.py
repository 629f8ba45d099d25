"""The client's flows, without sockets and without a real clock (R246 to R249)."""
import random
import unittest

from fanmill import fanmill_pb2 as pb
from fanmill._flow import FRAMES_MAX, WINDOW_BYTES_FIRST, Inflow, Outflow
from support import harness

LARGE = random.Random(1).randbytes(300_000)


def payload_of(*frames):
    return sum(len(getattr(each, "bytes", each)) for each in frames)


class Flows(unittest.TestCase):
    def setUp(self):
        self.flow, self.peer = Outflow(), Inflow()
        self.now, self.carried, self.arrived = 0.0, 0, []

    def carry(self, frames=10_000, rate=100_000, wait=False):
        """Passes frames to the peer, and its credits back."""
        while self.flow.outbox and (frames := frames - 1) >= 0:
            frame = self.flow.outbox.pop(0)
            self.carried += payload_of(frame)
            self.now += payload_of(frame) / rate
            if isinstance(frame, pb.Slice):
                _, frame = self.peer.on_slice(frame)
                (credit := pb.Credit(wait=wait)).MergeFrom(self.peer.credit)
                self.flow.on_credit(self.now, credit)
            if frame:
                self.arrived.append(frame)

    def tick(self):
        self.now += 1
        self.flow.tick(self.now)

    def test_a_small_message_needs_no_credit_and_overtakes_no_unsent_one(self):
        self.flow.add(0, b"first")
        self.tick()
        self.assertEqual(self.flow.outbox, [b"first"])
        self.flow.add(1, LARGE)
        self.flow.add(1, b"last")
        self.carry()
        self.assertTrue(self.arrived == [b"first", LARGE, b"last"])

    def test_the_timer_sends_only_marks(self):
        self.flow.add(0, LARGE)
        for _ in range(2 * FRAMES_MAX):
            self.tick()
        self.assertEqual(payload_of(*self.flow.outbox), WINDOW_BYTES_FIRST)
        self.carry()
        self.assertEqual(self.carried, len(LARGE))

    def test_the_window_follows_the_link_and_shrinks_after_a_rest(self):
        self.flow.add(0, LARGE)
        self.carry(rate=12_500)
        self.assertEqual(self.flow.window.size, 8 << 10)
        for _ in range(20):
            self.flow.add(self.now, LARGE)
            self.carry(rate=1e9)
        self.assertIs(self.arrived[-1], LARGE)  # it has travelled whole
        self.flow.add(self.now + 3, LARGE)
        self.assertEqual(payload_of(*self.flow.outbox), WINDOW_BYTES_FIRST)

    def test_repeats_only_the_lost_slices(self):
        self.flow.add(0, LARGE)
        while not self.arrived:
            self.carry(5)
            self.flow.outbox.clear()
            self.tick()
        self.assertTrue(self.arrived == [LARGE])
        self.assertEqual(self.carried, len(LARGE))

    def test_begins_the_message_again_for_a_restarted_peer(self):
        self.flow.add(0, LARGE)
        self.carry(5)
        self.peer = Inflow()
        self.carry()
        self.assertTrue(self.arrived == [LARGE])

    def test_waits_for_a_peer_that_lacks_memory(self):
        self.flow.add(0, LARGE)
        self.carry(wait=True)
        self.assertEqual(self.carried, WINDOW_BYTES_FIRST)
        self.tick()
        self.carry()
        self.assertTrue(self.arrived == [LARGE])

    def test_a_flush_keeps_the_limit_of_frames(self):
        self.flow.add(0, 10 * LARGE)
        self.flow.pump(0, ignores_window=True)
        self.assertEqual(len(self.flow.outbox), FRAMES_MAX)
        self.assertGreater(payload_of(*self.flow.outbox), 5 << 18)  # the largest append

    def test_only_an_answered_mark_shows_that_a_reply_is_missing(self):
        self.flow.add(0, b"request")
        for self.now in range(10):
            self.assertFalse(self.flow.is_drained(self.now, 0))
        self.carry()
        self.assertTrue(self.flow.has_passed(self.now, 1))
        for _ in range(2):
            self.assertFalse(self.flow.is_drained(self.now, 0))
            self.tick()
        self.carry()
        self.assertTrue(self.flow.is_drained(self.now, 0))
        self.assertFalse(self.flow.is_drained(self.now, since=self.now))

    def test_the_receiver_drops_withdrawn_and_invalid_messages(self):
        for size, offset, data in (0, 0, b""), (2, 1, b"bc"), (3, 2, b"c"), (1 << 30, 1, b"b"):
            peer = Inflow()
            peer.on_slice(pb.Slice(sequence=1, number=1, size=2, bytes=b"a"))
            part = pb.Slice(sequence=2, number=2, size=size, offset=offset, bytes=data)
            self.assertEqual((peer.on_slice(part), peer.joined_bytes), ((True, None), 0))
            self.assertEqual(peer.on_slice(part), (False, None))


if __name__ == "__main__":
    harness.main()
