"""Reads the state and the output of hooks from a rollout's record."""

from __future__ import annotations

from attrs import frozen

from bluegreen.core.hook_runs import follows_move, point_of
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import HookPoint


@frozen
class HookView:
    """The latest run of one hook in the current attempt. `outcome` is its result, or None while it is running."""

    key: Key
    outcome: Outcome | None = None

    @property
    def name(self) -> str:
        """The hook's full name, such as `beforePreview/migrate`."""
        return self.key.run

    @property
    def succeeded(self) -> bool:
        """True if the hook has finished without an error."""
        return self.outcome is not None and not self.outcome.error


def hook_name(gate: str) -> str:
    """Return `migrate` for the gate `beforePreview/migrate`, or an empty string if the gate is not a hook."""
    return gate.partition("/")[2].partition(".")[0] if point_of(gate) else ""


def follows_attempt(gate: str) -> bool:
    """Return True if the gate is a hook that runs after its attempt has ended."""
    return point_of(gate) in (HookPoint.ON_ABORT, HookPoint.AFTER_RETIREMENT) or follows_move(gate)


def hooks_in(record: Record | None) -> dict[str, HookView]:
    """Return the hooks that the current attempt has started, by full name, in the order in which they started."""
    if record is None:
        return {}
    runs = [*(HookView(outcome.key, outcome) for outcome in record.outcomes), *map(HookView, record.asked)]
    current = (record.current, record.attempt)
    return {run.name: run for run in runs if hook_name(run.name) and (run.key.revision, run.key.attempt) == current}
