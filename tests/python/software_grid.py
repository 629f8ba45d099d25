#!/usr/bin/env python3
"""Runs a grid search with software=True on the cluster of fanmill.connect(), and prints its hosts.

    ENVIRONMENT/bin/python software_grid.py [WORKERS]

The environment has scikit-learn. The search starts when so many workers are ready (default: 1).
It exits with 0 only if all fits ran in an unpacked copy, and gave the scores of a local run.
"""
import contextlib
import io
import os
import pathlib
import sys

import fanmill.joblib
import joblib
import numpy
import sklearn
from sklearn.datasets import load_digits
from sklearn.model_selection import GridSearchCV
from sklearn.svm import SVC

ORIGINAL = os.path.realpath(sys.prefix)


class TravellingSVC(SVC):
    def fit(self, X, y):
        tree = os.path.realpath(os.environ["FANMILL_SOFTWARE"])
        for path in sys.executable, os.__file__, numpy.__file__, sklearn.__file__:
            if tree == ORIGINAL or not pathlib.Path(path).resolve().is_relative_to(tree):
                raise RuntimeError(f"{path} is not in an unpacked copy of {ORIGINAL}")
        print(os.uname().nodename)
        return super().fit(X, y)


def scores_of(model, n_jobs):
    grid = {"C": [0.1, 1, 10], "gamma": [1e-4, 1e-3]}
    search = GridSearchCV(model, grid, n_jobs=n_jobs, refit=False, error_score="raise")
    return search.fit(*load_digits(return_X_y=True)).cv_results_["mean_test_score"].tolist()


def main(workers="1"):
    with contextlib.redirect_stdout(io.StringIO()) as hosts, fanmill.Executor(
            cluster=fanmill.connect(), software=True, cwd="/", min_workers=int(workers)) as pool:
        with joblib.parallel_backend("fanmill", executor=pool):
            scores = scores_of(TravellingSVC(), -1)
    print("hosts:", *sorted(set(hosts.getvalue().split())))
    print("scores:", *(f"{score:.4f}" for score in scores))
    if scores != (local := scores_of(SVC(), 1)):
        sys.exit(f"the scores {scores} differ from those of a local run, {local}")


if __name__ == "__main__":
    main(*sys.argv[1:])
