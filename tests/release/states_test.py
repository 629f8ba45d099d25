"""The state of each release opens whole, and its unfinished work ends.

make_state.py describes the archives in states/. `-k NAME` selects an archive.
The state of the first release is in tests/cluster/stored_data_test.cc.
"""
import json
import pathlib
import shutil
import subprocess
import unittest

import state_lab
from state_lab import HOME, STATE, TOP, run, starts
from support import harness

ARCHIVES = {path.name.removesuffix(".tar.xz"): path.read_bytes()
            for path in state_lab.STATES.glob("*.tar.xz")}
UNFINISHED_OUTPUT = "".join(f"[{value}]\n" for value in "abcdefgh")


def json_objects(text):
    """Returns the one object of a report, or the object of each line by its task."""
    if text.startswith("{\n"):
        return json.loads(text)
    return {each["task"]: each for each in map(json.loads, text.splitlines())}


def cut_to(old, new):
    """Returns the new JSON value without the fields that a later release has added."""
    if isinstance(old, dict) and isinstance(new, dict):
        return {name: cut_to(old[name], new[name]) for name in old if name in new}
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return list(map(cut_to, old, new))
    return new


def worker_options():
    """Returns the --cache and the --cache-size of each ready worker, by its name."""
    options = {}
    for member in json.loads(run("fanmill status --json"))["members"]:
        if (member["role"], member["state"]) == ("worker", "ready"):
            words = pathlib.Path(f"/proc/{member['pid']}/cmdline").read_text().split("\0")
            values = dict(zip(words, words[1:]))
            options[member["name"]] = values.get("--cache"), values.get("--cache-size")
    return options


class StoredState:
    """The tests of one archive. They leave out the data that its release could not store."""
    maxDiff = None

    def setUp(self):
        shutil.rmtree(HOME, ignore_errors=True)
        HOME.mkdir()
        subprocess.run(["tar", "-xJp", "--no-same-owner"], input=self.archive, cwd=HOME, check=True)
        self.notes = json.loads((HOME / "notes.json").read_text())
        self.batches = self.notes["batches"]
        self.addCleanup(run, "fanmill down --now", code=None)

    def test_the_cluster_continues(self):
        run("fanmill verify")
        run("fanmill up")
        self.check_ended_batches()
        self.check_caches()
        self.assertEqual(run(f"fanmill results -k {self.batches['unfinished']}"), UNFINISHED_OUTPUT)
        if "guest" in self.batches:
            self.check_tickets()
            self.check_held_work()
        self.assertGreater(int(run("fanmill submit true ::: a")), max(self.batches.values()))
        run("fanmill wait last; fanmill down; fanmill verify")
        # The first start may have converted the files.
        run("fanmill up")
        self.check_ended_batches()
        self.check_caches()
        self.assertEqual((starts("good"), starts("unfinished")), ([1, 2, 3], [*range(1, 9)]))
        if (HOME / "backup").exists():
            self.check_backup()

    def check_ended_batches(self):
        for answer in self.notes["answers"]:
            old, new = answer["output"], run(answer["line"], answer["code"])
            if "--json" in answer["line"]:
                old, new = json_objects(old), json_objects(new)
                new = cut_to(old, new)
            self.assertEqual(new, old, answer["line"])
        self.assertEqual(run(f"fanmill results {self.batches['good']}.2"), "[b c]\n")
        self.assertTrue(run(f"fanmill results -k {self.batches['large']}") == "".join(
            f"{value}{part:01000000}" for value in "ab" for part in (1, 2, 3)))
        run(f"fanmill wait {self.batches['cancelled']}", code=3)
        self.assertIn("deleted", run(f"fanmill results {self.batches['pruned_output']} 2>&1", None))
        if "files" in self.batches:
            self.assertEqual(run(f"rm -rf back; fanmill results {self.batches['files']} "
                                 "--return-to back; cat back/back-{a,b}"), "a sent file\n" * 2)

    def check_caches(self):
        if self.notes.get("has_caches"):
            self.assertEqual(worker_options(), {"worker-1": (f"{TOP}/cache", str(90 << 20)),
                                                "n1": (f"{TOP}/cache #1", "70M")})

    def check_tickets(self):
        self.assertEqual(run(f"fanmill results --key guest.ticket --tag {self.batches['guest']}"),
                         "hello\thello\n")
        self.assertIn("revoked", run("fanmill list --key gone.ticket 2>&1", code=5))

    def check_held_work(self):
        secret, job = self.batches["secret"], self.notes["held_job"]
        self.assertEqual(run(f"fanmill start {secret}; fanmill results {secret}"), "example\n")
        run(f"fanmill as-slurm scontrol release {job}; fanmill wait {secret + 2}")
        self.assertEqual(run("cat job-{2,3}.out"), "element 2\nelement 3\n")
        self.assertEqual(run(f"fanmill as-slurm sacct -nPX -j {job} -o jobid,state"),
                         f"{job}_2|COMPLETED\n{job}_3|COMPLETED\n")

    def check_backup(self):
        """The backup has the results of the first two tasks of the unfinished batch."""
        run("fanmill down; : >starts")
        shutil.rmtree(STATE)
        run("fanmill verify --state backup; fanmill restore backup; fanmill up")
        self.check_ended_batches()
        self.check_caches()
        self.check_tickets()
        self.assertEqual(run(f"fanmill results -k {self.batches['unfinished']}"), UNFINISHED_OUTPUT)
        self.assertEqual(starts("unfinished"), [*range(3, 9)])

    def test_runs_resume_and_a_pipeline_reuses_its_results(self):
        for name, stored in self.notes["runs"].items():
            with self.subTest(name):
                rest = run(f"fanmill continue {stored['number']}")
                self.assertEqual(stored["printed"] + rest, stored["whole"])
                self.assertEqual(starts(name), [*range(1, len(starts(name)) + 1)])
        failed = self.notes["failed_run"]
        self.assertEqual(run(f"fanmill continue {failed['number']} --failed"), failed["cured"])
        if (HOME / "pipeline/drawn").exists():
            self.check_pipeline()

    def check_pipeline(self):
        drawn = run("cat pipeline/drawn/{a,b}")
        self.assertEqual(run("cd pipeline; fanmill pipeline run; cat joined"), drawn)
        edited = run("cd pipeline; echo c >in/b; fanmill pipeline run; cat joined")
        self.assertEqual(edited.split()[:3], [*drawn.split()[:2], "c"])


def load_tests(loader, tests, pattern):
    for name, archive in sorted(ARCHIVES.items()):
        tests.addTests(loader.loadTestsFromTestCase(
            type(name, (StoredState, unittest.TestCase), {"archive": archive})))
    return tests


if __name__ == "__main__":
    state_lab.enter(harness.BIN)
    harness.main()
