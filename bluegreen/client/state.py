"""One observation of a rollout, together with what its engine would decide next."""

from __future__ import annotations

from datetime import datetime

from attrs import evolve, field, frozen

from bluegreen.core.actions import Retire
from bluegreen.core.decide import Decision, decide
from bluegreen.core.outages import as_supervisor_sees
from bluegreen.core.record import Healthy, Record
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import Rollout
from bluegreen.engine.observation import Observation
from bluegreen.ports import Stored
from bluegreen.views.rollout import RolloutView, view_of


@frozen
class RolloutState:
    """One observation of a rollout. `decision` is what the engine would do next, or None if there is no record."""

    observation: Observation
    at: datetime
    driver: int | str | None
    decision: Decision | None = field()

    @decision.default
    def _decide(self) -> Decision | None:
        observation = self.observation
        record = observation.stored.record
        snapshot = as_supervisor_sees(observation.snapshot, record, self.driver)
        return decide(observation.rollout, record, snapshot, self.at) if record is not None else None

    @staticmethod
    def after_step(
        rollout: Rollout, snapshot: Snapshot, decision: Decision, at: datetime, driver: int | str | None
    ) -> RolloutState:
        """Return the state after this process has made `decision` from `snapshot`, and has saved its record."""
        return RolloutState(Observation(Stored("", decision.record, rollout), rollout, snapshot), at, driver, decision)

    def after_scale_down(self, action: Retire) -> RolloutState:
        """Return the state once the backend has accepted `action`. A command may exit before it observes again."""
        snapshot = self.observation.snapshot
        seen = snapshot.workloads
        assert isinstance(seen, Observed)  # only an observed revision is scaled down
        revisions = tuple(
            evolve(revision, replicas=action.replicas) if revision.id == action.revision else revision
            for revision in seen.value.revisions
        )
        workloads = evolve(seen, value=evolve(seen.value, revisions=revisions))
        return evolve(self, observation=evolve(self.observation, snapshot=evolve(snapshot, workloads=workloads)))

    def view(self, *, decided: bool = False) -> RolloutView:
        """Return the rollout's state for display.

        The state comes from the stored record, or with `decided` from the record that the engine would save next. A
        command's exit code is based on the latter, so its final output uses that record too, unless a supervisor has
        saved the same result. Only the supervisor's message names its own errors.
        """
        record = self.observation.stored.record
        if record and self.decision:
            record = self._shown_record(record, self.decision.record, is_final=decided)
        return view_of(self.observation.rollout, record, self.observation.snapshot, self.at, self.driver)

    def _shown_record(self, stored: Record, decided: Record, *, is_final: bool) -> Record:
        if is_final:
            is_current = self.driver is not None and self.is_saved and _result(stored) == _result(decided)
            return evolve(decided, phase=stored.phase) if is_current else decided
        if self.driver is None and _has_recovered(stored, decided):  # no process would update the message
            return evolve(stored, phase=decided.phase)
        return stored

    @property
    def is_saved(self) -> bool:
        """Whether the stored record has caught up with the decision.

        If another process reconciles the rollout, a command waits for that process to save before it exits, so that the
        user's next command does not see an older state. Only the phase, the revisions, the attempt and the pending user
        request are compared.
        """
        stored = self.observation.stored.record

        def state(record: Record) -> tuple[object, ...]:
            return (type(record.phase), record.current, record.stable, record.attempt, record.request)

        return stored is not None and self.decision is not None and state(stored) == state(self.decision.record)


def _result(record: Record) -> tuple[object, ...]:
    return evolve(record.phase, message=""), record.findings, record.asked, _unconfirmed_routes(record)


def _unconfirmed_routes(record: Record) -> set[str]:
    return {layer.name for layer in record.layers if layer.off_since}


def _has_recovered(stored: Record, decided: Record) -> bool:
    """Return True if a route of a Healthy rollout is confirmed again, which the stored message cannot know."""
    is_healthy = isinstance(stored.phase, Healthy) and isinstance(decided.phase, Healthy)
    return is_healthy and _unconfirmed_routes(decided) < _unconfirmed_routes(stored)
