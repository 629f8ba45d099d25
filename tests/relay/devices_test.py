"""Each device of the relay at work. R132"""
import concurrent.futures
import json
import os
import pathlib
import re
import select
import signal
import socket

import zmq
from support import harness
from support.cluster import own_loopback
from support.harness import ROOT
from support.relay import CONTROL, FACTS, PORT, RESULTS, SIGNAL, RelayTest, envelope, pb

PAGE = ROOT / "docs/ZEROMQ.md"
UNDER_TSAN = bool(os.environ.get("TSAN_OPTIONS"))


class Queue(RelayTest):
    def test_answers_the_client_that_asked(self):
        self.start_all()
        # ThreadSanitizer stalls the I/O thread of each command while it reads the debug symbols.
        with concurrent.futures.ThreadPoolExecutor(4 if UNDER_TSAN else 20) as pool:
            outputs = pool.map(
                lambda n: self.fanmill("submit", "--wait", "echo", "{}", given=f"{n}\n"), range(20))
        self.assertEqual(list(map(int, outputs)), list(range(20)))
        self.assertIn("worker-1 (through relay)", self.fanmill("status"))

    def test_a_client_that_does_not_read_holds_up_no_other(self):
        self.start_all("--trace-messages")
        self.fanmill("submit", "--wait", "head", "-c", "{}", "/dev/zero", given="1000000\n")
        slow = self.connect(zmq.DEALER, FACTS, rcvhwm=1, rcvbuf=65536)
        asked, taken = [], []

        def a_reply_is_held():
            # R79: a new number replaces the sink's current read, so it must wait for a reply.
            trace = self.log("relay")
            asked.append(trace.count("<- ReadReply"))
            slow.send(envelope(read_request={"batch": 1, "request": asked[-1]}))
            # The kernel cuts a connection that takes nothing for long, so take a tenth.
            if len(taken) < asked[-1] // 10:
                taken.append(len(slow.recv()))
            since_last_passed = trace.rpartition("-> ReadReply")[2]
            return "-> ReadRequest" in since_last_passed.partition("<- ReadReply")[2]

        self.until(a_reply_is_held)
        self.assert_each_once(self.submit_echoes(3), 3)
        while pb.Envelope.FromString(slow.recv()).read_reply.request != asked[-1]:
            pass

    def test_closes_the_connections_of_clients_that_have_left(self):
        self.start_all()
        before = self.relay_files()
        for _ in range(30):
            with self.connect(zmq.REQ, CONTROL) as client:
                client.send(envelope(hello={}))
                self.assertIn(self.gateway, pb.Envelope.FromString(client.recv()).welcome.signal)
        self.until(lambda: self.relay_files() <= before + 3)

    def test_passes_the_refusal_of_another_protocol(self):  # R2
        self.start_all(workers=0)
        client = self.connect(zmq.DEALER, CONTROL)
        client.send(envelope(protocol=77, hello={}))
        self.assertIn("77", pb.Envelope.FromString(client.recv()).refused.reason)

    def test_passes_the_last_message_of_a_guardian(self):  # R53
        self.start_all()
        pid = self.parts["worker-1"].pid
        for _ in ("inner guardian", "working child"):
            pid = int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text())
        os.kill(pid, signal.SIGKILL)
        self.until(lambda: "died (" in self.log("ventilator"))


class Forwarder(RelayTest):
    def test_carries_a_kill_and_the_subscription_before_it(self):
        self.start_all("--trace-messages")
        ear = self.connect(zmq.SUB, SIGNAL, subscribe=b"b/1 KILL")
        self.until(lambda: '-> subscribe "b/1 KILL"' in self.log("relay"))
        self.submit_echoes(1, f"touch {self.folder}/runs; sleep 1000")
        self.until((self.folder / "runs").exists)
        self.fanmill("cancel", "1")
        self.assertRegex(ear.recv(), rb"^b/1 KILL \d+$")
        trace = self.log("relay")
        self.assertIn('signal   -> subscribe "w/1 "', trace)
        self.assertIn("streamer  PUSH->PULL     results  -> ProbeEcho", trace)
        shown = re.findall(r"(?m)^fanmill-relay .* (?:<-|->) \w+", PAGE.read_text())
        self.assertEqual({line.split()[1] for line in shown}, {"queue", "forwarder", "streamer"})
        self.assertEqual([line for line in shown if line not in trace], [])


