"""Sends Argo's notifications for the Rollouts that the controller reconciles.

A reconcile only hands over its Events, and each status that it has written or confirmed. When it has ended, a task for
that Rollout decides which messages are due, lists them in the Rollout's annotation, renders them and queues them.
Triggers and templates run in a thread. The annotation is written before a message is sent, so a crash can lose a
message but cannot repeat one.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from functools import partial
from typing import Final

from attrs import define, field, frozen

from bluegreen.backends.kubernetes.cache.entry import is_newer
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import ROLLOUTS, Object, annotations_of, labels_of
from bluegreen.controller.observability.notification_configs import ConfigLocation, NotificationConfigs
from bluegreen.controller.observability.notification_values import template_values
from bluegreen.controller.observability.rollout_events import RolloutEvent
from bluegreen.controller.reconcilers.context import ObjectKey
from bluegreen.core.caches import LruDict
from bluegreen.core.json_values import printable
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError
from bluegreen.notifications.argo.config import ConfigProblem, NotificationConfig
from bluegreen.notifications.argo.messages import build_notification
from bluegreen.notifications.argo.names import CONFIG_MAP_NAME, NOTIFIED, SUBSCRIBE, SUBSCRIPTIONS
from bluegreen.notifications.argo.subscriptions import (
    Subscription,
    annotated_subscriptions,
    subscriptions_of,
    unknown_names,
    unusable_names,
)
from bluegreen.notifications.argo.triggers import DueMessage, due_messages, format_notified, parse_notified
from bluegreen.notifications.delivery import DeliveryQueue, DeliveryResult, Message

PENDING_MAX: Final = 100
"""Maximum number of a Rollout's versions, and of its Events, that wait to be checked. The oldest are dropped."""
STOP_S: Final = 2.0
"""Seconds for which a controller that is stopping still sends."""
WRITE_DELAYS_S: Final = (0.5, 2.0, 5.0)
"""The delay before each retry of a write of the annotation, in seconds."""
log = logging.getLogger("bluegreen")

type OnSent = Callable[[tuple[str, str], RolloutEvent | None, DeliveryResult], None]
"""Called with a Rollout's namespace and name, the Event that caused a message, and the message's result."""


@frozen
class _Version:
    """A Rollout object with a status that this controller has written or confirmed, and the Events that led to it."""

    body: Object
    events: tuple[RolloutEvent, ...]


@define
class _Unchecked:
    """The changes of one Rollout that have not been checked yet."""

    events: deque[RolloutEvent] = field(factory=lambda: deque(maxlen=PENDING_MAX))
    """The Events that wait for the next status."""
    versions: deque[_Version] = field(factory=lambda: deque(maxlen=PENDING_MAX))
    """The versions of the reconcile that is in progress."""
    ready: deque[_Version] = field(factory=lambda: deque(maxlen=PENDING_MAX))
    task: asyncio.Task[None] | None = None


@frozen
class _Written:
    """The last value that this process gave a Rollout's annotation. `version` is None if the write failed."""

    uid: str
    annotation: str
    version: str | None


