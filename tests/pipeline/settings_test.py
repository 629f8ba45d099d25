"""Several settings in one folder, stale products under --accept, and `each` with `values`."""
from support import harness
from support.pipeline import PipelineTest, stage

DAYS = '[params]\nDAY = "01"\n'
MAP = stage("n", "cat {} >out/{/}", "{}", "out/{/}", each="in/*")
SUM = stage("sum", "cat out/* >all", "out/*", "all")
DATA = ('[params]\nDATA = "real"\nCPUS = 1\n'
        + stage("n", "cp {} out/$DATA/", "{}", "out/${DATA}/{/}", each="${DATA}/*", cpus="${CPUS}")
        + stage("sum", "cat out/*/* >all-$DATA", "out/*/*", "all-${DATA}"))
SOURCES = "mkdir real small; echo 1 >real/a; echo 2 >real/b; echo 3 >small/c; echo 4 >small/d"
TRIAL = ("--set", "DATA=small")


class SettingTest(PipelineTest):
    def test_each_setting_keeps_its_products(self):
        for returned in "out/${DAY}", "out/", "out/*":
            self.begin(DAYS + stage("n", "date +%N >out/$DAY", None, returned))
            for day, count in ("02", 1), ("03", 1), ("04", 1), ("02", 0), ("03", 0):
                self.assert_runs(count, "--set", f"DAY={day}")
                self.assertNotIn("leftover", self.stderr)
            self.assertEqual(self.pipeline("clean"), "")
            self.assertEqual(self.words("ls out"), "02 03 04")

    def test_an_edit_of_a_value_in_the_file_is_another_setting(self):
        text = DAYS + stage("n", ":>out/$DAY", None, "out/${DAY}")
        self.begin(text)
        self.assert_runs(1)
        self.rewrite(text.replace("01", "02"))
        self.assert_runs(1)
        self.assertEqual(self.pipeline("clean"), "")
        self.assert_runs(0, "--set", "DAY=01")

    def test_a_success_survives_the_rewriting_of_the_record(self):
        self.begin(DAYS + stage("n", "date +%N >out/$DAY", None, "out/${DAY}"))
        for day in "02", "03", "04":
            self.assert_runs(1, "--set", f"DAY={day}")
        self.shell("rm out/03")
        self.assert_runs(1)
        self.assertEqual(self.pipeline("clean"), "")
        for day, count in ("02", 0), ("03", 1), ("04", 0):
            self.assert_runs(count, "--set", f"DAY={day}")

    def test_a_mark_with_equal_bytes_does_not_bring_an_old_success_back(self):
        self.begin(DAYS + stage("load", "echo $DAY >$TOP/table; :>done", None, "done"))
        for day in "02", "03", "02":
            self.assert_runs(1, "--set", f"DAY={day}")

    def test_the_products_of_a_trial_are_no_inputs_and_a_forced_trial_voids_no_others(self):
        self.begin(DATA, SOURCES)
        self.assert_runs(3)
        self.assert_runs(3, *TRIAL)
        self.assertNotIn("clean", self.stderr)
        self.assert_runs(3, *TRIAL, "--force", "n", "--force", "sum")
        self.assert_runs(0)
        self.assertEqual(self.words("cat all-real all-small"), "1 2 3 4")

    def test_the_advised_clean_deletes_the_leftovers_of_each_setting_and_no_other_product(self):
        self.begin(DATA, SOURCES)
        self.assert_runs(3, "--set", "CPUS=2", "-j2")
        self.assert_runs(3, *TRIAL)
        self.shell("rm real/a small/c")
        for words, names in ((), "out/real/a"), (TRIAL, "out/real/a, out/small/c"):
            self.assert_runs(1, *words)
            self.assertIn(f"returns: {names}; fanmill pipeline clean deletes", self.stderr)
        self.assertEqual(self.pipeline("clean"), "out/real/a\nout/small/c\n")
        self.assert_runs(0, *TRIAL)

    def test_a_product_stays_while_another_setting_returns_it(self):
        self.begin('[params]\nLIST = "x"\n' + stage("n", ":>out/{}", None, "out/{}",
                                                    arg_file="${LIST}"), "seq 2 >x; seq 1 >y")
        self.assert_runs(2)
        self.assert_runs(0, "--set", "LIST=y")
        for edit, words, deleted in ("echo 2 >x", (), ""), ("echo 2 >y", ("--set", "LIST=y"),
                                                            "out/1\n"):
            self.shell(edit)
            self.assert_runs(0, *words)
            self.assertEqual(self.pipeline("clean"), deleted)

    def test_a_product_stays_while_another_pipeline_returns_it(self):
        self.begin(stage("n", ":>out/{}", None, "out/{}", values=["a", "b"]), "cp p.toml q.toml")
        for self.file in "p.toml", "q.toml":
            self.assert_runs(2)
        for self.file, deleted in ("p.toml", ""), ("q.toml", "out/b\n"):
            self.assert_runs(0)
            self.rewrite(stage("n", ":>out/{}", None, "out/{}", values=["a"]))
            self.assert_runs(0)
            self.assertEqual("leftover" in self.stderr, bool(deleted))
            self.assert_runs(0)
            self.assertNotIn("left out", self.stderr)
            self.assertEqual(self.pipeline("clean"), deleted)

    def test_the_record_of_a_renamed_pipeline_spares_no_leftover(self):
        self.begin(MAP, "mkdir in; :>in/a; :>in/b")
        self.assert_runs(2)
        self.shell("mv p.toml q.toml")
        self.file = "q.toml"
        self.assert_runs(2)
        self.shell("rm in/b")
        self.assertEqual(self.pipeline("clean"), "out/b\n")

    def test_a_file_that_needs_a_value_has_a_plain_clean_too(self):
        self.begin('[params]\nDAY = ""\n' + stage("n", ":>$DAY", None, "${DAY}"))
        for day in "ab":
            self.assert_runs(1, "--set", f"DAY={day}")
        self.assertEqual(self.pipeline("clean"), "")
        self.assertIn("spared 1 product", self.stderr)

    def test_a_folder_has_no_part_of_another_setting(self):
        self.begin("[params]\nN = 2\nTOP_DIR = 'a'\n" + stage(
            "n", "mkdir -p $TOP_DIR; for i in $(seq $N); do :>$TOP_DIR/$i; done", None,
            "${TOP_DIR}"))
        for number, top, names in ("2", "a", "1 2"), ("3", "a", "1 2 3"), ("1", "b", "1"), (
                "2", "a", "1 2"):
            self.assert_runs(1, "--set", f"N={number}", "--set", f"TOP_DIR={top}")
            self.assertEqual(self.words(f"ls {top}"), names)

    def test_a_folder_spares_that_of_another_setting_within_it(self):
        self.begin('[params]\nO = "res"\n' + stage("n", "mkdir -p $O; :>$O/x", None, "${O}"))
        for words, count in (("--set", "O=res/trial"), 1), ((), 1), ((), 0):
            self.assert_runs(count, *words)
        self.assert_runs(0, "--set", "O=res/trial")

    def test_a_new_name_of_a_parameter_makes_no_leftovers(self):
        text = DAYS + stage("n", ":>out/$DAY", None, "out/${DAY}")
        self.begin(text)
        self.assert_runs(1, "--set", "DAY=02")
        self.rewrite(text.replace("DAY", "DATE"))
        self.assert_runs(1)
        self.assertEqual(self.pipeline("clean"), "")

    def test_the_first_trial_of_a_new_parameter_makes_no_leftovers(self):
        text = stage("n", "cp {} out/{}; : ${DAY-}", "{}", "out/{}", each="real/*")
        for params in "[params]\n", DAYS:
            self.begin(params + text, SOURCES)
            self.assert_runs(2)
            self.rewrite(f'{params}DATA = "real"\n' + text.replace("real", "${DATA}"))
            for count in 2, 0:
                self.assert_runs(count, *TRIAL)
                self.assertNotIn("leftover", self.stderr)
            self.shell("rm real/a")
            self.pipeline("run")
            self.assert_runs(0, *TRIAL)
            self.assertIn("returns: out/real/a; fanmill pipeline clean", self.stderr)
            self.assertEqual(self.pipeline("clean"), "out/real/a\n")

    def test_a_task_in_place_gets_no_advice_to_clean_another_setting(self):
        self.begin(DAYS + stage("n", ":>out/$DAY", None, "out/${DAY}")
                   + stage("sum", "cat out/*", "out/*", scratch=False))
        self.assert_runs(2)
        self.pipeline("run", "--set", "DAY=02", code=1)
        self.assertIn("'out/01', a product of other parameter values", self.stderr)
        self.assertNotIn("clean", self.stderr)

    def test_status_and_report_show_the_setting(self):
        self.begin(DAYS + stage("n", ": $DAY"))
        self.assert_runs(1, "--set", "DAY=<b>")
        for verb in "status", "report":
            self.assertIn("with --set 'DAY=<b>'\n", self.pipeline(verb))
            self.assertIn('"set":["DAY=<b>"]', self.pipeline(verb, "--json"))
        self.pipeline("report", "--html", "page")
        self.assertIn("DAY=&lt;b&gt;", self.shell("cat page"))


