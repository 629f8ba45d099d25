"""The tests of pipelines that hold for both `run` and `submit`. R222, R223"""
from rig import UPLOAD, long, stage, task
from store import WEB_PAGE

MAP = stage("map", "cp {} out/{/}", "{}", "out/{/}", each="in/*")
MERGE = stage("merge", "cat out/* > result", "out/*", "result")


class Cases:
    """It is a mixin for the rigs."""

    def begin(self):
        self.sources("a", "b")
        self.define(MAP, MERGE)
        self.assertEqual(self.pipeline(), "map:a map:b merge")
        self.assert_merged("ab")

    def assert_merged(self, names):
        self.assertEqual((self.work / "result").read_text(), "".join(map(long, names)))

    def reasons(self):
        return {row["id"]: row["reason"] for row in self.objects("pipeline", "plan", "--json")
                if row["action"] == "run"}

    def test_a_second_run_only_lists_each_folder(self):
        self.begin()
        self.assertEqual(self.store.seen("get in"), ["get in/a", "get in/b"])
        self.store.requests.clear()
        self.assertEqual(self.pipeline(), "")
        self.assertEqual(self.store.seen(""), ["list in/", "list out/"])

    def test_a_new_upload_of_equal_bytes_repeats_only_its_direct_reader(self):
        self.begin()
        self.sources("a")
        self.store.delete("out/b")
        self.assertEqual(self.reasons(), {"map:in/a": "input", "map:in/b": "output"})
        self.assertEqual(self.pipeline(), "map:a map:b")

    def test_an_object_that_no_task_has_written_is_set_aside(self):
        self.store.put("out/a", "first")
        self.begin()
        self.assertIn(self.store.url("out/.fanmill-replaced/a.1"), self.stderr)
        self.store.put("out/a", "second")
        self.assertEqual(self.pipeline(), "map:a")
        self.assertEqual(self.take_products(), {
            "a": long("a"), "b": long("b"), ".fanmill-replaced/a.1": "first",
            ".fanmill-replaced/a.2": "second"})

    def test_a_failed_listing_repeats_nothing_and_shrinks_no_merge(self):
        self.begin()
        keys = self.store.keys()
        for pattern, fault, code in (("list in/", "ExpiredToken", 5), (r"\w+ out/", WEB_PAGE, 5),
                                     ("list out/", "AccessDenied", 2),
                                     ("list in/", "NoSuchBucket", 2)):
            self.define(MAP + "allow-empty = true\n", MERGE + "allow-empty = true\n")
            outage = self.store.fail(pattern, fault)
            with self.variables(FANMILL_REMOTE_PATIENCE="1ms"):
                self.assertEqual(self.pipeline(code=code), "")
                self.assertIn("s3://lab", self.stderr)
                self.fanmill("pipeline", "clean", code=code)
            outage.end()
        self.assertEqual((self.pipeline(), self.store.keys()), ("", keys))
        self.assert_merged("ab")

    def test_a_short_outage_in_each_step_repeats_nothing(self):
        rules = [self.store.fail(pattern, "ExpiredToken", times=2)
                 for pattern in ("list in/", "list out/", "get in", UPLOAD, r"copy out/\w")]
        self.begin()
        self.assertEqual([len(rule.taken) for rule in rules], [2] * 5)

    def test_a_lost_staged_object_repeats_its_task(self):
        self.sources("a")
        self.define(MAP, MERGE)
        copy = self.store.hold("copy out/a")
        self.start_command("pipeline", "pipeline", *self.verb)
        self.await_request(copy)
        self.store.delete(*self.store.staged())
        copy.end()
        self.assert_ends("pipeline")
        self.assertEqual(self.take_runs(), "map:a map:a merge")
        self.assert_merged("a")

    def test_a_source_that_changes_during_the_run_fails_only_its_task(self):
        self.sources("a", "b")
        self.define(MAP, MERGE)
        download = self.store.hold("get in/a")
        self.start_command("pipeline", "pipeline", *self.verb)
        self.await_request(download)
        self.store.put("in/a", long("c"))
        download.end()
        self.assertRegex(self.assert_ends("pipeline", 1), "in/a.*changed")
        self.assertEqual((self.take_runs(), self.pipeline()), ("map:b", "map:a merge"))
        self.assert_merged("cb")

    def test_a_failed_task_writes_its_log_and_keeps_the_old_product(self):
        for code in 0, 1:
            self.define(stage("make", f"echo {code} | tee out/a; exit {code}", None, "out/a",
                              log="out/log"))
            self.pipeline(code=code)
        self.assertEqual(self.take_products(), {"a": "0\n", "log": "1\n"})

    def test_two_tasks_cannot_share_a_product(self):
        self.define(stage("make", "echo {} > out/a", None, "out/*", values=["1", "2"]))
        self.pipeline(code=1)
        self.assertIn("out/a", self.stderr)
        self.assertEqual(self.store.seen("copy out/a$"), ["copy out/a"])

    def test_json_lines_take_their_folders_from_the_option(self):
        self.sources("a")
        self.write("p.jsonl", task("last", "cp out/a result", "out/a", "result") +
                   task("first", "cp in/a out", "in/a", "out/a", temporary=True))
        for runs in "first last", "":
            self.assertEqual(self.pipeline("p.jsonl", *self.remote), runs)
            self.assertEqual(self.take_products(), {})
        self.assert_merged("a")

    def test_a_glob_below_an_object_does_not_hide_it(self):
        self.sources("a", "ab", "d/x")
        self.define(stage("names", "echo a > {}", "in/{}/*", "{}", values=["a", "d"],
                          allow_empty=True),
                    stage("merge", "cat in/* > result", "in/{}*", "result", arg_file="d"))
        self.pipeline()
        self.assert_merged(["a", "ab"])

    def test_the_option_wins_over_the_table(self):
        self.begin()
        self.assertEqual(self.pipeline(f"--remote=out={self.store.url('new')}"), "map:a map:b")
        self.assertEqual(self.store.tree("new"), self.store.tree("out"))

    def test_a_local_parent_leaves_the_remote_folders_out(self):
        self.sources("a")
        self.define(MAP, stage("look", 'echo * > result', ".", "result"))
        self.pipeline()
        self.assertEqual((self.work / "result").read_text(), "pipeline.toml\n")
