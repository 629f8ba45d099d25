"""One tree with links and hidden names passes through each, send and return, in each way."""
from support import harness
from support.ways import PIPELINES, Case, WaysTest

BATCHES = ("run", "submit")
COMMANDS = (*BATCHES, "exec")
TREE = """
mkdir -p data/run1 data/.h data/.git data/__pycache__ .fanmill ../disk/run2
touch data/run1/a.txt ../disk/run2/b.txt data/.h/h.txt data/.git/g.txt data/__pycache__/p.txt
touch .fanmill/f.txt
ln -s ../../disk/run2 data/run2
ln -s gone data/run1/c.txt
"""
GLOB = "data/**/*.txt"
PLAIN, LINKED, BROKEN = "data/run1/a.txt", "data/run2/b.txt", "data/run1/c.txt"
HIDDEN, BYTECODE = "data/.h/h.txt", "data/__pycache__/p.txt"


def each(glob, exclude=(), setup="", **expected):
    options = {"each": glob, "send": "{}"} | ({"exclude": exclude} if exclude else {})
    return Case("echo {}", setup=TREE + setup, options=options, **expected)


def send(path, exclude="c.txt", **expected):
    return Case("find . -name '*.txt' | cut -c3-", setup=TREE,
                options={"send": path, "exclude": exclude}, **expected)


class Patterns(WaysTest):
    def test_each_of_a_command_follows_links_and_refuses_broken_ones_and_loops(self):
        self.check(
            each(GLOB, setup=f"rm {BROKEN}", lines=[PLAIN, LINKED, BYTECODE]),
            each("data/**/b.txt", setup="ln -s self data/self", lines=[LINKED]),
            each(GLOB, ok=False, stderr=f"'{BROKEN}': it is a broken link"),
            each("data/**/a.txt", setup="ln -s .. data/run1/up", ok=False,
                 stderr="'data/run1/up': this link leads back"),
            each("data/**/a.txt", setup='ln -s "$PWD/data/run1" data/run2/x; '
                 "ln -s ../run2 data/run1/y", ok=False, stderr="this link leads back"),
            ways=BATCHES)

    def test_each_of_a_command_names_special_files_and_excluded_matches(self):
        self.check(
            each("data/run1/[ab]*", setup="mkfifo data/run1/b.txt", lines=[PLAIN],
                 stderr="'data/run1/b.txt': it is a device"),
            each("data/*/[ab].txt", exclude="run2/", lines=[PLAIN, LINKED],
                 stderr=f"--exclude .* still takes '{LINKED}'"),
            ways=BATCHES)

    def test_each_of_a_command_prints_no_notice_without_a_cause(self):
        self.check(
            each("data/*/**/[abl].txt", exclude=["*.log", "data"],
                 setup="ln -s a.txt data/run1/l.txt", lines=[PLAIN, LINKED, "data/run1/l.txt"]),
            ways=BATCHES, also=lambda way, case, result: self.assertNotIn("--each", result.stderr))

    def test_send_of_a_command_follows_links_and_takes_no_glob(self):
        self.check(
            send(".", lines=[PLAIN, LINKED, HIDDEN, BYTECODE]),
            send("data", exclude="other", ok=False, stderr=f"'{BROKEN}': it is a link to a"),
            send(GLOB, ok=False, stderr="takes no wildcards"),
            ways=COMMANDS)

    def test_a_stage_follows_links_and_refuses_a_broken_one(self):
        self.check(
            each(GLOB, exclude="c.txt", lines=[PLAIN, LINKED]),
            each(GLOB, ok=False, stderr=f"'{BROKEN}': it is a broken link"),
            send(GLOB, lines=[PLAIN, LINKED]),
            send(".", lines=[PLAIN, LINKED, HIDDEN]),
            send("data", exclude="other", ok=False, stderr=f"'{BROKEN}': it is a broken link"),
            ways=PIPELINES)

    def test_return_enters_hidden_folders_but_no_link(self):
        self.check(
            Case(TREE.replace("../disk", "disk"), options={"return": GLOB},
                 products={PLAIN: "", HIDDEN: "", LINKED: None, BYTECODE: None}),
            ways=COMMANDS + PIPELINES,
            also=lambda way, case, result: self.assertTrue((result.folder / BROKEN).is_symlink()))


if __name__ == "__main__":
    harness.main()
