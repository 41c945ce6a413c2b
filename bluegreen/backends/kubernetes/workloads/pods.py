"""Pods: the addresses of those that are available, and why the others are not ready."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object, labels_of
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.spec import JSON, Rollout

REFUSED: Final = "pods are refused: "
"""So begins the reason when a ReplicaSet may not make its pods at all: a quota, for one."""
_REASON_LENGTH: Final = 200
_UNPULLED: Final = {
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "ErrImageNeverPull",
    "ImageInspectError",
}
_STARTING: Final = {"ContainerCreating", "PodInitializing", ""}


def container_port(rollout: Rollout, template: Mapping[str, JSON]) -> int | None:
    """The port on which pods of this template serve: the one that the active Service sends to, where that is declared,
    else the first that a container has. None: it has none."""
    containers: Sequence[Mapping[str, Any]] = (template.get("spec") or {}).get("containers") or ()
    ports = [port for one in containers for port in one.get("ports") or ()]
    for service in rollout.services:
        served = [port.target_port for port in service.ports if port.protocol == "TCP"]
        if service.name == rollout.strategy.active_service and served:
            wanted = served[0]
            if isinstance(wanted, int):
                return wanted
            ports = [port for port in ports if port.get("name") == wanted] or ports
    return int(ports[0]["containerPort"]) if ports else None


def owned_by(uid: str, pods: Iterable[Object]) -> list[Object]:
    """The pods that the ReplicaSet with this uid keeps, without those that are being deleted."""
    return [
        pod
        for pod in pods
        if "deletionTimestamp" not in pod["metadata"]
        and any(one["uid"] == uid and one.get("controller") for one in pod["metadata"].get("ownerReferences") or ())
    ]


def pods_of(one: ReplicaSetRevision, pods: Iterable[Object]) -> list[Object]:
    """The pods of a revision, without those that are being deleted."""
    if not one.referenced:
        return owned_by(one.body["metadata"]["uid"], pods)
    return [pod for pod in pods if "deletionTimestamp" not in pod["metadata"] and _revision(pod) == one.id]


def _revision(pod: Object) -> str:
    return str(labels_of(pod).get(HASH_LABEL, ""))


def ready_addresses(pods: Iterable[Object], available: int, port: int | None) -> tuple[str, ...]:
    """`ip:port` of as many pods as count as available, sorted: those that have been ready longest do."""
    ready = sorted((since, pod["status"]["podIP"]) for pod in pods if (since := ready_since(pod)))
    if port is None:
        return ()
    return tuple(sorted(f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}" for _, ip in ready[:available]))


def unready_reasons(pods: Iterable[Object], status: Mapping[str, Any]) -> tuple[str, ...]:
    """Why pods of a ReplicaSet with this status are not ready, the same reason once: `2 pods: ...`."""
    found = Counter(why for pod in pods if not ready_since(pod) and (why := _unready_reason(pod)))
    said = [f"{number} pod{'s' if number > 1 else ''}: {why}" for why, number in sorted(found.items())]
    for one in status.get("conditions") or ():
        if one["type"] == "ReplicaFailure" and one["status"] == "True":
            # The name of the pod that was refused is another one at each try.
            said.append(REFUSED + _shorten(re.sub(r'^pods "[^"]*" is forbidden: ', "", one["message"])))
    return tuple(said)


def _condition(pod: Object, kind: str) -> Mapping[str, Any]:
    found = pod.get("status", {}).get("conditions") or ()
    return next((one for one in found if one["type"] == kind), {})


def ready_since(pod: Object) -> str:
    """When the pod became ready; empty when it is not."""
    ready = _condition(pod, "Ready")
    return str(ready.get("lastTransitionTime") or "0") if ready.get("status") == "True" else ""


def _unready_reason(pod: Object) -> str:
    """Why a pod is not ready; empty while it is only on its way."""
    scheduled = _condition(pod, "PodScheduled")
    status = pod.get("status", {})
    if scheduled.get("status") == "False":
        return f"no node takes it: {_shorten(scheduled.get('message') or scheduled.get('reason') or '')}"
    if status.get("phase") == "Failed":
        return f"it failed: {_shorten(' '.join(filter(None, (status.get('reason'), status.get('message')))))}"
    images = {
        one["name"]: one["image"] for kind in ("initContainers", "containers") for one in pod["spec"].get(kind, ())
    }
    starting = status.get("initContainerStatuses") or ()
    running = status.get("containerStatuses") or ()
    found = (_container_problem(one, images.get(one["name"], "")) for one in (*starting, *running))
    unready = (f"container {one['name']} runs, and is not ready" for one in running if _runs(one) and not one["ready"])
    return next(filter(None, (*found, *unready)), "")


def _runs(container: Mapping[str, Any]) -> bool:
    return "running" in (container.get("state") or {})


def _container_problem(container: Mapping[str, Any], image: str) -> str:
    name = container["name"]
    state = container.get("state") or {}
    waiting = state.get("waiting") or {}
    reason = waiting.get("reason", "")
    ended = state.get("terminated") or (container.get("lastState") or {}).get("terminated") or {}
    if reason in _UNPULLED:
        # The kubelet tries and rests in turn, and tells which of the two it does.
        return f"image {image} cannot be pulled ({reason.replace('ImagePullBackOff', 'ErrImagePull')})"
    if ended.get("exitCode"):
        words = (f"exit code {ended['exitCode']}", ended.get("reason"), ended.get("message"))
        return f"container {name} does not keep running ({_shorten(', '.join(one for one in words if one))})"
    if reason not in _STARTING:
        return f"container {name} cannot run: {_shorten(waiting.get('message') or '') or 'no more is known'} ({reason})"
    return ""


def _shorten(text: str) -> str:
    line = " ".join(text.split())
    return line if len(line) <= _REASON_LENGTH else line[: _REASON_LENGTH - 1] + "…"
