"""`release`, which runs one release from start to finish, for CI jobs and scripts."""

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
RETRY_DELAY_S: Final = 0.5
"""Seconds before retrying a transient backend error that does not specify its own delay."""
_UNCONFIRMED: Final = (
    "the rollout may have been applied, but that was not confirmed. "
    "If it was applied, the release continues as soon as an engine reconciles the rollout"
)


class ReleaseResult(StrEnum):
    """The outcome of `release`.

    - `released`: every gate passed, and the revision has all live traffic.
    - `refused`: the release failed. Live traffic has been rolled back, or is being rolled back.
    - `waiting`: the release is waiting for an operator.
    - `late`: none of these happened before the timeout.
    """

    RELEASED = "released"
    REFUSED = "refused"
    WAITING = "waiting"
    LATE = "late"


@frozen
class ReleaseReport:
    """The result of `release`: how the release ended, and an explanation.

    `revision` is None if it is not known whether the rollout was applied, for example after a timeout.
    """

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
    """Apply the rollout and wait until the release ends. The work may be done by `engine` or by another process.

    `check` is your own test of the preview. It is called once, when the release is waiting for manual promotion and the
    preview is confirmed to route to the new revision. True promotes the revision and False aborts it. An exception also
    aborts it, and is re-raised. `check` is not called if no manual promotion is needed (`autoPromotionEnabled`, or a
    first deployment).

    Transient backend errors are retried until the timeout. Raises `SpecError` for an invalid rollout, and
    `PermanentBackendError` or `RecordError` if an operator must act.
    """
    report = ReleaseReport(ReleaseResult.LATE, None)
    limit = asyncio.timeout(timeout_s)
    try:
        async with limit:
            revision = await _with_retries(lambda: engine.apply(rollout, by=by))
            report = evolve(report, revision=revision)
            phase: Phase = await engine.wait(_resting_phase, "released")
            if check is not None and isinstance(phase, Paused) and phase.gate == PROMOTION:
                await _run_check(engine, revision, check, by or "release")
                phase = await engine.wait(_resting_phase, "released")
    except RolloutDegraded as failed:
        return evolve(report, result=ReleaseResult.REFUSED, why=str(failed))
    except TimeoutError:
        if not limit.expired():
            raise
        status = engine.stands() if report.revision else _UNCONFIRMED
        return evolve(report, why=f"not released within {timeout_s:g} s; {status}")
    result = ReleaseResult.RELEASED if isinstance(phase, Healthy) else ReleaseResult.WAITING
    return evolve(report, result=result, why=phase.message)


async def _with_retries(call: Callable[[], Awaitable[T]]) -> T:
    """Await `call()` and return its result, trying again after each transient backend error."""
    while True:
        try:
            return await call()
        except BackendError as error:
            if error.permanent:
                raise
            await asyncio.sleep(error.retry_after_s or RETRY_DELAY_S)


async def _run_check(
    engine: Engine, revision: RevisionId, check: Callable[[RevisionId], Awaitable[bool]], by: str
) -> None:
    try:
        passed = await check(revision)
    except Exception as error:
        why = f"the preview check raised {type(error).__name__}"
        await _with_retries(lambda: engine.abort(revision, by=by, why=why))
        raise
    if passed:
        await _with_retries(lambda: engine.promote(revision, by=by))
    else:
        await _with_retries(lambda: engine.abort(revision, by=by, why="the preview check failed"))


def _resting_phase(record: Record) -> Phase | None:
    """Return the phase if the release is complete or is waiting only for an operator. Otherwise return None."""
    phase = record.phase
    if isinstance(phase, Healthy):
        return phase
    is_waiting = isinstance(phase, Paused) or (isinstance(phase, Promoting) and phase.reason is not None)
    if not is_waiting or not isinstance(phase, Paused | Promoting):
        return None
    in_progress = phase.until is not None or record.asked or record.approved(phase.gate)
    return None if in_progress else phase
