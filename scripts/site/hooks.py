"""MkDocs hooks that turn the repository's Markdown into the manual's site."""

import posixpath
import re
import shutil
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig

# An entry is a page's path, or a title with its page or submenu.
Menu = list["str | dict[str, str | Menu]"]

PAGE_LINK = re.compile(r"\]\(([\w./-]+\.md)\)")
GROUP_NAME = re.compile(r"- ([\w ]+):")
LABELED_FENCE = re.compile(r"^(```\w+) .+$", re.MULTILINE)


def section_menu(lines: list[str]) -> Menu:
    """List the pages that the lines link to. A named list item becomes a submenu."""
    menu: Menu = []
    for line in lines:
        pages: Menu = [posixpath.normpath(f"docs/{link}") for link in PAGE_LINK.findall(line)]
        group = GROUP_NAME.match(line)
        if group and pages:
            menu.append({group[1]: pages})
        else:
            menu.extend(pages)
    return menu


def on_config(config: MkDocsConfig) -> None:
    """Build the menu from the manual's index, followed by the benchmarks and design decisions."""
    root = Path(config.docs_dir)
    index = (root / "docs/README.md").read_text(encoding="utf-8")
    menu: Menu = [{"Contents": "docs/README.md"}]
    for section in index.split("\n## ")[1:]:
        title, *lines = section.splitlines()
        menu.append({title: section_menu(lines)})

    project: Menu = [{"Overview": "README.md"}, "CONTRIBUTING.md"]
    for title, folder in [("Benchmark reports", "bench"), ("Design decisions", "adr")]:
        names = sorted(f"{folder}/{page.name}" for page in root.glob(f"docs/{folder}/*.md"))
        project.append({title: [f"docs/{name}" for name in names if f"({name})" not in index]})
    config.nav = [*menu, {"Project": project}]


def on_page_markdown(markdown: str, **_: object) -> str:
    """Drop the label of a fence such as "yaml helm". Tests need it, but MkDocs would render the block as prose."""
    return LABELED_FENCE.sub(r"\1", markdown)


def on_post_build(config: MkDocsConfig) -> None:
    """Replace the theme's search worker, whose name changes with its version."""
    [worker] = Path(config.site_dir).glob("assets/javascripts/workers/search.*.js")
    shutil.copyfile(Path(__file__).with_name("search.js"), worker)
