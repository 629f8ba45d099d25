"""Draws the needs, the turn and the order of a batch, and checks that its tasks obey them."""
import itertools
import os
import random

import work

FIRST_MEMORY, LARGEST_MEMORY, WORKER_MEMORY = "16M", "256M", "300M"
HUNGRY_SHARE = 0.1
ORDERS = ("--after", "--after-any", "--after-each", "--after-each")


def offer_of(worker):
    """Returns the options of the worker with this number."""
    return ["--offer", "gpu=0,1", "--memory", WORKER_MEMORY, "--tag", side_of(worker)]


def side_of(worker):
    return "odd" if worker % 2 else "even"


def draw(seed, batch, earlier, slots):
    """Sets the options of the batch. `earlier` is a batch that it may follow, or None."""
    rng = random.Random(f"{seed}/sharing/{batch.number}")
    choices = {"--cpus": rng.randint(1, slots), "--need": f"gpu={rng.randint(1, 2)}",
               "--memory": f"{FIRST_MEMORY},{LARGEST_MEMORY}", "--max-running": rng.randint(1, 4),
               rng.choice(("--on", "--not-on")): side_of(rng.randrange(2))}
    if rng.random() < 0.6:
        batch.options = {name: value for name, value in choices.items() if rng.random() < 0.4}
        del batch.tasks[max(1, len(batch.tasks) // 4):]  # Few of its tasks run at once.
    if batch.number == 1:  # Even a short run checks these two.
        batch.options = {"--need": "gpu=1", "--max-running": 3, **batch.options}
    batch.is_narrow = bool(batch.options)
    if rng.random() < 0.4:
        batch.options["--priority"] = rng.randint(-1, 2)
    for index, (kind, seconds, token) in enumerate(batch.tasks):
        if "--memory" in batch.options and kind == "ok" and rng.random() < HUNGRY_SHARE:
            batch.tasks[index] = ("hungry", seconds, token)
    if earlier is not None and rng.random() < 0.6:
        batch.order, batch.earlier = rng.choice(ORDERS), earlier
        batch.options[batch.order] = earlier.id


def has_succeeded(batch):
    return not batch.was_cancelled and len(batch.ok_tasks()) == len(batch.tasks)


def wrong_grants(batches, folder):
    """Reads the lines that the tasks have written about their workers and their grants."""
    by_id = {batch.id: batch for batch in batches}
    if not os.path.exists(f"{folder}/grants"):
        return
    with open(f"{folder}/grants", encoding="ascii") as file:
        for line in file:
            number, task, worker, cpus, items, clash = line.rstrip("\n").split(";")
            batch = by_id.get(int(number))
            if batch is None:
                continue
            options, side = batch.options, side_of(int(worker))
            name = f"{batch.name}: task {task} on worker {worker}"
            if clash:
                yield f"{name} shared the GPU {clash} with another task"
            if side != options.get("--on", side) or side == options.get("--not-on"):
                yield f"{name} ran there in spite of {options}"
            if "--cpus" in options and cpus != str(options["--cpus"]):
                yield f"{name} got '{cpus}' CPUs in spite of {options}"
            if f"gpu={len(set(items.split(',')) - {''})}" != options.get("--need", "gpu=0"):
                yield f"{name} got the GPUs '{items}' in spite of {options}"


def most_running(batch, starts):
    """Returns the most tasks that ran at once and count for --max-running.

    A worker without a lease may run further tasks (R163). Such a task starts again before any new
    one, or it is long enough to outlast a restart of the ventilator."""
    steps = []
    for task, (_, seconds, _) in enumerate(batch.tasks, 1):
        key = batch.id, task
        if starts.began[key] == starts.ended[key] == 1 and seconds < work.LONG_SECONDS:
            steps += [(starts.first_start[key], 1), (starts.first_end[key], -1)]
    return max(itertools.accumulate(step for _, step in sorted(steps)), default=0)


def wrong_order(batch, starts):
    """Compares the first start of each task with the ends of the tasks that it follows."""
    earlier = batch.earlier
    if earlier is None or not earlier.ended:
        return
    ok = earlier.ok_tasks()
    ends = {task: starts.first_end.get((earlier.id, task), float("inf")) for task in ok}
    if batch.order == "--after" and batch.was_cancelled and has_succeeded(earlier):
        if not batch.may_be_cancelled:
            yield f"{batch.name} was cancelled, although {earlier.name} has succeeded"
    for task in range(1, len(batch.tasks) + 1):
        start = starts.first_start.get((batch.id, task))
        if start is None:
            continue
        if batch.order == "--after-each":
            is_due = task in ok and ends[task] < start
        else:
            is_due = (all(end < start for end in ends.values()) and
                      (batch.order == "--after-any" or has_succeeded(earlier)))
        if not is_due:
            yield f"{batch.name}: task {task} started too early for {batch.order} {earlier.name}"
