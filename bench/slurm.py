#!/usr/bin/env python3
"""Measures `fanmill as-slurm`.

  jobs    jobs of `true`, each with its own sbatch, from the first submission until squeue is empty.
          The peer is a real Slurm with its default scheduling. Both have one host with 8 slots.
  sbatch  the CPU time of one sbatch, against `fanmill exec --detach`; medians of turns
  squeue  the time to list held jobs, as one array and as single jobs; medians of five runs

The script needs root, and the Debian packages slurmctld, slurmd and slurm-client. It runs as an
ordinary user in the namespaces of tests/schedulers/slurm.sh. Each row has a new durable cluster.
"""
import argparse
import os
import pathlib
import resource
import shutil
import subprocess
import sys
import tempfile

import ring
import rows
from files import HEADER, Options, medians, output, seconds, show

SLOTS = 8  # as in slurm.sh
PROGRAMS = ("", "-controller", "-ventilator", "-sink", "-worker", "-relay")
AS_SLURM = "fanmill as-slurm"


def jobs(args: Options) -> None:
    def turn(prefix: str) -> float:
        folder = tempfile.mkdtemp(dir=".")
        elapsed = seconds(f"""cd {folder}; {prefix} bash -ec '
            for _ in $(seq {args.jobs}); do sbatch --wrap true; done
            while squeue -h | grep -c .; do sleep 0.1; done'""")
        expect(len(os.listdir(folder)), args.jobs, "output files")
        # Both systems list an ended job for only five minutes, so the check looks for other states.
        states = output(f"{prefix} squeue -h -t all -o %T").split()
        expect(states.count("COMPLETED"), len(states), "completed jobs")
        return elapsed

    show(f"{args.jobs:,} jobs of `true`", "s", turn(AS_SLURM), output("sbatch --version"), turn(""))


def sbatch(args: Options) -> None:
    pathlib.Path("job").write_text("#!/bin/sh\n#SBATCH --output=/dev/null\ntrue\n")
    program = output(f"{AS_SLURM} sh -c 'command -v sbatch'")
    own, peer = medians(args.jobs, lambda: [
        cpu_ms(program, "job"), cpu_ms("fanmill", "exec", "--detach", "true")])
    show("CPU time of `sbatch`", "ms", own, "`fanmill exec --detach`", peer)


def squeue(args: Options) -> None:
    held = "sbatch --hold --wrap true"
    for what, submit in (("elements", f"{AS_SLURM} {held} --array 1-{args.listed}"),
                         ("jobs", f"seq {args.listed} | {AS_SLURM} xargs -P 4 -n 1 {held} -J")):
        output(submit)
        elapsed, = medians(5, lambda: [seconds(f"{AS_SLURM} squeue -h >listed")])
        expect(int(output("wc -l <listed")), args.listed, "rows of squeue")
        rows.show(HEADER, f"`squeue` with {args.listed:,} {what}", f"{rows.rounded(elapsed)} s")
        if what == "elements":
            output(f"{AS_SLURM} bash -ec 'scancel --me; while squeue -h | grep -c .; do :; done'")


def cpu_ms(*command: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, check=True, stdin=subprocess.DEVNULL, capture_output=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return 1000 * (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)


def expect(found: int, wanted: int, what: str) -> None:
    if found != wanted:
        sys.exit(f"slurm.py: expected {wanted} {what}, but found {found}")


ROWS = {"jobs": jobs, "sbatch": sbatch, "squeue": squeue}


def measure(args: Options) -> None:
    for name in args.only:
        os.environ["FANMILL_STATE"] = tempfile.mkdtemp(dir=os.getcwd())
        output(f"fanmill up --slots {SLOTS}")
        ROWS[name](args)
        output("fanmill down --now")


def run_beside_slurm(args: Options) -> int:
    """Runs a copy of this script, because the ordinary user may have no access to the clone."""
    with tempfile.TemporaryDirectory(dir="/tmp") as copy:
        shutil.copytree(ring.ROOT + "/bench", copy + "/bench")
        for suffix in PROGRAMS:
            shutil.copy(f"{args.bin}/fanmill{suffix}", copy)
        output(f"chmod -R a+rX {copy}")
        return subprocess.call(
            [ring.ROOT + "/tests/schedulers/slurm.sh", copy, "env", f"PATH={copy}:/usr/bin:/bin",
             copy + "/bench/slurm.py", "--inside", *sys.argv[1:]],
            env=os.environ | {"BEFORE_SLURM": 'sed -i /^MaxJobCount=/d "$SLURM_CONF"'})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=ROWS, metavar="ROW", default=list(ROWS),
                        help="measure only these rows")
    parser.add_argument("--jobs", type=int, default=500, help="jobs to run (default: 500)")
    parser.add_argument("--listed", type=int, default=10_000, help="jobs to list (default: 10000)")
    parser.add_argument("--bin", default=ring.ROOT + "/build/bin", help="folder of the programs")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if min(args.jobs, args.listed) < 1:
        parser.error("--jobs and --listed must be at least 1")
    if args.inside:
        return measure(args)
    sys.exit(run_beside_slurm(args))


if __name__ == "__main__":
    main()
