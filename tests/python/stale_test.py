"""Files that an earlier batch has yet to bring up to date (R194)."""
import contextlib
import logging
import pathlib
import shlex
import subprocess
import tempfile
import unittest
import unittest.mock

import fanmill
import rig
from support import harness

CAT = fanmill.Command("sh", "-c", 'cat "$FANMILL_FILES"/{}')

ODD_NAMES = ["data", "my data", "it's", 'a"b', "a;b", "a=b", "a(1)", "a[1]", "a*", "a\\b", "a>b",
             "a\nb", "{}", "größe"]
OLD_FILES = [*ODD_NAMES, "a.mid", ".a.mid", "out/x", "out/deep/y", "outer/z", "other data", "fresh"]
# A row has the arguments of the earlier `submit`, the later tasks that both clients refuse, and
# those that both accept. The last word of a task is its value.
WRITE = "--shell 'echo new > {}' :::"
TABLE = [
    (f"--return {{}} {WRITE} {shlex.join(ODD_NAMES)}",
     [*(f"cat {shlex.quote(name)}" for name in ODD_NAMES),
      *(f"sh -c 'cat <{{}}' {shlex.quote(name)}" for name in ODD_NAMES)],
     ["cat 'other data'", "cat missing", "cat ''", "cat " + "x" * 5000, "ls .", "ls ..", "ls /"]),
    (f"--return {{}} {WRITE} 'my data'",
     ["cat 'my data' fresh", "cat 'my {}' data", "cat {/.} 'x/my data.gz'", "dd if={} 'my data'",
      """sh -c 'cat "{}"' 'my data'""", """sh -c "cat 'my data'" x""", r"sh -c 'cat my\ data' x",
      """nice bash -o pipefail -ec 'echo; cat "my "d*' x""", """sh -c {} 'cat "my data"'""",
      """sh -c 'cat "my data"'""", """sh -c 'echo $(cat "$1")' sh 'my data'""",
      "cat 'out/../my data'", "--tool cat 'my data'", "--tool cat 'my data' x"],
     ["echo 'my data'", "true {}.gz 'my data'", "sh -c 'echo {}; true' 'my data'",
      "sh -c 'true || date >> {}' 'my data'", "sh -c 'cat my data' x"]),
    (f"--return {{}} {WRITE} out/deep/y",
     ["grep -r . out", "ls out/deep/", "ls link", "cat link/deep/y", "ls {//} out/x",
      "ls --hide={} out", "sh -c 'cat out/*/*' x", "--tool cat out"],
     ["ls outer", "cat out/x", "mkdir -p out"]),
    (f"--return {{}} {WRITE} out/new", ["sh -c 'cat out/*' x"], ["ls out", "cat out/new"]),
    (f"--return out/ {WRITE} out/x", ["ls out", "cat out/x"], ["ls outer"]),
    (f"--return 'link/*' {WRITE} link/x", ["ls out", "cat out/x"], ["ls outer"]),
    (f"--return '[^b]*.mid' {WRITE} a.mid", ["cat a.mid"], ["cat b.mid", "cat .a.mid", "ls out"]),
    (f"--return '*.new' {WRITE} a.new", ["sh -c 'cat *.new' x"], ["sh -c 'cat *.mid' x"]),
    ("--return '**/y' --shell 'mkdir -p {}; echo new > {}/y' ::: out/deep",
     ["ls out", "cat out/deep/y"], ["ls outer"]),
    (f"--return . {WRITE} 'my data'", ["cat 'my data'"], ["cat data"]),
    ("-I @ -n 2 --return @ touch @ ::: a.mid 'my data'", ["cat a.mid", "cat 'my data'"], []),
    ("--return {} --return t --shell 'echo new > t; ln -s t {}' ::: data", ["cat data"], []),
]


