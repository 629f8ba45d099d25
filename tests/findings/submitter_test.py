"""The submitter's own waits (R275), the moments after the end of a batch, and findings so far."""
import json
import os

from support import harness
from support.cluster import ClusterTest, server_command


class Submitter(ClusterTest):
    def one_slow_call(self, call: str, folder: str, milliseconds: int) -> list[str]:
        """Returns the start of a command line whose first such call below the folder is late."""
        return ["env", f"LD_PRELOAD={harness.BIN}/libdiskfault.so", f"FAULT_CALL={call}",
                f"FAULT_DIR={os.path.realpath(self.folder)}/{folder}",
                f"FAULT_DO=slow:{milliseconds}"]

    def causes(self, *words: object) -> list[tuple[str, str]]:
        shown = json.loads(self.fanmill(*words, "--json").stdout)
        batch = shown.get("batches", [shown])[0]
        return [(each["cause"], each["where"]) for each in batch.get("findings", [])]

    def test_a_slow_delivery_is_printed_and_stays_in_the_report(self) -> None:
        done = self.fanmill("submit", "--wait", "--return", "{}", "--return-to", "out", "touch",
                            ":::", "made", before=self.one_slow_call("fsync", "out", 5000))
        self.assertRegex(done.stderr, "delivery of their results took .* this machine's disk")
        self.fanmill("wait", self.submit("true", ":::", 1))  # The earlier rows are durable now.
        self.restart("controller")
        self.assertIn(("disk", "submitter"), self.causes("report", 1))
        self.fanmill("verify", "--state", self.folder / "state", 1)

    def test_commands_wait_until_the_controller_has_recorded_the_end(self) -> None:
        self.kill("controller")
        self.start("controller", *self.one_slow_call("write", "state", 2000),
                   f"FAULT_WHILE={self.folder}/slow",
                   *server_command("controller", self.head, self.folder / "state"))
        self.fanmill("submit", "--wait", "touch", ":::", self.folder / "slow")
        self.until(lambda: "diskfault" in self.log("controller"))
        expected = {"report 1 --json": '"complete": ?true', "status 1": " done ",
                    "status": " done ", "list": " done "}
        for line in expected:
            self.start(line, "fanmill", *line.split())
        for line, pattern in expected.items():
            self.assertEqual(self.parts[line].wait(harness.PATIENCE_S), 0)
            self.assertRegex(self.log(line), pattern)

    def test_status_has_the_findings_so_far_also_without_the_sink(self) -> None:
        self.submit("--max-running", 1, "--array", "1-9999", "--shell", "sleep 0.2 # {}")
        self.until(lambda: ("limit", "batch") in self.causes("status"))
        self.assertRegex(self.fanmill("status", 1).stdout, "delay of batch 1: .*--max-running")
        with self.stalled("sink"):
            self.assertIn("findings", self.objects("status", 1, "--json")[0])


if __name__ == "__main__":
    harness.main()
