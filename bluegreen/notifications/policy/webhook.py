"""Sends an event of `notify` to a webhook."""

from __future__ import annotations

import hashlib
import html
import json
import re
from collections.abc import Mapping
from typing import Final

from bluegreen.core.spec import JSON, NotifyRule, SecretKeyRef
from bluegreen.notifications.http import send_request
from bluegreen.notifications.policy.events import text_of

_MARKUP: Final = re.compile(r"(?<![A-Za-z0-9])@(?=\w)|\](?=\()")
"""The start of a mention such as `@channel`, and the middle of a Markdown link."""


async def call_webhook(rule: NotifyRule, data: Mapping[str, JSON], secrets: Mapping[SecretKeyRef, str]) -> None:
    """Make one try to post an event's fields. Raises `BackendError`."""
    body = data if rule.format == "event" else {"text": chat_text(text_of(data))}
    identity = json.dumps([data[name] for name in ("namespace", "rollout", "revision", "attempt", "event", "time")])
    custom = {**rule.headers, **{name: secrets[ref].strip() for name, ref in rule.headers_from.items()}}
    headers = {
        **{name.title(): value for name, value in custom.items()},
        "Content-Type": "application/json",
        "Idempotency-Key": hashlib.sha256(identity.encode()).hexdigest()[:32],
    }
    url = secrets[rule.url_from].strip() if rule.url_from else rule.url
    await send_request("POST", url, headers, json.dumps(body).encode())


def chat_text(text: str) -> str:
    """Escape text so that a chat service finds no mention and no disguised link in it.

    Slack's markup for both is in angle brackets. Other services parse `@name` and `[text](url)`, which a zero-width
    space disables.
    """
    return _MARKUP.sub("\\g<0>\N{ZERO WIDTH SPACE}", html.escape(text, quote=False))
