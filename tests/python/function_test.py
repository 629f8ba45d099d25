"""Programs whose results could differ from those of a plain loop without a message."""
import importlib
import inspect
import os
import sys
import warnings

import fanmill
import rig
from functions import act, refill, same
from support import harness

MODEL = """
    import os
    def version():
        return "old"
    def score(step):
        if step == "edit":
            with open(__file__, "a") as file:
                file.write("def version(): return 'new'")
        if step in ("edit", "crash"):
            os._exit(1)
        return version()
"""


class Function(rig.LocalTest):
    def setUp(self):
        super().setUp()
        os.environ["FANMILL_CONTROLLER"] = self.cluster.address
        sys.path.insert(0, str(self.folder))
        self.addCleanup(sys.path.remove, str(self.folder))
        self.warnings = self.enterContext(warnings.catch_warnings(record=True))
        warnings.simplefilter("always", RuntimeWarning)

    def module(self, text, name="model"):
        path = name.replace(".", "/") + ".py"
        (self.folder / path).parent.mkdir(exist_ok=True)
        self.script(text, path)
        importlib.invalidate_caches()
        self.addCleanup(sys.modules.pop, name, None)
        return importlib.import_module(name)

    def test_the_check_of_seeds_changes_no_value_and_no_import(self):
        model = self.module("""
            import importlib.util, random, sys
            class Lazy:
                def __getstate__(self): self.is_loaded = True
                def find_spec(self, *arguments):
                    for each in sys.meta_path[:-1]:
                        each.find_spec(*arguments)
            LAZY = Lazy()
            def look(_):
                sys.meta_path.append(LAZY)
                return vars(LAZY), importlib.util.find_spec("absent")""")
        self.assertEqual(list(self.cluster.map(model.look, [0])), [[{}, None]])

    def test_no_task_runs_a_file_that_changes_during_the_batch(self):
        for name in ("model", "package.model"):
            model = self.module(MODEL, name)
            with self.subTest(name), self.cluster.caller(model.score, max_running=1) as call:
                self.assertEqual(call(""), "old")
                self.assertRaises(fanmill.TaskFailed, call, "edit")
                with self.assertRaisesRegex(fanmill.TaskFailed, f"{model.__file__} has changed"):
                    for _ in range(3):  # the other slot may have a process from before the edit
                        self.assertEqual(call(""), "old")
                        self.assertRaises(fanmill.TaskFailed, call, "crash")

    def test_a_submitted_batch_survives_a_touch_but_no_edit_or_deletion(self):
        gate = self.folder / "gate"
        first = self.cluster.submit(act, [("await", str(gate))])
        batches = [self.cluster.submit(self.module(MODEL, name).score, [""], after=first)
                   for name in ("touched", "edited", "deleted")]
        (self.folder / "touched.py").touch()
        self.script(MODEL.replace("old", "new"), "edited.py")
        (self.folder / "deleted.py").unlink()
        gate.touch()
        (touched,), (edited,), (deleted,) = (batch.results() for batch in batches)
        self.assertEqual(touched.value, "old")
        self.assertIn("edited.py has changed", edited.error)
        self.assertRegex(deleted.error, "could not read .*deleted.py")
        self.assertEqual(self.command("retry", "--wait", str(batches[1].id)).stdout, '"new"\n')

    def test_no_task_runs_another_module_that_has_changed(self):
        gate = self.folder / "gate"
        first = self.cluster.submit(act, [("await", str(gate))])
        self.module("def word(): return 'old'", "words")
        model = self.module("import words\ndef score(_): return words.word()")
        batch = self.cluster.submit(model.score, [""], after=first)
        self.script("def word(): return 'newer'", "words.py")
        gate.touch()
        self.assertIn("words.py has changed", next(batch.results()).error)
        self.assertEqual(self.command("retry", "--wait", str(batch.id)).stdout, '"newer"\n')
        self.assertRaisesRegex(fanmill.Error, "words.py has changed since .* imported",
                               self.cluster.map, model.score, [""])

    def test_a_call_refuses_code_that_has_changed_since_its_import(self):
        model = self.module(MODEL)
        self.script("\n    # A comment moves the lines." + MODEL, "model.py")
        self.assertEqual(list(self.cluster.map(model.score, [""])), ["old"])
        self.script(MODEL.replace("old", "newer"), "model.py")
        with self.assertRaisesRegex(fanmill.Error, "model.py has changed since .* imported"):
            list(self.cluster.map(model.score, [""]))
        importlib.reload(model)
        self.assertEqual(list(self.cluster.map(model.score, [""])), ["newer"])
        os.unlink(model.__file__)
        with self.assertRaisesRegex(TypeError, "model.py no longer exists"):
            list(self.cluster.map(model.score, [""]))

    def test_a_tool_needs_no_checksum_and_passes_none_on(self):
        model = self.module("import os\ndef names(_): return list(os.environ)")
        names, = self.cluster.map(model.names, [0])
        self.assertNotIn("FANMILL_FUNCTION_FILE", names)
        tool = fanmill.Tool(sys.executable, "-m", "fanmill", model.__file__, "names", "json")
        self.assertEqual(len(list(self.cluster.map(tool, ["0"]))), 1)

    def test_a_chunk_keeps_each_item_and_value_as_it_was(self):
        def items():
            row = {}
            for row["n"] in range(3):
                yield from (row, "text")
        self.assertEqual(list(self.cluster.map(refill, range(4), chunksize=2)),
                         [[0], [1], [2], [3]])
        self.assertEqual(list(self.cluster.map(same, items(), chunksize=4)),
                         [{"n": 0}, "text", {"n": 1}, "text", {"n": 2}, "text"])
        with self.assertRaisesRegex(TypeError, "JSON cannot hold"):
            list(self.cluster.map(same, [b"1"], chunksize=2))

    def test_the_tasks_have_the_variables_that_the_main_block_has_set(self):
        self.script("import json\nPARAMS = json.loads('{\"rate\": 0.1}')\n"
                    "def rate(*_): return PARAMS['rate']", "conf.py")
        done = rig.run(*self.script("""
            import dataclasses, fanmill, conf
            LIMIT = 1 / 2
            MODE: str = None
            @dataclasses.dataclass
            class Options:
                k: int = 1
            OPTIONS = Options()
            def limit(): return LIMIT
            def read(_): return MODE, limit(), OPTIONS.k, len(TABLE), conf.rate()
            def main():
                global MODE
                MODE = "fast"
                print(*fanmill.connect().map(read, [0], chunksize=2))
                conf.PARAMS["rate"] = 7
                print(*(each.value for each in fanmill.connect().submit(read, [0]).results()))
                print(*fanmill.local(1).map(conf.rate, [0]))
            if __name__ == "__main__":
                LIMIT, OPTIONS.k, TABLE, conf.PARAMS["rate"] = 0.9, 2, list(range(99999)), 0.5
                main()
        """))
        self.assertEqual((done.stdout, done.stderr), (
            "['fast', 0.9, 2, 99999, 0.5]\n['fast', 0.9, 2, 99999, 7]\n7\n", ""))

    def test_a_variable_that_cannot_travel_raises_unless_a_filter_names_it(self):
        model = self.module("SOURCE = None\ndef read(_): return SOURCE")
        model.SOURCE = self.enterContext(open(os.devnull))
        self.assertRaisesRegex(fanmill.Error, "model.SOURCE has changed", self.cluster.map,
                               model.read, [0])
        warnings.filterwarnings("ignore", "model.SOURCE has")
        self.assertEqual(list(self.cluster.map(model.read, [0])), [None])

    def test_a_right_program_gets_no_warning(self):
        done = rig.run(*self.script("""
            import os, time, fanmill
            START, PID = time.time(), os.getpid()
            STAMP = time.time()
            LAST = CACHE = None
            x = UNREAD = SAME = LEVEL = TWICE = sep = 0
            NAN = 1e999 - 1e999
            from os import sep
            if PID:
                TWICE = 1
            def configure():
                global LEVEL
                LEVEL = 1
            configure()
            def load():
                global CACHE
                CACHE = CACHE or 7
            def f(x):
                global LAST
                LAST = x
                load()
                return [START, PID, STAMP, CACHE, SAME, LEVEL, TWICE, NAN, sep, x]
            if __name__ == "__main__":
                x, UNREAD, SAME = 1, 1, 0
                f(x)
                list(fanmill.connect().map(f, [1]))
        """))
        self.assertEqual(done.stderr, "")

    def test_an_iterator_that_is_dropped_unread_gets_a_warning(self):
        for call, options in (("map", {}), ("map", {"chunksize": 2}), ("stream", {})):
            with self.subTest(call, **options):
                self.warnings.clear()
                start = getattr(self.cluster, call)
                self.assertTrue(inspect.isgenerator(closed := start(same, [1], **options)))
                closed.close()
                next(start(same, [1], **options))
                self.assertEqual(self.warnings, [])
                start(same, [1], **options)
                warning, = self.warnings
                self.assertEqual((warning.category, warning.filename), (RuntimeWarning, __file__))
                self.assertIn(f"{call}() ran nothing", str(warning.message))

    def test_an_iterator_that_is_unread_at_the_exit_gets_a_warning(self):
        done = rig.run(*self.script("import fanmill; kept = fanmill.connect().map(abs, [1])"))
        self.assertIn("script.py:1: RuntimeWarning: map() ran nothing", done.stderr)


if __name__ == "__main__":
    harness.main()
