"""Keeps a job running for longer if another job waits for it, or if its `after` gate is about to pass."""

from __future__ import annotations

import asyncio
from typing import Final

from attrs import define, field

from bluegreen.client.state import RolloutState
from bluegreen.client.stored.finish import NOT_DONE, Ending
from bluegreen.core.exit_code import Exit
from bluegreen.core.record import Healthy, Paused
from bluegreen.core.restrictions.dependencies import dependency_gates
from bluegreen.core.snapshot import Observed, Unobserved
from bluegreen.core.spec.dependencies import is_at_least

AWAITED_GATE_S: Final = 300.0
"""How long, in seconds, a job waits at an `after` gate that should pass without an operator.

That covers replicas that are still terminating. It is limited because a replica may never stop, and because a rollout
that the command has released may have failed since. The dependency's release and scale-down delay do not count.
"""


@define
class PlaceInOrder:
    """A job's relation to the other jobs of its command.

    `has_dependents` is True if another job starts when this one has succeeded. `awaited_gates` are the `after` gates
    whose rollouts the command has released. They pass without an operator, so a pause at one does not end the job.
    """

    has_dependents: bool = False
    awaited_gates: frozenset[str] = frozenset()
    _wait: tuple[str, float] | None = field(default=None, init=False)
    """The gate and the expected delay of the wait that began at `_since_s`."""
    _since_s: float = field(default=0.0, init=False)

    def waits_at(self, gate: str, state: RolloutState | None, *, is_late: bool = False) -> bool:
        """Return True if the job keeps running although its release is paused at this gate.

        `is_late` says that the last attempt to read `state` timed out.
        """
        delay_s = _expected_delay_s(gate, state) if state else None
        if delay_s is None and not is_late and gate not in self.awaited_gates:
            return False
        delay_s = delay_s or 0.0
        now_s = asyncio.get_running_loop().time()
        if self._wait != (gate, delay_s):
            self._wait = (gate, delay_s)
            self._since_s = now_s
        return now_s - self._since_s < delay_s + AWAITED_GATE_S

    def ending(self, ending: Ending, state: RolloutState) -> Ending:
        """Return how the job ends, given the `ending` that it would have alone."""
        workloads = state.observation.snapshot.workloads
        if state.decision is None or not isinstance(workloads, Observed):
            return ending
        phase = state.decision.record.phase
        if ending.code is Exit.PAUSED and isinstance(phase, Paused) and self.waits_at(phase.gate, state):
            return NOT_DONE
        if ending.code is not Exit.OK or not self.has_dependents:
            return ending
        if not isinstance(phase, Healthy):  # a new revision with 0 replicas
            return Ending(Exit.PAUSED)
        if workloads.value.running_besides(phase.revision):
            return Ending(None, ending.reason or "the old replicas are still stopping")
        return ending


def _expected_delay_s(name: str, state: RolloutState) -> float | None:
    """Return `clears_in_s` of the dependency behind a gate, or None if the gate will not pass by itself."""
    gates = dependency_gates(state.observation.rollout, state.observation.snapshot)
    gate = next((gate for gate in gates if gate.name == name), None)
    if gate is None or gate.state is None:
        return None
    if isinstance(gate.state, Unobserved):  # the read was too slow
        return 0.0
    if gate.state.obstacle:
        return gate.state.clears_in_s
    needed = gate.dependency.version
    return 0.0 if not needed or is_at_least(gate.state.version, needed) else None  # the controller has yet to see it
