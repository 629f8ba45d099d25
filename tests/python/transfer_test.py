"""The parts of large transfers: names, puts, the window, and buffers beside a pickle (R179)."""
import collections
import contextlib
import hashlib
import pickle
import platform
import random
import unittest
import unittest.mock
import warnings

import executor_rig
import fanmill
import numpy
import rig
import zstandard
from executor_rig import call, values
from fanmill import _pieces, _store_wire, _window, _zstd
from fanmill import fanmill_pb2 as pb
from fanmill._futures.values import buffers
from fanmill._parcel import Parcel
from fanmill._pieces import PIECE_BYTES
from google.protobuf.message import DecodeError
from support import harness

MIB = 1 << 20
NOISE = random.Random(1).randbytes(40 * PIECE_BYTES + 1)


def names_of(data):
    return b"".join(hashlib.sha256(data[at:at + PIECE_BYTES]).digest()
                    for at in range(0, len(data), PIECE_BYTES))


def puts_of(parcel):
    """Returns the requests as the sink parses them."""
    return [pb.Envelope.FromString(b"".join(each.as_field())).store_request
            for each in parcel.puts(b"".join(parcel.pieces), pb.Unsent(task=7))]


@unittest.mock.patch.object(_pieces, "_THREADS_MAX", 4)
class Pieces(rig.Test):
    def name(self, source):
        with _pieces.open_source(source) as file:
            return _pieces.name_pieces(source, file)

    def test_threads_give_the_pieces_their_names_in_order(self):
        path = self.folder / "noise"
        for size in 257, PIECE_BYTES, len(NOISE) - 1, len(NOISE):
            path.write_bytes(data := NOISE[:size])
            for source in data, str(path):
                self.assertEqual(self.name(source), (size, names_of(data)))

    def test_names_the_pieces_if_no_thread_starts(self):
        with unittest.mock.patch("threading.Thread.start", side_effect=RuntimeError):
            self.assertEqual(self.name(NOISE), (len(NOISE), names_of(NOISE)))

    def test_reads_a_file_that_claims_to_be_empty(self):
        with open("/proc/version", "rb") as file:
            data = file.read()
        self.assertEqual(self.name("/proc/version"), (len(data), names_of(data)))

    def test_a_put_has_one_large_piece_or_many_small_ones(self):
        parcel, small = Parcel(), [NOISE[at:at + 300] for at in range(2000)]
        for data in NOISE, *small:
            parcel.add(data)
        requests = puts_of(parcel)
        pieces = [piece for request in requests for piece in request.put]
        self.assertEqual([hashlib.sha256(each.bytes).digest() for each in pieces], [*parcel.pieces])
        self.assertEqual([each.name for each in pieces], [*parcel.pieces])
        self.assertEqual(len(requests), 43)
        self.assertLess(max(each.ByteSize() for each in requests), PIECE_BYTES + 100)
        self.assertEqual([each.unsent.is_exact for each in requests], [True] + [False] * 42)
        self.assertEqual([each.unsent.bytes for each in requests[:2]],
                         [parcel.size, parcel.size - PIECE_BYTES])

    def test_compresses_only_python_source_that_gets_shorter(self):
        text = b"pass\n" * 200
        for name, data in ("a.txt", text), ("a.py", NOISE[:1000]), ("b.py", text):
            (self.folder / name).write_bytes(data)
            (parcel := Parcel()).add(self.folder / name)
            piece, = puts_of(parcel)[0].put
            self.assertEqual(piece.is_compressed, name == "b.py")
        self.assertEqual(_zstd.decompress(piece.bytes, PIECE_BYTES), text)

    def test_a_damaged_or_oversized_frame_has_no_bytes(self):
        for has_size in True, False:
            frame = zstandard.ZstdCompressor(write_content_size=has_size).compress(bytes(1000))
            self.assertEqual(_zstd.decompress(frame, 1000), bytes(1000))
            for wrong, most in (frame, 999), (frame[:-1], 1000), (b"no frame", 1000):
                self.assertEqual(_zstd.decompress(wrong, most), b"")

    def test_refuses_a_file_of_the_user_that_has_changed_and_an_own_one_that_is_cut(self):
        path = self.folder / "noise"
        for kind, changed in (str, NOISE[:999] + b"!"), (_pieces.OwnFile, NOISE[:999]):
            path.write_bytes(NOISE[:1000])
            (parcel := Parcel()).add(kind(path))
            path.write_bytes(changed)
            self.assertRaisesRegex(fanmill.Error, "has changed", puts_of, parcel)


class Replies(unittest.TestCase):
    def reply(self, size):
        return pb.Envelope(protocol=1, cluster=1 << 63, store_reply=pb.StoreReply(
            request=1 << 60, missing=b"m", pieces=[
                pb.Piece(name=b"a", bytes=NOISE[:size], is_compressed=True), pb.Piece(name=b"lost"),
                pb.Piece(name=b"c", bytes=b"x")])).SerializeToString()

    def parse(self, frame):
        message, views = _store_wire.parse(memoryview(frame))
        for piece, view in zip(message.store_reply.pieces, views, strict=True):
            piece.bytes = bytes(view)
        return message

    def test_parses_like_protobuf_also_with_unknown_fields(self):
        refusal = pb.Envelope(refused=pb.Refused(reason="no")).SerializeToString()
        unknown = b"\xfd\x7f1234"
        for frame in b"", refusal, self.reply(9), unknown + self.reply(PIECE_BYTES):
            self.assertTrue(self.parse(frame) == pb.Envelope.FromString(frame))

    @unittest.mock.patch.object(_store_wire, "_COPIED_BYTES_MAX", 0)
    def test_rejects_a_cut_reply_and_raises_nothing_else_for_a_damaged_one(self):  # R1
        frame = self.reply(20)
        for at in range(len(frame)):
            if at > frame.index(b"m") - 12:
                self.assertRaises(DecodeError, self.parse, frame[:at])
            for byte in range(256):
                with contextlib.suppress(DecodeError), warnings.catch_warnings():
                    warnings.simplefilter("ignore")
                    self.parse(frame[:at] + bytes([byte]) + frame[at + 1:])


