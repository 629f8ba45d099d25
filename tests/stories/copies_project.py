"""Draws a small pipeline for several settings and copies, and computes its products serially.

A place names a file: "s3:KEY" is an object of the bucket, and "COPY:PATH" is a file of a copy.
"""
import json
import re
import string
from typing import NamedTuple

STAGES = ("map", "scale", "join", "split", "count", "merge")
SIZES = ("s", "l")
REMOTE, LOCAL = "bucket", "out"
FULL_TAG = "${MODE}-${PARTS}-${PICK}"
# Each rule gives the part of the line NR among n parts, for awk and for the model. The second one
# leaves some parts equal for different n.
SPLITS = (("NR % n", lambda line, parts: line % parts),
          ("(NR < n ? NR : 0)", lambda line, parts: line if line < parts else 0))


class Setting(NamedTuple):
    MODE: str = "x"  # changes the bytes of the products, but not their size
    PARTS: int = 3
    PICK: str = ""  # the start of the names of the sources, so "a" is a small trial

    def words(self):
        return [word for name, value in self._asdict().items() if value != getattr(Setting(), name)
                for word in ("--set", f"{name}={value}")]

    def fill(self, text):
        return string.Template(text).substitute(self._asdict())


class Task(NamedTuple):
    name: str
    stage: str
    key: tuple  # all that may repeat the task
    own_key: tuple  # the part of the key that --accept does not forgive
    inputs: dict  # the bytes for each place
    products: dict
    folder: str  # the place of its returned folder with a final slash, or empty

    def is_remote(self):
        return all(map(is_remote, self.products))

    def covers(self, place):
        return place in self.products or bool(self.folder) and place.startswith(self.folder)

    def overlaps(self, other):
        return any(map(self.covers, other.products))

    def found_in(self, files):
        return {place: files[place] for place in files if self.covers(place)}

    def is_intact(self, files):
        return self.found_in(files) == self.products


def is_remote(place):
    return place.startswith("s3:")


def name_of(path):
    return path.rpartition("/")[2]


def marked(mark, text):
    return "".join(f"{mark} {line}" for line in text.splitlines(True))


