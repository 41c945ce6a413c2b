"""A router wrapper that verifies routing on the data plane, by sending probes over new connections."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from typing import Final

from attrs import evolve

from bluegreen.core.snapshot import Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import ProbeSpec, RevisionId
from bluegreen.core.units import plural
from bluegreen.io.cancellation import run_to_completion
from bluegreen.io.first_of import first_of
from bluegreen.ports import Router
from bluegreen.ports.abilities import Closable, RarelyPolledRouter, SlowAdapter, has_ability, is_watched

TIMES: Final = 5
"""Number of consecutive probes that the expected revision must answer."""
SPREAD_S: Final = 1.0
"""Minimum time between the first and the last of those probes, in seconds."""
TIMES_AFTER_MISMATCH: Final = 100
"""Replaces `TIMES` once something else has answered. One stale node in ten gets through it once in 37,000 tries."""
BATCH: Final = 10
"""Maximum number of probes that are sent at once to reach `TIMES_AFTER_MISMATCH`."""
SETTLE_S: Final = 2.0
"""The default of a policy's `settleSeconds`."""
TIMEOUT_S: Final = 1.0
"""Timeout for one probe, in seconds."""
AGAIN_S: Final = 0.2
"""Delay until the next probe while a slot is unconfirmed, in seconds."""
POLL_S: Final = 1.0
"""Polling interval if the wrapped router cannot report changes, and while a slot is unconfirmed, in seconds."""


class Probed:
    """Wraps a router, and reports a traffic switch as propagated only after HTTP probes reach the new revision.

    Each probe is a GET of `url` on a new connection. The response header `header` names the revision that answered,
    and the status is ignored. Confirmation takes five consecutive probes, spread over at least a second. A probe that
    fails restarts the count. After a response from anything but the expected revision, confirmation takes 100.

    Probes can miss a gateway node that has the old route, so they continue until the router's settle time is over.
    `settle_s` is that time for a router that reports none.

    Probes are sent only during `observe` and `changed`. Once a route is confirmed, it is not probed again until it
    points to something else or is written again. An engine sends no probes while the rollout is scaled to zero.

    The preview route is probed too if `preview_url` or `preview_headers` is set. Those probes go to `preview_url`, or
    else to `url`, and carry `preview_headers`.
    """

    def __init__(
        self,
        router: Router,
        url: str,
        header: str = "X-Revision",
        preview_url: str = "",
        preview_headers: Mapping[str, str] | None = None,
        *,
        settle_s: float = SETTLE_S,
    ) -> None:
        self._router = router
        self._settle_s = settle_s
        self.call_timeout_s: float = router.call_timeout_s if has_ability(router, SlowAdapter) else 0.0
        self.resync_s: float | None = router.resync_s if has_ability(router, RarelyPolledRouter) else None
        self._probes = {Slot.ACTIVE: _SlotProbe(url, header, {})}
        if preview_url or preview_headers:
            self._probes[Slot.PREVIEW] = _SlotProbe(preview_url or url, header, preview_headers or {})

    @classmethod
    def of(cls, router: Router, spec: ProbeSpec, *, settle_s: float = SETTLE_S) -> Probed:
        """Wrap a router with the probe that a manifest declares."""
        return cls(router, spec.url, spec.header, spec.preview_url, spec.preview_headers, settle_s=settle_s)

    @property
    def name(self) -> str:
        """The wrapped router's name."""
        return self._router.name

    async def observe(self) -> RouterState:
        state = await self._router.observe()
        active = self._probes[Slot.ACTIVE]
        preview = self._probes.get(Slot.PREVIEW)
        settle_s = self._settle_s if state.settle_s is None else state.settle_s
        checks = [active.check(state.active, settle_s, ready=state.converged)]
        if preview is not None:
            preview_s = settle_s if state.preview_followed is None else 0.0  # otherwise the router has waited already
            checks.append(preview.check(state.preview, preview_s, ready=state.preview_followed is not False))
        notes = await asyncio.gather(*checks)
        # A route that was switched before this process started is probed only briefly, because it has usually settled
        # long ago. It then counts as unprobed, so that the engine applies the settle time to the switch in its record.
        probed = active.waiting or active.saw_switch or not settle_s
        state = evolve(state, probed=probed, note="; ".join(filter(None, (state.note, *notes))))
        if active.waiting:
            state = evolve(state, converged=False)
        if preview is not None and isinstance(state.preview, str):
            state = evolve(state, preview_followed=not preview.waiting)
        return state

    async def _observe_without_probes(self) -> RouterState:
        """Observe only the wrapped router. The engine does this while the rollout is scaled to zero."""
        for probe in self._probes.values():
            probe.waiting = False
        return await self._router.observe()

    async def prepare(self, targets: Collection[Target]) -> None:
        await self._router.prepare(targets)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        if probe := self._probes.get(slot):
            probe.begin(None)  # first, because a write that fails or is cancelled may still have been applied
        await self._router.point(slot, revision, if_version=if_version)

    async def close(self) -> None:
        """Close the wrapped router, if it has a `close` method."""
        if has_ability(self._router, Closable):
            await self._router.close()

    async def changed(self) -> None:
        """Wait until the wrapped router changes.

        While a switch is unconfirmed, keep probing, and return once it is confirmed, or after `POLL_S` seconds. An
        observation for each probe would read all routers, and the API of a cloud's load balancer has a small quota.
        """
        inner = self._router.changed() if is_watched(self._router) else asyncio.sleep(POLL_S)
        waiting = [probe.until_confirmed() for probe in self._probes.values() if probe.waiting]
        await (first_of(inner, asyncio.sleep(POLL_S), *waiting) if waiting else inner)


