#!/usr/bin/python3
"""Injects faults into real clusters, and checks that the report names their causes. It needs root,
two idle CPUs, and the targets slow_link and slow_sync.

The real delay is the time of `submit --wait`, less that of the same batch without the faults. A
case counts only if each of its faults costs at least a second and 15 % of that time.
"""
import argparse
import concurrent.futures
import dataclasses
import fnmatch
import json
import pathlib
import statistics
import time
from collections.abc import Iterator
from typing import Any

import cause_cases
import cause_rig
import link_rig
import rows
import sharing_cost
from cause_cases import Batch, Case, Fault

HEADER = ["case", "faults", "batch", "expected", "findings", "real delay, s", "verdict"]
TOTALS = ["what", "result"]
PARTS = {"fixed": "fixed cases: the first finding is the injected cause",
         "drawn": "drawn cases: the first finding is the injected cause",
         "pairs": "two causes at once are both named",
         "healthy": "healthy batches without any finding"}
DELAY_S_MIN, DELAY_SHARE_MIN = 1, 0.15
START_GAP_S = 1  # Clusters that start together would compete for the CPUs.
RIGHT, WRONG, TOO_WEAK = "right", "**wrong**", "too weak"
Outcomes = dict[Case, dict[str, Any]]


def run_all(cases: list[Case], args: argparse.Namespace) -> Iterator[tuple[Case, Outcomes]]:
    """Runs the sleeping batches side by side, and then each computing one alone."""
    def apart(run: Case) -> Any:
        keep = ["--keep", str(args.keep.resolve())] if args.keep else []
        return link_rig.apart(args.bin, json.dumps(dataclasses.asdict(run)), *keep)

    with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
        sleeping: dict[Case, concurrent.futures.Future[Any]] = {}
        for run in (run for case in cases for run in case.runs() if not run.batch.computes):
            sleeping[run] = pool.submit(apart, run)
            time.sleep(START_GAP_S)
    for case in cases:
        try:
            yield case, {run: sleeping[run].result() if run in sleeping else apart(run)
                         for run in case.runs()}
        except SystemExit:  # The run has printed its error, and the other cases still count.
            yield case, {}


def delay_s(case: Case, outcomes: Outcomes, *faults: Fault) -> float:
    return float(outcomes[case]["waited_s"] - outcomes[case.without(*faults)]["waited_s"])


def finding_for(fault: Fault, batch: Batch, findings: list[Any]) -> Any:
    host = f"h{batch.hosts - 1}" if fault.kind in cause_cases.ON_LAST_HOST else ""
    return next((each for each in findings
                 if each["cause"] == fault.cause and host in each["where"]), None)


def judge(case: Case, outcomes: Outcomes) -> str:
    findings = outcomes[case]["findings"]
    if not case.faults:
        return WRONG if findings else RIGHT
    least_s = max(DELAY_S_MIN, DELAY_SHARE_MIN * outcomes[case]["waited_s"])
    if any(delay_s(case, outcomes, fault) < least_s for fault in case.faults):
        return TOO_WEAK
    named = findings[:1] if len(case.faults) == 1 else findings
    return RIGHT if all(finding_for(fault, case.batch, named) for fault in case.faults) else WRONG


def error_of(case: Case, outcomes: Outcomes) -> float:
    """Returns the relative error of lost_s, for a case with one fault. No finding counts as 0 s."""
    finding = finding_for(case.faults[0], case.batch, outcomes[case]["findings"])
    lost_s: float = finding["lost_s"] if finding else 0
    return abs(lost_s / delay_s(case, outcomes, *case.faults) - 1)


def show(case: Case, outcomes: Outcomes, verdict: str) -> None:
    findings = [f"{each['cause']} ({each['where']}) {each['lost_s']:.1f} s" +
                ("" if case.faults else f": {each['text']}")
                for each in outcomes.get(case, {}).get("findings", [])]
    delay = f"{delay_s(case, outcomes, *case.faults):.1f}" if case.faults and outcomes else ""
    rows.show(HEADER, case.name, "; ".join(map(str, case.faults)), str(case.batch),
              ", ".join(fault.cause for fault in case.faults), "; ".join(findings), delay, verdict)


def measure(args: argparse.Namespace) -> bool:
    """Prints the cases and the totals. Returns false if a run has failed."""
    cases = {"fixed": cause_cases.fixed(), "drawn": cause_cases.drawn(args.seed),
             "pairs": cause_cases.pairs(args.seed), "healthy": cause_cases.healthy(args.seed)}
    part_of = {case: part for part in args.only for case in cases.get(part, [])
               if any(fnmatch.fnmatch(case.name, pattern) for pattern in args.cases)
               and args.tasks in (None, "compute" if case.batch.computes else "sleep")}
    verdicts: dict[str, list[str]] = {part: [] for part in part_of.values()}
    errors = []
    for case, outcomes in run_all(list(part_of), args):
        verdict = judge(case, outcomes) if outcomes else rows.FAILED
        show(case, outcomes, verdict)
        verdicts[part_of[case]].append(verdict)
        if len(case.faults) == 1 and verdict in (RIGHT, WRONG):
            errors.append(error_of(case, outcomes))
    for part, given in verdicts.items():
        weak = given.count(TOO_WEAK)
        rows.show(TOTALS, PARTS[part], f"{given.count(RIGHT)} of {len(given) - weak}" +
                  (f" (and {weak} {TOO_WEAK})" if weak else ""))
    if errors:
        rows.show(TOTALS, "the error of `lost_s` against the real delay, in the median",
                  f"{100 * statistics.median(errors):.0f} %")
    return not any(rows.FAILED in given for given in verdicts.values())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=[*PARTS, "cost"], default=[*PARTS, "cost"],
                        help="run only these parts")
    parser.add_argument("--cases", nargs="+", default=["*"], metavar="PATTERN",
                        help="run only the cases with these names, such as sink or 'drawn-cut-*'")
    parser.add_argument("--tasks", choices=["sleep", "compute"],
                        help="run only the cases with such tasks")
    parser.add_argument("--seed", type=int, default=1, help="draw other cases (default: 1)")
    parser.add_argument("--jobs", type=int, default=16,
                        help="clusters with sleeping tasks at a time (default: 16)")
    parser.add_argument("--keep", type=pathlib.Path, metavar="DIR",
                        help="save each run's report, BatchReport and BatchDetails below DIR")
    parser.add_argument("--other", metavar="DIR",
                        help="folder of another build's programs; the part cost needs it")
    parser.add_argument("--runs", type=int, default=10,
                        help="pairs of runs for the cost (default: 10)")
    link_rig.add_options(parser)
    args = parser.parse_args()
    if args.inside:
        given = json.loads(args.inside[0])
        case = Case(given["name"], Batch(**given["batch"]),
                    tuple(Fault(**fault) for fault in given["faults"]))
        print(json.dumps(cause_rig.measure(case, args.keep)))
        return
    if args.only == ["cost"] and not args.other:
        parser.error("the part cost compares two builds; add --other")
    link_rig.require_root()
    is_complete = measure(args)
    if "cost" in args.only and args.other:
        for name in "no-op tasks", "`/bin/true`":
            sharing_cost.compare(name, str(args.bin), args.other, args.runs)
    if not is_complete:
        parser.exit(1, "causes.py: some cases failed to run\n")


if __name__ == "__main__":
    main()
