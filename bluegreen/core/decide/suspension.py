"""Suspends the checks of a release while the rollout is scaled to zero. A revision without replicas would fail them."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core.decide.decision import Plan
from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import Stage
from bluegreen.core.record import GateMemory
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS

SUSPENDED = "suspended because spec.replicas was set to 0"
_ANALYSES = {Stage.PRE_PROMOTION: PRE_ANALYSIS, Stage.POST_PROMOTION: POST_ANALYSIS}


def suspend_analysis(plan: Plan, stage: Stage) -> None:
    """Mark the analysis of `stage` as suspended, and end its run, if the analysis still has measurements to take."""
    record = plan.record
    name = _ANALYSES[stage]
    if record.waived() or record.approved(name) or name not in {gate.name for gate in gates_of(plan.rollout, stage)}:
        return
    assert record.current is not None  # every attempt has a revision
    unasked = GateMemory(name, record.current, record.attempt, plan.now)
    memory = next((memory for memory in record.gates if memory.gate == name), unasked)
    run = memory.run
    if run is not None and run.phase.is_terminal and run.again >= record.asked_again(name):
        return
    if run is not None and not run.phase.is_terminal:
        run = evolve(run.ended(plan.now, SUSPENDED), suspended=True)
    suspended = evolve(memory, why=SUSPENDED, run=run, suspended=True)
    plan.remember(gates=(*(other for other in record.gates if other.gate != name), suspended))


def resume_analysis(plan: Plan) -> None:
    """Let a suspended analysis be evaluated again. Its gate then starts a new run."""
    gates = plan.record.gates
    if any(memory.suspended for memory in gates):
        plan.remember(gates=tuple(evolve(gate, why="", suspended=False) if gate.suspended else gate for gate in gates))