class ArgoNotifications:
    """Sends Argo's notifications while `running` is open. No `on_...` method blocks.

    `api` writes the annotation, and `config_api` watches the configuration. `leads` returns True if this process may
    write.
    """

    def __init__(
        self,
        api: Api,
        config_api: Api,
        informers: Informers,
        location: ConfigLocation,
        *,
        leads: Callable[[], bool],
        on_sent: OnSent,
        record_event: Callable[[Object, RolloutEvent], None],
    ) -> None:
        self._api = api
        self._informers = informers
        self._leads = leads
        self._on_sent = on_sent
        self._record_event = record_event
        self._executor = ThreadPoolExecutor(1, "notifications")
        self._configs = NotificationConfigs(config_api, location, self._executor)
        self._queue = DeliveryQueue()
        self._backlogs = dict[str, _Unchecked]()
        """The backlog of each Rollout that has one, by UID."""
        self._uids = dict[ObjectKey, str]()
        """The Rollouts whose reconcile in progress has reported a status."""
        self._written = dict[ObjectKey, _Written]()
        self._logged = LruDict[str, None](1024, per_rollout=4)

    @asynccontextmanager
    async def running(self) -> AsyncGenerator[None]:
        """Watch the configuration. At the end, finish the pending messages for up to `STOP_S` seconds."""
        watching = asyncio.create_task(self._configs.run(), name="notification configuration")
        try:
            yield
        finally:
            self.on_stopped_leading()
            deadline_s = asyncio.get_running_loop().time() + STOP_S
            tasks = [backlog.task for backlog in self._backlogs.values() if backlog.task]
            try:
                if tasks:
                    await asyncio.wait(tasks, timeout=STOP_S)
            finally:
                for task in (watching, *tasks):
                    task.cancel()
                await asyncio.wait([watching, *tasks])
                self._executor.shutdown(wait=False, cancel_futures=True)
                await self._queue.close(max(deadline_s - asyncio.get_running_loop().time(), 0.0))

    def on_events(self, declared: Object, events: Sequence[RolloutEvent]) -> None:
        """Keep the Events of the Rollout `declared` until its next status is reported."""
        if events and self._needs_check(declared):
            self._backlogs.setdefault(declared["metadata"]["uid"], _Unchecked()).events.extend(events)

    def on_status(self, key: ObjectKey, body: Object) -> None:
        """Keep a version of a Rollout whose status the controller has written or confirmed."""
        uid = body["metadata"]["uid"]
        if uid in self._backlogs or self._needs_check(body):
            self._uids[key] = uid
            backlog = self._backlogs.setdefault(uid, _Unchecked())
            if backlog.events or not backlog.versions or backlog.versions[-1].body is not body:
                backlog.versions.append(_Version(body, tuple(backlog.events)))
                backlog.events.clear()

    def on_reconciled(self, key: ObjectKey) -> None:
        """Start to check the versions that a reconcile has reported. Only now are its AnalysisRuns written."""
        if key.kind in ROLLOUTS and self._backlogs:
            self._report_cached_status(key)
        uid = self._uids.pop(key, "")
        if backlog := self._backlogs.get(uid):
            backlog.ready.extend(backlog.versions)
            backlog.versions.clear()
            backlog.task = backlog.task or asyncio.create_task(self._work(key, uid), name=f"notifications of {key}")

    def on_stopped_leading(self) -> None:
        """Check the versions of interrupted reconciles now. They would be out of date after the next election."""
        for key in list(self._uids):
            self.on_reconciled(key)
        self._written = {key: written for key, written in self._written.items() if written.version is not None}
        for backlog in self._backlogs.values():
            backlog.events.clear()
        self._backlogs = {uid: backlog for uid, backlog in self._backlogs.items() if backlog.task}

    def on_forgotten(self, key: ObjectKey, uid: str) -> None:
        """Drop what is stored about a Rollout that the controller no longer reconciles."""
        self._written.pop(key, None)
        if backlog := self._backlogs.get(uid):
            backlog.events.clear()
            backlog.versions.clear()
            if not backlog.task:
                del self._backlogs[uid]

    def _report_cached_status(self, key: ObjectKey) -> None:
        """Give the cached status to the Events that no status has followed, such as those of a failed reconcile."""
        informer = self._informers.of(key.kind)
        body = informer.get(key.namespace, key.name)
        backlog = body and self._backlogs.get(body["metadata"]["uid"])
        if body and backlog and backlog.events and not informer.lags([informer.mark(key.namespace, key.name)]):
            self.on_status(key, body)

    def _needs_check(self, body: Object) -> bool:
        if not self._configs.loaded.is_set() or self._configs.of(body["metadata"]["namespace"]):
            return True
        return any(name.startswith((SUBSCRIBE, SUBSCRIPTIONS)) for name in annotations_of(body))

    async def _work(self, key: ObjectKey, uid: str) -> None:
        backlog = self._backlogs[uid]
        await self._configs.loaded.wait()
        while backlog.ready:
            try:
                await self._check(key, backlog.ready.popleft())
            except Exception:
                log.exception("%s: cannot send notifications", key)
        backlog.task = None
        if not backlog.events and not backlog.versions:
            del self._backlogs[uid]

    async def _check(self, key: ObjectKey, version: _Version) -> None:
        """Send the messages that are due for one version of a Rollout."""
        body = version.body
        configs = self._configs.of(key.namespace)
        subscribed, problems = await self._in_thread(_subscribed, configs, body)
        text = printable("; ".join(dict.fromkeys(map(str, problems))))
        # Events expire, so this one is repeated whenever the Rollout has others.
        if text and (self._warn(key, text) or version.events):
            event = RolloutEvent("RolloutSubscriptionIgnored", f"Some notifications are not sent: {text}", warning=True)
            self._record_event({**body, "apiVersion": key.kind.version}, event)
        if not any(subscriptions for _, subscriptions in subscribed):
            return
        values = await template_values(self._informers, key.kind, body)
        before = self._annotation(key, body)
        notified = parse_notified(before)
        now = datetime.now(UTC)
        due = list[DueMessage]()
        in_use = set[str]()
        for config, subscriptions in subscribed:
            find_due = partial(due_messages, config, subscriptions, in_use=in_use)
            due += await self._in_thread(find_due, values, version.events, notified, now)
        is_unsaved = key in self._written and self._written[key].version is None
        must_write = notified != parse_notified(before) or is_unsaved
        if must_write and not await self._write(key, body, format_notified(notified, in_use)):
            due = [message for message in due if not message.by_state]  # the next leader sends the others
        for message in due:
            await self._send(key, message, values, now)

    def _annotation(self, key: ObjectKey, body: Object) -> str:
        """Return the annotation that lists the sent messages. `body` may be older than this process's last write."""
        written = self._written.get(key)
        metadata = body["metadata"]
        is_ahead = written and (written.version is None or is_newer(written.version, metadata["resourceVersion"]))
        if written and is_ahead and written.uid == metadata["uid"]:
            return written.annotation
        self._written.pop(key, None)
        return annotations_of(body).get(NOTIFIED, "")

    async def _write(self, key: ObjectKey, body: Object, annotation: str) -> bool:
        """Write the annotation. Return False if this process is no longer the leader, or the Rollout is gone.

        If the API server refuses the write, the value is kept in memory, and the messages are sent all the same.
        """
        uid = body["metadata"]["uid"]
        patch = {"metadata": {"uid": uid, "annotations": {NOTIFIED: annotation or None}}}
        delays_s = iter(WRITE_DELAYS_S)
        while self._leads():
            try:
                patched = await self._api.patch(key.kind, key.namespace, key.name, patch)
            except NotFound:
                break
            except BackendError as error:
                if not error.permanent and (delay_s := next(delays_s, None)) is not None:
                    await asyncio.sleep(delay_s)
                    continue
                self._warn(key, f"cannot write the annotation {NOTIFIED}, so a restart may repeat messages: {error}")
                self._written[key] = _Written(uid, annotation, None)
            else:
                self._written[key] = _Written(uid, annotation, patched["metadata"]["resourceVersion"])
            return True
        self._written.pop(key, None)
        return False

    async def _send(self, key: ObjectKey, due: DueMessage, values: Mapping[str, JSON], now: datetime) -> None:
        config = due.config
        subscription = due.subscription
        service = config.services[subscription.service]
        assert service is not None, "no message is due for an unusable service"
        event = due.event if isinstance(due.event, RolloutEvent) else None
        status = values["rollout"]["status"]
        state = ": ".join(filter(None, (status.get("phase"), status.get("message"))))
        notification, error = await self._in_thread(
            build_notification,
            [(name, config.templates.get(name)) for name in due.templates],
            service.type,
            {**values, "recipient": subscription.recipient, "serviceType": subscription.service},
            now,
            f"{key}: {event.message}" if event else f"{key}: {subscription.trigger}: Rollout is {state}",
        )
        if error:
            self._warn(key, f"{error}; a default message is sent instead")
        self._queue.submit(
            Message(
                _receiver(config, subscription.service, subscription.recipient if service.type != "webhook" else ""),
                printable(f"{subscription.trigger} of {key}"),
                partial(service.notifier.send, notification, subscription.recipient),
                config.secrets,
                partial(self._on_sent, (key.namespace, key.name), event),
            )
        )

    async def _in_thread[T](self, function: Callable[..., T], *arguments: object) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._executor, function, *arguments)

    def _warn(self, key: ObjectKey, text: str) -> bool:
        """Log a warning about a Rollout's notifications, unless it has been logged before. Return True if new."""
        line = f"{key}: notifications: {printable(text)}"
        if is_new := line not in self._logged:
            log.warning("%s", line)
        self._logged.keep(line, None)
        return is_new


def _subscribed(
    configs: Sequence[NotificationConfig], body: Object
) -> tuple[list[tuple[NotificationConfig, list[Subscription]]], list[ConfigProblem]]:
    """Return a Rollout's subscriptions in each configuration, and the reasons why any of them get nothing."""
    annotated, problems = annotated_subscriptions(annotations_of(body))
    if annotated and not configs:
        remedy = "create it in the controller's namespace; if it exists, the controller's log says why it is not used"
        return [], [ConfigProblem(annotated[0].key, f"the ConfigMap {CONFIG_MAP_NAME} is not loaded", remedy)]
    subscribed = [(config, subscriptions_of(config, labels_of(body), annotated)) for config in configs]
    used = [*annotated, *(item for _, subscriptions in subscribed for item in subscriptions)]
    problems += [problem for item in used for problem in unusable_names(item, configs)]
    return subscribed, [*problems, *unknown_names(used, configs)]


def _receiver(config: NotificationConfig, service: str, recipient: str) -> str:
    """Return the name of a receiver, such as `slack:releases`. A self-service receiver starts with its namespace."""
    name = "/".join(filter(None, (config.self_service_namespace, service)))
    return printable(f"{name}:{recipient}" if recipient else name)
