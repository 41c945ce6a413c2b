"""Finds the addresses of available pods, counts the crashes of other pods, and explains why they are not ready."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object, labels_of
from bluegreen.backends.kubernetes.workloads.containers import (
    age_s,
    awaited_container,
    containers_of,
    shorten,
    with_restarts,
)
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.units import plural

REFUSED: Final = "pods are refused: "
"""The prefix of the reason when a ReplicaSet cannot create pods at all, for example because of a quota."""
AWAITS_GATE: Final = "waiting for readiness gate"
NOT_CREATED: Final = "the containers have not been created: kubectl describe pod shows why, such as a missing volume"
CREATING_S: Final = 60
"""Seconds after which a pod whose containers have not been created is reported as stuck."""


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


def ready_addresses(pods: Iterable[Object], available: int, port_of: Callable[[Object], int | None]) -> tuple[str, ...]:
    """Return the sorted `ip:port` addresses of the available pods that have a port.

    `available` is the ReplicaSet's count of available pods. A pod's status shows only whether it is ready, so the
    `available` pods that have been ready longest are taken to be the available ones.
    """
    ready = sorted(filter(ready_since, pods), key=lambda pod: (ready_since(pod), pod["status"]["podIP"]))
    endpoints = ((pod["status"]["podIP"], port_of(pod)) for pod in ready[:available])
    return tuple(sorted(f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}" for ip, port in endpoints if port))


def unready_reasons(
    pods: Iterable[Object], status: Mapping[str, Any], template: Mapping[str, Any] | None = None
) -> tuple[str, ...]:
    """Return why a ReplicaSet's pods are not available.

    Equal reasons are merged, as in `2 pods: ...`, and have the highest restart count of those pods.
    """
    # A pod that crashes within minReadySeconds is ready for most of the time, but never available.
    by_readiness = sorted(pods, key=lambda pod: (not ready_since(pod), ready_since(pod)))
    available = status.get("availableReplicas", 0)
    restarts = defaultdict[str, list[int]](list)
    for index, pod in enumerate(by_readiness):
        if index >= available or not ready_since(pod):
            for why, count in pod_problems(pod, template or {}).items():
                restarts[why].append(count)
    reasons = [
        with_restarts(f"{plural(len(counts), 'pod')}: {why}", max(counts)) for why, counts in sorted(restarts.items())
    ]
    for condition in status.get("conditions") or ():
        if condition["type"] == "ReplicaFailure" and condition["status"] == "True":
            # Drop the name of the rejected pod, which differs with each attempt.
            reasons.append(REFUSED + shorten(re.sub(r'^pods "[^"]*" is forbidden: ', "", condition["message"])))
    return tuple(reasons)


def exit_counts(replica_set: ReplicaSetRevision, pods: Iterable[Object]) -> list[int]:
    """Return the number of exits of each of a revision's pods that has crashed, and has not been ready since.

    The ReplicaSet's status may lag behind the pods. It limits the result, so that no pod also counts as available.
    """
    counts = sorted(filter(None, map(_exits, pods_of(replica_set, pods))), reverse=True)
    return counts[: replica_set.replicas - replica_set.count("availableReplicas")]


def _exits(pod: Object) -> int:
    has_ended = pod.get("status", {}).get("phase") in ("Failed", "Succeeded")  # as after an eviction by the kubelet
    if has_ended or _condition(pod, "DisruptionTarget").get("status") == "True":
        return 0
    since = _condition(pod, "ContainersReady").get("lastTransitionTime") or ""
    # The kubelet stops every container to replace a pod's sandbox, and then runs the setup containers again.
    sandbox = _condition(pod, "PodReadyToStartContainers")
    if sandbox.get("status") == "False":
        return 0
    sandbox_at = sandbox.get("lastTransitionTime") or ""
    containers = [container for container in containers_of(pod) if not container.has_only_completed]
    crashed = (container for container in containers if container.has_crashed and container.exits(since))
    is_down = any(not container.ended_at or container.ended_at > sandbox_at for container in crashed)
    return sum(container.exits(since) for container in containers) if is_down else 0


def _condition(pod: Object, kind: str) -> Mapping[str, Any]:
    conditions = pod.get("status", {}).get("conditions") or ()
    return next((condition for condition in conditions if condition["type"] == kind), {})


def ready_since(pod: Object) -> str:
    """Return the time at which the pod became ready, or an empty string if it is not ready."""
    ready = _condition(pod, "Ready")
    return str(ready.get("lastTransitionTime") or "0") if ready.get("status") == "True" else ""


def pod_problems(pod: Object, template: Mapping[str, Any]) -> dict[str, int]:
    """Return each problem of a pod, with the restart count of its container. A pod that starts normally has none."""
    scheduled = _condition(pod, "PodScheduled")
    status = pod.get("status", {})
    if scheduled.get("status") == "False":
        return {f"cannot be scheduled: {shorten(scheduled.get('message') or scheduled.get('reason') or '')}": 0}
    if status.get("phase") == "Failed":
        return {f"the pod failed: {shorten(' '.join(filter(None, (status.get('reason'), status.get('message')))))}": 0}
    is_held = awaited_container(pod) is not None  # by another container than a sidecar that is ready again
    suspects = (container for container in containers_of(pod) if not (is_held and container.status.get("ready")))
    problems = {container.problem: container.restarts for container in suspects if container.problem}
    if other := _closed_gates(pod, template) or ("" if problems else stuck_reason(pod)):
        problems[other] = 0
    return problems


def _closed_gates(pod: Object, template: Mapping[str, Any]) -> str:
    """Name the readiness gates that keep a pod with ready containers from being ready, or return ""."""
    if ready_since(pod) or _condition(pod, "ContainersReady").get("status") != "True":
        return ""
    gates = pod["spec"].get("readinessGates") or (template.get("spec") or {}).get("readinessGates") or ()
    names = [gate["conditionType"] for gate in gates if _condition(pod, gate["conditionType"]).get("status") != "True"]
    if names:
        return f"{AWAITS_GATE} {', '.join(names)}"
    return shorten(_condition(pod, "Ready").get("message") or "")


def stuck_reason(pod: Object) -> str:
    """Describe a pod that has been Pending for long, or return "". The cause, such as a volume, is only in Events."""
    created = pod["metadata"].get("creationTimestamp")
    if pod.get("status", {}).get("phase") != "Pending" or not created or age_s(created) < CREATING_S:
        return ""
    if awaited := awaited_container(pod):
        return f"{awaited.label} {'is still running' if awaited.is_setup else 'has not passed its startupProbe'}"
    if not _condition(pod, "PodScheduled"):
        return "no scheduler has assigned a node: check schedulerName"
    return NOT_CREATED
