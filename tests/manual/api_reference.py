"""Reads the `:::` directives of the API reference."""

from __future__ import annotations

import inspect
import re
from importlib import import_module
from pathlib import Path
from typing import Any, Final

import attrs
import yaml
from tests.manual.public_names import ROOT, Name, members

FOLDER: Final = ROOT / "docs/reference/api"
DIRECTIVE: Final = re.compile(r"^::: (\S+)\.(\w+)$((?:\n    .*)*)", re.MULTILINE)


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
