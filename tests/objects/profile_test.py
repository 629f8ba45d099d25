"""AWS profiles, the types of products, and the messages about common mistakes."""
import signal

import rig
import store
from rig import COPY, stage
from support import harness

NO_KEY = {"AWS_ACCESS_KEY_ID": None, "AWS_SECRET_ACCESS_KEY": None}


class ProfileTest(rig.ClusterTest):
    has_host = False

    def write_key(self, secret):
        self.write("../../.aws/new", f"[default]\naws_access_key_id = {store.KEY_ID}\n"
                   f"aws_secret_access_key = {secret}\n", 0o600)
        (self.folder / ".aws/new").replace(self.folder / ".aws/credentials")

    def test_a_host_reads_a_renewed_profile(self):
        texts = self.sources("a")
        self.write_key(store.SECRET)
        with self.variables(**NO_KEY):
            self.start_host("node1")
        expiry = self.store.fail(rig.UPLOAD, "ExpiredToken")
        self.start_command("batch", "submit", "--wait", *self.remote, "--each=in/*", *COPY)
        self.await_request(expiry)
        old = set(self.rclones())
        self.until(lambda: set(self.rclones()) - old)
        expiry.end()
        self.assert_ends("batch")
        self.assertEqual((self.take_products(), self.take_runs()), (texts, "a"))

    @rig.fake_only
    def test_a_local_run_names_a_withdrawn_key_and_takes_the_new_one(self):
        self.write_key(store.SECRET)
        self.define(stage("make", 'until [ -e "$HOME/go" ]; do sleep 0.01; done; : > out/a', None,
                          "out/a"))
        with self.variables(**NO_KEY):
            self.start_command("run", "pipeline", "run")
        self.until((self.folder / "runs").read_text)
        keys = self.store.endpoint.removeprefix("file://") + "/keys"
        with open(keys, "w") as file:
            file.write(f"{store.KEY_ID} renewed\n")
        (self.folder / "go").touch()
        self.until(lambda: "is not available" in self.fanmill("pipeline", "status").stdout)
        self.write_key("renewed")
        self.assert_ends("run")
        self.assertEqual(self.take_runs(), "make")

    def test_the_endpoint_of_a_profile_reaches_the_hosts(self):
        texts = self.sources("a")
        self.write("../../config", f"[profile lab]\nendpoint_url = {self.store.endpoint}\n")
        with self.variables(AWS_ENDPOINT_URL=None):
            self.start_host("node1")
            with self.variables(AWS_CONFIG_FILE=f"{self.folder}/config", AWS_PROFILE="lab"):
                self.fanmill("submit", "--wait", *self.remote, "--each=in/*", *COPY)
        self.assertEqual(self.take_products(), texts)


class MessageTest(rig.LocalTest):
    def test_a_product_has_the_type_of_its_name(self):
        self.fanmill("run", *self.remote, "--return={}", "touch", ":::", "out/a.html")
        self.assertEqual(self.store.media_type("out/a.html"), "text/html; charset=utf-8")

    def test_a_public_bucket_on_another_server_names_the_endpoint(self):
        self.define(stage("read", "cat far/a", "far/*"))
        self.pipeline("--remote=far=s3+anonymous://elsewhere/data", code=2)
        self.assertIn(f"at your endpoint {self.store.endpoint}; ", self.stderr)
        self.assertIn("rclone:NAME", self.stderr)

    def test_an_unused_remote_folder_gets_a_notice(self):
        self.sources("a")
        self.define(stage("make", "cp in/a outs", "in/a", "outs/a"))
        self.pipeline()
        self.assertEqual(self.stderr.count("no stage names a path in the remote folder"), 1)
        self.assertIn("remote folder 'out'", self.stderr)

    def test_a_url_in_a_known_folder_gets_its_path(self):
        url = self.store.url("in/a")
        self.write("sheet", url + "\n")
        self.define(stage("read", "cat {}", "{}", arg_file="sheet"))
        self.pipeline(code=2)
        self.assertIn("write 'in/a' instead", self.stderr)
        self.assertIn("write 'in/a' instead",
                      self.fanmill("run", *self.remote, "--send={}", "cat", ":::", url,
                                   code=1).stderr)

    def test_an_interrupt_does_not_name_rclone_as_a_process_of_a_task(self):
        self.define(stage("make", ": > out/a", None, "out/a"),
                    stage("wait", 'until [ -e "$HOME/go" ]; do sleep 0.01; done', "out/a"))
        self.start_command("run", "pipeline", "run")
        self.until(lambda: "wait" in (self.folder / "runs").read_text())
        self.parts["run"].send_signal(signal.SIGINT)
        self.until(lambda: "finishing" in self.log("run"))
        (self.folder / "go").touch()
        self.assertNotIn("left running", self.assert_ends("run", -signal.SIGINT))
        self.write("copy/pipeline.toml", (self.work / "pipeline.toml").read_text())
        self.take_runs()
        self.assertEqual(self.pipeline("copy/pipeline.toml"), "wait")


if __name__ == "__main__":
    harness.main()