class Project:
    """Has the pipeline and the sources, which all copies share."""

    def __init__(self, dice, home):
        self.dice, self.home = dice, home
        self.serial = 0
        self.sources = {}
        for path in "in/a1", "in/a2", "in/b1", *(f"notes/{stage}" for stage in STAGES):
            self.write(path)
        self.comments = dict.fromkeys(STAGES, 0)
        self.has_sizes = dice.random() < 0.6
        self.split_text, self.split_rule = dice.choice(SPLITS)
        roots = dice.choice([[LOCAL], [REMOTE], [REMOTE], *[[REMOTE, REMOTE, LOCAL]] * 3])
        tags = dice.choice([[""], [""], [FULL_TAG], ["", "${MODE}", FULL_TAG]])
        self.stems = {}  # the start of the paths of each stage's products
        for stage in STAGES:
            tag = dice.choice(tags)
            self.stems[stage] = f"{dice.choice(roots)}/{stage}/{tag and tag + dice.choice('/.')}"
        self.has_bucket = any(stem.startswith(REMOTE) for stem in self.stems.values())
        self.prefix = dice.choice(["p", "p", "p", "p-${MODE}", f"p-{FULL_TAG}"])
        self.scales_sources = dice.random() < 0.3
        self.has_url_option = self.has_bucket and dice.random() < 0.3

    def options(self, setting):
        """Returns the options of a run."""
        url = f"{REMOTE}=s3://lab/{setting.fill(self.prefix)}"
        return [*setting.words(), *["--remote", url] * self.has_url_option]

    def stages(self):
        """Returns the keys of each stage, with the bare script."""
        stem = self.stems
        scaled = "in/${PICK}*" if self.scales_sources else stem["map"] + "*"
        scale = {"each": scaled, "send": ["{}"], "return": stem["scale"] + "{/}.s",
                 "run": "cat notes/scale {} | sed 's/^/s /' >@"}
        if self.has_sizes:
            scale = {"each": scaled, "values": SIZES, "send": ["{1}"],
                     "return": stem["scale"] + "{1/}.{2}",
                     "run": "size={2}; cat notes/scale {1} | sed \"s/^/$size /\" >@"}
        return {
            "map": {"each": "in/${PICK}*", "send": ["{}"], "return": stem["map"] + "{/}",
                    "run": 'cat notes/map {} | sed "s/^/$MODE /" >@'},
            "scale": scale,
            "join": {"send": [stem["map"] + "*", stem["scale"] + "*"],
                     "return": stem["join"] + "all",
                     "run": f"cat notes/join {stem['map']}* {stem['scale']}* >@"},
            "split": {"send": [stem["join"] + "all"], "return": stem["split"] + "parts",
                      "run": "mkdir -p @ && awk -v n=$PARTS -v to=@ "
                             f"'{{ print > (to \"/\" {self.split_text}) }}' "
                             f"notes/split {stem['join']}all"},
            "count": {"each": stem["split"] + "parts/*", "send": ["{}"],
                      "return": stem["count"] + "{/}", "run": "cat notes/count {} >@"},
            "merge": {"send": [stem["count"] + "*"], "return": stem["merge"] + "result",
                      "run": f"cat notes/merge {stem['count']}* >@"}}

    def script(self, stage, keys):
        """The task prints its name. It waits if it is the first to find the folder hold.STAGE.

        The script computes these paths, so they are no implied inputs.
        """
        hold, held = f"$home/hold.{stage}", "$home/held"
        work = re.sub(r"\$\{(\w+)\}", r"$\1", keys["run"].replace("@", keys["return"]))
        return (f"echo ran {stage} {keys['return'].removeprefix(self.stems[stage])}\n"
                f"home={self.home}\n"
                f"if [ -e {hold} ] && mv {hold} {held} 2>/dev/null; then\n"
                f"  while [ -e {held} ]; do sleep 0.02; done\nfi\n"
                f"{work}\n# comment {self.comments[stage]}\n")

    def text(self):
        lines = ["[params]", *(f"{name} = {json.dumps(value)}"
                               for name, value in Setting()._asdict().items()),
                 "[defaults]", 'shell = "/bin/sh"']
        if self.has_bucket and not self.has_url_option:
            lines += ["[remote]", f'{REMOTE} = "s3://lab/{self.prefix}"']
        for stage, keys in self.stages().items():
            keys = {"name": stage, **keys, "run": self.script(stage, keys),
                    "send": [f"notes/{stage}", *keys["send"]]}
            lines += ["[[stage]]", *(f"{key} = {json.dumps(keys[key])}" for key in keys)]
        return "\n".join(lines) + "\n"

    def save(self, folder):
        for path in folder.glob("in/*"):
            if f"in/{path.name}" not in self.sources:
                path.unlink()
        for name, text in {**self.sources, "pipeline.toml": self.text()}.items():
            path = folder / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if not path.exists() or path.read_text() != text:
                path.write_text(text)

    def write(self, path):
        self.serial += 1
        self.sources[path] = f"{path} {self.serial:03}\n"
        return f"write {path}"

    def add_source(self, start):
        return self.write(f"in/{start}{self.serial}")

    def edit(self):
        """Leaves a1 and a2, so that no task's own source is shared by its whole stage."""
        names = sorted(path for path in self.sources if path.startswith("in/"))
        kind = self.dice.choice(["add", "change", "remove"])
        if kind == "remove" and len(names) > 2:
            path = self.dice.choice([path for path in names if path not in ("in/a1", "in/a2")])
            del self.sources[path]
            return f"remove {path}"
        if kind == "add" and len(names) < 4:
            return self.add_source(self.dice.choice("ab"))
        return self.write(self.dice.choice(names))

    def place(self, copy, setting, path):
        if path.startswith(REMOTE + "/"):
            return f"s3:{setting.fill(self.prefix)}{path.removeprefix(REMOTE)}"
        return f"{copy}:{path}"

    def tasks(self, copy, setting, accept=lambda task: task.products):
        """Returns the tasks of a clean serial run. `accept` may replace the products of each."""
        tasks, stages = [], self.stages()

        def add(stage, name, inputs, compute):
            """Returns the text for each path of the task's products."""
            path, note = setting.fill(self.stems[stage]) + name, self.sources[f"notes/{stage}"]
            result = compute(note + "".join(inputs.values()))
            is_folder = isinstance(result, dict)
            texts = {f"{path}/{n}": result[n] for n in result} if is_folder else {path: result}
            places = {self.place(copy, setting, path): path for path in texts}
            script = self.script(stage, stages[stage])
            own_key = (self.place("", setting, path),
                       tuple(value for variable, value in setting._asdict().items()
                             if f"${variable}" in script),
                       tuple((self.place("", setting, path), inputs[path]) for path in inputs))
            task = Task(f"{stage} {name}", stage, (own_key, script, note), own_key,
                        {self.place(copy, setting, path): inputs[path] for path in inputs},
                        {place: texts[path] for place, path in places.items()},
                        self.place(copy, setting, path + "/") * is_folder)
            tasks.append(task._replace(products=accept(task)))
            return {places[place]: text for place, text in tasks[-1].products.items()}

        def split(text):
            parts = {}
            for number, line in enumerate(text.splitlines(True), 1):
                part = self.split_rule(number, setting.PARTS)
                parts[part] = parts.get(part, "") + line
            return parts

        sources = {path: text for path, text in self.sources.items()
                   if path.startswith(f"in/{setting.PICK}")}
        mapped, scaled, counted = {}, {}, {}
        for path, text in sources.items():
            mapped |= add("map", name_of(path), {path: text},
                          lambda text: marked(setting.MODE, text))
        for path, text in (sources if self.scales_sources else mapped).items():
            for size in SIZES if self.has_sizes else SIZES[:1]:
                scaled |= add("scale", f"{name_of(path)}.{size}", {path: text},
                              lambda text: marked(size, text))
        joined = add("join", "all", dict(sorted(mapped.items()) + sorted(scaled.items())), str)
        for path, text in add("split", "parts", joined, split).items():
            counted |= add("count", name_of(path), {path: text}, str)
        add("merge", "result", dict(sorted(counted.items())), str)
        return tasks
