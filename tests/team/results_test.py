"""Colleagues share a small sink. R230, R231"""
import rig
from support import harness


class SharedSinkTest(rig.TeamTest):
    slots = 0

    def setUp(self):
        super().setUp()
        # The results of a paused batch fill this spool.
        self.start_worker("node1", 2, "--spool-bytes", "1M")
        self.until(lambda: "node1" in self.fanmill("status", code=None).stdout)
        self.join("ann")
        self.join("bob")

    def start_server(self, role, *options):
        super().start_server(role, *options, *(("--disk", "32M") if role == "sink" else ()))

    def run_as(self, name, *words, code=0):
        with self.acting_as(name):
            return self.fanmill(*words, code=code)

    def test_a_ticket_prunes_only_its_batches_and_readers_learn_the_sender(self):
        self.run_as("ann", "submit", "--wait", "--share", "echo", ":::", "one")
        (self.folder / "input").write_bytes(bytes(100_000))
        self.run_as("ann", "submit", "--hold", "--send", "input", "echo", ":::", "two")
        self.run_as("ann", "cancel", 2)
        self.run_as("ann", "results", 2, code=3)
        self.restart("sink")
        self.assertIn("belongs to ann", self.run_as("bob", "prune", 1, code=5).stderr)
        self.assertEqual(self.run_as("bob", "results", 1).stdout, "one\n")
        self.run_as("ann", "prune", 1, 2)
        self.run_as("ann", "exec", "true")  # The deletions are durable after this result.
        self.restart("sink")
        self.assertIn("ann prunes the results of batch 1", (self.folder / "sink.log").read_text())
        self.assertIn("deleted by ann", self.run_as("bob", "results", 1, code=5).stderr)

    def test_a_colleagues_read_does_not_expose_results_to_deletion(self):
        words = ("--shell", "head -c {} /dev/zero", ":::")
        self.run_as("ann", "submit", "--share", *words, "13M")
        self.run_as("bob", "results", 1)
        for _ in range(2):
            self.run_as("bob", "submit", "--wait", *words, "11M")
        self.assertEqual(len(self.run_as("ann", "results", 1).stdout), 13 << 20)

    def flood(self, *words):
        """Fills the sink with batch 2 of one owner, and runs small tasks of the other."""
        self.run_as("bob", "exec", "true")
        self.run_as("ann", "submit", "--array", "1-16", *words)
        self.until(lambda: "kept for other owners" in self.fanmill("status", 2).stdout)
        self.assertEqual(self.run_as("bob", "exec", "echo", "hi").stdout, "hi\n")
        done = self.run_as("bob", "submit", "--wait", "--return", "{}", "--shell",
                           "head -c 50000 /dev/urandom >{}; head -c 200000 /dev/zero", ":::", "b")
        self.assertEqual((len(done.stdout), (self.folder / "b").stat().st_size), (200_000, 50_000))

    def test_outputs_leave_space_for_a_colleague(self):
        self.flood("--shell", ": {}; head -c 3M /dev/zero")
        self.assertEqual(len(self.run_as("ann", "results", 2).stdout), 48 << 20)

    def test_returned_files_leave_space_for_a_colleague(self):
        self.flood("--return", "{}", "--shell", "head -c 3M /dev/urandom >{}")
        self.run_as("ann", "results", "--return-to", "out", 2)
        sizes = [file.stat().st_size for file in (self.folder / "out").iterdir()]
        self.assertEqual(sizes, [3 << 20] * 16)


if __name__ == "__main__":
    harness.main()
