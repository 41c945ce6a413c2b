"""The rules that keep a stalled twin harmless and a rollback final, each taken out of the real code."""

from __future__ import annotations

from collections.abc import Callable, Generator
from contextlib import AbstractContextManager, contextmanager
from typing import Any
from unittest.mock import patch

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import Healthy, Write
from bluegreen.core.spec import RevisionId
from tests.support.plants import plant


@contextmanager
def no_fence() -> Generator[None]:
    """A traffic write that is saved is forgotten at once: whether it may still land is not asked."""
    with _remembered_only("revision:"):
        yield


def intents_replaced() -> AbstractContextManager[Any]:
    """The next write of a layer takes the place of the one before: once it is saved, the earlier one is forgotten."""

    def end_pending(original: Callable[..., None], plan: Plan, name: str, state: Any) -> None:
        original(plan, name, state)
        plan.remember(outstanding=tuple(one for one in plan.record.outstanding if one.object != f"layer:{name}"))

    return plant("traffic.end_pending", end_pending)


@contextmanager
def no_wfence() -> Generator[None]:
    """A scale-down that is saved is forgotten at once."""
    with _remembered_only("layer:"):
        yield


@contextmanager
def _remembered_only(kind: str) -> Generator[None]:
    def outstanding(plan: Plan, write: Write) -> None:
        if write.object.startswith(kind):
            plan.remember(outstanding=tuple(dict.fromkeys((*plan.record.outstanding, write))))

    with patch.object(Plan, "_add_pending_write", outstanding):
        yield


def retry_at_any_time() -> AbstractContextManager[Any]:
    """An attempt starts although a traffic write of the last one may still land."""

    def follow_template(original: Callable[[Plan], bool], plan: Plan) -> bool:
        with patch.object(Plan, "pending_layers", lambda _: False):
            return original(plan)

    return plant("release_lifecycle.follow_template", follow_template)


def undo_is_an_ordinary_release() -> AbstractContextManager[Any]:
    """Only a revision that is still running has a fast track."""

    def cause(original: Callable[..., str], plan: Plan, revision: RevisionId) -> str:
        return original(plan, revision) if any(kept.revision == revision for kept in plan.record.retained) else ""

    return plant("fast_track._cause", cause)


def nothing_is_rejected() -> AbstractContextManager[Any]:
    """No command and no failure stores a rejection."""
    return plant("commands.with_rejection", lambda _, record, *__, **___: record)


def rejected_templates_are_released() -> AbstractContextManager[Any]:
    """An `undo` completes, but the next declaration of the undone template starts an ordinary release."""
    return plant("release_lifecycle._why_rejected", lambda *_: "")


def watch_only_when_healthy() -> AbstractContextManager[Any]:
    """The crash rule ends when the next attempt starts."""

    def watch_stable(original: Callable[[Plan], None], plan: Plan) -> None:
        if isinstance(plan.record.phase, Healthy):
            original(plan)

    return plant("crash_watch.watch_stable", watch_stable)
