"""One pipeline uses many features together, on the site of together.sh.

Ada runs the servers behind a door, and gets workers from Slurm. Ben has only a ticket. His files,
his venv and his token are on his laptop, and his samples are in a bucket. The nodes have no Python.
On a far site, Ben's reports must also name the link that delays a run.
"""
import fcntl
import json
import os
import pathlib
import subprocess
import unittest

import store
from year_test import Login, Work
from support import harness
from support.harness import until

SITE = pathlib.Path(os.environ["W"])
# All machines see this folder. It has a lock for each task, and a line for each start.
GATES = pathlib.Path("/run/gates")
IS_FAR = "TEST_IS_FAR" in os.environ
TOKEN = os.urandom(16).hex()
SAMPLES = "abcdef"
STORE_KEYS = (f"AWS_ACCESS_KEY_ID={store.KEY_ID} AWS_SECRET_ACCESS_KEY={store.SECRET} "
              f"AWS_ENDPOINT_URL=http://{store.SERVER} AWS_EC2_METADATA_DISABLED=true")
IN_PROJECT = f"cd project; export TOKEN={TOKEN} {STORE_KEYS};"
SUBMIT = f"{IN_PROJECT} fanmill pipeline submit --wait --set ROUNDS=3"

GATE = f"""#!/bin/sh
echo "$1 $(hostname):$CUDA_VISIBLE_DEVICES:$FANMILL_SHARE_GPU" >>{GATES}/starts
exec flock -s {GATES}/"$1" true
"""
MODULE = """
import hmac, os, sys
for line in sys.stdin:
    for _ in range(int(sys.argv[1])):
        line = hmac.digest(os.environ["TOKEN"].encode(), line.encode(), "sha256").hex()
    print(line)
"""
PIPELINE = """
[params]
BUCKET = "s3://lab"
ROUNDS = 1
TOP = 5

[remote]
samples = "${BUCKET}/samples"
signed = "${BUCKET}/signed"
models = "${BUCKET}/models"

[defaults]
software = ".venv"
secret = "TOKEN"

[[stage]]
name = "sign"
each = "samples/*"
run = "./gate sign-{/} && python -m sign 1 <{} >signed/{/}"
send = "{}"
return = "signed/{/}"
temporary = true
# The fleet keeps room for a GPU, because a worker that waits at a gate cannot drain.
max-running = 2

[[stage]]
name = "fit"
each = "signed/*"
run = "./gate fit-{/} && python -m sign $ROUNDS <{} >models/{/}"
send = "{}"
return = "models/{/}"
log = "logs/{/}"
need = "gpu=1/2"
expect = "5m"

[[stage]]
name = "merge"
run = "./gate merge && head -n $TOP models/* >summary"
send = "models/*"
return = "summary"
"""
SERIAL = """
mkdir -p ~/serial/models; cd ~/serial; PATH=~/project/.venv/bin:$PATH
for sample in samples/*; do python -m sign 1 <$sample | python -m sign 3 >models/${sample#*/}; done
head -n $TOP models/*
"""
SIGN, FIT = ([f"{stage}-{sample}" for sample in SAMPLES] for stage in ("sign", "fit"))


def starts():
    """Returns a pair for each start: the task, and its place as HOST:GPU:SHARE."""
    return [line.split() for line in (GATES / "starts").read_text().splitlines()]


def started_tasks():
    return sorted(task for task, _ in starts())


def places_of(tasks):
    return sorted(place for task, place in starts() if task in tasks)


def files_with(text):
    """Searches the folders that the users, the store and Slurm write, on all machines."""
    roots = [f"/proc/{int(file.read_text())}/root" for file in SITE.glob("*.pid")]
    folders = [f"{root}/{folder}" for root in roots for folder in ("home", "tmp", "var/tmp")]
    found = subprocess.run(["grep", "-rlsF", text, *folders, "/dev/shm", "/run/shared",
                            "/run/slurm", SITE / "home", *SITE.glob("*.log")],
                           stdout=subprocess.PIPE, text=True)
    return sorted(map(pathlib.Path, found.stdout.splitlines()))


