"""The commands need no writable /var/tmp."""
import json
import subprocess

from support import harness
from support.cluster import ClusterTest
from support.harness import BUILD

READ_ONLY = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o ro none /var/tmp && exec "$@"', "sh"]
LARGE = ["--shell", "yes | head -c {}", ":::", "20000000"]


class ReadOnlyTest(ClusterTest):
    def test_large_outputs_and_a_run_without_a_home_use_tmpdir(self):
        if subprocess.run([*READ_ONLY, "true"]).returncode:
            self.skipTest("namespaces cannot be made here")
        if subprocess.run([*READ_ONLY, "ls", "-d", self.folder, BUILD]).returncode:
            self.skipTest("the build or TMPDIR lies in /var/tmp, which this test hides")
        self.env["TMPDIR"] = self.env.pop("HOME")
        for verb in ["submit", "--wait"], ["run"]:
            done = subprocess.run([*READ_ONLY, "fanmill", *verb, "-k", "--output", "jsonl", *LARGE],
                                  env=self.env, cwd=self.folder, capture_output=True, text=True)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertNotIn("/var/tmp", done.stderr)
            self.assertEqual(len(json.loads(done.stdout)["stdout"]), 20000000)


if __name__ == "__main__":
    harness.main()
