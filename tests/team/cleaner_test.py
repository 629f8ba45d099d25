"""systemd-tmpfiles deletes nothing that a process needs, and no only copy."""
import pathlib
import re
import subprocess
import sys
import unittest

from fleet_rig import SSH
from support import harness
from support.cleaner import HAS_CLEANER, clean
from support.sandbox import SandboxTest

EXECUTOR = """
import sys, fanmill
with fanmill.Executor(1, cluster=fanmill.connect() if sys.argv[1] == "shared" else None) as pool:
    for _ in range(2):
        print(pool.submit(len, bytes(3 << 20)).result(), flush=True)
        sys.stdin.readline()
"""


@unittest.skipUnless(HAS_CLEANER, "there is no systemd-tmpfiles")
class Cleaner(SandboxTest):
    def setUp(self) -> None:
        super().setUp()
        self.tmp = self.folder / "tmp"
        self.tmp.mkdir()
        self.env.update(TMPDIR=str(self.tmp), FANMILL_STATE=f"{self.tmp}/state",
                        FANMILL_CACHE=f"{self.tmp}/cache", MOCK_HOMES=str(self.folder),
                        MOCK_HOME="home", MOCK_CLIENT="127.0.0.1",
                        PYTHONPATH=f"{harness.BUILD}/python")
        self.task = (f"mkdir res; echo 1 >res/early; touch {self.folder}/began; "
                     f"until [ -e {self.folder}/go ]; do sleep 0.05; done; echo 2 >res/late")
        (self.folder / "pipeline.toml").write_text(
            f'[[stage]]\nname = "long"\nreturn = "res"\nrun = "{self.task}"\n')

    def up(self, *words: str) -> None:
        self.addCleanup(self.fanmill, "down", "--now", code=None)
        self.fanmill("up", "--port", "0", "--durability", "os", "--slots", "1", *SSH, *words)

    def assert_survive(self, *patterns: str) -> None:
        files: list[pathlib.Path] = []
        for pattern in patterns:
            found = [path for path in self.tmp.glob(pattern)
                     if path.is_file() and path.suffix != ".new"]
            self.assertTrue(found, pattern)
            files += found
        clean(self.tmp)
        self.assertEqual([path for path in files if not path.exists()], [])

    def check_long_task(self, *words: str) -> None:
        if words[0] != "pipeline":
            words += "--return", "res", "--shell", self.task + " # {}", ":::", "x"
        client = self.start("client", "fanmill", *words)
        self.until((self.folder / "began").exists)
        self.assert_survive("**/*")
        (self.folder / "go").touch()
        self.assertEqual(client.wait(harness.PATIENCE_S), 0, self.logs())
        self.assertEqual({path.name for path in self.folder.glob("res/*")}, {"early", "late"})

    def test_a_cluster_with_a_host(self) -> None:
        self.up("node1", "--host-dir", str(self.tmp), "--cache", f"{self.tmp}/cache")
        self.check_long_task("submit", "--wait")
        self.fanmill("down")

    def test_a_run(self) -> None:
        self.check_long_task("run")

    def test_a_temporary_cluster(self) -> None:
        (self.folder / "hosts").write_text(f"node1 cache={self.tmp}/cache\n")
        self.check_long_task("run", *SSH, "--hosts", "hosts")

    def test_a_local_pipeline(self) -> None:
        self.check_long_task("pipeline", "run")

    def test_executors(self) -> None:
        self.up()
        kinds = "private", "shared"
        for kind in kinds:
            self.start(kind, sys.executable, "-c", EXECUTOR, kind, stdin=subprocess.PIPE)
        self.until(lambda: all(str(3 << 20) in self.log(kind) for kind in kinds))
        folders = set(self.tmp.glob("fanmill-*"))
        self.assert_survive("fanmill-*/state/*/*.db")
        self.assertEqual([any(folder.iterdir()) for folder in folders], [True, True])
        # The cleaner must be free to delete what a killed program leaves.
        self.assertFalse([path for path in self.tmp.glob("fanmill-*/state/*/*")
                          if path.stat().st_mode & 0o1000])
        for kind in kinds:
            self.parts[kind].communicate(timeout=harness.PATIENCE_S)
            self.assertEqual(self.parts[kind].returncode, 0, self.logs())

    def test_a_stopped_cluster_with_its_pipeline_and_its_tickets(self) -> None:
        if not re.match("(/var)?/tmp/", str(self.tmp.resolve())):
            self.skipTest("TMPDIR is neither in /tmp nor in /var/tmp")
        self.up()
        self.fanmill("invite", "ben")
        output = self.fanmill("submit", "--wait", "seq", ":::", 500000).stdout
        self.fanmill("pipeline", "submit")
        self.until((self.folder / "began").exists)
        self.fanmill("down", "--now")
        self.assert_survive("state/*/*.db", "state/*/*-large/*", "state/*/identity", "state/people",
                            "state/kept.key", "state/settings", "state/pipelines/*/*")
        (self.folder / "go").touch()
        self.up()
        self.assertEqual(self.fanmill("results", 1).stdout, output)
        self.fanmill("pipeline", "wait")

    def test_a_killed_run(self) -> None:
        self.start("run", "fanmill", "run", "--return", "res", "--shell", self.task + " # {}",
                   ":::", "x")
        self.until((self.folder / "began").exists)
        self.kill("run")
        self.until(lambda: "running" not in self.fanmill("continue", "--list").stdout)
        self.assert_survive("state/run/**/*")
        (self.folder / "go").touch()
        self.fanmill("continue")

    def test_undelivered_results(self) -> None:
        (self.folder / "hosts").write_text(f"node1 cache={self.tmp}/cache\n")
        for name, way in ("here", ()), ("there", (*SSH, "--hosts", "hosts")):
            (self.folder / name).symlink_to("..")  # No file returns through this link.
            self.fanmill("run", *way, "--return", "*/file", "--shell", "mkdir {}; echo 1 >{}/file",
                         ":::", name, code=None)
        self.assert_survive("cache/kept/*/*.undelivered/**/file", "fanmill-undelivered-*/**/file")


if __name__ == "__main__":
    harness.main()