class StaleInputs(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(folder))
        self.parts = self.enterContext(rig.Parts(folder))
        self.cluster = self.enterContext(fanmill.connect(self.parts.address, key=self.parts.key))
        for name in "a.mid", "b.mid":
            pathlib.Path(name).write_text("old\n")

    def command(self, *words):
        return rig.run("fanmill", "--controller", self.parts.address, "--key", self.parts.key,
                       *map(str, words)).stdout

    def held(self, *options):
        return int(self.command("submit", "--hold", *options, "--shell", "echo new > {.}.mid",
                                ":::", "a.txt"))

    def assert_stale(self, work, items, **options):
        with self.assertRaisesRegex(fanmill.Error, "'a.mid' would be out of date"):
            self.cluster.submit(work, items, **options)

    def test_a_returned_file_is_refused_until_it_is_fetched(self):
        first = self.held("--return", "{.}.mid")
        between = self.cluster.submit("noop", [""], after=first)
        for has_ended in False, True:
            with self.assertLogs("fanmill"):
                self.assert_stale(CAT, ["x"], files={"x": "a.mid"}, after_any=between)
                self.assert_stale(CAT, [fanmill.Item("x", {"x": "a.mid"})], files={}, after=first)
                self.assert_stale(CAT, lambda batch: [batch.put("a.mid")], files={}, after=first)
                self.assert_stale(fanmill.Command("cat", "{}.mid"), ["a"], after_each=first)
                self.cluster.submit(CAT, ["x"], files={"x": "b.mid"}, after=first)
            self.cluster.submit(CAT, ["x"], files={"x": "a.mid"}, after=first, allow_stale=True)
            if not has_ended:
                self.command("start", first)
                self.command("wait", first)
        self.command("results", "--return-to", ".", first)
        with self.assertNoLogs("fanmill"):
            batch = self.cluster.submit(CAT, ["x"], files={"x": "a.mid"}, after=first)
        self.assertEqual([result.value for result in batch.results()], [b"new\n"])

    def refusals(self, task, earlier):
        """Returns whether the command refuses the task, and whether Python does."""
        *words, value = shlex.split(task)
        done = subprocess.run(
            ["fanmill", "submit", "--controller", self.parts.address, "--key", self.parts.key,
             "--after", str(earlier), *words, ":::", value],
            capture_output=True, text=True)
        self.assertEqual(done.returncode, 2 * ("would be out of date" in done.stderr), done.stderr)
        work = fanmill.Tool(*words[1:]) if words[0] == "--tool" else fanmill.Command(*words)
        try:
            self.cluster.submit(work, [value], after=earlier)
        except fanmill.Error as error:
            self.assertIn("would be out of date", str(error))
            return bool(done.returncode), True
        return bool(done.returncode), False

    def test_both_clients_refuse_the_same_tasks(self):
        self.enterContext(unittest.mock.patch.object(logging.getLogger("fanmill"), "warning"))
        for path in map(pathlib.Path, OLD_FILES):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("old\n")
        pathlib.Path("link").symlink_to("out")
        for arguments, refused, accepted in TABLE:
            earlier = int(self.command("submit", "--hold", *shlex.split(arguments)))
            for has_ended in False, True:
                if has_ended:
                    self.command("start", earlier)
                    self.command("wait", earlier)
                for task in refused + accepted:
                    with self.subTest(arguments[:50], task=task[:80], has_ended=has_ended):
                        self.assertEqual(self.refusals(task, earlier), (task in refused,) * 2)

    def test_both_clients_accept_files_that_went_to_another_folder(self):
        earlier = int(self.command("submit", "--return", "{}", "touch", ":::", "a.new"))
        self.command("results", "--return-to", "elsewhere", earlier)
        self.assertEqual(self.refusals("sh -c 'cat *.new' x", earlier), (False, False))

    def test_python_also_looks_into_items_and_code(self):
        pathlib.Path("größe 1").touch()
        earlier = self.held("--return", "a.mid", "--return", "größe 1")
        with self.assertLogs("fanmill"):
            self.assert_stale(fanmill.Command("python3", "-c", "open('{}')"), ["a.mid"],
                              after=earlier)
            self.assert_stale(fanmill.Command("sh", "-c", 'echo "$(cat {})"'), ["a.mid"],
                              after=earlier)
            for item in "größe 1", {"paths": [1, "größe 1"]}:
                with self.assertRaisesRegex(fanmill.Error, "'größe 1' would be out of date"):
                    self.cluster.submit(shlex.quote, [item], after=earlier)
            self.cluster.submit(fanmill.Tool("cat"), [bytes(range(256)), b"\0" b"9\0", "[" * 4000,
                                                      '"\\ud800"', "*/" * 2000], after=earlier)

    def test_patterns_and_the_shared_folder(self):
        with self.assertLogs("fanmill") as logs:
            for options in ("--return", "*.mid"), ("--return", "."), ():
                self.assert_stale(CAT, ["x"], files={"x": "a.mid"}, after=self.held(*options))
            for options in ("--return", "."), ():
                self.cluster.submit(CAT, ["x"], files={"x": "b.mid"}, after=self.held(*options))
                self.assertIn("'b.mid' is read now", logs.output[-1])
            self.cluster.submit(fanmill.Command("rm"), ["a.mid"], after=self.held("--return=a.mid"))
            self.assertIn("stay in the cluster", logs.output[-1])


if __name__ == "__main__":
    harness.main()
