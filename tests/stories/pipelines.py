#!/usr/bin/env python3
"""Runs seeded pipelines through edits and kills, and compares them with runs in a clean folder.

A seed repeats the pipeline, the edits and the faults, but real processes vary in their timing.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback

import pipeline_project
import stories

PATIENCE_S = 120
ROUNDS = 4
SERVERS = ("controller", "ventilator", "sink")
# This ssh leads to a host that cannot see the pipeline's folder.
LOGIN = """#!/bin/sh
export SSH_CLIENT='127.0.0.1 40000 22'
cd && exec unshare {} --mount sh -c 'mount -t tmpfs none work && exec sh -c "$0"' "$2"
"""


def until(condition):
    give_up = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < give_up, "the wait did not end"
        time.sleep(0.005)


class Story:
    def __init__(self, seed, home, options):
        self.dice = random.Random(seed)
        self.home, self.work, self.log = home, home / "work", home / "tasks.log"
        self.transcript = []
        self.env = {"PATH": f"{options.programs.resolve()}:{os.environ['PATH']}",
                    "HOME": str(home), "TMPDIR": str(home), "FANMILL_STATE": str(home / "state"),
                    "FANMILL_CACHE": str(home / "cache")}
        is_far = self.dice.random() < 0.4
        self.project = pipeline_project.Project(self.dice, self.work, self.log, not is_far)
        head = "127.{}.{}.{}".format(random.randrange(192, 255), *random.sample(range(1, 255), 2))
        self.up = ["up", "--listen", head, "--slots", str(self.dice.randint(1, 4)),
                   "--durability", self.dice.choice(["os", "full"])]
        if is_far and options.has_namespaces:
            (home / "login").write_text(LOGIN.format("--map-root-user" if os.geteuid() else ""))
            (home / "login").chmod(0o755)
            self.up += ["--ssh", str(home / "login"), "far"]

    def play(self):
        try:
            self.fanmill(*self.up)
            for _ in range(ROUNDS):
                self.log.write_text("")
                if self.dice.random() < 0.5:
                    self.dice.choice([self.kill_run, self.cancel, self.edit_while_down])()
                    self.log.write_text("")
                self.dice.choice([self.run, self.submit, self.submit])()
                self.check()
                self.edit(1)
            until(self.have_batches_ended)
        finally:
            self.fanmill("down", "--now", codes=range(7))
        until(lambda: not self.find_processes())

    def edit(self, at_least):
        self.transcript += [self.project.edit() for _ in range(self.dice.randint(at_least, 3))]

    def kill_run(self):
        number = self.dice.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM])
        self.transcript.append(f"{number.name} to a run")
        with subprocess.Popen(["fanmill", "pipeline", "run", self.project.file], env=self.env,
                              cwd=self.work, stderr=subprocess.DEVNULL) as run:
            self.await_tasks(lambda: run.poll() is not None)
            run.send_signal(number)
        until(lambda: '"running"' not in self.pipeline("status", "--json", codes=(0, 2)))
        self.edit(0)

    def cancel(self):
        self.pipeline("submit")
        self.await_tasks(self.has_no_driver)
        if self.dice.random() < 0.4:
            self.kill("drive")
        self.pipeline("cancel", codes=(0, 5))
        assert self.status()["state"] in ("cancelled", "done", "failed")
        self.edit(0)

    def edit_while_down(self):
        """The resumed run has the old file, so only the run after it has to be right."""
        self.pipeline("submit")
        self.await_tasks(self.has_no_driver)
        self.fanmill("down", *self.dice.choice([[], ["--now"]]))
        until(self.has_no_driver)
        self.edit(1)
        if self.dice.random() < 0.3:
            self.run()
        self.fanmill(*self.up)
        self.pipeline("wait", codes=(0, 1))
        until(self.have_batches_ended)

    def run(self):
        self.pipeline("run", "-j", str(self.dice.randint(1, 4)), codes=(0, 1))

    def submit(self):
        self.pipeline("submit")
        faults = self.dice.choices(["drive"] * 4 + ["down", *SERVERS], k=self.dice.randint(0, 4))
        for fault in faults:
            self.await_tasks(self.has_no_driver)
            if fault == "down":
                self.fanmill("down")
            else:
                self.kill(fault)
            if fault != "drive":
                self.fanmill(*self.up)
            # This replaces a dead driver sooner than the supervisor does.
            self.pipeline("wait", "--timeout", "1ms", codes=(0, 1, 4))
        self.pipeline("wait", codes=(0, 1))

    def check(self):
        twice = [line for line, n in collections.Counter(self.logged()).items() if n > 1]
        assert not twice, f"tasks have run twice: {twice}"
        status = self.status()
        clean = self.home / "clean"
        shutil.rmtree(clean, ignore_errors=True)
        self.project.copy_to(clean)
        self.fanmill("pipeline", "run", "-j8", str(clean / self.project.file), codes=(0, 1))
        wanted = json.loads(
            self.fanmill("pipeline", "status", "--json", str(clean / self.project.file)))
        assert all("code 3" in failure["cause"] for failure in wanted["failures"]), wanted
        assert self.outcome(status) == self.outcome(wanted), f"{status}\n{wanted}"
        for name in self.project.products_in(clean):
            assert (self.work / name).read_bytes() == (clean / name).read_bytes(), f"{name} differs"
        self.log.write_text("")
        self.pipeline(*self.dice.choice([["run"], ["submit", "--wait"]]),
                      codes=[1 if wanted["failures"] else 0])
        assert len(self.logged()) == 2 * len(wanted["failures"]), f"repeated: {self.logged()}"

    @staticmethod
    def outcome(status):
        return (status["state"], sorted(failure["id"] for failure in status["failures"]),
                [stage["ok"] + stage["reused"] for stage in status["stages"]])

    def await_tasks(self, has_ended):
        lines = len(self.logged()) + self.dice.randrange(10)
        until(lambda: len(self.logged()) >= lines or has_ended())

    def logged(self):
        return self.log.read_text().splitlines()

    def have_batches_ended(self):
        lines = self.fanmill("list", "--json").splitlines()
        return all(json.loads(line)["ended"] for line in lines)

    def has_no_driver(self):
        return not self.find_processes("drive")

    def kill(self, name):
        for pid in self.find_processes(name):
            self.transcript.append(f"kill -9 {name}, after {len(self.logged())} lines of the log")
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
            until(lambda: pid not in self.find_processes(name))

    def find_processes(self, name=""):
        """Returns only processes of this story: their arguments name its folder."""
        pids = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                line = pathlib.Path(f"/proc/{pid}/cmdline").read_text(errors="ignore")
                if f"{self.home}/" in line and line.split("\0--")[0].endswith(name):
                    pids.append(int(pid))
        return pids

    def status(self):
        return json.loads(self.pipeline("status", "--json"))

    def pipeline(self, verb, *words, codes=(0,)):
        return self.fanmill("pipeline", verb, self.project.file, *words, codes=codes)

    def fanmill(self, *words, codes=(0,)):
        if "--json" not in words:
            self.transcript.append("+ fanmill " + " ".join(words))
        done = subprocess.run(["fanmill", *words], env=self.env, cwd=self.work, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE_S)
        self.transcript += done.stderr.splitlines()
        assert done.returncode in codes, f"exit code {done.returncode} of {words}"
        return done.stdout


def passes(seed, options):
    home = pathlib.Path(tempfile.mkdtemp(prefix=f"fanmill-pipeline-{seed}-"))
    story = Story(seed, home, options)
    start = time.monotonic()
    try:
        story.play()
    except (AssertionError, OSError, subprocess.TimeoutExpired):
        print("\n".join([*story.transcript, traceback.format_exc(),
                         f"# seed {seed} FAILED; its files are in {home}"]), flush=True)
        return False
    shutil.rmtree(home)
    print(f"# seed {seed} passed in {time.monotonic() - start:.1f} s", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=pathlib.Path,
                        default=stories.HERE.parents[1] / "build" / "bin",
                        help="the folder of fanmill (default: build/bin)")
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--count", type=int, default=1, help="run so many seeds (default: 1)")
    parser.add_argument("--minutes", type=float, default=0, help="run further seeds for so long")
    parser.add_argument("--jobs", type=int, default=3, help="seeds at a time (default: 3)")
    options = parser.parse_args()
    options.has_namespaces = stories.has_namespaces()
    seeds = itertools.count(options.seed)
    end = time.monotonic() + 60 * options.minutes

    def is_due(seed):
        return seed < options.seed + options.count or time.monotonic() < end

    def work(_):
        return [passes(seed, options) for seed in itertools.takewhile(is_due, seeds)]

    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        outcomes = sum(pool.map(work, range(options.jobs)), [])
    print(f"# {sum(outcomes)} of {len(outcomes)} seeds passed")
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
