"""Wrong folders, URLs, keys and names, and the stores that only give files. R222, R223"""
import http.server
import socketserver

import rig
import store
from rig import COPY, VERBS, long, stage
from support import harness


class RefusalTest(rig.ClusterTest):
    has_host = False

    def refusals(self, *remotes, returns="result"):
        """Checks that each command refuses these folders before a task runs. Returns the errors."""
        options = [f"--remote={remote}" for remote in remotes]
        stages = stage("only", ":", "in/a", returns)
        self.write("options.toml", stages)
        self.write("table.toml", "[remote]\n" + "".join(
            '"{}" = "{}"\n'.format(*remote.split("=", 1)) for remote in remotes) + stages)
        words = (*options, "--send=in/a", "--return", returns, "touch", self.folder / "ran")
        done = [self.fanmill("submit", *words, ":::", 1, code=2),
                self.fanmill("run", *words, ":::", 1, code=2),
                self.fanmill("exec", *words, code=125),
                self.fanmill("pipeline", "run", "options.toml", *options, code=2),
                self.fanmill("pipeline", "submit", "table.toml", code=2)]
        self.assertEqual((self.take_runs(), (self.folder / "ran").exists()), ("", False))
        self.assertEqual(self.objects("list", "--json"), [])
        return [each.stderr for each in done]

    def assert_all_refuse(self, pattern, *remotes, **options):
        with self.subTest(remotes=remotes, pattern=pattern):
            for error in self.refusals(*remotes, **options):
                self.assertRegex(error, pattern)
                self.assertNotIn("hush", error)

    def test_a_bad_folder(self):
        self.write("full/deep/file")
        for folder in ".", "/data", "../up", "a/../b", "full":
            self.assert_all_refuse(f"'{folder}'", f"{folder}=s3://lab/a")
        self.assert_all_refuse("'in/b' lies in", "in/b=s3://lab/b", "in=s3://lab/a")
        for entry in "in", "in=", "=s3://lab/a", "s3://lab/a":
            self.assert_refused(2, "--remote", "run", "--remote", entry, "true", ":::", 1)

    def test_a_bad_url_is_not_repeated(self):
        for url, cause in {"gs://hush/a": "scheme", "/hush": "scheme", "s3://me:hush@lab": "bucket",
                           "rclone::s3,secret_access_key=hush:lab": "inline",
                           "rclone:name,secret_access_key=hush:lab": "inline",
                           "https://me:hush@127.0.0.1/a": "password",
                           "https://127.0.0.1/a?key=hush": "query"}.items():
            self.assert_all_refuse(cause, f"in={url}")

    def test_a_folder_that_cannot_take_products(self):
        self.sources("a")
        source = f"in={self.store.url('in')}"
        for url, cause in {self.store.url("in/sub"): "overlaps", self.store.url(""): "overlaps",
                           "s3+anonymous://public/out": "read-only"}.items():
            self.assert_all_refuse(cause, source, f"out={url}", returns="out/a")
        self.store.fail("put", "AccessDenied")
        self.assert_all_refuse("s3://lab.*AccessDenied", source, f"out={self.store.url('out')}",
                               returns="out/a")
        self.fanmill("run", "--remote", source, f"--remote=all={self.store.url('')}", "--send=in/a",
                     "--send={}", "--return=home", "--shell", "cat in/a {} > home", ":::",
                     "all/in/a")
        self.assertEqual(self.tree()["home"].decode(), long("a") * 2)

    def test_a_missing_bucket_is_named_and_not_created(self):
        self.sources("a")
        self.assert_all_refuse("s3://typo.*bucket does not exist", f"in={self.store.url('in')}",
                               "out=s3://typo/out", returns="out/a")
        self.assert_all_refuse("s3://typo.*bucket does not exist", "in=s3://typo/in")

    def test_bad_credentials_or_no_rclone(self):
        self.sources("a")
        self.write("old", "#!/bin/sh\necho 'unknown flag' >&2; exit 1\n", 0o755)
        for cause, changes in {
                "s3://lab.*SignatureDoesNotMatch": {"AWS_SECRET_ACCESS_KEY": "hush-hush"},
                "s3://lab.*InvalidAccessKeyId": {"AWS_ACCESS_KEY_ID": "hush-hush"},
                "s3://lab.*no credentials": {"AWS_ACCESS_KEY_ID": None,
                                             "AWS_SECRET_ACCESS_KEY": None},
                "rclone.*conda-forge": {"FANMILL_RCLONE": "no-such-program"},
                "1.68.*conda-forge": {"FANMILL_RCLONE": "./old"}}.items():
            with self.variables(**changes):
                self.assert_all_refuse(cause, f"in={self.store.url('in')}")

    @rig.fake_only
    def test_an_rclone_before_1_68(self):
        with self.variables(FAKE_RCLONE_VERSION="67"):
            self.assert_all_refuse("too old.*1.68", "in=s3://lab/in")

    def test_a_missing_common_object_or_a_glob_without_a_match(self):
        self.sources("b")
        self.assert_all_refuse("in/a", f"in={self.store.url('in')}")
        self.define(stage("map", ":", each="in/*.x"))
        for verb in VERBS:
            self.assert_refused(2, "s3://lab", *verb, *self.remote, "--each=in/*.x", "true")
            self.assert_refused(2, "'*.x'", *verb, "--each=*.x", "true")
            self.assert_refused(2, "s3://lab", "pipeline", *verb)

    def test_a_remote_path_needs_a_private_folder(self):
        self.sources("a")
        for paths in ("in/a", "home"), (None, "out/a"):
            self.define(stage("only", ":", *paths, scratch=False))
            self.assert_refused(2, "scratch", "pipeline", "run")

    def test_a_url_in_place_of_a_path_shows_the_right_form(self):
        for verb in VERBS:
            self.assert_refused(2, "--remote", *verb, "--send=s3://lab/a", "true", ":::", 1)
            self.assert_refused(2, "--remote", *verb, "--each=s3://lab/*", "true")
            self.assert_refused(2, "--remote", *verb, "--return=s3://lab/out", "true", ":::", 1)
            self.assert_refused(2, "--remote", *verb, "--return={}", "--return-to=s3://lab/out",
                                "touch", ":::", "a")