class _SlotProbe:
    """Probes the active or the preview route, and counts consecutive responses from the expected revision."""

    def __init__(self, url: str, header: str, request_headers: Mapping[str, str]) -> None:
        self._url = url
        self._header = header
        self._request_headers = request_headers
        self._target: RevisionId | None = None
        self._answers: list[float] = []
        self._required = TIMES
        self._batch = BATCH
        self._began_at: float | None = None
        self._probed_at = float("-inf")
        self._ready = False
        self._settle_s = 0.0
        self._failure = ""
        self._confirmed = False
        self._checked = False
        self.waiting = False
        """True if the slot routes to a revision that probes have not confirmed yet."""
        self.saw_switch = False
        """True if the route has changed since the first check, so that the settle time starts in this process."""

    def begin(self, target: RevisionId | None) -> None:
        """Forget all responses because the route has changed, and expect the revision `target` from now on."""
        self._target = target
        self._answers = []
        self._required = TIMES
        self._batch = BATCH
        self._began_at = None
        self._failure = ""
        self._confirmed = False
        self.saw_switch = True

    async def check(self, shown: Shown | None, settle_s: float, *, ready: bool) -> str:
        """Probe the route unless it is already confirmed, and return a progress message or an empty string.

        `shown` is the route's destination according to the router. `ready` is True if the router itself reports the
        switch as propagated. A probe is sent only if the destination is a revision and `ready` is True. A switch is
        confirmed no earlier than `settle_s` seconds after that.
        """
        target = RevisionId(shown) if isinstance(shown, str) else None
        if not self._checked:
            self._checked = True
            self._target = target
        self._ready = ready
        if target != self._target or target is None or not ready:
            self.begin(target)
        if target is None or not ready:
            self.waiting = target is not None
            return ""
        self._settle_s = settle_s if self.saw_switch else 0.0
        await self._send_probes(target)
        self.waiting = not self._confirmed
        if self._confirmed:
            return ""
        if self._failure and not self._answers:
            return self._failure
        progress = f"confirming the switch: revision {target} has answered {plural(len(self._answers), 'probe')}"
        return f"{progress} since {self._failure}" if self._failure else progress

    async def until_confirmed(self) -> None:
        """Continue the probes that `check` has started. The next `check` reports the result."""
        while True:
            await asyncio.sleep(AGAIN_S)
            if self._target is not None and self._ready:
                await run_to_completion(self._send_probes(self._target))  # a probe's timeout must restart the count
            if self._confirmed:
                return

    async def _send_probes(self, target: RevisionId) -> None:
        """Check that the revision `target` answers, unless it is confirmed, or probes were sent very recently."""
        loop = asyncio.get_running_loop()
        if self._confirmed or loop.time() - self._probed_at < AGAIN_S / 2:
            return
        self._probed_at = loop.time()
        if self._began_at is None:
            self._began_at = loop.time()
        began_at = self._began_at
        answers = self._answers
        count = self._batch if answers and self._required - len(answers) > TIMES else 1
        results = await asyncio.gather(*(self._probe() for _ in range(count)))
        if answers is not self._answers:
            return  # the slot was written during the probe, so these responses may predate the write
        if wrong := [result for result in results if result != target]:
            self._answers = []
            if count > 1 and not any(isinstance(result, str) for result in wrong):
                self._batch = count // 2  # the batch itself may have caused a timeout, or exceeded a rate limit
            if not all(isinstance(result, OSError) for result in wrong):
                self._required = TIMES_AFTER_MISMATCH
            self._failure = self._describe(wrong[0], target)
            return
        answers += [loop.time()] * count
        is_enough = len(answers) >= self._required and answers[-1] - answers[0] >= SPREAD_S
        self._confirmed = is_enough and answers[-1] - began_at >= self._settle_s

    def _describe(self, result: str | OSError | None, target: RevisionId) -> str:
        if isinstance(result, OSError):
            return f"the probe of {self._url} failed: {str(result) or type(result).__name__}"
        if result:
            return f"the probe of {self._url} was answered by revision {result}, expected revision {target}"
        return f"the probe of {self._url} got a response with no {self._header} header, expected revision {target}"

    async def _probe(self) -> str | OSError | None:
        """Send one request, and return the revision header of the response, or the error."""
        from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector

        from bluegreen.io.tls import system_context

        timeout = ClientTimeout(total=TIMEOUT_S)
        connector = TCPConnector(force_close=True, ssl=system_context())
        async with ClientSession(connector=connector, timeout=timeout) as session:
            try:
                async with session.get(self._url, headers=self._request_headers, allow_redirects=False) as reply:
                    return reply.headers.get(self._header)
            except ClientError as error:
                return OSError(str(error))
            except OSError as error:  # includes TimeoutError
                return error
