"""The client with a Python for Windows. wine.sh prepares Wine, and runs this file."""
import os
import pathlib
import tempfile

import portable_cases
import rig
from support import harness


class Windows(portable_cases.Cases, rig.Test):
    system = "Windows"

    @classmethod
    def setUpClass(cls):
        cls.python = ["wine", os.environ["TEST_WINDOWS_PYTHON"]]
        cls.pip = [*cls.python, "-m", "pip", "install", "--no-index"]
        cls.temporary, = pathlib.Path(os.environ["WINEPREFIX"]).glob("drive_c/users/root/**/Temp")
        with tempfile.TemporaryDirectory() as folder:
            rig.run(*cls.pip, "Z:" + portable_cases.make_wheel(folder), env={
                name: value for name, value in os.environ.items() if name != "PYTHONPATH"})

    def pid_of(self, client):
        """The python.exe of a venv only starts the real interpreter."""
        return int(rig.run("pgrep", "--newest", "--full", f"script.py {self.hosts}").stdout)

    def test_pip_refuses_the_source_and_names_the_wheel(self):
        done = rig.run(*self.pip, "--no-build-isolation", f"Z:{harness.ROOT}", code=1)
        self.assertIn("pip install fanmill-VERSION-py3-none-any.whl", done.stderr)
        self.assertNotIn("CMake", done.stdout + done.stderr)

    def test_paths_and_the_functions_of_os_become_those_of_the_host(self):
        self.write("config.py", """
            import pathlib
            OUT = pathlib.Path("first")
            def out():
                return str(OUT)
        """)
        self.run_client(r"""
            import os.path as osp, config
            from os import getcwd
            from os.path import exists, join
            Path = pathlib.Path
            with executor(send=["config.py"]) as pool:
                def run(*call):
                    return pool.submit(*call).result()
                equal(run(lambda: (join("a", "b"), osp.sep, exists("/proc"), getcwd())),
                      ("a/b", "/", True, hosts))
                equal(run(join, "a", "b"), "a/b")
                equal(run(repr, [Path(r"a\b"), Path("/data")]),
                      "[PosixPath('a/b'), PosixPath('/data')]")
                equal(run(lambda path: path / "c", Path(r"a\b")), Path(r"a\b\c"))
                equal(run(str, pathlib.PureWindowsPath(r"C:\a")), r"C:\a")
                assert run(os.times).elapsed
                config.OUT = Path(r"a\b")
                equal(run(config.out), "a/b")
                for path in Path(r"C:\data"), Path("C:data"), Path(r"\\server\share\a"):
                    raises(ValueError, "the hosts run Linux", pool.submit(str, path).result, 0)
            cluster = connect()
            equal(list(cluster.map(fanmill.Command("echo", Path(r"a\b")), ["c"])), [b"a/b c\n"])
            raises(ValueError, "the hosts run Linux", fanmill.Command, "cat", Path(r"C:\a"))
            raises(ValueError, "absolute path on the hosts", cluster.submit, SHELL, [], cwd="C:/")
        """)

    def test_the_calls_warn_of_their_own_directory_and_of_a_path_in_a_text(self):
        self.write("config.py", """
            import os
            OUT = os.path.join("a", "b")
            def out():
                return OUT
        """)
        self.run_client("""
            import config
            with warnings.catch_warnings(record=True, action="always") as caught:
                with fanmill.Executor(cluster=connect(), send=[config]) as pool:
                    equal(pool.submit(config.out).result(), "a/b")
            texts = str([each.message for each in caught])
            check.assertIn("config.OUT has another value", texts)
        """)

    def test_a_folder_of_another_drive_travels(self):
        self.write(".fanmillignore", "*.pem\n")
        self.run_client(r"""
            folder = pathlib.Path(r"C:\données")
            folder.mkdir()
            for name in "é.txt", "key.pem":
                (folder / name).write_bytes(b"1\r\n\x1a2")
            def read():
                sent = pathlib.Path(os.environ["FANMILL_FILES"], "données")
                return {each.name: each.read_bytes() for each in sent.iterdir()}
            with executor(send=[folder], fanmillignore=True) as pool:
                equal(pool.submit(read).result(), {"é.txt": b"1\r\n\x1a2"})
        """)

    def test_a_console_with_a_code_page_shows_any_output(self):
        self.run_client("""
            equal(sys.stdout.encoding, "cp1252")
            with executor() as pool:
                pool.submit(print, "\\u4e2d").result()
        """, "\\u4e2d\n")

    def test_a_batch_follows_a_batch_with_binary_items(self):
        self.run_client("""
            def size(data):
                return str(len(data))
            if __name__ == "__main__":
                cluster = connect()
                first = cluster.submit(size, [b"\\xff"], codec="bytes", hold=True)
                second = cluster.submit(size, ["ab"], after=first)
                first.start()
                equal([each.value for each in second.results()], ["2"])
        """)

    def test_another_version_of_python_is_named_with_its_cure(self):
        self.run_client("""
            with executor(python="python3") as pool:
                error = str(pool.submit(abs, 1).exception())
            check.assertRegex(error, "(?s)cannot load the functions of Python 3.*with python=")
            check.assertNotIn("software", error)
        """)

    def test_joblib_uses_an_executor(self):
        self.run_client("""
            import joblib, fanmill.joblib
            with executor() as pool, joblib.parallel_backend("fanmill", executor=pool):
                equal(joblib.Parallel()(joblib.delayed(os.path.join)("a", x) for x in "bc"),
                      ["a/b", "a/c"])
        """)


if __name__ == "__main__":
    harness.main()
