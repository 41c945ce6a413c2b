"""Reads Argo's notification ConfigMap and Secret."""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Mapping
from typing import Final

from attrs import define, field, frozen

from bluegreen.backends.kubernetes.cache.label_selector import Term, parse_selector
from bluegreen.core.spec import JSON
from bluegreen.errors import SpecError, did_you_mean
from bluegreen.notifications.argo.expressions import TriggerExpression
from bluegreen.notifications.argo.messages import MessageTemplate, dotted
from bluegreen.notifications.argo.names import SECRET_NAME
from bluegreen.notifications.argo.values import (
    SUBSCRIPTIONS_MAX,
    InvalidEntry,
    SizeBudget,
    load_yaml,
    map_strings,
    mappings,
    names,
    names_at,
)
from bluegreen.notifications.services import Notifier, make_notifier, service_types
from bluegreen.notifications.services.fields import text_of

_SECRET_REFERENCE: Final = re.compile(r"\$([\w-]+)", re.ASCII)


@frozen
class TriggerCondition:
    """One item of a trigger. `key` identifies it in the annotation that lists the sent messages."""

    key: str
    when: TriggerExpression | None
    once_per: TriggerExpression | None
    send: tuple[str, ...]


@frozen
class NotificationService:
    """A service that can send. `type` is for example `slack`."""

    type: str
    notifier: Notifier = field(repr=False)


@frozen
class DefaultSubscription:
    """An item of the key `subscriptions`, which applies to all Rollouts that match `selector`."""

    recipients: tuple[str, ...]
    triggers: tuple[str, ...]
    selector: tuple[Term, ...]


@frozen
class ConfigProblem:
    """A mistake in a key of the ConfigMap, or in an annotation. `invalid` is True if it cannot be read at all."""

    key: str
    message: str
    remedy: str = ""
    invalid: bool = False

    def __str__(self) -> str:
        return f"{self.key}: {self.message}" + (f"; {self.remedy}" if self.remedy else "")


@define(eq=False)
class NotificationConfig:
    """The content of one ConfigMap. A service, template or trigger that is declared but unusable is None."""

    services: dict[str, NotificationService | None] = field(factory=dict)
    templates: dict[str, MessageTemplate | None] = field(factory=dict)
    triggers: dict[str, tuple[TriggerCondition, ...] | None] = field(factory=dict)
    subscriptions: list[DefaultSubscription] = field(factory=list)
    default_triggers: dict[str, tuple[str, ...]] = field(factory=dict)
    """The triggers of a subscription that names none, by service. Those under "" apply to all other services."""
    problems: list[ConfigProblem] = field(factory=list)
    secrets: dict[str, str] = field(factory=dict, repr=False)
    """The values of the Secret that the services use."""
    self_service_namespace: str = ""
    """The namespace of a self-service configuration. It is empty for the central one."""
    budget: SizeBudget = field(factory=SizeBudget, repr=False)


def read_config(
    data: Mapping[str, str], secrets: Mapping[str, str] | None, self_service_namespace: str = ""
) -> NotificationConfig:
    """Read the ConfigMap's `data`. This never raises: mistakes are listed in the result's `problems`.

    `secrets` is the decoded content of the Secret. If it is None, references to it are neither replaced nor checked.
    """
    config = NotificationConfig(self_service_namespace=self_service_namespace)
    for key, text in data.items():
        try:
            _read_key(config, key, text, secrets)
        except InvalidEntry as error:
            config.problems.append(ConfigProblem(key, str(error), error.remedy, invalid=True))
    defaults = config.default_triggers.get("", ())
    if any(len(item.recipients) * len(item.triggers or defaults) > SUBSCRIPTIONS_MAX for item in config.subscriptions):
        message = f"only the first {SUBSCRIPTIONS_MAX} subscriptions of a Rollout are used"
        config.problems.append(ConfigProblem("subscriptions", message, "use fewer triggers or recipients"))
    for name, conditions in config.triggers.items():
        for template in dict.fromkeys(template for condition in conditions or () for template in condition.send):
            if template not in config.templates:
                remedy = did_you_mean(template, config.templates, f"add the key template.{template}")
                config.problems.append(ConfigProblem(f"trigger.{name}", f"unknown template {template}", remedy))
    return config


def secret_values(secret: Mapping[str, JSON]) -> dict[str, str]:
    """Return the decoded content of a Secret object. A value that is not base64 is returned as it is."""
    values = dict[str, str]()
    for part in ("data", "stringData"):
        for key, value in secret[part].items() if isinstance(secret.get(part), dict) else ():
            try:
                values[key] = base64.b64decode(value).decode(errors="replace") if part == "data" else str(value)
            except ValueError, TypeError:
                values[key] = str(value)
    return values


