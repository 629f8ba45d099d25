"""The settings of a batch."""
import fractions
import gzip
import json
import re
import unittest
import unittest.mock

import fanmill
import rig
from fanmill._futures.executor import _CALL_OPTIONS, _DECLINED_OPTIONS, _LAUNCH_OPTIONS
from fanmill._spec import batch_spec
from fanmill._terms import add_terms
from functions import act, same
from support import harness
from support.harness import ROOT

SHELL = fanmill.Command("sh", "-c", "{}")
TABLE = (ROOT / "lib/client/term_table.cc").read_text()
ROWS = dict(row.split('"', 1) for row in TABLE.split('.name = "--')[1:])
FIELDS = {name: name.replace("-", "_") for name in ROWS} | {"secret": "secrets"}
KEYWORDS = FIELDS | {"timeout": "task_timeout"}


class Table(unittest.TestCase):
    def test_both_libraries_have_every_row(self):
        self.assertEqual(len(ROWS), TABLE.count(".write ="))
        self.assertEqual(FIELDS, dict(re.findall(r'\{"--([a-z-]+)",[^}]*job\.(\w+)',
                                                 (ROOT / "lib/api/arguments.cc").read_text())))
        options = {*batch_spec.__kwdefaults__, *add_terms.__kwdefaults__, "container"}
        self.assertEqual(options - {"python", "after", "after_any", "after_each", "allow_stale"},
                         set(KEYWORDS.values()))

    def test_the_executor_takes_or_declines_every_row(self):
        taken = {*_CALL_OPTIONS, *_LAUNCH_OPTIONS, *fanmill.Executor.__init__.__kwdefaults__}
        self.assertEqual(set(KEYWORDS.values()) - taken, set(_DECLINED_OPTIONS))
        with self.assertRaisesRegex(TypeError, "no option 'max_running'; use max_workers"):
            fanmill.Executor(max_running=1)

    def test_a_row_that_repeats_tasks_has_a_text_for_their_digest(self):
        for name, row in ROWS.items():
            self.assertTrue("kRepeatsTasks" not in row or ".print =" in row, name)

    def test_the_reference_has_the_names_of_every_row(self):
        page = (ROOT / "docs/reference/settings.md").read_text().replace("`", "")
        self.assertCountEqual(
            re.findall(r"^\| --([a-z-]+).*? \|" + r" (.*?) \|" * 4, page, re.MULTILINE),
            [(name, "no" if "kNoKey" in row else name + " (counts)" * ("kRepeats" in row),
              KEYWORDS[name], "no" if KEYWORDS[name] in _DECLINED_OPTIONS else "yes", FIELDS[name])
             for name, row in ROWS.items()])


