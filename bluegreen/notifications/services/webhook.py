"""Argo's `webhook` service: one HTTP request, which the template defines."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from typing import Any

from bluegreen.errors import Problem, SpecError
from bluegreen.notifications.http import send_request
from bluegreen.notifications.services.fields import field_of, text_of, url_of


class WebhookNotifier:
    """Sends a request to the option `url`, with the options `headers`, `basicAuth` and `insecureSkipVerify`.

    The request is a GET with the template's `message` as its body. If the template has `webhook.NAME` for this
    service's name, its `body` replaces the message (even if it is empty), its `method` replaces GET, and its `path` is
    appended to the URL. The recipient is not used. There is no `Content-Type` unless `headers` sets one.

    The options `retryMax`, `retryWaitMin` and `retryWaitMax` are ignored: the delivery queue does the retries.
    """

    def __init__(self, name: str, options: Mapping[str, Any]) -> None:
        self._name = name
        self._url = url_of(options, "url")
        self._verify = field_of(options, "insecureSkipVerify") is not True
        self._headers = _headers(options)

    async def send(self, notification: Mapping[str, Any], recipient: str) -> None:
        method = "GET"
        url = self._url
        body = text_of(notification, "message")
        webhooks = field_of(notification, "webhook")
        if isinstance(webhooks, Mapping) and self._name in webhooks:
            request = webhooks[self._name]
            method = text_of(request, "method") or method
            body = text_of(request, "body")
            if path := text_of(request, "path"):
                url = f"{url.rstrip('/')}/{path.lstrip('/')}"
        await send_request(method, url, self._headers, body.encode(errors="replace"), verify=self._verify)


def _headers(options: Mapping[str, Any]) -> dict[str, str]:
    """Return the request's headers. A later header replaces an earlier one, and `basicAuth` replaces both."""
    listed = field_of(options, "headers") or []
    if not isinstance(listed, list) or not all(text_of(header, "name") for header in listed):
        remedy = "write each header as `- {name: NAME, value: VALUE}`"
        raise SpecError([Problem(("headers",), "expected a list of names and values", remedy)])
    headers = {text_of(header, "name").title(): text_of(header, "value").strip() for header in listed}
    login = field_of(options, "basicAuth")
    if login is not None:
        credentials = f"{text_of(login, 'username')}:{text_of(login, 'password')}"
        headers["Authorization"] = f"Basic {base64.b64encode(credentials.encode(errors='replace')).decode()}"
    return headers
