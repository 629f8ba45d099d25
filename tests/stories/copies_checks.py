"""The rules that the runs of several settings and copies obey."""
import re
from typing import NamedTuple

from copies_project import is_remote

SHARED_OBJECTS_MAX = 4
SHARED_FOLDER = "/.fanmill-successes/.fanmill/"
REPLACED_FOLDER = "/.fanmill-replaced/"
REPLACED = re.compile(r"replaced \d+ files? .*, and kept (it|them) as ")
CHANGED = re.compile(r"changed during the run|has changed|was replaced")
LAST_LINE = re.compile(r"done: (\d+) tasks? run, (\d+) reused(?:, (\d+) accepted)?;")


class Outcome(NamedTuple):
    code: int
    ran: list  # the names of the tasks that have run
    stderr: str

    def is_silent(self):
        return self.code == 0 and not REPLACED.search(self.stderr)


def check_products(tasks, files):
    for task in tasks:
        assert task.is_intact(files), (
            f"wrong products of '{task.name}':\n{task.found_in(files)}\ninstead of {task.products}")


def check_counts(tasks, outcome, accepted):
    """`accepted` is the number of accepted tasks, or None if it is not known."""
    names = {task.name for task in tasks}
    assert len(set(outcome.ran)) == len(outcome.ran), f"a task has run twice: {outcome.ran}"
    assert names >= set(outcome.ran), f"unknown tasks have run: {set(outcome.ran) - names}"
    line = LAST_LINE.search(outcome.stderr.splitlines()[-1])
    assert line, "the last line has no counts"
    counts = [int(count or 0) for count in line.groups()]
    assert counts[0] == len(outcome.ran) and sum(counts) == len(tasks), (
        f"the last line must count {len(tasks)} tasks, of which {len(outcome.ran)} have run")
    assert accepted in (None, counts[2]), f"the last line must count {accepted} accepted tasks"


def check_downloads(tasks, outcome, requests):
    read = {place for task in tasks if task.name in outcome.ran for place in task.inputs}
    for verb, key in requests:
        assert verb != "get" or SHARED_FOLDER in key or f"s3:{key}" in read, (
            f"the run has downloaded {key}, but no task has read it")


def check_kept_aside(place, text, outcome, files):
    """The run has replaced an object that only another copy knows."""
    assert REPLACED.search(outcome.stderr), f"no notice reports the replacement of {place}"
    name = re.escape(place.replace("/", REPLACED_FOLDER, 1)) + r"\.\d+"
    assert any(re.fullmatch(name, other) and files[other] == text for other in files), (
        f"the old bytes of {place} are not kept under a name with a number")


def check_bucket(files):
    shared = [place for place in files if SHARED_FOLDER in place]
    for prefix in {place.partition("/")[0] for place in shared}:
        count = sum(place.startswith(prefix + "/") for place in shared)
        assert count <= SHARED_OBJECTS_MAX, f"{prefix} has {count} objects with successes"
    for place in shared:
        assert "echo ran" not in files[place], f"{place} holds a script"


def are_in_conflict(first, second):
    """Returns True if the two lists of tasks need different bytes in one place."""
    return any(one.overlaps(other) and one.products != other.products
               for one in first for other in second)


def check_race(plans, outcomes, files):
    """Each of the two runs has a list of tasks in `plans`. `files` is the state after both."""
    have_met = any(one.overlaps(other) for one in plans[0] for other in plans[1])
    has_conflict = are_in_conflict(*plans)
    for tasks, outcome in zip(plans, outcomes):
        if outcome.code != 0:
            assert have_met, "a run has failed, although the runs share no product"
            assert outcome.code == 1 and CHANGED.search(outcome.stderr), (
                f"a run has exit code {outcome.code}, and does not report the other copy's write")
        else:
            # The other run may replace an object after the end of this run, but no local file.
            check_products([task for task in tasks if not (has_conflict and task.is_remote())],
                           files)
    if all(outcome.is_silent() for outcome in outcomes):
        assert any(all(task.is_intact(files) for task in tasks) for tasks in plans), (
            "both runs have succeeded in silence, but the products are a mixture")


def check_spared(products, before, after):
    lost = [place for place, text in products if before.get(place) == text != after.get(place)]
    assert not lost, f"clean has deleted intact products: {sorted(set(lost))}"


def changed_products(before, after):
    """Returns the places whose bytes have changed or gone, without Fanmill's own objects."""
    return [place for place in before if after.get(place) != before[place]
            and not (is_remote(place) and "/.fanmill" in place)]
