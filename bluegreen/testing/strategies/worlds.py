"""Hypothesis strategies for simulated environments, healthy and faulty application versions, and metric values."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from attrs import evolve
from hypothesis import strategies as st

from bluegreen.backends.memory import NEVER
from bluegreen.core.spec import HookPoint, Rollout
from bluegreen.testing.simulator.metric_series import BAD, Piece, Series, Silence, flapping, ramp, spike, steady, step
from bluegreen.testing.simulator.world_spec import Build, LayerBehaviour, ScheduledRelease, SimulatedWorld
from bluegreen.testing.strategies.common import as_strategy, first, onsets, seconds

NAMES: Final = ("next", "later", "latest")
"""The names of the application versions that a simulation releases, in order. The initial one is named `stable`."""
BADNESS: Final = (
    "bad from the start",
    "bad after a while",
    "bad when live",
    "worse and worse",
    "flapping",
    "silent, then bad",
    "never ready",
    "cannot start",
    "crash loop",
    "hooks fail",
    "passing",
    "restarting",
)
"""The ways in which a simulated application version can be faulty.

`passing` means a transient problem: the metrics are bad for only some seconds, so a later measurement misses it.
`restarting` means that the replicas crash, come back and crash again. With `crash loop`, they stay down.
"""
LASTING: Final = tuple(kind for kind in BADNESS if kind not in ("passing", "restarting"))
"""The ways in which a simulated version can be faulty without a break: all but `passing` and `restarting`."""


def series(within_s: float = 60.0) -> st.SearchStrategy[Series]:
    """Return a strategy for a metric's values over time: steady, a step, a ramp, a spike, a gap, flapping, or no data.

        @given(series(), st.floats(0, 1e6))
        def test_a_value_is_a_fraction_or_missing(metric: Series, at_s: float) -> None:
            value = metric.at(at_s)
            assert isinstance(value, Silence) or 0 <= value <= 1

    Steps, ramps and spikes start within `within_s` seconds.
    """
    at_s = onsets(within_s)
    duration_s = seconds(max(within_s, 10.0), 10.0)
    values: st.SearchStrategy[Any] = first(BAD, 0.5, *Silence)
    return st.one_of(
        st.builds(steady, first(0.0, BAD, 0.5, *Silence)),
        st.builds(step, at_s, values),
        st.builds(ramp, at_s, duration_s),
        st.builds(spike, at_s, duration_s, values),
        st.builds(flapping, seconds(max(within_s, 20.0), 20.0), values),
    )


def bad_builds(
    name: str = NAMES[0],
    *,
    kinds: Collection[str] = LASTING,
    within_s: float = 60.0,
    ready_after_s: st.SearchStrategy[float] | None = None,
) -> st.SearchStrategy[Build]:
    """Return a Hypothesis strategy for faulty application versions (`Build` objects) to release in a simulation.

    `kinds` selects the failure modes from `BADNESS`, such as `crash loop`. The failure starts within `within_s`
    seconds. `ready_after_s` is a strategy for the startup time of a replica, in seconds.

    @given(bad_builds(kinds=["crash loop"]))
    def test_a_crash_looping_build_dies(build: Build) -> None:
        assert build.bad and build.dies_after_s < NEVER
    """
    if unknown := sorted(set(kinds) - set(BADNESS)):
        raise ValueError(f"unknown failure mode in `kinds`: {', '.join(unknown)}; choose from: {', '.join(BADNESS)}")
    ready_s = first(1.0, 0.0, 5.0, 20.0) if ready_after_s is None else ready_after_s
    fields_by_kind = _fields_by_kind(within_s)
    chosen = [{"ready_after_s": ready_s, **fields_by_kind[kind]} for kind in BADNESS if kind in kinds]
    return st.one_of(*(st.builds(Build, st.just(name), **build_fields) for build_fields in chosen))


def _fields_by_kind(within_s: float) -> Mapping[str, Mapping[str, st.SearchStrategy[Any]]]:
    """Map each failure mode, such as `crash loop`, to strategies for the `Build` fields that simulate it.

    The failures start within `within_s` seconds.
    """
    at_s = onsets(within_s)
    ramps = st.builds(ramp, first(0.0, 10.0), seconds(max(within_s, 10.0), 10.0))
    gaps = st.builds(_silent_then_bad, first(*Silence), onsets(within_s, 1.0))
    return {
        "bad from the start": {"metrics": st.just(steady(BAD))},
        "bad after a while": {"metrics": st.builds(step, at_s)},
        "bad when live": {"live_metrics": st.builds(step, at_s)},
        "worse and worse": {"live_metrics": ramps},
        "flapping": {"live_metrics": st.builds(flapping, seconds(max(within_s, 20.0), 20.0))},
        "silent, then bad": {"metrics": gaps},
        # Draw from two equal values. Hypothesis would consider a kind with fewer draws simpler than the first kind.
        "never ready": {"ready_after_s": first(NEVER, NEVER)},
        "cannot start": {"ready_after_s": first(NEVER, NEVER), "gives_up_after_s": seconds(within_s, 1.0)},
        "crash loop": {"dies_after_s": onsets(within_s, 1.0)},
        "hooks fail": {"hooks_fail": st.just(True)},
        "passing": {"live_metrics": st.builds(spike, at_s, seconds(max(within_s, 10.0), 10.0))},
        "restarting": {"dies_after_s": onsets(within_s, 1.0), "restarts": st.just(True)},
    }


def _silent_then_bad(silence: Silence, until_s: float) -> Series:
    return Series((Piece(0.0, silence), Piece(until_s, BAD)))


def good_builds(
    name: str = NAMES[0], *, ready_after_s: st.SearchStrategy[float] | None = None
) -> st.SearchStrategy[Build]:
    """Return a Hypothesis strategy for healthy application versions (`Build` objects) to release in a simulation.

    They may be slow to become ready, and may briefly have no metric data.

    @given(good_builds())
    def test_a_good_build_becomes_ready(build: Build) -> None:
        assert not build.bad and build.ready_after_s < NEVER
    """
    ready_s = first(1.0, 0.0, 5.0, 20.0, 100.0) if ready_after_s is None else ready_after_s
    gap = st.builds(spike, first(0.0, 30.0), first(10.0, 60.0), first(*Silence))
    return st.builds(Build, st.just(name), ready_s, metrics=st.just(steady()) | gap)


def worlds(
    rollout: Rollout,
    *,
    bad: bool | None = True,
    releases: int = 1,
    kinds: Collection[str] = LASTING,
    within_s: float = 60.0,
    people: bool = True,
    readiness_gates: bool = False,
    builds: st.SearchStrategy[Build] | None = None,
    stable: Build | st.SearchStrategy[Build] | None = None,
) -> st.SearchStrategy[SimulatedWorld]:
    """Return a Hypothesis strategy for simulated environments (`SimulatedWorld`) in which to run this rollout.

    In each environment, up to `releases` new application versions, called builds, are released.

        @given(worlds(SHOP))
        def test_a_bad_build_is_seldom_live(world: SimulatedWorld) -> None:
            assert simulate(SHOP, world).live(world.bad) <= timedelta(minutes=2)

    By default, the first build has one of the failure modes in `kinds`, and fails within `within_s` seconds.
    `world.bad` is the first bad build. With `bad=False` all builds are good, and with `bad=None` each may be good or
    bad. The failure mode `hooks fail` is used only if the rollout has hooks. With `people=False`, no simulated operator
    promotes a paused release. With `readiness_gates=True`, a build's replicas may become ready only once a route
    selects them.

    For real values, pass a strategy such as `builds_with(...)` as `builds`. It replaces `bad`, `kinds` and `within_s`,
    and the world's seed is drawn too. `stable` is the initial version, or a strategy for it.

    When a test fails, Hypothesis shrinks the example towards the simplest case: one build whose metrics are bad from
    the start, and routers without a propagation delay.

    Raises `ValueError` unless `releases` is between 1 and 3.
    """
    if not 1 <= releases <= len(NAMES):
        raise ValueError(f"releases must be from 1 to {len(NAMES)}, not {releases}")
    detectable = tuple(kind for kind in kinds if kind != "hooks fail" or _has_hooks(rollout))
    released = [
        _build(name, bad, index, detectable, within_s) if builds is None else _renamed(builds, name)
        for index, name in enumerate(NAMES[:releases])
    ]
    if readiness_gates:
        released = [st.builds(evolve, build, needs_traffic=st.booleans()) for build in released]
    initial = st.builds(Build, st.just("stable"), first(1.0, 0.0, 5.0))
    layers = [router.name for router in rollout.policy.routers]
    return _worlds(
        rollout,
        released,
        stable=initial if stable is None else _renamed(as_strategy(stable), "stable"),
        layers=st.dictionaries(st.sampled_from(layers), _router_behaviours(), max_size=len(layers)),
        promotes_after_s=first(60.0, 5.0, 0.0, 600.0, None) if people else st.none(),
        measure_s=first(0.5, 0.0, 3.0),
        hook_s=first(1.0, 0.0, 10.0),
        seed=st.just(0) if builds is None else st.integers(0, 10_000),
    )


def _renamed(builds: st.SearchStrategy[Build], name: str) -> st.SearchStrategy[Build]:
    return builds.map(lambda build: evolve(build, name=name))


@st.composite
def _worlds(
    draw: st.DrawFn, /, rollout: Rollout, builds: Sequence[st.SearchStrategy[Build]], **fields: st.SearchStrategy[Any]
) -> SimulatedWorld:
    """Draw a simulated environment that releases one or more application versions, drawn in order from `builds`.

    `fields` holds strategies for the other fields of `SimulatedWorld`. The caller creates all the strategies in
    advance, because creating one is slower than drawing from it.
    """
    number = draw(st.integers(1, len(builds))) if len(builds) > 1 else len(builds)
    released = [draw(strategy) for strategy in builds[:number]]
    times_s = sorted([0.0, *(draw(_ANY_HOUR) for _ in released[1:])])
    releases = tuple(ScheduledRelease(build, at_s) for build, at_s in zip(released, times_s, strict=True))
    return SimulatedWorld(rollout.template, releases, **{name: draw(strategy) for name, strategy in fields.items()})


_ANY_HOUR = seconds(3600.0)


def _build(
    name: str, bad: bool | None, index: int, kinds: Collection[str], within_s: float
) -> st.SearchStrategy[Build]:
    good = good_builds(name)
    faulty = bad_builds(name, kinds=kinds, within_s=within_s)
    if bad is False:
        return good
    return faulty if bad and not index else good | faulty


def _router_behaviours() -> st.SearchStrategy[LayerBehaviour]:
    return st.builds(LayerBehaviour, first(0.0, 1.5, 10.0), first(0.0, 3.0, 20.0), first(True, False))


def _has_hooks(rollout: Rollout) -> bool:
    return any(hook.point not in (HookPoint.ON_ABORT, HookPoint.AFTER_RETIREMENT) for hook in rollout.policy.hooks)
