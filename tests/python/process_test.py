"""Main scripts, forks, threads, signals, and the life of a local cluster."""
import concurrent.futures
import os
import pathlib
import signal
import subprocess
import sys
import venv

import fanmill
import rig
import zmq
from functions import same
from support import harness

HANGS = """
    import os, signal, sys, fanmill
    def hang(path):
        print(os.getpid(), file=open(path, "w"), flush=True)
        signal.pause()
    if __name__ == "__main__":
        signal.signal(signal.SIGINT, signal.default_int_handler)
        cluster = fanmill.connect(sys.argv[1]) if sys.argv[1:] else fanmill.local(1)
        print(cluster.address, flush=True)
        list(cluster.map(hang, ["pid"]))
"""


def first_child(pid):
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])


class Process(rig.LocalTest):
    def setUp(self):
        super().setUp()
        os.environ["FANMILL_CONTROLLER"] = self.cluster.address

    def test_a_function_of_the_main_script_sees_its_neighbours_and_arguments(self):
        self.script("OFFSET = 1", "neighbour.py")
        done = rig.run(*self.script("""
            import sys, fanmill, neighbour
            FACTOR = int(sys.argv[1])
            def scale(x):
                print("a line for", x)
                return x * FACTOR + neighbour.OFFSET
            if __name__ == "__main__":
                print(*fanmill.local(1).map(scale, [1, 2]))
        """, "my script"), "10")
        self.assertEqual(done.stdout, "11 21\n")
        self.assertEqual(done.stderr, "a line for 1\na line for 2\n")

    def test_a_function_of_a_module_sees_the_arguments(self):
        self.script("import sys\ndef read(_): return sys.argv[1:]", "options.py")
        script = self.script("import fanmill, options\n"
                             "print(*fanmill.connect().map(options.read, [1]))")
        done = rig.run(*script, "--dry-run", "{}")
        self.assertEqual((done.stdout, done.stderr), ("['--dry-run', '{}']\n", ""))
        done = rig.run(*script, *["x" * 100_000] * 6)
        self.assertEqual((done.stdout, done.stderr), (f"{['x' * 100_000] * 6}\n", ""))

    def test_a_function_in_a_venv_gets_the_folders_of_the_system_that_the_client_has(self):
        venv.create(self.folder / "venv", symlinks=True)
        packages = os.path.dirname(os.path.dirname(zmq.__file__))
        script = self.script("""
            import sys
            if __name__ == "__main__":
                sys.path += sys.argv[1:]
            import fanmill, zmq
            def place(_): return zmq.__file__
            if __name__ == "__main__":
                print(*fanmill.connect().map(place, [1]))
        """)[1]
        for variable, appended in ((":" + packages, []), ("", [packages])):
            done = rig.run(self.folder / "venv/bin/python", script, *appended,
                           env=os.environ | {"PYTHONPATH": os.environ["PYTHONPATH"] + variable})
            self.assertEqual(done.stdout, zmq.__file__ + "\n")

    def test_a_program_may_treat_warnings_as_errors(self):
        done = rig.run(*self.script("""
            import fanmill
            with fanmill.Executor(1) as pool:
                print(pool.submit(abs, -1).result())
        """), env=os.environ | {"PYTHONWARNINGS": "error"})
        self.assertEqual((done.stdout, done.stderr), ("1\n", ""))

    def test_an_old_python_is_named(self):
        for minor, use in ((9, "fanmill.local()"), (9, "fanmill.Tool"), (7, "")):
            text = f"import sys; sys.version_info = (3, {minor}); import fanmill; {use}"
            self.assertRegex(rig.run(sys.executable, "-c", text, code=1).stderr,
                             f"ImportError: fanmill needs Python 3.10 or newer, .* 3.{minor}\n")

    def test_a_script_without_a_guard_gets_advice(self):
        done = rig.run(*self.script("""
            import fanmill
            def f(x): return x
            list(fanmill.connect().map(f, range(100)))
        """), code=1)
        self.assertIn('put that call under if __name__ == "__main__":', done.stderr)

    def test_a_function_under_the_guard_gets_advice(self):
        done = rig.run(*self.script("""
            import fanmill
            if __name__ == "__main__":
                def f(x): return x
                list(fanmill.connect().map(f, [1]))
        """), code=1)
        self.assertIn("define the function outside of", done.stderr)

    def test_a_function_without_a_file_gets_advice(self):
        done = rig.run(sys.executable, code=1,
                       input="import fanmill\ndef f(x): pass\nfanmill.connect().map(f, [1])")
        self.assertIn("move it to a module", done.stderr)

    def test_a_forked_child_works_and_leaves_its_parents_map_alone(self):
        done = rig.run(*self.script("""
            import os, sys, fanmill
            import warnings
            warnings.filterwarnings("ignore", ".*use of fork")  # Python warns since 3.12
            with fanmill.local(1) as cluster:
                values = cluster.map(abs, range(100), ahead=1)
                next(values)
                for uses_cluster in (True, False):
                    if os.fork() == 0:
                        try:
                            if uses_cluster:
                                print(*cluster.map(abs, [-7]))
                                next(values)
                        except fanmill.Error as error:
                            print(error)
                        sys.exit()
                    assert os.wait()[1] == 0
                print(sum(values))
        """))
        self.assertRegex(done.stdout, "^7\na forked process cannot .*\n4950\n$")
        self.assertEqual(done.stderr, "")

    def test_each_thread_needs_its_own_connection(self):
        def total(count):
            with self.cluster.clone() as own:
                return sum(own.map(same, range(count)))
        with concurrent.futures.ThreadPoolExecutor(3) as threads:
            with self.assertRaisesRegex(fanmill.Error, "belongs to the thread 'MainThread'"):
                threads.submit(self.cluster.map, same, [1]).result()
            self.assertEqual(list(threads.map(total, [10, 100, 1000])), [45, 4950, 499500])

    def test_closing_cancels_an_unfinished_map(self):
        number = self.cluster.submit("noop", []).id + 1
        with self.cluster.clone() as other:
            values = other.map(same, range(100), ahead=1)
            next(values)
        self.assertEqual(self.cluster.batch(number).report().phase, "cancelled")
        with self.assertRaisesRegex(fanmill.Error, "is closed"):
            next(values)

    def test_ctrl_c_cancels_the_tasks(self):
        client, _, task = self.start_hanging(self.cluster.address)
        os.killpg(client.pid, signal.SIGINT)
        self.assertEqual(client.wait(), -signal.SIGINT)
        self.assertFalse(rig.is_alive(task))

    def test_a_local_cluster_is_private_and_ends_with_its_client(self):
        for number in (signal.SIGINT, signal.SIGKILL):
            client, folder, task = self.start_hanging()
            self.assertEqual(folder.stat().st_mode & 0o777, 0o700)
            os.killpg(client.pid, number)
            client.communicate(timeout=rig.LONG_S)  # every part holds these pipes
            self.assertFalse(folder.exists() or rig.is_alive(task))

    def test_the_death_of_a_local_part_ends_the_map(self):
        client, _, _ = self.start_hanging()
        os.kill(first_child(first_child(client.pid)), signal.SIGKILL)
        self.assertRegex(client.communicate(timeout=rig.LONG_S)[1],
                         "(?s)of the local cluster ended.*Unavailable")

    def test_the_client_ends_the_cluster_of_a_killed_keeper(self):
        client, _, task = self.start_hanging()
        os.kill(first_child(client.pid), signal.SIGKILL)
        self.assertIn("Unavailable", client.communicate(timeout=rig.LONG_S)[1])
        rig.until(lambda: not rig.is_alive(task))

    def start_hanging(self, *arguments):
        """Returns the client, the folder of its cluster, and the pid of its task."""
        (self.folder / "pid").unlink(missing_ok=True)
        client = self.enterContext(subprocess.Popen(
            [*self.script(HANGS), *arguments], cwd=self.folder, start_new_session=True, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(client.kill)
        folder = pathlib.Path(client.stdout.readline().removeprefix("ipc://")).parent
        return client, folder, rig.text_of(self.folder / "pid")


if __name__ == "__main__":
    harness.main()
