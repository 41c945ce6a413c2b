"""The release scenarios that `bluegreen verify` simulates, in two groups.

The first group (`FirstFamily`) includes a release in which nothing fails. The second group (`SecondFamily`) is built
afterwards, and uses the timeline of that release to decide when to inject aborts, crashes and outages.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

from attrs import evolve, frozen

from bluegreen.backends.memory import NEVER
from bluegreen.core.gate_names import UNFIT_GATE
from bluegreen.core.gates import HookGate, Stage
from bluegreen.core.record import PauseReason
from bluegreen.core.retirement import declared_hooks
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.testing.simulator import (
    Ask,
    Build,
    Crash,
    Happening,
    Partition,
    PodsFail,
    PointElsewhere,
    Refuse,
    Silence,
    steady,
    step,
)
from bluegreen.testing.verification import declaration
from bluegreen.testing.verification.assumed_metrics import AssumedMetric, assumed_metrics
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.phrases import listed, span
from bluegreen.testing.verification.scenario import ReleaseOutcome, Scenario

NEXT = "next"
"""The name of the new application version that each scenario releases."""
BAD_AFTER_S = (0.0, 30.0, 120.0, 600.0)
"""The times after the traffic switch, in seconds, at which scenarios make the new revision's metrics turn bad.

The time given by the `detect` assumption is simulated as well.
"""
DEAD_S = 600.0
"""How long the new revision's replicas stay down in the scenarios where they all crash, in seconds."""
ONE_METRIC_BAD = "turns-bad-in-"
"""The start of the name of a scenario in which one metric of the live revision turns bad. The metric's name follows."""
CRASHES_AFTER_S = 12.0
"""How long each replica is available between two crashes in that scenario, in seconds."""
SILENCES = (
    ("no-data", "has no data in any metric", Silence.NO_DATA),
    ("nan", "reports NaN for every metric", Silence.NAN),
    ("errors", "is good, but every metric provider fails", Silence.ERROR),
)


@frozen
class _Family:
    """The base class for a group of release scenarios that `bluegreen verify` simulates for one rollout."""

    rollout: Rollout
    assumptions: Assumptions

    def build(self, **fields: Any) -> Build:
        """Return a description of how the new revision behaves in a scenario, such as its startup time and metrics.

        The revision is healthy by default. `fields` override attributes of the returned `Build`.
        """
        return evolve(Build(NEXT, self.assumptions.ready_s), **fields)

    def horizon_s(self) -> float:
        """Return how many seconds to simulate so that a release can end, even if it must wait for its deadlines."""
        return declaration.horizon_s(self.rollout, self.assumptions, deadlines=True)

    def bad_live(self, after_s: float, *happenings: Happening, name: str = "", story: str = "") -> Scenario:
        """Return a scenario in which the new revision's metrics turn bad `after_s` seconds after the traffic switch.

        `happenings` are extra faults to inject. `name` and `story` are appended to the scenario's name and description.
        """
        story = f"gets bad metrics {span(after_s)} after going live" + (f", and {story}" if story else "")
        name = f"bad-after-{span(after_s)}" + (f"-{name}" if name else "")
        for_s = declaration.horizon_s(self.rollout, self.assumptions) + after_s
        return Scenario(name, story, self.build(live_metrics=step(after_s)), happenings, for_s=for_s)


