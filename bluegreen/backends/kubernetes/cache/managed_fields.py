"""What `metadata.managedFields` tells of the controller that wrote an object last."""

from __future__ import annotations

from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import MANAGER, Object

ARGO: Final = "rollouts-controller"
"""The field manager of Argo Rollouts' controller: the name of its program. Its plugin and Argo CD have others."""


def written_by_argo(one: Object) -> str:
    """When Argo Rollouts' controller wrote the object, by the clock of the API server; empty if it never did, or if
    bluegreen has written it since."""
    last = {ARGO: "", MANAGER: ""}
    for entry in one["metadata"].get("managedFields") or ():
        if (manager := entry.get("manager")) in last:
            last[manager] = max(last[manager], str(entry.get("time", "")))
    return last[ARGO] if last[ARGO] >= last[MANAGER] else ""


def last_controller(one: Object) -> list[Any]:
    """As much of `managedFields` as `written_by_argo` needs."""
    at = written_by_argo(one)
    return [{"manager": ARGO, "time": at}] if at else []
