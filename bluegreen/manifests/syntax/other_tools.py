"""Tells the files of other tools, which lie beside manifests in a folder, from manifests that are broken."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path

from bluegreen.core.spec import JSON
from bluegreen.manifests.syntax.nodes import MapNode, Node, ScalarNode, documents, scalar_at
from bluegreen.manifests.syntax.problems import ProblemList
from bluegreen.manifests.syntax.source import Source
from bluegreen.manifests.syntax.values import DocumentReader

_KUSTOMIZE = "kustomize.config.k8s.io/"
_FILES = (
    ("kustomize", re.compile(r"kustomization\.ya?ml"), "kustomize build"),
    ("Helm", re.compile(r"(chart|values([-._].*)?)\.(ya?ml|json)"), "helm template"),
)
"""Tools that make manifests: whose files have which names, and how to see what is made of them."""
_PATCHES = ("patches", "patchesStrategicMerge", "patchesJson6902", "configurations")
_KUSTOMIZATION_MAX = 2**20
_OURS = {"apiversion", "kind", "metadata", "spec"}
"""What a manifest has of these, however much of it is misspelt, no file of another tool has."""


def other_tool(source: Source, roots: Sequence[Node], *, broken: bool) -> tuple[str, str] | None:
    """Message and remedy for a file that was found in a folder, and is another tool's; None for a manifest.

    `broken`: it could not be read to its end.
    """
    heads = [(scalar_at(one, "apiVersion"), scalar_at(one, "kind")) for one in roots if isinstance(one, MapNode)]
    if any(version and kind and not version.startswith(_KUSTOMIZE) for version, kind in heads):
        return None
    path = Path(source.name)
    for tool, name, command in _FILES:
        if name.fullmatch(path.name.lower()):
            remedy = f"to read what it makes: {command} {path.parent} | bluegreen lint -f -"
            return f"skipped: it is a file of {tool}", remedy
    ours = any(_keys(one) & _OURS for one in roots) or (broken and re.search("apiVersion|kind", source.text))
    return None if ours or not (roots or broken) else ("skipped: no Kubernetes object is in it", "")


def kustomize_patches(folder: Path) -> set[str]:
    """The names of the files in a folder that its kustomization takes for patches: they are no whole objects."""
    found = list[JSON]()
    for path in filter(Path.is_file, (folder / name for name in ("kustomization.yaml", "kustomization.yml"))):
        with path.open(encoding="utf-8", errors="replace") as file:
            source = Source(str(path), file.read(_KUSTOMIZATION_MAX))
        reader = DocumentReader(source, ProblemList())
        for root in documents(source, ProblemList()):
            if isinstance(root, MapNode) and (document := reader.document(root)):
                found += [one for key in _PATCHES for one in document.value.get(key) or ()]
    paths = [one.get("path") if isinstance(one, dict) else one for one in found]
    return {os.path.normpath(one) for one in paths if isinstance(one, str) and "\n" not in one}


def _keys(node: Node) -> set[str]:
    pairs = node.pairs if isinstance(node, MapNode) else ()
    return {key.word.lower() for key, _ in pairs if isinstance(key, ScalarNode)}
