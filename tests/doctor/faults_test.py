"""Makes one fault in a real cluster, and expects the doctor to name it and nothing else."""
import glob
import json
import os
import pathlib
import random
import resource
import signal
import socket
import subprocess
import threading
import unittest

import zmq

from doctor_rig import PATIENT, DoctorTest
from support import harness
from support.harness import BUILD, ROOT
from support.relay import PORT, RESULTS, envelope, pb


class Healthy(DoctorTest):
    def test_finds_nothing_and_leaves_nothing(self):
        self.start_cluster()
        done = self.run_doctor(*PATIENT)
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)
        *checks, last = done.stdout.splitlines()
        self.assertEqual({line.split()[0] for line in checks}, {"fine"})
        self.assertEqual(last, "No problem found.")
        manual = (ROOT / "docs/reference/doctor.md").read_text()
        self.assertEqual([line for line in checks if f"| {line.split()[1]} " not in manual], [])
        self.assertEqual(
            [each["role"] for each in self.status()["members"]], ["ventilator", "sink", "worker"]
        )
        self.assertEqual(self.status()["batches"], [])

    def test_shows_each_leg_of_a_worker(self):
        self.start_cluster()
        lines = self.run_doctor("worker", *PATIENT).stdout
        for leg in ("lease", "lane", "results"):
            self.assertRegex(lines, rf"fine +{leg} +worker 1 \(worker\): [\d.]+ m?s ")
        unknown = self.run_doctor("node9", *PATIENT)
        self.assertEqual(unknown.returncode, 2)
        self.assertIn("no worker has the number, name or host 'node9'", unknown.stderr)

    def test_doctors_disturb_neither_a_batch_nor_each_other(self):
        self.start_cluster()
        batch = self.submit_echoes(60, "sleep 0.02")
        codes = []
        doctors = [
            threading.Thread(target=lambda: codes.append(self.run_doctor(*PATIENT).returncode))
            for _ in range(4)
        ]
        for step in (threading.Thread.start, threading.Thread.join):
            for doctor in doctors:
                step(doctor)
        self.assertEqual(codes, [0] * 4)
        self.assert_each_once(batch, 60)
        self.assertEqual(self.status(batch)["retried"], 0)

    def test_many_runs_do_not_use_up_the_lane_ports(self):
        self.start_part("ventilator", "--lane-ports", "21100-21104")
        self.start_cluster()
        for _ in range(8):
            self.finds(None, *PATIENT)

    def test_works_behind_a_relay(self):
        self.start_cluster(but=["worker"], ready=2)
        self.start_relay(listen=f"{self.head}:22000")
        self.start_worker(to=f"{self.head}:22000")
        self.await_members(3)
        self.finds(None, *PATIENT, to=f"{self.head}:22000")

    def test_bundle_has_no_secret(self):
        self.env["SECRET"] = "secret-variable"
        self.start_cluster()
        self.fanmill(
            "submit",
            "--wait",
            "--name",
            "secret-name",
            "--env",
            "A=secret-setting",
            "--shell",
            "echo secret-output {}; secret-command",
            ":::",
            "secret-value",
            code=1,
        )
        bundle = self.folder / "bundle.json"
        self.finds(None, "--bundle", bundle, *PATIENT)
        text = bundle.read_text()
        for secret in ("secret", *pathlib.Path(self.key[1]).read_text().split()):
            self.assertNotIn(secret, text)
        parts = json.loads(text)["parts"]
        self.assertEqual(
            [part["role"] for part in parts], ["controller", "ventilator", "sink", "worker"]
        )
        self.assertTrue(all(part["health"]["counters"] for part in parts))
        self.assertEqual(json.loads(text)["batches"][0]["failed"], 1)
        self.assertEqual(
            self.run_doctor("--bundle", self.folder / "no/such", *PATIENT).returncode, 5
        )


