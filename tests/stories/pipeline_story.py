"""Takes one seeded pipeline through its rounds of faults, runs, checks and edits."""
import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import time

import pipeline_checks as checks
import pipeline_project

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
    project_type = pipeline_project.Project

    def __init__(self, seed, home, options):
        self.dice = random.Random(seed)
        self.home, self.work, self.log = home, home / "work", home / "tasks.log"
        self.transcript = []
        self.stderr = ""  # of the last command
        self.env = {"PATH": f"{options.programs.resolve()}:{os.environ['PATH']}",
                    "HOME": str(home), "TMPDIR": str(home), "FANMILL_STATE": str(home / "state"),
                    "FANMILL_CACHE": str(home / "cache")}
        is_far = self.dice.random() < 0.4
        self.project = self.project_type(self.dice, self.work, self.log, not is_far)
        head = "127.{}.{}.{}".format(random.randrange(192, 255), *random.sample(range(1, 255), 2))
        self.up = ["up", "--listen", head, "--slots", str(self.dice.randint(1, 4)),
                   "--durability", self.dice.choice(["os", "full"])]
        if is_far and options.has_namespaces:
            (home / "login").write_text(LOGIN.format("--map-root-user" if os.geteuid() else ""))
            (home / "login").chmod(0o755)
            self.up += ["--ssh", str(home / "login"), "far"]

    def play(self):
        try:
            self.begin()
            for _ in range(ROUNDS):
                self.log.write_text("")
                if self.dice.random() < 0.6:
                    self.dice.choice(self.events())()
                    self.log.write_text("")
                self.run_and_check()
                self.edit(1)
            until(self.have_batches_ended)
        finally:
            self.fanmill("down", "--now", codes=range(7))
        until(lambda: not self.find_processes())

    def begin(self):
        self.fanmill(*self.up)

    def events(self):
        return ([self.kill_run, self.cancel, self.edit_while_down] * 2 +
                [self.reach_goal, self.reach_goal, self.halt, self.clean])

    def run_and_check(self):
        forced, name = self.draw_task() if self.dice.random() < 0.25 else (None, None)
        keeps = self.dice.random() < 0.15
        self.dice.choice([self.run, self.submit, self.submit])(
            *["--force", name] * bool(forced), *["--keep-temporary"] * keeps)
        notices, started, status = self.stderr, self.started(), self.status()
        wanted, products = self.run_in_clean_folder()
        if self.has_left_out(notices):
            wanted["state"] = "failed"
        assert all("code 3" in failure["cause"] for failure in wanted["failures"]), wanted
        assert self.outcome(status) == self.outcome(wanted), f"{status}\n{wanted}"
        assert forced in started or forced not in self.started(), f"{forced} has not run"
        failed = sorted(failure["id"] for failure in wanted["failures"])
        checks.check_tasks(self.project, started)
        checks.check_products(self.project, products, not failed and not keeps)
        if not failed:
            checks.check_notices(self.project, notices)
        if self.dice.random() < 0.3:
            self.clean()
            if not failed:
                checks.check_no_leftovers(self.project, products)
        assert self.run_anywhere(codes=[1 if failed else 0]) == failed, f"ran: {self.started()}"
        checks.check_products(self.project, products, not failed)
        if self.dice.random() < 0.3 and not failed:
            self.accept(products)
        checks.check_user_bytes(self.project)

    def run_in_clean_folder(self):
        """Returns the status, and the bytes of each product."""
        clean = self.home / "clean"
        shutil.rmtree(clean, ignore_errors=True)
        self.project.copy_plainly_to(clean)
        self.log.write_text("")
        if self.project.entry_of("coin"):
            self.project.toss.write_text((self.work / "heads").read_text().splitlines(True)[1])
        file = str(clean / self.project.file)
        self.fanmill("pipeline", "run", "-j8", file, *self.project.assignments, codes=(0, 1))
        self.project.toss.unlink(missing_ok=True)
        return (json.loads(self.fanmill("pipeline", "status", "--json", file)),
                {name: (clean / name).read_bytes() for name in self.project.products_in(clean)})

    def run_anywhere(self, *words, codes=(0,)):
        """Returns the tasks that have run."""
        self.log.write_text("")
        self.pipeline(*self.dice.choice([["run"], ["submit", "--wait"]]), *words, codes=codes)
        return self.started()

    def draw_task(self):
        """Returns the id of a known task, and its id, stage or literal product."""
        rows = map(json.loads, self.pipeline("plan", "--json").splitlines())
        row = self.project.pick([row for row in rows if row.get("return")])
        literal = [name for name in row["return"] if "*" not in name and name[-1] != "/"]
        return row["id"], self.project.pick([row["id"], row["stage"], *literal])

    def reach_goal(self):
        self.dice.choice([self.run, self.submit])("--until", self.draw_task()[1])
        checks.check_tasks(self.project, self.started())
        self.edit(0)

    def halt(self):
        when = self.dice.choice(["soon", "now"])
        condition = self.dice.choice(["fail=1", "success=1", "success=4", "success=50%"])
        self.project.knows_products &= when == "soon"
        self.dice.choice([self.run, self.submit])("--halt", f"{when},{condition}", codes=(0, 1, 3))
        assert all("code 3" in failure["cause"] for failure in self.status()["failures"])
        until(self.have_batches_ended)
        self.edit(0)

    def clean(self):
        self.pipeline("clean")

    def accept(self, products):
        """An accepted comment repeats nothing, and an accepted correction stays until --force."""
        entry = self.dice.choice([entry for entry in self.project.entries
                                  if "*" not in entry["return"] and entry["return"] != "parts/"])
        name, path = entry.get("name") or entry["id"], self.work / entry["return"]
        if any(str(file.relative_to(self.work)) not in products for file in path.glob("*")):
            return  # The other files of the folder would be accepted too.
        entry["run"] += " # comment"
        self.project.save()
        assert not self.run_anywhere("--accept", name), f"ran: {self.started()}"
        checks.check_products(self.project, products, True)
        if self.dice.random() < 0.5 and path.is_file() and not self.project.entry_of("coin"):
            self.project.correct(path)
            assert name not in self.run_anywhere("--accept", name, codes=(0, 1))
            assert path.read_bytes() in self.project.user_bytes
            assert name in self.run_anywhere("--force", name)
            checks.check_products(self.project, products, True)

    def edit(self, at_least):
        self.transcript += [self.project.edit() for _ in range(self.dice.randint(at_least, 3))]

    def kill_run(self):
        number = self.dice.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM])
        self.transcript.append(f"{number.name} to a run")
        self.project.knows_products = False
        with subprocess.Popen(["fanmill", "pipeline", "run", self.project.file,
                               *self.options("run")], env=self.env,
                              cwd=self.work, stderr=subprocess.DEVNULL) as run:
            self.await_tasks(lambda: run.poll() is not None)
            run.send_signal(number)
        until(lambda: '"running"' not in self.pipeline("status", "--json", codes=(0, 2)))
        self.edit(0)

    def cancel(self):
        self.project.knows_products = False
        self.pipeline("submit")
        self.await_tasks(self.has_no_driver)
        if self.dice.random() < 0.4:
            self.kill("drive")
        self.pipeline("cancel", codes=(0, 5))
        assert self.status()["state"] in ("cancelled", "done", "failed")
        self.edit(0)

    def edit_while_down(self):
        """The resumed run has the old file, so only the run after it has to be right."""
        self.project.knows_products = False
        self.pipeline("submit")
        self.await_tasks(self.has_no_driver)
        self.fanmill("down", *self.dice.choice([[], ["--now"]]))
        self.await_stop_of_driver()
        self.edit(1)
        if self.dice.random() < 0.3:
            self.run()
        self.fanmill(*self.up)
        self.pipeline("wait", codes=(0, 1))
        until(self.have_batches_ended)

    def run(self, *words, codes=(0, 1)):
        self.pipeline("run", "-j", str(self.dice.randint(1, 4)), *words, codes=codes)

    def submit(self, *words, codes=(0, 1)):
        self.pipeline("submit", *words)
        self.disturb(codes)
        self.pipeline("wait", codes=codes)

    def disturb(self, codes):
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
            self.pipeline("wait", "--timeout", "1ms", codes=(*codes, 4))

    @staticmethod
    def outcome(status):
        return (status["state"], sorted(failure["id"] for failure in status["failures"]),
                [stage["ok"] + stage["reused"] for stage in status["stages"]])

    def has_left_out(self, notices):
        """Such a file fails the run, unless it is remote."""
        return any((self.work / name).exists()
                   for name in re.findall("fanmill: left out '([^']*)'", notices))

    def await_tasks(self, has_ended):
        lines = len(self.logged()) + self.dice.randrange(10)
        until(lambda: len(self.logged()) >= lines or has_ended())

    def logged(self):
        return self.log.read_text().splitlines()

    def started(self):
        return sorted(line.split()[1] for line in self.logged() if line.startswith("start"))

    def have_batches_ended(self):
        return all(batch["ended"] for batch in self.batches())

    def batches(self):
        return [json.loads(line) for line in self.fanmill("list", "--json").splitlines()]

    def has_no_driver(self):
        return not self.find_processes("drive")

    def await_stop_of_driver(self):
        until(self.has_no_driver)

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
        return self.fanmill("pipeline", verb, self.project.file, *words, *self.options(verb),
                            codes=codes)

    def options(self, verb):
        return self.project.assignments if verb in ("plan", "run", "submit", "clean") else []

    def env_for(self, command):
        return self.env

    def fanmill(self, *words, codes=(0,)):
        if "--json" not in words:
            self.transcript.append("+ fanmill " + " ".join(words))
        done = subprocess.run(["fanmill", *words], env=self.env_for(words[0]), cwd=self.work,
                              text=True, stdin=subprocess.DEVNULL, capture_output=True,
                              timeout=PATIENCE_S)
        self.stderr = done.stderr
        self.transcript += [line for line in done.stderr.splitlines() if line[:6] != "log of"]
        if self.has_left_out(done.stderr) and words[1] in ("run", "submit", "wait"):
            codes = [code or 1 for code in codes]
        assert done.returncode in codes, f"exit code {done.returncode} of {words}"
        return done.stdout
