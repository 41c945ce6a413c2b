"""Generate a random soak scenario from a seed. A seed gives the same scenario on every machine."""

from __future__ import annotations

from copy import copy
from random import Random
from typing import Any, Final

from bluegreen.backends.memory import NEVER
from bluegreen.core.gates import ClockGate, Gate, ManualGate
from bluegreen.core.spec import (
    Analysis,
    BlueGreen,
    Comparison,
    Direction,
    Hook,
    HookPoint,
    Metric,
    Rollout,
    RolloutPolicy,
    RouterSpec,
)
from bluegreen.engine.driver import POLL_SETTLED_S
from bluegreen.testing import parameter_space as space
from bluegreen.testing.simulator import (
    Ask,
    Build,
    Faults,
    Happening,
    LayerBehaviour,
    Piece,
    ScheduledRelease,
    Series,
    Silence,
    SimulatedWorld,
)
from bluegreen.testing.simulator.metric_series import BAD, flapping, ramp, spike, steady, step
from tests.testing.soak.scenario import SoakScenario

LAYERS: Final = (RouterSpec("service", "edge"), RouterSpec("istio", "mesh"), RouterSpec("haproxy", "haproxy"))
POLLS_S: Final = (POLL_SETTLED_S, 60.0, 300.0, 300.0, 300.0, 300.0)
_TEMPLATE: Final = {"spec": {"containers": [{"name": "shop", "image": "shop:stable"}]}}
_SINGLE_CONDITIONS: Final = (("result >= 0.95", ""), ("", "result < 0.95"), ("result >= 0.95", "result < 0.5"))
_COMPARISON_CONDITIONS: Final = (
    ("result.preview <= result.active * 1.2", ""),
    ("", "result.preview > result.active * 2.0"),
)

_ENGINE_FAULTS: Final = ("crashes", "crashes", "twins", "stalls", "losses", "stale_looks", "repeats", "commands")
_WORLD_FAULTS: Final = (
    *("partitions", "refusals", "pod_failures", "slow_layers"),
    *("outsiders", "outsiders", "deletions", "commands"),
)
_CLUSTER_FAULTS: Final = ("quotas", "record_losses", "record_losses", "deletions", "slow_writes", "commands")
_CAPACITY_FAULTS: Final = ("quotas", "quotas", "scale_ups", "scale_ups", "pod_failures", "commands")
_INCIDENT_FAULTS: Final = ("rollbacks", "rollbacks", "rollbacks", "rollbacks", "pod_failures", "crashes", "commands")
_ALL_FAULTS: Final = (*_ENGINE_FAULTS, *_WORLD_FAULTS, *_CLUSTER_FAULTS, "partitions", "pod_failures", "commands")
_FAULT_MIXES: Final = (
    *(_ALL_FAULTS, _ALL_FAULTS, _ALL_FAULTS, _ENGINE_FAULTS, _WORLD_FAULTS),
    *(_CLUSTER_FAULTS, _CAPACITY_FAULTS, _INCIDENT_FAULTS, ("commands",)),
)
_FAULT_GAPS_S: Final = (0.0, 0.0, 0.1, 0.5, 1.0, 2.0, 6.0, 15.0, 35.0, 70.0, 300.0)
"""The possible gaps between consecutive faults, in seconds. Many are tiny, so that faults come in bursts."""


def draw_scenario(seed: int) -> SoakScenario:
    """Generate the soak test scenario for a random seed: a rollout, a simulated environment, and up to 12 faults.

    Every rollout field that affects the engine's decisions is randomized.
    """
    rng = Random(seed)
    rollout = _rollout(rng)
    world = _world(rng, rollout)
    faults = _faults(rng, rollout)
    return SoakScenario(rollout, world, faults, _once_in(rng, 3), rng.choice(POLLS_S))


def _fields(rng: Random, values: space.Choices) -> dict[str, Any]:
    return {name: rng.choice(choices) for name, choices in values.items()}


def _once_in(rng: Random, times: int) -> bool:
    return rng.randrange(times) == 0


def _seconds(rng: Random, max_s: int) -> float:
    return rng.randint(0, max_s * 10) / 10


# Rollouts. Two or three routers are drawn more often than one.


def _rollout(rng: Random) -> Rollout:
    strategy = _fields(rng, space.BLUE_GREEN)
    rollout_fields = _fields(rng, space.ROLLOUT)
    for name in ("pre_promotion_analysis", "post_promotion_analysis"):
        strategy[name] = _analysis(rng) if _once_in(rng, 3) else None
    rollout_fields["revision_history_limit"] = max(
        rollout_fields["revision_history_limit"], strategy["scale_down_delay_revision_limit"] or 0
    )
    return Rollout(
        "shop", BlueGreen("shop", **strategy), _TEMPLATE, policy=_policy(rng), gates=_gates(rng), **rollout_fields
    )


def _policy(rng: Random) -> RolloutPolicy:
    points = rng.sample(list(HookPoint), rng.choice((0, 0, 0, 1, 2)))
    hooks = tuple(_hook(rng, point) for point in points)
    return RolloutPolicy(LAYERS[: rng.choice((1, 2, 2, 3))], hooks=hooks, **_fields(rng, space.POLICY))


def _hook(rng: Random, point: HookPoint) -> Hook:
    choices = dict(space.hook(point))
    # A separate generator keeps the rest of each seed's scenario, on which the seeded searches depend.
    always = Random(copy(rng).random()).choice(choices.pop("always"))
    return Hook("migrate", point, "command", {"argv": ["migrate"]}, always=always, **_fields(rng, choices))


