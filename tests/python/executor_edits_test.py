"""Edits a program at random between its calls, and compares each result with a direct call.

The program is a series of cells that run in this main module, as in a notebook. A failure prints
the cells. SEEDS=100-150 runs other seeds.
"""
import copy
import functools
import os
import random

import executor_rig
import fanmill
import rig
from support import harness

FIRST_SEED, LAST_SEED = map(int, os.environ.get("SEEDS", "0-1").split("-"))
STEPS = 90

MODULES = {
    "low": """
        SCALE, TABLE = 1, [1]
        class Limits:
            most = 1
        def number(): return {0}
        def scale(): return SCALE""",
    "top": """
        import low
        def number(): return {0}, low.number()""",
    "pack.inner": """
        class Thing:
            def number(self): return {0}"""}

MODEL = """
class Model(Base):
    rate, weights, extra, ready = {0}, [{0}], {0}, None
    def __init__(self, size): self.size, self.notes = size, []
    def score(self): return {0}, self.size, self.rate, self.depth, list(self.weights), STEP
"""

# look() reads every kind of state. With `spoils` it then writes to the state, so a direct call
# without `spoils` equals a call on a copy.
PROGRAM = """
import importlib, low, top, pack.inner
STEP, CONFIG, ROWS, SPARE, LOADED, LOG = 0, {"cut": 0, "deep": [0]}, [0], 0, None, []
class Base:
    depth = 0
def helper(n=0): return n, STEP
def counter(n):
    def get(): return n
    return get
getter = counter(0)

def load():
    global LOADED
    LOADED = CONFIG["cut"], ROWS[0], Model.rate, STEP
    LOG.append("loaded")
    Base.prepared = "loaded"

def spare():
    try:
        return SPARE
    except NameError:
        return "deleted"

def look_at_modules():
    return {"code": (top.number(), pack.inner.Thing().number()), "SCALE": low.scale(),
            "TABLE": list(low.TABLE), "most": low.Limits.most}

def look(item, shared, kept, spoils, further):
    global STEP
    seen = {"globals": repr((STEP, CONFIG, ROWS, spare())), "functions": (helper(), getter()),
            "class": (Model(1).score(), getattr(Model, "extra", "deleted")),
            "item": (item.score(), list(item.notes)),
            "shared": (shared["model"].score(), list(shared["rows"]), shared["bytes"][0]),
            "kept": kept.score(), "loaded": (LOADED, list(LOG), getattr(Base, "prepared", None)),
            **further()}
    if spoils:
        STEP = CONFIG["cut"] = "spoiled"
        for each in ROWS, CONFIG["deep"], item.notes, shared["rows"]:
            each.append("spoiled")
        shared["model"].size, shared["bytes"][0] = "spoiled", 255
    return seen
""" + MODEL.format(0)

EDITS = (
    "STEP = {0}", "CONFIG['cut'] = {0}", "CONFIG['deep'].append({0})", "ROWS[0] = {0}",
    "CONFIG = {{'cut': {0}, 'deep': []}}", "ROWS = [{0}]", "SPARE = {0}",
    "globals().pop('SPARE', None)", "def helper(n={0}): return -n, STEP",
    "helper.__defaults__ = ({0},)", "getter = counter({0})",
    "getter.__closure__[0].cell_contents = {0}", "Model.rate = {0}", "Model.weights.append({0})",
    "Base.depth = {0}", "Model.extra = {0}", "if 'extra' in vars(Model): del Model.extra",
    "Model.score = lambda self: ({0}, self.size, self.rate, STEP)", MODEL)
ASSIGNMENTS = {"SCALE": "low.SCALE = {0}", "TABLE": "low.TABLE.append({0})",
               "most": "low.Limits.most = {0}"}


