#!/usr/bin/env python3
"""Prints the job script of a seed, in the format of compare.py.

  draw.py SEED

The choices follow Slurm's manual, whether Fanmill supports them or not. Each script must give the
same result in each run on Slurm; `run.sh BUILD --draw COUNT --slurm-twice` checks that.
"""
import dataclasses
import sys

from draw_options import RARE, Dice
from draw_steps import draw_steps, functions_for, srun, step_size

CALLER_VARIABLES = [
    "MY_EMPTY=", "MY_LINES=$'one\\nMY_two'", "MY_SIGNS='$(a),\"b\"=*'", "SLURM_TMPDIR=/tmp",
    "SLURM_SCRIPTS=/opt", "XDG_CACHE_HOME=/tmp/cache", "XDG_CONFIG_HOME=/tmp/config",
    "OMP_NUM_THREADS=13", "PYTHONPATH=/opt/lib", "TMPDIR=/var/tmp", "LANG=C.UTF-8",
    "CUDA_VISIBLE_DEVICES=1", "SLURM_KILL_BAD_EXIT=0", "SRUN_CPUS_PER_TASK=1",
]
ARRAYS = {
    "0": [0], "7": [7], "1-2": [1, 2], "0-2": [0, 1, 2], "1-3%1": [1, 2, 3], "0-2%2": [0, 1, 2],
    "2-9:4": [2, 6], "1-5:2%2": [1, 3, 5], "10,3": [3, 10], "0,998-999": [0, 998, 999],
}


@dataclasses.dataclass
class Job:
    options: list = dataclasses.field(default_factory=list)
    tasks: int = 1
    cpus: int = 1  # Slurm grants at least so many.
    promised_cpus: int = 1  # by the manual; Slurm 22.05 sometimes grants fewer
    gpus: int = 0
    binds_gpus: bool = False  # Each task has its own GPUs, also in a step.
    tasks_per_gpu: int = 1  # Slurm rejects a step with fewer tasks.
    cpus_follow_gpus: bool = False
    indexes: list = dataclasses.field(default_factory=list)
    before: list = dataclasses.field(default_factory=list)  # The caller runs these before sbatch,
    after: list = dataclasses.field(default_factory=list)  # and these after it.
    reads: list = dataclasses.field(default_factory=list)  # The job reads its predecessor's files.
    is_stopped: bool = False
    has_trap: bool = False


def draw(seed):
    dice = Dice(seed)
    job = Job()
    # A job that waits for its time limit stays small, so that the others can pass it.
    is_slow = dice.chance(2)
    if is_slow:
        job.tasks = job.cpus = dice.one(1, 1, 2)
        job.options += [f"ntasks={job.tasks}", dice.one("time=1", "time=0:40")]
    else:
        draw_resources(dice, job)
        draw_array(dice, job)
        job.options += dice.maybe(25, "time=10", "time=1:00:00", "time=2-0")
    draw_files(dice, job)
    draw_variables(dice, job)
    draw_predecessor(dice, job)
    job.options += dice.maybe(20, *RARE["sbatch"])
    body = ['echo "$SLURM_JOB_NAME starts in $PWD and reads $(wc -l) lines"; echo warning >&2',
            'mkdir -p "$work/sub" && cd "$work" && : >.gpus && seq 5 >in && seq 6 >sub/in',
            "[ -p .never ] || mkfifo .never", "variables >variables", *job.reads,
            f"((SLURM_CPUS_ON_NODE >= {job.promised_cpus} && SLURM_GPUS_ON_NODE >= {job.gpus})) ||",
            '  echo "the job has only $SLURM_CPUS_ON_NODE CPUs and ${SLURM_GPUS_ON_NODE:-0} GPUs"']
    if job.indexes:
        body.append('echo "$SLURM_JOB_ID $SLURM_ARRAY_JOB_ID" >.ids')
    body += dice.maybe(10, "PATH=/run/mpi/mpich/bin:$PATH")
    body += draw_steps(dice, job)
    endings = SLOW_ENDINGS if is_slow else ENDINGS
    body += ["echo half >>progress", *dice.choice(endings)(dice, job)]

    dice.shuffle(job.options)
    directives = [option for option in job.options if "$" not in option and dice.chance(50)]
    header = [f"#SBATCH {dice.spell(option)}" for option in directives]
    if any(option.startswith("job-name=") for option in job.options):
        header[:0] = dice.maybe(30, "#SBATCH --job-name=replaced")
    run = caller(dice, job, [option for option in job.options if option not in directives])
    return "\n".join([
        "#!/bin/bash", *header, f"# Seed: {seed}", f"# Options: {' '.join(sorted(dice.names))}",
        *(["# Slow: it waits for its time limit"] if is_slow else []),
        *(f"# Run: {line}" for line in run),
        "self=$SLURM_SUBMIT_DIR/job work=$SLURM_SUBMIT_DIR/work$SLURM_ARRAY_TASK_ID",
        *functions_for("\n".join(body)), '[ $# = 0 ] || { "$@"; exit; }', "", *body, ""])


