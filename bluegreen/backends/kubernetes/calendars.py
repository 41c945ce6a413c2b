"""Reads the cluster's ReleaseCalendar objects, and finds those that apply to a namespace."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import aclosing
from typing import TYPE_CHECKING, Final

from attrs import field, frozen

from bluegreen.backends.kubernetes.client.api import CALL_TIMEOUT_S, Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import NAMESPACE, RELEASE_CALENDAR, Kind, Object, labels_of
from bluegreen.backends.last_observed import LastObserved
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.windows import Calendar
from bluegreen.errors import BackendError, PermanentBackendError, SpecError

if TYPE_CHECKING:
    from bluegreen.manifests.kinds.windows import DeclaredCalendar

_DISCOVERY: Final = Kind(RELEASE_CALENDAR.version, "APIResourceList", "")
_GRANT: Final = (
    "ask a cluster administrator to apply the ClusterRole bluegreen-calendars and its binding from bluegreen install, "
    "or the output of bluegreen rbac --calendars"
)


@frozen
class CalendarList:
    """The result of listing the cluster's calendars.

    `invalid` has a message for each calendar that has errors. `forbidden` is True if the CRD exists, but the account
    may not list its objects. `version` is the list's resourceVersion, or empty if nothing could be listed.
    """

    calendars: tuple[DeclaredCalendar, ...] = ()
    invalid: tuple[str, ...] = ()
    forbidden: bool = False
    version: str = field(default="", eq=False)

    def needs_labels(self, namespace: str) -> bool:
        """Return True if a selector depends on the labels of this namespace."""
        return any(entry.needs_labels(namespace) for entry in self.calendars)

    def error(self) -> PermanentBackendError | None:
        """Return the error that holds all promotions if a calendar is unreadable or invalid: it may be a freeze."""
        if self.forbidden:
            return PermanentBackendError("this account may not list releasecalendars.bluegreen.dev", remedy=_GRANT)
        if not self.invalid:
            return None
        return PermanentBackendError(self.invalid[0], remedy="correct or delete that calendar")

    async def selected(self, api: Api, namespace: str) -> tuple[Calendar, ...]:
        """Return the calendars that apply to a namespace. Raises `BackendError` if they need its unreadable labels."""
        labels = await namespace_labels(api, namespace) if self.needs_labels(namespace) else {}
        return tuple(entry.calendar for entry in self.calendars if entry.selects(namespace, labels))


class CalendarLister:
    """Lists the cluster's calendars. It parses an object only when it has changed."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._parsed: dict[tuple[str, str], DeclaredCalendar | str] = {}
        self._is_missing = False
        self._is_forbidden = False

    async def read(self) -> CalendarList:
        """Return the calendars. A missing CRD means that there are none. Raises `BackendError` after other failures."""
        if self._is_forbidden and self._is_missing and not await is_installed(self._api):
            return CalendarList()
        try:
            objects, version = await self._api.list(RELEASE_CALENDAR, "")
        except Forbidden:  # the API server checks permissions before it looks for the kind
            self._is_forbidden = True
            return CalendarList(forbidden=True) if await is_installed(self._api) else await self._missing()
        except NotFound:
            return await self._missing()
        self._is_missing = self._is_forbidden = False
        keys = [(body["metadata"]["name"], body["metadata"]["resourceVersion"]) for body in objects]
        self._parsed = {key: self._parsed.get(key) or _parse(body) for key, body in zip(keys, objects, strict=True)}
        calendars = tuple(entry for entry in self._parsed.values() if not isinstance(entry, str))
        invalid = tuple(entry for entry in self._parsed.values() if isinstance(entry, str))
        return CalendarList(calendars, invalid, version=version)

    async def _missing(self) -> CalendarList:
        # An API server that has just started briefly reports every custom resource as missing.
        if not self._is_missing and await self._api.is_starting():
            raise BackendError("cannot list releasecalendars: the API server is not ready")
        self._is_missing = True
        return CalendarList()


async def is_installed(api: Api) -> bool:
    """Return True if the cluster has the ReleaseCalendar CRD. Every account may read API discovery."""
    try:
        discovery = await api.get(_DISCOVERY, "", "")
    except NotFound:
        return False
    return any(resource["name"] == RELEASE_CALENDAR.plural for resource in discovery.get("resources") or ())


async def namespace_labels(api: Api, namespace: str) -> Mapping[str, str]:
    """Return the labels of a namespace. Raises `BackendError`."""
    return labels_of(await api.get(NAMESPACE, "", namespace))


async def wait_for_calendars(api: Api, version: str) -> None:
    """Wait until a calendar has changed after the resourceVersion `version`. Raises `BackendError` if a watch fails."""
    while True:
        async with aclosing(api.watch(RELEASE_CALENDAR, "", version)) as events:
            async for event_type, body in events:
                if event_type != "BOOKMARK":
                    return
                version = body["metadata"]["resourceVersion"]
        await asyncio.sleep(1.0)


def _parse(body: Object) -> DeclaredCalendar | str:
    from bluegreen.manifests.calendars import calendar_of, first_problem  # slow to import

    try:
        return calendar_of(body)
    except SpecError as error:
        return first_problem(error)


class ClusterCalendars:
    """The calendars of a rollout that runs without the controller. Calling it returns those that apply.

    A calendar that is unreadable or invalid raises `BackendError`, which holds the promotion until a read succeeds.
    """

    call_timeout_s = CALL_TIMEOUT_S

    def __init__(self, api: Api) -> None:
        self._api = api
        self._lister = CalendarLister(api)
        self._seen = LastObserved("")

    async def __call__(self, rollout: Rollout) -> tuple[Calendar, ...]:
        """Return the rollout's calendars, from uncached reads."""
        listed = await self._lister.read()
        calendars = await listed.selected(self._api, rollout.namespace)
        self._seen.observe(listed.version if calendars or listed.invalid else "")
        if error := listed.error():
            raise error
        return calendars

    async def changed(self) -> None:
        """Wait until a calendar has changed. Nothing is watched unless one applied at the last observation."""
        version = self._seen.wait()
        self._seen.value = ""
        await (wait_for_calendars(self._api, version) if version else asyncio.Event().wait())
