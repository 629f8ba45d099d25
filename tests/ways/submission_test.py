"""Each way prints the same notices and hints, and outlasts a stalled server."""
import dataclasses

from support import harness
from support.ways import LOCAL, ONE_TASK, PIPELINES, PYTHON, WAYS, Case, WaysTest

# The libraries give no advice, and their callers choose the patience.
COMMANDS = tuple(way for way in WAYS if way not in PYTHON)
SUBMITS = tuple(way for way in COMMANDS if way not in LOCAL)


class Advice(WaysTest):
    def check_advice(self, case, as_option, as_key, ways=COMMANDS):
        def has_it_once(way, case, result):
            text = as_key if way in PIPELINES else as_option
            self.assertEqual(result.stderr.count(text), 1, result)
        self.check(case, ways=ways, also=has_it_once)

    def check_absent(self, text, *cases, ways=COMMANDS):
        self.check(*cases, ways=ways,
                   also=lambda way, case, result: self.assertNotIn(text, result.stderr))

    def test_a_notice_names_a_size_that_no_worker_has(self):
        self.check_advice(Case("true", options={"memory": "100M,900T"}, without=["sbatch"],
                               stderr="lower the largest size"),
                          "--memory: ", "stage: memory: ", SUBMITS)

    def test_a_hint_names_an_unsent_file(self):
        case = Case(["sh", "job.sh", "{}"], values=["in"], options={"send": "{}"}, ok=False,
                    files={"job.sh": "echo job.sh: in is wrong >&2; exit 1", "in": ""},
                    without=["sbatch"])
        advice = "add: --send job.sh\n", "add 'job.sh' to the key 'send'"
        self.check_advice(case, *advice)
        self.check_advice(dataclasses.replace(case, command="sh job.sh in", values=(),
                                              options={"send": "in"}), *advice)
        self.check_absent("fanmill retry", case, ways=["submit", "wait"])
        self.check_absent("not sent", dataclasses.replace(case, options={"send": ["{}", "job.sh"]}))
        self.check_absent("not sent", dataclasses.replace(
            case, options={"send": "job.sh", "checkpoint": "{}"}))
        self.check_absent("not sent", dataclasses.replace(case, options={"send": ["{}", "*.sh"]}),
                          ways=PIPELINES)

    def test_a_hint_names_an_unsent_value(self):
        self.check_advice(Case("cat {} list", values=["a", "b"], options={"send": "list"}, ok=False,
                               files={"a": "", "b": "", "list": ""}, without=ONE_TASK),
                          "add: --send {}\n", "add '{}' to the key 'send'")

    def test_a_hint_explains_an_empty_search(self):
        case = Case("grep x /dev/null", ok=False)
        self.check_advice(dataclasses.replace(case, without=ONE_TASK),
                          "add --ok-exit 1", "add ok-exit = 1")
        self.check_absent("ok-exit", case, ways=ONE_TASK)
        self.check_absent("ok-exit", Case("echo a | grep a; false", ok=False))

    def test_a_hint_names_a_program_without_a_path(self):
        self.check_advice(Case(["job.sh"], files={"job.sh": "#!/bin/sh"}, ok=False,
                               without=["sbatch"]), "write ./job.sh", "write ./job.sh")

    def test_a_hint_quotes_an_odd_name(self):
        self.check_advice(Case("sh 'a [1].sh'", files={"a [1].sh": "", "in": ""}, ok=False,
                               options={"send": "in"}, without=["sbatch"]),
                          "add: --send 'a [1].sh'", r"add 'a \[1].sh' to")

    def test_a_hint_explains_a_missing_module_of_another_host(self):
        case = Case("echo ModuleNotFoundError >&2; exit 1", ok=False, without=["sbatch"])
        self.check_advice(case, "add --software DIR", 'add software = "DIR"', SUBMITS)
        self.check_absent("software", case, ways=LOCAL)


class Stalls(WaysTest):
    case = Case("echo done", lines=["done"])

    def check_stall(self, server, reporting):
        self.fanmill("submit", "--wait", "cat", ":::", "later", code=1)
        (self.folder / "later").touch()
        with self.stalled(server):
            started = {way: self.start_way(way, self.case) for way in SUBMITS}
            retry = self.start("retry", "fanmill", "retry", "--wait", "1")
            for way in reporting:
                self.until(lambda: started[way].output())
            self.until(lambda: self.log("retry"))
        for way, running in started.items():
            with self.subTest(way=way):
                self.assert_expected(self.case, running.finish())
        self.assertEqual(retry.wait(harness.PATIENCE_S), 0, self.log("retry"))
        # A repeated request neither leaves an open batch, nor doubles a task.
        self.until(lambda: all(each["ended"] for each in self.objects("list", "--json")))
        self.assertEqual(sum(each["ok"] for each in self.objects("list", "--json")),
                         len(SUBMITS) + 1)

    def test_each_way_outlasts_a_stalled_controller(self):
        self.check_stall("controller", SUBMITS)

    def test_each_way_outlasts_a_stalled_ventilator(self):
        self.check_stall("ventilator", ("submit", "wait", "exec"))

    def test_a_signal_ends_the_wait(self):
        for server in "controller", "ventilator":
            with self.stalled(server):
                started = [self.start_way(way, self.case) for way in ("submit", "exec")]
                for running in started:
                    self.until(running.output)
                    running.process.terminate()
                self.assertEqual([running.finish().code for running in started], [143, 143])

    def test_no_way_waits_for_an_absent_cluster(self):
        self.kill("controller")
        for running in [self.start_way(way, self.case) for way in SUBMITS]:
            result = running.finish()
            self.assertNotEqual(result.code, 0)
            self.assertRegex(result.stderr, r"\A.*no controller answered")


if __name__ == "__main__":
    harness.main()
