"""Hosts with their own copies of the user's files outside the submitter's directory (R289)."""
import pathlib
import shutil
import sys
import time

from support import harness
from support.files import FilesTest

TOOL = "#!/bin/sh\necho {}\n"


class OutsideFilesTest(FilesTest):
    """The host `far` shares the directory, but sees `self.copy` in place of the user's home."""

    def setUp(self) -> None:
        super().setUp()
        self.home, self.copy = self.folder / "user", self.folder / "copy"
        self.put("bin/tool", TOOL.format("old"))
        self.put("lib/model.py", "NAME = 'old'\n")
        self.put("ref.txt", "old\n")
        self.write("fit.py", "import model\nprint(model.NAME)\n")
        self.env.update(HOME=str(self.home), PATH=f"{self.home}/bin:{self.env['PATH']}",
                        PYTHONPATH=f"{self.home}/lib")

    def put(self, path: str, text: str) -> None:
        self.write(self.home / path, text, 0o755 if text.startswith("#!") else 0o644)

    def start_far(self, script: str = ":") -> None:
        shutil.copytree(self.home, self.copy)
        self.start_host("far", sees_work=True,
                        script=f"mount -t tmpfs none user && cp -a copy/. user && {script}")

    def on_far(self, path: str) -> pathlib.Path:
        return pathlib.Path(f"/proc/{self.parts['far'].pid}/root{self.home}/{path}")

    def differs(self, path: str) -> str:
        return f"this host's '{self.home}/{path}' differs from the submitter's"

    def assert_refused(self, path: str, *words: object) -> None:
        done = self.wait(*words, code=1)
        self.assertEqual(done.stdout, "")
        self.assertIn(self.differs(path), done.stderr)

    def test_an_older_program_module_or_file_fails_the_task(self) -> None:
        self.put("bin/top", "#!/bin/sh\ntool\n")
        self.start_far()
        done = self.wait("--shell", f"tool; cat {self.home}/ref.txt; : {{}}", ":::", 1)
        self.assertEqual((done.stdout, done.stderr), ("old\nold\n", ""))
        self.put("bin/tool", TOOL.format("new"))
        self.put("lib/model.py", "NAME = 'new'\n")
        self.put("ref.txt", "new\n")
        for options in [], ["--send", "fit.py"]:
            self.assert_refused("bin/tool", *options, "tool", ":::", 1)
            self.assert_refused("bin/tool", *options, "top", ":::", 1)
            self.assert_refused("lib/model.py", *options, sys.executable, "fit.py", ":::", 1)
            self.assert_refused("ref.txt", *options, "cat", ":::", self.home / "ref.txt")
            self.assert_refused("ref.txt", *options, "--shell", "cat ~/ref.* {}", ":::", "-")
            self.assertIn(self.differs("bin/tool"),
                          self.fanmill("exec", *options, "tool", code=127).stderr)
        self.assert_refused("bin/tool", "--tool", "tool", ":::", 1)
        for option in ["--cwd", "."], ["--clean-env"], ["--cwd", ".", "--send", "fit.py"]:
            self.assertEqual(self.wait(*option, "tool", ":::", 1).stdout, "old\n")
        self.start_host("near", sees_work=True)
        self.assertEqual(self.wait("tool", ":::", *range(4)).stdout, "new\n" * 4)

    def test_a_stage_records_no_product_of_an_older_copy(self) -> None:
        self.start_far()
        self.addCleanup(self.kill_driver)

        def run(code: int, keys: str = "") -> str:
            self.write("pipeline.toml", f"""[[stage]]\nname = 'one'\nsend = 'fit.py'\nreturn = 'out'
                run = '(tool; {sys.executable} -B fit.py; cat ~/ref.txt) > out'\n{keys}""")
            return self.fanmill("pipeline", "submit", "--wait", code=code).stderr

        run(0)
        for path in "bin/tool", "lib/model.py", "ref.txt":
            self.put(path, (self.home / path).read_text().replace("old", "new"))
            self.assertIn(self.differs(path), run(1))
            shutil.copy(self.home / path, self.on_far(path))
        run(0)
        self.assertEqual((self.work / "out").read_text(), "new\n" * 3)
        self.put("ref.txt", "newer\n")
        run(0, "clean-env = true")

    def test_path_finds_no_other_program_for_a_missing_one(self) -> None:
        self.start_far()
        self.put("bin/uname", TOOL.format("mine"))
        self.put("bin/absent", TOOL.format("mine"))
        self.assertIn("this host would run '/usr/bin/uname' instead of the submitter's",
                      self.fanmill("exec", "uname", code=127).stderr)
        self.assertIn("absent: command not found", self.fanmill("exec", "absent", code=127).stderr)

    def test_the_path_of_a_setup_chooses_the_program(self) -> None:
        self.write(self.folder / "site" / "tool", TOOL.format("site"), 0o755)
        self.start_far("export PATH=$PWD/site:$PATH FANMILL_SETUP_VARIABLES=PATH")
        self.put("bin/tool", TOOL.format("new"))
        self.assertEqual(self.fanmill("exec", "tool").stdout, "site\n")

    def test_environments_settings_and_outputs_may_differ(self) -> None:
        paths = "venv/bin/own", "conda/bin/own", ".bashrc", ".cargo/bin/own", "log"
        self.put("venv/pyvenv.cfg", "")
        self.put("conda/conda-meta/history", "")
        for path in paths:
            self.put(path, "old\n")
        self.start_far()
        for path in paths:
            self.put(path, "new\n")
        files = " ".join(f"{self.home}/{path}" for path in paths[:-1])
        self.fanmill("exec", "sh", "-c", f"cat {files} >>{self.home}/log")
        self.assertEqual(self.on_far("log").read_text(), "old\n" * 5)

    def test_a_shared_file_may_change_after_the_submit(self) -> None:
        self.start_host("near")  # It lacks the directory.
        batch = self.submit("--hold", "--scratch", "tool", ":::", 1)
        submitted = time.time()
        while (self.home / "bin/tool").stat().st_ctime < submitted:  # Its clock is coarse.
            self.put("bin/tool", TOOL.format("new"))
        self.fanmill("start", batch)
        self.fanmill("wait", batch)
        self.assertEqual(self.fanmill("results", batch).stdout, "new\n")


if __name__ == "__main__":
    harness.main()
