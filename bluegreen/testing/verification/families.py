"""The scenarios that are tried: a first family that needs no timing, and a second, timed by how a good release goes."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

from attrs import evolve, frozen

from bluegreen.backends.memory import NEVER
from bluegreen.core.gates import HookGate, Stage
from bluegreen.core.record import PauseReason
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
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.phrases import span
from bluegreen.testing.verification.scenario import ReleaseOutcome, Scenario

NEXT = "next"
"""What the build that is released is called."""
SHOWS_AFTER_S = (0.0, 30.0, 120.0, 600.0)
"""A build turns bad so long after it has live traffic, beside what is assumed."""
DEAD_S = 600.0
"""A build that dies stays so for so long: nothing restarts it by then."""
SILENCES = (
    ("no-data", "has no data in any metric", Silence.NO_DATA),
    ("nan", "has NaN in every metric", Silence.NAN),
    ("errors", "is good, and no metric provider answers", Silence.ERROR),
)


@frozen
class _Family:
    """Scenarios of one rollout under the same assumptions."""

    rollout: Rollout
    assumptions: Assumptions

    def build(self, **fields: Any) -> Build:
        """The build that is released: a good one, but for these fields."""
        return evolve(Build(NEXT, self.assumptions.ready_s), **fields)

    def horizon_s(self) -> float:
        """Seconds in which a release ends that has to wait until its deadlines pass."""
        return declaration.horizon_s(self.rollout, self.assumptions, deadlines=True)

    def bad_live(self, after_s: float, *happenings: Happening, name: str = "", story: str = "") -> Scenario:
        """A build that shows itself to be bad so long after it has live traffic."""
        story = f"is bad from {span(after_s)} after it has live traffic on" + (f", and {story}" if story else "")
        name = f"bad-after-{span(after_s)}" + (f"-{name}" if name else "")
        for_s = declaration.horizon_s(self.rollout, self.assumptions) + after_s
        return Scenario(name, story, self.build(live_metrics=step(after_s)), happenings, for_s=for_s)


class FirstFamily(_Family):
    """What needs no timing: builds of every kind, metrics that are silent, people who do not come."""

    def scenarios(self) -> Iterator[Scenario]:
        """All of them; the one called `good` comes first."""
        yield Scenario("good", "is good", self.build())
        if declaration.waits_for_people(self.rollout):
            yield Scenario("nobody-comes", "is good, and nobody promotes it", self.build(), attended=False)
        finishes = self.rollout.progress_deadline_seconds <= self.assumptions.patience_s
        for_s = self.horizon_s() if finishes else self.assumptions.patience_s
        never = self.build(ready_after_s=NEVER)
        yield Scenario("never-ready", "does not become ready", never, for_s=for_s, finishes=finishes)
        if self.rollout.strategy.metrics:
            yield from self._measured()
        if any(HookGate(one).stage is not Stage.ON_ABORT for one in self.rollout.policy.hooks):
            yield Scenario("hooks-fail", "has hooks that fail", self.build(hooks_fail=True))
            never = self.build(hook_s=NEVER)
            yield Scenario("hooks-never-end", "is good, and its hooks do not end", never, for_s=self.horizon_s())
        # Without an analysis after the promotion one moment is as good as all.
        shows_after_s = SHOWS_AFTER_S if self.rollout.strategy.post_promotion_analysis else ()
        yield from map(self.bad_live, sorted({self.assumptions.detect_s, *shows_after_s}))

    def _measured(self) -> Iterator[Scenario]:
        """What depends on metrics."""
        for name, story, silence in SILENCES:
            yield Scenario(name, story, self.build(metrics=steady(silence), live_metrics=steady(silence)))
        if len(self.rollout.strategy.analyses) == 2:
            silent = self.build(live_metrics=steady(Silence.NO_DATA))
            yield Scenario("no-data-when-live", "is good, and has no data once it is live", silent)
        bad = self.build(metrics=steady(1.0), live_metrics=steady(1.0))
        yield Scenario("bad-from-the-start", "is bad from the start", bad)
        ask = Ask(self.assumptions.ready_s + 5, "promote-full")
        yield Scenario("promoted-fully", "is bad from the start, and a person says promote --full", bad, (ask,))
        if any(declaration.load_of(one) for one in self.rollout.strategy.metrics):
            story = "is good, and its preview cannot answer the load that it is checked with"
            yield Scenario("preview-overloaded", story, self.build(metrics=steady(1.0)))


@frozen
class SecondFamily(_Family):
    """What is timed by the outcome of a good release, live after `live_s`: aborts, crashes, and parts out of reach."""

    good: ReleaseOutcome
    live_s: float

    def scenarios(self) -> Iterator[Scenario]:
        """All of them."""
        yield from self._aborts()
        yield from self._aborts_with_faults()
        yield from self._undone()
        yield from self._good_once()
        yield from self._crashes()
        yield from self._out_of_reach()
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
            story = f"is aborted by a person {span(at_s - live_s)} after it went live"
            yield Scenario(f"abort-when-{name}", story, self.build(), (Ask(at_s, "abort"),))

    def _aborts_with_faults(self) -> Iterator[Scenario]:
        """The same, when something else goes wrong just before. While it is checked, or as soon as it is live."""
        live_s = self.live_s
        healthy_s = self.good.healthy_at_s
        assumed = self.assumptions
        at_s = (live_s + healthy_s) / 2 if healthy_s is not None and healthy_s > live_s + 4 else live_s + 0.5
        before_s = at_s - 0.1
        away = f"out of reach for {span(assumed.away_s)} just before"
        faults: list[tuple[str, str, Happening]] = [
            (
                f"{one.name}-away",
                f"layer {one.name} is {away}",
                Partition(before_s, f"layer {one.name}", assumed.away_s),
            )
            for one in self.rollout.policy.routers
        ]
        faults.append(("workloads-away", f"the workloads are {away}", Partition(before_s, "workloads", assumed.away_s)))
        restart = f"the engine dies for {span(assumed.restart_s)} just before"
        faults.append(("crash", restart, Crash(before_s, back_after_s=assumed.restart_s)))
        for name, words, fault in faults:
            story = f"is aborted by a person {span(at_s - live_s)} after it went live, and {words}"
            yield Scenario(f"abort-despite-{name}", story, self.build(), (fault, Ask(at_s, "abort")))

    def _undone(self) -> Iterator[Scenario]:
        """When what was before is gone, it is declared again: a deployment like any other."""
        if self.good.retired_at_s is None or self.good.healthy_at_s is None:
            return
        at_s = max(self.good.retired_at_s, self.good.healthy_at_s) + 60
        story = f"is undone {span(at_s - self.live_s)} after it went live: the build before is declared again"
        for name, how, command in (
            ("undo-through-the-gates", "and a person promotes it at once", "promote"),
            ("undo-at-once", "with promote --full", "promote-full"),
        ):
            asks = (Ask(at_s, "apply stable"), Ask(at_s + 1, command))
            yield Scenario(name, f"{story}, {how}", self.build(), asks)

    def _good_once(self) -> Iterator[Scenario]:
        """Good for as long as each metric's first measurement takes, before the promotion and again after it."""
        if not any(one.one_success_is_enough for one in declaration.declared_metrics(self.rollout)):
            return
        before_s = self._first_measured_s(PRE_ANALYSIS) - (self.good.available_at_s or 0.0)
        after_s = self._first_measured_s(POST_ANALYSIS) - self.live_s
        build = self.build(metrics=step(max(before_s, 0.0)), live_metrics=step(max(after_s, 0.0)))
        yield Scenario("good-once", "is good when each analysis first measures it, and bad from then on", build)

    def _first_measured_s(self, where: str) -> float:
        """When each metric of an analysis has been measured once; 0 where there is no such analysis."""
        metrics = [one.metric for one in declaration.declared_metrics(self.rollout) if one.where == where]
        began = [one.at_s for one in self.good.phases if one.gate == where and one.reason == PauseReason.GATE]
        if not metrics or not began:
            return 0.0
        takes_s = (one.initial_delay_seconds + declaration.measurement_s(one, self.assumptions) for one in metrics)
        return began[0] + max(takes_s) + 1.0

    def _crashes(self) -> Iterator[Scenario]:
        back_s = self.assumptions.restart_s
        before_s = max(self.live_s - 1.5, 0.0)
        crashes = [
            ("while-it-is-prepared", Crash(self.assumptions.ready_s / 2, back_after_s=back_s)),
            ("before-traffic-moves", Crash(before_s, before="point", back_after_s=back_s)),
            ("after-traffic-moved", Crash(before_s, after="point", back_after_s=back_s)),
            ("before-a-save", Crash(before_s, before="records save", back_after_s=back_s)),
        ]
        if self.good.healthy_at_s is not None:
            crashes.append(("when-promoted", Crash(self.good.healthy_at_s + 1, back_after_s=back_s)))
        for name, crash in crashes:
            story = f"is good, and the engine dies {name.replace('-', ' ')}"
            yield Scenario(f"crash-{name}", story, self.build(), (crash,))

    def _out_of_reach(self) -> Iterator[Scenario]:
        before_s = max(self.live_s - 1.5, 0.0)
        away_s = self.assumptions.away_s
        layers = [one.name for one in self.rollout.policy.routers]
        away = f"out of reach for {span(away_s)} when traffic moves"
        faults: list[tuple[str, str, Happening]] = [
            (f"{one}-away", f"layer {one} is {away}", Partition(self.live_s + 0.1, f"layer {one}", away_s))
            for one in layers
        ]
        refused = Refuse(before_s, f"layer {layers[0]} point", 3)
        outsider = PointElsewhere(self.live_s + 30, layers[0], "stable")
        faults += [
            ("write-refused", f"layer {layers[0]} refuses three writes", refused),
            ("workloads-away", f"the workloads are {away}", Partition(before_s, "workloads", away_s)),
            ("outsider", f"an outsider points {layers[0]} at the old one", outsider),
        ]
        for name, words, fault in faults:
            yield Scenario(name, f"is good, and {words}", self.build(), (fault,))

    def _bad_with_faults(self) -> Iterator[Scenario]:
        """The build is bad when it is live, and something else goes wrong just when that shows."""
        if not self.rollout.strategy.post_promotion_analysis:
            return
        assumed = self.assumptions
        layer = self.rollout.policy.routers[0].name
        restart_s = assumed.restart_s
        away_s = assumed.away_s
        at_s = self.live_s + assumed.detect_s
        away = f"out of reach for {span(away_s)} then"
        fails = PodsFail(at_s, "stable", self.rollout.replicas, away_s)
        for name, story, fault in (
            ("crash", f"the engine dies then for {span(restart_s)}", Crash(at_s, back_after_s=restart_s)),
            ("metrics-away", f"metrics are {away}", Partition(at_s, "metrics", away_s)),
            ("layer-away", f"layer {layer} is {away}", Partition(at_s, f"layer {layer}", away_s)),
            ("workloads-away", f"the workloads are {away}", Partition(at_s, "workloads", away_s)),
            ("old-one-fails", f"the old one's replicas fail for {span(away_s)} then", fails),
        ):
            yield self.bad_live(assumed.detect_s, fault, name=name, story=story)

    def _dying(self) -> Iterator[Scenario]:
        """All replicas of the build fail: while it is checked, in the rollback window, after it."""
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
            story = f"has all its replicas fail {span(at_s - self.live_s)} after it went live, for {span(DEAD_S)}"
            yield Scenario(f"dies-{name}", story, self.build(), (PodsFail(at_s, NEXT, self.rollout.replicas, DEAD_S),))
