"""Runs the tools of the manual, and checks include/fanmill/tool.h.
    languages_test.py FANMILL CXX"""
import os
import pathlib
import pty
import re
import subprocess
import sys
import tempfile
import unittest

from support import harness
from support.harness import ROOT

FANMILL, CXX = sys.argv[1:3]
INTERPRETERS = {".py": sys.executable, ".sh": "bash", ".js": "node", ".pl": "perl"}
MOODY = r"""
#include <fanmill/tool.h>
int main() {
  std::printf("loading");
  std::fflush(stdout);
  return fanmill::Serve([](std::string_view value) {
    if (value == "fail") throw fanmill::Failed("why", 3);
    if (value == "throw") throw std::logic_error("oops");
    if (value == "hang") pause();
    std::puts("noise");
    return value;
  });
}
"""


class LanguagesTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def command_of(self, name, code):
        file = self.folder / name
        file.write_text(code)
        if file.suffix != ".cc":
            return [INTERPRETERS[file.suffix], file]
        subprocess.run([CXX, "-std=c++17", "-Wall", "-Wextra", "-Werror", "-pthread",
                        "-I", ROOT / "include", file, "-o", file.with_suffix("")], check=True)
        return [file.with_suffix("")]

    def test_each_tool_of_the_manual_works(self):
        pages = "docs/TOOLS.md", "docs/reference/tools.md"
        tools = re.findall(r"```\w+\n(?:#|//) (upper\.\w+)\n(.*?)```",
                           "".join((ROOT / page).read_text() for page in pages), re.S)
        self.assertEqual(len(tools), 5)
        values = ["one", "", " two\nlines \\ ", "5 €", "x" * 70000] + [f"v{i}" for i in range(500)]
        for name, code in tools:
            with self.subTest(name):
                run = subprocess.run(
                    [FANMILL, "run", "-k", "-0", "--tool", *self.command_of(name, code)],
                    input="\0".join(values), encoding="utf-8", capture_output=True,
                    env={**os.environ, "FANMILL_STATE": str(self.folder / "state")})
                self.assertEqual((run.returncode, run.stderr), (0, ""))
                self.assertEqual(run.stdout, "".join(value.upper() + "\n" for value in values))

    def test_the_header_keeps_the_contract(self):
        command = self.command_of("moody.cc", MOODY)
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe) as tool:
            tool.stdin.write(b"task a 1 more\nxtask b 4\nfailtask c 5\nthrowtask d 4\nhang")
            tool.stdin.flush()
            wanted = b"loading\nready 1\nok a 1\nxfail b 3 3\nwhyfail c 1 4\noops"
            answers = tool.stdout.read(len(wanted))  # while the last task runs
            tool.kill()
            self.assertEqual((answers, tool.stderr.read()), (wanted, b"noise\n"))
        for end in (ends := pty.openpty()):
            self.addCleanup(os.close, end)
        typed = subprocess.run(command, stdin=ends[1], capture_output=True, text=True)
        self.assertEqual(typed.returncode, 2)
        self.assertIn(f"fanmill run --tool {command[0]} :::", typed.stderr)


if __name__ == "__main__":
    harness.main(own_arguments=2)
