"""Errors that say whose fault it is, and what to do next.

Every error of ours is a `BluegreenError`. The branch says who has to act:

    SpecError        the declaration is wrong: its author changes the manifest
    CommandError     the request does not fit the rollout's state: the person who asked looks again
    BackendError     the world did not do as asked: the engine retries, unless it is `permanent`
    RecordError      the memory cannot be used: an operator looks
    RolloutDegraded, WaitTimedOut    what `wait_for` raises
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from difflib import get_close_matches

from attrs import frozen


class BluegreenError(Exception):
    """The root of every error that this library raises on purpose."""


@frozen
class Problem:
    """One thing that is wrong with a declaration.

    `path` names the place inside the object, in the manifest's own words: `("spec", "strategy", "blueGreen",
    "activeService")`; numbers index lists. `remedy` is a sentence that says what to write instead, or empty. `rule` is
    the stable name of a warning, by which people allow it (docs/lint.md); an error has none.
    """

    path: tuple[str | int, ...]
    message: str
    remedy: str = ""
    rule: str = ""

    def __str__(self) -> str:
        place = ".".join(str(part) for part in self.path)
        name = f" [{self.rule}]" if self.rule else ""
        return f"{place}: {self.message}{name}" + (f" ({self.remedy})" if self.remedy else "")


class SpecError(BluegreenError):
    """The declaration cannot be used. `problems` holds all that is wrong with it, not only the first."""

    def __init__(self, problems: Sequence[Problem]) -> None:
        self.problems = tuple(problems)
        super().__init__("\n".join(str(problem) for problem in self.problems))


class CommandError(BluegreenError):
    """A command that changes nothing, because it does not fit the rollout's state; the message says what would."""


class IllegalCommand(CommandError):
    """The command makes no sense in this phase (promote when nothing waits to be promoted)."""


class StaleCommand(CommandError):
    """The command names a revision or an attempt that is no longer the one in progress."""


class BackendError(BluegreenError):
    """An adapter could not do as asked. `retry_after_s`: seconds to wait before another try, None = the engine
    decides."""

    permanent = False

    def __init__(self, message: str, *, retry_after_s: float | None = None) -> None:
        self.retry_after_s = retry_after_s
        super().__init__(message)


class PermanentBackendError(BackendError):
    """Trying again changes nothing until a person acts. `remedy` says what they should do."""

    permanent = True

    def __init__(self, message: str, *, remedy: str) -> None:
        self.remedy = remedy
        super().__init__(f"{message} ({remedy})")


class Conflict(BackendError):
    """A write was refused because its object changed since it was read: look again, then decide again."""


class DriverBusy(BackendError):
    """Somebody else drives this rollout, and two would measure everything twice. Commands reach it all the same.

    `driver` names them: a process of this machine by its number, any other by its name; None when it cannot be told.
    """

    def __init__(self, rollout: str, driver: int | str | None, where: str) -> None:
        self.driver = driver
        super().__init__(
            f"rollout {rollout} is driven by {driver_words(driver)} ({where}); "
            "commands reach it all the same: only a second driver is refused"
        )


def driver_words(driver: int | str | None) -> str:
    """Who drives, in words: `process 4711`, or the name under which they drive."""
    if driver is None:
        return "another process"
    return f"process {driver}" if isinstance(driver, int) else driver


class RecordError(BluegreenError):
    """The record cannot be used."""


class RecordConflict(RecordError):
    """Somebody else saved the record first: load it again, look again, decide again."""


class RecordFromTheFuture(RecordError):
    """A newer version of this library wrote the record. Nothing is done with it: upgrade this program."""


class RecordDamaged(RecordError):
    """The stored record is not one. Nothing is done with it; the message names the place that does not fit."""


class RolloutDegraded(BluegreenError):
    """Raised by `wait_for` when the rollout is Degraded. `phase` is that phase, with its reason and its way out.

    `earlier`: it had failed before it was declared once more, and nothing has been tried since: `retry` does.
    """

    def __init__(self, phase: object, *, earlier: bool = False) -> None:
        self.phase = phase
        self.earlier = earlier
        super().__init__(str(getattr(phase, "message", phase)))


class WaitTimedOut(BluegreenError, TimeoutError):
    """Raised by `wait_for` when the wanted phase did not come in time. `stands` says how the rollout stands instead."""

    def __init__(self, message: str, stands: str = "") -> None:
        self.stands = stands
        super().__init__(f"{message}; {stands}" if stands else message)


def error_text(error: Exception, limit_s: float) -> str:
    """An adapter's exception in words, with its type if it is none of ours; for one that took too long, the limit in
    seconds that it overran."""
    if isinstance(error, TimeoutError):
        return f"no answer within {limit_s:g} s"
    words = str(error)
    kind = type(error).__name__
    return words if words and isinstance(error, BluegreenError) else f"{kind}: {words}" if words else kind


def is_unexpected(error: Exception) -> bool:
    """No adapter should let this through: most likely it is a mistake in somebody's code."""
    return not isinstance(error, BluegreenError | TimeoutError)


def is_permanent(error: Exception) -> bool:
    """Trying again is useless until a person acts. An exception that does not say so may pass."""
    return bool(getattr(error, "permanent", False))


def nearest(word: str, known: Mapping[str, object]) -> str:
    """The known word that was most likely meant, or empty."""
    if len(word) > 64:
        return ""
    lower = {name.lower(): name for name in known}
    near = get_close_matches(word.lower(), lower, n=1, cutoff=0.75)
    return lower[near[0]] if near else ""


def did_you_mean(word: str, known: Mapping[str, object], otherwise: str = "") -> str:
    """A remedy: the nearest known word, or what to do when there is none."""
    near = nearest(word, known)
    return f"did you mean {near}?" if near else otherwise
