"""A task of --after-any learns the outcome of the earlier batches. R278"""
import re
import shlex
import subprocess
import sys

from rig import TeamTest
from support import harness
from support.cluster import SERVERS
from support.harness import PATIENCE_S, ROOT

PRINT = "echo ${FANMILL_OUTCOME-unset}"
FUNCTION = """
import os, fanmill
with fanmill.connect() as cluster:
    for earlier in 1, 2:
        print(*cluster.map(os.getenv, ["FANMILL_OUTCOME"], after_any=earlier))
"""


class Notification(TeamTest):
    def outcome(self, *options: object) -> str:
        return str(self.fanmill("exec", *options, "sh", "-c", PRINT).stdout.strip())

    def test_each_way_gets_the_outcome(self) -> None:
        sbatch = ("as-slurm", "sbatch", "--wait")
        self.fanmill(*sbatch, "--wrap", "true")
        failed = self.fanmill(*sbatch, "--parsable", "--wrap", "false", code=1).stdout.strip()
        self.env["FANMILL_OUTCOME"] = "of the caller"
        self.fanmill(*sbatch, "-d", f"afterany:{failed}", "-o", "out", "--wrap", PRINT)
        self.assertEqual((self.folder / "out").read_text(), "failed\n")
        self.assertEqual(self.outcome("-u", "--after-any=1"), "done")
        self.assertEqual(self.outcome("--after=1"), "unset")
        for words in (("submit", "--after-any=1,2", "--shell", PRINT + "; exit {}", ":::", 1),
                      ("retry", "last")):
            done = self.fanmill(words[0], "--wait", *words[1:], code=1)
            self.assertEqual(done.stdout, "failed\n")
        self.assertEqual(subprocess.check_output([sys.executable, "-c", FUNCTION], text=True, env={
            **self.env, "PYTHONPATH": str(harness.BUILD / "python")}, cwd=self.folder,
            timeout=PATIENCE_S), "done\nfailed\n")

    def test_only_the_named_batches_count(self) -> None:
        self.fanmill("submit", "--wait", "ls", ":::", "input", code=1)
        (self.folder / "input").touch()
        self.fanmill("retry", "--wait", 1)
        self.assertEqual(self.outcome("--after=1"), "unset")
        self.assertEqual(self.outcome("--after=1", "--after-any=2"), "done")
        self.assertEqual(self.outcome("--after-any=1"), "failed")

    def test_the_outcome_outlasts_a_prune_and_a_restart(self) -> None:
        self.fanmill("cancel", self.submit("--hold", "true", ":::", 1))
        self.submit("--after-any=1", "--shell", PRINT + " >>seen; sleep {}",
                    ":::", 600)
        seen = self.folder / "seen"
        self.until(lambda: seen.exists() and seen.read_text())
        self.fanmill("prune", 1)
        self.restart(*SERVERS)
        self.assertEqual(self.outcome("--after-any=1"), "cancelled")
        self.kill("node1")
        self.start_worker("node2", 1)
        self.until(lambda: seen.read_text().count("\n") == 2)
        self.assertEqual(seen.read_text(), "cancelled\n" * 2)

    def test_the_line_of_the_guide_needs_no_folder_and_stores_no_variable(self) -> None:
        guide = (ROOT / "docs/TEAM.md").read_text()
        line, = re.findall(r"fanmill (exec .*--after-any 2 .*)", guide)
        notify = self.folder / "project/notify"
        notify.parent.mkdir()
        notify.write_text(f"#!/bin/sh\n{PRINT}\n")
        notify.chmod(0o755)
        self.join("guest")
        with self.acting_as("guest"):
            self.env["API_TOKEN"] = "hush-hush"
            for _ in range(2):
                self.submit("--hold", "--secret", "API_TOKEN", "false", ":::", 1)
            self.fanmill(*shlex.split(line), cwd=notify.parent)
            notify.parent.rename(self.folder / "hidden")
            self.fanmill("start", 2)
            self.assertEqual(self.fanmill("results", 3).stdout, "failed\n")
        self.assertEqual(self.backup_files_with(b"hush-hush"), [])


if __name__ == "__main__":
    harness.main()
