"""An editable package that finds its project from its own path, on a host without that project."""
import json
import os
import sys

from support import harness
from support.files import FilesTest

SITE = "env/lib/python%d.%d/site-packages" % sys.version_info[:2]
MODULE = """import pathlib
ROOT = pathlib.Path(__file__).parents[%d]
print(len(list(ROOT.glob("data/*.csv"))))
(ROOT / "model").write_text("weights")
"""
FINDER = """import importlib.util, sys
MAPPING = %r
class Finder:
    def find_spec(name, *_):
        if name in MAPPING:
            return importlib.util.spec_from_file_location(name, MAPPING[name] + ".py")
sys.meta_path.append(Finder)
"""
NOTICE = "an editable package travels without the other files"


class EditablesTest(FilesTest):
    def setUp(self) -> None:
        super().setUp()
        # This environment borrows the host's Python, so it packs quickly.
        self.write("env/conda-meta/history")
        self.write("env/bin/load", f"""#!/bin/sh
            unset PYTHONNOUSERSITE; export PYTHONUSERBASE=$CONDA_PREFIX; cd /
            exec '{os.path.realpath(sys.executable)}' -c "import $1" """, 0o755)
        self.write("data/a.csv")
        self.write("src/lab.py", MODULE % 1)
        self.write(f"{SITE}/lab.pth", f"{self.work}/src")
        self.start_host("a")

    def test_the_sent_copy_wins_in_each_layout(self) -> None:
        for path in "flat/__init__.py", "it's/space/part.py", "lib/found.py":
            self.write(path, MODULE % path.count("/"))
        self.write(f"{SITE}/flat.pth", f"{self.work}\n{self.work}/it's\nimport __editable__found")
        self.write(f"{SITE}/__editable__found.py", FINDER % {"found": f"{self.work}/lib/found"})
        done = self.wait("--software=env", "--send=.", "--return=model", "load", ":::",
                         "lab", "flat", "space.part", "found")
        self.assertEqual((done.stdout, self.tree()["model"]), ("1\n" * 4, b"weights"))
        self.assertNotIn(NOTICE, done.stderr)

    def test_a_package_that_is_not_sent_gets_one_notice_and_the_same_environment(self) -> None:
        done = self.wait("--software=env", "--send=data", "load", ":::", "lab", "lab")
        self.assertEqual(done.stderr.count(NOTICE), 1)
        done = self.fanmill("exec", "--software=env", "--send=data", "--send=src", "load", "lab")
        self.assertEqual(done.stdout, "1\n")
        self.assertEqual(len(list(self.cache.glob("software/*/conda-meta"))), 1)

    def test_an_excluded_file_costs_neither_the_project_nor_the_data_of_a_package(self) -> None:
        self.write("src/pkg/__init__.py", MODULE % 2)
        self.write("src/pkg/secret.env", "key")
        self.write(".fanmillignore", "*.env")
        load = "exec", "--software=env", "--send=.", "load"
        done = self.fanmill(*load, "pkg")
        self.assertEqual((done.stdout, done.stderr.count("secret.env")), ("1\n", 1))
        self.write("src/pkg/__init__.py", "print(open(__path__[0] + '/secret.env').read())")
        done = self.fanmill(*load, "pkg")
        self.assertEqual((done.stdout, done.stderr.count(NOTICE)), ("key\n", 1))

    def test_a_package_that_is_sent_without_its_data_gets_the_notice(self) -> None:
        self.write("model", "of an earlier run")
        load = "--software=env", "--send=src", "load", "lab", ":::", "a.csv"
        self.assertRegex(self.wait(*load).stderr, f"{NOTICE}.*/data'")
        for data in "data", "data/{}":
            done = self.wait("--send", data, *load)
            self.assertEqual((done.stdout, done.stderr.count(NOTICE)), ("1\n", 0))
        self.write("p.jsonl", json.dumps(
            {"id": "a", "run": "load lab", "software": "env", "send": "src"}))
        self.assertIn(NOTICE, self.fanmill("pipeline", "submit", "--wait", "p.jsonl").stderr)
        self.write("data/.gitkeep")
        for rule in "/data/", "*.csv":
            self.write(".fanmillignore", rule)
            self.assertRegex(self.wait("--send=.", *load).stderr, f"{NOTICE}.*/data")

    def test_a_run_within_a_task_keeps_the_sent_copy(self) -> None:
        done = self.fanmill("exec", "--software=env", "--send=.", "env", "-u", "FANMILL_CONTROLLER",
                            "fanmill", "run", "--scratch", "load", ":::", "lab")
        self.assertEqual(done.stdout, "1\n")

    def test_each_task_of_a_pipeline_uses_its_own_sent_files(self) -> None:
        self.write("p.jsonl", "".join(json.dumps(
            {"id": name, "run": f"load lab > {name}", "software": "env", "send": sent,
             "return": name}) + "\n" for name, sent in [("a", "data"), ("b", ["src", "data"])]))
        done = self.fanmill("pipeline", "submit", "--wait", "p.jsonl")
        self.assertEqual((self.tree()["b"], done.stderr.count(NOTICE)), (b"1\n", 1))
        self.assertIn("0 tasks run", self.fanmill("pipeline", "run", "p.jsonl").stderr)

    def test_the_sites_of_uv_run_with_travel_with_their_editable_packages(self) -> None:
        self.write("../\u00fcber/site-packages/extra.py", "import lab")
        self.write("../venv/site-packages/lab.pth", f"{self.work}/src")
        extra = os.fsencode(self.work.parent / "\u00fcber/site-packages")
        self.write(f"{SITE}/lab.pth",
                   f'import site; site.addsitedir(__import__("os").fsdecode({extra!r})); '
                   f'site.addsitedir("{self.work.parent}/venv/site-packages")')
        done = self.fanmill("exec", "--software=env", "--send=.", "--return=model", "load", "extra")
        self.assertEqual((done.stdout, done.stderr), ("1\n", ""))


if __name__ == "__main__":
    harness.main()
