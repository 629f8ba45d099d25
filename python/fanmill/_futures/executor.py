"""The interface of fanmill.Executor."""
from __future__ import annotations

import atexit
import concurrent.futures
import importlib
import os
import sys
import threading
import weakref
from typing import Any, Callable, Iterable, Iterator, TypeVar, cast

from .._cluster import Cluster
from .._errors import Error
from .._progress import Progress
from .._system import after_fork
from .._terms import need_texts
from .home import Home
from .launch import Launch, Sent
from .places import kill_tools
from .pump import Pump
from .receivers import Future
from .report import CallReport
from .shapes import Shapes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .intake import Intake

T = TypeVar("T")

_LAUNCH_OPTIONS = ("cwd", "env", "secrets", "python", "software", "container", "mount",
                   "fanmillignore", "clean_env", "checkpoint", "checkpoint_every")
_CALL_OPTIONS = ("cpus", "pin", "memory", "gpus", "need", "on", "not_on", "threads", "retries",
                 "task_timeout", "grace", "priority", "min_workers", "start_timeout", "share")
# The settings of a batch that an executor lacks, each with its substitute.
_DECLINED_OPTIONS = {
    "max_running": "use max_workers",
    "ok_exit": "a call has no exit code, so catch the exception in the function",
    **dict.fromkeys(("expect", "halt", "hold", "no_rerun", "retry_on", "retry_delay"),
                    "an executor packs and retries calls by itself, so use cluster.map for it")}
_forks = 0  # it differs in a forked process, and is quicker to read than the pid


def _on_fork() -> None:
    global _forks
    _forks += 1


after_fork(_on_fork)


class _Calls(concurrent.futures.Executor):
    """The methods that start calls with one set of options."""

    _executor: Executor
    _intake: Intake
    _options: dict[str, Any]

    def _open_pump(self) -> Pump:
        """Returns the pump for the calls. Raises if the executor takes no more."""
        raise NotImplementedError

    def __reduce__(self) -> str:
        raise TypeError("a call cannot take its executor along. Submit the further calls from the "
                        "program, or make a new fanmill.Executor in the call")

    def submit(self, fn: Callable[..., T], /, *args: Any,
               **kwargs: Any) -> concurrent.futures.Future[T]:
        """Takes a snapshot of the function and its arguments, and returns the call's future.

        A future among the arguments, at any depth, arrives as its value. The call waits for that.
        """
        return self._intake.submit(self._open_pump(), fn, args, kwargs)

    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: float | None = None,
            chunksize: int = 1, buffersize: int | None = None,
            progress: bool = False) -> Iterator[T]:
        """Starts a call for each item, and returns an iterator of the values in their order.

        It reads all items first, or with `buffersize` at most so many beyond the used values. If
        the iteration ends early, the calls that have not started are cancelled. The executor packs
        quick calls by itself, so `chunksize` has no effect.
        """
        _check_count("chunksize", chunksize, 1)
        if buffersize is not None and not isinstance(buffersize, int):
            raise TypeError("buffersize must be an integer or None")
        if buffersize is not None and buffersize < 1:
            raise ValueError("buffersize must be None or > 0")
        executor = self._executor
        bar = executor._progress or (Progress(executor._name) if progress else None)
        # A map with a buffer keeps the executor alive through its method.
        return self._intake.map(self._open_pump(), fn, iterables, timeout, buffersize, bar,
                                executor._check_process)

    def detach(self, fn: Callable[..., Any], *iterables: Iterable[Any], name: str,
               chunksize: int = 1) -> int:
        """Starts a map that outlives this program, and returns its batch's number when it is safe.

        Executor.attach() yields the values. A task holds `chunksize` calls.
        """
        _check_count("chunksize", chunksize, 1)
        if not isinstance(name, str) or not (name.isprintable() and 0 < len(name.encode()) < 256):
            raise ValueError(f"name must be a line of 1 to 255 bytes for attach(), not {name!r}")
        from . import detached
        executor = self._executor
        if chunksize > 1 and executor._home.launch.checkpoints:
            raise ValueError("each call has its own checkpoint, so chunksize must be 1")
        return detached.detach(executor._shared_home("detach"), self._intake,
                               _batch_options({**self._options, "name": name}), fn, iterables,
                               chunksize)

    def options(self, **options: Any) -> _Calls:
        """Returns an object with submit(), map() and detach(), whose calls have other needs.

        The options are cpus, pin, memory, gpus, need, on, not_on, threads, retries, task_timeout,
        grace, priority, min_workers and start_timeout. The others stay as they are.
        """
        _check_options("options()", options, _CALL_OPTIONS)
        return _View(self._executor, {**self._options, **options})

    @property
    def _max_workers(self) -> int:
        """Dask reads this name."""
        return _Places(self._open_pump())


