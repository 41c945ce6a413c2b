"""Refuses a release that a ReleaseCalendar in its own files denies. Only an installed calendar holds a promotion."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from typing import Final

from bluegreen.core.restrictions.windows import WindowGate, closure, search_opening
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.windows import Calendar
from bluegreen.deployment.stores.base import ManifestObject, RolloutHandle, RolloutStore
from bluegreen.deployment.stores.calendars import hold_line
from bluegreen.engine.declaration import revision_to_apply
from bluegreen.errors import CommandError, PermanentBackendError, SpecError
from bluegreen.manifests.calendars import calendar_of

_CHANGES_MAX: Final = 100
"""The number of starts and ends of windows that the search for a closure follows."""


async def check_calendars(
    store: RolloutStore,
    handle: RolloutHandle,
    objects: Iterable[ManifestObject],
    rollout: Rollout,
    report: Callable[[str], None],
) -> None:
    """Raise `CommandError` if a calendar among `objects` is not installed, and is closed when the release is due.

    If it closes later, or an installed one holds the release, only `report` it.
    """
    declared = [calendar_of(body) for body in objects if body.get("kind") == "ReleaseCalendar"]
    if not declared or (calendars := await store.calendars()) is None:
        return
    namespace = rollout.namespace
    now = datetime.now(UTC)
    due = now + timedelta(seconds=rollout.progress_deadline_seconds + rollout.strategy.auto_promotion_seconds)
    remedy = f"install it with {'bluegreen freeze -f FILE' if store.backend == 'local' else 'kubectl apply'}"
    try:
        if await _was_stable(await store.controlled(f"{namespace}/{rollout.name}") or handle, rollout):
            return  # first, because a rollback must not depend on reading the calendars
        installed, _ = await calendars.all(namespace)
        in_force = [entry.calendar for entry in installed]
        opens = search_opening(in_force, now, _CHANGES_MAX)[0] or now  # the files may extend an installed freeze
        for entry in declared:
            labels = await calendars.labels(namespace) if entry.needs_labels(namespace) else {}
            is_installed = any(other.calendar.windows == entry.calendar.windows for other in installed)
            may_apply = labels is None or entry.selects(namespace, labels)
            if is_installed or not may_apply or (closes := _first_closed(entry.calendar, opens)) is None:
                continue
            problem = hold_line(entry) or f"promotion would be held from {closes:%Y-%m-%d %H:%M} UTC"
            problem += f", but this version of ReleaseCalendar {entry.calendar.name} is not installed"
            is_held = closure(in_force, closes) is not None
            if labels is not None and closes <= max(due, opens) and not is_held:
                raise CommandError(f"{problem}; nothing was applied: {remedy}, or leave it out of the files")
            report(f"warning: {problem}, so it holds nothing: {remedy}")
    except (PermanentBackendError, SpecError) as error:  # they may be installed, or the release may be a rollback
        report(f"warning: cannot check the ReleaseCalendars in the files, which apply only if installed: {error}")


def _first_closed(calendar: Calendar, now: datetime) -> datetime | None:
    """Return the first time from `now` at which the calendar allows no promotion, or None if none is found."""
    moment: datetime | None = now
    for _ in range(_CHANGES_MAX):
        if moment is None or closure((calendar,), moment):
            return moment
        moment = min(WindowGate(calendar.windows).next_changes(moment), default=None)
    return None


async def _was_stable(handle: RolloutHandle, rollout: Rollout) -> bool:
    """Return True if the declared revision is stable or was, so that the release may be a rollback or change no pod."""
    if not await handle.exists():
        return False
    stored = await handle.stored()
    async with handle.connect(rollout) as backend:
        revision = await revision_to_apply(backend, rollout, stored)
    return stored.record is not None and revision in (stored.record.stable, *stored.record.stable_order)
