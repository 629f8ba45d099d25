"""Adds tickets, secrets, shared GPUs, pinning, remote folders, restarts and backups to a story."""
import pathlib
import random
import shlex

import model
import story

HERE = pathlib.Path(__file__).resolve().parent
RCLONE = HERE.parent / "objects" / "fake_rclone.py"


class Terms(story.Story):
    """Each task prints what it has got, so every comparison with the model checks these terms."""
    program = model.PROBING_PROGRAM
    admin = "admin"

    def __init__(self, dice):
        super().__init__(dice)
        self.has_secret = self.draw("secret", [True, False])
        self.needs += " --secret TOKEN" * self.has_secret
        self.sharers = 0 if "gpu" in self.needs else self.draw("tasks on a GPU", [0, 2, 4])
        self.needs += f" --need gpu=1/{self.sharers}" * bool(self.sharers)
        if self.draw("pin", [True, False]):
            self.needs += " --pin"
            self.job.habits.append("pin")
        self.has_glob = (self.source, self.name) == ("values", "{}") and self.draw(
            "--each", [True, True, False])
        self.user.remote = [folder for folder in self.possible_remotes()
                            if self.draw(f"remote {folder}", [True, True, False])]
        self.remotes = "".join(f" --remote {name}=s3://lab/{name}" for name in self.user.remote)
        self.files += self.remotes
        self.remote_env = ' --remote-env "$STORY/store.env"' * bool(self.remotes)

    def possible_remotes(self):
        """An option has to name a remote folder, and a bucket has no links."""
        if "--send in" in self.files:
            yield "in"
        if "out/" in self.files and "tree" not in self.job.habits:
            yield "out"

    def words(self):
        words = super().words().strip()
        if self.has_glob:
            return "--each 'in/*' " + words.partition(" :::")[0].replace("{}", "{/}")
        return words

    def write(self):
        self.do("sed -i '1a unset TOKEN AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY' \"$STORY/login\"")
        if self.remotes:
            self.do(f"make_bucket {shlex.quote(str(RCLONE))}")
        return (HERE / "team_stage.sh").read_text() + "\n" + super().write()

    def play(self, event):
        self.do(': >"$STORY/starts"')
        self.change_secret()
        super().play(event)
        if self.has_secret:
            self.do("await_no_secret")

    def change_secret(self):
        name, value = "", ""
        if self.has_secret:
            name, value = "TOKEN", f"story-token-{self.draw_row()}"
            self.do(f"export TOKEN={value}")
        self.job.got = ("surplus-cpus=0", f"share={1 / self.sharers if self.sharers else ''}",
                        f"{name}={model.md5(value.encode())}  -")

    def mend_task(self):
        super().mend_task()
        self.change_secret()  # `retry` and `continue` read the variable again.


class Run(Terms, story.Run):
    pass


class RunOnHosts(Terms, story.RunOnHosts):
    def words(self):
        return f"{self.remote_env} {super().words()}".strip()


class OnCluster(Terms, story.OnCluster):
    def __init__(self, dice):
        super().__init__(dice)
        self.has_ticket = self.draw("ticket", [True, False])

    def begin(self):
        super().begin()
        if self.has_ticket:
            self.do("join_as_guest")

    def up(self):
        super().up(self.remote_env + " --door 127.0.0.1:7000" * self.has_ticket)

    def end(self):
        if self.has_ticket:
            self.do("guest_owns_all")
        super().end()

    def events(self):
        return super().events() + ["upgrade"] * 3 + ["killed_door"] * 2 * self.has_ticket

    def during(self, *lines):
        """The lines neither end the waiting command nor repeat a task."""
        self.hold(f"start {self.command()}")
        self.do(*["uses_door $!"] * self.has_ticket, *lines)
        self.do("release", "exits 0 wait $!", "fanmill wait last", "each_started_once")
        self.expect()

    def upgrade(self):
        if self.has_ticket and self.is_far and self.draw("new worker key", [True, False]):
            self.during("restart_servers --new-worker-key", '[ "$(worker_tickets)" = 2 ]')
            self.do('until [ "$(worker_tickets)" = 1 ]; do sleep 0.02; done')
        else:
            self.during("restart_servers")

    def killed_door(self):
        self.during("kill_server relay")


class Exec(OnCluster, story.Exec):
    pass


class Submit(OnCluster, story.Submit):
    def events(self):
        events = super().events() + ["revocation"] * 2 * self.has_ticket
        if self.has_small_sink:
            return events
        can_crowd = self.sharers > 0 and "--cpus" not in self.needs
        return events + ["restore"] * 4 + ["crowd"] * 3 * can_crowd

    def edit_behind(self):
        if "in" not in self.user.remote:
            return super().edit_behind()
        sent = dict(self.user.folder)
        self.edit(inputs_too=False)  # The cluster stores no copy of an object.
        return sent

    def follower(self):
        words, names = super().follower()
        return f"{self.remotes} {words}".strip(), names

    def crowd(self):
        """All four tasks run at once on the two GPUs."""
        self.do(*(f"hold {key}" for key in self.job.keys), self.submit(), "await_starts 4",
                f"each_gpu_has_at_most {self.sharers}", "release")
        self.fetch()
        self.expect()

    def revocation(self):
        """The batch continues, and the next ticket of that name inherits it."""
        self.hold(self.submit())
        self.do("start fanmill wait $first", "uses_door $!", "admin revoke guest",
                "exits 5 wait $!", "refuses revoked fanmill cancel $first", "join_as_guest",
                "release")
        self.fetch()
        self.do("each_started_once")
        self.expect()

    def restore(self):
        """The cluster returns to a backup from the middle of a task, and loses a later batch."""
        task = self.hold(self.submit())
        self.do('rm -rf "$STORY/backup"', 'admin backup "$STORY/backup"',
                "lost=$(fanmill submit --stamped --scratch true ::: 1)")
        if self.draw("ends before the loss", [True, False]):
            self.do("release", "fanmill wait $first")
        self.do("admin down --now", "release", 'rm -r "$STORY/state"')
        sent = self.edit_behind()
        self.do('admin restore "$STORY/backup"', "admin up" + self.remote_env,
                'refuses "batch ${lost%@*}" fanmill results $lost')
        self.fetch(code=3)  # The backup lacks the variables, so the cluster cancels the batch.
        self.do(f"exits 0 {self.retry('--allow-stale --cancelled $first')}")
        self.do(f"has_started {self.job.keys[task]} 2")
        self.expect(sent=sent, sieve="sort")


def draw(seed):
    dice = random.Random(seed)
    return dice.choice([Run, Run, *[Submit] * 6, RunOnHosts, Exec])(dice)
