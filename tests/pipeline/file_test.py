#!/usr/bin/env python3
"""The meaning of the keys in a pipeline's file."""
import harness
from rig import PipelineTest, stage, task


class KeysTest(PipelineTest):
    def test_the_keys_for_logs_and_temporary_files_repeat_no_task(self) -> None:
        table = {"arg_file": "t", "jsonl": True}
        self.begin(stage("a", "touch {x}", returns="{x}", **table),
                   """printf '{"y":%s,"x":"o"}\\n' 1 2 >t""")
        self.assert_runs(1)
        (self.work / self.file).write_text(stage(
            "a", "touch {x}", returns="{x}", log="{y}.log", return_failed="{y}.err",
            temporary=True, allow_empty=True, **table))
        self.assert_runs(0)

    def test_an_attempt_in_place_keeps_the_files_that_it_finds(self) -> None:
        run = """echo >>n; mkdir -p ./-d; o='./-d/a *'; case $(wc -l <n) in
                 1) echo 1 >"$o";; 2) mkdir "$o"; echo 2 >"$o/f";; 3) ln -s gone "$o";;
                 *) echo 4 >"$o"; exit;; esac; false"""
        keys = {"scratch": False, "retries": 3, "retry_delay": "1ms"}
        for text in (stage("a", run, returns=r"-d/a \*", **keys),
                     task("a", run, returns="-d/a *", **keys)):
            self.begin(text, "mkdir -p .fanmill/replaced; echo 0 >.fanmill/replaced/-d")
            self.assert_runs(1)
            self.assertIn("moved '-d/a *' to '.fanmill/replaced/-d.2/a *.3'", self.stderr)
            self.assertEqual(self.shell("cat ./-d/*; cd .fanmill/replaced/-d.2; "
                                        "cat ../-d 'a *' *.2/f; readlink *.3"),
                             "4\n0\n1\n2\ngone\n")


if __name__ == "__main__":
    harness.main()
