"""Writes down Kubernetes' own types, by which pod templates are checked: `make types`.

The source is the OpenAPI description that the test cluster's API server gives of itself. Only what a Job and its pod
template reach is kept, without the descriptions. That does not say which fields are pointers, so the Go source is read.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from bluegreen.io import kubernetes_types
from tests.cluster.cluster import Cluster
from tests.cluster.network import Network
from tests.cluster.programs import MODULES, go

DESCRIPTION: Final = "/openapi/v3/apis/batch/v1"
ROOTS: Final = ("io.k8s.api.batch.v1.JobSpec",)
SCALARS: Final = {"Time": "string", "FieldsV1": "object"}
"""Types with a name that are no more than this to whoever writes them."""
OPTIONAL: Final = {
    "HTTPHeader": "value",
    "ISCSIVolumeSource": "lun",
    "OwnerReference": "apiVersion kind name uid",
    "Sysctl": "value",
}
"""What is called required, and may be left out all the same: a server takes nothing for 0, or an empty text."""
GO_PACKAGES: Final = {"k8s.io/api": ("core/v1", "batch/v1"), "k8s.io/apimachinery": ("pkg/apis/meta/v1",)}

Schema = Mapping[str, Any]


def compact(description: Schema, version: str) -> str:
    """The types of an OpenAPI description as JSON with a line for each; `kubernetes_types` has the notation."""
    schemas: Schema = description["components"]["schemas"]
    found: dict[str, dict[str, str]] = {}
    required: dict[str, list[str]] = {}
    waiting = list(ROOTS)
    while waiting:
        full = waiting.pop()
        name, schema = _short(full), schemas[full]
        if name in found or "properties" not in schema:
            continue
        found[name] = {key: _kind(one) for key, one in sorted(schema["properties"].items())}
        needed = sorted(key for key in schema.get("required", ()) if key not in OPTIONAL.get(name, "").split())
        required |= {name: needed} if needed else {}
        waiting += _references(schema)
    groups = {"fields": found, "required": required, "pointers": pointer_fields(found)}
    lines = [f'"version": {json.dumps(version)}', *(f'"{name}": {_lines(one)}' for name, one in groups.items())]
    return "{\n" + ",\n".join(lines) + "\n}\n"


def pointer_fields(types: Iterable[str]) -> dict[str, list[str]]:
    """Return the JSON names of the fields that are pointers in Go, for each of these types that has any."""
    structs: dict[str, str] = {}
    for module, packages in GO_PACKAGES.items():
        folder = Path(json.loads(go("mod", "download", "-json", module, module="kubernetes"))["Dir"])
        for package in packages:
            source = (folder / package / "types.go").read_text()
            structs |= re.findall(r"(?ms)^type (\w+) struct \{$(.*?)^\}", source)

    def pointers(name: str) -> Iterator[str]:
        yield from re.findall(r'(?m)^\t\w+ +\*\S+ +`.*?json:"(\w+)', structs[name])
        for embedded in re.findall(r'(?m)^\t(\w+) +`json:"[,"]', structs[name]):
            yield from pointers(embedded)

    return {name: fields for name in types if (fields := sorted(pointers(name)))}


def _lines(types: Mapping[str, Any]) -> str:
    return "{\n" + ",\n".join(f'"{name}": {json.dumps(types[name])}' for name in sorted(types)) + "\n}"


def _short(reference: str) -> str:
    return reference.rpartition(".")[2]


def _references(schema: Any) -> Iterator[str]:
    """The names of all schemas that this one refers to."""
    if isinstance(schema, dict):
        if "$ref" in schema:
            yield schema["$ref"].rpartition("/")[2]
        for one in schema.values():
            yield from _references(one)
    elif isinstance(schema, list):
        for one in schema:
            yield from _references(one)


def _kind(schema: Schema) -> str:
    """How the type of a field is written."""
    if references := list(_references({key: schema[key] for key in ("$ref", "allOf") if key in schema})):
        name = _short(references[0])
        return SCALARS.get(name, name)
    if "enum" in schema:
        return "=" + "|".join(one for one in schema["enum"] if one)
    if schema["type"] == "array":
        return f"[]{_kind(schema['items'])}"
    if schema["type"] == "object" and "additionalProperties" in schema:
        return f"{{}}{_kind(schema['additionalProperties'])}"
    return str(schema.get("format", "integer") if schema["type"] == "integer" else schema["type"])


def described(cluster: Cluster) -> str:
    """What the file should hold, as the cluster's API server says it. The version is that which it was built from: it
    does not know its own."""
    built = re.search(r"k8s\.io/kubernetes v(\d+\.\d+)", (MODULES / "kubernetes" / "go.mod").read_text())
    assert built is not None
    return compact(cluster.ask("GET", DESCRIPTION), built[1])


def main() -> None:
    """Writes the file, from the cluster that is lent to this program."""
    folder = Path(os.environ["BLUEGREEN_CLUSTER"])
    kubernetes_types.FILE.write_text(described(Cluster(folder, Network(folder / "network"))))


if __name__ == "__main__":
    main()
