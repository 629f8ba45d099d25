"""serve() and the JSON codec, without a worker."""
import json
import os
import random
import select
import subprocess
import sys
import unittest

import rig
from fanmill._codec import codec_named
from support import harness

EVALUATES = [sys.executable, "-c",
             "import fanmill, os, sys; fanmill.serve(lambda code: eval(code))"]


def tasks(*values):
    return "".join(f"task {n} {len(value)} more\n{value}" for n, value in enumerate(values))


class Serve(unittest.TestCase):
    def test_answers_in_order_and_ends_at_eof(self):
        done = rig.run(*EVALUATES, input=tasks("'a'", "None", "b'b\\n'") + "task 3 9\n'cut'")
        self.assertEqual(done.stdout, "\nready 1 skip\nok 0 1\naok 1 0\nok 2 2\nb\n")

    def test_tasks_cannot_reach_the_pipes(self):
        done = rig.run(*EVALUATES,
                       input=tasks("print('a')", "str(os.system('echo b; cat'))", "os.read(0, 9)"))
        self.assertEqual(done.stdout, "\nready 1 skip\nok 0 0\nok 1 1\n0ok 2 0\n")
        self.assertEqual(done.stderr, "a\nb\n")

    def test_skips_the_tasks_behind_a_slow_one_until_the_next_first(self):
        slow = "__import__('time').sleep(0.11)"
        done = rig.run(*EVALUATES, input=f"task a {len(slow)} first\n{slow}task b 3\n1/0"
                                         "task c 3\n1/0task d 2 first\n''")
        self.assertEqual(done.stdout, "\nready 1 skip\nok a 0\nskip b\nskip c\nok d 0\n")

    def test_writes_its_wishes_and_flushes_the_output_of_a_task(self):
        done = rig.run(sys.executable, "-c", "import fanmill, os\n"
                       "fanmill.serve(eval, single=True, stay=True, output=True)",
                       input=tasks("print('a', end='')", "__import__('os')._exit(0)"))
        self.assertEqual((done.stdout, done.stderr),
                         ("\nready 1 skip single stay output\nok 0 0\n", "a"))

    def test_a_bad_result_fails_only_its_task(self):
        done = rig.run(*EVALUATES, input=tasks("1/0", "7", "bytes(2**30+1)", "{}['k'*2**21]", "''"))
        self.assertRegex(done.stdout, "(?s)fail 0 1 .*ZeroDivisionError.*fail 1 1 .*not int.*"
                                      "fail 2 1 .*the limit is.*fail 3 1 .*KeyError.*ok 4 0\n$")
        self.assertLess(len(done.stdout), 64 << 10)

    def test_answers_arrive_while_a_task_holds_the_interpreters_lock(self):
        tool = self.enterContext(subprocess.Popen(EVALUATES, stdin=subprocess.PIPE,
                                                  stdout=subprocess.PIPE, bufsize=0))
        self.addCleanup(tool.kill)
        tool.stdin.write(tasks(*["''"] * 2000, "__import__('ctypes').PyDLL(None).pause()").encode())
        answers = b""
        while not answers.endswith(b"ok 1999 0\n"):
            self.assertTrue(select.select([tool.stdout], [], [], rig.LONG_S)[0])
            self.assertIsNone(tool.poll())
            answers += tool.stdout.read(1 << 16)

    def test_explains_itself_in_a_terminal_and_after_other_input(self):
        ends = os.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        for source in ({"stdin": ends[1]}, {"input": "hello\n"}):
            self.assertIn("fanmill run --tool", rig.run(*EVALUATES, code=2, **source).stderr)

    def test_imports_next_to_nothing(self):
        done = rig.run(sys.executable, "-c", "import sys; before = set(sys.modules)\n"
                       "from fanmill import connect, local, serve; serve(abs, codec='json')\n"
                       "print(*set(sys.modules) - before)", input=tasks("-1"))
        others = {name for name in done.stderr.split() if not name.startswith("fanmill")}
        self.assertLessEqual(others, {"__future__", "_json"})

    def test_the_json_codec_agrees_with_the_standard_library_on_random_texts(self):
        encode, decode = codec_named("json")
        pieces = [*'[]{}",: \n\\-.e01ü', '"a"', '"a":', "null", "true", "NaN", "\\u00e4"]
        draw = random.Random(1)
        for _ in range(20_000):
            text = "".join(draw.choices(pieces, k=draw.randrange(6))).encode()
            try:
                expected = json.dumps(json.loads(text), separators=(",", ":")).encode()
            except ValueError:
                self.assertRaises(ValueError, decode, text)
            else:
                self.assertEqual(encode(decode(text)), expected)


if __name__ == "__main__":
    harness.main()
