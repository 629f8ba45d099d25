"""A user upgrades a busy cluster as docs/INSTALL.md describes, and then restores its backups.

upgrade.sh runs this file. A *work* is a batch, a pipeline, a Slurm array, a detached sweep or the
calls of a live Executor. During the upgrade, two tasks of each have ended, one or two run, and the
others wait. A further batch keeps the hosts' links full. The hosts and a guest have tickets.
"""
import json
import os
import pathlib
import signal
import unittest

import upgrade_lab as lab
from upgrade_lab import HOME, HOSTS, NEW, OLD, STATE, Command, run
from support import harness

VALUES = list(range(1, 13))
WORDS = " ".join(map(str, VALUES))
SQUARES = "".join(f"{value**2}\n" for value in VALUES)
CLIENT = f"python3 {pathlib.Path(__file__).with_name('upgrade_client.py')}"
# The first pipeline keeps its old driver. The second one gets a new driver in mid-run.
PIPELINES = ["pipeline", "adopted"]
# These pipelines have their inputs and products in a bucket.
BUCKETS = ["bucket", "adopted-bucket"]
ADOPTED = ["adopted", "adopted-bucket"]
CLUSTER_WORKS = ["batch", "sweep", "calls", "secret", "array", *PIPELINES, *BUCKETS]
AS_GUEST = f"export FANMILL_STATE={HOME}/guest;"
FLOOD_TASKS = 2000
ARRAY = """#!/bin/sh
#SBATCH --array=1-12%2 --chdir=/ --output=/dev/null
~/gate array $SLURM_ARRAY_TASK_ID && echo $((SLURM_ARRAY_TASK_ID * SLURM_ARRAY_TASK_ID)) >>~/squares
"""
PIPELINE = """
[[stage]]
name = "WORK"
each = "in/*"
run = "~/gate WORK {/} && sh square.sh {} > out/{/}"
send = ["{}", "square.sh"]
return = "out/{/}"
max-running = 2

[[stage]]
name = "table"
run = "~/mark WORK-table 0 && sort -n out/* > table"
send = "out/*"
return = "table"
"""


def batches():
    return [json.loads(line) for line in run("fanmill list --json").splitlines()]


def number_of(name):
    return min(row["batch"] for row in batches() if row["name"] == name)


def version_of(build):
    return run("fanmill --version", build).split()[1]


def driver_of(pipeline):
    return json.loads(run(f"cd {pipeline}; fanmill pipeline status --json"))["pid"]


