"""The random numbers of calls: each has its own, whatever process runs it."""
import functools
import itertools
import os
import random
import sys
from collections.abc import Callable
from typing import Any

import executor_rig
import fanmill
import numpy
import rig
from executor_rig import call, needs, values
from fanmill._futures.values.twister import has_short_seed
from support import harness

KINDS = {
    "Random": lambda: random.Random(1),
    "RandomState": lambda: numpy.random.RandomState(1),
    "RandomState of PCG64": lambda: numpy.random.RandomState(numpy.random.PCG64(1)),
    **{name: lambda name=name: numpy.random.Generator(getattr(numpy.random, name)(1))
       for name in ("MT19937", "PCG64", "PCG64DXSM", "Philox", "SFC64")}}
SIM = """
    import os, random, numpy
    from numpy.random import rand
    random.seed(42), numpy.random.seed(42)
    class Sim:
        shared = random.Random(2)
        def __init__(self): self.rng = random.Random(1)
    RNG, SIM, STREAMS = numpy.random.default_rng(1), Sim(), {"a": numpy.random.RandomState(3)}
    def draw(_=0, own=random.Random(4)):
        return [random.gauss(0, 1), rand(), RNG.normal(), SIM.rng.random(), Sim.shared.random(),
                STREAMS["a"].randn(), own.random()]
    def seeded(seed):
        random.seed(seed), numpy.random.seed(seed), SIM.rng.seed(seed)
        return [random.random(), rand(), SIM.rng.random()]
    def fail_once(mark):
        numbers = draw()
        if mark and not os.path.exists(mark):
            open(mark, "x").close()
            raise OSError
        return numbers"""
BIG = """
    import random, numpy
    ROWS = [[at] for at in range({count})]
    ROWS += random.Random(1), {{"a": numpy.random.default_rng(1)}}, numpy.random.RandomState(2)
    ARRAY = numpy.array([random.Random(3)])
    def draw(_):
        return [each.random() for each in (ROWS[-3], ROWS[-2]["a"], ROWS[-1], ARRAY[0])]"""
OWN_KIND = """
    import random
    class Counter(random.Random):
        count = 0
        def random(self):
            self.count += 1
            return self.count
        def getstate(self): return self.count
        def setstate(self, count): self.count = count
    COUNTER = Counter()
    def draw(draws): return COUNTER.random() if draws else COUNTER.count * 0"""
MAIN = """
    import random, sys, fanmill, numpy
    def draw(_): return random.random(), numpy.random.random()
    if __name__ == "__main__":
        with fanmill.Executor(int(sys.argv[1])) as pool, fanmill.local(int(sys.argv[1])) as cluster:
            for _ in range(2):
                random.seed(1), numpy.random.seed(1)
                print([*pool.map(draw, range(50)), *pool.map(draw, range(50)),
                       *(pool.submit(draw, 0).result() for _ in range(3)),
                       *cluster.map(draw, range(50)), draw(0)])"""
kept: list[Any] = []


def normal(generator: Any) -> float:
    """A legacy generator keeps a second value for its next call."""
    return float(generator.gauss(0, 1) if hasattr(generator, "gauss") else generator.normal())


class Test(executor_rig.PrivateTest):
    def setUp(self) -> None:
        super().setUp()
        self.addCleanup(lambda: self.assertEqual(self.warned(), []))

    def assert_distinct(self, rows: list[Any]) -> None:
        numbers = numpy.ravel(rows).tolist()
        self.assertEqual(len(set(numbers)), len(numbers))

    def check(self, make: Callable[[], Callable[[int], Any]], count: int = 200) -> None:
        """`make` seeds the generators, and returns a function that draws from them."""
        runs = []
        for pool in self.pools:
            function = make()
            runs.append([*values(pool, function, range(count)), *values(pool, function, range(3)),
                         *(each.result(rig.LONG_S)
                           for each in [pool.submit(function, 0) for _ in range(9)])])
        self.assert_distinct(runs[0])
        self.assertEqual(runs[0], runs[1])

    @functools.cached_property
    def pools(self) -> list[fanmill.Executor]:
        return [self.executor(1), self.executor(2)]


