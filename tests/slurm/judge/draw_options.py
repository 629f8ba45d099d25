"""Spells and places the options of a drawn script. The names come from the manual of Slurm 22.05.

An option is a string such as "ntasks=2" or "exclusive".
"""
import random
import shlex

LETTERS = {
    "account": "A", "array": "a", "chdir": "D", "constraint": "C", "cpus-per-task": "c",
    "dependency": "d", "distribution": "m", "error": "e", "gpus": "G", "input": "i",
    "job-name": "J", "kill-on-bad-exit": "K", "label": "l", "nodelist": "w", "nodes": "N",
    "ntasks": "n", "output": "o", "overcommit": "O", "oversubscribe": "s", "partition": "p",
    "preserve-env": "E", "time": "t", "unbuffered": "u", "wait": "W",
}


def variables(prefix, regular, irregular):
    names = {name: prefix + name.upper().replace("-", "_") for name in regular.split()}
    return names | irregular


VARIABLES = {
    "sbatch": variables(
        "SBATCH_",
        "account constraint cpus-per-gpu distribution error exclusive export gpu-bind gpus "
        "gpus-per-node gpus-per-task gres gres-flags hint input job-name mem-bind mem-per-cpu "
        "mem-per-gpu no-requeue open-mode output overcommit partition requeue signal "
        "threads-per-core",
        {"array": "SBATCH_ARRAY_INX", "mem": "SBATCH_MEM_PER_NODE", "time": "SBATCH_TIMELIMIT"}),
    "srun": variables(
        "SLURM_",
        "cpu-bind distribution exact gpu-bind gpus-per-task ntasks open-mode overcommit overlap "
        "task-epilog task-prolog wait",
        {"chdir": "SLURM_REMOTE_CWD", "cpus-per-task": "SRUN_CPUS_PER_TASK",
         "error": "SLURM_STDERRMODE", "export": "SLURM_EXPORT_ENV", "input": "SLURM_STDINMODE",
         "kill-on-bad-exit": "SLURM_KILL_BAD_EXIT", "label": "SLURM_LABELIO",
         "output": "SLURM_STDOUTMODE", "time": "SLURM_TIMELIMIT"}),
}

# Few scripts use these options. The Slurm of site.sh accepts all of them.
RARE = {
    "sbatch": """
        account=lab begin=now comment=text constraint=fast contiguous cores-per-socket=1
        distribution=block distribution=cyclic export-file=/dev/null get-user-env
        gres-flags=disable-binding hint=nomultithread kill-on-invalid-dep=yes mail-type=END
        mem-bind=none nice=5 no-kill nodelist=head nodes=1 nodes=1-2 ntasks-per-core=1
        oversubscribe partition=main prefer=fast profile=none propagate=NONE spread-job switches=1
        threads-per-core=1 time-min=2 tmp=0 use-min-nodes wait-all-nodes=1 wckey=key""".split(),
    "srun": """
        cpu-bind=none disable-status distribution=block distribution=cyclic epilog=/bin/true
        gres-flags=disable-binding hint=nomultithread job-name=step mem=50M mem-bind=none mpi=none
        nodelist=head nodes=1 ntasks-per-core=1 overcommit preserve-env prolog=/bin/true
        propagate=NONE quiet quit-on-interrupt task-epilog=/bin/true task-prolog=/bin/true
        threads-per-core=1 time=5 unbuffered wait=30""".split(),
}


class Dice(random.Random):
    """Draws the choices of one script, and collects the names of its options."""

    def __init__(self, seed):
        super().__init__(seed)
        self.names = set()

    def chance(self, percent):
        return self.random() * 100 < percent

    def one(self, *choices):
        return self.choice(choices)

    def maybe(self, percent, *choices):
        """Returns a list with one of the choices, or an empty list."""
        return [self.choice(choices)] if self.chance(percent) else []

    def spell(self, option):
        name, _, value = option.partition("=")
        self.names.add(f"--{name}")
        if "$" in value:
            value = f'"{value}"'
        elif value:
            value = shlex.quote(value)
        if name in LETTERS and self.chance(50):
            self.names.add(f"-{LETTERS[name]}")
            return f"-{LETTERS[name]}{value and self.one('', ' ')}{value}"
        return f"--{name}{value and '='}{value}"

    def command(self, program, options, percent_in_variables):
        """Returns the program with its options, some of them as variables in front of it."""
        words = [program]
        for option in options:
            name, _, value = option.partition("=")
            variable = VARIABLES[program].get(name)
            if variable and self.chance(percent_in_variables):
                self.names |= {variable, f"--{name}"}
                value = value or ("exclusive" if name == "exclusive" else "1")
                words.insert(0, f"{variable}={shlex.quote(value)}")
            else:
                words.append(self.spell(option))
        return " ".join(words)
