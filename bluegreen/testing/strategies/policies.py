"""Policies: layers, hooks, deadlines, and gates of one's own."""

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
"""Layers that are drawn, the simplest first."""


def routers(most: int = 3) -> st.SearchStrategy[tuple[RouterSpec, ...]]:
    """From one layer to three."""
    return first(*(LAYERS[at : at + size] for size in range(1, most + 1) for at in range(len(LAYERS) - size + 1)))


@st.composite
def hooks(draw: st.DrawFn) -> Hook:
    """A step beside the release, a command or a webhook, at any of its points."""
    point = draw(first(*HookPoint))
    plain: dict[str, Any] = {"argv": ["migrate", "--once"]}
    asked: dict[str, Any] = {"url": "http://steps.test/"}
    ref = SecretKeyRef("steps", "key")
    kind, options, secrets = draw(
        first(
            ("command", plain, {}),
            ("command", {**plain, "env": {"MODE": "fast", "KEY": "{{args.KEY}}"}}, {"KEY": ref}),
            ("webhook", asked, {}),
            ("webhook", {**asked, "headers": {"X-Key": "{{args.X_Key}}"}, "body": {"go": 1}}, {"X_Key": ref}),
        )
    )
    name = draw(first("migrate", "announce"))
    limits = {field: draw(one) for field, one in fields(space.hook(point)).items()}
    return Hook(name, point, kind, options, secrets, **limits)


def gates() -> st.SearchStrategy[Gate]:
    """A gate of one's own that waits for a person, or for a while; at any stage."""
    return st.builds(ManualGate, **fields(space.MANUAL_GATE)) | st.builds(ClockGate, **fields(space.CLOCK_GATE))


def policies(pins: Pins | None = None) -> st.SearchStrategy[RolloutPolicy]:
    """All that a RolloutPolicy says of a release."""
    drawn = pinned(
        pins or {},
        routers=routers(),
        **fields(space.POLICY),
        hooks=st.lists(hooks(), max_size=3, unique_by=lambda one: (one.point, one.name)).map(_by_point),
        local=first(
            LocalSpec(),
            LocalSpec(
                ("python", "app.py"), {"shop": "127.0.0.1:8080"}, {"prometheus.monitoring:9090": "127.0.0.1:9090"}
            ),
        ),
    )
    return st.builds(RolloutPolicy, **drawn)


def _by_point(hooks: list[Hook]) -> tuple[Hook, ...]:
    """In the order that a manifest has them."""
    return tuple(sorted(hooks, key=lambda one: list(HookPoint).index(one.point)))
