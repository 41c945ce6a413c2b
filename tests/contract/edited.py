"""Manifests that differ from the usual one in more than its fields."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml

from tests.contract.shop import Shop

type Objects = dict[str, dict[str, Any]]
"""The objects of a manifest other than its Services, by kind."""


def edited(shop: Shop, build: str, edit: Callable[[Objects], object], **fields: Any) -> Path:
    """Write the build's manifest, with the objects that `edit` has changed, added or removed."""
    path = shop._write(build, fields)
    bodies = list(yaml.safe_load_all(path.read_text()))
    objects = {body["kind"]: body for body in bodies if body["kind"] != "Service"}
    edit(objects)
    bodies = [*(body for body in bodies if body["kind"] == "Service"), *objects.values()]
    path.write_text("".join(f"---\n{json.dumps(body)}\n" for body in bodies))
    return path


def container(objects: Objects) -> dict[str, Any]:
    """Return the Rollout's container."""
    return objects["Rollout"]["spec"]["template"]["spec"]["containers"][0]
