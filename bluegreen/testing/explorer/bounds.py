"""The model checker's settings: which faults and commands may occur, how often, and which safeguards are on.

Also defines `Check`, the simplified gate that replaces each analysis during a search.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime
from difflib import get_close_matches
from typing import Final

from attrs import evolve, field, frozen

from bluegreen.core.actions import Measure
from bluegreen.core.gates import Answer, CannotSay, No, OnDeadline, Release, Stage, Yes
from bluegreen.core.record import PauseReason
from bluegreen.core.snapshot import Key
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS


@frozen
class Check:
    """A simplified gate that stands in for a metric analysis during model checking. It takes one measurement.

    The gate passes if the measured value is True and fails if it is False. Any other value is inconclusive, and the
    gate then measures again when a user runs `promote`.
    """

    name: str = "check"
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass or fail the gate on this attempt's measurement, or request the measurement if there is none yet."""
        key = Key(release.revision, release.attempt, self.name, number=release.again)
        outcome = next((candidate for candidate in release.outcomes if candidate.key == key), None)
        if outcome is None:
            return CannotSay("measurement running", (Measure(key, "search"),))
        if outcome.value is True:
            return Yes("measurement passed")
        if outcome.value is False or outcome.error:
            return No(outcome.error or "measurement failed")
        return CannotSay("measurement inconclusive", pause=PauseReason.INCONCLUSIVE)


def replace_analyses(rollout: Rollout) -> Rollout:
    """Return the rollout with each analysis replaced by a `Check`, a single measurement that can have any result."""
    strategy = rollout.strategy
    gates = list(rollout.gates)
    if strategy.pre_promotion_analysis is not None:
        gates.append(Check(PRE_ANALYSIS))
    if strategy.post_promotion_analysis is not None:
        gates.append(Check(POST_ANALYSIS, Stage.POST_PROMOTION))
    bare = evolve(strategy, pre_promotion_analysis=None, post_promotion_analysis=None)
    return evolve(rollout, strategy=bare, gates=tuple(gates))


COMMANDS: Final = ("abort", "promote", "promote-full", "retry", "apply", "undo", "freeze")
"""The user commands that the model checker can try. `apply` deploys a later template, and `undo` goes back.

Each `undo` is tried in two forms: as the command of that name, which chooses a revision or refuses, and as a revert
that declares the previous template.

`freeze` closes the release window for some time. For a rollout with approvals, it withdraws them instead.
"""

BEGINS: Final = ("applied", "promoting", "promoted")
"""The points in a release at which the model checker can start. `Scope` describes each one."""

CACHES: Final = ("", "marked", "live")
"""The values of `Guards.caches`: no cache, stale reads flagged as cached, or stale reads that look current."""

FAULTS: Final = ("crashes", "refusals", "given_up", "blind", "outsiders", "pod_failures")
"""The names of the `Scope` fields that limit how often each kind of fault occurs."""


@frozen
class Guards:
    """Switches for the safeguards that the model checker assumes, such as conflict checks on writes.

    Turn one off to see which failure that safeguard prevents.
    """

    cas_layers: bool = True
    cas_workloads: bool = True
    cas_record: bool = True
    tokens_are_unique: bool = True
    """If False, a router's concurrency token is a hash of its content, so an old token can become valid again."""
    record_first: bool = True
    """If False, an engine reads the routers and workloads before it loads the record, instead of after."""
    caches: str = ""
    """Whether reads may come from a cache that is older than the record. Empty means never.

    With `marked`, such reads are flagged as cached. With `live`, they wrongly appear to be uncached.
    """
    drafts_are_followed: bool = True
    """If False, an engine keeps using its watch cache even after another engine has saved the record."""


