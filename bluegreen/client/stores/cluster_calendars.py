"""The release calendars of a cluster, as the commands `freeze` and `unfreeze` need them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from bluegreen.backends.kubernetes.calendars import CalendarLister, is_installed, namespace_labels
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    RELEASE_CALENDAR,
    Object,
    labels_of,
)
from bluegreen.client.stores.calendars import FREEZE_LABEL, INVALID_FREEZE, CalendarStore, Freeze, active_freeze
from bluegreen.core.spec import JSON
from bluegreen.errors import CommandError, Conflict, PermanentBackendError, SpecError
from bluegreen.manifests.calendars import calendar_of

if TYPE_CHECKING:
    from bluegreen.manifests.kinds.windows import DeclaredCalendar

_SAVE_ATTEMPTS: Final = 5


class ClusterCalendarStore(CalendarStore):
    """The ReleaseCalendar objects of a cluster. Only freezes can be saved and removed."""

    def __init__(self, api: Api) -> None:
        self._api = api

    async def all(self, namespace: str | None) -> tuple[list[DeclaredCalendar], list[str]]:
        listed = await CalendarLister(self._api).read()
        if listed.forbidden:
            raise _not_allowed()
        calendars = list(listed.calendars)
        if namespace:
            calendars = [entry for entry in calendars if entry.needs_labels(namespace) or entry.selects(namespace, {})]
        if namespace and listed.needs_labels(namespace) and (labels := await self.labels(namespace)) is not None:
            calendars = [entry for entry in calendars if entry.selects(namespace, labels)]
        return calendars, list(listed.invalid)

    async def labels(self, namespace: str) -> Mapping[str, str] | None:
        with suppress(Forbidden, NotFound):
            return await namespace_labels(self._api, namespace)
        return None

    async def require_namespace(self, namespace: str) -> bool:
        """Raise `CommandError` if the namespace is known not to exist. Return False if that cannot be checked."""
        try:
            await namespace_labels(self._api, namespace)
        except Forbidden:
            return False
        except NotFound:
            raise CommandError(f"the cluster has no namespace {namespace}; nothing was frozen") from None
        return True

    async def freeze(self, name: str) -> Freeze | None:
        try:
            return _active(await self._freeze_object(name)) if await is_installed(self._api) else None
        except Forbidden:
            raise _not_allowed() from None

    async def save_freeze(self, body: Mapping[str, JSON], check: Callable[[Freeze], None]) -> Freeze | None:
        if not await is_installed(self._api):
            raise PermanentBackendError(
                "the cluster has no ReleaseCalendar CRD, so nothing was frozen",
                remedy="apply the output of bluegreen install; without a controller, only its CRDs are needed",
            )
        name = body["metadata"]["name"]
        for _ in range(_SAVE_ATTEMPTS):
            try:
                stored = await self._freeze_object(name)
                if existing := _active(stored):
                    check(existing)
                if stored is None:
                    await self._api.create(RELEASE_CALENDAR, "", body)
                else:
                    version = {"resourceVersion": stored["metadata"]["resourceVersion"]}
                    await self._api.patch(RELEASE_CALENDAR, "", name, {"metadata": version, "spec": body["spec"]})
            except AlreadyExists, Conflict, NotFound:  # another command was faster
                continue
            except Forbidden:
                raise _not_allowed() from None
            return existing
        raise Conflict(f"ReleaseCalendar {name} keeps changing, so this freeze was not saved: run the command again")

    async def remove(self, name: str) -> bool:
        try:
            if not await is_installed(self._api) or await self._freeze_object(name) is None:
                return False
            with suppress(NotFound):
                await self._api.delete(RELEASE_CALENDAR, "", name)
        except Forbidden:
            raise _not_allowed() from None
        return True

    async def _freeze_object(self, name: str) -> Object | None:
        """Return the calendar if it exists. Raises `CommandError` if `freeze` did not create it."""
        try:
            existing = await self._api.get(RELEASE_CALENDAR, "", name)
        except NotFound:
            return None
        if FREEZE_LABEL not in labels_of(existing):
            message = f"ReleaseCalendar {name} was not created by bluegreen freeze, so nothing was changed"
            raise CommandError(f"{message}: rename or delete it with kubectl")
        return existing


def _active(stored: Object | None) -> Freeze | None:
    try:
        return active_freeze(calendar_of(stored)) if stored else None
    except SpecError:
        return INVALID_FREEZE


def _not_allowed() -> PermanentBackendError:
    return PermanentBackendError(
        "this account may not change or list release calendars",
        remedy="it needs a ClusterRole with get, list, create, patch and delete on releasecalendars.bluegreen.dev",
    )
