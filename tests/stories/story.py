"""Draws a user's story from a seed, and writes it as a script with the model's expectations."""
import pathlib
import random

import model
import user

LARGE_ROWS = 170_000  # They make more than 1 MiB.
SERVERS = ("controller", "ventilator", "sink")


class Story:
    """The user runs one command two or three times. Something happens in each of these rounds."""
    can_be_far = [False]
    sources = ["values", "array", "pipe-part"] * 2 + ["pipe", "pipe -a"]
    program = model.PROGRAM
    admin = "fanmill"  # the command of the cluster's administrator

    def __init__(self, dice):
        self.dice = dice
        self.user = user.User()
        self.do = self.user.do
        self.traits = [type(self).__name__]
        self.broken = None  # the task that fails for a reason outside the user's files
        self.is_far = self.draw("far", self.can_be_far)
        self.source = self.draw("source", [source for source in self.sources
                                           if source != "pipe-part" or not self.is_far])
        self.is_piped = self.source.startswith("pipe")
        self.is_private = self.is_far or self.draw("private", [True, False])
        self.has_small_sink = self.is_private and self.draw("small sink", [True] + [False] * 9)
        self.keeps_order = self.draw("-k", [True, False])
        self.needs = self.draw("needs", ["", "", "--cpus 2", "--memory 200M", "--need gpu"])
        self.has_software = self.draw("software", [True, False, False])
        self.draw_job()

    def draw(self, what, choices):
        choice = self.dice.choice(choices)
        if choice:
            self.traits.append(what if choice is True else f"{what}: {choice}")
        return choice

    def draw_job(self):
        count = 1 if self.source == "word" else 20 if self.has_small_sink else 4
        self.tasks = range(count)
        numbers = [str(task + 1) for task in self.tasks]
        first = self.dice.choice([0, 1, 7])
        keys = {"values": [chr(ord("a") + task) for task in self.tasks],
                "array": [str(first + task) for task in self.tasks]}.get(self.source, numbers)
        self.name = "{#}" if self.is_piped else self.draw("names", ["{}", "{#}"])
        habits, self.files = ["bulk"] * self.has_small_sink, ""
        if self.is_private:
            sends = ["ref"] if self.is_piped else [f"ref --send in/{self.name}", "ref --send in"]
            sent = self.draw("send", sends + ["."] * (not self.has_small_sink))
            returned = self.draw("return", [f"out/{self.name}", "'out/*'", "out/",
                                            "." if sent == "." else ". --return out/"])
            self.files = f"--send {sent} --return {returned}"
            possible = ["", "touch"] + ["scribble"] * (returned[0] != ".")
            habits.append(self.draw("habit", possible + ["tree"] * (returned[-1] in "./")))
        if self.has_software:
            habits.append("software")
            self.files += " --software env"
        block_rows = self.draw_rows(not self.has_small_sink) if self.is_piped else 0
        self.job = model.Job(keys, keys if self.name == "{}" else numbers, block_rows, habits)

    def draw_rows(self, can_be_large=True):
        return self.dice.choice([3, 500] + [LARGE_ROWS] * can_be_large)

    def draw_row(self):
        return self.dice.randrange(100_000, 800_000)

    def words(self):
        """Returns the options, the command and the input of the job."""
        keys, cut = self.job.keys, f"-n {self.job.block_rows}"
        before, after = {"values": ("", "::: " + " ".join(keys)), "word": ("", ""),
                         "array": (f"--array {keys[0]}-{keys[-1]}", ""),
                         "pipe": (f"--pipe {cut}", "<in/all"),
                         "pipe -a": (f"--pipe {cut} -a in/all", ""),
                         "pipe-part": (f"--pipe-part {cut} -a in/all", "")}[self.source]
        key, path = ("{#}", "") if self.is_piped else ("{}", f"in/{self.name}")
        habits = "+" + "+".join(self.job.habits)
        return " ".join(filter(None, [self.needs, self.files, before, "./job.sh", key, "{#}",
                                      self.name, habits, path, after]))

    @property
    def k(self):
        return " -k" * self.keeps_order

    def write(self):
        """Returns the script."""
        self.make_files()
        self.begin()
        for number in range(2 if self.has_small_sink else self.dice.choice([2, 3])):
            event = self.draw("event", self.events())
            self.do("", f"# Round {number + 1}: {event}")
            if number > 0 and self.dice.random() < 0.8:
                self.edit()
            self.play(event)
        self.end()
        stage = pathlib.Path(__file__).with_name("stage.sh").read_text()
        return "\n".join([stage, "# " + "; ".join(self.traits), *self.user.lines, ""])

    def make_files(self):
        self.user.make_folders("in", "out", "ref")
        self.user.make_program("job.sh", self.program)
        rows = {"notes": 3, "ref/a": 3, "ref/b": self.dice.choice([500, LARGE_ROWS])}
        if self.has_software:
            self.user.make_folders("env", "env/bin", "env/conda-meta", "env/share")
            self.user.make_program("env/bin/story-tool", model.TOOL)
            rows[model.TOOL_DATA] = self.draw_rows()
        for task in self.tasks:
            rows[self.job.place(task)[0]] = (self.job.block_rows * len(self.tasks)
                                             or self.draw_rows(task < 2))
        for path, count in rows.items():
            self.user.make_rows(path, self.draw_row(), count)
        if self.has_small_sink:
            self.do("python3 -c 'import random, sys; sys.stdout.buffer.write("
                    f"random.Random(1).randbytes({model.NOISE_BYTES}))' >\"$STORY/noise\"")

    def begin(self):
        pass

    def play(self, event):
        getattr(self, event)()

    def end(self):
        pass

    def events(self):
        return ["plain", "outer_failure", "bad_input"]

    def set_input(self, task, text):
        path, part = self.job.place(task)
        self.user.set_row(path, part.start + 1, text, in_place=self.dice.random() < 0.5)

    def edit(self, inputs_too=True):
        """Changes a file that tasks read. Most changes keep its size."""
        path = self.dice.choice(["job.sh", "ref/a", "ref/b"] + ["in"] * 2 * inputs_too
                                + [model.TOOL_DATA] * 3 * self.has_software)
        if path == "job.sh":
            self.user.edit_program()
        elif path == "in":
            self.set_input(self.dice.choice(self.tasks), self.draw_row())
        else:
            self.edit_rows(path)

    def edit_rows(self, path):
        self.user.set_row(path, 1, self.draw_row(), in_place=self.dice.random() < 0.5)

    def expect(self, tasks=None, sent=None, sieve=None):
        """Runs the tasks in the model, with the files `sent` or the current ones, and compares."""
        printed = []
        for task in self.tasks if tasks is None else tasks:
            line, files = self.job.run(task, sent or self.user.folder, task == self.broken)
            printed += [line] if line else []
            if line or not self.is_private:
                self.user.folder |= files
        self.user.check(printed, sieve or ("cat" if self.keeps_order else "sort"))

    def break_task(self):
        self.broken = self.dice.choice(self.tasks)
        self.do(f'touch "$STORY/break-{self.job.keys[self.broken]}"')
        return self.broken

    def mend_task(self):
        self.broken = None
        self.do('rm "$STORY"/break-*')

    def hold(self, command):
        """Runs the command until one of its tasks is half done, and returns that task."""
        task = 0 if self.has_small_sink else self.dice.choice(self.tasks)
        self.do(f"hold {self.job.keys[task]}", command, "await_held")
        return task

    def plain(self, code=0):
        self.do(f"exits {code} {self.command()}")
        self.expect()

    def outer_failure(self):
        task = self.break_task()
        self.plain(code=1)
        self.repeat(task)

    def bad_input(self):
        task = self.dice.choice(self.tasks)
        self.set_input(task, "x")
        self.plain(code=1)
        self.set_input(task, self.draw_row())
        self.repeat_edited(task)

    def repeat(self, task):
        self.mend_task()
        self.plain()

    def repeat_edited(self, task):
        self.plain()


