"""Watches and steers single calls of an Executor: their output, their end and their needs."""
import concurrent.futures
import contextlib
import io
import logging
import logging.handlers
import multiprocessing
import os
import pathlib
import signal
import sys
import time
from multiprocessing import shared_memory

import executor_rig
import fanmill
import rig
from executor_rig import call, needs, values
from support import harness

MODEL = None


def hold(signals, name="pid"):
    """Writes the id of its process, and ends when the file `go` exists."""
    with open(signals / name, "a") as file:
        print(os.getpid(), file=file)
    while not (signals / "go").exists():
        time.sleep(0.01)
    return name


def train(then):
    print("epoch 1")
    print("slow epoch", file=sys.stderr)
    logging.getLogger("train").debug("hidden")
    logging.getLogger("train").info("loss %d", 5)
    return then()


def load(name):
    global MODEL
    MODEL = name


def has_process_with(text):
    """Returns True if a process has the text in its environment."""
    for path in pathlib.Path("/proc").glob("[0-9]*/environ"):
        with contextlib.suppress(OSError):
            if text.encode() in path.read_bytes():
                return True
    return False


class Steering:
    OUTPUT = "epoch 1\n", "slow epoch\n", ["loss 5"]

    def listen(self):
        """Returns a function that returns the stdout, the stderr and the log messages so far."""
        stdout = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        stderr = self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        handler, log = logging.handlers.BufferingHandler(1000), logging.getLogger("train")
        log.setLevel(logging.INFO)
        log.addHandler(handler)
        self.addCleanup(log.removeHandler, handler)
        self.records = handler.buffer
        return lambda: (stdout.getvalue(), stderr.getvalue(),
                        [each.getMessage() for each in handler.buffer])

    def test_the_output_arrives_once_while_the_call_runs(self):
        output, signals, pool = self.listen(), self.signals, self.executor(1)
        future = pool.submit(train, lambda: hold(signals))
        rig.until(lambda: output() == self.OUTPUT)
        (signals / "go").touch()
        future.result(rig.LONG_S)
        pool.shutdown()
        self.assertEqual(output(), self.OUTPUT)

    def test_the_output_survives_a_crash(self):
        output = self.listen()
        future = self.executor(1).submit(train, lambda: os.kill(os.getpid(), signal.SIGKILL))
        self.assertIsInstance(future.exception(rig.LONG_S), fanmill.TaskFailed)
        self.assertEqual(output(), self.OUTPUT)
        self.assertNotIn("/bin/sh", str(future.exception()))

    def test_the_output_survives_a_timeout(self):
        output = self.listen()
        future = self.executor(1, task_timeout=1).submit(train, signal.pause)
        self.assertEqual(future.exception(rig.LONG_S).result.status, "timed_out")
        self.assertEqual(output(), self.OUTPUT)

    def test_much_output_arrives_whole_and_in_order(self):
        def talk():
            for line in lines:
                print(line)
        output, lines = self.listen(), [f"{number} grüß dich" * 9 for number in range(20_000)]
        call(self.executor(1), talk)
        self.assertTrue(output()[0].splitlines() == lines)

    def test_log_records_keep_their_fields_and_follow_the_levels_of_the_program(self):
        def fail():
            log = logging.getLogger("train.inner")
            log.debug("details")
            try:
                {}["key"]
            except KeyError:
                log.exception("failed with %s", (n for n in []), extra={"epoch": 3})
        output, pool = self.listen(), self.executor(1)
        call(pool, fail)
        record, = self.records
        self.assertEqual((record.name, record.levelname, record.funcName, record.epoch),
                         ("train.inner", "ERROR", "fail", 3))
        self.assertRegex(logging.Formatter().format(record), "(?s)failed with <gen.*KeyError")
        logging.getLogger("train").setLevel(logging.DEBUG)
        call(pool, fail)
        self.assertEqual(output()[2][1], "details")
        self.assertEqual(output()[1], "")

    def test_stop_ends_only_its_call_and_does_not_retry_it(self):
        pool = self.executor(2, retries=2)
        stopped, other = (pool.submit(hold, self.signals, name) for name in "ab")
        child = pool.submit(len, stopped)
        pid, other_pid = (rig.text_of(self.signals / name) for name in "ab")
        self.assertFalse(stopped.cancel())
        self.assertTrue(pool.stop(stopped))
        for future in stopped, child:
            self.assertIsInstance(future.exception(rig.LONG_S), fanmill.Cancelled)
        rig.until(lambda: not rig.is_alive(pid))
        (self.signals / "go").touch()
        self.assertEqual(other.result(rig.LONG_S), "b")
        self.assertEqual([pool.stop(stopped), pool.stop(other)], [False, False])
        self.assertEqual(call(pool, abs, -1), 1)
        self.assertEqual([rig.text_of(self.signals / name) for name in "ab"], [pid, other_pid])

    def test_stop_keeps_a_waiting_call_from_running(self):
        pool = self.executor(1)
        futures = [pool.submit(hold, self.signals, name) for name in "abcd"]
        rig.text_of(self.signals / "a")
        for future in futures[1], futures[3]:
            self.assertTrue(pool.stop(future))
            with self.assertRaises((fanmill.Cancelled, concurrent.futures.CancelledError)):
                future.result(rig.LONG_S)
        (self.signals / "go").touch()
        pool.shutdown()
        self.assertCountEqual(os.listdir(self.signals), ["a", "c", "go"])

    def test_quick_calls_pass_a_slow_one_and_survive_its_stop(self):
        def work(number):
            return hold(signals) if number == 300 else number
        signals, pool = self.signals, self.executor(2)
        concurrent.futures.wait([pool.submit(work, 0) for _ in range(500)], rig.LONG_S)
        futures = [pool.submit(work, number) for number in range(600)]
        slow = futures.pop(300)
        self.assertEqual(len(concurrent.futures.wait(futures, rig.LONG_S).not_done), 0)
        self.assertTrue(pool.stop(slow))
        self.assertIsInstance(slow.exception(rig.LONG_S), fanmill.Cancelled)
        self.assertEqual([each.result() for each in futures], [*range(300), *range(301, 600)])

    def test_options_apply_only_to_their_calls(self):
        def look(table, **keywords):
            return MODEL, len(table), os.environ["OMP_NUM_THREADS"], keywords
        os.environ.pop("OMP_NUM_THREADS", None)
        pool = self.executor(2, initializer=load, initargs=["small"])
        table, wide = pool.share(bytes(1 << 20)), pool.options(cpus=2, priority=1)
        self.assertEqual(call(wide, look, table, cpus=9, retries=9),
                         ("small", 1 << 20, "2", {"cpus": 9, "retries": 9}))
        self.assertEqual(values(wide, look, [table]), [("small", 1 << 20, "2", {})])
        self.assertEqual(call(pool, look, table), ("small", 1 << 20, "1", {}))
        last = wide.submit(abs, -1)
        pool.shutdown()
        self.assertEqual((last.result(0), pool.report().ok), (1, 4))
        self.assertRaisesRegex(RuntimeError, "after shutdown", wide.submit, abs, 1)


