#!/usr/bin/env python3
"""Runs the benchmarks, and prints the tables of docs/PERFORMANCE.md and docs/performance/. A whole
run takes about 75 minutes on two cores, and needs an idle machine.

The results file gets the whole output after each table. A whole run starts that file empty. --only
measures some tables and keeps the others, so it can finish an interrupted run. If a benchmark
fails, its table shows that, the others still run, and the exit code is 1. layout.py lists the
benchmarks, and headlines.py the figures of the overview.
"""
import argparse
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from typing import Any

import headlines
import layout
import machine
import ring
import rows

BUSY_CORES_MAX = 0.2
HARDWARE = ("processor", "memory", "system")  # A table that differs in these names its own.
STOP_GRACE_S = 60  # a script may have to stop a thousand workers

Record = dict[str, Any]
Pages = dict[pathlib.Path, str]


def log(text: str) -> None:
    print(f"tables.py: {text}", file=sys.stderr, flush=True)


def is_idle() -> bool:
    """Returns true if the machine becomes idle within five seconds."""
    return any(machine.busy_cores() <= BUSY_CORES_MAX for _ in range(10))


def arguments(line: str, bin_dir: str, folder: str) -> list[str]:
    words = [folder if word == "DIR" else
             word.replace("build/bin", bin_dir).replace("build/python", bin_dir + "/../python")
             for word in shlex.split(line)]
    return ["env", *words] + ([] if line.startswith("build/") else ["--bin", bin_dir])


def wait(process: "subprocess.Popen[str]", command: layout.Command, stdout: pathlib.Path) -> str:
    """Returns what has gone wrong, or nothing."""
    limit_s = 3 * command.seconds + 60
    give_up = time.monotonic() + limit_s
    while process.poll() is None:
        if command.rows_max and stdout.read_text().count("\n") >= command.rows_max + 2:
            return ""
        if time.monotonic() > give_up:
            return f"did not end within {limit_s} s"
        time.sleep(0.25)
    return f"failed with exit code {process.returncode}" if process.returncode else ""


def run(command: layout.Command, quick: bool, bin_dir: str) -> Record:
    line = command.quick if quick else command.line
    began = time.monotonic()
    with tempfile.TemporaryDirectory(dir=machine.FOLDER, ignore_cleanup_errors=True) as folder:
        stdout = pathlib.Path(folder, "stdout")
        variables = {name: value for name, value in os.environ.items()
                     if not name.startswith("FANMILL_")} | {"TMPDIR": folder}
        with (stdout.open("w") as file,
              ring.process_group(arguments(line, bin_dir, folder), STOP_GRACE_S, cwd=ring.ROOT,
                                 env=variables, stdin=subprocess.DEVNULL, stdout=file) as process):
            problem = wait(process, command, stdout)
        output = stdout.read_text().splitlines()
    seconds = round(time.monotonic() - began)
    log(f"{line}: {problem or 'done'}, after {seconds} s")
    return {"command": line, "seconds": seconds, "problem": problem, "output": output}


def save(results: Record, path: pathlib.Path) -> None:
    path.write_text(json.dumps(results, indent=1) + "\n")


def measure(args: argparse.Namespace) -> Record:
    if not (args.quick or args.force or is_idle()):
        sys.exit("tables.py: the machine is not idle; stop its other work, or pass --force")
    here = machine.describe(args.bin)
    results: Record = {"machine": here, "tables": {}}
    if args.only and args.results.exists():
        results = json.loads(args.results.read_text())
    other = "; ".join(here[key] for key in HARDWARE if here[key] != results["machine"][key])
    for name in args.only or layout.TABLES:
        if not args.quick:
            os.sync()  # the writes of the last benchmark must not slow down this one
        table = {"program": here["program"], "quick": args.quick, "idle": args.quick or is_idle()}
        if other:
            table["other_machine"] = other
        if not table["idle"]:
            log(f"the machine is not idle before the table {name}")
        table["runs"] = [run(command, args.quick, args.bin) for command in layout.TABLES[name]]
        results["tables"][name] = table
        save(results, args.results)
    return results