class Run(Story):
    def command(self):
        offer = " --offer gpu=0,1" * ("gpu" in self.needs)
        return f"fanmill run -j2{self.k}{offer} {self.words()}".replace("--cpus 2", "--cpus 1")

    def resume(self, option=""):
        return f"fanmill continue{option}" + " <in/all" * (self.source == "pipe")

    def events(self):
        return super().events() + ["killed"]

    def repeat(self, task):
        if self.draw("fails twice", [True, False]):
            self.do(f"exits 1 {self.resume(' --failed')}")
        self.mend_task()
        self.edit(inputs_too=not self.is_piped)
        self.do(f"exits 0 {self.resume(' --failed')}")
        self.expect([task])

    def repeat_edited(self, task):
        self.do(f"exits {2 * self.is_piped} {self.resume(' --failed')}")
        self.expect([] if self.is_piped else [task])

    def killed(self):
        task = self.hold(f"start {self.command()}")
        self.do("kill -9 $!", "exits 137 wait $!", "await_no_task", "release")
        if not self.is_piped:
            self.set_input(task, self.draw_row())
        self.do(f"exits 0 {self.resume()}")
        self.expect(sieve="sort -u")  # The outputs of the last moments may appear twice.


class RunOnHosts(Story):
    can_be_far = [True]

    def begin(self):
        self.do("echo 'far slots=2 offer=gpu=0,1' >../hosts")
        if self.has_small_sink:
            self.do('mount -t tmpfs -o size=64m none "$TMPDIR"')

    def command(self):
        return f'fanmill run --hosts ../hosts --ssh "$STORY/login"{self.k} {self.words()}'

    def events(self):
        return super().events() + ["killed"]

    def killed(self):
        self.hold(f"start {self.command()}")
        self.do("kill -9 $!", "exits 137 wait $!", "release", "skip_output")
        self.plain()


