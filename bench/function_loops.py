"""Ways to write a loop of submit(), for a function that uses a large value of its module."""
import asyncio
import importlib
from concurrent.futures import Executor
from typing import Callable, Iterator

Work = Callable[[int], int]

WORDS = {f"word{number}": number for number in range(50_000)}
ARRAY = importlib.import_module("numpy").zeros(25_000_000)


def with_dict(item: int) -> int:
    return item + WORDS["word0"]


def with_array(item: int) -> int:
    return item + int(ARRAY[0])


def bare(pool: Executor, work: Work, items: list[int]) -> list[int]:
    return [future.result() for future in [pool.submit(work, item) for item in items]]


def counting(pool: Executor, work: Work, items: list[int]) -> list[int]:
    futures, count = [], 0
    for item in items:
        futures.append(pool.submit(work, item))
        count += 1
    return [future.result() for future in futures]


def calling(pool: Executor, work: Work, items: list[int]) -> list[int]:
    return [future.result() for future in [pool.submit(work, max(item, 0)) for item in items]]


def generating(pool: Executor, work: Work, items: list[int]) -> list[int]:
    def source() -> Iterator[int]:
        yield from items
    return [future.result() for future in [pool.submit(work, item) for item in source()]]


def awaiting(pool: Executor, work: Work, items: list[int]) -> list[int]:
    async def gather() -> list[int]:
        loop = asyncio.get_running_loop()
        return await asyncio.gather(*(loop.run_in_executor(pool, work, item) for item in items))
    return asyncio.run(gather())


LOOPS = {"a bare loop": (bare, with_dict), "a loop with a counter": (counting, with_dict),
         "a loop with a call": (calling, with_dict),
         "a loop with a generator": (generating, with_dict),
         "a loop of asyncio": (awaiting, with_dict),
         "a loop with a counter and 200 MB": (counting, with_array)}
