"""The release calendars of a cluster, as the commands `freeze` and `unfreeze` need them."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING

from bluegreen.backends.kubernetes.calendars import CalendarLister, is_installed, namespace_labels
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import RELEASE_CALENDAR, labels_of
from bluegreen.core.spec import JSON
from bluegreen.deployment.stores.calendars import FREEZE_LABEL, CalendarStore
from bluegreen.errors import CommandError, PermanentBackendError

if TYPE_CHECKING:
    from bluegreen.manifests.kinds.windows import DeclaredCalendar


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
        if namespace and listed.needs_labels(namespace):
            with suppress(Forbidden, NotFound):
                labels = await namespace_labels(self._api, namespace)
                calendars = [entry for entry in calendars if entry.selects(namespace, labels)]
        return calendars, list(listed.invalid)

    async def require_namespace(self, namespace: str) -> bool:
        """Raise `CommandError` if the namespace is known not to exist. Return False if that cannot be checked."""
        try:
            await namespace_labels(self._api, namespace)
        except Forbidden:
            return False
        except NotFound:
            raise CommandError(f"the cluster has no namespace {namespace}; nothing was frozen") from None
        return True

    async def save(self, body: Mapping[str, JSON]) -> None:
        if not await is_installed(self._api):
            raise PermanentBackendError(
                "the cluster has no ReleaseCalendar CRD, so nothing was frozen",
                remedy="apply the output of bluegreen install; without a controller, only its CRDs are needed",
            )
        name = body["metadata"]["name"]
        try:
            await self._has_freeze(name)
            await self._api.apply(RELEASE_CALENDAR, "", name, body)
        except Forbidden:
            raise _not_allowed() from None

    async def remove(self, name: str) -> bool:
        try:
            if not await is_installed(self._api) or not await self._has_freeze(name):
                return False
            with suppress(NotFound):
                await self._api.delete(RELEASE_CALENDAR, "", name)
        except Forbidden:
            raise _not_allowed() from None
        return True

    async def _has_freeze(self, name: str) -> bool:
        """Return True if the calendar exists. Raises `CommandError` if `freeze` did not create it."""
        try:
            existing = await self._api.get(RELEASE_CALENDAR, "", name)
        except NotFound:
            return False
        if FREEZE_LABEL not in labels_of(existing):
            message = f"ReleaseCalendar {name} was not created by bluegreen freeze, so nothing was changed"
            raise CommandError(f"{message}: rename or delete it with kubectl")
        return True


def _not_allowed() -> PermanentBackendError:
    return PermanentBackendError(
        "this account may not change or list release calendars",
        remedy="it needs a ClusterRole with get, list, create, patch and delete on releasecalendars.bluegreen.dev",
    )
