"""Loads the Kubernetes types of Jobs and pod templates from `kubernetes_types.json`.

`make types` generates that file from an API server's published schema and its Go source. Types are written as follows:

    string, int32, Quantity ...     a scalar
    =Always|Never                   an enumeration
    []TYPE, {}TYPE                  a list; a mapping with arbitrary keys
    Container                       an object, whose fields are listed under this name
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from attrs import frozen

FILE: Final = Path(__file__).with_suffix(".json")


@frozen
class PodTypes:
    """The schema of one Kubernetes version: each object's field types, required fields, and Go pointer fields."""

    version: str
    fields: Mapping[str, Mapping[str, str]]
    required: Mapping[str, list[str]]
    pointers: Mapping[str, list[str]]


POD_TYPES: Final = PodTypes(**json.loads(FILE.read_text()))
"""Read at import, because a rollback needs it, and an upgrade may have removed the file of a running supervisor."""
