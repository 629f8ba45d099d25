"""Runs joblib's tests of its backend loky on the backend "fanmill", from the installed package.

It runs one variant of each test, or with --all each variant. Further arguments go to pytest.
"""
import os
import pathlib
import sys
import tempfile

import foreign
import rig
from support import harness

pytest = foreign.import_or_skip("pytest", "python3-pytest")
joblib = foreign.import_or_skip("joblib", "python3-joblib")
backend = foreign.import_or_skip("fanmill.joblib", "python3-joblib")

IS_ALL = "--all" in sys.argv
TESTS_MIN = 80 if IS_ALL else 20  # joblib 1.2 has the fewest tests
EXCEPTIONS = {
    "expects the warning that loky cannot be nested": """
        test_nested_parallel_warnings[loky-multiprocessing-True]
        test_nested_parallel_warnings[multiprocessing-loky-True]
        test_nested_parallel_warnings[threading-loky-True]""",
    "reads private attributes of loky's backend": """
        test_error_capture""",
    "expects that one call of Parallel breaks another": "test_multiple_generator_call_separated_gc",
    "expects loky's np.memmap": "test_auto_memmap_on_arrays_from_generator test_memmapping_leaks",
}
# Some tests run a script that names the backend. The executor's own processes need no such help.
SITE = """
import sys
if not any(word.endswith("_futures/start.py") for word in sys.orig_argv):
    import fanmill.joblib
"""


class Plugin:
    passed = 0

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items):
        items[:] = [item for item in items if replace_loky(item) and not is_left_out(item)]
        if not IS_ALL:
            items[:] = {item.originalname: item for item in items}.values()
        for item in items:
            item.module.check_subprocess_call = run_script

    @pytest.fixture(autouse=True)
    def default_backend(self, request, monkeypatch):
        """This test ignores its parameter, and would otherwise test loky."""
        if request.node.originalname == "test_background_thread_parallelism":
            monkeypatch.setattr(joblib.parallel, "DEFAULT_BACKEND", "fanmill")

    def pytest_runtest_logreport(self, report):
        self.passed += report.when == "call" and report.passed
        if report.skipped and not hasattr(report, "wasxfail"):
            harness.report_skip("joblib: " + report.longrepr[2].removeprefix("Skipped: "))


def run_script(command, timeout=None, **options):
    """Gives the script enough time for a busy machine."""
    joblib.testing.check_subprocess_call(command, timeout=rig.LONG_S, **options)


def replace_loky(item):
    """Returns False if no parameter of the test is loky."""
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    is_replaced = False
    for name, value in parameters.items():
        if isinstance(value, joblib.parallel.LokyBackend):
            parameters[name], is_replaced = backend.FanmillBackend(), True
        elif isinstance(value, str) and value == "loky":
            parameters[name], is_replaced = "fanmill", True
    return is_replaced


def is_left_out(item):
    if reason := foreign.reason_for(EXCEPTIONS, item.name, item.originalname):
        harness.report_skip(f"an unsuitable test {reason}")
    return reason


def main():
    plugin = Plugin()
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "sitecustomize.py").write_text(SITE)
        os.environ["PYTHONPATH"] += f":{folder}"
        os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
        code = pytest.main(["--pyargs", "joblib.test.test_parallel", "-q", "-p", "no:cacheprovider",
                            "-c", os.devnull, f"--rootdir={joblib.__path__[0]}", "--tb=short",
                            f"--basetemp={folder}/tests", "--disable-warnings",
                            *(word for word in sys.argv[1:] if word != "--all")], [plugin])
    if code or plugin.passed < TESTS_MIN:
        sys.exit(f"{plugin.passed} tests passed; none may fail, and at least {TESTS_MIN} must pass")


if __name__ == "__main__":
    main()
