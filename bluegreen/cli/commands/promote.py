"""Commands for the release in progress: `promote`, `approve`, `abort`, `retry`, `pause` and `resume`."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from contextlib import suppress
from functools import partial

import click
from attrs import evolve

from bluegreen.cli.lookup import backend_line, store_of
from bluegreen.cli.options import CommonOptions, reconciling_command, timeout_option, verbose_option
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.dependents import warn_of_dependents
from bluegreen.cli.release.release_command import abort_option, follow_request, release_command
from bluegreen.client.client import Client
from bluegreen.client.lookup import find_any, revision_id
from bluegreen.client.opening import client_of, inspection_of
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.observe import read_state
from bluegreen.client.undo import must_not_be_returning
from bluegreen.client.unstarted import current_revision
from bluegreen.core.exit_code import Exit
from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX, WINDOW_GATE
from bluegreen.core.hook_runs import is_holding_gate
from bluegreen.core.operator_command import Command
from bluegreen.core.retirement import failed_hook
from bluegreen.core.spec import RevisionId
from bluegreen.core.verdict import Goal, Until
from bluegreen.errors import BluegreenError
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
@abort_option
@release_command
async def promote(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    revision: str | None,
    full: bool,
    abort_on_stop: bool,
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
    client = client_of(await find_any(store_of(common), name))
    command_for = partial(Command, "promote-full" if full else "promote")
    return await _act(
        common,
        screen,
        client,
        revision,
        command_for,
        "Promotion requested",
        Goal(Until(until)),
        timeout_s,
        abort_on_stop=abort_on_stop,
    )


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
    client = client_of(await find_any(store_of(common), name))
    record = await client.record()
    follows_next = is_holding_gate(gate, record)  # a newer revision may be waiting for the gate
    if follows_next and record and not revision:
        revision = record.current
    command_for = partial(Command, "reject" if reject else "approve", gate=gate, reason=why)
    goal = Goal(Until(until), rollback=reject and gate.removeprefix(APPROVAL_GATE_PREFIX) != WINDOW_GATE)
    return await _act(
        common,
        screen,
        client,
        revision,
        command_for,
        f"Gate {gate} approved",
        goal,
        timeout_s,
        follows_next=follows_next,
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
    client = client_of(await find_any(store_of(common), name))
    command_for = partial(Command, "abort", reason=why)
    code = await _act(common, screen, client, revision, command_for, "Abort requested", Goal(rollback=True), timeout_s)
    await warn_of_dependents(common, client.handle)
    return code


@click.command("retry")
@name_argument
@revision_option
@abort_option
@release_command
async def retry(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    revision: str | None,
    abort_on_stop: bool,
    until: str,
    timeout_s: float | None,
) -> Exit:
    """Retry an aborted release, or a failed afterRetirement hook.

    An aborted release runs all its gates again. After a failed `afterRetirement` hook, only the hooks that have not
    passed run, as the policy declares them now. The command waits for them, regardless of --until. If one fails again,
    it exits with code 3.

    Example: bluegreen retry shop
    """
    client = client_of(await find_any(store_of(common), name))
    record = await client.record()
    goal = Goal(Until.RETIRED if record and failed_hook(record) else Until(until))
    command_for = partial(Command, "retry")
    return await _act(
        common, screen, client, revision, command_for, "Retry requested", goal, timeout_s, abort_on_stop=abort_on_stop
    )


@click.command("pause")
@name_argument
@reconciling_command
async def pause(common: CommonOptions, screen: Screen, name: str | None) -> Exit:
    """Block promotions until you resume them.

    Scaling, restarts of crashed replicas and aborts continue. The pause lasts until `bluegreen resume`, even if new
    revisions are released. A promotion that has already started is not interrupted.

    Example: bluegreen pause shop
    """
    client = client_of(await find_any(store_of(common), name))
    notices = await client.set_paused(True)
    for line in (*notices, backend_line(common, client.handle)):
        screen.echo(line)
    with StopSignal() as stop:
        ending = await client.confirmation(screen, stop)
    screen.echo(ending.reason if ending.code else "Paused. No new promotion will start.")
    with suppress(BluegreenError):  # the user may be unable to read more than a Rollout's status
        inspection = inspection_of(client.handle)
        screen.last = inspection.completed((await read_state(inspection.handle)).view())
        screen.echo(summary(screen.last))
    screen.echo(f"To allow promotions again: bluegreen resume {shlex.quote(client.handle.name)}{common.flags}")
    screen.result(screen.last)
    return ending.code or Exit.OK


@click.command("resume")
@name_argument
@release_command
async def resume(common: CommonOptions, screen: Screen, name: str | None, until: str, timeout_s: float | None) -> Exit:
    """Allow promotions again and follow the waiting release.

    Example: bluegreen resume shop
    """
    client = client_of(await find_any(store_of(common), name))
    before = await client.record()
    with StopSignal(timeout_s) as stop:
        notices = await client.set_paused(False)
        return await follow_request(common, screen, client, Goal(Until(until)), stop, before, "Resumed", notices)


async def _act(
    common: CommonOptions,
    screen: Screen,
    client: Client,
    revision: str | None,
    command_for: Callable[[RevisionId], Command],
    confirmation: str,
    goal: Goal,
    timeout_s: float | None,
    *,
    abort_on_stop: bool = False,
    follows_next: bool = False,
) -> Exit:
    """Send a command such as promote or abort, follow the release until `goal`, and return the exit code.

    `command_for` returns the command for `revision`, or for the revision being released if that is None.
    `confirmation` is printed once the command is saved. With `follows_next`, the declared revision is followed.
    """
    before = await client.record()
    with StopSignal(timeout_s) as stop:
        async with client.connected():
            if revision:
                command = command_for(await revision_id(client.handle, revision))
            else:
                command = command_for(await current_revision(client, common.flags, aborts=goal.rollback))
            if command.name == "abort" and not revision:
                await must_not_be_returning(client, common.flags)
            notices = await client.send(command, common.flags)
        goal = evolve(goal, revision=None if follows_next else command.revision)
        return await follow_request(
            common, screen, client, goal, stop, before, confirmation, notices, abort_on_stop=abort_on_stop
        )
