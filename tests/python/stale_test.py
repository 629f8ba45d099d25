#!/usr/bin/python3
"""Files that an earlier batch has yet to bring up to date (R194)."""
import contextlib
import pathlib
import tempfile
import unittest

import fanmill
import harness
import rig

CAT = fanmill.Command("sh", "-c", 'cat "$FANMILL_FILES"/{}')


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
