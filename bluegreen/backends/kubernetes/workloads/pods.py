"""Finds the addresses of available pods, and explains why other pods are not ready."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object, labels_of
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.spec import JSON, Rollout
from bluegreen.core.units import plural

REFUSED: Final = "pods are refused: "
"""The prefix of the reason when a ReplicaSet cannot create pods at all, for example because of a quota."""
AWAITS_GATE: Final = "waiting for readiness gate"
CREATING_S: Final = 60
"""Seconds after which a pod whose containers have not been created is reported as stuck."""
_REASON_LENGTH: Final = 300
_UNPULLED: Final = {
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "ErrImageNeverPull",
    "ImageInspectError",
}
_STARTING: Final = {"ContainerCreating", "PodInitializing", ""}


def container_port(rollout: Rollout, template: Mapping[str, JSON]) -> int | None:
    """Return the port on which this template's pods serve, or None if they have no port.

    It is the active Service's target port if that is declared, and otherwise the first container port.
    """
    containers: Sequence[Mapping[str, Any]] = (template.get("spec") or {}).get("containers") or ()
    ports = [port for container in containers for port in container.get("ports") or ()]
    for service in rollout.services:
        served = [port.target_port for port in service.ports if port.protocol == "TCP"]
        if service.name == rollout.strategy.active_service and served:
            wanted = served[0]
            if isinstance(wanted, int):
                return wanted
            ports = [port for port in ports if port.get("name") == wanted] or ports
    return int(ports[0]["containerPort"]) if ports else None


def owned_by(uid: str, pods: Iterable[Object]) -> list[Object]:
    """Return the pods that the ReplicaSet with this uid owns, except those being deleted."""
    return [
        pod
        for pod in pods
        if "deletionTimestamp" not in pod["metadata"]
        and any(
            owner["uid"] == uid and owner.get("controller") for owner in pod["metadata"].get("ownerReferences") or ()
        )
    ]


def pods_of(replica_set: ReplicaSetRevision, pods: Iterable[Object]) -> list[Object]:
    """Return a revision's pods, except those being deleted."""
    if not replica_set.referenced:
        return owned_by(replica_set.body["metadata"]["uid"], pods)
    return [pod for pod in pods if "deletionTimestamp" not in pod["metadata"] and _revision(pod) == replica_set.id]


def _revision(pod: Object) -> str:
    return str(labels_of(pod).get(HASH_LABEL, ""))


