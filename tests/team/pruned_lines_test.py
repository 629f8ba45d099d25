"""`prune` deletes the error lines of tasks, which may show a token. R109"""
import contextlib
import sqlite3

from rig import TeamTest
from support import harness
from support.cluster import SERVERS

TOKEN = "hush-hush"


class PrunedLines(TeamTest):
    def fail_with(self, line: str) -> None:
        self.env["LINE"] = line
        self.fanmill("submit", "--wait", "--secret=LINE", "--array=1-3", "--shell",
                     "echo $LINE >&2; exit 7 # {}", code=1)
        del self.env["LINE"]

    def views(self, batch: int) -> str:
        self.fanmill("report", "--html", "page.html", batch)
        return (self.folder / "page.html").read_text() + "".join(
            self.fanmill(command, *form, batch, code=None).stdout
            for command in ("status", "report") for form in ([], ["--json"]))

    def count_checkpoints(self) -> int:
        with contextlib.closing(sqlite3.connect(self.folder / "state/sink/ledger.db")) as ledger:
            return int(ledger.execute("SELECT count(*) FROM checkpoints").fetchone()[0])

    def assert_only_the_token_is_gone(self) -> None:
        self.fanmill("exec", "true")  # The sink has then committed all earlier changes.
        self.assertFalse(TOKEN in self.views(1))
        self.assertIn("exit code 7", self.fanmill("status", 1, code=None).stdout)
        self.assertIn("harmless", self.fanmill("status", 2, code=None).stdout)

    def check_prune(self, after_log: str = "") -> None:
        self.fail_with(TOKEN)
        self.fail_with("harmless")
        self.until(lambda: after_log in self.log("sink"))
        self.submit("head", "-c", "65M", ":::", "/dev/zero")
        self.fanmill("wait", 3)
        self.until(self.count_checkpoints)
        self.assertTrue(TOKEN in self.views(1))
        self.fanmill("prune", 1, 3)
        self.assert_only_the_token_is_gone()
        self.assertEqual(self.backup_files_with(TOKEN.encode()), [])
        self.restart("sink")
        self.assert_only_the_token_is_gone()

    def test_no_view_and_no_backup_has_a_pruned_line(self) -> None:
        self.check_prune()
        for role in SERVERS:
            self.kill(role)
        self.fanmill("restore", "--state", "restored", "backup")
        for role in SERVERS:
            self.start_server(role, state="restored")
        self.assert_only_the_token_is_gone()

    def test_a_backup_lacks_the_rows_that_the_sink_has_yet_to_delete(self) -> None:
        self.fail_with(TOKEN)
        with contextlib.closing(sqlite3.connect(self.folder / "state/sink/ledger.db")) as ledger:
            rows = ledger.execute("SELECT * FROM rows WHERE batch = 1").fetchall()
            self.fanmill("prune", 1)
            self.fanmill("exec", "true")
            self.kill("sink")
            with ledger:
                ledger.executemany("REPLACE INTO rows VALUES(?, ?, ?, ?, ?)", rows)
                ledger.execute("REPLACE INTO forgetting VALUES(1, ?, 0)", [max(rows)[0]])
        self.assertEqual(self.backup_files_with(TOKEN.encode()), [])

    def test_prune_also_deletes_a_line_that_has_outlasted_its_results(self) -> None:
        self.kill("sink")
        self.start_server("sink", "--keep", "1")
        self.check_prune(after_log="deleting the results of batch 1,")


if __name__ == "__main__":
    harness.main()
