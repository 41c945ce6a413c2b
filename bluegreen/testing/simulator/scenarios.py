"""Named scenarios for the command line, such as `bad-after-2m`, `never-ready`, `no-data` and `crash+bad-after-2m`."""

from __future__ import annotations

import re
from collections.abc import Callable
from difflib import get_close_matches
from random import Random
from typing import Any, Final

from attrs import evolve, frozen

from bluegreen.backends.memory import NEVER
from bluegreen.core.spec import Rollout
from bluegreen.core.units import total_s
from bluegreen.errors import CommandError
from bluegreen.testing.simulator.faults import (
    Ask,
    Crash,
    Faults,
    Happening,
    Partition,
    PodsFail,
    PointElsewhere,
    Refuse,
    Stall,
    Twin,
)
from bluegreen.testing.simulator.metric_series import Silence, flapping, ramp, steady, step
from bluegreen.testing.simulator.world_spec import Build, LayerBehaviour, SimulatedWorld

NEXT: Final = "next"
"""The name of the new application version that every scenario releases."""


class UnknownScenario(CommandError):
    """The scenario name is unknown. The message suggests a close match or lists the valid names."""


@frozen
class ScenarioDraft:
    """A simulation scenario that is being assembled from a name such as `crash+no-data`, one part at a time."""

    rollout: Rollout
    build: Build
    world: SimulatedWorld
    faults: tuple[Happening, ...]
    random: Random

    def with_build(self, **build: Any) -> ScenarioDraft:
        """Return a copy of the scenario in which the new revision behaves differently.

        Each keyword argument sets a field of `Build`, the simulated application's behaviour, as in `hooks_fail=True`.
        """
        return evolve(self, build=evolve(self.build, **build))

    def with_faults(self, *happenings: Happening) -> ScenarioDraft:
        """Return a copy with these faults added."""
        return evolve(self, faults=(*self.faults, *happenings))

    @property
    def layer(self) -> str:
        """The name of a randomly chosen router."""
        return self.random.choice([router.name for router in self.rollout.policy.routers])

    def moment_s(self) -> float:
        """Return a random time for a fault, from 0 to 300 seconds after the release starts."""
        return round(self.random.uniform(0, 300), 1)


Change = Callable[[ScenarioDraft, float], ScenarioDraft]


def _crash(draft: ScenarioDraft, at_s: float) -> ScenarioDraft:
    return draft.with_faults(Crash(at_s, back_after_s=60))


def _slow(draft: ScenarioDraft, seconds: float) -> ScenarioDraft:
    layers = {router.name: LayerBehaviour(converge_after_s=seconds) for router in draft.rollout.policy.routers}
    return evolve(draft, world=evolve(draft.world, layers=layers))


def _pods_fail(draft: ScenarioDraft, build: str) -> ScenarioDraft:
    return draft.with_faults(PodsFail(draft.moment_s(), build, 99, 60))


def _random(draft: ScenarioDraft) -> ScenarioDraft:
    """Give the new application version a random behaviour, such as bad metrics, and add up to four random faults."""
    random = draft.random
    kind = random.choice(["good", "bad", "bad-after-TIME", "no-data", "never-ready", "dies-after-TIME", "nan"])
    draft = SCENARIOS[kind][1](draft, float(random.choice([1, 10, 30, 120, 600])))
    calls = ["point", "prepare", "observe", "save", "ensure", "retire"]
    for _ in range(random.randint(0, 4)):
        at_s = draft.moment_s()
        call = random.choice(calls)
        happenings: list[Happening] = [
            Crash(at_s, before=call),
            Crash(at_s, after=call),
            Refuse(at_s, call),
            Stall(at_s, call, 120),
            Twin(at_s),
            Partition(at_s, f"layer {draft.layer}", 300),
            PodsFail(at_s, random.choice([NEXT, "stable"]), 1, 60),
            PointElsewhere(at_s, draft.layer, random.choice([NEXT, "stable", "nothing"])),
            Ask(at_s, random.choice(["abort", "promote", "promote-full", "retry"])),
        ]
        draft = draft.with_faults(random.choice(happenings))
    return draft


