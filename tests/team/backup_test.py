"""fanmill backup and fanmill restore, with the clusters of fanmill up. R238"""
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from support import harness
from support.cluster import ClusterTest
from support.harness import BUILD, PATIENCE_S

INDEX = "fanmill-backup.txt"
SEGMENT = "sink/ledger.db-large/000001"
NUMBERS = "".join(f"{number}\n" for number in range(1, 100_001))


def files_in(folder):
    return {str(path.relative_to(folder)): path.read_bytes()
            for path in folder.rglob("*") if path.is_file()}


def next_number(notices: str) -> int:
    return int(re.findall(r"the next batch gets the number (\d+)", notices)[0])


def flip(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


class BackupTest(ClusterTest):
    """Each test begins with a cluster whose batch 1 has a large output and a returned file."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.env = {"PATH": f"{BUILD}/bin:{os.environ['PATH']}", "HOME": str(self.folder),
                    "FANMILL_CACHE": str(self.folder / "cache")}
        self.parts = {}
        self.addCleanup(lambda: [self.kill(name) for name in list(self.parts)])
        self.copy = self.folder / "copy"
        self.use_state("first")
        self.fanmill("up", "--port", 0, "--slots", 3, "--durability", "os", "--no-restart")
        self.submit("--return", "out", "--shell", "seq {} | tee out", ":::", 100_000)
        self.fanmill("wait", 1)

    def use_state(self, name):
        self.state = self.folder / name
        self.env["FANMILL_STATE"] = str(self.state)
        self.addCleanup(self.fanmill, "down", "--now", "--state", self.state, code=None)

    def lose_machine(self):
        def has_ended(pid):
            with contextlib.suppress(OSError):
                return ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text()
            return True
        pids = [int(line.split()[0]) for line in (self.state / "pids").read_text().splitlines()]
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        self.until(lambda: all(map(has_ended, pids)))
        self.state.rename(f"{self.state}.lost")

    @contextlib.contextmanager
    def fault(self, folder, **settings):
        """Commands meet a fault of tests/chaos/diskfault.c below the folder."""
        before = self.env
        self.env = {**before, "LD_PRELOAD": str(BUILD / "bin/libdiskfault.so"),
                    "FAULT_DIR": str(folder),
                    **{f"FAULT_{name.upper()}": str(value) for name, value in settings.items()}}
        try:
            yield
        finally:
            self.env = before

    def assert_whole(self):
        self.assertTrue(self.fanmill("results", 1, "--return-to", "back").stdout == NUMBERS)
        self.assertTrue((self.folder / "back/out").read_text() == NUMBERS)
        self.fanmill("verify")

    def test_a_moved_backup_continues_on_an_empty_machine(self):
        for name in ("bob", "carol"):
            self.fanmill("invite", name)
        self.fanmill("revoke", "carol")
        self.submit("--clean-env", "--shell",
                    "touch began; until [ -e go ]; do sleep 0.1; done; echo {}", ":::", "continued")
        self.until((self.folder / "began").exists)
        key = (self.state / "cluster.key").read_bytes()
        (self.state / "ventilator/other").write_text("private")
        self.assertIn("saved 2 batches", self.fanmill("backup", "copy/").stderr)
        saved = files_in(self.copy)
        self.assertFalse({"pids", "machine", "ventilator/other"} & set(saved))
        for path in (self.copy, *self.copy.rglob("*")):
            self.assertEqual(path.stat().st_mode & 0o077, 0, path)
        self.assertEqual(self.submit("echo", ":::", "lost"), 3)
        self.lose_machine()

        subprocess.run("mkdir moved && tar -cC copy . | tar -xC moved && chmod -R a=rX moved",
                       shell=True, cwd=self.folder, check=True)
        self.fanmill("verify", "--state", "moved")
        self.use_state("second")
        notices = self.fanmill("restore", "moved").stderr
        self.assertIn("even with --no-rerun", notices)
        self.assertIn("these tickets are valid: bob\n", notices)
        self.assertEqual(files_in(self.folder / "moved"), saved)
        self.assertIn("--slots 3", self.fanmill("up").stderr)
        self.assertEqual((self.state / "cluster.key").read_bytes(), key)
        (self.folder / "go").touch()
        self.assertGreaterEqual(new := next_number(notices), 100_003)
        self.assertEqual(self.submit("--after", 2, "echo", ":::", "new"), new)
        self.fanmill("wait", f"1-{new}")
        self.assertEqual(self.fanmill("results", 2).stdout, "continued\n")
        self.assertEqual(self.fanmill("results", "last").stdout, "new\n")
        self.fanmill("results", 3, code=2)
        self.assert_whole()
        self.assertIn("3 batches", self.fanmill("prune", f"1-{new}", "--others").stderr)
        self.fanmill("down")

    def test_each_restore_of_a_stopped_cluster_skips_further_numbers(self):
        self.fanmill("up", "--keep-key")
        key = (self.state / "cluster.key").read_bytes()
        self.fanmill("down")
        for name in ("second", "third"):
            self.fanmill("backup", f"for-{name}")
            self.use_state(name)
            new = next_number(self.fanmill("restore", f"for-{name}").stderr)
        self.fanmill("up", "--port", 0)
        self.assertEqual((self.state / "cluster.key").read_bytes(), key)
        self.assertGreaterEqual(new, 200_002)
        self.assertEqual(self.submit("true", ":::", 1), new)
        self.assert_whole()

    def test_neither_a_backup_nor_its_restored_copy_disturbs_the_original(self):
        self.fanmill("backup", "copy")
        self.fanmill("restore", "copy", "--state", "second")
        for command in ("up", "down"):
            self.assert_refused(2, "is a backup", command, "--state", "copy")
            self.fanmill(command, "--state", "second", code=5)
        self.fanmill("verify", "--state", "copy")
        self.assert_whole()

    def test_two_restores_of_one_backup_give_out_different_job_ids(self) -> None:
        self.fanmill("backup", "copy")
        ids = set()
        for name in ("second", "third"):
            self.lose_machine()
            self.use_state(name)
            self.fanmill("restore", "copy")
            self.fanmill("up")
            ids |= {self.fanmill("as-slurm", "sbatch", "--hold", "--wrap", "true").stdout
                    for _ in range(2)}
        self.assertEqual(len(ids), 4, ids)

    def test_a_restored_copy_reaches_no_cluster_before_its_first_up(self) -> None:
        (self.folder / "ticket").touch(0o600)
        (self.folder / "ticket").write_text(self.fanmill("invite", "guest").stdout)
        address = (self.state / "address").read_text()
        self.fanmill("backup", "copy")
        self.use_state("second")
        self.fanmill("restore", "copy")
        self.assert_refused(5, "is a copy", "up")
        self.assertFalse((self.state / "address").exists())
        for line in ("prune --keep 0", "cancel 1", "shutdown --now", "submit true ::: 1", "list",
                     "invite bob", "drain worker-1", "join ticket", "prune --caches"):
            self.assert_refused(5, "is a restored copy", *line.split())
        self.assertIn("To fix: fanmill up", self.fanmill("doctor", code=None).stdout)
        library = subprocess.run([sys.executable, "-c", "import fanmill; fanmill.connect()"],
                                 env={**self.env, "PYTHONPATH": str(BUILD / "python")},
                                 capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertIn("is a restored copy", library.stderr)
        self.assertIn("only in the restored copy", self.fanmill("revoke", "guest").stderr)
        self.fanmill("backup", "again")
        self.assertEqual((self.folder / "again/address").read_text(), address)

        self.use_state("first")
        self.assert_whole()
        self.lose_machine()
        self.use_state("second")
        self.assertIn("no cluster is running", self.fanmill("down").stderr)
        self.fanmill("up")
        self.assertEqual((self.state / "address").read_text(), address)
        self.assertIn("revoked", self.fanmill("list", "--key", "ticket", code=5).stderr)
        self.assert_whole()

    def test_a_trial_runs_beside_the_original(self) -> None:
        self.fanmill("backup", "copy")
        self.use_state("trial")
        self.fanmill("restore", "copy")
        (self.state / "cluster.key").unlink()
        self.fanmill("up", "--fresh", "--workers", 0, "--port", 0)
        self.assert_whole()
        self.fanmill("prune", "--keep", 0)
        self.use_state("first")
        self.assert_whole()

    def test_a_backup_has_variables_but_no_secrets(self):
        self.env.update(PLAIN="plain-value", TOKEN="secret-value")
        self.submit("--hold", "--clean-env", "--env", "PLAIN", "printenv", ":::", "PLAIN")
        self.submit("--hold", "--secret", "TOKEN", "true", ":::", 1)
        self.fanmill("backup", "copy")
        self.assertFalse(any(b"secret-value" in data for data in files_in(self.copy).values()))
        self.lose_machine()
        self.fanmill("restore", "copy")
        self.fanmill("up")
        self.fanmill("start", 2)
        self.fanmill("wait", 2)
        self.assertEqual(self.fanmill("results", 2).stdout, "plain-value\n")
        self.assertIn("variables", self.fanmill("wait", 3, code=3).stderr)

    def test_a_slow_backup_ends_beside_endless_prunes(self):
        load = self.start("load", "sh", "-ec", """until [ -e stop ]; do
            fanmill submit --wait head -c {} /dev/urandom ::: 200000 200000 >/dev/null
            fanmill prune --keep 2; touch pruned; done""")
        self.until((self.folder / "pruned").exists)
        with self.fault(self.copy, file="000001", call="write", count=0, do="slow:200"):
            self.fanmill("backup", "copy")
        (self.folder / "stop").touch()
        self.assertEqual(load.wait(PATIENCE_S), 0, self.logs())
        self.fanmill("verify", "--state", "copy")

    def test_sqlite_takes_no_name_of_a_folder_for_a_uri(self):
        for name in ("file:a ?%#", f"/{self.copy}"):
            self.fanmill("backup", name)
            self.fanmill("verify", "--state", name)

    def test_wrong_folders_are_refused(self):
        self.fanmill("backup", "copy")
        (self.folder / "link").symlink_to("first/sink")
        for text, *words in (
                ("already exists", "backup", "copy"),
                ("inside the state directory", "backup", "first/copy"),
                ("inside the state directory", "backup", "link/copy"),
                ("there is no folder missing;", "backup", "missing/copy"),
                ("no cluster to back up", "backup", "other", "--state", "missing"),
                ("already has the files of a cluster", "restore", "copy"),
                ("not a complete backup", "restore", "first", "--state", "missing"),
                ("inside the backup", "restore", "copy", "--state", "copy")):
            self.assert_refused(2, text, *words)
        self.assertFalse((self.folder / "missing").exists())
        (self.state / "fanmill-restoring").touch()
        self.assert_refused(2, "already has the files of a cluster", "restore", "copy")
        (self.state / "fanmill-restoring").unlink()
        self.assert_whole()

    def test_a_damaged_backup_is_refused(self):
        self.fanmill("backup", "copy")
        damages = (flip, lambda path: os.truncate(path, 20), os.unlink)
        names = ("cluster.key", "sink/ledger.db", SEGMENT, INDEX)
        for name, damage in itertools.product(names, damages):
            shutil.copytree(self.copy, self.folder / "bad", dirs_exist_ok=True)
            damage(self.folder / "bad" / name)
            self.assert_refused(2, name, "restore", "bad", "--state", "second")
            self.assertEqual(list(files_in(self.folder / "second")), ["fleet.lock"])
            if (self.folder / "bad" / INDEX).exists():
                self.assert_refused(1, name, "verify", "--state", "bad")

    def test_a_damaged_row_of_the_cluster_does_not_prevent_its_backup(self):
        self.lose_machine()
        flip(self.folder / "first.lost" / SEGMENT)
        saved = self.fanmill("backup", "copy", "--state", "first.lost", code=1)
        self.assertIn("keep your earlier backups", saved.stderr)
        self.fanmill("restore", "copy")
        self.assertIn("damaged", self.fanmill("verify", code=1).stdout)

    def test_a_failed_backup_leaves_no_folder(self):
        for file in ("000001", "ledger.db", "ledger.db-wal", "cluster.key"):
            with self.fault(self.copy, file=file, call="write", do="kill"):
                self.fanmill("backup", "copy", code=-signal.SIGKILL)
            self.assertFalse(self.copy.exists())
            self.assert_refused(2, "incomplete", "restore", "copy.fanmill-partial", "--state", "b")
            with self.fault(self.copy, file=file, call="write", count=0, do="enospc"):
                self.assertIn("free some space", self.fanmill("backup", "copy", code=5).stderr)
            self.assertEqual(list(self.folder.glob("copy*")), [])
        with self.fault(self.copy, file="ledger.db", call="write", do=f"slow:{PATIENCE_S}000"):
            slow = self.start("slow", "fanmill", "backup", "copy")
        self.until(lambda: "diskfault" in self.logs())
        self.assert_refused(5, "another fanmill backup", "backup", "copy")
        slow.terminate()
        self.assertEqual(slow.wait(PATIENCE_S), 128 + signal.SIGTERM)
        self.assertEqual(list(self.folder.glob("copy*")), [])

    def test_a_failed_restore_can_be_repeated(self):
        self.fanmill("backup", "copy")
        self.lose_machine()
        for file in ("cluster.key", "000001", "book.db-wal"):
            with self.fault(self.state, file=file, call="write", count=0, do="enospc"):
                self.assertIn("free some space", self.fanmill("restore", "copy", code=5).stderr)
            with self.fault(self.state, file=file, call="write", do="tear"):
                self.fanmill("restore", "copy", code=-signal.SIGKILL)
            self.assert_refused(2, "repeat fanmill restore", "up")
            self.assert_refused(5, "is a restored copy", "prune", "--keep", 0)
        sink = self.start("sink", "fanmill-sink", "--listen", "127.0.0.1:0", "--state", self.state)
        self.assertEqual(sink.wait(PATIENCE_S), 2)
        self.fanmill("restore", "copy")
        self.fanmill("up")
        self.assert_whole()


if __name__ == "__main__":
    harness.main()
