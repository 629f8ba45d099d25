"""No run destroys the user's bytes, or leaves them out of an input without a true notice."""
import os
import shutil
import tempfile

from support import harness
from support.harness import ROOT
from support.pipeline import PipelineTest, stage

SUM = stage("sum", "cat d/*.csv >t", "d/*.csv", "t")
CONVERT = stage("conv", "cp {} {.}.csv", "{}", "{.}.csv", each="d/*.tsv")
TABLES = "mkdir d; echo 1 >d/jan.csv; echo 2 >d/feb.tsv"
SPLIT = stage("split", "seq $N | split -l1 - t/", None, "t/")
PLACES = ({}, {"scratch": False})


class InputTest(PipelineTest):
    def test_a_known_source_stays_one_beside_new_products(self):
        self.begin(SUM, TABLES)
        self.assert_runs(1)
        self.rewrite(CONVERT + SUM)
        self.assert_runs(2)
        self.assertNotIn("left", self.stderr)
        self.assert_runs(0)
        self.assertEqual(self.words("cat t"), "2 1")

    def test_an_unknown_file_fails_the_run_with_a_cure_that_works(self):
        for tail in "", "scratch = false":
            self.begin(CONVERT + SUM + tail, TABLES)
            self.pipeline("run", code=1)
            self.assertIn("left out 'd/jan.csv', because it fits the return of stage 'conv'; "
                          "if it is a source, name it in send", self.stderr)
            self.assertNotRegex(self.stderr, "delete|leftover")
            self.assertEqual(self.pipeline("clean"), "")
            self.rewrite(CONVERT + SUM.replace('"d/*.csv"', '["d/*.csv", "d/jan.csv"]') + tail)
            self.assert_runs(1)
            self.assertNotIn("left", self.stderr)
            self.assert_runs(0)
            self.assertEqual(self.words("cat t"), "2 1")

    def test_an_unknown_file_in_a_returned_folder_fails_the_run_until_it_is_excluded(self):
        first = stage("a", ":>o/x", None, "o/")
        self.begin(first + stage("b", "ls o >t", "o", "t"))
        self.assert_runs(2)
        self.shell("touch o/stray")
        self.pipeline("run", code=1)
        self.assertIn("left out 'o/stray'", self.stderr)
        self.rewrite(first + stage("b", "ls o >t", "o", "t", exclude="stray"))
        self.assert_runs(0)

    def test_a_corrected_leftover_is_the_users(self):
        self.begin(CONVERT + SUM, "mkdir d; echo 1 >d/a.tsv; echo 2 >d/b.tsv")
        self.assert_runs(3)
        self.shell("rm d/b.tsv; echo 3 >d/b.csv")
        self.pipeline("run", code=1)
        self.assertIn("left out 'd/b.csv'", self.stderr)
        self.assertEqual(self.pipeline("clean"), "")
        self.rewrite(CONVERT + SUM.replace('"d/*.csv"', '["d/*.csv", "d/b.csv"]'))
        self.assert_runs(1)
        self.assert_runs(0)
        self.assertEqual(self.words("cat t"), "1 3")

    def test_an_empty_cell_that_hides_a_product_gets_a_notice(self):
        self.begin(stage("a", ":>o/{1}.x", None, "o/{1}.x", arg_file="rows", csv=True),
                   "echo ,b >rows")
        self.assert_runs(1)
        self.assertIn("returns the hidden file 'o/.x'", self.stderr)

    def test_a_file_in_the_place_of_an_old_log_fails_the_run(self):
        self.begin(stage("a", ":", "d", log="d/notes"), "mkdir d; touch d/x")
        self.assert_runs(1)
        self.shell("sed -i /^log/d p.toml; echo mine >d/notes")
        self.pipeline("run", code=1)
        self.assertIn("left out 'd/notes'", self.stderr)

    def test_a_glob_in_place_that_matches_a_log_gets_a_notice(self):
        self.begin(stage("a", ":>r/x", None, "r/x", log="r/log")
                   + stage("b", "cat r/*", "r/*", scratch=False))
        self.assert_runs(2)
        self.assertIn("also matches the log 'r/log'", self.stderr)

    def test_globs_may_match_nothing_with_allow_empty(self):
        self.begin(stage("find", "split -l1 in hits/", "in", "hits/")
                   + stage("each", "cp {} o/", "{}", "o/{/}", each="hits/*", allow_empty=True)
                   + stage("all", "find . -path './o/*' >t", "o/*", "t", allow_empty=True))
        for lines, count, found in (0, 2, ""), (1, 3, "./o/aa"), (0, 2, ""):
            self.shell(f"seq {lines} >in")
            self.assert_runs(count)
            self.assertEqual(self.words("cat t"), found)


