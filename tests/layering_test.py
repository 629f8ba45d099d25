"""Holds the tree to its own rules (CONTRIBUTING.md): who may include whom, what pure code must not
touch, how long a file may be, and that every rule of PROTOCOL.md is cited by a test."""
import os
import re
import unittest

from support import harness

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
ROLES = {"ventilator", "worker", "sink", "controller", "relay"}
# A folder includes only those after it.
PRODUCTS = ["cli", "pipeline", "slurm", "monitor", "fleet", "archive", "batch", "lib"]
PURE_TARGETS = {
    "lib/core": "fanmill_core",
    "lib/command": "fanmill_command",
    "lib/files": "fanmill_files",
    "monitor/page": "fanmill_page",
    "pipeline/costs": "fanmill_pipeline_rule",
    "pipeline/views": "fanmill_pipeline_views",
    "lib/details": "fanmill_details",
    "lib/daemon": "fanmill_health_reporter",
    "monitor/doctor": "fanmill_doctor",
    "lib/report": "fanmill_report",
    "monitor/dashboard": "fanmill_dashboard",
    "archive/verify": "fanmill_verify",
    "ventilator": "ventilator_core",
    "worker": "worker_core",
    "sink": "sink_core",
    "controller": "controller_core",
    "relay": "relay_core",
}
PURE_SYSTEM_HEADERS_BANNED = re.compile(
    r"#include <(thread|mutex|fstream|iostream|random|filesystem|future|condition_variable|ctime|"
    r"unistd\.h|fcntl\.h|poll\.h|zmq.*|spdlog/.*|sys/.*)>")
PURE_NAMES_BANNED = re.compile(
    r"steady_clock|system_clock|random_device|mt19937|_distribution\b|\babsl::Now\b|\bgetenv\b|"
    r"\babsl::BitGen\b|\babsl::Hash\b|\bstd::this_thread\b|map<.*> [a-z_]+ = \d+;  // proto map")
LINES_MAX = 500


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        return file.read()


def is_source_folder(path):
    """Returns false for hidden folders and for the output of builds."""
    name = os.path.relpath(path, ROOT)
    is_output = re.fullmatch(r"build|build-(?!aux$)[^/]*", name)
    return not (name.startswith(".") or is_output or os.path.exists(path + "/CMakeCache.txt"))


def tracked(*suffixes):
    """Lists the project's files without git, which a source archive lacks."""
    found = []
    for folder, below, names in os.walk(ROOT):
        below[:] = [name for name in below if is_source_folder(os.path.join(folder, name))]
        found += [os.path.join(folder, name) for name in names if name.endswith(suffixes)]
    return sorted(os.path.relpath(path, ROOT) for path in found)


def includes(path):
    return re.findall(r'#include "([^"]+)"', read(path))


def sources_of(folder, target):
    text = read(folder + "/CMakeLists.txt")
    found = re.search(r"add_library\(\s*%s\b([^)]*)\)" % target, text)
    if found is None:
        raise AssertionError("%s/CMakeLists.txt has no library %s" % (folder, target))
    words = re.sub(r"#.*", "", found.group(1)).split()
    return [folder + "/" + word for word in words if word.endswith(".cc")]


def pure_files():
    """The sources of the pure targets, and every header of the project that they reach."""
    files = [s for folder, target in PURE_TARGETS.items() for s in sources_of(folder, target)]
    seen = set()
    while files:
        path = files.pop()
        if path in seen or path.startswith("proto/"):
            continue
        seen.add(path)
        files += [i for i in includes(path) if os.path.exists(os.path.join(ROOT, i))]
    return sorted(seen)


def folder_of(path):
    """The folder that counts as one layer, or None outside the product."""
    if path.startswith(("ventilator/", "controller/", "relay/", "fleet/")):
        return path.split("/")[0]  # their folders are parts of one machine
    if path.split("/")[0] in {*PRODUCTS, "worker", "sink"}:
        return os.path.dirname(path)
    return None