class NameTest(rig.ClusterTest):
    NAMES = ("odd\tname", "odd\u201bname", "odd\u2400name", "odd\u2421name")

    def assert_not_matched(self, key):
        self.sources("good.x", key)
        self.define(stage("map", ":", "{}", each="in/**/*"))
        self.assert_refused(2, "odd", "submit", *self.remote, "--each=in/**/*", *COPY)
        self.assert_refused(2, "odd", "run", *self.remote, "--send=in", "true", ":::", 1)
        self.assert_refused(2, "odd", "pipeline", "run")
        done = self.fanmill("run", *self.remote, "--each=in/*.x", "echo")
        self.assertEqual(done.stdout, "in/good.x\n")
        self.store.delete(f"in/{key}")

    def test_a_matched_name_that_rclone_would_change_is_refused(self):
        for name in self.NAMES[:3]:
            self.assert_not_matched(name)

    @rig.fake_only
    def test_a_matched_key_with_an_empty_part_or_dots_is_refused(self):
        for key in "odd//a", "odd/../a":
            self.assert_not_matched(key)

    def test_a_task_may_name_a_replaced_object_but_no_staged_one(self):
        self.sources(".fanmill/a", ".fanmill-replaced/a")
        words = ("run", *self.remote, "--send={}", "cat", ":::")
        self.assertIn("cannot send", self.fanmill(*words, "in/.fanmill/a", code=1).stderr)
        self.assertEqual(self.fanmill(*words, "in/.fanmill-replaced/a").stdout,
                         long(".fanmill-replaced/a"))

    def test_such_a_product_or_a_link_fails_only_its_task(self):
        scripts = [f": > 'out/{name}'" for name in self.NAMES] + ["ln -s good out/odd"]
        for verb in VERBS:
            good, *others = self.results(*verb, *self.remote, "--return=out/", "--shell", "eval {}",
                                         ":::", ": > out/good", *scripts, code=1)
            self.assertEqual([(task["status"], "out/odd" in task["stderr"]) for task in others],
                             [("failed", True)] * len(scripts))
            self.assertEqual((good["status"], self.take_products()), ("ok", {"good": ""}))


