"""The program's variables and umask reach its tasks, and no journal."""
import os
import pathlib
import sys
import venv
from typing import Any, Iterator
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


def changing_colour(first: int) -> Iterator[str]:
    for index in range(first + 10_000):
        if index >= first:
            os.environ["COLOUR"] = str(index)
        yield "COLOUR"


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

    def test_each_call_of_a_loop_has_its_own_value(self) -> None:
        pool, futures = self.executor(2), []
        texts = [f"loop-7f3a-{number}" for number in range(700)] + ["x" * 100_000, "last"]
        for text in texts:
            os.environ["COLOUR"] = text
            futures.append(pool.submit(lambda: os.environ["COLOUR"][::-1]))
        child = pool.submit(lambda parent: parent, futures[0])
        self.assertEqual([each.result(rig.LONG_S)[::-1] for each in (*futures, child)],
                         [*texts, texts[0]])
        self.assertEqual(files_with(self.parts.state, "loop-7f3a"), set())
        self.assertEqual(call(pool, lambda: [name for name in os.environ if "CHANGE" in name]), [])

    def test_a_map_follows_the_changes_of_its_iterator(self) -> None:
        def items() -> Any:
            for os.environ["COLOUR"] in "red", "green", "red":
                yield "COLOUR"
        self.assertEqual(list(self.executor(1).map(self.read, items(), buffersize=1)),
                         ["red", "green", "red"])

    def test_the_waiting_calls_of_a_loop_end_with_a_kill(self) -> None:
        pool, futures = self.executor(1), []
        for os.environ["COLOUR"] in (str(number) * 10_000 for number in range(20)):
            futures.append(pool.submit(lambda: __import__("threading").Event().wait()))
        pool.shutdown(kill=True)
        self.assertTrue(all(each.done() for each in futures))

    def test_a_detached_call_has_a_later_change(self) -> None:
        pool = self.executor(1)
        os.environ["COLOUR"] = "later"
        number = pool.detach(self.read, ["COLOUR"], name="later")
        self.assertEqual([*pool.attach(number, timeout=rig.LONG_S)], ["later"])

    def test_the_search_path_and_the_hash_seed_reach_no_journal(self) -> None:
        self.write("../path-7f3a/late.py", "VALUE = 3")
        lib = self.module("lib", """
            import os, sys
            RATE = float("2")
            def work(_):
                return [RATE * __import__("la" + "te").VALUE, os.environ["PYTHONHASHSEED"],
                        [os.path.basename(each)[:4] for each in sys.path
                         if each.endswith(("/home", "7f3a", "/new"))]]""")
        sys.path.insert(1, folder := str(self.folder / "path-7f3a"))
        os.environ.update(PYTHONPATH=f"{folder}:{os.environ['PYTHONPATH']}",
                          PYTHONHASHSEED="73519")
        expected = [6, "73519", ["home", "path"]]
        self.enterContext(mock.patch("fanmill._drift._baseline.hash_seed", "73519"))
        for options in {}, {"clean_env": True}:
            pool = self.executor(1, **options)
            number = pool.detach(lib.work, [0], name="later")
            self.assertEqual([*self.cluster.map(lib.work, [0], **options), call(pool, lib.work, 0),
                              *pool.attach(number, timeout=rig.LONG_S)], [expected] * 3)
        sys.path.insert(1, str(self.folder / "new"))
        self.assertEqual(call(pool, lib.work, 0)[2], ["home", "new", "path"])
        for text in "path-7f3a", "SEED=73519":
            self.assertEqual([name for name in files_with(self.parts.state, text)
                              if not name.isdigit()], [])

    def test_the_search_path_travels_with_software_and_with_a_ticket(self) -> None:
        self.write("../path-7f3a/late.py", "VALUE = 3")
        work = self.module("lib", 'def work(_): return __import__("la" + "te").VALUE').work
        sys.path.append(folder := str(self.folder / "path-7f3a"))
        os.environ["PYTHONPATH"] += f":{folder}"
        venv.create("env", symlinks=True)
        (ticket := self.folder / "ticket").touch(0o600)
        rig.await_servers(self.cluster)
        ticket.write_text(rig.run("fanmill", "invite", "bob").stdout)
        guest = self.enterContext(fanmill.connect(key=ticket, patience=rig.LONG_S))
        for self.cluster, options in (self.cluster, {"software": "env"}), (guest, {}):
            self.assertEqual([*self.cluster.map(work, [0], **options),
                              call(self.executor(1, **options), work, 0)], [3, 3])
        self.assertEqual([name for name in files_with(self.parts.state, "path-7f3a")
                          if not name.isdigit()], [])

    def test_a_retry_takes_the_search_path_of_its_command(self) -> None:
        self.write("../modules/late.py", "VALUE = 3")
        lib = self.module("lib", """
            import os
            def work(path):
                os.stat(path)
                return __import__("late").VALUE""")
        sys.path.append(folder := str(self.folder / "modules"))
        os.environ["PYTHONPATH"] += f":{folder}"
        pool, ready = self.executor(1), str(self.signals / "ready")
        numbers = [pool.detach(lib.work, [ready], name="later"),
                   self.cluster.submit(lib.work, [ready]).id]
        for number in numbers:
            self.assertFalse(any(each.ok for each in self.cluster.batch(number).results()))
        open(ready, "w").close()
        for number in numbers:
            with mock.patch.dict(os.environ), self.assertRaisesRegex(
                    AssertionError, "had your variable PYTHONPATH"):
                del os.environ["PYTHONPATH"]
                self.command("retry", str(number))
            again = self.cluster.batch(int(self.command("retry", str(number))))
            self.assertEqual([each.ok for each in again.results()], [True])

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
        rig.await_servers(self.cluster)
        ticket.write_text(rig.run("fanmill", "invite", "bob").stdout)
        self.cluster = self.enterContext(fanmill.connect(key=ticket, patience=rig.LONG_S))
        os.environ.update({"COLOUR": "red", UNNAMED: "blue", LATE: "green"})
        self.assertEqual((self.seen("COLOUR"), self.seen(UNNAMED)), (["red"] * 3, [None] * 3))
        self.write("show.sh", "sh helper.sh")
        self.write("helper.sh", f"echo ${UNNAMED}")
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

    def test_an_iterator_that_changes_a_variable_raises(self) -> None:
        read = self.module("reader", READ).read
        for pool in self.executor(1), self.enterContext(fanmill.local(1)):
            for first in 0, 1000:
                with self.assertRaisesRegex(fanmill.Error, "COLOUR has changed while a map read"):
                    executor_rig.values(pool, read, changing_colour(first))

    @executor_rig.needs("joblib")
    def test_such_an_iterator_raises_in_joblib(self) -> None:
        import joblib
        __import__("fanmill.joblib")
        read = joblib.delayed(self.module("reader", READ).read)
        with joblib.parallel_backend("fanmill", executor=self.executor(1)):
            with self.assertRaisesRegex(fanmill.Error, "COLOUR has changed while a map read"):
                joblib.Parallel()(map(read, changing_colour(0)))

    def test_an_iterator_may_import_a_library_that_sets_its_own_variable(self) -> None:
        self.write("../site-packages/library.py", f"import os\nos.environ['{UNNAMED}'] = 'red'")
        sys.path.append(str(self.folder / "site-packages"))
        items = (__import__("library") and "none" for _ in range(2))
        with fanmill.local(1) as cluster:
            self.assertEqual([*cluster.map(self.module("reader", READ).read, items)], [None] * 2)

    def test_a_container_has_the_search_path_and_a_later_change(self) -> None:
        self.write("../modules/late.py", "import os\ndef read(): return os.environ['COLOUR']")
        sys.path.append(folder := str(self.folder / "modules"))
        os.environ["PYTHONPATH"] += f":{folder}"
        os.environ["FANMILL_WORKER_IMAGE"] = "lab:7"  # The worker runs this image directly.
        pool = self.executor(1, container="lab:7")
        os.environ["COLOUR"] = "red"
        self.assertEqual(call(pool, lambda: __import__("late").read()), "red")

    def test_a_later_change_reaches_the_same_process_and_no_journal(self) -> None:
        pool = self.executor(1)
        pid = call(pool, os.getpid)
        os.environ["COLOUR"] = "second-7f3a"
        self.assertEqual(call(pool, lambda: (os.environ["COLOUR"][::-1], os.getpid())),
                         ("a3f7-dnoces", pid))
        self.assertEqual([name for name in files_with(self.tmp, "second-7f3a") if ".db" in name],
                         [])
        pool.shutdown()
        self.assertEqual(files_with(self.tmp, "second-7f3a"), set())


if __name__ == "__main__":
    harness.main()
