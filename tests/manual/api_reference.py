"""Finds the names that the API reference shows, and the names that the package exports."""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterator
from importlib import import_module
from typing import Any, Final, NamedTuple

from tests.manual.markdown import ROOT

FOLDER: Final = ROOT / "docs/reference/api"
DIRECTIVE: Final = re.compile(r"^::: (\S+)\.(\w+)$", re.MULTILINE)
CODE: Final = re.compile(r"```.*?```|`[^`\n]+`", re.DOTALL)


class Name(NamedTuple):
    """A module-level name, with the module that it is imported from."""

    module: str
    name: str

    def value(self) -> Any:
        return getattr(import_module(self.module), self.name)


def documented() -> dict[Name, str]:
    """Return each name that has a `:::` directive, with the text of its page."""
    pages = [page.read_text() for page in sorted(FOLDER.glob("*.md"))]
    return {Name(*match): page for page in pages for match in DIRECTIVE.findall(page)}


def exported() -> Iterator[Name]:
    """Yield each name in an `__all__` of the package."""
    for path in sorted((ROOT / "bluegreen").rglob("*.py")):
        if "\n__all__ = " in path.read_text():
            module = ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
            yield from (Name(module, name) for name in import_module(module).__all__)


def code_in(markdown: str) -> str:
    """Return the code blocks and the inline code of a text."""
    return "\n".join(CODE.findall(markdown))


def rendered_code() -> str:
    """Return the signatures that the `:::` directives render, and the code in their docstrings."""
    values = [name.value() for name in documented()]
    definitions = [value for value in values if inspect.isroutine(value)]
    definitions += [base for value in values if inspect.isclass(value) for base in value.__mro__]
    sources = [inspect.getsource(value) for value in definitions if value.__module__.startswith("bluegreen.")]
    return "\n".join(line for source in sources for line in _rendered(ast.parse(source).body))


def _rendered(body: list[ast.stmt]) -> Iterator[str]:
    for node in body:
        match node:
            case ast.ClassDef():
                yield from _rendered(node.body)
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) if name == "__init__" or not name.startswith("_"):
                yield ast.unparse(node.args)
                yield ast.unparse(node.returns) if node.returns else ""
                yield code_in(ast.get_docstring(node) or "")
            case ast.AnnAssign():
                yield ast.unparse(node)
            case ast.Expr(ast.Constant(str(docstring))):
                yield code_in(docstring)
