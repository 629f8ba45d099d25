"""Draws small Python programs. Each maps a function with a plain loop or with an Executor."""
import dataclasses
import importlib.util
import random
import textwrap

from jobs import SHARED, VARIABLES, Job, draw_setting

_PROGRAM = """\
import contextlib, os, random, sys, types
import conf
{top}
def make_call():
{closure}
    def call(i):
        return {drawn}, (i, 'call VERSION', conf.NUMBER, {results})
    return call

def open_pool(way):
    if way == 'loop':
        return contextlib.nullcontext(types.SimpleNamespace(map=map, submit=None))
    import fanmill
    if way == 'private executor':
        return fanmill.Executor(2)
    return fanmill.Executor(cluster=fanmill.connect(), send={send})

call, draws = make_call(), []
def sweep(pool):
    if pool.submit and {submits}:
        pairs = [future.result() for future in [pool.submit(call, i) for i in range({calls})]]
    else:
        pairs = list(pool.map(call, range({calls})))
    draws.extend(drawn for drawn, _ in pairs)
    print([result for _, result in pairs], len(set(draws)), 'distinct draws')

{before}
with open_pool(sys.argv[1]) as pool:
    sweep(pool)
{between}
    sweep(pool)
"""

# The first line of each pair sets a generator up, and the second draws from it.
_GENERATORS = [("rng = random.Random(42)", "rng.random()"),
               ("import random as rng; rng.seed(42)", "rng.random()")]
_NUMPY_GENERATORS = [
    ("import numpy; rng = numpy.random.default_rng(42)", "rng.normal()"),
    ("import numpy; rng = numpy.random.RandomState(42)", "rng.normal()"),
    ("import numpy; numpy.random.seed(42); rng = numpy.random", "rng.normal()"),
]

# The definition of a module's variable, an expression that reads it, and a change to N.
_SETTINGS = (
    ("LIMIT = 1", "conf.LIMIT", "conf.LIMIT = N"),
    ("PARAMS = json.loads('{\"rate\": 1}')", "conf.PARAMS['rate']", "conf.PARAMS['rate'] = N"),
    ("TABLE = {i: i for i in range(10000)}", "conf.TABLE[i]", "conf.TABLE[1] = N"),
    ("MODEL = None", "conf.MODEL and conf.MODEL[i]", "conf.MODEL = [N / 2] * 5000"),
    ("class Options:\n    depth = len('ab')", "conf.Options.depth", "conf.Options.depth = N"),
    ("GAIN = float('1')\ndef scaled(x):\n    return GAIN * x", "conf.scaled(i)", "conf.GAIN = N"),
    ("WORDS = 'a b'.split()", "len(conf.WORDS)", "conf.WORDS.append('N')"),
)
# A generator object cannot travel, so a call may raise.
_UNPICKLABLE = ("SOURCE = None", "type(conf.SOURCE).__name__", "conf.SOURCE = (x for x in 'N')")


@dataclasses.dataclass
class PythonJob(Job):
    has_obstacle: bool = False  # Even a private executor may fail.
    needs_project: bool = False  # A call reads or writes a file there, or imports an unsent module.


def draw_program(draw: random.Random) -> PythonJob:
    job = PythonJob(*draw_setting(draw))
    settings = draw.sample(_SETTINGS, draw.choice((0, 1, 2)))
    if draw.random() < 0.1:
        settings.append(_UNPICKLABLE)
        job.has_obstacle = True
    parts = {"module": ["import json, random", "NUMBER = VERSION"], "top": [], "closure": [],
             "results": [], "before": [], "between": []}
    for definition, reading, change in settings:
        parts["module"].append(definition)
        parts["results"].append(reading)
        for number, when in enumerate(draw.sample(("before", "between"), draw.choice((1, 2))), 3):
            parts[when].append(change.replace("= N", f"= {number}").replace("[N", f"[{number}"))
    variables = draw.sample(VARIABLES, draw.choice((0, 1, 2)))
    parts["results"] += [f"os.environ.get('{name}')" for name in variables]
    drawn = _draw_generator(draw, parts)
    _draw_files(job, draw, parts)

    module = draw.choice(("conf.py", "conf.py", SHARED + "lib/conf.py"))
    sends = draw.random() < (0.2 if job.cluster == "here" else 0.8)
    job.needs_project |= not sends
    job.files[module] = "\n".join(parts["module"]) + "\n"
    job.files["main.py"] = _PROGRAM.format(
        top="\n".join(parts["top"]), closure=textwrap.indent("\n".join(parts["closure"]), "    "),
        drawn=drawn, results=", ".join(parts["results"]), send="[conf]" if sends else "[]",
        submits=draw.random() < 0.3, calls=draw.choice((3, 8, 40)),
        before="\n".join(parts["before"]),
        between=textwrap.indent("\n".join(parts["between"]), "    "))
    job.draw_rounds(draw, variables, [])
    del job.rounds[2:]  # Each run starts several interpreters.
    return job


def _draw_generator(draw: random.Random, parts: dict[str, list[str]]) -> str:
    """Returns the expression of a call's draw. Only the count of distinct draws equals a loop's."""
    kinds = _GENERATORS + _NUMPY_GENERATORS
    kind, place = draw.choice(kinds), draw.choice(("top", "closure", "module", None))
    if place is None:
        return "random.Random(i).random()"
    if kind in _NUMPY_GENERATORS and not importlib.util.find_spec("numpy"):
        kind = _GENERATORS[0]
    setup, drawing = kind
    parts[place].append(setup)
    return f"conf.{drawing}" if place == "module" else drawing


def _draw_files(job: PythonJob, draw: random.Random, parts: dict[str, list[str]]) -> None:
    kind = draw.choice(("", "", "read", "write"))
    if kind == "read":
        job.files["data.txt"] = "data VERSION"
        parts["top"].append("import pathlib")
        parts["results"].append("pathlib.Path('data.txt').read_text()")
    elif kind == "write":
        parts["top"].append("import pathlib")
        parts["results"].append("pathlib.Path(f'out/{i}').write_text('call VERSION')")
    job.needs_project = bool(kind)
