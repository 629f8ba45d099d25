#!/usr/bin/env python3
"""Prints "skipped: TEST: REASON" for each skip in a report of ctest --output-junit.

    skips.py REPORT
"""
import re
import sys
from xml.etree import ElementTree

NO_REASON = "no reason given"
# The first pattern fits our scripts, and the others fit GoogleTest.
PATTERNS = (r"^skipped: ?(.*)", r":\d+: Skipped\n((?!\[).*|)", r"YOU HAVE (\d+ DISABLED TESTS?)")


def reasons_of(test: ElementTree.Element) -> list[str]:
    output = test.findtext("system-out", "")
    reasons = {reason.strip() or NO_REASON
               for pattern in PATTERNS for reason in re.findall(pattern, output, re.M)}
    has_skip = test.get("status") not in ("run", "fail") or "[  SKIPPED ]" in output
    return sorted(reasons) or ([NO_REASON] if has_skip else [])


if __name__ == "__main__":
    for test in ElementTree.parse(sys.argv[1]).iter("testcase"):
        for reason in reasons_of(test):
            print(f"skipped: {test.get('name')}: {reason}")
