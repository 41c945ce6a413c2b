"""`release`: one release from its beginning to its end, for CI jobs and scripts."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from enum import StrEnum
from typing import Final, TypeVar

from attrs import evolve, frozen

from bluegreen.core.gates import PROMOTION
from bluegreen.core.record import Healthy, Paused, Phase, Promoting, Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.engine import Engine
from bluegreen.errors import BackendError, RolloutDegraded

T = TypeVar("T")
AGAIN_S: Final = 0.5
_UNSEEN: Final = "no look has shown it yet, but it may be declared: then it goes on as soon as something drives it"


class ReleaseResult(StrEnum):
    """How a release ended.

    `released`: it has all live traffic, and every gate said yes. `refused`: live traffic is back where it was, or on
    its way there. `waiting`: it goes on when a person says so. `late`: none of these in time.
    """

    RELEASED = "released"
    REFUSED = "refused"
    WAITING = "waiting"
    LATE = "late"


@frozen
class ReleaseReport:
    """What became of a release, and why, in words. `revision` is the one that was declared; None: that was not seen."""

    result: ReleaseResult
    revision: RevisionId | None
    why: str = ""


async def release(
    engine: Engine,
    rollout: Rollout,
    *,
    check: Callable[[RevisionId], Awaitable[bool]] | None = None,
    timeout_s: float | None = None,
    by: str = "",
) -> ReleaseReport:
    """Declares the rollout, and follows the release to its end; `engine` may drive it, or another process.

    `check` is a test of your own, of the preview: it is called once, when the release waits for a person to promote it
    and the preview was seen to show the new revision. True promotes it, False aborts it; an exception aborts it too,
    and is raised again. Where nobody has to promote (`autoPromotionEnabled`, a first deployment) it is not called.

    An error of the backend that may pass is tried again until the time is up. Raised are `SpecError` for a rollout that
    cannot be, `PermanentBackendError` and `RecordError` where only a person can help, and what `check` raises.
    """
    report = ReleaseReport(ReleaseResult.LATE, None)
    limit = asyncio.timeout(timeout_s)
    try:
        async with limit:
            revision = await _patiently(lambda: engine.apply(rollout, by=by))
            report = evolve(report, revision=revision)
            phase: Phase = await engine.wait(_ended, "released")
            if check is not None and isinstance(phase, Paused) and phase.gate == PROMOTION:
                await _judge(engine, revision, check, by or "release")
                phase = await engine.wait(_ended, "released")
    except RolloutDegraded as failed:
        return evolve(report, result=ReleaseResult.REFUSED, why=str(failed))
    except TimeoutError:
        if not limit.expired():
            raise
        stands = engine.stands() if report.revision else _UNSEEN
        return evolve(report, why=f"not released within {timeout_s:g} s; {stands}")
    result = ReleaseResult.RELEASED if isinstance(phase, Healthy) else ReleaseResult.WAITING
    return evolve(report, result=result, why=phase.message)


async def _patiently(call: Callable[[], Awaitable[T]]) -> T:
    """Until an adapter does it: an error that may pass is waited out."""
    while True:
        try:
            return await call()
        except BackendError as error:
            if error.permanent:
                raise
            await asyncio.sleep(error.retry_after_s or AGAIN_S)


async def _judge(engine: Engine, revision: RevisionId, check: Callable[[RevisionId], Awaitable[bool]], by: str) -> None:
    try:
        good = await check(revision)
    except Exception as error:
        why = f"its check raised {type(error).__name__}"
        await _patiently(lambda: engine.abort(revision, by=by, why=why))
        raise
    if good:
        await _patiently(lambda: engine.promote(revision, by=by))
    else:
        await _patiently(lambda: engine.abort(revision, by=by, why="its check said no"))


def _ended(record: Record) -> Phase | None:
    """The phase, once the release is done or waits for a person: nothing is under way that could end the wait."""
    phase = record.phase
    if isinstance(phase, Healthy):
        return phase
    waits = isinstance(phase, Paused) or (isinstance(phase, Promoting) and phase.reason is not None)
    if not waits or not isinstance(phase, Paused | Promoting):
        return None
    under_way = phase.until is not None or record.asked or record.approved(phase.gate)
    return None if under_way else phase