class Site(http.server.BaseHTTPRequestHandler):
    def do_HEAD(self):
        name = self.path.removeprefix("/data/")
        self.send_response(200 if name in ("a%20b", "sizeless", "timeless") else 404)
        if name != "sizeless":
            self.send_header("Content-Length", 4)
        if name != "timeless":
            self.send_header("Last-Modified", self.date_time_string(1e9))
        self.end_headers()

    def do_GET(self):
        self.do_HEAD()
        self.wfile.write(b"web\n")

    def log_message(self, *_):
        pass


class SchemeTest(rig.ClusterTest):
    def start_site(self):
        site = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Site)
        return f"http://127.0.0.1:{self.enterContext(store.serving(site)).server_address[1]}/data"

    def test_a_web_folder_gives_named_files_that_have_a_size_and_a_time(self):
        remote = f"--remote=in={self.start_site()}"
        for verb in VERBS:
            good, *others = self.results(*verb, remote, "--send=in/{}", "cat", "in/{}", ":::",
                                         "a b", "missing", "sizeless", "timeless", code=1)
            self.assertEqual(good["stdout"], "web\n")
            for task, text in zip(others, ("not exist", "download", "download"), strict=True):
                self.assertIn(text, task["stderr"])
            self.assert_refused(2, "web", *verb, remote, "--each=in/*", "true")
            self.assert_refused(2, "read-only", *verb, remote, "--return=in/{}", "true", ":::", 1)

    def test_a_public_bucket_needs_no_key(self):
        self.store.public.put(self.store.prefix + "a", b"public\n")
        with self.variables(AWS_ACCESS_KEY_ID=None, AWS_SECRET_ACCESS_KEY=None):
            for verb in VERBS:
                done = self.fanmill(*verb, f"--remote=in=s3+anonymous://public/{self.store.prefix}",
                                    "--each=in/*", "--send={}", "cat")
                self.assertEqual(done.stdout, "public\n")

    def test_a_public_bucket_without_listings_gives_many_named_files(self):
        for number in range(40):
            self.store.public.put(f"{self.store.prefix}{number}", b"x")
        self.store.fail("list", "AccessDenied")
        done = self.wait(f"--remote=in=s3+anonymous://public/{self.store.prefix}", "--send=in/{}",
                         "cat", "in/{}", ":::", *range(40))
        self.assertEqual(done.stdout, "x" * 40)

    def test_rclone_gets_its_configuration_but_no_options_from_the_variables(self):
        texts = self.sources("a")
        settings = {"OWN_TYPE": "s3", "OWN_PROVIDER": "Other", "OWN_ENV_AUTH": "true",
                    "OWN_ENDPOINT": self.store.endpoint, "WEB_TYPE": "http",
                    "WEB_URL": self.start_site() + "/"}
        self.env |= {f"RCLONE_CONFIG_{name}": value for name, value in settings.items()}
        self.env["RCLONE_DRY_RUN"] = "true"
        source, target = (word.replace("s3://", "rclone:own:") for word in self.remote)
        self.fanmill("run", source, target, "--each=in/*", *COPY)
        self.assertEqual(self.take_products(), texts)
        for name, cause in ("web", "neither move nor copy"), ("unknown", "unknown"):
            self.assert_refused(2, cause, "run", source, f"--remote=out=rclone:{name}:out",
                                "--each=in/*", *COPY)


if __name__ == "__main__":
    harness.main()
