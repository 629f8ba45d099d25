"""The exceptions of the package."""
from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ._result import Result


class Error(Exception):
    """The base of all errors that the client raises, except TypeError and ValueError."""


class Unavailable(Error):
    """A part of the cluster did not reply, or the cluster has ended."""


class Timeout(Error, TimeoutError):
    """The `timeout` of a call has expired."""


class Cancelled(Error):
    """The batch was cancelled or halted, so some tasks have no result."""


class TaskFailed(Error):
    """A task failed in its last attempt. `result` has the details, `items` the positions."""

    def __init__(self, result: Result) -> None:
        super().__init__(result)
        self.result = result
        self.items = range(result.task, result.task + 1)

    def __str__(self) -> str:
        if not self.items:  # a call of Executor.submit()
            return self.result.error
        first, last = self.items[0], self.items[-1]
        which = f"item {first}" if first == last else f"items {first} to {last}"
        return f"{which}: {self.result.error}"


class RemoteTraceback(Exception):
    """The __cause__ of an exception from an Executor: the host, and the traceback there."""


class Failed(Exception):
    """A function raises this to fail its task with a text and a code, without a traceback."""

    def __init__(self, why: str, code: int = 1) -> None:
        if not 1 <= code <= 255:
            raise ValueError(f"the code of a failure must be from 1 to 255, not {code}")
        super().__init__(why)
        self.code = code


def printable(text: str) -> str:
    """Escapes the control characters in a text from another process, except newline and tab."""
    return "".join(c if c.isprintable() or c in "\n\t" else ascii(c)[1:-1] for c in text)
