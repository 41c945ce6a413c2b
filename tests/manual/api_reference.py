"""Writes docs/reference/api/low-level.md. Run it as `python -m tests.manual.api_reference`.

That page lists every public name that has no `:::` directive on another page of the API reference, and every
deprecated name.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterator
from importlib import import_module
from itertools import groupby
from pathlib import Path
from typing import Any, Final

import attrs
import yaml

from bluegreen.deprecated_names import RENAMED
from tests.manual.markdown import table
from tests.manual.public_names import ROOT, Name, definition, members, public_names, renamed_members, summary

FOLDER: Final = ROOT / "docs/reference/api"
DIRECTIVE: Final = re.compile(r"^::: (\S+)\.(\w+)$((?:\n    .*)*)", re.MULTILINE)
PAGE: Final = FOLDER / "low-level.md"
INTRODUCTION: Final = """\
# Low-level names

This page lists the public names that the other pages of the [Python API](README.md) do not describe. Most programs do
not need these names. The page also lists the [deprecated names](#deprecated-names).

The lists are generated from the source code. Call `help()` on a class or a function to read its full docstring.
"""
DEPRECATED: Final = """\
## Deprecated names

Each old name keeps working, and emits a `DeprecationWarning`. When a package has moved, its submodules have moved too.
"""


def documented() -> dict[Name, Path]:
    """Return each name that has a `:::` directive, with its page."""
    return {
        Name(module, name): page
        for page in sorted(FOLDER.glob("*.md"))
        for module, name, _ in DIRECTIVE.findall(page.read_text())
    }


def shown_members() -> set[str]:
    """Return each `module:Class.member` that a directive shows, as an entry or as a field in the class's signature."""
    shown = set()
    for page in FOLDER.glob("*.md"):
        for module, name, settings in DIRECTIVE.findall(page.read_text()):
            value = getattr(import_module(module), name)
            if inspect.isclass(value):
                options = (yaml.safe_load(settings) or {}).get("options", {})
                shown |= {f"{module}:{name}.{member}" for member in _shown(value, options)}
    return shown


def _shown(cls: type, options: dict[str, Any]) -> set[str]:
    bases = cls.__mro__ if options.get("inherited_members") is True else (cls,)
    names = set(options.get("members", [member for base in bases for member in members(base)]))
    if attrs.has(cls) and options.get("merge_init_into_class", True):
        names |= {field.name for field in attrs.fields(cls) if field.init and not field.name.startswith("_")}
    return names


def render() -> str:
    """Return the text of the page."""
    return "\n".join([INTRODUCTION, *_remaining_names(), DEPRECATED, *_deprecated_names()])


def _remaining_names() -> Iterator[str]:
    pages = documented()
    links = {definition(name): f"[`{name}`]({page.name})" for name, page in pages.items()}
    for module, names in groupby(sorted(public_names() - pages.keys()), key=lambda name: name.module):
        rows = []
        for name in names:
            link = links.get(definition(name))
            rows.append((name.name, f"The same as {link}." if link else summary(name)))
        yield f"## `{module}`\n"
        yield _table("Name", "Description", rows)


def _deprecated_names() -> Iterator[str]:
    moved = sorted((old, old.replace(":", "."), new.replace(":", ".")) for old, new in RENAMED.items())
    public = {str(definition(name)): str(name) for name in sorted(public_names() | documented().keys(), reverse=True)}
    members = [(public[owner] + old, public[owner] + new) for owner, old, new in renamed_members()]
    groups = {
        "Modules": [(old, new) for place, old, new in moved if ":" not in place],
        "Classes, functions and constants": [(old, new) for place, old, new in moved if ":" in place],
        "Methods, properties and parameters": sorted(members),
    }
    for title, renames in groups.items():
        yield f"### {title}\n"
        yield _table("Old name", "Successor", [(old, f"`{new}`") for old, new in renames])


def _table(first: str, second: str, rows: list[tuple[str, str]]) -> str:
    return table([first, second], [(f"`{name}`", text) for name, text in rows])


if __name__ == "__main__":
    PAGE.write_text(render())
