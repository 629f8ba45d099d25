"""The processes and handles of a module's top level belong to the process that imports it."""
import ctypes
import os
import signal
import subprocess
import textwrap
from typing import Any

import executor_rig
import fanmill
import rig
from executor_rig import values
from support import harness

# The source does not show this value, so the client imports the module once more.
WORK = "\nRATE = len('ab') / 1\ndef work(item): return RATE * item\n"
# Only the further import of the client starts this child, which reports its id through a FIFO.
CHILD = """
    import subprocess, sys
    if getattr(sys.modules.get("fanmill._futures.fresh_import"), "is_running", False):
        child = subprocess.Popen(["sh", "-c", "echo $$; exec sleep 600"], stdout=-1)
        with open({fifo!r}, "wb") as fifo:
            fifo.write(child.stdout.readline())
        {then}"""
HANDLES = """
    import concurrent.futures, ctypes, multiprocessing, socket, subprocess, threading
    from ctypes import cdll
    libc, libm = ctypes.CDLL("libc.so.6"), ctypes.CDLL("libm.so.6")
    libm.fabs.restype, libm.fabs.argtypes = ctypes.c_double, [ctypes.c_double]
    labs, pointer = libc.labs, ctypes.pointer(ctypes.c_int(1))
    cat = subprocess.Popen("cat", stdin=-1, stdout=-1, bufsize=0)
    near, far = multiprocessing.Pipe()
    left, right = socket.socketpair()
    threads, thread = concurrent.futures.ThreadPoolExecutor(1), threading.Thread(target=int)
    thread.start()
    def work(x):
        cat.stdin.write(b"1"), near.send(1), left.send(b"1"), thread.join()
        return [libc.abs(-x), libm.fabs(-x), labs(-x), cdll["libc.so.6"].abs(-x), pointer[0],
                int(cat.stdout.read(1)), far.recv(), int(right.recv(1)),
                threads.submit(int, x).result()]
    def close():
        cat.communicate(), left.close(), right.close(), threads.shutdown()"""


class Handles(executor_rig.PrivateTest):
    def pools(self) -> list[Any]:
        return [self.executor(1), self.enterContext(fanmill.local(1))]

    def start(self, module: str) -> subprocess.Popen[str]:
        self.write("lib.py", textwrap.dedent(module) + WORK)
        os.environ["PYTHONPATH"] += f":{self.home}"
        client = self.enterContext(subprocess.Popen(self.script("""
            import fanmill, lib
            with fanmill.Executor(1) as pool:
                print(*pool.map(lib.work, [1, 2]))"""), stdout=subprocess.PIPE, text=True))
        self.addCleanup(client.kill)
        return client

    def start_with_child(self, then: str) -> tuple[subprocess.Popen[str], int]:
        os.mkfifo(fifo := self.tmp / "fifo")
        client = self.start(CHILD.format(fifo=str(fifo), then=then))
        return client, int(fifo.read_text())

    def test_a_fork_of_an_import_does_not_delay_the_calls(self) -> None:
        client = self.start("import multiprocessing\nMANAGER = multiprocessing.Manager()")
        self.assertEqual(client.communicate(timeout=rig.LONG_S)[0], "2.0 4.0\n")

    def test_the_children_of_the_further_import_end_with_it(self) -> None:
        client, child = self.start_with_child("")
        self.assertEqual(client.communicate(timeout=rig.LONG_S)[0], "2.0 4.0\n")
        harness.until(lambda: not rig.is_alive(child))

    def test_a_killed_client_leaves_nothing_of_that_import(self) -> None:
        client, child = self.start_with_child("child.wait()")
        client.send_signal(signal.SIGKILL)
        harness.until(lambda: not rig.is_alive(child))
        harness.until(lambda: not [*self.tmp.glob("fanmill-import-*")])

    def test_each_process_keeps_its_own_handles(self) -> None:
        lib = self.module("lib", HANDLES)
        self.addCleanup(lib.close)
        expected = [lib.work(1), lib.work(2)]
        for pool in self.pools():
            self.assertEqual(values(pool, lib.work, [1, 2]), expected)

    def test_a_proxy_stays_that_of_the_program(self) -> None:
        lib = self.module("lib", """
            import multiprocessing
            manager = multiprocessing.Manager()
            queue = manager.Queue()
            def work(x): return queue.put(x)""")
        self.addCleanup(lib.manager.shutdown)
        values(self.executor(1), lib.work, [7])
        self.assertEqual(lib.queue.get_nowait(), 7)
        with fanmill.local(1) as cluster, self.assertRaisesRegex(fanmill.Error, "private Executor"):
            values(cluster, lib.work, [7])

    def test_a_changed_signature_of_a_library_raises(self) -> None:
        lib = self.module("lib", HANDLES)
        self.addCleanup(lib.close)
        for name, function in ("(labs|libc)", lib.labs), ("libm", lib.libm.fabs):
            before, function.restype = function.restype, ctypes.c_short
            for pool in self.pools():
                with self.assertRaisesRegex(fanmill.Error, f"lib.{name} has changed"):
                    values(pool, lib.work, [1])
            function.restype = before


if __name__ == "__main__":
    harness.main()
