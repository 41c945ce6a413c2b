"""Coverage: what a search went through. That no scale-down does harm says little where nothing is scaled down."""

from __future__ import annotations

from collections import Counter
from collections.abc import Generator, Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

from bluegreen.core.actions import Forget, Point, Retire
from bluegreen.core.decide import Decision
from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import Record
from bluegreen.testing.explorer.bounds import COMMANDS
from bluegreen.testing.explorer.draft_transitions import DRAFT
from bluegreen.testing.explorer.engine_transitions import LATE
from bluegreen.testing.invariants.trace_queries import has_failed

if TYPE_CHECKING:
    from bluegreen.testing.explorer.state_tables import StateSpace
    from bluegreen.testing.explorer.states import WorldTransition

PHASES: Final = ("Progressing", "Paused", "Promoting", "Healthy", "Degraded")
LANDED: Final = ("landed: ensure", "landed: point", "landed: scale down", "landed: measure")
HAPPENED: Final = tuple(
    f"happened: {one}"
    for one in ("crash", "refuse", "give up", "a late landing", "hide", "outsider", "fail", "a command", "an answer")
)
JUDGED: Final = (
    "invariant 1: traffic moved",
    "invariant 2: traffic moved",
    "invariant 3: scaled down",
    "invariant 4: moved forward",
    "invariant 5: given up, with traffic elsewhere",
    "invariant 6: the layers differ",
    "invariant 7: left alone",
    "invariant 8: decided",
)
"""In how many decisions, or worlds left alone, there was something that the invariant could have objected to."""


def coverage(space: StateSpace, steps: Iterable[WorldTransition], unfaulted: int) -> Mapping[str, int]:
    """How often each thing was met, in different situations; 0 for what never was.

    `steps` are all transitions found, each once for the situation that it starts from; `unfaulted` is the number of
    worlds from which one engine went on without faults.
    """
    found = Counter(dict.fromkeys((*LANDED, *(f"saved: {one}" for one in PHASES), *HAPPENED, *JUDGED), 0))
    for step in steps:
        found.update(_met(space, step))
    found[JUDGED[6]] = unfaulted
    for shown, decision in space.decisions.decided():
        found.update(_could_break(decision, shown))
    return found


def _met(space: StateSpace, step: WorldTransition) -> Iterator[str]:
    cost = space.scope.costs[step.cost]
    if cost:
        yield f"happened: {'a command' if cost in COMMANDS else cost}"
    elif step.label == "{} saves":
        record = space.records.record(space.worlds.values[step.world].record_id)
        if record is not None:
            yield f"saved: {type(record.phase).__name__}"
    elif step.label.startswith(DRAFT):
        yield "saved: a draft"
    elif step.label.startswith(LATE):
        yield "happened: a late landing"
    elif " of {} says " in step.label:
        yield "happened: an answer"
    elif " does " in step.label and (step.change or "measure" in step.label):
        what = "scale down" if step.label.endswith(" down") else step.label.split()[2]
        yield f"landed: {what}"


def _could_break(decision: Decision, shown: tuple[object, ...]) -> Iterator[str]:
    record = decision.record
    moved = [one for one in decision.actions if isinstance(one, Point)]
    yield JUDGED[7]
    if moved:
        yield JUDGED[0]
        yield JUDGED[1]
    if any(isinstance(one, Retire | Forget) for one in decision.actions):
        yield JUDGED[2]
    if any(one.revision != record.stable for one in moved):
        yield JUDGED[3]
    if has_failed(record) and any(one not in (None, record.stable) for one in shown):
        yield JUDGED[4]
    if len(set(shown) - {None}) > 1:
        yield JUDGED[5]


PhaseChange = tuple[str, str]
"""From which phase to which."""


def add_phase_change(changes: set[PhaseChange], before: Record, after: Record) -> None:
    """Adds the change from one record's phase to the other's, if they differ."""
    change = (type(before.phase).__name__, type(after.phase).__name__)
    if change[0] != change[1]:
        changes.add(change)


@contextmanager
def record_phase_changes(changes: set[PhaseChange]) -> Generator[None]:
    """Adds every change of phase that decisions of this process make meanwhile, also those inside one decision."""
    slot: Any = Plan.__dict__["record"]

    def change(plan: Plan, record: Record) -> None:
        before = getattr(plan, "record", record)  # a plan in the making has none
        if before is not record:
            add_phase_change(changes, before, record)
        slot.__set__(plan, record)

    def read(plan: Plan) -> Record:
        record: Record = slot.__get__(plan, Plan)
        return record

    setattr(Plan, "record", property(read, change))  # noqa: B010 (a checker takes it for a plain field)
    try:
        yield
    finally:
        setattr(Plan, "record", slot)  # noqa: B010
