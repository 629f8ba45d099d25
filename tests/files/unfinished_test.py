"""The readers write the checkpoints and the files of stopped tasks. R293"""
import signal

from support import harness
from support.files import FilesTest

# It saves each new text of ~/step in its checkpoint, and ends with the exit code in ~/end.
TRAIN = ("echo log > log; until [ -s ~/end ]; do "
         "if ! cmp -s ~/step out/state; then cp ~/step new; mv new out/state; fi; sleep .01; done; "
         "exit $(cat ~/end)")
SAVES = ("--checkpoint", "out/state", "--checkpoint-every", "100ms", "--send", ".",
         "--return", "out/", "--return-failed", "log")


class UnfinishedTest(FilesTest):
    needs_hiding = False

    def setUp(self) -> None:
        super().setUp()
        self.start_host("far")
        self.write("train.sh", TRAIN)
        (self.folder / "step").write_text("one")

    def await_checkpoint(self, text: str) -> None:
        (self.folder / "step").write_text(text)
        self.until(lambda: self.fanmill("fetch", "last", "--to", "../peek", code=None)
                   and self.tree("../peek").get("out/state") == text.encode())

    def test_fetch_follows_a_task_and_its_result_replaces_the_checkpoint(self) -> None:
        self.write("out/state", "sent")
        self.fanmill("exec", "--detach", *SAVES, "sh", "train.sh")
        for text in "one", "two":
            self.await_checkpoint(text)
            self.assertRegex(self.fanmill("fetch", 1).stdout,
                             r"^task 1\.1: checkpoint of attempt 1, \S+ old, 3 .*\n$")
            self.assertEqual(self.tree("out"), {"state": text.encode()})
        self.await_checkpoint("three")
        self.start_command("results", "results", "--return-to", ".", 1)
        self.until(lambda: self.tree("out")["state"] == b"three")
        self.await_checkpoint("four")
        (self.folder / "end").write_text("0")
        self.assert_ends("results")
        self.assertEqual((self.tree("out"), self.tree(".fanmill/replaced")),
                         ({"state": b"four"}, {"out/state": b"sent"}))
        self.assertIn("has succeeded", self.fanmill("fetch", 1, code=1).stderr)

    def test_a_cancel_or_a_failure_leaves_the_files_and_a_retry_accepts_them(self) -> None:
        self.start_command("submit", "submit", "--wait", *SAVES, "sh", "train.sh", ":::", 1)
        self.await_checkpoint("one")
        self.fanmill("cancel", 1)
        self.assertIn("wrote the files of 1 unfinished task", self.assert_ends("submit", 3))
        self.assertEqual((self.tree()["log"], self.tree("out")), (b"log\n", {"state": b"one"}))
        self.start_command("retry", "retry", "--wait", "--cancelled", 1)
        self.await_checkpoint("two")
        (self.folder / "end").write_text("7")
        self.assert_ends("retry", 1)
        self.assertEqual(self.tree("out"), {"state": b"two"})
        self.assertFalse((self.work / ".fanmill").exists())
        self.fanmill("results", "--latest", "--return-to", "../latest", 1, code=1)
        self.fanmill("fetch", "--to", "../fetched", 1)
        for folder in "../latest/out", "../fetched/out":
            self.assertEqual(self.tree(folder), {"state": b"two"})

    def test_ctrl_c_leaves_the_files_of_exec(self) -> None:
        self.start_command("exec", "exec", *SAVES, "sh", "train.sh")
        self.await_checkpoint("one")
        self.parts["exec"].send_signal(signal.SIGINT)
        self.until(lambda: self.parts["exec"].poll() is not None)
        self.assertEqual((self.tree()["log"], self.tree("out")), (b"log\n", {"state": b"one"}))

    def test_fetch_explains_why_it_has_nothing(self) -> None:
        self.fanmill("submit", "--hold", *SAVES, "true", ":::", 1)
        self.assertIn("no checkpoint has been saved yet", self.fanmill("fetch", 1, code=1).stderr)
        self.fanmill("cancel", 1)
        self.assertIn("was saved before the end", self.fanmill("fetch", "1.1", code=1).stderr)
        self.fanmill("results", "--return-to", ".", 1, code=3)
        self.assertIn("has no task 2", self.fanmill("fetch", "1.2", code=2).stderr)
        self.wait("false", ":::", 1, code=1)
        self.assertIn("has no --checkpoint", self.fanmill("fetch", 2, code=1).stderr)


if __name__ == "__main__":
    harness.main()
