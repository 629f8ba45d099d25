"""The files that tasks do not return stay on their host, and a tool's return too. R184, R291"""
import os
import shutil
import sys
import time

from support import harness
from support.files import MIB, FilesTest, noise
from support.proxy import UP

# It copies each input into out/. It needs its log, its folder and the file of its start.
TOOL = """
import os, sys
os.makedirs("out", exist_ok=True)
with open("model", "w") as model:
    model.write("weights")
print("ready 1", flush=True)
log = None
for line in sys.stdin:
    _, name, size = line.split()[:3]
    value = sys.stdin.read(int(size))
    log = log or open("tool.log", "w", buffering=1)
    print(value, file=log)
    assert os.listdir("out") == [] and os.path.exists("model") and os.path.exists("tool.log")
    with open("out/" + os.path.basename(value), "w") as product:
        product.write(open(value).read())
    print("ok", name, 0, flush=True)
with open("last", "w") as last:
    last.write("words")
"""


class KeptTest(FilesTest):
    def fetch(self, batch: object, code: int = 0) -> dict[str, bytes]:
        folder = f"found-{time.monotonic_ns()}"
        self.stderr = self.fanmill("fetch", "--kept", batch, "--to", folder, code=code).stderr
        return self.tree(folder)

    def kept(self) -> list[str]:
        return sorted(str(path).split("/kept/")[1].split("/", 1)[1]
                      for path in self.cache.glob("kept/*/**/*") if path.is_file())

    def hold(self, *words: str) -> None:
        """Starts a task that has written a file and changed a sent one."""
        self.write("same")
        self.write("edited")
        self.fanmill("submit", "--send=same", "--send=edited", *words, "--shell",
                     f"echo 1 >new; echo 2 >edited; touch {self.folder}/began; sleep 600 # {{}}",
                     ":::", 1)
        self.until((self.folder / "began").exists)

    def test_only_written_files_are_kept_and_a_fetch_works_after_prune(self) -> None:
        for name in "ab":
            self.start_host(name, "--cache", self.folder / name)
        for name in "same", "edited", "1", "2":
            self.write(name)
        self.wait("--send=same", "--send=edited", "--send={}", "--return={}.log",
                  "--return-exclude=junk", "--shell",
                  "mkdir d junk __pycache__; touch same; echo {} | tee {}.log d/result edited "
                  "junk/x __pycache__/x $TMPDIR/x; [ {} = 1 ]", ":::", 1, 2, code=1)
        self.assertIn("fetch --kept 1", self.fanmill("status", 1).stdout)
        self.fanmill("prune", 1)
        second = {"task-2/d/result": b"2\n", "task-2/edited": b"2\n", "task-2/2.log": b"2\n"}
        self.assertEqual(self.fetch(1),
                         {"task-1/d/result": b"1\n", "task-1/edited": b"1\n", **second})
        self.assertEqual(self.fetch("1.2"), second)

    def test_a_wrong_pattern_fails_and_names_the_fetch(self) -> None:
        self.start_host("a")
        words = ["--return=*.png", "--return-failed=log", "--shell", "echo {} | tee a.pdf log"]
        done = self.wait("--retries=1", *words, ":::", 1, code=1)
        self.assertRegex(done.stderr, "wrote 'a.pdf', but no file .* fanmill fetch --kept 1")
        self.assertEqual(self.tree(), {"log": b"1\n"})
        self.assertEqual(set(self.fetch(1)), {"task-1/a.pdf", "task-1.attempt-2/a.pdf",
                                              "task-1/log", "task-1.attempt-2/log"})
        self.assertEqual((self.cache / "kept").stat().st_mode & 0o777, 0o700)
        batch = self.fanmill("submit", "--scratch", *words, ":::", 1).stdout.strip()
        self.fanmill("wait", batch)
        self.assertEqual(self.fetch(batch), {})
        self.assertIn("no kept files", self.stderr)

    def test_a_sent_product_matches_if_the_task_writes_the_same_bytes_again(self) -> None:
        self.start_host("a")
        self.write("b.png", b"b\n")
        words = "--send=.", "--return=*.png", "--shell"
        self.wait(*words, "echo {} | tee a.log {}.png", ":::", "b")
        self.wait(*words, "echo {} | tee a.log {}.pdf", ":::", "b", code=1)

    def test_without_a_pattern_no_task_fails_for_a_fifo_or_a_link(self) -> None:
        self.start_host("a")
        self.write("in")
        self.wait("--send={}", "--shell", "mkfifo f; ln -s /etc l; cp {} out", ":::", "in")
        self.wait("--send={}", "--shell", 'rm -r "$PWD" # {}', ":::", "in")
        self.assertEqual(sorted(os.listdir(self.work)), ["in", "out"])

    def test_a_cancel_that_overtakes_a_result_keeps_its_output_and_its_files(self) -> None:
        self.start_host("a")
        (self.folder / "data").write_bytes(data := noise(4 * MIB).hex().encode())
        # The gate holds the result's large output, or the upload of its file.
        for script, out, files in (("cat {}; echo new >out", data.decode(), b"new\n"),
                                   ("echo new; cp {} out", "new\n", data)):
            for suffix in "", ".1":
                with self.subTest(script=script, cancel="task" if suffix else "batch"):
                    self.gate.shut(UP)
                    batch = self.fanmill("submit", "--return=out", "--shell", script, ":::",
                                         self.folder / "data").stdout.strip()
                    self.until(lambda: self.gate.holds)
                    self.start_command(f"cancel{batch}", "cancel", batch + suffix)
                    self.until(lambda: list(self.cache.glob(f"kept/{batch}-*/*/out")))
                    self.gate.open()
                    self.assert_ends(f"cancel{batch}")
                    self.until(lambda: out in (
                        self.fanmill("logs", "--all", f"{batch}.1").stdout,
                        self.fetch(batch).get("task-1/fanmill-stdout", b"").decode()))
                    self.assertEqual(self.fetch(batch)["task-1/out"], files)
                    self.fanmill("prune", batch)

    def test_a_cancel_does_not_wait_until_large_outputs_have_crossed_a_slow_link(self) -> None:
        self.start_host("a", slots=2)
        (self.folder / "data").write_bytes(data := noise(8 * MIB).hex().encode())
        self.gate.rate = 100_000
        # The first task ends, and the cancel stops the second one.
        self.fanmill("submit", "--scratch", "--shell",
                     f"cat {self.folder}/data; touch {self.folder}/{{}}; exec sleep {{}}",
                     ":::", 0, 600)
        self.until(lambda: (self.folder / "600").exists() and self.gate.moved[UP] > 100_000)
        self.until((self.folder / "0").exists)
        self.fanmill("cancel", 1)
        self.gate.rate = None
        self.assertTrue(self.fetch(1) == {f"task-{n}/fanmill-stdout": data for n in (1, 2)})

    def test_a_cancel_keeps_the_files(self) -> None:
        self.start_host("a")
        self.hold()
        self.fanmill("cancel", 1)
        self.assertEqual(self.fetch(1), {"task-1/new": b"1\n", "task-1/edited": b"2\n"})

    def test_the_next_worker_keeps_the_files_of_a_dead_one(self) -> None:
        self.start_host("a")
        self.hold("--no-rerun")
        self.kill_host("a")
        self.start_host("again", host="a")
        self.assertEqual(self.fetch(1), {"task-1/new": b"1\n", "task-1/edited": b"2\n"})

    def test_the_files_of_an_unfinished_upload_are_kept(self) -> None:
        self.start_host("a")
        self.gate.shut(UP)
        for batch, stop in ((1, lambda: self.fanmill("cancel", 1)),
                            (2, lambda: self.kill_host("a"))):
            self.fanmill("submit", "--no-rerun", "--return={}", "--shell",
                         f"head -c {4 * MIB} /dev/urandom >{{}}", ":::", batch)
            self.until(lambda: list(self.cache.glob("work/*/*.label")))
            stop()
            self.until(lambda: "task-1/1" in self.kept())
        self.start_host("again", host="a")
        self.assertEqual(self.kept(), ["task-1/1", "task-1/2"])

    def test_a_fetch_names_a_host_without_a_worker(self) -> None:
        self.start_host("a")
        self.wait("--return=x", "--shell", "echo {} | tee x y", ":::", 1)
        self.fanmill("drain", "a")
        self.assertEqual(self.fetch(1, code=5), {})
        self.assertIn("could not ask a ", self.stderr)

    def test_copies_go_first_then_old_attempts_and_all_after_a_week(self) -> None:
        self.start_host("a", "--cache-size=8M")
        self.write("in", noise(3 * MIB))
        self.wait("--send={}", "wc", ":::", "in")
        self.assertEqual(len(self.entries()), 1)
        leave = ["--return=x", "--shell", "touch x; head -c {}K /dev/urandom >{}"]
        self.wait(*leave, ":::", 2900, 2901)
        self.assertEqual((self.entries(), len(self.kept())), ([], 2))
        self.wait(*leave, ":::", 2902, 9000)
        self.assertEqual(self.kept(), ["task-1/2902", "task-2/2901"])
        self.assertRegex(self.log("a"), "deleting the kept files in .*/task-1, .* cache is full")
        os.utime(next(self.cache.glob("kept/*/task-1")), (0, time.time() - 8 * 86400))
        self.fanmill("prune", "--caches")
        self.assertEqual(self.kept(), ["task-2/2901"])

    def test_a_run_names_its_folder_once(self) -> None:
        done = self.fanmill("run", "--return={}", "--shell", "echo {} | tee {} y", ":::", 1, 2)
        self.assertEqual(done.stderr.count(f"kept for a week in {self.cache}/kept/"), 1)
        self.assertEqual(self.kept(), ["task-1/y", "task-2/y"])

    def test_a_stage_keeps_only_the_files_of_a_failure(self) -> None:
        self.write("pipeline.toml", '[[stage]]\nname = "a"\narray = "1-2"\nreturn = "{}"\n'
                   'run = "echo {} | tee {} part; [ {} = 1 ]"\n')
        self.assertIn("kept for a week", self.fanmill("pipeline", "run", "-j1", code=1).stderr)
        self.assertEqual([path.read_text() for path in self.cache.glob("kept/*/*/part")], ["2\n"])

    def test_a_tool_returns_the_files_of_each_task_and_leaves_its_own(self) -> None:
        self.start_host("a")
        self.write("tool.py", TOOL)
        values = [f"in/{number}" for number in range(20)]
        products = {value[3:]: self.write(value, value) for value in values}
        for way, terms in ((["submit", "--wait"], ["--send={}", "--return=out/{/}"]),
                           (["submit", "--wait"], ["--send=in"]), (["run", "-j1"], ["--send=in"])):
            with self.subTest(way=way, terms=terms):
                self.fanmill(*way, "--send=tool.py", *terms, "--return-to=to", "--tool",
                             sys.executable, "tool.py", ":::", *values)
                self.assertEqual(self.tree("to"), {f"out/{n}": v for n, v in products.items()})
                own = ["tool-1/last", "tool-1/model", "tool-1/tool.log"]
                self.await_no_folders()
                self.assertEqual(self.kept(), own)
                self.assertEqual(next(self.cache.glob("kept/*/*/tool.log")).read_text().split(),
                                 values)
                shutil.rmtree(self.cache / "kept")
                shutil.rmtree(self.work / "to")


if __name__ == "__main__":
    harness.main()
