# SPDX-License-Identifier: Apache-2.0
"""MkDocs hooks that make the site from the repository's Markdown files, which are written for GitHub."""
import json
import os
import pathlib
import re
import textwrap
from typing import Any

from mkdocs.contrib import search
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files

ROOT = pathlib.Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
LINK = re.compile(r"(?<=\]\()[^)#:\s]+(?=[)#])")
anchors: list[str] = []  # of the current page


def resolve(page: str, link: str) -> str:
    return os.path.normpath(f"{page}/../{link}")


def make_anchor(heading: str, separator: str) -> str:
    """Follows GitHub, which keeps every space as a hyphen, and numbers repeated headings."""
    anchor = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)
    anchors.append(anchor)
    return anchor if anchors.count(anchor) == 1 else f"{anchor}-{anchors.count(anchor) - 1}"


def on_config(config: Any) -> None:
    """Derives the navigation from the index. A page goes into the first section whose table links to all of it."""
    config.mdx_configs["toc"]["slugify"] = make_anchor
    config.theme.static_templates.discard("404.html")  # its links assume the root of a server
    config.nav, listed = [{"Overview": "README.md"}, {"Contents": INDEX}], []
    for title, table in re.findall(r"(?m)^## (.+)\n\n((?:\|.*\n)+)", (ROOT / INDEX).read_text()):
        linked = dict.fromkeys(resolve(INDEX, link) for link in re.findall(r"\]\(([^)#]+)\)", table))
        pages = [page for page in linked if page not in listed]
        config.nav.append({title: pages})
        listed += pages
    if missing := {str(path.relative_to(ROOT)) for path in ROOT.glob("docs/*/*.md")} - set(listed):
        raise PluginError(f"the tables of {INDEX} do not list {', '.join(sorted(missing))}")


def on_files(files: Files, config: Any) -> Files:
    """Takes whatever the README leads to, at its path in the repository. A source file or folder becomes a page."""
    files, paths = Files(file for file in files if file.src_dir != config.docs_dir), ["README.md"]
    for path in paths:
        if path.endswith((".md", ".png", ".svg")):
            files.append(File(path, str(ROOT), config.site_dir, False))
        else:
            text = "\n".join(sorted(os.listdir(ROOT / path))) if (ROOT / path).is_dir() else (ROOT / path).read_text()
            files.append(File.generated(config, f"{path}.md", content=f"# `{path}`\n\n~~~~~\n{text}\n~~~~~"))
        links = {resolve(path, link) for link in LINK.findall((ROOT / path).read_text())} if path.endswith(".md") else set()
        paths += sorted(link for link in links - set(paths) if (ROOT / link).exists())
    return files


def on_page_markdown(markdown: str, page: Any, files: Files, **_: Any) -> str:
    anchors.clear()
    # Unlike GitHub, Python-Markdown needs four spaces and no fence inside a list, and no backslash in a table's code.
    markdown = re.sub(r"(?ms)^ +```\w*\n(.*?)^ +```$", lambda m: textwrap.indent(textwrap.dedent(m[1]), 8 * " "), markdown)
    markdown = re.sub(r"(?m)^   (?=- )", 4 * " ", markdown)
    markdown = re.sub(r"(?m)^\|.*`.*", lambda row: row[0].replace("\\|", "|"), markdown)
    return LINK.sub(lambda m: f"{m[0]}.md" if resolve(page.file.src_uri, f"{m[0]}.md") in files.src_uris else m[0], markdown)


def on_post_build(config: Any) -> None:
    """A page at file:// may load a script, but no JSON. The search leaves out the pages of the source."""
    index = pathlib.Path(config.site_dir, "search/search_index.json")
    entries = [entry for entry in json.loads(index.read_text())["docs"] if re.match(r"(docs/[^.]*|\w+)\.html#", entry["location"])]
    lunr = pathlib.Path(search.base_path, "templates/search/lunr.js").read_text()
    index.rename(index.with_name("index.js")).write_text(f"{lunr}\nconst SECTIONS = {json.dumps(entries)};")
