"""A second run repeats what has changed, and nothing else."""
import shutil

from support import harness
from support.harness import ROOT
from support.pipeline import PipelineTest, stage, task

RECORD = ".fanmill/p.toml.record"
SOURCES = "mkdir in; echo 1 >in/a; echo 2 >in/b"
MERGE = stage("all", "cat o/* >t", "o/*", "t")
MAP = stage("map", "head -n 1 {} >o/{/}", "{}", "o/{/}", each="in/*") + MERGE
BOTH_NEW = "map:in/a new, map:in/b new"
TABLE = {"arg_file": "rows", "csv": True, "header": True}

# A story has a pipeline and steps. A step has an edit, the plan after it, the number of tasks that
# then run, and the words in the product "t".
STORIES = {
    "edits": (MAP, [
        (SOURCES, BOTH_NEW, 3, "1 2"),
        ("touch in/a o/b", "", 0, "1 2"),
        ("cp -p in/a old; echo 3 >in/a; touch -r old in/a", "map:in/a input in/a", 2, "3 2"),
        ("echo unread >>in/a", "map:in/a input in/a", 1, "3 2"),
        ("chmod +x in/b", "map:in/b input in/b", 1, "3 2"),
        ("cp -p o/a old; echo 4 >o/a; touch -r old o/a", "map:in/a output o/a", 1, "3 2"),
        ("rm t", "all output t", 1, "3 2"),
        ("sed -i s/cat/sort/ p.toml", "all command", 1, "2 3"),
        ("sed -i s/map/each/ p.toml; echo 'retries = 2' >>p.toml", "", 0, "2 3"),
        ("rm in/a", "all input o/a", 1, "2")]),
    "a stage with a new name and new products": (MAP, [
        (SOURCES, BOTH_NEW, 3, "1 2"),
        ("sed -i 's/map/x/; s|o/{/}|&.x|' p.toml", "x:in/a new, x:in/b new", 3, "1 2")]),
    "a damaged record": (MAP, [
        (SOURCES, BOTH_NEW, 3, "1 2"),
        (f"seq 100 >>{RECORD}", "", 0, "1 2"),
        (f"truncate -s 20 {RECORD}", BOTH_NEW, 3, "1 2"),
        ("rm -r .fanmill in/a o/a", "map:in/b new", 2, "2")]),
    "groups": (
        stage("split", "split -l 1 in p/", "in", "p/")
        + stage("key", "read k v <{}; mkdir g/$k; echo $v >g/$k/{/}", "{}", "g/*/{/}", each="p/*")
        + stage("group", "cat {}/* | paste -sd+ >o/{/}", "{}", "o/{/}", each="g/*/") + MERGE, [
            (r"printf 'x 1\ny 2\nx 3\n' >in", "split new", 7, "1+3 2"),
            ("sed -i s/y/a/ in", "split input in", 4, "2 1+3"),
            ("sed -i 3d in", "split input in", 3, "2 1")]),
    "many globs in a folder that grows": (
        stage("a", "cat d/*_{}_* >d/{}.o", "d/*_{}_*", "d/{}.o", array="1-120")
        + stage("b", "cp d/119.o d/new.x", "d/119.o", "d/*.x")
        + stage("c", "cat d/*.x >t", "d/*.x", "t"), [
            ("mkdir d; for n in $(seq 120); do echo $n >d/a_${n}_.in; done",
             ", ".join(f"a:{n} new" for n in range(1, 121)), 122, "119"),
            ("echo more >d/b_119_.in", "a:119 input d/b_119_.in", 3, "119 more")]),
    "a table that is a product": (
        stage("table", "cp in rows", "in", "rows")
        + stage("row", "echo {v} >r/{k}/{v}", None, "r/{k}/{v}", **TABLE)
        + stage("group", "cat r/{k}/* >o/{k}", "r/{k}", "o/{k}", **TABLE) + MERGE, [
            (r"printf 'k,v\nx,1\ny,2\nx,3\n' >in", "table new", 7, "1 3 2"),
            (r"printf 'v,k\r\n2,y\r\n1,x\r\n' >in", "table input in", 3, "1 2")]),
    "the whole folder": (stage("a", "echo * >t", ".", "t", exclude="*.log"), [
        ("mkdir d; touch f", "a new", 1, "d f p.toml"),
        ("touch x.log", "", 0, "d f p.toml"),
        ("echo >f", "a input f", 1, "d f p.toml")]),
    "returned links and folders": (
        stage("a", "mkdir o/d o/empty; cp in o/d/x; ln -s d o/l", "in", "o/")
        + stage("b", "(ls o; cat o/l/x) >t", "o", "t"), [
            ("echo 1 >in", "a new", 2, "d empty l 1"),
            ("echo 2 >in", "a input in", 2, "d empty l 2"),
            ("rmdir o/empty", "a output o/empty/", 1, "d empty l 2"),
            ("rm o/l", "a output o/l", 1, "d empty l 2")]),
    "a returned link to a source": (stage("a", "ln -s ../in o/l", "in", "o/l") + MERGE, [
        ("echo 1 >in", "a new", 2, "1"),
        ("echo 2 >in", "a input in", 2, "2")]),
    "links to products": (
        stage("a", "cp in f; cp in o/$(cat in)", "in", ["f", "o/"])
        + stage("b", "ls folder >names", "folder", "names")
        + stage("c", "cat names l/* >t", ["names", "l"], "t"), [
            ("echo 1 >in; mkdir l o; ln -s $TOP/work/o folder; ln -s ../f l", "a new", 3, "1 1"),
            ("echo 2 >in", "a input in", 3, "2 2")]),
    "products beside sources behind a link": (
        stage("a", "cp {} {}.o", "{}", "{}.o", each="l/*") + stage("b", "cat l/* >t", "l", "t"), [
            (SOURCES + "; ln -s in l", "a:l/a new, a:l/b new", 3, "1 1 2 2"),
            ("""sed -i 's/"a"/"c"/' p.toml""", "", 0, "1 1 2 2"),
            ("rm in/a", "b input l/a", 1, "2 2")]),
    **{f"{returns} through a link, read behind it": (
        stage("a", "cp in l/$(cat in).o; cp in l/f", "in", returns) + MERGE, [
            ("mkdir o; ln -s o l; echo 0 >o/0; echo 1 >in", "a new", 2, "0 1"),
            ("echo 2 >in", "a input in", 2, "0 2")]) for returns in ("l/f", "l/*.o")},
    **{f"a folder with the further name {path}": (
        stage("a", "cp in l/x/f", "in", "l/x/f")
        + stage("b", f"cat {path}/* >t", None, "t", watch=path + "/*", scratch=False), [
            (f"mkdir -p ../d/e/x; ln -s {links}; echo 1 >in", "a new", 2, "1"),
            ("echo 2 >in", "a input in", 2, "2")])
       for path, links in (("e/x", "../d/e l; ln -s ../d/e"), ("d/e/x", "../d/e l; ln -s ../d"),
                           ("x", "../d/e l; ln -s ../d/e/x"), ("../d/e/x", "../d/e l"),
                           ("../w/l/x", "work ../w"))},
    "ignored products": (
        stage("a", "cp in o/tmp/x", "in", "o/tmp/x") + stage("b", "cat o/*/* >t", "o", "t"), [
            ("mkdir -p o/tmp; echo 1 >in; echo tmp | tee o/tmp/y >.fanmillignore", "a new", 2,
             "1")]),
    "a source beside returned folders": (
        stage("a", ":", None, "d/{}/", values=["x"]) + stage("b", "cat d/in/* >t", "d/in", "t"), [
            ("mkdir d; cd d; " + SOURCES, "a:x new, b new", 2, "1 2")]),
    "a kept download": (
        stage("get", "echo 1 >raw/a.txt", None, "raw/a.txt")
        + stage("m", ":>{}.txt", None, "{}.txt", values=["m"])
        + stage("u", "cat raw/* >t", ".", "t", exclude="*.toml"), [
            ("", "get new, m:m new", 3, "1"),
            ("sed -i 1,4d p.toml", "", 0, "1")]),
    "two patterns with one start": (
        stage("a", "cp {} {}.o", "{}", ["in/*.log", "{//}/*.o"], each="in/?")
        + stage("b", "cat in/* >t", "in/*.o", "t"), [
            (SOURCES, "a:in/a new, a:in/b new", 3, "1 2")]),
    "watched files and the program": (stage("a", "./show $TOP/d/x >t", None, "t", watch="../d"), [
        ("mkdir ../d; echo 1 >../d/x; echo 'cat $1' >show; chmod +x show", "a new", 1, "1"),
        ("mkdir ../d/__pycache__", "", 0, "1"),
        ("echo 2 >../d/x", "a input ../d/x", 1, "2"),
        ("echo 'echo 3' >>show", "a input show", 1, "2 3")]),
    "ids that move": (
        task("1", ":>a", None, "a") + task("2", ":>b", None, "b") + task("3", ":>t", None, "t"), [
            ("", "1 new, 2 new, 3 new", 3, ""),
            ("sed -i y/123/234/ p.jsonl", "", 0, "")]),
}


