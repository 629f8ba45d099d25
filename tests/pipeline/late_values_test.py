"""Stages whose values come from a split: failures above them, --until, and empty returns."""
from support import harness
from support.pipeline import PipelineTest, stage

SOURCES = "mkdir in; seq 3 | tee in/a >in/b"


def split(start, returned):
    return stage("s", f"test -s {{}} && mkdir -p p/{{/}} && split -l1 {{}} {start}", "{}", returned,
                 each="in/*")


def join(pages):
    return stage("j", f"cat {pages} >out/{{/}}", pages, "out/{/}", each="in/*")


COPY = stage("w", "cp {} w/{}", "{}", "w/{}", each="p/*/*")
NESTED = split("p/{/}/", "p/{/}/") + COPY + join("w/p/{/}/*")
# Each shape has the number of tasks for one document.
SHAPES = (
    (NESTED, 5),
    (split("p/{/}/", "p/{/}") + COPY + join("w/p/{/}/*"), 5),
    (split("p/{/}-", "p/{/}-*") + stage("w", "cp {} w/{/.}.t", "{}", "w/{/.}.t", each="p/*-*")
     + join("w/{/}-*.t"), 5),
    (split("p/{/}/", "p/{/}/")
     + stage("w", "cp {1} w/{2}/{1}", "{1}", "w/{2}/{1}", each="p/*/*", values=["x", "y"])
     + join("w/x/p/{/}/*"), 5),
    (split("p/{/}/", "p/{/}/") + stage("w", "cp {} w/{}/x", "{}", "w/{}/", each="p/*/*")
     + stage("x", "cp {} x/{}", "{}", "x/{}", each="w/p/*/*/*") + join("x/w/p/{/}/*/*"), 8))


class FailureTest(PipelineTest):
    def test_one_bad_document_stops_only_its_own_tasks_and_the_merge_of_all(self):
        for text, _ in SHAPES:
            with self.subTest(text):
                self.begin(text + stage("all", "touch all", ".", "all")
                           + stage("next", "touch next", None, "next", after="w"),
                           SOURCES + "; :>in/c")
                self.pipeline("run", code=1)
                self.assertIn("the stage 'w' is incomplete, because some of its", self.stderr)
                self.assertIn("3 tasks did not start", self.stderr)
                self.assertEqual(self.words("ls out; cat out/*"), "a b 1 2 3 1 2 3")
                self.shell("echo 4 >in/c")
                self.pipeline("run")
                self.assertEqual(self.words("cat out/c; ls all next"), "4 all next")

    def test_it_waits_for_the_rest_of_a_stage_that_shares_a_folder(self):
        self.begin(stage("s", "if [ {} = 1 ]; then touch $TOP/failed; exit 1; fi; "
                         "until [ -e $TOP/go ]; do sleep 0.01; done; :>p/{}", None, "p/",
                         values=[1, 2]) + stage("w", ":>w/{/}", "{}", "w/{/}", each="p/*"))
        run = self.start("run", "-j2")
        self.until((self.top / "failed").exists)
        self.until(lambda: '"failed":1' in self.pipeline("status", "--json"))
        (self.top / "go").touch()
        self.finish(run, 1)
        self.assertEqual(self.words("ls w"), "2")

    def test_the_old_pages_of_a_failed_document_are_neither_read_nor_deleted(self):
        self.begin(NESTED + stage("all", "cat w/p/*/* >all", "w/p/*/*", "all"), SOURCES)
        self.assert_runs(11)
        self.shell(":>in/b; echo 9 >in/a")
        self.pipeline("run", code=1)
        self.assertEqual(self.words("cat out/a all"), "9 1 2 3 1 2 3")
        self.assertEqual(self.pipeline("clean"), "p/a/ab\np/a/ac\n")
        self.shell("seq 3 >in/b")
        self.assert_runs(1)


class UntilTest(PipelineTest):
    def test_a_goal_runs_only_the_tasks_of_its_document(self):
        for text, count in SHAPES:
            with self.subTest(text):
                self.begin(text, SOURCES)
                self.assert_runs(count, "--until", "out/a")
                self.assertEqual(self.words("cat out/a; find p -name 'b*'"), "1 2 3")
                self.assert_runs(0, "--until", "out/a")
                self.assertNotIn("leftover", self.stderr)
                self.pipeline("run")
                self.assertIn(f", {count} reused", self.stderr)

    def test_a_goal_gets_the_other_inputs_of_late_tasks(self):
        for other, count in ("p/*/aa", 6), ("meta/{//}", 7):
            self.begin(stage("m", ":>meta/p/{/}", None, "meta/p/{/}", each="in/*")
                       + NESTED.replace('send = "{}"\nreturn = "w', f'send = ["{{}}", "{other}"]\n'
                                        'return = "w'), SOURCES)
            self.assert_runs(count, "--until", "out/a")

    def test_a_goal_waits_for_all_tasks_that_share_the_start_of_a_pattern(self):
        self.begin(stage("s", "mkdir -p p/1/{/}; cp {} p/1/{/}/x", "{}", "p/*/{/}", each="in/*")
                   + stage("w", "cp {}/x w/{/}", "{}", "w/{/}", each="p/*/*/") + join("w/{/}"),
                   SOURCES)
        self.assert_runs(4, "--until", "out/a")

    def test_a_late_stage_as_the_goal_gets_all_its_values(self):
        self.begin(NESTED, SOURCES)
        self.assert_runs(8, "--until", "w")


class EmptyReturnTest(PipelineTest):
    def test_a_task_fails_if_it_returns_none_of_its_files(self):  # R184
        for script, keys, code in (("mkdir output; echo {} >output/x", {}, 1),
                                   ("mkdir output; echo {} >output/x", {"allow_empty": True}, 0),
                                   ("[ {} = 1 ] || :>out/2/x", {}, 0)):
            self.begin(stage("n", script, None, "out/{}/", values=[1, 2], **keys))
            self.pipeline("run", code=code)
            self.assertEqual("wrote 'output/x', but no file" in self.stderr, code == 1)


if __name__ == "__main__":
    harness.main()
