"""Compares the Services in the cluster, which a release does not update, with the manifest and its pod template."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import SERVICE, Object
from bluegreen.backends.kubernetes.name_check import active_services
from bluegreen.backends.kubernetes.routers.named_ports import container_ports
from bluegreen.backends.kubernetes.services import creatable_fields, declared_fields
from bluegreen.backends.kubernetes.workloads.replicasets import LABEL_ROUTERS
from bluegreen.client.comparison.revisions import Revisions
from bluegreen.core.spec import JSON, Rollout


async def lost_ports(
    api: Api, rollout: Rollout, template: Object, revisions: Revisions, warn: Callable[[str], None]
) -> list[str]:
    """Describe each port that gets live traffic, and that the stable pod template declares but `template` does not."""
    problems = list[str]()
    for name in sorted(_live_services(rollout)):
        try:
            service = await api.get(SERVICE, rollout.namespace, name)
            targets = {(str(port["targetPort"]), port["protocol"]) for port in service["spec"].get("ports") or ()}
            undeclared = targets - _ports(template)
            stable = await revisions.stable_templates(service) if undeclared else []
        except NotFound:
            continue
        except Forbidden as error:
            warn(f"cannot check the target ports of Service {name}: {error}")
            continue
        problems += [
            f"Service {name} targets port {port}, which the stable pod template declares and the new one does not. "
            "Keep it declared, or move it with a named port: release a name for the old port, make it the targetPort "
            "with kubectl apply, and keep that name when the number changes"
            for port, _ in sorted(undeclared & {port for old in stable for port in _ports(old)})
        ]
    return problems


def _live_services(rollout: Rollout) -> set[str]:
    """Return the Services whose target ports get live traffic. Other routers connect directly to the pods."""
    names = active_services(rollout)
    for router in rollout.policy.routers:
        if router.kind in LABEL_ROUTERS - {"service"}:
            root = router.options.get("rootService") or rollout.strategy.active_service
            names.update(router.options.get("pools") or [root])
    return names


def _ports(template: Object) -> set[tuple[str, str]]:
    """Return each number and each name of a container port, with its protocol."""
    return {
        (str(port[key]), port.get("protocol") or "TCP")
        for port in container_ports(template)
        for key in ("containerPort", "name")
        if key in port
    }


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
