"""The cases for a client on another system. It has the wheel without programs, and a ticket."""
import os
import signal
import subprocess
import textwrap

import rig
from support.harness import ROOT

# Each script starts with this text. `hosts` is a folder of the hosts.
HEAD = """
import concurrent.futures, os, pathlib, sys, time, unittest, warnings, fanmill
warnings.simplefilter("error", RuntimeWarning)
check, hosts = unittest.TestCase(), sys.argv[1]
raises, equal = check.assertRaisesRegex, check.assertEqual
SHELL = fanmill.Command("sh", "-c", "{}")
def connect():
    return fanmill.connect(key="bob.ticket", patience=90)
def executor(**options):
    return fanmill.Executor(cluster=connect(), cwd=hosts, **options)
def hold(name):
    pathlib.Path(name).write_text(f"{os.getpid()}\\n")
    while not os.path.exists("go"):
        time.sleep(0.01)
    return name
"""


def make_wheel(folder):
    return rig.run(ROOT / "build-aux/wheel/client.py", rig.BUILD, folder).stdout.strip()


class Cases:
    """A subclass of rig.Test adds `system`, and `python`: the words before a script."""

    def setUp(self):
        super().setUp()
        self.laptop, self.hosts = self.folder / "my laptop", self.folder / "hosts"
        self.laptop.mkdir()
        self.hosts.mkdir()
        self.parts = self.enterContext(rig.Parts(self.folder))
        self.admin = self.enterContext(self.parts.connect())
        rig.await_servers(self.admin)
        self.port = self.parts.open_door()
        (self.laptop / "bob.ticket").touch(0o600)
        self.write("bob.ticket", rig.run("fanmill", "invite", "bob").stdout)

    def write(self, name, text):
        """Writes a file of the laptop, with CRLF line ends."""
        (self.laptop / name).parent.mkdir(exist_ok=True, parents=True)
        (self.laptop / name).write_text(textwrap.dedent(text), "utf-8", newline="\r\n")

    def start(self, text):
        self.write("script.py", HEAD + textwrap.dedent(text))
        env = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
        client = self.enterContext(subprocess.Popen(
            [*self.python, "script.py", self.hosts], cwd=self.laptop, env=env, text=True,
            errors="replace", stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))
        self.addCleanup(client.kill)
        return client

    def output_of(self, client):
        output, _ = client.communicate(timeout=rig.LONG_S)
        self.assertEqual(client.returncode, 0, output)
        return output

    def run_client(self, text, output=""):
        self.assertEqual(self.output_of(self.start(text)), output)

    def await_call(self, client, name):
        """Returns the pid of the process that runs hold(name)."""
        rig.until(lambda: (self.hosts / name).exists() or client.poll() is not None)
        if client.poll() is not None:
            self.fail(client.stdout.read())
        return int(rig.text_of(self.hosts / name))

    def test_an_executor_runs_calls(self):
        self.write("lab/__init__.py", "")
        self.write("lab/deep/model.py", """
            import os, pathlib
            from os import getcwd
            from os.path import join
            HERE = pathlib.Path(__file__).parent
            TABLE, OUT = join(os.path.dirname(__file__), "table.txt"), pathlib.Path("out/a")
            def read():
                assert getcwd() and join(OUT, "b") == "out/a/b"
                return sorted(os.listdir(HERE)), pathlib.Path(TABLE).read_text()
        """)
        for name in "table.txt", "key1.pem", "a*" if self.system != "Windows" else "a#":
            self.write(f"lab/deep/{name}", "7")
        self.write(".fanmillignore", "lab/deep/key[[:digit:]].pem\n[^b-z]\\*\na\\#\n")
        self.run_client("""
            from lab.deep import model
            with executor(send=["lab"], fanmillignore=True) as pool:
                equal(sum(pool.map(lambda x: x * x, range(1000))), 332833500)
                data = os.urandom(300) * 30_000
                assert pool.submit(lambda data: data[::-1], data).result() == data[::-1]
                with raises(ZeroDivisionError, "zero") as raised:
                    pool.submit(lambda: 1 / 0).result()
                equal(pool.submit(model.read).result(), (["model.py", "table.txt"], "7"))
                equal(pool.submit(lambda: os.getcwd()).result(), hosts)
                pool.submit(print, "from a host").result()
                pool.detach(abs, [-1, -2], name="later")
                report = pool.report()
                equal((report.failed, report.html), (1, ""))
                check.assertRegex(report.why_no_page, "^the report page needs the programs")
            with executor() as pool:
                equal(list(pool.attach("later")), [1, 2])
                with raises(ModuleNotFoundError, "lacks the module 'lab'.*python=") as raised:
                    pool.submit(model.read).result()
                check.assertNotIn("software", str(raised.exception))
        """, "from a host\n")

    def test_batches_run_commands_and_functions(self):
        self.write("data/in.txt", "7")
        self.write("helper.py", "def twice(x):\n    return 2 * x\n")
        self.run_client("""
            def work(x):
                import helper
                return helper.twice(x), os.getcwd()
            if __name__ == "__main__":
                os.environ.update(FANMILL_KEY="bob.ticket", TOKEN="abc")
                cluster = fanmill.connect(patience=90)
                equal(list(cluster.map(SHELL, ["pwd", "echo $TOKEN"], secrets="TOKEN")),
                      [b"/\\n", b"abc\\n"])
                name = os.path.join("data", "in.txt")
                equal(list(cluster.map(SHELL, ["cat $FANMILL_FILES/data/in.txt; pwd"],
                                       files={name: name}, cwd=pathlib.Path(hosts))),
                      [f"7{hosts}\\n".encode()])
                equal(list(cluster.map(work, [4], files={"helper.py": "helper.py"})), [[8, "/"]])
                with raises(fanmill.TaskFailed, "(?s)No module named 'helper'.*with python=$"):
                    list(cluster.map(work, [4]))
                result, = cluster.stream(SHELL, ["kill -USR1 $$"], retries=1, retry_delay=0,
                                         retry_on="signal:USR1")
                equal((result.attempt, result.error), (2, "killed by signal 10 (SIGUSR1)"))
        """)

    def test_the_errors_name_the_system_and_the_way_out(self):
        rig.run("fanmill", "trust", "bob")  # for the container
        self.run_client(f"""
            cluster = connect()
            for call in [fanmill.local, fanmill.Executor, lambda: executor(software=True),
                         lambda: executor(container="lab.sif"),
                         lambda: executor(container=os.path.abspath("image")),
                         lambda: cluster.submit(SHELL, [], software="venv")]:
                raises(fanmill.Error, "do not run on {self.system}.*key=FILE.*python=", call)
            raises(fanmill.Error, "{self.system}.* needs a ticket.*FANMILL_KEY", fanmill.connect)
            raises(ValueError, "cwd must be an absolute path on the hosts", cluster.submit, SHELL,
                   [], cwd="data")
            with executor(python="/absent") as pool:
                error = str(pool.submit(abs, 1).exception())
                check.assertRegex(error, "The calls need Python 3.* with python=")
                check.assertNotIn("software", error)
            print(cluster.submit(SHELL, ["true"], hold=True, container="hub.test:5000/lab:7",
                                 mount=pathlib.Path("/data")).id)
        """, "2\n")
        self.assertRegex(rig.run("fanmill", "status", "2").stdout,
                         "(?s)hub.test:5000/lab:7.*/data")

    def test_line_ends_make_no_other_version_of_a_module(self):
        source = "def answer(_=0):\n    return 42\n"
        self.write("shared.py", source)
        (self.hosts / "shared.py").write_text(source)
        script = """
            def work(_):
                return shared.answer()
            import shared
            if __name__ == "__main__":
                env = {"PYTHONPATH": hosts}
                with executor(env=env) as pool:
                    future = pool.submit(shared.answer)
                    print(future.exception() or future.result())
                print(*connect().map(work, [0], env=env, return_exceptions=True))
        """
        self.run_client(script, "42\n42\n")
        (self.hosts / "shared.py").write_text(source.replace("42", "43"))
        output = self.output_of(self.start(script))
        self.assertRegex(output, "(?s)another version of the module.*another version of shared")
        self.assertNotIn("software", output)

    def test_returned_files_stay_in_the_cluster(self):
        names = ["a:b", "..\\up", "CON", "Case", "case", "\udcff"]
        (self.hosts / "make").write_text(
            "mkdir out; cd out; " + "".join(f"echo 1 >'{name}'; " for name in names)
            + "yes | head -c 2000", errors="surrogateescape")
        rig.run("fanmill", "submit", "--key", self.laptop / "bob.ticket", "--return", "out", "sh",
                ":::", self.hosts / "make", cwd=self.hosts)
        self.write("Case", "mine")
        before = {*self.folder.iterdir(), *self.laptop.iterdir(), self.laptop / "script.py"}
        output = self.output_of(self.start("""
            cluster = connect()
            equal([each.value for each in cluster.batch(1).results()], [b"y\\n" * 1000])
            equal(list(cluster.map(SHELL, ["echo 1"], after=1, files={"a": "Case"})), [b"1\\n"])
        """))
        self.assertRegex(output, "^fanmill: .* batch 1 returns it.*fanmill results --return-to")
        self.assertEqual({*self.folder.iterdir(), *self.laptop.iterdir()}, before)
        self.assertEqual((self.laptop / "Case").read_text(), "mine")
        rig.run("fanmill", "results", "--return-to", self.hosts, "1")
        self.assertCountEqual(os.listdir(self.hosts / "out"), names)

    def test_ctrl_c_ends_each_wait_and_its_tasks(self):
        client = self.start("""
            def of_future():
                with executor() as pool:
                    pool.submit(hold, "0").result()
            def of_map():
                with executor() as pool:
                    list(pool.map(hold, ["1"]))
            def of_shutdown():
                with executor() as pool:
                    pool.submit(hold, "2")
            def of_any():
                with executor() as pool:
                    next(concurrent.futures.as_completed([pool.submit(hold, "3")]))
            def of_batch():
                list(connect().map(SHELL, ["echo $$ >4; exec sleep 600"], cwd=hosts))
            for wait in of_future, of_map, of_shutdown, of_any, of_batch:
                raises(KeyboardInterrupt, "", wait)
        """)
        for name in "01234":
            pid = self.await_call(client, name)
            os.kill(self.pid_of(client), signal.SIGINT)
            rig.until(lambda: not rig.is_alive(pid))
        self.assertEqual(self.output_of(client), "")

    def test_the_calls_of_a_killed_client_end(self):
        client = self.start("""
            with executor() as pool:
                pathlib.Path("folder").write_text(os.path.basename(pool._home.folder.path))
                pool.submit(hold, "a")
        """)
        pid = self.await_call(client, "a")
        folder = self.temporary / (self.laptop / "folder").read_text()
        self.assertTrue(folder.exists())
        os.kill(self.pid_of(client), signal.SIGKILL)
        rig.until(lambda: not rig.is_alive(pid) and not folder.exists())
        rig.until(lambda: self.admin.batch(1).report().phase == "cancelled")

    def test_a_map_survives_a_restart_of_the_servers(self):
        client = self.start("""
            with executor() as pool:
                print(*pool.map(hold, "abcd"))
        """)
        self.await_call(client, "a")
        for name in "door", "controller", "sink", "ventilator":
            self.parts.kill(name)
        for name in "controller", "sink", "ventilator":
            self.parts.start(name)
        self.parts.open_door(self.port)
        (self.hosts / "go").touch()
        self.assertRegex(self.output_of(client), "(?m)^a b c d$")

    def test_a_revocation_ends_a_wait_and_refuses_a_new_connection(self):
        client = self.start("""
            with executor() as pool:
                raises(RuntimeError, "revoked", pool.submit(hold, "a").result)
            raises(fanmill.Error, "revoked the ticket of bob", connect)
        """)
        self.await_call(client, "a")
        rig.run("fanmill", "revoke", "bob")
        self.output_of(client)

    def pid_of(self, client):
        return client.pid
