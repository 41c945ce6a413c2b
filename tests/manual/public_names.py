"""Lists the public names of the package, and finds the definition of each."""

from __future__ import annotations

import ast
import inspect
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from typing import Final, NamedTuple

from bluegreen.deprecated_names import RENAMED
from tests.compat.releases import RELEASES, read_json

ROOT: Final = Path(__file__).parents[2]
UNRECORDED: Final = ("bluegreen.testing.conformance.metrics:RULES", "bluegreen.testing.conformance.records:RULES")
"""Names that the manual has always used, but that no `__all__` in the source lists."""
COMPUTED_ALL: Final = tuple(
    f"bluegreen.{module}:"
    for module in (
        "core.record",
        "core.runs",
        "core.snapshot",
        "engine.events",
        "testing.conformance.metrics",
        "testing.conformance.records",
    )
)
"""In 09603f7, `deprecated_names` gave these modules an `__all__` of everything in them, even their imports. Such names
keep working, but the reference does not offer them."""


class Name(NamedTuple):
    """A module-level name, with the module that it is imported from."""

    module: str
    name: str

    def __str__(self) -> str:
        return f"{self.module}.{self.name}"


def public_names() -> set[Name]:
    """Return every released name at its current location, and every name in an `__all__`."""
    places = {*released_places(), *UNRECORDED, *(place for place in RENAMED.values() if ":" in place)}
    return {current(place) for place in places if "." not in place.partition(":")[2]} | set(_exported())


def released_places() -> set[str]:
    """Return every `module:name` and `module:Class.member` of the recorded releases."""
    recorded = ((release, place) for release in RELEASES for place in read_json(release, "names.json"))
    return {place for release, place in recorded if release != "09603f7" or not place.startswith(COMPUTED_ALL)}


def current(place: str) -> Name:
    """Return the current location of a `module:name` that may be deprecated."""
    module, _, name = place.partition(":")
    if place in RENAMED:
        return current(RENAMED[place])
    moved = max((old for old in RENAMED if f"{module}.".startswith(f"{old}.")), key=len, default=None)
    return current(f"{RENAMED[moved]}{module.removeprefix(moved)}:{name}") if moved else Name(module, name)


def definition(name: Name) -> Name:
    """Follow imports to the module that defines the name."""
    for node in ast.walk(_tree(name.module)):
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("bluegreen"):
            for alias in node.names:
                if (alias.asname or alias.name) == name.name:
                    return definition(Name(node.module or "", alias.name))
    return name


def summary(name: Name) -> str:
    """Return the first paragraph of the name's docstring on one line, or an empty string if it has no docstring."""
    module, defined = definition(name)
    value = getattr(import_module(module), defined)
    is_defined_here = callable(value) and (inspect.isroutine(value) or getattr(value, "__module__", "") == module)
    docstring = _constant_docstring(module, defined) or (value.__doc__ if is_defined_here else "")
    return " ".join(inspect.cleandoc(docstring or "").partition("\n\n")[0].split())


def renamed_members() -> Iterator[tuple[str, str, str]]:
    """Yield each renamed member or parameter as its owner's path, and the old and new suffix (`.name`, `(name=)`)."""
    for module, path in _modules().items():
        if "@deprecated_names." in path.read_text():
            yield from _renamed_in(_tree(module), module)


def _renamed_in(parent: ast.Module | ast.ClassDef, prefix: str) -> Iterator[tuple[str, str, str]]:
    for node in parent.body:
        if not isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            continue
        owner = f"{prefix}.{node.name}".removesuffix(".__init__")
        form = ".{}" if isinstance(node, ast.ClassDef) else "({}=)"
        for decorator in node.decorator_list:
            if isinstance(decorator, ast.Call) and ast.unparse(decorator.func).startswith("deprecated_names."):
                for rename in decorator.keywords:
                    yield owner, form.format(rename.arg), form.format(ast.literal_eval(rename.value))
        if isinstance(node, ast.ClassDef):
            yield from _renamed_in(node, owner)


def _exported() -> Iterator[Name]:
    for module, path in _modules().items():
        if "\n__all__ = " not in path.read_text():
            continue
        for node in _tree(module).body:
            if isinstance(node, ast.Assign) and _target(node) == "__all__":
                yield from (Name(module, name) for name in ast.literal_eval(node.value))


def _constant_docstring(module: str, name: str) -> str:
    for node, following in pairwise(_tree(module).body):
        match following:
            case ast.Expr(ast.Constant(str(docstring))) if _target(node) == name:
                return docstring
    return ""


def _target(node: ast.stmt) -> str:
    match node:
        case ast.Assign(targets=[ast.Name(name)]) | ast.AnnAssign(target=ast.Name(name)):
            return name
    return ""


@cache
def _modules() -> dict[str, Path]:
    paths = sorted((ROOT / "bluegreen").rglob("*.py"))
    return {".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path for path in paths}


@cache
def _tree(module: str) -> ast.Module:
    return ast.parse(_modules()[module].read_text())
