"""Shared code of the tests that need other projects."""
import importlib
import sys

from support import harness


def import_or_skip(module, package):
    """Returns the module, or ends the program with the code for a skipped test."""
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError as error:
        harness.skip_all(f"{sys.executable} lacks {error.name}; install {package}")


def reason_for(exceptions, *names):
    """Returns the first key of `exceptions` whose text has one of the names, or None."""
    return next((reason for reason, text in exceptions.items()
                 if not set(names).isdisjoint(text.split())), None)
