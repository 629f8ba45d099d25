"""A later stage reads no stale or half-written input."""
import os
import signal
import subprocess

from support import harness
from support.cluster import ClusterTest
from support.harness import PATIENCE_S


class OrderRig(ClusterTest):
    def write(self, name, text="old\n", mode=0o644):
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        path.chmod(mode)

    def held(self, script, *options):
        return self.submit("--hold", *options, "--shell", script, ":::", "a")

    def finish(self, batch):
        self.fanmill("start", batch)
        self.fanmill("wait", batch)

    def assert_stale(self, path, command, *words):
        self.assert_refused(125 if command == "exec" else 2, f"'{path}' would be out of date",
                            command, *words)

    def run_behind(self, batch, script):
        """Starts the held batch when the script waits for it. Returns the code and the output."""
        part = self.start(f"behind{batch}", "sh", "-c", script, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE)
        self.assertIn(f"waiting for batch {batch} to end", part.stderr.readline())
        self.fanmill("start", batch)
        return part.wait(PATIENCE_S), part.stdout.read()


class StaleInputs(OrderRig):  # R194
    def test_a_returned_file_is_refused_until_it_is_fetched(self):
        self.write("a.mid")
        self.write("b.mid")
        first = self.held("echo new > {}.mid", "--return", "{}.mid")
        between = self.submit("--after", first, "true", ":::", "a")
        send = ("--send", "{}.mid", "cat", "{}.mid")
        for has_ended in False, True:
            for option in "--after", "--after-any", "--after-each":
                self.assert_stale("a.mid", "submit", "--wait", option, first, *send, ":::", "a")
            self.assert_stale("a.mid", "submit", "--after", between, *send, ":::", "b", "a")
            self.assert_stale("a.mid", "submit", "--after", first, "--pipe", "-a", "a.mid", "cat")
            self.assert_stale("a.mid", "submit", "--after", first, "-a", "a.mid", "echo")
            self.assert_stale("a.mid", "exec", "--after", between, "cat", "a.mid")
            self.assert_stale("a.mid", "exec", "--after", first, "sh", "-c", "cat *.mid")
            self.assertIn("'a.mid'", self.fanmill("submit", "--after", first, *send, stdin="a\n",
                                                  code=2).stderr)
            self.assertEqual(self.fanmill("submit", "--after", first, *send, ":::", "b").stderr, "")
            if not has_ended:
                self.finish(first)
        cat = ("--after", first, "cat", "a.mid")
        self.assertEqual(self.fanmill("exec", "--allow-stale", *cat).stdout, "old\n")
        self.assertIn("stay in the cluster", self.fanmill("exec", "--after", first, "ls").stderr)
        self.fanmill("results", "--return-to", ".", first)
        done = self.fanmill("exec", *cat)
        self.assertEqual((done.stdout, done.stderr), ("new\n", ""))
        self.write("a.mid", "edited\n")
        self.assertEqual(self.fanmill("exec", "--send", "a.mid", *cat).stdout, "edited\n")

    def test_a_file_with_the_returned_bytes_is_up_to_date(self):
        self.write("a")
        first = self.held("echo old > {}", "--return", "{}")
        self.finish(first)
        self.assertEqual(self.fanmill("exec", "--after", first, "cat", "a").stdout, "old\n")

    def test_a_fetched_link_is_up_to_date(self):
        self.write("a")
        self.fanmill("exec", "--send", "a", "--return", ".", "ln", "-s", "a", "b")
        self.assertEqual(self.fanmill("exec", "--after", "last", "cat", "b").stdout, "old\n")

    def test_files_that_went_to_another_folder_are_not_missed(self):
        self.write("out/b")
        self.fanmill("exec", "--return", "out", "--return-to", "other", "touch", "out/a")
        self.assertEqual(self.fanmill("exec", "--after", "last", "ls", "out").stdout, "b\n")

    def test_folders_globs_links_and_programs_overlap(self):
        self.write("out/a.csv")
        self.write("out/run", "true\n", 0o755)
        self.write("src/b.txt")
        (self.folder / "link").symlink_to("out/a.csv")
        for pattern, path, *words in (
                ("out", "out/a.csv", "--send", "out/a.csv", "ls"),
                ("out/*.csv", "out/a.csv", "--send", "link", "ls"),
                ("out/*.png", "out/*.png", "--send", "out", "ls"),
                ("**/*.csv", "out/a.csv", "--send", "out", "ls"),
                ("out/{#}", "out/1", "--send", ".", "ls"),
                (".", ".", "--send", ".", "ls"),
                ("out/", "out/run", "--scratch", "out/run"),
                ("out/r*", "out/run", "--script", "out/run")):
            with self.subTest(pattern):
                after = ("exec", "--detach", "--after",
                         self.held("true {}", "--send", "src", "--return", pattern))
                self.assert_stale(path, *after, *words)
                self.fanmill(*after, "--send", "src", "ls")
        self.fanmill(*after, "--send", "out", "--exclude", "r*", "ls")

    def test_behind_a_whole_folder_only_a_likely_output_is_refused(self):
        for name in "a", "b", "a.mid", "a.up", "conf":
            self.write(name)
        first = self.submit("--hold", "--send={}", "--return=.", "cp", "{}", "{}.mid", ":::", *"ab")
        self.fanmill("cancel", f"{first}.2")
        tasks = (first, "true", ":::", "a", "b")
        for path, order in (("conf", "--after"), ("conf", "--after-each"), ("{}", "--after-each")):
            self.assertIn("read now", self.fanmill("submit", "--send", path, order, *tasks).stderr)
        for end, order in ("up", "--after"), ("absent", "--after"), ("mid", "--after-each"):
            self.assert_stale(f"a.{end}", "submit", "--send", "{}." + end, order, *tasks)

    def test_a_command_that_reads_no_old_file_gets_a_notice(self):
        self.write("a")
        self.write("out/b")
        first = self.held("tee {} out/{}", "--return={}", "--return=out/{}")
        for words in (["rm"], ["--shell", "date; echo {} > c"], ["--shell", "cp c out/ #{#}{}"],
                      ["--hold", "cat"]):
            done = self.fanmill("submit", "--after", first, *words, ":::", "a")
            self.assertIn("stay in the cluster", done.stderr)
        for script in "echo $(cat a)", "rm c; cat a", "echo > c && wc < a":
            self.assert_stale("a", "submit", "--after", first, ":::", script)
        self.write("out/a")
        self.assert_stale("out/a", "exec", "--after", first, "tar", "c", "out")

    def test_a_log_beside_the_sent_sources_gets_a_notice(self):
        self.write("work/source")
        first = self.held("echo {} >> log", "--cwd=work")
        done = self.fanmill("exec", "--detach", "--after", first, "--cwd=work", "--send=.", "ls")
        self.assertIn("are read now", done.stderr)

    def test_the_cure_names_the_folder_of_the_returned_files(self):
        self.fanmill("exec", "--return=a", "--return-to=my results", "sh", "-c", "echo $V > a")
        self.fanmill("retry", "--hold", "--env=V=1", "1.1")
        self.assert_refused(125, "results --return-to 'my results' 2", "exec", "--after=2", "cat",
                            "my results/a")

    def test_a_waiting_command_finds_out_what_a_whole_folder_returns(self):
        self.write("a.mid")
        self.write("other")
        for name, expected in ("other", (0, "old\n")), ("a.mid", (125, "")):
            first = self.held("echo new | tee {}.mid", "--return", ".")
            self.assertEqual(self.run_behind(first, f"fanmill exec --after {first} --send {name} "
                                             f"cat {name}"), expected)

    def test_an_input_that_a_batch_rewrites_in_the_shared_folder(self):
        self.write("a")
        first = self.held("echo new > {}")
        self.assert_stale("a", "submit", "--after", first, "--send", "{}", "cat", ":::", "a")
        self.assertEqual(self.fanmill("submit", "--after", first, "cat", ":::", "a").stderr, "")
        for words, expected in (("--send {} cat ::: a", (0, "new\n")),
                                ("--pipe -a a cat", (0, "new\n")), ("--pipe cat < a", (2, ""))):
            self.write("a")
            first = self.held("sed -i s/old/new/ {}")
            self.assertIn("are read now", self.fanmill("exec", "--detach", "--after", first,
                                                       "--send", "a", "ls").stderr)
            self.assertEqual(
                self.run_behind(first, f"fanmill submit --wait --after {first} {words}"), expected)


