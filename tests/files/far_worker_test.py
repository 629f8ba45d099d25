"""A far worker fetches the inputs of its waiting tasks side by side, and completely. R181"""
from support import harness
from support.files import FilesTest, noise
from support.proxy import DOWN, Gate

NAMES = [f"in{i}" for i in range(6)]


class FarWorkerTest(FilesTest):
    def setUp(self):
        super().setUp()
        self.start_host("far", "--controller", self.far_link(0.02).host)
        # The first transfer measures the round trip, and lets the gate hold its connection.
        self.write("first", noise(2 * Gate.SMALL))
        self.wait("--send", "{}", "true", ":::", "first")

    def submit_all(self, script):
        """The low cost sends all tasks to the worker at once."""
        return self.submit("--expect", "0.1ms", "--send", "{}", "--shell", script, ":::", *NAMES)

    def test_small_fetches_overlap_while_a_task_waits_for_its_own(self):
        texts = [self.write(name, noise(500).hex()) for name in NAMES]
        self.gate.shut(DOWN, -1)
        batch = self.submit_all("cat {}")
        self.until(lambda: len(list(self.cache.glob("files/*.part"))) == len(NAMES))
        self.gate.open()
        self.fanmill("wait", batch)
        self.assertEqual(self.fanmill("results", "-k", batch).stdout.encode(), b"".join(texts))

    def test_a_task_with_a_long_list_of_files_starts_without_a_request(self):
        files = [self.write(f"{name}/{i}", noise(1000)) for name in NAMES for i in range(8)]
        self.submit_all(f"until test -e {self.folder}/go; do sleep 0.05; done;"
                        f" cp -r {{}} {self.folder}")
        self.until(lambda: len(list(self.cache.glob("files/*-1000"))) == len(files))
        self.kill("sink")
        (self.folder / "go").touch()
        self.until(lambda: len(list(self.folder.glob("in?/*"))) == len(files))


if __name__ == "__main__":
    harness.main()