class Checks(unittest.TestCase):
    def test_the_options_become_the_spec(self):
        spec = batch_spec(SHELL, "bytes", cpus=4, memory="1.5g,2GiB", need={"gpu": 2, "key": 1},
                          on=["a,b", "c"], not_on="a", priority=-5, max_running=3,
                          after=[7, 5, 7], after_any=6, after_each=8)
        needs, order = spec.needs, spec.order
        self.assertEqual((needs.cpus, needs.memory_bytes, needs.memory_max_bytes),
                         (4, 3 << 29, 2 << 30))
        self.assertEqual([(each.name, each.count) for each in needs.items],
                         [("gpu", 2), ("key", 1)])
        self.assertEqual(([tags.any for tags in needs.on], needs.not_on),
                         ([["a", "b"], ["c"]], ["a"]))
        self.assertEqual((spec.priority, spec.max_running), (-5, 3))
        self.assertEqual((order.after, order.after_any, order.after_each), ([5, 7], [6], 8))

    def test_a_share_is_a_ratio_or_a_decimal(self):  # R240
        cases = [(each, n) for n in range(2, 65) for each in (1 / n, fractions.Fraction(1, n))]
        for count, shares in *cases, (0.3, 3), (0.34, 2), (".25", 4), (1, 0), (1.0, 0):
            item = batch_spec(SHELL, "bytes", need={"gpu": count}).needs.items[0]
            self.assertEqual((item.count, item.shares), (1, shares), count)
        for count in 1.5, 0.6, "2/3", "1/0", "1/1", "1/65", 1 / 65, float("nan"), 0.0, -0.25:
            with self.subTest(count), self.assertRaisesRegex(ValueError, "such as 1/4 or 0.25"):
                batch_spec(SHELL, "bytes", need={"gpu": count})

    def test_empty_lists_add_nothing(self):
        spec = batch_spec(SHELL, "bytes", need={}, on=[], not_on=[], after=[], after_any=())
        self.assertFalse(spec.HasField("needs") or spec.HasField("order"))

    def test_a_wrong_value_is_named(self):
        for text, options in (
                ("with a unit", {"memory": "8"}), ("must come last", {"memory": "32G,8G"}),
                ("1024T", {"memory": "1025T"}), ("from 1 to 4096", {"cpus": 0}),
                ("count of gpu", {"need": "gpu=0"}), ("lower-case", {"need": "GPU=1"}),
                ("reserved", {"need": {"memory": 4}}), ("twice", {"need": ["gpu", "gpu=2"]}),
                ("share only one", {"need": {"gpu": 0.5, "key": 0.5}}),
                ("expect must be from 0", {"expect": float("nan")}),
                ("invalid halt", {"halt": "now,fail=101%"}), ("need retries", {"retry_delay": 1}),
                ("longest delay", {"retries": 1, "retry_delay": (2, 1)}),
                ("unknown failure '0'", {"retries": 1, "retry_on": 0}),
                ("invalid ok_exit", {"ok_exit": [1, 256]}),
                ("from 101", {"task_timeout": "50%"}), ("start_timeout", {"start_timeout": 0}),
                ("16 kinds", {"need": [f"r{n}" for n in range(17)]}),
                ("without spaces", {"on": "a b"}), ("invalid not_on", {"not_on": ""}),
                ("256 tags", {"on": map(str, range(257))}),
                ("every worker", {"on": "a", "not_on": "a,b"}),
                ("priority", {"priority": 10**7}), ("max_running", {"max_running": 0}),
                ("after_each", {"after_each": 0}), ("limit is 1024", {"after": range(1, 1026)})):
            with self.subTest(options), self.assertRaisesRegex(ValueError, text):
                batch_spec(SHELL, "bytes", **options)
        for options in ({"memory": 8}, {"cpus": 1.5}, {"need": 1}, {"after": "12"},
                        {"after": b"12"}, {"expect": "50ms"},
                        {"after_each": [1]}, {"pin": [0, 1]}):
            with self.subTest(options), self.assertRaisesRegex(TypeError, next(iter(options))):
                batch_spec(SHELL, "bytes", **options)
        with self.assertRaisesRegex(ValueError, "a handler of the workers"):
            batch_spec("resize", "bytes", memory="1G")
        with self.assertRaisesRegex(TypeError, "no option 'gpus'.*retries.*after_each"):
            batch_spec(SHELL, "bytes", gpus=1)


