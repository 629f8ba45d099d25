"""Hosts need no rclone, use their own credentials, and store none. R114, R222, R223"""
import rig
import store
from rig import COPY, stage
from support import harness
from support.files import unshare

NO_KEY = {"AWS_ACCESS_KEY_ID": None, "AWS_SECRET_ACCESS_KEY": None}


class HostTest(rig.ClusterTest):
    has_host = False

    def write_keys(self, secret):
        self.write("../../new.env", f"AWS_ACCESS_KEY_ID={store.KEY_ID}\n"
                   f"AWS_SECRET_ACCESS_KEY={secret}\n", 0o600)
        return (self.folder / "new.env").replace(self.folder / "store.env")

    def test_a_bare_host_gets_rclone_and_the_endpoint_from_the_submitter(self):
        texts = self.sources("a")
        self.env["FANMILL_RCLONE"] = store.RCLONE
        self.define(stage("map", "cp {} out", "{}", "out/{/}", each="in/*"))
        for name, words in {"node1": ("submit", "--wait", *self.remote, "--each=in/*", *COPY),
                            "node2": ("pipeline", *self.verb)}.items():
            with self.variables(FANMILL_RCLONE="no-such-program", AWS_ENDPOINT_URL=None):
                self.start_host(name)
            self.fanmill(*words)
            self.assertEqual(self.take_products(), texts)
            self.parts[name].terminate()
            self.assert_ends(name)

    def test_a_host_runs_only_its_own_rclone_for_a_ticket(self):  # R302
        texts = self.sources("a")
        self.env["FANMILL_RCLONE"] = store.RCLONE
        with self.variables(FANMILL_RCLONE="no-such-program"):
            self.start_host("bare")
        if not self.objects("status", "--json")[0]["members"][-1]["landlock"]:
            self.skipTest("this kernel has no Landlock")
        (ticket := self.folder / "bob.ticket").touch(0o600)
        ticket.write_text(self.fanmill("invite", "bob").stdout)
        words = ("submit", "--key", ticket, "--wait", *self.remote, "--each=in/*", *COPY)
        self.assertIn("does not run the rclone of a ticket", self.fanmill(*words, code=1).stderr)
        self.start_host("node1")
        self.fanmill(*words)
        self.assertEqual(self.take_products(), texts)

    def test_the_endpoint_of_a_host_wins(self):
        other = self.enterContext(store.Store(self.folder / "other"))
        with self.variables(AWS_ENDPOINT_URL=other.endpoint):
            self.start_host("node1")
        self.finished_batch("--return={}", "touch", ":::", "out/a")
        self.assertEqual(len(other.seen(r"put .*/\.fanmill/1-")), 1)
        self.assertEqual(self.store.seen(rig.UPLOAD), [])

    def test_a_host_without_access_leaves_its_tasks_to_another_one(self):
        if unshare() is None:
            self.skipTest("needs a mount namespace")
        texts = self.sources(*"abcd")
        self.start_host("good")
        with self.variables(AWS_SECRET_ACCESS_KEY="wrong-secret"):
            self.start_host("bad", slots=2)
        reads = ("--send={}", "--shell", 'echo {/} >> "$HOME/runs"')
        writes = (*COPY[2:-1], 'echo {/} >> "$HOME/runs"; yes {/} | head -300 > out/{/}')
        for words in reads, writes:
            # The good host is busy until the bad one has tried the store.
            busy = self.submit("--on=good", "--scratch", "--shell",
                               'touch "$HOME/busy"; exec sleep {}', ":::", 600)
            self.until((self.folder / "busy").exists)
            (self.folder / "busy").unlink()
            batch = self.submit("--hold", *self.remote, "--each=in/*", *words)
            self.store.requests.clear()
            self.fanmill("start", batch)
            self.until(lambda: self.store.requests)
            self.fanmill("cancel", busy)
            self.fanmill("wait", batch)
            tasks = self.results("results", "--return-to=.", batch)
            self.assertGreater(max(task["attempt"] for task in tasks), 1)
            self.assertEqual(self.take_runs(), "a b c d")
        self.assertEqual(self.take_products(), texts)

    def test_a_worker_withholds_the_keys_of_its_file_that_it_has_inherited_too(self):
        self.start_host("node1", "--remote-env", self.write_keys(store.SECRET))
        variables = self.wait("--scratch", "env", ":::", "A=1").stdout
        self.assertIn("AWS_ENDPOINT_URL=", variables)
        self.assertNotIn(store.SECRET, variables)

    def test_a_worker_takes_new_keys_from_its_file(self):
        texts = self.sources("a")
        with self.variables(**NO_KEY):
            self.start_host("node1", "--remote-env", self.write_keys("wrong-secret"))
        done = self.wait(*self.remote, "--each=in/*", *COPY, code=1)
        self.assertRegex(done.stderr, "s3://lab.*SignatureDoesNotMatch")
        self.write_keys(store.SECRET)
        self.fanmill("retry", "--wait", 1)
        self.assertEqual((self.take_products(), self.take_runs()), (texts, "a"))

    def test_no_file_output_or_task_has_a_secret(self):
        self.sources("a")
        with self.variables(**NO_KEY, FANMILL_LOG="trace"):
            self.start_host("node1", "--remote-env", self.write_keys(store.SECRET))
        self.env["RCLONE_CONFIG_OTHER_PASS"] = store.SECRET
        self.define(stage("show", "env; env > out/env", "in/a", "out/env", log="log"))
        self.store.fail("get in/a", "ExpiredToken", times=2)
        texts = {}
        for words in (("submit", "--wait", *self.remote, "--each=in/*", "--send={}", "env", "A={}"),
                      ("exec", *self.remote, "--send=in/a", "env"), ("pipeline", *self.verb),
                      ("pipeline", "report", "--html=page.html"), ("pipeline", "status", "--json"),
                      ("report", "--json", 1), ("status", "--json"), ("list", "--json")):
            done = self.fanmill(*words)
            texts[words] = done.stdout + done.stderr
        self.fanmill("run", *self.remote, "--each=in/*", "--send={}", "false", code=1)
        self.until(lambda: not self.drivers())
        self.parts["node1"].terminate()
        self.assert_ends("node1")
        texts |= self.store.tree("out")
        texts |= {path: data.decode("latin-1") for path, data in self.tree(self.folder).items()}
        self.assertIn("PATH=", texts["env"])
        self.assertEqual([name for name, text in texts.items()
                          if store.SECRET in text or store.KEY_ID in text], ["store.env"])

    def test_exec_without_remote_withholds_only_the_keys_of_the_cluster(self):
        with self.variables(**NO_KEY):
            self.start_host("node1")
        for secret, is_passed in ((store.SECRET, False), ("another-secret", True)):
            with self.variables(FANMILL_REMOTE_ENV=str(self.write_keys(secret))):
                variables = self.fanmill("exec", "--scratch", "env").stdout
            self.assertEqual(store.SECRET in variables, is_passed)

    def test_exec_passes_a_key_that_env_names(self):
        with self.variables(**NO_KEY):
            self.start_host("node1")
        done = self.fanmill("exec", *self.remote, "--scratch", "--env=AWS_ACCESS_KEY_ID", "env")
        self.assertEqual((store.KEY_ID in done.stdout, store.SECRET in done.stdout), (True, False))


if __name__ == "__main__":
    harness.main()