class LayeringTest(unittest.TestCase):
    def test_pure_code_includes_only_pure_code(self):
        sources = {s for folder, target in PURE_TARGETS.items() for s in sources_of(folder, target)}
        for path in pure_files():
            for name in includes(path):
                if name.startswith(("proto/", "absl/", "nlohmann/", "google/")):
                    continue
                with self.subTest(path=path, include=name):
                    beside = name[:-2] + ".cc"
                    self.assertTrue(
                        not os.path.exists(os.path.join(ROOT, beside)) or beside in sources,
                        "%s is pure and includes %s, which belongs to a shell" % (path, name))

    def test_pure_code_touches_no_world(self):
        for path in pure_files():
            text = re.sub(r"//.*", "", read(path))
            with self.subTest(path=path):
                self.assertIsNone(PURE_SYSTEM_HEADERS_BANNED.search(text))
                self.assertIsNone(PURE_NAMES_BANNED.search(text))

    def test_only_a_main_and_the_local_run_see_several_roles(self):
        for path in tracked(".cc", ".h"):
            top = path.split("/")[0]
            if top not in ROLES | set(PRODUCTS) or path.startswith("cli/local/"):
                continue
            for name in includes(path):
                other = name.split("/")[0]
                with self.subTest(path=path, include=name):
                    self.assertFalse(other in ROLES and other != top)

    def test_folders_include_each_other_in_one_direction(self):
        below = {}
        for path in tracked(".cc", ".h"):
            folder = folder_of(path)
            if folder is None or path.endswith("/main.cc"):
                continue
            found = {folder_of(name) for name in includes(path)} - {folder, None}
            below.setdefault(folder, set()).update(found)
        while below:
            lowest = [f for f, others in below.items() if not others & below.keys()]
            self.assertTrue(lowest, "a circle among %s" % sorted(below))
            for folder in lowest:
                del below[folder]

    def test_a_product_includes_only_those_below_it(self):
        for path in filter(folder_of, tracked(".cc", ".h")):
            top = path.split("/")[0]
            above = PRODUCTS[:PRODUCTS.index(top if top in PRODUCTS else "lib")]
            for name in includes(path):
                with self.subTest(path=path, include=name):
                    self.assertNotIn(name.split("/")[0], above)

    def test_the_library_includes_no_role(self):
        for path in tracked(".cc", ".h"):
            if path.startswith("lib/"):
                for name in includes(path):
                    with self.subTest(path=path, include=name):
                        self.assertNotIn(name.split("/")[0], ROLES | {"tests", "bench"})

    def test_public_headers_include_no_other_library(self):
        for path in tracked(".h"):
            if path.startswith("include/"):
                with self.subTest(path=path):
                    self.assertNotRegex(read(path), r'#include ("|<zmq|<(?!sys/).*/)')

    def test_the_simulator_includes_no_shell(self):
        pure = set(pure_files())
        for path in tracked(".cc", ".h"):
            if path.startswith("tests/sim/"):
                for name in includes(path):
                    if name.startswith(("tests/sim/", "proto/", "lib/flags/", "absl/", "gtest/")):
                        continue
                    with self.subTest(path=path, include=name):
                        self.assertIn(name, pure)

    def test_zmq_is_used_in_one_folder(self):
        for path in tracked(".cc", ".h"):
            if "zmq.h" in read(path):
                with self.subTest(path=path):
                    self.assertTrue(path.startswith(("lib/net/", "tests/", "bench/")))

    def test_what_zeromq_offers_and_we_do_not_take(self):
        banned = re.compile(r"ZMQ_HEARTBEAT|ZMQ_FD\b|ZMQ_CONFLATE|zmq_socket_monitor|ZMQ_SNDMORE")
        for path in tracked(".cc", ".h"):
            if path.startswith(("tests/", "bench/")):
                continue
            with self.subTest(path=path):
                found = banned.search(re.sub(r"//.*", "", read(path)))
                # A REQ's empty delimiter, given back to it, is the one second frame there is.
                self.assertTrue(found is None or (found.group() == "ZMQ_SNDMORE" and
                                                  path == "lib/net/line.cc"), path)

    def test_only_the_three_checks_compare_a_revision(self):  # R153
        compares = re.compile(r"revision\w*(\(\))?\)? *([<>]=?|[=!]=) |[^-]([<>]=?|[=!]=) [\w.:>()-]*revision",
                              re.I)
        found = {path for path in tracked(".cc", ".h", ".py")
                 if not path.startswith(("tests/", "bench/")) and compares.search(read(path))}
        self.assertEqual(found, {
            "lib/core/suits.cc", "lib/core/revisions.cc",  # a worker, and the texts of the checks
            "lib/client/connection_revision.cc", "python/fanmill/_connection.py",
            "cli/fleet/restart.cc", "fleet/supervisor/replacement.cc",
            "controller/joining/admission.cc"})

    def test_files_hold_one_idea(self):
        for path in tracked(".cc", ".h"):
            with self.subTest(path=path):
                self.assertLessEqual(read(path).count("\n"), LINES_MAX)

    def test_no_two_headers_define_a_class_of_one_name(self):
        """The linker would silently merge their inline methods."""
        homes = {}
        pattern = r"^namespace ([\w:]+) \{|^(?:class|struct) (\w+)[^;<\n]*\{"
        for path in filter(folder_of, tracked(".h")):
            namespace = ""
            for opened, name in re.findall(pattern, read(path), re.M):
                namespace = opened or namespace
                if name:
                    self.assertEqual(homes.setdefault((namespace, name), path), path, name)

    def test_headers_say_what_they_are(self):
        for path in tracked(".h"):
            with self.subTest(path=path):
                self.assertTrue(read(path).startswith("// "), "opens with no comment")

    def test_python_tests_report_their_skips(self):
        for path in tracked("_test.py"):
            with self.subTest(path=path):
                call = "report_skip|Runner" if path.endswith("_suite_test.py") else "main"
                self.assertTrue(re.search(rf"\bharness\.({call})\(", read(path)),
                                "the file must end with harness.main(); see tests/support/")
                self.assertIsNone(re.search(r"\bunittest\.main\(", read(path)))

    def test_every_rule_has_a_test_that_cites_it(self):
        rules = set(re.findall(r"\*\*(R\d+)\*\*", read("proto/PROTOCOL.md")))
        self.assertGreater(len(rules), 50)
        cited = set()
        for path in tracked(".cc", ".py"):
            if path.startswith("tests/"):
                cited |= set(re.findall(r"\bR\d+\b", read(path)))
        self.assertEqual(sorted(rules - cited, key=lambda r: int(r[1:])), [])

    def test_rules_that_code_cites_exist(self):
        rules = set(re.findall(r"\*\*(R\d+)\*\*", read("proto/PROTOCOL.md")))
        for path in tracked(".cc", ".h"):
            for rule in re.findall(r"// (R\d+)\b", read(path)):
                with self.subTest(path=path, rule=rule):
                    self.assertIn(rule, rules)


if __name__ == "__main__":
    harness.main()
