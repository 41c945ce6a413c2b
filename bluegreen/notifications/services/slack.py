"""Argo's `slack` service, which uses the methods `chat.postMessage` and `chat.update` of Slack's Web API."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import urlencode

from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.notifications.http import http_url, send_request
from bluegreen.notifications.services.fields import field_of, text_of, url_of

_API_URL: Final = "https://slack.com/api/"
_TRANSIENT_ERRORS: Final = frozenset({"ratelimited", "rate_limited", "service_unavailable", "request_timeout"})
_THREADS_MAX: Final = 10_000
_threads: Final[dict[tuple[str, str, str, str], tuple[str, str]]] = {}
"""The channel ID and timestamp of each thread's first message, by token, API URL, recipient and grouping key.

They are kept for the whole process, so that a thread continues after the configuration is reloaded. The token
separates workspaces and apps, whose services may have the same name in different namespaces.
"""


class SlackNotifier:
    """Posts a message to the channel that the recipient names.

    The options are `token`, `apiURL`, `username`, `icon`, `disableUnfurl` and `insecureSkipVerify`. The text is the
    template's `message`. The template's `slack` part may have:

    - `attachments` and `blocks`: strings that hold JSON lists.
    - `username` and `icon`, which override the options. An icon is an `:emoji:` or a URL.
    - `groupingKey`: messages with the same key form a thread. `notifyBroadcast` also shows a reply in the channel.
    - `deliveryPolicy`: `Post` (the default) replies in the thread, `Update` replaces its first message, and
      `PostAndUpdate` does both.
    """

    def __init__(self, name: str, options: Mapping[str, Any]) -> None:
        self._options = options
        self._api_url = url_of(options, "apiURL", _API_URL)

    async def send(self, notification: Mapping[str, Any], recipient: str) -> None:
        part = field_of(notification, "slack")
        form = message_form(notification, self._options)
        grouping_key = text_of(part, "groupingKey")
        thread_key = (text_of(self._options, "token"), self._api_url, recipient, grouping_key)
        channel_id, thread = _threads.get(thread_key, ("", ""))
        policy = text_of(part, "deliveryPolicy") if thread else "Post"
        if thread:
            form["thread_ts"] = thread
        if policy != "Update":
            broadcast = {"reply_broadcast": "true"} if field_of(part, "notifyBroadcast") is True else {}
            posted = await self._call("chat.postMessage", {**form, **broadcast, "channel": recipient})
            if grouping_key and not thread:
                _threads[thread_key] = (text_of(posted, "channel") or recipient, text_of(posted, "ts"))
                if len(_threads) > _THREADS_MAX:
                    del _threads[next(iter(_threads))]
        if policy in ("Update", "PostAndUpdate"):
            try:
                await self._call("chat.update", {**form, "channel": channel_id, "ts": thread, "as_user": "true"})
            except BackendError as error:
                if policy == "Update" or error.permanent:
                    raise
                # A retry would post the reply again.
                raise PermanentBackendError(str(error), remedy="only the reply was posted") from None

    async def _call(self, method: str, form: Mapping[str, str]) -> Any:
        fields = sorted({**form, "token": text_of(self._options, "token").strip()}.items())
        response = await send_request(
            "POST",
            self._api_url + method,
            {"Content-Type": "application/x-www-form-urlencoded"},
            urlencode(fields, errors="replace").encode(),
            verify=field_of(self._options, "insecureSkipVerify") is not True,
            read_body=True,
        )
        reply = response.json_or_none()
        if not isinstance(reply, dict):
            remedy = "set apiURL to Slack's Web API, or use the webhook service"
            raise PermanentBackendError(f"{response.place} did not return a JSON object", remedy=remedy)
        error = text_of(reply, "error").strip()
        if reply.get("ok") is True or not error:
            return reply
        code = error if re.fullmatch(r"[a-z_]{1,64}", error) else "an error"
        message = f"{response.place} returned {code} for {method}"
        if error in _TRANSIENT_ERRORS:
            raise BackendError(message, retry_after_s=response.retry_after_s)
        raise PermanentBackendError(message, remedy="check the token, the template, and that the app is in the channel")


def message_form(notification: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, str]:
    """Return the form fields for a message's content. This does no I/O, so it can also check a rendered template.

    Raises `PermanentBackendError` if `attachments` or `blocks` is not a JSON list of objects.
    """
    part = field_of(notification, "slack")
    form = {"text": text_of(notification, "message")}
    if username := text_of(part, "username") or text_of(options, "username"):
        form["username"] = username
    icon = text_of(part, "icon") or text_of(options, "icon")
    if re.fullmatch(":.+:", icon):
        form["icon_emoji"] = icon
    elif http_url(icon):
        form["icon_url"] = icon
    if part is not None:
        form["attachments"] = _json_list(part, "attachments")
        if (blocks := _json_list(part, "blocks")) != "[]":
            form["blocks"] = blocks
    if field_of(options, "disableUnfurl") is True:
        form |= {"unfurl_links": "false", "unfurl_media": "false"}
    return form


def _json_list(part: Any, name: str) -> str:
    remedy = f"correct slack.{name} in the template; toJson quotes a value"
    try:
        items = json.loads(text_of(part, name) or "[]")
    except (ValueError, RecursionError) as error:
        raise PermanentBackendError(f"slack.{name} is not valid JSON: {error}", remedy=remedy) from None
    items = [] if items is None else items
    if not isinstance(items, list) or not all(isinstance(item, dict) for item in items):
        raise PermanentBackendError(f"slack.{name} is not a JSON list of objects", remedy=remedy)
    return json.dumps(items, separators=(",", ":"), ensure_ascii=False)
