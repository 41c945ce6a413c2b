"""The loss of the record in the model checker, as when a backup without status is restored.

The backend's mark on the stable revision is the only history that survives. The model remembers which revisions had not
passed their gates, and checks that none of them gets traffic or becomes stable until it has.
"""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import Stage
from bluegreen.core.record import Promoting, Record, WaiverKind
from bluegreen.core.spec import RevisionId
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.replica_model import scaled_up, with_available
from bluegreen.testing.explorer.states import ALL_REVISIONS, NO_REVISION, WorldState
from bluegreen.testing.invariants.hold import Watch
from bluegreen.testing.invariants.returns import ReturnLog


def losses(scope: Scope, world: WorldState, record: Record | None) -> Iterator[tuple[str, WorldState]]:
    """Yield a description and the resulting state for each way in which the record can be lost in this state.

    Either nothing else changes, or all pods start again. In that case the routers may come back without a revision, or
    the stable revision may come back only after the engines have started.
    """
    if record is None or record.stable is None:
        return
    names = scope.revisions
    stable = names.index(record.stable)
    if world.workloads[stable] is None:
        return  # a deleted revision takes its mark with it
    passed = {record.stable, record.previous, *record.proven}
    answers = {gate.gate: gate.answer for gate in record.gates if gate.attempt == record.attempt}
    if all(answers.get(gate.name) == "yes" for stage in Stage for gate in gates_of(scope.rollout, stage)):
        passed.add(record.current)
    lost = world._replace(
        record_id=0,
        outstanding=(0,) * len(world.outstanding),
        late=(),
        emptied=0,
        engine_routed=0,
        returns=ReturnLog(),
        watch=Watch(),
        editing=NO_REVISION,
        marked=stable,
        ungated=sum(1 << number for number, name in enumerate(names) if name not in passed),
    )
    yield "# the record is lost", lost
    restored = lost._replace(workloads=tuple(counts and with_available(counts, 0) for counts in world.workloads))
    yield "# a backup is restored", restored
    for target, name in ((NO_REVISION, "nothing"), (ALL_REVISIONS, "everything")):
        layers = tuple(layer._replace(active=target) for layer in world.layers)
        yield f"# a backup is restored, and the routers select {name}", restored._replace(layers=layers)
    if all(layer.active == stable for layer in world.layers):
        workloads = (*restored.workloads[:stable], None, *restored.workloads[stable + 1 :])
        late = restored._replace(workloads=workloads, restoring=stable)
        yield f"# a backup is restored, but {record.stable} is not back yet", late


def fully_restored(scope: Scope, world: WorldState) -> WorldState:
    """Return the state after a restore has brought back the revision that was still missing, if any."""
    number = world.restoring
    if number == NO_REVISION:
        return world
    counts = world.workloads[number] or scaled_up(scope, world.workloads, number, scope.rollout.replicas)
    workloads = (*world.workloads[:number], counts, *world.workloads[number + 1 :])
    return world._replace(workloads=workloads, restoring=NO_REVISION)


def with_gates_tracked(world: WorldState, record: Record, names: tuple[RevisionId, ...]) -> WorldState:
    """Return the state after `record` is saved. A revision whose promotion starts in the usual way is gated again."""
    if not world.ungated or not isinstance(record.phase, Promoting):
        return world
    waiver = record.waived()
    if waiver is not None and waiver.kind is WaiverKind.FIRST_DEPLOYMENT:
        return world
    return world._replace(ungated=world.ungated & ~(1 << names.index(record.phase.revision)))


def check_adoption(world: WorldState, record: Record, names: tuple[RevisionId, ...]) -> str:
    """Return a violation if `record` makes a revision stable that skipped its gates because the record was lost."""
    if world.ungated and record.stable is not None and world.ungated >> names.index(record.stable) & 1:
        return f"invariant 4: {record.stable} became stable after the record was lost, without passing its gates"
    return ""
