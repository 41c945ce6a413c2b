"""Refuses a command for a release that a newly declared revision is about to replace.

Without a supervisor, the process that saves a command also runs the rollout. It would start the declared release, so
even an abort could put the new revision live. The exception is a revision that waits for a hook,
which an abort stops too.
"""

from __future__ import annotations

import shlex
from contextlib import suppress

from bluegreen.client.operator_command import OperatorCommand
from bluegreen.client.stored.finish import is_holding_gate
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.core.hook_runs import due_abort_gates, holding_hooks, point_of
from bluegreen.core.record import Record, has_failed
from bluegreen.core.retirement import unfinished_hooks
from bluegreen.core.spec import RevisionId
from bluegreen.engine import Engine
from bluegreen.engine.follow import Countdown, PolledSource, follow
from bluegreen.errors import BackendError, IllegalCommand
from bluegreen.ports import Stored
from bluegreen.views.text import serve_command

BEGIN_S = 3.0
"""How long, in seconds, a command waits for the supervisor to start releasing a newly declared revision."""


async def current_revision(
    handle: RolloutHandle, engine: Engine, flags: str, *, aborts: bool = False, named: RevisionId | None = None
) -> RevisionId:
    """Return the ID of the revision that is being released, which is the revision of the current pod template.

    If the template has just changed and a supervisor is running, wait briefly for it to start the release. Raises
    `IllegalCommand` if the release has not started, unless it is queued and the command `aborts`. `named` is as in
    `abort_target`.
    """
    begin = Countdown(BEGIN_S)

    async def judge(stored: Stored) -> RevisionId | None:
        workloads = await engine.backend.workloads.observe(stored.rollout or engine.rollout)
        template = workloads.template
        record = stored.record
        if record is not None and record.current == template:
            return template
        aborted = abort_target(record, named) if record and record.queued == template else None
        if aborts and aborted:
            return aborted
        if await handle.driver() is not None and not begin.is_over:
            return None
        if record is not None:
            must_not_be_queued(handle, record, flags)
        problem = f"the rollout's pod template is now revision {template}, but its release has not started"
        remedies = [f"To start it: {serve_command(handle.name, flags)}"]
        if record is not None and record.stable in {revision.id for revision in workloads.revisions} - {template}:
            undo = f"bluegreen undo {shlex.quote(handle.name)}{flags} --to-revision {record.stable}"
            remedies.append(f"To declare the stable revision instead: {undo}")
        raise IllegalCommand(". ".join((problem, *remedies)))

    return await follow(PolledSource(engine.backend.records.load, interval_s=0.1), judge)


async def must_have_started(handle: RolloutHandle, engine: Engine, order: OperatorCommand, flags: str) -> None:
    """Raise `IllegalCommand` if the declared release has not started, unless `order` may end its wait for a hook."""
    if not (order.gate and is_holding_gate(order.gate, (await handle.stored()).record)):
        with suppress(BackendError):  # an abort must not depend on reading the workloads
            await current_revision(handle, engine, flags, aborts=order.name == "abort", named=order.revision)


def abort_target(record: Record, named: RevisionId | None = None) -> RevisionId | None:
    """Return the revision that an abort applies to while one is queued, or None. `named` is the user's choice.

    The abort of the current revision stops both. That of a return would put the undone revision live again.
    """
    if record.queued is None:
        return None
    if named == record.queued or (record.is_return and not has_failed(record)):
        return record.queued
    return None if unfinished_hooks(record) else record.current


def must_not_be_queued(handle: RolloutHandle, record: Record, flags: str) -> None:
    """Raise `IllegalCommand` if the declared revision, whose release has not started, waits for a hook or a policy."""
    if record.findings.awaits_policy:
        raise IllegalCommand(f"{record.phase.message}. Apply that policy, or withdraw the revision")
    target = f"{shlex.quote(handle.name)}{flags}"
    for gate in (*holding_hooks(record), *due_abort_gates(record)):
        kind = "hook" if point_of(gate) else "gate"
        raise IllegalCommand(
            f"the release of the declared revision has not started: it waits for {kind} {gate} of revision "
            f"{record.current}. To end the wait: bluegreen approve {target} --gate {shlex.quote(gate)}. "
            f"To declare the stable revision instead: bluegreen undo {target}"
        )
