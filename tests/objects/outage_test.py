"""An outage of the store or a crash of rclone loses no work, and uses up no attempt. R222, R223"""
import contextlib
import json
import os
import signal

import rig
from rig import COPY, UPLOAD, VERBS
from store import HANG_UP, WEB_PAGE
from support import harness
from support.harness import PATIENCE_S

STEPS = ("list in/$", "get in/a", UPLOAD, "copy out/a")


class OutageTest(rig.ClusterTest):
    has_host = False

    def setUp(self):
        super().setUp()
        self.texts = self.sources("a")
        self.words = (*self.remote, "--each=in/*", *COPY)

    def test_a_store_that_never_answers_is_an_outage_too(self):
        self.store.hold(".", times=float("inf"))
        with self.variables(FANMILL_REMOTE_PATIENCE="0s"):
            self.assertIn("it does not answer", self.fanmill("run", *self.words, code=5).stderr)

    def test_a_shutdown_names_the_store_for_which_a_product_waits(self):  # R224
        self.start_host("node1")
        upload = self.store.fail(UPLOAD)
        self.fanmill("submit", *self.words)
        self.await_request(upload)
        self.start_command("shutdown", "shutdown")
        self.until(lambda: "--now discards the products" in self.logs())
        upload.end()
        self.assert_ends("shutdown")
        self.assertEqual(len(self.store.staged()), 1)

    def begin(self, verb):
        self.start_command(verb[0], *verb, "--output=jsonl", *self.words)

    def assert_ran_once(self, verb):
        lines = self.assert_ends(verb[0]).splitlines()
        self.assertEqual([json.loads(line)["attempt"] for line in lines if line[0] == "{"], [1])
        self.assertEqual((self.take_products(), self.take_runs()), (self.texts, "a"))

    def test_each_step_waits_for_the_store(self):
        self.start_host("node1")
        faults = ["ServiceUnavailable", HANG_UP, "ExpiredToken", "ServiceUnavailable"]
        for verb in VERBS:
            # The real rclone hides up to three failures.
            rules = [self.store.fail(step, fault, times=4) for step, fault in zip(STEPS, faults)]
            self.begin(verb)
            self.assert_ran_once(verb)
            self.assertEqual([len(rule.taken) for rule in rules], [4] * 4)
            faults.reverse()

    def test_status_gives_the_reason_and_a_cancel_ends_the_wait(self):
        self.start_host("node1")
        for step in STEPS[1:3]:
            outage = self.store.fail(step, "ExpiredToken")
            batch = self.submit(*self.words)
            self.until(lambda: "ExpiredToken" in self.fanmill("status").stdout)
            self.fanmill("cancel", batch)
            self.until(lambda: "ExpiredToken" not in self.fanmill("status").stdout)
            outage.end()
        self.assertEqual((self.take_products(), self.take_runs()), ({}, "a"))

    def test_an_upload_waits_without_a_limit(self):
        with self.variables(FANMILL_REMOTE_PATIENCE="1ms"):
            self.start_host("node1")
            for verb in VERBS:
                self.store.fail(UPLOAD, "ExpiredToken", times=3)
                self.store.fail(UPLOAD, "AccessDenied", times=2)
                self.begin(verb)
                self.assert_ran_once(verb)

    def test_a_listing_that_keeps_failing_starts_no_batch(self):
        for verb, step, fault in zip(VERBS, (STEPS[0], ""), ("ServiceUnavailable", WEB_PAGE)):
            outage = self.store.fail(step, fault)
            with self.impatient():
                self.assertIn("s3://lab", self.fanmill(*verb, *self.words, code=5).stderr)
            outage.end()
        self.assertEqual((self.objects("list", "--json"), self.take_runs()), ([], ""))

    def test_a_download_that_keeps_failing_leaves_the_task_to_a_retry(self):
        with self.impatient():
            self.start_host("node1")
        outage = self.store.fail(STEPS[1], "ExpiredToken")
        self.assertIn("ExpiredToken", self.wait(*self.words, code=1).stderr)
        outage.end()
        self.fanmill("retry", "--wait", 1)
        self.assertEqual((self.take_products(), self.take_runs()), (self.texts, "a"))

    def test_a_reader_that_gives_up_leaves_the_product_to_the_next_one(self):
        self.start_host("node1")
        for fault in "ExpiredToken", "AccessDenied":
            batch = self.finished_batch("--each=in/*", *COPY)
            outage = self.store.fail(STEPS[3], fault)
            with self.impatient():
                self.assertIn(fault, self.publish(batch, code=5).stderr)
            outage.end()
            self.publish(batch)
            self.assertEqual((self.take_products(), self.take_runs()), (self.texts, "a"))

    def test_rclone_starts_again_after_a_kill_in_each_step(self):
        self.start_host("node1")
        for verb in VERBS:
            requests = [self.store.hold(step) for step in STEPS]
            self.begin(verb)
            for request in requests:
                self.assertTrue(self.await_request(request, verb[0]), self.logs())
                for pid in self.rclones():
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
            self.assert_ran_once(verb)

    def test_rclone_ends_with_its_killed_parent(self):
        self.start_host("node1")
        downloads = self.store.hold(STEPS[1], times=2)
        for verb in VERBS:
            self.begin(verb)
        self.await_request(downloads, count=2)
        self.assertEqual(len(self.rclones()), 3)
        for name in "submit", "run", "node1":
            self.kill(name)
        self.until(lambda: not self.rclones())

    def test_a_signal_ends_the_wait_for_a_silent_store(self):
        for verb in VERBS:
            listing = self.store.hold(STEPS[0])
            self.begin(verb)
            self.await_request(listing)
            self.parts[verb[0]].terminate()
            self.assertIn(self.parts[verb[0]].wait(PATIENCE_S), (143, -15))


if __name__ == "__main__":
    harness.main()