class Private(Steering, executor_rig.PrivateTest):
    pass


class Shared(Steering, executor_rig.SharedTest):
    def test_ps_names_the_function(self):
        signals, pool = self.signals, self.executor()

        def fit_model(_):
            hold(signals)
        pool.submit(hold, signals)
        pool.map(fit_model, [0])
        rig.until(lambda: all(name in self.command("ps") for name in ("hold", "fit_model")))
        self.assertNotIn("\\x", self.command("ps"))

    def test_max_workers_also_limits_the_calls_with_options(self):
        def is_alone(_):
            os.mkdir(lock)
            time.sleep(0.005)
            os.rmdir(lock)
            return True
        lock, pool = self.signals / "lock", self.executor(1)
        maps = [each.map(is_alone, range(60), timeout=rig.LONG_S)
                for each in (pool, pool.options(threads=2))]
        self.assertTrue(all(map(all, maps)))


class Options(executor_rig.PrivateTest):
    def test_a_call_gets_a_gpu_and_a_limit_of_memory_and_time(self):
        def hoard():
            held = b"x" * (300 << 20)
            signal.pause()
            return held
        os.environ["CUDA_VISIBLE_DEVICES"] = "4,5"
        pool = self.executor(2)
        self.assertIn(call(pool.options(gpus=1), os.getenv, "CUDA_VISIBLE_DEVICES"), ["4", "5"])
        self.assertRaisesRegex(fanmill.TaskFailed, "memory",
                               call, pool.options(memory="100M"), hoard)
        self.assertRaisesRegex(fanmill.TaskFailed, "timed out",
                               call, pool.options(task_timeout=0.1), signal.pause)

    def test_a_call_gets_its_own_retries(self):
        def fail(name):
            with open(signals / name, "a") as file:
                file.write(".")
            raise KeyError(name)
        signals, pool = self.signals, self.executor(1, retries=1)
        for each, attempts in (pool, 2), (pool.options(retries=0), 1), (pool.options(retries=2), 3):
            self.assertRaises(KeyError, call, each, fail, str(attempts))
            self.assertEqual((signals / str(attempts)).read_text(), "." * attempts)

    def test_refuses_wrong_options_and_needs_that_the_machine_cannot_meet(self):
        os.environ["CUDA_VISIBLE_DEVICES"] = "4,5"
        pool = self.executor(1)
        for error, text, options in (
                (fanmill.Error, "gpu", {"gpus": 3}), (fanmill.Error, "cpu", {"cpus": 1000}),
                (fanmill.Error, "memory", {"memory": "900T"}),
                (fanmill.Error, "licence", {"need": "licence=1"}),
                (fanmill.Error, "cannot meet", {"on": "elsewhere"}),
                (ValueError, "memory", {"memory": "much"}), (ValueError, "cpus", {"cpus": 0}),
                (TypeError, "threads", {"threads": "2"}), (TypeError, "gpu", {"gpu": 1})):
            with self.subTest(options), self.assertRaisesRegex(error, text):
                pool.options(**options)
        self.assertEqual(call(pool, abs, -1), 1)

    @needs("joblib")
    def test_threads_limits_polars_and_all_jobs_of_joblib(self):
        def look():
            import joblib
            return os.environ["POLARS_MAX_THREADS"], joblib.effective_n_jobs(-1)
        self.assertEqual(call(self.executor(1, threads=1), look), ("1", 1))


