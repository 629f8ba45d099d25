"""The program's variables and umask reach its tasks, and no journal."""
import os
import pathlib
from typing import Any
from unittest import mock

import executor_rig
import fanmill
import rig
from executor_rig import call
from support import harness

SHELL = fanmill.Command("sh", "-c", "{}")
# These names must not occur in this file, which counts as the program's source.
UNNAMED, LATE = "UNNAMED_" + "COLOUR", "LATE_" + "COLOUR"
READ = """
    import os
    def read(name): return os.umask(0) if name == "umask" else os.environ.get(name)"""


def files_with(folder: pathlib.Path, text: str) -> set[str]:
    return {path.name for path in folder.rglob("*")
            if path.is_file() and text.encode() in path.read_bytes()}


class Shared(executor_rig.SharedTest):
    def setUp(self) -> None:
        super().setUp()
        self.read = self.module("reader", READ).read

    def seen(self, name: str, **options: Any) -> list[Any]:
        """Returns the value in a function, in a call, and in a detached call."""
        pool = self.executor(1, **options)
        number = pool.detach(self.read, [name], name="later")
        return [*self.cluster.map(self.read, [name], **options), call(pool, self.read, name),
                *pool.attach(number, timeout=rig.LONG_S)]

    def test_each_way_has_the_variables_and_the_umask_of_the_program(self) -> None:
        os.environ.update(COLOUR="red \udcff", HOME="/nowhere")
        self.addCleanup(os.umask, os.umask(0o027))
        self.assertEqual(self.seen("COLOUR"), ["red \udcff"] * 3)
        self.assertEqual(self.seen("umask"), [0o027] * 3)
        self.assertNotIn("/nowhere", self.seen("HOME"))
        self.assertEqual([*self.cluster.map(SHELL, ["echo $COLOUR; umask"])], [b"red \xff\n0027\n"])

    def test_a_later_umask_reaches_the_later_calls(self) -> None:
        self.addCleanup(os.umask, os.umask(0o022))
        pool, futures = self.executor(1), []
        masks = [0o022] * 500 + [0o077, 0o027, 0o022]
        for mask in masks:
            os.umask(mask)
            futures.append(pool.submit(os.umask, mask))
        self.assertEqual([each.result(rig.LONG_S) for each in futures], masks)

    def test_env_wins_and_clean_env_sends_none(self) -> None:
        os.environ["COLOUR"] = "red"
        self.assertEqual(self.seen("COLOUR", env={"COLOUR": "blue"}), ["blue"] * 3)
        self.assertEqual(self.seen("COLOUR", clean_env=True), [None] * 3)
        self.assertRaisesRegex(TypeError, "clean_env", self.executor, clean_env="no")

    def test_later_changes_reach_the_calls_of_all_options_and_no_journal(self) -> None:
        os.environ["COLOUR"] = "first-7f3a"
        pool = self.executor(1)
        for value in "second-7f3a", None, "first-7f3a":
            os.environ.update(COLOUR=value) if value else os.environ.pop("COLOUR")
            for each in pool, pool.options(priority=1):
                self.assertEqual(call(each, lambda: len(os.environ.get("COLOUR", ""))),
                                 len(value or ""))
        self.assertEqual(files_with(self.parts.state, "second-7f3a"), set())
        self.assertEqual([name for name in files_with(self.parts.state, "first-7f3a")
                          if ".db" in name], [])

    def test_the_programs_numbers_of_threads_reach_no_journal(self) -> None:
        os.environ.update(MKL_NUM_THREADS="73519", OMP_NUM_THREADS="3")
        self.assertEqual(call(self.executor(1), self.read, "MKL_NUM_THREADS"), "73519")
        self.assertEqual([name for name in files_with(self.parts.state, "THREADS=73519")
                          if ".db" in name], [])
        for options, expected in (({}, "3"), ({"cpus": 2}, "3"), ({"clean_env": True}, "3"),
                                  ({"threads": 5}, "5")):
            self.assertEqual(call(self.executor(1, **options), self.read, "OMP_NUM_THREADS"),
                             expected)

    def test_too_large_variables_are_refused_by_name(self) -> None:
        os.environ["HUGE"] = "x" * (1 << 20)
        with self.assertRaisesRegex(ValueError, "Unset HUGE .* clean_env=True"):
            self.cluster.submit(SHELL, ["true"])
        self.assertEqual([*self.cluster.map(SHELL, ["echo a"], clean_env=True)], [b"a\n"])

    def test_a_ticket_sends_only_the_variables_that_the_work_names(self) -> None:
        (ticket := self.folder / "ticket").touch(0o600)
        self.cluster._connection.revision()  # This waits for all servers.
        ticket.write_text(rig.run("fanmill", "invite", "bob").stdout)
        self.cluster = self.enterContext(fanmill.connect(key=ticket, patience=rig.LONG_S))
        os.environ.update({"COLOUR": "red", UNNAMED: "blue", LATE: "green"})
        self.assertEqual((self.seen("COLOUR"), self.seen(UNNAMED)), (["red"] * 3, [None] * 3))
        self.write("show.sh", f"echo ${UNNAMED}")
        self.write("table.csv", LATE)
        for command, files, expected in (
                (["printenv", UNNAMED], {}, b"blue\n"), (["sh", "-c", "sh show.sh"], {}, b"blue\n"),
                (["sh", "-c", "env | grep _COLOUR"],
                 {"a.sh": UNNAMED.encode(), "a.csv": "table.csv"}, f"{UNNAMED}=blue\n".encode())):
            work = fanmill.Command("sh", "-c", '"$@"', "{}", *command)
            self.assertEqual([*self.cluster.map(work, ["sh"], files=files)], [expected])
        pool = self.executor(1)
        os.environ[UNNAMED] = "changed"
        late = self.module("late", f"import os\ndef read(): return os.environ.get('{LATE}')")
        self.assertEqual((call(pool, late.read), call(pool, self.read, UNNAMED)), ("green", None))

    def test_another_system_sends_no_path_and_no_umask(self) -> None:
        os.environ.update({"COLOUR": "red", UNNAMED: "blue"}, PATH=os.environ["PATH"] + ":/mine")
        self.addCleanup(os.umask, os.umask(0o051))
        command = fanmill.Command("sh", "-c", "echo $COLOUR $PATH; umask; env # {}")
        with mock.patch("fanmill._environment.IS_LINUX", False):
            printed, = self.cluster.map(command, ["a"])
        self.assertRegex(printed, b"^red ")
        self.assertNotRegex(printed, b"/mine|0051|=blue")


class Private(executor_rig.PrivateTest):
    def test_a_local_cluster_follows_the_program(self) -> None:
        with fanmill.local(1) as cluster:
            os.environ["COLOUR"] = "red"
            self.assertEqual([*cluster.map(SHELL, ["echo $COLOUR"])], [b"red\n"])

    def test_a_later_change_reaches_no_file(self) -> None:
        pool = self.executor(1)
        os.environ["COLOUR"] = "second-7f3a"
        self.assertEqual(call(pool, lambda: os.environ["COLOUR"][::-1]), "a3f7-dnoces")
        self.assertEqual(files_with(self.tmp, "second-" + "7f3a") - {
            name for name in files_with(self.tmp, "import") if name.startswith("source-")}, set())


if __name__ == "__main__":
    harness.main()
