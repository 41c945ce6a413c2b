"""Finds who has subscribed to the notifications of a Rollout."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice

from attrs import field, frozen

from bluegreen.errors import did_you_mean
from bluegreen.notifications.argo.config import ConfigProblem, DefaultSubscription, NotificationConfig
from bluegreen.notifications.argo.names import EVENT_TRIGGERS, SUBSCRIBE, SUBSCRIPTIONS
from bluegreen.notifications.argo.values import (
    SUBSCRIPTIONS_MAX,
    VALUES_MAX,
    InvalidEntry,
    SizeBudget,
    load_yaml,
    mappings,
    names_at,
)
from bluegreen.notifications.services.fields import field_of, text_of


@frozen
class Subscription:
    """A recipient's subscription to a trigger. An empty `trigger` stands for the default triggers.

    `key` is the annotation or the key of the ConfigMap that declares it.
    """

    trigger: str
    service: str
    recipient: str
    key: str = field(default="", eq=False)


def annotated_subscriptions(annotations: Mapping[str, str]) -> tuple[list[Subscription], list[ConfigProblem]]:
    """Return the subscriptions in a Rollout's annotations, and the annotations that cannot be read."""
    subscriptions = list[Subscription]()
    problems = list[ConfigProblem]()
    budget = SizeBudget()
    for key, value in annotations.items():
        if key.startswith(SUBSCRIBE):
            parts = key.removeprefix(SUBSCRIBE).split(".")
            trigger, service = parts[:2] if len(parts) > 1 else ("", parts[0])
            recipients = filter(None, map(str.strip, value.split(";"))) if value else [""]
            subscriptions += [Subscription(trigger, service, recipient, key) for recipient in recipients]
        elif key.startswith(SUBSCRIPTIONS):
            try:
                subscriptions += list(islice(_listed(key, value, budget), SUBSCRIPTIONS_MAX + 1))
            except InvalidEntry as error:
                problems.append(ConfigProblem(key, str(error), error.remedy, invalid=True))
        if len(subscriptions) > SUBSCRIPTIONS_MAX:
            message = f"only the first {SUBSCRIPTIONS_MAX} subscriptions of a Rollout are used"
            problems.append(ConfigProblem(key, message, "use fewer triggers or recipients"))
            break
    return subscriptions[:SUBSCRIPTIONS_MAX], problems


def _listed(key: str, text: str, budget: SizeBudget) -> Iterator[Subscription]:
    example = "- {trigger: [TRIGGER], destinations: [{service: slack, recipients: [CHANNEL]}]}"
    for item in mappings(load_yaml(text, budget), example):
        triggers = names_at(item, "trigger") or ("",)
        for destination in mappings(field_of(item, "destinations"), example):
            recipients = names_at(destination, "recipients")
            for trigger in triggers if recipients else ():
                for recipient in recipients:
                    yield Subscription(trigger, text_of(destination, "service"), recipient, key)


def subscriptions_of(
    config: NotificationConfig, labels: Mapping[str, str], annotated: Iterable[Subscription]
) -> list[Subscription]:
    """Return each subscription of a Rollout once, up to the limit: those of the ConfigMap, then the annotated ones."""
    matching = (item for item in config.subscriptions if all(term.holds(labels) for term in item.selector))
    configured = (subscription for item in matching for subscription in expanded(config, item))
    own = (
        Subscription(trigger, given.service, given.recipient, given.key)
        for given in annotated
        for trigger in ((given.trigger,) if given.trigger else _default_triggers(config, given.service))
    )
    return list(dict.fromkeys(islice(chain(configured, own), SUBSCRIPTIONS_MAX)))


def expanded(config: NotificationConfig, item: DefaultSubscription) -> Iterator[Subscription]:
    """Yield a subscription for each trigger and recipient in an item of the key `subscriptions`."""
    for trigger in item.triggers or _default_triggers(config, ""):
        for recipient in item.recipients:
            service, name, *_ = *recipient.split(":"), ""
            yield Subscription(trigger, service, name, "subscriptions")


def _default_triggers(config: NotificationConfig, service: str) -> tuple[str, ...]:
    return config.default_triggers.get(service, config.default_triggers.get("", ()))


def unknown_names(subscriptions: Iterable[Subscription], configs: Sequence[NotificationConfig]) -> list[ConfigProblem]:
    """Return a problem for each trigger and service that a subscription names, but none of `configs` declares."""
    triggers = {name: None for config in configs for name in config.triggers}
    services = {name: None for config in configs for name in config.services}
    problems = list[ConfigProblem]()
    for subscription in subscriptions:
        trigger = subscription.trigger
        service = subscription.service
        if trigger and trigger not in triggers:
            problems.append(_unknown_trigger(subscription.key, trigger, triggers))
        if not trigger and not any(_default_triggers(config, service) for config in configs):
            remedy = "name a trigger, or add the key defaultTriggers to the ConfigMap"
            problems.append(ConfigProblem(subscription.key, "the subscription has no trigger", remedy))
        if service not in services:
            remedy = did_you_mean(service, services, f"add the key service.TYPE.{service} to the ConfigMap")
            problems.append(ConfigProblem(subscription.key, f"unknown service {service}", remedy))
    return list(dict.fromkeys(problems))


def unusable_names(subscription: Subscription, configs: Sequence[NotificationConfig]) -> Iterator[ConfigProblem]:
    """Yield a problem if the service or trigger is declared but unusable. Its private text is never quoted."""
    for what, name, tables in (
        ("service", subscription.service, [config.services for config in configs]),
        ("trigger", subscription.trigger, [config.triggers for config in configs]),
    ):
        declared = [table[name] for table in tables if name in table]
        if declared and all(entry is None for entry in declared):
            remedy = "run `bluegreen lint` on the notification ConfigMap, or see the controller's log"
            yield ConfigProblem(subscription.key, f"the {what} {name} is unsupported or invalid", remedy)


def default_subscription_problems(config: NotificationConfig) -> list[ConfigProblem]:
    """Return the unknown triggers and services in the keys `subscriptions` and `defaultTriggers`."""
    subscriptions = (subscription for item in config.subscriptions for subscription in expanded(config, item))
    problems = unknown_names(islice(subscriptions, VALUES_MAX), [config])
    if any(not item.triggers for item in config.subscriptions) and not _default_triggers(config, ""):
        remedy = "add triggers to it, or add the key defaultTriggers"
        problems.append(ConfigProblem("subscriptions", "a subscription has no trigger", remedy))
    for service, triggers in config.default_triggers.items():
        for trigger in (trigger for trigger in triggers if trigger not in config.triggers):
            key = f"defaultTriggers.{service}" if service else "defaultTriggers"
            problems.append(_unknown_trigger(key, trigger, config.triggers))
    return problems


def _unknown_trigger(key: str, trigger: str, declared: Mapping[str, object]) -> ConfigProblem:
    if trigger in EVENT_TRIGGERS:  # the name is correct, and a similar one is another event
        return ConfigProblem(key, f"the ConfigMap lacks trigger.{trigger}", "add that key, with `- send: [TEMPLATE]`")
    remedy = did_you_mean(trigger, {**EVENT_TRIGGERS, **declared}, f"add the key trigger.{trigger} to the ConfigMap")
    return ConfigProblem(key, f"unknown trigger {trigger}", remedy)