class LikeTheStandardPool(executor_rig.PrivateTest):
    def test_takes_mp_context(self):
        pool = self.executor(1, mp_context=multiprocessing.get_context("spawn"))
        self.assertEqual(call(pool, abs, -1), 1)

    def end_workers(self, method, on_sigterm):
        def work():
            signal.signal(signal.SIGTERM, on_sigterm)
            hold(signals)
            os._exit(1)
        signals, pool = self.signals, self.executor(1, grace=600)
        self.addCleanup((signals / "go").touch)
        running, waiting = pool.submit(work), pool.submit(work)
        pid = rig.text_of(signals / "pid")
        getattr(pool, method)()
        self.assertIsInstance(running.exception(rig.LONG_S),
                              (fanmill.Cancelled, concurrent.futures.BrokenExecutor))
        rig.until(lambda: waiting.done() and not rig.is_alive(pid))
        self.assertRaises(RuntimeError, pool.submit, abs, 1)

    def test_terminate_workers_sends_sigterm(self):
        path = self.signals / "terminated"
        self.end_workers("terminate_workers", lambda *_: (path.touch(), os._exit(1)))
        self.assertTrue(path.exists())

    def test_kill_workers_ends_a_call_that_ignores_sigterm(self):
        self.end_workers("kill_workers", signal.SIG_IGN)

    def test_the_shared_memory_of_the_program_outlives_the_executor(self):
        def fill(name):
            memory = shared_memory.SharedMemory(name)
            memory.buf[0] = 7
            memory.close()
        memory = shared_memory.SharedMemory(create=True, size=1)
        self.addCleanup(memory.close)
        with self.executor(1, env={"MARK": str(self.folder)}) as pool:
            call(pool, fill, memory.name)
        rig.until(lambda: not has_process_with(f"MARK={self.folder}"))
        self.assertEqual(pathlib.Path("/dev/shm", memory.name).read_bytes(), b"\7")
        memory.unlink()


if __name__ == "__main__":
    harness.main()
