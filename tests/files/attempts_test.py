"""status, cancel and logs for a task with a checkpoint."""
import re

from support import harness
from support.files import FilesTest

TRAINING = "echo attempt $FANMILL_ATTEMPT; echo 12345 > state; exec sleep 1000"


class AttemptsTest(FilesTest):
    needs_hiding = False

    def test_status_shows_the_checkpoint_and_cancel_names_what_is_saved(self) -> None:
        self.start_host("node1")
        self.fanmill("exec", "--detach", "--checkpoint", "state", "--checkpoint-every", "1s",
                     "sh", "-c", TRAINING)
        line = r"task 1.1: attempt 1 on \S+ is running; its checkpoint has 6 bytes and is \S+ old"
        self.until(lambda: re.search(line, self.fanmill("status", 1).stdout))
        self.assertRegex(self.fanmill("cancel", 1).stderr,
                         r"\(fanmill logs 1.1\).*\(fanmill fetch 1\).*fanmill retry --cancelled 1")
        (task,) = self.objects("status", 1, "--json")[0]["attempts"]
        self.assertEqual((task["state"], task["checkpoint_bytes"]), ("", 6))
        self.assertEqual(self.fanmill("logs", 1, code=3).stdout, "attempt 1\n")


if __name__ == "__main__":
    harness.main()
