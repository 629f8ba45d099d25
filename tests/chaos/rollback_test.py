"""Servers return with an older state, and a new batch gets the number of a lost one (R213 to R217).

  tests/run tests/chaos/rollback_test.py BIN-DIR [Test.name]
"""
import asyncio
import json
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile
import unittest

import parts
from rollback import PATIENCE_S, SERVERS, Batch, copy_state, restart, until, without_journals
from support import harness

BIN = os.path.abspath(sys.argv.pop(1)) if len(sys.argv) > 1 else ""
LOST = "the cluster has lost batch 1, because a server has returned with an older or an empty state"


class Rig(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="fanmill-rollback-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.cluster = parts.Cluster(BIN, str(self.folder), workers=1, slots=4)
        self.cluster.environ.update(FANMILL_STATE=f"{self.folder}/client",
                                    FANMILL_CONTROLLER=self.cluster.address)
        self.addAsyncCleanup(self.end)
        self.assertTrue(await self.cluster.await_ready(1, PATIENCE_S))
        self.copy = await copy_state(self.cluster)

    async def end(self):
        await self.cluster.end_hard()
        for pid in parts.bearers(self.cluster.mark):
            parts.send(pid, signal.SIGKILL)
        self.assertEqual(self.cluster.aborts(), [])

    async def fanmill(self, *words):
        code, out, said = await self.cluster.fanmill(*words, cwd=self.folder, timeout=PATIENCE_S)
        self.assertEqual(code, 0, said)
        return out

    async def start(self, *argv):
        pipe = asyncio.subprocess.PIPE
        return await asyncio.create_subprocess_exec(
            *argv, stdin=pipe, stdout=pipe, stderr=asyncio.subprocess.STDOUT, cwd=self.folder,
            env={**self.cluster.environ, "PYTHONPATH": f"{BIN}/../python"})

    async def python(self, text):
        """Returns the process when it has printed its first line."""
        process = await self.start(sys.executable, "-uc", "import fanmill\n" + text)
        self.assertEqual(await process.stdout.readline(), b"1\n")
        return process

    async def rest_of(self, process, given=b"\n"):
        return (await asyncio.wait_for(process.communicate(given), PATIENCE_S))[0].decode()

    async def exists(self, name):
        await until((self.folder / name).exists)

    async def status_has(self, field, fits=bool):
        async with asyncio.timeout(PATIENCE_S):
            while not fits(json.loads(await self.fanmill("status", "1", "--json"))[field]):
                await asyncio.sleep(0.02)

    async def sealed(self):
        """Waits for the seal of batch 1. Its submitter then keeps no task to send again."""
        await self.status_has("sealed")


class Workers(Rig):
    async def check_new_batch(self):
        old = await Batch(self.cluster, "old").began()
        await restart(self.cluster, copy=self.copy)
        self.assertEqual(await Batch(self.cluster, "new").wrong(), [])
        self.assertEqual(await old.wrong(may_be_lost=True), [])
        code, _, said = await old.client
        self.assertEqual(code, 5, said)
        self.assertIn(LOST, said)
        await self.fanmill("verify", "--state", "state")
        self.assertEqual(self.cluster.parts["worker-1"].starts, 1)

    async def test_a_new_batch_runs_its_own_command_on_its_own_files(self):
        await self.check_new_batch()

    async def test_the_servers_may_have_restarted_after_the_copy(self):
        await restart(self.cluster)
        await restart(self.cluster)
        await self.check_new_batch()

    async def test_the_journals_may_be_empty(self):
        without_journals(self.copy)
        await self.check_new_batch()

    async def test_the_clock_may_have_gone_back(self):
        for name in SERVERS:
            identity = self.folder / "state" / name / "identity"
            identity.write_text(re.sub(r"time \d+", f"time {2**39}", identity.read_text()))
        await restart(self.cluster)
        await self.check_new_batch()

    async def test_a_batch_runs_whose_cancel_is_lost(self):
        await self.fanmill("submit", "--shell", "touch began; until [ -e go ]; do sleep 0.05; done;"
                           " echo {}", ":::", "a")
        await self.exists("began")
        copy = await copy_state(self.cluster)
        await self.fanmill("cancel", "1")
        (self.folder / "go").touch()
        await restart(self.cluster, copy=copy)
        self.assertEqual(await self.fanmill("results", "1"), "a\n")


class Servers(Rig):
    async def test_each_server_may_return_alone(self):
        for name in SERVERS:
            with self.subTest(name):
                copy = await copy_state(self.cluster)
                await restart(self.cluster)
                self.assertEqual(await Batch(self.cluster, "old").wrong(), [])
                await restart(self.cluster, [name], copy)
                self.assertEqual(await Batch(self.cluster, "new").wrong(), [])

    async def test_the_ledger_of_a_lost_batch_gives_no_results_for_a_new_one(self):
        self.assertEqual(await Batch(self.cluster, "old").wrong(), [])
        with_old = await copy_state(self.cluster)
        await restart(self.cluster, copy=self.copy)
        await self.fanmill("submit", "--shell", "touch began; sleep {}", ":::", "1000")
        await self.exists("began")
        await restart(self.cluster, ["sink"], with_old)
        code, out, said = await self.cluster.fanmill("results", "1")
        self.assertEqual((code, out), (5, ""))
        self.assertIn(LOST, said)
        code, _, said = await self.cluster.fanmill("wait", "1")
        self.assertEqual(code, 3)
        self.assertIn("the sink has another batch with its number", said)


class Clients(Rig):
    async def test_a_reader_that_misses_a_loss_and_a_restart_reports_repeated_results(self):
        script = "touch began; until [ -e go-{} ]; do sleep 0.02; done; echo result-{}"
        await self.fanmill("submit", "--shell", script, ":::", "a", "b", "c", "last")
        await self.exists("began")
        without_results = await copy_state(self.cluster)
        reader = await self.start(f"{BIN}/fanmill", "results", "1")
        (self.folder / "go-a").touch()
        self.assertEqual(await reader.stdout.readline(), b"result-a\n")
        reader.send_signal(signal.SIGSTOP)
        await self.status_has("ok")  # Before the sink's ack, the worker would resend the result.
        (self.folder / "go-a").unlink()
        await restart(self.cluster, ["sink"], without_results)
        other = await self.start(f"{BIN}/fanmill", "results", "1")
        for value in "bca":
            (self.folder / f"go-{value}").touch()
            await asyncio.wait_for(other.stdout.readuntil(f"result-{value}".encode()), PATIENCE_S)
        other.kill()
        await other.wait()
        await restart(self.cluster, ["sink"])
        (self.folder / "go-last").touch()
        reader.send_signal(signal.SIGCONT)
        self.assertIn("that were already read", await self.rest_of(reader))
        self.assertEqual(reader.returncode, 5)

    async def test_a_submitter_adds_no_task_to_another_batch(self):
        old = await self.start(f"{BIN}/fanmill", "submit", "touch")
        old.stdin.write(b"old-1\n")
        await self.exists("old-1")
        old.send_signal(signal.SIGSTOP)
        await restart(self.cluster, copy=self.copy)
        new = await self.start(f"{BIN}/fanmill", "submit", "--wait", "-k", "--shell",
                               "touch {}; echo {}")
        new.stdin.write(b"new-1\n")
        await self.exists("new-1")
        old.send_signal(signal.SIGCONT)
        self.assertIn(LOST, await self.rest_of(old, b"old-2\n"))
        self.assertEqual(re.findall(r"(?m)^\w+-\d", await self.rest_of(new, b"new-2\n")),
                         ["new-1", "new-2"])
        self.assertEqual((old.returncode, new.returncode), (5, 0))

    async def test_a_submitter_gives_no_advice_to_cancel_a_lost_batch(self):
        command = await self.start(f"{BIN}/fanmill", "submit", "touch")
        command.stdin.write(b"a\n")
        await self.exists("a")
        await restart(self.cluster, copy=self.copy)
        said = await self.rest_of(command, b"b\n")
        self.assertEqual((command.returncode, LOST in said, "fanmill cancel" in said),
                         (5, True, False), said)

    async def test_a_submitter_does_not_wait_for_tasks_that_the_copy_lacks(self):
        command = await self.start(f"{BIN}/fanmill", "submit", "--wait", "--shell",
                                   "touch {}; [ {} = a ] || sleep 1000")
        command.stdin.write(b"a\n")
        await self.exists("a")
        copy = await copy_state(self.cluster)
        command.stdin.write(b"b\n")
        command.stdin.close()
        await self.exists("b")
        await self.sealed()
        await restart(self.cluster, ["ventilator"], copy)
        self.assertIn("has lost", await self.rest_of(command, None))
        self.assertEqual(command.returncode, 5)

    async def test_python_neither_reads_nor_steers_another_batch(self):
        program = await self.python("""if True:
            cluster, echo = fanmill.connect(patience=60), fanmill.Command("echo")
            batch = cluster.submit(echo, ["old"], hold=True)
            input(f"{batch.id}\\n")
            for act in (batch.start, batch.cancel, batch.report, lambda: list(batch.results()),
                        lambda: cluster.submit(echo, ["x"], after=batch, allow_stale=True)):
                try:
                    print(act())
                except fanmill.Error as error:
                    print(error)
            print(*cluster.map(echo, ["again"]))""")
        await restart(self.cluster, copy=self.copy)
        self.assertEqual(await self.fanmill("submit", "--hold", "echo", ":::", "new"), "1\n")
        out = await self.rest_of(program)
        self.assertEqual((out.count(LOST), program.returncode), (5, 0), out)
        await self.fanmill("start", "1")
        self.assertEqual(await self.fanmill("results", "1"), "new\n")

    async def check_waiting_clients(self, copy):
        program = await self.python("""if True:
            batch = fanmill.connect(patience=60).submit(fanmill.Command("echo"), ["a"], hold=True)
            print(batch.id)
            list(batch.results())""")
        command = await self.start(f"{BIN}/fanmill", "wait", "1")
        self.assertIn(b"held", await command.stdout.readline())
        await restart(self.cluster, copy=copy)
        self.assertIn(LOST, await self.rest_of(program))
        self.assertIn(LOST, await self.rest_of(command))
        self.assertEqual(command.returncode, 5)

    async def test_a_wait_ends_if_no_batch_gets_the_number(self):
        await self.check_waiting_clients(self.copy)

    async def test_a_wait_ends_in_a_new_cluster(self):
        for name in SERVERS:
            os.remove(f"{self.copy}/{name}/identity")
        await self.check_waiting_clients(without_journals(self.copy))

    async def test_a_reader_names_a_controller_with_an_empty_state(self):
        await self.fanmill("submit", "--hold", "echo", ":::", "a")
        command = await self.start(f"{BIN}/fanmill", "results", "1")
        self.assertIn(b"held", await command.stdout.readline())
        os.remove(f"{self.copy}/controller/identity")
        await restart(self.cluster, ["controller"], without_journals(self.copy))
        self.assertIn("an empty state", await self.rest_of(command))
        self.assertEqual(command.returncode, 5)


class Seals(Rig):
    """The copy has the first task of a batch, but not its seal."""

    READER = """if True:
        batch = fanmill.connect(patience=60).batch(1)
        print(batch.id)
        list(batch.results())"""

    async def begin(self, *options):
        submitter = await self.start(f"{BIN}/fanmill", "submit", *options, "--shell",
                                     "touch {}; until [ -e go ]; do sleep 0.05; done; echo got {}")
        submitter.stdin.write(b"a\n")
        await self.exists("a")
        while " 1 task " not in (await self.cluster.fanmill(  # A task starts before it is durable.
                "verify", "--state", "state", cwd=self.folder))[1]:
            await asyncio.sleep(0.02)
        self.copy = await copy_state(self.cluster)
        return submitter

    async def submit(self, rest, *options):
        submitter = await self.begin(*options)
        submitter.stdin.write(rest)
        submitter.stdin.close()
        name = re.search(r"(?m)^1\S*$", await self.rest_of(submitter, None))[0]
        await self.fanmill("pause", "1")  # A waiting command then prints a line.
        await self.sealed()
        return name

    async def follow(self, verb, reason=b"paused"):
        command = await self.start(f"{BIN}/fanmill", verb, "1")
        await asyncio.wait_for(command.stdout.readuntil(reason), PATIENCE_S)
        return command

    async def restore(self):
        await restart(self.cluster, copy=self.copy)
        (self.folder / "go").touch()

    async def check_lost(self, client, code):
        await self.restore()
        self.assertIn(LOST, await self.rest_of(client))
        self.assertEqual(client.returncode, code)

    async def test_a_reader_does_not_wait_for_lost_tasks(self):
        await self.submit(b"b\n")
        other = await self.follow("wait")
        await self.check_lost(await self.follow("results"), 5)
        self.assertIn(LOST, await self.rest_of(other))

    async def test_python_does_not_wait_for_lost_tasks(self):
        await self.submit(b"b\n")
        await self.check_lost(await self.python(self.READER), 1)

    async def check_lost_after_a_late_append(self, client, code):
        """A flow may repeat an append. The ventilator can then reach a submitter."""
        client.send_signal(signal.SIGSTOP)
        await self.restore()
        submitter = await self.python("""if True:
            from fanmill import fanmill_pb2 as pb
            with fanmill.connect(patience=60)._connection.link("ventilator") as link:
                request = pb.Envelope(append=pb.AppendTasks(batch=1, first=2))
                input(f"{link.ask(request, lambda each: True, 60).appended.tasks}\\n")""")
        await self.status_has("waiting_kind", lambda kind: kind == "submitter")
        client.send_signal(signal.SIGCONT)
        self.assertIn(LOST, await self.rest_of(client))
        self.assertEqual(client.returncode, code)
        await self.rest_of(submitter)

    async def test_a_late_append_does_not_hide_lost_tasks(self):
        await self.submit(b"b\n")
        await self.check_lost_after_a_late_append(await self.follow("results"), 5)

    async def test_a_late_append_does_not_hide_lost_tasks_from_python(self):
        await self.submit(b"b\n")
        await self.check_lost_after_a_late_append(await self.python(self.READER), 1)

    async def test_a_wait_succeeds_if_only_the_seal_is_lost(self):
        await self.submit(b"")
        command = await self.follow("wait")
        await self.restore()
        said = await self.rest_of(command)
        self.assertEqual(command.returncode, 0, said)

    async def test_a_stamped_number_proves_the_seal(self):
        name = await self.submit(b"b\n", "--stamped")
        await self.restore()
        code, _, said = await self.cluster.fanmill("wait", name, timeout=PATIENCE_S)
        self.assertEqual((code, LOST in said), (5, True), said)

    async def test_a_reader_waits_for_a_submitter_that_may_return(self):
        submitter = await self.begin()
        submitter.send_signal(signal.SIGSTOP)
        await self.restore()
        command = await self.follow("results", b"cannot be reached")
        submitter.send_signal(signal.SIGCONT)
        await self.rest_of(submitter, b"b\n")
        self.assertIn("got b\n", await self.rest_of(command))
        self.assertEqual(command.returncode, 0)


class Names(Rig):
    async def detach(self, *command):
        return (await self.fanmill("exec", "--detach", "--stamped", *command)).strip()

    async def check_lost(self, name):
        code, out, said = await self.cluster.fanmill("status", "--word", name)
        self.assertEqual((code, out, LOST in said), (0, "failed\n", True), said)
        verbs = "status wait results report start pause resume cancel prune retry ps logs"
        lines = [[verb, name] for verb in verbs.split()]
        lines += [[verb, name + ".1"] for verb in ("results", "cancel", "logs")]
        lines += [["submit", option, name, "echo", ":::", "a"]
                  for option in ("--after", "--after-any", "--after-each", "--expect-from")]
        for line in lines:
            code, out, said = await self.cluster.fanmill(*line)
            self.assertEqual((code, out, LOST in said), (5, "", True), (line, said))

    async def test_a_stamped_number_names_no_other_batch(self):
        old = await self.detach("echo", "old")
        self.assertRegex(old, r"^1@[0-9a-f]{16}$")
        await self.fanmill("wait", old)
        self.assertEqual(await self.fanmill("status", "--word", old), "success\n")
        self.assertEqual(await self.fanmill("logs", old + ".1"), "old\n")
        await restart(self.cluster, copy=self.copy)
        await self.check_lost(old)
        new = await self.detach("sleep", "1000")
        self.assertRegex(new, "^1@")
        await self.check_lost(old)
        self.assertEqual(await self.fanmill("status", "--word", new), "running\n")
        self.assertEqual((await self.cluster.fanmill("cancel", old, new))[0], 5)
        self.assertEqual((await self.cluster.fanmill("wait", new))[0], 3)

    async def test_wrong_usage_is_refused(self):
        stamp = "@0123456789abcdef"
        for name in "1@", f"1{stamp}0", "1@" + "0" * 16, "last" + stamp, "1-2" + stamp, stamp:
            code, _, said = await self.cluster.fanmill("wait", name)
            self.assertEqual((code, "is not the number" in said), (2, True), said)
        self.assertEqual((await self.cluster.fanmill("exec", "--stamped", "true"))[0], 125)
        self.assertEqual((await self.cluster.fanmill(
            "submit", "--stamped", "--wait", "echo", ":::", "a"))[0], 2)


class Pipelines(Rig):
    async def begin(self):
        (self.folder / "pipeline.toml").write_text(f"""[[stage]]
            name = "make"
            run = "(cd {self.folder}; :>began; until [ -e go ]; do sleep 0.05; done); echo own >x"
            return = "x"
            """)
        await self.fanmill("pipeline", "submit")
        await self.exists("began")

    async def check_driver(self, first, then):
        await self.begin()
        driver, = (pid for pid in parts.bearers(self.cluster.mark)
                   if f"{self.folder}/client" in parts.command_line(pid))
        parts.send(driver, first)
        await restart(self.cluster, copy=self.copy)
        other = await self.fanmill("submit", "--return", "x", "--shell", "echo {} >x", ":::", "a")
        self.assertEqual(other, "1\n")
        await self.fanmill("wait", "1")
        (self.folder / "go").touch()
        parts.send(driver, signal.SIGCONT)
        await self.fanmill("pipeline", *then)
        self.assertEqual((self.folder / "x").read_text(), "own\n")

    async def test_a_driver_runs_a_lost_task_again(self):
        await self.check_driver(signal.SIGSTOP, ["wait"])

    async def test_a_new_driver_adopts_no_other_batch(self):
        await self.check_driver(signal.SIGKILL, ["submit", "--wait"])

    async def test_a_driver_runs_a_task_again_that_only_the_ventilator_has_lost(self):
        await self.begin()
        await restart(self.cluster, ["ventilator"], self.copy)
        code, _, said = await self.cluster.fanmill("wait", "1", timeout=PATIENCE_S)
        (self.folder / "go").touch()
        await self.fanmill("pipeline", "wait")
        self.assertEqual((self.folder / "x").read_text(), "own\n")
        self.assertEqual(code, 3)
        self.assertIn("was cancelled, because the ventilator has lost its tasks", said)


if __name__ == "__main__":
    harness.main()
