#!/usr/bin/env python3
"""Runs seeded pipelines through edits and kills, and compares them with runs in a clean folder.

A seed repeats the pipeline, the edits and the faults, but real processes vary in their timing.
The seeds from 2000000000 on draw several settings and two copies of the project instead.
"""
import argparse
import concurrent.futures
import itertools
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import traceback

import copies_story
import pipeline_story
import stories
import team_pipeline


def kind_of(seed):
    if seed >= copies_story.FIRST_SEED:
        return copies_story.Story
    return pipeline_story.Story if seed < stories.FIRST_TEAM_SEED else team_pipeline.Story


def passes(seed, options):
    home = pathlib.Path(tempfile.mkdtemp(prefix=f"fanmill-pipeline-{seed}-"))
    story = kind_of(seed)(seed, home, options)
    start = time.monotonic()
    try:
        story.play()
    except (AssertionError, OSError, subprocess.TimeoutExpired):
        print("\n".join([*story.transcript, traceback.format_exc(),
                         f"# seed {seed} FAILED; its files are in {home}"]), flush=True)
        return False
    shutil.rmtree(home)
    if options.verbose:
        print("\n".join(story.transcript))
    print(f"# seed {seed} passed in {time.monotonic() - start:.1f} s", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=pathlib.Path,
                        default=stories.HERE.parents[1] / "build" / "bin",
                        help="the folder of fanmill (default: build/bin)")
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--count", type=int, default=1, help="run so many seeds (default: 1)")
    parser.add_argument("--minutes", type=float, default=0, help="run further seeds for so long")
    parser.add_argument("--jobs", type=int, default=3, help="seeds at a time (default: 3)")
    parser.add_argument("--verbose", action="store_true", help="also print the steps of a success")
    options = parser.parse_args()
    options.has_namespaces = stories.has_namespaces()
    seeds = itertools.count(options.seed)
    end = time.monotonic() + 60 * options.minutes

    def is_due(seed):
        return seed < options.seed + options.count or time.monotonic() < end

    def work(_):
        return [passes(seed, options) for seed in itertools.takewhile(is_due, seeds)]

    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        outcomes = sum(pool.map(work, range(options.jobs)), [])
    print(f"# {sum(outcomes)} of {len(outcomes)} seeds passed")
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
