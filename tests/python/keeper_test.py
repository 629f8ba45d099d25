"""The keeper of local() starts the same parts with the same options as `fanmill up`."""
import json
import os
import pathlib

import fanmill
import rig
from support import harness


def children_of(pid):
    return pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()


def command_line_of(pid):
    return pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]


def options_by_program(command_lines):
    found = {}
    for program, *words in command_lines:
        words.remove("--no-key")  # the only option without a value
        found[os.path.basename(program)] = dict(zip(words[::2], words[1::2], strict=True))
    return found


class Keeper(rig.Test):
    maxDiff = None

    def test_differs_from_fanmill_up_only_in_sockets_logs_and_the_worker(self):
        with fanmill.local(3) as cluster:
            self.assertEqual(list(cluster.map("noop", ["a"])), [b""])  # every part has started
            [keeper] = children_of(os.getpid())
            started = options_by_program(map(command_line_of, children_of(keeper)))
            address = cluster.address
        folder = os.path.dirname(address.removeprefix("ipc://"))
        plan = rig.run("fanmill", "up", "--dry-run", "--json", "--no-key", "--slots", "3",
                       "--listen", address, "--state", f"{folder}/state", "--durability", "os")
        wanted = options_by_program(part["argv"] for part in json.loads(plan.stdout))

        del wanted["fanmill-controller"]["--address-file"]
        for role in ("controller", "sink", "ventilator"):
            wanted[f"fanmill-{role}"] |= {"--listen": f"ipc://{folder}/{role}",
                                          "--log-level": "error"}
        wanted["fanmill-worker"] |= {"--name": "local", "--drain-timeout": "0",
                                     "--log-level": "info"}
        self.assertEqual(started, wanted)


if __name__ == "__main__":
    harness.main()
