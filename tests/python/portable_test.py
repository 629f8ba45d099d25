"""The client's code for other systems, on Linux. wine.sh runs the same cases as on Windows."""
import pathlib
import signal
import sys
import tempfile
import zipfile
from unittest import mock

import portable_cases
import rig
from fanmill import _system
from support import harness


class LikeMacOS(portable_cases.Cases, rig.Test):
    system = "macOS"
    temporary = pathlib.Path(tempfile.gettempdir())

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        with zipfile.ZipFile(portable_cases.make_wheel(folder)) as wheel:
            wheel.extractall(folder)
        cls.on_linux = ["env", f"PYTHONPATH={folder}", "PATH=/none", sys.executable]
        cls.python = [*cls.on_linux, pathlib.Path(__file__).with_name("like_macos.py").absolute()]

    def test_the_wheel_without_programs_also_serves_linux(self):
        rig.run("fanmill", "trust", "bob")  # for the container
        self.python = self.on_linux
        self.run_client("""
            with executor() as pool:
                equal(list(pool.map(lambda x: x + 1, [1, 2])), [2, 3])
            connect().submit(SHELL, ["true"], hold=True, container="lab:7")
            raises(fanmill.Error, "has no programs.*connect", fanmill.local)
        """)

    def test_other_users_must_not_read_the_ticket(self):
        (self.laptop / "bob.ticket").chmod(0o644)
        self.run_client('raises(fanmill.Error, "chmod 600", connect)')


class Tables(rig.Test):
    def test_the_signals_are_those_of_linux(self):
        done = rig.run(sys.executable, "-c", "import sys, zmq; sys.platform = 'darwin'\n"
                       "from fanmill._system import SIGNALS; print(*SIGNALS)")
        self.assertEqual([number for number, name in enumerate(done.stdout.split(), 1)
                          if getattr(signal, name, 16) == number], [*range(1, 32)])

    def test_patterns_match_as_with_the_c_library(self):
        with mock.patch.object(_system, "IS_LINUX", False):
            portable = _system.glob_matcher.__wrapped__()
        classes = [b"[%b[:%b:]]" % (start, name) for name in _system._CHARACTER_CLASSES
                   for start in (b"", b"!", b"^_")]
        for pattern in *classes, b"\\*", b"\\[", b"\\a", b"\\\\", b"[^a-c]", b"?", b"A", b"*":
            for name in (bytes([code]) for code in range(1, 128)):
                self.assertEqual(portable(pattern, name), _system.glob_matcher()(pattern, name),
                                 (pattern, name))


if __name__ == "__main__":
    harness.main()
