"""Kills, cancels, pauses, drains and shutdowns in the middle of a transfer. R177, R181, R183"""
import signal

from support import harness
from support.files import MIB, FilesTest, noise
from support.proxy import DOWN, UP

SIZE = 4 * MIB
COPY = "echo | cat - {} > out"  # The store would already have the pieces of an exact copy.


class InterruptTest(FilesTest):
    def setUp(self):
        super().setUp()
        self.start_host("node1")
        self.data = self.write("../../data", self.write("in", noise(SIZE)))

    def hold_fetch(self):
        """Starts batch 1, whose only task waits for the rest of its file."""
        self.gate.shut(DOWN)
        self.submit("--send", "{}", "--return", "out", "--shell", COPY, ":::", "in")
        self.until(lambda: self.gate.holds)

    def hold_upload(self):
        """Starts batch 1, whose only task has ended and has sent a part of its file."""
        self.gate.shut(UP)
        self.submit("--return", "out", "--shell", COPY, ":::", self.folder / "data")
        self.until(lambda: self.gate.holds)

    def assert_whole(self, *options):
        self.gate.open()
        self.fanmill("wait", 1)
        self.fanmill("results", "--return-to", "target", *options, 1)
        self.assertEqual(self.tree("target"), {"out": b"\n" + self.data})

    def assert_nothing_is_left(self):
        self.await_no_folders()
        self.until(lambda: not list(self.cache.glob("files/*.part")))

    def test_each_of_the_four_transfers_continues_after_a_kill_of_the_sink(self):
        self.gate.shut(UP)
        self.start_command("submit", "submit", "--wait", "--send", "{}", "--return", "out",
                           "--shell", COPY, ":::", "in")
        for way in (DOWN, UP, DOWN, None):
            self.until(lambda: self.gate.holds)
            self.assertNotIn("out", self.tree())
            self.kill("sink")
            self.gate.cut()
            if way is not None:
                self.gate.shut(way)
            self.start_server("sink")
        self.assert_ends("submit")
        self.assertEqual(self.tree()["out"], b"\n" + self.data)

    def test_the_next_worker_replaces_what_a_killed_one_has_left(self):
        self.hold_fetch()
        self.kill_host("node1")
        self.assertEqual(self.entries(), [])
        self.gate.cut()
        self.gate.shut(UP)
        self.start_host("node2", host="node1")
        self.until(lambda: self.gate.holds)
        self.kill_host("node2")
        self.start_host("node3", host="node1")
        self.assert_whole()
        self.assert_nothing_is_left()

    def test_no_result_counts_before_its_files_and_other_tasks_pass(self):  # R183
        self.hold_upload()
        self.assertEqual(self.wait("--cwd", "/", "echo", ":::", "small").stdout, "small\n")
        self.fanmill("wait", "--timeout", "100ms", 1, code=4)
        self.assert_whole()

    def test_the_next_reader_deletes_the_temporary_file_of_a_killed_one(self):
        self.hold_upload()
        self.gate.open()
        self.gate.shut(DOWN)
        self.fanmill("wait", 1)
        self.start_command("reader", "results", "--return-to", "target", 1)
        self.until(lambda: self.gate.holds)
        self.kill("reader")
        [temporary] = self.tree("target")
        self.assertNotEqual(temporary, "out")
        self.assert_whole()

    def test_transfers_pass_a_relay_with_the_key_and_survive_its_kill(self):
        self.fanmill("drain", "node1")
        gateway = self.other_address(2)
        relay = ("relay", "fanmill-relay", "--listen", gateway)
        self.start(*relay)
        self.start_host("node2", "--controller", gateway)
        self.hold_fetch()
        self.kill("relay")
        self.start(*relay)
        self.assert_whole("--controller", gateway)

    def test_a_cancel_does_not_wait_for_a_fetch(self):
        self.hold_fetch()
        self.fanmill("cancel", 1)
        self.assert_nothing_is_left()

    def test_a_cancel_does_not_wait_for_an_upload(self):
        self.hold_upload()
        self.fanmill("cancel", 1)
        self.assert_nothing_is_left()
        self.fanmill("results", "--return-to", "target", 1, code=3)
        self.assertEqual(self.tree("target"), {})

    def test_a_cancel_of_one_task_does_not_wait_for_its_transfer(self):
        for batch, hold in enumerate((self.hold_fetch, self.hold_upload), 1):
            self.write("../../data", noise(SIZE))
            hold()
            self.fanmill("cancel", f"{batch}.1")
            [task] = self.results("results", batch, code=None)
            self.assertEqual(task["status"], "cancelled")
            self.assert_nothing_is_left()
            self.gate.cut()

    def test_a_cancel_or_a_signal_ends_a_submit_that_sends(self):
        for batch, path in enumerate(("in", "{}"), 1):
            self.gate.shut(UP)
            self.write("in", noise(SIZE))
            submit = self.start_command(f"s{batch}", "submit", "--send", path, "true", ":::", "in")
            self.until(lambda: self.gate.holds)
            if path == "in":
                submit.send_signal(signal.SIGINT)
                self.assert_ends("s1", -signal.SIGINT)
            else:
                self.fanmill("cancel", batch)
                self.gate.open()
                self.assert_ends("s2", 3)
            self.fanmill("wait", batch, code=3)
            self.gate.cut()

    def test_a_pause_ends_a_fetch_and_lets_an_upload_finish(self):
        self.hold_fetch()
        self.fanmill("pause", 1)
        self.until(lambda: not list(self.cache.glob("files/*")))
        self.gate.cut()
        self.write("../../data", noise(SIZE))
        self.hold_upload()
        self.fanmill("pause", 2)
        self.gate.open()
        self.fanmill("wait", 2)
        self.fanmill("resume", 1)
        self.assert_whole()

    def test_a_drain_gives_back_a_task_that_waits_for_its_files(self):
        self.hold_fetch()
        self.fanmill("drain", "node1")
        self.assert_ends("node1")
        self.assertEqual(list(self.cache.glob("*/*")), [])
        self.start_host("node2")
        self.assert_whole()

    def test_a_drain_waits_for_an_upload(self):
        self.hold_upload()
        self.start_command("drain", "drain", "node1")
        self.until(lambda: "draining" in self.fanmill("status").stdout)
        self.assert_whole()
        self.assert_ends("node1")

    def test_a_shutdown_ends_a_fetch_and_an_upload(self):
        self.start_host("node2")
        self.write("../../data", noise(SIZE))
        self.hold_fetch()
        self.hold_upload()
        self.fanmill("shutdown", "--now")
        for name in ("node1", "node2"):
            self.assert_ends(name)
        self.assertEqual(list(self.cache.glob("[!k]*/*")), [])
        self.assertTrue(list(self.cache.glob("kept/*/task-1/*")))  # R291


if __name__ == "__main__":
    harness.main()
