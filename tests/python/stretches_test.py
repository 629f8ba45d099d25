#!/usr/bin/python3
"""The loops in which an Executor may leave out its slow checks."""
import contextlib
import sys
import types
import unittest
import weakref

import harness
from fanmill._futures import stretches

# It has as many frames as the Executor.
POOL = """
def for_calls(): seen.append(stretches.current())
def take(): for_calls()
class Pool:
    def submit(self, *_, **__): return take() or self
    def map(self, items): return [self.submit() for _ in items]
    def result(self): pass"""
PRELUDE = """
def variants(): yield from range(9)
class Sweep:
    def __iter__(self): yield from range(9)
def each(items): return [pool.submit(abs) for _ in items]
def one(_): return pool.submit(abs)
futures, table, sweep = [], {}, Sweep()
"""
QUIET = ["[pool.submit(abs, n * 2) for n in range(9)]",
         "{pool.submit(abs, key=n): n for n in range(9)}",
         "for n in range(9): futures.append(pool.submit(abs, n))",
         "for n in range(9): table[n] = pool.submit(abs, n)",
         "for n in range(9): pool.submit(abs, n).result()",
         "for a in range(3):\n for b in range(3): pool.submit(abs, a, b)",
         "with guard: pass\nwith guard:\n for n in range(9): pool.submit(abs)\n table[0] = 1",
         "each(range(9))",
         "pool.map(range(9))"]
if sys.version_info >= (3, 11):
    QUIET.append("for n in range(9): print(end=''); pool.submit(len, str(n).strip())")
WRITING = ["for n in range(9): pool.submit(str, setattr(box, 'n', n), len)",
           "for table[0] in range(9): pool.submit(abs)",
           "for n in range(9): box.n = n; pool.submit(abs)",
           "for n in range(9): pool.submit(abs); table[0] = n",
           "for n in range(9): table.clear(); pool.submit(abs, box.result)",
           "alias = futures\nfor n in range(9): alias += [n]; pool.submit(abs)",
           "for n in range(9):\n with guard: pool.submit(abs)",
           "for n in range(9):\n try: pool.submit(abs); 1 / 0\n except Exception: box.n = n",
           "for box.n in range(3):\n for b in range(3): pool.submit(abs)",
           "while len(table) < 9: table[len(table)] = 0; pool.submit(abs)",
           "for box.n in (pool.submit(abs) for _ in range(9)): pass",
           "[pool.submit(abs) for _ in variants()]",
           "for _ in sweep: pool.submit(abs)",
           "each(variants())",
           "list(map(one, range(9)))",
           "for box.n in range(9): pool.map([0, 0])"]


def program():
    """Returns the globals of a program, and the list that receives the stretch of each call."""
    own = {"__name__": "fanmill.pool", "stretches": stretches, "seen": []}
    exec(POOL, own)
    names = {"pool": own["Pool"](), "box": types.SimpleNamespace(result=0),
             "guard": contextlib.nullcontext()}
    exec(PRELUDE, names)
    return names, own["seen"]


def counts_of(text):
    """Returns the number of stretches at the top level, and inside a function."""
    counts = []
    for code in text, "def main():\n " + text.replace("\n", "\n ") + "\nmain()":
        names, seen = program()
        exec(code, names)
        counts.append(len(set(seen)))
    return counts


class Stretches(unittest.TestCase):
    def test_a_loop_that_only_submits_is_one_stretch_after_its_first_call(self):
        for text in QUIET:
            with self.subTest(text):
                self.assertLessEqual(max(counts_of(text)), 2)

    def test_a_loop_that_may_write_starts_a_stretch_with_each_call(self):
        for text in WRITING:
            with self.subTest(text):
                self.assertEqual(counts_of(text), [9, 9])

    def test_a_context_manager_of_the_script_does_not_count_as_a_generator(self):
        names, seen = program()
        exec("import contextlib\n@contextlib.contextmanager\ndef timer(): yield\n"
             "with timer(): each(range(9))", names)
        self.assertEqual(len(set(seen)), 2)

    def test_a_stretch_ends_with_its_loop(self):
        loop = "for n in range(9): pool.submit(abs)\n"
        self.assertEqual(counts_of(f"{loop}pool.submit(abs)\n{loop}"), [5, 5])

    def test_a_stretch_keeps_no_local_variable_alive(self):
        names, _ = program()
        exec("def main(value):\n for n in range(9): pool.submit(abs)", names)
        value = set()
        reference = weakref.ref(value)
        names["main"](value)
        del value
        self.assertIsNone(reference())

    def test_a_debugger_still_sees_each_line(self):
        (names, _), lines = program(), []

        def trace(frame, event, _):
            if event == "line" and frame.f_globals is names:
                lines.append(frame.f_lineno)
            return trace
        self.addCleanup(sys.settrace, sys.gettrace())
        sys.settrace(trace)
        exec("for n in range(9):\n pool.submit(abs)", names)
        self.assertEqual(lines.count(2), 9)


if __name__ == "__main__":
    harness.main()
