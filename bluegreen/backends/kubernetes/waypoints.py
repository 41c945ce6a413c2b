"""Runs the lint rule `no-waypoint` on a cluster's objects, because a namespace is rarely in a rollout's files."""

from __future__ import annotations

from contextlib import suppress

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import NAMESPACE, SERVICE, VIRTUAL_SERVICE, Object
from bluegreen.backends.kubernetes.preflight import object_warnings
from bluegreen.backends.kubernetes.routers.istio.client import IstioClient
from bluegreen.core.spec import JSON, Rollout
from bluegreen.lint import Finding, Surroundings, ambient


async def waypoint_warnings(api: Api, rollout: Rollout, declared: JSON) -> list[Finding]:
    """Return the rule's warnings, or none if the account may not read the objects. Raises `BackendError`.

    `declared` is the Rollout manifest, which may suppress the rule.
    """
    client = IstioClient(api, rollout.namespace)
    objects = list[Object]()
    context = Surroundings(rollout, objects)
    with suppress(Forbidden, NotFound):  # the router reports a missing VirtualService
        for name in sorted(ambient.switched_virtual_services(context)):
            objects.append({**await client.get(VIRTUAL_SERVICE, name), "kind": VIRTUAL_SERVICE.name})
        if not (hosts := list(ambient.mesh_hosts(context))):
            return []
        for _, name in hosts:
            with suppress(NotFound):
                objects.append({**await client.get(SERVICE, name), "kind": SERVICE.name})
        objects.append({**await api.get(NAMESPACE, "", rollout.namespace), "kind": NAMESPACE.name})
        if any(ambient.no_waypoint(context)):  # the other rules are slower, and lack objects that they need
            findings = object_warnings(rollout, declared, objects)
            return [finding for finding in findings if finding.problem.rule == "no-waypoint"]
    return []
