"""Tasks that call their own cluster."""
import subprocess

import fanmill
import rig
from functions import nest
from support import harness


class Nested(rig.LocalTest):
    def step(self, kind, peers=1, options=None):
        return [self.cluster.address, kind, str(self.folder), peers, options or {}]

    def assert_deadlock(self, *steps):
        values = list(self.cluster.map(nest, steps, return_exceptions=True, timeout=rig.LONG_S))
        failures = [value for value in values if value != [1]]
        self.assertTrue(failures)
        for failure in failures:
            self.assertRegex(str(failure), r"Error: batch \d+ can never run")

    def tearDown(self):
        rig.until(lambda: not any(phase in self.command("list").stdout
                                  for phase in ("forming", "running")))

    def test_a_call_fails_if_waiting_tasks_hold_all_slots(self):
        self.assert_deadlock(*[self.step("map", 2)] * 2)

    def test_a_wait_for_results_counts_too(self):
        self.assert_deadlock(*[self.step("results", 2)] * 2)

    def test_an_executor_fails_in_the_calls_of_an_executor(self):
        with fanmill.Executor(cluster=self.cluster) as pool:
            futures = [pool.submit(nest, self.step("executor", 2)) for _ in range(2)]
        errors = [future.exception() for future in futures if future.exception()]
        self.assertTrue(errors)
        for error in errors:
            self.assertRegex(str(error), r"batch \d+ can never run")

    def test_a_call_fails_at_the_third_level(self):
        self.assert_deadlock(self.step("deeper"))

    def test_a_call_fails_if_it_needs_the_slot_of_its_own_task(self):
        self.assert_deadlock(self.step("map", options={"cpus": 2}))

    def test_a_call_fails_if_its_task_holds_the_only_item_that_it_needs(self):
        worker = subprocess.Popen(["fanmill-worker", "--controller", self.cluster.address,
                                   "--slots", "2", "--offer", "licence=1", "--log-level", "error",
                                   "--no-key"])
        with worker:
            try:
                with self.assertRaisesRegex(fanmill.TaskFailed, "can never run"):
                    list(self.cluster.map(nest, [self.step("map", options={"need": "licence"})],
                                          need="licence", timeout=rig.LONG_S))
            finally:
                worker.terminate()

    def test_a_call_waits_for_a_task_that_has_only_submitted_a_batch(self):
        values = self.cluster.map(nest, [self.step("patient", 2), self.step("submit", 2)])
        self.assertEqual(list(values), [[1], f"{self.folder}/7"])

    def test_cancelling_a_task_cancels_the_calls_of_all_its_threads(self):
        outer = self.cluster.submit(nest, [self.step("thread")])
        inner = rig.text_of(self.folder / "pid")
        outer.cancel()
        self.assertEqual(self.cluster.batch(outer.id + 1).report().phase, "cancelled")
        self.assertFalse(rig.is_alive(inner))


if __name__ == "__main__":
    harness.main()
