"""Reads the options of a service and the parts of a template as leniently as Argo does."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from bluegreen.errors import Problem, SpecError
from bluegreen.notifications.http import http_url


def field_of(mapping: Any, name: str) -> Any:
    """Return a field's value, or None. As in Go's JSON decoder, the case of the name does not matter."""
    if not isinstance(mapping, Mapping):
        return None
    if name in mapping:
        return mapping[name]
    return next((value for key, value in mapping.items() if str(key).lower() == name.lower()), None)


def text_of(mapping: Any, name: str) -> str:
    """Return a field as a string, or "" if it is absent. Numbers and booleans are converted."""
    value = field_of(mapping, name)
    if isinstance(value, bool):
        return str(value).lower()
    return str(value) if isinstance(value, str | int | float) else ""


def url_of(options: Any, name: str, default: str = "") -> str:
    """Return an option that holds a URL. Raises `SpecError` if it is missing or invalid.

    A value that starts with `$` is accepted, so that the options can be checked without Argo's Secret.
    """
    url = text_of(options, name).strip() or default
    if not url.startswith("$") and http_url(url) is None:
        raise SpecError([Problem((name,), "expected an http:// or https:// URL", f"set {name} to the receiver's URL")])
    return url
