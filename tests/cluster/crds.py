"""The definitions of kinds that users' clusters have, as the modules of Istio, the Gateway API and Argo ship them."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

import yaml

from tests.cluster.cache import kept, once
from tests.cluster.programs import MODULES, go

SHIPPED: Final[Mapping[str, Mapping[str, str]]] = {
    "istiod": {
        "istio.io/api": "kubernetes/customresourcedefinitions.gen.yaml",
        "sigs.k8s.io/gateway-api": "config/crd/standard/*.yaml",
    },
    "argo": {"github.com/argoproj/argo-rollouts": "manifests/crds/*-crd.yaml"},
}
"""Where they lie, by the module of ours that says in which version."""


def build(module: str) -> Path:
    """The folder with a module's definitions, which are fetched if they are not there yet."""
    return once(kept(f"{module}-crds", MODULES / module, Path(__file__)), lambda folder: _fetch(module, folder))


def definitions(module: str) -> Iterator[str]:
    """Each definition, as JSON: to read YAML would take the API server seconds."""
    return (path.read_text() for path in sorted(build(module).iterdir()))


def _fetch(module: str, folder: Path) -> None:
    for source, pattern in SHIPPED[module].items():
        root = Path(json.loads(go("mod", "download", "-json", source, module=module))["Dir"])
        for path in root.glob(pattern):
            for one in yaml.load_all(path.read_text(), getattr(yaml, "CSafeLoader", yaml.SafeLoader)):
                if one["kind"] == "CustomResourceDefinition":
                    (folder / f"{one['metadata']['name']}.json").write_text(json.dumps(one))
