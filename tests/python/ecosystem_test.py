"""Executor and the joblib backend below scikit-learn, Dask, asyncio and pandas."""
import asyncio
import concurrent.futures
import importlib.util
import os
import sys
import threading
import unittest
from unittest import mock

import fanmill
import rig
from support import harness


def needs(module):
    return unittest.skipUnless(importlib.util.find_spec(module),
                               f"{sys.executable} lacks {module}; install python3-{module}")


def search(n_jobs):
    """Returns the scores of a grid search, and the processes that computed them."""
    from sklearn.datasets import make_classification
    from sklearn.model_selection import GridSearchCV
    from sklearn.tree import DecisionTreeClassifier
    scorers = {"score": "accuracy", "pid": lambda *_: os.getpid()}
    results = GridSearchCV(DecisionTreeClassifier(random_state=0), {"max_depth": [1, 2, 4, 8]},
                           cv=3, n_jobs=n_jobs, scoring=scorers, refit=False, error_score="raise"
                           ).fit(*make_classification(300, random_state=0)).cv_results_
    return ([list(results[f"split{at}_test_score"]) for at in range(3)],
            {pid for at in range(3) for pid in results[f"split{at}_test_pid"]})


@needs("sklearn")
class GridSearch(rig.Test):
    @classmethod
    def setUpClass(cls):
        import joblib
        import fanmill.joblib  # noqa: F401
        cls.backend = joblib.parallel_backend
        with cls.backend("loky"):
            cls.scores, _ = search(2)

    def check(self, **options):
        for n_jobs in 1, 2, -1, 3:
            with self.subTest(n_jobs=n_jobs), self.backend("fanmill", **options) as (backend, _):
                scores, pids = search(n_jobs)
                self.assertEqual(scores, self.scores)
                self.assertEqual(os.getpid() in pids, backend.effective_n_jobs(n_jobs) == 1)

    def test_a_private_executor_gives_the_scores_of_loky(self):
        self.check()

    def test_a_shared_cluster_gives_the_scores_of_loky(self):
        with (rig.Parts(self.folder) as parts, parts.connect() as cluster,
              fanmill.Executor(cluster=cluster) as pool):
            self.check(executor=pool)
            self.assertGreater(pool.report().ok, 0)


class PoolTest(rig.Test):
    @classmethod
    def setUpClass(cls):
        cls.pool = fanmill.Executor(3)
        cls.addClassCleanup(cls.pool.shutdown, kill=True)


