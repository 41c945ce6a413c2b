"""Finds the approval rules of an attempt. They can become stricter while it runs, but never weaker.

The parsed spec is not enough for that. A substitute spec has no policy, and `promote --full` skips the gates that hold
it. The attempt's copy of the default policies is only as trustworthy as the Rollout's status. So the rules are the
strictest of the parsed spec, the RolloutPolicy objects as they are now, and the rules that the attempt has had so far.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Any, Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.cache.entry import default_label
from bluegreen.backends.kubernetes.cache.informer import Informers, Mark
from bluegreen.backends.kubernetes.cache.label_selector import parse_selector
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotInstalled
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL, ROLLOUT_LABEL, ROLLOUT_POLICY, Object
from bluegreen.controller.status.conditions import Condition, merge_conditions
from bluegreen.controller.status.parser import conditions_in
from bluegreen.core.gate_names import UNREADABLE_RULE
from bluegreen.core.record import Healthy, Record
from bluegreen.core.spec import ApprovalRule, OnDeadline, Rollout
from bluegreen.core.spec.policy import DefaultFor
from bluegreen.core.spec.restriction_check import approval_problems
from bluegreen.errors import BackendError, SpecError
from bluegreen.manifests.kinds.approvals import with_added

APPROVALS: Final = "bluegreen.dev/Approvals"
"""The type of the status condition whose message holds the approval rules of the current attempt."""
UNKNOWN: Final = ApprovalRule(UNREADABLE_RULE)
"""Stands for rules that cannot be read. No decision counts while a rollout has this rule."""
_FIELDS: Final = {"gate": str, "minApprovals": int, "deadlineSeconds": int, "onDeadline": str}

_Rules = tuple[ApprovalRule, ...]


@frozen
class AttemptRules:
    """The rules that the policies declare now, and those that attempt number `attempt` has had so far."""

    declared: _Rules = ()
    remembered: _Rules = ()
    attempt: int = 0

    def applied_to(self, rollout: Rollout) -> Rollout:
        """Return the rollout with these rules added to its own."""
        rules = with_added(rollout.policy.approvals, (*self.declared, *self.remembered))
        if rules == rollout.policy.approvals:
            return rollout
        try:
            return evolve(rollout, policy=evolve(rollout.policy, approvals=rules))
        except SpecError:  # each source is valid, but together they exceed a limit
            return evolve(rollout, policy=evolve(rollout.policy, approvals=(UNKNOWN,)))

    def update_conditions(self, conditions: Sequence[Any], record: Record, now: datetime) -> list[Any]:
        """Return a copy of a Rollout's status `conditions` that stores the rules for the attempt in `record`."""
        continues = record.attempt == self.attempt or UNKNOWN in self.declared
        rules = with_added(self.declared, self.remembered if continues else ())
        stored = [_to_json(rule) for rule in rules if rule != UNKNOWN]
        if not stored or isinstance(record.phase, Healthy):
            return [condition for condition in conditions if condition["type"] != APPROVALS]
        message = json.dumps({"attempt": record.attempt, "approvals": stored}, separators=(",", ":"))
        desired = [Condition(APPROVALS, "True", "Required", message)]
        return merge_conditions({"status": {"conditions": list(conditions)}}, desired, now, without=())


async def attempt_rules(
    api: Api, informers: Informers, marks: set[Mark], body: Object, parsed: Rollout | None, record: Record | None
) -> AttemptRules:
    """Return the rules for the Rollout object `body`. `parsed` is its spec, or None if a substitute is in use.

    During a release, the default policies are added to `marks`, so that a change to them triggers a reconcile.
    """
    is_idle = record is not None and isinstance(record.phase, Healthy)
    declared = parsed.policy.approvals if parsed else ()
    for spec in _policy_specs(informers, set() if is_idle else marks, body, api.namespace, with_own=parsed is None):
        if isinstance(spec, dict) and spec.get("approvals"):
            declared = with_added(declared, _from_json(spec["approvals"]))
    if informers.of(ROLLOUT_POLICY).refusal and await _may_hide_rules(api, informers, body):
        declared = with_added(declared, (UNKNOWN,))
    return evolve(remembered_rules(body, record), declared=declared)


def remembered_rules(body: Object, record: Record | None) -> AttemptRules:
    """Return the rules that the status of the Rollout object `body` stores for the attempt in `record`."""
    text = next((condition.get("message") for condition in conditions_in(body) if condition["type"] == APPROVALS), None)
    try:
        content = json.loads(text) if text else None
        if record and content and content["attempt"] == record.attempt:
            return AttemptRules(remembered=_from_json(content["approvals"]), attempt=record.attempt)
    except ValueError, TypeError, LookupError:
        pass  # the policies still apply, and the next write replaces the condition
    return AttemptRules()


def _policy_specs(
    informers: Informers, marks: set[Mark], body: Object, home: str, *, with_own: bool
) -> Iterator[object]:
    """Yield the unvalidated spec of each default policy, and with `with_own` those of the rollout's own policies."""
    namespace = body["metadata"]["namespace"]
    places = [(namespace, default_label(DefaultFor.NAMESPACE)), (home, default_label(DefaultFor.CLUSTER))]
    if with_own:
        places.append((namespace, body["metadata"]["name"]))
        yield body["spec"].get("policy")
    informer = informers.of(ROLLOUT_POLICY)
    for place, label in places:
        selector = parse_selector(f"{ROLLOUT_LABEL}={label}")
        marks.update(informer.marks(place, selector))
        yield from (policy.get("spec") for policy in informer.select(place, selector))


async def _may_hide_rules(api: Api, informers: Informers, body: Object) -> bool:
    """Return True if policies exist that cannot be listed, and this controller was installed with approvals."""
    if isinstance(informers.of(ROLLOUT_POLICY).refusal, NotInstalled):
        return False
    try:
        await api.list(ROLLOUT_APPROVAL, body["metadata"]["namespace"])
    except BackendError as error:
        return not (error.permanent or isinstance(error, NotInstalled))
    return True


def _from_json(items: Any) -> _Rules:
    """Return the rules in an unvalidated `approvals` field, or `UNKNOWN` if it is invalid."""
    try:
        rules = tuple(_rule({key: value for key, value in item.items() if value is not None}) for item in items)
    except ValueError, TypeError, LookupError, AttributeError:
        return (UNKNOWN,)
    return (UNKNOWN,) if approval_problems(rules, ()) else rules


def _rule(item: Object) -> ApprovalRule:
    if any(type(value) is not _FIELDS[key] for key, value in item.items()):
        raise TypeError("a field has the wrong type")
    on_deadline = OnDeadline(item.get("onDeadline", OnDeadline.HOLD))
    return ApprovalRule(item["gate"], item.get("minApprovals", 1), item.get("deadlineSeconds"), on_deadline)


def _to_json(rule: ApprovalRule) -> Object:
    timed = {"deadlineSeconds": rule.deadline_seconds, "onDeadline": str(rule.on_deadline)}
    return {"gate": rule.gate, "minApprovals": rule.min_approvals, **({} if rule.deadline_seconds is None else timed)}
