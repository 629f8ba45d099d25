"""Each way takes the same settings, sizes and durations."""
import dataclasses
import json

from support import harness
from support.ways import PIPELINES, PYTHON, Case, WaysTest

GREP = Case("grep -c x /dev/null > n", options={"ok-exit": 1, "return": "n"}, products={"n": "0\n"})


def with_options(case, options, **fields):
    return dataclasses.replace(case, options={**case.options, **options}, **fields)


class Settings(WaysTest):
    def test_each_way_takes_the_same_values(self):
        times = {"timeout": "2d", "grace": "01:30:00", "expect": "1m30s", "retries": 1,
                 "retry-delay": "1s500ms,1d"}
        self.check(
            Case("exit 1", options={"ok-exit": 1}, without=["sbatch", "executor"]),
            Case("exit 2", options={"ok-exit": "1,3-5"}, ok=False, without=["sbatch", "executor"]),
            Case("true", options={"memory": "0.5 GB", "share": True}, without=["sbatch"]),
            Case("true", options=times, without=["sbatch", *PYTHON]),
            Case("true", options={"timeout": "30:00"}, ok=False, without=["sbatch", *PYTHON],
                 stderr="timeout '30:00' is not a duration .* 01:30:00"))

    def test_other_exit_codes_repeat_a_task_but_another_limit_does_not(self):
        for way in PIPELINES:
            folder = self.new_folder(GREP)
            for options, runs in (({}, 1), ({"ok-exit": "0,1", "timeout": "1d"}, 0),
                                  ({"ok-exit": "1-2"}, 1)):
                case = with_options(GREP, options, stderr=f"{runs} tasks? run")
                self.assert_expected(case, self.run_way(way, case, folder=folder))
            case = with_options(GREP, {"ok-exit": 0}, ok=False)
            self.assert_expected(case, self.run_way(way, case, folder=folder))

    def test_json_lines_take_ok_exit_too(self):
        task = {"id": "a", "run": GREP.command, **GREP.options}
        for codes, runs in (1, 1), (1, 0), ("1-2", 1):
            (self.folder / "p.jsonl").write_text(json.dumps({**task, "ok-exit": codes}))
            self.assertRegex(self.fanmill("pipeline", "submit", "--wait", "p.jsonl").stderr,
                             f"{runs} tasks? run")

    def test_ok_exit_never_covers_a_script_that_has_not_started(self):
        in_place = with_options(GREP, {"scratch": False})
        self.check(
            in_place,
            with_options(in_place, {"ok-exit": "1-255"}, ok=False, products={"n": None},
                         stderr="toml:4: ok-exit: with scratch = false"),
            # The retry cannot move the first attempt's file aside.
            with_options(in_place, {"retries": 1, "env": "PATH=.:/bin"},
                         command="echo half > n; exit 2", files={"mv": "#!/bin/sh\nexit 1\n"},
                         ok=False, products={}, stderr="255"),
            ways=PIPELINES)

    def test_status_prints_each_setting_in_its_line(self):
        options = ("--cpus 2 --pin --memory 1G,2G --need a=1 --need b=1/4 --on c,d --on e "
                   "--not-on f,g --priority -1 --max-running 3")
        batch = self.fanmill("submit", *options.split(), "--timeout=2d", "--grace=1h30m",
                             "--expect=00:01:30", "true", ":::", 1).stdout.strip()
        status = self.fanmill("status", batch).stdout
        self.assertIn(f"options:   {options}\n", status)
        self.assertIn("limits:    --timeout 48h --grace 90m --expect 90s\n", status)

    def test_the_daemons_and_other_options_take_the_same_units(self):
        self.start("units", "fanmill-worker", "--cache-size=1.5T", "--spool-bytes=10GB",
                   "--lifetime=1d12h", "--drain-timeout=00:00:01", "--name=units", "--slots=1")
        self.fanmill("exec", "--on=units", "true")
        self.fanmill("wait", "--timeout=1h30m", "last")
        self.fanmill("submit", "--wait", "--handler=sleep", ":::", "0d", "0:00:00", "1ms5us")
        self.fanmill("submit", "--wait", "--pipe", "--block=1.5MB", "cat", stdin="a\n")


if __name__ == "__main__":
    harness.main()
