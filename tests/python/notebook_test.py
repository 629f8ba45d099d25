"""Executor in a real Jupyter kernel."""
import collections
import contextlib
import html
import os
import pathlib
import re
import sys
import tempfile
import textwrap

import foreign
import rig
from support import harness

os.environ["PYDEVD_DISABLE_FILE_VALIDATION"] = "1"  # hides a warning of the debugger
jupyter = foreign.import_or_skip("jupyter_client.manager", "python3-ipykernel")
foreign.import_or_skip("ipykernel", "python3-ipykernel")


class Kernel:
    """It runs this interpreter, and has an executor from its first cell."""

    def __init__(self, folder):
        self.manager = jupyter.KernelManager(transport="ipc", ip=f"{folder}/socket",
                                             connection_file=f"{folder}/kernel.json")
        self.manager.kernel_spec.argv[0] = sys.executable
        self.manager.start_kernel(cwd=folder, env={
            **os.environ, "IPYTHONDIR": f"{folder}/ipython", "TMPDIR": str(folder)})
        self.client = self.manager.client()
        self.client.start_channels()
        self.client.wait_for_ready(rig.LONG_S)
        self.outputs = collections.defaultdict(lambda: collections.defaultdict(str))  # by cell
        self.run("import fanmill, os, pathlib, time; pool = fanmill.Executor(2)")

    def start(self, code):
        return self.client.execute(textwrap.dedent(code), stop_on_error=False)

    def finish(self, cell):
        """Returns the cell's outputs, by the name of their stream or their media type."""
        while True:
            message = self.client.get_iopub_msg(timeout=rig.LONG_S)
            parent, content = message["parent_header"].get("msg_id"), message["content"]
            output = self.outputs[parent]
            if message["msg_type"] == "stream":
                output[content["name"]] += content["text"]
            elif message["msg_type"] == "error":
                output["error"] = re.sub(r"\x1b\[[\d;]*m", "", "\n".join(content["traceback"]))
            elif message["msg_type"] == "execute_result":
                output.update(content["data"])
            elif parent == cell and content.get("execution_state") == "idle":
                return output

    def run(self, code):
        output = self.finish(self.start(code))
        assert "error" not in output, output["error"]
        return output

    def close(self, now=False):
        self.client.stop_channels()
        if self.manager.has_kernel:
            self.manager.shutdown_kernel(now=now)


def processes_with(text):
    """Returns the processes that have the text in their environment."""
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/environ"):
        with contextlib.suppress(OSError):
            if text.encode() in path.read_bytes():
                found.append(path.parent.name)
    return found


def nap_in(folder):
    """Returns an expression for a function that reports its start, and never returns."""
    return f"lambda x: (pathlib.Path('{folder}/began').write_text('yes\\n'), time.sleep(1000))"


