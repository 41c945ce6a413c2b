"""An extension for Griffe, which reads the source code for the API reference. `mkdocs.yml` loads it.

It shows the fields of an attrs class as the signature of its constructor, and marks async context managers.
"""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any, Final

import griffe

KEYWORD_ONLY: Final = griffe.ParameterKind.keyword_only
HYPOTHESIS_EXAMPLE: Final = re.compile(r"\n\n *@given\(.*(?:\n.+)*")
"""An example in a strategy's docstring. It has no imports, so the reference links to complete examples instead."""


class ApiReference(griffe.Extension):
    """Adjusts the objects that Griffe has found, before mkdocstrings renders them."""

    def on_package(self, *, pkg: griffe.Module, **_: Any) -> None:
        """Let an exported function hide the submodule of the same name, as it does at run time."""
        for module in list(pkg.modules.values()):
            if not module.is_alias:
                self.on_package(pkg=module)
        hidden = {
            name: pkg.modules_collection[target]
            for name, target in pkg.imports.items()
            if target.startswith(f"{pkg.path}.") and target != f"{pkg.path}.{name}" and not pkg.members[name].is_alias
        }
        for member in pkg.members.values():
            if hidden and member.is_alias and member.target_path.startswith(f"{pkg.path}."):
                member.target = pkg.modules_collection[member.target_path]  # resolve it while that is still possible
        for name, function in hidden.items():
            pkg.members[f"_{name}"] = pkg.members[name]
            pkg.members[name] = griffe.Alias(name, function, parent=pkg)

    def on_class(self, *, cls: griffe.Class, **_: Any) -> None:
        """Add the constructor that attrs generates. Only fields with a docstring keep an entry of their own."""
        if not any(decorator.callable_path in ("attrs.frozen", "attrs.define") for decorator in cls.decorators):
            return
        if "__init__" in cls.members and cls.members["__init__"].lineno is None:
            return  # already added, for a subclass
        for base in cls.mro():  # a base class in another module may not have been visited yet
            self.on_class(cls=base)
        inherited = [parameter for parameter in cls.parameters if parameter.name != "self"]
        fields = [member for member in cls.members.values() if _is_field(member)]
        parameters = [parameter for field in fields if (parameter := _parameter(field))]
        ordered = sorted([*inherited, *parameters], key=lambda parameter: parameter.kind is KEYWORD_ONLY)  # as in attrs
        constructor = griffe.Parameters(griffe.Parameter("self"), *ordered)
        cls.set_member("__init__", griffe.Function("__init__", parameters=constructor, parent=cls))
        for field in fields:
            field.value = None
            if not field.docstring:
                cls.del_member(field.name)

    def on_attribute(self, *, attr: griffe.Attribute, **_: Any) -> None:
        """Hide the labels that say where an attribute is assigned, and the expressions that constructors assign."""
        if attr.labels == {"instance-attribute"} and attr.parent and attr.parent.is_class:
            attr.value = None
        attr.labels -= {"class-attribute", "instance-attribute", "module-attribute"}

    def on_function(self, *, func: griffe.Function, **_: Any) -> None:
        """Show defaults as values, and show an async context manager as its callers see it."""
        if func.docstring:
            func.docstring.value = HYPOTHESIS_EXAMPLE.sub("", func.docstring.value)
        for parameter in func.parameters:
            parameter.default = _literal(parameter.default, func)
        if any(decorator.callable_path == "contextlib.asynccontextmanager" for decorator in func.decorators):
            func.labels = {"async with"}
            func.returns = griffe.ExprSubscript("AsyncContextManager", func.returns.slice)


def _literal(default: Any, func: griffe.Function) -> Any:
    """Replace the name of a constant by its value, if that is a number or a string."""
    if isinstance(default, griffe.ExprName) and default.canonical_path.startswith("bluegreen."):
        with suppress(KeyError):  # the constant is in a hidden submodule
            value = getattr(func.modules_collection[default.canonical_path], "value", None)
            return value if isinstance(value, str) else default
    return default


def _is_field(member: griffe.Object) -> bool:
    return member.is_attribute and member.annotation is not None and "property" not in member.labels


def _parameter(field: griffe.Attribute) -> griffe.Parameter | None:
    """Return the constructor parameter for a field, or None if the field has `init=False`."""
    default = field.value
    kind = griffe.ParameterKind.positional_or_keyword
    if isinstance(default, griffe.ExprCall) and default.canonical_path == "attrs.field":
        options = {keyword.name: keyword.value for keyword in default.arguments}
        if options.get("init") == "False":
            return None
        if options.get("kw_only") == "True":
            kind = KEYWORD_ONLY
        factory = options.get("factory")
        default = f"{str(factory).partition('[')[0]}()" if factory else options.get("default")
    return griffe.Parameter(field.name, annotation=field.annotation, kind=kind, default=default)