class Streamer(RelayTest):
    def test_loses_no_result_and_holds_little(self):
        if UNDER_TSAN:
            self.skipTest("ThreadSanitizer multiplies the time and the memory of a large output")
        self.start_all()
        go = self.folder / "go"
        large = self.fanmill(
            "submit", "--shell",
            f"touch {go}.waits; until [ -e {go} ]; do sleep 0.05; done; yes | head -c {{}}",
            given="64000000\n").strip()
        self.until((self.folder / "go.waits").exists)
        self.parts["sink"].send_signal(signal.SIGSTOP)
        go.touch()
        many = self.fanmill("submit", "--handler", "noop", "--array", "1-10000").strip()
        self.until(lambda: any(member["role"] == "sink" and member["silent_s"] > 3
                               for member in self.status()["members"]))
        self.parts["sink"].send_signal(signal.SIGCONT)
        for batch in (large, many):
            self.fanmill("wait", batch)
        status = pathlib.Path(f"/proc/{self.parts['relay'].pid}/status").read_text()
        self.assertLess(int(re.search(r"VmHWM:\s*(\d+)", status)[1]), 56_000)
        self.assertTrue(self.fanmill("results", large) == "y\n" * 32_000_000)
        lines = self.fanmill("results", "--json", many).splitlines()
        self.assertEqual(sorted(json.loads(line)["task"] for line in lines), list(range(1, 10001)))

    def test_accepts_no_new_connections_while_the_sink_is_out_of_reach(self):
        self.start_all(workers=0)
        self.kill("sink")
        worker = self.connect(zmq.PUSH, RESULTS)
        for _ in range(20):
            worker.send(envelope(pb.WORKER, probe_echo={"lane": 1}))

        def greets():
            with socket.create_connection((self.gateway, PORT + RESULTS)) as connection:
                return bool(select.select([connection], [], [], 1)[0])

        self.until(lambda: not greets())
        self.start_server("sink")
        self.start_worker()
        self.assert_each_once(self.submit_echoes(3), 3)

    def test_turns_a_result_that_is_too_large_into_a_failure(self):  # R117
        self.start_all("--trace-messages", workers=0)
        self.connect(zmq.PUSH, RESULTS).send(envelope(pb.WORKER, results={
            "chunk": 1 << 40 | 1, "batch": 1, "tasks": {"count": 1}, "bytes": bytes(9 << 20)}))
        self.until(lambda: "-> ResultChunk" in self.log("relay"))


class Relay(RelayTest):
    def test_stands_behind_another(self):
        self.start_all(workers=0)
        first, self.gateway = self.gateway, own_loopback()
        self.start_relay(name="second", to=first)
        self.start_worker()
        self.assert_each_once(self.submit_echoes(20), 20)
        self.assertEqual([member["via"] for member in self.status()["members"]
                          if member["role"] == "worker"], ["second"])

    def test_works_without_a_key_and_on_free_ports(self):
        self.key = []
        self.start_all(workers=0)
        self.start_relay(name="free", listen=f"{self.gateway}:0")
        self.gateway = (self.folder / "free.address").read_text().strip()
        worker = self.start_worker()
        self.assert_each_once(self.submit_echoes(5), 5)
        self.fanmill("shutdown")
        self.assertEqual(worker.wait(), 0)
        self.parts["free"].terminate()
        self.assertEqual(self.parts["free"].wait(), 0)


if __name__ == "__main__":
    harness.main()