class StaleTest(PipelineTest):
    def begin_finished(self, text):
        self.begin(text, "mkdir in; echo 1 >in/a; echo 2 >in/b; echo old >tool")
        self.pipeline("run")
        self.rewrite(text.replace("cat ", "cat -- "))

    def test_a_merge_runs_if_a_task_has_given_it_a_new_product(self):
        for first in (), ("--until", "n"):
            self.begin(MAP + SUM, "mkdir in out; echo 1 | tee in/a out/a >all; echo 2 >in/b")
            self.assert_runs(1 if first else 2, "--accept", "n", "--accept", "sum", *first)
            self.assertIn("0 reused, 1 accepted;", self.stderr)
            self.assert_runs(1 if first else 0, "--accept", "sum")
            self.assertEqual(self.words("cat all"), "1 2")

    def test_a_merge_is_accepted_if_its_inputs_get_their_old_bytes(self):
        self.begin(MAP + SUM, "echo mine >all; mkdir in out; echo 1 | tee in/a >out/a")
        self.assert_runs(1, "--accept", "sum")
        self.assertEqual(self.words("cat all"), "mine")

    def test_a_changed_own_source_runs_its_task_unless_that_is_named(self):
        for goal, count, result in ("n", 2, "1 3"), ("n:in/b", 1, "1 2"), ("out/b", 1, "1 2"):
            self.begin_finished(MAP + SUM)
            self.shell("echo 3 >in/b")
            self.assert_runs(count, "--accept", goal, "--accept", "sum")
            self.assertEqual(self.words("cat all"), result)
            self.assertEqual("'n:in/b' has to run, because its input 'in/b'" in self.stderr,
                             goal == "n")

    def test_the_only_file_of_all_combinations_is_no_shared_source(self):
        for keys in {"each": "in/a", "values": [1, 2]}, {"values": [["in/a"], [1, 2]]}:
            self.begin_finished(stage("n", "cat {1} >out/{2}", ["{1}", "tool"], "out/{2}", **keys))
            self.shell("echo new >tool")
            self.assert_runs(0, "--accept", "n")
            self.shell("echo 3 >in/a")
            self.assert_runs(2, "--accept", "n")
            self.assertEqual(self.words("cat out/*"), "3 3")

    def test_the_script_the_name_and_a_shared_source_are_forgiven(self):
        text = MAP.replace('send = "{}"', 'send = ["{}", "tool"]') + stage(
            "sum", "cat out/* >all", ".", "all")
        self.begin_finished(text)
        self.shell("echo new >tool; sed -i 's/\"n\"/\"m\"/' p.toml")
        self.assert_runs(0, "--accept", "m", "--accept", "sum")
        self.assertIn("0 reused, 3 accepted;", self.stderr)
        self.assert_runs(0)
        self.assertIn("3 reused;", self.stderr)

    def test_a_merge_runs_after_a_sample_has_gone_or_an_earlier_run_has_changed_one(self):
        for edit, result in ("rm in/b out/b", "1"), ("echo 3 >in/b", "1 3"):
            self.begin_finished(MAP + SUM)
            self.shell(edit)
            self.pipeline("run", "--until", "n")
            self.assert_runs(1, "--accept", "sum")
            self.assertEqual(self.words("cat all"), result)

    def test_the_product_of_a_trial_is_not_accepted(self):
        for keys in ({"run": "cp $DATA/a out", "send": ["real/a", "small/a"]},
                     {"run": "cat */a >out", "send": "${DATA}/a"},
                     {"run": "cp {} out", "send": "{}", "each": "${DATA}/*"}):
            self.begin('[params]\nDATA = "real"\n' + stage("n", returns="out", **keys),
                       "mkdir real small; echo 1 >real/a; echo 2 >small/a")
            self.assert_runs(1)
            self.assert_runs(1, *TRIAL)
            self.assert_runs(1, "--accept", "n")
            self.assertEqual(self.words("cat out"), "1")

    def test_a_changed_row_and_a_new_sample_of_a_merge_are_not_accepted(self):
        self.begin(stage("n", "echo {2} >out/{1}", None, "out/{1}", arg_file="s", csv=True)
                   + stage("sum", "cat in/* >all", "in/*", "all"),
                   "printf 'a,1\\nb,2\\n' >s; mkdir in; echo 1 >in/a")
        self.assert_runs(3)
        self.shell("sed -i s/2/9/ s; echo 5 >in/b")
        self.assert_runs(2, "--accept", "n", "--accept", "sum")
        self.assertEqual(self.words("cat out/b all"), "9 1 5")

    def test_the_old_product_of_a_task_that_fails_on_new_data_is_not_accepted(self):
        self.begin_finished(stage("n", "test -s {} && cat {} >out/{/}", "{}", "out/{/}",
                                  each="in/*"))
        self.shell(":>in/b")
        for words in (), ("--accept", "n"):
            self.pipeline("run", *words, code=1)


