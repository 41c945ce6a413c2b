"""The gates of a rollout: which there are, what they answer, and the measurements and hooks that they ask for."""

from __future__ import annotations

from datetime import timedelta
from typing import assert_never

from attrs import evolve

from bluegreen.core import stored_text
from bluegreen.core.actions import Cancel, Task
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.moments import clamped
from bluegreen.core.gates import (
    PROMOTION,
    Answer,
    CannotSay,
    ClockGate,
    Gate,
    HookGate,
    ManualGate,
    No,
    OnDeadline,
    Release,
    Stage,
    WaitUntil,
    Yes,
)
from bluegreen.core.record import RECOVERING, Degraded, GateMemory, Healthy, Reason, Waiver
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.snapshot import Key
from bluegreen.core.spec import Analysis, Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS


def gates_of(rollout: Rollout, stage: Stage) -> tuple[Gate, ...]:
    """The gates of this stage, in the order in which they are asked.

    Before promotion: the user's own, the analysis, the pause, the hooks. The pause comes after all that could still
    say no, as in Argo (autoPromotionSeconds counts from there), and the hooks run when traffic is about to move.
    After it: the hooks, the user's own, the analysis.
    """
    own = tuple(gate for gate in rollout.gates if gate.stage == stage)
    hooks = tuple(gate for gate in map(HookGate, rollout.policy.hooks) if gate.stage is stage)
    strategy = rollout.strategy
    if stage is Stage.PRE_PROMOTION:
        before = _analysis_gate(PRE_ANALYSIS, stage, strategy.pre_promotion_analysis)
        return (*own, *before, *_pause_gate(rollout), *hooks)
    if stage is Stage.POST_PROMOTION:
        return (*hooks, *own, *_analysis_gate(POST_ANALYSIS, stage, strategy.post_promotion_analysis))
    return (*hooks, *own)


def _analysis_gate(name: str, stage: Stage, analysis: Analysis | None) -> tuple[Gate, ...]:
    if analysis is None:
        return ()
    from bluegreen.core.analysis import (
        AnalysisGate,  # it takes a third of the library's time to import; few need it at once
    )

    return (AnalysisGate(name, stage, analysis),)


def _pause_gate(rollout: Rollout) -> tuple[Gate, ...]:
    strategy = rollout.strategy
    if not strategy.auto_promotion_enabled:
        return (ManualGate(),)
    return (ClockGate(strategy.auto_promotion_seconds),) if strategy.auto_promotion_seconds else ()


def acknowledge(plan: Plan) -> None:
    """Takes the outcomes that came back into the record, and stops asking for what they answer."""
    record = plan.record
    mine = (record.current, record.attempt)
    came = [one for one in plan.snapshot.outcomes if one.key in record.asked]
    if not came:
        return
    keys = {one.key for one in came}
    kept = [clamped(one, plan.now) for one in came if (one.key.revision, one.key.attempt) == mine]
    plan.remember(
        asked=tuple(key for key in record.asked if key not in keys),
        outcomes=(*record.outcomes, *sorted(kept, key=lambda one: (one.finished_at, one.key.run, one.key.number))),
    )


def cancel_unwanted(plan: Plan) -> None:
    """Cancels the work that no gate waits for any more; it stays asked for until its outcome says that it ended."""
    for key in plan.record.asked:
        if not _wanted(plan, key):
            plan.act(Cancel(key))


def _wanted(plan: Plan, key: Key) -> bool:
    """Whether some gate that is being asked may still wait for this work."""
    record = plan.record
    if (key.revision, key.attempt) != (record.current, record.attempt):
        return False
    stages = _open_stages(plan)
    for stage in Stage:
        for gate in gates_of(plan.rollout, stage):
            if _belongs(key, gate):
                return stage in stages and _open(plan, gate) and key in plan.awaited.get(gate.name, (key,))
    return bool(stages - {Stage.ON_ABORT})  # a gate of one's own may call its work what it likes


def _belongs(key: Key, gate: Gate) -> bool:
    name, _, number = key.run.rpartition(".")
    return key.run == gate.name or (name == gate.name and number.isdecimal())