class Entrance(DoctorTest):
    def serve(self, greeting):
        """Listens at the controller's port as another program."""
        listener = self.enterContext(socket.create_server((self.head, PORT)))
        connections = []

        def accept():
            try:
                while True:
                    connections.append(listener.accept()[0])
                    connections[-1].sendall(greeting)
            except OSError:
                for connection in connections:
                    connection.close()

        threading.Thread(target=accept, daemon=True).start()
        self.addCleanup(listener.shutdown, socket.SHUT_RDWR)

    def test_address(self):
        self.finds("bad_address", to="a:b:c", says="needs brackets")
        self.finds("port_closed", says="fanmill up")
        self.assertIn(
            "fanmill doctor",
            subprocess.run(
                ["fanmill", "status", "--controller", self.head],
                env=self.env,
                capture_output=True,
                text=True,
            ).stderr,
        )

    def test_another_program(self):
        self.serve(b"SSH-2.0-Other\r\n")
        self.finds("other_program", says="'SSH-2.0-Other'")

    def test_a_program_that_waits_for_a_request(self):
        self.serve(b"")
        self.finds("port_mute", "--timeout", "3s", says="ss -ltnp")

    def test_keys(self):
        self.start_cluster()
        self.finds("key_missing", key=[])
        self.finds("key_wrong", key=self.new_key("other"), says=str(self.folder / "other"))
        self.finds("key_file", key=["--key", self.folder / "none"], says="no such file")
        os.chmod(self.key[1], 0o644)
        self.finds("key_file", says="chmod 600")

    def test_a_key_for_a_cluster_without_one(self):
        key, self.key = self.key, []
        self.start_cluster()
        self.finds("key_unused", key=key)
        self.finds(None, *PATIENT)

    def test_a_relay_without_its_cluster(self):
        self.start_relay(listen=f"{self.head}:22000")
        self.finds("no_reply", to=f"{self.head}:22000", says="on the gateway")


class Parts(DoctorTest):
    def test_no_sink(self):
        self.start_cluster(but=["sink"], ready=1)
        self.finds("part_missing", *PATIENT, says="fanmill-sink")

    def test_a_killed_ventilator(self):
        self.start_cluster()
        self.kill("ventilator")
        self.finds("part_silent", says="the ventilator")
        self.until(lambda: "fanmill doctor" in self.fanmill("status"))

    def test_a_suspended_worker(self):
        self.start_cluster()
        working = self.parts["worker"].pid
        while (
            children := pathlib.Path(f"/proc/{working}/task/{working}/children").read_text().split()
        ):
            working = int(children[0])
        os.kill(working, signal.SIGSTOP)
        self.finds("worker_silent", says="worker 1 (worker)")

    def test_one_worker_twice(self):
        self.start_cluster()
        self.start(
            "again", "fanmill-worker", "--controller", self.head, "--name", "worker", *self.key
        )
        self.await_members(4)
        self.finds("worker_twice", *PATIENT, says="fanmill drain 1 or 2")
        self.finds("worker_twice", "2", *PATIENT)

    def test_a_controller_that_lost_its_state(self):
        self.start_cluster()
        self.kill("controller")
        self.start_part("controller", name="other")
        self.until(lambda: "another cluster" in self.log("other"))
        self.finds("other_cluster", *PATIENT, says="previous --state")

    def test_versions(self):
        """A proxy on the control channel changes the version in the worker's Hello."""
        self.key = []
        stop = threading.Event()

        def pass_on():
            with zmq.Context() as context:
                front, back = context.socket(zmq.ROUTER), context.socket(zmq.DEALER)
                front.bind(f"tcp://{self.head}:22000")
                back.connect(f"tcp://{self.head}:{PORT}")
                while not stop.is_set():
                    ready = zmq.select([front, back], [], [], 0.05)[0]
                    if front in ready:
                        worker, frame = front.recv_multipart()
                        message = pb.Envelope.FromString(frame)
                        if message.HasField("hello"):
                            message.hello.version = "9.9"
                        back.send(message.SerializeToString())
                    if back in ready:
                        front.send_multipart([worker, back.recv()])
                context.destroy(linger=0)

        threading.Thread(target=pass_on).start()
        self.addCleanup(stop.set)
        self.start_part("worker", "--controller", f"{self.head}:22000")
        self.start_cluster()
        self.finds("versions_differ", *PATIENT, says="worker 1 (worker) has version 9.9")

    def test_another_protocol(self):
        self.start_cluster()
        control = self.connect(zmq.DEALER, 0)
        control.send(envelope(pb.WORKER, protocol=2, hello={}))
        control.recv()
        self.finds("versions_differ", *PATIENT, says="protocol version 2")

    def test_results_that_the_sink_refuses(self):
        self.start_cluster()
        self.connect(zmq.PUSH, RESULTS).send(envelope(pb.WORKER, results={"batch": 1}))
        self.until(lambda: "event=bad_frame" in self.log("sink"))
        self.finds("results_refused", *PATIENT, says="the sink refused 1 message")

    def test_a_client_with_an_identity(self):
        self.start_cluster()
        self.connect(zmq.DEALER, 0, routing_id=b"me").send(envelope(hello={}))
        self.until(lambda: "event=bad_frame" in self.log("controller"))
        self.finds("messages_refused", *PATIENT, says="routing id")


