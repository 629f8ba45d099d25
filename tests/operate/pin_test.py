"""A task with --pin runs on CPUs of its own. All processes of these tests have two CPUs."""
import os
import signal

from support import harness
from support.cluster import ClusterTest

CPUS = sorted(os.sched_getaffinity(0))[:2]
APART = sorted(map(str, CPUS))
SHOW = "taskset -pc $$ | sed 's/.* //'"
NOTICE = "pinned tasks may share CPUs"


def meet(count):
    """Returns a script that waits for so many tasks of its batch."""
    return ("touch met$FANMILL_BATCH_ID.$$; "
            f"until set -- met$FANMILL_BATCH_ID.*; test $# -ge {count}; do sleep 0.01; done; ")


def together(count):
    return "--pin", "--array", f"1-{count}", "--shell", meet(count) + SHOW + " # {}"


class LocalPinTest(ClusterTest):
    slots = 0

    def setUp(self):
        super().setUp()
        del self.env["FANMILL_CONTROLLER"], self.env["FANMILL_KEY"]

    def start_server(self, role, *options):
        """These tests need no cluster, or start their own."""

    def test_only_pin_narrows_the_mask_and_the_binding_of_open_mpi(self):  # R243
        def show(*words):
            script = SHOW + "; echo $PRTE_MCA_hwloc_default_binding_policy # {}"
            done = self.fanmill("run", "-j1", *words, "--shell", script, ":::", 1)
            self.assertEqual(done.stderr, "")
            return done.stdout.split()

        both = ",".join(map(str, CPUS))
        self.assertEqual(show(), [both])
        self.assertEqual(show("--cpus", 1), [both, "none"])
        self.assertIn(show("--pin"), [[cpu, "none"] for cpu in APART])
        self.assertEqual(show("--pin", "--cpus", 2), [both] + ["none"] * (os.cpu_count() > 2))

    def test_further_slots_share_the_cpus_evenly_after_one_notice(self):  # R243
        done = self.fanmill("run", "-j4", *together(4))
        self.assertEqual(sorted(done.stdout.split()), sorted(APART * 2))
        self.assertEqual(done.stderr.count(NOTICE), 1)

    def test_each_tool_stays_on_its_cpu(self):  # R243
        tool = (meet(2) + SHOW + ' >>starts; echo ready 1; '
                'while read _ id _; do echo "ok $id 0"; done')
        self.fanmill("run", "-j2", "--pin", "--tool", "sh", "-c", tool, ":::", *[""] * 50)
        self.assertEqual(sorted((self.folder / "starts").read_text().split()), APART)

    def test_a_stage_is_pinned(self):  # R243
        (self.folder / "pipeline.toml").write_text(
            '[[stage]]\nname = "a"\nrun = "env -i nproc > a"\nreturn = "a"\npin = true\n')
        self.fanmill("pipeline", "run")
        self.assertEqual((self.folder / "a").read_text(), "1\n")

    def test_a_spec_that_arrives_in_slices_is_pinned_too(self):  # R243 R249
        self.addCleanup(self.fanmill, "down", "--now")
        self.fanmill("up", "--port", 0, "--durability", "os")
        done = self.fanmill("exec", "--pin", "sh", "-c", SHOW, "x" * 50_000)
        self.assertIn(done.stdout.strip(), APART)

    def test_the_workers_of_up_keep_different_cpus_after_a_death(self):  # R243
        def cpu_of(worker):
            return self.fanmill("submit", "--wait", "--on", worker, *together(1)).stdout.strip()

        self.addCleanup(self.fanmill, "down", "--now")
        self.fanmill("up", "--port", 0, "--durability", "os", "--workers", 2)
        second = cpu_of("worker-2")
        self.assertEqual(sorted([cpu_of("worker-1"), second]), APART)
        pid = self.fanmill("exec", "--on", "worker-2", "sh", "-c", "echo $PPID").stdout
        os.kill(int(pid), signal.SIGKILL)
        self.assertEqual(cpu_of("worker-2"), second)

    def test_a_worker_refuses_a_wrong_part(self):  # R243
        for part in "", "2", "0/2", "3/2", "1/0", "1/2/3", "1/99999999999":
            self.assertEqual(self.start("wrong", "fanmill-worker", "--pin-part", part).wait(), 2)
        self.assertIn("such as 2/4", self.logs())


class ClusterPinTest(ClusterTest):
    def test_tasks_follow_the_changes_of_the_workers_mask(self):  # R243
        pid = self.fanmill("exec", "sh", "-c", "echo $PPID").stdout.strip()
        for mask in CPUS, [CPUS[1]] * 2, [CPUS[0]] * 2, CPUS:
            os.sched_setaffinity(int(pid), mask)
            used = self.fanmill("submit", "--wait", *together(2)).stdout.split()
            self.assertEqual(sorted(map(int, used)), mask)
        self.until(lambda: (self.folder / "node1.log").read_text().count(NOTICE) == 1)


if __name__ == "__main__":
    if len(CPUS) < 2:
        harness.skip_all("pinning needs two CPUs")
    os.sched_setaffinity(0, CPUS)
    harness.main()
