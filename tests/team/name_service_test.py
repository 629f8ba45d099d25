"""The copied worker finds names that only the host's own name services know."""
import os
import shutil
import subprocess

from fleet_rig import PATIENCE, FleetTest, free_port
from support import harness

NAME = "h" * 64  # It is too long for DNS, so no query leaves the machine.
GETENT = f"""#!/bin/sh
case $* in
  'ahosts {NAME}') exec {shutil.which("getent")} ahosts 127.0.0.1 ;;
  'passwd 54321') echo 'carol:*:54321:100::/home/carol:/bin/sh' ;;
esac
"""


class NameServiceTest(FleetTest):
    def environment(self) -> dict[str, str]:
        return {**super().environment(), "FANMILL_CACHE": str(self.work / "cache"),
                "PATH": f"{self.work}:{os.environ['PATH']}"}

    def setUp(self) -> None:
        super().setUp()
        (self.work / "getent").write_text(GETENT)
        (self.work / "getent").chmod(0o755)

    def test_a_worker_finds_its_door(self) -> None:
        # On a slow machine, `up` tries the door with bash, which does not know the name.
        self.up("--door", f"{NAME}:{free_port()}", "n1", code=None)
        self.assertEqual(self.fanmill("exec", "echo", "here"), "here\n")

    def test_a_worker_finds_its_user(self) -> None:
        as_carol = ["unshare", "--map-user=54321"]
        if subprocess.run([*as_carol, "true"], capture_output=True).returncode:
            self.skipTest("needs a user namespace")
        self.up("n1")
        self.fanmill("drain", "n1")
        [start] = self.work.glob("home/.cache/fanmill/*/start")
        worker = subprocess.Popen([*as_carol, start], env=self.environment(),
                                  stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait, PATIENCE)
        self.addCleanup(worker.terminate)
        (self.work / "closed").mkdir(0)
        self.fanmill("exec", "closed/program", code=None, says="the user carol")


if __name__ == "__main__":
    harness.main()
