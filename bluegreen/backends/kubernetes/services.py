"""Creates a rollout's missing Services, and looks up their addresses."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, HASH_LABEL, SERVICE, Object, labels_of
from bluegreen.backends.kubernetes.configmap_records import record_name
from bluegreen.backends.kubernetes.name_check import active_services
from bluegreen.backends.kubernetes.owners import controller_of, discard, is_left_over, is_namesake, owned_by
from bluegreen.backends.kubernetes.routers.marks import NO_MARK
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.backends.kubernetes.routers.service_selector import NO_PODS
from bluegreen.core.preview import must_be_closed
from bluegreen.core.record import Promoting, Record, has_failed, is_frozen
from bluegreen.core.spec import Rollout, Service
from bluegreen.errors import BackendError
from bluegreen.ports import Records

log = logging.getLogger("bluegreen")


async def create_missing(api: Api, rollout: Rollout, records: Records, owner: Object | None) -> None:
    """Create the Services in `rollout.services` that do not exist. Existing Services are not changed.

    Without permission, this logs a warning. The router reports the missing Service, and continues once it exists.
    """
    namespace = rollout.namespace
    for service in rollout.services:
        try:
            if await _is_missing(api, namespace, service.name, owner):
                await create_service(api, rollout, service, records, owner)
        except Forbidden as error:
            log.warning("cannot make sure that Service %s/%s exists: %s", namespace, service.name, error)


async def _is_missing(api: Api, namespace: str, name: str, owner: Object | None) -> bool:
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


async def create_service(api: Api, rollout: Rollout, service: Service, records: Records, owner: Object | None) -> None:
    """Create one of the rollout's Services. Without `owner`, it gets the owner of the rollout's record."""
    metadata, spec = declared_fields(service)
    if not spec.get("ports") and spec.get("clusterIP") != "None":
        return  # Kubernetes rejects a Service without ports, so this entry refers to one that is created separately
    selector = dict(service.selector or labels_of(rollout.template))
    record = (await records.load()).record
    selector |= revision_selector(rollout, service.name, record)
    if owner is None and record is not None:
        with suppress(Forbidden, NotFound):
            reference = controller_of(await api.get(CONFIG_MAP, rollout.namespace, record_name(rollout.name)))
            owner = reference and {**reference, "metadata": reference}
    body = {"metadata": {**metadata, **owned_by(owner)}, "spec": {**spec, "selector": selector}}
    with suppress(AlreadyExists):
        await api.create(SERVICE, rollout.namespace, body)
        log.info("created Service %s/%s", rollout.namespace, service.name)


def revision_selector(rollout: Rollout, name: str, record: Record | None) -> dict[str, str]:
    """Return the revision label for the selector of a new Service, without which it would reach every revision.

    The result is empty before the first release, and for a Service that no `service` router switches.
    """
    if record is None or not (record.current or record.stable):
        return {}
    if name not in switched_services(rollout):
        return {}
    if name in active_services(rollout):
        is_promoted = isinstance(record.phase, Promoting) or is_frozen(record)
        revision = record.current if is_promoted and record.may_show == (record.current,) else record.stable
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
        metadata = {**metadata, "annotations": {key: annotations[key] for key in annotations if key not in NO_MARK}}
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
