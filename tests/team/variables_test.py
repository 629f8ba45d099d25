"""A task gets the variables of its submitter, and no lasting file has their values."""
import contextlib
import os
import signal

from fleet_rig import FleetTest
from support import harness

SHOW = ("--shell", 'echo "${A-unset} ${B-unset} ${C-unset}"; : {}', ":::", "1")
PIPELINE = """
[[stage]]
name = "first"
scratch = false
run = "touch began; until [ -e go ]; do sleep 0.02; done"

[[stage]]
name = "second"
after = "first"
run = "env >env; umask >umask"
return = ["env", "umask"]
"""


class Variables(FleetTest):
    exported = {}

    def environment(self):
        return super().environment() | self.exported

    def show(self, *options):
        return self.fanmill("submit", "--wait", *options, *SHOW)

    def holders(self, value=b"swordfish"):
        found = []
        for path in self.work.rglob("*"):
            with contextlib.suppress(FileNotFoundError):
                if path.is_file() and value in path.read_bytes():
                    found.append(str(path.relative_to(self.work)))
        return found

    def test_they_replace_those_of_the_shell_of_up(self):  # R200
        self.exported = {"A": "old", "B": "old"}
        self.up()
        self.exported = {"A": "new", "C": "new"}
        self.assertEqual(self.show(), "new unset new\n")
        self.assertEqual(self.show("--env", "A=named"), "named unset new\n")
        self.assertEqual(self.show("--clean-env"), "old old unset\n")

    def test_a_job_that_exports_none_lacks_those_of_the_shell_of_up(self):
        self.exported = {"A": "old"}
        self.up()
        self.fanmill("as-slurm", "sbatch", "-W", "--export=NONE", "-o", "out", "--wrap",
                     'echo "${A-unset}"; command -v sh >/dev/null')
        self.assertEqual((self.work / "out").read_text(), "unset\n")

    def test_temporary_and_cache_folders_apply_where_they_exist(self):
        self.up()
        words = "exec", "sh", "-c", 'echo "$TMPDIR ${XDG_CACHE_HOME-unset}"'
        self.exported = {"TMPDIR": str(self.work), "XDG_CACHE_HOME": str(self.work)}
        self.assertEqual(self.fanmill(*words), f"{self.work} {self.work}\n")
        self.exported = {"TMPDIR": "/missing", "XDG_CACHE_HOME": "/missing"}
        self.assertEqual(self.fanmill(*words), "/tmp unset\n")

    def test_a_setup_wins_for_the_variables_that_it_touches(self):  # R200
        self.exported = {"A": "host", "B": "old"}
        (self.work / "activate").write_text("set -eu; unset B\n")
        self.up("--setup", "export A=host; . ./activate")
        self.exported = {"A": "new", "B": "new", "C": "new", "PATH": f"/new:{os.environ['PATH']}"}
        self.assertEqual(self.show(), "host unset new\n")
        self.assertEqual(self.show("--env", "A"), "new unset new\n")
        self.assertRegex(self.fanmill("exec", "printenv", "PATH"), "^/new:")

    def test_a_waiting_batch_keeps_them_through_a_reboot(self):  # R200
        self.up()
        self.exported = {"A": "swordfish", "SLURM_JWT": "swordfish"}
        self.fanmill("submit", "--hold", "--shell", 'printf %s "$A" | wc -c; : {}', ":::", "1")
        self.fanmill("as-slurm", "sbatch", "--hold", "-o", "job", "--wrap",
                     'printf %s "$A$SLURM_JWT" | wc -c')
        self.exported = {}
        self.fanmill("backup", "copy")
        self.assertCountEqual(self.holders(), [f"state/ventilator/manifest.db-secrets/{batch}"
                                               for batch in (1, 2)])
        self.kill_servers()
        self.up()
        for batch in "1", "2":
            self.fanmill("start", batch)
            self.fanmill("wait", batch)
        self.assertEqual(self.fanmill("results", "1"), "9\n")
        self.assertEqual((self.work / "job").read_text(), "18\n")
        self.until(lambda: not self.holders())

    def test_retry_reads_them_again_and_misses_no_named_one(self):
        self.up()
        self.exported = {"A": "old", "OTHER": "old"}
        (self.work / "job.sh").write_text("echo $A; test $A = new")
        self.fanmill("exec", "sh", "job.sh", code=1)
        self.exported = {}
        self.fanmill("retry", "1", code=2, says="had your variable A,")
        self.exported = {"A": "new"}
        self.assertEqual(self.fanmill("retry", "--wait", "1"), "new\n")

    def test_a_new_driver_passes_on_those_of_the_submitter(self):
        self.exported = {"B": "old"}
        self.up()
        self.exported = {"A": "swordfish"}
        (self.work / "pipeline.toml").write_text(PIPELINE)
        before = os.umask(0o027)
        self.fanmill("pipeline", "submit")
        os.umask(before)
        self.until((self.work / "began").exists)
        lock, = self.work.glob(".fanmill/*.lock")
        os.kill(int(lock.read_text().split()[3]), signal.SIGKILL)
        (self.work / "go").touch()
        self.exported = {"A": "later", "C": "later"}
        self.fanmill("pipeline", "wait")
        lines = (self.work / "env").read_text().splitlines()
        self.assertEqual([line for line in lines if line[:2] in ("A=", "B=", "C=")],
                         ["A=swordfish"])
        self.assertEqual((self.work / "umask").read_text(), "0027\n")

    def test_a_ticket_sends_only_the_named_ones(self):  # R200
        self.up("--door", self.door)
        ticket = self.invite("bob")
        self.fanmill("trust", "bob")  # His scripts lie in the worker's home.
        self.exported = {"FANMILL_STATE": str(self.work / "bob's"), "A": "1", "B": "2", "C": "3",
                         "PATH": f"/bob:{os.environ['PATH']}"}
        self.addCleanup(self.exported.clear)
        self.fanmill("join", ticket)
        (self.work / "job.sh").write_text("sh helper.sh\n")
        (self.work / "helper.sh").write_text("# It names B and PATH.\nenv\n")
        for words in (("exec", "sh", "-c", "sh job.sh $A"),
                      ("submit", "--wait", "--shell", "sh job.sh $A", ":::", "1"),
                      ("as-slurm", "sbatch", "-W", "-o", "out", "--wrap", "sh job.sh $A")):
            (self.work / "out").write_text("")
            lines = (self.fanmill(*words) + (self.work / "out").read_text()).splitlines()
            self.assertCountEqual([line for line in lines if line[:2] in ("A=", "B=", "C=")],
                                  ["A=1", "B=2"], words)
            self.assertNotIn("/bob:", "".join(lines))
        self.fanmill("submit", "--wait", ":::", "echo $C", code=2, says="add --env C")
        self.exported.clear()
        self.fanmill("retry", "1.1", code=2, says="had the variables of bob")
        self.assertNotIn("A=1", self.fanmill("retry", "--wait", "--clean-env", "1.1").split())


if __name__ == "__main__":
    harness.main()