class Executor(_Calls):
    """Runs calls on a private cluster, or on `cluster`. docs/reference/executor.md has details.

    At most `max_workers` calls run at once; by default one for each CPU, or for each slot of
    `cluster`. Each process runs `initializer(*initargs)` once, gives its numeric libraries
    `threads` threads, and ends after `max_tasks_per_child` calls. `send` lists modules, files and
    folders for workers that lack them, without the files that .fanmillignore names, unless
    `fanmillignore=False`. A call that fails runs again, up to `retries` times.

    With `checkpoint`, each call runs in a private folder, and its next attempt gets the files that
    match, on any host. They are saved every `checkpoint_every` seconds.

    The calls run in `software`, the path of a conda environment or a venv (True: that of this
    program), which travels to the hosts; or in the image `container`, which sees the paths `mount`.

    Each call needs `cpus`, `memory`, `gpus` and `need`. With `gpus=0.25`, four calls share a GPU.
    `pin=True` binds each process to its own CPUs. The further options are cwd, env, clean_env,
    secrets, python, task_timeout, grace, min_workers, start_timeout, on, not_on and priority.
    `mp_context` has no effect, because each process is a new interpreter.

    Results arrive as pickles, so every holder of a key or a ticket can run code in this process.
    """

    def __init__(self, max_workers: int | None = None, mp_context: Any = None,
                 initializer: Callable[..., object] | None = None, initargs: Iterable[Any] = (), *,
                 max_tasks_per_child: int | None = None, cluster: Cluster | None = None,
                 threads: int | None = None, send: Iterable[Sent] = (), retries: int = 0,
                 gpus: float = 0, progress: bool = False, name: str = "", **options: Any) -> None:
        options.update(threads=threads, retries=retries, gpus=gpus)
        _check_options("Executor", options, (*_CALL_OPTIONS, *_LAUNCH_OPTIONS))
        _check(max_workers, mp_context, max_tasks_per_child, cluster, initializer)
        launch = Launch(is_private=cluster is None, send=send, calls_max=max_tasks_per_child,
                        initializer=initializer and (initializer, tuple(initargs)),
                        **{each: options.pop(each) for each in _LAUNCH_OPTIONS if each in options})
        if max_workers and (cluster or (options.get("cpus") or 1) > 1):
            options["max_running"] = max_workers
        self._options = {**options, "name": name or "Executor"}
        self._pid, self._forks = os.getpid(), _forks
        self._name = name
        self._progress = Progress(name) if progress else None
        self._home = home = Home(cluster, max_workers, launch)
        self._pump = pump = Pump(home, _batch_options(self._options))
        self.batch = pump.open(meanwhile=_import_for_calls)
        from .intake import Intake
        self._shapes = Shapes(home, pump, _batch_options(self._options))
        self._intake = Intake(home, self._shapes, self._progress)
        weakref.finalize(self, _release, pump, self._pid).atexit = False
        atexit.unregister(_finish_all)  # it has to run before the finalizer of the cluster
        atexit.register(_finish_all)

    def __exit__(self, kind: type[BaseException] | None, *rest: object) -> None:
        try:
            self.shutdown(kill=kind is not None and issubclass(kind, KeyboardInterrupt))
        except KeyboardInterrupt:
            self.shutdown(kill=True)
            raise

    def share(self, value: T, *, copy: bool = True) -> T:
        """Takes one snapshot for many calls. The returned handle arrives in a call as the value.

        With copy=False, each process loads the value only once. Its calls must not change it.
        """
        self._open_pump()
        return cast(T, self._intake.share(value, copy))

    def attach(self, name: str | int, *, timeout: float | None = None,
               return_exceptions: bool = False) -> Iterator[Any]:
        """Yields the values of detach() like a map: of your newest one with this name, or number.

        With `return_exceptions`, it yields the exception of a failed call, and continues.
        """
        home = self._shared_home("attach")
        if not isinstance(name, str) and (type(name) is bool or not hasattr(name, "__index__")):
            raise TypeError(f"attach() takes the name or the number from detach(), not {name!r}")
        from . import detached
        return detached.attach(home, detached.find(home, name), timeout, return_exceptions)

    def stop(self, future: concurrent.futures.Future[Any]) -> bool:
        """Ends a call even if it runs. Returns False if the call has ended by itself.

        The future of a running call raises fanmill.Cancelled. A waiting call is cancelled.
        """
        self._check_process()
        if type(future) is not Future or future.pump.first is not self._pump:
            raise Error("stop() takes a future from submit() of the same executor")
        if future.done() or future.cancel():
            return future.cancelled()
        assert future.pump.steering
        return future.pump.steering.stop(future, not isinstance(threading.current_thread(), Pump))

    def report(self) -> CallReport:
        """Returns the counts and times so far, also after the shutdown."""
        self._check_process()
        return self._pump.report()

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False,
                 kill: bool = False) -> None:
        """Takes no more calls. `kill` also ends the running calls and their child processes."""
        if os.getpid() != self._pid:
            return
        if kill:
            self._pump.kill()
        self._pump.close(cancel_futures and not kill)
        if wait and getattr(threading.current_thread(), "first", None) is not self._pump:
            self._pump.ended.wait()
            self._pump.join()
            if not kill:
                self._home.observer.check_last_calls()

    def terminate_workers(self) -> None:
        """Ends all calls and processes, and shuts down, as ProcessPoolExecutor does."""
        self._check_process()
        broken = importlib.import_module("concurrent.futures.process").BrokenProcessPool
        self._pump.kill(broken("the processes of the executor were ended while the call ran"))

    def kill_workers(self) -> None:
        """Works like terminate_workers(). A private cluster gives its processes no grace period."""
        self.terminate_workers()
        if self._home.is_private:
            kill_tools(self._home.folder.path)

    @property
    def _executor(self) -> Executor:  # type: ignore[override]
        return self

    def _open_pump(self) -> Pump:
        if self._pump.backlog.is_closing or self._forks != _forks:
            self._check_process()
            self._pump.backlog.check_open()
        return self._pump

    def _shared_home(self, method: str) -> Home:
        self._open_pump()
        if self._home.is_private:
            raise Error(f"{method}() needs a cluster that outlives this program. Start one with "
                        "`fanmill up`, and use Executor(cluster=fanmill.connect())")
        return self._home

    def _check_process(self) -> None:
        if os.getpid() != self._pid:
            raise Error("this executor belongs to the process that made it, and cannot be used "
                        "after a fork; make a new fanmill.Executor in this process")


