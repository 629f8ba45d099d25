"""Each way runs a command with its values, options and files.

To run this file: tests/run [--build DIR] tests/ways/basics_test.py [-k WORD]
"""
from support import harness
from support.ways import LOCAL, NO_FILES, ONE_TASK, WAYS, Case, Declined, WaysTest


class Basics(WaysTest):
    def test_each_way_gives_the_same_result(self):
        self.check(
            Case(["echo", "a  b"], lines=["a  b"]),
            Case("exit 3", ok=False),
            Case("echo {}", values=["a", "b c"], lines=["a", "b c"], without=ONE_TASK),
            Case("echo $OMP_NUM_THREADS", options={"cpus": 2}, lines=["2"]),
            Case("echo $A $B", options={"env": "A=1", "secret": "B"}, env={"B": "2"},
                 lines=["1 2"], without=["sbatch"]),
            Case("tr a b < {} > {}.out", values=["in"], files={"in": "a"},
                 options={"send": "{}", "return": "{}.out"}, products={"in.out": "b"},
                 without=NO_FILES),
            Case("cat *.txt", setup="echo a > a.txt", options={"each": "*.txt", "send": "{}"},
                 lines=["a"], without=ONE_TASK + NO_FILES))

    def test_each_way_waits_for_a_stalled_worker(self):
        case = Case("echo done", lines=["done"])
        with self.stalled("node1"):
            started = [self.start_way(way, case) for way in WAYS if way not in LOCAL]
            self.until(lambda: len(self.objects("list", "--json")) >= len(started))
        for running in started:
            self.assert_expected(case, running.finish())

    def test_a_way_declines_a_case_that_it_cannot_express(self):
        self.assertRaises(Declined, self.run_way, "exec", Case("echo {}", values=["a", "b"]))


if __name__ == "__main__":
    harness.main()
