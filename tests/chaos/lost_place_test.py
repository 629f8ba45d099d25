"""A reader stalls within a large output, while the sink restarts twice. R110"""
import shutil
import subprocess
import sys

from support import harness
from support.cluster import ClusterTest
from support.harness import BUILD

SIZE = 24 << 20  # below the bytes that the sink passes for one page, so the first page ends in it
# The second task prints the letter of a file. The third task keeps the batch open.
SCRIPT = f"""case {{}} in
  1) echo first ;;
  2) until [ -s "$HOME/letter" ]; do sleep 0.05; done; yes "$(cat "$HOME/letter")" |
     head -c {SIZE} ;;
  3) until [ -e "$HOME/go" ]; do sleep 0.05; done ;;
esac"""
# This program stalls at the first result, as `fanmill results` does at a full pipe.
PROGRAM = """
import fanmill, sys
for result in fanmill.connect().batch(1).results():
    sys.stdout.buffer.write(result.stdout)
    sys.stdout.flush()
    sys.stdin.read()
"""


class LostPlaceTest(ClusterTest):
    slots = 3

    def setUp(self):
        super().setUp()
        self.submit("--shell", SCRIPT, ":::", 1, 2, 3)
        self.until(lambda: self.fanmill("results", "1.1", code=None).stdout == "first\n")
        (self.folder / "letter").write_text("a")
        self.await_output("a")
        self.readers = [self.stalled_reader("fanmill", "results", "1"),
                        self.stalled_reader(sys.executable, "-c", PROGRAM)]

    def await_output(self, letter):
        self.until(lambda: self.fanmill("results", "1.2", code=None).stdout[:1] == letter)

    def stalled_reader(self, *command):
        reader = subprocess.Popen(
            command, env={**self.env, "PYTHONPATH": str(BUILD / "python")}, bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(reader.wait)
        self.addCleanup(reader.kill)
        self.assertEqual(reader.stdout.readline(), b"first\n")
        return reader

    def ends(self):
        self.restart("sink")
        (self.folder / "go").touch()
        return [(*reader.communicate(), reader.returncode) for reader in self.readers]

    def test_the_output_continues_if_nothing_is_lost(self):
        self.restart("sink")
        self.await_output("a")
        for out, err, code in self.ends():
            self.assertEqual((code, len(out), out.count(b"a\n")), (0, SIZE, SIZE // 2), err)

    def test_the_outputs_of_two_runs_are_not_joined(self):
        self.kill("sink")
        for path in (self.folder / "state/sink").glob("ledger.db*"):
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        (self.folder / "letter").write_text("b")
        self.start_server("sink", "--accept-loss")
        self.await_output("b")
        for out, err, code in self.ends():
            self.assertEqual(out.count(b"b"), 0)
            self.assertIn(b"read the results from the start", err)
            self.assertNotEqual(code, 0)


if __name__ == "__main__":
    harness.main()
