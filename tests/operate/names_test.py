"""The names of batches, their owners, and the ends of batches whose reports are gone."""
import subprocess

from support import harness
from support.cluster import ClusterTest
from support.harness import BUILD, PATIENCE_S

PYTHON = "/usr/bin/python3"  # Debian's interpreter has zmq and protobuf


class NamesTest(ClusterTest):
    def python(self, owner, code):
        env = {**self.env, "PYTHONPATH": str(BUILD / "python")}
        start = ("import fanmill._discovery\n"
                 f"fanmill._discovery.Access.own_name = lambda _: {owner!r}\n"
                 "cluster = fanmill.connect()\n")
        subprocess.run([PYTHON, "-c", start + code],
                       env=env, cwd=self.folder, check=True, timeout=PATIENCE_S)

    def phases(self):
        return [batch["phase"] for batch in self.objects("list", "--json")]

    def test_last_and_ranges_skip_the_batches_of_other_owners(self):
        self.assertIn("no batch of", self.fanmill("status", "last", code=2).stderr)
        self.submit("sleep", ":::", "600")
        self.python("another-owner",
                    "for _ in range(2): cluster.submit(fanmill.Command('sleep'), ['600'])")
        self.until(lambda: self.phases() == ["running"] * 3)
        self.assertEqual(self.objects("status", "last", "--json")[0]["batch"], 1)
        self.assertEqual(len(self.objects("list", "--mine", "--json")), 1)
        self.assertIn("other owners", self.fanmill("wait", "2-3", code=2).stderr)
        self.assertIn("skipping 2 batches", self.fanmill("cancel", "1-3").stderr)
        self.assertEqual(self.phases(), ["cancelled", "running", "running"])
        self.assertIn("batch 2 belongs to another-owner", self.fanmill("cancel", "2").stderr)
        self.fanmill("cancel", "--others", "1-3")
        self.assertEqual(self.phases(), ["cancelled"] * 3)

    def test_a_wrong_name_gets_one_line(self):
        for words in (["wait", "0"], ["wait", "3-2"], ["wait", "1.2"], ["status", "1-2"],
                      ["cancel", "1."], ["cancel", "1.0"], ["cancel", "1-2.3"], ["wait", "7-9"],
                      ["cancel", "1.2,,3"], ["wait", "4294967296"]):
            self.assertEqual(self.fanmill(*words, code=2).stderr.count("\n"), 1, words)

    def test_the_commands_cover_a_batch_whose_report_is_gone(self):  # R159, R233, R235
        self.fanmill("submit", "--wait", "true", ":::", "a")
        self.fanmill("submit", "--wait", "false", ":::", "a", code=1)
        self.fanmill("cancel", self.submit("--hold", "true", ":::", "a"))
        self.python("bob", "for _ in range(1010): list(cluster.map('noop', [b'a']))")
        self.until(lambda: self.objects("status", "3", "--json")[0]["tasks"] is None)
        self.restart("controller")
        for batch, code in (("1\n", 0), (2, 1), (3, 3), ("4-1013", 0)):
            self.fanmill("wait", "--others", batch, code=code)
        self.assertEqual(self.fanmill("status", "--word", 2).stdout, "failed\n")

        def listed(*filters):
            return [batch["batch"] for batch in self.objects("list", "--json", *filters)]

        def counted():
            return sorted(owner["batches"] for owner in self.objects("usage", "--json"))

        self.until(lambda: counted() == [3, 1010])
        self.assertEqual(sorted(listed()), list(range(1, 1014)))
        self.assertEqual((listed("--mine"), listed("--failed")), ([1, 2, 3], [2]))
        self.assertEqual(self.objects("status", "last", "--json")[0]["batch"], 3)
        self.assertIn("skipping 2 batches", self.fanmill("prune", "2-5").stderr)
        self.assertIn("batch 4 belongs to bob", self.fanmill("prune", 4).stderr)
        self.assertIn("of 1008 batches",
                      self.fanmill("prune", "--keep", 1, "--owner", "bob").stderr)
        self.restart("controller")
        self.assertIn("of 1 batch ", self.fanmill("prune", "--keep", 1).stderr)
        self.until(lambda: len(listed()) == 1000)
        self.assertEqual(counted(), [3, 1010])
        self.fanmill("results", 1013)


if __name__ == "__main__":
    harness.main()
