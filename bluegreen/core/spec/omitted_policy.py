"""Refuses a rollout that would lose routers or gates only because its policy was left out.

A router that is no longer switched keeps its route, and the revision behind that route is scaled down later.
"""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.core.spec.policy import RolloutPolicy, RouterSpec
from bluegreen.errors import Problem, SpecError


def require_routers_kept(policy: RolloutPolicy, before: Iterable[RouterSpec]) -> None:
    """Raise `SpecError` if `policy` only stands in for a missing one, and lacks a router that was in use `before`."""
    default = RouterSpec()
    if not policy._is_omitted or policy.routers != (default,):
        return
    if lost := [router.name for router in before if router.kind != default.kind or router.options]:
        message = f"the rollout has no policy, but its last policy had routers that would be dropped: {', '.join(lost)}"
        remedy = "apply the RolloutPolicy together with the Rollout; to remove a router, apply a policy without it"
        raise SpecError([Problem(("spec", "policy"), message, remedy)])


def require_gates_kept(policy: RolloutPolicy, before: RolloutPolicy) -> None:
    """Raise `SpecError` if `policy` only stands in for a missing one, and `before` has what can hold a release."""
    is_missing = policy._is_omitted and not _gate_settings(policy)  # a program may have added some with `evolve`
    if is_missing and (lost := _gate_settings(before)):
        message = f"the rollout has no policy, so these settings of its last policy would be dropped: {', '.join(lost)}"
        remedy = "apply the RolloutPolicy together with the Rollout; to remove a setting, apply a policy without it"
        raise SpecError([Problem(("spec", "policy"), message, remedy)])


def _gate_settings(policy: RolloutPolicy) -> list[str]:
    gates = {"hooks": policy.hooks, "gates": policy.declared_gates, "windows": policy.windows, "after": policy.after}
    return [name for name, entries in gates.items() if entries]
