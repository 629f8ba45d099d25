"""Colleagues change only their own batches, see who else did, and see their usage."""
import datetime
import os
import pwd

import rig
from support import harness
from support.cluster import SERVERS
from support.harness import BUILD, PATIENCE_S

ADMIN = pwd.getpwuid(os.geteuid()).pw_name
# The only slot is busy until the executor has withdrawn the other calls.
WITHDRAWING = """
import os, time, fanmill
def await_file(name):
    while not os.path.exists(name):
        time.sleep(0.02)
with fanmill.Executor(cluster=fanmill.connect()) as executor:
    futures = [executor.submit(await_file, os.path.abspath("end")) for _ in range(20)]
    await_file("cancel")
    assert futures[-1].cancel()
    open("end", "w").close()
"""


class OwnersTest(rig.TeamTest):
    slots = 1

    def status(self, batch):
        return self.objects("status", batch, "--json")[0]

    def test_a_ticket_changes_only_its_own_batches(self):  # R232
        for name in "ada", "ben":
            self.join(name)
            with self.acting_as(name):
                self.fanmill("submit", "--wait", "echo", ":::", name)
                self.status(self.submit("--hold", "sleep", ":::", 600))
        self.restart("controller")
        with self.acting_as("ben"):
            for words in ("cancel 2", "start 2", "prune 1", "cancel 1-4 --others",
                          "pause 1-4 --others", "prune --keep 0 --owner ada"):
                self.assert_refused(5, "belongs to ada", *words.split())
            self.fanmill("wait", 3)
            self.assertIn("of 1 batch ", self.fanmill("prune", "--keep", 0).stderr)
            self.fanmill("start", 4)
            self.assertNotIn("--others", self.fanmill("cancel", "1-4").stderr)
            self.assertNotIn("ben", self.fanmill("wait", 4, code=3).stderr)
            self.assertNotIn("ben", self.fanmill("list").stdout)
            self.assert_refused(5, "belongs to ada and is not shared", "results", 1)
        self.assertEqual(self.fanmill("results", 1).stdout, "ada\n")
        self.assertEqual(self.status(2)["phase"], "forming")
        self.assertIn("batch 4 is cancelled by ben", (self.folder / "controller.log").read_text())

    def test_the_owner_learns_the_sender_of_a_cancel_and_of_a_prune(self):  # R232
        self.join("ada")
        with self.acting_as("ada"):
            self.fanmill("submit", "--wait", "echo", ":::", "a")
            waiter = self.start("waiter", "fanmill", "submit", "--wait", "sleep", ":::", "600")
        self.until(lambda: "600" in self.fanmill("ps").stdout)
        self.assertIn("belongs to ada", self.fanmill("prune", 1).stderr)
        self.assertIn("belongs to ada", self.fanmill("cancel", 2).stderr)
        self.assertEqual(waiter.wait(PATIENCE_S), 3)
        self.assertIn(f"cancelled by {ADMIN}", (self.folder / "waiter.log").read_text())
        self.restart(*SERVERS)
        self.until(lambda: self.status(1).get("pruned_by") == ADMIN)
        self.until(lambda: f"pruned by {ADMIN}" in self.fanmill("status", 1).stdout)
        self.assertIn(ADMIN, self.fanmill("results", 1, code=5).stderr)
        self.assertIn(f"pruned by {ADMIN}", self.fanmill("logs", "1.1", code=5).stderr)
        self.assertIn(f"cancelled by {ADMIN}", self.fanmill("status", 2).stdout)
        self.assertIn(f"cancelled by {ADMIN}", self.fanmill("results", 2, code=3).stderr)
        self.assertEqual(self.status(2)["cancel_reason"], "")

    def test_usage_adds_up_the_batches_of_a_period(self):  # R235
        def day(ahead):
            return datetime.datetime.now(datetime.timezone.utc).date() + datetime.timedelta(ahead)

        first = day(0)
        self.start_worker("wide", 4, "--offer", "gpu=0,1")
        self.join("ada")
        with self.acting_as("ada"):
            self.fanmill("submit", "--wait", "--cpus", 4, "--need", "gpu=2", "sleep", ":::", 0.1, 0)
            [usage] = self.until(lambda: self.objects("usage", "--json"))
            self.fanmill("prune", 1)
        self.assertGreaterEqual(usage["slot_s"], 0.4)
        self.assertAlmostEqual(usage["gpu_s"], usage["slot_s"] / 2, places=3)
        self.restart("controller")
        self.assertRegex(self.fanmill("usage").stdout, r"GPU_S\nada +1 +2 ")
        self.assertEqual(self.objects("usage", "--json", "--since", first, "--until", day(1)),
                         [usage])
        self.assertEqual(self.objects("usage", "--json", "--until", first), [])
        self.assertEqual(self.objects("usage", "--json", "--since", day(1)), [])
        for date in "", "2026-02-30", "2026-1-1", "1969-12-31", "yesterday":
            self.assert_refused(2, "2026-11-01", "usage", "--since", date)
        self.assert_refused(2, "must be later", "usage", "--since", first, "--until", first)

    def test_withdrawn_calls_do_not_fail_their_batch(self):  # R234
        program = self.start("program", "/usr/bin/python3", "-c", WITHDRAWING,
                             env={**self.env, "PYTHONPATH": str(BUILD / "python")})
        self.until(lambda: [each["tasks"] for each in self.objects("list", "--json")] == [20])
        (self.folder / "cancel").touch()
        self.assertEqual(program.wait(PATIENCE_S), 0, self.logs())
        self.fanmill("wait", 1)
        status = self.status(1)
        self.assertEqual((status["phase"], status["failed"]), ("done", 0))
        self.assertGreater(status["withdrawn"], 0)
        self.assertEqual(self.objects("list", "--failed", "--json"), [])
        self.assertIn(" 0 failed", self.fanmill("report", 1).stdout)
        self.fanmill("verify", "--state", self.folder / "state")

    def test_fetching_the_files_of_a_colleague_names_the_owner(self):
        self.join("bob")
        self.submit("--share", "--scratch", "--return", "{}", "touch", ":::", "out")
        self.assertNotIn("belongs", self.fanmill("results", 1, "--return-to", ".").stderr)
        with self.acting_as("bob"):
            self.assertNotIn("belongs", self.fanmill("results", 1).stderr)
            for name in "1", "1.1":
                self.assertIn(f"batch 1 belongs to {ADMIN}",
                              self.fanmill("results", name, "--return-to", ".").stderr)

    def test_a_notification_follows_any_end(self):
        notify = self.folder / "notify"
        notify.write_text('#!/bin/sh\necho "$1" >>notified\n')
        notify.chmod(0o755)
        self.join("ada", is_trusted=True)
        with self.acting_as("ada"):
            for verb, command in ("start", "true"), ("start", "false"), ("cancel", "true"):
                batch = self.submit("--hold", command, ":::", "a")
                self.fanmill("exec", "--detach", "--after-any", batch, "./notify", batch)
                self.assertEqual(self.status(batch + 1)["phase"], "forming")
                self.fanmill(verb, batch)
                self.fanmill("wait", batch + 1)
        self.assertEqual((self.folder / "notified").read_text(), "1\n3\n5\n")


if __name__ == "__main__":
    harness.main()
