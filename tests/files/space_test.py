"""Batches that move more than the sink holds, and files that cannot be delivered. R187 to R189"""
import hashlib
import pathlib
import re
import shlex
import shutil
import subprocess

from support import harness
from support.cluster import ClusterTest
from support.files import MIB, FilesTest, noise
from support.harness import BUILD, ROOT

# The first value of the map comes when the later ones have exceeded the space.
TOOL = """
import fanmill, os, random, time
def work(item):
    open(item, "w").close()
    while item == b"0" and not os.path.exists("15"):
        time.sleep(0.05)
    return random.Random(item).randbytes(3 << 20)
fanmill.serve(work)
"""
PROGRAM = """
import fanmill, random, sys
seeds = [b"%d" % n for n in range(16)]
items = [random.Random(seed).randbytes(3 << 20) for seed in seeds]
with fanmill.connect() as cluster:
    assert list(cluster.map(fanmill.Tool(sys.executable, "tool.py"), seeds)) == items
    with fanmill.Executor(cluster=cluster) as executor:
        assert list(executor.map(bytes.upper, items)) == [each.upper() for each in items]
        calls = [executor.submit(random.Random(n).randbytes, 3 << 20) for n in range(8)]
        assert executor.submit(len, executor.share(items[0] + items[1])).result() == 6 << 20
        assert [len(call.result()) for call in calls] == [3 << 20] * 8
"""
# The values of these futures are too small for files of their own, so they make the call large.
GATHERER = """
import fanmill, random
def total(*values):
    return sum(map(len, values))
with fanmill.connect() as cluster, fanmill.Executor(cluster=cluster) as executor:
    parts = [executor.submit(random.Random(n).randbytes, 200 << 10) for n in range(45)]
    print(executor.submit(total, *parts).exception())
    print(executor.submit(total, *parts[:15]).result() >> 10)
"""
SUBMITTER = """
import fanmill, os, sys
tool = fanmill.Tool(sys.executable, "-c", "import fanmill; fanmill.serve(bytes)")
with fanmill.connect() as cluster:
    try:
        cluster.submit(tool, (os.urandom(3 << 20) for _ in range(16)))
    except fanmill.Error as error:
        print(error)
"""
# The results of a first batch are in the way of a put, and of the first upload of a second batch.
PUTTER = """
import fanmill, os, time
with fanmill.connect() as cluster:
    tasks = ["head -c 3M /dev/urandom"] * 3 + ["sleep 600"]
    first = cluster.submit(fanmill.Command("sh", "-c", "{}"), tasks)
    while first.report().ok < 3:
        time.sleep(0.05)
    try:
        first.put(os.urandom(7 << 20))
    except fanmill.Error as error:
        print(error)
    try:
        cluster.submit(fanmill.Command("true"), ["x"], files={"big": os.urandom(7 << 20)})
    except fanmill.Error as error:
        print(error)
    first.cancel()
"""


def making(size, before=":"):
    """Each task returns a file of noise, and prints its checksum."""
    return ("--return", "{}", "--shell",
            f"{before}; head -c {size} /dev/urandom > {{}}; md5sum {{}}")


