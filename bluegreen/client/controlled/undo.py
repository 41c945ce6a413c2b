"""The part of `undo` that is specific to a Rollout object, whose spec may be invalid or ahead of its record."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.rollout_client import INVALID_SPEC, RolloutStatus
from bluegreen.client.client import Confirm
from bluegreen.client.controlled.receipt import Receipt
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.controlled.send import request_undo
from bluegreen.client.controlled.spec import EditedObject, NotEditable
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.observe import RolloutReader
from bluegreen.controller.declaration.fallback_rollout import fallback_rollout
from bluegreen.controller.declaration.spec_reader import SpecReader
from bluegreen.controller.reconcilers.rollout.status_records import spec_in_effect
from bluegreen.core import commands
from bluegreen.core.record import Record, is_given_up
from bluegreen.core.snapshot import Observed, Unobserved, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.undo import undone_revisions
from bluegreen.engine.clock import Clock
from bluegreen.engine.follow import Countdown, PolledSource, follow
from bluegreen.engine.observation import Observation
from bluegreen.errors import CommandError, Conflict, IllegalCommand, SpecError

CATCH_UP_S: Final = 3.0
"""How long, in seconds, a plain `undo` waits for the controller to act on the latest spec."""

type OnSent = Callable[[Receipt, Rollout], None]
"""Gets the receipt of an undo, and the rollout that it has declared."""


@frozen
class ObjectSource:
    """The counterpart of `StoredSource` for a Rollout object."""

    handle: RolloutHandle
    edited: EditedObject
    record: Record
    workloads: WorkloadsState
    on_sent: OnSent

    @staticmethod
    async def read(handle: RolloutHandle, flags: str, on_sent: OnSent, *, needs_latest_record: bool) -> ObjectSource:
        """Read the object. With `needs_latest_record`, refuse if an outdated record could lead past the stable one."""
        catch_up = Countdown(CATCH_UP_S)

        async def judge(current: RolloutObject) -> ObjectSource | None:
            try:
                edited = await EditedObject.holding_template(current)
            except NotEditable as error:
                raise _refusal(handle, current.record, None, str(error), flags) from error
            source = ObjectSource(
                handle, edited, edited.current.requested_record, await edited.workloads(handle), on_sent
            )
            is_seen = RolloutStatus.of(current.body, edited.body if edited.is_workload else None).seen
            is_settled = source.workloads.template == source.record.stable == source.record.current
            if is_seen or not is_settled or not needs_latest_record:
                return source
            if catch_up.is_over:
                raise IllegalCommand(
                    f"cannot undo: the controller has not acted on the latest spec of {handle.name}, which may be a "
                    "rollback already: check that the controller is running, or choose a revision with --to-revision"
                )
            return None

        return await follow(PolledSource(partial(RolloutObject.read, handle)), judge)

    @property
    def rollout(self) -> Rollout:
        """The rollout's outline, because its spec may be invalid."""
        return self.edited.outline

    async def try_out(self, undone: Rollout, target: RevisionId, flags: str) -> tuple[Observation, list[str]]:
        """Let the API server check the change, and refuse it unless the controller would then release `target`."""
        refusal = partial(_refusal, self.handle, self.record, target, flags=flags)
        try:
            edited = await self._patch(undone, target, dry_run=True)
            rollout, problems = await _resolve(edited, self.record)
        except (NotEditable, SpecError) as error:
            raise refusal(str(error)) from error
        if (declared := (await edited.workloads(self.handle)).template) != target:
            raise refusal(f"the API server would store the pod template of revision {target} as revision {declared}")
        async with self.handle.connect(rollout) as backend:
            observation = await RolloutReader(self.handle, rollout, backend).preview(self.record)
        is_final = self.workloads.template in undone_revisions(self.record, self.workloads, target)
        effect = "make the Rollout Degraded, but release nothing," if is_final else "reverse this"
        warnings = self.edited.sync_warnings(f"{effect} if Git has another pod template")
        seen = observation.snapshot.workloads
        if problems and not (isinstance(seen, Observed) and seen.value.template == target):
            raise refusal(f"with the template of revision {target}, the rest of the spec must be fixed: {problems}")
        if problems:
            warnings.append(f"the Rollout stays Degraded until the rest of its spec is fixed: {problems}")
        parts = (layer.seen for layer in observation.snapshot.layers)
        errors = [part.error for part in parts if isinstance(part, Unobserved) and part.permanent]
        if errors and edited.current.status.reason == INVALID_SPEC:  # otherwise only this user cannot read the router
            raise refusal(f"the controller cannot move the traffic: {errors[0]}")
        return observation, warnings

    async def declare(self, undone: Rollout, target: RevisionId, confirm: Confirm, by: str) -> None:
        """Leave the undo in the status, and only then patch the pod template, which a sync may reverse at once."""
        receipt = await self._request(target, confirm, by)
        edited = await self._patch(undone, target, dry_run=False)
        self.on_sent(receipt if self.workloads.template == target else edited.receipt(target), undone)

    async def _request(self, target: RevisionId, confirm: Confirm, by: str) -> Receipt:
        while True:
            edited = await EditedObject.holding_template(await RolloutObject.read(self.handle))
            record = edited.current.requested_record
            if edited.template == self.edited.template or (await edited.workloads(self.handle)).template != target:
                confirm(edited.outline.template, record)  # otherwise another operator has sent the same undo
            undone = undone_revisions(record, self.workloads, target)
            with suppress(Conflict):
                return await request_undo(edited.current, target, undone, by)

    async def _patch(self, undone: Rollout, target: RevisionId, *, dry_run: bool) -> EditedObject:
        """Declare `target`, and return the object as the API server stores it. A later declaration is left alone."""
        while True:
            edited = await EditedObject.holding_template(await RolloutObject.read(self.handle))
            is_same = edited.template == self.edited.template
            needs_patch = self.workloads.template != target if is_same else dry_run
            if not needs_patch:
                return edited
            with suppress(Conflict):
                return await edited.patch(edited.template_field(undone.template), dry_run=dry_run)


async def _resolve(edited: EditedObject, record: Record) -> tuple[Rollout, str]:
    """Return the rollout that the controller would run, and the spec's problems, if it has any."""
    current = edited.current
    try:
        rollout, problems = await spec_in_effect(current.api, current.body)
    except Forbidden:  # an editor may be unable to read a ClusterAnalysisTemplate
        problems = ""
        rollout = await fallback_rollout(current.api, SpecReader(), current.body, record)
    return rollout if problems else rollout.with_template(edited.outline.template), problems


def _refusal(
    handle: RolloutHandle, record: Record, target: RevisionId | None, problem: str, flags: str
) -> IllegalCommand:
    """Return the error for an undo that cannot be declared. It suggests `abort` if that leads to the same revision."""
    advice = "bluegreen abort cannot replace this undo either"
    with suppress(CommandError):
        if record.current and target in (None, commands.abort(record, record.current, "", Clock().now()).stable):
            command = f"bluegreen abort {shlex.quote(handle.name)} --revision {record.current}{flags}"
            advice = f"To roll back without editing the spec: {command}"
    if is_given_up(record) and not record.request and target in (None, record.stable):
        advice = f"The release is already aborted, which returns traffic to the stable revision {record.stable}"
    return IllegalCommand(f"cannot undo {handle.name}: {problem}. {advice}")
