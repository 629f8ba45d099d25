"""Clients, workers and relays connect from afar, and open their connections side by side. R266"""
import sys
from unittest import mock

from rig import TeamTest
from support import harness
from support.cluster import own_loopback
from support.harness import PATIENCE_S
from support.proxy import FarLink


class Distance(TeamTest):
    def test_all_kinds_of_peers_connect_over_a_round_trip_of_a_second(self) -> None:
        port = self.open_door()
        door = FarLink({("127.0.0.1", 0): ("127.0.0.1", port)}, 0)
        self.addCleanup(door.close)
        (self.folder / "door").write_text(f"127.0.0.1:{door.port}\n")
        guest, lab = self.invite("guest"), self.invite("lab", "--worker")
        door.round_trip_s = 1
        self.start("relay", "fanmill-relay", "--listen", own_loopback(),
                   "--controller", self.far_link(1).host)
        program = f"import fanmill; fanmill.connect(key='{guest}').submit('noop', [''])"
        commands = {"join": ["fanmill", "join", guest],
                    "submit": ["fanmill", "submit", "--key", guest, "--wait", "echo", ":::", "far"],
                    "python": [sys.executable, "-c", program]}
        with self.acting_as("guest"):
            self.start_worker("lab", 1, "--key", lab)
            clients = [self.start(name, *words) for name, words in commands.items()]
        self.assertEqual([each.wait(PATIENCE_S) for each in clients], [0, 0, 0], self.logs())
        self.await_worker("lab")
        self.until(lambda: "event=connected" in self.log("relay"))
        self.assertNotIn("it sent nothing", self.log("door"))

    def test_the_reader_connects_while_the_batch_is_not_open_yet(self) -> None:
        link = self.far_link(0)
        calls = self.enterContext(mock.patch.object(link, "_link", wraps=link._link))
        with self.stalled("ventilator"):
            client = self.start("submit", "fanmill", "submit", "--controller", link.host, "--wait",
                                "true", ":::", "1")
            # These are the ports for control, signals, intake and facts.
            self.until(lambda: len({call.args[1] for call in calls.call_args_list}) == 4)
        self.assertEqual(client.wait(PATIENCE_S), 0)


if __name__ == "__main__":
    harness.main()