class OnCluster(Story):
    can_be_far = [False, False, True]

    def begin(self):
        if self.has_small_sink:
            self.do('mount -t tmpfs -o size=48m,mode=700 none "$FANMILL_STATE/sink"')
        self.up()

    def up(self, options=""):
        self.do(f"{self.admin} up --listen 127.0.0.1:0 --durability os --slots 4 --offer gpu=0,1"
                + options + ' --ssh "$STORY/login" far' * self.is_far)

    def end(self):
        self.do(f"{self.admin} down")

    def events(self):
        return super().events() + ["crash"]

    def crash(self):
        self.hold(f"start {self.command()}")
        victim = self.draw("kill", SERVERS + ("worker",))
        self.do("kill_worker" if victim == "worker" else f"kill_server {victim}")
        self.do("release", "exits 0 wait $!", "fanmill wait last")
        self.expect()


class Exec(OnCluster):
    sources = ["word"]

    def command(self):
        return "fanmill exec " + self.words().replace("{}", "1").replace("{#}", "1")


class Submit(OnCluster):
    def command(self):
        return f"fanmill submit --wait{self.k} {self.words()}"

    def submit(self):
        return f"first=$(fanmill submit {self.words()})"

    def fetch(self, code=0, batch="$first"):
        self.do(f"exits {code} fanmill results{self.k}{' --return-to .' * self.is_private} {batch}")

    def retry(self, words="last"):
        return f"fanmill retry --wait{self.k} {words}"

    def events(self):
        events = super().events() + ["pause", "restart", "killed_reader"] + ["bad_input"] * 3
        if self.has_small_sink:  # A full sink may delete the results of a cancelled batch.
            return events
        return events + ["cancel"] + (["stale_stage"] if self.is_private else ["stages"] * 4)

    def edit_behind(self):
        """Edits a file that the cluster has stored, and returns the files that the tasks get."""
        sent = dict(self.user.folder)
        if self.is_private:
            self.edit(inputs_too=self.source != "pipe-part")
        elif self.has_software:
            self.edit_rows(model.TOOL_DATA)
        return sent

    def repeat(self, task):
        self.do("first=$(last_batch)")
        if self.draw("fails twice", [True, False]):
            self.do(f"exits 1 {self.retry()}")
        self.mend_task()
        sent = self.edit_behind()
        self.do(f"exits 0 {self.retry('--allow-stale ' + self.dice.choice(['last', '$first']))}")
        self.expect([task], sent)
        self.do(f"exits 0 {self.retry('$first')}")
        self.expect([])

    def repeat_edited(self, task):
        if self.source == "pipe-part":
            self.do(f"refuses in/all {self.retry()}")
        elif self.is_piped or self.is_private:
            self.do(f"exits 1 {self.retry('--allow-stale last')}")  # It gets its stored input.
        if self.is_piped:
            return self.expect([])
        option = "--resend " * self.is_private
        if self.has_software:
            self.edit_rows(model.TOOL_DATA)
            option = option or self.dice.choice(["--resend ", "--software env "])
        self.do(f"exits 0 {self.retry(option + 'last')}")
        self.expect([task])

    def pause(self):
        self.hold(self.submit())
        self.do("fanmill pause $first")
        sent = self.edit_behind()
        self.do("fanmill resume $first", "release")
        self.fetch()
        self.expect(sent=sent)

    def restart(self):
        self.hold(self.submit())
        down = f"{self.admin} down"
        self.do(self.draw("stop", [f"{down} --now; release", f"release; {down}"]))
        sent = self.edit_behind()
        self.up()
        self.fetch()
        self.expect(sent=sent)

    def killed_reader(self):
        self.hold(self.submit())
        self.do(f"start fanmill results{' --return-to .' * self.is_private} $first",
                'until [ -n "$(new_output)" ]; do sleep 0.02; done',
                "kill -9 $!", "exits 137 wait $!", "skip_output", "release")
        self.fetch()
        self.expect()

    def cancel(self):
        self.hold(self.submit())
        self.do("fanmill cancel $first", "release")
        sent = self.edit_behind()
        self.fetch(code=3)
        self.do(f"exits 0 {self.retry('--allow-stale --cancelled $first')}")
        self.expect(sent=sent, sieve="sort")

    def follower(self):
        """Returns the words of a stage that reads the job's files, and the names of those."""
        order = self.draw("order", ["--after", "--after-each"])
        words = f"{order} $first{' --send out/{}' * self.is_private}"
        names = self.job.names
        if self.source == "array" and self.name == "{}":
            names = names[self.dice.randrange(3):]
            return f"{words} --array {names[0]}-{names[-1]} md5sum out/{{}}", names
        return f"{words} md5sum out/{{}} ::: {' '.join(names)}", names

    def expect_sums(self, names):
        self.user.check([f"{model.md5(self.user.folder[f'out/{name}'].data)}  out/{name}"
                         for name in names], "sort")

    def stale_stage(self):
        words, names = self.follower()
        self.hold(self.submit())
        self.do(f"refuses out/ fanmill submit {words}", "release")
        self.fetch()
        self.expect()
        self.do(f"exits 0 fanmill submit --wait {words}")
        self.expect_sums(names)

    def stages(self):
        words, names = self.follower()
        task = self.break_task() if self.draw("first stage fails", [True, False]) else None
        self.hold(self.submit())
        self.do(f"second=$(fanmill submit {words})", "release")
        self.fetch(code=int(task is not None))
        self.expect()
        if task is None:
            self.fetch(batch="$second")
            return self.expect_sums(names)
        lost = [name for name in names if "each" not in words or name == self.job.names[task]]
        self.fetch(code=len(lost) if "each" in words else 3, batch="$second")
        self.expect_sums([name for name in names if name not in lost])
        if lost:
            self.do(f"refuses $first {self.retry('--cancelled $second')}")
        self.mend_task()
        self.do(f"hold {self.job.keys[task]}", "first=$(fanmill retry $first)", "await_held",
                "second=$(fanmill retry --cancelled $second)", "release")
        self.fetch()
        self.expect([task])
        if lost:
            self.fetch(batch="$second")
            self.expect_sums(lost)


def draw(seed):
    dice = random.Random(seed)
    return dice.choice([Run, Run, Run, Submit, Submit, Submit, Submit, RunOnHosts, Exec])(dice)
