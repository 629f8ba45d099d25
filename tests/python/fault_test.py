"""The client while parts of its cluster die."""
import itertools

import fanmill
import rig
from functions import same
from support import harness


class Faults(rig.Test):
    def setUp(self):
        super().setUp()
        self.parts = self.enterContext(rig.Parts(self.folder))
        self.cluster = self.enterContext(self.parts.connect())

    def test_map_survives_kill_9_of_each_role(self):
        for role in ("sink", "ventilator", "controller"):
            with self.subTest(role):
                values = []
                for value in self.cluster.map(same, range(10_000), ahead=1000):
                    values.append(value)
                    if value == 4500:
                        self.parts.kill(role)
                        self.parts.start(role)
                self.assertTrue(values == list(range(10_000)))

    def test_submit_and_inputs_survive_kill_9_of_the_ventilator(self):
        def items():
            yield from range(5000)
            self.parts.kill("ventilator")
            yield from range(5000, 10_000)
        with rig.on_log(self.restart_ventilator):
            batch = self.cluster.submit(same, items())
            self.assertEqual(len(list(batch.results())), 10_000)
            self.parts.kill("ventilator")
            results = sorted((r.task, r.input, r.value) for r in batch.results(inputs=True))
        self.assertTrue(results == [(n, n, n) for n in range(10_000)])

    def test_a_shutdown_ends_a_map(self):
        values = self.cluster.map(same, itertools.count(), ahead=10)
        next(values)
        rig.run("fanmill", "shutdown", "--now")
        with self.assertRaisesRegex(fanmill.Unavailable, "was shut down"):
            list(values)

    def restart_ventilator(self):
        if self.parts.running["ventilator"].poll() is not None:
            self.parts.start("ventilator")


if __name__ == "__main__":
    harness.main()
