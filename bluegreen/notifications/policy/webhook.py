"""Sends an event of `notify` to a webhook."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping

from bluegreen.core.spec import JSON, NotifyRule, SecretKeyRef
from bluegreen.notifications.http import send_request
from bluegreen.notifications.markup import chat_text
from bluegreen.notifications.policy.events import text_of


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