class Cells(rig.Test):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.kernel = Kernel(folder.name)
        cls.addClassCleanup(cls.kernel.close)

    def value(self, code):
        return self.kernel.run(code)["text/plain"]

    def test_a_call_uses_the_latest_function_and_globals(self):
        calls = "[*pool.map(f, [1, 2]), *[pool.submit(f, 3).result() for _ in range(3)]]"
        self.kernel.run("STEP = 10\ndef g(x): return x + STEP\ndef f(x): return g(x)")
        self.assertEqual(self.value(calls), "[11, 12, 13, 13, 13]")
        self.kernel.run("STEP = 20")
        self.assertEqual(self.value(calls), "[21, 22, 23, 23, 23]")
        self.kernel.run("def g(x): return x * STEP")
        self.assertEqual(self.value(calls), "[20, 40, 60, 60, 60]")
        self.kernel.run("def f(x): return -x")
        self.assertEqual(self.value(calls), "[-1, -2, -3, -3, -3]")

    def test_a_result_has_the_latest_class_of_the_notebook(self):
        for factor in 2, 3:
            self.kernel.run(f"""
                import dataclasses
                @dataclasses.dataclass
                class Point:
                    x: int
                    def scaled(self): return Point(self.x * {factor})""")
            self.assertEqual(self.value(f"""
                points = [*pool.map(Point.scaled, [Point(1)] * 3),
                          pool.submit(Point(1).scaled).result()]
                points == [Point({factor})] * 4"""), "True")

    def test_printed_text_appears_under_the_cell_of_the_call(self):
        self.kernel.run("def talk(x): print('call', x)")
        for number in range(3):
            output = self.kernel.run(f"pool.submit(talk, {number}).result()")
            self.assertEqual(output["stdout"], f"call {number}\n")
        output = self.kernel.run("list(pool.map(talk, 'ab'))")
        self.assertCountEqual(output["stdout"].splitlines(), ["call a", "call b"])

    def test_a_warning_of_a_call_reaches_the_notebook(self):
        self.kernel.run("import warnings; pool.submit(warnings.warn, 'take care').result()")
        outputs = self.kernel.outputs.values()  # stderr does not wait for the result
        rig.until(lambda: self.value("1") and any("take care" in each["stderr"]
                                                  for each in outputs))

    def test_the_bar_appears_under_the_cell_of_the_call(self):
        self.kernel.run("shown = fanmill.Executor(1, progress=True)")
        for code in ("list(shown.map(abs, range(7)))",
                     "list(pool.map(abs, range(7), progress=True))",
                     "import sys; sys.modules['tqdm'] = None; list(shown.map(abs, range(7)))"):
            self.assertRegex(self.kernel.run(code)["stderr"], r"\r[^\r]* 7/7[^\r]*\n$")

    def test_the_bar_of_a_slow_call_appears_before_its_end(self):
        self.kernel.run(f"""
            slow = fanmill.Executor(1, progress=True, name="slow")
            slow.submit({nap_in(self.folder)}, 0)""")
        outputs = self.kernel.outputs.values()
        rig.until(lambda: self.value("1") and any(re.search("slow.* 0/1", each["stderr"])
                                                  for each in outputs))
        self.kernel.run("slow.shutdown(kill=True)")

    def test_a_remote_traceback_has_the_lines_of_the_cell(self):
        self.kernel.run("def look_up(key):\n    return {}[key]  # the faulty line")
        error = self.kernel.finish(self.kernel.start("pool.submit(look_up, 'x').result()"))["error"]
        self.assertRegex(error, r"(?s)RemoteTraceback.*in look_up\n +return {}\[key\]  # the")
        self.assertRegex(error, r"KeyError: 'x'\s*$")

    def test_the_executor_continues_after_an_interrupt(self):
        cell = self.kernel.start(f"""
            def wait(x):
                pathlib.Path('{self.folder}/began').write_text('yes\\n')
                while not os.path.exists('{self.folder}/go'): time.sleep(0.01)
            before = pool.report().cancelled
            list(pool.map(wait, range(50)))""")
        rig.text_of(self.folder / "began")
        self.kernel.manager.interrupt_kernel()
        self.assertIn("KeyboardInterrupt", self.kernel.finish(cell)["error"])
        (self.folder / "go").touch()
        self.assertEqual(self.value("pool.submit(abs, -1).result()"), "1")
        self.assertEqual(self.value("pool.report().cancelled > before"), "True")

    def test_an_interrupt_inside_with_ends_the_calls(self):
        cell = self.kernel.start(f"""
            with fanmill.Executor(1, env={{"MARK": "{self.folder}"}}) as inner:
                list(inner.map({nap_in(self.folder)}, range(4)))""")
        rig.text_of(self.folder / "began")
        self.assertTrue(processes_with(f"MARK={self.folder}"))
        self.kernel.manager.interrupt_kernel()
        self.assertIn("KeyboardInterrupt", self.kernel.finish(cell)["error"])
        self.assertFalse(processes_with(f"MARK={self.folder}"))

    def test_the_report_displays_as_the_page(self):
        self.kernel.run("with fanmill.Executor(1) as done: list(done.map(abs, range(1234)))")
        for name, counts in ("done", "1,234 calls succeeded"), ("pool", "calls succeeded"):
            output = self.kernel.run(f"{name}.report()")
            self.assertIn(counts, output["text/html"])
            page = html.unescape(re.search('<iframe[^>]* srcdoc="([^"]*)"', output["text/html"])[1])
            self.assertRegex(page, "(?is)^<!doctype html>.*</html>")
            self.assertNotIn("<", output["text/plain"])


class End(rig.Test):
    def check(self, now):
        kernel = Kernel(self.folder)
        self.addCleanup(kernel.close, now=True)
        kernel.run(f"pool.submit({nap_in(self.folder)}, 0)")
        rig.text_of(self.folder / "began")
        self.assertGreater(len(processes_with(f"TMPDIR={self.folder}")), 2)
        kernel.close(now)
        rig.until(lambda: not processes_with(f"TMPDIR={self.folder}"))
        self.assertEqual(list(self.folder.glob("fanmill*")), [])

    def test_a_shutdown_of_the_kernel_leaves_no_process(self):
        self.check(now=False)

    def test_a_kill_of_the_kernel_leaves_no_process(self):
        self.check(now=True)


if __name__ == "__main__":
    harness.main()
