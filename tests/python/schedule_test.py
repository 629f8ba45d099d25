"""The packs of an Executor, without a cluster."""
import random
import unittest

from fanmill._futures.messages import Style
from fanmill._futures.receivers import MapResults
from fanmill._futures.schedule import Calls, Job, Schedule
from fanmill._futures.values.snapshots import Found
from support import harness


def calls(count, item_bytes=9):
    job = Job((b"",), Found(), Style.ONE, "kind", MapResults(), None)
    return Calls(job, list(range(count)), range(count), item_bytes)


class Packs(unittest.TestCase):
    def setUp(self):
        self.schedule = Schedule()
        self.schedule.places = self.schedule.window = 2
        self.tasks = 0

    def send(self):
        sizes = []
        while pack := self.schedule.take():
            self.schedule.sent[self.tasks] = pack
            self.tasks += 1
            sizes.append(len(pack.items))
        return sizes

    def answer(self, seconds_each, bytes_each=9):
        while self.schedule.sent:
            _, pack = self.schedule.sent.popitem()
            count = len(pack.items)
            pack.pace.learn(count, count * seconds_each, count * bytes_each)

    def sizes(self, rounds, *answer):
        sent = []
        for _ in range(rounds):
            sent.append(self.send())
            self.answer(*answer)
        return sent

    def test_sends_one_slow_call_for_each_place(self):
        self.schedule.add(calls(100))
        self.assertEqual(self.sizes(2, 1.0), [[1, 1], [1, 1]])

    def test_grows_quick_packs_by_eight_until_they_take_forty_milliseconds(self):
        self.schedule.add(calls(60_000))
        self.assertEqual(self.sizes(4, 0.0001 - 1e-9), [[1] * 2, [8] * 6, [64] * 6, [400] * 6])

    def test_limits_the_bytes_of_packs_and_of_answers(self):
        self.schedule.add(calls(1000, item_bytes=128 << 10))
        self.assertEqual(self.sizes(3, 1e-6)[-1], [4] * 6)
        self.assertEqual(self.sizes(2, 1e-6, 1 << 20)[-1], [1] * 6)

    def test_gives_as_many_calls_as_there_are_places_a_pack_each(self):
        self.schedule.add(calls(60_000))
        while not self.schedule.is_empty():
            self.sizes(1, 1e-6)
        self.schedule.add(calls(2))
        self.assertEqual(self.send(), [1, 1])

    def test_splits_a_short_map_evenly(self):
        for count, expected in (32, None), (32, [16, 16]), (33, [17, 16]):
            self.schedule.add(calls(count))
            sizes = self.sizes(9, 0.0001)
            if expected:
                self.assertEqual(sizes[:2], [expected, []])

    def test_shrinks_the_last_packs_of_a_longer_map(self):
        self.schedule.add(calls(1000))
        self.sizes(20, 0.001 - 1e-9)
        self.schedule.add(calls(120))
        self.assertEqual(self.send(), [40, 40, 20, 10, 5, 5])

    def test_starts_again_with_single_calls_after_a_slow_one(self):
        self.schedule.add(calls(60_000))
        self.sizes(4, 1e-6)
        self.schedule.repeat(self.schedule.take())
        self.assertEqual(self.send(), [1, 1])

    def go_ahead(self):
        sizes = []
        while pack := self.schedule.take(blind_max=0):
            self.schedule.ahead[self.tasks] = pack
            self.tasks += 1
            sizes.append(len(pack.items))
        return sizes

    def test_sends_only_some_calls_of_unknown_speed_ahead_and_then_all_slow_ones(self):
        self.schedule.add(calls(1000))
        self.assertEqual((self.send(), self.go_ahead()), ([1, 1], [1] * 254))
        self.answer(1.0)
        self.assertEqual(self.go_ahead(), [1] * 744)
        self.assertEqual(self.schedule.next_to_start(), 2)

    def test_one_odd_answer_does_not_size_the_packs_that_go_ahead(self):
        self.schedule.add(calls(60_000))
        self.sizes(6, 0.0001)
        self.schedule.take().pace.learn(1, 0.002, 9)
        self.assertIn(self.go_ahead()[0], range(360, 401))

    def test_drops_a_cancelled_map_at_once(self):
        self.schedule.add(whole := calls(60_000))
        whole.job.receiver.is_cancelled = True
        self.assertEqual(self.send(), [60_000])

    def test_passes_each_call_on_once_with_its_position(self):
        for seed in range(50):
            self.setUp()
            chance, whole, ended = random.Random(seed), calls(2000), []
            cuts = sorted(chance.sample(range(1, 2000), 20))
            for begin, end in zip([0, *cuts], [*cuts, 2000]):
                self.schedule.add(whole.part(begin, end, None))
            while not self.schedule.is_empty():
                self.send()
                pack = self.schedule.sent.pop(chance.choice(list(self.schedule.sent)))
                done = chance.choice([len(pack.items), chance.randint(1, len(pack.items))])
                pack.pace.learn(done, chance.choice([1e-5, 1e-5, 1.0]), 100)
                self.assertEqual(pack.items, list(pack.targets))
                ended += pack.items[:done]
                if done < len(pack.items):
                    self.schedule.repeat(pack.part(done, None, None))
            self.assertEqual(sorted(ended), list(range(2000)), seed)


if __name__ == "__main__":
    harness.main()
