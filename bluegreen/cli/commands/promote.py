"""Commands for the release in progress: `promote`, `approve`, `abort`, `retry`, `pause` and `resume`."""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable
from functools import partial

import click
from attrs import evolve

from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.lookup import backend_line, store_of
from bluegreen.cli.options import CommonOptions, reconciling_command, timeout_option, verbose_option
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.dependents import warn_of_dependents
from bluegreen.cli.release.release_command import release_command, save_and_follow
from bluegreen.client.commands import record_of, save_command
from bluegreen.client.lookup import find_any, revision_id
from bluegreen.client.operator_command import OperatorCommand, user
from bluegreen.client.stored.finish import Goal, Until, is_holding_gate
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.observe import RolloutReader
from bluegreen.client.undo import must_not_be_returning
from bluegreen.client.unstarted import current_revision, must_have_started
from bluegreen.core import commands
from bluegreen.core.retirement import failed_hook
from bluegreen.core.spec import RevisionId, revision_name
from bluegreen.engine import Engine
from bluegreen.engine.clock import Clock
from bluegreen.errors import CommandError
from bluegreen.views.rollout import summary

name_argument = click.argument("name", required=False)
revision_option = click.option(
    "--revision", metavar="N", help="Revision number or ID. Default: the revision being released."
)
why_option = click.option("--why", default="", metavar="TEXT", help="Reason to record in the history.")


@click.command("promote")
@name_argument
@revision_option
@click.option("--full", is_flag=True, help="Skip this attempt's gates, except approvals, dependencies and windows.")
@release_command
async def promote(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    revision: str | None,
    full: bool,
    until: str,
    timeout_s: float | None,
) -> Exit:
    """Promote a paused release to live traffic.

    This ends the pause before promotion, for the current attempt only. With --full, analyses and custom gates are
    skipped too, but approvals, dependencies (`after`), release windows and the gate `unfit` are not. Except in a
    rollback, a running hook finishes, and `beforePreview` hooks without a result run. Other hooks are skipped, unless
    they have `always`. Traffic still moves only to available replicas. The history records your user name.

    Example: bluegreen promote shop
    """
    handle = await find_any(store_of(common), name)
    order = partial(OperatorCommand, "promote-full" if full else "promote")
    return await _act(common, screen, handle, revision, order, "Promotion requested", Goal(Until(until)), timeout_s)


@click.command("approve")
@name_argument
@revision_option
@click.option("--gate", required=True, metavar="GATE", help="Name of the gate to approve.")
@why_option
@click.option("--reject", is_flag=True, help="Reject the release. The gate needs an approval rule.")
@release_command
async def approve(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    revision: str | None,
    gate: str,
    why: str,
    reject: bool,
    until: str,
    timeout_s: float | None,
) -> Exit:
    """Approve one gate for the current attempt.

    The gate passes, even if its analysis is inconclusive or its hook is still running. `bluegreen get` shows the names
    of the gates that have started. --gate window overrides a closed release window or a freeze.

    If the policy has an approval rule for the gate, this creates a RolloutApproval in your Kubernetes user name. The
    command exits with code 4 if the release still needs other users' approvals. A rejection aborts the release, except
    with --gate window: that only prevents an override of the window in this attempt.

    Example: bluegreen approve shop --gate prePromotionAnalysis
    """
    handle = await find_any(store_of(common), name)
    record = await record_of(handle)
    follows_next = is_holding_gate(gate, record)  # a newer revision may be waiting for the gate
    if follows_next and record and not revision:
        revision = record.current
    order = partial(OperatorCommand, "reject" if reject else "approve", gate=gate, reason=why)
    goal = Goal(Until(until))
    return await _act(
        common, screen, handle, revision, order, f"Gate {gate} approved", goal, timeout_s, follows_next=follows_next
    )


@click.command("abort")
@name_argument
@revision_option
@why_option
@timeout_option
@verbose_option
@reconciling_command
async def abort(
    common: CommonOptions, screen: Screen, name: str | None, revision: str | None, why: str, timeout_s: float | None
) -> Exit:
    """Stop a release, and return live traffic to the stable revision immediately.

    After a release has finished, traffic returns to the previous revision, if that revision is still running. Unlike
    `undo`, this needs no permission to edit the spec, and leaves the rollout Degraded. A newer revision that waits for
    a hook of the release is aborted too.

    The abort of an undo or a revert would return traffic to the revision that was undone. It needs --revision while
    that rollback is in progress, and is refused once it has completed.

    Example: bluegreen abort shop --why "errors at the checkout"
    """
    handle = await find_any(store_of(common), name)
    order = partial(OperatorCommand, "abort", reason=why)
    return await _act(common, screen, handle, revision, order, "Abort requested", Goal(rollback=True), timeout_s)


@click.command("retry")
@name_argument
@revision_option
@release_command
async def retry(
    common: CommonOptions, screen: Screen, name: str | None, revision: str | None, until: str, timeout_s: float | None
) -> Exit:
    """Retry an aborted release, or a failed afterRetirement hook.

    An aborted release runs all its gates again. After a failed `afterRetirement` hook, only the hooks that have not
    passed run, as the policy declares them now. The command waits for them, regardless of --until. If one fails again,
    it exits with code 3.

    Example: bluegreen retry shop
    """
    handle = await find_any(store_of(common), name)
    record = await record_of(handle)
    goal = Goal(Until.RETIRED if record and failed_hook(record) else Until(until), is_retry=True)
    order = partial(OperatorCommand, "retry")
    return await _act(common, screen, handle, revision, order, "Retry requested", goal, timeout_s)


