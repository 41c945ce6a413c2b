"""The types for lint rules and their results."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import TypeAlias

from attrs import field, frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import Problem
from bluegreen.lint.part import Part
from bluegreen.lint.surroundings import Surroundings


@frozen(eq=False)
class Hit:
    """A field that a lint rule warns about, with the values for the placeholders in the rule's message and remedy."""

    at: Part
    values: Mapping[str, object] = field(factory=dict[str, object])


Check: TypeAlias = Callable[[Surroundings], Iterator[Hit]]


@frozen
class Rule:
    """A lint rule, which warns about a configuration that is valid but known to cause problems.

    - `name`: the stable identifier, which users write to suppress the rule.
    - `reads`: a description of what the rule inspects, for the documentation.
    - `message` and `remedy`: format strings, which each `Hit` fills in.
    - `check`: the function that finds the hits. If None, the manifest reader or a backend reports the rule by name.
    - `everywhere`: whether the rule also applies on a single machine, and not only in a cluster.
    """

    name: str
    reads: str
    message: str
    remedy: str
    check: Check | None = None
    everywhere: bool = False


@frozen(eq=False)
class Finding:
    """A lint warning and the original object that it is about. `owner` is None for the rollout itself."""

    problem: Problem
    owner: Mapping[str, JSON] | None = None
