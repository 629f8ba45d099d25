"""Stores data with the programs of a release, and packs it for states_test.py.

    tests/run --build RELEASE_BUILD tests/release/make_state.py ARCHIVE.tar.xz

It leaves out the features that the release lacks. The file notes.json in the archive has the
numbers of the batches, and the answers of that release. All keys and tickets are made for it.
"""
import contextlib
import fcntl
import json
import shutil
import signal
import sqlite3
import subprocess
import sys

import state_lab
from state_lab import HOME, SSH, STATE, TOP, finish, run, start, starts
from support.harness import BIN, until

FILES = {
    # `task WORK WORD...` records its start, and prints the words. From the third on, tasks wait.
    "task": f"""#!/bin/sh
echo "$1 $FANMILL_TASK_ID" >>{HOME}/starts
[ "$FANMILL_TASK_ID" -le 2 ] || flock -s {HOME}/gate true
shift; printf '[%s]' "$@"; echo
""",
    "job": '#!/bin/sh\n#SBATCH -o job-%a.out\nsrun echo "element $SLURM_ARRAY_TASK_ID"\n',
    "starts": "",
    "gate": "",
    # The first rules of input keep the mark and the empty row, and the second ones keep the blanks.
    "table.csv": "\ufeffname, size\r\na, 1\r\n,\r\nb, 2\r\nc, 3\r\n,\r\nd, 4\r\n",
    # Up to the fourth rules, --pipe cuts inside the quotes.
    "blocks.csv": 'a,"1\n2"\nb,"3\n4"\nc,"5\n6"\nd,"7\n8"\n',
    "sent": "a sent file\n",
    "pipeline/in/a": "a\n",
    "pipeline/in/b": "b\n",
    # A task that runs again writes another product.
    "pipeline/pipeline.toml": """[[stage]]
name = "draw"
each = "in/*"
run = "cat {} /proc/sys/kernel/random/uuid > drawn/{/}"
send = "{}"
return = "drawn/{/}"

[[stage]]
name = "join"
run = "cat drawn/a drawn/b > joined"
send = "drawn/*"
return = "joined"
"""}
notes = {"batches": {}, "answers": [], "runs": {}}


def has(word, verb=""):
    return word in run(f"fanmill {verb} --help", code=None).split()


@contextlib.contextmanager
def closed_gate():
    with open(HOME / "gate") as gate:
        fcntl.flock(gate, fcntl.LOCK_EX)
        yield


def submit(name, words, before=""):
    notes["batches"][name] = int(run(f"{before} fanmill submit --name {name} {words}"))
    return notes["batches"][name]


def note_answer(line, code=0):
    notes["answers"].append({"line": line, "code": code, "output": run(line, code)})


def interrupt_run(name, words):
    """Notes the output of a whole run, and then stops an equal one during its third task."""
    whole = run(f"fanmill run -j1 -k {words.replace('WORK', 'whole')}")
    with closed_gate(), open(TOP / "errors", "w") as errors:
        process = start(f"exec fanmill run -j1 -k {words.replace('WORK', name)}", errors)
        until(lambda: 3 in starts(name))
        before = (TOP / "errors").read_text()
        process.send_signal(signal.SIGINT)
        until(lambda: (TOP / "errors").read_text() != before)
    printed = finish(process, code=None)
    notes["runs"][name] = {"number": last_run(), "whole": whole, "printed": printed}
    assert starts(name) == [1, 2, 3]


def last_run():
    return max(int(folder.name) for folder in STATE.glob("run/[0-9]*"))


def store_runs():
    interrupt_run("table", "--csv --header -a table.csv ./task WORK {2} {1}")
    interrupt_run("lines", "-a table.csv ./task WORK {}")
    if has("--pipe", "run"):
        interrupt_run("blocks", "--pipe -n1 -a blocks.csv --shell './task WORK; cat'")
    run("fanmill run -j1 --shell 'test {} = a -o -e cured && echo {#} {}' ::: a b", code=1)
    notes["failed_run"] = {"number": last_run()}
    shutil.copytree(STATE, TOP / "copy")
    notes["failed_run"]["cured"] = run(
        f"touch cured; fanmill continue {last_run()} --state {TOP}/copy --failed")


def start_cluster():
    if not has("up"):
        run("mkdir state/log; fanmill-controller --state state &>state/log/controller.log &")
        for part in "ventilator --state state", "sink --state state", "worker --slots 2":
            run(f"fanmill-{part} &>>state/log/parts.log &")
        until(lambda: start("fanmill list").wait() == 0)
        return
    host, words = "n1 slots=1", ""
    if has("--cache", "up"):
        host += f" cache='{TOP}/cache #1' cache-size=70M"
        words += f" --cache {TOP}/cache --cache-size 90M --tag kept"
        notes["has_caches"] = True
    if has("--door", "up"):
        words += " --door localhost:7000"
    run(f"echo \"{host}\" >list; fanmill up --ssh {SSH} --hosts list --workers 1 --slots 1 {words}")


