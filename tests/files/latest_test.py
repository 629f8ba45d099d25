"""`results --latest` joins a batch and its retries. R190"""
import json

from support import harness
from support.files import FilesTest

# A task fails until the round has reached its value, and waits while the file `hold` exists.
SCRIPT = ('r=$(cat ~/round); while [ -e ~/hold ]; do sleep .01; done; '
          'echo {#}:$r | tee out{#} log{#}; [ $r -ge {} ]')


class LatestTest(FilesTest):
    needs_hiding = False

    def setUp(self) -> None:
        super().setUp()
        self.start_host("far", slots=2)
        (self.folder / "round").write_text("1")
        self.fanmill("submit", "--return", "out{#}", "--return-failed", "log{#}", "--shell", SCRIPT,
                     ":::", 2, 1, 3, 1, 9)
        self.fanmill("wait", 1, code=1)

    def retry(self, number: int, *words: str) -> None:
        (self.folder / "round").write_text(str(number))
        self.fanmill("retry", *words)

    def test_each_output_option_gets_the_latest_result_of_each_task(self) -> None:
        alone = self.fanmill("results", "--latest", "-k", 1, code=1).stdout
        self.assertEqual(alone.split(), [f"{task}:1" for task in range(1, 6)])
        for number in 2, 3:
            self.retry(number, "last")
            self.fanmill("wait", number, code=1)
        self.assertIn("fanmill results --latest 1", self.fanmill("results", 1, code=1).stderr)
        done = self.fanmill("results", "--latest", "-k", "--tag", "--joblog", "../jobs",
                            "--return-to", ".", "last", code=1)
        self.assertEqual(done.stdout, "2\t1:2\n1\t2:1\n3\t3:3\n1\t4:1\n9\t5:3\n")
        self.assertRegex(done.stderr, r"(?s)1 of 5 tasks failed.*: fanmill retry 3\n")
        self.assertEqual(self.tree(), {"out1": b"1:2\n", "out2": b"2:1\n", "out3": b"3:3\n",
                                       "out4": b"4:1\n", "log5": b"5:3\n"})
        rows = sorted(row.split("\t") for row in (self.work / "../jobs").read_text().splitlines())
        self.assertEqual([(row[0], row[6]) for row in rows[:5]], list(zip("12345", "00001")))
        self.assertIn("tee out3", rows[2][8])
        failed = json.loads(self.fanmill("results", "--latest", "--failed", "--json", "-k", 1,
                                         code=1).stdout)
        self.assertEqual((failed["task"], failed["stdout"]), (5, "5:3\n"))
        self.fanmill("results", "--latest", "--results", "../some", "3.2-3")
        some = {path: text for path, text in self.tree("../some").items() if path.endswith(".out")}
        self.assertEqual(some, {"000/000002.out": b"2:1\n", "000/000003.out": b"3:3\n"})
        self.assertIn("has no task 6", self.fanmill("results", "--latest", "1.6", code=2).stderr)

    def test_it_waits_for_a_retry_and_falls_back_after_its_cancel(self) -> None:
        (self.folder / "hold").touch()
        for batch, ending, code in ((2, "5:1", 1), (3, "5:9", 0)):
            self.retry(9, "1")
            self.start_command("latest", "results", "--latest", "-k", 1)
            if code:
                self.fanmill("cancel", batch)
            else:
                (self.folder / "hold").unlink()
            self.assertIn(f"4:1\n{ending}\n", self.assert_ends("latest", code))


if __name__ == "__main__":
    harness.main()
