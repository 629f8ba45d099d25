"""The arguments, the version and the global random generators of the processes of an Executor."""
import random
import sys
import unittest.mock
import warnings

import executor_rig
import fanmill
import rig
from executor_rig import call, needs, values
from support import harness

OPTIONS = """
    import argparse, sys
    parser = argparse.ArgumentParser()
    parser.add_argument("--rate")
    ARGS, SEEN = parser.parse_args(), []
    def prepare(): SEEN.extend(sys.argv)
    def read(*_): return ARGS.rate, parser.prog, SEEN, sys.argv"""
ARGV = ["train.py", "--rate", "a 'b'\n\udcff"]
SIM = """
    import random, numpy
    random.seed(42), numpy.random.seed(42)
    def draw(*_): return random.random(), numpy.random.random()
    def seeded(seed): return random.seed(seed), numpy.random.seed(seed), draw()"""


class Arguments(executor_rig.HostsTest):
    def test_calls_imports_and_the_initializer_have_those_of_the_program(self):
        self.enterContext(unittest.mock.patch("sys.argv", ARGV[:]))
        options = self.module("options", OPTIONS)
        pool = self.executor(initializer=options.prepare, send=[options], cwd="/")
        for sys.argv[:] in ARGV, [*ARGV, "--rate", ARGV[2]], ARGV:
            expected = [(ARGV[2], "train.py", ARGV, sys.argv)] * 3
            self.assertEqual(values(pool, options.read, range(3)), expected)
        pool.detach(options.read, range(3), name="night")
        self.assertEqual(list(pool.attach("night", timeout=rig.LONG_S)), expected)
        self.assertEqual(self.warned(), [])


class Seeds(executor_rig.PrivateTest):
    def in_new_processes(self, function, **options):
        return values(self.executor(2, max_tasks_per_child=1, **options), function, range(3))

    def assert_repeats_loudly(self, function):
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            self.assertEqual(len(set(self.in_new_processes(function))), 1)
        self.assertIn("same numbers", str([each.message for each in caught]))

    def test_warns_if_a_seed_in_a_module_repeats_the_draws(self):
        self.write("site-packages/installed.py", SIM)
        sys.path.append(f"{self.home}/site-packages")
        sim = self.module("sim", SIM)
        self.assert_repeats_loudly(lambda n: sim.numpy.random.random(n + 1)[0])
        self.assert_repeats_loudly(lambda n: (sim.random.gauss(0, 1), random.seed(n)))
        self.assert_repeats_loudly(lambda _: __import__("installed").draw())

    def test_warns_if_a_call_returns_to_the_seed_of_the_module(self):
        def seed_briefly():
            state = sim.random.getstate()
            random.seed(5)
            random.setstate(state)
        sim, pool = self.module("sim", SIM), self.executor(1, max_tasks_per_child=2)
        for function in (seed_briefly, lambda: sim.random.random()) * 2:
            call(pool, function)
        self.assertTrue(self.warned("same numbers"))

    def test_a_call_keeps_its_own_seed(self):
        sim = self.module("sim", SIM)
        self.assertEqual(self.in_new_processes(lambda _: (sim.seeded(42), random.seed)),
                         [(sim.seeded(42), random.seed)] * 3)
        self.assertEqual(self.warned(), [])

    def test_later_imports_and_the_initializer_continue_the_seed_of_an_import(self):
        sim = self.module("sim", "import random\nrandom.seed(1)\nW = []\n"
                                 "def prepare(): W.append(random.random())")
        data = self.module("data", "import random\nX = random.random()")
        self.assertEqual(self.in_new_processes(lambda _: sim and __import__("data").X),
                         [data.X] * 3)
        self.assertEqual(self.in_new_processes(lambda _: sim.W, initializer=sim.prepare),
                         [[data.X]] * 3)
        self.assertEqual(self.warned(), [])

    def test_a_program_with_one_process_has_the_draws_of_a_plain_loop(self):
        self.script(SIM, "sim.py")
        done = rig.run(*self.script("""
            import fanmill, sim
            print([*fanmill.Executor(1).map(sim.draw, range(9))] == [*map(sim.draw, range(9))])"""))
        self.assertEqual((done.stdout, done.stderr), ("True\n", ""))

    def test_warns_if_the_initializer_gives_all_processes_one_seed(self):
        same = {"initializer": lambda: random.seed(1)}
        self.in_new_processes(lambda seed: random.seed(seed + 5), **same)
        self.assertEqual(self.warned(), [])
        self.assertEqual(self.in_new_processes(lambda _: random.random(), **same),
                         [random.Random(1).random()] * 3)
        self.assertTrue(self.warned("same numbers"))

    def test_an_error_filter_fails_each_call_that_repeats_a_generator(self):
        own = self.module("own", "import random\nR = random.Random(1)\ndef draw(): R.random()")
        warnings.simplefilter("error", RuntimeWarning)
        pool = self.executor(1, max_tasks_per_child=2)
        self.assertEqual([call(pool, own.draw) for _ in range(2)], [None] * 2)
        for _ in range(2):
            self.assertRaisesRegex(RuntimeWarning, "same numbers", call, pool, own.draw)

    def test_warns_of_a_seeded_generator_inside_a_value_of_a_module(self):
        inner = self.module("inner", """
            import random, numpy
            random.seed(1)
            class Sim:
                def __init__(self): self.rng = random.Random(1)
            SIM, STREAMS = Sim(), {"a": numpy.random.default_rng(1)}
            OTHERS = [random.Random(), random.random.__self__]
            def of_object(_): return SIM.rng.random()
            def of_dict(_): return STREAMS["a"].random()
            def of_default(_, rng=random.Random(1)): return rng.random()
            def seeded(seed): return SIM.rng.seed(seed + 5), random.seed(2), OTHERS[0].random()""")
        self.in_new_processes(inner.seeded)
        self.assertEqual(self.warned(), [])
        for function in inner.of_object, inner.of_dict, inner.of_default:
            self._warnings.clear()
            self.in_new_processes(function)
            self.assertTrue(self.warned("same numbers"), function)

    @needs("torch")
    def test_pytorch_warns_unless_a_call_sets_its_seed(self):
        net = self.module("net", """
            import torch
            torch.manual_seed(0)
            def draw(_): return torch.rand(1).item()
            def seeded(_): return torch.manual_seed(0) and draw(0)
            """)
        self.assertEqual(self.in_new_processes(net.seeded), [net.seeded(0)] * 3)
        self.assertEqual(self.warned(), [])
        self.assert_repeats_loudly(net.draw)


class Upgraded(executor_rig.PrivateTest):
    def test_a_program_whose_package_was_replaced_is_asked_to_restart(self):
        with unittest.mock.patch("fanmill._futures.launch.__version__", "0.1.0"):
            with self.assertRaisesRegex(fanmill.TaskFailed, "had loaded 0.1.0; restart"):
                call(self.executor(1), abs, -1)


if __name__ == "__main__":
    harness.main()