class _View(_Calls):
    """The result of options(). Its calls end with the executor."""

    def __init__(self, executor: Executor, options: dict[str, Any]) -> None:
        self._executor, self._intake, self._options = executor, executor._intake, options
        self._batch_options = _batch_options(options)
        self._open_pump()

    def _open_pump(self) -> Pump:
        self._executor._open_pump()
        return self._executor._shapes.pump_for(self._batch_options)


class _Places(int):
    """Dask reads the number of places once, and then subtracts its running calls from it."""

    _pump: Pump

    def __new__(cls, pump: Pump) -> _Places:
        places = super().__new__(cls, pump.places)
        places._pump = pump
        return places

    def __sub__(self, other: int) -> int:
        return self._pump.places - other

    def __reduce__(self) -> tuple[Any, ...]:
        return int, (int(self),)


def _import_for_calls() -> None:
    """The start of a cluster does not need these modules, so they load in the meantime."""
    for name in ".intake", "multiprocessing":
        importlib.import_module(name, __package__)


def _batch_options(options: dict[str, Any]) -> dict[str, Any]:
    options = dict(options)
    if gpus := options.pop("gpus"):
        options["need"] = [*need_texts(options.get("need")), *need_texts({"gpu": gpus})]
    return options


def _check_options(call: str, options: dict[str, Any], known: tuple[str, ...]) -> None:
    for option in options.keys() - known:
        advice = _DECLINED_OPTIONS.get(option, "help(fanmill.Executor) lists them")
        raise TypeError(f"{call} has no option {option!r}; {advice}")
    for option, least in ("threads", 1), ("cpus", 1), ("retries", 0):
        if option in options and (options[option] is not None or option == "retries"):
            _check_count(option, options[option], least)
    if (gpus := options.get("gpus")) is not None and not hasattr(gpus, "__float__"):
        raise TypeError(f"gpus must be a number such as 1 or 0.25, not {gpus!r}")
    if gpus is not None and gpus < 0:
        raise ValueError(f"gpus must be >= 0, not {gpus}")


