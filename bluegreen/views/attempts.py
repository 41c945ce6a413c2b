"""Splits a rollout's history into release attempts, and interprets pauses and adoptions."""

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

    `result` is Argo Rollouts' term for the outcome, such as `Promoted`. It is empty while the outcome is unknown. A
    rollback has its result before it ends. `ended` is the history entry that ended the attempt.
    """

    began: datetime
    result: str
    ended: Entry | None = None


def attempts(history: tuple[Entry, ...], began: datetime | None = None) -> Iterator[Attempt]:
    """Yield the release attempts in a history, oldest first.

    `began` is the start time of an attempt whose first entry has been dropped from the history.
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
    """Return the result of the attempt that `entry` ends. A rollback stays a rollback even if it is aborted."""
    return result if result in _ROLLBACKS else "Aborted" if entry.what == stored_text.ABORTED else result or "Promoted"


def _rollback_result(entry: Entry, stable: RevisionId | None, seen: list[RevisionId | None]) -> str:
    """Return Argo Rollouts' term for a return to an earlier template, or an empty string for a forward release."""
    if entry.revision == stable or stored_text.FAST_TRACK in entry.why:
        return "FastRolledBack"
    older = stable in seen and entry.revision in seen[: seen.index(stable)]
    return "RolledBack" if older else ""


def pause_of(phase: Phase | None) -> tuple[PauseReason, str] | None:
    """Return the pause reason and the gate's name. Return None if not paused, or only waiting for a gate's work."""
    if not isinstance(phase, Paused | Promoting) or phase.reason in (None, PauseReason.GATE):
        return None
    return phase.reason, phase.gate


def adopts(entry: Entry, revision: RevisionId | None) -> bool:
    """Return True if the history entry records that this revision was adopted while it had live traffic."""
    return entry.what == stored_text.ADOPTED and stored_text.adopted_revision(revision) in entry.why
