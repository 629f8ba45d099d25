"""The tasks of a ticket are confined, and the worker opens no file for them. R300, R301, R302"""
import errno
import os
import shutil
import socket
import subprocess
import sys

from rig import TeamTest
from support import harness
from support.harness import BIN, PATIENCE_S

SECRET = "swordfish " * 40 + "\n"  # It is too long to travel within a list of files.
HINT = "fanmill up --open DIR, or lift the limits with fanmill trust bob"
# Swaps the folder `d` with a link, also after the task's end. The first argument is its target.
SWAPPER = """
import ctypes, os, sys, time
os.mkdir("d"); os.symlink(sys.argv[1], "l"); open("d/private", "w").write("mine")
if os.fork() == 0:
    os.setsid(); os.closerange(0, 3)
    end, swap = time.monotonic() + 1, ctypes.CDLL(None).renameat2
    while time.monotonic() < end:
        swap(-100, b"d", -100, b"l", 2)
"""


class ConfinedTest(TeamTest):
    """The worker, its state and the colleagues have folders of their own. Bob's is shared."""
    slots = 0

    def setUp(self):
        super().setUp()
        self.home, self.shared = self.folder / "home", self.folder / "bob"
        self.home.mkdir()
        self.private = self.home / "private"
        self.private.write_text(SECRET)
        self.cache = self.folder / "cache"
        self.open_door()
        self.join("bob")
        self.shared.chmod(0o755)
        self.start_host("node1")
        self.landlock = self.member("node1")["landlock"]
        if not self.landlock:
            self.skipTest("this kernel has no Landlock")

    def start_host(self, name, *options, before=()):
        key = self.folder / "keys" / "key"
        key.parent.mkdir(exist_ok=True)
        key.touch(0o600)
        key.write_bytes((self.folder / "key").read_bytes())
        env = self.env | {"HOME": str(self.home), "TOKEN": "swordfish", "FANMILL_KEY": str(key),
                          "FANMILL_STATE": str(self.folder / "state"), "OF_SETUP": "set",
                          "FANMILL_SETUP_VARIABLES": "OF_SETUP",
                          "PATH": f"{self.home}/bin:{self.env['PATH']}"}
        self.start(name, *before, "fanmill-worker", "--name", name, "--slots", "2",
                   "--cache", self.cache, *options, env=env)
        self.await_worker(name)

    def member(self, name):
        return next(each for each in self.objects("status", "--json")[0]["members"]
                    if each["name"] == name)

    def bob(self, *words, code=0):
        with self.acting_as("bob"):
            return self.fanmill(*words, code=code, cwd=self.shared)

    def script(self, text, *options, code=0):
        return self.bob("exec", *options, "sh", "-c", text, code=code)

    def assert_no_leak(self, *outputs):
        self.assertEqual(self.private.read_text(), SECRET)
        self.assertEqual([path.name for path in self.home.iterdir()], ["private"])
        files = [path.read_text(errors="replace") for path in self.shared.rglob("*")
                 if path.is_file() and not path.is_symlink()]
        self.assertNotIn("swordfish", "".join([*files, *(a.stdout + a.stderr for a in outputs)]))