class Terms(rig.LocalTest):
    def test_a_task_gets_its_cpus_and_the_report_counts_them(self):  # R164
        batch = self.cluster.submit(SHELL, ["sleep 0.2; echo $FANMILL_CPUS"], cpus=2, memory="1G")
        self.assertEqual([result.value for result in batch.results()], [b"2\n"])
        rig.until(lambda: batch.report().efficiency is not None)
        printed = json.loads(self.command("report", "--json", str(batch.id)).stdout)
        self.assertAlmostEqual(batch.report().efficiency, printed["efficiency"], 2)

    def test_status_prints_the_same_terms_for_python_the_command_and_a_retry(self):
        typed = ("--timeout 200% --grace 1s --expect 50ms --start-timeout 1m --retries 2 "
                 "--retry-on 75,100-110,timeout,signal:9,not-started --retry-delay 2s,1m "
                 "--halt now,fail=10% --min-workers 9")
        own = self.cluster.submit(
            SHELL, ["true"], task_timeout="200%", grace=1, expect=0.05, start_timeout=60, retries=2,
            retry_on=[75, "100-110,timeout", "signal:KILL", "not-started"], retry_delay=(2, 60),
            halt="now,fail=10%", min_workers=9)
        own.cancel()
        self.assertIn(f"limits:    {typed}\n", self.command("status", str(own.id)).stdout)
        for line, limits in (
                (f"submit {typed} true ::: a", typed), (f"retry --cancelled {own.id}", typed),
                (f"retry --cancelled --timeout 1h --grace 5s --retry-on any "
                 f"--retry-delay 3 --halt never {own.id}",
                 "--timeout 1h --expect 50ms --start-timeout 1m --retries 2 --retry-delay 3s "
                 "--min-workers 9"),
                ("retry --cancelled --no-rerun last",
                 "--timeout 1h --expect 50ms --start-timeout 1m --retry-delay 3s --no-rerun "
                 "--min-workers 9")):
            batch = self.command(*line.split()).stdout.strip()
            self.assertIn(f"limits:    {limits}\n", self.command("status", batch).stdout)
            self.command("cancel", batch)

    def test_python_and_the_command_read_the_same_sizes(self):
        for text in "10GB", "1.5t", ".5GiB", "1.1k", "3.M", "+2 G", "\t1G, 2G", "1024T":
            with self.subTest(text):
                own = self.cluster.submit(SHELL, ["true"], hold=True, memory=text)
                typed = self.command("submit", "--hold", f"--memory={text}", "true", ":::", "a")
                batches = str(own.id), typed.stdout.strip()
                self.assertEqual(*(re.search("options:.*", self.command("status", batch).stdout)[0]
                                   for batch in batches))
                for batch in batches:
                    self.command("cancel", batch)
        for text in "8", "8B", "G", "0.5K", "1025T", "1e3M", "-1G", "++1G", "1 0G", "1G ", "1Gi":
            with self.subTest(text):
                self.assertRaises(ValueError, batch_spec, SHELL, "bytes", memory=text)
                self.command("submit", f"--memory={text}", "true", ":::", "a", code=2)

    def test_ok_exit_names_further_successes(self):  # R196
        batch = self.cluster.submit(SHELL, [f"exit {n}" for n in range(5)], ok_exit=[0, 1, "3-4"])
        self.assertEqual([result.task for result in batch.results() if not result.ok], [2])
        self.assertIn("--ok-exit 1,3-4", self.command("status", str(batch.id)).stdout)

    def test_the_report_has_the_expected_cost(self):
        for expect, total in (None, None), (0.5, 1.5), (lambda item: item * 2, 12):
            batch = self.cluster.submit(same, [1, 2, 3], expect=expect)
            list(batch.results())
            self.assertEqual(batch.report().expected, total)
            list(self.cluster.map(same, [1, 2, 3], expect=expect, chunksize=2))
            rig.until(lambda: self.cluster.batch(batch.id + 1).report().expected == total)
        with self.assertRaisesRegex(TypeError, "the result of expect must be a number"):
            self.cluster.submit(same, [1], expect=str)

    def test_a_held_batch_starts_and_halts(self):  # R156
        batch = self.cluster.submit(SHELL, ["false", "sleep 600"], hold=True, halt="now,fail=1")
        rig.until(lambda: "held; to start it" in self.command("status", str(batch.id)).stdout)
        batch.start()
        with self.assertRaisesRegex(fanmill.Cancelled, "1 task failed"):
            list(batch.results())

    def test_the_report_counts_retries_with_more_memory(self):  # R167
        once = f"mkdir {self.folder}/once && kill -9 $$; true"
        batch = self.cluster.submit(SHELL, [once], memory="100M,200M", max_running=1)
        self.assertEqual([result.ok for result in batch.results()], [True])
        rig.until(lambda: batch.report().memory_retries == 1)
        self.assertCountEqual(batch.report().idle_time, ["limited", "unfit", "reserved", "blocked"])

    def test_a_failure_cancels_what_follows_it(self):  # R169, R170
        first = self.cluster.submit(act, [("", 1), ("fail", 2)])
        each = self.cluster.submit(same, [1, 2], after_each=first)
        results = sorted(each.results(), key=lambda result: result.task)
        self.assertEqual([result.status for result in results], ["ok", "cancelled"])
        self.assertEqual(list(self.cluster.map(same, [3], after_any=[first, each.id])), [3])
        with self.assertRaisesRegex(fanmill.Cancelled, f"because batch {first.id} failed"):
            list(self.cluster.map(same, [4], after=first))
        self.assertIn(f"batch {first.id} failed",
                      self.cluster.batch(each.id + 2).report().cancel_reason)

    def test_a_timeout_names_the_reason_of_the_wait(self):
        unfit = self.cluster.submit(same, [1], need="absent")
        self.addCleanup(unfit.cancel)
        later = self.cluster.submit(same, [1], after=unfit)
        for batch, text in (unfit, "no worker has 1 absent"), (later, f"batch {unfit.id} to"):
            def has_reason():
                with self.assertRaises(fanmill.Timeout) as raised:
                    next(batch.results(timeout=0))
                return text in str(raised.exception)
            rig.until(has_reason)

    def test_an_unknown_batch_is_refused(self):
        with self.assertRaisesRegex(fanmill.Error, "batch 9999"):
            self.cluster.submit(same, [1], after=9999)

    def test_the_example(self):
        (self.folder / "a").write_text("2\n1\n")
        script = ROOT / "examples/stages.py"
        self.assertRegex(rig.run(script, "a", cwd=self.folder).stdout, r"^\w{64}  a.sorted.gz\n$")
        self.assertEqual(gzip.decompress((self.folder / "a.sorted.gz").read_bytes()), b"1\n2\n")
        self.assertIn("was cancelled, because batch 2",
                      rig.run(script, "a", "absent", cwd=self.folder, code=1).stderr)


if __name__ == "__main__":
    harness.main()
