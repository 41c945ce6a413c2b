"""The policy that counts for a rollout: its own; where that says nothing, the defaults for its namespace and the
cluster."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from attrs import frozen

from bluegreen.core.spec import BlueGreen, PolicySource, Rollout, RolloutPolicy
from bluegreen.errors import SpecError
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.metric_rules import NO_DATA_RULES, SettingsBySource, merge_settings
from bluegreen.manifests.kinds.policy import DEFAULT, DeclaredPolicy, DefaultFor
from bluegreen.manifests.kinds.rollout import DeclaredRollout
from bluegreen.manifests.schema.fields import Field, snake_case
from bluegreen.manifests.syntax.problems import Path

BYTES_MAX = 4096
"""The longest spec of a default, as JSON."""
_SOURCES: Mapping[DefaultFor | None, PolicySource] = {
    None: PolicySource.ROLLOUT,
    DefaultFor.NAMESPACE: PolicySource.NAMESPACE,
    DefaultFor.CLUSTER: PolicySource.CLUSTER,
}


@frozen(eq=False)
class EffectivePolicy:
    """The policies that count for one rollout, by what they are to it."""

    declared: Mapping[PolicySource, DeclaredPolicy]

    @property
    def own(self) -> DeclaredPolicy | None:
        """The rollout's own."""
        return self.declared.get(PolicySource.ROLLOUT)

    @property
    def metrics(self) -> SettingsBySource:
        """Their settings for metrics."""
        return {source: one.metrics for source, one in self.declared.items()}

    def resolve(self, metrics: Mapping[str, Sequence[ResolvedMetric]]) -> RolloutPolicy:
        """The policy with all of its values, and where each comes from. `metrics` are those of the rollout's analyses,
        which have their settings already."""
        found = dict[str, Any]()
        sources = dict[str, PolicySource]()
        for source in reversed(PolicySource):
            for name, value in _values(self.declared[source]) if source in self.declared else ():
                found[name] = value
                if name.partition(".")[0] in DEFAULT:
                    sources[name] = source
        for key, several in metrics.items():
            for one in several:
                said = {word: one.settings[word] for word in NO_DATA_RULES if word in one.settings}
                sources |= {f"{key}/{one.metric.name}.{word}": setting.source for word, setting in said.items()}
        gates = found.pop("gates", ())
        values = {snake_case(name.replace(".", "_")): value for name, value in found.items()}
        return RolloutPolicy(**values, declared_gates=gates, sources=sources)

    def place(self, path: Path) -> Field | None:
        """The field at a path of the policy, in the one that has it; else in the rollout's own, if there is one."""
        held = path[:2] if path[:1] == ("drain",) else path[:1]
        having = (self.declared[one] for one in PolicySource if one in self.declared)
        found = next((one for one in having if one.at.descend(held).value is not None), self.own)
        return found.at.descend(path) if found else None


def _values(one: DeclaredPolicy) -> Iterator[tuple[str, Any]]:
    """What a policy says, but for metrics. The fields of `drain` are values of their own: `drain.minSeconds`."""
    for name, value in one.fields.items():
        if name == "drain":
            yield from ((f"drain.{key}", each) for key, each in value.items())
        elif name != "metrics":
            yield name, value


def effective_policy(one: DeclaredRollout, policies: Sequence[DeclaredPolicy]) -> EffectivePolicy:
    """The policies for a rollout. That it has two of its own is reported."""
    found = dict[PolicySource, DeclaredPolicy]()
    for policy in policies:
        if policy.default_for is DefaultFor.CLUSTER or (policy.default_for and policy.namespace == one.namespace):
            found.setdefault(_SOURCES[policy.default_for], policy)
    if own := _own_policy(one, policies):
        found[PolicySource.ROLLOUT] = own
    return EffectivePolicy(found)


def _own_policy(one: DeclaredRollout, policies: Sequence[DeclaredPolicy]) -> DeclaredPolicy | None:
    """The rollout's `spec.policy`, or the RolloutPolicy for it."""
    mine = [policy for policy in policies if (policy.namespace, policy.rollout) == (one.namespace, one.name)]
    first = "the rollout's own spec.policy" if one.policy else "another RolloutPolicy"
    for second in mine if one.policy else mine[1:]:
        here = second.at.child("rolloutRef").child("name")
        here.error(f'rollout "{one.name}" has a policy already: {first}', "make one of the two")
    return one.policy or next(iter(mine), None)


def settings_of_all(policies: Sequence[DeclaredPolicy]) -> SettingsBySource:
    """The settings for metrics of all policies, whichever rollout they are for. It is an error if two of one kind
    differ about a metric."""
    return {
        source: merge_settings(one.metrics for one in policies if one.default_for is reach)
        for reach, source in _SOURCES.items()
    }


def check_defaults(policies: Sequence[DeclaredPolicy]) -> None:
    """Reports values that no rollout can have, and a second default for the same rollouts."""
    first = dict[tuple[DefaultFor, str], DeclaredPolicy]()
    for one in policies:
        if one.default_for is None:
            continue
        _check_values(one)
        inside = one.namespace if one.default_for is DefaultFor.NAMESPACE else ""
        other = first.setdefault((one.default_for, inside), one)
        if other is not one:
            where = f"namespace {inside}" if inside else "the cluster"
            names = " and ".join(f"{each.namespace}/{each.name}" for each in (other, one))
            remedy = "keep one of them" if inside else "keep the one in the controller's own namespace"
            one.at.child("defaultFor").error(f"two defaults for {where}: RolloutPolicies {names}", remedy)


def _check_values(one: DeclaredPolicy) -> None:
    length = len(json.dumps(one.at.value))
    if length > BYTES_MAX:
        one.at.error(f"a default of {length} bytes", f"the most is {BYTES_MAX}: each Rollout remembers it")
    policy = EffectivePolicy({PolicySource.ROLLOUT: one}).resolve({})
    try:
        Rollout("any", BlueGreen("any"), policy=policy)
    except SpecError as error:
        for problem in error.problems:
            one.at.descend(problem.path[2:]).error(problem.message, problem.remedy)
