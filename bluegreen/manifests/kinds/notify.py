"""Read the `notify` list of a RolloutPolicy. `core.spec.notify` has the rules that also apply in Python."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from bluegreen.core.spec import NotifyRule, SecretKeyRef
from bluegreen.core.spec.notify import EVENTS, FORMATS
from bluegreen.errors import did_you_mean
from bluegreen.manifests.kinds.hooks import named_values, secret_source, variable_name
from bluegreen.manifests.schema.fields import Field, Unreadable, fields, items
from bluegreen.manifests.schema.readers import header_name, http_url, texts


def notify(at: Field) -> tuple[NotifyRule, ...]:
    """Read the `notify` field. Raises `Unreadable` if it is not a list."""
    rules = items(at, _rule)
    if len(rules) < len(at.value):
        at.document.reported.add(at.path)  # items were dropped, so later errors would have the wrong index
    return rules


def _rule(at: Field) -> NotifyRule:
    readers = {
        "webhook": _webhook,
        "command": texts,
        "env": lambda child: named_values(child, variable_name, "variable"),
        "events": lambda child: items(child, _one_of(EVENTS)),
    }
    values = fields(at, readers)
    if "webhook" in values and "command" in values:
        at.error("expected either webhook or command, found both", "write one entry for each receiver", key=True)
    if not at.valid:
        raise Unreadable
    return NotifyRule(**values.pop("webhook", {}), **_split("env", values.pop("env", {})), **values)


def _webhook(at: Field) -> dict[str, Any]:
    readers = {
        "url": http_url,
        "urlFrom": secret_source,
        "headers": lambda child: named_values(child, header_name, "header"),
        "format": _one_of(FORMATS),
    }
    values = fields(at, readers)
    return {"url_from": values.pop("urlFrom", None), **_split("headers", values.pop("headers", {})), **values}


def _one_of(known: Sequence[str]) -> Callable[[Field], str]:
    def read(at: Field) -> str:
        if at.value not in known:
            at.type_error(" or ".join(known), did_you_mean(str(at.value), dict.fromkeys(known)))
        return str(at.value)

    return read


def _split(name: str, values: dict[str, str | SecretKeyRef]) -> dict[str, Any]:
    """Return the literal values under `name`, and the references to secrets under `name` with the suffix `_from`."""
    return {
        name: {key: value for key, value in values.items() if isinstance(value, str)},
        f"{name}_from": {key: value for key, value in values.items() if not isinstance(value, str)},
    }
