#!/usr/bin/env python3
"""The transfers of different tasks share their round trips, and keep their order."""
from support import harness
from support.files import FilesTest, noise

TASKS = 60
PARTS = "abcde"  # The list of so many files needs a request of its own.


class Overlap(FilesTest):
    needs_hiding = False

    def setUp(self):
        super().setUp()
        self.env["FANMILL_STATE"] = str(self.folder / "own")
        self.start_host("h", slots=2)
        self.names = [str(i) for i in range(TASKS)]

    def write_inputs(self):
        return {f"{name}/{part}": self.write(f"in/{name}/{part}", noise(300))
                for name in self.names for part in PARTS}

    def from_afar(self, link, verb, *words, code=0):
        before = link.round_trips
        done = self.fanmill(verb, "--controller", link.host, *words, code=code)
        self.assertLess(link.round_trips - before, TASKS, verb)
        return done

    def test_results_and_retry_need_fewer_round_trips_than_tasks(self):
        inputs = self.write_inputs()
        self.fanmill("submit", "--send", "in/{}", "--return-failed", "out/{}", "--shell",
                     "mkdir -p out; cp -rT in/{} out/{}; echo {}; false", ":::", *self.names)
        self.fanmill("wait", "1", code=1)
        link = self.far_link(0.05)
        done = self.from_afar(link, "results", "-k", "--return-to", ".", "1", code=1)
        self.assertEqual(done.stdout.split(), self.names)
        self.assertEqual(self.tree("out"), inputs)
        self.from_afar(link, "retry", "--hold", "1")

    def test_the_first_result_gets_a_contested_path(self):
        self.fanmill("submit", "--return", "same", "--shell", "seq {} 500 > same; echo {#}",
                     ":::", *self.names[:5])
        self.fanmill("wait", "1")
        first, *later = self.fanmill("results", "1", "--return-to", "got", code=1).stdout.split()
        starts = {name: int(text.split()[0]) + 1 for name, text in self.tree("got").items()}
        self.assertEqual(starts, {"same": int(first), **{f"same.task-{n}": int(n) for n in later}})

    def test_few_descriptors_only_make_the_groups_smaller(self):
        inputs = self.write_inputs()
        self.wait("--send", "in", "--return", "out", "cp", "-r", "in", ":::", "out",
                  before=["prlimit", "--nofile=128"])
        self.assertEqual(self.tree("out"), inputs)

    def test_a_nearly_full_disk_takes_the_files_that_replace_others(self):
        inputs = self.write_inputs()
        self.fanmill("submit", "--send", "in", "--return", "out", "cp", "-r", "in", ":::", "out")
        fetch = ["results", "1", "--return-to", "disk"]
        marks = len(inputs) // 15  # A recent tmpfs charges attributes to its inodes.
        inodes = len(inputs) + TASKS + marks + 5
        for limit in (f"nr_blocks={len(inputs) + 3}", f"nr_inodes={inodes}"):
            filled = self.after(f"mkdir -p disk && mount -t tmpfs -o {limit} none disk && "
                                f"fanmill {' '.join(fetch)}")
            self.fanmill(*fetch, before=filled)

    def test_a_pipeline_does_not_fetch_a_product_that_it_has(self):
        link = self.far_link(0)
        data = self.write("in", noise(1_000_000))
        for edit in ("first", "second"):
            self.write("pipeline.toml", '[[stage]]\nname = "z"\nsend = "in"\nreturn = "out"\n'
                       f'run = "cp in out; echo {edit}"\n')
            done = self.fanmill("pipeline", "submit", "--wait", "--controller", link.host)
            self.assertEqual(done.stdout, edit + "\n")
        self.assertEqual((self.work / "out").read_bytes(), data)
        self.assertLess(max(link.moved), 1.5 * len(data))

    def test_stages_that_start_together_send_a_common_file_once(self):
        link = self.far_link(0.05)
        data = self.write("in", noise(2_000_000))
        self.write("pipeline.toml", "".join(
            f'[[stage]]\nname = "{name}"\nsend = "in"\nrun = "wc -c < in; : {name}"\n'
            for name in "abc"))
        done = self.fanmill("pipeline", "submit", "--wait", "--controller", link.host)
        self.assertEqual(done.stdout, f"{len(data)}\n" * 3)
        self.assertLess(max(link.moved), 1.5 * len(data))


if __name__ == "__main__":
    harness.main()
