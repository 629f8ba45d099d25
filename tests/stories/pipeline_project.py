"""A random pipeline with its sources, and the edits that a user makes to it."""
import fnmatch
import json
import re
import shutil

# Usage: step TASK INPUT... Its output depends on all inputs, its own text and its software.
STEP = """#!/bin/sh
task=$1
shift
echo "start $task" >>{log}
sleep {pause}
echo "log of $task" >&2
for input; do
  shift
  if [ -d "$input" ]; then set -- "$@" "$input"/*
  elif [ "$input" != "seen/*" ]; then set -- "$@" "$input"; fi
done
text=$(cat /dev/null "$@") || exit
case $text in *"fail-${{task%%:*}}"*) code=3 ;; esac
echo "{version} $text ${{FANMILL_SOFTWARE:+$(story-tool)}}" | cksum
echo "$text" | head -n {lines}
echo "end $task" >>{log}
exit ${{code:-0}}
"""
TOOL = "env/bin/story-tool"
INDEX_SCRIPTS = ("./step index in/a > index",
                 "mkdir index && ./step index in/a | split -l 3 - index/")
# These keys change no product, so the run in a clean folder goes without them.
NEUTRAL_KEYS = ("temporary", "log", "return-failed")


def stage(name, inputs, product, **keys):
    task = name + (":{}" if keys.keys() & {"each", "arg-file", "values"} else "")
    return {"name": name, "run": f"./step {task} {inputs} > {product}",
            "send": inputs.split(), "return": product, **keys}


def task_of(entry):
    return re.search(r"\./step (\S+)", entry["run"])[1]


def fits(name, pattern):
    glob = re.sub(r"{/?}", "*", pattern).rstrip("/")
    return fnmatch.fnmatch(name, glob) or fnmatch.fnmatch(name, glob + "/*")


