"""Runs one case of causes.py on a new cluster. It needs the namespaces of link_rig.apart, whose end
stops all that is started here."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
from typing import IO, Any

import link_rig
import ring
from cause_cases import CPUS, Batch, Case, Fault
from link_rig import run

FAST_MBIT = 1000
# Both take a number of seconds. A computing task ends when it has had so much CPU time.
SLEEP = "sleep"
COMPUTE = (f"{sys.executable} -ISc 'import sys, time\n"
           "while time.process_time() < float(sys.argv[1]): sum(range(9999))'")


def measure(case: Case, keep: pathlib.Path | None) -> dict[str, Any]:
    """Returns the time for which the user has waited, and the findings."""
    last_worker = start_cluster(case)
    for task in range(case.batch.tasks if case.batch.sent_bytes else 0):
        pathlib.Path(f"work/{task + 1}.in").write_bytes(os.urandom(case.batch.sent_bytes))
    began = time.monotonic()
    with (open("stderr", "w") as stderr, concurrent.futures.ThreadPoolExecutor() as pool):
        submit = subprocess.Popen(submit_command(case), cwd="work", text=True, stderr=stderr,
                                  stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
        faults = [pool.submit(inject, fault, case.batch, last_worker)
                  for fault in case.faults if fault.strength]
        assert submit.stdin
        write_values(case, submit.stdin)
        code = submit.wait(link_rig.STEP_SECONDS_MAX)
        waited_s = time.monotonic() - began
        said = pathlib.Path("stderr").read_text()
        if code:
            pathlib.Path("started").touch()  # The faults may still wait for it.
            sys.exit(f"causes.py: {case.name}: submit failed: {said}")
        report = json.loads(run("fanmill", "report", "--json", "last"))
        if keep:
            save(keep / case.name, report, f"{case}\nThe user waited {waited_s:.2f} s.\n{said}")
        for fault in faults:
            fault.result()
    return {"waited_s": waited_s, "findings": report.get("findings", [])}


def start_cluster(case: Case) -> int:
    """Returns the process id of the last host's worker."""
    batch = case.batch
    if not batch.computes:  # Clusters that run side by side must not wait for each other's syncs.
        run("mount", "-t", "tmpfs", "-o", "mode=700", "none", os.getcwd())
        os.chdir(os.environ["HOME"])
    mbit = case.strength("link") or FAST_MBIT
    link_rig.make_link((mbit, mbit, 1))
    if sync_ms := case.strength("syncs", "files"):
        os.environ.update(LD_PRELOAD=link_rig.slow_sync(), SLOW_SYNC_MS=f"{sync_ms:.0f}",
                          SLOW_SYNC_WHILE=os.path.abspath("slow-disk"))
    options = f"{link_rig.start_servers()} --slots {batch.slots}"
    if case.has("memory"):
        options += f" --memory {batch.slots / (case.strength('memory') or 1):.0f}G"
    for host in range(batch.hosts):
        is_last = host == batch.hosts - 1
        pace = (is_last and case.strength("slow") or 1) * (case.strength("expectation") or 1)
        place = ["env", f"PERCENT={100 * pace:.0f}"]
        if batch.computes:
            place += ["taskset", "-c", ",".join(cpus_of(host, batch))]
        else:  # The kernel may divide the CPUs among sessions, and this one starts all clusters.
            place += ["setsid"]
        if case.has("link") or (case.has("cut") and is_last):
            place += link_rig.BEHIND_LINK
        worker = link_rig.start_worker(host, place, options)
    link_rig.await_workers(batch.hosts)
    return worker


def cpus_of(host: int, batch: Batch) -> list[str]:
    return list(map(str, sorted(os.sched_getaffinity(0))[:CPUS][host::batch.hosts]))


