"""Chooses the containers of a pod whose logs are of interest, and reads them."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import Object, annotations_of
from bluegreen.backends.kubernetes.workloads.containers import awaited_container, containers_of
from bluegreen.errors import BackendError

DEFAULT_CONTAINER: Final = "kubectl.kubernetes.io/default-container"


def main_container(pod: Object) -> str:
    """Return the init container that the pod waits for, or else the container that `kubectl logs` would choose."""
    if awaited := awaited_container(pod):
        return awaited.name
    names = [spec["name"] for spec in (*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ()))]
    default = annotations_of(pod).get(DEFAULT_CONTAINER)
    return str(default if default in names else names[0])


def shown_containers(pod: Object) -> list[str]:
    """Return the containers that fail, and the main one.

    Without the annotation, the main container is only a guess. It is then left out while another keeps the pod unready.
    """
    failing = {container.name: container.status.get("ready") for container in containers_of(pod) if container.problem}
    if DEFAULT_CONTAINER not in annotations_of(pod) and not all(failing.values()):
        return list(failing)
    return list(dict.fromkeys((main_container(pod), *failing)))


async def read_log(
    api: Api, pod: Object, container: str, lines: int | None, **query: str
) -> list[tuple[datetime, str]]:
    """Return the time and text of a container's last log lines, from its previous run if the current one has none.

    A pod that has succeeded never has the log of a previous run, because that run failed. `query` has further options
    of the API. Raises `BackendError`, for example if the container has not started.
    """
    has_restarted = any(other.name == container and other.restarts for other in containers_of(pod))
    place = pod["metadata"]["namespace"], pod["metadata"]["name"]
    entries = _entries(await api.log(*place, container=container, lines=lines, timestamps="true", **query))
    has_previous = has_restarted and pod["status"].get("phase") != "Succeeded"
    if has_previous and not entries and "previous" not in query:
        with suppress(BackendError):  # The kubelet may have removed the previous run.
            return _entries(
                await api.log(*place, container=container, lines=lines, timestamps="true", previous="true", **query)
            )
    return entries


def _entries(text: str) -> list[tuple[datetime, str]]:
    entries = []
    for at, _, line in (raw.rstrip("\r").partition(" ") for raw in text.split("\n")):
        # The last line may be cut within its timestamp. The kubelet's own error for a removed container has none.
        with suppress(ValueError):
            entries.append((datetime.fromisoformat(at), line))
    return entries
