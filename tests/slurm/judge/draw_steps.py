"""Draws the steps of a job, and has the functions of bash that a drawn script may call.

The output must not depend on the order of tasks, or on which GPU the scheduler picks.
"""
import re

from draw_options import RARE

# A task calls a function by running the script again, because --export may drop functions.
TASK = '/bin/bash "$self" '
FUNCTIONS = {
    "within": """() { # SECONDS CONDITION...
  local end=$((SECONDS + $1))
  until "${@:2}"; do ((SECONDS < end)) || return; sleep 0.1; done
}""",
    "has_lines": """() { [ "$(wc -l <"$2")" -ge "$1" ]; }""",
    "idle": """() { # SECONDS; bash would report the end of a child, so this starts none.
  local end=$((SECONDS + $1))
  until [ -n "$woken" ] || ((SECONDS >= end)); do read -rt 0.2 <>"$work/.never"; done
}""",
    "variables": """() {
  env | grep -E '^(SLURM|SRUN|MY_|XDG_.*_HOME|CUDA_|OMP_|PYTHONPATH=|TMPDIR=|LANG=)' | sort |
    sed -E "s/_PID=$$\\$/_PID=its own/; /^(CUDA_V.*|SLURM_(JOB|STEP)_GPUS)=/s/[0-9]/G/g"
}""",
    "report": """() {
  echo "task $SLURM_PROCID of $SLURM_NTASKS in $PWD reads $(wc -l) lines"
  echo "task $SLURM_PROCID warns" >&2
  echo "${CUDA_VISIBLE_DEVICES-}" >>"$work/.gpus"
  [ "$SLURM_PROCID" != 0 ] || variables >"$work/variables-$1"
  exit $((SLURM_PROCID == 0 ? $2 : $3))
}""",
    "conclude": """() { # NAME CODE
  echo "$1 has ended with $2; different lists of GPUs: $(sort -u .gpus | wc -l)"
  sort .out && sort .err >&2 && : >.gpus
  find . -name "$1*" -exec sort -o {} {} \\;
}""",
    "quit_early": """() { # COMMAND SECONDS; the other tasks need that long.
  echo >>"$work/.started"
  within 20 has_lines "$SLURM_NTASKS" "$work/.started"
  [ "$SLURM_PROCID" != 0 ] || eval "$1"
  idle "$2"
  echo "task $SLURM_PROCID has finished"
}""",
    "occupy": """() { # CPUS CPUS_OF_THE_JOB TASKS_TO_MEET; 0 CPUs switch the checks off.
  local gpu
  echo "$SLURM_STEP_ID" >>.steps
  seq "$1" >.held/$$.cpus
  (($(cat .held/*.cpus 2>/dev/null | wc -l) <= $2)) || echo "too many tasks run at once"
  for gpu in ${CUDA_VISIBLE_DEVICES//,/ }; do
    echo "a task sees ${CUDA_VISIBLE_DEVICES//[0-9]/G}"
    [ "$1" = 0 ] || echo "step $SLURM_STEP_ID" >".held/$$.gpu$gpu"
    (($(cat .held/*".gpu$gpu" 2>/dev/null | sort -u | wc -l) < 2)) || echo "two steps share a GPU"
  done
  within 20 has_lines "$3" .steps || echo "fewer than $3 tasks run at once"
  sleep 0.3 # This is the task's work. A step that starts too early would overlap with it.
  rm .held/$$.*
}""",
    "save_on": """() { # SIGNAL
  trap "trap '' $1; echo task $SLURM_PROCID got $1 >saved-$SLURM_PROCID; exit" "$1"
  echo "$SLURM_NTASKS" >>.waiting
  ! has_lines "$SLURM_NTASKS" .waiting || : >.ready
  idle 120
}""",
}


def functions_for(text):
    """Returns the definitions of the functions that the text needs."""
    found = []
    for name, rest in reversed(FUNCTIONS.items()):
        if re.search(rf"\b{name}\b", "\n".join([text, *found])):
            found.insert(0, name + rest)
    return found


def srun(dice, options, function, percent_in_variables=15):
    return f"{dice.command('srun', options, percent_in_variables)} {TASK}{function}"


def draw_steps(dice, job):
    """Returns the lines of up to three steps or groups of steps."""
    lines = []
    kinds = [plain_step] * 5 + [background_steps] * 2 + [failing_step] * min(job.tasks, 2)
    for number in range(dice.one(0, 1, 1, 1, 2, 2, 3)):
        lines += dice.choice(kinds)(dice, job, f"step{number}")
    return lines


