"""What the user of fanmill exec --nodes sees, and how the other commands read such a batch."""
import signal
import subprocess
import sys
from pathlib import Path

from support import harness, hosts
from support.harness import BUILD, PATIENCE_S, ROOT
from support.sandbox import SandboxTest

STOPPED = "fanmill: stopped, because another part has failed\n"
# All parts print, and then part 1 fails. The others run until they are stopped.
ONE_FAILS = """echo out$FANMILL_NODE; touch "$HOME/ready$FANMILL_NODE"
    [ -e "$HOME/mended" ] && exit
    [ $FANMILL_NODE = 1 ] || exec sleep 600
    until [ -e "$HOME/ready0" -a -e "$HOME/ready2" ]; do sleep 0.02; done; echo alas >&2; exit 3"""
AWAIT_GO = 'until [ -e "$HOME/go" ]; do sleep 0.02; done'


class UsageTest(SandboxTest):
    def test_exec_refuses_what_contradicts_a_gang(self):
        for words, cure in (("--nodes 0", "1 to 64"), ("--nodes 65", "1 to 64"),
                            ("--nodes x", "1 to 64"), ("--mpi", "add --nodes N"),
                            ("--nodes 2 --mpi --container a/b", "--software"),
                            ("--nodes 2 --retries 1", "fanmill retry"),
                            ("--nodes 2 --memory 1G,2G", "with --nodes"),
                            ("--nodes 2 --need gpu=1/2", "a whole number"),
                            ("--nodes 2 --stdin", "--send FILE"),
                            ("--nodes 2 --max-running 1", "remove it"),
                            ("--nodes 2 --after-each 1", "--after BATCH")):
            self.assert_refused(125, cure, "exec", "--dry-run", *words.split(), "true")
        done = self.fanmill("exec", "--dry-run", "--nodes", 64, "--mpi", "--retries", 0, "a b")
        self.assertEqual(done.stdout, "'a b'\n")

    def test_other_ways_name_exec(self):
        (self.folder / "pipeline.toml").write_text('[[stage]]\nname = "a"\nrun = "a"\nnodes = 2\n')
        (self.folder / "job").write_text("#!/bin/sh\n")
        for code, words in ((2, "run --nodes 2 true"), (2, "submit --nodes=2 true"),
                            (2, "submit --mpi true"), (2, "retry --nodes 2 1"), (2, "pipeline run"),
                            (1, "as-slurm sbatch -N 2 job"), (1, "as-slurm srun -N 2 -n 8 true"),
                            (1, "as-slurm sbatch -n 4 --ntasks-per-node 2 job")):
            self.assert_refused(code, "fanmill exec --nodes N", *words.split())


