"""What the controller sends when it cannot write the annotation of sent messages, or use a subscription."""

import asyncio
import json
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informer
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, ROLLOUT
from bluegreen.controller.observability.notification_configs import ConfigLocation
from bluegreen.controller.observability.notifications import ArgoNotifications
from bluegreen.controller.observability.rollout_events import RolloutEvent
from bluegreen.controller.reconcilers.context import ObjectKey
from bluegreen.errors import PermanentBackendError
from bluegreen.notifications.argo.names import CONFIG_MAP_NAME, NOTIFIED, SUBSCRIBE
from tests.controller.argo.receiver import Receiver, receiving
from tests.support.waiting import until

pytestmark = pytest.mark.real
KEY = ObjectKey(ROLLOUT, "shop", "shop")


class StubCluster:
    """An API server and a cache that hold only the ConfigMap. A real one cannot be made to fail at the right moment."""

    def __init__(self, url: str) -> None:
        self.leads = True
        self.refuses = False
        self.annotations: list[str] = []
        self.events: list[tuple[dict, RolloutEvent]] = []
        self.data = {
            "service.webhook.ci": f"url: {url}",
            "template.healthy": "message: healthy",
            "template.paused": "message: paused",
            "trigger.on-healthy": "- {when: rollout.status.phase == 'Healthy', send: [healthy]}",
            "trigger.on-rollout-paused": "- send: [paused]",
            "subscriptions": "- {recipients: [ci], triggers: [on-healthy, on-rollout-paused]}",
        }

    async def list(self, kind, namespace, *, keep=dict, **_):
        config_map = keep({"metadata": {"namespace": namespace}, "data": self.data})
        return [config_map] if kind is CONFIG_MAP and self.data else [], "1"

    async def watch(self, *_, **__):
        yield await asyncio.Future()

    async def patch(self, _kind, _namespace, _name, body):
        if self.refuses:
            raise PermanentBackendError("forbidden", remedy="grant it")
        self.annotations.append(body["metadata"]["annotations"][NOTIFIED])
        return {"metadata": {"resourceVersion": "100"}}

    def of(self, kind):
        return Informer(kind)


@asynccontextmanager
async def sending() -> AsyncGenerator[tuple[StubCluster, ArgoNotifications, Receiver]]:
    async with receiving() as receiver:
        cluster = StubCluster(receiver.url)
        location = ConfigLocation(("own",), ("own",))
        notifications = ArgoNotifications(
            cluster,
            cluster,
            cluster,
            location,
            leads=lambda: cluster.leads,
            on_sent=lambda *_: None,
            record_event=lambda *event: cluster.events.append(event),
        )
        async with notifications.running():
            yield cluster, notifications, receiver


def report(notifications: ArgoNotifications, version: int, *reasons: str, subscribe: str = "") -> None:
    """Report a Healthy Rollout that lacks the annotation, after Events with these reasons."""
    metadata = {"namespace": "shop", "name": "shop", "uid": "u", "resourceVersion": str(version)}
    metadata["annotations"] = {SUBSCRIBE + subscribe: ""} if subscribe else {}
    body = {"metadata": metadata, "status": {"phase": "Healthy"}}
    notifications.on_events(body, [RolloutEvent(reason, "") for reason in reasons])
    notifications.on_status(KEY, body)


@pytest.mark.parametrize("refuses", [False, True])
async def test_a_message_is_not_repeated_while_the_rollout_lacks_the_annotation(refuses, caplog):
    async with sending() as (cluster, notifications, receiver):
        cluster.refuses = refuses
        for version, reasons in enumerate([(), (), ("RolloutPaused",)]):
            report(notifications, version + 1, *reasons)
            notifications.on_reconciled(KEY)
        await receiver.until(lambda: receiver.texts("GET /", "paused"), "the last message arrives")
    assert receiver.texts("GET /") == ["healthy", "paused"]
    assert [len(json.loads(annotation)) for annotation in cluster.annotations] == ([] if refuses else [1])
    assert caplog.text.count("cannot write the annotation") == refuses


@pytest.mark.search
async def test_more_true_conditions_than_the_annotation_usually_lists_are_each_sent_once():
    async with sending() as (cluster, notifications, receiver):
        cluster.data["trigger.on-healthy"] = "- {when: rollout.status.phase == 'Healthy', send: [healthy]}\n" * 101
        for version, reasons in enumerate([(), ("RolloutPaused",)]):
            report(notifications, version + 1, *reasons)
            notifications.on_reconciled(KEY)
        await receiver.until(lambda: receiver.texts("GET /", "paused"), "the last message arrives")
    assert receiver.texts("GET /") == ["healthy"] * 101 + ["paused"]


async def test_a_former_leader_sends_its_events_and_leaves_conditions_to_the_next_leader():
    async with sending() as (cluster, notifications, receiver):
        report(notifications, 1, "RolloutPaused")
        cluster.leads = False
        notifications.on_stopped_leading()
        await receiver.until(lambda: receiver.requests, "the Event's message arrives")
    assert receiver.texts("GET /") == ["paused"]
    assert not cluster.annotations


@pytest.mark.parametrize(
    ("subscribe", "recipient", "named"),
    [
        ("on-healthy.pagerduty", "ci", "pagerduty"),
        ("on-healthy.undeclared", "ci", "undeclared"),
        ("on-healthy.broken", "ci", "broken"),
        ("on-broken.ci", "ci", "on-broken"),
        ("on-undeclared.ci", "ci", "on-undeclared"),
        ("", "pagerduty", "pagerduty"),
        ("", "undeclared", "undeclared"),
        ("on-healthy.ci", "ci", ""),
    ],
)
async def test_an_unusable_subscription_gets_an_event_at_first_and_with_later_events(subscribe, recipient, named):
    async with sending() as (cluster, notifications, receiver):
        cluster.data["service.pagerduty"] = "token: hunter2"
        cluster.data["service.webhook.broken"] = "url: hunter2"
        cluster.data["trigger.on-broken"] = "["
        cluster.data["subscriptions"] += f"\n- {{recipients: [{recipient}], triggers: [on-healthy]}}"
        for version, reasons in enumerate([(), (), ("RolloutPaused",)]):
            report(notifications, version + 1, *reasons, subscribe=subscribe)
            notifications.on_reconciled(KEY)
        await receiver.until(lambda: receiver.texts("GET /", "paused"), "the last message arrives")
    assert receiver.texts("GET /") == ["healthy", "paused"]
    assert len(cluster.events) == (2 if named else 0)
    for owner, event in cluster.events:
        assert (owner["apiVersion"], event.reason, event.warning) == (
            ROLLOUT.version,
            "RolloutSubscriptionIgnored",
            True,
        )
        assert named in event.message
        assert "hunter2" not in event.message


async def test_a_subscription_gets_an_event_if_there_is_no_config_map():
    async with sending() as (cluster, notifications, _):
        cluster.data.clear()
        for version in (1, 2):  # before and after the controller knows that
            report(notifications, version, "RolloutPaused", subscribe="on-healthy.slack")
            notifications.on_reconciled(KEY)
            await until(lambda version=version: len(cluster.events) == version)
        report(notifications, 3, "RolloutPaused")
        notifications.on_reconciled(KEY)
    assert [CONFIG_MAP_NAME in event.message for _, event in cluster.events] == [True, True]
