"""Placeholders (`{{args.NAME}}` and `{{revision}}`) and secret references in queries."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from attrs import frozen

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


def filled(value: JSON, known: Mapping[str, str]) -> JSON:
    """Return `value` with placeholders such as `{{args.NAME}}` replaced, using the name-to-text mapping `known`.

    Placeholders that are not in `known` are left unchanged. Substituted text is not scanned again, so an argument
    cannot inject placeholders.
    """
    if isinstance(value, str):
        return _filled_text(value, known)
    if isinstance(value, list | tuple):
        return [filled(item, known) for item in value]
    if isinstance(value, Mapping):
        return {key: filled(item, known) for key, item in value.items()}
    return value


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


def _filled_text(text: str, known: Mapping[str, str]) -> str:
    if "{{" not in text:
        return text
    parts = list[str]()
    position = 0
    try:
        for placeholder in placeholders(text):
            if placeholder.name in known:
                parts += [text[position : placeholder.begin], known[placeholder.name]]
                position = placeholder.end
    except PlaceholderError:
        pass  # it was checked when the manifest was loaded
    return "".join((*parts, text[position:]))