class FirstFamily(_Family):
    """The verification scenarios that can be defined without simulating a release first.

    They cover healthy and faulty application versions, missing metric data, and a manual promotion that never comes.
    """

    def scenarios(self) -> Iterator[Scenario]:
        """Yield every scenario of this group. The first is named `good`, and is a release in which nothing fails."""
        yield Scenario("good", "is good", self.build())
        if declaration.needs_operator(self.rollout):
            yield Scenario("nobody-comes", "is good, but no operator promotes it", self.build(), attended=False)
        finishes = self.rollout.progress_deadline_seconds <= self.assumptions.patience_s
        for_s = self.horizon_s() if finishes else self.assumptions.patience_s
        never = self.build(ready_after_s=NEVER)
        yield Scenario("never-ready", "never becomes ready", never, for_s=for_s, finishes=finishes)
        if self.rollout.strategy.metrics:
            yield from self._measured()
        if {HookGate(hook).stage for hook in self.rollout.policy.hooks} - {Stage.ON_ABORT, Stage.POST_RETIREMENT}:
            yield Scenario("hooks-fail", "has hooks that fail", self.build(hooks_fail=True))
            never = self.build(hook_s=NEVER)
            yield Scenario("hooks-never-end", "is good, but its hooks never finish", never, for_s=self.horizon_s())
        # Without a post-promotion analysis, it makes no difference when the build turns bad.
        bad_after_s = BAD_AFTER_S if self.rollout.strategy.post_promotion_analysis else ()
        yield from map(self.bad_live, sorted({self.assumptions.detect_s, *bad_after_s}))
        yield from self._one_metric_bad()

    def _one_metric_bad(self) -> Iterator[Scenario]:
        """Yield scenarios in which one post-promotion metric turns bad alone, since a fast metric hides a slow one."""
        metrics = declaration.declared_metrics(self.rollout)
        deciding = [declared for declared in metrics if declared.where == POST_ANALYSIS and not declared.metric.dry_run]
        if len(deciding) < 2:
            return
        for declared in deciding:
            name = declared.metric.name
            scenario = self.bad_live(self.assumptions.detect_s, story=f"only metric {name} shows it")
            others = frozenset(other.key for other in metrics if other.key != declared.key)
            yield evolve(scenario, name=f"{ONE_METRIC_BAD}{name}", spared=others)

    def _measured(self) -> Iterator[Scenario]:
        """Yield the scenarios that apply only if the rollout has metrics, such as missing data or bad metric values."""
        metrics = assumed_metrics(self.rollout, self.assumptions)
        for name, story, silence in SILENCES:
            yield from self._silent(name, story, silence, metrics)
        if len(self.rollout.strategy.analyses) == 2:
            story = "is good, but has no metric data once it is live"
            yield from self._silent("no-data-when-live", story, Silence.NO_DATA, metrics, only_live=True)
        bad = self.build(metrics=steady(1.0), live_metrics=steady(1.0))
        yield Scenario("bad-from-the-start", "has bad metrics from the start", bad)
        for name in dict.fromkeys(assumed.metric.name for assumed in metrics if assumed.bad_given):
            others = frozenset(assumed.declared.key for assumed in metrics if assumed.metric.name != name)
            yield Scenario(f"only-{name}-is-bad", f"has the bad value in metric {name} only", bad, spared=others)
        command = Ask(self.assumptions.ready_s + 5, "promote-full")
        story = "has bad metrics from the start, and an operator runs promote --full"
        yield Scenario("promoted-fully", story, bad, (command,))
        if any(declaration.load_of(metric) for metric in self.rollout.strategy.metrics):
            story = "is good, but its preview cannot handle the load test"
            yield Scenario("preview-overloaded", story, self.build(metrics=steady(1.0)))

    def _silent(
        self, name: str, story: str, silence: Silence, metrics: list[AssumedMetric], *, only_live: bool = False
    ) -> Iterator[Scenario]:
        """Yield the scenario in which metrics have no usable value, unless that cannot happen to any that decides.

        Metrics to which it cannot happen stay good. For example, a Job always has a result, and a string is never NaN.
        """
        concerned = [assumed for assumed in metrics if not only_live or assumed.declared.where == POST_ANALYSIS]
        silent = [assumed for assumed in concerned if assumed.can_have(silence)]
        if all(assumed.metric.dry_run for assumed in silent):
            return
        if len(silent) == len(concerned):
            build = self.build(metrics=steady() if only_live else steady(silence), live_metrics=steady(silence))
        else:
            values = {assumed.declared.key: silence for assumed in silent}
            build = self.build(values={} if only_live else values, live_values=values, bad_after_s=NEVER)
            names = listed([*dict.fromkeys(assumed.metric.name for assumed in silent)])
            story += f" (this can happen only to {names})"
        yield Scenario(name, story, build)


