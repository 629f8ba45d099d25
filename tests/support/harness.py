"""The `main` of every Python test, the folders of the build, and the one waiting loop.

It prints each skip as a line "skipped: REASON", which ./test and .ci/run collect.
"""
import contextlib
import os
import pathlib
import sys
import time
import traceback
import unittest
from typing import Any, Callable, NoReturn

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("FANMILL_BUILD", ROOT / "build")).resolve()
BIN = BUILD / "bin"
# It only ends a hang. One command may run thousands of tasks on a busy machine.
PATIENCE_S = 240


def until(condition: Callable[[], Any], explain: Callable[[], str] | str = "",
          patience_s: float = PATIENCE_S) -> Any:
    """Returns the first true result of the function. A failure includes the text of `explain`."""
    began = time.monotonic()
    while True:
        tried = time.monotonic()
        if result := condition():
            return result
        now = time.monotonic()
        if now - began > patience_s:
            raise AssertionError(f"timed out: {explain() if callable(explain) else explain}")
        # A costly condition, such as a command, leaves most of the processor to the programs.
        time.sleep(0.01 + min(4 * (now - tried), (now - began) / 4, 0.2))


def report_skip(reason: str) -> None:
    """Reports that the caller leaves out a check, and goes on."""
    print("\nskipped:", " ".join(reason.split()) or "no reason given", flush=True)


def skip_all(reason: str) -> NoReturn:
    """Ends the program with the exit code of a skipped test."""
    report_skip(reason)
    sys.exit(77)


def run_steps(*steps: Callable[[], None], on_failure: Callable[[], None]) -> None:
    """Runs the steps of a long test, and prints the time of each."""
    for step in steps:
        began = time.monotonic()
        try:
            step()
        except BaseException:
            traceback.print_exc(file=sys.stdout)  # An excerpt of the output starts with the cause.
            on_failure()
            raise
        print(f"{step.__name__} took {time.monotonic() - began:.1f} s", flush=True)


def _enter(manager: Any, add_cleanup: Any) -> Any:
    stack = contextlib.ExitStack()
    add_cleanup(stack.close)
    return stack.enter_context(manager)


if sys.version_info < (3, 11):  # The package supports Python 3.10, which lacks these methods.
    setattr(unittest.TestCase, "enterContext",
            lambda self, manager: _enter(manager, self.addCleanup))
    setattr(unittest.TestCase, "enterClassContext",
            classmethod(lambda cls, manager: _enter(manager, cls.addClassCleanup)))


class Runner(unittest.TextTestRunner):
    def run(self, test: Any) -> Any:
        result = super().run(test)
        for reason in sorted({reason for _, reason in result.skipped}):
            report_skip(reason)
        if not result.testsRun and not result.skipped:
            sys.exit("no test ran")
        return result


def main(own_arguments: int = 0) -> None:
    """Runs the tests of the program. The arguments after its own go to unittest."""
    unittest.main(argv=sys.argv[:1] + sys.argv[1 + own_arguments:], testRunner=Runner, verbosity=2)