class Captured(Test):
    def test_each_kind_gives_each_call_its_own_numbers_with_any_processes(self) -> None:
        def make(kind: Callable[[], Any]) -> Callable[[int], float]:
            generator = kind()
            return lambda _: normal(generator)
        for name, kind in KINDS.items():
            with self.subTest(name):
                self.check(functools.partial(make, kind))

    def test_objects_partials_and_shared_values_have_streams_too(self) -> None:
        class Sim:
            def __init__(self) -> None:
                self.generators = {"a": [random.Random(1)], "b": numpy.random.PCG64(1)}

            def draw(self, _: int) -> tuple[float, float]:
                bits = self.generators["b"]
                return self.generators["a"][0].random(), numpy.random.Generator(bits).random()

        def closure(sim: Any) -> Callable[[int], Any]:
            return lambda n: sim.draw(n)
        self.check(lambda: closure(Sim()))
        self.check(lambda: Sim().draw)
        self.check(lambda: functools.partial(Sim.draw, Sim()))
        for copy in True, False:
            function = closure(self.pools[1].share(Sim(), copy=copy))
            self.assert_distinct(values(self.pools[1], function, range(99)))

    def test_the_code_of_an_item_or_an_argument_has_streams(self) -> None:
        class Walker:
            def step(self) -> float:
                return generator.random()
        generator, pool = random.Random(1), self.executor(2)
        draw = lambda: generator.random()  # noqa: E731
        self.assert_distinct([
            *values(pool, lambda each: (each.step(), draw()), [Walker()] * 50),
            *values(pool, lambda each: (each(), each()), [draw] * 50),
            *(call(pool, lambda a, b: (a(), b.step()), draw, Walker()) for _ in range(3))])

    def test_a_generator_of_a_single_call_has_the_numbers_of_a_loop(self) -> None:
        pool, expected = self.executor(1), [random.Random(seed).random() for seed in range(5)]
        self.assertEqual(values(pool, random.Random.random, map(random.Random, range(5))), expected)
        self.assertEqual([call(pool, random.Random(seed).random) for seed in range(5)], expected)

    def test_the_program_keeps_its_own_numbers(self) -> None:
        generator = random.Random(1)
        values(self.executor(1), lambda _: generator.random(), range(3))
        self.assertEqual(generator.random(), random.Random(1).random())

    def test_many_other_generators_between_two_maps_repeat_no_numbers(self) -> None:
        generator, pool = random.Random(1), self.executor(1)
        first = values(pool, lambda _: generator.random(), range(3))
        values(pool, bool, map(numpy.random.default_rng, range(2500)))
        self.assert_distinct([*first, *values(pool, lambda _: generator.random(), range(3))])

    def test_a_stream_is_no_write_to_the_copy_of_the_function(self) -> None:
        generator, table = numpy.random.default_rng(1), [0]
        self.assertEqual(len(set(values(
            self.executor(1), lambda _: (generator.random(), id(table))[1], range(999)))), 1)

    @needs("joblib")
    def test_the_batches_of_joblib_do_not_matter(self) -> None:
        import fanmill.joblib  # noqa: F401
        import joblib
        runs = []
        for size in "auto", 1, 7:
            generator = numpy.random.default_rng(1)
            random.seed(1)
            draw = joblib.delayed(lambda: (generator.random(), random.random()))
            with joblib.parallel_backend("fanmill", executor=self.pools[1]):
                parallel = joblib.Parallel(2, batch_size=size)
                runs.append([*parallel(draw() for _ in range(99)), *parallel([draw()] * 9)])
        self.assert_distinct(runs[0])
        self.assertEqual(runs, runs[:1] * 3)

    @needs("joblib")
    def test_methods_and_partials_have_streams_with_joblib(self) -> None:
        import fanmill.joblib  # noqa: F401
        import joblib
        runs = []
        for size in "auto", 1, 7:
            shared = random.Random(1), numpy.random.default_rng(1)
            calls = [joblib.delayed(each)()
                     for each in (shared[0].random, functools.partial(normal, shared[1]))]
            with joblib.parallel_backend("fanmill", executor=self.pools[1]):
                parallel = joblib.Parallel(2, batch_size=size)
                runs.append([*parallel(calls * 30), *parallel(calls * 3)])
                self.assertEqual(
                    parallel(joblib.delayed(random.Random(seed).random)() for seed in range(20)),
                    [random.Random(seed).random() for seed in range(20)])
        self.assert_distinct(runs[0])
        self.assertEqual(runs, runs[:1] * 3)

    @needs("scipy")
    def test_a_distribution_of_scipy_uses_the_seed_of_numpy(self) -> None:
        from scipy.stats import norm
        frozen = norm(0, 1)
        self.check(lambda: numpy.random.seed(1) or (lambda _: frozen.rvs()), 20)

    @needs("torch")
    def test_pytorch_has_streams_unless_a_call_sets_its_seed(self) -> None:
        import torch
        self.check(lambda: torch.manual_seed(1) and (lambda _: torch.rand(2).double().sum().item()),
                   20)
        net = self.module("net", """
            import torch
            OWN = torch.Generator().manual_seed(5)
            def draw(_): return torch.rand(1, generator=OWN, dtype=torch.double).item()
            def seeded(_): return torch.manual_seed(0) and torch.rand(1).item()""")
        self.assert_distinct(values(self.pools[1], net.draw, range(20)))
        self.assertEqual(values(self.pools[1], net.seeded, range(3)), [net.seeded(0)] * 3)


