"""Splits a rollout's history into release attempts, and interprets pauses and adoptions."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Final

from attrs import frozen

from bluegreen.core import stored_text
from bluegreen.core.record import Entry, Paused, PauseReason, Phase, Promoting
from bluegreen.core.spec import RevisionId

_WAYS_BACK: Final = ("RolledBack", "FastRolledBack")


@frozen
class Attempt:
    """One attempt to release a revision. `result` is Argo's word for how it ended, or for how it is known to end; empty
    while that is open. `ended` is the line that ended it."""

    began: datetime
    result: str
    ended: Entry | None = None


def attempts(history: tuple[Entry, ...], began: datetime | None = None) -> Iterator[Attempt]:
    """The attempts in a history, the oldest first. `began`: when one did whose first line is not there any more."""
    result = ""
    stable = None
    seen = list[RevisionId | None]()
    for place, entry in enumerate(history):
        if entry.what == stored_text.STARTED:
            if began and (back := _way_back(entry, stable, seen)):
                result = back
            else:
                if began:
                    yield Attempt(began, "Superseded", entry)
                began = None if place and adopts(history[place - 1], entry.revision) else entry.at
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
        yield Attempt(began, result if result in _WAYS_BACK else "")


def _result(entry: Entry, result: str) -> str:
    """How the attempt ended that this line ends: a way back is one, whoever stops it."""
    return result if result in _WAYS_BACK else "Aborted" if entry.what == stored_text.ABORTED else result or "Promoted"


def _way_back(entry: Entry, stable: RevisionId | None, seen: list[RevisionId | None]) -> str:
    """Argo's word for an attempt in which the template went back to what was before; empty when it went forward."""
    if entry.revision == stable or stored_text.FAST_TRACK in entry.why:
        return "FastRolledBack"
    older = stable in seen and entry.revision in seen[: seen.index(stable)]
    return "RolledBack" if older else ""


def pause_of(phase: Phase | None) -> tuple[PauseReason, str] | None:
    """Why a phase is paused, and at which gate; None when it is not, or only until a gate has done its work."""
    if not isinstance(phase, Paused | Promoting) or phase.reason in (None, PauseReason.GATE):
        return None
    return phase.reason, phase.gate


def adopts(entry: Entry, revision: RevisionId | None) -> bool:
    """Whether the line says that this revision was found with the live traffic."""
    return entry.what == stored_text.ADOPTED and stored_text.adopted_revision(revision) in entry.why