def _gates(rng: Random) -> tuple[Gate, ...]:
    gates = (
        ManualGate(**_fields(rng, space.MANUAL_GATE)),
        ClockGate(**_fields(rng, space.CLOCK_GATE)),
    )
    return rng.choice((gates, gates[:1], gates[1:])) if _once_in(rng, 4) else ()


def _analysis(rng: Random) -> Analysis:
    return Analysis(tuple(_metric(rng, name) for name in ("errors", "latency")[: rng.choice((1, 1, 2))]))


def _metric(rng: Random, name: str) -> Metric:
    count = rng.choice((None, 1, 2, 3, 5))
    streak = rng.choice((0, 0, 0, min(count or 1, 2)))
    both = _once_in(rng, 3)
    comparison = None
    success, failure = rng.choice(_COMPARISON_CONDITIONS if both else _SINGLE_CONDITIONS)
    if both and _once_in(rng, 2):
        success = ""
        failure = ""
        comparison = Comparison(rng.choice(tuple(Direction)), rng.choice((0.25, 0.0)), rng.choice((0.98, 0.5)))
    return Metric(
        name,
        "prometheus",
        {"query": "errors", **({"revision": "{{revision}}"} if both else {})},
        success,
        failure,
        comparison=comparison,
        count=count,
        consecutive_success_limit=streak,
        **_fields(rng, space.metric(count or 1, streak)),
    )


# Worlds. One to three builds are released, sometimes overlapping, and half of them are bad.


def _world(rng: Random, rollout: Rollout) -> SimulatedWorld:
    at_s = 0.0
    releases = list[ScheduledRelease]()
    for name in ("next", "later", "latest")[: rng.choice((1, 1, 2, 2, 3))]:
        releases.append(ScheduledRelease(_build(rng, name), round(at_s, 1)))
        at_s += rng.choice((0.0, 1.0, 5.0, 30.0, 120.0, 600.0)) + _seconds(rng, 30)
    names = [router.name for router in rollout.policy.routers]
    behaviour = {"converge_after_s": (0.0, 1.5, 4.0), "drains_after_s": (0.0, 3.0, 20.0), "probed": (True, False)}
    return SimulatedWorld(
        rollout.template,
        tuple(releases),
        stable=Build("stable", rng.choice((1.0, 0.0, 5.0))),
        layers={
            name: LayerBehaviour(**_fields(rng, behaviour)) for name in rng.sample(names, rng.randint(0, len(names)))
        },
        promotes_after_s=rng.choice((60.0, 5.0, 0.0, 600.0, None)),
        measure_s=rng.choice((0.5, 0.0, 3.0)),
        hook_s=rng.choice((1.0, 0.0, 3.0)),
    )


def _build(rng: Random, name: str) -> Build:
    at_s = _seconds(rng, 60)
    duration_s = 10 + _seconds(rng, 50)
    bad: tuple[dict[str, Any], ...] = (
        {"ready_after_s": NEVER},
        {"ready_after_s": NEVER, "gives_up_after_s": 1 + at_s},
        {"dies_after_s": 1 + at_s},
        {"dies_after_s": 1 + at_s, "restarts": True},
        {"metrics": _series(rng)},
        {"live_metrics": _series(rng)},
        {"metrics": Series((Piece(0.0, rng.choice(tuple(Silence))), Piece(1 + at_s, BAD)))},
        {"live_metrics": ramp(at_s, duration_s)},
        {"hooks_fail": True},
        {"hook_s": rng.choice((NEVER, 30.0, 10.0))},
    )
    ready_s = rng.choice((1.0, 0.0, 5.0, 20.0, 100.0))
    good = {"ready_after_s": ready_s, "needs_traffic": _once_in(rng, 10)}
    return Build(name, **{**good, **(rng.choice(bad) if _once_in(rng, 2) else {})})


def _series(rng: Random) -> Series:
    at_s = _seconds(rng, 60)
    duration_s = 10 + _seconds(rng, 50)
    value = rng.choice((BAD, BAD, BAD, 0.5, *Silence))
    return rng.choice(
        (
            steady(value),
            step(at_s, value),
            ramp(at_s, duration_s),
            spike(at_s, duration_s, value),
            flapping(2 * duration_s, value),
        )
    )


def _faults(rng: Random, rollout: Rollout) -> Faults:
    known = space.faults(
        rollout,
        engines=("A", "A", "B"),
        back_after_s=(1.0, 0.0, 5.0, 30.0),
        clocks_s=(0.0, 0.0, -20.0, 20.0, -3600.0, 3600.0),
        twins_clocks_s=(0.0, -0.5, 0.5),
    )
    known = {
        **known,
        "scale_ups": ((Ask, {"what": (f"scale {rollout.replicas + 1}", f"scale {2 * rollout.replicas}")}),),
        "rollbacks": ((Ask, {"what": ("undo", "undo", "undo", "abort", "apply next", "apply later")}),),
    }
    names = rng.choice(_FAULT_MIXES)
    at_s = _seconds(rng, 20)
    happenings = list[Happening]()
    for _ in range(rng.choice((0, 1, 2, 4, 8, 12))):
        kind, fields = rng.choice(known[rng.choice(names)])
        happenings.append(kind(round(at_s, 1), **_fields(rng, fields)))
        at_s += rng.choice(_FAULT_GAPS_S)
    return Faults(tuple(happenings))
