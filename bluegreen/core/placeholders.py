"""Placeholders (`{{args.NAME}}` and `{{revision}}`) and secret references in queries."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress

from attrs import frozen

from bluegreen.core.escaping import Escape, Syntax, escapes_of, syntax_of
from bluegreen.core.spec import JSON, SecretKeyRef
from bluegreen.errors import BluegreenError

_NAME = re.compile(r"revision|args\.[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?")


class PlaceholderError(BluegreenError, ValueError):
    """A string contains `{{` that does not start a valid placeholder. `index` is its zero-based position."""

    def __init__(self, message: str, index: int) -> None:
        self.index = index
        super().__init__(message)


@frozen
class Placeholder:
    """One placeholder in a string: its name (`args.NAME` or `revision`), and its start and end positions."""

    name: str
    begin: int
    end: int


def placeholders(text: str) -> Iterator[Placeholder]:
    """Yield the placeholders of a string in order. Raises `PlaceholderError` at the first invalid `{{`."""
    position = 0
    while (begin := text.find("{{", position)) >= 0:
        end = text.find("}}", begin + 2)
        if end < 0:
            raise PlaceholderError("{{ starts a placeholder that is never closed", begin)
        name = text[begin + 2 : end].strip()
        if not _NAME.fullmatch(name):
            shown = name if len(name) <= 40 else f"{name[:40]}…"
            raise PlaceholderError(
                f"{{{{{shown}}}}} is not a valid placeholder: use {{{{args.NAME}}}} or {{{{revision}}}}", begin
            )
        yield Placeholder(name, begin, end + 2)
        position = end + 2


def escapes(text: str, syntax: Syntax | None) -> dict[Placeholder, Escape]:
    """Return the placeholders of a string in order, each with the function that escapes a value for its place.

    The placeholders end before the first invalid `{{`.
    """
    valid = list[Placeholder]()
    with suppress(PlaceholderError):
        for placeholder in placeholders(text):
            valid.append(placeholder)
    spans = [(placeholder.begin, placeholder.end) for placeholder in valid]
    return dict(zip(valid, escapes_of(syntax, text, spans), strict=True))


def filled(value: JSON, known: Mapping[str, str], provider: str = "") -> JSON:
    """Return `value` with placeholders such as `{{args.NAME}}` replaced, using the name-to-text mapping `known`.

    Placeholders that are not in `known` are left unchanged. Substituted text is not scanned again, so an argument
    cannot inject placeholders. If `value` is a metric's query, pass its `provider`, so that each text is escaped for
    its place in the query.
    """

    def fill(part: JSON, path: tuple[str | int, ...]) -> JSON:
        if isinstance(part, str):
            return _filled_text(part, known, syntax_of(provider, value, path)) if "{{" in part else part
        if isinstance(part, list | tuple):
            return [fill(item, (*path, index)) for index, item in enumerate(part)]
        if isinstance(part, Mapping):
            return {key: fill(item, (*path, key)) for key, item in part.items()}
        return part

    return fill(value, ())


def unfilled(value: JSON) -> str:
    """Return the name of the first placeholder that remains in a value, or "" if there is none."""
    if isinstance(value, str):
        try:
            return next((placeholder.name for placeholder in placeholders(value)), "")
        except PlaceholderError:
            return ""  # braces that came from a secret's value are not a placeholder
    if isinstance(value, Mapping):
        value = list(value.values())
    return next((name for item in value if (name := unfilled(item))), "") if isinstance(value, list | tuple) else ""


def secret_refs(value: JSON) -> Iterator[SecretKeyRef]:
    """Yield each non-optional `secretKeyRef: {name: ..., key: ...}` in a value, at any depth."""
    if isinstance(value, Mapping):
        ref = value.get("secretKeyRef")
        if isinstance(ref, Mapping) and not ref.get("optional"):
            name = ref.get("name")
            key = ref.get("key")
            if isinstance(name, str) and isinstance(key, str):
                yield SecretKeyRef(name, key)
        value = list(value.values())
    if isinstance(value, list | tuple):
        for item in value:
            yield from secret_refs(item)


def _filled_text(text: str, known: Mapping[str, str], syntax: Syntax | None) -> str:
    parts = list[str]()
    position = 0
    for placeholder, escape in escapes(text, syntax).items():
        if placeholder.name in known:
            parts += [text[position : placeholder.begin], escape(known[placeholder.name])]
            position = placeholder.end
    return "".join((*parts, text[position:]))
