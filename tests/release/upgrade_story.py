"""A user upgrades a busy cluster as docs/INSTALL.md describes, and then goes back to its backup.

upgrade.sh runs this file. A *work* is a batch, a pipeline, a detached sweep or the calls of a live
Executor. During the upgrade, two tasks of each have ended, one or two run, and the others wait.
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
CLUSTER_WORKS = ["batch", "sweep", "calls", *PIPELINES]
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

    def test_all_work_survives_the_upgrade_and_the_way_back(self):
        harness.run_steps(self.start_old_cluster, self.interrupt_a_run, self.start_works,
                          self.upgrade, self.finish_works, self.read_old_results,
                          self.continue_the_run, self.repeat_pipelines, self.use_old_python,
                          self.use_old_command, self.go_back, on_failure=self.print_logs)

    def start_old_cluster(self):
        lab.install(OLD)
        for host in HOSTS:
            run(f"ssh {host} 'test ! -e {HOME}/batch && test ! -e {lab.INSTALLED}'")
        run(f"fanmill up --slots 10 {' '.join(HOSTS)}")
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
        for work in PIPELINES:
            self.clients[work] = Command(f"cd {work}; fanmill pipeline submit --wait; cat table")
        self.clients["calls"] = Command(f"{CLIENT} calls {WORDS}")
        run(f"{CLIENT} detach {WORDS}")
        for work in CLUSTER_WORKS:
            self.until(lambda: len(self.gates.starts()[work]) == (3 if work == "calls" else 4))
        self.until(lambda: [row["ok"] for row in batches()].count(2) == len(CLUSTER_WORKS))
        self.rest_of_backup = {work: self.unfinished(work) for work in CLUSTER_WORKS}

    def upgrade(self):
        old_driver, starts = driver_of("adopted"), self.gates.starts()
        lab.install(NEW)
        run("fanmill backup backup")
        run("fanmill restart")

        os.kill(old_driver, signal.SIGKILL)
        self.until(lambda: driver_of("adopted") not in (None, 0, old_driver))
        self.until(lab.retired_hosts)
        # The ventilator learns of that drain before it starts a later batch.
        run("fanmill exec --cwd / true")
        self.assertEqual(self.gates.starts(), starts)
        self.gates.open("first")
        self.until(lambda: lab.retired_hosts() == HOSTS)
        # No old worker takes a task from now on, so new workers run a part of each work.
        for work in CLUSTER_WORKS:
            self.assertLess(len(self.gates.starts()[work]), len(VALUES))

    def finish_works(self):
        self.gates.open("second")
        for work in list(self.clients):
            self.assertEqual(self.clients.pop(work).end(), SQUARES, work)
        self.assertEqual(run(f"{CLIENT} attach"), SQUARES)
        for work in "batch", *PIPELINES:
            self.assert_has_squares(work)
        self.assertEqual(self.gates.take_starts(), {work: VALUES for work in CLUSTER_WORKS}
                         | {f"{work}-table": [0] for work in PIPELINES})
        self.assert_parts_have(NEW)

    def read_old_results(self):
        self.assert_batch_is_stored("read-by-new")
        ended = number_of("ended")
        self.assertEqual(run(f"fanmill results {ended}", code=1), "a\n")
        self.assertEqual(run(f"echo b >>list; fanmill retry --wait --resend {ended}"), "b\n")
        run("fanmill verify; fanmill verify --state backup")

    def continue_the_run(self):
        self.assertEqual(run("fanmill continue --all-output"), SQUARES)
        self.assertEqual(self.gates.take_starts(), {"run": self.rest_of_run})

    def repeat_pipelines(self):
        for work in PIPELINES:
            run(f"cd {work}; fanmill pipeline report")
            self.assert_repeats_only_an_edit(work, 20)

    def use_old_python(self):
        self.assertEqual(run("python3 -c 'import fanmill; print(*fanmill.__path__)'", OLD),
                         f"{OLD}/python/fanmill\n")
        self.assertEqual(run(f"{CLIENT} attach", OLD), SQUARES)
        run(f"{CLIENT} use_all", OLD)

    def use_old_command(self):
        self.assert_batch_is_stored("read-by-old", OLD)
        self.assert_repeats_only_an_edit("pipeline", 30, OLD)
        for line, code, output in (
                ("submit --wait -k --send list grep {} list ::: a b c", 1, "a\nb\n"),
                ("results -k --tag last", 1, "a\ta\nb\tb\n"),
                ("exec --send list --return more -- sh -c 'echo c | cat list - >more'", 0, ""),
                ("exec --send more -- sh -c 'cat more; exit 7'", 7, "a\nb\nc\n"),
                ("submit --wait --send list grep {} list ::: a c", 1, "a\n"),
                ("retry --wait last", 1, "")):
            self.assertEqual(run(f"fanmill {line}", OLD, code), output, line)
        self.assertEqual(run("mv more list; fanmill retry --wait --resend last", OLD), "c\n")
        self.assertEqual(run("n=$(fanmill submit --hold --cwd / echo ::: held); "
                             "for verb in pause resume start wait; do fanmill $verb $n >&2; done; "
                             "fanmill results $n; fanmill prune $n >&2", OLD), "held\n")
        endless = int(run("fanmill submit --cwd / sleep ::: infinity", OLD))
        self.until(lambda: "infinity" in run("fanmill ps", OLD))
        self.assertRegex(run("fanmill list", OLD), rf"(?m)^ *{endless}\s+running")
        members = json.loads(run("fanmill status --json", OLD))["members"]
        self.assertCountEqual([each["host"] for each in members if each["state"] == "ready"],
                              ["head", "head", *HOSTS])
        run(f"fanmill status; fanmill cancel {endless}", OLD)
        self.assert_parts_have(NEW)
        self.stop_cluster(OLD)

    def go_back(self):
        """The new version restores, because the old one may lack that command."""
        run(f"mv {STATE} upgraded; fanmill restore backup")
        lab.install(OLD)
        run("fanmill up")
        self.assert_parts_have(OLD)
        self.assert_batch_is_stored("restored")
        self.assertEqual(run(f"{CLIENT} attach"), SQUARES)
        for work in "batch", "sweep":
            self.assertCountEqual(self.gates.starts()[work], self.rest_of_backup[work], work)
        self.assertEqual(run("cd pipeline; echo 1 >in/1; fanmill pipeline submit --wait; "
                             "cat table"), SQUARES)
        self.stop_cluster(OLD)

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
        table = run(f"cd {work}; echo {value} >in/1; fanmill pipeline submit --wait; cat table",
                    version)
        self.assertEqual(table, SQUARES.removeprefix("1\n") + f"{value**2}\n")
        self.assertEqual(self.gates.take_starts(), {work: [1], f"{work}-table": [0]})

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
