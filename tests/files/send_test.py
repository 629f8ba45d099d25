"""Files reach hosts that lack them, cross once, and come back. R175, R177, R181, R183"""
import os
import shlex

from support import harness
from support.files import MIB, FilesTest, noise
from support.proxy import DOWN

COUNT = '#!/bin/sh\nwc -c < "$1" > "${1%.*}.out"\n'
TOOL = """#!/bin/sh
echo ready 1
while read -r _ task size _; do
  head -c "$size" > /dev/null
  printf 'ok %s 3\\n%s' "$task" "$(head -c 3 model)"
done
"""
LIST = "find . -mindepth 1 | LC_ALL=C sort | tr '\\n' ' '"


class SendTest(FilesTest):
    def test_the_first_failure_prints_options_that_cure_it(self):
        self.start_host("node1")
        self.write("count.sh", COUNT, 0o755)
        self.write("a.txt")
        command = ("./count.sh", "{}", ":::", "a.txt")
        failed = self.wait(*command, code=1).stderr
        self.assertIn("and copy their files, add: --send {}\n", failed)
        self.wait(*shlex.split(failed.rpartition("add: ")[2]), *command)
        self.assertEqual(self.tree()["a.out"], b"5\n")
        self.assertNotIn("add: ", self.wait("./typo.sh", ":::", "a.txt", code=1).stderr)

    def test_a_failure_names_the_script_that_was_not_sent(self):
        self.start_host("node1")
        self.write("src/show.sh", 'cat "$1"')
        self.write("a.txt")
        command = ("--send", "{}", "--return", ".", "sh", "src/show.sh", ":::", "a.txt")
        self.assertTrue(self.wait(*command, code=1).stderr.endswith("add: --send src/show.sh\n"))
        self.wait("--send", "src/show.sh", *command)
        self.write("src/show.sh", 'echo "$0: $1 is bad" >&2; exit 1')
        for sent in "./src/", ".":
            self.assertNotIn("add: ", self.wait("--send", sent, *command, code=1).stderr)

    def test_any_name_travels_both_ways(self):
        self.start_host("node1", slots=3)
        names = ["a b", "line\nend", "*", "x?", "[xy]", "xy", "-rf", "back\\slash", ".dot", "{}",
                 "d/é f", os.fsdecode(b"\xff")]
        sent = {name: self.write(name, noise(300 + i)) for i, name in enumerate(names)}
        for verb in (("submit", "--wait"), ("run",)):
            target = f"../{verb[0]}"
            self.fanmill(*verb, "--send", "{}", "--return", "{}.out", "--return-to", target,
                         "--shell", "cat < {} > {}.out; : > ab.out", ":::", *names)
            self.assertEqual(self.tree(target), {f"{name}.out": sent[name] for name in names})

    def test_a_folder_travels_without_its_excluded_files_and_returns_its_changes(self):
        self.start_host("node1")
        for name in ("keep", "edit", "a.o", "deep/b.o", "deep/c", ".git/HEAD", "tmp/x"):
            self.write(f"src/{name}")
        (self.work / "src/empty").mkdir()
        self.write(".fanmillignore", "# comment\r\ntmp/\n")
        os.utime(self.work / "src/keep", (1, 1234567890))
        script = (f"cd src; {LIST}; stat -c %Y keep; echo new > edit; mkdir -p n/m; "
                  "echo x > n/m/run; chmod +x n/m/run; : > ../plots/1.png; : > ../plots/1.txt")
        for verb in (("submit", "--wait"), ("run",)):
            done = self.fanmill(*verb, "--send", "src", "--exclude", "*.o", "--return", "src",
                                "--return", "plots/*.png", "--return-to", f"../{verb[0]}",
                                "--shell", script + " # {}", ":::", 1)
            self.assertEqual(done.stdout, "./deep ./deep/c ./edit ./empty ./keep 1234567890\n")
            self.assertEqual(self.tree(f"../{verb[0]}"),
                             {"src/edit": b"new\n", "src/n/m/run": b"x\n", "plots/1.png": b""})
            self.assertTrue(os.access(self.work / f"../{verb[0]}/src/n/m/run", os.X_OK))

    def test_each_task_finds_a_clean_folder_whatever_the_last_one_did(self):
        self.start_host("node1", slots=3)
        self.write("d/small")
        self.write("d/large", noise(2 * MIB))
        self.write("../../other/file")
        harms = ['rm -rf "$PWD"', 'chmod 0 d/small d . "${PWD%/*}"',
                 'rm -rf "$TMPDIR"; : > "$TMPDIR"',
                 "mv d e; ln -s e d", "echo more >> d/small; mkdir -p x/y; chmod 0 x/y x",
                 'w=$PWD; cd ..; rm -rf "$w"; ln -s "$HOME/other" "$w"', 'rm -rf "${PWD%/*}"',
                 "rm -f d/large; mkfifo d/large", ': > "$TMPDIR/left"; chmod 0 "$TMPDIR"']
        script = f'{LIST}; ls "$TMPDIR"; cat d/* | wc -c; eval {{}}'
        clean = f"./d ./d/large ./d/small {2 * MIB + 5}\n"
        for verb in (("submit", "--wait"), ("run", "-j3")):
            done = self.fanmill(*verb, "--scratch", "--send", "d", "--shell", script, ":::",
                                *harms * 2)
            self.assertEqual(done.stdout, clean * len(harms) * 2)
            done = self.fanmill(*verb, "--send", "d", "--shell", script + "; false", ":::",
                                *harms * 2, code=1)  # The host keeps their files. R291
            self.assertEqual(done.stdout, clean * len(harms) * 2)
        done = self.wait("--max-running", 1, "--send", "d", "--shell", script, ":::",
                         *["chmod 0 d/large"] * 4)
        self.assertEqual(done.stdout, clean * 4)
        self.assertEqual(self.tree("../../other"), {"file": b"text\n"})
        self.await_no_folders()

    def test_a_file_crosses_to_a_host_once_and_a_second_batch_sends_nothing(self):
        self.start_host("node1")
        self.start_host("node2")
        self.write("model", noise(4 * MIB))
        meet = f"wc -c < model; cd {self.folder}; : > met{{}}; " \
               "until test -e met1 -a -e met2; do sleep 0.02; done"
        for _ in range(2):
            done = self.wait("--send", "model", "--shell", meet, ":::", 1, 2)
            self.assertEqual(done.stdout, f"{4 * MIB}\n" * 2)
            self.assertEqual([moved // MIB for moved in self.gate.moved], [4, 4])

    def test_a_host_that_sees_the_original_fetches_nothing(self):
        self.start_host("node1", sees_work=True)
        self.write("model", noise(2 * MIB))
        self.write("own", noise(2 * MIB))
        self.wait("--send", "model", "--send", "{}", "ls", "-L", "model", ":::", "own")
        self.assertEqual((self.gate.moved[DOWN] // MIB, self.entries()), (0, []))
        self.assertRegex(self.fanmill("report", "--json", 1).stdout, f'"in_place": ?{4 * MIB}')

    def test_the_cache_shrinks_to_its_limit_after_a_batch(self):
        self.start_host("node1", "--cache-size", "1M")
        self.write("large", noise(2 * MIB))
        self.wait("--send", "large", "test", "-s", ":::", "large")
        self.until(lambda: not self.entries())

    def test_a_cache_with_a_limit_above_its_disk_leaves_room_for_the_tasks(self):
        self.cache.mkdir()
        self.start_host("node1", "--cache-size", "1G",
                        script="mount -t tmpfs -o size=8M,mode=700 none cache")
        names = [f"in{i}" for i in range(32)]
        for name in names:
            self.write(name, noise(MIB // 4))
        done = self.wait("--send", "{}", "--shell",
                         "head -c 1M /dev/zero > out && wc -c < out && rm out {}", ":::", *names)
        self.assertEqual(done.stdout, f"{MIB}\n" * 32)

    def test_the_cache_takes_only_a_part_of_the_disk_limit_of_a_job(self):
        self.env["FANMILL_JOB_DISK_MIB"] = "4"
        self.start_host("node1")
        self.write("large", noise(2 * MIB))
        self.wait("--send", "large", "test", "-s", ":::", "large")
        self.until(lambda: not self.entries())

    def test_the_next_files_arrive_while_a_task_runs(self):  # R181
        self.start_host("node1")
        names = [f"in{i}" for i in range(8)]
        for name in names:
            self.write(name, noise(1000))
        self.submit("--send", "{}", "--shell", "test {} = in0 || sleep 600", ":::", *names)
        self.until(lambda: len(self.entries()) >= 3)

    def test_the_store_has_the_files_when_submit_returns_and_keeps_the_returned_ones(self):  # R177
        data = self.write("in", noise(MIB))
        self.submit("--send", "{}", "--return", "out", "cp", "{}", "out", ":::", "in")
        (self.work / "in").unlink()
        self.restart("sink")
        self.start_host("node1")
        self.fanmill("wait", 1)
        self.kill("node1")
        self.restart("sink")  # R183
        self.assertIn("fanmill results --return-to DIR 1", self.fanmill("results", 1).stderr)
        self.assertEqual(self.tree(), {})
        self.fanmill("results", "--return-to", "new/folder", 1)
        self.assertEqual(self.tree(), {"new/folder/out": data})

    def test_retry_uses_the_sent_bytes_and_reads_a_file_that_was_missing(self):
        self.start_host("node1")
        sent = self.write("common", noise(MIB)), self.write("a", noise(1000))
        self.wait("--send", "common", "--send", "{}", "--return", "{}.out", "--shell",
                  'test -n "$GO" && cat common {} > {}.out', ":::", "a", "b", code=1)
        for name in ("common", "a", "b"):
            self.write(name, "later")
        self.fanmill("retry", "--wait", "--allow-stale", "--env=GO=1", "--return-to", "out", 1)
        self.assertEqual(self.tree("out"), {"a.out": b"".join(sent), "b.out": sent[0] + b"later"})

    def test_exec_sends_its_script_its_stdin_and_its_files(self):
        self.start_host("node1")
        self.write("../job", 'cat - "$1" > "{}.out"; exit $2\n')
        self.write("{}", "file\n")
        words = ("exec", "--script", "--stdin", "--send", "{}", "--return", "{}.out",
                 "../job", "{}")
        self.fanmill(*words, 7, stdin="lost\n", code=7)
        self.assertNotIn("{}.out", self.tree())
        self.fanmill(*words, 0, stdin="x" * MIB)
        self.assertEqual(self.tree()["{}.out"], b"x" * MIB + b"file\n")
        self.write("where", "#!/bin/sh\npwd\n")
        self.assertEqual(self.fanmill("exec", "--script", "--cwd", "/", "where").stdout, "/\n")

    def test_blocks_of_a_pipe_reach_the_hosts_whole(self):
        self.start_host("node1", slots=2)
        text = "".join(f"{i}\n" for i in range(200_000))
        done = self.wait("--scratch", "--pipe", "--block", "300K", "cat", stdin=text)
        self.assertEqual(done.stdout, text)
        self.assertEqual(self.entries(), [])
        self.write("../../shared", text)
        done = self.wait("--scratch", "--pipe-part", "-a", self.folder / "shared",
                         "--block", "300K", "cat")
        self.assertEqual(done.stdout, text)

    def test_a_tool_gets_the_common_files_of_its_batch(self):
        self.start_host("node1", slots=2)
        self.write("tool.sh", TOOL, 0o755)
        for text in ("one", "two"):
            self.write("model", text * MIB)
            done = self.wait("--send", "model", "--array", "1-6", "--tool", "./tool.sh")
            self.assertEqual(done.stdout, f"{text}\n" * 6)

    def test_continue_sends_and_returns_the_files_of_the_remaining_tasks(self):
        self.write("count.sh", COUNT, 0o755)
        self.write("a.txt")
        self.fanmill("run", "--state", "../runs", "--send", "{}", "--return", ".", "--return-to",
                     "out", "./count.sh", ":::", "a.txt", "b.txt", code=1)
        self.write("b.txt", "12")
        self.fanmill("continue", "--state", "../runs", "--failed")
        self.assertEqual(self.tree("out"), {"a.out": b"5\n", "b.out": b"2\n"})
        self.assertEqual(list(self.cache.glob("work/*")), [])


if __name__ == "__main__":
    harness.main()
