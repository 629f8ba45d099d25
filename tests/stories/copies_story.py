"""Takes two copies of a seeded pipeline through settings, edits, --accept, clones and races."""
import contextlib
import json
import os
import random
import runpy
import shutil
import subprocess
import tempfile
import time

import copies_checks as checks
from copies_project import LOCAL, STAGES, Project, Setting, is_remote
from pipeline_story import PATIENCE_S, until
from team_story import RCLONE

FIRST_SEED = 2_000_000_000
ROUNDS = 4
EVERY_COPY = "bucket"  # Each copy must reuse the successes that are filed under this name.
Bucket = runpy.run_path(str(RCLONE))["Bucket"]


class Copy:
    def __init__(self, name, folder):
        self.name, self.folder = name, folder
        self.results = {}  # for each setting, the products of its last success here
        self.seen = set()  # each pair of a place and bytes that the record may know


class Story:
    def __init__(self, seed, home, options):
        self.dice = random.Random(seed)
        self.home = home
        self.project = Project(self.dice, home)
        self.transcript = [f"# the prefix is {self.project.prefix}, and the products are:",
                           *(f"#   {keys['return']}" for keys in self.project.stages().values())]
        self.has_cluster = self.dice.random() < 0.35
        others = [Setting(MODE="y"), Setting(PARTS=2), Setting(PICK="a"), Setting("y", 4),
                  Setting("z", 2, "a")]
        self.settings = [Setting(), *self.dice.sample(others, 2)]
        (home / "store/lab").mkdir(parents=True)
        self.bucket, self.requests = Bucket(str(home / "store/lab")), home / "store/requests"
        self.env = {"PATH": f"{options.programs.resolve()}:{os.environ['PATH']}",
                    "HOME": str(home), "TMPDIR": str(home), "FANMILL_STATE": str(home / "state"),
                    "FANMILL_RCLONE": str(RCLONE), "AWS_EC2_METADATA_DISABLED": "true",
                    "AWS_ENDPOINT_URL": f"file://{home}/store",
                    "AWS_ACCESS_KEY_ID": "story-key", "AWS_SECRET_ACCESS_KEY": "story-password"}
        self.processes = []
        self.clones = 0
        self.copies = [self.new_copy(), self.new_copy()]
        self.successes = {}  # the tasks that must be reused, by the name of a copy and their key
        self.writers = {}  # for each place, the name of the copy that has written its bytes

    def play(self):
        events = [self.return_to_setting, self.take_turns, self.edit_and_run, self.clean,
                  self.accept, self.accept, self.adopt, self.clone]
        if self.project.has_bucket:
            events += [self.clone, self.run_in_ci, self.race, self.overtake, self.overtake]
        try:
            if self.has_cluster:
                self.start_cluster()
            self.run(*self.draw())
            for event in self.dice.sample(events, ROUNDS):
                self.transcript.append(f"# {event.__name__}")
                event()
        finally:
            shutil.rmtree(self.home / "held", ignore_errors=True)
            for process in self.processes:
                process.kill()
                process.wait()
            if self.has_cluster:
                self.finish(self.start(self.copies[0], "down", "--now"))

    def start_cluster(self):
        head = "127.{}.{}.{}".format(random.randrange(192, 255), *random.sample(range(1, 255), 2))
        keys = self.home / "store.env"
        keys.touch(0o600)
        keys.write_text("".join(f"{name}={value}\n" for name, value in self.env.items()
                                if name.startswith("AWS_")))
        self.succeed(self.copies[0], "up", "--listen", head, "--slots", "3", "--durability", "os",
                     "--remote-env", str(keys))

    # The events

    def return_to_setting(self):
        copy = self.dice.choice(self.copies)
        first, second = self.dice.sample(self.settings, 2)
        for setting in first, second, first:
            self.run(copy, setting)

    def take_turns(self):
        first, second = self.dice.sample(self.copies, 2)
        setting, other = self.dice.choices(self.settings, k=2)
        for copy, chosen in (first, setting), (second, other), (first, setting):
            self.run(copy, chosen)

    def edit_and_run(self):
        self.edit(1)
        self.run(*self.draw())

    def clean(self):
        copy, setting = self.draw()
        self.edit(0)
        self.run(copy, setting)
        self.run_clean(copy, setting if self.dice.random() < 0.4 else Setting(), is_advised=False)
        self.run(copy, self.dice.choice(self.settings))

    def accept(self):
        """A comment or a shared source changes, perhaps after a trial and beside other edits."""
        copy, setting = self.draw()
        earlier, trial = self.run(copy, setting), []
        if self.dice.random() < 0.5:
            self.edit(0)
            trial = self.run(copy, self.dice.choice(self.settings))
        stages = self.dice.sample(STAGES, self.dice.choice([1, 1, 2, len(STAGES)]))
        notes = [f"notes/{stage}" for stage in stages if self.dice.random() < 0.3]
        for stage in stages:
            self.project.comments[stage] += 1
        self.transcript += [f"comment in {' '.join(stages)}", *map(self.project.write, notes)]
        self.edit(0)
        accepted = self.run_accepting(copy, setting, stages, earlier, trial)
        kept = {task.key: task.products for task in accepted}
        self.run(copy, setting, accept=lambda task: kept.get(task.key, task.products))
        # A further edit ends the acceptance of the stale products.
        self.transcript += map(self.project.write, notes)
        self.save()

    def adopt(self):
        """A project arrives with results but without a record, and has a further sample."""
        old, setting = self.draw()
        tasks = self.run(old, setting)
        copy = self.replace(old)
        for task in tasks:
            for place, text in task.products.items():
                if not is_remote(place):
                    path = copy.folder / place.partition(":")[2]
                    path.parent.mkdir(parents=True, exist_ok=True)
                    path.write_text(text)
        self.transcript += [f"copy the results to {copy.name}", self.project.add_source("a")]
        self.save()
        before = self.files()
        outcome = self.finish(self.start_run(copy, setting, STAGES))
        self.check_run(copy, setting, self.project.tasks(copy.name, setting), outcome, before, None)
        self.replace(copy)  # The accepted files are the user's, so later runs would keep them.

    def clone(self):
        old, setting = self.draw()
        self.edit(0)
        self.run(old, setting)
        self.run(self.replace(self.dice.choice(self.copies)), setting)

    def run_in_ci(self):
        """More clones add a success than the bucket may keep objects for, and none is lost."""
        setting = self.dice.choice(self.settings)
        last = [task for task in self.project.tasks("", setting) if task.is_remote()][-1]
        for _ in range(checks.SHARED_OBJECTS_MAX + 1):
            self.transcript.append(self.project.write(f"notes/{last.stage}"))
            self.save()
            self.run(self.replace(self.copies[1]), setting)
        self.run(self.copies[0], setting)

    def race(self):
        runs = self.draw_race()
        first = self.start_run(*runs[0])
        time.sleep(self.dice.choice([0, 0, 0.05, 0.2]))
        second = self.start_run(*runs[1])
        self.end_race(runs, [self.finish(first), self.finish(second)])

    def overtake(self):
        """One task of the first run waits while the other copy has a whole run."""
        runs = self.draw_race()
        stage = self.dice.choice(STAGES)
        self.transcript += [self.project.write(f"notes/{stage}"), f"hold a task of {stage}"]
        self.save()
        hold, held = self.home / f"hold.{stage}", self.home / "held"
        hold.mkdir()  # A file would be an input of the tasks.
        first = self.start_run(*runs[0])
        until(lambda: held.exists() or first.poll() is not None)
        assert held.exists(), f"no task of {stage} has run: {self.finish(first)}"
        second = self.finish(self.start_run(*runs[1]))
        held.rmdir()
        outcome = self.finish(first)
        if outcome.code == 0:  # This run has ended last, so it has seen all writes.
            checks.check_products(self.project.tasks(runs[0][0].name, runs[0][1]), self.files())
        self.end_race(runs, [outcome, second])

    # Runs and their checks

    def draw_race(self):
        self.edit(1)
        settings = self.dice.sample(self.settings, 2)
        if self.dice.random() < 0.3:
            settings[1] = settings[0]
        return list(zip(self.dice.sample(self.copies, 2), settings))

    def end_race(self, runs, outcomes):
        plans = [self.project.tasks(copy.name, setting) for copy, setting in runs]
        files = self.files()
        checks.check_race(plans, outcomes, files)
        if checks.are_in_conflict(*plans) or any(outcome.code for outcome in outcomes):
            self.successes = {}
        else:
            for (copy, setting), tasks, outcome in zip(runs, plans, outcomes):
                self.remember(copy, setting, tasks, outcome.ran)
            for tasks in plans:  # The order of two successes with the same paths is not known.
                self.forget_rivals(tasks)
        self.forget_lost(files)
        self.writers = {place: name for place, name in self.writers.items() if not is_remote(place)}
        for (copy, _), tasks, rivals, outcome in zip(runs, plans, plans[::-1], outcomes):
            copy.seen |= files.items()
            own = [place for place in files if place.startswith(copy.name + ":")]
            own += [place for task in tasks if task.name in outcome.ran and outcome.code == 0
                    and not any(map(task.overlaps, rivals)) for place in task.products]
            self.writers |= dict.fromkeys(own, copy.name)
        for copy, setting in self.dice.sample(runs, 2):
            self.run(copy, setting)

    def run(self, copy, setting, **model):
        """Returns the tasks of the run."""
        before = self.files()
        outcome = self.finish(self.start_run(copy, setting))
        tasks = self.project.tasks(copy.name, setting, **model)
        self.check_run(copy, setting, tasks, outcome, before, 0)
        return tasks

    def run_accepting(self, copy, setting, stages, earlier, trial):
        """Returns the accepted tasks.

        The run must accept the fitting products of the tasks `earlier`, which had this setting.
        It may also accept those of the tasks `trial`.
        """
        before = self.files()
        forgivable = {task.own_key: task for task in trial + earlier
                      if task.stage in stages and task.is_intact(before)}
        outcome = self.finish(self.start_run(copy, setting, stages))

        def accept(task):
            old = forgivable.get(task.own_key)
            if old in earlier and task.name in outcome.ran:
                has_new_input = any(before.get(place) != text and ":in/" not in place
                                    for place, text in task.inputs.items())
                assert has_new_input or (copy.name, old.key) not in self.successes, (
                    f"'{task.name}' was not accepted")
            return old.products if old and task.name not in outcome.ran else task.products

        tasks = self.project.tasks(copy.name, setting, accept)
        accepted = [task for task in tasks if task.stage in stages and task.name not in outcome.ran]
        self.forget_rivals(accepted)
        self.check_run(copy, setting, tasks, outcome, before, len(accepted))
        return accepted

    def check_run(self, copy, setting, tasks, outcome, before, accepted):
        """Checks a run that had the bucket to itself, and follows its advice."""
        assert outcome.code == 0, f"exit code {outcome.code}"
        after = self.files()
        checks.check_products(tasks, after)
        for task in tasks:
            for holder in copy.name, EVERY_COPY:
                assert task.name not in outcome.ran or (holder, task.key) not in self.successes, (
                    f"'{task.name}' has run, although {holder} has its intact success")
        checks.check_counts(tasks, outcome, accepted)
        checks.check_downloads(tasks, outcome,
                               map(json.loads, self.requests.read_text().splitlines()))
        checks.check_bucket(after)
        changed = checks.changed_products(before, after)
        for place in changed:
            assert any(task.covers(place) for task in tasks), f"the run has changed {place}"
            if is_remote(place) and (place, before[place]) not in copy.seen:
                checks.check_kept_aside(place, before[place], outcome, after)
        assert outcome.is_silent() or any(self.writers.get(place) != copy.name
                                          for place in changed), "the run set its own files aside"
        self.writers |= {place: copy.name for place in after if before.get(place) != after[place]}
        self.remember(copy, setting, tasks, outcome.ran)
        self.forget_lost(after)
        if "pipeline clean" in outcome.stderr:
            self.run_clean(copy, setting if "same --set" in outcome.stderr else Setting(), True)

    def run_clean(self, copy, setting, is_advised):
        """Only the user's own choice of --set may delete the products of other settings."""
        before = self.files()
        self.succeed(copy, "pipeline", "clean", *setting.words())
        after = self.files()
        for other in list(copy.results):
            if other == setting or is_advised or not setting.words():
                tasks = self.project.tasks(copy.name, other)
                checks.check_spared([(place, text) for place, text in copy.results[other].items()
                                     if any(place in task.products for task in tasks)],
                                    before, after)
            else:
                del copy.results[other]
        self.forget_lost(after)

    def remember(self, copy, setting, tasks, ran):
        self.forget_rivals([task for task in tasks if task.name in ran])
        copy.results[setting] = {}
        for task in tasks:
            copy.results[setting] |= task.products
            copy.seen |= task.products.items()
            self.successes[copy.name, task.key] = task
            if task.is_remote() and task.name in ran:
                self.successes[EVERY_COPY, task.key] = task

    def forget_rivals(self, tasks):
        """A success may replace those with another key and the same paths."""
        self.successes = {name: old for name, old in self.successes.items()
                          if not any(task.key != old.key and task.overlaps(old) for task in tasks)}

    def forget_lost(self, files):
        self.successes = {name: task for name, task in self.successes.items()
                          if task.is_intact(files)}

    # The copies and their commands

    def draw(self):
        return self.dice.choice(self.copies), self.dice.choice(self.settings)

    def edit(self, at_least):
        self.transcript += [self.project.edit() for _ in range(self.dice.randint(at_least, 2))]
        self.save()

    def save(self):
        for copy in self.copies:
            self.project.save(copy.folder)

    def new_copy(self):
        self.clones += 1
        copy = Copy(f"copy{self.clones}", self.home / f"copy{self.clones}")
        self.project.save(copy.folder)
        return copy

    def replace(self, old):
        """Returns a new clone, which takes the place of `old`."""
        copy = self.copies[self.copies.index(old)] = self.new_copy()
        self.transcript.append(f"replace {old.name} with the new clone {copy.name}")
        shutil.rmtree(old.folder)
        self.forget_lost(self.files())
        return copy

    def files(self):
        """Returns the text at each place."""
        files = {f"s3:{key}": data.decode("latin-1") for key in self.bucket.keys()
                 if (data := self.bucket.get(key)) is not None}
        for copy in self.copies:
            files |= {f"{copy.name}:{path.relative_to(copy.folder)}": path.read_text()
                      for path in (copy.folder / LOCAL).rglob("*") if path.is_file()}
        return files

    def start_run(self, copy, setting, accepted=()):
        way = ["run", "-j", str(self.dice.randint(1, 3))]
        if self.has_cluster and self.dice.random() < 0.6:
            way = ["submit", "--wait"]
        self.requests.write_text("")
        return self.start(copy, "pipeline", *way, *self.project.options(setting),
                          *(word for stage in accepted for word in ("--accept", stage)))

    def succeed(self, copy, *words):
        assert self.finish(self.start(copy, *words)).code == 0, f"{words} has failed"

    def start(self, copy, *words):
        self.transcript.append(f"+ {copy.name}: fanmill {' '.join(words)}")
        outputs = [tempfile.TemporaryFile("w+", dir=self.home) for _ in range(2)]
        process = subprocess.Popen(
            ["fanmill", *words], cwd=copy.folder, stdin=subprocess.DEVNULL, stdout=outputs[0],
            stderr=outputs[1], env=self.env | {"FANMILL_CACHE": f"{copy.folder}.cache"})
        process.copy, process.outputs = copy, outputs
        self.processes.append(process)
        return process

    def finish(self, process):
        code, texts = process.wait(PATIENCE_S), []
        for output in process.outputs:
            with contextlib.closing(output):
                output.seek(0)
                texts.append(output.read())
        lines = texts[0].splitlines()
        ran = [line.removeprefix("ran ") for line in lines if line.startswith("ran ")]
        shown = [f"ran: {', '.join(ran)}"] if ran else lines
        self.transcript += [f"  {process.copy.name}: {line}"
                            for line in shown + texts[1].splitlines()]
        return checks.Outcome(code, ran, texts[1])