class Windows(unittest.TestCase):
    def transfer(self, round_trip, piece_s):
        """Returns the used part of a link and its longest queue, after the window has settled."""
        window, flying, replies = _window.Window(), collections.deque(), []
        window.on_reply(now := 0, 0, round_trip)
        free_at = 0
        for _ in range(800):
            while window.flying + PIECE_BYTES // 2 <= window.size:
                window.on_send(now, PIECE_BYTES)
                free_at = max(now, free_at) + piece_s
                flying.append((now, free_at + round_trip))
            sent, now = flying.popleft()
            window.on_reply(now, PIECE_BYTES, now - sent)
            replies.append((now, now - sent - round_trip))
            self.assertLessEqual(window.size, _window.FAR_BYTES_MAX)
        return 399 * piece_s / (now - replies[400][0]), max(queue for _, queue in replies[400:])

    def test_fills_a_link_with_a_short_queue(self):
        for round_trip, piece_s in (0.001, 0.002), (0.001, 0.021), (0.08, 0.007), (0.2, 0.007):
            used, queue = self.transfer(round_trip, piece_s)
            self.assertGreater(used, 0.98)
            self.assertLess(queue, 0.1)

    def test_fills_a_link_that_is_long_and_slow(self):
        self.assertGreater(self.transfer(0.4, 0.3)[0], 0.98)

    def test_has_one_piece_on_a_slow_link(self):
        self.assertAlmostEqual(self.transfer(0.001, 2)[1], 2)

    def test_stays_bounded_on_a_very_long_link(self):
        self.assertLess(self.transfer(1, 0.001)[0], 0.1)


class Buffers(unittest.TestCase):
    def test_only_a_buffer_that_is_most_of_a_writable_value_stays_in_it(self):
        sent = [NOISE[:3], NOISE[:MIB + 1], NOISE[:64]]
        value = b"".join(buffers.join(*buffers.dump([buffers.keep(memoryview(each))
                                                     for each in sent])))
        for whole, kind in (value, bytearray), (memoryview(bytearray(value)), memoryview):
            loaded = buffers.load(whole, pickle.loads(whole))
            self.assertTrue(loaded == sent)
            self.assertEqual([*map(type, loaded)], [bytearray, kind, bytearray])


class Results(executor_rig.SharedTest):
    def test_large_arrays_arrive_aligned_and_writable_and_can_travel_again(self):
        pool = self.executor()
        for count in 40_000, 200_000, 1_100_000:
            future = pool.submit(numpy.arange, count, dtype=float)
            array = future.result(rig.LONG_S)
            self.assertTrue(array.flags.aligned and (array == numpy.arange(count)).all())
            self.assertEqual(call(pool, numpy.max, future), count - 1)
            array[0] = count
            self.assertEqual(call(pool, numpy.max, array), count)

    def test_a_checksum_replaces_the_hash_and_finds_a_changed_byte(self):  # R225
        pool, names = self.executor(), []

        def check(piece, name):
            names.append(name)
            self.assertFalse(_pieces.matches_name(b"", name))
            self.assertFalse(_pieces.matches_name(bytes([piece[0] ^ 1]) + piece[1:], name))
            return _pieces.matches_name(piece, name)
        with unittest.mock.patch("fanmill._downloader.matches_name", check):
            for data in NOISE, bytes(2 * MIB):
                self.assertTrue(call(pool, bytes, data) == data)
        self.assertEqual(names[-1].startswith(b"fanmill-sum:"), platform.machine() == "x86_64")

    def test_a_result_may_mix_buffers_of_all_kinds(self):
        def mixed(data):
            return (numpy.frombuffer(data, "u1"), data, bytearray(data),
                    numpy.asfortranarray(numpy.arange(90_000).reshape(300, 300)))
        frozen, data, changeable, square = call(self.executor(), mixed, NOISE)
        self.assertTrue(frozen.tobytes() == data == changeable == NOISE)
        self.assertEqual((frozen.flags.writeable, type(data), type(changeable)),
                         (False, bytes, bytearray))
        self.assertEqual((square.flags.f_contiguous, square[1, 2]), (True, 302))

    def test_a_later_call_of_the_pack_does_not_change_a_result(self):
        module = self.module("reuse", """
            import numpy
            BUFFER = numpy.zeros(40_000)
            def fill(number):
                if number % 50 < 48:
                    return [number]
                BUFFER[0] = number
                return BUFFER
            """)
        results = values(self.executor(), module.fill, range(2000))
        self.assertEqual([each[0] for each in results], [*range(2000)])


if __name__ == "__main__":
    harness.main()