class Tasks(ConfinedTest):
    def test_what_a_task_can_open(self):
        self.fanmill("exec", "--return", "big", "cp", self.private, "big")
        self.start("holder", "fanmill", "exec", "--send", "big", "sh", "-c",
                   f"echo $$ $PWD >{self.folder}/a; mv {self.folder}/a {self.folder}/other; "
                   "exec sleep 600")
        self.until((self.folder / "other").exists)
        pid, other = (self.folder / "other").read_text().split()
        [cached] = self.cache.glob("files/*")
        worker = self.parts["node1"].pid
        closed = [f"cat {self.private}", f"ls {self.home}", f"touch {self.home}/new",
                  f"rm {self.private}", f"mv {self.private} .", f"ln {self.private} .",
                  f"cat {self.folder}/keys/key", f"ls {self.folder}/state", f"cat {cached}",
                  f"ls {self.cache}/files", f"cat {other}/big", "ls ..", "touch ../label",
                  f"cat /proc/{worker}/environ", f"cat /proc/{pid}/environ",
                  f"ls /proc/{pid}/cwd/", "touch /tmp/fanmill-test-$$", "touch /etc/fanmill-test",
                  f"touch {BIN}/new", "printenv TOKEN", "printenv FANMILL_KEY"]
        python = f"{sys.executable} -c"
        os.chdir(self.home)  # The path of a socket is short.
        self.addCleanup(os.chdir, "/")
        self.enterContext(socket.create_server("agent", family=socket.AF_UNIX))
        connect = "import socket; socket.socket(socket.AF_UNIX).connect(\"agent\")"
        for version, line in ((3, f"{python} 'import os; os.truncate(\"{self.private}\", 0)'"),
                              (6, f"kill -0 {worker}"),
                              (9, f"cd {self.home}; {python} '{connect}'")):
            closed += [line] if self.landlock >= version else []
        opened = ["cat /etc/passwd", "ls /usr/bin /dev", "echo >/dev/null", "echo >/dev/stderr",
                  "mkdir a; echo >a/b; mv a/b $TMPDIR/c; ln $TMPDIR/c ~/d; ln -s a e", "mktemp",
                  f"echo >{self.shared}/written", "printenv OF_SETUP", "sleep 9 & kill $!",
                  f"{sys.executable} -c 'import multiprocessing as m; m.Pool(1).map(abs, [1])'",
                  f"{BIN}/fanmill run true ::: 1"]
        (self.shared / "lines").write_text("\n".join(closed + opened) + "\n")
        done = self.script('while read -r line; do sh -ec "$line" >/dev/null 2>&1 </dev/null && '
                           'printf "%s\\n" "$line"; done <lines', "--send", "lines", "--scratch")
        self.assertEqual(done.stdout.splitlines(), opened)
        self.assertNotIn(str(self.home), self.script("printenv PATH").stdout)

    def test_each_owner_has_a_lasting_home_and_each_task_an_empty_tmpdir(self):
        done = self.bob("submit", "--wait", "--max-running", "1", "--shell",
                        'ls "$TMPDIR"; touch "$TMPDIR/old"; echo {} >>~/list', ":::", 1, 2, 3)
        self.assertEqual((done.stdout, self.script("cat ~/list").stdout), ("", "1\n2\n3\n"))
        self.join("carol")
        with self.acting_as("carol"):
            self.fanmill("exec", "--scratch", "cat", self.cache / "home-bob/list", code=1)
            self.fanmill("exec", "--scratch", "sh", "-c", "test ! -e ~/list")

    def test_a_refused_path_names_the_steps_that_open_it(self):
        done = self.bob("submit", "--wait", "cat", ":::", self.private, code=1)
        self.assertIn(HINT, done.stderr)
        self.assertIn(HINT, self.bob("wait", "1", code=1).stderr)
        self.bob("as-slurm", "sbatch", "-W", "-o", "out", "--wrap", f"cat {self.private}", code=1)
        self.until(lambda: HINT in (self.shared / "out").read_text())
        self.assertNotIn(HINT, self.script("echo other >&2; exit 1", code=1).stderr)
        (self.home / "conda").mkdir()
        (self.home / "conda/data").write_text("open\n")
        self.kill("node1")
        self.start_host("node2", "--open", self.home / "conda", "--open", self.folder / "keys",
                        "--open", f"{self.home}/out:rw", "--close", self.shared)
        (self.home / "out").mkdir()
        self.script(f"cat {self.home}/conda/data >{self.home}/out/copy", "--scratch")
        self.assertEqual((self.home / "out/copy").read_text(), "open\n")
        for line in (f"touch {self.home}/conda/new", f"cat {self.private}", f"ls {self.shared}",
                     f"cat {self.folder}/keys/key"):
            self.assertIn(HINT, self.script(line + " || exit 1", "--scratch", code=1).stderr)

    def test_trust_applies_to_later_batches(self):
        self.bob("exec", "cat", self.private, code=1)
        self.assertIn("fanmill trust bob",
                      self.bob("submit", "--container", "/", "true", ":::", 1, code=5).stderr)
        self.fanmill("retry", "--wait", "--clean-env", "1", code=1)
        self.fanmill("trust", "bob")
        self.assertRegex(self.fanmill("people").stdout, "bob .* trusted")
        self.assertEqual(self.bob("exec", "cat", self.private).stdout, SECRET)
        self.assertNotIn(HINT, self.script("echo Permission denied >&2; exit 1", code=1).stderr)
        self.fanmill("trust", "--undo", "bob")
        self.bob("exec", "cat", self.private, code=1)
        self.assertEqual(self.fanmill("exec", "cat", self.private).stdout, SECRET)
        self.invite("lab", "--worker")
        for name in "lab", "nobody":
            self.assert_refused(2, "has a valid ticket", "trust", name)

    def test_backups_on_a_shared_disk_are_closed(self):
        disk = self.folder / "disk"
        (disk / "data").mkdir(parents=True)
        self.fanmill("backup", "--state", self.folder / "state", disk / "new")
        (disk / "new").rename(disk / "monday")
        (disk / "monday").chmod(0o755)  # Some disks ignore permissions.
        self.script(f"echo >{disk}/data/a; ! cat {disk}/monday/fanmill-backup.txt", "--scratch")
        shutil.rmtree(disk / "monday")
        self.script(f"mkdir {disk}/more", "--scratch")

    def test_java_gets_the_folders_of_the_task(self):
        done = self.script('echo "$TMPDIR"; printenv JAVA_TOOL_OPTIONS',
                           "--env", "JAVA_TOOL_OPTIONS=-Xmx1g")
        folder, options = done.stdout.splitlines()
        self.assertEqual(options, f'-Djava.io.tmpdir="{folder}" '
                                  f'-Duser.home="{self.cache}/home-bob" -Xmx1g')

    def test_up_refuses_an_unknown_mode_of_a_folder(self):
        self.assert_refused(2, "or DIR:rw", "up", "--state", self.folder / "up", "--open", "/a:ro")

    def test_a_worker_without_landlock_takes_no_task_of_a_ticket(self):
        self.kill("node1")
        self.start_host("old", before=[BIN / "without_calls", str(errno.ENOSYS),
                                       "landlock_create_ruleset"])
        batch = self.bob("submit", "--scratch", "echo", ":::", "late").stdout.strip()
        self.until(lambda: "no worker can confine" in self.bob("status", batch).stdout)
        self.assertEqual(self.fanmill("exec", "echo", "mine").stdout, "mine\n")
        for status in self.fanmill("status"), self.bob("status"), self.fanmill("doctor", code=1):
            self.assertRegex(status.stdout, r"old cannot confine tasks[\s\S]*Linux\s+5.19")
        self.start_host("new")
        self.assertEqual(self.bob("wait", batch).returncode, 0)
        self.assertEqual(self.bob("results", batch).stdout, "late\n")


