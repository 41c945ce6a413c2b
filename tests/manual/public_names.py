"""Lists the public names of the package, and finds the definition of each."""

from __future__ import annotations

import ast
import dis
import inspect
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from typing import Final, NamedTuple

from bluegreen.deprecated_names import RENAMED
from tests.compat import promised
from tests.compat.releases import RELEASES, read_json

ROOT: Final = Path(__file__).parents[2]


class Name(NamedTuple):
    """A module-level name, with the module that it is imported from."""

    module: str
    name: str

    def __str__(self) -> str:
        return f"{self.module}.{self.name}"


def public_names() -> set[Name]:
    """Return the module-level names in `tests/compat/public_names.txt` that are not deprecated."""
    return {Name(*place.split(":")) for place in promised.current() if "." not in place.partition(":")[2]}


def offered_names() -> set[Name]:
    """Return every released name at its current location, and every name in an `__all__`.

    A release may have exported what a module only imports. Such a name keeps working, but is not offered.
    """
    released = {place for release in RELEASES for place in read_json(release, "names.json")}
    places = released | {place for place in RENAMED.values() if ":" in place}
    names = {current(place) for place in places if "." not in place.partition(":")[2]}
    names = {Name(module, name.partition(".")[0]) for module, name in names}  # a successor may be a member of an enum
    return {name for name in names if name.name not in _private_imports(name.module)} | set(_exported())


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


def members(cls: type) -> set[str]:
    """Return the members without an underscore that the class itself defines, declares or assigns in `__init__`."""
    constructor = inspect.unwrap(vars(cls).get("__init__", object.__init__))
    assigned = []
    if inspect.isfunction(constructor):
        assigned = [step.argval for step in dis.get_instructions(constructor) if step.opname == "STORE_ATTR"]
    defined = (*vars(cls), *inspect.get_annotations(cls), *getattr(cls, "__members__", ()), *assigned)
    return {name for name in defined if not name.startswith("_")}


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
            if _target(node) == "__all__":
                yield from (Name(module, name) for name in ast.literal_eval(node.value))


@cache
def _private_imports(module: str) -> set[str]:
    """Return the names that the module imports, except those that it re-exports with `import name as name`."""
    aliases = (node for node in ast.walk(_tree(module)) if isinstance(node, ast.alias))
    return {alias.asname or alias.name for alias in aliases if alias.asname != alias.name}


def _constant_docstring(module: str, name: str) -> str:
    for node, following in pairwise(_tree(module).body):
        match following:
            case ast.Expr(ast.Constant(str(docstring))) if _target(node) == name:
                return docstring
    return ""


def _target(node: ast.stmt) -> str:
    match node:
        case ast.Assign(targets=[ast.Name(name)]) | ast.AnnAssign(ast.Name(name)) | ast.AugAssign(ast.Name(name)):
            return name
    return ""


@cache
def _modules() -> dict[str, Path]:
    paths = sorted((ROOT / "bluegreen").rglob("*.py"))
    return {".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path for path in paths}


@cache
def _tree(module: str) -> ast.Module:
    return ast.parse(_modules()[module].read_text())
