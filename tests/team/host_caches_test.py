"""`fanmill prune --caches` with ssh hosts and tickets, and after `fanmill down`. R277"""
import os
import pathlib
import shutil

from fleet_rig import FleetTest
from support import harness


class HostCachesTest(FleetTest):
    def environment(self) -> dict[str, str]:
        return {**super().environment(), "FANMILL_CACHE": str(self.work / "cache")}

    def fill(self, *caches: str) -> None:
        for cache in caches:
            (self.work / cache).mkdir(0o700, exist_ok=True)
            (self.work / cache / "files").mkdir(exist_ok=True)
            (self.work / cache / "files" / f"{'0' * 64}-1").write_bytes(os.urandom(1 << 20))

    def filled(self) -> set[str]:
        return {path.parts[-3] for path in self.work.glob("*/files/*")}

    def old_program(self, name: str) -> pathlib.Path:
        folder = self.work / "home/.cache/fanmill" / f"fanmill-worker-0.1.0-{name}"
        folder.mkdir()
        (folder / "start").write_text("text")
        for path in folder / "start", folder:
            os.utime(path, (1, 1))
        return folder

    def test_a_running_cluster(self) -> None:
        self.up("--door", self.door, f"n1 cache={self.work}/one")
        self.fill("cache", "one")
        self.fanmill("prune", "--caches", "--key", self.invite("bob"), says="ask its administrator")
        self.assertEqual(self.filled(), {"one"})

        # Another host shares the home. Its worker names no program at first, like an older one.
        unused, used = self.old_program("a"), self.old_program("b")
        other = used.parent / "other/n9"
        other.mkdir(parents=True)
        (other / "worker").write_text("7 1 boot\n")
        self.assertRegex(self.fanmill("prune", "--caches"), r"\nn1 +1 MiB +0 bytes +\S+/one\n")
        (other / "program").write_text(f"7 {used.name}\n")
        key_of_jobs = other.parent / "key"
        key_of_jobs.touch()
        self.fanmill("prune", "--caches")
        self.assertTrue(unused.exists())
        key_of_jobs.unlink()
        self.assertIn("~/.cache/fanmill\n", self.fanmill("prune", "--caches"))
        self.assertEqual((unused.exists(), used.exists()), (False, True))

    def test_a_stopped_cluster(self) -> None:
        (self.work / "off.on").touch()
        self.up("--workers=1", "--setup", f"export FANMILL_CACHE={self.work}/set",
                f"n1 cache={self.work}/one", f"n2 setup='export FANMILL_CACHE={self.work}/two'",
                f"off cache={self.work}/far")
        self.fanmill("down")
        (self.work / "off.on").unlink()
        shutil.rmtree(self.work / "home/.cache")  # The hosts lack this version of the worker.
        self.fill("cache", "set", "one", "two", "far")
        self.fanmill("prune", "--caches", code=6, says="off: could not free the cache")
        self.assertEqual(self.filled(), {"far"})
        (self.work / "off.on").touch()
        self.fanmill("prune", "--caches", says="no cluster is running")
        self.assertEqual(self.filled(), set())


if __name__ == "__main__":
    harness.main()
