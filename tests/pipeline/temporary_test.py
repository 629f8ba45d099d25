"""Temporary products go when their readers have succeeded, and come back for a reader."""
import json

from support import harness
from support.pipeline import PipelineTest, stage, task

SOURCES = "mkdir in; echo 1 >in/a; echo 2 >in/b"
COUNT = "echo >>$TOP/count; wc -l <$TOP/count"  # Each call prints another number.


def chain(**keys):
    return (stage("one", "cp {} tmp/1/", "{}", "tmp/1/{/}", each="in/*", temporary=True, **keys)
            + stage("two", "cp {} tmp/2/", "{}", "tmp/2/{/}", each="tmp/1/*", temporary=True,
                    **keys)
            + stage("out", "grep -v bad {} >o/{/}", "{}", "o/{/}", each="tmp/2/*", **keys))


class TemporaryTest(PipelineTest):
    def assert_left(self, names):
        self.assertEqual(self.words("mkdir -p tmp; find tmp -type f | sort"), names)

    def test_only_the_chain_of_a_reader_that_has_to_run_repeats(self):
        for keys in {}, {"scratch": False}:
            self.begin(chain(**keys), SOURCES)
            self.assert_runs(6)
            self.assert_left("")
            self.assert_runs(0)
            self.shell("rm -r o/b tmp")
            self.assertEqual(self.plan(), "one:in/b temporary tmp/1/b, "
                             "two:tmp/1/b temporary tmp/2/b, out:tmp/2/b output o/b")
            self.assert_runs(3)
            self.assert_left("")
            for edit in "mv in/a .", "mv a in":
                self.shell(edit)
                self.assert_runs(0)
            self.assertEqual(self.words("cat o/*"), "1 2")

    def test_adding_the_key_repeats_nothing_and_removing_it_restores_the_files(self):
        self.begin(chain().replace("true", "false"), SOURCES)
        self.assert_runs(6)
        self.rewrite(chain())
        self.assert_runs(0, "--keep-temporary")
        self.assert_left("tmp/1/a tmp/1/b tmp/2/a tmp/2/b")
        self.assert_runs(0)
        self.assert_left("")
        self.rewrite(chain().replace("true", "false"))
        self.assert_runs(4)

    def test_a_product_stays_for_a_failed_reader_and_for_a_goal(self):
        self.begin(chain(), SOURCES + "; echo bad >in/b")
        self.assert_runs(4, "--until", "two")
        self.assert_left("tmp/2/a tmp/2/b")
        self.pipeline("run", code=1)
        self.assert_left("tmp/2/b")
        self.assert_runs(1, "--until", "tmp/1/a")
        self.assert_left("tmp/1/a tmp/2/b")

    def test_a_table_the_target_of_a_link_an_edit_and_an_unread_product_stay(self):
        names = ["edited", "linked", "read", "table", "unread"]
        self.begin(stage("a", "echo 1 >tmp/{}", None, "tmp/{}", values=names, temporary=True)
                   + stage("b", "ln -s tmp/linked l{}; echo 2 >$TOP/work/tmp/edited", "tmp/[elr]*",
                           "l{}", arg_file="tmp/table"))
        self.assert_runs(6)
        self.assert_left("tmp/edited tmp/linked tmp/table tmp/unread")

    def test_a_product_comes_back_when_its_last_reader_is_removed(self):
        self.begin(chain(), SOURCES)
        self.assert_runs(6)
        self.rewrite(chain().rpartition("[[stage]]")[0])
        self.assert_runs(4)
        self.assert_left("tmp/2/a tmp/2/b")

    def test_other_readers_repeat_only_for_other_bytes(self):
        for script, count in ("echo 1", 2), (COUNT, 3):
            self.begin(task("a", f"{script} >tmp/x", None, "tmp/x", temporary=True)
                       + "".join(task(name, f"cp tmp/x {name}", "tmp/x", name, after="a")
                                 for name in "bc"))
            self.assert_runs(3)
            self.shell("rm c")
            self.assert_runs(count)
            self.shell("cmp b c")
            self.assert_runs(0)
            self.assert_left("")

    def test_a_late_need_takes_a_round_that_repeats_no_failure(self):
        self.begin(stage("a", "head -n1 {} >tmp/{/}", "{}", "tmp/{/}", each="in/*", temporary=True)
                   + stage("all", "cat tmp/* >t", "tmp", "t") + stage("bad", "echo x; false"),
                   SOURCES)
        self.pipeline("run", code=1)
        for edit, count in ("echo unread >>in/a", 2), ("echo 3 >in/a", 4):
            self.shell(edit)
            row = json.loads(self.pipeline("plan", "--json").splitlines()[1])
            self.assertEqual((row["action"], row["reason"]), ("maybe", "temporary"))
            self.assertEqual(self.pipeline("run", code=1), "x\n")
            self.assertIn(f"{count} tasks run (1 failed)", self.stderr)
            self.assert_left("")
        self.assertEqual(self.words("cat t"), "3 2")

    def test_a_remade_product_may_have_other_names(self):
        self.begin(stage("a", f"seq $({COUNT}) | split -l1 - tmp/", None, "tmp/", temporary=True)
                   + stage("b", "cp {} o/", "{}", "o/{/}", each="tmp/*")
                   + stage("c", "cat o/* >t", "o", "t"))
        self.assert_runs(3)
        self.assert_runs(0)
        self.shell("rm o/aa")
        self.assert_runs(4)
        self.assertEqual(self.words("cat t"), "1 2")
        self.assert_left("")

    def test_a_stage_with_unknown_values_keeps_what_it_may_read(self):
        self.begin(stage("a", f"{COUNT} >tmp/x", None, "tmp/x", temporary=True)
                   + stage("b", "echo x >rows0", "tmp/x", "rows0")
                   + stage("c", "cp rows0 rows", "rows0", "rows")
                   + stage("d", "cp tmp/{} t", "tmp/{}", "t", arg_file="rows"))
        self.assert_runs(4)
        self.assertEqual(self.words("cat t"), "1")
        self.assert_left("")

    def test_a_folder_goes_whole_also_behind_a_link(self):
        for keys in {}, {"scratch": False}:
            self.begin(stage("a", "mkdir -p l/i/d; echo 1 >l/i/d/x", None, "l/i", temporary=True,
                             **keys) + stage("b", "cp tmp/i/d/x t", "tmp/i", "t"),
                       "mkdir tmp; ln -s tmp l")
            for _ in range(2):
                self.assert_runs(2)
                self.assert_runs(0)
                self.assertEqual(self.words("ls tmp; cat t; rm t"), "1")

    def test_a_link_in_place_keeps_the_product_beside_it(self):
        self.begin(stage("a", "echo 1 >m; ln -s m l", None, ["m", "l"], temporary=True,
                         scratch=False)
                   + stage("b", "cp m b", "m", "b") + stage("c", "cat l b >c", ["l", "b"], "c"))
        self.assert_runs(3)
        self.assert_runs(0)

    def test_few_files_wait_for_an_index_or_for_a_further_round(self):
        keys = {"array": "1-70", "temporary": True}
        self.begin(stage("index", "seq 3000000 | sort -r | cksum >i", None, "i")
                   + stage("a", ":>tmp/a/{}", None, "tmp/a/{}", **keys)
                   + stage("b", "cp in tmp/b/{}", "in", "tmp/b/{}", **keys)
                   + stage("c", "echo $TOP/work/tmp/*/* | wc -w; :>o/{}", ["i", "tmp/*/{}"], "o/{}",
                           array="1-70"))
        for text in "12":
            self.shell(f"echo {text} >in")
            self.assertLessEqual(max(map(int, self.pipeline("run", "-j2").split())), 35)

    def test_few_of_the_files_exist_at_once(self):
        look = "ls $TOP/work/tmp | wc -l"
        for second, third in ("tmp/a{}", "tmp/b{}"), (None, ["tmp/a{}", "tmp/b{}"]):
            self.begin(stage("a", ":>tmp/a{}", None, "tmp/a{}", array="1-40", temporary=True)
                       + stage("b", ":>tmp/b{}", second, "tmp/b{}", array="1-40", temporary=True)
                       + stage("c", look, third, array="1-40"))
            self.assertLessEqual(max(map(int, self.pipeline("run", "-j2").split())), 20)
            self.assert_left("")


if __name__ == "__main__":
    harness.main()
