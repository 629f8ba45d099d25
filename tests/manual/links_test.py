"""Checks that the manual has no dead links, and that it lists every page and every command.
It also checks the files and functions that the tour and the design pages name.
    links_test.py FANMILL"""
import os
import pathlib
import re
import subprocess
import sys
import unittest

from layering_test import ROOT, read, tracked
from support import harness

FANMILL = sys.argv[1]
TOUR = "docs/ARCHITECTURE.md"


def prose_of(text):
    return re.sub(r"(?ms)^ *```.*?^ *```$", "", text)


def links_in(text):
    text = re.sub(r"`[^`\n]*`", "", prose_of(text))
    found = re.findall(r'(?m)(?:\]\(|^\[[^\]]+\]: +|(?:src|href)=")([^\s)"]+)', text)
    return [link for link in found if not re.match(r"[a-z]+:", link)]


def anchors_in(text):
    """Returns the anchors of the headings, as GitHub forms them."""
    anchors = []
    for heading in re.findall(r"(?m)^#+ (.*)", prose_of(text)):
        name = re.sub(r"\]\(.*?\)|[^\w -]", "", heading.lower()).replace(" ", "-")
        anchors.append(name)
    return {f"{name}-{earlier}" if (earlier := anchors[:i].count(name)) else name
            for i, name in enumerate(anchors)}


def is_alive(link, page):
    path, _, anchor = link.partition("#")
    target = os.path.join(os.path.dirname(page), path) if path else page
    if not os.path.exists(os.path.join(ROOT, target)):
        return False
    return not anchor or anchor in anchors_in(read(target))


def pages_named_in(path):
    file = pathlib.Path(ROOT, path)
    text = file.read_text(errors="replace") if file.is_file() else ""
    name = r"\b(?:(?:docs/|proto/)?[A-Z][A-Z-]+|docs/\w+/[\w-]+)\.md\b"
    return [] if "\0" in text else re.findall(name, text)


def design_pages():
    return {page for page in tracked(".md") if os.path.basename(page).startswith("DESIGN")}


def pages_in(folder):
    return {page for page in tracked(".md") if os.path.dirname(page) == folder}


class Manual(unittest.TestCase):
    maxDiff = None

    def test_every_link_has_a_target(self):
        links = [(page, link) for page in tracked(".md") for link in links_in(read(page))]
        self.assertGreater(len(links), 50)
        self.assertEqual([(page, link) for page, link in links if not is_alive(link, page)], [])

    def test_every_page_that_a_file_names_exists(self):
        pages = tracked(".md")
        names = {*pages, *map(os.path.basename, pages)}
        named = [(path, name) for path in [*tracked(""), ".ci/run"]
                 for name in pages_named_in(path)]
        self.assertGreater(len(named), 50)
        self.assertEqual([(path, name) for path, name in named if name not in names], [])

    def test_the_contents_lead_to_every_page(self):
        self.assertIn("docs/README.md", links_in(read("README.md")))
        links = links_in(read("docs/README.md") + read("docs/REFERENCE.md"))
        linked = {f"docs/{link.partition('#')[0]}" for link in links}
        self.assertEqual((pages_in("docs") | pages_in("docs/reference")) - linked, set())
        linked = {f"docs/{link}" for link in links_in(read("docs/PERFORMANCE.md"))}
        self.assertEqual(pages_in("docs/performance") - linked, set())

    def test_every_guide_of_the_contents_has_its_test(self):
        table = read("docs/README.md").partition("\n## Guides\n")[2].partition("\n## ")[0]
        lists = re.findall(r"foreach\(guide ([^)]*)", read("tests/manual/CMakeLists.txt"))
        tested = {f"{name}.md" for names in lists for name in names.split()}
        # The recipes are a collection, with a test of their own.
        self.assertEqual(set(links_in(table)) - tested, {"RECIPES.md"},
                         "add each guide to tests/manual/CMakeLists.txt")

    def test_the_tour_links_to_every_design_page(self):
        linked = {os.path.normpath(f"docs/{link}") for link in links_in(read(TOUR))}
        self.assertEqual(design_pages() - linked, set())

    def test_the_code_that_the_design_names_exists(self):
        text = "".join(map(read, [TOUR, *design_pages()]))
        files = set(re.findall(r"`([\w-]+/[\w/]+\.(?:h|cc|py|sh|proto|cmake))`", text))
        names = set(re.findall(r"`((?:[A-Z]\w+::)?[A-Z][a-z]\w+)`", text))
        self.assertGreater(min(len(files), len(names)), 50)
        self.assertEqual(files - set(tracked("")), set())
        code = "".join(map(read, tracked(".h", ".cc", ".proto", ".py")))
        self.assertEqual({name for name in names if name not in code}, set())

    def test_the_reference_names_every_command(self):
        usage = subprocess.run([FANMILL, "--help"], capture_output=True, text=True).stdout
        commands = set(re.findall(r"(?m)^  ([a-z][a-z-]*)  +[A-Z]", usage))
        self.assertIn("run", commands)
        table = read("docs/reference/commands.md")
        self.assertEqual(commands - set(re.findall(r"`(?:fanmill )?([a-z-]+)", table)), set())


class Checker(unittest.TestCase):
    def test_finds_links_outside_code(self):
        text = '[a](x#y) [b](https://z) `[c](d)` <img src="e">\n```\n[f](g)\n```\n[h]: i\n'
        self.assertEqual(links_in(text), ["x#y", "e", "i"])

    def test_forms_anchors(self):
        text = "# 8. A `b`, [c](d)\n```sh\n# comment\n```\n## C++\n## C++\n"
        self.assertEqual(anchors_in(text), {"8-a-b-c", "c", "c-1"})

    def test_refuses_a_missing_file_or_anchor(self):
        links = ("../README.md#limits", "#the-job", "../README.md#none", "#limits", "LICENSE")
        self.assertEqual([is_alive(link, "docs/TUTORIAL.md") for link in links],
                         [True, True, False, False, False])


if __name__ == "__main__":
    harness.main(own_arguments=1)
