"""The `service` router, which switches traffic by changing a Service's selector."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.cache.label_selector import parse_selector
from bluegreen.backends.kubernetes.client.api import CALL_TIMEOUT_S, Api
from bluegreen.backends.kubernetes.client.errors import Missing, NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    ENDPOINT_SLICE,
    HASH_LABEL,
    POD,
    SERVICE,
    SERVICE_LABEL,
    Object,
    new_write,
)
from bluegreen.backends.kubernetes.routers.marks import WITHOUT_CONTROLLER, Marker, UnusableService
from bluegreen.backends.kubernetes.routers.revision_labels import RevisionLabels
from bluegreen.backends.kubernetes.routers.service_selector import (
    NO_PODS,
    declared_selector,
    endpoint_problem,
    label_changes,
    required_labels,
    selected_revision,
    selector_of,
)
from bluegreen.backends.kubernetes.workloads.restore_evidence import SERVICE_UID
from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.outages import MISSING_SERVICE_ERROR
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import BackendError, Conflict, Problem, SpecError
from bluegreen.io.first_of import first_of

log = logging.getLogger("bluegreen")

NO_VERSION: Final = ""
"""The version reported for a preview Service that cannot be switched."""


class ServiceRouter:
    """A router that switches the selectors of the rollout's active and preview Services.

    The options `{active: NAME, preview: NAME}` choose other Services, so that a rollout can switch several pairs.

    A missing or unusable active Service is an error. A missing or unusable preview Service does not block the release.

    A switch also sets the selector's other labels to those of the revision's pods, if they differ.

    The router cannot see open connections, so it always reports the old revision as drained. Requests in flight have
    only the policy's `drain.minSeconds` delay to finish.
    """

    call_timeout_s = CALL_TIMEOUT_S

    def __init__(self, api: Api, caches: Informers, layer: RouterContext, marker: Marker = WITHOUT_CONTROLLER) -> None:
        self.name = layer.name
        self._api = api
        self._caches = caches
        self._rollout = layer.rollout
        self._marker = marker
        self._options = layer.options
        self._services = self._declared = services_of(layer)
        self._versions = dict.fromkeys(self._services.values(), "0")
        """Each Service's resourceVersion, or for a missing Service the version at which it did not exist."""
        self._bodies: dict[str, Object] = {}
        """Each Service as it was last read."""
        self._labels = RevisionLabels(api, caches)
        self._slices = ""
        """The version of the EndpointSlices if they lag behind the selector, and otherwise empty."""
        self._seen = LastObserved((self._versions, self._slices))

    def follow(self, rollout: Rollout) -> None:
        """Use the Services and selectors of a rollout that was applied after this router was created."""
        if rollout is self._rollout:
            return
        with suppress(SpecError):
            services = services_of(RouterContext(self.name, rollout, self._options))
            self._rollout = rollout
            self._declared = services

    async def observe(self) -> RouterState:
        if self._services != self._declared:
            self._services = self._declared
            self._versions = dict.fromkeys(self._services.values(), "0")
        try:
            return await self._read_state()
        finally:
            self._seen.observe((dict(self._versions), self._slices))

    async def _read_state(self) -> RouterState:
        service, preview = await self._read_both()
        selected = await self._selected(service)
        version = service["metadata"]["resourceVersion"]
        # Once a selector has propagated it stays converged, even if its pods fail later.
        key = (self._rollout.namespace, self._services[Slot.ACTIVE])
        in_force = self._caches.in_force
        known, last_selected = in_force.get(key, ("", selected))
        problem, is_empty = ("", False) if version == known else await self._convergence_problem(selected)
        # Trust the cache only if it showed another revision before. Otherwise its endpoints may predate the switch.
        if not problem and (self._api.live or last_selected != selected):
            in_force[key] = version, selected
        mismatch = f"Service {key[1]} selects {selected.what}" if isinstance(selected, Foreign) else ""
        note = "; ".join(filter(None, (problem, mismatch, preview[2])))
        return RouterState(
            selected,
            version,
            *preview[:2],
            converged=not problem,
            note=note,
            _warning=preview[2],
            _reaches_nothing=is_empty,
        )

    async def _selected(self, service: Object) -> Shown:
        self._marker.check(self._rollout.name, service)
        selector = selector_of(service)
        revision = selector.get(HASH_LABEL)
        required = required_labels(selector, self._rollout)
        labels = await self._labels.of(self._rollout.namespace, revision, required) if revision and required else None
        return selected_revision(service, self._rollout, labels)

    async def _read_both(self) -> tuple[Object, tuple[Shown | None, str | None, str]]:
        """Read the active and the preview Service concurrently, to keep a traffic switch fast."""
        if not self._api.live or Slot.PREVIEW not in self._services:
            return await self._get(Slot.ACTIVE), await self._preview()
        preview_task = asyncio.create_task(self._preview())
        try:
            return await self._get(Slot.ACTIVE), await preview_task
        finally:
            preview_task.cancel()

    async def prepare(self, targets: Collection[Target]) -> None:
        """Do nothing. Other routers register revisions before a switch, but a Service needs no such step."""

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        name = self._services[slot]
        if if_version == NO_VERSION:
            _, _, problem = await self._preview()
            raise BackendError(problem) if problem else Conflict(f"Service {name} changed since it was read")
        service = await self._at_version(name, if_version)
        mark = self._marker.mark_switched(self._rollout, service)
        annotations = {**new_write(), **mark, SERVICE_UID: service["metadata"]["uid"]}
        selected = NO_PODS if isinstance(revision, Nothing) else revision
        changes = await self._label_changes(service, selected) if selected else {}
        selector = {**declared_selector(self._rollout, name), **changes, HASH_LABEL: selected}
        body = {"metadata": {"resourceVersion": if_version, "annotations": annotations}, "spec": {"selector": selector}}
        await self._api.patch(SERVICE, self._rollout.namespace, name, body)
        if changes:
            keys = ", ".join(changes)
            where = f"{self._rollout.namespace}/{name}"
            log.warning("Service %s: changed %s in the selector to match revision %s", where, keys, selected)

    async def _at_version(self, name: str, version: str) -> Object:
        """Return the Service as it was last read if that has this resourceVersion, and otherwise read it again."""
        service = self._bodies.get(name)
        if service is None or service["metadata"]["resourceVersion"] != version:
            return await self._api.get(SERVICE, self._rollout.namespace, name)
        return service

    async def _label_changes(self, service: Object, revision: str) -> Mapping[str, str | None]:
        """Return the changes that the selector's other labels need, so that the Service reaches the revision."""
        name = service["metadata"]["name"]
        required = required_labels({**selector_of(service), **declared_selector(self._rollout, name)}, self._rollout)
        labels = await self._labels.of(self._rollout.namespace, revision, required) if required else None
        return label_changes(service, self._rollout, required, labels) if labels else {}

    async def changed(self) -> None:
        newer = self._caches.newer
        namespace = self._rollout.namespace
        versions, slices = self._seen.wait()
        waits = [newer(SERVICE, namespace, version, name=name) for name, version in versions.items()]
        if slices:
            labels = f"{SERVICE_LABEL}={self._services[Slot.ACTIVE]}"
            waits.append(newer(ENDPOINT_SLICE, namespace, slices, labels=labels))
        await first_of(*waits)

    async def _get(self, slot: Slot) -> Object:
        namespace = self._rollout.namespace
        name = self._services[slot]
        try:
            service = await self._api.get(SERVICE, namespace, name)
        except NotFound as error:
            services, self._versions[name] = await self._api.list(SERVICE, namespace, fields=f"metadata.name={name}")
            if not services:
                message = MISSING_SERVICE_ERROR.format(slot=slot, name=f"{namespace}/{name}")
                raise Missing(f"{message}: create it without a selector, which a running engine then sets") from error
            service = services[0]
        self._versions[name] = service["metadata"]["resourceVersion"]
        self._bodies[name] = service
        return service

    async def _convergence_problem(self, selected: Shown) -> tuple[str, bool]:
        """Return why the active Service's endpoints do not match its selector yet, or an empty string if they do.

        The second value is True if the only problem is that no endpoint is ready.
        """
        self._slices = ""
        if not isinstance(selected, str):
            return "", False
        namespace = self._rollout.namespace
        name = self._services[Slot.ACTIVE]
        slices, version = await self._caches.lists.labelled(self._api, ENDPOINT_SLICE, namespace, SERVICE_LABEL, name)
        labels = f"{HASH_LABEL}={selected}"
        wanted = self._rollout.replicas > 0
        known = self._caches.synced(POD, namespace) if self._api.live else None
        # The pods only map an address to a revision, which never changes. The cache may lack a pod, but is not wrong.
        if known and not endpoint_problem(slices, list(known.select(namespace, parse_selector(labels))), wanted=wanted):
            return "", False
        pods, _ = await self._api.list(POD, namespace, labels=labels)
        if why := endpoint_problem(slices, pods, wanted=wanted):
            self._slices = version
            return f"Service {name}: {why}", not endpoint_problem(slices, pods, wanted=False)
        return "", False

    async def _preview(self) -> tuple[Shown | None, str | None, str]:
        """Return what the preview Service selects, its resourceVersion, and a message if it is missing or unusable."""
        if Slot.PREVIEW not in self._services:
            return None, None, ""
        try:
            service = await self._get(Slot.PREVIEW)
            return await self._selected(service), service["metadata"]["resourceVersion"], ""
        except NotFound as error:
            return NOTHING, NO_VERSION, str(error)
        except UnusableService as error:
            return Foreign(str(error)), NO_VERSION, str(error)