class Upgrade(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.assertNotEqual(version_of(OLD), version_of(NEW), "both builds have the same version")
        print(f"from {version_of(OLD)} to {version_of(NEW)}", flush=True)
        self.gates = lab.Gates()
        self.clients = {}
        for work in "batch", *PIPELINES:
            run(f"mkdir -p {work}/in; cd {work}; for n in {WORDS}; do echo $n >in/$n; done")
            (HOME / work / "square.sh").write_text('read n <"$1"; echo $((n * n))\n')
        for work in PIPELINES:
            (HOME / work / "pipeline.toml").write_text(PIPELINE.replace("WORK", work))
        self.bucket = lab.start_store()
        for work in BUCKETS:
            run(f"mkdir {work}; cp batch/square.sh {work}")
            remote = f'[remote]\nin = "s3://lab/{work}/in"\nout = "s3://lab/{work}/out"\n'
            (HOME / work / "pipeline.toml").write_text(remote + PIPELINE.replace("WORK", work))
            for value in VALUES:
                self.write_input(work, value, value)
        (HOME / "array.sh").write_text(ARRAY)

    def test_all_work_survives_the_upgrade_and_the_way_back(self):
        harness.run_steps(self.start_old_cluster, self.interrupt_a_run, self.start_works,
                          self.fill_links, self.upgrade, self.finish_works, self.read_old_results,
                          self.continue_the_run, self.repeat_pipelines, self.use_old_parts,
                          self.restore_old_backup, self.go_back, on_failure=self.print_logs)

    def start_old_cluster(self):
        lab.install(OLD)
        for host in HOSTS:
            run(f"ssh {host} 'test ! -e {HOME}/batch && test ! -e {lab.INSTALLED}'")
        run("umask 077; env | grep ^AWS_ >store.env")
        run(f"fanmill up --door head:7000 --remote-env store.env --slots 24 {' '.join(HOSTS)}")
        run("umask 077; fanmill invite guest >guest.ticket")
        run("umask 077; fanmill invite lab --worker >lab.ticket")
        run(f"{AS_GUEST} fanmill join guest.ticket")
        self.assert_parts_have(OLD)
        run("echo a >list; fanmill submit --wait --name ended --send list grep {} list ::: a b",
            code=1)

    def interrupt_a_run(self):
        command = Command("exec fanmill run -j 2 -k --shell "
                          f"'n={{}}; ~/gate run $n; echo $((n * n))' ::: {WORDS}")
        lab.until(lambda: len(self.gates.starts()["run"]) == 4, [command])
        self.rest_of_run = self.unfinished("run")
        command.process.terminate()
        command.end(128 + signal.SIGTERM)
        self.gates.take_starts()

    def start_works(self):
        self.clients["batch"] = Command(
            "cd batch; fanmill submit --wait -k --name batch --max-running 2 --send square.sh "
            "--send in/{} --return out/{} --shell "
            "'~/gate batch {} && sh square.sh in/{} | tee out/{}' ::: " + WORDS)
        self.clients["secret"] = Command(
            f"{AS_GUEST} ONE=1 fanmill submit --wait -k --name secret --max-running 2 --cwd / "
            "--secret ONE --shell 'n={}; ~/gate secret $n && echo $((n * n * ONE))' ::: " + WORDS)
        self.clients["array"] = Command(
            "fanmill as-slurm sbatch --parsable --wait array.sh >array.id; sort -n squares")
        for work in *PIPELINES, *BUCKETS:
            self.clients[work] = Command(f"cd {work}; fanmill pipeline submit --wait; cat table")
        self.clients["calls"] = Command(f"{CLIENT} calls {WORDS}")
        run(f"{CLIENT} detach {WORDS}")
        for work in CLUSTER_WORKS:
            self.until(lambda: len(self.gates.starts()[work]) == (3 if work == "calls" else 4))
        self.until(lambda: [row["ok"] for row in batches()].count(2) == len(CLUSTER_WORKS))
        self.rest_of_backup = {work: self.unfinished(work) for work in CLUSTER_WORKS}

    def fill_links(self):
        run("fanmill backup old-backup")
        self.clients["flood"] = Command(
            f"{AS_GUEST} fanmill submit --wait --name flood --max-running 8 --cwd / "
            f"--array 1-{FLOOD_TASKS} ~/flood")
        self.until(lambda: lab.load_of_links() > 0.9)

    def upgrade(self):
        old_drivers, starts = {work: driver_of(work) for work in ADOPTED}, self.gates.starts()
        lab.install(NEW)
        run("fanmill backup backup")
        self.assert_is_refused("fanmill exec --cwd / true", 125)
        self.assert_is_refused(f"{CLIENT} use_all", 1)
        run("fanmill restart")
        self.assert_names_both_versions()

        for work, old_driver in old_drivers.items():
            os.kill(old_driver, signal.SIGKILL)
            self.until(lambda: driver_of(work) not in (None, 0, old_driver))
        self.until(lab.retired_hosts)
        self.assertEqual(self.gates.starts(), starts)
        self.gates.open("first")
        self.until(lambda: lab.retired_hosts() == HOSTS)
        # No old worker takes a task after the restart, so new workers run a part of each work.
        for work in CLUSTER_WORKS:
            self.assertLess(len(self.gates.starts()[work]), len(VALUES))

    def finish_works(self):
        self.gates.open("second")
        flood = [line.split(" ") for line in self.clients.pop("flood").end().splitlines()]
        self.assertEqual(sorted(int(value) for _, value in flood), [*range(1, FLOOD_TASKS + 1)])
        self.assertTrue({noise for noise, _ in flood} == {"", lab.NOISE})
        for work in list(self.clients):
            self.assertEqual(self.clients.pop(work).end(), SQUARES, work)
        self.assertEqual(run(f"{CLIENT} attach"), SQUARES)
        for work in "batch", *PIPELINES:
            self.assert_has_squares(work)
        for work in BUCKETS:
            self.assertEqual([self.bucket.get(f"{work}/out/{value}") for value in VALUES],
                             SQUARES.encode().splitlines(keepends=True))
        self.assertEqual(self.gates.take_starts(), {work: VALUES for work in CLUSTER_WORKS}
                         | {f"{work}-table": [0] for work in PIPELINES + BUCKETS})
        self.assert_parts_have(NEW)

    def read_old_results(self):
        self.assert_batch_is_stored("read-by-new")
        ended = number_of("ended")
        self.assertEqual(run(f"fanmill results {ended}", code=1), "a\n")
        self.assertEqual(run(f"echo b >>list; fanmill retry --wait --resend {ended}"), "b\n")
        self.assert_array_is_complete()
        self.assertIn("guest", run("fanmill usage").split())
        run("fanmill verify; fanmill verify --state backup; fanmill verify --state old-backup")

    def continue_the_run(self):
        self.assertEqual(run("fanmill continue --all-output"), SQUARES)
        self.assertEqual(self.gates.take_starts(), {"run": self.rest_of_run})

    def repeat_pipelines(self):
        for work in *PIPELINES, *BUCKETS:
            run(f"cd {work}; fanmill pipeline report")
            self.assert_repeats_only_an_edit(work, 20)

    def use_old_parts(self):
        self.assertEqual(run(f"{CLIENT} attach", OLD), SQUARES)
        self.assert_array_is_complete(OLD)
        for work in "pipeline", "bucket":
            self.assert_repeats_only_an_edit(work, 30, OLD)
        self.assertEqual(run("python3 -c 'import fanmill; print(*fanmill.__path__)'", OLD),
                         f"{OLD}/python/fanmill\n")
        self.assert_batch_is_stored("read-by-old", OLD)
        self.use_clients(OLD)
        self.steer(OLD)
        self.assert_parts_have(NEW)
        worker = self.replace_workers_with_one_of(OLD)
        batch = int(run("fanmill submit --cwd / echo ::: later"))
        self.until(lambda: "too old" in run(f"fanmill status {batch}"))
        self.assert_names_both_versions()
        run(f"fanmill up {' '.join(HOSTS)}")
        self.assertEqual(run(f"fanmill wait {batch} >&2; fanmill results {batch}"), "later\n")
        self.stop_cluster(OLD)
        worker.end()

    def restore_old_backup(self):
        """The old version has made this backup, and the new one continues its work."""
        self.restore("old-backup", NEW)
        self.until(lambda: len(self.gates.starts()["array"]) == len(self.rest_of_backup["array"]))
        self.assert_array_is_complete()
        run("fanmill trust guest")  # The gates lie in the hosts' home.
        # No backup has a secret, so the guest supplies it again.
        secret = number_of("secret")
        run(f"fanmill wait {secret}", code=3)
        squares = run(f"{AS_GUEST} ONE=1 fanmill retry --cancelled --wait -k {secret}").split()
        self.assertEqual(squares, [str(value**2) for value in self.rest_of_backup["secret"]])
        self.stop_cluster(NEW)

    def go_back(self):
        """The new version has made this backup, while the old servers ran."""
        self.restore("backup", OLD)
        run(f"fanmill wait {number_of('flood')}")
        for work in "pipeline", "bucket":
            self.write_input(work, 1, 1)
            self.assertEqual(run(f"cd {work}; fanmill pipeline submit --wait; cat table"), SQUARES)
        self.stop_cluster(OLD)

    def replace_workers_with_one_of(self, version):
        for host in HOSTS:
            run(f"fanmill drain {host}", version)
        run(f"scp -O {version}/bin/fanmill-worker lab.ticket h1:")
        return Command("ssh h1 ./fanmill-worker --key lab.ticket --slots 4")

    def use_clients(self, version):
        run(f"{AS_GUEST} {CLIENT} use_all", version)
        run("printf 'a\\nb\\n' >list; head -c 3MB /dev/urandom >large")
        for line, code, output in (
                ("submit --wait -k --send list grep {} list ::: a b c", 1, "a\nb\n"),
                ("results -k --tag last", 1, "a\ta\nb\tb\n"),
                ("exec --send list --return more -- sh -c 'echo c | cat list - >more'", 0, ""),
                ("exec --send more -- sh -c 'cat more; exit 7'", 7, "a\nb\nc\n"),
                ("exec --send large cat large | cmp - large", 0, ""),
                ("exec --send large --return copy cp large copy; cmp large copy; rm copy", 0, ""),
                ("submit --wait --scratch --secret ONE printenv ::: ONE", 0, "1\n"),
                ("as-slurm sbatch -Q --wait --chdir / -o /dev/null --wrap 'exit 4' >&2", 4, ""),
                ("submit --wait --send list grep {} list ::: a c", 1, "a\n"),
                ("retry --wait last", 1, "")):
            self.assertEqual(run(f"{AS_GUEST} ONE=1 fanmill {line}", version, code), output, line)
        self.assertEqual(
            run(f"{AS_GUEST} mv more list; fanmill retry --wait --resend last", version), "c\n")

    def steer(self, version):
        self.assertEqual(run("n=$(fanmill submit --hold --cwd / echo ::: held); "
                             "for verb in pause resume start wait; do fanmill $verb $n >&2; done; "
                             "fanmill results $n; fanmill prune $n >&2", version), "held\n")
        endless = int(run("fanmill submit --cwd / sleep ::: infinity", version))
        self.until(lambda: "infinity" in run("fanmill ps", version))
        self.assertRegex(run("fanmill list", version), rf"(?m)^ *{endless}\s+running")
        members = json.loads(run("fanmill status --json", version))["members"]
        self.assertCountEqual([each["host"] for each in members if each["state"] == "ready"],
                              ["head", "head", *HOSTS])
        run(f"fanmill status; fanmill cancel {endless}", version)

    def restore(self, backup, version):
        self.gates.take_starts()
        lab.install(version)
        run(f"mv {STATE} before-{backup}; fanmill restore {backup}; fanmill up")
        self.assert_parts_have(version)
        self.assert_batch_is_stored(f"restored-{backup}")
        self.assertEqual(run(f"{CLIENT} attach"), SQUARES)
        for work in "batch", "sweep":
            self.assertCountEqual(self.gates.starts()[work], self.rest_of_backup[work], work)

    def stop_cluster(self, version):
        run("fanmill down", version)
        self.until(lambda: not lab.running_programs())
        run("fanmill verify")

    def assert_parts_have(self, build):
        self.until(lambda: lab.ready_hosts() == HOSTS)
        checks = json.loads(run("fanmill doctor --json", build, code=None))["checks"]
        self.assertEqual([each["text"] for each in checks if each["check"] == "versions"],
                         [f"all processes have {version_of(build)}"])
        # The supervisor is no member. Linux marks the program of a process if it was replaced.
        self.until(lambda: not any(name.endswith(" (deleted)") for name in lab.running_programs()))

    def assert_is_refused(self, line, code):
        """Runs a new client against the old servers."""
        error = run(f"{line} 2>&1", NEW, code)
        for words in version_of(OLD), "fanmill restart":
            self.assertIn(words, error)

    def assert_names_both_versions(self):
        """REQUIRES: the servers are new, and an old worker does not drain."""
        lines = [line for line in run("fanmill status").splitlines() if "no new tasks" in line]
        self.assertTrue(lines)
        for line in lines:
            for build in OLD, NEW:
                self.assertIn(version_of(build), line)

    def assert_has_squares(self, folder):
        self.assertEqual({file.name: file.read_text() for file in HOME.glob(f"{folder}/out/*")},
                         {str(value): f"{value**2}\n" for value in VALUES})

    def assert_batch_is_stored(self, folder, version=lab.INSTALLED):
        batch = number_of("batch")
        self.assertEqual(run(f"fanmill results -k --return-to {folder} {batch}", version), SQUARES)
        self.assert_has_squares(folder)
        run(f"fanmill report {batch}", version)

    def assert_repeats_only_an_edit(self, work, value, version=lab.INSTALLED):
        """Writes the value into the first input. REQUIRES: it exceeds all VALUES."""
        run(f"cd {work}; fanmill pipeline submit --wait; fanmill pipeline run", version)
        self.assertEqual(self.gates.take_starts(), {})
        self.write_input(work, 1, value)
        table = run(f"cd {work}; fanmill pipeline submit --wait; cat table", version)
        self.assertEqual(table, SQUARES.removeprefix("1\n") + f"{value**2}\n")
        self.assertEqual(self.gates.take_starts(), {work: [1], f"{work}-table": [0]})

    def assert_array_is_complete(self, version=lab.INSTALLED):
        job = int((HOME / "array.id").read_text())
        states = f"fanmill as-slurm sacct -nPX -j {job} -o JobID,State"
        self.until(lambda: sorted(run(states, version).split()) ==
                   sorted(f"{job}_{value}|COMPLETED" for value in VALUES))

    def write_input(self, work, name, value):
        if work in BUCKETS:
            self.bucket.put(f"{work}/in/{name}", b"%d\n" % value)
        else:
            (HOME / work / f"in/{name}").write_text(f"{value}\n")

    def unfinished(self, work):
        """Returns the values that have not passed the closed gates."""
        return sorted(set(VALUES) - set(self.gates.starts()[work][:2]))

    def until(self, condition):
        lab.until(condition, self.clients.values())

    def print_logs(self):
        print("started:", dict(self.gates.starts()), *self.clients.values(), sep="\n")
        lab.print_logs()


if __name__ == "__main__":
    harness.main()
