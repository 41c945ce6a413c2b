"""A router whose state is verified on the data plane, by probes through new connections."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from typing import Final

from attrs import evolve

from bluegreen.core.snapshot import Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import ProbeSpec, RevisionId
from bluegreen.ports import Router, Watched

TIMES: Final = 5
SPREAD_S: Final = 1.0
TIMEOUT_S: Final = 1.0
AGAIN_S: Final = 0.2
"""So soon after a look that could not confirm another one is worth while."""
POLL_S: Final = 1.0


class Probed:
    """Wraps any router: a slot has converged only once new connections were seen to be answered by what it shows.

    `url` is asked by GET, each time through a connection of its own; the answer's `header` names the revision that
    answered, whatever its status. It takes five in a row, spread over a second; one that fails or names another
    revision starts the count again. Each look asks at most once, and none does after that, until the slot shows
    something else or is written again.

    The preview slot is asked as well if `preview_url` or `preview_headers` is given: by that URL, or else by `url`, and
    with these headers.
    """

    def __init__(
        self,
        router: Router,
        url: str,
        header: str = "X-Revision",
        preview_url: str = "",
        preview_headers: Mapping[str, str] | None = None,
    ) -> None:
        self._router = router
        self._probes = {Slot.ACTIVE: _SlotProbe(url, header, {})}
        if preview_url or preview_headers:
            self._probes[Slot.PREVIEW] = _SlotProbe(preview_url or url, header, preview_headers or {})

    @classmethod
    def of(cls, router: Router, spec: ProbeSpec) -> Probed:
        """The router, probed as a manifest says."""
        return cls(router, spec.url, spec.header, spec.preview_url, spec.preview_headers)

    @property
    def name(self) -> str:
        """The wrapped router's name."""
        return self._router.name

    async def observe(self) -> RouterState:
        state = await self._router.observe()
        preview = self._probes.get(Slot.PREVIEW)
        looks = [self._probes[Slot.ACTIVE].look(state.active, ready=state.converged)]
        if preview is not None:
            looks.append(preview.look(state.preview, ready=state.preview_followed is not False))
        notes = await asyncio.gather(*looks)
        state = evolve(state, probed=True, note="; ".join(filter(None, (state.note, *notes))))
        if self._probes[Slot.ACTIVE].waiting:
            state = evolve(state, converged=False)
        if preview is not None and isinstance(state.preview, str):
            state = evolve(state, preview_followed=not preview.waiting)
        return state

    async def prepare(self, targets: Collection[Target]) -> None:
        await self._router.prepare(targets)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        if probe := self._probes.get(slot):
            probe.begin(None)  # also when it fails or is cancelled: the write may have landed
        await self._router.point(slot, revision, if_version=if_version)

    async def close(self) -> None:
        """Closes the wrapped router, if that can be."""
        if close := getattr(self._router, "close", None):
            await close()

    async def changed(self) -> None:
        """Returns when the wrapped router's does, and soon while the data plane has yet to be seen to follow."""
        inner = self._router.changed() if isinstance(self._router, Watched) else asyncio.sleep(POLL_S)
        if not any(probe.waiting for probe in self._probes.values()):
            return await inner
        try:
            async with asyncio.timeout(AGAIN_S):
                await inner
        except TimeoutError:
            return


class _SlotProbe:
    """Counts who answers new connections to one slot."""

    def __init__(self, url: str, header: str, sent: Mapping[str, str]) -> None:
        self._url = url
        self._header = header
        self._sent = sent
        self._target: RevisionId | None = None
        self._answers: list[float] = []
        self._asked_at = float("-inf")
        self._confirmed = False
        self.waiting = False
        """The slot shows a revision that was not seen to answer yet."""

    def begin(self, target: RevisionId | None) -> None:
        """What was answered so far does not count any more."""
        self._target = target
        self._answers = []
        self._confirmed = False

    async def look(self, shown: Shown | None, *, ready: bool) -> str:
        """One probe, if the slot shows a revision, is `ready` and was not confirmed. Why it still waits, in words."""
        target = RevisionId(shown) if isinstance(shown, str) else None
        if target != self._target or target is None or not ready:
            self.begin(target)
        if target is None or not ready:
            self.waiting = target is not None
            return ""
        why = "" if self._confirmed else await self._ask(target)
        self.waiting = not self._confirmed
        if self._confirmed:
            return ""
        return why or f"{len(self._answers)} new connections were answered by revision {target} so far"

    async def _ask(self, target: RevisionId) -> str:
        """One probe, unless the last was just now. What it found when that was not the target; else empty."""
        loop = asyncio.get_running_loop()
        if loop.time() - self._asked_at < AGAIN_S / 2:
            return ""
        self._asked_at = loop.time()
        answers = self._answers
        try:
            answered = await self._probe()
        except (OSError, TimeoutError) as error:
            self.begin(target)
            return f"the probe of {self._url} failed: {str(error) or type(error).__name__}"
        if answered != target:
            self.begin(target)
            who = f"was answered by revision {answered}" if answered else f"got an answer without {self._header}"
            return f"the probe of {self._url} {who}, not by revision {target}"
        if answers is not self._answers:
            return ""  # the slot was written meanwhile: this answer may be from before
        answers.append(loop.time())
        self._confirmed = len(answers) >= TIMES and answers[-1] - answers[0] >= SPREAD_S
        return ""

    async def _probe(self) -> str | None:
        from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector

        timeout = ClientTimeout(total=TIMEOUT_S)
        async with ClientSession(connector=TCPConnector(force_close=True), timeout=timeout) as session:
            try:
                async with session.get(self._url, headers=self._sent, allow_redirects=False) as reply:
                    return reply.headers.get(self._header)
            except ClientError as error:
                raise OSError(str(error)) from error
