"""Runs the seeded jobs of mishaps.py. A command of the manual must then find every text that the
user had or a task wrote, unless the job has asked to discard it.

Usage: bytes_test.py [FIRST_SEED [COUNT]]
"""
import os
import pathlib
import random
import re
import signal
import sys

from mishaps import PRODUCT, STREAMS, Mishap, draw_mishap
from support import harness
from support.harness import BUILD
from support.ways import LOCAL, Result, Running, WaysTest

# Together these seeds draw each way and each end.
FIXED_SEEDS = (2, 9, 21, 23, 26, 29, 36, 38)


def texts_in(folder: pathlib.Path) -> str:
    """Reads only the files of the user, and those that Fanmill has set aside."""
    paths = (path for path in folder.rglob("*") if path.is_file())
    return "".join(path.read_text(errors="replace") for path in paths
                   if not re.search(r"/\.fanmill/(?!replaced/)", str(path)))


class BytesTest(WaysTest):
    seeds: tuple[int, ...] | range = FIXED_SEEDS
    last_batch = 0

    def start_worker(self, name: str, slots: int, *options: str) -> None:
        self.env["FANMILL_CACHE"] = str(self.folder / "cache")  # for the local ways
        super().start_worker(name, slots, "--cache", self.folder / "cache-of-host", *options)

    def test_each_text_of_the_user_and_of_a_task_can_be_found(self) -> None:
        for seed in self.seeds:
            with self.subTest(seed=seed):
                job = draw_mishap(random.Random(seed))
                if fault := self.fault_of(job, self.folder / f"ledger-{seed}"):
                    self.fail("\n".join([
                        f"seed {seed}", job.describe(), "", fault,
                        f"to replay: tests/run --build {BUILD} tests/loop/bytes_test.py {seed}"]))

    def fault_of(self, job: Mishap, ledger: pathlib.Path) -> str:
        ledger.mkdir()
        case = job.case(str(ledger))
        folder = self.new_folder(case)
        wanted = {text.strip(): name for name, text in job.files.items()}
        earlier = ""
        results = [self.finish(job, self.start_way(job.way, case, folder), ledger)]
        if job.runs_again:
            for value in job.values:
                if (product := folder / PRODUCT.replace("{}", value)).exists():
                    with product.open("a") as file:
                        print(word := f"user-{value}-edit", file=file)
                    wanted[word] = str(product)
            # The second run replaces the products of the first one, as the user has asked.
            earlier = self.find_all(job, results)
            results.append(self.run_way(job.way, case, folder=folder))
        found = self.find_all(job, results)
        for attempt in filter(pathlib.Path.is_file, ledger.iterdir()):
            for word, number in re.findall(r"(\S+) (\d+) \d+\n", attempt.read_text()):
                if word not in earlier + found and not job.may_discard(int(number)):
                    wanted[word] = [*job.paths, *STREAMS][int(number)]
        if lost := sorted(f"{word} of {path}" for word, path in wanted.items()
                          if word not in found):
            return f"lost: {', '.join(lost)}\nfound: {found}"
        return ""

    def finish(self, job: Mishap, running: Running, ledger: pathlib.Path) -> Result:
        if job.end == "cancel":
            self.until(lambda: running.process.poll() is not None or all(
                (ledger / f"{value}.waits").exists() for value in job.values))
            if running.process.poll() is None and job.way in LOCAL:
                os.kill(running.process.pid, signal.SIGTERM)
            elif running.process.poll() is None:
                self.fanmill("cancel", "last")
        return running.finish()

    def find_all(self, job: Mishap, results: list[Result]) -> str:
        """Returns all texts that the printed messages and the commands of the manual lead to."""
        folder = results[0].folder
        texts = [each.stdout + each.stderr for each in results]
        if job.way in LOCAL:
            for paths in re.findall(r"are kept .*? in (/.*)", "".join(texts)):
                texts += [texts_in(pathlib.Path(each)) for each in paths.split(" and ")]
            texts += [each.read_text() for each in self.folder.glob("cache/kept/*/*/fanmill-std*")]
            return "".join(texts) + texts_in(folder)
        for batch in self.take_new_batches():
            commands = [("fetch", batch), ("fetch", "--kept", batch),
                        *(("logs", "--all", f"{batch}.{task + 1}")
                          for task in range(len(job.values)))]
            for words in commands:
                done = self.fanmill(*words, code=None, cwd=folder)
                texts += done.stdout, done.stderr
        self.take_new_batches()  # Each `fetch --kept` has made one.
        return "".join(texts) + texts_in(folder)

    def take_new_batches(self) -> list[int]:
        batches = [each["batch"] for each in self.objects("list", "--json")]
        new = [batch for batch in batches if batch > self.last_batch]
        self.last_batch = max(new, default=self.last_batch)
        return new


if __name__ == "__main__":
    numbers = [int(word) for word in sys.argv[1:3] if word.isdigit()]
    if numbers:
        BytesTest.seeds = range(numbers[0], numbers[0] + (numbers[1:] or [1])[0])
    harness.main(len(numbers))
