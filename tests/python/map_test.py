"""map() and stream()."""
import contextlib
import functools
import io
import itertools
import math
import socket
import sys
import time
import urllib.parse

import fanmill
import rig
from fanmill import fanmill_pb2 as pb
from fanmill._result import ResultDecoder
from functions import act, same, surroundings
from support import harness


class Map(rig.LocalTest):
    def map(self, *arguments, **options):
        return list(self.cluster.map(*arguments, **options))

    def test_keeps_the_order_of_many_items(self):
        self.assertTrue(self.map(same, range(50_000)) == list(range(50_000)))

    def test_takes_no_items(self):
        self.assertEqual(self.map(same, []), [])

    def test_json_is_the_default_for_a_function(self):
        items = [None, True, -1, 2**70, 0.1, math.inf, "", "ü\n\udcff", [1, [2]], {"a": {}}]
        self.assertEqual(self.map(same, items), items)

    def test_bytes_and_str_pass_through(self):
        self.assertEqual(self.map(same, [b"", b"", bytes(range(256)), "ü"], codec="bytes"),
                         [b"", b"", bytes(range(256)), "ü".encode()])

    def test_takes_values_up_to_1_mib_without_the_store(self):
        items = [bytes([n]) * (1 << 20) for n in range(10)]
        self.assertTrue(self.map(same, items, codec="bytes") == items)
        with self.assertRaisesRegex(ValueError, "task 1 has 1048577 bytes"):
            self.map("noop", [b"", items[0] + b"x", b""])

    def test_takes_functions_of_packages_and_of_c_modules(self):
        self.assertEqual(self.map(math.sqrt, [9]), [3])
        self.assertEqual(self.map(urllib.parse.quote, ["a b"]), ["a%20b"])

    def test_takes_a_handler(self):  # R79: these tasks share rows
        self.assertEqual(self.map("noop", [""] * 5000), [b""] * 5000)

    def test_takes_a_tool(self):
        tool = fanmill.Tool(sys.executable, "-c", "import fanmill; fanmill.serve(bytes.upper)")
        self.assertEqual(self.map(tool, ["a", "b"]), [b"A", b"B"])

    def test_takes_a_command_and_joins_its_large_output(self):
        small, large = self.map(fanmill.Command("seq", "{}"), ["2", "400000"])
        self.assertEqual(small, b"1\n2\n")
        self.assertTrue(list(map(int, large.split())) == list(range(1, 400_001)))

    def test_output_that_is_cut_is_no_value(self):
        page = pb.ReadReply(rows=[{"status": pb.OK, "stdout_bytes": b"12", "dropped": 3}])
        decoder = ResultDecoder(bytes, store=None)
        self.assertIn("lost: the worker dropped 3 bytes", str(decoder.values(page)[0]))

    def test_imports_nothing_from_the_directory_of_the_tasks(self):
        for name in ("types.py", "fanmill.py"):
            self.script("raise SystemExit('a data file ran')", name)
        self.assertEqual(self.map(same, [1], cwd=self.folder), [1])

    def test_a_tool_that_eats_its_memory_fails_only_that_task(self):
        tool = fanmill.Tool("sh", "-c", 'ulimit -v 100000; exec "$@"', "sh", *self.script("""
            import fanmill
            def eat(word):
                eaten = []
                while word:
                    eaten.append(bytearray(1 << 20))
            fanmill.serve(eat)
        """))
        first, failed, last = self.map(tool, ["", "eat", ""], return_exceptions=True,
                                       env={"LC_ALL": "C"})  # a locale archive may be large
        self.assertEqual((first, last), (b"", b""))
        self.assertIn("MemoryError", str(failed))

    def test_refuses_bad_arguments_with_a_sentence(self):
        def inner(value):
            return value
        for text, work, items, options in [
                ("cannot send a lambda .* with def", lambda x: x, [1], {}),
                ("top level of a file", inner, [1], {}),
                ("top level of a file", functools.partial(same), [1], {}),
                ("top level of a file", self.script, [1], {}),
                ("expected a function", 7, [1], {}),
                ("not a single str", same, "abc", {}),
                ('codec="json"', "noop", [1], {}),
                ('codec="bytes"', same, [b""], {}),
                ("unknown codec", same, [1], {"codec": "pickle"}),
                ("chunksize must be", "noop", [""], {"chunksize": 2}),
                ("ahead must be", same, [1], {"ahead": 0}),
                ("ahead must be an int", same, [1], {"ahead": 1e4}),
                ("chunksize must be an int", same, [1], {"chunksize": 1e3}),
                ("task_timeout must be", same, [1], {"task_timeout": 1e12}),
                ("no option 'retry'.* retries,", same, [1], {"retry": 1}),
                ("the limit is", same, [1], {"env": {"A": "a" * (1 << 20)}}),
                ("do not apply", "noop", [""], {"env": {"A": "a"}}),
                ("at most 1000 times", same, [1], {"retries": 1001})]:
            with self.subTest(text):
                with self.assertRaisesRegex((TypeError, ValueError, fanmill.Error), text):
                    self.map(work, items, **options)

    def test_a_failure_raises_at_its_position_and_cancels_the_rest(self):
        pid = self.folder / "pid"
        values = self.cluster.map(act, [("await", str(pid)), ("raise", "k"), ("hang", str(pid))])
        self.assertEqual(next(values), str(pid))
        hanging = rig.text_of(pid)
        with self.assertRaisesRegex(fanmill.TaskFailed, "(?s)item 1: .*in act.*KeyError: 'k'"):
            next(values)
        self.assertFalse(rig.is_alive(hanging))

    def test_return_exceptions_continues(self):
        first, failed, crashed, last = self.map(
            act, [("", 1), ("fail", 7), ("crash", 0), ("", 2)], return_exceptions=True)
        self.assertEqual((first, last), (1, 2))
        self.assertEqual(str(failed), "item 1: failed with code 7: no luck")
        self.assertIn("signal 9 (SIGKILL)", str(crashed))

    def test_the_items_of_a_chunk_succeed_or_fail_together(self):
        self.assertEqual(self.map(same, range(1001), chunksize=100, ahead=1), list(range(1001)))
        items = [("", 0), ("", 1), ("", 2), ("", 3), ("fail", 7)]
        values = self.map(act, items, chunksize=3, return_exceptions=True)
        self.assertEqual(list(map(str, values)),
                         ["0", "1", "2", *["items 3 to 4: failed with code 7: no luck"] * 2])
        self.assertRaises(fanmill.TaskFailed, self.map, act, items, chunksize=3)

    def test_options_reach_the_tasks(self):
        self.assertEqual(self.map(surroundings, ["A"], cwd=self.folder, env={"A": "b"}),
                         [[str(self.folder), "b"]])
        result, = self.cluster.stream(act, [("fail once", f"{self.folder}/mark")], retries=1)
        self.assertEqual((result.ok, result.attempt), (True, 2))
        result, = self.cluster.stream(act, [("hang", "/dev/null")], task_timeout=0.1)
        self.assertEqual(result.status, "timed_out")

    def test_stays_ahead_of_an_endless_iterator_by_the_given_count(self):
        for call in (self.cluster.map, self.cluster.stream):
            items = itertools.count()
            self.assertEqual(len(list(itertools.islice(call(same, items, ahead=5), 100))), 100)
            self.assertLessEqual(next(items), 105)

    def test_an_item_runs_while_its_iterator_blocks_and_stops_if_that_raises(self):
        def items():
            yield "hang", f"{self.folder}/pid"
            raise LookupError(rig.text_of(self.folder / "pid"))
        with self.assertRaises(LookupError) as raised:
            self.map(act, items())
        self.assertFalse(rig.is_alive(raised.exception))

    def test_one_map_feeds_another(self):
        inner = self.cluster.map(same, range(3000), ahead=100)
        self.assertEqual(self.map(same, inner, ahead=70), list(range(3000)))

    def test_a_caller_runs_single_items_in_one_batch(self):
        number = self.cluster.submit("noop", []).id + 1
        with self.cluster.caller(act) as call:
            self.assertEqual(call(("", 1)), 1)
            self.assertRaises(fanmill.TaskFailed, call, ("fail", 1))
            self.assertRaises(TypeError, call, {1})
            self.assertRaises(ValueError, call, fanmill.Item(("", 1), {"a": b""}))
            self.assertIsNone(call(("", None)))
        self.assertEqual(len(list(self.cluster.batch(number).results())), 3)
        self.assertRaisesRegex(fanmill.Error, "has ended", call, ("", 1))

    def test_logs_why_the_batch_waits_until_the_timeout(self):
        with self.assertLogs("fanmill", "WARNING") as logs:
            with self.assertRaisesRegex(fanmill.Timeout, "within 2.1 s: .*absent"):
                self.map("absent", ["a"], timeout=2.1)
        self.assertRegex(logs.output[0], "is waiting: .*absent")

    def test_stream_yields_results_as_they_come(self):
        gate, begun = self.folder / "gate", time.time()
        results = self.cluster.stream(act, [("await", str(gate)), ("fail", 3)], inputs=True)
        first = next(results)
        gate.touch()
        second, = results
        self.assertEqual((first.task, first.ok, first.code, first.value, first.input),
                         (1, False, 3, None, ["fail", 3]))
        self.assertEqual((second.task, second.value, second.error), (0, str(gate), ""))
        self.assertEqual({first.slot, second.slot}, {1, 2})  # R133
        self.assertEqual(first.host, socket.gethostname())
        self.assertTrue(begun - 1 < first.start < time.time() + 1)


class Bar(rig.LocalTest):
    def test_counts_the_values_of_a_list_and_of_a_generator(self):
        for call, items in (self.cluster.map, [b""] * 3), (self.cluster.stream, iter([b""] * 3)):
            with contextlib.redirect_stderr(io.StringIO()) as bar:
                self.assertEqual(len(list(call("noop", items, progress=True))), 3)
            self.assertIn("3/3", bar.getvalue().split("\r")[-1])


if __name__ == "__main__":
    harness.main()