class CombinationTest(PipelineTest):
    FILES = "mkdir in; echo a >in/a.mp4; echo b >'in/b c.mp4'"

    def test_each_file_meets_each_value(self):
        for keys, file, size in (({"values": [1, 2]}, "1", "2"),
                                 ({"values": [[1, 2], ["x"]], "scratch": False}, "1", "2"),
                                 ({"values": ["size", 1, 2], "header": True}, "each", "size")):
            product = f"out/{{{file}/.}}-{{{size}}}"
            self.begin(stage("n", f"(cat {{{file}}}; echo {{{size}}}) >{product}", f"{{{file}}}",
                             product, each="in/*", **keys), self.FILES)
            self.assert_runs(2, "--until", "n:in/a.mp4")
            self.assert_runs(2)
            self.assertEqual(self.words("ls out; cat out/*"),
                             "a-1 a-2 b c-1 b c-2 a 1 a 2 b 1 b 2")

    def test_a_new_value_or_file_runs_only_its_tasks(self):
        text = (stage("s", "cp in/* p", "in", "p/")
                + stage("n", "cp {1} o/{2}/", "{1}", "o/{2}/{1/}", each="p/*", values=["x", "y"])
                + stage("sum", "cat o/y/* >all", "o/y/*", "all"))
        self.begin(text, self.FILES)
        self.assert_runs(6)
        self.rewrite(text.replace('"y"]', '"y", "z"]'))
        self.assert_runs(2)
        self.shell("echo d >in/d")
        self.assert_runs(5)
        self.assertEqual(self.words("cat all"), "a b d")

    def test_too_many_combinations_are_refused(self):
        self.begin(stage("n", ": {}", each="in/*", values=list(range(1001))),
                   "mkdir in; cd in; touch $(seq 1000)")
        self.pipeline("plan", code=2)
        self.assertIn("at most 1,000,000 tasks", self.stderr)


if __name__ == "__main__":
    harness.main()
