"""Minimize a failing soak test scenario, by removing everything that is not needed to reproduce the failure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from attrs import evolve

from bluegreen.engine.driver import POLL_SETTLED_S
from bluegreen.testing.simulator import Faults
from bluegreen.testing.simulator.fault_validation import MisfitFaults, validate_faults
from tests.testing.soak.scenario import SoakFailure, SoakScenario, play_and_check

TRIES_MAX: Final = 200
"""The maximum number of candidate scenarios that are simulated while shrinking."""


def shrink(scenario: SoakScenario, found: SoakFailure) -> tuple[SoakScenario, SoakFailure]:
    """Minimize a failing soak scenario, and return the smaller scenario together with its failure.

    `found` is the original failure. The smaller scenario violates the same invariant. The search removes one part at a
    time, such as a fault or an analysis, until nothing more can be removed or `TRIES_MAX` candidates have been tried.
    """
    candidates = _smaller(scenario)
    tries = 0
    while (candidate := next(candidates, None)) is not None and tries < TRIES_MAX:
        try:
            validate_faults(candidate.faults, candidate.rollout, candidate.world)
        except MisfitFaults:  # a fault names the removed part, and that error would pass for the engine's exception
            continue
        tries += 1
        failure = play_and_check(candidate)[1]
        if failure is not None and failure.invariant == found.invariant:
            scenario = candidate
            found = failure
            candidates = _smaller(candidate)
    return scenario, found


def _smaller(scenario: SoakScenario) -> Iterator[SoakScenario]:
    """Yield simpler variants of a soak test scenario.

    Each variant removes one thing, such as a fault, a release or an analysis, or resets one setting to its default.
    """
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
