"""Runs the command of a `notify` entry for an event."""

from __future__ import annotations

import os
from collections.abc import Mapping
from tempfile import TemporaryFile
from typing import IO, Final

from bluegreen.core.json_values import printable
from bluegreen.core.release_variables import expand_variables, hook_variables
from bluegreen.core.spec import JSON, NotifyRule, SecretKeyRef
from bluegreen.errors import PermanentBackendError
from bluegreen.io.processes import base_environment, start_child, wait_for_child
from bluegreen.notifications.delivery import name_receiver
from bluegreen.notifications.policy.events import TEXT_MAX, text_of

_STDERR_MAX: Final = 2**16


async def run_command(
    rule: NotifyRule, data: Mapping[str, JSON], secrets: Mapping[SecretKeyRef, str], folder: str
) -> None:
    """Run the command in `folder`, with the event's text on its standard input. If cancelled, kill its process group.

    Raises `PermanentBackendError` if it fails, because a program that has run may have sent its message.
    """
    name_receiver(f"the command {rule.command[0]}", is_command=True)
    variables = {**hook_variables(data), "BLUEGREEN_EVENT": data["event"]}
    del variables["BLUEGREEN_HOOK"]
    # Free text is never expanded into the arguments, where a shell could interpret it.
    details = {
        f"BLUEGREEN_{name.upper()}": printable(data[name])[:TEXT_MAX] for name in ("gate", "by", "why", "command")
    }
    own = {**expand_variables(rule.env, variables), **{name: secrets[ref] for name, ref in rule.env_from.items()}}
    with TemporaryFile() as text, TemporaryFile() as errors:  # a pipe would block on a child that keeps it open
        text.write(f"{text_of(data)}\n".encode())
        text.seek(0)
        try:
            command = expand_variables(rule.command, variables)
            environment = {**base_environment(), **own, **variables, **details}
            process = await start_child(command, environment, folder or ".", stdin=text, stderr=errors)
        except (OSError, ValueError) as error:
            reason = error.strerror if isinstance(error, OSError) else "a value contains a NUL character"
            remedy = "check the command in notify, and that the program is executable"
            raise PermanentBackendError(f"cannot start {rule.command[0]}: {reason}", remedy=remedy) from None
        if code := await wait_for_child(process):
            ending = f"exited with code {code}" if code > 0 else f"was killed by signal {-code}"
            message = ": ".join(filter(None, (f"{rule.command[0]} {ending}", _last_line(errors))))
            raise PermanentBackendError(message, remedy="check the command in notify")


def _last_line(errors: IO[bytes]) -> str:
    """Return the last line of the output, or "" if it is so long that a secret in it may have been cut."""
    size = errors.seek(0, os.SEEK_END)
    errors.seek(max(size - _STDERR_MAX, 0))
    lines = errors.read(_STDERR_MAX).decode(errors="replace").strip().splitlines()
    return lines[-1] if len(lines) > (size > _STDERR_MAX) else ""
