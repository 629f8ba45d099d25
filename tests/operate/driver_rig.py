"""A submitted pipeline whose tasks wait for the test. It is a mixin for the rigs of clusters."""
import json


class Pipeline:
    def setUp(self):
        super().setUp()
        self.env["FANMILL_STATE"] = str(self.folder / "state")
        self.work = self.folder / "work"
        self.work.mkdir()
        self.addCleanup(self.kill_driver)
        (self.folder / "runs").touch()
        for name in "ab":
            (self.work / name).write_text(name * 1000)
        self.stages = [self.stage("first", "{}"), self.stage("second", "first/{}")]
        self.write(*self.stages)

    def stage(self, name, source):
        return {"name": name, "values": ["a", "b"], "send": source, "return": name + "/{}",
                "run": f"(cd {self.folder}; echo {name}:{{}} >> runs; "
                       f"while [ -e hold-{name}:{{}} ]; do sleep 0.02; done); "
                       f"cat {source} > {name}/{{}}"}

    def write(self, *stages):
        (self.work / "pipeline.toml").write_text("".join(
            "[[stage]]\n" + "".join(f"{key} = {json.dumps(stage[key])}\n" for key in stage)
            for stage in stages))

    def pipeline(self, verb, *words, code=0):
        return self.fanmill("pipeline", verb, "work/pipeline.toml", *words, code=code)

    def status(self):
        return json.loads(self.pipeline("status", "--json").stdout)

    def await_state(self, state):
        self.until(lambda: self.status()["state"] == state)

    def begin(self):
        """Afterwards first:a has ended, first:b and second:a run, and batch 2 is not sealed."""
        self.hold("first:b", "second:a")
        self.pipeline("submit")
        self.until(lambda: len(self.runs()) == 3)

    def hold(self, *tasks):
        for task in tasks:
            (self.folder / f"hold-{task}").mkdir(exist_ok=True)  # A file would be an input.

    def release(self):
        for hold in self.folder.glob("hold-*"):
            hold.rmdir()

    def runs(self):
        return sorted((self.folder / "runs").read_text().split())

    def finish(self, *repeated):
        self.release()
        self.pipeline("wait")
        self.assertEqual(self.runs(),
                         sorted(["first:a", "first:b", "second:a", "second:b", *repeated]))
        for name in "ab":
            self.assertEqual((self.work / "second" / name).read_text(),
                             (self.work / name).read_text())
        self.await_quiet()

    def await_seal(self):
        """A task may start before the seal, and without a driver an open batch never ends."""
        self.until(lambda: all(batch["sealed"] for batch in self.objects("list", "--json")))

    def await_quiet(self):
        self.until(lambda: all(batch["ended"] for batch in self.objects("list", "--json")))
        self.until(lambda: not self.drivers())
