"""Secrets reach the tasks and no lasting file, and a ticket changes only its own batches."""
import contextlib
import os
import pathlib
import signal

from rig import TeamTest
from support import harness

MARK = "hushhush"
VALUE = MARK + " 'a' \"b\" $c \\ =\né\n"
LENGTH = f"{len(VALUE.encode())}\n"
COUNT = 'printf %s "$TOKEN" | wc -c'
PIPELINE = f"""
[[stage]]
name = "first"
scratch = false
run = "touch began; until [ -e go ]; do sleep 0.02; done"

[[stage]]
name = "second"
after = "first"
secret = "TOKEN"
run = '{COUNT} >length'
return = "length"
"""


class Secrets(TeamTest):
    def setUp(self):
        super().setUp()
        self.env["TOKEN"] = VALUE

    def start_server(self, role, *options):
        super().start_server(role, "--trace-messages", *options)

    def holders(self):
        """Returns the files that contain the value."""
        found = []
        for folder, _, names in os.walk(self.folder):
            for path in (pathlib.Path(folder, name) for name in names):
                with contextlib.suppress(FileNotFoundError):
                    if path.is_file() and MARK.encode() in path.read_bytes():
                        found.append(path)
        return found

    def files_of_drivers(self):
        return [path for path in self.holders() if path.name == "secrets"]

    def submit_held(self):
        return self.submit("--hold", "--secret", "TOKEN", "--shell", COUNT + "; : {}", ":::", 1)

    def submit_pipeline_and_kill_its_driver(self):
        (self.folder / "pipeline.toml").write_text(PIPELINE)
        self.fanmill("pipeline", "submit")
        self.until((self.folder / "began").exists)
        lock, = self.folder.glob(".fanmill/*.lock")
        os.kill(int(lock.read_text().split()[3]), signal.SIGKILL)

    def test_live_output_of_a_retried_attempt_is_whole(self):  # R157
        done = self.fanmill("exec", "-u", "--retries", 2, "--secret", "TOKEN",
                            "sh", "-c", "echo $FANMILL_ATTEMPT; exit 1", code=1)
        self.assertEqual(done.stdout, "1\n2\n3\n")
        self.assertNotIn("ghp_1", self.fanmill("exec", "--secret", "ghp_1", "id", code=125).stderr)

    def test_one_private_file_outlasts_a_kill_and_ends_with_the_batch(self):  # R237
        batch = self.submit_held()
        file, = self.holders()
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        self.assertIn("--secret TOKEN", self.fanmill("status", batch).stdout)
        self.restart("ventilator")
        self.fanmill("start", batch)
        self.fanmill("wait", batch)
        self.assertEqual(self.fanmill("results", batch).stdout, LENGTH)
        self.fanmill("cancel", self.submit_held())
        self.until(lambda: not self.holders())

    def test_a_damaged_file_cancels_the_batch_and_retry_reads_the_variable_again(self):
        batch = self.submit_held()
        file, = self.holders()
        file.write_bytes(file.read_bytes()[:-1] + b"x")
        self.restart("ventilator")
        self.assertIn("lost the file with its variables",
                      self.fanmill("wait", batch, code=3).stderr)
        self.until(lambda: not self.holders())
        del self.env["TOKEN"]
        self.assert_refused(2, "TOKEN is not set", "retry", "--cancelled", batch)
        self.env["TOKEN"] = "new"
        self.assertEqual(self.fanmill("retry", "--wait", "--cancelled", batch).stdout, "3\n")

    def test_exec_its_nested_call_and_a_tool_store_no_value(self):
        for nested in ([], ["fanmill", "exec"]):
            done = self.fanmill("exec", "--secret", "TOKEN", *nested, "sh", "-c", COUNT)
            self.assertEqual(done.stdout, LENGTH)
        tool = f"echo ready 1; read -r _ id _; echo ok $id {len(LENGTH)}; {COUNT}; cat >/dev/null"
        done = self.fanmill("submit", "--wait", "--secret", "TOKEN", "--tool", "--shell", tool,
                            ":::", 1)
        self.assertEqual(int(done.stdout), int(LENGTH))
        self.until(lambda: not self.holders())

    def test_local_runs_store_no_value_and_continue_reads_it_again(self):
        del self.env["FANMILL_CONTROLLER"]
        self.fanmill("run", "--secret", "TOKEN", "--shell", '[ "$TOKEN" = {} ]', ":::", "new",
                     code=1)
        (self.folder / "pipeline.toml").write_text(PIPELINE)
        (self.folder / "go").touch()
        self.fanmill("pipeline", "run")
        self.assertEqual((self.folder / "length").read_text(), LENGTH)
        self.assertEqual(self.holders(), [])
        del self.env["TOKEN"]
        self.assert_refused(2, "TOKEN is not set", "continue", 1, "--failed")
        self.env["TOKEN"] = "new"
        self.fanmill("continue", 1, "--failed")

    def test_bad_input_opens_no_batch_and_shows_no_value(self):
        self.env.update(EMPTY="", LARGE=MARK * 4097, WORD=MARK)
        for words in (["UNSET"], ["EMPTY"], ["LARGE"], ["PATH"], [f"TOKEN={MARK}"], [MARK],
                      ["TOKEN", "--env", "TOKEN"]):
            done = self.fanmill("submit", "--secret", *words, "true", ":::", 1, code=2)
            self.assertNotIn(MARK, done.stderr)
        self.fanmill("submit", "--secret", "TOKEN", "--handler", "noop", ":::", 1, code=2)
        (self.folder / "pipeline.toml").write_text(PIPELINE.replace("began", "$TOKEN"))
        self.assert_refused(2, "TOKEN is a secret", "pipeline", "submit")
        self.assertEqual(self.holders(), [])
        self.assertEqual(self.submit("true", ":::", 1), 1)

    def test_prune_erases_the_variables_of_only_its_batches(self):  # R135
        for value in (MARK, "kept", MARK * 10000, "kept", MARK):
            self.fanmill("wait", self.submit("--env", f"A={value}", "true", ":::", 1))
        self.assertTrue(self.holders())
        self.fanmill("prune", 1, 3, 5)
        self.until(lambda: not self.holders())
        self.restart("ventilator")
        self.fanmill("retry", "--wait", "2.1")
        self.fanmill("verify", "--state", self.folder / "state")

    def test_the_restarted_driver_of_a_colleague_has_the_value(self):
        self.open_door()
        self.join("ann", is_trusted=True)
        # She once had a cluster of her own.
        earlier = next(self.folder.glob("ann/**/ticket")).with_name("controller")
        earlier.mkdir()
        (earlier / "shut_down").touch()
        with self.acting_as("ann"):
            self.env["TOKEN"] = VALUE
            self.submit_pipeline_and_kill_its_driver()
            del self.env["TOKEN"]
            (self.folder / "go").touch()
            self.fanmill("pipeline", "wait")
            self.until(lambda: not self.holders())
            self.env["TOKEN"] = "a new value repeats nothing"
            self.fanmill("pipeline", "submit", "--wait")
        self.assertEqual((self.folder / "length").read_text(), LENGTH)

    def test_a_pipeline_uses_a_named_ticket_beside_an_own_cluster(self):
        (self.folder / "own").mkdir(0o700)
        (self.folder / "own/address").write_text(f"{self.head}:21000\n")
        (self.folder / "pipeline.toml").write_text(PIPELINE)
        (self.folder / "go").touch()
        ticket = self.join("ann", is_trusted=True)
        self.fanmill("pipeline", "submit", "--wait", "--state", "own", "--key", ticket)
        self.assertIn("by ann", self.fanmill("status", 1).stdout)

    def test_a_driver_without_its_file_stops_and_a_cancel_deletes_the_file(self):
        self.submit_pipeline_and_kill_its_driver()
        self.files_of_drivers()[0].unlink()
        self.assertIn("variables of this run", self.fanmill("pipeline", "wait", code=5).stderr)
        self.fanmill("pipeline", "submit")
        before = self.files_of_drivers()
        self.fanmill("pipeline", "cancel")
        self.assertEqual((len(before), self.files_of_drivers()), (1, []))
        self.until(lambda: not self.holders())

    def test_a_driver_keeps_its_file_until_it_has_stored_the_end(self):
        self.submit_pipeline_and_kill_its_driver()
        secrets, link = self.files_of_drivers()[0], self.folder / "link"
        os.link(secrets, link)  # Its ctime shows the moment of the deletion.
        (self.folder / "go").touch()
        self.fanmill("pipeline", "wait")
        self.assertGreaterEqual(link.stat().st_ctime_ns,
                                secrets.with_name("summary").stat().st_mtime_ns)
        link.rename(secrets)  # A kill just before the deletion leaves the file.
        self.fanmill("pipeline", "wait")
        self.assertFalse(secrets.exists())

    def test_only_the_owner_and_the_key_of_the_cluster_retry_or_steer(self):  # R236
        self.join("ann")
        self.join("ben")
        with self.acting_as("ann"):
            self.fanmill("submit", "--wait", "--env", "A=1", "false", ":::", 1, code=1)
            self.fanmill("pause", self.submit("--hold", "true", ":::", 1))
            self.assertEqual(self.fanmill("retry", "--dry-run", 1).stderr, "")
        with self.acting_as("ben"):
            for words in (["retry", 1], ["resume", 2], ["cancel", "2.1"]):
                self.assertIn("ask ann", self.fanmill(*words, code=5).stderr)
        self.assertIn("uses 1 variable that ann gave", self.fanmill("retry", 1).stderr)


if __name__ == "__main__":
    harness.main()
