"""Two users share a cluster."""
import os
import pty
import shutil
import subprocess

import fleet_rig
from support import harness
from support.cluster import ClusterTest
from support.harness import BUILD, PATIENCE_S

# The user database lacks these ids, so the names come from $USER.
USERS = {"alice": 3000001, "bob": 3000002}


class KeyTest(fleet_rig.FleetTest):
    def test_up_keeps_the_key_until_it_is_asked_for_a_new_one(self):
        self.up()
        copy = shutil.copy(self.state / "cluster.key", self.folder / "copy")
        self.up("--keep-key")
        for _ in range(2):
            self.fanmill("down")
            self.up()
            self.fanmill("list", "--key", copy)
        self.fanmill("down")
        self.up("--new-key")
        self.assert_refused(5, f"does not accept the key {copy}", "status", "--word", 1,
                            "--key", copy)


class UsersTest(ClusterTest):
    """The worker belongs to Alice."""
    slots = 0

    def setUp(self):
        try:
            subprocess.run([BUILD / "bin/fanmill", "--version"], user=USERS["bob"],
                           group=USERS["bob"], extra_groups=[], capture_output=True, check=True)
        except (OSError, subprocess.CalledProcessError):
            self.skipTest("this user may not run fanmill as another user")
        super().setUp()
        self.folder.chmod(0o755)
        for name, uid in USERS.items():
            (self.folder / name).mkdir(0o755)
            for path in self.folder / name, shutil.copy(self.folder / "key", self.folder / name):
                os.chown(path, uid, uid)
        self.start("worker", "fanmill-worker", **self.login("alice"))

    def login(self, name):
        home = self.folder / name
        return {"user": USERS[name], "group": USERS[name], "extra_groups": [], "cwd": home,
                "env": {**self.env, "USER": name, "HOME": home, "FANMILL_KEY": home / "key",
                        "FANMILL_CACHE": home / "cache"}}

    def bob(self, *words, code=0):
        done = subprocess.run(["fanmill", *words], capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=PATIENCE_S, **self.login("bob"))
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def test_a_denied_task_names_the_workers_user_and_the_cure(self):
        for words in "submit --wait touch ::: x", "wait 1", "exec touch x":
            errors = self.bob(*words.split(), code=1)
            self.assertRegex(errors, "user alice, not as bob.*--send.*--return")
            self.assertNotIn("fanmill retry", errors)
        self.assertNotIn("alice", self.bob("submit", "--wait", "false", ":::", "x", code=1))
        (self.folder / "bob").chmod(0o700)
        self.assertIn("user alice, who may not enter", self.bob("exec", "true", code=127))
        self.bob("exec", "--return", "x", "touch", "x")
        self.assertEqual((self.folder / "bob/x").stat().st_uid, USERS["bob"])

    def prune_on_a_terminal(self, answer):
        outer, inner = pty.openpty()
        with open(outer, "r+b", 0) as terminal, open(inner, "r+b", 0) as line:
            terminal.write(answer)
            subprocess.run(["fanmill", "prune", "--keep", "1"], env=self.env, stdin=line,
                           stderr=line, timeout=PATIENCE_S, check=True)

    def test_prune_names_the_owners_of_unread_results(self):  # R109
        for _ in range(4):
            self.bob("submit", "echo", ":::", "x")
        self.bob("wait", "1-4")
        self.bob("results", "1")
        self.prune_on_a_terminal(b"n\n")
        self.assertIn("of 0 batches", self.fanmill("prune", "--keep", 0, "--owner", "eve").stderr)
        self.assertRegex(self.fanmill("prune", "--keep", 2, "--owner", "bob").stderr,
                         "unread results of bob: batch 2\n.*of 2 batches")
        self.prune_on_a_terminal(b"y\n")
        self.assertRegex(self.fanmill("prune", "--others", "1-4").stderr,
                         "unread results of bob: batch 4\n.*of 1 batch ")


if __name__ == "__main__":
    harness.main()
