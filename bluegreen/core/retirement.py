"""Reads from the record which `afterRetirement` hooks are due, and which revisions they have made unfit."""

from __future__ import annotations

import hashlib
import json
from typing import Final

from bluegreen.core.record import DueHook, GateMemory, Healthy, Record, UnfitMark
from bluegreen.core.spec import Hook, HookPoint, RevisionId, Rollout

GATE_PREFIX: Final = f"{HookPoint.AFTER_RETIREMENT}/"
"""The start of the gate name of an `afterRetirement` hook."""


def declared_hooks(rollout: Rollout) -> dict[str, Hook]:
    """Return the rollout's `afterRetirement` hooks by gate name, in the order in which they run."""
    return {GATE_PREFIX + hook.name: hook for hook in rollout.policy.hooks if hook.point is HookPoint.AFTER_RETIREMENT}


def digest(hook: Hook) -> str:
    """Return a short hash of what the hook runs."""
    text = json.dumps([hook.kind, hook.options], sort_keys=True, default=dict)
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def scheduled(record: Record) -> dict[str, DueHook]:
    """Return the hooks that were declared when the current release completed, by gate name."""
    due = record.due_hooks
    if due is None or not isinstance(record.phase, Healthy):
        return {}
    return (
        {hook.gate: hook for hook in due.hooks}
        if (due.revision, due.attempt) == (record.current, record.attempt)
        else {}
    )


def due_hooks(rollout: Rollout, record: Record) -> dict[str, Hook]:
    """Return the hooks that belong to the completed release, by gate name, including those that have finished.

    A hook that was added or changed after the release completed is not due, unless it had already started. It may be
    meant for the next release, and would then remove something that the stable revision needs.
    """
    due = scheduled(record)
    started = {memory.gate for memory in record.gates}
    return {
        name: hook
        for name, hook in declared_hooks(rollout).items()
        if name in due and (name in started or due[name].digest == digest(hook))
    }


def failed_hook(record: Record) -> GateMemory | None:
    """Return the stored result of the gate that failed after the release had completed, or None."""
    if not isinstance(record.phase, Healthy):
        return None
    return next((memory for memory in record.gates if memory.answer == "no"), None)


def has_pending_hooks(rollout: Rollout, record: Record) -> bool:
    """Return True if a hook of the completed release is running, or has yet to run. None runs after a failure."""
    passed = {memory.gate for memory in record.gates if memory.answer}
    return not passed.issuperset([*due_hooks(rollout, record), *unfinished_hooks(record)]) and not failed_hook(record)


def is_hook_running(record: Record) -> bool:
    """Return True if an `afterRetirement` hook of the current attempt was started and has no result yet."""
    return any(key.run.startswith(GATE_PREFIX) and key.attempt == record.attempt for key in record.asked)


def unfinished_hooks(record: Record) -> list[str]:
    """Return the gate names of the hooks that have started, and whose result is not stored yet."""
    hooks = scheduled(record)
    return [memory.gate for memory in record.gates if memory.gate in hooks and not memory.answer]


def unfit_mark(record: Record, revision: RevisionId | None) -> UnfitMark | None:
    """Return the mark of a revision that served before an `afterRetirement` hook started, or None."""
    return next((mark for mark in record.unfit if mark.revision == revision), None)


def unfit_reason(record: Record, revision: RevisionId | None) -> str:
    """Return why the revision may no longer work, or "" if no `afterRetirement` hook has started since it served."""
    mark = unfit_mark(record, revision)
    if mark is None:
        return ""
    return (
        f"hook {mark.hook} of the later revision {mark.later_revision} "
        f"may have removed something that revision {revision} needs"
    )