def _open_stages(plan: Plan) -> set[Stage]:
    """The stages whose gates may be asked in this phase."""
    record = plan.record
    phase = plan.record.phase
    if isinstance(phase, Degraded) and phase.reason not in RECOVERING:
        return set() if phase.reason is Reason.FROZEN else {Stage.ON_ABORT}
    if isinstance(phase, Healthy) or record.current == record.stable:
        return set()
    return {stage for stage in Stage if stage is not Stage.ON_ABORT and _waived(plan, stage) is None}


def _waived(plan: Plan, stage: Stage) -> Waiver | None:
    """Why no gate of this stage is asked in this attempt. What a first deployment needs done before, it needs too."""
    waiver = plan.record.waived()
    needed = stage is Stage.ON_ABORT or (
        stage is Stage.PRE_PREVIEW and waiver and waiver.why == stored_text.FIRST_DEPLOYMENT
    )
    return None if needed else waiver


def gates_asked(plan: Plan) -> bool:
    """Some gate before the promotion has been asked in this attempt."""
    names = {gate.name for gate in gates_of(plan.rollout, Stage.PRE_PROMOTION)}
    return any(_mine(plan, memory) and memory.gate in names for memory in plan.record.gates)


def checks_due(plan: Plan) -> bool:
    """Some gate is about to be asked for the first time in this attempt, or a person who has not said yes yet."""
    gates = gates_of(plan.rollout, Stage.PRE_PROMOTION)
    due = any(gate.name != PROMOTION or not plan.record.approved(PROMOTION) for gate in gates)
    return due and not gates_asked(plan) and _waived(plan, Stage.PRE_PROMOTION) is None


def ask(plan: Plan, stage: Stage) -> tuple[Gate, No | WaitUntil | CannotSay] | None:
    """The first gate of this stage that has not said yes, with its answer; None when all have, or are waived."""
    if _waived(plan, stage):
        return None
    for gate in gates_of(plan.rollout, stage):
        memory = _memory(plan, gate)
        if memory.answer == "yes" and not (stage is Stage.PRE_PROMOTION and getattr(gate, "must_hold", False)):
            continue
        if memory.answer == "no":
            return gate, No(memory.why)
        answer = _asked(plan, gate, memory)
        if not isinstance(answer, Yes):
            return gate, answer
        if memory.answer == "yes" or getattr(gate, "must_hold", False):
            plan.wake(answer.until or plan.now + timedelta(minutes=1))
    return None


def ask_after_abort(plan: Plan) -> str:
    """Asks every gate that follows an abort, whatever the others say. What is still under way, in words; else empty."""
    waits: list[str] = []
    for gate in gates_of(plan.rollout, Stage.ON_ABORT):
        memory = _memory(plan, gate)
        if memory.answer:
            continue
        answer = _asked(plan, gate, memory)
        if isinstance(answer, No):
            plan.note(stored_text.GATE_PREFIX + gate.name + stored_text.GATE_FAILED_SUFFIX, why=answer.reason)
        elif not isinstance(answer, Yes):
            waits.append(f"{gate.name} {answer.reason}")
    return "; ".join(waits)


def after_abort_pending(plan: Plan) -> bool:
    """Something that follows an abort has not ended."""
    return any(_open(plan, gate) for gate in gates_of(plan.rollout, Stage.ON_ABORT))


def _asked(plan: Plan, gate: Gate, memory: GateMemory) -> Answer:
    """One gate's answer, taken down, with the work that it asks for begun."""
    answer = _by_deadline(plan, gate, memory, _answer(plan, gate, memory))
    if answer.run is not None:
        _take_run(plan, gate, memory, answer.run)
        memory = evolve(memory, run=answer.run)
    if memory.answer == "yes" and not isinstance(answer, Yes):  # it said so before, and that has to hold
        memory = evolve(memory, answer="", why="")
        _remember(plan, memory)
    tasks: tuple[Task, ...] = ()
    match answer:
        case Yes(reason) if memory.answer != "yes":
            _remember(plan, evolve(memory, answer="yes", why=reason))
            plan.note(stored_text.GATE_PREFIX + gate.name + stored_text.GATE_PASSED_SUFFIX, why=reason)
        case Yes():  # it holds
            pass
        case No(reason):
            _remember(plan, evolve(memory, answer="no", why=reason))
        case WaitUntil(when, _, tasks):
            plan.wake(when)
            _start(plan, tasks)
        case CannotSay(_, tasks):
            _start(plan, tasks)
        case _:
            assert_never(answer)
    plan.awaited[gate.name] = tuple(task.key for task in tasks)
    return answer