def render_table(name: str, results: Record) -> str:
    table = results["tables"].get(name)
    if not table:
        return "**Not measured.**"
    grids: list[rows.Grid] = []
    notes = []
    for command, record in zip(layout.TABLES[name], table["runs"]):
        shaped = [grid for grid in command.shape(rows.parse("\n".join(record["output"])))
                  if grid[1:]]
        if record["problem"] or not shaped:
            notes.append(f"**`{record['command']}` {record['problem'] or 'printed no figure'}.**")
        for grid in shaped:
            if grids and grids[-1][0] == grid[0]:
                grids[-1] += grid[1:]
            else:
                grids.append(grid)
    if table["quick"]:
        notes.append("**These figures come from `--quick`, and mean nothing.**")
    if not table["idle"]:
        notes.append("**The machine was not idle.**")
    if table["program"] != results["machine"]["program"]:
        notes.append(f"This table comes from {table['program']}.")
    if "other_machine" in table:
        notes.append(f"This table was measured on another machine: {table['other_machine']}.")
    commands = "; ".join(f"`{record['command']}`" for record in table["runs"])
    return "\n\n".join([*map(rows.text, grids), f"Method: {commands}", *notes])


def render_headlines(texts: dict[str, str], results: Record) -> str:
    parts = [rows.text(headlines.grid({name: rows.parse(text) for name, text in texts.items()}))]
    sources = [results["tables"].get(line.table) for line in headlines.HEADLINES]
    if any(table and (table["quick"] or not table["idle"]) for table in sources):
        parts.append("**Some of these figures come from `--quick` or from a busy machine.**")
    return "\n\n".join(parts)


def render(results: Record) -> dict[str, str]:
    """Returns the text for each pair of markers."""
    hardware = "\n".join(f"- {name.capitalize()}: {value}"
                         for name, value in results["machine"].items())
    texts = {name: render_table(name, results) for name in layout.TABLES}
    return {"headlines": render_headlines(texts, results), "machine": hardware} | texts


def read_pages() -> Pages:
    docs = pathlib.Path(ring.ROOT, "docs")
    paths = [docs / "PERFORMANCE.md", *sorted(docs.glob("performance/*.md"))]
    return {path: path.read_text() for path in paths}


def replace(pages: Pages, texts: dict[str, str]) -> Pages:
    """Returns the pages with each text between its markers."""
    pages = dict(pages)
    for name, text in texts.items():
        places = [(path, found) for path, page in pages.items()
                  if (found := re.search(f"(?s)<!--{name}-->(.*)<!--/{name}-->", page))]
        if not places:
            sys.exit(f"tables.py: no page has the markers <!--{name}--> and <!--/{name}-->; "
                     "add them, and run this again with --recorded --write")
        for path, found in places:
            pages[path] = f"{found.string[:found.start(1)]}\n\n{text}\n\n" \
                          f"{found.string[found.end(1):]}"
    return pages


def main() -> None:
    root = pathlib.Path(ring.ROOT)
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", nargs="+", choices=layout.TABLES, metavar="TABLE",
                        help="measure only these tables: " + ", ".join(layout.TABLES))
    choice.add_argument("--recorded", action="store_true",
                        help="measure nothing, and format the results file again")
    parser.add_argument("--write", action="store_true",
                        help="also replace the tables in the pages that have their markers")
    parser.add_argument("--quick", action="store_true",
                        help="use tiny sizes, to check that the benchmarks run")
    parser.add_argument("--force", action="store_true", help="run even if the machine is not idle")
    parser.add_argument("--results", type=pathlib.Path, default=root / "bench/tables.json",
                        metavar="FILE", help="the results file (default: bench/tables.json)")
    parser.add_argument("--bin", default=root / "build/bin", metavar="DIR",
                        help="folder of the programs, with python/ beside it (default: build/bin)")
    args = parser.parse_args()
    args.bin = os.path.abspath(args.bin)
    if not args.recorded and not os.path.exists(args.bin + "/recovery_bench"):
        sys.exit(f"tables.py: {args.bin} lacks the benchmarks; run ./test, and then: "
                 "cmake --build build --target benchmarks")
    # A background job ignores SIGINT. A benchmark that inherits this cannot clean up.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    results = json.loads(args.results.read_text()) if args.recorded else measure(args)
    texts = render(results)
    print("\n\n".join(f"## {name}\n\n{texts[name]}" for name in args.only or texts))
    if args.write:
        for path, page in replace(read_pages(), texts).items():
            path.write_text(page)
    if any(record["problem"] for name in args.only or results["tables"]
           for record in results["tables"][name]["runs"]):
        sys.exit(1)


if __name__ == "__main__":
    main()