class ReplaceTest(PipelineTest):
    def test_each_correction_is_set_aside_and_a_product_is_not(self):
        for keys in PLACES:
            self.begin(stage("a", "cp in d/o", "in", "d/o", **keys), "mkdir d; echo 1 >in")
            for text, name in ("first", "o"), ("second", "o.2"):
                self.shell(f"echo {text} >d/o; chmod a-w d/o")
                self.assert_runs(1)
                self.assertIn(f"kept it as .fanmill/replaced/d/{name}\n", self.stderr)
            self.shell("echo 2 >in")
            self.assert_runs(1)
            self.assertEqual(self.words("cat d/o .fanmill/replaced/d/*"), "2 first second")

    def test_a_file_that_appears_while_its_task_runs_is_set_aside(self):
        self.begin(stage("a", "echo 1 >o; echo mine >$TOP/work/o", None, "o"))
        self.assert_runs(1)
        self.assertEqual(self.words("cat o .fanmill/replaced/o"), "1 mine")

    def test_the_target_of_the_users_link_stays(self):
        for keys in PLACES:
            self.begin(stage("a", "echo 1 >o", None, "o", **keys), "echo mine >raw; ln -s raw o")
            self.assert_runs(1)
            self.assertEqual(self.words("cat o raw"), "1 mine")
            self.shell("mv o raw; ln -s raw o; sed -i s/1/2/ p.toml")
            self.assert_runs(1)
            self.assertEqual(self.words("cat o raw"), "2 1")

    def test_a_link_to_a_missing_file_names_the_place_of_the_product(self):
        self.begin(stage("a", "cp in o", "in", "o"), "ln -s ../big o")
        for text in "12":
            self.shell(f"echo {text} >in")
            self.assert_runs(1)
            self.assertEqual(self.words("cat ../big"), text)

    def test_a_file_on_another_disk_is_set_aside_there(self):
        self.begin(stage("a", "echo 1 >d/o", None, "d/o"))
        if not os.access("/dev/shm", os.W_OK) or (os.stat("/dev/shm").st_dev
                                                  == self.work.stat().st_dev):
            self.skipTest("/dev/shm is no second disk")
        other = self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm"))
        self.shell(f"ln -s {other} d; echo mine >d/o")
        self.assert_runs(1)
        self.assertEqual(self.words("cat d/o d/.fanmill-replaced/o"), "1 mine")

    def test_the_partial_product_of_a_failed_task_is_neither_kept_nor_accepted(self):
        for keys in {"scratch": False}, {"return_failed": "."}:
            self.begin(stage("a", "cp in o; grep -q 2 in", "in", "o", **keys), "echo 1 >in")
            self.pipeline("run", code=1)
            self.assertEqual(self.words("cat o; echo 2 >in"), "1")
            self.assert_runs(1, "--accept", "a")
            self.assertFalse((self.work / ".fanmill/replaced").exists())

    def test_the_folder_of_a_killed_task_is_not_accepted(self):
        self.begin(stage("a", "mkdir o; :>o/half; exec sleep 999", None, "o", scratch=False)
                   + stage("b", "until [ -e $TOP/work/o/half ]; do sleep 0.02; done; false"))
        self.pipeline("run", "-j2", "--halt", "now,fail=1", code=3)
        self.assertEqual(self.plan("--accept", "a"), "a new, b always")

    def test_the_same_bytes_keep_their_time(self):
        for keys in PLACES:
            self.begin(stage("a", "seq 999 >o", None, "o", **keys))
            self.assert_runs(1)
            os.utime(self.work / "o", (1000, 1000))
            self.assert_runs(1, "--force", "a")
            self.assertEqual((self.work / "o").stat().st_mtime, 1000)
            self.assert_runs(0)

    def test_a_product_may_change_between_a_file_and_a_folder(self):
        for keys in PLACES:
            self.begin(stage("a", "sh in", "in", "idx", **keys)
                       + stage("b", "find idx -type f | sort >t", "idx", "t", **keys))
            for edit, script, files in ((":", ":>idx", "idx"),
                                        (":", "mkdir idx idx/d; :>idx/d/a", "idx/d/a"),
                                        (":", "mkdir idx; :>idx/b", "idx/b"),
                                        ("echo one >idx/x", ":>idx", "idx"),
                                        ("echo two >idx", "mkdir idx; :>idx/c", "idx/c")):
                self.shell(f"{edit}; echo '{script}' >in")
                self.assert_runs(2)
                self.assertEqual(self.words("cat t; find idx -empty"), f"{files} {files}")
                self.assert_runs(0)
            self.assertEqual(self.words("grep -rc . .fanmill/replaced | LC_ALL=C sort"),
                             ".fanmill/replaced/idx.2:1 .fanmill/replaced/idx/x:1")

    def test_a_folder_with_an_input_stays(self):
        self.begin(stage("a", "mkdir d", "d/in", "d", scratch=False), "mkdir d; touch d/in d/x")
        self.pipeline("run", code=1)
        self.assertIn("'d' would replace 'd/in', which is an input", self.stderr)
        self.assertEqual(self.words("ls d"), "in x")

    def test_a_record_of_format_1_knows_its_products(self):
        self.begin("")
        shutil.copytree(ROOT / "tests/pipeline/format_1", self.work, dirs_exist_ok=True)
        self.shell("mkdir .fanmill; mv record .fanmill/p.toml.record; echo >input; echo x >sum")
        self.pipeline("run")
        self.assertEqual(self.words("ls .fanmill/replaced; cat .fanmill/.gitignore"), "sum *")


