"""Each request and each command, crossed with each kind of key. R296 to R299"""
import concurrent.futures
import hashlib
import re
import subprocess
import sys

import zmq
from zmq.utils.monitor import recv_monitor_message

import rig
from support import harness
from support.cluster import SERVERS
from support.harness import BUILD, PATIENCE_S
from support.sandbox import SandboxTest

sys.path.insert(0, str(BUILD / "python"))
from fanmill import fanmill_pb2 as pb  # noqa: E402
from fanmill._ticket import parse_ticket  # noqa: E402

MARK = "plans"  # It stands in ada's commands, values, outputs, error lines and files.
VARIABLE = "hunter2"
# The task saves a checkpoint and returns a file. Then it fails, or it keeps running.
SCRIPT = (f": {MARK}; for i in $(seq 99); do echo {{}}$FANMILL_BATCH_ID; done >out; cp out saved; "
          "echo {}; echo error: " + MARK + " >&2; ")
ENDED, RUNNING, SHARED_ENDED, SHARED_RUNNING, SPARE = range(1, 6)
SHARED = {ENDED: SHARED_ENDED, RUNNING: SHARED_RUNNING}
FIRST_TASK = pb.Ranges(step=[0, 1])

# The rights of a person's ticket to the batch of another owner.
READS = "only if the batch is shared; otherwise it is refused"
SHOWS = "always, but the owner's texts appear only if the batch is shared"
PUBLIC = "always, and it never has the owner's texts"
CHANGES = "never"
ADMIN = "never, nor for its own batches"


def piece_of(batch):
    return hashlib.sha256(f"{MARK}{batch}\n".encode() * 99).digest()


def command(verb, **fields):
    return "command", lambda batch: pb.Command(verb=verb, batch=batch, **fields)


def steer(action):
    return "steer", lambda batch: pb.SteerBatch(batch=batch, action=action, tasks=FIRST_TASK)


def read(**fields):
    return "read_request", lambda batch: pb.ReadRequest(batch=batch, **fields)


def store(make):
    return "store_request", lambda batch: pb.StoreRequest(batch=batch, **make(batch))


def opening(**make):
    return "open_batch", lambda batch: pb.OpenBatch(token_high=1, token_low=batch, spec=pb.Spec(
        handler="noop", min_workers=1, **{name: batch for name in make}))


