"""A Hypothesis strategy for manifests with exactly one error, for testing the manifest reader."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import yaml
from hypothesis import strategies as st

from bluegreen.core.spec import JSON, Rollout
from bluegreen.testing.strategies import rollouts
from bluegreen.testing.strategies.invalid import NearValid, Place
from bluegreen.testing.strategies.policies import LAYERS
from tests.testing.strategies.manifests import documents


def near_valid_manifests() -> st.SearchStrategy[NearValid[str]]:
    """Return a strategy for rollout manifests in YAML in which one field is misspelt, has the wrong type or is missing.

    @given(near_valid_manifests())
    def test_the_error_names_the_field(broken: NearValid[str]) -> None:
        with pytest.raises(ManifestError) as refused:
            load(broken.thing)
        assert any(broken.named_in(problem) for problem in refused.value.problems), broken.what
    """
    return rollouts(gates=()).flatmap(_near_valid)


def _near_valid(rollout: Rollout) -> st.SearchStrategy[NearValid[str]]:
    valid = documents(rollout)
    mutations = [(number, *mutation) for number, document in enumerate(valid) for mutation in _mutations(document)]
    return st.sampled_from(mutations).map(lambda mutation: _mutated_manifest(valid, *mutation))


_REQUIRED: Final = (
    ("spec", "strategy", "blueGreen", "activeService"),
    ("spec", "strategy"),
    ("spec", "template"),
    ("spec", "selector"),
    ("spec", "rolloutRef"),
    ("metadata", "name"),
)
_FREE_FORM: Final = (
    "template",
    "selector",
    "provider",
    "probe",
    "env",
    "headers",
    "previewHeaders",
    "body",
    "listen",
    "hosts",
    "antiAffinity",
    "activeMetadata",
    "previewMetadata",
)
"""Manifest fields into which no error is injected, because their keys are free-form or are validated separately.

A router's options are left alone for the same reason.
"""
_ADAPTERS: Final = {router.kind for router in LAYERS} - {"service"}
"""Router kinds that the generator never misspells, because the misspelt name could be that of an installed plugin."""


def _mutations(document: dict[str, JSON]) -> Iterator[tuple[str, Place]]:
    """Yield (kind of error, field path) for each error that can be injected into this manifest document.

    A field can be removed, misspelt, or given a value of the wrong type.
    """
    required = _REQUIRED if document["kind"] != "Service" else (("metadata", "name"),)
    yield from (("missing", place) for place in required if _at(document, place) is not None)
    for place in _fields(document.get("spec"), ("spec",)):
        if place[-3:-2] != ("routers",) or place[-1] not in _ADAPTERS:
            yield "misspelt", place
        yield "of the wrong kind", place


def _fields(value: JSON, place: Place) -> Iterator[Place]:
    """Yield the path of every schema-defined field nested in `value`, the part of a manifest at the path `place`.

    Free-form content, whose keys the user chooses, is skipped.
    """
    if isinstance(value, dict):
        for key, child in value.items():
            if key not in _FREE_FORM and place[-2:-1] != ("metrics",):
                yield (*place, key)
                if place[-2:-1] != ("routers",):
                    yield from _fields(child, (*place, key))
    elif isinstance(value, list):
        for index, child in enumerate(value):
            yield from _fields(child, (*place, index))


def _at(value: JSON, place: Place) -> JSON:
    for part in place:
        value = value.get(part) if isinstance(value, dict) else None
    return value


def _mutated_manifest(valid: list[dict[str, JSON]], number: int, mutation: str, place: Place) -> NearValid[str]:
    changed = [_mutate(item, mutation, place) if index == number else item for index, item in enumerate(valid)]
    where = place if mutation != "misspelt" else (*place[:-1], f"{place[-1]}x")
    return NearValid(where, f"{mutation}: {'.'.join(map(str, place))}", yaml.safe_dump_all(changed, sort_keys=False))


def _mutate(value: JSON, mutation: str, place: Place) -> JSON:
    first, *rest = place
    if rest:
        if isinstance(value, list):
            return [
                _mutate(item, mutation, tuple(rest)) if index == first else item for index, item in enumerate(value)
            ]
        return {key: _mutate(item, mutation, tuple(rest)) if key == first else item for key, item in value.items()}
    if mutation == "missing":
        return {key: item for key, item in value.items() if key != first}
    if mutation == "misspelt":
        return {f"{key}x" if key == first else key: item for key, item in value.items()}
    return {key: _of_another_kind(item) if key == first else item for key, item in value.items()}


def _of_another_kind(value: JSON) -> JSON:
    return "neither a list nor an object" if isinstance(value, dict | list) else {"not": ["at", "all"]}
