"""--software on workers that cannot see the submitter's files. R209"""
import os
import pathlib
import shutil
import subprocess
import sys

from support import harness
from support.files import MIB, FilesTest, noise

HERE = pathlib.Path(__file__).resolve().parent


class HostsTest(FilesTest):
    def setUp(self):
        super().setUp()
        self.write("env/conda-meta/history")
        self.write("env/share/word", "first\n")
        self.script("env/bin/word", f"cat {self.work}/env/share/word")

    def script(self, path, text):
        self.write(path, f"#!/bin/sh\n{text}\n", 0o755)

    def run_in(self, *words, tasks=1, code=0):
        return self.wait("--scratch", "--software", "env", *words, ":::", *range(tasks), code=code)

    def trees(self):
        return [path for path in self.cache.glob("software/*") if path.is_dir()]

    def test_two_workers_unpack_once_and_a_later_batch_sends_nothing(self):
        self.write("env/lib/large", noise(2 * MIB))
        self.script("env/bin/python", f"echo checked >> {self.folder}/checks")
        for name in "ab":
            self.start_host(name, host="one", slots=2)
        for _ in range(2):
            self.assertEqual(self.run_in("--min-workers=2", "word", tasks=8).stdout, "first\n" * 8)
        self.assertEqual((self.folder / "checks").read_text(), "checked\n")
        self.assertLess(max(self.gate.moved), 3 * MIB)
        self.write("env/share/word", "other\n")
        self.assertEqual(self.run_in("word").stdout, "other\n")

    def test_the_activation_yields_to_the_variables_of_the_batch(self):
        self.write("env/etc/conda/activate.d/a.sh", 'echo hi; export A="$CONDA_PREFIX/a" B=script')
        self.write("env/conda-meta/state", '{"env_vars": {"C": "stored"}}')
        self.script("env/bin/show", 'echo "$A $B $C $D $PATH ${PYTHONHOME-none}"')
        self.start_host("a", script="export PYTHONHOME=/host")
        done = self.run_in("--env=B=mine", f"--env=D={self.work}/env/d", "--env=PATH=/bin", "show")
        [tree] = self.trees()
        self.assertEqual(done.stdout, f"{tree}/a mine stored {tree}/d {tree}/bin:/bin none\n")

    def test_the_activation_wins_over_the_variables_of_the_caller(self):
        self.write("env/etc/conda/activate.d/a.sh", 'export A="$A+own"; unset B')
        self.script("env/bin/show", 'echo "$A ${B-none} ${PYTHONPATH-none}"')
        self.start_host("a")
        self.env.update(A="caller", B="caller", PYTHONPATH="/caller")
        for command in "exec", "run":
            values = [":::", 1] * (command == "run")
            done = self.fanmill(command, "--scratch", "--software=env", "env/bin/show", *values)
            self.assertEqual(done.stdout, "caller+own none none\n")

    def test_a_killed_preparation_fails_no_task(self):
        self.write("env/etc/conda/activate.d/a.sh", f"mkdir {self.folder}/once && kill -9 0")
        self.start_host("a")
        self.assertEqual(self.run_in("word").stdout, "first\n")

    def test_an_environment_of_a_linked_folder_has_both_paths_replaced(self):
        (self.work / "link").symlink_to(".")
        (self.work / "env/bin/sh").symlink_to("/bin/sh")
        self.write("env/bin/linked", f"#!{self.work}/link/env/bin/sh\nword\n", 0o755)
        self.start_host("a")
        self.assertEqual(self.run_in("linked").stdout, "first\n")

    def test_a_damaged_or_deleted_tree_is_unpacked_again(self):
        self.start_host("a")
        self.run_in("sh", "-c", 'rm -f "$CONDA_PREFIX/share/word"')
        done = self.run_in("word", tasks=3)
        self.assertEqual(done.stdout, "first\n" * 3)
        self.assertEqual(done.stderr.count("again, because 'share/word' had changed"), 1)
        done = self.run_in("sh", "-c", 'word; rm -rf "${CONDA_PREFIX:?}"', tasks=3)
        self.assertEqual(done.stdout, "first\n" * 3)

    def test_a_task_may_fill_the_cache_of_the_tree_and_edit_a_copy_of_a_file(self):
        self.start_host("a")
        script = ('cp $CONDA_PREFIX/share/word . && echo >> word && cd $CONDA_PREFIX && '
                  'mkdir -p var/cache && echo plot >> var/cache/fonts && cat var/cache/fonts')
        for count in 1, 2:
            self.assertEqual(self.run_in("sh", "-c", script).stdout, "plot\n" * count)

    def test_r_finds_no_packages_of_the_host_unless_the_batch_names_them(self):
        self.write("env/lib/R/library/base/INDEX")
        self.script("env/bin/show", 'echo $R_LIBS $R_LIBS_USER $R_LIBS_SITE')
        self.start_host("a", script="export R_LIBS=/host R_LIBS_SITE=/host")
        self.assertEqual(self.run_in("show").stdout.split(),
                         [f"{self.trees()[0]}/lib/R/library"] * 2)
        self.assertEqual(self.run_in("--env=R_LIBS_USER=own", "show").stdout, "own\n")

    def test_a_missing_directory_proposes_scratch(self):
        self.start_host("a")
        self.assertIn("add: --scratch\n", self.wait("--software=env", "word", ":::", 1,
                                                    code=1).stderr)

    def test_no_task_uses_the_tree_of_a_killed_worker(self):
        # The check of Python is the last step before the seal. Here it cuts a file, and hangs.
        self.script("env/bin/python", f"""[ -e {self.folder}/cut ] && exit
            rm -f {self.work}/env/share/word; : > {self.folder}/cut; exec sleep 600""")
        self.start_host("a", host="one")
        batch = self.submit("--scratch", "--software", "env", "word", ":::", 1)
        self.until((self.folder / "cut").exists)
        self.kill_host("a")
        self.start_host("b", host="one")
        self.assertEqual(self.fanmill("results", batch).stdout, "first\n")
        self.assertEqual(len(self.trees()), 1)

    def test_a_cancel_ends_the_preparation(self):
        self.script("env/bin/python", f": > {self.folder}/began; exec sleep 600")
        self.start_host("a")
        batch = self.submit("--scratch", "--software", "env", "word", ":::", 1)
        self.until((self.folder / "began").exists)
        self.fanmill("cancel", batch)
        self.assertEqual(self.trees(), [])

    def test_a_full_disk_leaves_no_tree_and_sends_the_tasks_elsewhere(self):
        self.write("env/lib/large", b"x" * 4 * MIB)
        self.start_host("a", "--cache=small/c",
                        script="mkdir small && mount -t tmpfs -o size=1m none small")
        self.start_host("b")
        self.assertEqual(self.run_in("--min-workers=2", "word", tasks=4).stdout, "first\n" * 4)
        self.assertIn("no space left", self.run_in("--on=a", "word", code=1).stderr)
        self.assertEqual(os.listdir(f"/proc/{self.parts['a'].pid}/cwd/small/c/software"), [])

    def test_a_python_that_does_not_start_proposes_a_container(self):
        self.script("env/bin/python", "echo 'GLIBC_9 not found' >&2; exit 1")
        self.start_host("a")
        self.assertRegex(self.run_in("word", code=1).stderr, "GLIBC_9 not found.*--container")

    def test_a_tree_above_the_size_of_the_cache_stays_only_for_its_batch(self):
        self.write("env/lib/large", b"x" * 4 * MIB)
        self.start_host("a", "--cache-size=1M")
        self.assertEqual(self.run_in("word", tasks=3).stdout, "first\n" * 3)
        self.until(lambda: not self.trees())

    def test_a_venv_runs_on_a_bare_host_and_an_edit_leaves_its_tree(self):
        self.env["BARE_HOSTS"] = str(self.folder / "hosts")
        ssh = shutil.copy(HERE / "bare_host.sh", self.folder)
        if subprocess.run([ssh, "a", "true"], env=self.env, capture_output=True).returncode:
            self.skipTest("needs busybox and a user namespace")
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", self.work / "v"], check=True)
        [site] = self.work.glob("v/lib/*/site-packages")
        self.write(site / "a.pth", f"{self.work}/it's here\n")
        self.write(site / "__editable___b_finder.py", f"MAPPING = {dict(b=f'{self.work}/b/pkg')}")
        self.write("b/pkg/data", "found")
        code = ("import a, zlib, __editable___b_finder as b;"
                "print(a.value, open(b.MAPPING['b'] + '/data').read())")
        for value in 1, 2:
            self.write("it's here/a.py", f"value = {value}")
            self.env.pop("FANMILL_CONTROLLER", None)
            done = self.fanmill("run", "--ssh", ssh, "--hosts=a", "--scratch", "--software=v",
                                "python", "-c", code, ":::", 1)
            self.assertEqual(done.stdout, f"{value} found\n")
        self.assertEqual(len(list(self.folder.glob("hosts/a/var/tmp/*/software/*/pyvenv.cfg"))), 1)


if __name__ == "__main__":
    harness.main()
