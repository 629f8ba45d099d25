#!/usr/bin/env python3
"""Checks that two builds print the same help, manual pages, completions and errors of usage.

    same_texts.py BUILD OTHER_BUILD
"""
import difflib
import os
import re
import subprocess
import sys

DAEMONS = ["controller", "ventilator", "sink", "worker", "relay"]
# Each wrong command line contains this option, so that none of them starts any work.
UNKNOWN = "--no-such-option"


def answer(build, words, variables=None):
    done = subprocess.run([os.path.join(build, "bin", words[0]), *words[1:]], timeout=60,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                          env={"HOME": "/nowhere", **(variables or {})})
    text = f"exit code {done.returncode}\nstdout:\n{done.stdout}stderr:\n{done.stderr}"
    return re.sub(r"\+git\d+\.[0-9a-f]+", "", text)


def cases_of(build, command):
    """Yields the words and the variables of each case."""
    for words in (["--help"], ["-h", UNKNOWN], ["--man-page"], ["--version"], [UNKNOWN],
                  ["-Z"], ["--help=no"], [UNKNOWN + "=1"], ["--hel"]):
        yield command + words, None
    text = answer(build, command + ["--help"])
    for variable in re.findall(r"environment:\s+(\w+)", text):
        yield command + [UNKNOWN], {variable: "wrong"}
    options = re.findall(r"^ +(?:-\w, )*(--[a-z-]+)( [^ \n]+)?", text, re.MULTILINE)
    right = [[name, "1"] if value else [name] for name, value in options if name != "--help"]
    for (name, *value), following in zip(right, right[1:] + right[:1]):
        start = command + [UNKNOWN, name]
        yield start, None
        yield start + value + [name] + value, None
        yield start + value + following, None
        yield command + [UNKNOWN, name + "=wrong"], None
        if value:
            yield start + [""], None


def all_cases(build):
    for words in ([], ["wrong"], ["list", "wrong"], ["wait"], ["wait", "0"], ["wait", "--", "x"],
                  ["--completion", "bash"], ["--completion", "zsh"]):
        yield ["fanmill"] + words, None
    names = re.findall(r"^  ([a-z][a-z-]*)  +[A-Z]", answer(build, ["fanmill", "--help"]),
                       re.MULTILINE)
    assert "run" in names, "fanmill --help lists no commands"
    for command in [[]] + [[name] for name in names]:
        yield from cases_of(build, ["fanmill"] + command)
    for daemon in DAEMONS:
        yield from cases_of(build, ["fanmill-" + daemon])


def main():
    build, other = sys.argv[1:]
    cases = list(all_cases(build))
    failed = 0
    for words, variables in cases:
        first, second = answer(build, words, variables), answer(other, words, variables)
        if first != second:
            failed += 1
            print(words, variables or "")
            print(*difflib.unified_diff(first.splitlines(), second.splitlines(), build, other, n=0,
                                        lineterm=""), sep="\n")
    print(f"{len(cases) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