def _read_key(config: NotificationConfig, key: str, text: str, secrets: Mapping[str, str] | None) -> None:
    """Add one key to `config`. Like Argo, this ignores unknown keys."""
    section, _, name = key.partition(".")
    if section == "service" and name:
        _read_service(config, key, text, secrets)
    elif section == "template" and name:
        config.templates[name] = None
        config.templates[name] = template = MessageTemplate(load_yaml(text, config.budget))
        if template.errors:
            raise InvalidEntry("; ".join(f"{dotted(path)}: {error}" for path, error in template.errors.items()))
    elif section == "trigger" and name:
        config.triggers[name] = None
        items = mappings(load_yaml(text, config.budget), "- send: [TEMPLATE]")
        config.triggers[name] = tuple(_condition(index, item) for index, item in enumerate(items))
    elif section == "defaultTriggers":
        config.default_triggers[name] = names(load_yaml(text, config.budget), "the value")
    elif key == "subscriptions":
        items = mappings(load_yaml(text, config.budget), "- {recipients: [slack:CHANNEL], triggers: [TRIGGER]}")
        config.subscriptions = [_subscription(item) for item in items]


def _read_service(config: NotificationConfig, key: str, text: str, secrets: Mapping[str, str] | None) -> None:
    parts = key.split(".")
    if len(parts) > 3:
        raise InvalidEntry("the key has too many dots", "write service.TYPE or service.TYPE.NAME")
    service_type = parts[1]
    name = parts[-1]
    config.services[name] = None
    options = load_yaml(text, config.budget) or {}
    if not isinstance(options, dict):
        raise InvalidEntry("expected a mapping of options", "write one option on each line, as NAME: VALUE")
    if service_type == "slack" and not text_of(options, "token").strip():
        remedy = f"write token: $slack-token, and add the key slack-token to the Secret {SECRET_NAME}"
        config.problems.append(ConfigProblem(key, "the option token is missing, so Slack rejects each message", remedy))
    if secrets:
        config.budget.spend(sum(len(secrets.get(used, "")) for used in _SECRET_REFERENCE.findall(str(options))))
    options = map_strings(options, lambda value: _with_secrets(value, secrets, key, config))
    try:
        config.services[name] = NotificationService(service_type, make_notifier(service_type, name, options))
    except SpecError as error:
        # Without the Secret, options that refer to it may only seem invalid.
        invalid = service_type in service_types() and (secrets is not None or "$" not in text)
        for problem in error.problems:
            message = ": ".join([*map(str, problem.path), problem.message])
            config.problems.append(ConfigProblem(key, message, problem.remedy, invalid))


def _with_secrets(value: str, secrets: Mapping[str, str] | None, key: str, config: NotificationConfig) -> str:
    """Replace each `$name` by its secret. As in Argo, a name that the Secret lacks is left as it is."""

    def replacement(reference: re.Match[str]) -> str:
        if secrets is None:
            return reference[0]
        if reference[1] in secrets:
            return config.secrets.setdefault(reference[1], secrets[reference[1]])
        # A dollar sign inside a word may be part of a password.
        is_word = value[: reference.start()][-1:] in ("", " ", "/", "=")
        name = f"the key {reference[1]}" if is_word else "a key that a $ refers to"
        message = f"the Secret {SECRET_NAME} lacks {name}"
        config.problems.append(ConfigProblem(key, message, "add the key to the Secret"))
        return reference[0]

    return _SECRET_REFERENCE.sub(replacement, value)


def _condition(index: int, item: Mapping[str, JSON]) -> TriggerCondition:
    when = text_of(item, "when")
    once_per = text_of(item, "oncePer")
    digest = hashlib.sha1(when.encode(errors="replace"), usedforsecurity=False).digest()
    if not (send := names_at(item, "send")):
        raise InvalidEntry("an item has no template to send", "add send: [TEMPLATE]")
    return TriggerCondition(
        f"[{index}].{base64.urlsafe_b64encode(digest).decode().rstrip('=')}",
        TriggerExpression(when, "when") if when else None,
        TriggerExpression(once_per, "oncePer") if once_per else None,
        send,
    )


def _subscription(item: Mapping[str, JSON]) -> DefaultSubscription:
    try:
        selector = parse_selector(text_of(item, "selector").strip())
    except ValueError as error:
        raise InvalidEntry(str(error), "write a selector such as team=shop") from None
    return DefaultSubscription(names_at(item, "recipients"), names_at(item, "triggers"), selector)
