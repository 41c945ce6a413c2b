"""Creates a rollout's missing Services, including those that bluegreen created and another client has deleted.

A stored rollout has only a Service's ports and selector. So the record's ConfigMap keeps a copy of each such Service as
it was last seen, with its type, its owner, and any restriction that was added later.
"""

from __future__ import annotations

import asyncio
import json
import logging
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.cache.entry import LAST_APPLIED
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    HASH_LABEL,
    MANAGER,
    SERVICE,
    WRITE,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.configmap_records import ConfigMapRecords, record_name
from bluegreen.backends.kubernetes.owners import controller_of, is_live, owned_by, owner_of
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.backends.kubernetes.routers.service_selector import selector_of
from bluegreen.backends.kubernetes.services import (
    creatable_fields,
    create_service,
    declared_fields,
    is_missing,
    revision_selector,
    service_body,
    service_names,
)
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import Rollout, Service
from bluegreen.errors import BackendError, error_text
from bluegreen.ports import Records

log = logging.getLogger("bluegreen")

COPIES: Final = "bluegreen.dev/services"
"""The annotation of the record's ConfigMap that has the copies, as a JSON object by name."""
TIMEOUT_S: Final = 5.0
"""Maximum seconds for which this may delay the next reconcile step."""
RETRY_S: Final = 5.0


class ServiceCopies:
    """The copies of one rollout's Services. With a record store other than a ConfigMap, they are only in memory."""

    def __init__(self, api: Api, records: Records, owner: Object | None) -> None:
        self._api = api
        self._records = records
        self._owner = owner
        self._copies: dict[str, Object] = {}
        self._checked: object = None
        """The versions at which nothing was left to do, so that an idle rollout costs no request."""
        self._last_error = ""

    async def create_missing(self, rollout: Rollout) -> None:
        """Create the Services in `rollout.services` that do not exist. Existing Services are not changed.

        Without permission, this logs a warning. The router reports the missing Service, and continues once it exists.
        """
        for service in rollout.services:
            try:
                if await is_missing(self._api, rollout.namespace, service.name, self._owner):
                    record = (await self._records.load()).record
                    await self.create(rollout, service, revision_selector(rollout, service.name, record))
            except Forbidden as error:
                log.warning("cannot make sure that Service %s/%s exists: %s", rollout.namespace, service.name, error)

    async def create(self, rollout: Rollout, service: Service | Object, label: dict[str, str]) -> bool:
        """Create one of `rollout.services`, which gets the rollout's owner, or another Service of the manifest.

        Returns False if this call has not created it.
        """
        copies = dict[str, Object]()
        owner = None
        with suppress(Forbidden):  # a pipeline for the controller needs no ConfigMaps
            copies, owner = await self._load(rollout)
        if isinstance(service, Service):
            metadata, spec = declared_fields(service)
            if not spec.get("ports") and spec.get("clusterIP") != "None":
                return False  # Kubernetes rejects a Service without ports, so this one is created separately
            spec["selector"] = dict(service.selector or labels_of(rollout.template))
            owner = self._owner or owner
            is_whole = service.manifest is not None
        else:
            metadata, spec = creatable_fields(service)
            owner = None
            is_whole = True
        copy = copies.get(metadata["name"])
        old_owner = controller_of(copy) if copy else None
        if owner and old_owner and old_owner["uid"] != owner["metadata"]["uid"]:
            copy = None
        body = service_body(metadata, spec, copy, is_whole=is_whole)
        body["metadata"].update(owned_by(owner))
        if created := await create_service(self._api, rollout, body, label, spec):
            log.info("created Service %s/%s", rollout.namespace, metadata["name"])
        return created

    async def restore(self, rollout: Rollout, record: Record, snapshot: Snapshot) -> float | None:
        """Update the copies, and create the deleted Services, as `Backend._restore`. API errors are logged."""
        switched = switched_services(rollout)
        names = {service.name for service in rollout.services} | switched.difference(service_names(rollout))
        states = (layer.seen.value for layer in snapshot.layers if isinstance(layer.seen, Observed))
        versions = (names, record.incarnation, [(state.version, state.preview_version) for state in states])
        is_observed = names <= switched and len(versions[-1]) == len(snapshot.layers)
        if not names or (is_observed and versions == self._checked):
            return None
        self._checked = None
        created = False
        try:
            async with asyncio.timeout(TIMEOUT_S):
                deleted = await self._update_copies(rollout, names)
                for copy in deleted:
                    created |= await self._recreate(rollout, copy)
            self._checked = None if deleted else versions
            self._last_error = ""
        except (BackendError, TimeoutError) as error:
            if (message := error_text(error, TIMEOUT_S)) != self._last_error:
                log.warning("cannot make sure that the Services of %s exist: %s", rollout.name, message)
            self._last_error = message
            return 0.0 if created else RETRY_S
        return 0.0 if created else None

    async def _update_copies(self, rollout: Rollout, names: set[str]) -> list[Object]:
        """Copy the Services that bluegreen created. Return the copies of the deleted ones, the active one first."""
        known, owner = await self._load(rollout)
        copies = dict[str, Object]()
        deleted = list[Object]()
        for name in sorted(names, key=lambda name: name != rollout.strategy.active_service):
            try:
                service = await self._api.get(SERVICE, rollout.namespace, name)
                if _is_bluegreens(service) and not _has_another_owner(service, owner):
                    copies[name] = _copy_of(service, rollout, owner)
            except NotFound:
                if name in known:
                    copies[name] = known[name]
                    deleted.append(known[name])
        if not isinstance(self._records, ConfigMapRecords):
            self._copies = copies
        elif copies != known:
            await save_copies(self._api, rollout.namespace, rollout.name, copies)
        return deleted

    async def _recreate(self, rollout: Rollout, copy: Object) -> bool:
        """Create a Service unless its rollout or owner is being deleted. A terminating namespace rejects it."""
        metadata = copy["metadata"]
        for owner in filter(None, (owner_of(copy), self._owner)):
            if await is_live(self._api, rollout.namespace, owner) is False:
                return False
        if (record := (await self._records.load()).record) is None:
            return False
        await create_service(self._api, rollout, copy, revision_selector(rollout, metadata["name"], record), {})
        log.warning("Service %s/%s was deleted, and has been recreated", rollout.namespace, metadata["name"])
        return True

    async def _load(self, rollout: Rollout) -> tuple[dict[str, Object], Object | None]:
        """Return the copies, and the rollout's owner, which may be known only from the record."""
        if not isinstance(self._records, ConfigMapRecords):
            return self._copies, self._owner
        with suppress(NotFound, json.JSONDecodeError):
            configmap = await self._api.get(CONFIG_MAP, rollout.namespace, record_name(rollout.name))
            if "deletionTimestamp" not in configmap["metadata"]:
                copies = dict(json.loads(annotations_of(configmap).get(COPIES, "{}")))
                if owner := self._owner or owner_of(configmap):
                    return copies, owner
                return {name: _orphaned(copy) for name, copy in copies.items()}, None
        return {}, self._records.find_owner()


