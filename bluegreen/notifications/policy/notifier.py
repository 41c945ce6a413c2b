"""Queues a message for each event and each entry of a policy's `notify` list."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from contextvars import ContextVar
from datetime import datetime
from functools import partial
from math import inf
from typing import Final

from attrs import define, field

from bluegreen.core.record import Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.core.spec import NotifyRule, Rollout, SecretKeyRef
from bluegreen.core.spec.notify import notify_secrets
from bluegreen.errors import PermanentBackendError
from bluegreen.notifications.delivery import SECRETS_MAX, DeliveryQueue, DeliveryResult, Message
from bluegreen.notifications.policy.events import RecordChange, ReleaseEvent, events_in
from bluegreen.ports import Backend, Secrets
from bluegreen.ports.abilities import SelectableWorkloads, has_ability
from bluegreen.ports.masking import redacted

FLUSH_S: Final = 5.0
"""Seconds that a command or an engine waits for pending notifications when it ends."""
OUTAGE_INTERVAL_S: Final = 600.0
"""Minimum time between two notifications about outages of one revision, in seconds. A crash loop has many outages."""

type OnResult = Callable[[tuple[str, str], str, DeliveryResult], None]
"""Called with a rollout's namespace and name, the name of an event, and the result of one of its messages."""


@define
class _Outbox:
    """A queue, and the time of each revision's last outage notification."""

    on_result: OnResult | None = None
    loop: asyncio.AbstractEventLoop = field(factory=asyncio.get_running_loop)
    queue: DeliveryQueue = field(factory=DeliveryQueue)
    outages: dict[tuple[str, str, str | None], float] = field(factory=dict[tuple[str, str, str | None], float])

    def is_repeated(self, event: ReleaseEvent) -> bool:
        """Return True if the event is an outage that was reported recently. Otherwise remember it."""
        if not event.is_outage:
            return False
        now_s = self.loop.time()
        key = (event.change.rollout.namespace, event.change.rollout.name, event.record.stable)
        if now_s - self.outages.get(key, -inf) < OUTAGE_INTERVAL_S:
            return True
        self.outages = {other: at_s for other, at_s in self.outages.items() if now_s - at_s < OUTAGE_INTERVAL_S}
        self.outages[key] = now_s
        return False


_SHARED: Final[ContextVar[_Outbox | None]] = ContextVar("bluegreen_notify_outbox", default=None)


def _shared_outbox() -> _Outbox | None:
    outbox = _SHARED.get()
    return outbox if outbox is not None and outbox.loop is asyncio.get_running_loop() else None


@asynccontextmanager
async def shared_notify_queue(flush_s: float = FLUSH_S, on_result: OnResult | None = None) -> AsyncGenerator[None]:
    """Make all engines in the block use one queue, and wait up to `flush_s` seconds for it when the block ends.

    Use it around code that replaces one engine with another. The first engine then exits without waiting for a slow
    receiver, and its messages are still delivered. A nested block does nothing.
    """
    if _shared_outbox() is not None:
        yield
        return
    outbox = _Outbox(on_result)
    token = _SHARED.set(outbox)
    try:
        yield
    finally:
        _SHARED.reset(token)
        await outbox.queue.close(flush_s)


class PolicyNotifier:
    """Sends the notifications of one engine."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._own: _Outbox | None = None

    def on_saved(self, rollout: Rollout, before: Record | None, after: Record, seen: Snapshot, now: datetime) -> None:
        """Queue the notifications for a decision that the engine has saved. This never waits."""
        workloads = self._backend.workloads
        selector = workloads._cli_selector if has_ability(workloads, SelectableWorkloads) else (rollout.name,)
        for event in events_in(RecordChange(rollout, before, after, seen, now, selector)):
            self._submit(event)

    async def close(self) -> None:
        """Wait up to `FLUSH_S` for the pending messages, unless they are in a shared queue."""
        if self._own is not None:
            await self._own.queue.close(FLUSH_S)

    def _submit(self, event: ReleaseEvent) -> None:
        outbox = _shared_outbox()
        if outbox is None:
            outbox = self._own = self._own or _Outbox()
        if outbox.is_repeated(event):
            return
        rollout = event.change.rollout
        on_result = outbox.on_result and partial(outbox.on_result, (rollout.namespace, rollout.name), event.name)
        for index, rule in enumerate(rollout.policy.notify):
            if event.name in rule.events:
                masked: dict[str, str] = {}
                receiver = f"notify[{index}] of {rollout.namespace}/{rollout.name}"
                send = partial(_send, rule, event, self._backend.secrets, masked)
                outbox.queue.submit(Message(receiver, event.name, send, masked, on_result))


async def _send(rule: NotifyRule, event: ReleaseEvent, source: Secrets | None, masked: dict[str, str]) -> None:
    """Make one try. The secrets that it reads are added to `masked`."""
    secrets: dict[SecretKeyRef, str] = {}
    for ref in notify_secrets([rule]):
        if source is None:
            message = f"cannot read the secret {ref.name}/{ref.key}: no source of secrets is configured"
            raise PermanentBackendError(message, remedy="pass secrets= when you connect to the backend")
        secrets[ref] = await source.read(ref.name, ref.key)
        if not rule.command and sum(map(len, secrets.values())) > SECRETS_MAX:
            message = f"with {ref.name}/{ref.key}, the webhook's secrets are longer than {SECRETS_MAX:,} characters"
            raise PermanentBackendError(message, remedy="check that the key holds a URL or a header's value")
        masked[f"{ref.name}/{ref.key}"] = secrets[ref]
    data = event.data()
    texts = {name: value for name, value in data.items() if isinstance(value, str)}
    data.update(zip(texts, redacted(list(texts.values()), masked), strict=True))  # one call, because each is slow
    if rule.command:
        from bluegreen.notifications.policy.command import run_command

        await run_command(rule, data, secrets, event.change.rollout.policy.local.folder)
    else:
        from bluegreen.notifications.policy.webhook import call_webhook

        await call_webhook(rule, data, secrets)