def _take_run(plan: Plan, gate: Gate, memory: GateMemory, run: AnalysisRun) -> None:
    """Keeps what a gate has come to, in place of the outcomes that went into it."""
    if memory.run is not None and memory.run.id != run.id:
        plan.archive_runs([memory.run.ended(plan.now, "it began anew")])
    if memory.run != run:
        _remember(plan, evolve(memory, run=run))
    if any(_belongs(one.key, gate) for one in plan.record.outcomes):
        plan.remember(outcomes=tuple(one for one in plan.record.outcomes if not _belongs(one.key, gate)))


def reason_of(plan: Plan, gate: Gate) -> Reason:
    """Why a rollout is Degraded whose gate said no."""
    memory = _memory(plan, gate)
    late = gate.deadline_seconds is not None and plan.passed(memory.asked_at, gate.deadline_seconds)
    return Reason.GATE_DEADLINE if late and memory.why.startswith(stored_text.NO_ANSWER) else Reason.GATE_FAILED


def _mine(plan: Plan, memory: GateMemory) -> bool:
    return (memory.revision, memory.attempt) == (plan.record.current, plan.record.attempt)


def _known(plan: Plan, gate: Gate) -> GateMemory | None:
    return next((one for one in plan.record.gates if one.gate == gate.name and _mine(plan, one)), None)


def _open(plan: Plan, gate: Gate) -> bool:
    memory = _known(plan, gate)
    return memory is None or not memory.answer


def _memory(plan: Plan, gate: Gate) -> GateMemory:
    if memory := _known(plan, gate):
        return memory
    assert plan.record.current is not None  # nothing is asked before there is something to ask about
    memory = GateMemory(gate.name, plan.record.current, plan.record.attempt, plan.now)
    _remember(plan, memory)
    return memory


def _remember(plan: Plan, memory: GateMemory) -> None:
    others = tuple(one for one in plan.record.gates if one.gate != memory.gate and _mine(plan, one))
    plan.remember(gates=(*others, memory))


def _answer(plan: Plan, gate: Gate, memory: GateMemory) -> Answer:
    record = plan.record
    release = Release(
        rollout=plan.rollout,
        revision=memory.revision,
        stable=record.stable,
        attempt=record.attempt,
        asked_at=memory.asked_at,
        approval=record.approved(gate.name),
        outcomes=record.outcomes,
        asked=record.asked,
        again=record.asked_again(gate.name),
        run=memory.run,
    )
    try:
        answer = gate.answer(release, plan.now)
    except Exception as error:  # somebody else's code: its fault must not take aborts and scaling down with it
        plan.errors.append((f"gate {gate.name}", error))
        return CannotSay(f"the gate itself failed: {type(error).__name__}: {error}", run=memory.run)
    if release.approval and not isinstance(answer, Yes):  # a person's yes opens any gate, whatever it thinks of it
        return Yes(f"approved by {release.approval.by}", answer.run)
    return answer


def _by_deadline(plan: Plan, gate: Gate, memory: GateMemory, answer: Answer) -> Answer:
    if gate.deadline_seconds is None or isinstance(answer, Yes | No):
        return answer
    if not plan.passed(memory.asked_at, gate.deadline_seconds):
        return answer
    late = f"{stored_text.NO_ANSWER} within {gate.deadline_seconds} s ({answer.reason})"
    run = answer.run
    match gate.on_deadline:
        case OnDeadline.ABORT:
            return No(late, run.ended(plan.now, late) if run else None)
        case OnDeadline.CONTINUE:
            return Yes(f"{late}; it is declared to continue then", run.ended(plan.now, late) if run else None)
        case OnDeadline.HOLD:
            return CannotSay(f"{late}; held", answer.tasks, run=run)
        case _:
            assert_never(gate.on_deadline)


def _start(plan: Plan, tasks: tuple[Task, ...]) -> None:
    known = {one.key for one in plan.record.outcomes}
    for task in tasks:
        if task.key in known:
            continue
        if task.key not in plan.record.asked:
            plan.remember(asked=(*plan.record.asked, task.key))
        if task.key not in plan.snapshot.running:
            plan.act(task)
