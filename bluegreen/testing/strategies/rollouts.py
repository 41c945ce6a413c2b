"""Hypothesis strategies for valid rollouts and pod templates."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from hypothesis import strategies as st

from bluegreen.core.spec import JSON, BlueGreen, PodMetadata, Rollout, RolloutPolicy, Service, ServicePort
from bluegreen.testing import parameter_space as space
from bluegreen.testing.strategies.analyses import analyses
from bluegreen.testing.strategies.common import OWN_FIELDS, POLICY_FIELDS, STRATEGY_FIELDS, Pins, fields, first, pinned
from bluegreen.testing.strategies.policies import gates, policies

_AFFINITIES: tuple[Mapping[str, JSON], ...] = (
    {"preferredDuringSchedulingIgnoredDuringExecution": {"weight": 100}},
    {"requiredDuringSchedulingIgnoredDuringExecution": {}},
)


def rollouts(**pins: Any) -> st.SearchStrategy[Rollout]:
    """Return a Hypothesis strategy for valid rollouts. Hypothesis shrinks a failing example towards default values.

        @given(rollouts(auto_promotion_enabled=False, paused=False, replicas=st.integers(1, 3)))
        def test_nothing_is_promoted_without_an_operator(rollout: Rollout) -> None:
            trace = simulate(rollout, SimulatedWorld.of(rollout, Build("next"), promotes_after_s=None))
            assert not trace.promotions, trace

    A keyword argument sets a field of `Rollout`, `BlueGreen` or `RolloutPolicy` to a fixed value or to a strategy. An
    unknown keyword raises `TypeError`. Values that conflict with each other raise `SpecError`.
    """
    if unknown := sorted(set(pins) - OWN_FIELDS - STRATEGY_FIELDS - POLICY_FIELDS):
        raise TypeError(f"no such field in Rollout, BlueGreen or RolloutPolicy: {', '.join(unknown)}")
    top_level = {name: pin for name, pin in pins.items() if name in OWN_FIELDS}
    blue_green = _blue_green({name: pin for name, pin in pins.items() if name in STRATEGY_FIELDS})
    policy = policies({name: pin for name, pin in pins.items() if name in POLICY_FIELDS})
    return _complete_rollout(
        st.fixed_dictionaries(_top_level_fields(top_level)), st.builds(BlueGreen, **blue_green), policy, top_level
    )


@st.composite
def _complete_rollout(
    draw: st.DrawFn,
    top_level: st.SearchStrategy[dict[str, Any]],
    blue_green: st.SearchStrategy[BlueGreen],
    policy: st.SearchStrategy[RolloutPolicy],
    pins: Pins,
) -> Rollout:
    strategy = draw(blue_green)
    drawn_policy = draw(policy)
    drawn_fields = draw(top_level)
    if "services" not in pins and draw(st.booleans()):
        drawn_fields["services"] = _services(strategy)
    _adjust_dependent_fields(drawn_fields, strategy, pins)
    return Rollout(strategy=strategy, policy=drawn_policy, **drawn_fields)


def _adjust_dependent_fields(top_level: dict[str, Any], strategy: BlueGreen, pins: Pins) -> None:
    """Adjust randomly generated `Rollout` fields (`top_level`) in place, so that they form a valid rollout.

    Two rules must hold:

    - `min_ready_seconds` is less than the progress deadline.
    - `revision_history_limit` is at least `strategy.scale_down_delay_revision_limit`.

    `pins` holds the fields that the test set explicitly. Where possible, a conflict is fixed by changing another field.
    """
    if top_level["min_ready_seconds"] >= top_level["progress_deadline_seconds"]:
        if "min_ready_seconds" in pins:
            top_level["progress_deadline_seconds"] = top_level["min_ready_seconds"] + 60
        else:
            top_level["min_ready_seconds"] = top_level["progress_deadline_seconds"] - 1
    if (limit := strategy.scale_down_delay_revision_limit) is not None and "revision_history_limit" not in pins:
        top_level["revision_history_limit"] = max(top_level["revision_history_limit"], limit)


def _top_level_fields(pins: Pins) -> dict[str, st.SearchStrategy[Any]]:
    return pinned(
        pins,
        name=st.just("shop"),
        namespace=first("default", "production"),
        template=templates(),
        **fields(space.ROLLOUT),
        successful_run_history_limit=first(5, 0, 1),
        unsuccessful_run_history_limit=first(5, 0, 1),
        paused=st.booleans(),
        services=st.just(()),
        gates=st.lists(gates(), max_size=2, unique_by=lambda gate: gate.name).map(tuple),
    )


def _blue_green(pins: Pins) -> dict[str, st.SearchStrategy[Any]]:
    return pinned(
        pins,
        active_service=st.just("shop"),
        **fields(space.BLUE_GREEN),
        max_unavailable=first("25%", 1, "50%"),
        anti_affinity=first(None, *_AFFINITIES),
        active_metadata=first(None, PodMetadata({"role": "active"})),
        preview_metadata=first(None, PodMetadata({"role": "preview"}, {"example.com/note": "tests only"})),
        pre_promotion_analysis=st.none() | analyses(template="before"),
        post_promotion_analysis=st.none() | analyses(template="after"),
    )


def templates() -> st.SearchStrategy[Mapping[str, JSON]]:
    """Return a Hypothesis strategy for pod templates with one application container and sometimes a sidecar.

    The application container may have a readiness probe, or environment variables and ports.
    """
    probe = {"readinessProbe": {"httpGet": {"path": "/healthz", "port": 8080}}}
    env = {"env": [{"name": "COLOUR", "value": "0"}], "ports": [{"name": "http", "containerPort": 8080}]}
    sidecar = {"name": "proxy", "image": "proxy@sha256:0123456789abcdef"}
    return st.builds(
        lambda more, others: {
            "metadata": {"labels": {"app": "shop"}},
            "spec": {"containers": [{"name": "shop", "image": "shop:v1", **more}, *others]},
        },
        first({}, probe, env),
        first([], [sidecar]),
    )


def _services(strategy: BlueGreen) -> tuple[Service, ...]:
    names = [name for name in (strategy.active_service, strategy.preview_service) if name]
    ports = (ServicePort(80, 8080, "web"), ServicePort(443, 8443, "secure"))
    return tuple(Service(name, ports, {"app": "shop"}) for name in names)
