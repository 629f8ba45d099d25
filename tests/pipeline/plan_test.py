"""The sizes and the costs that `plan` prints, and the order that follows from them."""
import json

from support import harness
from support.pipeline import PipelineTest, stage, task

COPY = stage("copy", "echo {}; head -c5 {} >o/{/}", ["{}", "ref"], "o/{/}", each="in/*")
FILES = "mkdir in; truncate -s 100 in/a; truncate -s 300 in/b; truncate -s 90000 ref"
SPLIT = (stage("split", "split -n4 big p/", "big", "p/")
         + stage("copy", "head -c5 {} >o/{/}", "{}", "o/{/}", each="p/*")
         + stage("merge", "cat o/* >all", "o/*", "all"))


class Plan(PipelineTest):
    def column(self, name, *words):
        rows = map(json.loads, self.pipeline("plan", "--json", *words).splitlines())
        return [row[name] for row in rows]

    def test_sources_stand_in_for_missing_inputs_without_the_reference(self):
        self.begin(COPY + stage("merge", "cat o/* >all", ["o/*", "ref"], "all"), FILES)
        self.assertEqual(self.column("source_bytes"), [100, 300, 400])
        self.assertEqual(self.column("input_bytes"), [100, 300, None])
        self.assertEqual(self.column("expected_s"), [None] * 3)
        self.assert_runs(2, "--until", "copy")
        self.assertEqual(self.column("input_bytes"), [None, None, 10])
        self.assertRegex(self.pipeline("plan", "--force", "copy"), "work of merge: +unknown")

    def test_each_way_to_share_a_reference(self):
        index = stage("index", ":", "ref", "i")
        for text, sizes in (
                (task("a", ":", ["in/a", "ref"]) + task("b", ":", ["in/b", "ref"]), [100, 300]),
                (stage("a", ": {1}", ["{1}", "{2}"], arg_file="t", csv=True), [100, 300]),
                (task("a", ":", ["in/a", "ref"]) + task("b", ":", ["in/b", "ref"]) + task("c"),
                 [100, 300, None]),
                (index + stage("a", ": {}", ["{}", "i"], each="in/*"), [90000, 100, 300]),
                (stage("a", ": {}", ["{}", "ref"], each="in/*", scratch=False), [100, 300]),
                (stage("a", ": {}", ["{}", "ref"], each="in/a*"), [100]),
                (stage("a", ": {}", ["fit.py", "ref"], values=[1, 2]), [90000, 90000])):
            self.begin(text, FILES + r"; echo pass >fit.py; printf 'in/%s,ref\n' a b >t")
            self.assertEqual(self.column("source_bytes"), sizes, text)

    def test_the_parts_of_a_split_share_their_source(self):
        self.begin(SPLIT, "truncate -s 400 big")
        self.assertEqual(self.column("source_bytes"), [400, 400])
        self.assert_runs(1, "--until", "split")
        self.assertEqual(self.column("source_bytes"), [None, 100, 100, 100, 100, 400])
        self.assert_runs(5)
        self.shell("truncate -s 800 big")
        self.assertRegex(self.pipeline("plan"), "copy: .* values are unknown, and count as 4")

    def test_unknown_values_wait_for_an_index_and_skip_reused_samples(self):
        self.begin(stage("index", ":>i", "ref", "i", expect="30s")
                   + stage("split", "split -n2 {} p/{/}/", "{}", "p/{/}/", each="in/*", expect="1s")
                   + stage("use", ":>o/{}", ["{}", "i"], "o/{}", each="p/*/*", expect="10s"), FILES)
        self.assert_runs(7)
        self.assertIn(" 40.0 s on 8", self.pipeline("plan", "-j8", "--force", "index",
                                                    "--force", "split"))
        self.shell("truncate -s 400 in/c")
        self.assertIn("count as 2 tasks", self.pipeline("plan"))

    def test_a_script_in_a_folder_changes_the_command_but_the_name_of_the_data_does_not(self):
        self.begin('[params]\nD = "in/a"\n' + stage("a", "cp $D o", ["${D}", "bin"], "o"),
                   FILES + "; mkdir bin; touch bin/a.sh")
        self.assert_runs(1)
        self.assertEqual(self.column("guess", "--set", "D=in/b"), ["few_sizes"])
        self.shell("echo >bin/a.sh")
        self.assertEqual(self.column("guess"), ["changed"])

    def test_a_download_counts_as_a_source(self):
        self.begin(stage("get", "truncate -s {} in/{}", None, "in/{}", values=[10, 20]) + COPY
                   + stage("merge", ":", "o/*"), "touch ref")
        self.assert_runs(2, "--until", "get")
        self.assertEqual(self.column("source_bytes"), [None, None, 10, 20, 30])

    def test_larger_inputs_start_first_without_a_history(self):
        self.begin(COPY, FILES + "; truncate -s 200 in/c")
        self.assertEqual(self.pipeline("run", "-j1").split(), ["in/b", "in/c", "in/a"])

    def test_it_names_its_guesses(self):
        self.begin(COPY.replace('"ref"', '"fit.py"'), FILES + "; cp in/b in/a; touch fit.py")
        self.assert_runs(2)
        for script, guess, words in (
                ("truncate -s 600 in/a", "few_sizes", "too few or too alike"),
                ("truncate -s 30000 in/a", "far_beyond", "100 times the largest known size"),
                ("echo >fit.py", "changed", "command or its settings have changed"),
                (":>fit.py; sed -i s/c5/c6/ p.toml", "changed", "have changed")):
            self.shell(script)
            self.assertEqual(self.column("guess")[0], guess)
            self.assertRegex(self.pipeline("plan"), f"a guess: .*{words}\nexpected: .*\nrange: ")
        self.shell("truncate -s 3000000 in/a")
        self.assertIn("first try a size in between", self.pipeline("plan"))

    def test_it_gives_the_time_on_other_slots(self):
        self.begin(stage("a", ": {}", array="1-8", expect="5s"))
        self.assertIn("work of a:  40.0 s  as declared\n"
                      "expected: 40.0 s of work, 20.0 s on 2 slots\n"
                      "other slots: 40.0 s on 1 slot, 10.0 s on 4 slots, 5.00 s on 8 slots\n",
                      self.pipeline("plan", "-j2"))

    def test_stages_share_the_items_and_the_memory(self):
        for keys in {"memory": "1000T"}, {"need": "gpu"}:
            self.begin("".join(stage(name, ": {}", array="1-4", expect="5s", **keys)
                               for name in "ab") + stage("c", expect="1s"))
            text = self.pipeline("plan", "-j4")
            self.assertIn("40.0 s on 4 slots", text)
            self.assertIn("40.0 s on 16 slots", text)
            self.assertRegex(text, "no known worker .* of b; .*\n.* 5.00 s on 16 slots")
        self.assertIn("20.0 s on 4 slots", self.pipeline("plan", "-j4", "--offer", "gpu=0,1"))
        self.pipeline("plan", "--offer", "=", code=2)
        self.assert_runs(9, "-j4", "--offer", "gpu=0,1")
        self.assertEqual(json.loads(self.pipeline("report", "--json"))["expected_s"], 20)
        self.assertRegex(self.pipeline("plan"), "(?s)20.0 s on 4 slots.*gpu allows 2 tasks of a")

    def test_only_equal_shares_use_an_item_together(self):  # R240
        for need, time in ("gpu=0.25", "10.0"), ("gpu=1/2", "15.0"), ("gpu", "20.0"):
            self.begin(stage("a", ": {}", array="1-6", expect="5s", need="gpu=1/4")
                       + stage("b", ": {}", array="1-2", expect="5s", need=need))
            self.assertRegex(self.pipeline("plan", "-j8", "--offer", "gpu=0"),
                             f"(?s)work, {time} s on 8 slots.*gpu allows 4 tasks of a")

    def test_a_share_and_pin_keep_the_results(self):
        self.begin(stage("a", "touch {}.out", returns="{}.out", array="1-2"))
        self.assert_runs(2)
        with open(self.work / self.file, "a") as file:
            file.write('need = "gpu=1/4"\npin = true\n')
        self.assert_runs(0, "--offer", "gpu=0")

    def test_it_names_the_other_limits(self):
        self.begin(stage("a", ": {}", array="1-4", expect="5s", max_running=1)
                   + stage("b", expect="1s", cpus=8))
        self.assertRegex(self.pipeline("plan", "-j2"),
                         "(?s)28.0 s of work.*max-running allows 1 task of a.*b needs 8 slots")

    def test_it_does_not_read_the_data_of_a_new_task(self):
        self.begin(COPY, FILES + "; truncate -s 1T in/b")
        self.assertEqual(self.column("input_bytes"), [100, 1 << 40])

    def test_the_wait_for_the_signal_of_a_scheduler_is_no_run_time(self):
        self.begin(stage("a", "sleep 0.25"))
        self.env["SLURM_JOB_ID"] = "1"
        self.assert_runs(1)
        report = json.loads(self.pipeline("report", "--json"))
        self.assertGreaterEqual(report["elapsed_s"] - report["work_s"], 0.5)


if __name__ == "__main__":
    harness.main()
