"""`fanmill report --html` and `fanmill run --report html` with real tasks.

  html_report_test.py FOLDER_OF_THE_PROGRAMS
"""
import html
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from support import harness
from support.harness import until

BIN = os.path.abspath(sys.argv[1])
PATIENCE_S = 90
FAILS_ON_BAD = 'case {} in bad*) echo "cannot read" {} >&2; exit 3;; esac'


class PageTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.page = self.folder / "page.html"
        self.env = {"PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(self.folder)}

    def fanmill(self, *words, code=0):
        done = subprocess.run(["fanmill", *words], env=self.env, cwd=self.folder, input="",
                              capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def text(self):
        """Returns the words of the page, which must be private."""
        self.assertEqual(self.page.stat().st_mode & 0o777, 0o600)
        body = re.search("<body>(.*)</main>.*</html>\n$", self.page.read_text(), re.DOTALL)[1]
        return html.unescape(re.sub("<[^>]*>", "", body)).replace("\u00a0", " ")


class RunTest(PageTest):
    def test_the_page_groups_failures_and_replaces_a_public_file(self):
        self.page.write_text("old" * 100_000)
        self.page.chmod(0o644)
        self.fanmill("run", "--report", "html", "--report-file", self.page, "--retries", "0",
                     "--shell", FAILS_ON_BAD, ":::", "good", "bad<b>", "bad-two", code=1)
        for words in ("2 of 3 tasks failed", "for 1 cause", "cannot read {}", "bad<b>, bad-two",
                      FAILS_ON_BAD):
            self.assertIn(words, self.text())
        self.assertIn("data-rows=", self.page.read_text())

    def test_a_resumed_run_has_no_timeline_but_a_new_round_has_one(self):
        self.fanmill("run", "--report", "html", "--report-file", self.page, "--retries", "0",
                     "-j", "1", "--halt", "soon,fail=1", "--shell", FAILS_ON_BAD,
                     ":::", "good", "bad-one", "last", code=3)
        # The run may halt before it has read its last value.
        self.assertRegex(self.text(), "Halted after .*: 1 of [23] tasks succeeded")
        self.fanmill("continue", code=1)
        self.assertIn("This run was resumed", self.text())
        self.assertNotIn("id=plot", self.page.read_text())
        self.fanmill("continue", "--failed", code=3)
        self.assertIn("1 of 1 task failed", self.text())
        self.assertIn("id=plot", self.page.read_text())

    def test_a_task_is_named_by_the_values_that_its_command_uses(self):
        self.fanmill("run", "--report", "html", "--report-file", self.page, "--expect", "{2}",
                     "false", "{1}", ":::", "a.jpg", "b.jpg", ":::", "3s", code=1)
        self.assertIn("a.jpg, b.jpg", self.text())

    def test_the_file_is_json_without_the_format(self):
        self.fanmill("run", "--report-file", self.page, "true", ":::", "a")
        self.assertEqual(json.loads(self.page.read_text())["ok"], 1)

    def test_the_format_needs_a_file(self):
        refusal = self.fanmill("run", "--report", "html", "true", ":::", "a", code=2).stderr
        self.assertIn("--report-file", refusal)


class ClusterTest(PageTest):
    def report(self, batch):
        self.fanmill("report", "--html", self.page, batch)
        return self.text()

    def await_report(self, batch, words):
        until(lambda: words in self.report(batch), self.text, PATIENCE_S)

    def test_the_page_follows_a_batch_until_its_results_are_deleted(self):
        self.addCleanup(self.fanmill, "down", "--now")
        self.fanmill("up", "--workers", "2", "--slots", "2", "--listen", "127.0.0.1:0",
                     "--durability", "os")
        batch = self.fanmill("submit", "--hold", "--retries", "0", "--shell",
                             FAILS_ON_BAD + "; [ {} != long ] || sleep 600",
                             ":::", "good", "bad-one", "long").stdout.strip()
        self.await_report(batch, "has not started")
        self.fanmill("start", batch)
        self.await_report(batch, "Still running: 2 of 3 tasks")
        self.fanmill("cancel", batch)
        self.await_report(batch, "Cancelled after")
        self.assertIn("bad-one", self.text())
        self.fanmill("prune", batch)
        self.await_report(batch, "the results were deleted")
        self.assertIn("exit code 3", self.text())

        self.fanmill("report", "--html", self.folder / "none" / "page.html", batch, code=5)
        self.fanmill("report", "--html", self.page, "--json", batch, code=2)
        self.fanmill("report", "--html", self.page, "99", code=2)
        self.assertIn("Cancelled after", self.text())


if __name__ == "__main__":
    harness.main(own_arguments=1)
