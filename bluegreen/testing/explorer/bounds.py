"""The bounds of a search: what may happen, how often, and which guarantees hold; and a gate with any answer."""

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
    """Measures once, and says what came back: True yes, False no, anything else that it cannot say.

    Then a person's wish (`promote`) has it measure once more.
    """

    name: str = "check"
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pure: it rests on the outcomes of this attempt alone."""
        key = Key(release.revision, release.attempt, self.name, number=release.again)
        came = next((one for one in release.outcomes if one.key == key), None)
        if came is None:
            return CannotSay("is measured", (Measure(key, "search"),))
        if came.value is True:
            return Yes("measured well")
        if came.value is False or came.error:
            return No(came.error or "measured badly")
        return CannotSay("came to no verdict", pause=PauseReason.INCONCLUSIVE)


def replace_analyses(rollout: Rollout) -> Rollout:
    """The rollout with a check in the place of each analysis: it is one measurement then, which may say anything."""
    strategy = rollout.strategy
    found = list(rollout.gates)
    if strategy.pre_promotion_analysis is not None:
        found.append(Check(PRE_ANALYSIS))
    if strategy.post_promotion_analysis is not None:
        found.append(Check(POST_ANALYSIS, Stage.POST_PROMOTION))
    bare = evolve(strategy, pre_promotion_analysis=None, post_promotion_analysis=None)
    return evolve(rollout, strategy=bare, gates=tuple(found))


COMMANDS: Final = ("abort", "promote", "promote-full", "retry", "apply", "undo")
"""What people may do: the last two declare the next template, and the one before."""

BEGINS: Final = ("applied", "promoting", "promoted")
"""Where a search may begin; see `Scope`."""

CACHES: Final = ("", "marked", "live")
"""What a look may read instead of the world; see `Guards`."""

FAULTS: Final = ("crashes", "refusals", "given_up", "blind", "outsiders", "pod_failures")
"""What may go wrong: fields of `Scope` that say how often."""


@frozen
class Guards:
    """What the world and the engine guarantee. A search with one of them taken away shows what it is needed for."""

    cas_layers: bool = True
    cas_workloads: bool = True
    cas_record: bool = True
    tokens_are_unique: bool = True
    """False: a layer's token is a hash of its content, and comes back with it."""
    record_first: bool = True
    """False: a look reads the world, and loads the record only then."""
    caches: str = ""
    """`marked`: what a look shows may be older than the record, and says so; `live`: it does not say so."""
    drafts_are_followed: bool = True
    """False: an engine goes on deciding on its cache after another one has saved."""


@frozen
class Scope:
    """The bounds of a search. Raises `ValueError` for what there is not.

    An analysis of the rollout is replaced by a `Check`: one measurement, which may say anything.
    `templates` are the revisions after the first, `v1`; with none at all the search begins with nothing deployed. Else
    `begins` says when: with v1 settled and the next one just `applied`; `promoting`, once the first layer has been
    pointed at it; or `promoted`, once it is Healthy. Numbers say how often a thing may happen in one run, and `ticks`
    how often time may pass (None: without end); `given_up` is for writes that their engine waits for no longer, and
    that may still land. `commands` may be named several times. `answers` is what a measurement may come back with; of a
    hook: True success, False failure, None that it did not begin. `preview`, `prepared` and `probed`: what the layers
    are like. `drafts`: engines also decide on a cache that lags, as the controller's do.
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

    def __attrs_post_init__(self) -> None:
        """A misspelt bound would make a smaller search that calls itself complete."""
        _known("commands", self.commands, COMMANDS)
        _known("begins", (self.begins,), BEGINS)
        _known("caches", (self.guards.caches,), CACHES)
        if self.engines < 1:
            raise ValueError(f"a search needs at least one engine; engines is {self.engines}")
        for name in (*FAULTS, "ticks"):
            if (getattr(self, name) or 0) < 0:
                raise ValueError(f"{name} says how often a thing may happen: 0 or more; it is {getattr(self, name)}")
        if not self.answers or any(isinstance(one, dict | list) for one in self.answers):
            raise ValueError(f"answers needs at least one, and each a single value; it is {self.answers}")
        if len(set(self.revisions)) < len(self.revisions):
            raise ValueError(f"templates are named once each, and v1 is there already; they are {self.templates}")
        if "apply" in self.commands and len(self.templates) < 2 and "undo" not in self.commands:
            raise ValueError("apply declares the template after the next one: name two or more templates")

    @property
    def revisions(self) -> tuple[RevisionId, ...]:
        """All revisions that there may be, oldest first."""
        return tuple(RevisionId(one) for one in ("v1", *self.templates))

    @property
    def layers(self) -> tuple[str, ...]:
        """The layers' names, in the order of promotion."""
        return tuple(one.name for one in self.rollout.policy.routers)

    @property
    def costs(self) -> tuple[str, ...]:
        """What has a budget, by name; the number of a cost is its place here, and the first costs nothing."""
        return ("", "crash", "refuse", "give up", "hide", "outsider", "fail", "tick", *COMMANDS)

    def budget(self) -> tuple[int, ...]:
        """How often each cost may be paid."""
        return (
            0,
            *(getattr(self, one) for one in FAULTS),
            self.ticks or 0,
            *(self.commands.count(one) for one in COMMANDS),
        )


def _known(name: str, given: Iterable[str], there: tuple[str, ...]) -> None:
    for one in given:
        if one not in there:
            near = get_close_matches(one, there, 1)
            meant = f"did you mean {near[0]}? " if near else ""
            raise ValueError(f"{name}: there is no {one!r}; {meant}There is {', '.join(filter(None, there))}")
