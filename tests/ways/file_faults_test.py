"""A fault of a file gives the same exit code in each way, and loses no finished product."""
import re
import subprocess

from support import harness
from support.ways import LOCAL, NO_FILES, Case, WaysTest


class FileFaults(WaysTest):
    def setUp(self):
        super().setUp()
        self.env["FANMILL_CACHE"] = str(self.folder / "local-cache")

    def exits_with(self, code):
        return lambda way, case, result: self.assertEqual(
            result.code, 125 if way == "exec" else code, result)

    def fetch_kept_files(self, result):
        self.assertRegex(result.stderr, "fetch them: cp .*undelivered")
        subprocess.run(re.search("fetch them: (.*)", result.stderr)[1], shell=True, check=True)

    def test_an_unusable_store_is_wrong_usage(self):
        case = Case("true", options={"remote": "data=s3://bucket", "send": "data/a"},
                    env={"FANMILL_RCLONE": "no-such-rclone"}, ok=False, stderr="needs rclone")
        self.check(case, ways=["run", "submit", "exec"], also=self.exits_with(2))
        (self.folder / "pipeline.toml").write_text('[[stage]]\nname = "a"\nrun = "true"\n')
        self.env.update(case.env)
        for verb in "run", "submit":
            self.assert_refused(2, case.stderr, "pipeline", verb, "--remote", "data=s3://bucket")

    def test_a_target_that_refuses_a_product_is_no_failure_of_the_task(self):
        def check(way, case, result):
            self.exits_with(5)(way, case, result)
            if way in LOCAL:
                (result.folder / "out").unlink()
                self.fetch_kept_files(result)
                self.assertEqual((result.folder / "out/a").read_text(), "a\n")

        self.check(Case("mkdir -p out; echo a > out/a", options={"return": "*/a"},
                        setup="mkdir ../other; ln -s ../other out", ok=False,
                        stderr="cannot write .*out/a", products={"out/a": None},
                        without=["wait", *NO_FILES]), also=check)

    def test_a_local_run_keeps_a_product_that_exceeds_the_disk(self):
        small_disk = ["unshare", "-rm", "sh", "-c",
                      'mount -t tmpfs -o size=200k none out && exec "$@"', "sh"]
        case = Case("echo ran; yes | head -c 1000000 > out/a", options={"return": "out/a"},
                    setup="mkdir out", ok=False, stderr="no space left")
        if subprocess.run([*small_disk, "true"], cwd=self.new_folder(case)).returncode != 0:
            self.skipTest("namespaces cannot be made here")
        for way in LOCAL:
            result = self.run_way(way, case, before=small_disk)
            self.assert_expected(case, result)
            self.assertEqual(result.code, 5, result)
            self.fetch_kept_files(result)
            self.assertEqual((result.folder / "out/a").stat().st_size, 1000000)
            if way == "pipeline run":
                self.assertIn("add: --accept stage\n", result.stderr)
                again = self.fanmill("pipeline", "run", "--accept", "stage", cwd=result.folder)
                self.assertEqual(again.stdout, "")


if __name__ == "__main__":
    harness.main()
