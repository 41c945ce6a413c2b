"""Lint rules for a RolloutPolicy that is separate from its Rollout."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings


def unversioned(context: Surroundings) -> Iterator[Hit]:
    """Find a policy that a release must not start without, if the Rollout does not wait for it."""
    for policy in context.beside("RolloutPolicy"):
        name = policy.at("spec", "rolloutRef", "name")
        fields = [key for key in ("hooks", "gates", "approvals", "after", "windows") if policy.at("spec", key).value]
        if fields and name.text == context.rollout.name and context.rollout.policy_version is None:
            yield Hit(name, {"fields": ", ".join(fields)})