def _check(max_workers: int | None, mp_context: Any, calls_max: int | None,
           cluster: Cluster | None, initializer: object) -> None:
    if max_workers is not None and max_workers <= 0:
        raise ValueError("max_workers must be greater than 0")
    for option, value in ("max_workers", max_workers), ("max_tasks_per_child", calls_max):
        if value is not None:
            _check_count(option, value, 1)
    if mp_context is not None and not hasattr(mp_context, "get_start_method"):
        raise TypeError(f"mp_context must come from multiprocessing, not be {mp_context!r}")
    if calls_max and mp_context and mp_context.get_start_method() == "fork":
        raise ValueError("max_tasks_per_child is incompatible with the 'fork' start method; drop "
                         "mp_context")
    if initializer is not None and not callable(initializer):
        raise TypeError("initializer must be a callable")
    if cluster is not None and not isinstance(cluster, Cluster):
        raise TypeError(f"cluster must come from fanmill.connect(), not be {cluster!r}")
    if cluster and cluster._connection.access.insecure_network:
        raise Error("an Executor loads the pickles of workers, so any host could run code here "
                    "with insecure_network=True; start the cluster with a key")


def _check_count(option: str, value: int, least: int) -> None:
    if not hasattr(value, "__index__"):
        raise TypeError(f"{option} must be an int, not {value!r}")
    if value < least:
        raise ValueError(f"{option} must be >= {least}, not {value}")


def _release(pump: Pump, pid: int) -> None:
    """The calls of a dropped executor still run."""
    if pid == os.getpid():
        pump.close()


def _finish_all() -> None:
    """Waits for the calls of all executors at exit, unless Ctrl-C ends the program."""
    pumps = [thread for thread in threading.enumerate() if isinstance(thread, Pump)]
    for pump in pumps:
        if isinstance(getattr(sys, "last_value", None), KeyboardInterrupt):
            pump.kill()
        pump.close()
    for pump in pumps:
        pump.ended.wait()
        if pump.first is pump and pump.opened.done() and not pump.opened.exception():
            try:
                pump.home.observer.check_last_calls()
            except Error as error:  # An exception of atexit would leave the exit code at 0.
                print(f"fanmill.Error: {error}", file=sys.stderr, flush=True)
                sys.stdout.flush()
                os._exit(1)
