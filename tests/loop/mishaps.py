"""Draws small jobs that meet existing files, wrong patterns, failures, timeouts and cancels.

Each text that an attempt writes has a word of its own. The attempt then adds that word to a ledger
outside its folder, so the ledger has only words that existed, wherever the attempt was stopped.
"""
import dataclasses
import random

from support.ways import ONE_TASK, PIPELINES, PYTHON, Case

WAYS = ("run", "submit", "wait", "exec", *PIPELINES, *PYTHON)
ENDS = ("success", "success", "failure", "second attempt", "timeout", "cancel")
PRODUCT, CHECKPOINT, SENT = "out/{}.res", "state-{}", "sent-{}"
# A task appends to each file. All tasks write `same`.
OTHER_PATHS = ("{}.log", "deep/er/{}", ".hidden-{}", "same", SENT)
STREAMS = {"stdout": "&1", "stderr": "&2"}
RETURNS: list[list[str]] = [[], [], [PRODUCT], ["out/"], ["."], [PRODUCT, "{}.log"], ["out/*.png"],
                            ["otu/{}.res"]]


@dataclasses.dataclass
class Mishap:
    way: str
    end: str
    values: list[str]
    paths: list[str]  # that each task writes
    options: dict[str, object]
    files: dict[str, str]  # of the user
    runs_again: bool  # after the user has edited each product

    def case(self, ledger: str) -> Case:
        """An attempt that waits for its end adds the file VALUE.waits to the ledger."""
        lines = ["mkdir -p out deep/er", f"attempt=$(basename $(mktemp {ledger}/XXXXXXXX))"]
        for number, path in enumerate([*self.paths, *STREAMS]):
            target = STREAMS.get(path) or f">{path}"
            lines += [f"echo word-{number}-$attempt >{target}",
                      f"echo word-{number}-$attempt {number} ${{FANMILL_ATTEMPT-0}} "
                      f">>{ledger}/$attempt"]
        lines.append({"success": "true", "failure": "exit 3",
                      "second attempt": f"! mkdir {ledger}/{{}}.has-run 2>/dev/null || exit 3",
                      }.get(self.end, f"touch {ledger}/{{}}.waits; exec sleep 600"))
        return Case("\n".join(lines), values=self.values, files=self.files, options=self.options)

    def may_discard(self, number: int) -> bool:
        """Returns True if the job has asked to discard the text with this number of `case`."""
        if number >= len(self.paths):  # The call of an Executor takes its child's stdout itself.
            return self.way == "executor" and number == len(self.paths)
        path, patterns = self.paths[number], self.options.get("return", [])
        assert isinstance(patterns, list)
        is_named = bool({path, ".", *["out/"] * (path == PRODUCT)} & set(patterns))
        if self.options.get("scratch"):
            return not (is_named and self.end == "success" and self._names_only_its_files(patterns))
        # A stage declares its products, so its other files are temporary.
        return self.way in PIPELINES and self.end in ("success", "second attempt") and not is_named

    def _names_only_its_files(self, patterns: list[str]) -> bool:
        return set(patterns) <= {*self.paths, ".", "out/"}

    def describe(self) -> str:
        return "\n".join(f"{name}: {value}" for name, value in dataclasses.asdict(self).items())


def draw_mishap(draw: random.Random) -> Mishap:
    way, end = draw.choice(WAYS), draw.choice(ENDS)
    values = ["a"] if way in ONE_TASK else ["a", "b"][:draw.choice((1, 2))]
    paths = [PRODUCT, *draw.sample(OTHER_PATHS, draw.choice((0, 1, 2, 3)))]
    options: dict[str, object] = {}
    if way in PYTHON or draw.random() < 0.3:  # The libraries have no other private folder.
        paths.append(CHECKPOINT)
        options["checkpoint"] = "state-*" if way in PYTHON else CHECKPOINT
    if way not in PYTHON:
        options |= {"send": SENT, "return": draw.choice(RETURNS),
                    "return-failed": draw.choice(([], [], ["{}.log"], ["."]))}
    if way not in (*PYTHON, *PIPELINES) and draw.random() < 0.1:
        options["scratch"] = True
    if end == "timeout":
        options["timeout"] = 0.3
    if end == "second attempt" or end in ("failure", "timeout") and draw.random() < 0.3:
        options["retries"] = 1
    names = [path.replace("{}", value) for value in values
             for path in (SENT, *(path for path in paths if draw.random() < 0.4))]
    files = {name: f"user-{number}-file\n" for number, name in enumerate(names)}
    return Mishap(way, end, values, paths, {name: each for name, each in options.items() if each},
                  files, runs_again=end == "success" and draw.random() < 0.4)