@frozen
class SecondFamily(_Family):
    """The verification scenarios that inject an abort, a crash or an outage at a specific point of a release.

    The times come from `good`, the result of an earlier simulation in which nothing failed. `live_s` is when the new
    revision got live traffic in that simulation, in seconds from the start.
    """

    good: ReleaseOutcome
    live_s: float

    def scenarios(self) -> Iterator[Scenario]:
        """Yield all scenarios that inject an abort, a rollback, a crash or an outage into a release."""
        yield from self._aborts()
        yield from self._aborts_with_faults()
        yield from self._undone()
        yield from self._good_once()
        yield from self._crashes()
        yield from self._outages()
        yield from self._bad_with_faults()
        yield from self._dying()

    def _aborts(self) -> Iterator[Scenario]:
        live_s = self.live_s
        healthy_s = self.good.healthy_at_s
        retired_s = self.good.retired_at_s
        moments = [("moving", live_s + 0.5)]
        if healthy_s is not None and healthy_s > live_s + 4:
            moments.append(("checked", (live_s + healthy_s) / 2))
        if healthy_s is not None and (retired_s is None or retired_s > healthy_s + 2):
            moments.append(("promoted", healthy_s + 1))
        if healthy_s is not None and retired_s is not None and retired_s > healthy_s + 20:
            moments.append(("late", retired_s - 10))
        for name, at_s in moments:
            story = f"is aborted by an operator {span(at_s - live_s)} after going live"
            yield Scenario(f"abort-when-{name}", story, self.build(), (Ask(at_s, "abort"),))

    def _aborts_with_faults(self) -> Iterator[Scenario]:
        """Yield scenarios in which a user aborts the release just after an outage or an engine crash begins.

        The abort comes halfway through the post-promotion gates. If those take at most a few seconds, it comes right
        after the traffic switch.
        """
        live_s = self.live_s
        healthy_s = self.good.healthy_at_s
        assumed = self.assumptions
        at_s = (live_s + healthy_s) / 2 if healthy_s is not None and healthy_s > live_s + 4 else live_s + 0.5
        before_s = at_s - 0.1
        away = f"unreachable for {span(assumed.away_s)} just before the abort"
        faults: list[tuple[str, str, Happening]] = [
            (
                f"{router.name}-away",
                f"router {router.name} becomes {away}",
                Partition(before_s, f"layer {router.name}", assumed.away_s),
            )
            for router in self.rollout.policy.routers
        ]
        workloads_away = Partition(before_s, "workloads", assumed.away_s)
        faults.append(("workloads-away", f"the workloads become {away}", workloads_away))
        restart = f"the engine crashes just before the abort and is down for {span(assumed.restart_s)}"
        faults.append(("crash", restart, Crash(before_s, back_after_s=assumed.restart_s)))
        for name, description, fault in faults:
            story = f"is aborted by an operator {span(at_s - live_s)} after going live, and {description}"
            yield Scenario(f"abort-despite-{name}", story, self.build(), (fault, Ask(at_s, "abort")))

    def _undone(self) -> Iterator[Scenario]:
        """Yield a scenario in which a user rolls back after the previous revision has been scaled down."""
        if self.good.retired_at_s is None or self.good.healthy_at_s is None:
            return
        at_s = max(self.good.retired_at_s, self.good.healthy_at_s) + 60
        commands = [Ask(at_s, "undo")]
        forced = [Ask(at_s + 1, f"approve {UNFIT_GATE}")] if declared_hooks(self.rollout) else []
        if forced or not self.rollout.revision_history_limit:  # a plain undo is refused
            commands = [Ask(at_s, "apply stable"), *forced, Ask(at_s + 1, "promote-full")]
        story = f"is rolled back {span(at_s - self.live_s)} after going live, when the previous revision has stopped"
        yield Scenario("undo-at-once", story, self.build(), tuple(commands))

    def _good_once(self) -> Iterator[Scenario]:
        """Yield a scenario in which each metric passes its first measurement and fails all later ones.

        It is yielded only if some metric has a `failureLimit` so high that one successful measurement passes it.
        """
        if not any(declared.one_success_is_enough for declared in declaration.declared_metrics(self.rollout)):
            return
        before_s = self._first_measured_s(PRE_ANALYSIS) - (self.good.available_at_s or 0.0)
        after_s = self._first_measured_s(POST_ANALYSIS) - self.live_s
        build = self.build(metrics=step(max(before_s, 0.0)), live_metrics=step(max(after_s, 0.0)))
        story = "passes the first measurement of each analysis, and fails all later ones"
        yield Scenario("good-once", story, build)

    def _first_measured_s(self, where: str) -> float:
        """Return when every metric of an analysis has been measured once, in seconds since the release started.

        `where` is `prePromotionAnalysis` or `postPromotionAnalysis`. Return 0 if that analysis does not run.
        """
        metrics = [
            declared.metric for declared in declaration.declared_metrics(self.rollout) if declared.where == where
        ]
        began = [entry.at_s for entry in self.good.phases if entry.gate == where and entry.reason == PauseReason.GATE]
        if not metrics or not began:
            return 0.0
        takes_s = (
            metric.initial_delay_seconds + declaration.measurement_s(metric, self.assumptions) for metric in metrics
        )
        return began[0] + max(takes_s) + 1.0

    def _crashes(self) -> Iterator[Scenario]:
        back_s = self.assumptions.restart_s
        before_s = max(self.live_s - 1.5, 0.0)
        crashes = [
            (
                "while-it-is-prepared",
                "while its replicas are starting",
                Crash(self.assumptions.ready_s / 2, back_after_s=back_s),
            ),
            ("before-traffic-moves", "before traffic moves", Crash(before_s, before="point", back_after_s=back_s)),
            ("after-traffic-moved", "after traffic has moved", Crash(before_s, after="point", back_after_s=back_s)),
            ("before-a-save", "before saving its record", Crash(before_s, before="records save", back_after_s=back_s)),
        ]
        if self.good.healthy_at_s is not None:
            crash = Crash(self.good.healthy_at_s + 1, back_after_s=back_s)
            crashes.append(("when-promoted", "just after the promotion", crash))
        for name, when, crash in crashes:
            story = f"is good, and the engine crashes {when}"
            yield Scenario(f"crash-{name}", story, self.build(), (crash,))

    def _outages(self) -> Iterator[Scenario]:
        before_s = max(self.live_s - 1.5, 0.0)
        away_s = self.assumptions.away_s
        routers = [router.name for router in self.rollout.policy.routers]
        away = f"unreachable for {span(away_s)} during the traffic switch"
        faults: list[tuple[str, str, Happening]] = [
            (f"{router}-away", f"router {router} is {away}", Partition(self.live_s + 0.1, f"layer {router}", away_s))
            for router in routers
        ]
        refused = Refuse(before_s, f"layer {routers[0]} point", 3)
        outsider = PointElsewhere(self.live_s + 30, routers[0], "stable")
        faults += [
            ("write-refused", f"router {routers[0]} rejects three requests to switch traffic", refused),
            ("workloads-away", f"the workloads are {away}", Partition(before_s, "workloads", away_s)),
            ("outsider", f"another client points router {routers[0]} back at the previous revision", outsider),
        ]
        for name, description, fault in faults:
            yield Scenario(name, f"is good, and {description}", self.build(), (fault,))

    def _bad_with_faults(self) -> Iterator[Scenario]:
        """Yield scenarios in which the live revision's metrics turn bad just as something else fails.

        The other failure is an engine crash, an outage, or the loss of the previous revision's replicas.
        """
        if not self.rollout.strategy.post_promotion_analysis:
            return
        assumed = self.assumptions
        router = self.rollout.policy.routers[0].name
        restart_s = assumed.restart_s
        away_s = assumed.away_s
        at_s = self.live_s + assumed.detect_s
        away = f"unreachable for {span(away_s)} at that moment"
        fails = PodsFail(at_s, "stable", self.rollout.replicas, away_s)
        for name, story, fault in (
            (
                "crash",
                f"the engine crashes at that moment and is down for {span(restart_s)}",
                Crash(at_s, back_after_s=restart_s),
            ),
            ("metrics-away", f"the metric providers become {away}", Partition(at_s, "metrics", away_s)),
            ("layer-away", f"router {router} becomes {away}", Partition(at_s, f"layer {router}", away_s)),
            ("workloads-away", f"the workloads become {away}", Partition(at_s, "workloads", away_s)),
            ("old-one-fails", f"the previous revision's replicas fail for {span(away_s)} at that moment", fails),
        ):
            yield self.bad_live(assumed.detect_s, fault, name=name, story=story)

    def _dying(self) -> Iterator[Scenario]:
        """Yield scenarios in which all replicas of the new revision crash.

        They crash just after the traffic switch, during the previous revision's scale-down delay, or after that delay.
        In one more scenario, they crash soon after each start.
        """
        looping = self.build(dies_after_s=self.rollout.min_ready_seconds + CRASHES_AFTER_S, restarts=True)
        story = f"crashes {span(CRASHES_AFTER_S)} after each time that it becomes available"
        yield Scenario("restarts-in-a-loop", story, looping)
        healthy_s = self.good.healthy_at_s
        retired_s = self.good.retired_at_s
        moments = [("when-live", self.live_s + 5)]
        if healthy_s is not None:
            retained_s = math.inf if retired_s is None else retired_s - healthy_s
            if retained_s > 0:
                moments.append(("when-promoted", healthy_s + min(10.0, retained_s / 2)))
            if retired_s is not None:
                moments.append(("later", max(retired_s, healthy_s) + 60))
        for name, at_s in moments:
            story = f"loses all its replicas {span(at_s - self.live_s)} after going live, for {span(DEAD_S)}"
            yield Scenario(f"dies-{name}", story, self.build(), (PodsFail(at_s, NEXT, self.rollout.replicas, DEAD_S),))
