"""Recreates the Services that bluegreen created, after another client has deleted them.

A stored rollout has only a Service's ports and selector. So the record's ConfigMap keeps a copy of each such Service as
it was last seen, with its type, its owner, and any restriction that was added later.
"""

from __future__ import annotations

import asyncio
import json
import logging
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound, Refused
from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    HASH_LABEL,
    MANAGER,
    SERVICE,
    WRITE,
    Object,
    annotations_of,
)
from bluegreen.backends.kubernetes.configmap_records import ConfigMapRecords, record_name
from bluegreen.backends.kubernetes.owners import is_live
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.backends.kubernetes.routers.service_selector import selector_of
from bluegreen.backends.kubernetes.services import revision_selector, service_names
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError, error_text
from bluegreen.ports import Records

log = logging.getLogger("bluegreen")

COPIES: Final = "bluegreen.dev/services"
"""The annotation of the record's ConfigMap that has the copies, as a JSON object by name."""
TIMEOUT_S: Final = 5.0
"""Maximum seconds for which this may delay the next reconcile step."""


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

    async def restore(self, rollout: Rollout, record: Record, snapshot: Snapshot) -> bool:
        """Update the copies, and create the deleted Services. Return True if one was created. API errors are logged."""
        switched = switched_services(rollout)
        names = {service.name for service in rollout.services} | switched.difference(service_names(rollout))
        states = (layer.seen.value for layer in snapshot.layers if isinstance(layer.seen, Observed))
        versions = (names, record.incarnation, [(state.version, state.preview_version) for state in states])
        is_observed = names <= switched and len(versions[-1]) == len(snapshot.layers)
        if not names or (is_observed and versions == self._checked):
            return False
        self._checked = None
        created = False
        try:
            async with asyncio.timeout(TIMEOUT_S):
                deleted = await self._update_copies(rollout, names)
                for copy in deleted:
                    created |= await self._create(rollout, copy)
            self._checked = None if deleted else versions
            self._last_error = ""
        except (BackendError, TimeoutError) as error:
            if (message := error_text(error, TIMEOUT_S)) != self._last_error:
                log.warning("cannot make sure that the Services of %s exist: %s", rollout.name, message)
            self._last_error = message
        return created

    async def _update_copies(self, rollout: Rollout, names: set[str]) -> list[Object]:
        """Copy the Services that bluegreen created. Return the copies of the deleted ones, the active one first."""
        is_stored = isinstance(self._records, ConfigMapRecords)
        known = await _load_copies(self._api, rollout) if is_stored else self._copies
        copies = dict[str, Object]()
        deleted = list[Object]()
        for name in sorted(names, key=lambda name: name != rollout.strategy.active_service):
            try:
                service = await self._api.get(SERVICE, rollout.namespace, name)
                if _is_created_by_bluegreen(service):
                    copies[name] = _copy_of(service, rollout)
            except NotFound:
                if name in known:
                    copies[name] = known[name]
                    deleted.append(known[name])
        if not is_stored:
            self._copies = copies
        elif copies != known:
            await save_copies(self._api, rollout.namespace, rollout.name, copies)
        return deleted

    async def _create(self, rollout: Rollout, copy: Object) -> bool:
        """Create a Service unless its rollout or owner is being deleted. A terminating namespace rejects it."""
        metadata = copy["metadata"]
        owners = [{**reference, "metadata": reference} for reference in metadata.get("ownerReferences", ())]
        for owner in filter(None, (*owners, self._owner)):
            if await is_live(self._api, rollout.namespace, owner) is False:
                return False
        if (record := (await self._records.load()).record) is None:
            return False
        selector = {**selector_of(copy), **revision_selector(rollout, metadata["name"], record)}
        spec = {**copy["spec"], "selector": selector}
        with suppress(AlreadyExists):
            try:
                await self._api.create(SERVICE, rollout.namespace, {**copy, "spec": spec})
            except Refused:  # clients may have cached the old address, but another Service may have taken it
                await self._api.create(SERVICE, rollout.namespace, {**copy, "spec": _without_addresses(spec)})
            log.warning("Service %s/%s was deleted, and has been recreated", rollout.namespace, metadata["name"])
        return True


async def _load_copies(api: Api, rollout: Rollout) -> dict[str, Object]:
    with suppress(NotFound, json.JSONDecodeError):
        configmap = await api.get(CONFIG_MAP, rollout.namespace, record_name(rollout.name))
        if "deletionTimestamp" not in configmap["metadata"]:
            return dict(json.loads(annotations_of(configmap).get(COPIES, "{}")))
    return {}


async def save_copies(api: Api, namespace: str, rollout: str, copies: dict[str, Object]) -> None:
    """Replace the copies in the record's ConfigMap, if that exists."""
    change = {"metadata": {"annotations": {COPIES: json.dumps(copies) if copies else None}}}
    with suppress(NotFound):
        await api.patch(CONFIG_MAP, namespace, record_name(rollout), change)


def _is_created_by_bluegreen(service: Object) -> bool:
    """Return True if bluegreen has written more of the spec than a switch does. That holds for earlier versions too."""
    entries = (entry for entry in service["metadata"].get("managedFields") or () if entry.get("manager") == MANAGER)
    return any(set(entry.get("fieldsV1", {}).get("f:spec", ())) - {"f:selector"} for entry in entries)


def _copy_of(service: Object, rollout: Rollout) -> Object:
    """Return the fields to create the Service from, without those that change at every switch."""
    metadata = {
        key: value for key, value in service["metadata"].items() if key in ("name", "labels", "ownerReferences")
    }
    metadata["annotations"] = _without(annotations_of(service), WRITE)
    selector = selector_of(service)
    if metadata["name"] in switched_services(rollout):
        selector = _without(selector, HASH_LABEL)
    return {"metadata": metadata, "spec": {**service["spec"], "selector": selector}}


def _without_addresses(spec: Object) -> Object:
    if spec.get("clusterIP") == "None":
        return spec
    ports = [_without(port, "nodePort") for port in spec.get("ports", ())]
    return {**_without(spec, "clusterIP", "clusterIPs", "healthCheckNodePort"), "ports": ports}


def _without(fields: Object, *keys: str) -> Object:
    return {key: value for key, value in fields.items() if key not in keys}
