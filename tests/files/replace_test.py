"""A returned file overwrites only bytes that a task has written or was sent. R186"""
import os
import shutil
from collections.abc import Iterator

from support import harness
from support.files import MIB, FilesTest, noise

ASIDE = ".fanmill/replaced"


class ReplaceTest(FilesTest):
    needs_hiding = False

    def ways(self) -> Iterator[tuple[str, ...]]:
        """Returns each command that writes files, with an empty folder."""
        self.start_host("far")
        for verb in (("run",), ("submit", "--wait"), ("exec",)):
            shutil.rmtree(self.work)
            self.work.mkdir()
            yield verb

    def words(self, verb: tuple[str, ...], script: str, *options: str) -> list[str]:
        values = [] if verb == ("exec",) else [":::", "1"]
        return [*verb, *(options or ("--return", ".")), "sh", "-c", script, *values]

    def task(self, verb: tuple[str, ...], script: str, *options: str) -> str:
        return str(self.fanmill(*self.words(verb, script, *options)).stderr)

    def mode(self, path: str) -> int:
        return int((self.work / path).stat().st_mode & 0o777)

    def test_the_file_of_the_user_moves_aside_and_its_replacement_is_as_private(self) -> None:
        for verb in self.ways():
            mine = self.write("d/results.csv", noise(1000), 0o600)
            self.write("same", "1\n", 0o640)
            said = self.task(verb, "mkdir d; echo 1 | tee d/results.csv same; chmod 755 same")
            self.assertEqual(said.count(f"'d/results.csv' as '{ASIDE}/d/results.csv'"), 1, said)
            self.assertEqual(self.tree(ASIDE), {"d/results.csv": mine})
            self.assertEqual(self.tree("d"), {"results.csv": b"1\n"})
            self.assertEqual([self.mode(path) for path in ("d/results.csv", "same", ASIDE)],
                             [0o600, 0o750, 0o700])
            self.task(verb, "test ! -e .fanmill", "--send", ".")

    def test_a_file_stays_that_of_the_user_when_a_task_has_added_to_it(self) -> None:
        for verb in self.ways():
            self.write("results.csv", "mine\n")
            self.task(verb, "echo 1 >> results.csv", "--send", "results.csv")
            self.task(verb, "echo 2 >> results.csv")
            self.assertEqual(self.tree(ASIDE), {"results.csv": b"mine\n1\n"})

    def test_a_product_is_replaced_without_a_trace_until_the_user_edits_it(self) -> None:
        script = f"head -c {MIB} /dev/urandom > big; echo $$ > small; ln -s $$ link"
        for verb in self.ways():
            self.assertNotIn("kept", self.task(verb, script) + self.task(verb, script))
            self.assertEqual(sorted(os.listdir(self.work)), ["big", "link", "small"])
            before = (self.work / "big").stat()
            with open(self.work / "big", "r+b") as big:
                big.write(b"an edit that keeps the size and the time")
            os.utime(self.work / "big", ns=(before.st_atime_ns, before.st_mtime_ns))
            edited = self.tree()["big"]
            self.task(verb, script)
            self.assertEqual(self.tree(ASIDE), {"big": edited})

    def test_a_link_a_folder_or_a_file_in_the_way_moves_aside(self) -> None:
        for verb in self.ways():
            mine = {path: self.write(path, path) for path in ("a/deep/x", "b")}
            outside = {"c": self.write("../outside/c")}
            (self.work / "c").symlink_to(self.work.parent / "outside/c")
            said = self.task(verb, "mkdir b; echo 1 | tee a b/x c")
            self.assertIn(f"replaced 3 of yours; kept those in '{ASIDE}'", said)
            self.assertEqual((self.tree(ASIDE), self.tree("../outside")), (mine | outside, outside))
            self.assertEqual([self.tree()[path] for path in ("a", "b/x", "c")], [b"1\n"] * 3)
            self.assertNotIn("kept", self.task(verb, "mkdir a; echo 2 | tee a/x b"))

    def test_a_file_that_changes_after_the_submit_stays(self) -> None:
        script = (f"echo task > out; cd {self.folder}; : > began; "
                  "while [ -e began ]; do sleep .01; done")
        for verb in self.ways():
            older = self.write("out.task-1")
            self.start_command("user", *self.words(verb, script))
            self.until((self.folder / "began").exists)
            mine = self.write("out")
            self.await_next_tick("out")
            (self.folder / "began").unlink()
            said = self.assert_ends("user", 125 if verb == ("exec",) else 1)
            self.assertIn("'out' has changed here since the submit", said)
            self.assertEqual([self.tree()[path] for path in ("out", "out.task-1")],
                             [mine, b"task\n"])
            self.assertEqual(self.tree(ASIDE), {"out.task-1": older})

    def await_next_tick(self, path: str) -> None:
        """The clock of a file system lags by up to one tick."""
        file = self.work / path
        first = file.stat().st_ctime_ns
        while file.stat().st_ctime_ns == first:
            file.touch()

    def test_a_correction_outlasts_a_second_reading(self) -> None:
        self.start_host("far")
        self.task(("submit", "--wait"), "echo task > out")
        mine = self.write("out", "corrected")
        self.await_next_tick("out")
        for _ in range(2):
            self.fanmill("results", "--return-to", ".", 1, code=1)
            self.assertEqual(self.tree(), {"out": mine, "out.task-1": b"task\n"})

    def test_a_file_system_without_attributes_has_a_list_of_the_products(self) -> None:
        self.start_host("far")
        (self.work / "plain").mkdir()
        script = ('for v in run run "submit --wait" "submit --wait" edit run; do '
                  'if [ "$v" = edit ]; then echo mine > out; else '
                  'fanmill $v --return out sh -c \'echo $$ > out\' ::: 1 || exit; fi; done; '
                  f'ls {ASIDE}; cat {ASIDE}/out')
        before = [*self.after("mount -t ramfs none plain && cd plain"), "sh", "-c", script, "sh"]
        self.assertEqual(self.fanmill(before=before).stdout, "out\nmine\n")

    def test_a_pipeline_keeps_a_replaced_file_private(self) -> None:
        self.write("pipeline.toml", '[[stage]]\nname = "a"\nrun = "echo 1 > o"\nreturn = "o"\n')
        mine = self.write("o", "mine", 0o600)
        self.fanmill("pipeline", "run")
        self.assertEqual((self.tree(ASIDE), self.mode("o"), self.mode(ASIDE)),
                         ({"o": mine}, 0o600, 0o700))


if __name__ == "__main__":
    harness.main()
