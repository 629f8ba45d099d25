"""The SlurmProvider of Parsl starts its blocks of workers as jobs."""
import parsl
from parsl.app.errors import BashExitFailure
from parsl.executors import HighThroughputExecutor
from parsl.executors.errors import BadStateException
from parsl.jobs.states import JobState
from parsl.launchers import SrunLauncher
from parsl.providers import SlurmProvider

import lab
from support import harness


@parsl.python_app
def add(first, second):
    return first + second


@parsl.bash_app
def shell(command, stdout=None):
    return command


def load(provider):
    # Without a fixed address, Parsl asks a public service for its own.
    executor = HighThroughputExecutor(address=lab.ADDRESS, provider=provider,
                                      max_workers_per_node=1)
    return parsl.load(parsl.Config([executor], usage_tracking=0))


class ParslTest(lab.EngineTest):
    def test_exclusive_blocks_compute_on_both_hosts_and_end_with_parsl(self):
        provider = SlurmProvider(init_blocks=2, max_blocks=2)
        with load(provider):
            for future in [shell(lab.MEET, stdout=str(self.folder / "hosts")) for _ in range(2)]:
                future.result()
            self.assertCountEqual((self.folder / "hosts").read_text().split(), ["h1", "h2"])
            self.assertEqual(add(add(1, 2), add(3, 4)).result(), 10)
            self.assertRaisesRegex(BashExitFailure, "code 7", shell("exit 7").result)
        self.assertEqual(len(provider.resources), 2)
        for job in provider.resources:
            self.assert_ends(job, "CANCELLED")

    def test_a_failing_job_fails_the_app_with_its_log(self):
        # Parsl asks for the states once a minute.
        provider = SlurmProvider(worker_init="echo no such module >&2; exit 7")
        with load(provider):
            self.assertRaisesRegex(BadStateException, "no such module", add(1, 2).result)
        self.assert_ends(next(iter(provider.resources)), "FAILED", 7)

    def test_parsl_notices_a_cancelled_job_of_the_srun_launcher(self):
        provider = SlurmProvider(launcher=SrunLauncher(), exclusive=False, cores_per_node=1,
                                 mem_per_node=1, partition="debug", account="lab")
        with load(provider):
            shell(lab.ENDLESS)
            job = self.wait_for_endless_job()
            lab.until(lambda: job in provider.resources
                      and provider.status([job])[0].state == JobState.RUNNING, "the job's state")
            lab.output("scancel", job)
            self.assert_endless_job_is_cancelled()
            self.assertEqual(provider.status([job])[0].state, JobState.CANCELLED)


if __name__ == "__main__":
    harness.main()
