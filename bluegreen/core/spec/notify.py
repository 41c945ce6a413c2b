"""The entries of a policy's `notify` list, and their validation."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from attrs import field, frozen

from bluegreen.core.spec.analysis import SecretKeyRef
from bluegreen.core.spec.values import keys_only
from bluegreen.errors import Problem, did_you_mean

EVENTS: Final = ("approvalNeeded", "aborted", "rolledBack", "completed", "unhealthy")
FORMATS: Final = ("text", "event")
RULES_MAX: Final = 20
"""Maximum number of entries in one `notify` list."""
_URL: Final = re.compile(r"(?i:https?)://(\[[0-9A-Fa-f:.]+\]|[^\s/?#@:\[\]]+)(:[0-9]{1,5})?([/?#]\S*)?")
HEADER_NAME: Final = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
VARIABLE_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_NAMES: Final = {"header": HEADER_NAME, "variable": VARIABLE_NAME}

_Path = tuple[str | int, ...]


def as_tuple(value: Any) -> Any:
    """Convert a list to a tuple. Any other value is returned unchanged, and is rejected by the validation."""
    return tuple(value) if isinstance(value, list) else value


@frozen(kw_only=True)
class NotifyRule:
    """A webhook or a command that receives a rollout's events. Set exactly one of `url`, `url_from` and `command`.

    A webhook gets a POST with `headers`, and with the headers in `headers_from`, whose values are secrets. The body is
    `{"text": ...}` if `format` is `text`, and the event's fields if it is `event`.

    A command gets the text on its standard input. It gets the variables in `env`, and the secrets in `env_from`.

    `events` selects among `approvalNeeded`, `aborted`, `rolledBack`, `completed` and `unhealthy`.
    """

    url: str = field(default="", repr=False)
    url_from: SecretKeyRef | None = None
    headers: Mapping[str, str] = field(factory=dict[str, str], repr=keys_only)
    headers_from: Mapping[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])
    format: str = "text"
    command: tuple[str, ...] = field(default=(), converter=as_tuple, repr=False)
    env: Mapping[str, str] = field(factory=dict[str, str], repr=keys_only)
    env_from: Mapping[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])
    events: tuple[str, ...] = field(default=EVENTS, converter=as_tuple)


def notify_secrets(rules: Sequence[NotifyRule]) -> Iterator[SecretKeyRef]:
    """Yield the secrets that the rules read."""
    for rule in rules:
        yield from filter(None, (rule.url_from, *rule.headers_from.values(), *rule.env_from.values()))


def notify_problems(rules: object, path: _Path) -> list[Problem]:
    """Return all validation problems of a `notify` list at `path`. No message quotes a URL or a value."""
    if not isinstance(rules, tuple) or not all(isinstance(rule, NotifyRule) for rule in rules):
        return [Problem(path, "expected a list of NotifyRule objects", "write notify=[NotifyRule(url=...)]")]
    if len(rules) > RULES_MAX:
        return [Problem(path, f"{len(rules)} receivers are too many", f"the maximum is {RULES_MAX}")]
    return [
        Problem((*path, index, *problem.path), problem.message, problem.remedy)
        for index, rule in enumerate(rules)
        for problem in (*_receiver_problems(rule), *_event_problems(rule.events))
    ]


def _receiver_problems(rule: NotifyRule) -> Iterator[Problem]:
    given = {"webhook.url": rule.url, "webhook.urlFrom": rule.url_from, "command": rule.command}
    kinds = [name for name, value in given.items() if value]
    if len(kinds) != 1:
        message = (
            f"expected exactly one of webhook.url, webhook.urlFrom or command, found {' and '.join(kinds) or 'none'}"
        )
        yield Problem((), message, "write one entry for each receiver")
    elif rule.command:
        yield from _command_problems(rule)
    else:
        yield from _webhook_problems(rule)


def _command_problems(rule: NotifyRule) -> Iterator[Problem]:
    command: object = rule.command
    if not isinstance(command, tuple) or not all(isinstance(part, str) and "\0" not in part for part in command):
        yield Problem(("command",), "expected a list of strings", "write command: [PROGRAM, ARGUMENT]")
    if rule.headers or rule.headers_from or rule.format != "text":
        yield Problem(("command",), "a command cannot have headers or a format", "remove them, or use a webhook")
    yield from _pair_problems(rule.env, rule.env_from, ("env",), "variable")


def _webhook_problems(rule: NotifyRule) -> Iterator[Problem]:
    url: object = rule.url
    secret: object = rule.url_from
    if url and not (isinstance(url, str) and _URL.fullmatch(url)):
        remedy = "write https://HOST/PATH, or keep a URL with credentials in a Secret and use urlFrom"
        yield Problem(("webhook", "url"), "expected an HTTP or HTTPS URL without credentials", remedy)
    if not isinstance(secret, SecretKeyRef | None):
        yield Problem(("webhook", "urlFrom"), "expected a reference to a Secret", "use SecretKeyRef(NAME, KEY)")
    if rule.format not in FORMATS:
        yield Problem(("webhook", "format"), f"unknown format {rule.format!r}", "use text or event")
    if rule.env or rule.env_from:
        yield Problem(("env",), "a webhook cannot have env", "use webhook.headers instead")
    yield from _pair_problems(rule.headers, rule.headers_from, ("webhook", "headers"), "header")


def _pair_problems(values: object, secrets: object, path: _Path, noun: str) -> Iterator[Problem]:
    """Yield the problems of a rule's headers or variables, which have literal `values` or are `secrets`."""
    if not isinstance(values, Mapping) or not isinstance(secrets, Mapping):
        yield Problem(path, f"expected a mapping by {noun} name", "write {NAME: VALUE}")
        return
    seen: set[str] = set()
    for name in (*values, *secrets):
        normalized = str(name).lower() if noun == "header" else name
        if not isinstance(name, str) or not _NAMES[noun].fullmatch(name):
            yield Problem(path, f"invalid {noun} name {name!r}", "use only letters, digits and _")
        elif normalized in seen:
            yield Problem(path, f"duplicate {noun} {name}", "remove one of the two entries")
        seen.add(normalized)
    for name, value in values.items():
        if not isinstance(value, str) or re.search("[\0\r\n]" if noun == "header" else "\0", value):
            yield Problem(path, f"the {noun} {name} has an invalid value", "use a string without control characters")
    for name, secret in secrets.items():
        if not isinstance(secret, SecretKeyRef):
            yield Problem(path, f"the {noun} {name} does not refer to a Secret", "use SecretKeyRef(NAME, KEY)")


def _event_problems(events: object) -> Iterator[Problem]:
    if not isinstance(events, tuple) or not events:
        yield Problem(("events",), "expected a list of at least one event", "omit events to get all of them")
        return
    for index, event in enumerate(events):
        if event not in EVENTS:
            remedy = did_you_mean(str(event), dict.fromkeys(EVENTS), f"the events are {', '.join(EVENTS)}")
            yield Problem(("events", index), f"unknown event {event!r}", remedy)
