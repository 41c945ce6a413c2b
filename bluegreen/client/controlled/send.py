"""Leaves a command in the status of a Rollout object, for its controller to validate again and record."""

from __future__ import annotations

import asyncio
import secrets
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, server_message
from bluegreen.backends.kubernetes.rollout_client import conditions_in
from bluegreen.client.author import user
from bluegreen.client.controlled.approval import create_approval, kubernetes_user, rule_for
from bluegreen.client.controlled.receipt import Receipt, RequestReceipt
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.controller.status.client_requests import carry_out_requests
from bluegreen.controller.status.command_requests import UNDO, CommandRequest, argo_fields
from bluegreen.core.history import WHY_MAX
from bluegreen.core.operator_command import Command
from bluegreen.core.record import Record, WaiverKind
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import BluegreenError, Conflict, PermanentBackendError, SpecError

USER_NAME_S: Final = 1.0
"""How long, in seconds, a request waits for the Kubernetes user name."""


async def send_to_controller(handle: RolloutHandle, order: Command) -> Receipt:
    """Validate the command as the controller will, and send it. A gate with a rule gets a RolloutApproval."""
    rollout = None
    if order.name in ("approve", "reject"):
        with suppress(Forbidden, SpecError):  # an approver may be unable to read the policy
            rollout = await handle.declared()
        current = await RolloutObject.read(handle)
        if rule := rule_for(order, rollout, current.record):
            return await create_approval(current, order, rule, is_declared=rollout is not None)
    by = order.by or await _requester((await RolloutObject.read(handle)).api)
    while True:
        try:
            return await _leave_request(await RolloutObject.read(handle), order, rollout, by)
        except Conflict:
            continue


async def request_undo(current: RolloutObject, target: RevisionId, undone: tuple[RevisionId, ...], by: str) -> Receipt:
    """Leave an `undo` to `target`, which rejects the `undone` revisions. Raises `Conflict` if the object changed."""
    attempt = current.record.attempt
    by = by or await _requester(current.api)
    request = CommandRequest(secrets.token_hex(4), UNDO, target, attempt, by=by, undone=undone)
    await _write(current, request, {"conditions": [*conditions_in(current.body), request.condition(datetime.now(UTC))]})
    return RequestReceipt(attempt, request.id)


async def _write(current: RolloutObject, request: CommandRequest, change: dict[str, Any]) -> None:
    try:
        await current.patch_status(change)
    except Forbidden as error:
        problem = f"cannot {request.command} {current.body['metadata']['name']}: {server_message(error)}"
        raise PermanentBackendError(problem, remedy="the role rollout-promoter has the permission") from error


async def _requester(api: Api) -> str:
    """Return the Kubernetes user name, or the operating system's if the API server does not provide it at once."""
    with suppress(BluegreenError, TimeoutError, KeyError, TypeError):
        async with asyncio.timeout(USER_NAME_S):
            return await kubernetes_user(api)
    return user()


def _no_effect(order: Command, record: Record) -> str:
    waiver = record.waived()
    if order.name != "promote-full" or waiver is None:
        return f"The {order.name} request has no effect, because the release is already in the requested state."
    attempt = "a first deployment" if waiver.kind is WaiverKind.FIRST_DEPLOYMENT else "this attempt"
    kept = "--full skips no approval, dependency or window"
    return f"The request has no effect: {attempt} already skips what --full does, and {kept}."


async def _leave_request(current: RolloutObject, order: Command, rollout: Rollout | None, by: str) -> Receipt:
    """Add the request to those that wait, unless it would have no effect. Raises `Conflict` if the object changed."""
    record = current.record
    now = datetime.now(UTC)
    attempt = record.attempt if order.attempt is None else order.attempt
    reason = order.reason[:WHY_MAX]
    request = CommandRequest(secrets.token_hex(4), order.name, order.revision, attempt, order.gate, by, reason)
    change = {**argo_fields(request, record), "conditions": [*conditions_in(current.body), request.condition(now)]}
    requested = {**current.body, "status": {**current.body["status"], **change}}
    _, results = carry_out_requests(requested, record, now, rollout)
    result = next(result for result in results if result.id == request.id)
    if result.error is not None:
        raise result.error
    if not result.changed:
        others_wait = any(other.changed for other in results)
        return RequestReceipt(attempt, no_effect="" if others_wait else _no_effect(order, record))
    await _write(current, request, change)
    return RequestReceipt(
        attempt, request.id, notices=(f"Sent the {order.name} request for revision {order.revision}.",)
    )
