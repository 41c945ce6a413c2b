"""Finds the other rules of a listener that match all or some of the rollout's requests."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from enum import Enum
from fnmatch import fnmatchcase
from typing import Any, Final

from bluegreen.backends.gateways.alb.options import Conditions
from bluegreen.backends.gateways.alb.rules import OWNER, ListenerRule, ListenerRules, Position

_CONFIG: Final = {"host-header": "HostHeaderConfig", "path-pattern": "PathPatternConfig"}


class Overlap(Enum):
    """Whether a listener rule matches none, some or all of the rollout's requests."""

    NONE = "none"
    SOME = "some"
    ALL = "all"


def overlap(rule: ListenerRule, conditions: Conditions) -> Overlap:
    """Return whether `rule` matches none, some or all of the requests that `conditions` select.

    A rule that uses regular expressions is treated as matching none.
    """
    configs = (config for condition in rule.conditions for config in condition.values() if isinstance(config, dict))
    if any(config.get("RegexValues") for config in configs):
        return Overlap.NONE
    hosts = values(conditions, "host-header")
    patterns = values(rule.conditions, "host-header")
    host_matches = any(fnmatchcase(host.lower(), pattern.lower()) for host in hosts for pattern in patterns)
    if hosts and patterns and not host_matches:
        return Overlap.NONE
    paths = values(conditions, "path-pattern") or ["*"]
    rule_paths = values(rule.conditions, "path-pattern") or ["*"]
    if any(fnmatchcase(path, rule_path) for path in paths for rule_path in rule_paths):
        only_host_and_path = {condition["Field"] for condition in rule.conditions} <= _CONFIG.keys()
        return Overlap.ALL if only_host_and_path else Overlap.SOME
    is_narrower = any(fnmatchcase(rule_path, path) for path in paths for rule_path in rule_paths)
    return Overlap.SOME if is_narrower else Overlap.NONE


def ahead(rules: ListenerRules, conditions: Conditions) -> ListenerRule | None:
    """Return a listener rule that would keep all traffic from reaching the router's rules, or None.

    Such a rule is evaluated before the router's rules, and matches every request that `conditions` select.
    """
    before = (rule for rule in rules.all if rule.priority < rules.first)
    return next((rule for rule in before if overlap(rule, conditions) is Overlap.ALL), None)


def behind(rules: ListenerRules, conditions: Conditions) -> tuple[ListenerRule | None, list[ListenerRule]]:
    """Find the user's rules that come after the router's rules and match the requests that `conditions` select.

    Return the first rule that matches all of those requests (or None), and the rules before it that match only some.
    """
    others = [rule for rule in rules.all if rule.priority > rules.first + Position.ACTIVE and OWNER not in rule.tags]
    partial = list[ListenerRule]()
    for rule in others:
        match overlap(rule, conditions):
            case Overlap.ALL:
                return rule, partial
            case Overlap.SOME:
                partial.append(rule)
            case Overlap.NONE:
                pass
    return None, partial


def values(conditions: Collection[Mapping[str, Any]], kind: str) -> list[str]:
    """Return the values of all conditions of one kind, such as `host-header`."""
    selected = [condition for condition in conditions if condition["Field"] == kind]
    return [value for condition in selected for value in condition.get(_CONFIG[kind], condition).get("Values", ())]
