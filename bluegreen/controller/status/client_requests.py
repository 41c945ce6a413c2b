"""What clients request through a Rollout's status, as Argo's do: its kubectl plugin, Argo CD, scripts.

They change one of the few fields that `RequestFields` has. The record alone says what these fields contain, so whatever
differs in the object is a new request. The next status no longer differs: each request is carried out once.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from datetime import datetime
from functools import partial
from typing import Any, Final, TypeAlias

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.status.parser import status_in
from bluegreen.core import commands, stored_text
from bluegreen.core.gates import PROMOTION
from bluegreen.core.record import RECOVERING, Degraded, Paused, PauseReason, Promoting, Reason, Record
from bluegreen.core.spec import RevisionId
from bluegreen.errors import CommandError

BLUE_GREEN: Final = "BlueGreenPause"
INCONCLUSIVE: Final = "InconclusiveAnalysisRun"
_PAUSES: Final = {
    PauseReason.PERSON: BLUE_GREEN,
    PauseReason.CLOCK: BLUE_GREEN,
    PauseReason.INCONCLUSIVE: INCONCLUSIVE,
}
"""Argo's word for each pause that a person may end. With the others a client could do nothing."""

_Command: TypeAlias = Callable[[Record, RevisionId, str, datetime], Record]


@frozen
class PauseCondition:
    """A pause that a client ends by clearing `pauseConditions`. `gate` is what waits for it."""

    reason: str
    since: datetime
    gate: str


@frozen
class RequestFields:
    """What the fields contain while nothing new is requested."""

    pause: PauseCondition | None
    aborted_at: datetime | None
    promote_full: bool

    @staticmethod
    def of(record: Record) -> RequestFields:
        """The fields for this record. What was requested already is not offered any more."""
        return RequestFields(_pause(record), _aborted_at(record), _promotes_fully(record))


def apply_client_requests(declared: Object, record: Record, now: datetime) -> Record:
    """The record after all that clients request through the object's status, each request once; the very same record
    when there is none.

    `declared` is the version of the object that the record was read from. A request that is stale, or that makes no
    sense in this phase, is dropped, and a line of the history says so.
    """
    status = status_in(declared)
    revision = RevisionId(status.get("currentPodHash", ""))
    for field, command in _requests(status, record):
        by = _client(declared, field)
        try:
            done = command(record, revision, by, now)
            why = "it changes nothing"
        except CommandError as error:
            done = record
            why = str(error)
        record = (
            done
            if done is not record
            else commands.noted(record, stored_text.IGNORED, now, by=by, why=f"{field}: {why}")
        )
    return record


def _requests(status: Mapping[str, Any], record: Record) -> Iterator[tuple[str, _Command]]:
    """The fields that differ from the record's, each with the command that it stands for. An abort voids all others."""
    ours = RequestFields.of(record)
    abort = status.get("abort")
    if abort and ours.aborted_at is None:
        yield "abort", commands.abort
        return
    removed = ours.aborted_at and status.get("abortedAt") and not abort  # as Argo CD does
    if removed or (abort is False and isinstance(record.phase, Degraded)):  # ours is never false, but absent
        yield "abort", commands.retry
    if status.get("promoteFull") and not ours.promote_full:
        yield "promoteFull", commands.promote_full
    if ours.pause and status.get("controllerPause") and not status.get("pauseConditions"):
        yield "pauseConditions", _resume(ours.pause)


def _resume(pause: PauseCondition) -> _Command:
    if pause.gate == PROMOTION or pause.reason == INCONCLUSIVE:
        return commands.promote
    return partial(commands.approve, gate=pause.gate)


def _client(declared: Object, field: str) -> str:
    """The program that wrote this field of the status last. A field that was removed has no manager any more."""
    managers = [
        one
        for one in declared["metadata"].get("managedFields") or ()
        if f"f:{field}" in ((one.get("fieldsV1") or {}).get("f:status") or {})
    ]
    newest = max(managers, key=lambda one: str(one.get("time", "")), default=None)
    return f"client {newest['manager']}" if newest and newest.get("manager") else "a client"


def _pause(record: Record) -> PauseCondition | None:
    phase = record.phase
    if not isinstance(phase, Paused | Promoting) or phase.reason is None or record.approved(phase.gate):
        return None
    reason = _PAUSES.get(phase.reason)
    since = phase.since
    if isinstance(phase, Promoting):  # the promotion began before the pause did
        since = next((one.asked_at for one in record.gates if one.gate == phase.gate), since)
    return PauseCondition(reason, since, phase.gate) if reason else None


def _aborted_at(record: Record) -> datetime | None:
    phase = record.phase
    if not isinstance(phase, Degraded) or phase.reason in RECOVERING | {Reason.FROZEN} or record.request:
        return None
    return phase.since


def _promotes_fully(record: Record) -> bool:
    if record.request:
        return record.request.what == stored_text.PROMOTE_FULL
    over = isinstance(record.phase, Degraded) and record.phase.reason not in RECOVERING
    waiver = record.waived()
    return (
        waiver is not None and waiver.why == stored_text.PROMOTE_FULL and record.current != record.stable and not over
    )