def draw_resources(dice, job):
    job.gpus = dice.one(0, 0, 0, 0, 1, 2, 2)
    gpu_option = dice.one("gres=gpu:", "gres=gpu:", "gpus=", "gpus-per-node=")
    if job.gpus and dice.chance(35):
        draw_tasks_with_gpus(dice, job)
    else:
        job.options += [f"{gpu_option}{job.gpus}"] if job.gpus else []
        if dice.chance(70):
            job.tasks = dice.one(1, 2, 2, 3, 4)
            names = dice.one(["ntasks"], ["ntasks"], ["ntasks-per-node"],
                             ["ntasks", "ntasks-per-node"])
            job.options += [f"{name}={job.tasks}" for name in names]
    job.cpus = job.tasks
    if job.gpus and dice.chance(15):
        each = dice.randint(-(-job.tasks // job.gpus), 4)
        job.options.append(f"cpus-per-gpu={each}")
        job.cpus_follow_gpus = True
        job.promised_cpus = each * job.gpus
    elif dice.chance(35):
        each = dice.randint(1, max(2, 4 // job.tasks))
        job.options.append(f"cpus-per-task={each}")
        job.cpus *= each
    extra = dice.maybe(18, "mincpus=2", "mincpus=3", "exclusive", "exclusive", "overcommit")
    if extra:
        job.cpus = {"overcommit": 1, "exclusive": 8}.get(extra[0], job.cpus)
    job.options += extra
    least = [int(option[-1]) for option in extra if option.startswith("mincpus")]
    job.promised_cpus = max(job.promised_cpus, job.cpus, *least)
    per_gpu = ["mem-per-gpu=300M"] if job.gpus else []
    job.options += dice.maybe(30, "mem=500", "mem=1G", "mem=0", "mem-per-cpu=200M", *per_gpu)


def draw_tasks_with_gpus(dice, job):
    job.binds_gpus = True
    if dice.chance(35):
        each = job.tasks_per_gpu = dice.one(1, 2)
        job.tasks = job.gpus * each
        job.options += [f"ntasks-per-gpu={each}",
                        dice.one(f"gpus={job.gpus}", f"gres=gpu:{job.gpus}", f"ntasks={job.tasks}")]
    else:
        each = dice.one(1, job.gpus)
        job.tasks = job.gpus // each
        job.options += [f"gpus-per-task={each}",
                        dice.one(f"gpus={job.gpus}", f"ntasks={job.tasks}")]


def draw_array(dice, job):
    for indexes in dice.maybe(22, *ARRAYS):
        job.indexes = ARRAYS[indexes]
        job.options.append(f"array={indexes}")


def draw_files(dice, job):
    # Elements that share a file would write it in any order.
    patterns = ["log-%j", "%x.%A_%a", "logs/%3a", "%u-%N-%J", "log %a 100%%", "%10j-%n-%t-%s"]
    patterns += [] if job.indexes else ["log", "log", "log", "logs/%x", "%A"]
    job.options += [f"output={name}.out" for name in dice.maybe(60, *patterns)]
    job.options += [f"error={name}.{dice.one('err', 'err', 'out')}"
                    for name in dice.maybe(30, *patterns)]
    job.options += dice.maybe(25, "open-mode=append", "open-mode=append", "open-mode=truncate")
    job.options += dice.maybe(30, "job-name=a", "job-name=two words", "job-name=x.y-z")
    job.options += dice.maybe(10, "input=lines") + dice.maybe(10, "chdir=in")
    folder = "in/" if "chdir=in" in job.options else ""
    job.before.append(f"mkdir -p {folder}logs; seq 3 >{folder}lines; echo old >{folder}log.out")


def draw_variables(dice, job):
    further = " ".join(dice.sample(CALLER_VARIABLES, dice.randint(0, 3)))
    job.before.append(f"export MY_COLOUR=blue MY_WORDS='a  b' {further}".strip())
    job.options += dice.maybe(30, "export=ALL", "export=NONE", "export=NONE", "export=MY_COLOUR",
                              "export=ALL,MY_COLOUR=red", "export=MY_NEW=1,MY_WORDS,MY_MISSING",
                              "export=MY_NEW=x y,ALL", "export=MY_COLOUR=")


def draw_predecessor(dice, job):
    """The predecessor is held until the job has been submitted. One of its elements may fail."""
    if not dice.chance(20):
        return
    kind = dice.one("afterok", "afterok", "afterany", "afterany", "aftercorr", "aftercorr")
    if kind == "aftercorr" and not job.indexes:
        kind = dice.one("afterok", "afterany", "afterok", "afterany", "afternotok")
    indexes = job.indexes if kind == "aftercorr" else dice.one([], [], [1, 2])
    failing = dice.choice(indexes or [0]) if dice.chance(35) else -1
    array = f" -a {','.join(map(str, indexes))}" if indexes else ""
    job.before.append(
        f"first=$(sbatch --parsable -H -o /dev/null{array} --wrap "
        f"'i=${{SLURM_ARRAY_TASK_ID:-0}}; echo made $i >made-$i; [ $i != {failing} ]')")
    job.options.append(f"dependency={kind}:$first")
    job.after.append("scontrol release $first")
    job.reads.append("cat ../made-" + ("$SLURM_ARRAY_TASK_ID" if kind == "aftercorr" else "*"))


def caller(dice, job, options):
    """Returns the lines that submit the job and its follower, and print their states."""
    waits = ["wait"] if not job.after and not job.is_stopped and dice.chance(10) else []
    lines = [*job.before,
             f"id=$({dice.command('sbatch', options + waits, 30)} --parsable job); code=$?",
             '[ -n "$id" ] || { echo "no job, code $code"; ${first:+scancel $first}; exit; }',
             'echo "sbatch has ended with $code"']
    followers = []
    if dice.chance(20):
        kind = dice.one("afterok", "afterany", *["aftercorr"] * bool(job.indexes))
        indexes = job.indexes if kind == "aftercorr" else []
        array = f" -a {','.join(map(str, indexes))}" if indexes else ""
        files = "work$SLURM_ARRAY_TASK_ID/progress" if indexes else "work*/progress"
        lines.append(f"next=$(sbatch --parsable -o follower-%a -d {kind}:$id{array} "
                     f"--wrap 'cat {files}')")
        followers = states("follower", "next", indexes)
    lines += job.after
    label = "code of the trap" if job.has_trap else "signal of the element"
    is_apart = job.has_trap or (job.is_stopped and job.indexes)
    split = f" | sed 's/ ExitCode/\\n{label}: ExitCode/'" if is_apart else ""
    lines += [line + split for line in states("job", "id", job.indexes)] + followers
    if job.indexes:
        lines.append(
            "cat work*/.ids 2>/dev/null | awk '{ n += !seen[$1]++ && $1 < 2^31 } END "
            "{ print n + 0, \"different ids are below 2^31\" }'")
    # Slurm gives the array's id to the element that starts last.
    if job.indexes and not any("aftercorr" in option for option in job.options):
        lines.append('grep -slx "$id $id" work*/.ids; :')
    return lines + (["await has_ended $first"] if job.reads else [])


def states(label, variable, indexes):
    if not indexes:
        return [f'echo "{label}: $(outcome ${variable})"']
    return [f"await has_ended ${variable}; for i in {' '.join(map(str, indexes))}; do "
            f'echo "{label} $i: $(state ${{{variable}}}_$i)"; done']


# Each ending returns the last lines of the script.

def exits(dice, job):
    code = dice.one(1, 42, 255, "$((${SLURM_ARRAY_TASK_ID:-5} % 3))") if dice.chance(25) else 0
    return ["echo whole >>progress", f"exit {code}"]


def ends_with_step(dice, job):
    function = f"eval '{dice.one('exit 0', 'exit 5', 'exit $SLURM_PROCID', 'kill -TERM $$')}'"
    return [dice.one("", "", "exec ") + srun(dice, step_size(dice, job), function, 0)]


def kills_itself(dice, job):
    signal = dice.one("TERM", "KILL", "USR1", "HUP", "INT")
    return [*dice.maybe(40, f"trap 'echo trapped; exit 9' {signal}"), f"kill -{signal} $$",
            "echo survived"]


def own_id(job):
    return "${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID" if job.indexes else "$SLURM_JOB_ID"


def awaits_term(dice, job):
    """Returns the lines that prepare the script, and perhaps a step, for SIGTERM."""
    job.is_stopped = True
    job.has_trap = dice.chance(60)
    lines = ["trap 'trap \"\" TERM; wait; echo saved >>progress; exit 6' TERM"] * job.has_trap
    if dice.chance(40):
        return lines + [srun(dice, [], "save_on TERM") + " &", "within 20 test -e .ready"]
    return lines


def is_cancelled(dice, job):
    lines = awaits_term(dice, job)
    if job.indexes or dice.chance(30):
        return lines + [f"(trap '' TERM; scancel {own_id(job)})", "idle 30"]
    job.after += ["is_due() { test -e work/.due || has_ended $id; }; await is_due; scancel -Q $id"]
    return lines + [": >.due", "idle 30"]


def requeues_itself(dice, job):
    forbids = dice.chance(25)
    job.options += ["no-requeue"] if forbids else dice.maybe(30, "requeue")
    trap = dice.maybe(40, "  trap 'trap \"\" TERM; echo saved >>progress; exit 6' TERM")
    call = f"(trap '' TERM; scontrol requeue {own_id(job)}{' 2>/dev/null' * forbids})"
    return ['echo "restarts: ${SLURM_RESTART_COUNT-unset}" | tee -a progress',
            "if mkdir .requeued 2>/dev/null; then", *trap,
            f"  {call} && idle 30", '  echo "not requeued"', "fi", "echo whole >>progress"]


def times_out(dice, job):
    return awaits_term(dice, job) + ["idle 120"]


def is_warned(dice, job):
    """Slurm may send the signal 30 s early. A longer warning could thus precede the trap."""
    signal = dice.one("USR1", "USR1", "USR2", "TERM")
    name = dice.one(signal, f"SIG{signal}")
    to_script = dice.chance(60)
    job.options.append(f"signal={'B:' * to_script}{name}@{dice.one(10, 15)}")
    job.is_stopped = True
    trap = f"trap 'echo the script got {signal} >>progress; woken=1' {signal}"
    if to_script:
        return [trap, "idle 120", "echo whole >>progress"]
    return [trap, srun(dice, [], f"save_on {signal}"), 'echo "the step has ended with $?"']


def step_times_out(dice, job):
    job.options.remove(next(option for option in job.options if option.startswith("time=")))
    return [srun(dice, ["time=1"], "idle 120"), 'echo "the step has ended with $?"']


ENDINGS = [exits] * 17 + [ends_with_step] * 3 + [kills_itself] * 2 + [is_cancelled] * 3 + [
    requeues_itself]
SLOW_ENDINGS = [times_out, is_warned, is_warned, is_warned, step_times_out]

if __name__ == "__main__":
    if len(sys.argv) != 2 or not sys.argv[1].isdigit():
        sys.exit(__doc__)
    print(draw(int(sys.argv[1])), end="")
