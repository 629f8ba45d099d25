"""Turns the plain Markdown of the checkout into a site. MkDocs calls the functions named on_*."""
import json
import logging
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any

from mkdocs.structure.files import File
from mkdocs.utils import get_relative_url

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMMANDS = "docs/reference/commands.md"
DAEMONS = ("controller", "ventilator", "worker", "sink", "relay")
log = logging.getLogger("mkdocs.hooks")


def pages_in(menu: Any) -> Iterator[str]:
    if isinstance(menu, str):
        yield menu
        return
    for entry in menu.values() if isinstance(menu, dict) else menu:
        yield from pages_in(entry)


def files_linked_from(page: str) -> Iterator[str]:
    for link in re.findall(r'(?:\]\(|src=")([\w./-]+)', (ROOT / page).read_text("utf-8")):
        path = os.path.normpath(os.path.join(os.path.dirname(page), link))
        if (ROOT / path).is_file():
            yield path


def on_files(files: Any, config: Any) -> None:
    """Adds the pages of the menu, and the pictures and source files that they link to."""
    pages = set(pages_in(config["nav"]))
    for path in sorted(pages.union(*map(files_linked_from, pages))):
        file = File(path, str(ROOT), config["site_dir"], use_directory_urls=False)
        if file.is_documentation_page():
            if path not in pages:
                log.warning("the menu lacks %s; add it to nav in build-aux/site/mkdocs.yml", path)
        elif pathlib.Path(path).suffix not in ("", ".png"):  # A browser would download a script.
            file.url += ".txt"
            file.abs_dest_path += ".txt"
        files.append(file)


def help_of(command: str) -> str:
    """Returns the --help of a built program, without the defaults of this machine."""
    program, *words = command.split()
    return subprocess.check_output([str(ROOT / "build/bin" / program), *words, "--help"],
                                   env={"HOME": "~"}, encoding="utf-8")


def help_sections() -> str:
    names = sorted(re.findall(r"(?m)^  ([a-z][a-z-]*)  +[A-Z]", help_of("fanmill")))
    commands = ["fanmill", *(f"fanmill {name}" for name in names),
                *(f"fanmill-{name}" for name in DAEMONS)]
    return "".join(f"\n## {command}\n\n```text\n{help_of(command)}```\n" for command in commands)


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    if page.file.src_uri == COMMANDS:
        markdown += help_sections()
    markdown = re.sub(r"(?m)^```text$", "```{.text .output}", markdown)
    return re.sub(r"(?m)^(```\w+) not-run$", r"\1", markdown)


def on_page_content(html: str, **_: Any) -> str:
    """Drops the backslash that protects a | in a table. MkDocs keeps it inside code."""
    return re.sub(r"(?s)<table>.*?</table>", lambda table: table[0].replace("\\|", "|"), html)


def on_post_page(html: str, page: Any, **_: Any) -> str:
    """Loads search.js before the theme's script. Those of extra_javascript come too late."""
    script = get_relative_url("search.js", page.url)
    return html.replace("</head>", f'<script src="{script}"></script></head>', 1)


def on_post_build(config: Any) -> None:
    """Takes the internals out of the search, and writes the script that search.js loads."""
    site = pathlib.Path(config["site_dir"])
    index_file = site / "search/search_index.json"
    index = json.loads(index_file.read_bytes())
    internals, = (entry for entry in config["nav"] if "Internals" in entry)
    hidden = tuple(page.removesuffix(".md") + ".html" for page in pages_in(internals))
    index["docs"] = [entry for entry in index["docs"] if not entry["location"].startswith(hidden)]
    index_file.write_text(json.dumps(index))
    worker, = site.glob("assets/javascripts/workers/search*.js")
    index_file.with_suffix(".js").write_text(
        f"var __index = {json.dumps(index)};\n"
        "var __search = {index: Promise.resolve(__index)};\n"
        f"var searchWorkerSource = {json.dumps(worker.read_text('utf-8'))};\n")