# The rights, the batch, the body of the envelope, and a function that makes it for a batch.
REQUESTS = [
    (PUBLIC, RUNNING, "hello", lambda batch: pb.Hello()),
    (PUBLIC, RUNNING, *command("STATUS")),
    (PUBLIC, ENDED, *command("REPORT")),
    (PUBLIC, ENDED, *command("ENDPOINTS")),
    (PUBLIC, ENDED, "probe_request", lambda batch: pb.ProbeRequest(doctor=1)),
    (PUBLIC, ENDED, *read(only_ends=True)),
    (PUBLIC, ENDED, "read_request",
     lambda batch: pb.ReadRequest(batch=2**32 - 1, wants_stored=True)),
    (SHOWS, RUNNING, "activity_request",
     lambda batch: pb.ActivityRequest(batch=batch, describe=True)),
    (SHOWS, ENDED, "read_request",
     lambda batch: pb.ReadRequest(batch=2**32 - 1, details=pb.DetailsRequest(batch=batch))),
    # The name of a piece is useless under the number of any other batch.
    (SHOWS, ENDED, "store_request", lambda batch: pb.StoreRequest(batch=99, get=piece_of(batch))),
    (READS, ENDED, "values_request", lambda batch: pb.ValuesRequest(batch=batch)),
    (READS, RUNNING, "values_request", lambda batch: pb.ValuesRequest(batch=batch, cursor=1)),
    (READS, RUNNING, "output_request", lambda batch: pb.OutputRequest(batch=batch)),
    (READS, ENDED, *read()),
    (READS, ENDED, *read(failed=True)),
    (READS, ENDED, *read(tasks=FIRST_TASK, all_attempts=True)),
    (READS, ENDED, *store(lambda batch: {"get": piece_of(batch)})),
    (READS, ENDED, *store(lambda batch: {"snapshots": {}})),
    (CHANGES, SPARE, *command("START")),
    (CHANGES, SPARE, *command("CANCEL")),
    (CHANGES, SPARE, *command("REPORT", submitter={})),
    (CHANGES, SPARE, *opening(retry_of=True)),
    (CHANGES, SPARE, *opening(limit_of=True)),
    (CHANGES, SPARE, "append", lambda batch: pb.AppendTasks(batch=batch, first=1, count=1)),
    (CHANGES, SPARE, "seal", lambda batch: pb.Seal(batch=batch, tasks=1)),
    (CHANGES, SPARE, "estimates", lambda batch: pb.Estimates(batch=batch)),
    *[(CHANGES, SPARE, *steer(action))
      for action in ("CANCEL_TASKS", "WITHDRAW_TASKS", "PAUSE", "RESUME", "UNSHARE", "SHARE")],
    (CHANGES, SPARE, *store(lambda batch: {"holds": [{"names": piece_of(ENDED)}]})),
    (CHANGES, SPARE, *store(lambda batch: {"put": [{"name": piece_of(ENDED), "bytes": b"x"}]})),
    (CHANGES, SPARE, "prune_request", lambda batch: pb.PruneRequest(batch=batch)),
    (ADMIN, SPARE, *command("NONE", workers=[{"number": 1, "wish": "DRAIN"}])),
    (ADMIN, SPARE, *command("SHUTDOWN")),
    (ADMIN, SPARE, *command("SHUTDOWN_NOW")),
    (ADMIN, SPARE, "heartbeat", lambda batch: pb.Heartbeat()),
]
# These two only carry parts of the other messages.
FLOWS = {"slice", "credit"}
# No client sends these. tests/net/roles_test.cc sends each of them with each kind of key.
OF_PARTS = set("""
    welcome heartbeat_reply refused command_reply tasks probe results output probe_echo batch_open
    ack lease_hello lease_grant lease_report lease_reply finished recall spec_request spec_reply
    death_report peek peeked probe_reply batch_opened appended values_reply activity_reply steered
    output_reply estimated facts_request facts_reply summary_request summary_reply read_reply
    prune_reply store_reply""".split())
CHANNELS = {"hello": "control", "heartbeat": "control", "command": "control",
            "read_request": "facts", "prune_request": "facts", "store_request": "facts"}

# The rights, the batch, the exit code of the owner, and the words. N stands for the batch.
COMMANDS = [
    (PUBLIC, RUNNING, 0, "list"),
    (PUBLIC, RUNNING, 0, "status"),
    (PUBLIC, ENDED, 0, "report N"),
    (PUBLIC, ENDED, 0, "usage"),
    (PUBLIC, ENDED, 0, "as-slurm squeue"),
    (PUBLIC, ENDED, 0, "submit --hold --after-any N true ::: a"),
    (PUBLIC, RUNNING, 0, "submit --hold --send note --after-each N true ::: a"),
    (PUBLIC, RUNNING, 0, "exec --detach --after N true"),
    (SHOWS, ENDED, 0, "status N"),
    (SHOWS, ENDED, 0, "status N --json"),
    (SHOWS, ENDED, 1, "wait N"),
    (SHOWS, RUNNING, 0, "ps N"),
    (SHOWS, ENDED, 0, "report N --html /dev/stdout"),
    (READS, ENDED, 1, "results N"),
    (READS, ENDED, 1, "results N.1 --tag --return-to back"),
    (READS, ENDED, 1, "logs N.1"),
    (READS, ENDED, 0, "logs --all N.1"),
    (READS, RUNNING, 0, "logs N.1"),
    (READS, ENDED, 0, "fetch N --to back"),
    (CHANGES, SPARE, None, "fetch --kept N"),
    *[(CHANGES, SPARE, None, f"{verb} N") for verb in ("start", "cancel", "retry")],
    *[(CHANGES, SHARED_RUNNING, 0, f"{verb} N") for verb in ("pause", "resume")],
    *[(CHANGES, SPARE, 0, f"{verb} N") for verb in ("share --undo", "share", "prune")],
    (ADMIN, SPARE, 5, "drain node1"),
    (ADMIN, SPARE, 5, "shutdown"),
]
# These only combine the requests above, and have tests of their own with tickets.
COMPOSITE = {"dashboard", "doctor", "pipeline", "run"}
# These work with the files of their machine, and read no batch through a ticket.
LOCAL = set("""add backup continue demo down invite join keygen leave people restart restore
               revoke trust up verify""".split())


