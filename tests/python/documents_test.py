"""Runs the Python programs of examples/, the manual and proto/PROTOCOL.md."""
import importlib.util
import math
import re
import subprocess
import sys

from PIL import Image

import rig
from support import harness
from support.harness import ROOT


def programs(document):
    return re.findall(r"(?s)```python\n(.*?)```", (ROOT / document).read_text())


def example(name, *arguments, **options):
    return rig.run(ROOT / "examples" / f"{name}.py", *arguments, **options)


class Documents(rig.Test):
    def test_the_smallest_client(self):
        parts = self.enterContext(rig.Parts(self.folder))
        rig.run("protoc", f"-I{ROOT}/proto", f"--python_out={self.folder}", "fanmill.proto")
        client, = programs("proto/PROTOCOL.md")
        done = rig.run(*self.script(client), parts.address, parts.key)
        self.assertEqual(sorted(done.stdout.splitlines()),
                         [r"0 OK b'hello Ada\n'", r"1 OK b'hello Grace\n'"])

    def test_the_programs_of_the_manual_print_what_their_comments_show(self):
        self.enterContext(rig.Parts(self.folder))
        pages = ROOT.glob("docs/reference/*.md")
        texts = {text.split()[1]: text for page in pages for text in programs(page)}
        for name, text in texts.items():
            self.script(text, name)
        worker = self.enterContext(subprocess.Popen(
            ["fanmill-worker", "--log-level", "error"], cwd=self.folder))
        self.addCleanup(worker.terminate)
        for name, text in texts.items():
            with self.subTest(name):
                if "sklearn" in text and not importlib.util.find_spec("sklearn"):
                    self.skipTest("a program of the manual needs scikit-learn")
                printed = rig.run(sys.executable, name, cwd=self.folder).stdout
                self.assertCountEqual(printed.splitlines(), re.findall(r"# prints (.*)", text))

    def test_word_count(self):
        (self.folder / "a").write_text("To be, or not to be")
        (self.folder / "b").write_text("be")
        self.assertEqual(example("word_count", "a", "b", cwd=self.folder).stdout,
                         "3 be\n2 to\n1 or\n1 not\n")

    def test_thumbnails(self):
        Image.new("RGBA", (512, 256)).save(self.folder / "a.png")
        (self.folder / "b.png").write_text("broken")
        done = example("thumbnails", "b.png", "a.png", cwd=self.folder, code=1)
        self.assertIn("b.png: failed with code 1: cannot identify", done.stderr)
        with Image.open(self.folder / done.stdout.strip()) as thumbnail:
            self.assertEqual(thumbnail.size, (128, 64))

    def test_monte_carlo_pi(self):
        estimate = example("monte_carlo_pi", "0.004").stdout.split()[0]
        self.assertAlmostEqual(float(estimate), math.pi, delta=0.016)

    def test_parameter_sweep(self):
        done = example("parameter_sweep", input=(ROOT / "examples/throws.csv").read_text())
        lines = done.stdout.splitlines()
        self.assertEqual((len(lines), lines[2]), (7, f"30,45,0,{30**2 / 9.81:.1f}"))

    def test_pipeline(self):
        self.assertEqual(re.findall(r"\^(\d+)", example("pipeline", "6").stdout),
                         "2 3 5 7 13 17 19 31 61 89 107 127 521".split())


if __name__ == "__main__":
    harness.main()
