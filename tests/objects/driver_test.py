"""A driver that is killed, or that loses the store, repeats no finished task. R223"""
import itertools
import time

import rig
from pipeline_cases import MAP, MERGE
from rig import NO_PROBE, UPLOAD, long, stage
from store import HANG_UP
from support import harness


class DriverTest(rig.ClusterTest):
    def kill_before_request(self, step, *stages):
        """Counts from the first upload. Returns False if the run has had fewer requests."""
        self.define(*stages)
        upload = self.store.hold(UPLOAD)
        self.fanmill("pipeline", "submit")
        self.await_request(upload)
        request = self.store.hold(NO_PROBE, skip=step + 2)  # The worker checks its upload twice.
        upload.end()
        self.until(lambda: request.taken or not self.drivers())
        self.kill_driver()
        self.until(lambda: len(self.rclones()) == 1)
        request.end(HANG_UP)
        self.fanmill("pipeline", "wait")
        self.last = f"the driver was killed before request {step}: {request.taken}"
        return bool(request.taken)

    def test_a_kill_while_it_replaces_an_old_product(self):
        self.define(stage("make", ": > out/a", None, "out/a"))
        self.pipeline()
        for step in itertools.count():
            if not self.kill_before_request(
                    step, stage("make", f"yes {step} | head -300 > out/a", None, "out/a"), MERGE):
                break
            self.assertEqual(self.take_runs(), "make merge", self.last)
            self.assertEqual(set(self.store.keys()) - set(self.store.records()), {"out/a"},
                             self.last)
            self.assertEqual(self.store.tree("out"), {"a": long(step)}, self.last)
            self.assertEqual((self.work / "result").read_text(), long(step), self.last)
        self.assertGreater(step, 4)

    def test_a_kill_while_it_sets_an_object_aside(self):
        for step in itertools.count():
            self.store.put(f"out/{step}", "own\n")
            if not self.kill_before_request(
                    step, stage("make", f"echo new > out/{step}", None, f"out/{step}")):
                break
            objects = self.take_products()
            self.assertEqual(self.take_runs(), "make", self.last)
            self.assertEqual(objects.pop(str(step)), "new\n", self.last)
            # A kill within the move may leave a second copy.
            self.assertIn(objects.pop(f".fanmill-replaced/{step}.2", None), (None, "own\n"))
            self.assertEqual(objects, {f".fanmill-replaced/{step}.1": "own\n"}, self.last)
        self.assertGreater(step, 8)

    def test_a_long_outage_stops_it_and_wait_resumes_it(self):
        texts = self.sources("a", "b")
        self.define(MAP, MERGE)
        outage = self.store.fail(r"copy out/\w", "ExpiredToken")
        with self.impatient():
            self.assertIn("ExpiredToken", self.fanmill("pipeline", *self.verb, code=5).stderr)
        self.assertEqual(self.objects("pipeline", "status", "--json")[0]["state"], "stopped")
        outage.end()
        self.fanmill("pipeline", "wait")
        self.assertEqual((self.take_runs(), self.take_products()), ("map:a map:b merge", texts))

    def test_an_outage_that_begins_in_a_download_stops_it_too(self):
        texts = self.sources("a")
        self.define(MAP + 'on = "node2"\n', MERGE)
        download = self.store.hold("get in/a")
        with self.impatient():
            self.start_host("node2")
            self.start_command("submit", "pipeline", *self.verb)
        self.await_request(download)
        outage = self.store.fail("", "ExpiredToken")
        download.end("ExpiredToken")
        self.assertIn("ExpiredToken", self.assert_ends("submit", 5))
        outage.end()
        self.fanmill("pipeline", "wait")
        self.assertEqual((self.take_runs(), self.take_products()), ("map:a merge", texts))

    def test_a_restart_during_an_outage_keeps_the_finished_tasks(self):
        texts = self.sources("a", "b")
        self.define(MAP, MERGE)
        copy = self.store.hold("copy out/b")
        with self.impatient():
            self.fanmill("pipeline", "submit")
            self.await_request(copy)
            self.kill_driver()
            outage = self.store.fail("list", "ExpiredToken")
            self.fanmill("pipeline", "wait", code=5)
        outage.end()
        self.fanmill("pipeline", "wait")
        self.assertEqual((self.take_runs(), self.take_products()), ("map:a map:b merge", texts))

    def assert_survives(self, overwrite):
        self.sources("a")
        self.start_host("node2")
        self.define(MAP + 'on = "node1"\n', MERGE + 'on = "node2"\n')
        download = self.store.hold("get out/a")
        self.fanmill("pipeline", "submit")
        self.await_request(download)
        overwrite(self.store.prefix + "out/a", long("b").encode())
        download.end()
        self.assertIn("out/a", self.fanmill("pipeline", "wait", code=1).stderr)
        self.assertEqual(self.take_runs(), "map:a")
        self.assertEqual(self.pipeline(), "map:a merge")
        self.assertEqual((self.work / "result").read_text(), long("a"))

    def test_a_host_checks_the_hash_of_a_product(self):
        def overwrite(key, data):
            second = int(time.time())
            self.until(lambda: int(time.time()) > second)
            self.store.bucket.put(key, data)

        self.assert_survives(overwrite)

    @rig.fake_only
    def test_the_next_run_repairs_a_product_that_has_other_bytes_but_its_version(self):
        bucket = self.store.bucket
        self.assert_survives(lambda key, data: bucket.put(key, data, at=bucket.find(key).time))

    def test_cancel_ends_the_wait_for_the_store(self):
        self.sources("a")
        self.define(MAP)
        outage = self.store.fail("copy out/a", "ExpiredToken")
        self.fanmill("pipeline", "submit")
        self.await_request(outage)
        self.fanmill("pipeline", "cancel")
        self.fanmill("pipeline", "wait", code=3)


if __name__ == "__main__":
    harness.main()
