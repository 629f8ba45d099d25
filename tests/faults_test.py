"""Checks that each fault of docs/FAULTS.md names tests that exist."""
import re
import unittest

from support import harness
from support.harness import ROOT

FAULTS_MIN = 48


def tests_in(root):
    """All that a row may name: "Suite.Test", a Python "Class.test_x", a line of required.txt."""
    names = set()
    for file in root.glob("tests/**/*.cc"):
        text = file.read_text()
        names |= {f"{suite}.{test}" for suite, test in
                  re.findall(r"^TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\s*\)", text, re.M)}
    for file in root.glob("tests/**/*.py"):
        suite = ""
        for line in file.read_text().splitlines():
            if found := re.match(r"class (\w+)\(", line):
                suite = found.group(1)
            elif found := re.match(r"\s+(?:async )?def (test_\w+)\(", line):
                names.add(f"{suite}.{found.group(1)}")
    for file in root.glob("tests/sim/required*.txt"):
        names |= set(file.read_text().split("\n"))
    return names


def faults_in(text):
    """Returns the fault and the names of its tests for each row of the tables."""
    rows = []
    for line in text.splitlines():
        if line.startswith("| ") and line != "| fault | guarantee | tests |":
            fault, _, tests = line.strip("| ").split(" |")
            rows.append((fault, re.findall(r"`(\w+(?:\.\w+)+)`", tests)))
    return rows


def wrong_with(rows, names):
    wrong = [f"only {len(rows)} faults have a row"] if len(rows) < FAULTS_MIN else []
    for fault, tests in rows:
        if not tests:
            wrong.append(f"{fault}: the row names no test")
        wrong += [f"{fault}: {test} does not exist" for test in tests if test not in names]
    return wrong


class Faults(unittest.TestCase):
    def test_a_false_table_fails(self):
        rows = faults_in("| a | b | `Missing.Test` |\n| c | d | none |")
        self.assertEqual(len(wrong_with(rows, {"Other.Test"})), 3)

    def test_each_fault_names_tests_that_exist(self):
        rows = faults_in((ROOT / "docs/FAULTS.md").read_text())
        self.assertEqual(wrong_with(rows, tests_in(ROOT)), [])


if __name__ == "__main__":
    harness.main()