@frozen
class Scope:
    """The limits of a model-checking search. Raises `ValueError` for invalid values.

    Each analysis of the rollout is replaced by a `Check`, a single measurement that can have any result.

    - `crashes`, `refusals`, `pod_failures`: how many engine crashes, rejected writes and pod failures may occur in one
      execution.
    - `blind`: how often a router or the workloads may become unreachable.
    - `outsiders`: how many changes other processes may make.
    - `given_up`: how many writes an engine may stop waiting for. Such a write can still take effect later.
    - `commands`: the user commands that may be run. Repeat a name to allow it several times.
    - `ticks`: how often time may advance. None means no limit.
    - `templates`: the names of the revisions to release after the initial revision, `v1`. If it is empty, the search
      starts with nothing deployed.
    - `begins`: how far the release of the first of `templates` has got when the search starts. `applied`: it was just
      applied, and v1 is Healthy. `promoting`: the first router routes to it. `promoted`: it is Healthy.
    - `answers`: the possible results of a measurement. For a hook, True is success, False is failure, and None means
      that it did not start.
    - `preview`: whether routers have a preview route.
    - `prepared`: whether routers need a backend configured for a revision before they can route to it.
    - `probed`: whether routers verify that a routing change has propagated.
    - `drafts`: whether engines also decide from a lagging cache, as the controller does.
    - `capacity`: how many replicas can run at once, over all revisions. None means no limit.
    - `scaled_from`: the number of replicas that each revision has when the search starts, if the rollout has just been
      scaled.
    - `restorable`: whether the backend can create a revision again after another process has deleted it.
    - `record_losses`: how often the record may be lost, as when a backup is restored.
    - `needs_traffic`: whether replicas become ready only while a route selects them.
    - `terminating`: whether the pods of a revision that is scaled to zero take any amount of time to exit.
    """

    rollout: Rollout = field(converter=replace_analyses)
    engines: int = 2
    crashes: int = 1
    refusals: int = 1
    given_up: int = 1
    blind: int = 1
    outsiders: int = 1
    pod_failures: int = 1
    commands: tuple[str, ...] = ("abort", "retry")
    ticks: int | None = None
    templates: tuple[str, ...] = ("v2",)
    answers: tuple[JSON, ...] = (True, False, None)
    preview: bool = False
    prepared: bool = False
    probed: bool = True
    begins: str = "applied"
    guards: Guards = Guards()
    drafts: bool = False
    capacity: int | None = None
    scaled_from: int | None = None
    restorable: bool = False
    record_losses: int = 0
    needs_traffic: bool = False
    terminating: bool = False

    def __attrs_post_init__(self) -> None:
        """Reject invalid settings. Otherwise a typo could skip part of the search, which would still report success."""
        _check_choices("commands", self.commands, COMMANDS)
        _check_choices("begins", (self.begins,), BEGINS)
        _check_choices("caches", (self.guards.caches,), CACHES)
        if self.engines < 1:
            raise ValueError(f"engines must be at least 1, got {self.engines}")
        for name in (*FAULTS, "ticks", "capacity", "scaled_from", "record_losses"):
            if (getattr(self, name) or 0) < 0:
                raise ValueError(f"{name} must be 0 or more, got {getattr(self, name)}")
        if not self.answers or any(isinstance(answer, dict | list) for answer in self.answers):
            raise ValueError(f"answers must contain one or more scalar values, got {self.answers}")
        if len(set(self.revisions)) < len(self.revisions):
            raise ValueError(f"templates must be unique and must not include v1, got {self.templates}")
        if "apply" in self.commands and len(self.templates) < 2 and "undo" not in self.commands:
            raise ValueError(
                "the command apply needs two or more templates: the search starts with the first one already applied"
            )

    @property
    def revisions(self) -> tuple[RevisionId, ...]:
        """All revisions that can exist in the search, oldest first."""
        return tuple(RevisionId(name) for name in ("v1", *self.templates))

    @property
    def layers(self) -> tuple[str, ...]:
        """The router names, in promotion order."""
        return tuple(router.name for router in self.rollout.policy.routers)

    @property
    def costs(self) -> tuple[str, ...]:
        """The names of the events, such as `crash`, that the model checker allows only a limited number of times.

        Each step of the model has a `cost` field, an index into this tuple that says which limit the step counts
        against. Index 0 means that the step is not limited.
        """
        return ("", "crash", "refuse", "give up", "hide", "outsider", "fail", "tick", "restore", *COMMANDS)

    def budget(self) -> tuple[int, ...]:
        """Return how many crashes, rejected writes and other disruptions the model checker allows in one run.

        There is one count for each kind of disruption. `self.costs` lists the kinds in the same order.
        """
        return (
            0,
            *(getattr(self, name) for name in FAULTS),
            self.ticks or 0,
            self.record_losses,
            *(self.commands.count(name) for name in COMMANDS),
        )


def _check_choices(name: str, values: Iterable[str], choices: tuple[str, ...]) -> None:
    for value in values:
        if value not in choices:
            matches = get_close_matches(value, choices, 1)
            hint = f"did you mean {matches[0]}? " if matches else ""
            raise ValueError(f"{name}: unknown value {value!r}; {hint}Choose from: {', '.join(filter(None, choices))}")