class Line:
    """The sockets of one ticket, without a client's own checks."""

    def __init__(self, test, path):
        self._test, self._sockets = test, {}
        self._ticket = parse_ticket(str(path), path.read_bytes())
        self._context = zmq.Context()
        test.addCleanup(self._context.destroy, 0)
        self.endpoints = {"control": f"tcp://{test.head}:21000"}
        self.cluster = 0

    def new_socket(self):
        socket = self._context.socket(zmq.DEALER)
        socket.curve_serverkey = self._ticket.cluster_key
        socket.curve_secretkey = self._ticket.secret_key
        socket.curve_publickey = zmq.curve_public(self._ticket.secret_key)
        socket.rcvtimeo = int(PATIENCE_S * 1000)
        return socket

    def ask(self, body, message):
        channel = CHANNELS.get(body, "intake")
        if channel not in self._sockets:
            self._sockets[channel] = self.new_socket()
            self._test.addCleanup(self._sockets[channel].close, 0)
            self._sockets[channel].connect(self.endpoints[channel])
        self._sockets[channel].send(pb.Envelope(protocol=1, cluster=self.cluster, role=pb.CLIENT,
                                                epoch=1, **{body: message}).SerializeToString())
        return pb.Envelope.FromString(self._sockets[channel].recv())

    def learn_endpoints(self):
        self.cluster = self.ask("hello", pb.Hello()).welcome.cluster
        state = self.ask("command", pb.Command(verb="ENDPOINTS")).command_reply.state
        self.endpoints.update(intake=state.ventilator.intake, facts=state.sink.facts)

    def is_shut_out(self, endpoint):
        with self.new_socket() as socket, socket.get_monitor_socket(
                zmq.EVENT_HANDSHAKE_FAILED_AUTH | zmq.EVENT_HANDSHAKE_SUCCEEDED) as monitor:
            socket.linger = 0
            socket.connect(endpoint)
            event = recv_monitor_message(monitor)["event"]
            socket.disable_monitor()
        return event == zmq.EVENT_HANDSHAKE_FAILED_AUTH


def has_content(reply):
    return (MARK.encode() in reply.SerializeToString() or bool(reply.store_reply.snapshots)
            or any(piece.bytes for piece in reply.store_reply.pieces))


