"""Hypothesis strategies for rollout policies: routers, hooks, deadlines and custom gates."""

from __future__ import annotations

from typing import Any

from hypothesis import strategies as st

from bluegreen.core.gates import ClockGate, Gate, ManualGate
from bluegreen.core.spec import Hook, HookPoint, LocalSpec, ProbeSpec, RolloutPolicy, RouterSpec, SecretKeyRef
from bluegreen.testing import parameter_space as space
from bluegreen.testing.strategies.common import Pins, fields, first, pinned

LAYERS = (
    RouterSpec(),
    RouterSpec("service", "edge", probe=ProbeSpec("http://127.0.0.1:8080/healthz")),
    RouterSpec(
        "istio",
        "mesh",
        {"virtualService": {"name": "shop"}},
        ProbeSpec("http://mesh.test/", "X-Build", "http://preview.mesh.test/", {"X-Preview": "yes"}),
    ),
    RouterSpec("haproxy", "haproxy"),
)
"""The sample routers that strategies choose from, simplest first."""


def routers(most: int = 3) -> st.SearchStrategy[tuple[RouterSpec, ...]]:
    """Return a Hypothesis strategy for a policy's routers: a tuple of at least one and at most `most`."""
    return first(
        *(LAYERS[start : start + size] for size in range(1, most + 1) for start in range(len(LAYERS) - size + 1))
    )


@st.composite
def hooks(draw: st.DrawFn) -> Hook:
    """Return a Hypothesis strategy for command and webhook hooks, which may run at any point of a release."""
    point = draw(first(*HookPoint))
    command: dict[str, Any] = {"argv": ["migrate", "--once"]}
    webhook: dict[str, Any] = {"url": "http://steps.test/"}
    ref = SecretKeyRef("steps", "key")
    kind, options, secrets = draw(
        first(
            ("command", command, {}),
            ("command", {**command, "env": {"MODE": "fast", "KEY": "{{args.KEY}}"}}, {"KEY": ref}),
            ("webhook", webhook, {}),
            ("webhook", {**webhook, "headers": {"X-Key": "{{args.X_Key}}"}, "body": {"go": 1}}, {"X_Key": ref}),
        )
    )
    name = draw(first("migrate", "announce"))
    limits = {field: draw(strategy) for field, strategy in fields(space.hook(point)).items()}
    return Hook(name, point, kind, options, secrets, **limits)


def gates() -> st.SearchStrategy[Gate]:
    """Return a Hypothesis strategy for custom gates that wait either for manual approval or for a fixed time.

    A gate may be placed at any point of a release, such as before or after the promotion.
    """
    return st.builds(ManualGate, **fields(space.MANUAL_GATE)) | st.builds(ClockGate, **fields(space.CLOCK_GATE))


def policies(pins: Pins | None = None) -> st.SearchStrategy[RolloutPolicy]:
    """Return a Hypothesis strategy for `RolloutPolicy` objects.

    `pins` maps field names to a fixed value, or to a strategy, to use instead of the default strategy.
    """
    drawn = pinned(
        pins or {},
        routers=routers(),
        **fields(space.POLICY),
        hooks=st.lists(hooks(), max_size=3, unique_by=lambda hook: (hook.point, hook.name)).map(_by_point),
        local=first(
            LocalSpec(),
            LocalSpec(
                ("python", "app.py"), {"shop": "127.0.0.1:8080"}, {"prometheus.monitoring:9090": "127.0.0.1:9090"}
            ),
        ),
    )
    return st.builds(RolloutPolicy, **drawn)


def _by_point(hooks: list[Hook]) -> tuple[Hook, ...]:
    """Sort hooks by when they run in a release, so that they are in the same order as after loading a manifest."""
    return tuple(sorted(hooks, key=lambda hook: list(HookPoint).index(hook.point)))
