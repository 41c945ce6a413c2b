"""Decides which messages are due for one version of a Rollout.

Argo has two independent senders: one reacts to Events, and one to changes of the object. A trigger that both handle is
sent twice. Here both kinds of trigger are decided together, from the status that goes with the Event:

1. An Event sends the trigger of its name, if its `when` holds or is absent.
2. A `when` that has become true sends without an Event. The exception is a `when` that only filters Events: its trigger
   is named after an Event, and it does not read the status.
3. A message with `oncePer` is sent once for each value.

Sent messages are listed in Argo's annotation, under Argo's keys, so either controller can continue the other's work.
"""

from __future__ import annotations

import json
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Final, Protocol

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.notifications.argo.config import NotificationConfig, TriggerCondition
from bluegreen.notifications.argo.names import EVENT_TRIGGERS, trigger_name
from bluegreen.notifications.argo.subscriptions import Subscription
from bluegreen.notifications.templates import parse

NOTIFIED_MAX: Final = 100
"""Maximum number of entries in the annotation that lists the sent messages, as in Argo, unless more are in use."""


class TriggeringEvent(Protocol):
    """A Kubernetes Event on a Rollout."""

    @property
    def reason(self) -> str:
        """The Event's reason, such as `RolloutPaused`."""

    @property
    def message(self) -> str:
        """A sentence that describes the Event."""

    @property
    def warning(self) -> bool:
        """Whether the Event's type is Warning."""


@frozen
class DueMessage:
    """A message to send. `event` is None if a `when` has become true without an Event.

    `by_state` is True if another controller would also send the message, unless the annotation lists it.
    """

    config: NotificationConfig
    subscription: Subscription
    templates: tuple[str, ...]
    event: TriggeringEvent | None
    by_state: bool


def due_messages(
    config: NotificationConfig,
    subscriptions: Sequence[Subscription],
    values: Mapping[str, JSON],
    events: Sequence[TriggeringEvent],
    notified: dict[str, int],
    now: datetime,
    *,
    in_use: set[str] | None = None,
) -> list[DueMessage]:
    """Return the messages that are due, in the order of their Events, and update `notified` in place.

    `values` has `rollout` and `analysisRuns`. `events` are those since the previous call for this Rollout. The keys of
    the conditions that hold are added to `in_use`.
    """
    due = list[DueMessage]()
    now_s = int(now.timestamp())
    in_use = set() if in_use is None else in_use
    for trigger in dict.fromkeys(subscription.trigger for subscription in subscriptions):
        own_events = [event for event in events if trigger_name(event.reason) == trigger]
        recipients = [item for item in subscriptions if item.trigger == trigger and config.services.get(item.service)]
        for condition in config.triggers.get(trigger) or ():
            due += _due(config, condition, recipients, values, own_events, notified, now_s=now_s, in_use=in_use)
    return sorted(due, key=lambda message: events.index(message.event) if message.event else len(events))


def _due(
    config: NotificationConfig,
    condition: TriggerCondition,
    subscriptions: Iterable[Subscription],
    values: Mapping[str, JSON],
    events: Sequence[TriggeringEvent],
    notified: dict[str, int],
    *,
    now_s: int,
    in_use: set[str],
) -> Iterator[DueMessage]:
    when = condition.when
    if when is None and not events:
        return
    holds = when is None or when.holds(values)
    once_per = _once_per(condition, values) if holds else ""
    for subscription in subscriptions:
        prefix = filter(None, (once_per, config.self_service_namespace))
        key = ":".join((*prefix, subscription.trigger, condition.key, subscription.service, subscription.recipient))
        if not holds:
            notified.pop(key, None)
            continue
        in_use.add(key)
        by_state = when is not None and (when.reads_status or subscription.trigger not in EVENT_TRIGGERS)
        causes: Sequence[TriggeringEvent | None] = events or ([None] if by_state and key not in notified else [])
        if once_per:
            causes = [] if key in notified else causes[:1]
        # A `when` that only filters Events is listed as soon as it holds. Otherwise Argo would send it at a handover.
        if causes if once_per else when is not None:
            notified.setdefault(key, now_s)
        yield from (DueMessage(config, subscription, condition.send, cause, by_state) for cause in causes)


def _once_per(condition: TriggerCondition, values: Mapping[str, JSON]) -> str:
    """Return the value of `oncePer` as Go prints it, or "" if there is none."""
    try:
        value = condition.once_per.value(values) if condition.once_per else ""
    except ValueError:
        return ""
    if isinstance(value, str):
        return value
    return "<nil>" if value is None else parse("{{.value}}").render({"value": value}, datetime.fromtimestamp(0, UTC))


def parse_notified(annotation: str) -> dict[str, int]:
    """Parse the annotation that lists the sent messages. As in Argo, an invalid one counts as empty."""
    try:
        entries = json.loads(annotation)
    except ValueError, RecursionError:
        return {}
    return entries if isinstance(entries, dict) and all(type(at) is int for at in entries.values()) else {}


def format_notified(notified: Mapping[str, int], in_use: Container[str] = ()) -> str:
    """Return the annotation for `NOTIFIED_MAX` entries, or "" if there are none.

    The oldest are dropped, but never one that is `in_use`: its message would be sent again at the next reconcile.
    """
    unused = sorted((key for key in notified if key not in in_use), key=notified.__getitem__)
    dropped = set(unused[: max(len(notified) - NOTIFIED_MAX, 0)])
    newest = {key: at for key, at in notified.items() if key not in dropped}
    return json.dumps(newest, sort_keys=True, separators=(",", ":"), ensure_ascii=False) if newest else ""
