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
int main(int count, char**) {
  const bool wishes = count > 1;
  std::printf("loading");
  std::fflush(stdout);
  return fanmill::Serve([](std::string_view value) {
    if (value == "fail") throw fanmill::Failed("why", 3);
    if (value == "throw") throw std::logic_error("oops");
    if (value == "hang") pause();
    if (value == "slow") usleep(150000);
    std::puts("noise");
    return value;
  }, {wishes, wishes, wishes});
}
"""
# Each of these two logs its slow tasks, which are slow until both slots have run one.
LOGGERS = {"logs.cc": r"""
#include <fanmill/tool.h>
#include <fstream>
int main() {
  return fanmill::Serve([](std::string_view value) {
    if (value == "quick") return value;
    std::ofstream("begun", std::ios::app) << std::string(value) + "\n";
    std::ofstream slot(std::getenv("FANMILL_SLOT"));
    if (access("1", F_OK) != 0 || access("2", F_OK) != 0) usleep(300000);
    return value;
  });
}
""", "logs.py": f"import sys; sys.path.insert(0, {str(ROOT / 'python')!r})" + r"""
import fanmill, os, time
def log(value):
    if value != b"quick":
        with open("begun", "ab") as begun, open(os.environ["FANMILL_SLOT"], "w"):
            begun.write(value + b"\n")
        if not (os.path.exists("1") and os.path.exists("2")):
            time.sleep(0.3)
fanmill.serve(log)
"""}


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

    def test_slow_tasks_after_quick_ones_spread_over_the_slots_and_begin_once(self) -> None:
        quick, slow = ["quick"] * 30_000, [str(number) for number in range(20)]
        for name, code in LOGGERS.items():
            with self.subTest(name), tempfile.TemporaryDirectory() as folder:
                subprocess.run([FANMILL, "run", "-j2", "--tool", *self.command_of(name, code)],
                               input="\n".join(quick + slow + quick), text=True, check=True,
                               stdout=subprocess.DEVNULL, cwd=folder,
                               env={**os.environ, "FANMILL_STATE": str(self.folder / "state")})
                self.assertCountEqual(os.listdir(folder), ["1", "2", "begun"])
                self.assertCountEqual(pathlib.Path(folder, "begun").read_text().split(), slow)

    def test_the_header_keeps_the_contract(self):
        command = self.command_of("moody.cc", MOODY)
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe) as tool:
            tool.stdin.write(b"task a 1 more\nxtask b 4\nfailtask c 5\nthrowtask d 4\nhang")
            tool.stdin.flush()
            wanted = b"loading\nready 1 skip\nok a 1\nxfail b 3 3\nwhyfail c 1 4\noops"
            answers = tool.stdout.read(len(wanted))  # while the last task runs
            tool.kill()
            self.assertEqual((answers, tool.stderr.read()), (wanted, b"noise\n"))
        skipping = subprocess.run([*command, "wishes"], capture_output=True, check=True, input=(
            b"task a 4 first\nslowtask b 4\nhangtask c 4\nhangtask d 1 first\nx"))
        self.assertEqual(skipping.stdout, b"loading\nready 1 skip single stay output\n"
                                          b"ok a 4\nslowskip b\nskip c\nok d 1\nx")
        for end in (ends := pty.openpty()):
            self.addCleanup(os.close, end)
        typed = subprocess.run(command, stdin=ends[1], capture_output=True, text=True)
        self.assertEqual(typed.returncode, 2)
        self.assertIn(f"fanmill run --tool {command[0]} :::", typed.stderr)


if __name__ == "__main__":
    harness.main(own_arguments=2)
