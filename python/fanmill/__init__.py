"""Runs functions and commands in parallel on a Fanmill cluster. docs/PYTHON.md is the manual.

    import fanmill

    with fanmill.Executor() as pool:
        print(list(pool.map(lambda x: x * x, range(10))))
"""
# Every start of a tool imports this file, so the client and even `typing` load only on demand.
# The annotations are strings, so that even Python 3.6 gets as far as the check of the version.
import sys

_TOO_OLD = (f"fanmill needs Python 3.10 or newer, and {sys.executable} is Python "
            f"{sys.version_info[0]}.{sys.version_info[1]}")
if sys.version_info < (3, 8):  # a tool, which only calls serve(), works from this version on
    raise ImportError(_TOO_OLD)

from ._errors import (Cancelled, Error, Failed, RemoteTraceback, TaskFailed, Timeout,  # noqa: E402
                      Unavailable)
from ._function import refuse_while_loading  # noqa: E402
from ._tool import serve  # noqa: E402

__version__ = "0.3.0"

__all__ = ["connect", "local", "serve", "Batch", "Cluster", "Command", "Executor", "Item",
           "Reference", "Report", "Result", "Tool", "Cancelled", "Error", "Failed",
           "RemoteTraceback", "TaskFailed", "Timeout", "Unavailable"]

TYPE_CHECKING = False
if TYPE_CHECKING:
    from os import PathLike

    from ._batch import Batch, Report
    from ._cluster import Cluster
    from ._futures.executor import Executor
    from ._parcel import Item, Reference
    from ._result import Result
    from ._spec import Command, Tool
else:
    def __getattr__(name):
        if name not in __all__:
            raise AttributeError(f"module 'fanmill' has no attribute {name!r}")
        _check_version()
        if name == "Executor":
            _require("fanmill.Executor", "zmq", "google.protobuf", "zstandard", "cloudpickle")
            from ._futures.executor import Executor
            return Executor
        _require(f"fanmill.{name}", "zmq", "google.protobuf", "zstandard")
        from . import _batch, _cluster, _parcel, _result, _spec
        return (vars(_batch) | vars(_cluster) | vars(_parcel) | vars(_result) | vars(_spec))[name]


def connect(controller: "str | None" = None, key: "str | PathLike[str] | None" = None, *,
            insecure_network: bool = False, patience: float = 5.0) -> "Cluster":
    """Connects to a running cluster.

    The address `controller` and the key file `key` default to FANMILL_CONTROLLER and FANMILL_KEY,
    then to your own cluster or that of `fanmill join`. The key file may be a ticket, which
    contains the address. A request fails after `patience` seconds without a reply.
    """
    _check_client("connect")
    from ._cluster import Cluster
    from ._connection import Connection
    from ._discovery import find_cluster
    access = find_cluster(controller, key, insecure_network, patience)
    return Cluster(Connection(access, patience))


def local(slots: "int | None" = None) -> "Cluster":
    """Starts a private cluster that runs `slots` tasks at once (default: one per CPU).

    The cluster ends when it is closed, or when this process ends.
    """
    _check_client("local")
    from ._local import start
    return start(slots)[0]


def _check_version() -> None:
    if sys.version_info < (3, 10):
        raise ImportError(_TOO_OLD)


def _check_client(call: str) -> None:
    refuse_while_loading(call)
    _check_version()
    _require(f"fanmill.{call}()", "zmq", "google.protobuf", "zstandard")


def _require(user: str, *modules: str) -> None:
    names = [module.split(".")[-1] for module in modules]
    try:
        for module in modules:
            __import__(module)
    except ModuleNotFoundError as missing:
        packages = [name.replace("zmq", "pyzmq") for name in names]
        raise ModuleNotFoundError(
            f"{user} needs {', '.join(packages)}, and {sys.executable} lacks {missing.name}. "
            f"Use /usr/bin/python3 with Debian's python3-{', python3-'.join(names)}, "
            f"or run: {sys.executable} -m pip install {' '.join(packages)}",
            name=missing.name) from None
    from . import _protobuf  # noqa: F401