class ExecTest(hosts.HostsTest):
    def gang(self, script, *options, nodes=3, code=0):
        return self.fanmill("exec", "--nodes", nodes, *options, "sh", "-c", script, code=code)

    def begin(self, script, nodes=3):
        """Returns `exec` when part 0 has printed the line "first"."""
        command = self.start("exec", "fanmill", "exec", "--nodes", str(nodes), "sh", "-c", script,
                             cwd=self.work, stdout=subprocess.PIPE, text=True)
        self.assertEqual(command.stdout.readline(), "first\n", self.logs())
        return command

    def host_of_part_1(self):
        path = self.folder / "host1"
        return self.until(lambda: path.exists() and path.read_text().strip())

    def test_part_0_prints_at_once_and_the_others_in_their_order(self):
        command = self.begin(f"""case $FANMILL_NODE in
            0) echo first; {AWAIT_GO}; echo last ;;
            1) {AWAIT_GO}; echo one; echo error >&2 ;;
            2) head -c 40000000 /dev/zero; touch "$HOME/large" ;; esac""")
        self.until((self.folder / "large").exists)
        (self.folder / "go").touch()
        self.assertTrue(command.stdout.read() == "last\none\n" + "\0" * 40_000_000)
        self.assertEqual(command.wait(PATIENCE_S), 0)
        self.assertRegex(self.log("exec"), r"(?m)^fanmill: the output of part 1 on h.:\nerror\n"
                         r"fanmill: the output of part 2 on h.:\n"
                         r"(fanmill: .*\b(delivery|link)\b.*\n)*"  # on a slow machine
                         r".* their own folders .*\n\Z")
        self.assertNotIn("output of", self.gang("true").stderr)

    def test_a_failure_stops_all_parts_and_is_the_only_cause(self):
        done = self.gang(ONE_FAILS, code=3)
        self.assertEqual(done.stdout, "out0\nout1\nout2\n")
        self.assertRegex(done.stderr, r"\nfanmill: part 1 on h. failed: exit code 3: alas\n\Z")
        self.assertEqual(done.stderr.count("failed:"), 1)
        log = self.fanmill("logs", "1.3", code=1)
        self.assertEqual((log.stdout, log.stderr[:len(STOPPED)]), ("out2\n", STOPPED))
        self.assertIn("to run all parts again", self.fanmill("wait", 1, code=1).stderr)
        self.fanmill("report", 1, "--html", "page.html")
        texts = [(self.work / "page.html").read_text()]
        for words, code in (("wait 1", 1), ("status 1", 0), ("results 1", 1), ("list", 0),
                            ("report 1", 0), ("usage", 0)):
            done = self.fanmill(*words.split(), code=code)
            texts.append(done.stdout + done.stderr)
        for text in texts:
            self.assertNotRegex(text, "--halt|--no-rerun|SIGTERM")
        for text in texts[:4]:
            self.assertIn("exit code 3", text)
        self.assertRegex(texts[2], r"command: +sh -c 'echo out(.|\n)*options: +--nodes 3")
        status, = self.objects("status", 1, "--json")
        self.assertEqual((status["gang"], status["halted"], len(status["failures"])),
                         ({"nodes": 3, "mpi": False}, "", 1))
        self.fanmill("verify", "--state", self.folder / "state")
        self.fanmill("exec", "--after", 1, "true", code=143)
        self.env["PYTHONPATH"] = str(BUILD / "python")
        program = ("import fanmill; batch = fanmill.connect().batch(1); "
                   "print(len(list(batch.results())), repr(batch.report().halted))")
        self.assertEqual(subprocess.check_output([sys.executable, "-c", program], env=self.env),
                         b"3 ''\n")

    def test_a_retry_repeats_all_parts(self):
        script = ('echo $FANMILL_NODE; [ -e "$HOME/mended" ] || [ $FANMILL_NODE != 1 ] || '
                  f"{{ {AWAIT_GO}; exit 3; }}")
        self.assertEqual(self.gang(script, "--detach").stdout, "1\n")
        self.until(lambda: self.objects("status", 1, "--json")[0]["ok"] == 2)
        self.assert_refused(2, "has not ended", "retry", 1)
        (self.folder / "go").touch()
        self.fanmill("wait", 1, code=1)
        for words in ("1.2", "--halt never 1", "--retries 1 1", "--memory 1G,2G 1",
                      "--max-running 2 1", "--after-each 1 1"):
            self.assert_refused(2, "--nodes", "retry", *words.split())
        (self.folder / "mended").touch()
        self.assertEqual(self.fanmill("retry", "--wait", "-k", 1).stdout, "0\n1\n2\n")
        for batch in (1, 2):
            self.assertEqual(self.fanmill("retry", batch).stdout, "")
        self.assertEqual(self.fanmill("retry", "--wait", "-k", "2.1-3").stdout, "0\n1\n2\n")

    def test_a_signal_or_the_cancel_of_a_part_stops_all(self):
        script = '[ -e "$HOME/mended" ] && exec echo $FANMILL_NODE; echo first; exec sleep 601'
        command = self.begin(script)
        command.send_signal(signal.SIGINT)
        self.assertEqual(command.wait(PATIENCE_S), -signal.SIGINT)
        self.assertEqual(self.processes("sleep", "601"), [])
        self.kill("exec")
        command = self.begin(script)
        self.fanmill("cancel", "2.2")
        self.assertEqual(command.wait(PATIENCE_S), 143)
        self.assertIn("the command was cancelled", self.log("exec"))
        self.assertEqual(self.processes("sleep", "601"), [])
        self.fanmill("wait", 2, code=3)
        (self.folder / "mended").touch()
        self.assertEqual(self.fanmill("retry", "--wait", "-k", 2).stdout, "0\n1\n2\n")

    def test_ends_keep_their_codes(self):
        self.assertIn("stopped after its --timeout",
                      self.gang("sleep 600", "--timeout", "50ms", code=124).stderr)
        self.assertIn("could not start",
                      self.fanmill("exec", "--nodes", 3, "./missing", code=127).stderr)

    def test_a_dead_worker_fails_the_command(self):
        command = self.begin('hostname >"$HOME/host$FANMILL_NODE"; echo first; exec sleep 600')
        host = self.host_of_part_1()
        self.kill(host)
        self.assertEqual(command.wait(PATIENCE_S), 125)
        self.assertRegex(self.log("exec"), f"part 1 .*failed: .*{host}")

    def test_a_part_of_a_silent_worker_may_still_run(self):
        command = self.begin('hostname >"$HOME/host$FANMILL_NODE"; echo first; exec sleep 600')
        host = self.host_of_part_1()
        self.run_on(host, "ip link set eth0 down")
        self.assertEqual(command.wait(PATIENCE_S), 125)
        self.assertRegex(self.log("exec"), f"part 1 .*failed: .*{host}.*may still run there")

    def test_a_failed_part_leaves_no_process_in_another_session(self):
        self.gang('''[ $FANMILL_NODE = 0 ] || exit 0
            setsid sh -c 'echo $$ > "$HOME/pid"; exec sleep 600' >/dev/null 2>&1 &
            until [ -s "$HOME/pid" ]; do sleep 0.02; done; exit 3''', code=3)
        stat = Path("/proc", (self.folder / "pid").read_text().strip(), "stat")
        self.assertFalse(stat.exists() and " Z " not in stat.read_text())

    def test_a_part_does_not_pass_its_variables_on(self):
        inner = "sh -c 'echo ${PET_NNODES-none} ${GLOO_SOCKET_IFNAME-none} ${HYDRA_ENV-none}'"
        done = self.gang(f"fanmill exec {inner}", "--mpi", nodes=2)
        self.assertEqual(done.stdout, "none none none\n")

    def test_too_few_hosts_are_counted(self):
        self.start_command("exec", "exec", "--nodes", 4, "true")
        self.until(lambda: "needs 4 hosts, and 3 suit it" in self.log("exec"))
        self.until(lambda: "on more hosts" in self.fanmill("doctor", code=None).stdout)

    def test_only_part_0_returns_files(self):
        (self.work / "data").write_text("sent\n")
        (self.work / "script").write_text(
            "[ $FANMILL_NODE = 2 ] || echo $FANMILL_NODE $TOKEN $(cat data) > out/model\n")
        self.env["TOKEN"] = "secret"
        words = ("exec", "--nodes", 3, "--clean-env", "--secret", "TOKEN", "--send", "data",
                 "--return", "out/model", "--script")
        self.assertNotIn("output of", self.fanmill(*words, "script").stderr)
        self.fanmill(*words, "--detach", "--after", 1, "script")
        self.fanmill("results", "--return-to", "later", 2)
        self.gang("echo $FANMILL_NODE > log; " + ONE_FAILS, "--return-failed", "log", code=3)
        files = {str(path.relative_to(self.work)): path.read_text()
                 for path in self.work.rglob("*") if path.name.startswith(("model", "log"))}
        self.assertEqual(files, {"out/model": "0 secret sent\n", "log": "0\n",
                                 "later/out/model": "0 secret sent\n"})

    def test_the_report_counts_each_part_and_advises_no_order(self):
        self.gang("[ $FANMILL_NODE != 2 ] || sleep 1", "--expect", "1s")
        self.until(lambda: "Incomplete" not in self.fanmill("report", 1).stdout)
        self.fanmill("report", 1, "--html", "page.html")
        text = self.fanmill("report", 1).stdout
        self.assertIn("Total expected cost: 3000 msec", text)
        self.assertNotRegex(text + (self.work / "page.html").read_text(),
                            "--expect-from|Add workers|can help|cannot help|started first")


