"""How other rules of the listener stand to ours: whether they are for the same requests, or for some of them."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from enum import Enum
from fnmatch import fnmatchcase
from typing import Any, Final

from bluegreen.backends.gateways.alb.options import Conditions
from bluegreen.backends.gateways.alb.rules import OWNER, ListenerRule, ListenerRules, Position

_CONFIG: Final = {"host-header": "HostHeaderConfig", "path-pattern": "PathPatternConfig"}


class Overlap(Enum):
    """What a rule would take of the requests that are ours."""

    NONE = "none"
    SOME = "some"
    ALL = "all"


def overlap(rule: ListenerRule, ours: Conditions) -> Overlap:
    """Regular expressions are not judged: they count as none."""
    if any(config.get("RegexValues") for one in rule.conditions for config in one.values() if isinstance(config, dict)):
        return Overlap.NONE
    hosts = values(ours, "host-header")
    patterns = values(rule.conditions, "host-header")
    if hosts and patterns and not any(fnmatchcase(one.lower(), each.lower()) for one in hosts for each in patterns):
        return Overlap.NONE
    mine = values(ours, "path-pattern") or ["*"]
    theirs = values(rule.conditions, "path-pattern") or ["*"]
    if any(fnmatchcase(one, each) for one in mine for each in theirs):
        whole = {one["Field"] for one in rule.conditions} <= _CONFIG.keys()
        return Overlap.ALL if whole else Overlap.SOME
    return Overlap.SOME if any(fnmatchcase(each, one) for one in mine for each in theirs) else Overlap.NONE


def ahead(rules: ListenerRules, ours: Conditions) -> ListenerRule | None:
    """A rule before ours that takes all of its requests."""
    before = (one for one in rules.all if one.priority < rules.first)
    return next((one for one in before if overlap(one, ours) is Overlap.ALL), None)


def behind(rules: ListenerRules, ours: Conditions) -> tuple[ListenerRule | None, list[ListenerRule]]:
    """The rule that gets these requests if we have none, and those before it that get some of them."""
    others = [one for one in rules.all if one.priority > rules.first + Position.ACTIVE and OWNER not in one.tags]
    some = list[ListenerRule]()
    for one in others:
        match overlap(one, ours):
            case Overlap.ALL:
                return one, some
            case Overlap.SOME:
                some.append(one)
            case Overlap.NONE:
                pass
    return None, some


def values(conditions: Collection[Mapping[str, Any]], kind: str) -> list[str]:
    """What the conditions of this kind compare with."""
    found = [one for one in conditions if one["Field"] == kind]
    return [value for one in found for value in one.get(_CONFIG[kind], one).get("Values", ())]