def services_of(router: RouterContext) -> Mapping[Slot, str]:
    """Return the names of the active Service and, if there is one, the preview Service. Raises `SpecError`."""
    strategy = router.rollout.strategy
    given = router.options or {Slot.ACTIVE: strategy.active_service, Slot.PREVIEW: strategy.preview_service or None}
    unknown = "unknown field: the `service` router has only the options `active` and `preview`"
    problems = [Problem((key,), unknown) for key in given if key not in set(Slot)]
    names = {slot: given[slot] for slot in Slot if given.get(slot) is not None}
    for slot, name in names.items():
        if not isinstance(name, str) or not name:
            problems.append(Problem((slot,), f"{name!r} is not the name of a Service"))
    if Slot.ACTIVE not in names:
        problems.append(
            Problem((Slot.ACTIVE,), "the name of the Service for live traffic is required", "write active: NAME")
        )
    others = [spec.options.get(Slot.ACTIVE) for spec in router.rollout.policy.routers if spec.kind == "service"]
    if Slot.PREVIEW in names and names[Slot.PREVIEW] in (names.get(Slot.ACTIVE), strategy.active_service, *others):
        message = "this Service has live traffic, so it cannot be the preview Service"
        problems.append(Problem((Slot.PREVIEW,), message, "name another Service, or use no preview Service"))
    if problems:
        raise SpecError(problems)
    return names