def store_ended_batches():
    submit("good", "./task good {} ::: a 'b c' é")
    submit("mixed", "--retries 1 --shell 'echo out {}; echo err {} >&2; exit {}' ::: 0 3 0")
    submit("large", "--shell 'printf {}%01000000d 1 2 3' ::: a b")
    if has("--return", "submit"):
        submit("files", "--send sent --return 'back-{}' --shell 'cp sent back-{}' ::: a b")
    for name, batch in notes["batches"].items():
        code = int(name == "mixed")
        run(f"fanmill wait {batch}", code)
        note_answer(f"fanmill report --json {batch}")
        if name != "large":
            note_answer(f"fanmill results --json {batch}", code)
    if has("--tag", "results"):
        note_answer(f"fanmill results -k --tag {notes['batches']['good']}")
    run(f"fanmill cancel {submit('cancelled', '--hold echo ::: a')}")


def store_checkpoints():
    """The servers write checkpoints after 64 MiB of rows. These rows need not stay."""
    values = "printf '%01000000d\\n' {1..70} |"
    batches = [submit("pruned_values", "--handler noop", values),
               submit("pruned_output", "head -c {} /dev/zero ::: 36M 36M")]
    run(f"fanmill wait {batches[0]} {batches[1]}; fanmill prune {batches[0]} {batches[1]}")


def store_team():
    run("umask 077; fanmill invite guest >guest.ticket; fanmill invite gone >gone.ticket")
    run("fanmill revoke gone")
    run(f"fanmill wait {submit('guest', '--key guest.ticket --cwd / echo ::: hello')}")
    submit("secret", "--hold --secret TOKEN printenv ::: TOKEN", "TOKEN=example")
    notes["ended_job"] = int(run("fanmill as-slurm sbatch --parsable --wait --array 1 job"))
    notes["held_job"] = int(run("fanmill as-slurm sbatch --parsable --hold --array 2-3 job"))
    note_answer(f"fanmill as-slurm sacct -nPX -j {notes['ended_job']} -o jobid,state,exitcode")


def stop_cluster_during_batch():
    def is_draining():
        members = json.loads(run("fanmill status --json"))["members"]
        return all(each["draining"] for each in members if each["role"] == "worker")

    # A restore cancels a batch that has the variables of its submitter.
    words = "--clean-env" if has("--clean-env", "submit") else ""
    with closed_gate():
        batch = submit("unfinished", words + " ./task unfinished {} ::: a b c d e f g h")
        until(lambda: len(starts("unfinished")) == 4)
        if has("backup"):
            run(f"fanmill results {batch}.1-2; fanmill backup backup")
        down = start("fanmill down" if has("down") else "fanmill shutdown")
        until(is_draining)
    finish(down)
    until(lambda: "fanmill-" not in run("cat /proc/[0-9]*/comm", code=None))
    assert len(starts("unfinished")) == 4


def pack(archive):
    for journal in STATE.glob("*/*.db"):
        with contextlib.closing(sqlite3.connect(f"file:{journal}?immutable=1", uri=True)) as file:
            print(journal.name, "has", *file.execute("SELECT count(*) FROM checkpoints").fetchone(),
                  "checkpoints")
    shutil.rmtree(STATE / "log")
    (HOME / "notes.json").write_text(json.dumps(notes, indent=1))
    # This format keeps the nanoseconds of each time, which runs and pipelines compare.
    subprocess.run("tar -c --format=posix --pax-option=delete=atime,delete=ctime --numeric-owner "
                   "--sparse --sort=name . | xz -e",
                   shell=True, cwd=HOME, stdout=archive, check=True)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with open(sys.argv[1], "wb") as archive:
        state_lab.enter(BIN)
        # The test then finds a state from before a reboot, on this machine as on any other.
        (TOP / "boot").write_text("11111111-1111-4111-8111-111111111111\n")
        subprocess.run(["mount", "--bind", TOP / "boot", "/proc/sys/kernel/random/boot_id"],
                       check=True)
        for name, text in FILES.items():
            (HOME / name).parent.mkdir(parents=True, exist_ok=True)
            (HOME / name).write_text(text)
        (HOME / "task").chmod(0o755)
        store_runs()
        if has("pipeline"):
            run("cd pipeline; fanmill pipeline run --until draw")
        start_cluster()
        store_ended_batches()
        store_checkpoints()
        if has("invite"):
            store_team()
        stop_cluster_during_batch()
        pack(archive)


if __name__ == "__main__":
    main()
