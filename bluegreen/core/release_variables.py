"""The BLUEGREEN_* variables that describe a release to hooks and metrics, and `$(NAME)` references to them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from bluegreen.core.spec import JSON

_IMAGE_FIELDS: Final = {"BLUEGREEN_IMAGE": "image", "BLUEGREEN_STABLE_IMAGE": "stableImage"}
_FIELDS: Final = {
    **{f"BLUEGREEN_{name.upper()}": name for name in ("rollout", "namespace", "revision", "stable", "attempt", "hook")},
    **_IMAGE_FIELDS,
}
"""For each variable, the field that holds its value in the `release` entry of `RunHook.hook`."""
_REFERENCE: Final = re.compile(r"(\$?)\$\((BLUEGREEN_[A-Z_]+)\)")


def container_images(template: JSON) -> dict[str, str]:
    """Return the images of a pod template by container name, in order, with the init containers last."""
    spec = template.get("spec") if isinstance(template, Mapping) else None
    groups = [spec.get("containers"), spec.get("initContainers")] if isinstance(spec, Mapping) else []
    containers = (container for group in groups if isinstance(group, list | tuple) for container in group)
    return {
        str(container.get("name") or ""): str(container.get("image") or "")
        for container in containers
        if isinstance(container, Mapping)
    }


def main_image(images: Mapping[str, str]) -> str:
    """Return the first container's image, or "" if there is none."""
    return next(iter(images.values()), "")


def image_fields(images: Mapping[str, str], stable_images: Mapping[str, str]) -> dict[str, JSON]:
    """Return the fields `image`, `stableImage` and `images` of a release. There are none if `images` is empty."""
    fields = {"image": main_image(images) or None, "stableImage": main_image(stable_images) or None}
    return {**fields, "images": dict(images)} if images else {}


def hook_variables(release: Mapping[str, JSON]) -> dict[str, str]:
    """Return all variables of a hook. A field that `release` lacks gives an empty value."""
    return {variable: str(release.get(name) or "") for variable, name in _FIELDS.items()}


def image_variables(release: Mapping[str, JSON]) -> dict[str, str]:
    """Return the two image variables of a metric, or none if the measurement is not part of a release."""
    return {variable: str(release.get(name) or "") for variable, name in _IMAGE_FIELDS.items() if release}


def expand_variables(value: JSON, variables: Mapping[str, str]) -> JSON:
    """Replace `$(NAME)` in each string of `value`, for the names in `variables`. `$$(NAME)` gives a literal `$(NAME)`.

    All other text is left for a shell to interpret, including `$$` and `$(date)`.
    """

    def substitute(match: re.Match[str]) -> str:
        if match[2] not in variables:
            return match[0]
        return match[0][1:] if match[1] else variables[match[2]]

    if isinstance(value, str):
        return _REFERENCE.sub(substitute, value)
    if isinstance(value, Mapping):
        return {key: expand_variables(item, variables) for key, item in value.items()}
    return [expand_variables(item, variables) for item in value] if isinstance(value, list | tuple) else value
