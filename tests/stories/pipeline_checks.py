"""The rules that the folder of a seeded pipeline obeys after a run."""
import collections


def check_tasks(project, started):
    """Each task runs once, and writes its log.

    The exception is `bet`, which may have run before `tails` turns out to need the deleted coin.
    The next round tosses another one, which changes the input of `bet`.
    """
    repeated = collections.Counter(started) - collections.Counter(set(started))
    if "coin" in started and project.is_temporary("coin"):
        repeated -= collections.Counter(["bet"])
    assert not repeated, f"tasks have run twice: {list(repeated)}"
    for task in started:
        if "log" in project.entry_of(task):
            assert (project.folder / f"logs/{task}.log").read_text() == f"log of {task}\n", task


def check_products(project, products, is_swept):
    """A temporary file counts as the user's if a damaged record ends with its last deletion."""
    for name, wanted in products.items():
        path = project.folder / name
        must_go = is_swept and name not in project.forgotten
        if project.is_temporary(name) and (must_go or not path.exists()):
            assert not path.exists(), f"the temporary file {name} has stayed"
        else:
            assert path.read_bytes() == wanted, f"{name} differs"


def check_notices(project, notices):
    """The products equal those of a clean run, so no input had these files of the user."""
    for name in project.products_in(project.folder):
        if project.has_reader(name) and (project.folder / name).read_bytes() in project.user_bytes:
            is_named = f"left out '{name}'" in notices or "more such file" in notices
            # The readers of these folders name each file.
            assert is_named or name.startswith("one/"), f"no notice names {name}"


def check_no_leftovers(project, products):
    """Logs stay, and so do the files of failed tasks that are no products."""
    for name in project.products_in(project.folder) if project.knows_products else []:
        assert (name in products or name.startswith("logs/") or name == "t" or ".task-" in name
                or (project.folder / name).read_bytes() in project.user_bytes), f"{name} has stayed"


def check_user_bytes(project):
    files = {path: path.read_bytes() for path in project.folder.rglob("*") if path.is_file()}
    lost = project.user_bytes - set(files.values())
    assert not lost, f"files of the user are lost: {[text[:8] for text in lost]}"
    for name, text in project.sources.items():
        assert files.get(project.folder / name) == text.encode(), f"the source {name} has changed"
    for path, text in files.items():
        if project.knows_products and ".fanmill/replaced/" in str(path):
            assert text in project.user_bytes, f"a task has written {path}"