class Together(unittest.TestCase):
    def setUp(self):
        self.ada, self.ben = Login("ada", "server"), Login("ben", "laptop")
        self.nodes = [Login("ada", "node1"), Login("ada", "node2")]
        self.bucket = store.RealBucket("lab")
        self.work = None
        GATES.mkdir()
        (GATES / "starts").touch()
        (GATES / "starts").chmod(0o666)
        self.gates = {task: self.enterContext(open(GATES / task, "w"))
                      for task in [*SIGN, *FIT, "merge"]}
        for gate in self.gates.values():
            fcntl.flock(gate, fcntl.LOCK_EX)

    def test_the_products_equal_those_of_a_serial_script(self):
        far_steps = [self.fill_link_of_laptop] if IS_FAR else []
        harness.run_steps(self.open_door, self.write_project, self.grow, self.restart, self.finish,
                          self.edit, *far_steps, self.close, on_failure=self.print_logs)

    def open_door(self):
        self.ada.run("umask 077; tr ' ' '\\n' >/run/shared/store.env", STORE_KEYS)
        self.ada.run("fanmill up --door server:7000 --listen server:21000 --slurm --time 2h "
                     "--max-workers 3 --shared /run/shared --remote-env /run/shared/store.env")
        self.ben.run("fanmill join -", self.ada.run("fanmill invite ben"))
        self.ada.run("fanmill trust ben")  # The nodes need his rclone.
        self.ada.run(": </dev/tcp/server/21000")
        for login in self.ben, *self.nodes:  # The firewall drops the same connection.
            login.run("timeout 0.3 bash -c ': </dev/tcp/server/21000'", code=124)

    def write_project(self):
        self.ben.run("mkdir -p project serial/samples; python3 -m venv --without-pip project/.venv")
        self.ben.run("cd project/.venv/lib/*/site-packages; cat >sign.py", MODULE)
        self.ben.run("cd project; cat >gate; chmod +x gate", GATE)
        self.ben.run("cd project; cat >pipeline.toml", PIPELINE)
        for sample in SAMPLES:
            self.write_sample(sample, "first")
        for node in self.nodes:
            node.run("ls /home/ben/project || python3 -V || rclone version", code=127)

    def grow(self):
        """A single task asks for the first GPU, and a later one has to join it there."""
        self.assertEqual((self.workers(), self.ada.run("squeue --noheader")), ([], ""))
        self.work = Work(self.ben, "first", SUBMIT)
        self.until(starts)
        self.release(*started_tasks()[:1])
        self.until(lambda: places_of(FIT))
        self.release(*SIGN)
        self.until(lambda: len(places_of(FIT)) >= 4)
        self.assertEqual(places_of(FIT), ["node1:0:0.5"] * 2 + ["node2:0:0.5"] * 2)
        for worker in self.workers():
            self.assertRegex(f"{worker['name']} {worker['ticket']}", "^slurm-.* fleet-")
        self.assertEqual({batch["owner"] for batch in self.status()["batches"]}, {"ben"})
        self.assertGreaterEqual(len(self.bucket.keys("signed/")), 4)
        # While the pipeline runs, the ventilator and the driver keep the token for a restart.
        self.assertEqual({file.name if file.name == "secrets" else file.parent.name
                          for file in files_with(TOKEN)}, {"manifest.db-secrets", "secrets"})

    def restart(self):
        """Four tasks are running. A new key replaces all workers, as a new version would."""
        servers = self.server_pids()
        self.old_ticket = self.workers()[0]["ticket"]
        self.ada.run("fanmill restart --new-worker-key")
        self.assertTrue(servers and servers.isdisjoint(self.server_pids()))
        self.until(lambda: any(each["draining"] and each["running"] for each in self.workers()))
        self.assertEqual(len(places_of(FIT)), 4)

    def finish(self):
        self.release(*FIT, "merge")
        self.end_run([*SIGN, *FIT, "merge"], top=5)
        if IS_FAR:  # The software has crossed the laptop's link.
            self.assert_report_names_link_of_laptop()

    def edit(self):
        self.write_sample("c", "second")
        self.ben.run("sed -i 's/^TOP = 5/TOP = 8/' project/pipeline.toml")
        self.work = Work(self.ben, "second", SUBMIT)
        self.end_run(["sign-c", "fit-c", "merge"], top=8)
        self.work = Work(self.ben, "third", SUBMIT)
        self.end_run([], top=8)

    def fill_link_of_laptop(self):
        """The summary grows to 15 MB, which is 7 MB after compression."""
        for sample in SAMPLES:
            self.write_sample(sample, "long", lines=40000)
        self.ben.run("sed -i 's/^TOP = 8/TOP = 40000/' project/pipeline.toml")
        self.work = Work(self.ben, "long", SUBMIT)
        self.end_run([*SIGN, *FIT, "merge"], top=40000)
        self.assert_report_names_link_of_laptop()

    def assert_report_names_link_of_laptop(self):
        report = f"{IN_PROJECT} fanmill pipeline report"
        text = self.ben.run(report)
        first = json.loads(self.ben.run(f"{report} --json"))["findings"][0]
        self.assertEqual((first["cause"], first["where"]), ("link", "submitter"), text)
        self.assertIn(first["text"], " ".join(text.split()))

    def close(self):
        self.until(lambda: self.old_ticket not in [each["ticket"] for each in self.workers()])
        self.until(lambda: "ben" in self.ada.run("fanmill usage").split())
        self.ben.run(f"{IN_PROJECT} fanmill pipeline report --html report.html")
        self.ada.run("fanmill backup copy; fanmill down; fanmill verify")
        self.until(lambda: not self.ada.run("squeue --noheader"))
        self.assertEqual(files_with(TOKEN), [])
        self.assertEqual(files_with(store.SECRET), [pathlib.Path("/run/shared/store.env")])

    def write_sample(self, sample, version, lines=2000):
        text = "".join(f"{version} {sample} {number}\n" for number in range(lines))
        self.bucket.put(f"samples/{sample}", text.encode())
        self.ben.run(f"cat >serial/samples/{sample}", text)

    def end_run(self, tasks, top):
        """Exactly these tasks have run, once each, and only the lasting products remain."""
        work, self.work = self.work, None
        work.end()
        self.assertEqual(started_tasks(), sorted(tasks))
        (GATES / "starts").write_text("")
        self.assertEqual(self.ben.run("cat project/summary"),
                         self.ben.run(f"{IN_PROJECT} TOP={top}; {SERIAL}"))
        models = [f"models/{sample}" for sample in SAMPLES]
        for key in models:
            self.assertEqual(self.bucket.get(key), (self.ben.home / "serial" / key).read_bytes())
        keys = self.bucket.keys("signed/") + self.bucket.keys("models/")
        self.assertEqual([key for key in keys if "/.fanmill-successes/" not in key], models)
        self.assertEqual(self.ben.run("ls project").split(),
                         ["gate", "logs", "pipeline.toml", "summary"])
        self.until(lambda: not files_with(TOKEN))

    def release(self, *tasks):
        for task in tasks:
            self.gates[task].close()

    def status(self):
        return json.loads(self.ada.run("fanmill status --json"))

    def workers(self):
        return [each for each in self.status()["members"]
                if each["role"] == "worker" and not each["end"]]

    def server_pids(self):
        return {each["pid"] for each in self.status()["members"]
                if each["role"] != "worker" and each["state"] == "ready"}

    def until(self, condition):
        until(lambda: condition() or self.assertIsNone(self.work and self.work.process.poll(),
                                                       "the pipeline has ended"))

    def print_logs(self):
        print("started:", starts())
        for log in sorted([*SITE.glob("disks/**/*log"), *pathlib.Path("/run").rglob("*.log")]):
            if log.is_file():
                print(f"-- {log}", *log.read_text(errors="replace").splitlines()[-12:], sep="\n")
        print(self.ada.run("squeue; fanmill status 2>&1 || :"), flush=True)


if __name__ == "__main__":
    harness.main()