def step_size(dice, job):
    """Returns options that fit into the job."""
    if job.binds_gpus:
        return dice.maybe(30, f"ntasks={job.tasks}")
    tasks = dice.randint(1, job.tasks) if dice.chance(50) else None
    options = [f"ntasks={tasks}"] if tasks else []
    if not job.cpus_follow_gpus and dice.chance(30):
        options.append(f"cpus-per-task={dice.randint(1, max(1, job.cpus // (tasks or job.tasks)))}")
    if job.gpus and dice.chance(40):
        count = dice.randint(1, job.gpus)
        each = [f"gpus-per-task={job.gpus // tasks}"] if tasks and tasks <= job.gpus else []
        options.append(dice.one(f"gres=gpu:{count}", f"gpus={count}", *each, *each))
    return options + dice.maybe(20, "exact", "exclusive", "overlap")


def plain_step(dice, job, name):
    options = step_size(dice, job) + dice.maybe(20, "label") + dice.maybe(15, *RARE["srun"])
    options += dice.maybe(15, "chdir=sub", "chdir=/tmp")
    options += dice.maybe(25, "export=ALL", "export=NONE", "export=MY_COLOUR",
                          "export=ALL,MY_STEP=1", "export=MY_STEP=a b,MY_WORDS")
    lines = []
    if "chdir=/tmp" not in options:
        patterns = [name + end for end in ("", "", "-%t", "-%j-%2t", "-%J", "-%s-%n", "-%x-%A-%a")]
        options += [f"output={file}.out" for file in dice.maybe(30, *patterns)]
        options += [f"error={file}.err" for file in dice.maybe(20, *patterns)]
        if dice.chance(20):
            lines.append(f"echo old >{name}.out")
            options += dice.maybe(70, "open-mode=append", "open-mode=truncate")
        options += dice.maybe(25, "input=none", "input=0", "input=all", "input=in")
    pipe = dice.one("", "", "seq 4 | ")
    function = f"report {name} {dice.one(0, 0, 0, 3)} {dice.one(0, 0, 0, 2, 7)}"
    return lines + [f"{pipe}{srun(dice, options, function)} >.out 2>.err", f"conclude {name} $?"]


def failing_step(dice, job, name):
    """The first task ends before the others. An option may then stop them."""
    stops = dice.maybe(70, "kill-on-bad-exit", "kill-on-bad-exit", "wait=1")
    end = dice.one("exit 3", "exit 3", "kill -KILL $$", "kill -USR2 $$")
    function = f"quit_early '{end}' {15 if stops else 1}"
    return [": >.started", f"{srun(dice, stops, function, 30)} >.out 2>.err", f"conclude {name} $?"]


def background_steps(dice, job, name):
    """Small steps compete for the job's CPUs and GPUs."""
    count = dice.randint(2, 4)
    options = dice.maybe(80, "exclusive", "exclusive", "exact", "overlap")
    cpus = 1
    if not job.cpus_follow_gpus and dice.chance(35):
        cpus = dice.randint(1, min(2, max(1, job.cpus // job.tasks_per_gpu)))
        options.append(f"cpus-per-task={cpus}")
    has_own_gpu = job.gpus and not job.binds_gpus and dice.chance(70)
    if has_own_gpu:
        options.append(dice.one("gres=gpu:1", "gpus=1", "gpus-per-task=1"))
    if "overlap" in options:
        cpus, together = 0, count
    elif "overcommit" in job.options:
        cpus, together = 0, 1  # The steps inherit that option.
    elif not options:
        cpus, together = 0, 1  # Slurm runs such steps in turn, and Fanmill at once by design.
    elif {"exclusive", "exact", f"cpus-per-task={cpus}"}.isdisjoint(options):
        together = 1  # The step may take all CPUs.
    elif "gpus-per-node=2" in job.options or ("gpus=2" in job.options and "gpus=1" not in options):
        together = 1  # On Slurm, the step inherits that option, and holds both GPUs.
    elif job.gpus:
        together = min(count, job.cpus // cpus, job.gpus) if has_own_gpu else 1
    else:
        together = min(count, job.cpus // cpus)
    options.append(f"ntasks={job.tasks_per_gpu}")
    function = f'occupy {cpus} "$SLURM_CPUS_ON_NODE" {together}'
    return [
        "mkdir -p .held; : >.steps; : >.out; : >.err",
        f"for _ in $(seq {count}); do",
        f"  {srun(dice, options, function)} >>.out 2>>.err &",
        "done",
        f"wait; conclude {name} $?",
        'echo "$(wc -l <.steps) tasks have run in $(sort -u .steps | wc -l) steps"',
    ]