class Modules(Test):
    def test_the_generators_and_seeds_of_a_module_have_streams(self) -> None:
        self.check(lambda: self.module("sim", SIM).draw)

    def test_a_generator_among_many_objects_has_streams(self) -> None:
        for count in 3000, 60_000:
            self.check(lambda: self.module("big", BIG.format(count=count)).draw, 20)

    def test_a_seed_of_an_installed_package_gives_the_same_numbers_again(self) -> None:
        self.write("site-packages/installed.py", "import random\nfix = lambda: random.seed('a')")
        for before, after in ("fix()", ""), ("fix(), random.randbytes(9999)", ""), ("", "fix()"):
            script = self.script(f"""
                import random, sys, fanmill
                sys.path.append("{self.home}/site-packages")
                from installed import fix
                {before}
                with fanmill.Executor(1) as pool:
                    pool.submit(int).result()
                    {after}
                    print(pool.submit(random.random).result())""")
            self.assertEqual(float(rig.run(*script).stdout), float(rig.run(*script).stdout))

    def test_only_a_seed_of_the_program_counts_as_short(self) -> None:
        for seed in None, 0, 2**200, "text":
            for count in 0, 1, 4000:
                (generator := random.Random(seed)).randbytes(8 * count)
                self.assertEqual(has_short_seed(generator), seed is not None)

    def test_a_draw_or_a_seed_of_the_program_changes_the_streams(self) -> None:
        own = self.module("own", "import random\nR = random.Random(1)\ndef f(_): return R.random()")
        rows = []
        for step in int, own.R.random, lambda: own.R.seed(2):
            step()
            rows += values(self.pools[1], own.f, range(20))
        self.assert_distinct(rows)

    def test_a_module_that_only_the_calls_import_has_streams(self) -> None:
        self.write("late.py", SIM)
        self.write("site-packages/installed.py", "import random\nrandom.seed(1)")
        done = rig.run(*self.script(f"""
            import sys, fanmill
            sys.path += "{self.home}", "{self.home}/site-packages"
            for draw in (lambda _: __import__("late").draw(),
                         lambda _: [__import__("installed").random.random()]):
                with fanmill.Executor(2, max_tasks_per_child=5) as pool:
                    print([each for _ in "ab" for row in pool.map(draw, range(8)) for each in row])
            """))
        self.assertEqual(done.stderr, "")
        for line in done.stdout.splitlines():
            self.assert_distinct(eval(line))

    def test_a_seed_of_the_main_script_gives_the_same_numbers_again(self) -> None:
        runs = [rig.run(*self.script(MAIN), count) for count in "12"]
        self.assertEqual([each.stderr for each in runs], ["", ""])
        self.assertEqual(runs[0].stdout, runs[1].stdout)
        first, second = map(eval, runs[0].stdout.splitlines())
        self.assertEqual(first, second)
        self.assert_distinct(first)
        self.assertEqual(first[-1][0], random.Random(1).random())

    def test_a_repeated_call_has_its_first_numbers(self) -> None:
        pool = self.executor(2, retries=1)
        marks = ["", f"{self.signals}/a", "", f"{self.signals}/b"]
        runs = [values(pool, self.module("sim", SIM).fail_once, marks) for _ in range(2)]
        self.assertEqual((len(os.listdir(self.signals)), runs[0]), (2, runs[1]))

    def test_a_call_keeps_its_own_seed(self) -> None:
        sim = self.module("sim", SIM)
        self.assertEqual(values(self.pools[1], sim.seeded, range(9)), [*map(sim.seeded, range(9))])

    def test_an_import_continues_the_seeds_of_the_earlier_imports_in_any_call(self) -> None:
        sim = self.module("sim", "import random\nrandom.seed(1)\nR = random.Random(2)")
        self.write("data.py", "import random, sim\nX = random.random(), sim.R.random()")
        rows = values(self.executor(2, max_tasks_per_child=2), lambda _: (
            sim.random.random(), sim.R.random(), __import__("data").X, random.random()), range(6))
        self.assertEqual({row[2] for row in rows},
                         {(random.Random(1).random(), random.Random(2).random())})
        self.assert_distinct([(*row[:2], row[3]) for row in rows])

    def test_the_draws_of_the_initializer_leave_the_streams(self) -> None:
        sim = self.module("sim", SIM)
        pool = self.executor(2, initializer=sim.draw, max_tasks_per_child=2)
        self.assert_distinct(values(pool, sim.draw, range(6)))

    def test_the_calls_have_streams_of_the_generators_of_the_initializer(self) -> None:
        def set_up(seed: int, given: Any) -> None:
            global kept
            sim.seeded(seed)
            sim.RNG, kept = numpy.random.default_rng(seed), [random.Random(seed + 1), given]
        sim, runs = self.module("sim", SIM), []
        for count, seed in (1, 7), (2, 7), (2, 9):
            pool = self.executor(count, initializer=set_up, initargs=[seed, random.Random(5)],
                                 max_tasks_per_child=3)
            rows = values(pool, lambda _: [sim.rand(), sim.SIM.rng.random(), sim.RNG.random(),
                                           *(each.random() for each in kept)], range(6))
            self.assert_distinct(rows)
            runs += [row[:-1] for row in rows]
        self.assert_distinct(runs)