class Hosts(DoctorTest):
    def with_disk(self, role, **faults):
        return [
            "env",
            f"LD_PRELOAD={BUILD.resolve()}/bin/libdiskfault.so",
            f"FAULT_DIR={self.folder / role}",
            *(f"FAULT_{name.upper()}={value}" for name, value in faults.items()),
        ]

    def test_open_files(self):
        # With so many files, the sink is near the limit but still admits the doctor.
        opening = 'for _ in {1..500}; do exec {file}</dev/null; done; exec "$@"'
        self.start_part("sink", before=["bash", "-c", opening, "-"])
        self.start_cluster()
        sink = self.parts["sink"].pid
        limit = int(len(os.listdir(f"/proc/{sink}/fd")) * 1.2)
        resource.prlimit(sink, resource.RLIMIT_NOFILE, (limit, limit))
        self.finds("files_limit", *PATIENT, says=f"its limit is {limit}")

    def test_lanes(self):
        self.start_part("ventilator", "--lane-ports", "21100-21100")
        self.start_cluster()
        self.start_part("worker", name="second")
        self.await_members(1, "joining")
        self.finds("lanes_limit", says="--lane-ports")

    @unittest.skipUnless(os.geteuid() == 0, "only root can become another user")
    def test_processes(self):
        self.key = []
        self.folder.chmod(0o755)
        program = self.folder / "worker-of-all"
        program.write_bytes((BUILD / "bin/fanmill-worker").read_bytes())
        program.chmod(0o755)
        user = random.randrange(100_000, 200_000)
        self.start_part(
            "worker",
            "--slots",
            "40",
            program=program,
            before=["prlimit", "--nproc=40", "setpriv", f"--reuid={user}"],
        )
        self.start_cluster()
        self.finds("processes_limit", *PATIENT, says="idle slots need 40 more")

    def test_state_on_a_network_file_system(self):
        self.start_part("sink", before=self.with_disk("sink", type="0x0BD00BD0", call="none"))
        self.start_cluster()
        self.finds("network_disk", *PATIENT, says=str(self.folder / "sink"))

    def test_a_slow_disk(self):
        slow = self.folder / "slow"
        self.start_part(
            "sink",
            "--durability",
            "full",
            before=self.with_disk("sink", call="fsync", count=0, do="slow:300", **{"while": slow}),
        )
        self.start_cluster()
        slow.touch()
        self.finds("disk_slow", *PATIENT, says=str(self.folder / "sink"))

    def test_a_full_quota(self):
        full = self.folder / "full"
        self.start_part(
            "sink",
            before=self.with_disk("sink", call="write", count=0, do="edquot", **{"while": full}),
        )
        self.start_cluster()
        full.touch()
        self.finds("disk_unwritable", *PATIENT, says="quota exceeded")

    def test_a_sink_without_room(self):
        self.start_part("sink", "--disk", "16M")
        self.start_cluster()
        batch = self.fanmill(
            "submit", "--array", "1-40", "--shell", "head -c 1000000 /dev/zero"
        ).strip()
        self.until(lambda: "no space" in self.status(batch)["waiting"])
        self.finds("disk_full", *PATIENT, says=f"fanmill cancel {batch}")

    def test_clocks(self):
        (library,) = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
        self.start_part(
            "worker",
            before=[
                "env",
                f"LD_PRELOAD={library}",
                "FAKETIME=-100",
                "FAKETIME_DONT_FAKE_MONOTONIC=1",
            ],
        )
        self.start_cluster()
        self.assertRegex(self.finds("clocks_differ", *PATIENT), r"is (100|\d\d)\.\d s behind")


if __name__ == "__main__":
    harness.main()
