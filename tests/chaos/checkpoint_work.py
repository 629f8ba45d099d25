"""A task that counts in a checkpoint, which it rewrites in place. It must end with the right sum,
and no attempt may begin below a step that `fanmill fetch` has shown while the one before ran."""
import asyncio
import collections
import contextlib
import os
import shutil
import time

import work

STEPS = 100
SCRIPT = f"""
trap 'exit 0' TERM
if [ -e state ]; then read step sum writer < state || exit 9; else step=0 sum=0; fi
[ "$sum" -eq $((step * (step + 1) / 2)) ] || exit 9
me=$(date +%s%N)
while echo "$me $step $(date +%s%N)" >> "$1" && [ "$step" -lt {STEPS} ]; do
  sleep 0.03
  step=$((step + 1)) && sum=$((sum + step))
  echo "$step $sum $me" > state
done
echo "$sum"
"""


class Batch:
    def __init__(self, number, folder):
        self.name, self.folder = f"counter-{number}", f"{folder}/counter-{number}"
        self.id = None
        self.ended = False
        self.fetched = []  # the time, the attempt and the step
        self.steps_lost = []  # for each further attempt

    async def submit(self, cluster):
        os.makedirs(self.folder + "/target")
        code, out, said = await cluster.fanmill(
            "submit", "--name", self.name, "--checkpoint", "state", "--checkpoint-every", "100ms",
            "sh", "-c", SCRIPT, "sh", ":::", self.folder + "/steps", cwd=self.folder + "/target",
            timeout=300)
        self.id = int(out) if code == 0 else None
        return "" if code == 0 else f"{code} {said.strip()}"

    async def watch(self, cluster):
        while not self.ended:
            await cluster.fanmill("fetch", str(self.id), "--to", self.folder + "/fetched")
            with contextlib.suppress(FileNotFoundError):
                with open(self.folder + "/fetched/state", encoding="utf-8") as state:
                    step, _, attempt = map(int, state.read().split())
                self.fetched.append((time.time_ns(), attempt, step))
                shutil.rmtree(self.folder + "/fetched")
            await asyncio.sleep(0.5)

    async def read(self, cluster):
        """Returns what is wrong. A task is lost if its workers die soon after several starts."""
        while not self.ended:
            code, out, _ = await cluster.fanmill("results", "--json", str(self.id), timeout=3600)
            self.ended = code in (0, 1, 3)
            await asyncio.sleep(0.05)
        ends = [(row["status"], row.get("stdout", "")) for row in work.rows_of(out)]
        wrong = self._wrong_starts()
        if ends not in ([("ok", f"{STEPS * (STEPS + 1) // 2}\n")], [("lost", "")]):
            wrong.append(f"it ended as {out}")
        return [f"{self.name}: {text}" for text in wrong]

    def _wrong_starts(self):
        steps = collections.defaultdict(list)
        with contextlib.suppress(FileNotFoundError), open(self.folder + "/steps") as lines:
            for words in filter(lambda words: len(words) == 3, map(str.split, lines)):
                steps[int(words[0])].append((int(words[2]), int(words[1])))
        wrong = []
        attempts = sorted(steps)
        for before, after in zip(attempts, attempts[1:]):
            (last_time, last_step), (_, first_step) = steps[before][-1], steps[after][0]
            if last_time > after or last_step == STEPS:  # Two copies have overlapped.
                continue
            self.steps_lost.append(last_step - first_step)
            saved = max((step for seen, attempt, step in self.fetched
                         if attempt == before and seen < last_time), default=0)
            if first_step < saved:
                wrong.append(f"an attempt began at step {first_step}, though {saved} was saved")
        return wrong
