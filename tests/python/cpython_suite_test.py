"""Runs CPython's tests of ProcessPoolExecutor on fanmill.Executor, from the installed package.

Arguments select tests by their names.
"""
import concurrent.futures
import gc
import importlib
import multiprocessing
import os
import pickle
import re
import sys
import tempfile
import unittest

import fanmill
import foreign
import rig
from support import harness

PACKAGE = "test.test_concurrent_futures"
TESTS_MIN = 1 if sys.argv[1:] else 44
CLASSES = ("ProcessPoolExecutorTest", "ProcessPoolShutdownTest", "WaitTests", "AsCompletedTests",
           "InitializerMixin", "FailingInitializerMixin", "ExecutorDeadlockTest")
# The names cover Python 3.11 to 3.14.
EXCEPTIONS = {
    "reads private attributes of ProcessPoolExecutor": """
        FailingInitializerMixin.test_initializer test_broken_process_pool_traceback
        test_context_manager_shutdown test_del_shutdown test_failed_worker_replacement_breaks_pool
        test_gh105829_should_not_deadlock_if_wakeup_pipe_full test_idle_process_reuse_multiple
        test_idle_process_reuse_one test_killed_child test_processes_terminate
        test_python_finalization_error test_saturation test_shutdown_deadlock_pickle
        test_shutdown_no_wait test_traceback test_force_shutdown_during_max_tasks_worker_exit
        test_force_shutdown_workers test_force_shutdown_workers_invalid_op
        test_force_shutdown_workers_stops_pool test_gc_during_max_tasks_worker_exit_gh152967
        test_kill_workers test_max_tasks_per_child test_shutdown_gh_132969_case_1
        test_max_tasks_per_child_defaults_to_spawn_context test_shutdown_gh_132969_case_2
        test_shutdown_no_wait_max_tasks_gh119592 test_terminate_workers""",
    "needs Windows": "test_max_workers_too_large",
}
# These errors break a ProcessPoolExecutor. Here they fail only their call, and keep their class.
IN_PLACE_OF_A_BROKEN_POOL = (fanmill.TaskFailed, SystemExit, pickle.UnpicklingError)


class Fanmill:
    executor_type = fanmill.Executor
    worker_count = 3

    def get_context(self):
        return multiprocessing.get_context("spawn")

    def create_event(self):
        self.manager = self.manager or self.get_context().Manager()
        return self.manager.Event()


class Collected:
    def tearDown(self):
        gc.collect()  # the suite takes the object of an ended thread for a thread
        super().tearDown()


class Started(Fanmill):
    """These tests race calls against sleeps, so each process first imports their module."""

    def setUp(self):
        super().setUp()
        count, module = self.worker_count, self.test_timeout.__module__

        def meet(folder):
            importlib.import_module(module)
            os.mkdir(f"{folder}/{os.getpid()}")
            rig.until(lambda: len(os.listdir(folder)) == count)
        with tempfile.TemporaryDirectory() as folder:
            list(self.executor.map(meet, [folder] * count))


def load_modules():
    """Returns the modules of the suite. Later versions have a package of several."""
    package = foreign.import_or_skip(PACKAGE, "libpython3.11-testsuite")
    if not hasattr(package, "__path__"):
        return [package]
    return [importlib.import_module(f"{PACKAGE}.{name}") for name in (
        "util", "test_process_pool", "test_shutdown", "test_wait", "test_as_completed", "test_init",
        "test_deadlock")]


def adapt(module):
    if run := getattr(module, "assert_python_ok", None):
        module.assert_python_ok = lambda flag, code: run(flag, code.replace(
            "from concurrent.futures import Executor", "from fanmill import Executor"),
            PYTHONPATH=os.environ["PYTHONPATH"])
    module.BrokenProcessPool = IN_PLACE_OF_A_BROKEN_POOL


def main():
    modules = load_modules()
    for module in modules:
        adapt(module)
    concurrent.futures.ProcessPoolExecutor = None  # no test may pass by using the original
    names = {name: value for module in modules for name, value in vars(module).items()}
    suite = unittest.TestSuite()
    for name in CLASSES:
        tests = names[name]
        bases = (Started if name == "WaitTests" else Fanmill, tests, names["ExecutorMixin"],
                 Collected, names["BaseTestCase"])
        case = type(name, bases, {"__module__": __name__})
        for test in unittest.defaultTestLoader.getTestCaseNames(case):
            if reason := foreign.reason_for(EXCEPTIONS, f"{name}.{test}", test):
                harness.report_skip(f"an unsuitable test {reason}")
            elif re.search("|".join(sys.argv[1:]), test):
                suite.addTest(case(test))
    result = harness.Runner(verbosity=2).run(suite)
    passed = result.testsRun - len(result.skipped)
    if not result.wasSuccessful() or passed < TESTS_MIN:
        sys.exit(f"{passed} tests ran, and at least {TESTS_MIN} must run and pass")


if __name__ == "__main__":
    main()
