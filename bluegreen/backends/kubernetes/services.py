"""Builds and creates a rollout's Services, and looks up their addresses."""

from __future__ import annotations

import asyncio
import json
import logging
from collections.abc import Iterable, Mapping
from contextlib import suppress
from copy import deepcopy
from typing import Any, Final

from bluegreen.backends.kubernetes.cache.entry import LAST_APPLIED
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    SERVICE,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.name_check import active_services
from bluegreen.backends.kubernetes.owners import controller_of, discard, is_left_over, is_namesake
from bluegreen.backends.kubernetes.routers.marks import NO_MARK
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.backends.kubernetes.routers.service_selector import NO_PODS
from bluegreen.core.preview import must_be_closed
from bluegreen.core.record import Record, has_failed, is_promoted
from bluegreen.core.spec import Rollout, Service
from bluegreen.errors import BackendError

log = logging.getLogger("bluegreen")

DECLARED: Final = "bluegreen.dev/declared"
"""The annotation with a Service's declaration at its creation, which tells a changed manifest from a later patch."""
FREED_S: Final = 0.5
"""Seconds to wait for a refused address. The API server frees it only after the deletion has become visible."""
_ASSIGNED: Final = {
    "spec.clusterIP": ("clusterIP", "clusterIPs"),
    "spec.ipFamilyPolicy": ("clusterIPs", "ipFamilies"),
    "spec.externalTrafficPolicy": ("externalTrafficPolicy",),
    "spec.healthCheckNodePort": ("healthCheckNodePort",),
    "HealthCheck Node": ("healthCheckNodePort",),
}
"""The fields that Kubernetes assigns, by the words of its refusal if they are taken or do not fit a changed spec."""


async def is_missing(api: Api, namespace: str, name: str, owner: Object | None) -> bool:
    """Return True if the Service does not exist. One that a predecessor of `owner` left behind is deleted first."""
    try:
        existing = await api.get(SERVICE, namespace, name)
        if not await is_left_over(api, SERVICE, existing, owner):
            return False
        await discard(api, SERVICE, existing)
        if not is_namesake(controller_of(await api.get(SERVICE, namespace, name)), owner):
            return False
    except NotFound:
        return True
    raise BackendError(f"Service {namespace}/{name} is being deleted, and will be recreated", retry_after_s=1)


async def create_service(api: Api, rollout: Rollout, body: Object, label: dict[str, str], declared: Object) -> bool:
    """Create a Service with the revision `label` in its selector. Return False if another client has created it.

    A value that Kubernetes once assigned and now refuses is given up, unless the `declared` spec asks for it.
    """
    spec = dict(body["spec"])
    if label:
        spec["selector"] = {**(spec.get("selector") or labels_of(rollout.template)), **label}
    name = body["metadata"]["name"]
    has_waited = False
    while True:
        try:
            await api.create(SERVICE, rollout.namespace, {**body, "spec": spec})
            return True
        except AlreadyExists:
            return False
        except BackendError as error:
            if "already allocated" in str(error) and not has_waited:
                has_waited = True
                await asyncio.sleep(FREED_S)
                if not await is_missing(api, rollout.namespace, name, None):
                    return False  # the API server checks the addresses before the name
            elif (rest := _without_refused(spec, str(error), declared)) != spec:
                changed = ("nodePort" if key == "ports" else key for key in spec if spec[key] != rest.get(key))
                log.warning("Service %s/%s cannot keep its earlier %s", rollout.namespace, name, " and ".join(changed))
                spec = rest
            else:
                raise


def _without_refused(spec: Object, refusal: str, declared: Object) -> dict[str, Any]:
    """Drop only the assigned values that `refusal` names. Clients and firewalls may depend on the others."""
    refused = {key for words, keys in _ASSIGNED.items() if words in refusal for key in keys}
    rest = {key: deepcopy(value) for key, value in spec.items() if key not in refused or declared.get(key)}
    ports = rest.get("ports") or ()
    taken = {port.get("nodePort") for index, port in enumerate(ports) if f"spec.ports[{index}].nodePort" in refusal}
    taken -= {port.get("nodePort") for port in declared.get("ports") or ()}
    for port in ports:  # TCP and UDP can share a node port, and the refusal names only the first
        if port.get("nodePort") in taken:
            port.pop("nodePort", None)
    return rest