class Order(OrderRig):
    def test_two_arrays_pair_by_index(self):  # R170
        first = self.submit("--hold", "--array", "0-3,10", "echo", "{}")
        self.assertIn(f"task {first}.4 is cancelled (value: '3')",
                      self.fanmill("cancel", f"{first}.4").stderr)
        second = self.submit("--array", "1,3,10", "--after-each", first, "echo", "{#}", "{}")
        self.restart("ventilator")
        self.fanmill("start", first)
        self.assertEqual(self.fanmill("results", "-k", second, code=1).stdout, "1 1\n3 10\n")
        behind = ("--after-each", first, "echo", "{}")
        self.assert_refused(2, "has no index 4", "submit", "--array", "3-4", *behind)
        self.assertEqual(self.fanmill("submit", "--wait", "-k", "--array", "5-6", *behind).stdout,
                         "5\n6\n")

    def test_a_halt_on_success_satisfies_after(self):  # R169
        for tasks in ("true", "sleep 600"), ("false", "sleep 0.2"):
            first = self.submit("--halt", "now,success=1", ":::", *tasks)
            self.fanmill("exec", "--after", first, "true")

    def test_a_clean_up_waits_for_the_batches_behind_a_cancelled_one(self):  # R169
        slow = self.held("touch {}")
        cancelled = self.submit("--after", f"{slow},{self.submit(':::', 'false')}", ":::", "true")
        self.fanmill("wait", cancelled, code=None)
        last = self.submit("--after-any", cancelled, "rm", ":::", "a")
        self.assertIn(f"waiting for batch {slow} to end", self.fanmill("status", last).stdout)
        self.finish(slow)
        self.fanmill("wait", last)


class Copies(OrderRig):
    slots = 1

    def test_a_follower_waits_for_the_second_copy_of_its_task(self):  # R193
        self.write("job", """
            if mkdir first; then me=1; else me=2; fi
            echo half > data; echo $PPID > started$me
            until [ -e go$me ]; do sleep 0.02; done
            echo whole$me > data""")
        first = self.submit("sh", ":::", "job")
        second = self.submit("--after-each", first, "cat", ":::", "data")
        started = self.folder / "started1"
        worker = int(self.until(lambda: started.exists() and started.read_text()))
        os.kill(worker, signal.SIGSTOP)
        try:
            self.start_worker("node2", 2)
            self.write("go1")
            self.until((self.folder / "started2").exists)
        finally:
            os.kill(worker, signal.SIGCONT)
        self.fanmill("results", f"{first}.1")
        self.restart("ventilator")
        self.fanmill("exec", "true")
        self.write("go2")
        self.assertEqual(self.fanmill("results", second).stdout, "whole2\n")


if __name__ == "__main__":
    harness.main()
