"""One function a phase. Each updates the phase's message, or enters another phase."""

from __future__ import annotations

from typing import assert_never

from bluegreen.core import stored_text
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import ask, ask_after_abort, gates_of, reason_of
from bluegreen.core.decide.progressing_phase import DEAD_AFTER_S, progressing
from bluegreen.core.decide.release_lifecycle import complete, fail
from bluegreen.core.decide.traffic import bring_back, end_pending, followed, hold, point, settled, stranded, track
from bluegreen.core.gates import No, Stage, WaitUntil
from bluegreen.core.record import RECOVERING, Degraded, Healthy, Paused, Progressing, Promoting, Reason
from bluegreen.core.snapshot import ActionFailure, RouterState, Unobserved
from bluegreen.core.spec import RevisionId


def run_phase(plan: Plan) -> None:
    """Runs the present phase's function, and those of the phases that it leads to in this very look."""
    seen: list[type] = []
    while type(plan.record.phase) not in seen:
        seen.append(type(plan.record.phase))
        match plan.record.phase:
            case Progressing() | Paused():
                progressing(plan)
            case Promoting():
                promoting(plan)
            case Healthy():
                healthy(plan)
            case Degraded():
                degraded(plan)
            case _:
                assert_never(plan.record.phase)


def promoting(plan: Plan) -> None:
    """Moves the layers one after the other, each seen to follow before the next; then asks the gates that remain."""
    current = plan.record.current
    stable = plan.record.stable
    assert current is not None  # an attempt is always about a revision
    plan.preparing = True
    track(plan, current, in_turn=True)
    moved = any(state is not None and state.active == current for _, state in plan.layers)
    if plan.workloads is not None and plan.available(current) == 0:
        fail(
            plan, Reason.NOT_AVAILABLE, f"revision {current} {stored_text.NOTHING_AVAILABLE} any more", may_freeze=moved
        )
        return
    for name, state in plan.layers:
        if _arrived(plan, name, state, current):
            continue
        off_since = plan.record.layer(name).off_since or plan.now
        refused = _refused(plan, name)
        if refused or not plan.in_time(off_since, plan.rollout.policy.layer_deadline_seconds):
            fail(plan, Reason.LAYER_DEADLINE, refused or _why_not_followed(plan, name))
            return
        moves = f"layer {name} is moving to {current}" if state else f"layer {name} cannot be looked at"
        plan.enter(Promoting(current, plan.record.phase.since, moves))
        if state is not None and state.active != current and plan.available(current) >= max(plan.rollout.replicas, 1):
            point(plan, name, state, current, wholly=True)
        elif state is not None:
            end_pending(plan, name, state)
        if stable is not None:
            bring_back(plan, stable, empty_only=True, but=name)  # whose turn has not come serves meanwhile
        return
    _ask_after_promotion(plan, current)


def _arrived(plan: Plan, name: str, state: RouterState | None, current: RevisionId) -> bool:
    """Nothing has to wait for this layer any more. The next layer waits until it has settled, and so do the gates after
    the promotion, which would judge the revision before; Healthy does not: nothing is retired then that is needed."""
    asked = gates_of(plan.rollout, Stage.POST_PROMOTION) and not plan.record.waived()
    alone = name == plan.layers[-1][0] and not asked
    return followed(plan, name, state, current) if alone else settled(plan, name, state, current)


def _refused(plan: Plan, name: str) -> str:
    """Why this layer will not follow until a person acts; empty while it may."""
    for trouble in plan.snapshot.troubles:
        if trouble.permanent and _about(trouble, name):
            return f"layer {name} cannot follow: {trouble.error}"
    return ""


def _about(trouble: ActionFailure, name: str) -> bool:
    return f" layer {name} " in f" {trouble.what} "


def _why_not_followed(plan: Plan, name: str) -> str:
    seen = next(layer.seen for layer in plan.snapshot.layers if layer.name == name)
    errors = [one.error for one in plan.snapshot.troubles if _about(one, name)]
    last = seen.error if isinstance(seen, Unobserved) else "; ".join(errors) or seen.value.note
    why = "could not be looked at" if isinstance(seen, Unobserved) else "was not seen to follow"
    words = f"layer {name} {why} within {plan.rollout.policy.layer_deadline_seconds} s"
    return f"{words} ({last})" if last else words


def _ask_after_promotion(plan: Plan, current: RevisionId) -> None:
    """It stays Promoting while a gate has not answered: Paused means before the promotion, and this one has traffic."""
    if (waiting := ask(plan, Stage.POST_PROMOTION)) is None:
        complete(plan)
        return
    gate, answer = waiting
    if isinstance(answer, No):
        fail(plan, reason_of(plan, gate), f"gate {gate.name} said no: {answer.reason}", may_freeze=True)
        return
    message = f"all traffic is on {current}; {gate.name}: {answer.reason}"
    until = answer.when if isinstance(answer, WaitUntil) else None
    plan.enter(Promoting(current, plan.record.phase.since, message, answer.pause, gate.name, until))


