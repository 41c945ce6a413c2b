"""Gives the fields of a patched pod template back to the tool that applies the object server-side, such as Helm.

A patch makes its author the owner of the fields that it changes. The tool's next apply would then fail with a conflict,
or keep a field that the patch has added back and that no manifest has any more.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import MANAGER, Kind, Object
from bluegreen.backends.kubernetes.dropped_fields import merge_fields
from bluegreen.errors import BackendError, Conflict

TRIES: Final = 5
"""How often the handover is tried. It conflicts with each status write of the release that the patch has started."""


async def return_template(api: Api, kind: Kind, before: Object) -> None:
    """Hand the template's fields to the manager that applied its containers in the object `before` the patch.

    Nothing moves unless there is exactly one. A failure is ignored, because the patch is done.
    """
    appliers = [entry["manager"] for entry in before["metadata"].get("managedFields") or () if _applies_images(entry)]
    place = (kind, before["metadata"]["namespace"], before["metadata"]["name"])
    with suppress(BackendError):
        for _ in range(TRIES if len(appliers) == 1 else 0):
            latest = await api.get(*place)
            metadata = {name: latest["metadata"].get(name) or () for name in ("resourceVersion", "managedFields")}
            with suppress(Conflict):
                if _move_template(metadata["managedFields"], appliers[0]):
                    await api.patch(*place, {"metadata": metadata})
                return


def _applies_images(entry: Object) -> bool:
    """Return True for a manager that declares the containers. Any other would delete them with its next apply."""
    containers = _spec_fields(entry).get("f:template", {}).get("f:spec", {}).get("f:containers")
    if entry.get("operation") != "Apply" or containers is None:
        return False
    return not containers or any("f:image" in fields for fields in containers.values())  # empty for an atomic list


def _move_template(entries: Sequence[Object], applier: str) -> bool:
    """Move the template's fields from bluegreen's patches to the applier. Return True if any moved."""
    owners = {(one["manager"], one["operation"]): one for one in entries if "f:template" in _spec_fields(one)}
    source = owners.get((MANAGER, "Update"))
    target = owners.get((applier, "Apply"))
    if source is None or target is None:
        return False
    merge_fields(_spec_fields(target)["f:template"], _spec_fields(source).pop("f:template"))
    return True


def _spec_fields(entry: Object) -> dict[str, Any]:
    """Return the part of an entry of `managedFields` that has the template. A PodTemplate has no spec."""
    fields: Any = entry.get("fieldsV1") or {}
    spec: dict[str, Any] = fields.get("f:spec", fields)
    return spec
