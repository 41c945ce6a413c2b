"""Bounded model checking: a search through every interleaving of engines, faults and people's commands.

    found = explore(rollout, crashes=1, outsiders=1, limit_states=50_000)
    if found.violation:
        print(found.violation.script())

The real `decide` decides; the world around it is a model. Engines look, decide, save and act step by step, in every
order; between any two steps an engine may stall for as long as it likes, or die; a part of the world may be hidden, a
write refused, pods fail, people and outsiders interfere, and time pass to the next moment at which something is due.
Safety: every decision, and every action that lands, is held against the invariants. Liveness: from every world that was
reached, once nothing goes wrong any more, one engine alone must come to rest.

How a state is expanded
    search                   takes the next state of the frontier, breadth first, until a counterexample or the bounds
    successors               gives its successors: transitions of the environment, and of each engine
    engine_transitions       an engine decides and saves, or carries out an action, or crashes
    draft_transitions        with `drafts`, it also decides on a cache that lags
    decisions, safety        calls `decide` once for each different input, and checks what it decides
    state_tables             interns the new states, and says what other engines may have read just before the change
    liveness                 lets one engine go on from each new world without faults

Read `bounds` and `states` first, then these in their order. `canonical_records` says which records are the same to
`decide`; `counterexample` writes the path to a violation as a trace script; `coverage` counts what was met;
`phase_diagram` draws the docs' diagram from it.

What makes it small: a look is not split in two. It is one step, but whenever something changes, each engine that is not
in the middle of acting may have read it just before. That is every order in which the parts of a look can be read.
A record that another engine saved over ends a look, since its save would lose.

A write may be given up by its engine and stay on its way: the engine looks again, or dies, and it lands at any time
after (`given_up` says how often). A save that is refused needs no step: the engine looks anew, and an engine that has
not looked yet is a state of its own already.

What it leaves out: a save that is stored and whose reply is lost, and an action that is dropped for it was not begun in
time (a crash between the two is there); looks at a cache (only with `drafts` or `Guards.caches`); clocks that
jump; layers that have yet to drain; slots that show something foreign; outsiders who edit the preview, add replicas or
delete the record; people who pause, resume, scale or approve; and, of an analysis, all but what it comes to.
Simulations do most of these.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from bluegreen import deprecated_names
from bluegreen.core.spec import Rollout
from bluegreen.testing.explorer.bounds import COMMANDS, Check, Guards, Scope
from bluegreen.testing.explorer.counterexample import Counterexample
from bluegreen.testing.explorer.search import Explored, Search, SearchProgress

__all__ = ["COMMANDS", "Check", "Counterexample", "Explored", "Guards", "Scope", "Search", "SearchProgress", "explore"]

if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)


def explore(
    rollout: Rollout,
    *,
    engines: int = 2,
    crashes: int = 1,
    refusals: int = 1,
    given_up: int = 1,
    blind: int = 1,
    outsiders: int = 1,
    pod_failures: int = 1,
    commands: Iterable[str] = ("abort", "retry"),
    templates: Iterable[str] = ("v2",),
    limit_states: int | None = None,
    seconds: float | None = None,
    **more: Any,
) -> Explored:
    """Searches through all that may happen to this rollout within bounds; `more` are other fields of `Scope`.

    It ends at the first invariant that is broken, by one of the shortest paths; or when there are so many states, or it
    has taken so many seconds. An analysis is one measurement here, which may say yes, no, or nothing. Delays are as the
    rollout has them: few different ones make a small search. Raises `ValueError` for bounds that there are not, and
    when the first template does not even settle in a calm world.
    """
    scope = Scope(
        rollout,
        engines=engines,
        crashes=crashes,
        refusals=refusals,
        given_up=given_up,
        blind=blind,
        outsiders=outsiders,
        pod_failures=pod_failures,
        commands=tuple(commands),
        templates=tuple(templates),
        **more,
    )
    return Search(scope).run(limit_states, seconds)
