"""Tells the user about `afterRetirement` hooks that have failed, or that a command leaves unfinished."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from bluegreen.cli.options import CommonOptions
from bluegreen.core.record import Record
from bluegreen.core.retirement import due_hooks, failed_hook, unfinished_hooks
from bluegreen.core.spec import Rollout
from bluegreen.errors import driver_words
from bluegreen.views.text import serve_command


def failure_notices(common: CommonOptions, name: str, record: Record) -> Iterator[str]:
    """Yield a warning if a hook failed after the release had completed. `name` is the rollout's."""
    if failure := failed_hook(record):
        yield f"warning: hook {failure.gate} failed. Any later hooks have not run."
        yield f"To see its output: bluegreen logs {shlex.quote(name)} --hook {shlex.quote(failure.gate)}{common.flags}"
        yield f"To run it again: bluegreen retry {shlex.quote(name)}{common.flags}"


def hook_notices(
    common: CommonOptions, name: str, rollout: Rollout, record: Record, driver: int | str | None
) -> Iterator[str]:
    """Yield the warning about a failed hook, or a line that says which hooks are still due and what runs them."""
    yield from failure_notices(common, name, record)
    finished = {memory.gate for memory in record.gates if memory.answer}
    known = dict.fromkeys([*unfinished_hooks(record), *due_hooks(rollout, record)])
    hooks = [hook for hook in known if hook not in finished and not record.approved(hook)]
    if not hooks or failed_hook(record):
        return
    subject, pronoun = (f"Hook {hooks[0]} is", "it") if len(hooks) == 1 else (f"Hooks {', '.join(hooks)} are", "them")
    advice = f"To run {pronoun}: {serve_command(name, common.flags)}"
    if driver:
        advice = f"The supervisor ({driver_words(driver)}) runs {pronoun}."
    yield f"{subject} still due. {advice}"
