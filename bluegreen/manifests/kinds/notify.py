"""Read the `notify` list of a RolloutPolicy. `core.spec.notify` has the rules that also apply in Python."""

from __future__ import annotations

import re
from typing import Any, Final

from bluegreen.core.spec import NotifyRule, SecretKeyRef
from bluegreen.core.spec.notify import EVENTS, FORMATS
from bluegreen.manifests.kinds.hooks import HEADERS, secret_source, variables, web_url
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.schema.readers import choice, texts
from bluegreen.manifests.schema.table import FieldRow, Table, list_of, reads_table
from bluegreen.manifests.syntax.masking import CHAT_WEBHOOK

_SECRET_HEADER: Final = re.compile(r"(?i).*(authorization|cookie|token|secret|password|api-?key)")
_FREE_TEXT: Final = re.compile(r"(?<!\$)\$\((BLUEGREEN_(?:WHY|BY|GATE|COMMAND))\)")
"""A reference to a variable that is only in a command's environment."""
_USE_SECRET: Final = "put it in a Secret, and write {field}: {{secretKeyRef: {{name: NAME, key: KEY}}}}"


_WEBHOOK = Table(
    FieldRow(
        "url", web_url, "The HTTP or HTTPS URL to post to. Must not contain credentials. Set either url or urlFrom."
    ),
    FieldRow("urlFrom", secret_source, "The URL from a Secret."),
    HEADERS,
    FieldRow("format", choice(FORMATS), "The body: text for a chat service, or event for the event's fields."),
    model=NotifyRule,
)


@reads_table(
    FieldRow("webhook", _WEBHOOK, "An HTTP POST request."),
    FieldRow("command", texts, "A program that gets the text on its standard input. Not in the controller."),
    FieldRow("env", variables, "Environment variables for the command."),
    FieldRow("events", list_of(choice(EVENTS)), "The events to send.", default="all"),
    model=NotifyRule,
    description="A receiver of notifications. Set exactly one of webhook and command.",
)
def _rule(at: Field, table: Table) -> NotifyRule:
    values = table(at)
    if "webhook" in values and "command" in values:
        at.error("expected either webhook or command, found both", "write one entry for each receiver", key=True)
    if not at.valid:
        raise Unreadable
    _warn_of_secrets(at)
    _warn_of_free_text(at)
    webhook = values.pop("webhook", {})
    pairs = {**_split("headers", webhook.pop("headers", {})), **_split("env", values.pop("env", {}))}
    return NotifyRule(**_WEBHOOK.attributes(webhook), **table.attributes(values), **pairs)


notify = list_of(_rule, indexed=True)


def _command_texts(at: Field) -> list[Field]:
    return [*at.child("command").children(), *(item.child("value") for item in at.child("env").children())]


def _warn_of_secrets(at: Field) -> None:
    """Warn about the credentials in a valid entry that are written as literal values."""
    webhook = at.child("webhook")
    for text in (webhook.child("url"), *_command_texts(at)):
        if CHAT_WEBHOOK.search(str(text.value)):
            message = "the URL of a chat webhook is a secret, but is stored in plain text"
            field = "urlFrom" if text.path[-1] == "url" else "an env entry with valueFrom"
            text.warn(message, _USE_SECRET.format(field=field), rule="plain-text-secret")
    for header in webhook.child("headers").children():
        name = header.child("name").value
        if header.child("value").value and _SECRET_HEADER.fullmatch(name):
            message = f"the header {name} is a secret, but is stored in plain text"
            header.child("name").warn(message, _USE_SECRET.format(field="valueFrom"), rule="plain-text-secret")


def _warn_of_free_text(at: Field) -> None:
    for text in _command_texts(at):
        if match := _FREE_TEXT.search(str(text.value)):
            remedy = f"""read it from the environment, as in [sh, -c, 'PROGRAM "${match[1]}"']"""
            text.warn(f"{match[0]} is never inserted, because it can contain free text", remedy, rule="not-inserted")


def _split(name: str, values: dict[str, str | SecretKeyRef]) -> dict[str, Any]:
    """Return the literal values under `name`, and the references to secrets under `name` with the suffix `_from`."""
    return {
        name: {key: value for key, value in values.items() if isinstance(value, str)},
        f"{name}_from": {key: value for key, value in values.items() if not isinstance(value, str)},
    }
