"""GNU make runs its recipes on a cluster through fanmill exec."""
import os
import re
import shutil
import signal
import subprocess

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S

ON_CLUSTER = ["SHELL=fanmill", ".SHELLFLAGS=exec sh -c"]
PARTS = 12
PROJECT = """\
export GREETING = it's {} from make
PARTS := $(shell ls part*.c)
program: main.o $(PARTS:.c=.o)
\t$(CC) -o $@ $^
main.o: greeting.h
greeting.h:
\tprintf '#define GREETING "%s"\\n' "$$GREETING" > $@
"""


class MakeTest(ClusterTest):
    def make(self, *words, code=0):
        """Omits the lines of the commands that have waited long for a slot."""
        done = subprocess.run(["make", "-j8", *words], env=self.env, cwd=self.folder, text=True,
                              capture_output=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        done.stderr = re.sub(r"(?m)^fanmill: batch \d+: .*; this batch .*\n", "", done.stderr)
        return done

    def build(self, *words):
        """Builds the project in a new folder, and returns its files."""
        project = self.folder / "project"
        shutil.rmtree(project, ignore_errors=True)
        project.mkdir()
        (project / "Makefile").write_text(PROJECT)
        (project / "main.c").write_text('#include "greeting.h"\nint puts(const char*);\n'
                                        "int main(void) { return puts(GREETING) < 0; }\n")
        for i in range(PARTS):
            (project / f"part{i}.c").write_text(f"int part{i}(void) {{ return {i}; }}\n")
        self.assertEqual(self.make("-C", "project", *words).stderr, "")
        return {path.name: path.read_bytes() for path in project.iterdir()}

    def batches(self):
        return int(self.fanmill("exec", "--detach", "true").stdout) - 1

    def test_a_build_has_the_same_files_as_a_local_one(self):
        local = self.build()
        self.assertIn(b"it's {} from make", local["program"])
        self.assertEqual(self.build(*ON_CLUSTER), local)
        self.assertEqual(self.batches(), PARTS + 4)
        self.assertEqual(self.build("CC=fanmill exec cc"), local)

    def test_make_shows_the_code_of_a_failing_recipe(self):
        (self.folder / "Makefile").write_text("all:\n\t@echo why >&2; exit 7\n")
        self.assertRegex(self.make(*ON_CLUSTER, code=2).stderr, r"^why\nmake: .* Error 7\n$")

    def test_more_recursive_makes_than_slots_finish(self):
        (self.folder / "Makefile").write_text(
            "all: a b c d\na b c d:\n\t@$(MAKE) -s $@.txt\n%.txt:\n\techo '$(WORD)' > $@\n")
        self.assertEqual(self.make(*ON_CLUSTER, "WORD=x y").stderr, "")
        self.assertEqual([path.read_text() for path in self.folder.glob("*.txt")], ["x y\n"] * 4)

    def test_ctrl_c_leaves_no_half_written_target(self):
        self.interrupt("echo half > $@", "a.out", "b.out")

    def test_ctrl_c_also_cancels_the_recipes_that_wait_for_a_slot(self):
        self.interrupt("true", "a.out", "b.out", "c.out", "d.out", "e.out")

    def interrupt(self, first_step, *targets):
        (self.folder / "Makefile").write_text(
            f"%.out:\n\t{first_step}; echo $$$$ > $*.new; mv $*.new $*.pid; sleep 600; touch $@\n")
        make = self.start("make", "make", "-j8", *ON_CLUSTER, *targets, start_new_session=True)
        self.until(lambda: len(list(self.folder.glob("*.pid"))) == self.slots)
        os.killpg(make.pid, signal.SIGINT)
        self.assertEqual(make.wait(PATIENCE_S), -signal.SIGINT)
        for pid in self.folder.glob("*.pid"):
            self.assertRaises(ProcessLookupError, os.kill, int(pid.read_text()), 0)
        self.assertEqual(list(self.folder.glob("*.out")), [], self.logs())
        self.assertEqual(self.objects("list", "--running", "--json"), [])


if __name__ == "__main__":
    if not (shutil.which("make") and shutil.which("cc")):
        harness.skip_all("make or cc is not installed")
    harness.main()
