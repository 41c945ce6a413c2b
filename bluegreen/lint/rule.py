"""One row of the table of rules, and what it finds."""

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
    """A place that a rule warns of, with the words for the rule's message and remedy."""

    at: Part
    words: Mapping[str, object] = field(factory=dict[str, object])


Check: TypeAlias = Callable[[Surroundings], Iterator[Hit]]


@frozen
class Rule:
    """Something that is legal, and well known to go wrong.

    `name` is stable: people allow a rule by it. `reads` says what it looks at, for people. `message` and `remedy` have
    `{words}` that its hits fill in. `check` finds the hits; None: whoever reads manifests, or runs the rollout, reports
    it by its name. `everywhere`: it holds on one machine, too.
    """

    name: str
    reads: str
    message: str
    remedy: str
    check: Check | None = None
    everywhere: bool = False


@frozen(eq=False)
class Finding:
    """A warning, and the object that it is about, as that was given; None is the rollout itself."""

    problem: Problem
    owner: Mapping[str, JSON] | None = None
