"""Describes a simulated environment: how application versions, routers and human approvers behave.

The descriptions are plain data, so that Hypothesis can generate and shrink them.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final

from attrs import evolve, field, frozen

from bluegreen.backends.memory import NEVER
from bluegreen.backends.memory.objects import revision_of
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.testing.simulator.metric_series import Series, steady
from bluegreen.testing.simulator.metric_values import Value
from bluegreen.testing.simulator.sample_results import SampleResults

BUILD_LABEL: Final = "bluegreen.dev/build"
"""The pod label that distinguishes simulated application versions if the template has no image to tag."""


@frozen
class Build:
    """A simulated application version, and how its replicas, metrics and hooks behave.

    - `ready_after_s`: seconds until a replica is ready. With `NEVER`, it never becomes ready.
    - `dies_after_s`: seconds for which a replica stays ready before it fails, permanently unless it `restarts`.
    - `restarts`: True if a replica that died is started again, and then dies again. As with the kubelet, the first
      restart is immediate. The second waits 10 seconds, and the wait doubles up to 5 minutes. A run of over 10 minutes
      resets the wait.
    - `gives_up_after_s`: seconds without a ready replica until the revision reports that it cannot start.
    - `values`: a map from metric name to simulated result, in the metric's own units, such as `{"errors": 0.05}`. A
      value is a constant, `Noise`, `Errors`, `StepChange` or `Recorded`, or a map of those for a result with several
      fields. It is timed from when the first replica is available.
    - `live_values`: values that replace those in `values` once this version has live traffic, timed from that point.
    - `bad_after_s`: seconds of live traffic after which you count this version as faulty, or `NEVER`. The simulator
      cannot tell that from real values, so `world.bad` and `trace.bad_live` need it for a version that has them.
    - `metrics`: for metrics without values, a level from 0 (passes the metric's own conditions) to 1 (fails them),
      timed from when the first replica is available. A `Silence` here applies to metrics with values too.
    - `live_metrics`: the levels that replace `metrics` once this version has live traffic, timed from that point.
      With None, `metrics` stays in effect.
    - `hooks_fail`: True if every hook fails for this version, or the names of the hooks that fail.
    - `hook_s`: seconds that each hook takes. With `NEVER`, hooks never finish. With None, the simulation's default
      (`SimulatedWorld.hook_s`) is used.
    - `needs_traffic`: True if a replica becomes ready only once the preview or active route selects it, like a pod with
      a load balancer's readiness gate.
    """

    name: str
    ready_after_s: float = 1.0
    dies_after_s: float = NEVER
    metrics: Series = field(factory=steady)
    live_metrics: Series | None = None
    hooks_fail: bool | tuple[str, ...] = False
    hook_s: float | None = None
    gives_up_after_s: float = NEVER
    needs_traffic: bool = False
    values: Mapping[str, Value] = field(factory=dict[str, Value], hash=False)
    live_values: Mapping[str, Value] = field(factory=dict[str, Value], hash=False)
    bad_after_s: float | None = None
    restarts: bool = False

    def __attrs_post_init__(self) -> None:
        """Raise an error if levels and real values are mixed up, or if `bad_after_s` is not a duration."""
        if not all(isinstance(levels, Series | None) for levels in (self.metrics, self.live_metrics)):
            raise TypeError(
                f"build {self.name}: `metrics` and `live_metrics` take a level such as steady(1); "
                "put real values in `values` or `live_values`, by metric name"
            )
        if not all(isinstance(values, Mapping) for values in (self.values, self.live_values)):
            raise TypeError(f'build {self.name}: give values by metric name, as in values={{"errors": 0.05}}')
        if self.bad_after_s is not None and not self.bad_after_s >= 0:
            raise ValueError(f"build {self.name}: bad_after_s must be 0 or more, not {self.bad_after_s}")

    def fails(self, hook: str) -> bool:
        """Return True if the hook with this name is set to fail when this application version is released."""
        return self.hooks_fail if isinstance(self.hooks_fail, bool) else hook in self.hooks_fail

    @property
    def bad(self) -> bool:
        """Whether this application version has bad metrics, failing hooks or failing pods, and should not stay live.

        Raises `ValueError` if that depends on real values, and `bad_after_s` is not set.
        """
        measured = self.metrics.bad or (self.live_metrics is not None and self.live_metrics.bad)
        if measured or self.hooks_fail or self.ready_after_s == NEVER or self.dies_after_s < NEVER:
            return True
        if problem := unknown_fault(self):
            raise ValueError(problem)
        return self.bad_after_s is not None and self.bad_after_s < NEVER


def unknown_fault(build: Build) -> str:
    """Return an error message if only the user can say whether the build's values are faulty, and has not said it."""
    if build.bad_after_s is not None or not (build.values or build.live_values):
        return ""
    return (
        f"build {build.name} has real values, and the simulator cannot tell whether they are acceptable; set "
        f'bad_after_s on the build (0 if it is faulty at once, NEVER if it is good), or use trace.live("{build.name}")'
    )


@frozen
class ScheduledRelease:
    """A simulated release of the application version `build`, `at_s` seconds after the first release starts."""

    build: Build
    at_s: float = 0.0


@frozen
class LayerBehaviour:
    """The simulated behaviour of a router.

    - `converge_after_s`: the seconds that its data plane takes to apply a routing change.
    - `drains_after_s`: the seconds for which requests to the old revision stay in flight after a routing change.
    - `probed`: whether the router verifies that new connections reach the new revision (`RouterState.probed`).
    """

    converge_after_s: float = 0.0
    drains_after_s: float = 0.0
    probed: bool = True


@frozen
class SimulatedWorld:
    """The setup of a simulation: the application versions to release, and how routers, operators and hooks behave.

    At the start, the rollout's own pod template is live and Healthy. That initial version is named `stable`.

    - `promotes_after_s`: seconds that a manual gate waits until an operator approves it. None means never.
    - `measure_s`: seconds that a measurement takes. `measures` overrides it by metric name.
    - `hook_s`: seconds that a hook takes.
    - `begins_at`: the wall-clock time at the start, for gates that depend on the time of day. If it is set, the
      timeline shows wall-clock times.
    - `samples`: example values that pass and fail a metric's conditions, by metric name. Set this for a metric if the
      simulator cannot derive such values from the conditions.
    - `stable`: the initial version. Give it values for each metric that compares the two revisions.
    - `seed`: the seed of the random values, `Noise` and `Errors`.
    """

    template: Mapping[str, JSON]
    releases: tuple[ScheduledRelease, ...] = (ScheduledRelease(Build("next")),)
    stable: Build = Build("stable")
    layers: Mapping[str, LayerBehaviour] = field(factory=dict[str, LayerBehaviour])
    promotes_after_s: float | None = 60.0
    samples: Mapping[str, SampleResults] = field(factory=dict[str, SampleResults])
    measure_s: float = 0.5
    measures: Mapping[str, float] = field(factory=dict[str, float])
    hook_s: float = 1.0
    begins_at: datetime | None = None
    seed: int = 0

    def __attrs_post_init__(self) -> None:
        """Raise `ValueError` if two different `Build` objects share a name, which would give them one revision ID."""
        known: dict[str, Build] = {self.stable.name: self.stable}
        for release in self.releases:
            if known.setdefault(release.build.name, release.build) != release.build:
                raise ValueError(f"two different Build objects are named {release.build.name!r}; rename one of them")

    def build(self, name: str) -> Build | None:
        """Return the simulated application version with this name, or None.

        Three aliases also work: `stable` (the initial version), `next` (the first one released) and `later` (the last
        one released).
        """
        by_name = {build.name: build for build in (self.stable, *(release.build for release in self.releases))}
        aliases = {"stable": self.stable}
        if self.releases:
            aliases |= {"next": self.releases[0].build, "later": self.releases[-1].build}
        return by_name.get(name) or aliases.get(name)

    @staticmethod
    def of(rollout: Rollout, *builds: Build, **more: Any) -> SimulatedWorld:
        """Return a simulated environment that releases the application versions `builds` in order, 30 minutes apart.

        The first is released immediately. Keyword arguments set the other fields of `SimulatedWorld`.
        """
        releases = tuple(ScheduledRelease(build, 1800.0 * number) for number, build in enumerate(builds))
        world = SimulatedWorld(rollout.template, **more)
        return evolve(world, releases=releases) if releases else world

    def template_of(self, build: Build) -> dict[str, JSON]:
        """Return the pod template that deploys the simulated application version `build`.

        It is the rollout's template with `build.name` as the image tag. The initial version uses the template
        unchanged.
        """
        return dict(self.template) if build == self.stable else with_build(self.template, build.name)

    def revision(self, build: Build) -> RevisionId:
        """Return the revision ID that this application version gets when it is deployed."""
        return revision_of(self.template_of(build))

    @property
    def builds(self) -> dict[RevisionId, Build]:
        """All application versions in the simulation, including the initial one, by revision ID."""
        return {self.revision(build): build for build in (self.stable, *(release.build for release in self.releases))}

    @property
    def bad(self) -> RevisionId | None:
        """The revision ID of the first faulty application version that is released, or None if none is faulty.

        Raises `ValueError` for a version that has real values but no `bad_after_s`.
        """
        return next((self.revision(release.build) for release in self.releases if release.build.bad), None)


def with_build(template: Mapping[str, JSON], name: str) -> dict[str, JSON]:
    """Return a copy of the pod template with `name` as the first container's image tag, which makes a new revision.

    If the template has no containers, `name` is put in a pod label instead.
    """
    spec = template.get("spec", {})
    containers = list(spec.get("containers", ()))
    if not containers:
        metadata = template.get("metadata", {})
        labels = {**metadata.get("labels", {}), BUILD_LABEL: name}
        return {**template, "metadata": {**metadata, "labels": labels}}
    first = {**containers[0], "image": tagged(str(containers[0].get("image", "")), name)}
    return {**template, "spec": {**spec, "containers": [first, *containers[1:]]}}


def tagged(image: str, tag: str) -> str:
    """Return the image reference with its tag replaced and any digest removed."""
    repository = image.partition("@")[0]
    head, slash, last = repository.rpartition("/")
    return f"{head}{slash}{last.partition(':')[0]}:{tag}"