@click.command("pause")
@name_argument
@reconciling_command
async def pause(common: CommonOptions, screen: Screen, name: str | None) -> Exit:
    """Block promotions until you resume them.

    Scaling, restarts of crashed replicas and aborts continue. The pause lasts until `bluegreen resume`, even if new
    revisions are released. A promotion that has already started is not interrupted.

    Example: bluegreen pause shop
    """
    handle = await find_any(store_of(common), name)
    hint = f"To allow promotions again: bluegreen resume {shlex.quote(handle.name)}{common.flags}"
    if handle.is_controlled:
        if (code := await _set_paused(common, screen, handle, None, None)) is Exit.OK:
            screen.echo(f"Paused. No new promotion will start.\n{hint}")
        return code
    rollout = await handle.declared()
    screen.echo(backend_line(common))
    async with handle.connect(rollout) as backend:
        await Engine(rollout, backend).change(commands.pause, by=user())
        # A supervisor saves its decision to promote by compare-and-swap, so no promotion can start after this save.
        screen.echo("Paused. No new promotion will start.")
        view = (await RolloutReader(handle, rollout, backend).read()).view()
    screen.echo(summary(view))
    screen.echo(hint)
    screen.result(view)
    return Exit.OK


@click.command("resume")
@name_argument
@release_command
async def resume(common: CommonOptions, screen: Screen, name: str | None, until: str, timeout_s: float | None) -> Exit:
    """Allow promotions again and follow the waiting release.

    Example: bluegreen resume shop
    """
    handle = await find_any(store_of(common), name)
    goal = Goal(Until(until))
    if handle.is_controlled:
        return await _set_paused(common, screen, handle, goal, timeout_s)

    def save(engine: Engine) -> Awaitable[RevisionId]:
        return engine.change(commands.resume, by=user())

    return await save_and_follow(common, screen, handle, save, "Resumed", goal, timeout_s, may_be_refused=False)


async def _set_paused(
    common: CommonOptions, screen: Screen, handle: RolloutHandle, goal: Goal | None, timeout_s: float | None
) -> Exit:
    """Pause a controller's Rollout, or resume it and follow its release until `goal`."""
    from bluegreen.cli.release.controlled import follow_change  # slow to import
    from bluegreen.client.controlled.spec import set_paused

    return await follow_change(common, screen, handle, await set_paused(handle, goal is None), goal, timeout_s)


async def _act(
    common: CommonOptions,
    screen: Screen,
    handle: RolloutHandle,
    revision: str | None,
    order_for: Callable[[RevisionId], OperatorCommand],
    confirmation: str,
    goal: Goal,
    timeout_s: float | None,
    *,
    follows_next: bool = False,
) -> Exit:
    """Carry out a command such as promote or abort, follow the release until `goal`, and return the exit code.

    `order_for` returns the command for `revision`, or for the revision being released if that is None.
    `confirmation` is printed once the command is saved. With `follows_next`, the declared revision is followed.
    """
    target = await revision_id(handle, revision) if revision else None
    order: OperatorCommand | None = None

    async def save(engine: Engine) -> RevisionId:
        nonlocal order
        order = order_for(target or await current_revision(handle, engine, common.flags, aborts=goal.rollback))
        if target:
            await must_have_started(handle, engine, order, common.flags)
        elif goal.rollback:
            await must_not_be_returning(handle, common.flags)
        await save_command(handle, engine, order)
        if follows_next:
            return (await engine.backend.workloads.observe(engine.rollout)).template
        return order.revision

    if handle.is_controlled:
        from bluegreen.cli.release.controlled import released_revision, request_and_follow  # slow to import

        order = order_for(target or await released_revision(handle, goal, common.flags))
        if goal.rollback and not target:
            await must_not_be_returning(handle, common.flags)
        followed = evolve(goal, revision=None if follows_next else order.revision)
        code = await request_and_follow(common, screen, handle, order, followed, timeout_s)
    else:
        doubtful = not await _is_accepted(handle, order_for, target)
        code = await save_and_follow(
            common, screen, handle, save, confirmation, goal, timeout_s, may_be_refused=doubtful
        )
    if order is not None and order.name == "abort":
        await warn_of_dependents(common, handle)
    return code


async def _is_accepted(
    handle: RolloutHandle, order_for: Callable[[RevisionId], OperatorCommand], target: RevisionId | None
) -> bool:
    """Return True if the stored record accepts the command. This saves nothing, and does not open the backend."""
    stored = await handle.stored()
    if stored.rollout is None or stored.record is None or stored.record.current is None:
        return False
    if target is None and stored.record.is_return:
        return False  # an abort would be refused
    if revision_name(stored.rollout.template) != stored.record.current:
        return False  # the template's release has not started, or the backend has its own names for revisions
    try:
        order_for(target or stored.record.current).apply(stored.rollout, stored.record, Clock().now())
    except CommandError:
        return False
    return True