class Project:
    def __init__(self, dice, folder, log, has_shared_disk):
        self.dice, self.folder, self.log = dice, folder, log
        self.has_shared_disk = has_shared_disk
        self.toss = log.with_name("toss")  # If it exists, the task `coin` returns its text.
        self.defaults, self.params, self.assignments = {}, {"FILE": "in/c"}, []
        self.user_bytes = set()  # the contents of the files that the user has put among products
        self.knows_products = True  # No damage or kill has cost the record a row.
        self.forgotten = set()  # the products that existed when the record was damaged
        self.file = dice.choice(["pipeline.toml", "pipeline.toml", "graph.jsonl"])
        self.entries = self.draw_stages() if self.file.endswith("toml") else self.draw_tasks()
        self.sources = {}
        for name in "abc":
            self.write(f"in/{name}", self.draw_text())
        self.edit_script()
        self.write("env/conda-meta/history", "")
        self.edit_software()
        for entry in dice.sample(self.entries, dice.choice([0, 2, len(self.entries)])):
            entry["software"] = "env"
        for key in NEUTRAL_KEYS:
            for entry in dice.sample(self.entries, dice.choice([0, 3, len(self.entries)])):
                self.toggle(entry, key)
        for _ in range(dice.randint(1, 5)):
            self.edit_file()

    def draw_stages(self):
        may_be_empty = {"allow-empty": True}
        further = [
            [stage("table", "in/b", "table",
                   run="./step table in/b | cut -c1 | sed -n 1,4p > table"),
             stage("row", "in/c", "rows/{}", **{"arg-file": "table"}),
             stage("rows", "rows/* total", "all-rows")],
            [stage("one", "in/{}", "one/{}", values=list("abc")),
             stage("two", "one/{} in/a", "two/{}", values=list("abc"))],
            [stage("filter", "in/a", "hits/*",
                   run="./step filter in/a | sed -n '3,$d; /^[1-2]/p' | split -l 1 - hits/"),
             stage("hit", "{}", "seen/{/}", each="hits/*", **may_be_empty),
             stage("hits", "seen/*", "all-hits", **may_be_empty)],
            [stage("late", "${FILE}", "late", after=self.dice.choice(["split", "map", "merge"]))],
            *self.single_tasks("total")]
        return [
            stage("split", "in/*", "parts/", run="./step split in/* | split -l 3 - parts/"),
            stage("map", "{}", "groups/*/{/}", each="parts/*",
                  run="./step map:{} {} > t && g=groups/$(head -c 1 t) && mkdir -p $g && "
                      "mv t $g/{/}"),
            stage("group", "{}/*", "sums/{/}.sum", each="groups/*/", send=["{}"]),
            stage("merge", "sums/*", "total"),
            *sum(self.dice.sample(further, self.dice.randint(0, 3)), [])]

    def single_tasks(self, product):
        """`coin` returns other bytes in each run, and `index` is a file or a folder."""
        toss = f"(cat {self.toss} 2>/dev/null || cat /proc/sys/kernel/random/uuid) >coin"
        return [[stage("coin", "in/a", "coin", run=f"./step coin in/a > /dev/null && {toss}",
                       temporary=True),
                 stage("heads", "coin in/b", "heads"),
                 stage("tails", f"coin {product}", "tails"),
                 stage("bet", f"heads {product}", "bet")],
                [stage("index", "in/a step", "index", run=self.dice.choice(INDEX_SCRIPTS)),
                 stage("search", f"index {product}", "found")]]

    def draw_tasks(self):
        tasks, files = [], ["in/a", "in/b", "in/c"]
        for number in range(self.dice.randint(4, 22)):
            name = self.dice.choice(["map", "group", "one"])
            inputs = self.dice.sample(files, self.dice.randint(1, 3))
            files.append(f"{name}/{number}")
            tasks.append(stage(f"{name}:{number}", " ".join(inputs), files[-1]))
            if number and self.dice.random() < 0.2:
                tasks[-1]["after"] = self.dice.choice(tasks[:-1])["name"]
        tasks += sum(self.dice.sample(self.single_tasks(files[-1]), self.dice.randint(0, 2)), [])
        for task in tasks:
            task.update(stage=task["name"].partition(":")[0], id=task.pop("name"))
        return self.dice.sample(tasks, len(tasks))

    def draw_text(self):
        """Files of up to 256 bytes travel in their list, and larger ones through the store."""
        width = self.dice.choice([2, 2, 30, 200, 3000])
        lines = [self.dice.randbytes(width).hex() for _ in range(self.dice.randint(1, 8))]
        if self.dice.random() < 0.12:
            lines[0] = "fail-" + self.dice.choice(["map", "group", "one", "table"])
        return "\n".join(lines) + "\n"

    def write(self, name, text):
        self.sources[name] = text
        self.copy_to(self.folder, [name])
        return name

    def copy_to(self, folder, names=None):
        for name in names or self.sources:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(self.sources[name])
            (folder / name).chmod(0o755 if name in ("step", TOOL) else 0o644)

    def copy_plainly_to(self, folder):
        self.copy_to(folder)
        (folder / self.file).write_text(self.text(self.plain_entries()))

    def plain_entries(self):
        return [{key: entry[key] for key in entry if key not in NEUTRAL_KEYS}
                for entry in self.entries]

    def entry_of(self, task):
        return next((entry for entry in self.entries if fits(task, task_of(entry))), {})

    def has_reader(self, name):
        return any(fits(name, entry["each"] if pattern == "{}" else pattern)
                   for entry in self.entries for pattern in entry["send"])

    def is_temporary(self, name):
        return self.has_reader(name) and any(
            entry.get("temporary") and fits(name, entry["return"]) for entry in self.entries)

    def products_in(self, folder):
        names = [str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()]
        return sorted(name for name in names
                      if name not in self.sources and not name.startswith(".fanmill/"))

    def edit(self):
        """Makes one random edit, and returns its description."""
        edit = self.dice.choice([self.edit_source, self.edit_source, self.add_or_delete_source,
                                 self.edit_script, self.edit_script, self.edit_file,
                                 self.edit_software, self.edit_software,
                                 self.edit_keys, self.edit_keys, self.edit_settings,
                                 self.edit_index, self.add_user_file, self.add_user_file,
                                 *[self.damage_product] * 4, self.damage_record])
        return f"{edit.__name__}: {edit()}"

    def edit_source(self):
        name = "in/" + self.dice.choice("abc")
        of_equal_size = self.dice.choice("0123") + self.sources[name][1:]
        return self.write(name, self.dice.choice([self.draw_text(), of_equal_size]))

    def add_or_delete_source(self):
        """sums/note lies beside products, but fits no `return`."""
        name = self.dice.choice(["in/0", "sums/note"])
        if self.sources.pop(name, None):
            (self.folder / name).unlink()
            return f"deleted {name}"
        return self.write(name, self.draw_text())

    def edit_script(self):
        return self.write("step", STEP.format(
            log=self.log, pause=self.dice.choice([0, 0.01, 0.05]), version=self.dice.randrange(3),
            lines=self.dice.choice([7, 20])))

    def edit_software(self):
        return self.write(TOOL, f"#!/bin/sh\necho {self.dice.randrange(3)}\n")

    def edit_file(self):
        entry = self.dice.choice(self.entries)
        changes = [{"run": re.sub(r" [>|] ", r" step\g<0>", entry["run"], count=1)},
                   {"priority": 1}, {"max-running": self.dice.randint(1, 2)}, {"software": "env"},
                   {"shell": self.dice.choice(["bash -euo pipefail", "sh -e"])}]
        # A glob or a folder may have a leftover, which fails a task without a scratch folder.
        if self.has_shared_disk and "*" not in str(entry) and "index" not in entry["send"]:
            changes += [{"scratch": not entry.get("scratch", True)}] * 5
        entry.update(self.dice.choice(changes))
        self.save()
        return entry

    def edit_keys(self):
        key = self.dice.choice(["temporary", *NEUTRAL_KEYS])
        entries = self.dice.sample(self.entries, self.dice.randint(1, 4))
        for entry in entries:
            self.toggle(entry, key)
        self.save()
        return f"{key} of {list(map(task_of, entries))}"

    @staticmethod
    def toggle(entry, key):
        """The product of `heads` stays, because it shows the last toss."""
        values = {"temporary": task_of(entry) != "heads", "log": f"logs/{task_of(entry)}.log",
                  "return-failed": "."}
        if not entry.pop(key, None):
            entry[key] = values[key]

    def edit_settings(self):
        if self.file.endswith("toml"):
            self.params["FILE"] = "in/" + self.dice.choice("abc")
            self.assignments = self.dice.choice([[], ["--set", "FILE=in/b"]])
            self.defaults = dict(self.dice.sample(
                [("shell", "bash -euo pipefail"), ("software", "env"), ("env", "FILE"),
                 ("priority", 1)], self.dice.randint(0, 2)))
            if "FILE" not in str([self.entries, self.defaults]):
                self.assignments = []  # It would be a fault.
        self.save()
        return self.params, self.assignments, self.defaults

    def edit_index(self):
        if entry := self.entry_of("index"):
            entry["run"] = INDEX_SCRIPTS["mkdir" not in entry["run"]]
        self.save()
        return entry

    def save(self):
        for entry in self.entries:
            if not entry.get("scratch", True):
                entry.pop("return-failed", None)
        self.write(self.file, self.user_text())

    def user_text(self):
        return self.text(self.entries)

    def text(self, entries):
        if self.file.endswith("jsonl"):
            return "".join(json.dumps(entry) + "\n" for entry in entries)
        tables = [("[params]", self.params), ("[defaults]", self.defaults),
                  *[("[[stage]]", entry) for entry in entries]]
        return "".join(f"{head}\n" + "".join(f"{key} = {json.dumps(keys[key])}\n" for key in keys)
                       for head, keys in tables)

    def pick(self, items):
        """Takes one number from the dice, although the items may depend on the timing."""
        place = self.dice.random()
        return items[int(place * len(items))] if items else None

    def correct(self, path):
        """Most files keep their size."""
        old = path.read_bytes() if path.exists() else b""
        path.write_bytes(f"x{self.dice.randbytes(3).hex()}\n".encode() + old[8:])
        self.user_bytes = self.user_bytes - {old} | {path.read_bytes()}

    def delete(self, path):
        self.user_bytes.discard(path.read_bytes())
        path.unlink()

    def add_user_file(self):
        """A later run may have a product with one of these names."""
        beside = self.folder / (self.pick(self.products_in(self.folder)) or "total")
        path = beside.with_name(self.dice.choice(["mine", "ab", "ae", "3"]) +
                                (".sum" if beside.parent.name == "sums" else ""))
        self.correct(path)
        return path

    def damage_product(self):
        """It may also be a leftover, a log or the file of a failed task."""
        kind = self.dice.choice(["correct", "correct", "delete", "delete folder of"])
        if not (name := self.pick(self.products_in(self.folder))):
            return "none exists"
        path = self.folder / name
        if kind == "correct":
            self.correct(path)
        elif kind == "delete" or path.parent == self.folder or path.with_name("note").exists():
            self.delete(path)
        else:
            for each in self.products_in(path.parent):
                self.delete(path.parent / each)
            shutil.rmtree(path.parent)
        return f"{kind} {path}"

    def damage_record(self):
        self.knows_products = False
        self.forgotten.update(self.products_in(self.folder))
        for failed in list(self.folder.glob("sums/*.task-*")):  # They would look like sources.
            self.delete(failed)
        path = self.folder / f".fanmill/{self.file}.record"
        share = self.dice.choice([0, self.dice.random(), 0.99])
        if share and path.exists():
            path.write_bytes(path.read_bytes()[:int(share * path.stat().st_size)])
        else:
            path.unlink(missing_ok=True)
        return f"{share:.0%} remain"
