"""The tests of several copies of a project that hold for both `run` and `submit`."""
import shutil

from rig import long, stage

PARAMS = '[params]\nWORD = "x"\nN = 2\n'
MAP = stage("map", "(cat {}; echo $WORD) > out/{/}; chmod +x out/{/}", "{}", "out/{/}", each="in/*")
MERGE = stage("merge", "test -x out/a && cat out/a out/b > result", ["out/a", "out/b"], "result")
PARTS = stage("parts", "mkdir -p out/t; for i in $(seq $N); do echo $i > out/t/$i.csv; done", None,
              "out/t")
WRITES = "(put|copy|delete) "


class Cases:
    """It is a mixin for the rigs."""

    def begin(self, *stages):
        self.sources("a", "b")
        self.define(PARAMS, *stages)
        return self.pipeline()

    def clone(self, name="copy"):
        """Returns the file of a new copy, which has no record."""
        shutil.rmtree(self.work / name, ignore_errors=True)
        self.write(f"{name}/pipeline.toml", (self.work / "pipeline.toml").read_text())
        return f"{name}/pipeline.toml"

    def test_a_clone_reuses_the_products_without_a_request_for_each(self):
        self.begin(MAP, PARTS, stage("none", ":", None, "out/none/*", allow_empty=True),
                   stage("last", ": > out/last", None, "out/last", after="map"))
        copy = self.clone()
        self.assertRegex(self.fanmill("pipeline", "plan", copy).stdout,
                         "map +2 reused +made by another copy")
        self.store.requests.clear()
        self.assertEqual(self.pipeline(copy), "")
        self.assertEqual(self.store.seen(r"(get|head) out/\w") + self.store.seen(WRITES), [])
        self.store.requests.clear()
        self.assertEqual((self.pipeline(), self.pipeline(copy)), ("", ""))
        self.assertEqual(self.store.seen(r".*\.fanmill"), [])

    def test_a_clone_compares_the_implied_inputs(self):
        ref = self.folder / "ref"  # The hosts see it too.
        ref.write_text("1")
        self.begin(stage("one", f"cat {ref} > out/one", None, "out/one"))
        self.assertEqual(self.pipeline(self.clone()), "")
        ref.write_text("2")
        self.assertEqual((self.pipeline(self.clone()), self.pipeline()), ("one", ""))

    def test_temporary_products_with_varying_bytes_are_not_made_in_turns(self):
        self.begin(stage("one", "date +%N > out/one", None, "out/one", temporary=True),
                   stage("two", "cp out/one out/two", "out/one", "out/two", temporary=True),
                   stage("last", "cp out/two out/last", "out/two", "out/last"))
        copy = self.clone()
        self.assertEqual(self.pipeline(copy, "--force", "one"), "last one two")
        self.assertEqual((self.pipeline(), self.pipeline(copy)), ("", ""))
        self.assertEqual(self.pipeline(copy, "--force", "one"), "last one two")
        self.assertEqual(self.pipeline("--force", "last"), "last one two")
        self.assertFalse({"one", "two"} & set(self.store.tree("out")))

    def test_a_key_that_only_reads_reuses_and_runs_the_local_stages(self):
        self.begin(stage("word", "echo x > word", None, "word"),
                   MAP.replace('send = "{}"', 'send = ["{}", "word"]'), MERGE)
        self.store.fail(WRITES, "AccessDenied")
        copy = self.clone()
        self.assertEqual(self.pipeline(copy), "merge word")
        self.assertEqual((self.work / "copy/result").read_text(), f"{long('a')}x\n{long('b')}x\n")
        (self.work / "copy/result").unlink()
        self.assertEqual(self.pipeline(copy), "merge")
        self.assertNotIn("cannot write", self.stderr)
        self.assertEqual(self.pipeline(copy, "--set", "WORD=y", code=2), "")
        self.assertIn("cannot write", self.stderr)

    def test_copies_that_take_turns_get_the_products_of_their_setting(self):
        self.begin(MAP, MERGE)
        copy = self.clone()
        self.assertEqual(self.pipeline(copy, "--set", "WORD=y"), "map:a map:b merge")
        self.assertIn("2 replaced objects came from another copy", self.stderr)
        self.assertEqual(self.pipeline("--set", "WORD=y"), "merge")
        self.assertEqual(self.pipeline(), "map:a map:b merge")
        self.assertEqual(self.store.tree("out")["a"], long("a") + "x\n")
        self.assertEqual(len(self.store.records()), 1)

    def test_the_products_of_the_setting_of_another_copy_are_no_inputs(self):
        self.store.put("out/n/mine", "mine\n")
        self.begin(stage("make", "echo $WORD > out/n/$WORD", None, "out/n/${WORD}"),
                   stage("merge", "cat out/n/* > result", "out/n/*", "result"))
        self.assertEqual(self.pipeline(self.clone(), "--set", "WORD=y"), "make merge")
        self.assertEqual((self.work / "copy/result").read_text(), "mine\ny\n")
        for _ in range(2):
            self.assertEqual(self.pipeline(), "")
            self.assertNotIn("left out", self.stderr)
        self.assertEqual(self.pipeline("--set", "WORD=y"), "merge")

    def test_a_clone_accepts_no_product_of_other_inputs_or_variables(self):
        self.begin(MAP)
        self.sources("b")
        self.define(PARAMS, MAP.replace("cat", "cat --"))
        self.assertEqual(self.pipeline(self.clone(), "--accept", "map"), "map:b")
        self.assertEqual(self.pipeline(self.clone()), "")
        self.assertEqual(self.pipeline(self.clone(), "--set", "WORD=y"), "map:a map:b")
        self.assertEqual(self.pipeline("--accept", "map"), "map:a map:b")

    def test_a_folder_has_no_part_of_another_copy(self):
        self.begin(PARTS)
        self.store.put("out/t/mine", "mine")
        copy = self.clone()
        self.assertEqual(self.pipeline(copy, "--set", "N=3"), "parts")
        self.assertEqual(self.pipeline(), "parts")
        self.assertEqual(sorted(self.store.tree("out")),
                         [".fanmill-replaced/t/3.csv.1", "t/1.csv", "t/2.csv", "t/mine"])
        self.assertEqual(self.pipeline(copy), "")

    def test_a_run_fails_if_another_copy_replaces_its_product(self):
        self.sources("a", "b")
        self.define(PARAMS, MAP, stage("last", "cp out/a out/last", "out/a", "out/last"))
        upload = self.store.hold("copy out/last")
        self.start_command("first", "pipeline", *self.verb)
        self.await_request(upload)
        self.fanmill("pipeline", "run", self.clone(), "--set", "WORD=y", "--until", "map")
        upload.end()
        self.assertRegex(self.assert_ends("first", 1), "out/a.* changed during the run")
        self.pipeline()
        self.assertEqual(self.store.tree("out")["a"], long("a") + "x\n")

    def test_a_trial_under_another_prefix_repeats_nothing(self):
        self.begin(MAP)
        trial = (f"--remote=out={self.store.url('trial')}", "--set", "WORD=y")
        for words, runs in (trial, "map:a map:b"), ((), ""), (trial, ""):
            self.assertEqual(self.pipeline(*words), runs)
            self.assertNotIn("replaced", self.stderr)
        self.assertNotIn("copy", self.fanmill("pipeline", "plan").stdout)
        self.sources("b")
        self.assertEqual(self.pipeline(*trial), "map:b")
        self.define(PARAMS, MAP.replace("cat", "cat --"))
        self.assertEqual(self.pipeline("--accept", "map"), "map:b")
        self.assertNotIn("replaced", self.stderr)

    def test_a_run_fails_if_another_copy_adds_a_part_to_its_folder(self):
        self.define(PARAMS, PARTS, stage("last", ": > out/last", None, "out/last", after="parts"))
        upload = self.store.hold("copy out/last")
        self.start_command("first", "pipeline", *self.verb)
        self.await_request(upload)
        self.fanmill("pipeline", "run", self.clone(), "--set", "N=3", "--until", "parts")
        upload.end()
        self.assertIn("out/t/3.csv changed during the run", self.assert_ends("first", 1))
        self.pipeline()
        self.assertNotIn("t/3.csv", self.store.tree("out"))

    def test_an_equal_product_stays_without_any_shared_success(self):
        self.begin(MAP)
        self.store.delete(*self.store.records())
        self.store.requests.clear()
        self.assertEqual(self.pipeline(self.clone()), "map:a map:b")
        self.assertEqual(self.store.seen("copy out/[ab]"), [])
        self.assertEqual(self.pipeline(), "")
