"""The arguments and the version of the processes of an Executor."""
import sys
import unittest.mock

import executor_rig
import fanmill
import rig
from executor_rig import call, values
from support import harness

OPTIONS = """
    import argparse, sys
    parser = argparse.ArgumentParser()
    parser.add_argument("--rate")
    ARGS, SEEN = parser.parse_args(), []
    def prepare(): SEEN.extend(sys.argv)
    def read(*_): return ARGS.rate, parser.prog, SEEN, sys.argv"""
ARGV = ["train.py", "--rate", "a 'b'\n\udcff"]


class Arguments(executor_rig.HostsTest):
    def test_calls_imports_and_the_initializer_have_those_of_the_program(self):
        self.enterContext(unittest.mock.patch("sys.argv", ARGV[:]))
        options = self.module("options", OPTIONS)
        pool = self.executor(initializer=options.prepare, send=[options], cwd="/")
        for sys.argv[:] in ARGV, [*ARGV, "--rate", ARGV[2]], ARGV:
            expected = [(ARGV[2], "train.py", ARGV, sys.argv)] * 3
            self.assertEqual(values(pool, options.read, range(3)), expected)
        pool.detach(options.read, range(3), name="night")
        self.assertEqual(list(pool.attach("night", timeout=rig.LONG_S)), expected)
        self.assertEqual(self.warned(), [])


class Upgraded(executor_rig.PrivateTest):
    def test_a_program_whose_package_was_replaced_is_asked_to_restart(self):
        with unittest.mock.patch("fanmill._futures.launch.__version__", "0.1.0"):
            with self.assertRaisesRegex(fanmill.TaskFailed, "had loaded 0.1.0; restart"):
                call(self.executor(1), abs, -1)


if __name__ == "__main__":
    harness.main()
