"""Applies the requests that Argo's clients (its kubectl plugin, Argo CD, scripts) write into a Rollout's status.

A client makes a request by changing a status field, such as `abort` or `promoteFull`. The controller computes the
values of these fields from the record, so any other value in the object is a new request. The next status write brings
the fields and the record into agreement again, so each request is carried out only once.

bluegreen's own commands add a condition with the details (`command_requests`), which the same write removes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from datetime import datetime
from functools import partial
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.status.command_requests import ABORTS, UNDO, CommandRequest, argo_fields, requests_in
from bluegreen.controller.status.parser import status_in
from bluegreen.core import commands
from bluegreen.core.gate_end import GateEnd, operator_end
from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX
from bluegreen.core.history import with_entry
from bluegreen.core.record import (
    Degraded,
    EntryKind,
    IgnoredRequest,
    Paused,
    PauseReason,
    Promoting,
    Record,
    WaiverKind,
    has_ended,
    has_failed,
    is_given_up,
    requests_full_promotion,
    waiver_kind,
)
from bluegreen.core.retirement import failed_hook
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import CommandError, IllegalCommand

BLUE_GREEN: Final = "BlueGreenPause"
INCONCLUSIVE: Final = "InconclusiveAnalysisRun"
_PAUSES: Final = {
    PauseReason.PERSON: BLUE_GREEN,
    PauseReason.CLOCK: BLUE_GREEN,
    PauseReason.INCONCLUSIVE: INCONCLUSIVE,
}
"""Argo's reason for each pause that an operator can end. Other pauses are not shown, as a client cannot end them."""

type _Command = Callable[[Record, RevisionId, str, datetime], Record]


@frozen
class PauseCondition:
    """An entry in `status.pauseConditions`, which clients clear to resume. `gate` names the gate that is waiting."""

    reason: str
    since: datetime
    gate: str

    @property
    def end(self) -> GateEnd:
        """What an operator does to pass the gate."""
        return operator_end(self.gate)

    @property
    def needs_approve(self) -> bool:
        """True if only `bluegreen approve` ends the pause. Scripts that promote every pause must not pass it."""
        return self.end in (GateEnd.OVERRULE, GateEnd.APPROVAL)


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


@frozen
class RequestResult:
    """The result of one request. `id` is empty for Argo's fields. A request without `error` may have no effect."""

    id: str
    changed: bool
    error: CommandError | None = None


@frozen
class _Pending:
    """A request of either form. `label` names it in the history. `leaves` is True for an undo to another revision."""

    label: str
    by: str
    apply: Callable[[Record], Record]
    aborts: bool
    id: str = ""
    leaves: bool = False


def apply_client_requests(declared: Object, record: Record, now: datetime, rollout: Rollout | None = None) -> Record:
    """Return the record with the requests in the Rollout's status applied, such as abort, retry or promote.

    `declared` is the Rollout object that `record` was read from. If it has no requests, `record` itself is returned. A
    request that is stale, or not valid in the current phase, is ignored, and a history entry says so.
    """
    return carry_out_requests(declared, record, now, rollout)[0]


def carry_out_requests(
    declared: Object, record: Record, now: datetime, rollout: Rollout | None = None
) -> tuple[Record, list[RequestResult]]:
    """Like `apply_client_requests`, but also return the result of each request. None of them reverses an abort."""
    results: list[RequestResult] = []
    aborted = False
    for request in _pending(declared, record, now, rollout):
        updated = record
        refusal = None
        try:
            if aborted and not (request.aborts or request.leaves):
                raise IllegalCommand("an abort was requested first; try again when the controller has recorded it")
            updated = request.apply(record)
        except CommandError as error:
            refusal = error
        results.append(RequestResult(request.id, updated is not record, refusal))
        aborted = aborted or (request.aborts and updated is not record)
        if updated is record:
            why = f"{request.label}: {refusal or 'the request has no effect'}"
            why += f" (request {request.id})" if request.id else ""
            ignored = IgnoredRequest(request.label, request.id, refused=refusal is not None)
            updated = with_entry(record, EntryKind.IGNORED, now, by=request.by, why=why, request=ignored)
        record = updated
    return record, results


