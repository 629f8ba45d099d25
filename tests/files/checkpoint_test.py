"""--checkpoint: the next attempt gets one whole set of files, on any host. R292 to R294"""
import os
import shutil
import signal

from support import harness
from support.files import MIB, FilesTest, noise
from support.proxy import UP

# An attempt prints the step that it finds, saves the next one, and then runs its argument.
TRAIN = """
step=$(cat out/step 2>/dev/null || echo 0)
echo "found $step"
[ "$step" -ge "${LAST:-1}" ] && exit 0
mkdir -p out
echo $((step + 1)) > out/step
eval "$1"
"""
FOREVER = "while :; do sleep 0.05; done"


class CheckpointTest(FilesTest):
    def setUp(self):
        super().setUp()
        self.write("train.sh", TRAIN)
        self.gates = self.folder / "gates"
        self.gates.mkdir()
        self.env["GATES"] = str(self.gates)

    def host(self, name, *options):
        """Starts a worker with a cache of its own."""
        self.start_host(name, "--cache", str(self.folder / f"cache-{name}"), *options)

    def train(self, then, *options):
        return int(self.fanmill("exec", "--detach", "--send", "train.sh", "--checkpoint", "out",
                                *options, "sh", "train.sh", then).stdout)

    def fetched(self, batch):
        """Returns the files of the batch's present checkpoint."""
        shutil.rmtree(self.work / "got", ignore_errors=True)
        self.fanmill("fetch", batch, "--to", "got", code=None)
        return self.tree("got")

    def await_step(self, batch, step):
        self.until(lambda: self.fetched(batch).get("out/step") == b"%d\n" % step)

    def output_of(self, batch):
        return self.fanmill("results", batch).stdout

    def test_another_host_resumes_after_a_crash_and_the_result_has_the_earlier_files(self):
        self.host("one")
        batch = self.train("mkdir out/empty; ln -s step out/latest; " + FOREVER,
                           "--checkpoint-every", "100ms")
        self.until(lambda: "out/latest" in self.fetched(batch))
        self.kill("one")
        self.host("two")
        self.assertEqual(self.fanmill("results", batch, "--return-to", ".").stdout, "found 1\n")
        self.assertEqual(self.tree("out"), {"step": b"1\n", "latest": b"1\n"})
        self.assertEqual(os.readlink(self.work / "out/latest"), "step")
        self.assertTrue((self.work / "out/empty").is_dir())
        self.assertEqual(self.fetched(batch), {})

    def test_each_retry_resumes_after_a_failure(self):
        self.host("one")
        self.env["LAST"] = "3"
        batch = self.train("exit 7", "--retries", "3")
        self.assertEqual(self.output_of(batch), "found 3\n")

    def test_a_task_that_times_out_resumes(self):
        self.host("one")
        batch = self.train(FOREVER, "--timeout", "500ms", "--retries", "50", "--retry-delay", "1ms")
        self.assertEqual(self.output_of(batch), "found 1\n")

    def test_a_cancel_keeps_the_log_and_the_checkpoint_for_retry_after_a_restart(self):
        self.host("one")
        batch = self.train("seq 100000; echo note > note; touch $GATES/ready; " + FOREVER,
                           "--return-failed", "note")
        self.until((self.gates / "ready").exists)
        self.await_step(batch, 1)
        self.fanmill("cancel", batch)
        self.kill("one")
        self.restart("sink", "ventilator")
        lines = self.fanmill("logs", batch, code=3).stdout.split()
        self.assertEqual((lines[:2], len(lines)), (["found", "0"], 100002))
        self.assertEqual(self.fetched(batch), {"out/step": b"1\n", "note": b"note\n"})
        self.host("two")
        self.assertEqual(self.fanmill("retry", "--wait", "--cancelled", batch).stdout, "found 1\n")

    def test_a_handler_below_a_script_saves_at_a_stop(self):
        self.host("one")
        self.write("inner.sh", "trap 'sleep 0.3; echo 20 > out/step; exit' TERM\n"
                   "touch $GATES/ready\n" + FOREVER)
        batch = self.train("sh inner.sh; :", "--send", "inner.sh", "--grace", "1h")
        self.until((self.gates / "ready").exists)
        self.fanmill("cancel", batch)
        self.assertEqual(self.fetched(batch), {"out/step": b"20\n"})

    def test_a_half_written_file_is_never_passed_on(self):
        self.host("one")
        batch = self.train("until [ -e $GATES/go ]; do sleep 0.05; done; exec 3> out/step; "
                           "printf 123456 >&3; touch $GATES/ready; " + FOREVER,
                           "--checkpoint-every", "10ms")
        self.await_step(batch, 1)
        (self.gates / "go").touch()
        self.until((self.gates / "ready").exists)
        self.fanmill("cancel", batch)
        self.assertEqual(self.fetched(batch), {"out/step": b"1\n"})

    def test_an_open_log_delays_no_checkpoint(self):
        self.host("one")
        batch = self.train("while :; do echo line; sleep 0.01; done > out/train.log",
                           "--checkpoint-every", "10ms")
        self.until(lambda: self.fetched(batch).get("out/train.log", b"").startswith(b"line\n"))

    def test_a_failure_passes_on_only_files_that_look_complete(self):
        self.host("one")
        first = "seq 9000 > out/a; sleep 0.02; echo 1 > out/b"
        for last, expected in [("seq 9001 > out/a; echo 2 > out/b; touch out/DONE", "9001 2"),
                               ("seq 100 > out/a; echo 2 > out/b", "9000 1"),
                               ("seq 9001 > out/a; : > out/b", "9000 1"),
                               ("seq 9001 > out/a", "9000 1"),
                               ("seq 9001 > out/a; echo 2 > out/b; echo >/dev/full", "9000 1")]:
            with self.subTest(last):
                # The open file leaves only the end of an attempt for a set.
                script = (f"exec 3> out/busy; case $FANMILL_ATTEMPT in 1) {first};; 2) {last};; "
                          "*) echo $(tail -n1 out/a) $(cat out/b); exit;; esac; exit 1")
                done = self.wait("--checkpoint", "out/", "--retries=2", "--return-to",
                                 str(self.gates), "bash", "-c", script, ":::", "x")
                self.assertEqual(done.stdout, expected + "\n")

    def test_an_open_table_beside_the_state_counts_as_a_log(self):
        self.host("one")
        batch = self.train("exec 3>> out/loss.csv; echo 2 > out/step; " + FOREVER,
                           "--checkpoint-every", "10ms")
        self.await_step(batch, 2)

    def test_a_failure_names_the_files_that_have_not_returned(self):
        self.host("one")
        done = self.fanmill("exec", "--return", "out", "sh", "-c", "echo 1 > out; exit 1", code=1)
        self.assertIn("--return-failed; to get the others: fanmill fetch --kept 1", done.stderr)

    def test_an_early_log_does_not_use_up_the_interval(self):
        self.host("one")
        self.write("train.sh", "echo early > out/train.log; until [ -e $GATES/go ]; do sleep 0.05; "
                   "done; echo 1 > out/step; " + FOREVER)
        batch = self.train("", "--checkpoint", "out/", "--checkpoint-every", "1h")
        self.until(lambda: self.fetched(batch))
        (self.gates / "go").touch()
        self.await_step(batch, 1)

    def test_a_worker_that_is_told_to_stop_passes_the_task_on(self):
        self.host("one", "--drain-timeout", "1ms")
        batch = self.train("trap 'echo 50 > out/step; exit 0' TERM; touch $GATES/ready; " + FOREVER,
                           "--grace", "1h")
        self.until((self.gates / "ready").exists)
        self.parts["one"].send_signal(signal.SIGTERM)
        self.host("two")
        self.assertEqual(self.output_of(batch), "found 50\n")
        self.assertIn("found 0\n", self.fanmill("logs", "--all", batch).stdout)

    def test_the_end_of_the_output_outlives_the_worker(self):
        self.host("one")
        self.kill("sink")
        self.start_server("sink", "--trace-messages")
        batch = self.submit("--scratch", "--shell",
                            "[ $FANMILL_ATTEMPT = 2 ] && exit; echo {}; " + FOREVER, ":::", "first")
        self.until(lambda: "completes" in self.log("sink"))
        self.kill("one")
        self.host("two")
        self.assertEqual(self.output_of(batch), "")
        self.assertEqual(self.fanmill("logs", "--all", batch).stdout, "first\n")

    def test_the_host_keeps_the_output_of_a_stopped_task_if_the_sink_is_silent(self):
        self.host("one")
        batch = self.submit("--scratch", "--shell", "echo {}; touch $GATES/ready; " + FOREVER,
                            ":::", "so-far")
        self.until((self.gates / "ready").exists)
        with self.stalled("sink"):
            self.start_command("cancel", "cancel", batch)
            self.until(lambda: list(self.folder.glob("cache-one/kept/*/*/fanmill-stdout")))
        self.fanmill("fetch", "--kept", batch, "--to", "got")
        self.assertEqual(self.tree("got"), {"task-1/fanmill-stdout": b"so-far\n"})

    def test_a_retry_gets_newly_sent_files_beside_its_checkpoint(self):
        self.host("one")
        self.write("job.sh", "echo 1 > state; exit 1")
        self.fanmill("exec", "--send", "job.sh", "--checkpoint", ".", "sh", "job.sh", code=1)
        os.remove(self.work / "state")
        self.write("job.sh", "echo new; cat state")
        self.assertEqual(self.fanmill("retry", "--wait", "--resend", "last").stdout, "new\n1\n")

    def test_tasks_and_batches_have_their_own_checkpoints(self):
        self.host("one")
        script = "cat s{} 2>/dev/null && exit; echo {}-$FANMILL_BATCH_ID > s{}; exit 1"
        for batch in (1, 2):
            done = self.wait("--checkpoint", "s*", "--retries", "1", "--shell", script,
                             ":::", "a", "b")
            self.assertEqual(done.stdout, f"a-{batch}\nb-{batch}\n")

    def test_unchanged_pieces_travel_once(self):
        self.host("one")
        (self.gates / "large").write_bytes(noise(3 * MIB))
        batch = self.train("cp $GATES/large out; until [ -e $GATES/go ]; do sleep 0.05; done; "
                           "echo 2 > out/step; " + FOREVER, "--checkpoint-every", "10ms")
        self.until(lambda: "out/large" in self.fetched(batch))
        before = self.gate.moved[UP]
        (self.gates / "go").touch()
        self.await_step(batch, 2)
        self.assertLess(self.gate.moved[UP] - before, MIB)

    def test_run_resumes_within_a_run_and_after_continue(self):
        self.env["LAST"] = "3"
        self.fanmill("run", "--send", "train.sh", "--checkpoint", "out", "--retries", "1",
                     "sh", "train.sh", ":::", "exit 7", code=1)
        self.assertEqual(self.tree("out"), {"step": b"2\n"})
        done = self.fanmill("continue", "--failed")
        self.assertEqual(done.stdout, "found 3\n")
        self.assertEqual(self.tree("out"), {"step": b"3\n"})
        self.assertEqual(os.listdir(self.cache / "checkpoints"), [])


if __name__ == "__main__":
    harness.main()