class Worker(ConfinedTest):
    """The worker itself could open the closed files."""

    def test_it_feeds_no_closed_file(self):
        done = self.bob("submit", "--wait", "--pipe-part", "-a", self.private, "cat", code=None)
        self.assertIn("permission denied", done.stderr)
        self.assert_no_leak(done)

    def test_it_follows_no_link_of_a_task(self):
        (self.shared / "swap.py").write_text(SWAPPER)
        done = self.bob("submit", "--wait", "--send", "swap.py", "--return", "d/*",
                        sys.executable, "swap.py", self.home, ":::", *range(12), code=None)
        self.script(f"rmdir d; ln -s {self.home} d; exit 1", "--checkpoint", "d/private", code=1)
        self.assert_no_leak(done, self.bob("fetch", "2", code=None),
                            self.bob("fetch", "--kept", "1", code=None))

    def test_it_reads_and_writes_no_closed_file_for_a_job(self):
        self.bob("as-slurm", "sbatch", "-W", "--wrap",
                 f'ln -s {self.private} "$FANMILL_JOB_MARKS.refused"', code=1)
        self.bob("as-slurm", "sbatch", "--wrap",
                 f'printf "x\\n%s" {self.private} >"$FANMILL_JOB_MARKS.log"; '
                 'touch began; sleep 600')
        self.until((self.shared / "began").exists)
        self.bob("cancel", "2")
        self.assert_no_leak(self.bob("results", "1", code=None))

    def test_it_prepares_software_with_the_rights_of_the_task(self):
        for name, text in (("conda-meta/history", ""), ("bin/show", '#!/bin/sh\necho "$SEEN."\n'),
                           ("etc/conda/activate.d/a.sh",
                            f'[ -z "$FANMILL_CACHE" ] || export SEEN="run$(cat {self.private} '
                            '/proc/*/task/*/environ | grep -a -o -m1 "sword[f]ish")$TOKEN"\n')):
            (path := self.shared / "env" / name).parent.mkdir(parents=True)
            path.write_text(text)
            path.chmod(0o755)
        self.assertEqual(self.bob("exec", "--scratch", "--software", "env", "show").stdout,
                         "run.\n")
        self.fanmill("exec", "--scratch", "--software", self.shared / "env", "true")
        self.assertEqual(len([path for path in self.cache.glob("software/*") if path.is_dir()]), 2)


