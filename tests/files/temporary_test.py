"""The temporary files of a submitted pipeline leave the folder, the sink and the host's cache."""
import contextlib
import pathlib

from support import harness
from support.files import MIB, FilesTest
from support.proxy import UP

SAMPLES = 40
PIPELINE = """
[[stage]]
name = "a"
array = "1-40"
return = "a/{}"
temporary = true
run = "echo a{} >> ROOT/runs; head -c SIZE /dev/urandom | tee a/{} | cksum > ROOT/sums/{}"

[[stage]]
name = "b"
array = "1-40"
send = "a/{}"
return = "b/{}"
temporary = true
run = "test ! -e ROOT/bad{} || exit 1; echo b{} >> ROOT/runs; (echo; cat a/{}) > b/{}"

[[stage]]
name = "c"
array = "1-40"
send = "b/{}"
return = "c/{}"
run = "echo c{} >> ROOT/runs; tail -c +2 b/{} | cksum > c/{}"
"""


def disk_bytes(folder: pathlib.Path, pattern: str = "**/*") -> int:
    """It lists the files first, so all that it counts have existed at the same moment."""
    total = 0
    for path in list(folder.glob(pattern)):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


class TemporaryTest(FilesTest):
    def prepare(self, size: int) -> int:
        """Returns the bytes of all temporary files."""
        (self.folder / "sums").mkdir()
        self.write("pipeline.toml",
                   PIPELINE.replace("SIZE", str(size)).replace("ROOT", str(self.folder)))
        return 2 * SAMPLES * size

    def peak_of_run(self, code: int = 0) -> int:
        """Submits the pipeline, and returns the most temporary bytes that it saw in the folder."""
        command = self.start_command("submit", "pipeline", "submit", "--wait")
        self.addCleanup(self.fanmill, "pipeline", "cancel", code=None)
        seen = []

        def has_ended() -> bool:
            with contextlib.suppress(FileNotFoundError):
                seen.append(disk_bytes(self.work, "[ab]/*"))
            return command.poll() is not None

        self.until(has_ended)
        self.assert_ends("submit", code)
        return max(seen)

    def assert_right_products_of_one_run(self) -> None:
        self.assertEqual(self.tree("c"), self.tree(self.folder / "sums"))
        self.assertCountEqual((self.folder / "runs").read_text().split(),
                              [f"{stage}{i + 1}" for stage in "abc" for i in range(SAMPLES)])
        self.assertEqual(list(self.work.glob("[ab]/*")), [])

    def test_a_sink_with_space_deletes_them_and_gets_each_once(self) -> None:  # R187, R205
        total = self.prepare(MIB // 2)
        self.start_host("far", slots=2)
        self.assertLessEqual(self.peak_of_run(), total / 4)
        self.assert_right_products_of_one_run()
        self.assertLess(self.gate.moved[UP], 1.25 * total)
        self.until(lambda: disk_bytes(self.folder / "state/sink") <= total / 4)

    def test_a_folder_may_go_before_the_driver_has_synced_it(self) -> None:
        self.write("pipeline.toml", """
            [[stage]]
            name = "a"
            array = "1-40"
            run = "mkdir a/{}; seq {} 999 > a/{}/x"
            return = "a/{}"
            temporary = true

            [[stage]]
            name = "b"
            array = "1-40"
            run = "test -s a/{}/x"
            send = "a/{}"
            """)
        self.start_host("far", slots=2)
        self.fanmill("pipeline", "submit", "--wait")
        self.assertEqual(self.tree("a"), {})

    def test_a_quarter_of_their_bytes_is_enough_for_the_sink_and_the_host(self) -> None:
        quarter = self.prepare(7 * MIB // 4) // 4
        self.kill("sink")
        self.start_server("sink", "--disk", f"{quarter // MIB}M")
        self.cache.mkdir()
        self.start_host("far", slots=2,
                        script=f"mount -t tmpfs -o size={quarter},mode=700 none cache")
        (self.folder / "bad3").touch()
        self.assertLessEqual(self.peak_of_run(code=1), quarter)
        self.assertEqual(list(self.work.glob("[ab]/*")), [self.work / "a/3"])
        (self.folder / "bad3").unlink()
        self.fanmill("pipeline", "submit", "--wait")
        self.assert_right_products_of_one_run()


if __name__ == "__main__":
    harness.main()
