"""Carries out what a button requests, unless the page that showed the button was out of date."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from attrs import evolve, frozen

from bluegreen.client.client import Client
from bluegreen.client.dependents import report_dependents
from bluegreen.client.opening import client_of
from bluegreen.client.output import LoggedProgress
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.undo import UndoPlan, plan_undo
from bluegreen.core.operator_command import Command
from bluegreen.core.spec import RevisionId
from bluegreen.core.verdict import Goal
from bluegreen.dashboard.buttons import UNDO_PREFIX, buttons_for
from bluegreen.dashboard.rows import error_message
from bluegreen.dashboard.source import READ_TIMEOUT_S, RolloutSource
from bluegreen.dashboard.supervisor import FallbackSupervisor
from bluegreen.errors import BackendError, BluegreenError, CommandError, StaleCommand

CONFIRM_S: Final = 5.0
"""Seconds to wait for a controller to record a request."""
START_S: Final = 1.0
"""Seconds to wait for an error after the dashboard has started to run a rollout itself."""
DEPENDENTS_S: Final = 3.0
"""Seconds for which the search for dependent rollouts may delay the confirmation of an undo."""
_SENT: Final = {
    "promote": "Promotion requested.",
    "measure": "A new analysis run was requested.",
    "approve": "Approval saved.",
    "override": "Window override saved.",
    "skip": "Request to skip the gate saved.",
    "reject": "Rejection saved.",
    "abort": "Abort requested.",
    "rollback": "Rollback requested.",
    "retry": "Retry requested.",
}
"""The confirmation for each button, by name."""
_HELD: Final = (
    "During a freeze or a closed window, the promotion stays saved. It goes live by itself when that ends, if a "
    "supervisor or the controller is running. An invalid or unreadable calendar holds it until that is corrected."
)


@frozen
class PressResult:
    """The reply to a saved command. `is_delayed` is True if nothing seems to be running to carry it out.

    `text` may describe a wait. `brief` only names the request, so it is still true when the rollout has moved on.
    """

    text: str
    is_delayed: bool = False
    brief: str = ""


async def press(
    source: RolloutSource,
    supervisor: FallbackSupervisor,
    namespace: str,
    name: str,
    button_id: str,
    revision: RevisionId,
    attempt: int,
    reason: str,
    flags: str,
    *,
    is_confirmed: bool = False,
) -> PressResult:
    """Send the command of a button that a page showed for this revision and attempt.

    Raises `StaleCommand` if the release has changed, or no longer has this button. The second check matters because
    the effect of a command depends on the phase: `promote` repeats an inconclusive analysis, but ends a pause.
    It is also raised if the button needs a confirmation that the page did not ask for. Raises `CommandError` if a
    required reason is missing. Otherwise raises the errors of `Client.send`, or `TimeoutError`.
    """
    async with asyncio.timeout(2 * READ_TIMEOUT_S):
        client = client_of(await _find(source, namespace, name))
        record = await client.record()
        if record is not None and (record.current, record.attempt) != (revision, attempt):
            raise StaleCommand(
                f"the page showed revision {revision}, attempt {attempt}, but {name} is now at revision "
                f"{record.current}, attempt {record.attempt}."
            )
        button = next((button for button in buttons_for(record) if button.id == button_id), None)
        if button is None:
            raise StaleCommand(f"the release of {name} has moved on, and this button no longer applies.")
        if button.question and not is_confirmed:
            raise StaleCommand(f"{button.label} needs a confirmation in the current state of {name}.")
        if button.needs_reason and not reason:
            raise CommandError(f"{button.label} needs a reason, which is recorded in the history.")
        goal = Goal(revision=revision, rollback=button.command == "abort")
        await client.send(Command(button.command, revision, attempt, button.gate, reason), flags)
    result = await _carry_out(supervisor, client, goal, _SENT[button.name])
    result = evolve(result, brief=_SENT[button.name])
    if button.name == "promote" and source.holds(namespace):
        cancel = "" if record and record.is_return else " To cancel it, use Abort on the rollout's page."
        return evolve(result, text=f"{result.text} {_HELD}{cancel}")
    return result


async def plan_of(source: RolloutSource, namespace: str, name: str, number: int, flags: str) -> UndoPlan:
    """Plan the rollback to the revision with this number. Raises `StaleCommand` if it is declared already."""
    async with asyncio.timeout(2 * READ_TIMEOUT_S):
        handle = await _find(source, namespace, name)
        plan = await plan_undo(client_of(handle), number, flags=flags)
    if plan.choice.revision.id == plan.source.workloads.template:  # an undo would retry it if it fails meanwhile
        raise StaleCommand(f"revision {number} of {name} is declared already.")
    warnings = list(plan.warnings)
    with suppress(BluegreenError, OSError):
        async with asyncio.timeout(DEPENDENTS_S):
            rows = [row for row in (await source.listing()).rows if row.has_dependencies]
            others = [await source.find(row.namespace, row.name) for row in rows]
            await report_dependents(filter(None, others), handle, plan.choice.revision.id, warnings.append)
    return evolve(plan, warnings=tuple(warnings))


async def press_undo(
    source: RolloutSource,
    supervisor: FallbackSupervisor,
    namespace: str,
    name: str,
    button_id: str,
    declared: RevisionId,
    attempt: int,
    flags: str,
) -> PressResult:
    """Send a confirmed undo. Raises `StaleCommand` unless the declared revision and the attempt are still the same."""
    target = RevisionId(button_id.removeprefix(UNDO_PREFIX))
    async with asyncio.timeout(2 * READ_TIMEOUT_S):
        client = client_of(await _find(source, namespace, name))
        plan = await plan_undo(client, target, flags=flags)
        if (plan.source.workloads.template, plan.source.record.attempt) != (declared, attempt):
            raise StaleCommand(f"another release or rollback of {name} has started since the page was shown.")
        await plan.send()
    sent = " Warning: ".join(f"{text}." for text in (plan.headline, *plan.warnings))
    result = await _carry_out(supervisor, client, Goal(revision=target), sent)
    return evolve(result, brief=_SENT["rollback"])


async def _find(source: RolloutSource, namespace: str, name: str) -> RolloutHandle:
    handle = await source.find(namespace, name)
    row = source.watched_row(handle) if handle else None
    if handle is None or (row and row.is_foreign):
        raise StaleCommand(f"rollout {namespace}/{name} does not exist, or bluegreen does not manage it.")
    return handle


async def _carry_out(supervisor: FallbackSupervisor, client: Client, goal: Goal, sent: str) -> PressResult:
    """Wait for the controller to record a saved command, or run the rollout if nothing else does."""
    try:
        async with asyncio.timeout(READ_TIMEOUT_S):
            with StopSignal(CONFIRM_S, signals=()) as limit:
                confirmed = await client.confirmation(LoggedProgress(), limit)
            if confirmed.code:
                return PressResult(confirmed.reason, True)
            task = await supervisor.run_if_needed(client.handle, goal)
    except (BackendError, TimeoutError) as error:  # the command is saved in any case
        return PressResult(f"{sent} It may have had no effect yet: {error_message(error)}", True)
    if task is None:
        return PressResult(f"{sent} {confirmed.reason}".strip())
    await asyncio.wait([task], timeout=START_S)
    if task.done() and (problem := task.result()):
        return PressResult(f"{sent} No supervisor is running, and the dashboard cannot carry it out: {problem}", True)
    return PressResult(f"{sent} No other supervisor was running, so the dashboard carries it out.")