class Work(ConfinedTest):
    """A colleague's usual work passes the door."""

    def test_a_pipeline_with_a_venv(self):
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", self.shared / "venv"],
                       check=True)
        [packages] = self.shared.glob("venv/lib/*/site-packages")
        (packages / "mine.py").write_text("import sys; print(sys.stdin.read().upper(), end='')")
        (self.shared / "a.txt").write_text("word\n" * 100)
        (self.shared / "pipeline.toml").write_text("""
            [[stage]]
            name = "upper"
            software = "venv"
            send = "a.txt"
            run = "python -m mine <a.txt >b.txt"
            return = "b.txt"

            [[stage]]
            name = "count"
            send = "b.txt"
            run = "grep -c WORD b.txt >n"
            return = "n"
            """)
        self.bob("pipeline", "submit", "--wait")
        self.assertEqual((self.shared / "n").read_text(), "100\n")

    def test_an_executor(self):
        program = f"""if True:
            import fanmill
            with fanmill.Executor(cluster=fanmill.connect()) as pool:
                print(sum(pool.map(len, [bytes(2 << 20), b"a"] * 3)))
                print(pool.submit(open, "{self.private}").exception().__cause__)
            list(fanmill.connect().map(open, ["{self.private}"]))"""
        with self.acting_as("bob"):
            done = subprocess.run([sys.executable, "-c", program], env=self.env, cwd=self.shared,
                                  capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertRegex(done.stdout, f"(?s)^{3 * (2 << 20) + 3}\n.*PermissionError.*{HINT}")
        self.assertIn(HINT, done.stderr)

    def test_a_slurm_script(self):
        (self.shared / "job.sh").write_text(
            "#!/bin/sh -e\n#SBATCH -n 2\nmktemp >/dev/null\nsrun echo step\n"
            "srun -n1 --export=NONE /bin/mktemp >/dev/null\n")
        self.bob("as-slurm", "sbatch", "-W", "-o", "out", "job.sh")
        self.assertEqual((self.shared / "out").read_text(), "step\nstep\n")

    def test_checkpoints_and_kept_files(self):
        self.bob("submit", "--wait", "--retries", "1", "--checkpoint", "count", "--return", "count",
                 "--shell", "echo {} >>count; echo more >other; [ $(wc -l <count) = 2 ]", ":::", 1)
        self.assertEqual((self.shared / "count").read_text(), "1\n1\n")
        self.bob("fetch", "--kept", "1")
        self.assertEqual({path.read_text() for path in self.shared.rglob("other")}, {"more\n"})


if __name__ == "__main__":
    harness.main()