def service_body(metadata: Object, spec: Object, copy: Object | None, *, is_whole: bool) -> Object:
    """Return the declared Service, or the `copy` of a deleted one with the changes that its declaration has had since.

    `is_whole` is False for a stored or Python declaration, which says nothing of fields other than ports and selector.
    """
    body = declared = {"metadata": metadata, "spec": spec}
    if copy is not None:
        before: Object = {"spec": {}}
        with suppress(json.JSONDecodeError):  # earlier versions wrote no annotation
            before = {**before, **json.loads(annotations_of(copy).get(DECLARED, ""))}
        if not is_whole:
            declared = {**declared, **before, "spec": {**before["spec"], **spec}}
        body = _merged(copy, before, declared)
        if body["spec"].get("type", "ClusterIP") != copy["spec"].get("type"):
            body["spec"] = spec  # the API server rejects the fields of the old type
        elif ports := body["spec"].get("ports"):
            body["spec"] = {**body["spec"], "ports": [_with_node_port(port, ports, copy) for port in ports]}
    annotations = {**annotations_of(body), DECLARED: json.dumps(declared)}
    return {**body, "metadata": {**body["metadata"], "annotations": annotations}}


def _with_node_port(port: Object, ports: Iterable[Object], copy: Object) -> Object:
    """Give a port the node port that the copy has for its number, unless one of the `ports` now asks for that."""
    requested = {other.get("nodePort") for other in ports}
    free = (old for old in copy["spec"].get("ports", ()) if old.get("nodePort") not in requested)
    by_protocol = {old["protocol"]: old.get("nodePort") for old in free if old["port"] == port["port"]}
    node_port = by_protocol.get(port.get("protocol") or "TCP") or next(iter(by_protocol.values()), None)
    return {"nodePort": node_port, **port}


def _merged(copy: Object, before: Object, after: Object) -> dict[str, Any]:
    """Apply the differences between `before` and `after` to `copy`. A list counts as one value."""
    merged = dict(copy)
    for key in {*before, *after}:
        if isinstance(copy.get(key), dict):
            merged[key] = _merged(copy[key], before.get(key) or {}, after.get(key) or {})
        elif before.get(key) != after.get(key):
            merged[key] = after.get(key)
    return {key: value for key, value in merged.items() if value not in (None, {})}


def revision_selector(rollout: Rollout, name: str, record: Record | None) -> dict[str, str]:
    """Return the revision label for the selector of a new Service, without which it would reach every revision.

    The result is empty before the first release, and for a Service that no `service` router switches.
    """
    if record is None or not (record.current or record.stable):
        return {}
    if name not in switched_services(rollout):
        return {}
    if name in active_services(rollout):
        revision = record.current if is_promoted(record) and record.may_show == (record.current,) else record.stable
    elif must_be_closed(rollout, record):
        revision = None
    else:
        revision = record.stable if has_failed(record) else record.current
    return {HASH_LABEL: revision or NO_PODS}


def declared_fields(service: Service) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the metadata and the spec of a new Service."""
    if service.manifest is None:
        ports = [
            {"name": port.name, "port": port.port, "targetPort": port.target_port, "protocol": port.protocol}
            | ({"appProtocol": port.app_protocol} if port.app_protocol else {})
            for port in service.ports
        ]
        return {"name": service.name}, {"ports": ports}
    return creatable_fields(service.manifest)


def creatable_fields(manifest: Mapping[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the metadata and the spec of a Service's manifest, without the fields that another cluster assigned."""
    metadata = manifest["metadata"]
    spec = dict(manifest.get("spec") or {})
    if "uid" in metadata and spec.get("clusterIP") != "None":
        spec = {key: value for key, value in spec.items() if key not in ("clusterIP", "clusterIPs")}
    if annotations := metadata.get("annotations"):
        marks = (*NO_MARK, DECLARED, LAST_APPLIED)
        metadata = {**metadata, "annotations": {key: annotations[key] for key in annotations if key not in marks}}
    return {key: metadata[key] for key in ("name", "labels", "annotations") if key in metadata}, spec


def service_names(rollout: Rollout) -> tuple[str, ...]:
    """Return the names of the active Service and, if there is one, the preview Service."""
    return tuple(filter(None, (rollout.strategy.active_service, rollout.strategy.preview_service)))


async def cluster_urls(api: Api, namespace: str, names: Iterable[str]) -> dict[str, str | None]:
    """Return the base URL of each of these Services that exists. It is None if the Service has no cluster IP."""
    urls = dict[str, str | None]()
    for name in names:
        with suppress(NotFound):
            spec = (await api.get(SERVICE, namespace, name))["spec"]
            host = spec.get("clusterIP", "None")
            urls[name] = None
            if host != "None" and spec.get("ports"):
                urls[name] = f"http://{f'[{host}]' if ':' in host else host}:{spec['ports'][0]['port']}"
    return urls


def reachable_urls(rollout: Rollout, urls: dict[str, str | None]) -> dict[str, str]:
    """Return the known `urls`, overridden by the addresses in the rollout's `policy.local.listen`."""
    known = {name: url for name, url in urls.items() if url}
    return known | {name: f"http://{address}" for name, address in rollout.policy.local.listen.items()}
