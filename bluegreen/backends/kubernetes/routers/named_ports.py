"""Refuses a promotion after which a Service's named target port would reach no pod.

Kubernetes reports no error for such a port. The pods are ready endpoints, and connections to the port are refused.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, REPLICA_SET, ROLLOUT_LABEL, SERVICE, Object
from bluegreen.backends.kubernetes.routers.marks import UnusableService
from bluegreen.backends.kubernetes.routers.service_selector import selector_of
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision, read_revisions
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem


async def check_named_ports(api: Api, rollout: Rollout, service: Object, revision: str) -> None:
    """Raise `UnusableService` if `revision` lacks a named port that the Service reaches on the revision it selects.

    A switch to the stable revision or an older one is a rollback, which is never refused.
    """
    if _target_names(service) <= _port_names(rollout.template):
        return
    bodies, _ = await api.list(REPLICA_SET, rollout.namespace, labels=f"{ROLLOUT_LABEL}={rollout.name}")
    revisions = {str(found.id): found for found in read_revisions(bodies)}
    live = revisions.get(selector_of(service).get(HASH_LABEL, ""))
    new = revisions.get(revision)
    if live is None or new is None or new.marked_stable or new.ordinal <= live.ordinal:
        return
    for problem in _lost_ports(service, live, new):
        raise UnusableService(problem.message, remedy=problem.remedy)


async def named_port_problems(
    api: Api, rollout: Rollout, services: Collection[str], added: Collection[str]
) -> list[Problem]:
    """Return the named ports of a router's Services that the stable revision has, and an `added` revision lacks."""
    bodies, _ = await api.list(REPLICA_SET, rollout.namespace, labels=f"{ROLLOUT_LABEL}={rollout.name}")
    revisions = read_revisions(bodies)
    stable = max((found for found in revisions if found.marked_stable), key=lambda found: found.ordinal, default=None)
    problems = list[Problem]()
    for new in revisions:
        if stable is None or new.id not in added or new.ordinal <= stable.ordinal:
            continue
        if _port_names(stable.template) - _port_names(new.template):
            for name in services:
                with suppress(NotFound):  # a Service that does not exist has no port to lose
                    problems += _lost_ports(await api.get(SERVICE, rollout.namespace, name), stable, new)
    return problems


def _lost_ports(service: Object, live: ReplicaSetRevision, new: ReplicaSetRevision) -> Iterator[Problem]:
    if lost := (_target_names(service) & _port_names(live.template)) - _port_names(new.template):
        metadata = service["metadata"]
        message = (
            f"Service {metadata['namespace']}/{metadata['name']} has the targetPort {', '.join(sorted(lost))}, "
            f"but revision {new.id} has no container port with that name"
        )
        yield Problem((), message, "keep the port's name in the pod template, or use its number as the targetPort")


def _target_names(service: Object) -> set[str]:
    targets = (port.get("targetPort") for port in service["spec"].get("ports") or ())
    return {target for target in targets if isinstance(target, str)}


def _port_names(template: Mapping[str, Any]) -> set[str]:
    return {port["name"] for port in container_ports(template) if "name" in port}


def container_ports(template: Mapping[str, Any]) -> list[Object]:
    """Return the ports that the containers of a pod template declare."""
    spec = template.get("spec") or {}
    containers = (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()))  # sidecars are init containers
    return [port for container in containers for port in container.get("ports") or ()]