@needs("joblib")
class Joblib(PoolTest):
    def setUp(self):
        super().setUp()
        import fanmill.joblib  # noqa: F401

    def run_all(self, function, items, n_jobs=-1, **options):
        import joblib
        with joblib.parallel_backend("fanmill", executor=self.pool):
            return joblib.Parallel(n_jobs, **options)(map(joblib.delayed(function), items))

    def test_all_jobs_means_all_places(self):
        folder = self.folder

        def meet(number):
            (folder / str(number)).touch()
            return rig.until(lambda: len(os.listdir(folder)) == 3)
        self.assertEqual(self.run_all(meet, range(3)), [True] * 3)

    def test_fewer_jobs_than_places_limit_the_calls(self):
        folder, pool, under_way = self.folder, self.pool, []

        def count(number):
            (folder / str(number)).touch()
            rig.until((folder / str(number ^ 1)).exists)

        def submit(*arguments):
            under_way.append(1 + sum(not each.done() for each in futures))
            futures.append(fanmill.Executor.submit(pool, *arguments))
            return futures[-1]
        futures = []
        with mock.patch.object(pool, "submit", submit):
            self.run_all(count, range(8), n_jobs=2, batch_size=1)
        self.assertEqual(max(under_way), 2)

    def test_an_error_keeps_its_class_and_a_given_executor_continues(self):
        with self.assertRaises(ZeroDivisionError):
            self.run_all(lambda x: 1 / x, range(-50, 50))
        with self.assertRaisesRegex(TypeError, "pickle"), self.assertNoLogs("concurrent.futures"):
            self.run_all(id, [threading.Lock()] * 5000)
        self.assertEqual(self.run_all(abs, [-1, -2]), [1, 2])

    def test_a_nested_call_finds_the_backend(self):
        def nested(number):
            import joblib
            return joblib.Parallel(1, backend="fanmill")([joblib.delayed(abs)(number)])
        self.assertEqual(self.run_all(nested, [-1, -2]), [[1], [2]])

    @needs("numpy")
    def test_each_call_of_parallel_takes_one_snapshot_of_a_large_array(self):
        import joblib
        import numpy
        array = numpy.zeros(1 << 18)
        with (mock.patch.object(self.pool, "share", wraps=self.pool.share) as share,
              joblib.parallel_backend("fanmill", executor=self.pool),
              joblib.Parallel() as parallel):
            for value in 1, 2:
                array[:] = value
                self.assertEqual(parallel([joblib.delayed(numpy.max)(array)] * 8), [value] * 8)
        self.assertEqual(share.call_count, 2)

    def test_a_failure_does_not_end_the_calls_of_another_thread(self):
        import joblib
        began, go = self.folder / "began", self.folder / "go"

        def call(function):
            return joblib.Parallel(2, backend="fanmill")([joblib.delayed(function)(0)] * 4)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            other = threads.submit(call, lambda _: began.touch() or rig.until(go.exists))
            rig.until(began.exists)
            self.assertRaises(ZeroDivisionError, call, lambda x: 1 / x)
            go.touch()
            self.assertEqual(other.result(), [True] * 4)

    def test_wrong_options_are_refused(self):
        import joblib
        for options in {"exector": self.pool}, {"executor": "pool"}:
            with self.assertRaisesRegex(TypeError, "exec"):
                joblib.parallel_backend("fanmill", **options)
        with (joblib.parallel_backend("fanmill", executor=self.pool, inner_max_num_threads=2),
              self.assertRaisesRegex(ValueError, "threads=")):
            joblib.Parallel()([joblib.delayed(abs)(1)])


class Others(PoolTest):
    @needs("dask")
    def test_dask_takes_it_as_its_scheduler(self):
        import dask
        parts = [dask.delayed(lambda x: (x * x, os.getpid()))(x) for x in range(20)]
        squares, pids = dask.delayed(lambda pairs: list(zip(*pairs)))(parts).compute(
            scheduler=self.pool)
        self.assertEqual(list(squares), [x * x for x in range(20)])
        self.assertNotIn(os.getpid(), pids)
        with self.assertRaises(ZeroDivisionError):
            dask.delayed(divmod)(1, 0).compute(scheduler=self.pool)

    @needs("dask")
    @needs("numpy")
    def test_dask_computes_an_array_with_large_chunks(self):
        import dask.array
        array = dask.array.arange(400_000, chunks=100_000)
        self.assertEqual((array + array[::-1]).mean().compute(scheduler=self.pool), 399_999)

    def test_asyncio_awaits_values_and_errors(self):
        async def main():
            loop = asyncio.get_running_loop()
            calls = [loop.run_in_executor(self.pool, lambda x: 6 // x, x) for x in range(4)]
            return await asyncio.gather(*calls, return_exceptions=True)
        error, *values = asyncio.run(main())
        self.assertIsInstance(error, ZeroDivisionError)
        self.assertEqual(values, [6, 3, 2])

    @needs("pandas")
    def test_the_groups_of_pandas_are_items(self):
        import pandas
        frame = pandas.DataFrame({"city": list("abc") * 50_000, "sales": range(150_000)})
        sums = self.pool.map(lambda group: group[1][["sales"]].sum().rename(group[0]),
                             frame.groupby("city"))
        self.assertEqual(pandas.DataFrame(sums).to_dict(), frame.groupby("city").sum().to_dict())


if __name__ == "__main__":
    harness.main()
