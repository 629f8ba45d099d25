"""Copies of a project share their successes through the store. The sanitizers run this file too."""
import json
import os
import pathlib

import copy_cases
import rig
from copy_cases import MAP, MERGE, PARAMS
from rig import long, stage
from support import harness


class RunTest(copy_cases.Cases, rig.LocalTest):
    def record(self):
        key, = self.store.records()
        return self.store.bucket.get(self.store.prefix + key)

    def replace_records(self, *records):
        for key in self.store.records():
            self.store.delete(key)
        for number, data in enumerate(records):
            self.store.bucket.put(
                f"{self.store.prefix}out/.fanmill-successes/.fanmill/record-{number}", data)

    def test_a_record_has_no_command_variable_secret_or_bytes_of_a_product(self):
        self.env.update(TOKEN="hidden-secret")
        self.define('[params]\nWORD = "hidden-word"\n', stage(
            "hidden-stage", ": hidden-script {}; echo $WORD > out/a", None, "out/a",
            secret="TOKEN", values=["hidden-value"]))
        self.pipeline()
        self.assertIn(b"out/a", self.record())
        self.assertNotIn(b"hidden", self.record())

    def test_a_damaged_or_newer_record_gives_a_notice_and_the_tasks_run(self):
        self.begin(MAP)
        good = self.record()
        for data, cause, count in ((good[:-1], "it is damaged", 1), (b"", "it is damaged", 1),
                                   (good.replace(b"out/a", b"out/b"), "it is damaged", 1),
                                   (good.replace(b"1\n", b"2\n", 1), "newer version", 2)):
            self.replace_records(data)
            self.assertEqual(self.pipeline(self.clone()), "map:a map:b")
            self.assertRegex(self.stderr, f"ignored the successes in .*record-0', .*{cause}")
            self.assertEqual(len(self.store.records()), count)
            self.assertEqual(self.pipeline(self.clone()), "")

    @rig.fake_only
    def test_a_huge_record_is_not_downloaded(self):
        self.begin(MAP)
        self.replace_records(b"")
        path = self.store.bucket.path(self.store.prefix + self.store.records()[0])
        os.truncate(path, os.path.getsize(path) + (256 << 20) + 1)
        plan = self.fanmill("pipeline", "plan", self.clone())
        self.assertIn("larger than the limit", plan.stderr)
        self.assertEqual(self.store.seen("get out"), [])

    def test_many_records_become_one(self):
        self.begin(MAP)
        self.replace_records(*[self.record()] * 20)
        self.assertEqual(self.pipeline(self.clone()), "")
        self.assertEqual(len(self.store.records()), 1)

    def test_the_record_forgets_deleted_and_replaced_products(self):
        self.begin(MAP)
        size = len(self.record())
        self.store.delete("in/b")
        self.store.delete("out/b")
        for word in "yz":
            self.assertEqual(self.pipeline(self.clone(), "--set", f"WORD={word}"), "map:a")
        self.assertLess(len(self.record()), 0.6 * size)

    def test_a_record_that_goes_during_the_reading_is_found_under_its_new_name(self):
        self.begin(MAP)
        download = self.store.hold(r"\w+ out/.fanmill-successes/.fanmill/record")
        self.start_command("copy", "pipeline", "run", self.clone())
        self.await_request(download)
        self.replace_records(self.record())
        download.end()
        self.assertNotIn("ignored", self.assert_ends("copy"))
        self.assertEqual(self.take_runs(), "")

    def test_a_product_without_its_label_or_with_another_input_is_made_again(self):
        self.begin(MAP)
        self.store.put("out/a", long("a") + "x\n")
        self.sources("b")
        self.assertEqual(self.pipeline(self.clone()), "map:a map:b")

    @rig.fake_only
    def test_a_product_with_a_new_time_counts_by_its_label(self):
        self.begin(MAP, MERGE)
        for name in "ab":
            key = f"{self.store.prefix}out/{name}"
            old = self.store.bucket.find(key)
            self.store.bucket.put(key, old.data, old.label, old.time - 100)
        self.assertEqual(self.pipeline(self.clone()), "merge")
        self.replace_records()
        self.assertEqual(self.pipeline(), "")

    @rig.fake_only
    def test_other_bytes_with_the_version_of_a_product_are_noticed(self):
        for is_killed in False, True:
            self.define(stage("make", f"echo {is_killed} > out/a", None, "out/a"),
                        stage("last", ": > out/last", None, "out/last", after="make"))
            upload = self.store.hold(rig.UPLOAD, skip=1)
            self.start_command("run", "pipeline", "run")
            self.await_request(upload)
            key = f"{self.store.prefix}out/a"
            old = self.store.bucket.find(key)
            self.store.bucket.put(key, old.data.upper(), "1.1.1.1", old.time)
            if is_killed:
                self.kill("run")
                self.until(lambda: not self.rclones())
            upload.end()
            if not is_killed:
                self.assertIn("out/a changed during the run", self.assert_ends("run", 1))
            self.until(lambda: self.fanmill("pipeline", "run", code=None).returncode == 0)
            self.assertEqual(self.store.tree("out")["a"], f"{is_killed}\n")

    def test_a_deleted_temporary_product_is_made_only_for_a_reader_that_runs(self):
        last = stage("last", "cat out/a out/b > out/last", ["out/a", "out/b"], "out/last")
        self.begin(MAP + "temporary = true\n", last)
        self.assertEqual(self.pipeline(self.clone()), "")
        self.store.delete("out/last")
        self.assertEqual(self.pipeline(self.clone()), "last map:a map:b")
        self.assertEqual(list(self.store.tree("out")), ["last"])

    def test_a_forced_task_ignores_other_copies_until_it_has_succeeded(self):
        self.begin(stage("make", 'test ! -e "$HOME/stop" && date +%N > out/a', None, "out/a"))
        copy = self.clone()
        (self.folder / "stop").touch()
        self.assertEqual(self.pipeline(copy, "--force", "make", code=1), "make")
        (self.folder / "stop").unlink()
        self.assertEqual((self.pipeline(copy), self.pipeline()), ("make", ""))

    def test_an_accepted_edit_serves_other_copies_but_an_accepted_file_does_not(self):
        self.begin(MAP)
        self.define(PARAMS, MAP.replace("cat", "cat --"))
        self.store.put("out/b", "mine")
        self.assertEqual(self.pipeline("--accept", "map"), "")
        self.assertEqual(self.pipeline(self.clone()), "map:b")

    def test_a_failure_to_share_is_a_notice_and_the_next_run_mends_it(self):
        refusal = self.store.fail(r"put out/\.fanmill-successes/", "AccessDenied")
        self.begin(MAP)
        self.assertIn("other copies cannot reuse this run", self.stderr)
        refusal.end()
        self.assertEqual((self.pipeline(), self.pipeline(self.clone())), ("", ""))

    def test_an_outage_while_it_reads_the_records_repeats_nothing(self):
        self.begin(MAP)
        self.store.fail(r"\w+ out/.fanmill-successes/")
        with self.impatient():
            self.assertEqual(self.pipeline(self.clone(), code=5), "")

    @rig.fake_only
    def test_a_record_and_a_bucket_of_the_last_format_repeat_nothing(self):
        old = pathlib.Path(__file__).parent / "format_2"
        self.write("pipeline.toml", (old / "pipeline.toml").read_text())
        self.write(".fanmill/pipeline.toml.record", (old / "record").read_bytes())
        for key, text, label, time in json.loads((old / "objects.json").read_text()):
            self.store.bucket.put(key, text.encode(), label, time)
        self.assertEqual(self.pipeline("--set", "OUT=trial"), "map:a map:b")
        # The script has several commands, so its old successes may hide a failure.
        self.assertEqual(self.pipeline("--accept", "map"), "")
        self.assertEqual(self.fanmill("pipeline", "clean").stdout, "")
        self.assertEqual(self.pipeline("--accept", "map", "--set", "DAY=02"), "")
        self.assertEqual(self.pipeline(self.clone()), "")

    def test_no_input_has_the_records(self):
        self.begin(MAP)
        self.define(PARAMS, MAP, stage("look", "find out | sort > result", "out", "result"))
        self.pipeline()
        self.assertEqual((self.work / "result").read_text(), "out\nout/a\nout/b\n")


if __name__ == "__main__":
    harness.main()