def _same_request(request: CommandRequest, record: Record) -> dict[str, bool]:
    """Return the status fields that Argo's clients set (True) or clear (False) to make the same request.

    If both forms are pending, only the condition counts. The field has no author or reason, and after an inconclusive
    analysis a second promotion would also end the pause that follows it.
    """
    if not request.is_for(record):
        return {}
    pause = _pause(record)
    match request.command:
        case "promote-full":
            return {"promoteFull": True}
        case "promote" if pause and (pause.end is GateEnd.PROMOTE or pause.reason == INCONCLUSIVE):
            return {"pauseConditions": False}
        case "approve" if pause and pause.gate == request.gate and pause.reason != INCONCLUSIVE:
            return {"pauseConditions": False}
        case _:
            return argo_fields(request, record)


def _pending(declared: Object, record: Record, now: datetime, rollout: Rollout | None) -> list[_Pending]:
    """Return the requests of both forms in the order to apply them. A field that repeats a condition is left out."""
    status = status_in(declared)
    revision = RevisionId(status.get("currentPodHash", ""))
    requests = list(requests_in(declared))
    written = [item for request in requests for item in _same_request(request, record).items()]
    fields = list(_requests(declared, status, record))
    if ("abort", False) in written and status.get("abort") and ("abort", _abort_release) not in fields:
        fields.append(("abort", _abort_release))  # it was set again after a retry, and so matches the record
    pending = [
        _Pending(
            request.command or "request",
            request.author,
            partial(request.apply, rollout=rollout, now=now),
            request.command in ABORTS,
            request.id,
            leaves=request.command == UNDO and request.revision != record.current,
        )
        for request in requests
    ]
    for field, command in fields:
        if (field, bool(status.get(field))) not in written:
            by = _client(declared, field)
            aborts = command is _abort_release
            apply = partial(_apply_field, command, revision, by, now)
            pending.insert(len(pending) if aborts else len(pending) - len(requests), _Pending(field, by, apply, aborts))
    return pending


def _apply_field(command: _Command, revision: RevisionId, by: str, now: datetime, record: Record) -> Record:
    return command(record, revision, by, now)


def _requests(declared: Object, status: Mapping[str, Any], record: Record) -> Iterator[tuple[str, _Command]]:
    """Yield each request that a client has written into the status, as the field's name and the command to apply.

    A request is a field whose value does not match the record. If an abort is requested, nothing else is yielded.
    """
    expected = RequestFields.of(record)
    abort = status.get("abort")
    if abort and expected.aborted_at is None:
        yield "abort", _abort_release
        return
    removed = expected.aborted_at and status.get("abortedAt") and not abort  # Argo CD retries by removing `abort`
    may_retry = isinstance(record.phase, Degraded) or failed_hook(record)
    if removed or (abort is False and may_retry):  # the controller never writes false
        yield "abort", commands.retry
    if status.get("promoteFull") and not expected.promote_full:
        yield "promoteFull", commands.promote_full
    if expected.pause and status.get("controllerPause") and not status.get("pauseConditions"):
        yield "pauseConditions", _resume(declared, expected.pause)


def _abort_release(record: Record, revision: RevisionId, by: str, now: datetime) -> Record:
    """Abort, unless that would cancel a rollback. The client may have set the field before the rollback started."""
    if record.is_return and not has_ended(record):
        anyway = f"to cancel that, use bluegreen abort --revision {record.current}"
        raise IllegalCommand(f"the rollout is already rolling back to revision {record.current}: {anyway}")
    return commands.abort(record, revision, by, now)


def _resume(declared: Object, pause: PauseCondition) -> _Command:
    def refuse(_record: Record, _revision: RevisionId, _by: str, _now: datetime) -> Record:
        metadata = declared["metadata"]
        gate = pause.gate.removeprefix(APPROVAL_GATE_PREFIX)
        command = f"bluegreen approve {metadata['name']} --gate {gate} --backend kubernetes -n {metadata['namespace']}"
        raise IllegalCommand(f"promote does not pass the gate {pause.gate}; {who} must run: {command}")

    who = "an operator" if pause.end is GateEnd.OVERRULE else "an approver"
    if pause.needs_approve:
        return refuse
    if pause.end is GateEnd.PROMOTE or pause.reason == INCONCLUSIVE:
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
    return record.phase.since if is_given_up(record) and not record.request else None


def _promotes_fully(record: Record) -> bool:
    if record.request:
        return requests_full_promotion(record)
    is_running = record.current != record.stable and not has_failed(record)
    return is_running and waiver_kind(record) is WaiverKind.PROMOTE_FULL
