"""The OpenAPI schema of a ReleaseCalendar's spec.

An invalid calendar holds the promotions of the whole cluster, so the API server checks more than for the other kinds.
It cannot check the numbers in a cron expression, or the name of a time zone.
"""

from __future__ import annotations

from typing import Final

from bluegreen.manifests.json_schema.shapes import Schema
from bluegreen.manifests.json_schema.windows import CALENDAR_SPEC
from bluegreen.manifests.kinds.windows import TIME_PATTERN

_DATED: Final[Schema] = {"anyOf": [{"required": ["from"]}, {"required": ["to"]}]}
_RECURRING: Final[Schema] = {"anyOf": [{"required": ["schedule"]}, {"required": ["duration"]}]}
_RULES: Final[dict[str, Schema]] = {
    "windows[]": {"oneOf": [{"required": ["schedule", "duration"], "not": _DATED}, {"not": _RECURRING}]},
    "schedule": {"pattern": r"^\s*\S+(\s+\S+){4}\s*$"},
    "duration": {"pattern": "^([0-9]+([.][0-9]+)?(h|m|s))+$"},
    "from": {"pattern": TIME_PATTERN},
    "to": {"pattern": TIME_PATTERN},
}
"""Extra validation, by field name. `NAME[]` is an item of a list."""


def _structural(source: Schema, name: str) -> Schema:
    """Convert the JSON Schema of the field `name` to the form that a CRD requires.

    Unknown fields are kept, so that the controller reports a misspelled `to` or `namespaceSelector`. Dropping them
    would silently change when and where the calendar applies.
    """
    schema: Schema = {key: source[key] for key in ("description", "enum", "required") if key in source}
    schema["type"] = source["type"][0]
    if "properties" in source:
        schema["properties"] = {key: _structural(field, key) for key, field in source["properties"].items()}
        schema["x-kubernetes-preserve-unknown-fields"] = True
    for key in ("items", "additionalProperties"):
        if isinstance(source.get(key), dict):
            schema[key] = _structural(source[key], f"{name}[]")
    return {**schema, **_RULES.get(name, {})}


CALENDAR_SCHEMA: Final = _structural(CALENDAR_SPEC, "spec")