class OwnKinds(executor_rig.PrivateTest):
    def test_two_processes_cannot_draw_from_one_seed_of_the_initializer(self) -> None:
        own = self.module("own", OWN_KIND)
        pool = self.executor(1, initializer=lambda: setattr(own, "COUNTER", own.Counter()),
                             max_tasks_per_child=2)
        self.assertEqual([call(pool, own.draw, 1) for _ in range(2)], [1, 2])
        self.assertRaisesRegex(fanmill.Error, "same numbers.* initializer", call, pool, own.draw, 1)

    def test_a_kind_without_streams_fails_the_further_calls_that_draw(self) -> None:
        own, pool = self.module("own", OWN_KIND), self.executor(1)
        counter = own.Counter()
        for function in own.draw, lambda draws: counter.random() if draws else 0:
            results = pool.map(function, [1, 0, 1], timeout=rig.LONG_S)
            self.assertEqual([next(results), next(results)], [1, 0])
            self.assertRaisesRegex(fanmill.Error, "same numbers .* Counter", next, results)

    def test_only_one_call_spawns_from_a_seed_sequence(self) -> None:
        own = self.module("own", """
            import numpy
            ROOT = numpy.random.SeedSequence(7)
            def draw(spawns):
                return numpy.random.default_rng(ROOT.spawn(1)[0] if spawns else ROOT).random()""")
        pool, root = self.executor(2), numpy.random.SeedSequence(7)

        def draw(spawns):
            return numpy.random.default_rng(root.spawn(1)[0] if spawns else root).random()
        for function in own.draw, draw:
            self.assertEqual(list(pool.map(function, [0] * 3)), [function(0)] * 3)
            with self.assertRaisesRegex(fanmill.Error, "same numbers .* SeedSequence"):
                list(pool.map(function, [1] * 3))
        children = root.spawn(20)
        self.assertEqual(list(pool.map(lambda seed: seed.spawn(1)[0].spawn_key, children)),
                         [(number, 0) for number in range(20)])

    @needs("scipy")
    def test_only_one_call_draws_from_a_sampler(self) -> None:
        pool, cluster = self.executor(2), self.enterContext(fanmill.local(2))
        for maker in ("Sobol(1, seed=1)", "Halton(1, scramble=False)", "PoissonDisk(2, seed=1)",
                      "MultivariateNormalQMC([0], seed=1)", "LatinHypercube(1, seed=1)"):
            own = self.module("own", f"""
                from scipy.stats import qmc
                SAMPLER = qmc.{maker}
                def draw(draws): return SAMPLER.random(1)[0, 0] if draws else 0""")
            sampler = eval(maker, vars(own.qmc))
            for each, function in ((pool, own.draw), (cluster, own.draw),
                                   (pool, lambda draws: draws and sampler.random(1)[0, 0])):
                with self.subTest(maker, pool=each, function=function):
                    self.assertEqual(values(each, function, [0] * 3), [0] * 3)
                    if maker.startswith("Latin"):
                        self.assertEqual(len({*values(each, function, [1] * 20)}), 20)
                    else:
                        self.assertRaisesRegex(fanmill.Error, "same values .* as arguments",
                                               values, each, function, [1] * 3)

    @needs("scipy")
    def test_a_sampler_travels_and_a_call_may_reset_it(self) -> None:
        own = self.module("own", """
            from scipy.stats import qmc
            SAMPLER = qmc.Sobol(1, seed=1)
            def draw(at): return SAMPLER.reset().fast_forward(at).random(1).tolist()""")
        own.SAMPLER = own.qmc.Sobol(2, seed=2)
        self.assertEqual(values(self.executor(2), own.draw, range(1, 9)),
                         [*map(own.draw, range(1, 9))])

    def test_only_one_call_advances_an_iterator_of_its_function(self) -> None:
        pool = self.executor(2)
        for items in (itertools.count(), itertools.cycle("ab"), iter([1, 2, 3]), iter({1: 2, 3: 4}),
                      enumerate(range(9)), map(abs, (1, 2, 3)), itertools.product("ab", "cd"),
                      reversed("abc"), iter(numpy.arange(3)), iter({1, 2, 3})):
            def draw(draws: int) -> Any:
                return next(items) if draws else 0
            with self.subTest(items):
                first = call(pool, draw, 1)
                self.assertEqual(values(pool, draw, [0] * 3), [0] * 3)
                self.assertRaisesRegex(fanmill.Error, "same values", call, pool, draw, 1)
                self.assertRaisesRegex(fanmill.Error, "same values", values, pool, draw, [1, 1])
                self.assertEqual(first, next(items))
        self.assertEqual(values(pool, list, [iter("ab"), iter("cd")]), [["a", "b"], ["c", "d"]])
        self.assertEqual([call(pool, lambda each: [*each], iter("a")) for _ in "ab"], [["a"]] * 2)
        self.assertEqual(self.warned(), [])


