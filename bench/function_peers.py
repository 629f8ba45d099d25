"""Other ways to map a Python function, for functions.py. Each context starts two processes that
work, and gives a function that maps `same` over items in batches of a given size."""
import contextlib
import gc
import logging
import multiprocessing
import os
import sys
import tempfile
from typing import Any, Callable, ContextManager, Iterator

from function_work import same, same_for_all

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(f"{HERE}/peers")
peer: Any = __import__("peer")

SLOTS = 2
REDIS = "FUNCTION_PEERS_REDIS"  # in the environment, so that Celery's worker finds it
Map = Callable[[list[int], int], list[int]]


def joined(batches: list[list[int]]) -> list[int]:
    return [value for batch in batches for value in batch]


@contextlib.contextmanager
def pool() -> Iterator[Map]:
    with multiprocessing.Pool(SLOTS) as processes:
        yield lambda items, size: processes.map(same, items, size)


@contextlib.contextmanager
def ipyparallel() -> Iterator[Map]:
    library: Any = __import__("ipyparallel")
    with tempfile.TemporaryDirectory() as folder:
        os.environ["IPYTHONDIR"] = folder
        with library.Cluster(n=SLOTS, controller_ip="127.0.0.1", controller_location="127.0.0.1",
                             log_level=logging.ERROR) as client:
            view = client.load_balanced_view()
            yield lambda items, size: joined(view.map_sync(same_for_all, peer.split(items, size)))


@contextlib.contextmanager
def dask_client() -> Iterator[Any]:
    library: Any = __import__("distributed")
    with library.LocalCluster(n_workers=SLOTS, threads_per_worker=1, host="127.0.0.1",
                              dashboard_address="127.0.0.1:0", silence_logs=logging.ERROR) as here:
        with library.Client(here) as client:
            yield client


@contextlib.contextmanager
def dask() -> Iterator[Map]:
    with dask_client() as client:
        yield lambda items, size: joined(
            client.gather(client.map(same_for_all, peer.split(items, size), pure=False)))


def celery_task() -> Any:
    library: Any = __import__("celery")
    application = library.Celery(broker=os.environ[REDIS], backend=os.environ[REDIS])
    return application.task(same_for_all, name="same")


@contextlib.contextmanager
def celery() -> Iterator[Map]:
    with peer.server("redis-server", "--bind", "127.0.0.1", "--save", "", "--port") as port:
        os.environ[REDIS] = f"redis://127.0.0.1:{port}"
        task = celery_task()

        def run(items: list[int], size: int) -> list[int]:
            results = [task.delay(batch) for batch in peer.split(items, size)]
            return joined([result.get(timeout=60) for result in results])

        with peer.running(sys.executable, "-m", "celery", "--app", "function_peers:app", "worker",
                          "--concurrency", str(SLOTS)):
            yield run
            gc.collect()  # results unsubscribe from Redis, which must still run


PEERS: dict[str, Callable[[], ContextManager[Map]]] = {
    "multiprocessing.Pool": pool, "ipyparallel": ipyparallel, "Dask": dask, "Celery": celery}

if REDIS in os.environ:
    app = celery_task().app