class Story:
    """One executor, and the random steps of its program."""

    def __init__(self, test, seed, has_initializer):
        self.test, self.random = test, random.Random(seed)
        self.names, self.cells = globals(), []
        self.sees_edits = test.cluster is None
        self.in_flight, self.shared, self.kept = [], [], []
        self.compared = 0
        test.forget_modules()
        test.write("pack/__init__.py", "")
        self.on_disk, self.imported = dict.fromkeys(MODULES, 0), dict.fromkeys(MODULES, 0)
        for name, text in MODULES.items():
            test.module(name, text.format(0))
        exec(PROGRAM, self.names)
        self.loaded = ((0, 0, 0, 0), ["loaded"], "loaded") if has_initializer else (None, [], None)
        self.pool = test.executor(2, initializer=self.names["load"] if has_initializer else None,
                                  send=[] if self.sees_edits else ["low.py", "top.py", "pack"])
        self.share(1)

    def run(self):
        steps = {self.edit: 30, self.share: 5, self.assign: 3, self.edit_module: 3,
                 self.restore_modules: 8, self.submit: 25, self.map: 12, self.collect: 14}
        for number in range(2, STEPS):
            self.random.choices([*steps], [*steps.values()])[0](number)
        self.collect(0)
        self.restore_modules(0)
        self.submit(0)
        self.collect(0)
        self.pool.shutdown()
        self.test.assertGreater(self.compared, 0)

    def cell(self, text):
        self.cells.append(text)
        exec(text, self.names)

    def edit(self, number):
        self.cell(self.random.choice(EDITS).format(number))

    def assign(self, number):
        self.cell(self.random.choice([*ASSIGNMENTS.values()]).format(number))

    def share(self, number):
        """Shares two values, changes the originals, and drops some older handles."""
        size = self.random.choice([1, 300_000])
        self.cells.append(f"# shares Model({number}) with {size} bytes, and with copy=False")
        model = self.names["Model"](number)
        value = {"model": model, "rows": [number], "bytes": bytearray([number]) * size}
        self.shared = [*self.shared[-2:], (self.pool.share(value), copy.deepcopy(value))]
        self.kept = [*self.kept[-2:], (self.pool.share(model, copy=False), copy.deepcopy(model))]
        model.size = value["rows"][0] = "changed later"

    def edit_module(self, number):
        self.write_module(self.random.choice([*MODULES]), number, self.random.random() < 0.8)

    def restore_modules(self, _):
        """Gives the program the modules of the workers again, so that calls have to succeed."""
        for name in MODULES:
            version = self.on_disk[name] if self.sees_edits else 0
            if {self.imported[name], self.on_disk[name]} != {version}:
                self.write_module(name, version, reloads=True)

    def write_module(self, name, version, reloads):
        self.cells.append(f"# writes version {version} of {name}")
        self.test.write(name.replace(".", "/") + ".py", MODULES[name].format(version))
        self.on_disk[name] = version
        if reloads:
            self.cell(f"importlib.reload({name})")
            self.imported[name] = version
        for call in self.in_flight:
            call["may_fail"] |= self.sees_edits

    def submit(self, number):
        self.start("submit", [number], lambda function, items: map(
            lambda future: future.result(rig.LONG_S), [self.pool.submit(function, *items)]))

    def map(self, number):
        self.start("map", range(number, number + self.random.choice([2, 5, 40])),
                   functools.partial(self.pool.map, timeout=rig.LONG_S))

    def start(self, how, sizes, start_calls):
        look, model = self.names["look"], self.names["Model"]
        further = self.random.choice([dict, self.names["look_at_modules"]])
        handle, value = self.random.choice(self.shared)
        kept_handle, kept = self.random.choice(self.kept)
        spoils, is_partial = self.random.random() < 0.5, self.random.random() < 0.5
        self.cells.append(f"# {how} of {sizes}: shared {value['rows']}, kept {kept.size}, "
                          f"{further.__name__}, {spoils=}, {is_partial=}")
        function = functools.partial(
            look, shared=handle, kept=kept_handle, spoils=spoils, further=further
        ) if is_partial else lambda item: look(item, handle, kept_handle, spoils, further)
        items = [model(size) for size in sizes]
        expected = [{**look(item, value, kept, False, further), "loaded": self.loaded}
                    for item in items]
        on_workers = self.on_disk if self.sees_edits else dict.fromkeys(MODULES, 0)
        is_unclear = not self.imported == self.on_disk == on_workers
        self.in_flight.append({"cell": len(self.cells), "expected": expected,
                               "may_fail": is_unclear, "values": start_calls(function, items)})
        if self.random.random() < 0.5:
            self.check(self.in_flight.pop())

    def collect(self, _):
        self.cells.append("# waits for all calls")
        while self.in_flight:
            self.check(self.in_flight.pop(0))

    def check(self, call):
        try:
            for expected, found in zip(call["expected"], call["values"], strict=True):
                differing = {name: {"found": found[name], "expected": value}
                             for name, value in expected.items()
                             if found[name] != value}
                if differing:
                    self.fail(call, differing)
                self.compared += 1
        except Exception as error:
            if isinstance(error, AssertionError):
                raise
            if not (call["may_fail"] and isinstance(error, fanmill.Error)
                    and "another version" in str(error)):
                self.fail(call, repr(error))

    def fail(self, call, fault):
        cells = "\n".join(f"[{at}] {text.strip()}" for at, text in enumerate(self.cells, 1))
        self.test.fail(f"the call of cell {call['cell']} gave {fault}\n{cells}")


class Stories:
    def check(self, has_initializer):
        for seed in range(FIRST_SEED, LAST_SEED + 1):
            self._warnings.clear()
            with self.subTest(seed=seed):
                Story(self, 2 * seed + has_initializer, has_initializer).run()

    def test_each_call_sees_the_program_of_its_submit(self):
        self.check(has_initializer=False)

    def test_each_call_sees_the_program_of_its_submit_and_the_work_of_the_initializer(self):
        self.check(has_initializer=True)


class Private(Stories, executor_rig.PrivateTest):
    pass


class TwoHosts(Stories, executor_rig.HostsTest):
    pass


if __name__ == "__main__":
    harness.main()
