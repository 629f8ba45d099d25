"""Parts that start without --key: the controller creates the key, and the others find it. R305"""
import json
import shutil
import subprocess
import sys

from support import harness
from support.cluster import own_loopback
from support.harness import BUILD, PATIENCE_S
from support.sandbox import SandboxTest

WAITS = "event=waiting_for_key"


class ByHandTest(SandboxTest):
    def setUp(self):
        super().setUp()
        self.state = self.folder / ".local/state/fanmill"
        self.key = self.state / "cluster.key"
        self.host = own_loopback()
        # The usual address is not this test's to use, so it begins with a stale record.
        self.state.mkdir(0o700, parents=True)
        (self.state / "address").write_text(f"{own_loopback()}:21000\n")

    def start_part(self, role, *options, name=None):
        own = ["--slots", "1"] if role == "worker" else [
            "--listen", f"{self.host}:0", "--durability", "os"]
        return self.start(name or role, f"fanmill-{role}", *own, *options)

    def start_controller(self, *options):
        before = self.log("controller").count("event=started") if "controller" in self.parts else 0
        self.parts.pop("controller", None)
        self.start_part("controller", *options)
        self.until(lambda: self.log("controller").count("event=started") > before)

    def stop(self, name):
        self.parts[name].terminate()
        self.assertEqual(self.parts[name].wait(PATIENCE_S), 0, self.logs())

    def assert_works(self, *options):
        self.assertEqual(self.fanmill("exec", *options, "echo", "hi").stdout, "hi\n")

    def test_the_parts_wait_for_the_controller_and_survive_their_restarts(self):
        self.fanmill("keygen", self.key)  # as of an earlier cluster
        others = "worker", "sink", "ventilator"
        for role in others:
            self.start_part(role)
        self.until(lambda: all(WAITS in self.log(role) for role in others))
        self.key.unlink()
        self.start_controller()
        self.assert_works()
        self.assertEqual([self.log(role).count(WAITS) for role in others], [1, 1, 1])

        key, address = self.key.read_text(), (self.state / "address").read_text()
        self.parts["controller"].kill()
        self.parts["controller"].wait()
        self.kill("worker")
        self.start_part("worker")
        self.start_controller()
        self.assertEqual((self.key.read_text(), (self.state / "address").read_text()),
                         (key, address))
        self.assert_works()
        self.assertIn("fanmill-ticket", self.fanmill("invite", "guest").stdout)

        for verb in "up", "down":
            self.assert_refused(5, "To stop its cluster: fanmill shutdown", verb)
        self.fanmill("shutdown")
        self.assertEqual(self.parts["controller"].wait(PATIENCE_S), 0)
        self.assertFalse((self.state / "address").exists())

        self.fanmill("down")  # It keeps the key for the ticket.
        self.start_controller()
        self.assertEqual(self.key.read_text(), key)

    def test_commands_and_parts_use_the_key_at_a_relay(self):  # R306
        self.start_controller()
        relay = own_loopback()
        client = self.start("client", sys.executable, "-c", f"""if True:
            import fanmill
            with fanmill.connect("{relay}", patience={PATIENCE_S}) as cluster:
                print(*cluster.map("noop", ["a"]))""",
                            env={**self.env, "PYTHONPATH": BUILD / "python"})
        self.start("relay", "fanmill-relay", "--listen", relay)
        for role in "sink", "ventilator":
            self.start_part(role)
        self.start_part("worker", "--controller", relay)
        self.assertEqual(client.wait(PATIENCE_S), 0, self.logs())
        self.assert_works("--controller", relay)

    def test_a_command_waits_for_a_controller_that_is_starting(self):  # R306
        shutil.rmtree(self.state)
        address = f"ipc://{self.folder}/socket"
        command = self.start("list", "fanmill", "list", "--controller", address)
        self.start("controller", "fanmill-controller", "--listen", address, "--durability", "os")
        self.assertEqual(command.wait(PATIENCE_S), 0, self.logs())

    def test_a_second_controller_has_its_own_key(self):
        self.start_controller()
        self.env["FANMILL_STATE"] = str(self.folder / "second")
        self.start_part("controller", name="second")
        self.until(lambda: "event=started" in self.log("second"))
        self.assertNotEqual((self.folder / "second/cluster.key").read_text(), self.key.read_text())
        del self.env["FANMILL_STATE"]
        self.start_part("sink", "--state", "second")
        self.start_part("ventilator", "--state", "elsewhere")
        self.until(lambda: "ventilator" in self.roles(self.state))
        self.until(lambda: "sink" in self.roles(self.folder / "second"))

    def roles(self, state):
        status = self.fanmill("status", "--json", before=["env", f"FANMILL_STATE={state}"])
        return [member["role"] for member in json.loads(status.stdout)["members"]]

    def test_a_part_that_waits_ends_on_request(self):
        for role in "worker", "sink":
            self.start_part(role)
        self.start_part("worker", "--controller-timeout", "1s", name="hasty")
        for role in "worker", "sink":
            self.until(lambda: WAITS in self.log(role))
            self.stop(role)
        self.assertEqual(self.parts["hasty"].wait(PATIENCE_S), 5)

    def test_only_no_key_goes_without(self):
        self.start_controller()
        self.stop("controller")  # Its key stays.
        self.start("open", "fanmill-controller", "--no-key", "--listen", self.host,
                   "--durability", "os")
        self.until(lambda: "event=no_key" in self.log("open"))
        self.env["FANMILL_CONTROLLER"] = self.host
        self.assertEqual(self.start_part("worker").wait(PATIENCE_S), 2)
        self.assertRegex(self.log("worker"), "has no key.*--no-key")
        for role in "sink", "ventilator", "worker":
            self.start_part(role, "--no-key")
        self.assert_works()
        subprocess.run([sys.executable, "-c", "import fanmill; fanmill.connect().close()"],
                       env={**self.env, "PYTHONPATH": BUILD / "python"}, check=True)

    def test_the_controller_refuses_a_key_or_a_directory_that_others_can_reach(self):
        self.fanmill("keygen", self.key)
        self.key.chmod(0o640)
        self.assertEqual(self.start_part("controller").wait(PATIENCE_S), 2)
        self.assertIn("chmod 600", self.log("controller"))
        (shared := self.folder / "shared").mkdir()
        shared.chmod(0o777)
        self.assertNotEqual(self.start_part("controller", "--state", shared).wait(PATIENCE_S), 0)
        self.assertIn("chmod go-w", self.log("controller"))
        self.assertFalse((shared / "cluster.key").exists())


if __name__ == "__main__":
    harness.main()