def ready_addresses(pods: Iterable[Object], available: int, port: int | None) -> tuple[str, ...]:
    """Return the sorted `ip:port` addresses of the available pods.

    `available` is the ReplicaSet's count of available pods. A pod's status shows only whether it is ready, so the
    `available` pods that have been ready longest are taken to be the available ones.
    """
    ready = sorted((since, pod["status"]["podIP"]) for pod in pods if (since := ready_since(pod)))
    if port is None:
        return ()
    return tuple(sorted(f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}" for _, ip in ready[:available]))


def unready_reasons(
    pods: Iterable[Object], status: Mapping[str, Any], template: Mapping[str, Any] | None = None
) -> tuple[str, ...]:
    """Return why a ReplicaSet's pods are not ready. Equal reasons are merged, as in `2 pods: ...`."""
    unready = (pod for pod in pods if not ready_since(pod))
    whys = (_unready_reason(pod) or _closed_gates(pod, template or {}) or stuck_reason(pod) for pod in unready)
    counts = Counter(filter(None, whys))
    reasons = [f"{plural(number, 'pod')}: {why}" for why, number in sorted(counts.items())]
    for condition in status.get("conditions") or ():
        if condition["type"] == "ReplicaFailure" and condition["status"] == "True":
            # Drop the name of the rejected pod, which differs with each attempt.
            reasons.append(REFUSED + _shorten(re.sub(r'^pods "[^"]*" is forbidden: ', "", condition["message"])))
    return tuple(reasons)


def _condition(pod: Object, kind: str) -> Mapping[str, Any]:
    conditions = pod.get("status", {}).get("conditions") or ()
    return next((condition for condition in conditions if condition["type"] == kind), {})


def ready_since(pod: Object) -> str:
    """Return the time at which the pod became ready, or an empty string if it is not ready."""
    ready = _condition(pod, "Ready")
    return str(ready.get("lastTransitionTime") or "0") if ready.get("status") == "True" else ""


def _unready_reason(pod: Object) -> str:
    """Return why a pod is not ready, or an empty string while it is starting normally."""
    scheduled = _condition(pod, "PodScheduled")
    status = pod.get("status", {})
    if scheduled.get("status") == "False":
        return f"cannot be scheduled: {_shorten(scheduled.get('message') or scheduled.get('reason') or '')}"
    if status.get("phase") == "Failed":
        return f"the pod failed: {_shorten(' '.join(filter(None, (status.get('reason'), status.get('message')))))}"
    images = {
        container["name"]: container["image"]
        for kind in ("initContainers", "containers")
        for container in pod["spec"].get(kind, ())
    }
    starting = status.get("initContainerStatuses") or ()
    running = status.get("containerStatuses") or ()
    problems = (_container_problem(container, images.get(container["name"], "")) for container in (*starting, *running))
    unready = (
        f"container {container['name']} is running but not ready"
        for container in running
        if _runs(container) and not container["ready"]
    )
    return next(filter(None, (*problems, *unready)), "")


def _closed_gates(pod: Object, template: Mapping[str, Any]) -> str:
    """Name the readiness gates that keep a pod with ready containers from being ready, or return ""."""
    if _condition(pod, "ContainersReady").get("status") != "True":
        return ""
    gates = pod["spec"].get("readinessGates") or (template.get("spec") or {}).get("readinessGates") or ()
    names = [gate["conditionType"] for gate in gates if _condition(pod, gate["conditionType"]).get("status") != "True"]
    if names:
        return f"{AWAITS_GATE} {', '.join(names)}"
    return _shorten(_condition(pod, "Ready").get("message") or "")


def stuck_reason(pod: Object) -> str:
    """Describe a pod that has been Pending for long, or return "". The cause, such as a volume, is only in Events."""
    created = pod["metadata"].get("creationTimestamp")
    if pod.get("status", {}).get("phase") != "Pending" or not created:
        return ""
    if (datetime.now(UTC) - datetime.fromisoformat(created)).total_seconds() < CREATING_S:
        return ""
    running = [container["name"] for container in pod["status"].get("initContainerStatuses") or () if _runs(container)]
    if running:
        return f"init container {running[-1]} is still running"
    if not _condition(pod, "PodScheduled"):
        return "no scheduler has assigned a node: check schedulerName"
    return "the containers have not been created: kubectl describe pod shows why, such as a missing volume"


def _runs(container: Mapping[str, Any]) -> bool:
    return "running" in (container.get("state") or {})


def _container_problem(container: Mapping[str, Any], image: str) -> str:
    name = container["name"]
    state = container.get("state") or {}
    waiting = state.get("waiting") or {}
    reason = waiting.get("reason", "")
    ended = state.get("terminated") or (container.get("lastState") or {}).get("terminated") or {}
    if reason in _UNPULLED:
        # The kubelet alternates between pulling and backing off. Report both alike, so that the reason is stable.
        return f"image {image} cannot be pulled ({reason.replace('ImagePullBackOff', 'ErrImagePull')})"
    if ended.get("exitCode"):
        details = (f"exit code {ended['exitCode']}", ended.get("reason"), ended.get("message"))
        return f"container {name} is crashing ({_shorten(', '.join(filter(None, details)))})"
    if reason not in _STARTING:
        return f"container {name} cannot run: {_shorten(waiting.get('message') or '') or 'no details'} ({reason})"
    return ""


def _shorten(text: str) -> str:
    line = " ".join(text.split())
    return line if len(line) <= _REASON_LENGTH else line[: _REASON_LENGTH - 1] + "…"