class Access(rig.TeamTest):
    slots = 3

    def setUp(self):
        super().setUp()
        self.tickets = {name: self.join(name) for name in ("ada", "bob", "eve")}
        (self.folder / "note").write_text("note")

    def submit_batches(self):
        with self.acting_as("ada"):
            for batch in ENDED, RUNNING, SHARED_ENDED, SHARED_RUNNING, SPARE:
                end = "sleep 600" if batch in (RUNNING, SHARED_RUNNING) else "exit 1"
                self.submit("--shell", "--env", f"TOKEN={VARIABLE}", "--checkpoint", "saved",
                            "--return-failed", "out", *["--share"] * (batch > RUNNING),
                            SCRIPT + end, ":::", MARK)
            self.fanmill("wait", ENDED, SHARED_ENDED, SPARE, code=1)
            for batch in RUNNING, SHARED_RUNNING:
                self.until(lambda: MARK in self.fanmill("logs", f"{batch}.1", code=None).stdout
                           and MARK in self.fanmill("ps", batch).stdout)

    def add_stranger(self):
        """Its ticket has the cluster's address and public key, but another secret key."""
        ticket = self.tickets["stranger"] = self.folder / "stranger.ticket"
        ticket.touch(0o600)
        ticket.write_text(re.sub(r"\w{64}$", "ab" * 32, self.tickets["bob"].read_text().strip()))

    def test_each_request_with_each_key(self):
        self.submit_batches()
        self.add_stranger()
        self.tickets["lab"] = self.invite("lab", "--worker")
        ada, bob, eve, stranger, lab = (Line(self, self.tickets[name])
                                        for name in ("ada", "bob", "eve", "stranger", "lab"))
        for line in ada, bob, eve:
            line.learn_endpoints()
        lab.endpoints = ada.endpoints
        eve.ask("probe_request", pb.ProbeRequest(doctor=1))  # Her connections stay open.
        eve.ask("read_request", pb.ReadRequest(batch=ENDED, only_ends=True))
        self.fanmill("revoke", "eve")
        for endpoint in ada.endpoints.values():
            self.assertTrue(stranger.is_shut_out(endpoint) and eve.is_shut_out(endpoint))

        for rights, batch, body, make in REQUESTS:
            with self.subTest(rights=rights, body=body, request=str(make(batch))):
                self.assertTrue(eve.ask(body, make(batch)).refused.is_revoked)
                self.assertIn("only for workers", lab.ask(body, make(batch)).refused.reason)
                other = bob.ask(body, make(batch))
                shared = bob.ask(body, make(SHARED[batch])) if batch in SHARED else other
                own = ada.ask(body, make(batch))
                self.assertFalse(has_content(other), other)
                self.assertNotIn(VARIABLE, f"{other}{shared}")
                self.assertEqual([has_content(own), has_content(shared)],
                                 [rights in (READS, SHOWS)] * 2)
                self.assertEqual([own.HasField("refused"), other.HasField("refused")],
                                 [rights == ADMIN] * 2)
                self.assertNotIn("belongs to", str(own))
                self.assertEqual("belongs to ada" in str(other), rights in (READS, CHANGES), other)
                self.assertEqual(f"fanmill share {batch}" in str(other), rights == READS)

    def test_each_command_with_each_key(self):
        self.submit_batches()
        self.add_stranger()
        self.fanmill("revoke", "eve")

        def run(name, words, batch):
            done = self.fanmill(*words.replace("N", str(batch)).split(), code=None,
                                before=["env", f"FANMILL_KEY={self.tickets[name]}"])
            return done.returncode, done.stdout + done.stderr

        def has_text(printed):
            return MARK in printed or "checkpoint of attempt" in printed

        # A client needs a moment to learn why its handshake has failed, so these run together.
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            shut_out = {(name, words, batch): pool.submit(run, name, words, batch)
                        for _, batch, _, words in COMMANDS for name in ("eve", "stranger")}
        for rights, batch, code, words in COMMANDS:
            with self.subTest(words, rights=rights, batch=batch):
                for name in "eve", "stranger":
                    refused, printed = shut_out[name, words, batch].result()
                    self.assertNotEqual(refused, 0)
                    self.assertIn("has revoked the ticket", printed)
                other_code, other = run("bob", words, batch)
                shared_code, shared = (run("bob", words, SHARED[batch]) if batch in SHARED
                                       else (other_code, other))
                own_code, own = run("ada", words, batch)
                self.assertNotIn(MARK, other)
                self.assertNotIn(VARIABLE, other + shared)
                self.assertNotIn("belongs to", own)
                self.assertEqual(own_code, own_code if code is None else code, own)
                self.assertEqual(other_code, code if rights in (PUBLIC, SHOWS) else 5, other)
                self.assertEqual("belongs to ada" in other, rights in (READS, CHANGES), other)
                self.assertEqual(f"fanmill share {batch}" in other, rights == READS, other)
                if rights in (READS, SHOWS):
                    self.assertEqual(shared_code, code, shared)
                    self.assertTrue(has_text(own) and has_text(shared), own + shared)

    def test_sharing_holds_at_once_and_outlasts_restarts_and_backups(self):  # R297
        def bob_reads():
            with self.acting_as("bob"):
                done = self.fanmill("results", 1, "--tag", code=None)
            self.assertEqual(done.returncode, 0 if done.stdout else 5, done.stderr)
            return MARK in done.stdout

        with self.acting_as("ada"):
            self.fanmill("exec", "--scratch", "echo", MARK)
            self.assertNotIn(MARK, self.fanmill("list").stdout)  # R299
        self.assertEqual(self.fanmill("results", 1).stdout, f"{MARK}\n")
        for is_shared in True, False, True:
            with self.acting_as("ada"):
                self.fanmill("share", *["--undo"] * (not is_shared), "last")
                self.assertEqual("shared:" in self.fanmill("status", 1).stdout, is_shared)
            self.assertEqual(bob_reads(), is_shared)
            self.restart("sink" if is_shared else "ventilator")
            self.assertEqual(bob_reads(), is_shared)
        self.fanmill("backup", "--state", self.folder / "state", "backup")
        for role in SERVERS:
            self.kill(role)
        self.fanmill("restore", "--state", self.folder / "restored", "backup")
        for role in SERVERS:
            self.start_server(role, state="restored")
        self.until(lambda: self.fanmill("status", 1, code=None).returncode == 0)
        self.assertTrue(bob_reads())
        self.fanmill("prune", 1)
        self.assert_refused(2, "no batch", "share", 2_000_000)

    def test_the_commands_of_slurm_list_the_private_jobs_of_a_colleague(self):
        with self.acting_as("ada"):
            job = self.fanmill("as-slurm", "sbatch", "--parsable", "--wait", "--array=1-2",
                               "-D", "/", "-o", "/dev/null", "--wrap", f": {MARK}; exit 3",
                               code=3).stdout.strip()
        with self.acting_as("bob"):
            for words, text in (("sacct -j", "FAILED +3:0"), ("scontrol show job", "ExitCode=3:0")):
                printed = self.fanmill("as-slurm", *words.split(), job).stdout
                self.assertRegex(printed, text)
                self.assertNotRegex(printed, f"{MARK}|WorkDir")

    def test_the_python_client_shares_and_names_the_cure(self):
        def python(name, program):
            with self.acting_as(name):
                return subprocess.run(
                    [sys.executable, "-c", f"import fanmill; c = fanmill.connect()\n{program}"],
                    env=self.env, cwd="/", capture_output=True, text=True, timeout=PATIENCE_S)

        for share in False, True:
            done = python("ada", f"list(c.submit('noop', [b'{MARK}'], share={share}).results())")
            self.assertEqual(done.returncode, 0, done.stderr)
        reading = "print([each.input for each in c.batch({}).results(inputs=True)])"
        self.assertRegex(python("bob", reading.format(1)).stderr,
                         "fanmill.*Error: batch 1 belongs to ada .* fanmill share 1")
        self.assertIn(MARK, python("bob", reading.format(2)).stdout)
        self.assertEqual(python("bob", "print(c.batch(1).report().ok); "
                                "c.submit('noop', [b''], after=1)").stdout, "1\n")


class Tables(SandboxTest):
    def test_each_body_verb_and_action_has_a_row(self):
        bodies = {field.name for field in pb.Envelope.DESCRIPTOR.oneofs_by_name["body"].fields}
        self.assertEqual({body for _, _, body, _ in REQUESTS} | FLOWS | OF_PARTS, bodies)
        made = [(body, make(1)) for _, _, body, make in REQUESTS]
        self.assertEqual({each.verb for body, each in made if body == "command"},
                         set(pb.Command.Verb.values()))
        self.assertEqual({each.action for body, each in made if body == "steer"},
                         set(pb.SteerBatch.Action.values()))

    def test_each_command_has_a_row(self):
        listed = set(re.findall(r"^  ([a-z][a-z-]+)  ", self.fanmill("--help").stdout, re.M))
        self.assertEqual({words.split()[0] for *_, words in COMMANDS} | COMPOSITE | LOCAL, listed)


if __name__ == "__main__":
    harness.main()
