"""Gates: checks that must pass before traffic moves, or before a release is complete.

A gate is an immutable object without side effects. It is evaluated in every decision until it passes or fails. Its
result is stored, and is valid only for that revision in that attempt. Gates that run at the same point of a release are
evaluated in order, each after the previous ones have passed.

A gate that needs I/O returns a task (`Measure` or `RunHook`) in its answer, and later finds the result in
`Release.outcomes`. The gate must return the task at every evaluation until it finishes, or the task is cancelled.
"""

from __future__ import annotations

import math
import posixpath
from collections.abc import Mapping
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final, Protocol

from attrs import evolve, field, frozen

from bluegreen.core.actions import RunHook, Task
from bluegreen.core.record import Approval, PauseReason, TrafficMove, elapsed
from bluegreen.core.release_variables import image_fields
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import Hook, HookPoint, OnDeadline, OnHookFailure, RevisionId, Rollout
from bluegreen.core.spec.check import PROMOTION as PROMOTION
from bluegreen.core.units import backoff_s

__all__ = ["Answer", "CannotSay", "Gate", "No", "OnDeadline", "Release", "Stage", "WaitUntil", "Yes"]


class Stage(StrEnum):
    """The point in a release at which a gate is evaluated.

    - `PRE_PREVIEW`: before the revision has any replicas.
    - `PRE_PROMOTION`: when the revision is available.
    - `POST_PROMOTION`: when the revision has the live traffic.
    - `ON_ABORT`: after the attempt has failed. These gates delay the next attempt, but not the rollback.
    - `POST_RETIREMENT`: once only the stable revision is left, if an `afterRetirement` hook is due. Custom gates run
      before the hooks. A failure rolls nothing back.
    """

    PRE_PREVIEW = "prePreview"
    PRE_PROMOTION = "prePromotion"
    POST_PROMOTION = "postPromotion"
    ON_ABORT = "onAbort"
    POST_RETIREMENT = "postRetirement"


@frozen
class Yes:
    """The result of a gate that has passed.

    Normally the gate is not evaluated again in this attempt. The exception is a gate with `must_hold = True`, which
    must keep passing until the promotion. For such a gate, `until` is the time of the next check (default: in one
    minute).

    `run` is the gate's analysis run (its measurements and verdict), if it has one. The engine stores the run, and
    passes it back to the gate in `Release.run`. Measurement results that the run contains are no longer listed in
    `Release.outcomes`.
    """

    reason: str
    run: AnalysisRun | None = None
    until: datetime | None = None


@frozen
class No:
    """The result of a gate that has failed, which aborts the attempt.

    If the gate runs after promotion and the policy has `onFailure: freeze`, traffic is not rolled back.
    """

    reason: str
    run: AnalysisRun | None = None


@frozen
class WaitUntil:
    """The result of a gate that is pending until the time `when`.

    The gate is evaluated again then, or as soon as one of the measurements or hooks in `tasks` finishes.
    """

    when: datetime
    reason: str
    tasks: tuple[Task, ...] = ()
    pause: PauseReason = PauseReason.GATE
    run: AnalysisRun | None = None


@frozen
class CannotSay:
    """The result of a gate that is pending with no known end time.

    The gate is waiting for a human operator, or for one of the measurements or hooks in `tasks` to finish.
    """

    reason: str
    tasks: tuple[Task, ...] = ()
    pause: PauseReason = PauseReason.GATE
    run: AnalysisRun | None = None


Answer = Yes | No | WaitUntil | CannotSay
"""The result of evaluating a gate."""
HOOK_SUCCEEDED: Final = Yes("hook succeeded")
"""The answer for a hook that finished without an error. An approved hook, or an ignored failure, has another."""


