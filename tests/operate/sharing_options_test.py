"""submit, exec and retry with the options for needs, priority, limit and order."""
import json

from support import harness
from support.cluster import ClusterTest

PRINT_GRANT = ("sh", "-c", "echo $OMP_NUM_THREADS/$CUDA_VISIBLE_DEVICES/$ROCR_VISIBLE_DEVICES")


class SharingOptionsTest(ClusterTest):
    def wait(self, batch, code=0):
        self.fanmill("wait", batch, code=code)

    def test_an_unknown_batch_is_wrong_usage(self):
        known = self.submit("true", ":::", "a")
        for option in ("--after", "--after-any", "--after-each"):
            self.assert_refused(2, f"{option}: ", "submit", option, 99, "true", ":::", "a")
        self.assert_refused(2, "batch 99", "retry", "--after", f"{known},99", f"{known}.1")
        self.assert_refused(2, "no batch 99", "submit", "--after-any", "1-99", "true", ":::", "a")
        self.assert_refused(2, "give --memory one size", "submit", "--no-rerun", "--memory",
                            "1G,2G", "true", ":::", "a")
        self.assert_refused(125, "batch 99", "exec", "--after", 99, "true")
        self.assertEqual(self.submit("true", ":::", "a"), known + 1)

    def test_submit_reports_at_once_that_no_worker_suits(self):
        held = self.submit("--hold", "true", ":::", "a")
        for words, text in ((("--need", "gpu"), "no worker has 1 gpu"),
                            (("--cpus", 3, "--hold"), "no worker has 3 CPUs"),
                            (("--on", "ssd", "--after", held), "no worker matches --on ssd")):
            for done in (self.fanmill("submit", *words, "true", ":::", "a"),
                         self.fanmill("exec", "--detach", *words, "true")):
                self.assertRegex(done.stderr, f"^fanmill: batch {int(done.stdout)}: .*{text}.*\n$")
        fitting = self.fanmill("submit", "--cpus", 2, "--on", "node1", "true", ":::", "a")
        self.assertEqual(fitting.stderr, "")

    def test_exec_follows_other_batches(self):  # R169
        first = self.submit("--hold", "touch", ":::", "first")
        second = int(self.fanmill("exec", "--detach", "--after", "last", "cp", "first", "x").stdout)
        failing = self.submit("--after", f"{first}-{second}", "false", ":::", "a")
        self.fanmill("start", first)
        done = self.fanmill("exec", "--after", failing, "touch", "never", code=143)
        self.assertRegex(done.stderr, f"cancelled .*because batch {failing} failed")
        done = self.fanmill("exec", "--after-any", failing, "sh", "-c", "ls x never", code=2)
        self.assertEqual(done.stdout, "x\n")

    def test_exec_leaves_the_variables_of_a_grant_to_the_worker(self):  # R165
        self.kill("node1")
        self.start_worker("node2", 2, "--offer", "gpu=5")
        self.env |= {"OMP_NUM_THREADS": "9", "CUDA_VISIBLE_DEVICES": "8",
                     "ROCR_VISIBLE_DEVICES": "7"}
        self.assertEqual(self.fanmill("exec", "--on", "node2", *PRINT_GRANT).stdout, "9/8/7\n")
        self.assertEqual(self.fanmill("retry", "--wait", "--cpus", 2, "last.1").stdout, "2/8/7\n")
        needs = ("--cpus", 2, "--need", "gpu")
        self.assertEqual(self.fanmill("exec", *needs, *PRINT_GRANT).stdout, "2/5/\n")
        typed = self.fanmill("exec", *needs, "--env", "OMP_NUM_THREADS", *PRINT_GRANT)
        self.assertEqual(typed.stdout, "9/5/\n")

    def test_status_shows_a_share_and_pin_and_retry_copies_them(self):  # R240, R243
        self.start_worker("node2", 2, "--offer", "gpu=5")
        show = ("sh", "-c", "echo $CUDA_VISIBLE_DEVICES/$FANMILL_SHARE_GPU/$(env -i nproc)")
        done = self.fanmill("exec", "--need", "gpu=0.25", "--pin", *show)
        self.assertEqual(done.stdout, "5/0.25/1\n")
        self.assertEqual(self.fanmill("retry", "--wait", "last.1").stdout, "5/0.25/1\n")
        status = self.fanmill("status", "last").stdout
        self.assertIn(" --pin --need gpu=1/4\n", status)
        self.assertEqual(status.count("--pin"), 1)
        needs = json.loads(self.fanmill("status", "--json", "last").stdout)["needs"]
        self.assertEqual((needs["items"], needs["shares"], needs["pin"]),
                         ({"gpu": 1}, {"gpu": 4}, True))
        whole = self.fanmill("retry", "--wait", "--need", "gpu", "last.1")
        self.assertEqual(whole.stdout, "5//1\n")

    def test_retry_copies_the_terms_and_the_order(self):
        first = self.submit("true", ":::", "a")
        batch = self.submit("--cpus", 2, "--memory", "64M,128M", "--not-on", "x", "--priority", -5,
                            "--array", "1-2%1", "--after", first, "false")
        self.wait(batch, code=1)
        copied = self.fanmill("status", int(self.fanmill("retry", batch).stdout)).stdout
        self.assertIn("--cpus 2 --memory 64M,128M --not-on x --priority -5 --max-running 1 "
                      f"--after {first}\n", copied)
        self.wait("last", code=1)
        changed = self.fanmill("retry", "--memory", "1G", "--priority", 0, "--max-running", 2,
                               batch)
        self.wait("last", code=1)
        self.assertIn(f"--cpus 2 --memory 1G --not-on x --max-running 2 --after {first}\n",
                      self.fanmill("status", int(changed.stdout)).stdout)
        self.assert_refused(2, "--not-on excludes every worker", "retry", "--on", "x", batch)
        self.assert_refused(2, "give --memory one size", "retry", "--no-rerun", batch)
        once = int(self.fanmill("retry", "--no-rerun", "--memory", "64M", batch).stdout)
        self.wait(once, code=1)
        self.fanmill("retry", "--retries", 1, "--memory", "64M,128M", once)

    def test_retry_repairs_a_pipeline(self):  # R169, R170
        (self.folder / "a").touch()
        first = self.submit("--hold", "cp", "{}", "{}.1", ":::", "a", "b")
        second = self.submit("--after-each", first, "cp", "{}.1", "{}.2", ":::", "a", "b")
        third = self.submit("--after", second, "cp", "{}.2", "{}.3", ":::", "a", "b")
        self.fanmill("start", first)
        self.wait(third, code=3)
        (self.folder / "b").touch()
        first = int(self.fanmill("retry", "--hold", first).stdout)
        second = int(self.fanmill("retry", "--cancelled", "--after-each", first, second).stdout)
        third = int(self.fanmill("retry", "--cancelled", "--after", second, third).stdout)
        self.fanmill("start", first)
        self.wait(third)
        self.assertEqual(sorted(path.name for path in self.folder.glob("*.3")), ["a.3", "b.3"])


if __name__ == "__main__":
    harness.main()