class SmallSinkTest(FilesTest):
    needs_hiding = False

    def setUp(self):
        super().setUp()
        self.env["PYTHONPATH"] = str(BUILD / "python")
        self.start_host("node1", slots=3, sees_work=True)

    def start_server(self, role, *options):
        limit = ("--disk", "16M") if role == "sink" else ()
        ClusterTest.start_server(self, role, *limit, *options)

    def assert_files(self, printed, count):
        sums = [f"{hashlib.md5(data).hexdigest()}  {path}" for path, data in self.tree().items()]
        self.assertCountEqual(re.findall(r"^\w{32}  .*", printed, re.M), sums)
        self.assertEqual(len(sums), count)

    def verify(self):
        self.fanmill("verify", "--state", self.folder / "state")

    def test_a_batch_returns_ten_times_the_space_while_others_run(self):
        unread = self.submit("echo", ":::", "unread")
        first_waits = 'until [ {} != 1 ] || [ -e "$HOME/go" ]; do sleep 0.1; done'
        self.start_command("big", "submit", "--wait", "-k", "--array", "1-32",
                           *making("5M", first_waits))
        # The owner of a batch is the name of its user.
        other = ["unshare", "--map-user=65534"]
        if subprocess.run([*other, "true"], capture_output=True).returncode != 0:
            other = []
        for name in "8", "16", "32":
            self.until((self.work / name).exists)
            self.start(name, *other, "fanmill", "exec", "echo", name)
            self.assertIn(name + "\n", self.assert_ends(name))
        (self.folder / "go").touch()
        self.assert_files(self.assert_ends("big"), 32)
        self.assertEqual(self.fanmill("results", unread).stdout, "unread\n")
        self.verify()

    def test_unfetched_files_leave_the_slots_to_other_batches(self):  # R188
        self.submit("--priority", 1, "--array", "1-30", *making("3M"))
        self.until(lambda: "results --return-to DIR 1" in self.fanmill("status", 1).stdout)
        self.assertEqual(self.fanmill("exec", "--scratch", "echo", "hi").stdout, "hi\n")
        self.assert_files(self.fanmill("results", "--return-to", ".", 1).stdout, 30)

    def test_unfetched_files_stop_only_their_batch_and_a_cancel_allows_a_retry(self):
        self.submit("--max-running", 1, "--array", "1-7", *making("3M"))
        self.until(lambda: "results --return-to DIR 1" in self.fanmill("status", 1).stdout)
        self.wait("--return-to", "../other", *making("100K"), ":::", "small")
        self.fanmill("cancel", 1)
        printed = self.fanmill("results", "--return-to", ".", 1, code=3).stdout
        self.wait("--return-to", "../other", *making("8M"), ":::", "large")
        self.assert_files(printed + self.fanmill("retry", "--wait", "--cancelled", 1).stdout, 7)

    def test_a_second_reader_continues_after_kills_and_names_a_file_that_is_gone(self):
        self.start_command("first", "submit", "--wait", "--array", "1-7", *making("8M"))
        self.until(lambda: len(list(self.work.glob("[0-9]"))) >= 3)
        self.kill("first")
        early = min(self.work.glob("[0-9]"))
        self.restart("sink")
        self.until(lambda: self.fanmill("results", f"1.{early.name}", code=None).returncode == 0)
        self.assert_files(self.fanmill("results", "--return-to", ".", 1).stdout, 7)
        self.verify()
        early.unlink()
        done = self.fanmill("results", "--return-to", ".", 1, code=5)
        self.assertRegex(done.stderr, f"^fanmill: task {early.name}: .*earlier reader.*\n$")

    def test_printed_outputs_make_room_and_a_later_reader_reports_the_gap(self):
        words = ("--array", "1-16", "--shell", "yes {} | head -n 1000000")
        expected = "".join(f"{task}\n" * 1_000_000 for task in range(1, 17))
        self.assertTrue(self.wait(*words).stdout == expected)
        self.verify()
        self.assertIn("an earlier reader", self.fanmill("results", 1, code=5).stderr)

    def hold_back(self, count, lines, last):
        """Task 1 awaits the file `go`, and then runs `last`. Each other one awaits its own file."""
        script = ('until [ -e "$HOME/go" ] || [ -e "$HOME/go{}" ]; do sleep 0.05; done; '
                  f"[ {{}} != 1 ] || {last}; yes {{}} | head -n {lines}")
        self.start_command("first", "submit", "--wait", "-k", "--array", f"1-{count}",
                           "--retries", 1, "--retry-delay", "1h", "--shell", script)
        return "".join(f"{task}\n" * lines for task in range(1, count + 1))

    def release(self, tasks, reason):
        for task in tasks:
            (self.folder / f"go{task}").touch()
        self.until(lambda: reason in self.fanmill("status", 1, code=None).stdout)

    def fill_behind_the_first_task(self, last=":"):
        self.start_host("node2", slots=4, sees_work=True)
        expected = self.hold_back(7, 1_500_000, last)
        self.until(lambda: len(self.fanmill("ps", "--json", code=None).stdout.splitlines()) == 7)
        self.release(range(2, 8), "no space left")
        return expected

    def saved_outputs(self):
        self.until(lambda: "until they are printed" in self.logs())
        return pathlib.Path(re.search(r"stay in (\S+) until", self.logs())[1])

    def test_outputs_that_wait_for_their_turn_leave_space_to_other_batches(self):
        expected = self.hold_back(30, 400_000, ":")
        self.release(range(2, 12), "half of the sink's space")
        self.release(range(12, 31), "")
        self.assertEqual(len(self.fanmill("exec", "sh", "-c", "yes | head -c 1M").stdout), MIB)
        self.release([], "half of the sink's space")
        (self.folder / "go").touch()
        self.assertTrue(re.sub(r"fanmill: .*\n", "", self.assert_ends("first")) == expected)

    def test_outputs_that_wait_for_their_turn_give_way_to_the_awaited_one(self):
        expected = self.fill_behind_the_first_task()
        (self.folder / "go").touch()
        self.assertTrue(re.sub(r"fanmill: .*\n", "", self.assert_ends("first")) == expected)

    def test_outputs_that_wait_for_their_turn_give_way_to_another_batch(self):
        def has_given_way():  # the first notice may come while a small batch still fits
            self.assertEqual(self.fanmill("exec", "echo", "other").stdout, "other\n")
            return "until they are printed" in self.logs()
        expected = self.fill_behind_the_first_task()
        self.until(has_given_way)
        saved = self.saved_outputs()
        (self.folder / "go").touch()
        self.assertTrue(re.sub(r"fanmill: .*\n", "", self.assert_ends("first")) == expected)
        self.assertFalse(saved.exists())

    def test_outputs_that_wait_for_their_turn_outlast_their_reader(self):
        expected = self.fill_behind_the_first_task()
        self.kill("first")
        (self.folder / "go").touch()
        self.assertTrue(self.fanmill("results", "-k", 1).stdout == expected)

    def test_outputs_that_have_given_way_outlast_their_reader(self):
        self.fill_behind_the_first_task("exit 1")
        (self.folder / "go").touch()
        saved = self.saved_outputs()
        self.addCleanup(shutil.rmtree, saved)
        self.until(lambda: self.fanmill("status", "--json", 1).stdout.count('"ok":6') > 0)
        self.kill("first")
        self.fanmill("cancel", 1)
        outputs = {path.read_text() for path in saved.glob("*.out")}
        outputs |= {task["stdout"] for task in self.results("results", 1, code=5)}
        self.assertTrue(outputs >= {f"{task}\n" * 1_500_000 for task in range(2, 8)})

    def test_outputs_that_fit_only_alone_take_turns(self):
        for name in "node2", "node3":
            self.start_host(name, slots=1, sees_work=True)
        done = self.wait("--array", "1-5", "--shell", "sleep 0.3; yes {} | head -c 11M")
        self.assertEqual([done.stdout.count(f"{n}\n") for n in range(1, 6)], [11 * MIB // 2] * 5)
        self.verify()

    def test_printed_outputs_of_failures_make_room(self):
        done = self.fanmill("submit", "--wait", "--array", "1-8", "--shell",
                            "yes {} | head -c 3M; false", code=1)
        self.assertEqual(len(done.stdout), 24 * MIB)
        self.verify()
        self.restart("sink")
        self.until(lambda: "fanmill retry 1.1" in self.fanmill("results", 1, code=5).stderr)

    def test_the_checks_of_files_outlast_the_printed_outputs(self):
        self.write("a", b"old")
        self.submit("--max-running", 1, "--return", "{}", "--shell",
                    "echo {#} > {}; yes | head -c 3M", ":::", *"abcdefga")
        self.fanmill("results", "--return-to", "../other", 1, code=1)
        done = self.fanmill("submit", "--after", 1, "--send", "a", "true", ":::", 1, code=2)
        self.assertIn("'a' would be out of date", done.stderr)
        program = ("import fanmill; fanmill.connect().submit(fanmill.Command('true'), ['x'], "
                   "after=[1], files={'a': 'a'})")
        done = subprocess.run(["/usr/bin/python3", "-c", program], env=self.env, cwd=self.work,
                              capture_output=True, text=True)
        self.assertIn("out of date", done.stderr)
        self.fanmill("retry", "--wait", "--return-to", "../other", "1.8", code=None)
        self.assertEqual((self.work / "../other/a").read_text(), "1\n")

    def test_a_returned_file_above_the_space_fails_its_task_unless_it_compresses(self):
        bad, good = self.results("submit", "--wait", "--return", "out", "--shell",
                                 "eval {} | head -c 20M > out", ":::", "cat /dev/urandom",
                                 "seq 9999999", code=1)
        self.assertRegex(bad["stderr"], r"'out'.* need 20 MiB, but the sink has only 1[34]\b")
        self.assertEqual((good["status"], len(self.tree()["out"])), ("ok", 20 * MIB))

    def test_an_output_above_the_space_fails_its_task(self):
        bad, good = self.results("submit", "--wait", "--max-running", 1, "--shell",
                                 "yes | head -c {}", ":::", "30M", "2M", code=1)
        self.assertRegex(bad["stderr"], r"needs 30 MiB, but the sink has only 1\d MiB")
        self.assertEqual((bad["code"], bad["stdout"], len(good["stdout"])), (74, "", 2 * MIB))
        again = self.fanmill("exec", "sh", "-c", "yes | head -c 20M", code=74)
        self.assertRegex(again.stderr, r"only 1\d MiB")  # The deleted parts count no more.
        self.verify()

    def test_an_input_that_can_never_fit_fails_only_its_task(self):
        for name, size in {"common": 5, "huge": 9, "large": 4, "a": 2, "b": 2}.items():
            self.write(name, noise(size * MIB))
        tasks = self.results("submit", "--wait", "--send", "common", "--send", "{}", "true", ":::",
                             "a", "huge", "large", "b", code=1)
        self.assertEqual([task["status"] == "ok" for task in tasks], [True, False, False, True])
        self.assertRegex(tasks[1]["stderr"], r"'huge': .* 9 MiB.* only [78]\b")
        self.assertRegex(tasks[2]["stderr"], r"'large': .* 4 MiB beside 5 MiB.* only [78]\b")

    def test_a_held_batch_fails_if_it_cannot_fit_and_is_named_if_it_blocks_another(self):
        for name in "abc":
            self.write(name, noise(3 * MIB))
        words = ("--send", "{}", "true", ":::")
        done = self.fanmill("submit", "--hold", *words, *"abc", code=5)
        self.assertRegex(done.stderr, r"at least [89] MiB.* only [78]\b.*Drop --hold")
        self.submit("--hold", *words, *"ab")
        self.start_command("next", "submit", "--wait", *words, "c")
        self.until(lambda: "fanmill cancel 2" in self.logs())
        self.fanmill("cancel", 2)
        self.assert_ends("next")

    def test_python_frees_the_space_of_large_values(self):
        self.write("tool.py", TOOL)
        self.start("program", "/usr/bin/python3", "-c", PROGRAM, cwd=self.work)
        self.assert_ends("program")
        self.verify()

    def test_a_call_that_cannot_fit_fails_alone(self):
        self.start("program", "/usr/bin/python3", "-c", GATHERER, cwd=self.work)
        self.assertRegex(self.assert_ends("program"), r"(?m)^the files need .*\n3000$")

    def test_a_python_submit_behind_its_own_results_fails_with_the_cure(self):
        self.start("program", "/usr/bin/python3", "-c", SUBMITTER, cwd=self.work)
        self.assertRegex(self.assert_ends("program"), r"unread results .* \d+ MiB.*Use map")

    def test_other_python_uploads_behind_unread_results_fail_too(self):
        self.start("program", "/usr/bin/python3", "-c", PUTTER, cwd=self.work)
        self.assertEqual(self.assert_ends("program").count("unread results of batch 1 use 9"), 2)

    def test_a_batch_whose_inputs_wait_keeps_running(self):
        self.submit("--shell", "eval {}", ":::", "yes | head -c 9M", "sleep 600")
        self.until(lambda: '"ok":1' in self.fanmill("status", "--json", 1).stdout)
        for name in "abcdef":
            self.write(name, noise(MIB + MIB // 2))
        self.start_command("next", "submit", "--wait", "--need", "disk", "--send", "{}", "true",
                           ":::", *"abcdef")
        self.until(lambda: "no space left" in self.logs())
        self.start_host("node2", "--offer", "disk=1")
        self.assert_ends("next")


class RunTest(FilesTest):
    def start_server(self, role, *options):
        """Each run has its own servers."""

    def setUp(self):
        super().setUp()
        del self.env["FANMILL_CONTROLLER"], self.env["FANMILL_KEY"]
        (self.folder / "tmp").mkdir()
        self.env.update(TMPDIR=str(self.folder / "tmp"), MOCK_HOMES=str(self.folder / "homes"),
                        MOCK_CLIENT=self.head)
        self.mock = ROOT / "tests/deploy/ssh-mock.sh"
        self.write("../../mock", f'#!/bin/sh\nunset TMPDIR; exec {self.mock} "$@"', 0o755)
        self.hosts = ("run", "--hosts", "n1", "--ssh", self.folder / "mock")

    def test_a_run_stops_at_a_file_that_it_cannot_write_and_keeps_the_finished_ones(self):
        for name, verb in ("here", ("run",)), ("there", self.hosts):
            (self.work / name).mkdir()
            (self.work / name / "out").symlink_to("../..")  # No file returns through this link.
            done = self.fanmill(*verb, "-j1", "--array", "1-1000", "--return", "*/{}",
                                "--return-to", name, "--shell", "mkdir out; sleep 0.1; "
                                f"echo {{}} | tee out/{{}} >> {self.folder}/{name}",
                                code=5)
            ran = (self.folder / name).read_text().split()
            self.assertLess(len(ran), 1000)
            (self.work / name / "out").unlink()
            for command in re.findall(r": (cp -r \S+ \S+ \S+)$", done.stderr, re.M):
                subprocess.run(command.replace(" DIR", " " + name), shell=True, cwd=self.work)
            self.assertEqual(self.tree(name), {f"out/{n}": f"{n}\n".encode() for n in ran},
                             done.stderr)

    def test_files_and_outputs_pass_through_a_small_disk(self):
        small = self.after(f"mount -t tmpfs -o size=64m none {self.env['TMPDIR']}")
        done = self.fanmill(*self.hosts, "-j2", "--array", "1-24", "--return", "{}", "--shell",
                            "head -c 3M /dev/urandom > {}; yes | head -c 3M", before=small)
        self.assertEqual([len(done.stdout), sum(map(len, self.tree().values()))], [72 * MIB] * 2)

    def test_a_need_that_no_host_meets_ends_the_run(self):
        done = self.fanmill(*self.hosts, "--need", "gpu", "true", ":::", 1, code=2)
        self.assertRegex(done.stderr, "no host can run the tasks: .*gpu")

    def test_a_host_without_the_directory_gets_the_advice_for_a_pipe(self):
        hidden = shlex.join(self.after(f"mount -t tmpfs none {self.work.parent}"))
        self.write("../../mock", f'#!/bin/sh\nexec {hidden} {self.mock} "$@"', 0o755)
        words = ("--pipe", "wc", "-l")
        self.assertIn("add: --scratch\n",
                      self.fanmill(*self.hosts, *words, stdin="a\n", code=1).stderr)
        self.assertEqual(self.fanmill(*self.hosts, "--scratch", *words, stdin="a\n").stdout, "1\n")


if __name__ == "__main__":
    harness.main()
