"""Reads the examples on the manual's router pages, so that tests use exactly what the pages show."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

DOCS = Path(__file__).parents[2] / "docs"
ROUTER_PAGES = DOCS / "reference" / "routers"


def router_page(kind: str) -> Path:
    """Return the path of the page that has the heading `## KIND`."""
    (page,) = (page for page in ROUTER_PAGES.glob("*.md") if f"\n## {kind}\n" in page.read_text())
    return page


def router_section(kind: str) -> str:
    """Return the text of a router's section, with its subsections."""
    return router_page(kind).read_text().partition(f"\n## {kind}\n")[2].partition("\n## ")[0]


def router_blocks(kind: str, language: str) -> list[str]:
    """Return the contents of the code blocks in this language in a router's section."""
    return _code_blocks(router_section(kind), language)


def code_blocks(page: Path, language: str) -> list[str]:
    """Return the contents of the page's code blocks in this language, with or without a title."""
    return _code_blocks(page.read_text(), language)


def _code_blocks(text: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}(?: [^\n]*)?\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def documented_file(kind: str, title: str) -> str:
    """Return the contents of the code block with this title in a router's section."""
    pattern = rf'^```\w+ title="{re.escape(title)}"\n(.*?)^```$'
    (text,) = re.findall(pattern, router_section(kind), re.MULTILINE | re.DOTALL)
    return text


def documented(kind: str) -> Iterator[dict[str, Any]]:
    """Yield the options of each router of this kind in the manifests in its section."""
    for text in router_blocks(kind, "yaml"):
        for document in yaml.safe_load_all(text):
            for router in document.get("spec", {}).get("routers", ()):
                if kind in router:
                    yield router[kind]
