#!/usr/bin/env python3
"""Runs seeded stories of a user with the real programs. Prints a failing story as a script."""
import argparse
import concurrent.futures
import itertools
import os
import pathlib
import subprocess
import sys
import tempfile
import time

import story
import team_story

HERE = pathlib.Path(__file__).resolve().parent
SKIPPED = 77
FIRST_TEAM_SEED = 1_000_000_000


def draw(seed):
    return story.draw(seed) if seed < FIRST_TEAM_SEED else team_story.draw(seed)


def play(script, programs):
    # Another python3 may be a slow wrapper, as with pyenv.
    path = f"{programs}:{os.path.dirname(sys.executable)}:{os.environ['PATH']}"
    with tempfile.NamedTemporaryFile("w", suffix=".sh") as file:
        file.write(script)
        file.flush()
        return subprocess.run(["bash", file.name], text=True, errors="replace",
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env={**os.environ, "PATH": path})


def passes(seed, options):
    drawn = draw(seed)
    script = drawn.write()
    start = time.monotonic()
    done = play(script, options.programs.resolve())
    text = (f"# seed {seed} {'FAILED' if done.returncode else 'passed'} in "
            f"{time.monotonic() - start:.1f} s: {'; '.join(drawn.traits)}\n")
    if done.returncode:
        text += "" if options.brief else script
        text += "".join(f"#   {line}\n" for line in done.stdout.splitlines()[-30:])
    print(text, end="", flush=True)
    return done.returncode == 0


def has_namespaces():
    as_root = ["--map-root-user"] if os.geteuid() else []
    return subprocess.run(["unshare", *as_root, "--mount-proc", "--uts", "--net", "--pid", "--fork",
                           "mount", "-t", "tmpfs", "none", "/tmp"]).returncode == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=pathlib.Path, default=HERE.parents[1] / "build" / "bin",
                        help="the folder of fanmill (default: build/bin)")
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--count", type=int, default=1, help="run so many seeds (default: 1)")
    parser.add_argument("--minutes", type=float, default=0, help="run further seeds for so long")
    parser.add_argument("--jobs", type=int, default=3, help="stories at a time (default: 3)")
    parser.add_argument("--brief", action="store_true", help="print no script after a failure")
    parser.add_argument("--script", action="store_true", help="only print the seed's script")
    options = parser.parse_args()
    if options.script:
        print(draw(options.seed).write(), end="")
        return 0
    if not has_namespaces():
        print("skipped: the stories need namespaces for mounts, processes and the network")
        return SKIPPED
    seeds = itertools.count(options.seed)
    end = time.monotonic() + 60 * options.minutes

    def is_due(seed):
        return seed < options.seed + options.count or time.monotonic() < end

    def work(_):
        return [passes(seed, options) for seed in itertools.takewhile(is_due, seeds)]

    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        outcomes = sum(pool.map(work, range(options.jobs)), [])
    print(f"# {sum(outcomes)} of {len(outcomes)} stories passed")
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
