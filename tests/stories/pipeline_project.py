"""A random pipeline with its sources, and the edits that a user makes to it."""
import json
import re
import shutil

# Usage: step TASK INPUT... Its output depends on all inputs, its own text and its software.
STEP = """#!/bin/sh
task=$1
shift
echo "start $task" >>{log}
sleep {pause}
text=$(cat "$@") || exit
case $text in *"fail-${{task%%:*}}"*) code=3 ;; esac
echo "{version} $text ${{FANMILL_SOFTWARE:+$(story-tool)}}" | cksum
echo "$text" | head -n {lines}
echo "end $task" >>{log}
exit ${{code:-0}}
"""
TOOL = "env/bin/story-tool"


class Project:
    def __init__(self, dice, folder, log, has_shared_disk):
        self.dice, self.folder, self.log = dice, folder, log
        self.has_shared_disk = has_shared_disk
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
        for _ in range(dice.randint(1, 5)):
            self.edit_file()

    def draw_stages(self):
        def stage(name, inputs, product, **keys):
            task = name + (":{}" if keys.keys() & {"each", "arg-file", "values"} else "")
            return {"name": name, "run": f"./step {task} {inputs} > {product}",
                    "send": inputs.split(), "return": product, **keys}

        further = [
            [stage("table", "in/b", "table", run="./step table in/b | cut -c1 | head -n 4 > table"),
             stage("row", "in/c", "rows/{}", **{"arg-file": "table"}),
             stage("rows", "rows/* total", "all-rows")],
            [stage("one", "in/{}", "one/{}", values=list("abc")),
             stage("two", "one/{} in/a", "two/{}", values=list("abc"))],
            [stage("late", "in/c", "late", after=self.dice.choice(["split", "map", "merge"]))]]
        return [
            stage("split", "in/*", "parts/", run="./step split in/* | split -l 3 - parts/"),
            stage("map", "{}", "groups/*/{/}", each="parts/*",
                  run="./step map:{} {} > t && g=groups/$(head -c 1 t) && mkdir -p $g && "
                      "mv t $g/{/}"),
            stage("group", "{}/*", "sums/{/}", each="groups/*/", send=["{}"]),
            stage("merge", "sums/*", "total"),
            *sum(self.dice.sample(further, self.dice.randint(0, 3)), [])]

    def draw_tasks(self):
        tasks, files = [], ["in/a", "in/b", "in/c"]
        for number in range(self.dice.randint(4, 25)):
            stage = self.dice.choice(["map", "group", "one"])
            inputs = self.dice.sample(files, self.dice.randint(1, 3))
            files.append(f"{stage}/{number}")
            tasks.append({"id": f"t{number}", "stage": stage, "send": inputs, "return": files[-1],
                          "run": f"./step {stage}:{number} {' '.join(inputs)} > {files[-1]}"})
            if number and self.dice.random() < 0.2:
                tasks[-1]["after"] = f"t{self.dice.randrange(number)}"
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

    def products_in(self, folder):
        names = [str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()]
        return sorted(name for name in names
                      if name not in self.sources and not name.startswith(".fanmill/"))

    def edit(self):
        """Makes one random edit, and returns its description."""
        edit = self.dice.choice([self.edit_source, self.edit_source, self.add_or_delete_source,
                                 self.edit_script, self.edit_script, self.edit_file,
                                 self.edit_software, self.edit_software,
                                 self.damage_product, self.damage_record])
        return f"{edit.__name__}: {edit()}"

    def edit_source(self):
        name = "in/" + self.dice.choice("abc")
        of_equal_size = self.dice.choice("0123") + self.sources[name][1:]
        return self.write(name, self.dice.choice([self.draw_text(), of_equal_size]))

    def add_or_delete_source(self):
        if self.sources.pop("in/0", None):
            (self.folder / "in/0").unlink()
            return "deleted in/0"
        return self.write("in/0", self.draw_text())

    def edit_script(self):
        return self.write("step", STEP.format(
            log=self.log, pause=self.dice.choice([0, 0.01, 0.05]), version=self.dice.randrange(3),
            lines=self.dice.choice([7, 20])))

    def edit_software(self):
        return self.write(TOOL, f"#!/bin/sh\necho {self.dice.randrange(3)}\n")

    def edit_file(self):
        entry = self.dice.choice(self.entries)
        changes = [{"run": re.sub(r" [>|] ", r" step\g<0>", entry["run"], count=1)},
                   {"priority": 1}, {"max-running": self.dice.randint(1, 2)}, {"software": "env"}]
        # A glob may find a leftover, which fails a task without a scratch folder.
        if self.has_shared_disk and "*" not in str(entry):
            changes += [{"scratch": not entry.get("scratch", True)}] * 4
        entry.update(self.dice.choice(changes))
        self.write(self.file, "".join(map(self.text_of, self.entries)))
        return entry

    def text_of(self, entry):
        if "id" in entry:
            return json.dumps(entry) + "\n"
        return "[[stage]]\n" + "".join(f"{key} = {json.dumps(entry[key])}\n" for key in entry)

    def damage_product(self):
        place, kind = self.dice.random(), self.dice.choice(["edit", "delete", "delete folder of"])
        if not (names := self.products_in(self.folder)):
            return "none exists"
        path = self.folder / names[int(place * len(names))]
        if kind == "edit":
            path.write_bytes(b"x" + path.read_bytes()[1:])
        elif kind == "delete" or path.parent == self.folder:
            path.unlink()
        else:
            shutil.rmtree(path.parent)
        return f"{kind} {path}"

    def damage_record(self):
        path = self.folder / f".fanmill/{self.file}.record"
        share = self.dice.choice([0, self.dice.random(), 0.99])
        if share and path.exists():
            path.write_bytes(path.read_bytes()[:int(share * path.stat().st_size)])
        else:
            path.unlink(missing_ok=True)
        return f"{share:.0%} remain"
