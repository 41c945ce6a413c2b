"""`logs --hook`: print the output of hooks.

The output comes from the record, in which the engine has masked the secrets. The complete log is not masked, so only
its location is printed.
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.screen import Screen
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.core.record import Record
from bluegreen.core.retirement import unfit_mark
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.errors import CommandError
from bluegreen.views.hooks import HookView, hook_name, hooks_in

ALL_HOOKS = "*"
"""The value of --hook if it is given without a name."""
_ATTEMPTS_SEARCHED = 50


async def print_hook_logs(handle: RolloutHandle, name: str, screen: Screen | None = None) -> None:
    """Print the result and the last output lines of the current attempt's hooks that match `name`.

    `name` is a hook's name (`migrate`), optionally with the point at which it runs (`beforePreview/migrate`), or
    `ALL_HOOKS`. The hooks' output goes to standard output, and everything else goes to standard error. Raises
    `CommandError` if no matching hook has started in the current attempt.

    If `screen` prints JSON or YAML, each hook is one value on standard output instead.
    """
    stored = await handle.stored()
    hooks = hooks_in(stored.record)
    if stored.record is None or not hooks:
        earlier = _retirement_log(handle, stored.record)
        raise CommandError(f"no hook has run in the latest release attempt of {handle.name}{earlier}")
    selected = [hook for hook in hooks.values() if name in (ALL_HOOKS, hook.name, hook_name(hook.name))]
    if not selected:
        message = f"no hook named {name} has run in the latest release attempt of {handle.name}"
        raise CommandError(f"{message}; choose from: {', '.join(hooks)}{_retirement_log(handle, stored.record)}")
    declared = stored.rollout.policy.hooks if stored.rollout else ()
    webhooks = {f"{hook.point}/{hook.name}" for hook in declared if hook.kind == "webhook"}
    for hook in selected:
        is_webhook = hook.name in webhooks
        output = _output(hook.outcome, is_webhook=is_webhook) if hook.outcome is not None else ""
        location = "" if is_webhook else handle.hook_log_location(hook.key, stored.record.incarnation)
        if screen is not None and screen.output is not OutputFormat.TEXT:
            state = "running" if hook.outcome is None else _state(hook)
            run = {"hook": hook.name, "revision": hook.key.revision, "attempt": hook.key.attempt}
            screen.data_line({**run, "state": state, "text": output, "location": location or None})
            continue
        echo(f"Hook {hook.name} {_state(hook)}", err=True)
        if output:
            echo(output)
        if location:
            echo(f"Full output (secrets are not masked): {location}", err=True)


def _retirement_log(handle: RolloutHandle, record: Record | None) -> str:
    """Return a clause with the location of the output of the hook that has made the current revision unfit, or ""."""
    if record is None or not (mark := unfit_mark(record, record.current)):
        return ""
    for attempt in range(record.attempt, 0, -1)[:_ATTEMPTS_SEARCHED]:
        key = Key(mark.later_revision, attempt, mark.hook)
        if location := handle.hook_log_location(key):
            return f"; the full output of the earlier hook {key.run} (secrets are not masked): {location}"
    return ""


def _state(hook: HookView) -> str:
    if hook.outcome is None:
        return "has not finished"
    return "succeeded" if hook.succeeded else "failed"


def _output(outcome: Outcome, *, is_webhook: bool) -> str:
    """Return the text to print for a finished hook, given its stored result (`outcome`).

    For a successful hook, this is its output. For a failed hook, it is the error message, which ends with the output.
    """
    value = outcome.value
    if outcome.error or value is None:
        return outcome.error
    if isinstance(value, Mapping) and not is_webhook:
        return str(value.get("output", ""))
    return json.dumps(value)
