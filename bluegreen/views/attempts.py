"""Splits a rollout's history into release attempts.

Also has helpers that tell why a rollout is paused, and whether bluegreen took over a revision that was already live.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Final

from attrs import frozen

from bluegreen.core import stored_text
from bluegreen.core.record import Entry, Paused, PauseReason, Phase, Promoting
from bluegreen.core.spec import RevisionId

_ROLLBACKS: Final = ("RolledBack", "FastRolledBack")


@frozen
class Attempt:
    """One attempt to release a revision.

    `result` is Argo Rollouts' term for the attempt's result, such as `Promoted`, or empty if there is none yet. For a
    rollback, it is `RolledBack` or `FastRolledBack` as soon as the rollback starts. `ended` is the history entry that
    ended the attempt, or None.
    """

    began: datetime
    result: str
    ended: Entry | None = None


def attempts(history: tuple[Entry, ...], began: datetime | None = None) -> Iterator[Attempt]:
    """Yield the release attempts in a rollout's history, oldest first.

    The history has a limited length, so it may begin in the middle of an attempt. Pass that attempt's start time as
    `began` to include it.
    """
    result = ""
    stable = None
    seen = list[RevisionId | None]()
    for index, entry in enumerate(history):
        if entry.what == stored_text.STARTED:
            if began and (rollback := _rollback_result(entry, stable, seen)):
                result = rollback
            else:
                if began:
                    yield Attempt(began, "Superseded", entry)
                began = None if index and adopts(history[index - 1], entry.revision) else entry.at
                result = "FastPromoted" if stored_text.PROMOTE_FULL in entry.why else ""
        elif entry.what == stored_text.PROMOTED_FULLY and began:
            result = "FastPromoted"
        elif entry.what in (stored_text.COMPLETED, stored_text.ABORTED):
            if began:
                yield Attempt(began, _result(entry, result), entry)
            began = None
            stable = entry.revision if entry.what == stored_text.COMPLETED else stable
        seen.append(entry.revision)
    if began:
        yield Attempt(began, result if result in _ROLLBACKS else "")


def _result(entry: Entry, result: str) -> str:
    """Return the final result of the attempt that the history entry `entry` ends, such as `Promoted` or `Aborted`.

    `result` is the result so far. If that is `RolledBack` or `FastRolledBack`, it is kept even after an abort.
    """
    return result if result in _ROLLBACKS else "Aborted" if entry.what == stored_text.ABORTED else result or "Promoted"


def _rollback_result(entry: Entry, stable: RevisionId | None, seen: list[RevisionId | None]) -> str:
    """Return Argo Rollouts' name for the kind of rollback that a release is. `entry` is its first history entry.

    - `FastRolledBack`: it returns to the stable revision, or to an earlier revision with the gates skipped.
    - `RolledBack`: it returns to a revision that is older than the stable one, and the gates apply.
    - "": it is not a rollback.

    `seen` lists the revisions of the earlier history entries, in order.
    """
    if entry.revision == stable or stored_text.FAST_TRACK in entry.why:
        return "FastRolledBack"
    older = stable in seen and entry.revision in seen[: seen.index(stable)]
    return "RolledBack" if older else ""


def pause_of(phase: Phase | None) -> tuple[PauseReason, str] | None:
    """Return the reason for a pause and the name of the gate that causes it, or None if the rollout is not paused.

    Waiting for a running analysis or hook does not count as a pause.
    """
    if not isinstance(phase, Paused | Promoting) or phase.reason in (None, PauseReason.GATE):
        return None
    return phase.reason, phase.gate


def adopts(entry: Entry, revision: RevisionId | None) -> bool:
    """Return True if the history entry says that bluegreen took over this revision when it already had live traffic."""
    return entry.what == stored_text.ADOPTED and stored_text.adopted_revision(revision) in entry.why
