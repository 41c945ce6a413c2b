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
from bluegreen.errors import BackendError, Conflict

TRIES: Final = 5
"""How often the handover is tried. It conflicts with each status write of the release that the patch has started."""


async def return_template(api: Api, kind: Kind, body: Object) -> None:
    """Hand over the template's fields, if one manager applies it. A failure is ignored, because the patch is done."""
    place = (kind, body["metadata"]["namespace"], body["metadata"]["name"])
    with suppress(BackendError):
        for _ in range(TRIES):
            latest = await api.get(*place)
            metadata = {name: latest["metadata"].get(name) or () for name in ("resourceVersion", "managedFields")}
            with suppress(Conflict):
                if _move_template(metadata["managedFields"]):
                    await api.patch(*place, {"metadata": metadata})
                return


def _move_template(entries: Sequence[Object]) -> bool:
    """Move the template's fields from the entries of bluegreen's patches to the applier's. Return True if any moved."""
    owners = [entry for entry in entries if "f:template" in _spec_fields(entry)]
    appliers = [entry for entry in owners if entry.get("operation") == "Apply"]
    patches = [entry for entry in owners if (entry.get("manager"), entry.get("operation")) == (MANAGER, "Update")]
    if len(appliers) != 1:
        return False
    for entry in patches:
        _merge(_spec_fields(appliers[0])["f:template"], _spec_fields(entry).pop("f:template"))
    return bool(patches)


def _spec_fields(entry: Object) -> dict[str, Any]:
    """Return the part of an entry of `managedFields` that has the template. A PodTemplate has no spec."""
    fields: Any = entry.get("fieldsV1") or {}
    spec: dict[str, Any] = fields.get("f:spec", fields)
    return spec


def _merge(target: dict[str, Any], added: dict[str, Any]) -> None:
    for name, children in added.items():
        _merge(target.setdefault(name, {}), children)
