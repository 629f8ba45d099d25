"""A folder with a pipeline, and the commands that need no cluster."""
import json
import pathlib
import subprocess
import tempfile
import unittest

from support.harness import PATIENCE_S, until
from support.sandbox import PATH, watch_sanitizers


def keys_of(run, send, returns, keys):
    keys = {"run": run, "send": send, "return": returns, **keys}
    return {key.replace("_", "-"): value for key, value in keys.items() if value is not None}


def stage(name, run=":", send=None, returns=None, **keys):
    """Returns a stage in TOML, with a line for each key."""
    keys = {"name": name, **keys_of(run, send, returns, keys)}
    return "[[stage]]\n" + "".join(f"{key} = {json.dumps(keys[key])}\n" for key in keys)


def task(name, run=":", send=None, returns=None, **keys):
    """Returns a line of JSON."""
    return json.dumps({"id": name, **keys_of(run, send, returns, keys)}) + "\n"


class PipelineTest(unittest.TestCase):
    """The pipeline is in `self.work`. Scripts know the folder above it as $TOP."""
    patience_s = PATIENCE_S  # for one command
    until = staticmethod(until)

    def begin(self, text, script=""):
        """Starts in a new folder."""
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.work = self.top / "work"
        self.work.mkdir()
        self.env = {"PATH": PATH, "TOP": str(self.top), **watch_sanitizers(self, self.top),
                    "FANMILL_STATE": f"{self.top}/state", "FANMILL_CACHE": f"{self.top}/cache"}
        self.file = "p.jsonl" if text.startswith("{") else "p.toml"
        (self.work / self.file).write_text(text)
        self.shell(script)

    def shell(self, script):
        return subprocess.check_output(["sh", "-ec", script], cwd=self.work, env=self.env,
                                       text=True)

    def words(self, script):
        return " ".join(self.shell(script).split())

    def rewrite(self, text):
        (self.work / self.file).write_text(text)

    def start(self, verb, *words):
        process = self.enterContext(subprocess.Popen(
            ["fanmill", "pipeline", verb, self.file, *words], cwd=self.work, env=self.env,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            errors="replace"))
        self.addCleanup(process.kill)
        return process

    def finish(self, process, code):
        """Returns the stdout, and keeps the stderr."""
        stdout, self.stderr = process.communicate(timeout=self.patience_s)
        self.assertEqual(process.returncode, code, self.stderr)
        return stdout

    def pipeline(self, *words, code=0):
        return self.finish(self.start(*words), code)

    def plan(self, *words):
        """Returns the id, the reason and the detail of each task that runs at once."""
        rows = map(json.loads, self.pipeline("plan", "--json", *words).splitlines())
        return ", ".join(" ".join(filter(None, (row["id"], row["reason"], row["detail"])))
                         for row in rows if row["action"] == "run")

    def assert_runs(self, count, *words):
        self.pipeline("run", *words)
        self.assertRegex(self.stderr, f"done: {count} tasks? run")
