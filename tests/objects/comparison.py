"""Makes the same edits in a local and a remote project, and compares each run. R222, R223

SEED=N in the environment chooses another order of the edits.
"""
import contextlib
import os
import random

from rig import long, stage


class Comparison:
    """It is a mixin for the rigs. The local project lies in ../local, and always uses `run`."""
    seed = 0

    def stages(self):
        shape = ("mkdir out/shape; " if self.is_folder else "") + "cp in/ref out/shape"
        return (
            stage("tool", "echo '#!/bin/sh' > out/tool; echo 'tr a-z A-Z' >> out/tool; "
                  "chmod +x out/tool", None, "out/tool"),
            stage("first", "grep -v comment {} > out/first/{/}; echo read {}" + self.ending, "{}",
                  "out/first/{/}", each="in/*.txt", log="out/logs/{/}",
                  temporary=self.is_temporary),
            stage("map", f"(out/tool < {{}}; echo {self.word}) > out/map/{{/}}", ["{}", "out/tool"],
                  "out/map/{/}", each="out/first/*"),
            stage("split", "cat out/map/* | split -l 500 - out/parts/", "out/map/*", "out/parts/*"),
            stage("names", "ls out/parts > out/names", "out/parts", "out/names"),
            stage("pack", "mkdir -p out/pack/{}/empty; cp out/parts/{} out/pack/{}/part; "
                  ": > out/pack/{}/$(wc -c < out/parts/{})", "out/parts/{}", "out/pack/{}",
                  arg_file="out/names"),
            stage("shape", shape, "in/ref", "out/shape"),
            stage("merge", "(find out; find out -type f | xargs cksum) | sort > result",
                  ["out/pack", "out/shape"], "result"))

    def put(self, path, text=None):
        """By default the size is new, because a listing hides other edits within one second."""
        self.edits += 1
        text = text or long("x" * self.edits) + "own\n"
        self.store.put(path, text)
        self.write(f"../local/{path}", text)

    def delete(self, path):
        self.store.delete(path)
        (self.local / path).unlink()
        with contextlib.suppress(OSError):
            os.removedirs((self.local / path).parent)

    def pick(self, glob):
        paths = sorted(path for path in self.local.glob(glob) if path.is_file())
        return str(self.random.choice(paths).relative_to(self.local))

    def add_comment(self, path):
        self.put(path, (self.local / path).read_text() + "comment\n")

    def all_edits(self):
        return {
            "add a source": lambda: self.put(f"in/{self.edits}.txt"),
            "change a source": lambda: self.put(self.pick("in/*.txt")),
            "change a source harmlessly": lambda: self.add_comment(self.pick("in/*.txt")),
            "delete a source": lambda: self.delete(self.pick("in/*.txt")),
            "change a command": lambda: setattr(self, "word", "new"),
            "change a command harmlessly": lambda: setattr(self, "ending", " ; :"),
            "make products temporary": lambda: setattr(self, "is_temporary", True),
            "swap a file and a folder": lambda: setattr(self, "is_folder", not self.is_folder),
            "swap them again": lambda: setattr(self, "is_folder", not self.is_folder),
            "delete a product": lambda: self.delete(self.pick("out/map/*")),
            "delete the program": lambda: self.delete("out/tool"),
            "delete a wildcard's product": lambda: self.delete(self.pick("out/parts/*")),
            "delete within a folder": lambda: self.delete(self.pick("out/pack/*/*")),
            "overwrite a product": lambda: self.put(self.pick("out/map/*")),
            "overwrite the values": lambda: self.put("out/names"),
            "overwrite within a folder": lambda: self.put(self.pick("out/pack/*/part")),
            "overwrite a log": lambda: self.put(self.pick("out/logs/*")),
            "add a file among products": lambda: self.put("out/map/mine"),
            "force": lambda: ["--force=first"],
            "accept": lambda: self.put(self.pick("out/map/*")) or ["--accept=map"],
            "clean": self.clean}

    def texts(self, folder, start=""):
        return {start + path: data.decode()
                for path, data in self.tree(self.local / folder).items()}

    def assert_same_files(self):
        aside = self.texts(".fanmill/replaced/out", ".fanmill-replaced/")
        # In a store, the first replaced file has a number too.
        local = self.texts("out") | {path if path.rpartition(".")[2].isdigit() else path + ".1":
                                     text for path, text in aside.items()}
        remote = self.store.tree("out")
        self.assertEqual(sorted(remote), sorted(local), self.history)
        self.assertEqual([path for path in local if remote[path] != local[path]], [], self.history)
        self.assertEqual((self.work / "result").read_text(), (self.local / "result").read_text(),
                         self.history)
        self.assertEqual(self.tree("in") | self.tree("out"), {})

    def clean(self):
        printed = [sorted(self.fanmill("pipeline", "clean", path).stdout.split())
                   for path in ("pipeline.toml", "../local/pipeline.toml")]
        self.assertEqual(*printed, self.history)
        self.assert_same_files()

    def compare(self, *options):
        self.define(*self.stages())
        self.write("../local/pipeline.toml", "".join(self.stages()))
        done = self.fanmill("pipeline", "run", "-j2", "../local/pipeline.toml", *options, code=None)
        # A remote file that is left out may be the product of another copy, so it fails no run.
        self.assertEqual(done.returncode, int("fanmill: left out" in done.stderr), done.stderr)
        expected = self.take_runs()
        self.assertEqual(self.pipeline(*options), expected, self.history)
        self.assert_same_files()
        self.assertEqual(self.store.staged(), [], self.history)
        return expected

    def test_remote_folders_act_as_local_ones(self):
        seed = int(os.environ.get("SEED", self.seed))
        self.random, self.history = random.Random(seed), [f"SEED={seed}"]
        self.local = self.work.parent / "local"
        self.edits, self.word, self.ending = 0, "old", ""
        self.is_folder = self.is_temporary = False
        for name in "a.txt", "b.txt", "ref":
            self.put(f"in/{name}")
        self.assertEqual(len(self.compare().split()), 11)
        edits = self.all_edits()
        for name in self.random.sample(list(edits), len(edits)):
            self.history.append(name)
            self.compare(*edits[name]() or ())
        self.clean()
        self.assertEqual(self.compare(), "")