async def save_copies(api: Api, namespace: str, rollout: str, copies: dict[str, Object]) -> None:
    """Replace the copies in the record's ConfigMap, if that exists."""
    change = {"metadata": {"annotations": {COPIES: json.dumps(copies) if copies else None}}}
    with suppress(NotFound):
        await api.patch(CONFIG_MAP, namespace, record_name(rollout), change)


def _is_bluegreens(service: Object) -> bool:
    """Return True if bluegreen has written more of the spec than a switch does, and no other client has applied it."""
    is_created = False
    for entry in service["metadata"].get("managedFields") or ():
        fields = set(entry.get("fieldsV1", {}).get("f:spec", ()))
        if entry.get("manager") == MANAGER:
            is_created |= bool(fields - {"f:selector"})
        elif entry.get("operation") == "Apply" and "f:ports" in fields:
            return False
    return is_created and LAST_APPLIED not in annotations_of(service)


def _has_another_owner(service: Object, owner: Object | None) -> bool:
    """Return True if the Service may be deleted with an object other than `owner`. Its copy would be deleted too."""
    uid = owner["metadata"]["uid"] if owner else None
    return any(reference["uid"] != uid for reference in service["metadata"].get("ownerReferences") or ())


def _copy_of(service: Object, rollout: Rollout, owner: Object | None) -> Object:
    """Return the fields to create the Service from, without those that change at every switch."""
    metadata = {key: value for key, value in service["metadata"].items() if key in ("name", "labels")}
    if service["metadata"].get("ownerReferences"):
        metadata |= owned_by(owner)  # another client's form of the reference may need more permissions
    metadata["annotations"] = _without(annotations_of(service), WRITE)
    selector = selector_of(service)
    if metadata["name"] in switched_services(rollout):
        selector = _without(selector, HASH_LABEL)
    return {"metadata": metadata, "spec": {**service["spec"], "selector": selector}}


def _orphaned(copy: Object) -> Object:
    """Remove the rollout's former owner, as `--cascade=orphan` does. Kubernetes would delete a Service that kept it."""
    return {**copy, "metadata": _without(copy["metadata"], "ownerReferences")}


def _without(fields: Object, *keys: str) -> Object:
    return {key: value for key, value in fields.items() if key not in keys}
