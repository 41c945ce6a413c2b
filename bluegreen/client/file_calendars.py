"""Makes a job obey the ReleaseCalendars in its own files, which a release does not install.

The job's own engine holds the promotion. No other supervisor can see the files, so a release that is due while such a
calendar is closed is refused.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from typing import Final

from attrs import evolve, frozen

from bluegreen.client.stores.base import ManifestObject, RolloutHandle, RolloutStore
from bluegreen.client.stores.calendars import hold_line
from bluegreen.core.restrictions.windows import WindowGate, closure, search_opening
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.windows import Calendar
from bluegreen.engine.observation import call_timeout_s
from bluegreen.errors import CommandError, PermanentBackendError, SpecError
from bluegreen.ports import Backend
from bluegreen.ports.abilities import is_watched

_ONLY_IN_FILES: Final = (
    "this calendar comes from the job's files: install it before serve or another command continues the release, "
    "or they promote at once"
)
_MAY_BE_RUNNING: Final = (
    ". If another tool has applied this pod template, the controller may already be releasing it. To stop that, use "
    "bluegreen abort {name} with this job's cluster options, or Argo's plugin under Argo's controller"
)
_CHANGES_MAX: Final = 100
"""The number of starts and ends of windows that the search for a closure follows."""


@frozen
class JobCalendars:
    """Reads the installed calendars of `backend`, and adds those that are `uninstalled`."""

    backend: Backend
    uninstalled: tuple[Calendar, ...]

    @property
    def call_timeout_s(self) -> float:
        return call_timeout_s(self.backend._calendars, 0.0)

    async def __call__(self, rollout: Rollout) -> tuple[Calendar, ...]:
        read = self.backend._calendars
        installed = await read(rollout) if read else ()
        return (*installed, *(evolve(calendar, warning=_ONLY_IN_FILES) for calendar in self.uninstalled))

    async def changed(self) -> None:
        read = self.backend._calendars
        await (read.changed() if is_watched(read) else asyncio.Event().wait())


async def check_calendars(
    store: RolloutStore,
    handle: RolloutHandle,
    objects: Iterable[ManifestObject],
    rollout: Rollout,
    report: Callable[[str], None],
) -> tuple[Calendar, ...]:
    """Return the calendars among `objects` that apply to the rollout and are not known to be installed.

    Raises `CommandError` if one is closed when the release is due, and no installed one holds the release then.
    """
    from bluegreen.manifests.calendars import calendar_of  # most commands read no manifest

    namespace = rollout.namespace
    declared = [calendar_of(body) for body in objects if body.get("kind") == "ReleaseCalendar"]
    # Without the namespace's labels, a calendar that selects by them may be a freeze of this namespace.
    possible = (entry.calendar for entry in declared if entry.needs_labels(namespace) or entry.selects(namespace, {}))
    if not declared or (calendars := await store.calendars()) is None:
        return tuple(possible)
    uninstalled = list[Calendar]()
    now = datetime.now(UTC)
    due = now + timedelta(seconds=rollout.progress_deadline_seconds + rollout.strategy.auto_promotion_seconds)
    remedy = f"install it with {'bluegreen freeze -f FILE' if store.backend == 'local' else 'kubectl apply'}"
    try:
        if await store.is_exempt(handle, rollout):
            return ()  # first, because a rollback must not depend on reading the calendars
        installed, _ = await calendars.all(namespace)
        needs_labels = any(entry.needs_labels(namespace) for entry in (*declared, *installed))
        labels = await calendars.labels(namespace) if needs_labels else {}
        for entry in declared:
            # Without the labels, a calendar with another selector may be the freeze of another namespace.
            in_force = [
                other.calendar
                for other in installed
                if labels is not None or not other.needs_labels(namespace) or other.selector == entry.selector
            ]
            opens = search_opening(in_force, now, _CHANGES_MAX)[0] or now  # the files may extend an installed freeze
            is_installed = any(other.windows == entry.calendar.windows for other in in_force)
            may_apply = (labels is None and entry.needs_labels(namespace)) or entry.selects(namespace, labels or {})
            if is_installed or not may_apply:
                continue
            uninstalled.append(entry.calendar)
            if (closes := _first_closed(entry.calendar, opens)) is None:
                continue
            problem = hold_line(entry) or f"promotion would be held from {closes:%Y-%m-%d %H:%M} UTC"
            problem += f", but this version of ReleaseCalendar {entry.calendar.name} is not installed"
            if closes <= max(due, opens) and not closure(in_force, closes):
                name = f"{namespace}/{rollout.name}"
                caveat = _MAY_BE_RUNNING.format(name=name) if await store.controlled(name) else ""
                raise CommandError(f"{problem}; nothing was applied: {remedy}, or leave it out of the files{caveat}")
            report(f"warning: {problem}, so a controller or another command ignores it: {remedy}")
    except (PermanentBackendError, SpecError) as error:  # they may be installed, or the release may be a rollback
        report(f"warning: cannot check whether the ReleaseCalendars in the files are installed: {error}")
        return tuple(possible)
    return tuple(uninstalled)


def _first_closed(calendar: Calendar, now: datetime) -> datetime | None:
    """Return the first time from `now` at which the calendar allows no promotion, or None if none is found."""
    moment: datetime | None = now
    for _ in range(_CHANGES_MAX):
        if moment is None or closure((calendar,), moment):
            return moment
        moment = min(WindowGate(calendar.windows).next_changes(moment), default=None)
    return None
