"""A client behind a slow link and a relay sends and receives each payload once. R249"""
from support import harness
from support.files import FilesTest, noise
from support.proxy import DOWN, UP, Gate

SIZE = 240_000  # It fits into one message.
RATE = 80_000  # That message takes longer than a client waits for a silent socket.


class SlowLinkTest(FilesTest):
    needs_hiding = False

    def setUp(self):
        super().setUp()
        self.start_host("a")
        relay, front = self.other_address(2), self.other_address(3)
        self.start("relay", "fanmill-relay", "--listen", relay, "--advertise", front)
        self.until(lambda: "event=connected" in (self.folder / "relay.log").read_text())
        self.link = Gate(front, relay, range(21000, 21007))
        self.addCleanup(self.link.close)
        self.far = ("--controller", front)

    def write_values(self, count):
        return self.write("values", "".join(noise(SIZE // 8).hex() + "\n" for _ in range(count)))

    def test_values_a_spec_and_a_file_go_up_once(self):
        self.write_values(4)
        self.write("in", noise(SIZE))
        self.link.rate = RATE
        commands = {"values": ["-a", "values", "true"],
                    "spec": ["true", *4 * [SIZE // 4 * "x"], ":::", 1],
                    "file": ["--send", "in", "true", ":::", 1]}
        for name, words in commands.items():
            self.start_command(name, "submit", *self.far, "--scratch", *words)
        for name in commands:
            self.assert_ends(name)
        self.assertIn(self.link.moved[UP], range(3 * SIZE, 4 * SIZE))

    def test_an_output_and_a_file_come_down_once(self):
        batches = {
            "output": self.submit("--scratch", "--shell", "yes | head -c {}", ":::", SIZE),
            "file": self.submit("--return", "out", "--shell", "head -c {} /dev/urandom >out",
                                ":::", SIZE)}
        self.fanmill("wait", *batches.values())
        self.link.rate = RATE
        self.start_command("output", "results", *self.far, batches["output"])
        self.start_command("file", "results", *self.far, "--return-to", ".", batches["file"])
        self.assertIn(SIZE // 2 * "y\n", self.assert_ends("output"))
        self.assert_ends("file")
        self.assertEqual((self.work / "out").stat().st_size, SIZE)
        self.assertIn(self.link.moved[DOWN], range(2 * SIZE, 3 * SIZE))

    def test_values_survive_a_cut_and_a_restart_of_the_ventilator(self):
        values = self.write_values(80)
        self.link.shut(UP, SIZE)
        self.start_command("submit", "submit", *self.far, "--scratch", "-a", "values", "echo")
        self.until(lambda: self.link.holds)
        with self.link.changed:
            self.link.cut()
            self.link.shut(UP, 2 * SIZE)
        self.until(lambda: self.link.holds)
        self.restart("ventilator")
        self.link.open()
        self.assert_ends("submit")
        self.assertTrue(self.fanmill("results", "-k", 1).stdout.encode() == values)


if __name__ == "__main__":
    harness.main()
