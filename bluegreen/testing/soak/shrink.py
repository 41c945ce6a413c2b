"""Shrink a failing soak scenario by removing every part that is not needed to violate the same invariant."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from attrs import evolve

from bluegreen.engine.driver import POLL_SETTLED_S
from bluegreen.testing.simulator import Faults
from bluegreen.testing.soak.scenario import SoakFailure, SoakScenario, play_and_check

TRIES_MAX: Final = 200
"""The maximum number of candidate scenarios that are simulated while shrinking."""


def shrink(scenario: SoakScenario, found: SoakFailure) -> tuple[SoakScenario, SoakFailure]:
    """Return a reduced scenario that violates the same invariant, together with its failure.

    The search is greedy: it removes one part at a time until no more can be removed, or `TRIES_MAX` is reached.
    """
    candidates = _smaller(scenario)
    tries = 0
    while (candidate := next(candidates, None)) is not None and tries < TRIES_MAX:
        tries += 1
        failure = play_and_check(candidate)[1]
        if failure is not None and failure.invariant == found.invariant:
            scenario = candidate
            found = failure
            candidates = _smaller(candidate)
    return scenario, found


def _smaller(scenario: SoakScenario) -> Iterator[SoakScenario]:
    """Yield every variant of the scenario that has one part removed."""
    rollout = scenario.rollout
    world = scenario.world
    happenings = scenario.faults.happenings
    for index in reversed(range(len(happenings))):
        yield evolve(scenario, faults=Faults(happenings[:index] + happenings[index + 1 :]))
    for index in reversed(range(1, len(world.releases))):
        yield evolve(scenario, world=evolve(world, releases=world.releases[:index] + world.releases[index + 1 :]))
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
        remaining = {other: behaviour for other, behaviour in world.layers.items() if other != name}
        yield evolve(scenario, world=evolve(world, layers=remaining))
    if scenario.unhurried:
        yield evolve(scenario, unhurried=False)
    if scenario.polls_s != POLL_SETTLED_S:
        yield evolve(scenario, polls_s=POLL_SETTLED_S)
