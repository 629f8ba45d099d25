"""Pipelines with remote folders and no cluster. The sanitizers run this file too. R222, R223"""
import comparison
import rig
from pipeline_cases import MAP, Cases
from rig import long, stage
from support import harness


class ComparisonTest(comparison.Comparison, rig.LocalTest):
    seed = 1


class RunTest(Cases, rig.LocalTest):
    def test_plan_has_the_sizes_and_downloads_only_the_values(self):
        self.sources("a", "bb")
        self.store.put("in/list", "a\nbb\n")
        self.define(stage("map", ":", "in/{}", "out/{}", arg_file="in/list", expect="1s"))
        rows = self.objects("pipeline", "plan", "--json")
        self.assertEqual({row["id"]: row["input_bytes"] for row in rows},
                         {"map:a": 600, "map:bb": 900})
        self.assertEqual(self.store.seen("(get|put|copy|delete) "), ["get in/list"])
        self.assertRegex(self.fanmill("pipeline", "plan").stdout, "expected: .*, without transfers")

    def test_a_listing_has_all_its_pages_or_fails(self):
        for number in range(1001):
            self.store.put(f"in/{number}", "x")
        self.define(MAP)
        self.assertEqual(len(self.reasons()), 1001)
        self.assertEqual(self.store.seen(r"\w+ in/"), ["list in/"] * 2)
        self.store.fail("list in/", "ExpiredToken", skip=1)
        with self.impatient():
            self.assertEqual(self.fanmill("pipeline", "plan", "--json", code=5).stdout, "")

    @rig.real_only
    def test_a_remote_without_buckets_and_labels_takes_products(self):
        self.env["RCLONE_CONFIG_DISK_TYPE"] = "local"
        self.verb += (f"--remote=out=rclone:disk:{self.folder}/disk",)
        self.begin()
        self.assertEqual(self.pipeline(), "")
        self.store.put("in/a", long("c"))
        (self.folder / "disk/b").write_text("own")
        self.assertEqual(self.pipeline(), "map:a map:b merge")
        self.assert_merged("cb")
        names = [name for name in self.tree(self.folder / "disk") if "-successes/" not in name]
        self.assertEqual(sorted(names), [".fanmill-replaced/b.1", "a", "b"])

    def test_the_next_run_completes_a_killed_one(self):
        for name, pattern in zip("abc", (rig.UPLOAD, r"copy out/\w", r"delete out/\.fanmill/\d")):
            self.define(stage("make", f"echo {name} > out/a", None, "out/a"))
            request = self.store.hold(pattern)
            self.start_command("run", "pipeline", "run")
            self.await_request(request)
            self.kill("run")
            self.until(lambda: self.fanmill("pipeline", "run", code=None).returncode == 0)
            self.assertEqual(self.store.tree("out"), {"a": f"{name}\n"})


if __name__ == "__main__":
    harness.main()
