#!/usr/bin/env python3
"""Runs job scripts on a real Slurm and on Fanmill, and compares all that they leave behind.

run.sh starts this program. Each script runs as the file `job` in an empty folder. The result has
the output and exit code of the submission, and the name, mode and content of each file. Files
whose names start with a dot do not count. A script may have these comments:

  # Run: COMMAND    a line of bash that replaces `sbatch --wait job` (repeatable)
  # Expect: TEXT    a line of Slurm's result, so that two equal failures do not pass (repeatable)
  # Slow: REASON    starts the script before the others
  # Options: NAMES  the options of a drawn script; Fanmill may refuse them

The comparison replaces job ids and the folder's path, and drops the lines of KNOWN_DIFFERENCES.
A drawn script also passes if Fanmill names one of its options in an error and the job does not
complete. It proves nothing, and counts apart, if Slurm rejects one of its requests, or grants fewer
CPUs or GPUs than its manual promises.
"""
import argparse
import collections
import concurrent.futures
import difflib
import os
import pathlib
import random
import re
import subprocess
import sys

from draw import draw

KNOWN_DIFFERENCES = {
    "Slurm's daemon and srun write their own messages into the job's output":
        r"(\d+: )?slurmstepd[\w-]*: .*|srun: .*",
    "Fanmill reports a stop under its own name, where Slurm's daemon does":
        r"fanmill: error: \*\*\* JOB ID ON head CANCELLED AT \S+"
        r"( DUE TO (TIME LIMIT|JOB REQUEUE))? \*\*\*",
    "Only Fanmill's sbatch names an ignored option, or a predecessor that cannot succeed any more":
        r"fanmill: (--[a-z-]+ is ignored; .*"
        r"|batch \w+ was cancelled, because batch \w+ (failed|was cancelled))",
    "Only Fanmill's sbatch names a list of GPUs that the job does not get":
        r"fanmill: CUDA_VISIBLE_DEVICES is ignored, because .*",
    "The cluster, its partition and its configuration have other names":
        r"SLURM_(CLUSTER_NAME|JOB_PARTITION|CONF)=.*",
    "Only Slurm sets the variables of its own machinery":
        r"SLURM_(NODE_ALIASES|PRIO_PROCESS|TOPOLOGY_ADDR\w*|WORKING_CLUSTER|GET_USER_ENV"
        r"|JOB_CPUS_PER_NODE_PACK_GROUP_0|NTASKS_PER_TRES|SCRIPT_CONTEXT)=.*|SLURMD_TRES_BIND=.*",
    "Only Slurm describes how it places tasks on hosts, cores and memory banks":
        r"SLURM_(DISTRIBUTION|(CPU|MEM)_BIND(_LIST|_TYPE|_VERBOSE)?)=.*",
    "Only Slurm's srun sets the addresses and settings that its daemon needs":
        r"SLURM_(LAUNCH_NODE_IPADDR|SRUN_COMM_(HOST|PORT)|STEP_LAUNCHER_PORT|UMASK)=.*"
        r"|SLURM_LABELIO=1|SRUN_DEBUG=\d",
    "Only Fanmill makes CUDA number the GPUs as its worker does":
        r"CUDA_DEVICE_ORDER=PCI_BUS_ID",
    "Only Fanmill sets OMP_NUM_THREADS to a number of CPUs":
        r"OMP_NUM_THREADS=[1-8]",
    "Only Slurm reports the exit code of a trap after a cancel or a time limit":
        r"code of the trap: .*",
    "Only Slurm's scontrol names the signal that has ended a cancelled element":
        r"signal of the element: ExitCode=0:(0|15)",
}
# The lines of "Run:" may call these functions, and jobs in bash may call the first.
FUNCTIONS = """
await() { until "$@"; do sleep 0.2; done; }
export -f await
has_ended() { [ -z "$(squeue --noheader --jobs="$1")" ]; }
state() { scontrol show job "$1" | grep -Eo '\\b(JobState|ExitCode)=[^ ]*' | xargs; }
outcome() { await has_ended "$1"; state "$1"; }
"""
LIMIT_S = 280  # for one script, with its time in the queue; squeue forgets a job after 300 s
SCRIPTS_AT_ONCE = 8  # on each system
REJECTION = r"no job, code \d+|srun: (error: (Unable to create step|Invalid generic)|fatal:).*"
SHORTAGE = r"the job has only \d+ CPUs and \d+ GPUs"

Result = collections.namedtuple("Result", "lines all_lines")


def main():
    arguments = read_arguments()
    scripts = arguments.scripts or draw_scripts(arguments.seed, arguments.draw)
    scripts.sort(key=lambda script: not (comments(script, "Slow") or script.stem == "time_limit"))
    common = {name: os.environ[name] for name in ("HOME", "USER", "LOGNAME", "PATH")}
    # Without SLURM_CONF, a job of Fanmill fails if it calls a real command of Slurm.
    slurm = System("slurm", [], common | {"SLURM_CONF": os.environ["SLURM_CONF"]})
    if arguments.slurm_twice:
        other = System("again", [], slurm.environment)
    else:
        subprocess.run("fanmill up --slots 8 --memory 16G --offer gpu=0,1 --tag fast".split(),
                       env=common, check=True)
        other = System("fanmill", ["fanmill", "as-slurm"], common)
    verdicts = collections.Counter(
        map(judge, scripts, slurm.run_all(scripts), other.run_all(scripts)))
    print("Known differences:", *(f"- {reason}." for reason in KNOWN_DIFFERENCES), sep="\n")
    print(f"{len(scripts)} scripts:", ", ".join(
        f"{count} {verdict}" for verdict, count in verdicts.most_common()))
    sys.exit("FAILED" in verdicts)


