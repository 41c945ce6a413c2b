"""Shrinks a failing scenario: leaves out whatever can be left out while the same invariant is still broken."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from attrs import evolve

from bluegreen.engine.driver import POLL_SETTLED_S
from bluegreen.testing.simulator import Faults
from bluegreen.testing.soak.scenario import SoakFailure, SoakScenario, play_and_check

TRIES_MAX: Final = 200
"""So many scenarios are played at most."""


def shrink(scenario: SoakScenario, found: SoakFailure) -> tuple[SoakScenario, SoakFailure]:
    """A scenario that breaks the same invariant with as little as possible, and how it does.

    Greedy: one thing is left out at a time, for as long as something can be.
    """
    candidates = _smaller(scenario)
    tries = 0
    while (less := next(candidates, None)) is not None and tries < TRIES_MAX:
        tries += 1
        broken = play_and_check(less)[1]
        if broken is not None and broken.invariant == found.invariant:
            scenario = less
            found = broken
            candidates = _smaller(less)
    return scenario, found


def _smaller(scenario: SoakScenario) -> Iterator[SoakScenario]:
    """Every scenario with one thing less in it."""
    rollout = scenario.rollout
    world = scenario.world
    happenings = scenario.faults.happenings
    for at in reversed(range(len(happenings))):
        yield evolve(scenario, faults=Faults(happenings[:at] + happenings[at + 1 :]))
    for at in reversed(range(1, len(world.releases))):
        yield evolve(scenario, world=evolve(world, releases=world.releases[:at] + world.releases[at + 1 :]))
    if rollout.policy.hooks:
        yield evolve(scenario, rollout=evolve(rollout, policy=evolve(rollout.policy, hooks=())))
    if rollout.gates:
        yield evolve(scenario, rollout=evolve(rollout, gates=()))
    strategy = rollout.strategy
    if strategy.pre_promotion_analysis:
        yield evolve(scenario, rollout=evolve(rollout, strategy=evolve(strategy, pre_promotion_analysis=None)))
    if strategy.post_promotion_analysis:
        yield evolve(scenario, rollout=evolve(rollout, strategy=evolve(strategy, post_promotion_analysis=None)))
    for name in world.layers:
        manners = {other: one for other, one in world.layers.items() if other != name}
        yield evolve(scenario, world=evolve(world, layers=manners))
    if scenario.unhurried:
        yield evolve(scenario, unhurried=False)
    if scenario.polls_s != POLL_SETTLED_S:
        yield evolve(scenario, polls_s=POLL_SETTLED_S)
