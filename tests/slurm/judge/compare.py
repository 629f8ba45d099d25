#!/usr/bin/env python3
"""Runs job scripts on a real Slurm and on Fanmill, and compares all that they leave behind.

run.sh starts this program. Each script runs as the file `job` in an empty folder. The result has
the output and exit code of the submission, and the name, mode and content of each file. Files
whose names start with a dot do not count. A script may have these comments:

  # Run: COMMAND    a line of bash that replaces `sbatch --wait job` (repeatable)
  # Expect: TEXT    a line of Slurm's result, so that two equal failures do not pass (repeatable)

The comparison replaces job ids and the folder's path, and drops the lines of KNOWN_DIFFERENCES.
"""
import concurrent.futures
import difflib
import os
import pathlib
import re
import subprocess
import sys

KNOWN_DIFFERENCES = {
    "Slurm's daemon and srun write their own messages into the job's output":
        r"(slurmstepd[\w-]*|srun): .*",
    "The cluster, its partition and its configuration have other names":
        r"SLURM_(CLUSTER_NAME|JOB_PARTITION|CONF)=.*",
    "Only Slurm sets the variables of its own machinery":
        r"SLURM_(NODE_ALIASES|PRIO_PROCESS|TOPOLOGY_ADDR\w*|WORKING_CLUSTER)=.*",
    "Only Fanmill sets OMP_NUM_THREADS":
        r"OMP_NUM_THREADS=\d+",
    "Only Slurm reports the exit code of a trap after a cancel or a time limit":
        r"code of the trap: .*",
}
# The lines of "Run:" may call these functions, and jobs in bash may call the first.
FUNCTIONS = """
await() { until "$@"; do sleep 0.2; done; }
export -f await
has_ended() { [ -z "$(squeue --noheader --jobs="$1")" ]; }
outcome() {
  await has_ended "$1"
  scontrol show job "$1" | grep -Eo '\\b(JobState|ExitCode)=[^ ]*' | xargs
}
"""
LIMIT_S = 300  # for one script, with its time in the queue
SCRIPTS_AT_ONCE = 6  # on each system
JOBS_MAX = 1000
ELEMENT_IDS = range(2**31, 2**32 - 2)  # The next number is the value of %a outside an array.


def main():
    scripts = [pathlib.Path(name) for name in sys.argv[1:]]
    # The time limit takes over a minute, so its script starts first.
    scripts.sort(key=lambda script: script.stem != "time_limit")
    common = {name: os.environ[name] for name in ("HOME", "USER", "LOGNAME", "PATH")}
    subprocess.run("fanmill up --slots 8 --memory 16G --offer gpu=0,1 --tag fast".split(),
                   env=common, check=True)
    # Without SLURM_CONF, a job of Fanmill fails if it calls a real command of Slurm.
    slurm = System("slurm", [], common | {"SLURM_CONF": os.environ["SLURM_CONF"]})
    fanmill = System("fanmill", ["fanmill", "as-slurm"], common)
    passed = sum(map(judge, scripts, slurm.run_all(scripts), fanmill.run_all(scripts)))
    print(f"{passed} of {len(scripts)} scripts gave the same results. Known differences:")
    for difference in KNOWN_DIFFERENCES:
        print(f"- {difference}.")
    sys.exit(passed != len(scripts))


class System:
    def __init__(self, name, prefix, environment):
        self.folder = pathlib.Path(name).resolve()
        self.prefix = prefix
        self.environment = environment
        first = int(subprocess.check_output(
            prefix + "sbatch --parsable --output /dev/null --wrap true".split(), env=environment))
        self.ids = range(first, first + JOBS_MAX)

    def run_all(self, scripts):
        return concurrent.futures.ThreadPoolExecutor(SCRIPTS_AT_ONCE).map(self.run, scripts)

    def run(self, script):
        """Returns the lines of the script's result."""
        folder = self.folder / script.stem
        folder.mkdir(parents=True)
        (folder / "job").write_bytes(script.read_bytes())
        commands = "\n".join(comments(script, "Run")) or "sbatch --wait job"
        done = subprocess.run(
            ["timeout", str(LIMIT_S), *self.prefix, "bash", "-c", FUNCTIONS + commands],
            cwd=folder, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        parts = [b"== exit code %d\n%s" % (done.returncode, done.stdout)]
        for path in folder.rglob("[!.]*"):
            if path.is_file() and path != folder / "job":
                parts.append(b"== file %s\n== mode %o\n%s" % (
                    bytes(path.relative_to(folder)), path.stat().st_mode, path.read_bytes()))
        return sum(sorted(self.normalise(part, folder) for part in parts), [])

    def normalise(self, data, folder):
        text = data.decode(errors="backslashreplace").replace(str(folder), "FOLDER")
        text = re.sub(r"\d+", lambda found: "ID" if self.is_id(int(found[0])) else found[0], text)
        return [line for line in text.split("\n")
                if not any(re.fullmatch(known, line) for known in KNOWN_DIFFERENCES.values())]

    def is_id(self, number):
        return number in self.ids or number in ELEMENT_IDS


def judge(script, theirs, ours):
    """Prints the verdict. Returns True if the script has passed."""
    findings = list(difflib.unified_diff(theirs, ours, "Slurm", "Fanmill", lineterm=""))
    missing = [line for line in comments(script, "Expect") if line not in theirs]
    if missing:
        findings += [f"Slurm's result lacks the lines {missing}:", *theirs]
    print(f"{'FAILED' if findings else 'ok'}: {script.stem}", *findings, sep="\n  ", flush=True)
    return not findings


def comments(script, key):
    return re.findall(f"^# {key}: (.*)", script.read_text(errors="replace"), re.M)


if __name__ == "__main__":
    main()