class RemoteTest(hosts.HostsTest):
    hosts = ("h1", "h2")

    def start_cluster(self):
        (self.folder / "store/lab").mkdir(parents=True)
        self.env.update(FANMILL_RCLONE=str(ROOT / "tests/objects/fake_rclone.py"),
                        AWS_ENDPOINT_URL=f"file://{self.folder}/store", AWS_ACCESS_KEY_ID="a",
                        AWS_SECRET_ACCESS_KEY="b")
        super().start_cluster()

    def test_only_part_0_uploads(self):
        self.fanmill("exec", "--nodes", 2, "--remote", "out=s3://lab/out", "--return", "out/*",
                     "sh", "-c", "echo > out/model$FANMILL_NODE")
        keys = subprocess.check_output([self.env["FANMILL_RCLONE"], "list", "store/lab"],
                                       cwd=self.folder)
        self.assertEqual(keys.split(), [b"out/model0"])


class FleetTest(SandboxTest):
    def test_a_scheduler_gets_no_request(self):
        (self.folder / "bin").mkdir()
        for name in ("sbatch", "scancel", "sinfo", "squeue"):
            (self.folder / "bin" / name).symlink_to(ROOT / "tests/manual/mock.sh")
        self.env["PATH"] = f"{self.folder}/bin:{self.env['PATH']}"
        self.fanmill("up", "--slurm", "--time", "1h", "--address", "127.0.0.1")
        self.addCleanup(self.fanmill, "down", "--now")
        self.assertIn("requests no Slurm jobs",
                      self.fanmill("exec", "--detach", "--nodes", 2, "true").stderr)
        self.start("exec", "fanmill", "exec", "--nodes", "2", "true")
        self.until(lambda: "requests none for a command with --nodes" in self.log("exec"))
        self.until(lambda: "batch 2 gets no jobs" in self.fanmill("status").stdout)
        self.assertFalse((self.folder / ".jobs/.last").exists())
        self.kill("exec")


if __name__ == "__main__":
    hosts.isolate()
    harness.main()
