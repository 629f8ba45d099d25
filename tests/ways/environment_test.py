"""In each way, a task gets the variables, the programs and the umask of its submitter."""
import dataclasses

from support import harness
from support.ways import LOCAL, NO_FILES, WAYS, Case, WaysTest

PRIVATE = ("sh", "-c", 'umask 077; exec "$@"', "sh")


class Environment(WaysTest):
    def test_variables(self):
        case = Case(["sh", "job.sh"], files={"job.sh": 'echo "$OUT/a"'}, env={"OUT": "two\nlines"},
                    options={"cwd": "."}, lines=["two", "lines/a"])
        self.check(case, ways=[way for way in WAYS if "pipeline" not in way])
        self.check(Case("env | grep ^O.T=", env={"OUT": "res"}, lines=["OUT=res"]))

    def test_programs(self):
        own = Case("uname", files={"env/uname": "#!/bin/sh\necho mine\n"},
                   env={"PATH": "$PWD/env:$PATH"}, lines=["mine"])
        self.check(own)
        self.check(dataclasses.replace(own, options={"clean-env": True}, lines=["Linux"],
                                       without=["sbatch", *LOCAL]))

    def test_the_umask(self):
        for way in WAYS:
            with self.subTest(way=way):
                result = self.run_way(way, Case("umask"), before=PRIVATE)
                self.assertEqual(result.stdout, "0077\n", result)

    def test_the_modes_of_returned_files(self):
        case = Case("touch plain shown; chmod 644 shown", options={"return": ["plain", "shown"]})
        for way in (way for way in WAYS if way not in NO_FILES):
            with self.subTest(way=way):
                folder = self.run_way(way, case, before=PRIVATE).folder
                self.assertEqual([(folder / name).stat().st_mode & 0o777
                                  for name in ("plain", "shown")], [0o600, 0o644])


if __name__ == "__main__":
    harness.main()
