"""Renders the templates of a notification for one service."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime

from bluegreen.core.spec import JSON
from bluegreen.notifications.argo.values import InvalidEntry, map_strings
from bluegreen.notifications.markup import chat_text, without_markup
from bluegreen.notifications.templates import Template, TemplateError, parse

type FieldPath = tuple[str | int, ...]


class MessageTemplate:
    """The value of a key `template.NAME`: a `message`, and a part for each type of service. Each text is a template.

    `errors` has the texts that do not parse. They fail only the messages that use them.
    """

    def __init__(self, value: JSON) -> None:
        if not isinstance(value, dict):
            raise InvalidEntry("expected a mapping", "write message: TEXT")
        self.parts: dict[str, JSON] = {key.lower(): part for key, part in value.items()}
        self.errors = dict[FieldPath, str]()
        self.parsed = {}
        for path, text in _texts(self.parts, ()):
            try:
                self.parsed[path] = parse(text)
            except TemplateError as error:
                self.errors[path] = str(error)

    def part(self, path: FieldPath) -> JSON:
        """Return the unrendered part at `path`, such as `("webhook", "jenkins")`, or None."""
        value: JSON = self.parts
        for key in path:
            value = value.get(key) if isinstance(value, dict) else None
        return value

    def render(
        self, path: FieldPath, values: Mapping[str, JSON], now: datetime, missing: list[str] | None = None
    ) -> JSON:
        """Return the part at `path` with its texts rendered. Raises `InvalidEntry`, which names the text that failed.

        The paths of the values that were printed as `<no value>` are added to `missing`.
        """

        def rendered(value: JSON, at: FieldPath) -> JSON:
            if isinstance(value, dict):
                return {key: rendered(item, (*at, key)) for key, item in value.items()}
            if isinstance(value, list):
                return [rendered(item, (*at, index)) for index, item in enumerate(value)]
            return self._text(at, values, now, missing) if isinstance(value, str) else value

        return rendered(self.part(path), path)

    def _text(self, path: FieldPath, values: Mapping[str, JSON], now: datetime, missing: list[str] | None) -> str:
        if path in self.errors:
            raise InvalidEntry(f"{dotted(path)}: {self.errors[path]}")
        must_be_json = path[0] == "slack" and str(path[-1]).lower() in ("attachments", "blocks")
        template = self.parsed[path]
        try:
            text = template.render(values, now, missing)
        except TemplateError as error:
            raise InvalidEntry(f"{dotted(path)}: {error}") from None
        looks_like_json = path != ("message",) and text.lstrip().startswith(("{", "["))
        if not text.strip() or not (must_be_json or looks_like_json):
            return text
        if (valid := _rendered_json(template, values, now, text)) is None and must_be_json:
            raise InvalidEntry(f"{dotted(path)}: the result is not valid JSON")
        return valid or text


def _rendered_json(template: Template, values: Mapping[str, JSON], now: datetime, text: str) -> str | None:
    """Return the template's result as valid JSON in which the values are only text, or None. `text` is the raw result.

    A quote or a backslash in a value, such as the reason for an abort, must neither break the JSON nor add to it.
    """

    def rendered(change: Callable[[str], str]) -> str:
        try:
            return template.render(map_strings(values, change), now)
        except TemplateError:
            return ""

    is_valid = _is_json(text)
    # A backspace is invalid in JSON unless it is escaped, so this shows whether the template escapes these values.
    if is_valid and _is_json(rendered(lambda value: value.replace('"', "\b").replace("\\", "\b"))):
        return text
    escaped = rendered(lambda value: json.dumps(value, ensure_ascii=False)[1:-1])
    return escaped if _is_json(escaped) else text if is_valid else None


def dotted(path: FieldPath) -> str:
    """Format the path of a template's text, such as `slack.attachments`."""
    return ".".join(map(str, path))


def build_notification(
    templates: Sequence[tuple[str, MessageTemplate | None]],
    service_type: str,
    values: Mapping[str, JSON],
    now: datetime,
    sentence: str,
) -> tuple[dict[str, JSON], str]:
    """Render the named templates for one service, and return the notification and an error, or "".

    As in Argo, a later template replaces the parts of an earlier one, and `values["serviceType"]` is the service's
    name. If a template is unusable or fails, the notification has `sentence` instead.
    """
    service = values["serviceType"]
    path = ("webhook", service) if service_type == "webhook" else (service_type.lower(),)
    escape = chat_text if service_type == "slack" else without_markup
    values = _with_plain_status(values, escape)
    sentence = escape(sentence)
    notification: dict[str, JSON] = {"message": ""}
    for name, template in templates:
        try:
            if template is None:
                raise InvalidEntry("the template is missing or invalid")
            notification["message"] = template.render(("message",), values, now) or notification["message"]
            if (part := template.render(path, values, now)) is not None:
                notification[service_type] = {service: part} if service_type == "webhook" else part
        except InvalidEntry as error:
            fallback = _webhook_fallback(templates, path, values, now, sentence) if service_type == "webhook" else {}
            return {"message": sentence, **fallback}, f"template.{name}: {error}"
    return notification, ""


def _webhook_fallback(
    templates: Sequence[tuple[str, MessageTemplate | None]],
    path: FieldPath,
    values: Mapping[str, JSON],
    now: datetime,
    sentence: str,
) -> dict[str, JSON]:
    """Return a request with the body `{"text": sentence}`, and with the templates' method and path if they render."""
    request: dict[str, JSON] = {"method": "POST", "body": json.dumps({"text": sentence})}
    for _, template in templates:
        for key in ("method", "path"):
            with suppress(InvalidEntry):
                if template and (value := template.render((*path, key), values, now)):
                    request[key] = value
    return {"webhook": {path[-1]: request}}


def _with_plain_status(values: Mapping[str, JSON], escape: Callable[[str], str]) -> dict[str, JSON]:
    """Escape each status. A status quotes users and programs, and `<!channel>` would mention everyone."""

    def escaped(obj: JSON) -> JSON:
        return {**obj, "status": map_strings(obj.get("status"), escape)}

    runs = values.get("analysisRuns")
    return {**values, "rollout": escaped(values["rollout"]), "analysisRuns": runs and list(map(escaped, runs))}


def _texts(value: JSON, path: FieldPath) -> Iterator[tuple[FieldPath, str]]:
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _texts(item, (*path, key))


def _is_json(text: str) -> bool:
    try:
        json.loads(text)
    except ValueError, RecursionError:
        return False
    return True
