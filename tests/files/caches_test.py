"""`fanmill prune --caches` with connected workers, and on this machine. R277"""
import os
import subprocess
import sys

from support import harness
from support.files import MIB, FilesTest, noise
from support.harness import BUILD
from support.proxy import UP

# It waits between the packing of the software and its upload.
PACKER = """
import sys
from fanmill._software import Software
software = Software("env")
software.pack("files", {}, [])
print("packed", flush=True)
sys.stdin.read()
"""


class CachesTest(FilesTest):
    def setUp(self) -> None:
        super().setUp()
        self.write("old", noise(3 * MIB))
        self.write("used", noise(MIB))
        self.write("env/conda-meta/history")
        self.write("env/share/data", noise(MIB))

    def prune(self) -> str:
        return self.fanmill("prune", "--caches").stdout

    def hold(self, *words: str) -> None:
        """Starts a task that has written its product, and needs its software after the file go."""
        script = (f"cp used out; touch {self.folder}/began; until [ -e {self.folder}/go ]; "
                  "do sleep 0.05; done; wc -c <$CONDA_PREFIX/share/data # {}")
        self.start_command("held", *words, "--send=used", "--software=env", "--return=out",
                           "--shell", script, ":::", 1)
        self.until((self.folder / "began").exists)

    def release(self) -> None:
        (self.folder / "go").touch()
        self.assertIn(f"{MIB}\n", self.assert_ends("held"))
        self.assertEqual((self.work / "out").read_bytes(), (self.work / "used").read_bytes())

    def test_workers_free_their_own_cache_and_spare_a_running_task(self) -> None:
        self.cache = self.folder / "own"
        for name in "ab":
            self.start_host(name, "--cache", self.cache, host="one")
        self.wait("--send={}", "wc", ":::", "old")
        self.await_no_folders()
        self.hold("submit", "--wait")
        self.assertRegex(self.prune(), rf"\none +[34] MiB +\d MiB +{self.cache}\n")
        self.assertEqual([path.stat().st_size for path in self.entries()], [MIB])
        self.release()
        self.await_no_folders()
        self.assertRegex(self.prune(), r"\none +\d MiB +0 bytes ")
        self.assertIn(str(3 * MIB), self.wait("--send={}", "wc", "-c", ":::", "old").stdout)

    def test_it_spares_a_run_and_all_that_is_no_copy(self) -> None:
        self.start_host("a", host=os.uname().nodename)
        self.hold("run")
        spared = [self.cache / name / "mine" for name in (
            "kept/1-x/task-1", "cluster-1", "run/1", "files", "software/x", "packed", "work/x")]
        for path in spared:
            self.write(path)
        self.prune()
        self.release()
        self.prune()
        self.assertEqual([path for path in spared if not path.exists()], [])

    def test_the_folder_of_a_dead_worker_goes_with_its_pins(self) -> None:
        self.start_host("a", host=os.uname().nodename)
        self.hold("submit")
        self.assert_ends("held")
        self.kill_host("a")
        self.fanmill("prune", "--caches", "--timeout=1s", code=None)
        self.assertEqual(list(self.cache.glob("[!k]*/*")), [])
        self.assertEqual([path.name for path in self.cache.glob("kept/*/task-1/*")], ["out"])

    def test_archives_stay_until_their_client_has_sent_them(self) -> None:
        self.write("env/share/large", noise(3 * MIB))
        self.gate.shut(UP)
        self.start_command("submit", "submit", "--software=env", "true", ":::", 1)
        self.until(lambda: self.gate.holds)
        self.assertRegex(self.prune(), r" 0 bytes +\d MiB +\S+/packed\n")
        self.gate.open()
        self.assert_ends("submit")
        self.start("python", sys.executable, "-c", PACKER, cwd=self.work, stdin=subprocess.PIPE,
                   env={**self.env, "PYTHONPATH": f"{BUILD}/python"})
        self.until(lambda: "packed" in self.log("python"))
        self.assertRegex(self.prune(), r" 0 bytes +\d MiB +\S+/packed\n")
        self.kill("python")
        self.assertRegex(self.prune(), r" \d MiB +0 bytes +\S+/packed\n")

    def test_it_frees_a_disk_without_a_free_byte_or_inode(self) -> None:
        self.cache.mkdir()
        tree = f"software/{'0' * 20}-1"
        fill = f"""mount -t tmpfs -o size=2M,nr_inodes=6,mode=700 none {self.cache} &&
            (cd {self.cache} && mkdir -p {tree} && echo 1 2000000 >{tree}.seal && touch last &&
             ! cat /dev/zero >{tree}/data && ! touch more)"""
        done = self.fanmill("prune", "--caches", before=self.after(fill))
        self.assertRegex(done.stdout, r" 2 MiB +0 bytes ")

    def test_it_names_a_host_with_an_unusable_cache(self) -> None:
        (self.folder / "open").mkdir()
        (self.folder / "open").chmod(0o777)
        self.start_host("a", "--cache", self.folder / "open")
        self.assertIn("a: could not free", self.fanmill("prune", "--caches", code=6).stderr)


if __name__ == "__main__":
    harness.main()
