"""Finds out from `metadata.managedFields` which controller wrote an object last."""

from __future__ import annotations

from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import MANAGER, Object

ARGO: Final = "rollouts-controller"
"""The field manager of the Argo Rollouts controller. Argo's kubectl plugin and Argo CD use other names."""


def written_by_argo(obj: Object) -> str:
    """Return the API server's timestamp of the last write by the Argo Rollouts controller.

    The result is empty if Argo never wrote the object, or if bluegreen has written its status since. Other writes by
    bluegreen do not count: the CLI and the library use the controller's field manager to change labels and the spec.
    """
    last = {ARGO: "", MANAGER: ""}
    for entry in obj["metadata"].get("managedFields") or ():
        manager = entry.get("manager")
        if manager == ARGO or (manager == MANAGER and entry.get("subresource") == "status"):
            last[manager] = max(last[manager], str(entry.get("time", "")))
    return last[ARGO] if last[ARGO] >= last[MANAGER] else ""


def last_controller(obj: Object) -> list[Any]:
    """Return a reduced copy of the object's `managedFields`, to save memory in the cache.

    The list keeps only the time of the Argo Rollouts controller's last write. It is empty if Argo never wrote the
    object, or if bluegreen has written its status since.
    """
    at = written_by_argo(obj)
    return [{"manager": ARGO, "time": at}] if at else []
