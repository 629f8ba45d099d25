"""A real cluster for the doctor to examine."""
import itertools
import json
import subprocess

from support.harness import PATIENCE_S, ROOT
from support.relay import RelayTest

# For cases in which every reply arrives: the doctor does not wait this long then.
PATIENT = ("--timeout", "45s")


class DoctorTest(RelayTest):
    def setUp(self):
        super().setUp()
        self.gateway = self.head  # there is no relay, unless a test starts one

    def start_part(self, role, *more, name=None, before=(), program=None):
        name = name or role
        options = {"--state": self.folder / name, "--durability": "os", "--listen": self.head}
        if role == "worker":
            options = {"--name": name, "--slots": "2"}
        if role != "controller":
            options["--controller"] = self.head
        options.update(zip(more[::2], more[1::2]))
        self.start(
            name,
            *before,
            program or f"fanmill-{role}",
            *itertools.chain(*options.items()),
            *self.part_key,
        )

    def start_cluster(self, but=(), ready=3):
        """Starts the roles that the test has not started, and awaits so many ready members."""
        for role in ("controller", "ventilator", "sink", "worker"):
            if role not in self.parts and role not in but:
                self.start_part(role)
        self.await_members(ready)

    def await_members(self, count, state="ready"):
        self.until(
            lambda: sum(each["state"] == state for each in self.status()["members"]) == count
        )

    def run_doctor(self, *words, to=None, key=None):
        return subprocess.run(
            [
                *self.machine_of("client"),
                "fanmill",
                "doctor",
                "--controller",
                to or self.head,
                *(self.key if key is None else key),
                *words,
            ],
            env=self.env,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )

    def finds(self, cause, *words, says="", **where):
        """Expects problems with this cause alone, and returns their texts and fixes."""
        done = self.run_doctor("--json", *words, **where)
        problems = [
            each for each in json.loads(done.stdout)["checks"] if each["result"] == "problem"
        ]
        self.assertEqual(
            {each["cause"] for each in problems}, {cause} if cause else set(), done.stdout
        )
        self.assertEqual(done.returncode, 1 if cause else 0, done.stdout + done.stderr)
        text = "\n".join(f"{each['text']}. {each['fix']}" for each in problems)
        self.assertIn(says, text)
        self.assertTrue(all(each["fix"] for each in problems))
        if cause:
            self.assertIn(f"`{cause}`", (ROOT / "docs/reference/doctor.md").read_text())
        return text