def submit_command(case: Case) -> list[str]:
    batch = case.batch
    words = ["fanmill", "submit", "--wait", "--name", case.name, "--colsep", ","]
    script = f": >~/started; us={{1}}; {COMPUTE if batch.computes else SLEEP} $((us * PERCENT))e-8"
    if batch.expects:
        words += ["--expect", "{2}" if batch.spread else f"{batch.task_s:.6f}s"]
    if batch.output_bytes:
        script += f"; head -c {batch.output_bytes} /dev/urandom"
    if batch.files:
        script += f"; for i in $(seq {batch.files}); do echo {{#}} $i >{{#}}-$i.out; done"
        words += ["--return", "*.out"]
    if batch.sent_bytes:
        words += ["--send", "{#}.in"]
    if batch.returned_bytes:
        script += f"; head -c {batch.returned_bytes} /dev/urandom >{{#}}.bin"
        words += ["--return", "{#}.bin"]
    if case.has("syncs"):
        words += ["--no-rerun"]
    if case.has("memory"):
        words += ["--memory", "1G"]
    return [*words, "--shell", script]


def write_values(case: Case, pipe: IO[str]) -> None:
    lengths_s = case.batch.lengths_s()
    lengths_s[-1] += case.strength("tail")
    with pipe:
        for length_s in lengths_s:
            pipe.write(f"{length_s * 1e6:.0f},{length_s:.6f}s\n")
            if input_s := case.strength("input"):
                pipe.flush()
                time.sleep(input_s / len(lengths_s))


def inject(fault: Fault, batch: Batch, worker: int) -> None:
    """Injects the kinds of fault that can begin while the batch runs."""
    while fault.onset_s and not os.path.exists("started"):
        time.sleep(0.05)
    time.sleep(fault.onset_s)
    if fault.kind in ("sink", "ventilator"):
        pause(ring.parts("state")[fault.kind], fault.strength)
    elif fault.kind == "paused":
        pause(worker, fault.strength)
    elif fault.kind == "cut":
        cut_link(fault.strength)
    elif fault.kind in ("syncs", "files"):
        pathlib.Path("slow-disk").touch()
    elif fault.kind == "busy":
        for cpu in cpus_of(batch.hosts - 1, batch) * round(fault.strength):
            subprocess.Popen(["taskset", "-c", cpu, "sh", "-c", "while :; do :; done"],
                             stdout=subprocess.DEVNULL)


def pause(root: int, seconds: float) -> None:
    """Stops the process and its descendants for a while."""
    family = [root]
    for pid in family:
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):
            os.kill(pid, signal.SIGSTOP)
            for children in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
                family += map(int, children.read_text().split())
    time.sleep(seconds)
    for pid in reversed(family):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def cut_link(seconds: float) -> None:
    """Both ends drop the arriving packets, so that no sender gets an error."""
    for device, place in link_rig.ENDS.items():
        for rule in "add pref 9 lookup local", "del pref 0", f"add pref 5 iif {device} blackhole":
            run(*place, "ip", "rule", *rule.split())
    time.sleep(seconds)
    for place in link_rig.ENDS.values():
        run(*place, "ip", "rule", "del", "pref", 5)


def save(folder: pathlib.Path, report: dict[str, Any], notes: str) -> None:
    import fanmill  # Only a run with --keep needs the package.
    from fanmill import fanmill_pb2 as pb

    folder.mkdir(parents=True, exist_ok=True)
    (folder / "case.txt").write_text(notes)
    (folder / "report.json").write_text(json.dumps(report, indent=1))
    (folder / "report.txt").write_bytes(run("fanmill", "report", "last"))
    batch = report["batch"]
    request = pb.ReadRequest(batch=2**32 - 1,
                             details=pb.DetailsRequest(batch=batch, extent=pb.DetailsRequest.ALL))
    with fanmill.connect() as cluster:
        connection = cluster._connection
        messages = {
            "BatchReport": connection.command(pb.Command.REPORT, batch).report.SerializeToString(),
            "BatchDetails": connection.ask("sink", "read", request).details}
    for name, data in messages.items():
        (folder / f"{name}.bin").write_bytes(data)
        # The package has no module for details.proto.
        (folder / f"{name}.txt").write_bytes(subprocess.check_output(
            ["protoc", f"--decode=fanmill.v1.{name}", "proto/details.proto"], cwd=ring.ROOT,
            input=data))
