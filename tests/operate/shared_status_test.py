"""What status, list, wait, cancel and doctor show of a cluster that several batches share."""
import contextlib
import os
import pty

from support import harness
from support.cluster import ClusterTest


class SharedStatusTest(ClusterTest):
    def batch(self, number):
        return self.objects("status", number, "--json")[0]

    def member(self, name):
        members = self.objects("status", "--json")[0]["members"]
        return next(member for member in members if member["name"] == name)

    def shows(self, text, *words):
        self.until(lambda: text in self.fanmill(*words, code=None).stdout)

    def status_on_terminal(self):
        master, terminal = pty.openpty()
        self.start("status", "fanmill", "status", stdout=terminal)
        os.close(terminal)
        shown = b""
        with contextlib.suppress(OSError):  # Linux reports the end of a terminal as an error.
            while more := os.read(master, 65536):
                shown += more
        os.close(master)
        self.kill("status")
        return shown.decode()

    def start_gpu_batch(self):
        self.start_worker("gpus", 6, "--memory", "16G", "--offer", "gpu=0,1", "--tag", "ssd")
        self.shows("gpus: 16 GiB of memory, 2 gpu; tags: ssd\n", "status")
        return self.submit("--array", "1-5", "--cpus", 2, "--memory", "4G", "--need", "gpu=1",
                           "--shell", "sleep 900 # {}")

    def test_status_shows_offers_needs_and_the_scarce_resource(self):
        batch = self.start_gpu_batch()
        self.shows("options:   --cpus 2 --memory 4G --need gpu=1\n", "list")
        self.shows("3 tasks wait for a free gpu\n", "status", batch)
        self.shows(": 4 slots, 8 GiB of memory, 2 gpu\n", "status")
        self.until(lambda: self.batch(batch)["slots"] == 4)
        self.assertEqual(self.batch(batch)["needs"]["items"], {"gpu": 1})
        self.until(lambda: self.member("gpus")["busy_slots"] == 4)
        self.assertEqual(self.member("gpus")["offer"],
                         {"memory_bytes": 16 << 30, "items": {"gpu": 2}, "tags": ["ssd"]})
        self.assertEqual(self.objects("status", "--json")[0]["owners"][0]["items"], {"gpu": 2})

    def test_a_batch_that_follows_another_shows_its_wait_and_why_it_was_cancelled(self):
        first = self.submit("--hold", "false", ":::", "a")
        second = self.submit("--after", first, "true", ":::", "a")
        self.until(lambda: self.batch(second)["waiting_kind"] == "earlier_batch")
        self.assertEqual(self.batch(second)["after"], [first])
        self.fanmill("start", first)
        reason = f"cancelled, because batch {first} failed"
        for command in ("wait", "results"):
            self.assertIn(reason, self.fanmill(command, second, code=3).stderr)
        self.assertIn(reason, self.fanmill("status", second).stdout)

    def test_many_waiting_batches_get_few_lines(self):
        first = self.submit("--hold", "true", ":::", "a")
        for _ in range(40):
            last = self.submit("--after", first, "true", ":::", "a")
        rest = "39 batches (3 to 41) with 39 tasks: 39 waiting for an earlier batch"
        self.until(lambda: rest in self.status_on_terminal())
        piped = self.fanmill("status", "--wide").stdout
        self.assertEqual((piped.count(" forming "), piped.count("BUSY")), (41, 0))
        self.assertEqual(len(self.objects("list", "--json")), 41)
        self.assertIn("35 more batches wait like batch 2", self.fanmill("doctor", code=None).stdout)
        late = self.fanmill("wait", f"{first}-{last}", "--timeout", "1ms", code=4).stderr
        self.assertIn("31 more batches did not end", late)
        self.assertEqual(self.fanmill("cancel", f"{first}-{last}").stderr,
                         "fanmill: cancelled 41 batches: all processes have stopped\n")

    def test_the_doctor_finds_a_need_that_no_worker_offers_any_more(self):
        batch = self.start_gpu_batch()
        self.until(lambda: self.batch(batch)["out"] == 2)
        self.kill("gpus")
        self.until(lambda: self.batch(batch)["waiting_kind"] == "no_worker")
        checks = self.objects("doctor", "--json", code=1)[0]["checks"]
        self.assertIn("unmet_need", [check["cause"] for check in checks])


if __name__ == "__main__":
    harness.main()