def healthy(plan: Plan) -> None:
    """Keeps every layer at the stable revision, and watches the current one while the previous can still take over."""
    stable = plan.record.stable
    assert stable is not None  # Healthy is entered with one only
    plan.preparing = True
    track(plan, stable)
    bring_back(plan, stable)
    blind = [name for name, state in plan.layers if state is None]
    blind += ["the workloads"] if plan.workloads is None else []
    troubles = [f"cannot look at {', '.join(blind)}: nothing is retired before it can be"] if blind else []
    plan.set_message("; ".join([*troubles, *filter(None, [stranded(plan, stable)])]))
    _watch_the_window(plan, stable)


def report_outage(plan: Plan) -> None:
    """Says so when live traffic has nothing behind it: no phase may keep that to itself. Degraded says it anyway."""
    phase = plan.record.phase
    if plan.workloads is None or plan.rollout.replicas == 0 or isinstance(phase, Degraded):
        return
    shown = [(name, state.active) for name, state in plan.layers if state and isinstance(state.active, str)]
    dark = [f"{one}, which {name} shows," for name, one in shown if not plan.available(one)]
    if dark:
        what = f"revision {' and '.join(dark)} {stored_text.NOTHING_AVAILABLE}"
        plan.set_message(f"{phase.message}; {what}" if phase.message else what)


def report_fast_track(plan: Plan) -> None:
    """Says so while a release goes on without its gates and hooks since it goes back to what has served."""
    phase = plan.record.phase
    waiver = plan.record.waived()
    if (
        waiver is not None
        and waiver.why.startswith(stored_text.FAST_TRACK)
        and not isinstance(phase, Healthy | Degraded)
    ):
        _say_too(plan, waiver.why)


def report_mistakes(plan: Plan) -> None:
    """Says what an adapter let through that none should: its author looks at the message first."""
    seen = plan.snapshot.workloads
    found = list[str]()
    if isinstance(seen, Unobserved) and seen.unexpected:
        found.append(f"the workloads: {seen.error}")
    for layer in plan.snapshot.layers:
        if isinstance(layer.seen, Unobserved) and layer.seen.unexpected:
            found.append(f"layer {layer.name}: {layer.seen.error}")
    found += [f"{one.what}: {one.error}" for one in plan.snapshot.troubles if one.unexpected]
    for what in found:
        _say_too(plan, what)


def _say_too(plan: Plan, what: str) -> None:
    """Adds this to the phase's message, unless it is there."""
    message = plan.record.phase.message
    if what not in message:
        plan.set_message(f"{message}; {what}" if message else what)


def _watch_the_window(plan: Plan, stable: RevisionId) -> None:
    previous = plan.record.previous
    gone = plan.workloads is not None and plan.available(stable) == 0 and plan.rollout.replicas > 0
    if not (gone and previous and plan.is_fully_available(previous) and not plan.pending("revision", previous)):
        if plan.record.dead_since:
            plan.remember(dead_since=None)
        return
    if plan.record.dead_since is None:
        plan.remember(dead_since=plan.now)
    since = plan.record.dead_since or plan.now
    if plan.passed(since, DEAD_AFTER_S):
        why = f"revision {stable} had nothing available for {DEAD_AFTER_S} s while {previous} was whole"
        fail(plan, Reason.DIED, why, may_freeze=True)


def degraded(plan: Plan) -> None:
    """Takes traffic back by rule 1, or holds; a deadline that only slipped goes on as before."""
    phase = plan.record.phase
    assert isinstance(phase, Degraded)  # run_phase asks for nothing else
    if phase.reason in RECOVERING:
        progressing(plan)
        return
    if phase.reason is Reason.FROZEN:
        plan.preparing = True
        assert plan.record.current is not None  # an attempt is always about a revision
        hold(plan, plan.record.current)
        plan.set_message(f"{phase.why}; frozen, with both revisions kept. abort goes back, promote --full accepts")
        return
    stable = plan.record.stable
    follows = ask_after_abort(plan)
    also = f"; {follows}" if follows else ""
    if stable is None:
        plan.set_message(
            f"{phase.why}; there is no stable revision to go back to. retry, or apply another template{also}"
        )
        return
    track(plan, stable)
    bring_back(plan, stable)
    plan.set_message(f"{phase.why}; {_whereabouts(plan, stable)}{also}")


def _whereabouts(plan: Plan, stable: RevisionId) -> str:
    """Where traffic is, and what to do next."""
    off = [(name, state) for name, state in plan.layers if state is None or state.active != stable]
    if not off:
        return f"all traffic is on {stable}. retry starts a new attempt, or apply another template"
    names = ", ".join(name for name, _ in off)
    if plan.workloads is None:
        return f"cannot look at the workloads; {names} not known to be back on {stable}"
    if plan.available(stable):
        return f"traffic is going back to {stable} ({names} not there yet)"
    others = [state.active for _, state in off if state and isinstance(state.active, str)]
    if any(plan.available(one) for one in others):
        running = ", ".join(sorted(one for one in set(others) if plan.available(one)))
        return (
            f"{stable} {stored_text.NOTHING_AVAILABLE} while {running} still runs and keeps {names}. "
            f"promote --full takes {plan.record.current} live everywhere"
        )
    current = plan.record.current
    if plan.available(current):
        return f"neither {stable} nor what {names} shows has anything available. promote --full takes {current} live"
    return f"neither {stable} nor what {names} shows has anything available: holding still, both are kept"
