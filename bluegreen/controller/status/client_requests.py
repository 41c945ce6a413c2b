"""Applies the requests that Argo's clients (its kubectl plugin, Argo CD, scripts) write into a Rollout's status.

A client makes a request by changing a status field, such as `abort` or `promoteFull`. The controller computes the
values of these fields from the record, so any other value in the object is a new request. The next status write brings
the fields and the record into agreement again, so each request is carried out only once.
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
"""Argo's reason for each pause that an operator can end. Other pauses are not shown, as a client cannot end them."""

_Command: TypeAlias = Callable[[Record, RevisionId, str, datetime], Record]


@frozen
class PauseCondition:
    """An entry in `status.pauseConditions`, which clients clear to resume. `gate` names the gate that is waiting."""

    reason: str
    since: datetime
    gate: str


@frozen
class RequestFields:
    """The values that the controller writes to the status fields for pause, abort and full promotion.

    Clients make requests by changing these fields, so a different value in the Rollout object is a new request.
    """

    pause: PauseCondition | None
    aborted_at: datetime | None
    promote_full: bool

    @staticmethod
    def of(record: Record) -> RequestFields:
        """Compute the values of the Rollout's status fields for pause, abort and full promotion from the record.

        If a client has already asked to resume, the result shows no pause. If a client has already asked for a retry,
        the result shows no abort.
        """
        return RequestFields(_pause(record), _aborted_at(record), _promotes_fully(record))


def apply_client_requests(declared: Object, record: Record, now: datetime) -> Record:
    """Return the record with the requests in the Rollout's status applied, such as abort, retry or promote.

    `declared` is the Rollout object that `record` was read from. If it has no requests, `record` itself is returned. A
    request that is stale, or not valid in the current phase, is ignored, and a history entry says so.
    """
    status = status_in(declared)
    revision = RevisionId(status.get("currentPodHash", ""))
    for field, command in _requests(status, record):
        by = _client(declared, field)
        try:
            updated = command(record, revision, by, now)
            why = "the request has no effect"
        except CommandError as error:
            updated = record
            why = str(error)
        record = (
            updated
            if updated is not record
            else commands.noted(record, stored_text.IGNORED, now, by=by, why=f"{field}: {why}")
        )
    return record


def _requests(status: Mapping[str, Any], record: Record) -> Iterator[tuple[str, _Command]]:
    """Yield each request that a client has written into the status, as the field's name and the command to apply.

    A request is a field whose value does not match the record. If an abort is requested, nothing else is yielded.
    """
    expected = RequestFields.of(record)
    abort = status.get("abort")
    if abort and expected.aborted_at is None:
        yield "abort", commands.abort
        return
    removed = expected.aborted_at and status.get("abortedAt") and not abort  # Argo CD retries by removing `abort`
    if removed or (abort is False and isinstance(record.phase, Degraded)):  # the controller never writes false
        yield "abort", commands.retry
    if status.get("promoteFull") and not expected.promote_full:
        yield "promoteFull", commands.promote_full
    if expected.pause and status.get("controllerPause") and not status.get("pauseConditions"):
        yield "pauseConditions", _resume(expected.pause)


def _resume(pause: PauseCondition) -> _Command:
    if pause.gate == PROMOTION or pause.reason == INCONCLUSIVE:
        return commands.promote
    return partial(commands.approve, gate=pause.gate)


def _client(declared: Object, field: str) -> str:
    """Return which client last wrote this status field, according to `metadata.managedFields`.

    Returns `a client` if that is unknown, as it is for a field that was removed.
    """
    managers = [
        entry
        for entry in declared["metadata"].get("managedFields") or ()
        if f"f:{field}" in ((entry.get("fieldsV1") or {}).get("f:status") or {})
    ]
    newest = max(managers, key=lambda entry: str(entry.get("time", "")), default=None)
    return f"client {newest['manager']}" if newest and newest.get("manager") else "a client"


def _pause(record: Record) -> PauseCondition | None:
    phase = record.phase
    if not isinstance(phase, Paused | Promoting) or phase.reason is None or record.approved(phase.gate):
        return None
    reason = _PAUSES.get(phase.reason)
    since = phase.since
    if isinstance(phase, Promoting):  # the promotion began before the pause did
        since = next((memory.asked_at for memory in record.gates if memory.gate == phase.gate), since)
    return PauseCondition(reason, since, phase.gate) if reason else None


def _aborted_at(record: Record) -> datetime | None:
    phase = record.phase
    if not isinstance(phase, Degraded) or phase.reason in RECOVERING | {Reason.FROZEN} or record.request:
        return None
    return phase.since


def _promotes_fully(record: Record) -> bool:
    if record.request:
        return record.request.what == stored_text.PROMOTE_FULL
    ended = isinstance(record.phase, Degraded) and record.phase.reason not in RECOVERING
    waiver = record.waived()
    return (
        waiver is not None and waiver.why == stored_text.PROMOTE_FULL and record.current != record.stable and not ended
    )
