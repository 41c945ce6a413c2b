"""Refuses a release that a ReleaseCalendar in its own files denies. Only an installed calendar holds a promotion."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.core.spec import Rollout
from bluegreen.deployment.stores.base import ManifestObject, RolloutHandle, RolloutStore
from bluegreen.deployment.stores.calendars import hold_line
from bluegreen.engine.declaration import revision_to_apply
from bluegreen.errors import CommandError, PermanentBackendError, SpecError
from bluegreen.manifests.calendars import calendar_of


async def check_calendars(
    store: RolloutStore, handle: RolloutHandle, objects: Iterable[ManifestObject], rollout: Rollout
) -> None:
    """Raise `CommandError` if a calendar among `objects` is closed now, and no installed one would hold the release."""
    declared = [calendar_of(body) for body in objects if body.get("kind") == "ReleaseCalendar"]
    by_name = [entry for entry in declared if not entry.needs_labels(rollout.namespace)]
    closed = next((entry for entry in by_name if entry.selects(rollout.namespace, {}) and hold_line(entry)), None)
    if closed is None or (calendars := await store.calendars()) is None:
        return
    try:
        installed, _ = await calendars.all(rollout.namespace)
        handle = await store.controlled(f"{rollout.namespace}/{rollout.name}") or handle
        if any(map(hold_line, installed)) or await _was_stable(handle, rollout):
            return
    except (PermanentBackendError, SpecError):  # the calendar may be installed, or the release may be a rollback
        return
    install = "bluegreen freeze -f FILE" if store.backend == "local" else "kubectl apply"
    raise CommandError(
        f"{hold_line(closed)}, but this version of ReleaseCalendar {closed.calendar.name} is not installed; "
        f"nothing was applied: install it with {install}, or leave it out of the files"
    )


async def _was_stable(handle: RolloutHandle, rollout: Rollout) -> bool:
    """Return True if the declared revision is stable or was, so that the release may be a rollback or change no pod."""
    if not await handle.exists():
        return False
    stored = await handle.stored()
    async with handle.connect(rollout) as backend:
        revision = await revision_to_apply(backend, rollout, stored)
    return stored.record is not None and revision in (stored.record.stable, *stored.record.stable_order)
