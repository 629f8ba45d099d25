"""Tasks with --need gpu=1/2 use a GPU in pairs. A mock of nvidia-smi lists two GPUs."""
from support import harness
from support.cluster import ClusterTest

NVIDIA_SMI = '#!/bin/sh\ntest "$1" = -L || seq 0 1\n'
# The process fails if its GPU has two others. Otherwise it waits until four have started.
IN_PAIRS = """gpu=$CUDA_VISIBLE_DEVICES
exec 9>~/first$gpu; flock -n 9 || { exec 9>~/second$gpu; flock -n 9; } || exit 1
echo $gpu:$FANMILL_SHARE_GPU >>~/starts
until test $(wc -l <~/starts) -ge 4; do sleep 0.01; done
"""
PAIRS = ["0:0.5", "0:0.5", "1:0.5", "1:0.5"]
HALF = ("--need", "gpu=1/2")


class Cases:
    """These hold on a cluster and on one machine. `batch` runs a batch on six slots."""
    slots = 0

    def setUp(self):
        super().setUp()
        for name, text in ("nvidia-smi", NVIDIA_SMI), ("task", "#!/bin/sh\n" + IN_PAIRS):
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o755)
        (self.folder / "starts").touch()
        self.env["PATH"] = f"{self.folder}:{self.env['PATH']}"

    def starts(self):
        return (self.folder / "starts").read_text().split()

    def test_two_commands_use_each_gpu(self):  # R242
        self.batch(*HALF, "--array", "1-20", "task")
        self.assertEqual(sorted(self.starts()[:4]), PAIRS)

    def test_two_tools_stay_on_each_gpu(self):  # R242
        tool = IN_PAIRS + 'echo ready 1; while read _ id _; do echo "ok $id 0"; done'
        self.batch(*HALF, "--tool", "sh", "-c", tool, ":::", *[""] * 200)
        self.assertEqual(sorted(self.starts()), PAIRS)


class ClusterSharesTest(Cases, ClusterTest):
    def setUp(self):
        super().setUp()
        self.start_worker("node1", 6, "--offer", "gpu=auto")

    def batch(self, *words):
        return self.fanmill("submit", "--wait", *words)

    def test_a_restarted_ventilator_fills_the_gpus_that_are_in_use(self):  # R242
        first = self.submit(*HALF, "--array", "1-2", "task")
        self.until(lambda: len(self.starts()) == 2)
        self.assertEqual(sorted(self.starts()), ["0:0.5", "1:0.5"])
        self.restart("ventilator")
        self.batch(*HALF, "--array", "1-2", "task")
        self.fanmill("wait", first)
        self.assertEqual(sorted(self.starts()), PAIRS)


class LocalSharesTest(Cases, ClusterTest):
    def start_server(self, role, *options):
        """These tests need no cluster."""

    def batch(self, *words):
        return self.fanmill("run", "-j6", "--offer", "gpu=auto", *words)

    def test_the_stages_of_a_pipeline_share_the_gpus(self):  # R242
        (self.folder / "pipeline.toml").write_text("".join(
            f'[[stage]]\nname = "{name}"\nrun = "task"\nneed = "gpu=1/2"\n' for name in "abcd"))
        self.fanmill("pipeline", "run", "-j6", "--offer", "gpu=auto")
        self.assertEqual(sorted(self.starts()), PAIRS)

    def test_a_share_needs_an_offer(self):
        self.assert_refused(2, "--need seat=1/4: this machine offers no seat", "run", "--need",
                            "seat=0.25", "true", ":::", 1)


if __name__ == "__main__":
    harness.main()