SCENARIOS: Final[dict[str, tuple[str, Change]]] = {
    "good": ("the new revision is good", lambda draft, _: draft),
    "bad": ("metrics are bad from the start", lambda draft, _: draft.with_build(metrics=steady(1.0))),
    "bad-after-TIME": (
        "metrics turn bad after TIME of live traffic",
        lambda draft, s: draft.with_build(live_metrics=step(s)),
    ),
    "worse-for-TIME": (
        "metrics degrade steadily under live traffic and are bad after TIME",
        lambda draft, s: draft.with_build(live_metrics=ramp(0, s)),
    ),
    "flapping-TIME": (
        "metrics alternate between good and bad, with a period of TIME",
        lambda draft, s: draft.with_build(metrics=flapping(s)),
    ),
    "no-data": ("metric queries return no data", lambda draft, _: draft.with_build(metrics=steady(Silence.NO_DATA))),
    "nan": ("metrics are NaN", lambda draft, _: draft.with_build(metrics=steady(Silence.NAN))),
    "metrics-down": ("all metric providers are down", lambda draft, _: draft.with_build(metrics=steady(Silence.ERROR))),
    "never-ready": ("replicas never become ready", lambda draft, _: draft.with_build(ready_after_s=NEVER)),
    "cannot-start": (
        "replicas exit before they are ready, and the revision soon reports that it cannot start",
        lambda draft, _: draft.with_build(ready_after_s=NEVER, gives_up_after_s=10.0),
    ),
    "ready-after-TIME": ("replicas take TIME to become ready", lambda draft, s: draft.with_build(ready_after_s=s)),
    "dies-after-TIME": ("replicas die TIME after becoming ready", lambda draft, s: draft.with_build(dies_after_s=s)),
    "hooks-fail": ("every hook fails", lambda draft, _: draft.with_build(hooks_fail=True)),
    "nobody": (
        "no operator ever promotes the new revision",
        lambda draft, _: evolve(draft, world=evolve(draft.world, promotes_after_s=None)),
    ),
    "abort-after-TIME": (
        "an operator aborts the release after TIME",
        lambda draft, s: draft.with_faults(Ask(s, "abort")),
    ),
    "promote-full-after-TIME": (
        "an operator skips all gates (promote --full) after TIME",
        lambda draft, s: draft.with_faults(Ask(s, "promote-full")),
    ),
    "crash": (
        "the engine crashes at a random time and restarts a minute later",
        lambda draft, _: _crash(draft, draft.moment_s()),
    ),
    "crash-after-TIME": ("the engine crashes after TIME and restarts a minute later", _crash),
    "twin": ("a second engine runs the same rollout", lambda draft, _: draft.with_faults(Twin(draft.moment_s()))),
    "blind": (
        "one router is unreachable for ten minutes",
        lambda draft, _: draft.with_faults(Partition(draft.moment_s(), f"layer {draft.layer}", 600)),
    ),
    "slow-TIME": ("routers take TIME to propagate a change", _slow),
    "pods-fail": ("all replicas of the new revision fail for a minute", lambda draft, _: _pods_fail(draft, NEXT)),
    "stable-fails": (
        "all replicas of the stable revision fail for a minute",
        lambda draft, _: _pods_fail(draft, "stable"),
    ),
    "outsider": (
        "another process switches a router back to the stable revision",
        lambda draft, _: draft.with_faults(PointElsewhere(draft.moment_s(), draft.layer, "stable")),
    ),
    "random": (
        "the new revision is randomly good or bad, and up to four random faults occur",
        lambda draft, _: _random(draft),
    ),
}
"""The description of each scenario and the function that applies it, by name. TIME is a duration such as `90s`."""


def scenario(name: str, rollout: Rollout, seed: int = 0) -> tuple[SimulatedWorld, Faults]:
    """Return the simulated environment and the faults for a scenario name, such as `no-data` or `crash+no-data`.

    The seed determines what the name leaves open: how long replicas take to start, when an operator promotes, and when
    faults occur. Raises `UnknownScenario`.
    """
    random = Random(seed)
    build = Build(NEXT, ready_after_s=round(random.uniform(5, 30), 1))
    world = SimulatedWorld.of(rollout, promotes_after_s=round(random.uniform(20, 120), 1))
    draft = ScenarioDraft(rollout, build, evolve(world, stable=Build("stable", ready_after_s=5)), (), random)
    for part in name.split("+"):
        draft = _apply_part(draft, part.strip())
    return evolve(draft.world, releases=SimulatedWorld.of(rollout, draft.build).releases), Faults(draft.faults)


def _apply_part(draft: ScenarioDraft, part: str) -> ScenarioDraft:
    if part in SCENARIOS:
        return SCENARIOS[part][1](draft, 0.0)
    kind, _, time = part.rpartition("-")
    seconds = seconds_of(time)
    if seconds is not None and f"{kind}-TIME" in SCENARIOS:
        return SCENARIOS[f"{kind}-TIME"][1](draft, seconds)
    matches = get_close_matches(part, SCENARIOS, 1, 0.5)
    hint = f"did you mean {matches[0]}?" if matches else f"choose from: {', '.join(SCENARIOS)}"
    raise UnknownScenario(f"unknown scenario {part!r}; {hint} (TIME is a duration such as 90s, 2m or 1h)")


def seconds_of(text: str) -> float | None:
    """Parse a duration such as `90s`, `2m`, `1.5h` or `1d` into seconds. Return None if it is invalid."""
    return total_s(text) if re.fullmatch(r"\d+(?:\.\d+)?[smhd]", text) else None