class Batches(executor_rig.SharedTest):
    assert_distinct = Test.assert_distinct

    def test_the_chunks_and_slots_of_a_function_do_not_matter(self) -> None:
        runs = []
        for options in {"max_running": 1}, {}, {"chunksize": 7}:
            draw = self.module("sim", SIM).draw
            runs.append([row for _ in "ab" for row in self.cluster.map(draw, range(30), **options)])
        self.assert_distinct(runs[0])
        self.assertEqual(runs, runs[:1] * 3)
        sim = sys.modules["sim"]
        self.assertEqual([*self.cluster.map(sim.seeded, range(4), chunksize=2)],
                         [*map(sim.seeded, range(4))])

    def test_the_command_retry_gives_a_task_its_first_numbers(self) -> None:
        marks = ["", "", f"{self.signals}/a"]
        batch = self.cluster.submit(self.module("sim", SIM).fail_once, marks)
        self.assertEqual(sum(each.ok for each in batch.results()), 2)
        again = eval(self.command("retry", "--wait", str(batch.id)))
        self.assertEqual([*self.cluster.map(self.module("sim", SIM).fail_once, marks)][2], again)

    def test_a_task_that_imports_a_seed_has_streams(self) -> None:
        self.write("late.py", SIM)
        own = self.module("own", "def draw(_): return __import__('late').draw()")
        self.assert_distinct([row for size in (1, 3)
                              for row in self.cluster.map(own.draw, range(20), chunksize=size)])

    def test_a_kind_without_streams_fails_the_further_tasks_that_draw(self) -> None:
        first, idle, second = self.cluster.map(self.module("own", OWN_KIND).draw, [1, 0, 1],
                                               max_running=1, return_exceptions=True)
        self.assertEqual((first, idle), (1, 0))
        self.assertRegex(str(second), "same numbers .* Counter")

    def test_detached_calls_have_the_numbers_of_a_map(self) -> None:
        pool, marks = self.executor(retries=1), ["", "", "", f"{self.signals}/a"]
        pool.detach(self.module("sim", SIM).fail_once, marks, name="night", chunksize=2)
        self.assertEqual([*pool.attach("night", timeout=rig.LONG_S)],
                         values(pool, self.module("sim", SIM).fail_once, marks))


if __name__ == "__main__":
    harness.main()
