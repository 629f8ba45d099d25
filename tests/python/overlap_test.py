"""The transfers of different tasks share their round trips, within a bound of bytes (R179)."""
import itertools
import os
import unittest.mock

import fanmill
import rig
from fanmill import _downloader, _store_link
from fanmill import fanmill_pb2 as pb
from functions import read_files, same
from support import harness

LARGE = (1 << 20) + 1  # such a value passes the store


class Overlap(rig.Test):
    def setUp(self):
        super().setUp()
        os.environ["FANMILL_CACHE"] = str(self.folder / "cache")
        parts = self.enterContext(rig.Parts(self.folder))
        self.cluster = self.enterContext(parts.connect())
        self.put_depth = self.put_bytes = self.get_bytes = 0
        self.patch_link()

    def patch_link(self):
        """Makes the store far, without a clock: a reply passes 20 steps after the last request.

        `put_depth` is the longest chain of round trips that leads to a put.
        """
        ask, receive = _store_link.StoreLink.ask, _store_link.StoreLink.receive
        depths = {}  # the longest chain of requests that each link has finished
        quiet = {}

        def counting_ask(link, request, on_reply, size=0):
            def on_counted_reply(*reply):
                depths[link] = max(depths.get(link, 0), depth)
                self.put_depth = max(self.put_depth, depth * bool(request.pieces))
                on_reply(*reply)
            depth, quiet[link] = depths.get(link, 0) + 1, 0
            self.put_bytes += size * bool(request.pieces)
            self.get_bytes += size * bool(request.message.get)
            ask(link, request, on_counted_reply, size)

        def late_receive(link):
            link.window.size = 12 << 20
            quiet[link] = quiet.get(link, 0) + 1
            return quiet[link] > 20 and receive(link)
        self.enterContext(unittest.mock.patch.multiple(
            _store_link.StoreLink, ask=counting_ask, receive=late_receive))

    def test_items_share_round_trips_and_equal_files_travel_once(self):
        common, own = os.urandom(100_000), [os.urandom(300) for _ in range(100)]
        items = [fanmill.Item("own", {"own": each, "common": common}) for each in own]
        self.assertEqual([*self.cluster.map(read_files, items, codec="bytes", files={})], own)
        self.assertLess(self.put_depth, 30)
        self.assertLess(self.put_bytes, 2 * len(common))

    def test_uploads_go_on_after_refused_and_lost_puts(self):  # R178, R188
        ask, puts = _store_link.StoreLink.ask, itertools.count()

        def faulty_ask(link, request, on_reply, size=0):
            if not request.pieces or (number := next(puts)) not in (2, 3, 9, 12, 20):
                return ask(link, request, on_reply, size)
            reply = pb.StoreReply(no_room="full" * (number % 2), input_bytes_max=1 << 30)
            ask(link, request._replace(message=pb.StoreRequest(), pieces=()),
                lambda *_: on_reply(reply, []))
        own = [os.urandom(300_000) for _ in range(12)]
        items = [fanmill.Item("own", {"own": each}) for each in own]
        with unittest.mock.patch.object(_store_link.StoreLink, "ask", faulty_ask):
            self.assertTrue([*self.cluster.map(read_files, items, codec="bytes", files={})] == own)

    def test_a_generator_may_rewrite_its_file_and_wait_for_its_tasks(self):
        path, contents = self.folder / "file", [os.urandom(300) for _ in range(8)]

        def items(batch):
            for content in contents:
                path.write_bytes(content)
                yield fanmill.Item("own", {"own": path})
            path.unlink()
            rig.until(lambda: batch.report().ok == len(contents))
        self.assertEqual([*self.cluster.map(read_files, items, codec="bytes", files={})], contents)

    def test_results_and_inputs_arrive_ahead_within_a_bound(self):
        items = [bytes([number]) * LARGE for number in range(12)]
        batch = self.cluster.submit(same, items, codec="bytes", files={})
        rig.until(lambda: batch.report().ok == len(items))
        with unittest.mock.patch.object(_downloader, "AHEAD_BYTES_MAX", 4 * LARGE):
            for taken, result in enumerate(batch.results(inputs=True), 1):
                self.assertTrue(result.value == result.input == items[result.task])
                self.assertEqual(self.get_bytes, 2 * min(taken + 4, len(items)) * LARGE)

    def test_the_calls_of_an_executor_share_round_trips(self):
        with fanmill.Executor(cluster=self.cluster, max_workers=32) as pool:
            with pool._pump.backlog._lock:  # all calls wait before the first one leaves
                sizes = pool.map(len, [bytes([number]) * 600_000 for number in range(24)])
            self.assertEqual({*sizes}, {600_000})
        self.assertLess(self.put_depth, 16)


if __name__ == "__main__":
    harness.main()