def read_arguments():
    parser = argparse.ArgumentParser(prog="run.sh BUILD_DIR")
    parser.add_argument("scripts", nargs="*", type=pathlib.Path)
    parser.add_argument("--draw", type=int, default=0, metavar="COUNT")
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), metavar="FIRST")
    parser.add_argument("--slurm-twice", action="store_true")
    arguments = parser.parse_args()
    if bool(arguments.scripts) == (arguments.draw > 0):
        parser.error("name scripts, or give --draw a count from 1")
    return arguments


def draw_scripts(first, count):
    print(f"The seeds are {first} to {first + count - 1}.", flush=True)
    scripts = [pathlib.Path(f"seed-{seed}.sbatch") for seed in range(first, first + count)]
    for seed, script in enumerate(scripts, first):
        script.write_text(draw(seed))
    return scripts


class System:
    def __init__(self, name, prefix, environment):
        self.folder = pathlib.Path(name).resolve()
        self.prefix = prefix
        self.environment = environment
        self.known_ids = set()

    def run_all(self, scripts):
        return concurrent.futures.ThreadPoolExecutor(SCRIPTS_AT_ONCE).map(self.run, scripts)

    def run(self, script):
        folder = self.folder / script.stem
        folder.mkdir(parents=True)
        (folder / "job").write_bytes(script.read_bytes())
        commands = "\n".join(comments(script, "Run")) or "sbatch --wait job"
        older_ids = self.known_ids.copy()
        done = subprocess.run(
            ["timeout", str(LIMIT_S), *self.prefix, "bash", "-c", FUNCTIONS + commands],
            cwd=folder, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        parts = [b"== exit code %d\n%s" % (done.returncode, done.stdout)]
        for path in folder.rglob("[!.]*"):
            if path.is_file() and path != folder / "job":
                parts.append(b"== file %s\n== mode %o\n%s" % (
                    bytes(path.relative_to(folder)), path.stat().st_mode, path.read_bytes()))
        # The ids of older jobs do not count, because one of them may equal an ordinary number.
        ids = self.list_ids() - older_ids
        parts = [normalise(part, folder, ids) for part in parts]
        return Result(sum(sorted(map(without_known_differences, parts)), []), sum(parts, []))

    def list_ids(self):
        """Returns the ids of the recent jobs, arrays and elements."""
        listed = subprocess.check_output(
            [*self.prefix, "squeue", "--noheader", "--states=all", "--array", "--format=%A %F"],
            env=self.environment)
        ids = set(map(int, listed.split()))
        self.known_ids |= ids
        return ids


def normalise(data, folder, ids):
    text = data.decode(errors="backslashreplace").replace(str(folder), "FOLDER")
    text = re.sub(r"\d+", lambda found: "ID" if int(found[0]) in ids else found[0], text)
    return text.split("\n")


def without_known_differences(lines):
    return [line for line in lines
            if not any(re.fullmatch(known, line) for known in KNOWN_DIFFERENCES.values())]


def judge(script, theirs, ours):
    """Prints the verdict with its reasons, and returns it."""
    verdict, reasons = find_verdict(script, theirs, ours)
    if verdict == "FAILED":
        for seed in comments(script, "Seed"):
            reasons += ["The script:", *script.read_text().splitlines(),
                        f"To repeat it: tests/slurm/judge/run.sh build --draw 1 --seed {seed}"]
    print(f"{verdict}: {script.stem}", *reasons, sep="\n  ", flush=True)
    return verdict


def find_verdict(script, theirs, ours):
    missing = [line for line in comments(script, "Expect") if line not in theirs.lines]
    if missing:
        return "FAILED", [f"Slurm's result lacks the lines {missing}:", *theirs.lines]
    if comments(script, "Seed"):
        if "== exit code 124" in theirs.lines + ours.lines:
            return "FAILED", [f"It has not ended in {LIMIT_S} s.", *differences(theirs, ours)]
        if matching(REJECTION, theirs):
            verdict = "rejected by both" if theirs.lines == ours.lines else "rejected by Slurm"
            return verdict, matching(f"sbatch: error: .*|{REJECTION}", theirs)[:1]
        if matching(SHORTAGE, theirs) and not matching(SHORTAGE, ours):
            return "shorted by Slurm", matching(SHORTAGE, theirs)[:1]
    if theirs.lines == ours.lines:
        return "equal", []
    errors = refusals(script, ours)
    if errors and fails_loudly(ours):
        return "refused", errors[:1]
    return "FAILED", differences(theirs, ours) + errors


def differences(theirs, ours):
    return list(difflib.unified_diff(theirs.lines, ours.lines, "Slurm", "Fanmill", lineterm=""))


def refusals(script, result):
    """Returns the errors that name an option of the script."""
    names = " ".join(comments(script, "Options")).split()
    return [line for line in matching(r"(sbatch|srun): error: .*", result)
            if set(re.findall(r"[\w-]+", line)).intersection(names)]


def fails_loudly(result):
    """Returns True if sbatch has failed, or if each element that has an end state has failed."""
    states = matching(r"job( \d+)?: JobState=.*", result)
    return bool(matching(r"no job, code [1-9]\d*", result) or
                states and not any("=COMPLETED" in state for state in states))


def matching(pattern, result):
    return [line for line in result.all_lines if re.fullmatch(pattern, line)]


def comments(script, key):
    return re.findall(f"^# {key}: (.*)", script.read_text(errors="replace"), re.M)


if __name__ == "__main__":
    main()