@frozen
class Release:
    """The information about a release that is passed to a gate each time the gate is evaluated.

    - `asked_at`: when this gate was first evaluated in this attempt.
    - `approval`: a human operator's approval of this gate in this attempt, if any.
    - `outcomes`: the results of this attempt's finished measurements and hooks, oldest first. Results that an analysis
      run already contains are left out.
    - `asked`: the keys of the measurements and hooks that were requested and have not finished.
    - `again`: how many times a human operator has requested that this gate run again.
    - `run`: the analysis run (measurements and verdict so far) that this gate returned the last time it was evaluated.
      Gates keep no state of their own, so this is how an analysis continues.
    - `images`, `stable_images`: the images of `revision` and of `stable` by container name, in the order of the pod
      template. Use these instead of `rollout.template`, which may already belong to the next release.
    """

    rollout: Rollout
    revision: RevisionId
    stable: RevisionId | None
    attempt: int
    asked_at: datetime
    approval: Approval | None = None
    outcomes: tuple[Outcome, ...] = ()
    asked: tuple[Key, ...] = ()
    again: int = 0
    run: AnalysisRun | None = None
    images: Mapping[str, str] = field(factory=dict[str, str], kw_only=True, hash=False)
    stable_images: Mapping[str, str] = field(factory=dict[str, str], kw_only=True, hash=False)


class Gate(Protocol):
    """A check that can block a release.

    `name` must be unique within the rollout. If the gate is still pending `deadline_seconds` after it was first
    evaluated, `on_deadline` decides what happens.

    A gate that has passed stays passed for the whole attempt. If its condition must still be true when traffic moves
    (office hours, for example), set `must_hold = True`: the gate is then evaluated in every decision until the
    promotion. An operator's approval passes any custom gate.
    """

    @property
    def name(self) -> str: ...
    @property
    def stage(self) -> Stage: ...
    @property
    def deadline_seconds(self) -> int | None: ...
    @property
    def on_deadline(self) -> OnDeadline: ...

    def answer(self, release: Release, now: datetime) -> Answer:
        """Evaluate the gate at time `now`. The same arguments must give the same answer. Must not raise."""
        ...


def must_hold(gate: Gate) -> bool:
    """Return True if the gate has the optional attribute `must_hold`, and so must keep passing until the promotion."""
    return bool(getattr(gate, "must_hold", False))


@frozen
class ManualGate:
    """A gate that waits for an operator to run `promote` or `approve` (autoPromotionEnabled: false)."""

    name: str = PROMOTION
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = None
    on_deadline: OnDeadline = OnDeadline.HOLD

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass if an operator has approved this revision in this attempt. Otherwise stay pending."""
        if release.approval:
            return Yes(f"approved by {release.approval.by}")
        command = "promote" if self.name == PROMOTION else f"approve {self.name}"
        return CannotSay(f"waiting for an operator to {command}", pause=PauseReason.PERSON)


@frozen
class ClockGate:
    """A gate that passes after `seconds` (autoPromotionSeconds), or earlier if an operator approves this attempt."""

    seconds: int
    name: str = PROMOTION
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass if an operator has approved, or `seconds` after this gate was first evaluated. Until then, wait."""
        if release.approval:
            return Yes(f"approved by {release.approval.by}")
        wait = timedelta(seconds=self.seconds)
        if elapsed(release.asked_at, now) >= wait:
            return Yes(f"{self.seconds} s have passed (autoPromotionSeconds)")
        when = release.asked_at + wait
        return WaitUntil(when, f"automatic promotion at {when:%H:%M:%S} UTC", pause=PauseReason.CLOCK)


HOOK_STAGES: Final = {
    HookPoint.BEFORE_PREVIEW: Stage.PRE_PREVIEW,
    HookPoint.BEFORE_PROMOTION: Stage.PRE_PROMOTION,
    HookPoint.AFTER_PROMOTION: Stage.POST_PROMOTION,
    HookPoint.ON_ABORT: Stage.ON_ABORT,
    HookPoint.AFTER_RETIREMENT: Stage.POST_RETIREMENT,
}
FIRST_RETRY_S = 2.0
"""Seconds before the first retry of a hook that failed to start. The delay doubles with each retry."""
LAST_RETRY_S = 60.0
"""Maximum seconds between retries of a hook that failed to start."""
_GRACE_S = 30.0
"""Seconds by which the engine's timeout for a hook exceeds the gate's deadline, so that the deadline applies first.

A hook whose `on_deadline` is `HOLD` has no engine timeout.
"""


