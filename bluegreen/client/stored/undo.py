"""The part of `undo` that is specific to a rollout whose record this process may write."""

from __future__ import annotations

from attrs import frozen

from bluegreen.client.author import user
from bluegreen.client.client import Confirm
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.observe import RolloutReader
from bluegreen.core.record import Record
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.undo import described, refusal, with_undo
from bluegreen.engine.engine import Engine, declare_undo
from bluegreen.engine.observation import Observation


@frozen
class StoredSource:
    """A stored declaration as it was read, with the record and the revisions of that moment."""

    handle: RolloutHandle
    rollout: Rollout
    record: Record
    workloads: WorkloadsState

    async def try_out(self, undone: Rollout, target: RevisionId, flags: str) -> tuple[Observation, list[str]]:
        """Return what the engine would observe once `undone` is declared, and warnings.

        Refuses a revision that cannot start any more, unless its running replicas can take the traffic.
        """
        async with self.handle.connect(undone) as backend:
            observation = await RolloutReader(self.handle, undone, backend).preview(self.record)
        problem = await self.handle.start_problem(undone, self.rollout)
        if not problem:
            return observation, []
        state = next(state for state in self.workloads.revisions if state.id == target)
        if state.available < (1 if target == self.record.stable else undone.replicas):
            cause = f"cannot roll back to {described(state)}, because its replicas cannot start: {problem}"
            raise refusal(f"{cause}. Restore that if you can", self.record, self.workloads)
        return observation, [f"revision {target} is still running, but its replicas cannot restart: {problem}"]

    async def declare(self, undone: Rollout, target: RevisionId, confirm: Confirm, by: str) -> None:
        """Save the pod template of `undone`, unless `confirm` raises an error for the version that it replaces."""

        def change(now: Rollout) -> Rollout:
            if now.template != undone.template:  # otherwise another operator has sent the same undo
                confirm(now.template, record)
            return with_undo(now, self.rollout, undone)

        async with self.handle.connect(self.rollout) as backend:
            record = (await backend.records.load()).record or self.record
            await declare_undo(Engine(self.rollout, backend), change, target, record, self.workloads, by or user())
