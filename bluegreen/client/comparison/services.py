"""Compares the Services in the cluster, which a release does not update, with the manifest."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import SERVICE, Object
from bluegreen.backends.kubernetes.services import creatable_fields, declared_fields
from bluegreen.core.spec import JSON, Rollout


async def warn_of_services(api: Api, rollout: Rollout, objects: Sequence[Object], warn: Callable[[str], None]) -> None:
    """Call `warn` for each declared Service that exists with other values."""
    declared = {service.name: declared_fields(service) for service in rollout.services}
    for document in objects:
        is_service = (document["apiVersion"], document["kind"]) == (SERVICE.version, SERVICE.name)
        if is_service and document["metadata"]["namespace"] == rollout.namespace:
            declared.setdefault(document["metadata"]["name"], creatable_fields(document))
    for name, (metadata, spec) in declared.items():
        ports = [{**port, "targetPort": port.get("targetPort") or port["port"]} for port in spec.get("ports") or ()]
        with suppress(NotFound, Forbidden):
            live = await api.get(SERVICE, rollout.namespace, name)
            values = {**live["metadata"], **live["spec"]}
            wanted = {**metadata, **spec, "ports": ports}
            if fields := ", ".join(key for key, value in wanted.items() if not _has(values.get(key), value)):
                warn(f"Service {name} differs in the cluster ({fields}), and is not updated: use kubectl apply")


def _has(live: JSON, declared: JSON) -> bool:
    """Return True if `live` has all declared values. The API server adds defaults, and drops empty values."""
    if isinstance(declared, dict):
        return all(_has(live.get(key) if isinstance(live, dict) else None, value) for key, value in declared.items())
    if declared and isinstance(declared, list) and isinstance(live, list):
        return len(live) == len(declared) and all(any(_has(item, wanted) for item in live) for wanted in declared)
    return not live if declared is False else not declared or bool(live == declared)