class CleanTest(PipelineTest):
    def test_it_spares_a_file_with_the_bytes_of_a_deleted_product(self):
        self.begin(CONVERT + "temporary = true\n" + SUM, "mkdir d; echo 1 | tee d/a.tsv d/b.tsv")
        self.assert_runs(3)
        self.shell("mv d/a.tsv d/a.csv")
        self.assertEqual(self.pipeline("clean"), "")

    def test_it_deletes_only_unchanged_leftovers(self):
        self.begin(SPLIT)
        for self.env["N"] in "52":
            self.assert_runs(1)
        self.assertIn("fanmill pipeline clean", self.stderr)
        del self.env["N"]
        self.shell("echo mine | tee t/ae t/new")
        for words in ["--dry-run"], []:
            self.assertEqual(self.pipeline("clean", *words), "t/ac\nt/ad\n")
        self.assertEqual(self.words("ls t"), "aa ab ae new")

    def test_it_deletes_emptied_folders_and_spares_logs_and_unknown_stages(self):
        self.begin(SPLIT + stage("b", "cp {} o/{/}/x", "{}", "o/{/}/x", each="t/*", log="l/{/}"))
        for self.env["N"] in "21":
            self.pipeline("run")
        self.env["N"] = "3"
        self.assertEqual(self.pipeline("clean"), "t/ab\n")
        self.assertIn("spared the stage 'b'", self.stderr)
        self.env["N"] = "1"
        self.assertEqual(self.pipeline("clean"), "o/ab/x\n")
        self.assertEqual(self.words("echo o/* l/*"), "o/aa l/aa l/ab")
        self.assert_runs(0)


if __name__ == "__main__":
    harness.main()
