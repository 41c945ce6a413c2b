"""Which gates a release has, and in which order. A new built-in gate gets its place in `in_order`."""

from __future__ import annotations

from bluegreen.core.check_gate import CheckGate
from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.gates import ClockGate, Gate, HookGate, ManualGate, Stage
from bluegreen.core.python_gates import MissingGate, StandInGate
from bluegreen.core.restrictions.approvals import ApprovalGate
from bluegreen.core.restrictions.dependencies import dependency_gates
from bluegreen.core.restrictions.windows import WindowGate
from bluegreen.core.spec import Analysis, Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS


def gates_of(rollout: Rollout, stage: Stage, *, with_missing: bool = False) -> tuple[Gate, ...]:
    """Return the gates that run at one point of a release (`stage`), such as before promotion, in evaluation order.

    Before promotion, the order is custom gates, analysis, the caller's check, pause, approvals, `after`, window, hooks.
    As in Argo, the pause follows the checks that can fail (autoPromotionSeconds counts from then). The hooks run last,
    when traffic is about to move.
    After promotion, the order is hooks, custom gates, analysis.

    A gate whose code is missing is listed before promotion. Its real stage is unknown, so `with_missing` lists it at
    any stage.
    """
    return in_order(rollout, stage, declared_restrictions(rollout), with_missing=with_missing)


def declared_restrictions(rollout: Rollout) -> tuple[Gate, ...]:
    """Return the restrictions that the rollout's policy declares, without their inputs."""
    policy = rollout.policy
    approvals = (ApprovalGate(rule) for rule in policy.approvals if rule.gate != WINDOW_GATE)
    windows = [WindowGate(policy.windows, name=window_name(rollout))] if policy.windows else []
    return (*approvals, *dependency_gates(rollout), *windows)


def window_name(rollout: Rollout) -> str:
    """Return the name of the window gate. A custom gate that is named `window` keeps its name."""
    is_taken = any(gate.name == WINDOW_GATE for gate in rollout.gates)
    return "calendar/window" if is_taken else WINDOW_GATE


def in_order(rollout: Rollout, stage: Stage, restricting: tuple[Gate, ...], *, with_missing: bool) -> tuple[Gate, ...]:
    """Like `gates_of`, with `restricting` as the approvals, dependencies and window."""
    custom = tuple(
        gate
        for gate in rollout.gates
        if (gate.stage == stage and not _follows_analysis(gate)) or (with_missing and isinstance(gate, MissingGate))
    )
    hooks = tuple(gate for gate in map(HookGate, rollout.policy.hooks) if gate.stage is stage)
    strategy = rollout.strategy
    if stage is Stage.PRE_PROMOTION:
        analysis = _analysis_gate(PRE_ANALYSIS, stage, strategy.pre_promotion_analysis)
        holds = (gate for gate in rollout.gates if _follows_analysis(gate))
        return (*custom, *analysis, *holds, *_pause_gate(rollout), *restricting, *hooks)
    if stage is Stage.POST_PROMOTION:
        return (*hooks, *custom, *_analysis_gate(POST_ANALYSIS, stage, strategy.post_promotion_analysis))
    return (*custom, *hooks) if stage is Stage.POST_RETIREMENT else (*hooks, *custom)


def _follows_analysis(gate: Gate) -> bool:
    return isinstance(gate, CheckGate) or (isinstance(gate, StandInGate) and gate.follows_analysis)


def _analysis_gate(name: str, stage: Stage, analysis: Analysis | None) -> tuple[Gate, ...]:
    if analysis is None:
        return ()
    # Imported on first use: it accounts for a third of the library's import time, and few callers need it at once.
    from bluegreen.core.analysis.gate import AnalysisGate

    return (AnalysisGate(name, stage, analysis),)


def _pause_gate(rollout: Rollout) -> tuple[Gate, ...]:
    strategy = rollout.strategy
    if not strategy.auto_promotion_enabled:
        return (ManualGate(),)
    return (ClockGate(strategy.auto_promotion_seconds),) if strategy.auto_promotion_seconds else ()
