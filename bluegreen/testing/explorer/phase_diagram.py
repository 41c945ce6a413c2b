"""The phase diagram of the docs, drawn from what a few small searches saw."""

from __future__ import annotations

import importlib
import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy, RouterSpec
from bluegreen.testing.explorer.bounds import FAULTS, Scope
from bluegreen.testing.explorer.coverage import PHASES, PhaseChange
from bluegreen.testing.explorer.search import Search

BEGIN = "<!-- the phase diagram, generated: begin -->"
END = "<!-- the phase diagram, generated: end -->"
SCENES: Final[Mapping[str, tuple[Mapping[str, Any], Mapping[str, Any]]]] = {
    "nothing there yet": ({}, {"templates": (), "commands": ("abort",)}),
    "aborted and retried": ({}, {"commands": ("abort", "retry")}),
    "aborted and promoted fully": ({}, {"commands": ("abort", "promote-full")}),
    "pods fail": ({}, {"commands": ("abort",), "pod_failures": 1}),
    "undone": ({}, {"commands": ("undo",)}),
    "a person has to promote": (
        {"auto_promotion_enabled": False},
        {"commands": ("promote", "abort"), "pod_failures": 1},
    ),
    "a newer template": (
        {"auto_promotion_enabled": False},
        {"commands": ("promote", "apply"), "templates": ("v2", "v3")},
    ),
    "a newer template, with no gate": ({}, {"commands": ("apply",), "templates": ("v2", "v3")}),
    "something cannot be looked at": ({}, {"blind": 1}),
}
"""What each search is about: fields of the strategy, and the bounds. One engine is enough."""


def documented_phase_changes() -> dict[PhaseChange, str]:
    """The changes that `bluegreen.core.decide` lists, and in words when each happens."""
    text = importlib.import_module("bluegreen.core.decide").__doc__ or ""
    phase = "|".join(PHASES)
    return {(one, other): words for one, other, words in re.findall(rf"^    ({phase}) -> ({phase}) +(.+)$", text, re.M)}


def observed_phase_changes(scenes: Iterable[str] = SCENES) -> set[PhaseChange]:
    """The changes that the searches of these scenes saw. Raises `AssertionError` when one of them finds harm."""
    changes: set[PhaseChange] = set()
    for scene in scenes:
        fields, bounds = SCENES[scene]
        all_bounds: dict[str, Any] = {**dict.fromkeys(FAULTS, 0), "engines": 1, **bounds}
        found = Search(Scope(_rollout(**fields), **all_bounds)).run()
        assert found.violation is None, found.violation.script()
        changes |= found.ways
    return changes


def mermaid(changes: Iterable[PhaseChange]) -> str:
    """The changes as a Mermaid diagram."""
    listed = documented_phase_changes()
    order = sorted(changes, key=lambda one: (PHASES.index(one[0]), PHASES.index(one[1])))
    words = [listed.get(one, "not listed").replace(": ", ", ") for one in order]  # a colon begins the words
    lines = [f"    {one} --> {other}: {when}" for (one, other), when in zip(order, words, strict=True)]
    return "\n".join(["```mermaid", "stateDiagram-v2", "    [*] --> Progressing", *lines, "```"])


def update_diagram(page: str, changes: Iterable[PhaseChange] | None = None) -> str:
    """The page with a new diagram between its two markers: of these changes, or of those that the searches see."""
    before, begin, rest = page.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not begin or not end:
        raise ValueError(f"the page has no place for the diagram: {BEGIN} and {END}")
    return f"{before}{BEGIN}\n{mermaid(observed_phase_changes() if changes is None else changes)}\n{END}{after}"


def _rollout(**fields: Any) -> Rollout:
    strategy = BlueGreen(active_service="shop", **fields)
    policy = RolloutPolicy((RouterSpec(name="edge"),), layer_deadline_seconds=60, settle_seconds=0, drain_min_seconds=0)
    return Rollout("shop", strategy, progress_deadline_seconds=60, policy=policy)