@frozen
class HookGate:
    """A gate that passes when a hook from `policy.hooks` has succeeded, such as a migration, webhook or command."""

    hook: Hook

    @property
    def name(self) -> str:
        """The gate's name, made of when the hook runs and the hook's name, such as `beforePreview/migrate`."""
        return f"{self.hook.point}/{self.hook.name}"

    @property
    def stage(self) -> Stage:
        """When in the release this gate is evaluated, such as `PRE_PREVIEW` for a `beforePreview` hook."""
        return HOOK_STAGES[self.hook.point]

    @property
    def deadline_seconds(self) -> int | None:
        """The hook's deadline, in seconds."""
        return self.hook.deadline_seconds

    @property
    def on_deadline(self) -> OnDeadline:
        """What to do if the hook has not finished by its deadline: the hook's `on_deadline` setting.

        If the hook's failures are configured to be ignored, a missed deadline does not abort the release either, so
        `ABORT` is replaced by `CONTINUE`.
        """
        policy = self.hook.on_deadline
        return OnDeadline.CONTINUE if policy is OnDeadline.ABORT and self.harmless else policy

    @property
    def harmless(self) -> bool:
        """Whether the release continues when the hook fails."""
        if self.hook.on_failure is not None:
            return self.hook.on_failure is OnHookFailure.CONTINUE
        return self.hook.kind == "webhook" and self.hook.point is HookPoint.AFTER_PROMOTION

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass if the hook succeeded or a human operator approved it. Fail if it failed, unless failures are ignored.

        Stay pending while the hook runs. A hook that failed to start is retried. The hook's result stays in the
        record (`Record.outcomes`) until the next attempt.
        """
        if release.approval:
            return Yes(f"approved by {release.approval.by}")
        outcomes = [outcome for outcome in release.outcomes if outcome.key.run == self.name]
        if not outcomes:
            return CannotSay(f"running hook {self.name}", (self._task(release, 0, now),))
        last = outcomes[-1]
        if not last.error:
            return HOOK_SUCCEEDED
        if not last.retry:
            return Yes(f"hook failed, but the release continues: {last.error}") if self.harmless else No(last.error)
        task = self._task(release, len(outcomes), now)
        late = elapsed(release.asked_at, now) >= timedelta(seconds=self.hook.deadline_seconds)
        if late and task.key not in release.asked:
            return CannotSay(f"hook {self.name} has no result: {last.error}")
        when = last.finished_at + timedelta(seconds=backoff_s(len(outcomes), FIRST_RETRY_S, LAST_RETRY_S))
        if now < when:
            return WaitUntil(when, f"hook {self.name} has no result, retrying at {when:%H:%M:%S} UTC: {last.error}")
        return CannotSay(f"retrying hook {self.name}: {last.error}", (task,))

    def _task(self, release: Release, number: int, now: datetime) -> RunHook:
        details = {
            "rollout": release.rollout.name,
            "namespace": release.rollout.namespace,
            "revision": release.revision,
            "stable": release.stable,
            "attempt": release.attempt,
            "hook": self.name,
            **image_fields(release.images, release.stable_images),
        }
        key = Key(release.revision, release.attempt, self.name, number=number)
        hook = {"kind": self.hook.kind, **self.hook.options, "release": details}
        if now != release.asked_at:
            hook["resumed"] = True
        if self.hook.kind == "command" and (folder := release.rollout.policy.local.folder):
            hook["cwd"] = posixpath.join(folder, str(self.hook.options.get("cwd") or ""))
        held = self.hook.on_deadline is OnDeadline.HOLD  # it may finish late, so a timeout must not fail it
        limit_s = math.inf if held else self.hook.deadline_seconds + _GRACE_S
        return RunHook(key, hook, limit_s, self.hook.secrets)


@frozen
class MoveHookGate(HookGate):
    """The gate of an `always` hook that runs outside a promotion, as after a rollback."""

    move: TrafficMove

    @property
    def name(self) -> str:
        """The hook's gate name with the number of the move, because one attempt may move traffic several times."""
        return f"{HookGate(self.hook).name}.{self.move.number}"

    def _task(self, release: Release, number: int, now: datetime) -> RunHook:
        task = super()._task(release, number, now)
        moved = {"revision": self.move.revision, "hook": HookGate(self.hook).name, "move": self.move.number}
        return evolve(task, hook={**task.hook, "release": {**task.hook["release"], **moved}})