class ReuseTest(PipelineTest):
    def test_each_edit_repeats_only_its_tasks(self):
        for name, (text, steps) in STORIES.items():
            with self.subTest(name):
                self.begin(text)
                for edit, plan, count, words in steps:
                    self.shell(edit)
                    self.assertEqual(self.plan(), plan, edit)
                    self.assert_runs(count)
                    self.assertEqual(self.shell("xargs <t").strip(), words, edit)
                    self.assertEqual(self.plan(), "", edit)

    def test_the_variables_of_the_script_and_of_env_count(self):
        self.begin(stage("a", "echo $A ${B:-0} $((((1)) + C)) >t", None, "t", env="D"))
        self.env.update(A="1", C="1", D="1")
        for name in "ABCDE":
            self.assert_runs(1)
            self.env[name] = "2"
            self.assertEqual(self.plan(), "" if name == "E" else f"a variable {name}")

    def test_the_products_of_a_removed_stage_serve_as_sources_with_a_notice(self):
        for send in ("o/*", ["o/a", "o/b"]):
            merge = stage("all", "cat o/* >t", send, "t")
            self.begin(MAP.replace(MERGE, merge), SOURCES)
            self.assert_runs(3)
            (self.work / self.file).write_text(merge)
            self.assert_runs(0)
            self.assertIn("some inputs, such as 'o/", self.stderr)

    def test_old_products_stay_leftovers_if_their_renamed_stage_returns_nothing(self):
        self.begin(stage("first", "split -l 1 in o/", "in", "o/") + MERGE, "seq 2 >in")
        self.assert_runs(2)
        self.shell(":>in; sed -i s/first/second/ p.toml")
        for _ in range(2):
            self.pipeline("run", code=1)
            self.assertIn("has only leftovers", self.stderr)

    def test_a_replaced_product_of_a_removed_stage_is_a_source(self):
        self.begin(stage("get", "echo 0 >o/0; touch -d 2020-01-01 o/0", None, "o/0")
                   + stage("a", "echo 1 >o/1", None, "o/1") + MERGE)
        self.assert_runs(3)
        self.shell("sed -i 1,4d p.toml; echo mine >o/0")
        self.assert_runs(1)
        self.assert_runs(0)
        self.assertEqual(self.shell("cat t"), "mine\n1\n")

    def test_an_edit_counts_although_the_removed_stage_ran_only_once(self):
        self.begin(stage("get", "echo 0 >o/0", None, "o/0")
                   + stage("a", "echo 1 >o/1", None, "o/1") + MERGE)
        self.assert_runs(1, "--until", "get")
        self.shell("sed -i 1,4d p.toml; touch o/0")
        self.assert_runs(2)
        self.assertEqual(self.shell("cat t; echo mine >o/0"), "1\n")
        self.assert_runs(1)
        self.assert_runs(0)
        self.assertEqual(self.shell("cat t"), "mine\n1\n")

    def test_no_product_is_written_through_an_old_link(self):
        self.begin(stage("a", "ln -s d o", "d", "o"), "mkdir d; echo 1 >d/f")
        self.assert_runs(1)
        self.shell("sed -i 's|ln -s d o|mkdir o; echo 2 >o/f|' p.toml")
        self.assert_runs(1)
        self.shell("mv o ../disk; ln -s ../disk o")
        self.assert_runs(1, "--force", "a")
        self.assertEqual(self.shell("cat d/f ../disk/f"), "1\n2\n")

    def test_the_leftovers_of_the_last_stage_get_a_notice(self):
        self.begin(MAP.replace(MERGE, ""), SOURCES)
        self.assert_runs(2)
        self.shell("rm in/a")
        self.assert_runs(0)
        self.assertIn("1 leftover file that no task returns: o/a", self.stderr)

    def test_a_retry_without_scratch_starts_without_the_products(self):
        script = "echo 1 >>\\'a; ln -s \\'a \\'b && ! mkdir tried"
        keys = {"scratch": False, "retries": 1}
        for text in (stage("a", script, None, "'{}", values=[["a"], ["b"]], **keys),
                     task("a", script, None, ["'a", "'b"], **keys)):
            self.begin(text, "echo kept >b")
            self.assert_runs(1)
            self.assertEqual(self.shell("cat ?[ab] b"), "1\n1\nkept\n")

    def test_a_watched_file_is_read_after_the_stages_of_after(self):
        self.begin(stage("install", "cp in $TOP/tool; cp in done", "in", "done")
                   + stage("use", "cp $TOP/tool t", None, "t", watch="../tool", after="install"),
                   "echo 1 | tee in >../tool")
        self.assert_runs(2)
        self.assert_runs(0)
        self.shell("echo 2 >in")
        self.assert_runs(2)
        self.assertEqual(self.shell("cat t"), "2\n")

    def test_likely_mistakes_get_a_notice(self):
        for text, notice in ((stage("a", ":", None, "o/") + MERGE, "such as 'o/old'"),
                             (stage("a", ":", None, "o/{}", arg_file="p") + MERGE, "as 'o/old'")):
            self.begin(text, "mkdir o; touch o/old p")
            self.pipeline("run")
            self.assertIn(notice, self.stderr)

    def test_a_forced_task_stays_forced_until_it_succeeds(self):
        self.begin(stage("a", "cp $TOP/tool t", None, "t"), "echo 1 >../tool")
        self.assert_runs(1)
        self.shell("rm ../tool")
        self.pipeline("run", "--force", "a", code=1)
        self.assertEqual(self.plan(), "a forced")
        self.shell("echo 2 >../tool")
        self.assert_runs(1)
        self.assert_runs(0)

    def test_force_until_and_after(self):
        self.begin(stage("a", ":>a", None, "a") + stage("b", ":>b", None, "b", after="a")
                   + stage("c"))
        self.assert_runs(2, "--until", "b")
        self.assertEqual(self.plan("--force", "a"), "a forced, c always")
        self.assert_runs(1, "--force", "a", "--until", "a")
        self.assertEqual(self.plan(), "b after a, c always")

    def test_a_source_that_changes_during_the_run_fails_it(self):
        for keys in ({"send": "in"}, {"watch": "in"}, {"send": "in", "scratch": False}):
            self.begin(stage("a", "echo 2 | tee t >$TOP/work/in", returns="t", **keys),
                       "echo 1 >in")
            self.pipeline("run", code=1)
            self.assertIn("changed during the run", self.stderr)
            self.assertNotEqual(self.plan(), "")

    def test_without_scratch_old_products_are_deleted_and_a_leftover_fails(self):
        self.begin(MAP.replace(">t", ">>t") + "scratch = false", SOURCES)
        self.assert_runs(3)
        self.shell("rm in/a")
        self.pipeline("run", code=1)
        self.assertIn("delete 'o/a'", self.stderr)
        self.assertEqual(self.plan(), "all input")
        self.assertIn("task 'all' would fail", self.stderr)
        self.shell("rm o/a")
        self.assert_runs(1)
        self.assertEqual(self.shell("cat t"), "2\n")

    def test_a_copied_record_of_format_1_is_reused_and_a_newer_one_is_refused(self):
        self.begin("")
        shutil.copytree(ROOT / "tests/pipeline/format_1", self.work, dirs_exist_ok=True)
        self.shell(f"mkdir .fanmill; mv record {RECORD}")
        self.assertEqual(self.plan(), "sum command")  # Its variable could have been unset.
        self.assert_runs(0, "--accept", "sum")
        self.assert_runs(0)
        self.shell(f"echo 'fanmill rows 2' >{RECORD}")
        self.pipeline("run", code=5)
        self.assertIn("newer version", self.stderr)
        self.assertEqual(self.shell(f"cat {RECORD}"), "fanmill rows 2\n")


if __name__ == "__main__":
    harness.main()
