"""The rules of a listener, and a compare-and-swap on them.

AWS has no condition on a write, and something as good: no two rules of a listener have the same priority. Each thing
that is switched has one rule, at a priority of its own, and a write puts another rule there:

    1. the new rule is made further behind, where the present one hides it
    2. one call exchanges the priorities of both. It is refused if somebody has put another rule there, or taken the
       present one away: its priority is in use, or the rule is not found
    3. what is behind is deleted

So a rule that has been replaced never comes back, however late a write lands, and at no moment is there none.
"""

from __future__ import annotations

import hashlib
import json
import random
from collections.abc import Mapping, Sequence
from contextlib import suppress
from enum import IntEnum
from typing import Any, Final

from attrs import field, frozen

from bluegreen.backends.gateways.alb.client import ElbClient
from bluegreen.backends.gateways.alb.options import HIGHEST, PRIORITIES, Conditions
from bluegreen.errors import BackendError, Conflict, PermanentBackendError

OWNER: Final = "bluegreen.dev/rollout"
POSITION: Final = "bluegreen.dev/position"
MANAGED: Final = "elbv2.k8s.aws/cluster"
"""The tag of what the AWS Load Balancer Controller makes. It deletes all rules there that it has not made."""
_TRIES: Final = 3


class Position(IntEnum):
    """What has a rule of its own, each at a priority of its own. The preview's comes before the active one,
    whose conditions may hold for it too."""

    PREVIEW = 0
    ACTIVE = 1
    LEDGER = 2


@frozen
class ListenerRule:
    """One rule. The listener's default comes last. `tags` are known only of those at our priorities."""

    arn: str
    priority: int
    conditions: Conditions
    actions: Sequence[Mapping[str, Any]]
    tags: Mapping[str, str] = field(factory=dict[str, str])

    @property
    def forward(self) -> Mapping[str, Any] | None:
        """The last action, if it forwards."""
        last = self.actions[-1] if self.actions else {}
        return last if last.get("Type") == "forward" else None

    @property
    def version(self) -> str:
        """Differs for every rule that was ever made, and for whatever somebody made of it."""
        text = json.dumps([self.arn, self.conditions, self.actions], sort_keys=True)
        return hashlib.sha256(text.encode()).hexdigest()[:20]


@frozen
class ListenerRules:
    """All rules of the listener at one look, in their order; `first` is the first priority that is ours."""

    all: tuple[ListenerRule, ...]
    first: int
    owner: str

    def at(self, position: Position) -> ListenerRule | None:
        """What stands there, whoever made it."""
        return next((one for one in self.all if one.priority == self.first + position), None)

    def owned(self, position: Position) -> ListenerRule | None:
        """Our rule at a position."""
        found = self.at(position)
        return found if found is not None and found.tags.get(OWNER) == self.owner else None

    def hidden(self, position: Position) -> list[ListenerRule]:
        """What writes that did not come to their end have left there."""
        behind = range(self.first + len(Position), self.first + PRIORITIES)
        mine = (one for one in self.all if one.priority in behind and one.tags.get(OWNER) == self.owner)
        return [one for one in mine if one.tags.get(POSITION) == position.name]

    def free(self) -> list[int]:
        """Priorities behind our rules that nobody has, in any order."""
        used = {one.priority for one in self.all}
        found = [one for one in range(self.first + len(Position), self.first + PRIORITIES) if one not in used]
        return random.sample(found, len(found))


class Listener:
    """One listener of an ALB, of which some priorities are ours."""

    def __init__(self, elb: ElbClient, arn: str, first: int, owner: str) -> None:
        self._elb = elb
        self._arn = arn
        self._first = first
        self._owner = owner
        self._tags: dict[str, Mapping[str, str]] = {}
        self._checked = False

    async def read(self) -> ListenerRules:
        """The rules as they are now. A rule's tags are asked for once."""
        if not self._checked:
            await self._refuse_managed()
        found = list[Mapping[str, Any]]()
        marker = dict[str, str]()
        while True:
            page = await self._elb.call("describe_rules", ListenerArn=self._arn, **marker)
            found += page["Rules"]
            if not page.get("NextMarker"):
                break
            marker = {"Marker": page["NextMarker"]}
        rules = [(HIGHEST + 1 if one["Priority"] == "default" else int(one["Priority"]), one) for one in found]
        ours = [one["RuleArn"] for at, one in rules if self._first <= at < self._first + PRIORITIES]
        await self._read_tags(ours)
        made = (
            ListenerRule(one["RuleArn"], at, one["Conditions"], one["Actions"], self._tags.get(one["RuleArn"], {}))
            for at, one in rules
        )
        return ListenerRules(tuple(sorted(made, key=lambda one: one.priority)), self._first, self._owner)

    async def _refuse_managed(self) -> None:
        load_balancer = self._arn.rpartition("/")[0].replace(":listener/", ":loadbalancer/")
        answer = await self._elb.call("describe_tags", ResourceArns=[load_balancer, self._arn])
        if MANAGED in [tag["Key"] for one in answer["TagDescriptions"] for tag in one["Tags"]]:
            raise PermanentBackendError(
                "this load balancer is the AWS Load Balancer Controller's, which deletes the rules of others",
                remedy="write the layer gatewayApi, with pools, or name a load balancer that no controller manages",
            )
        self._checked = True

    async def _read_tags(self, arns: Sequence[str]) -> None:
        known = {arn: tags for arn, tags in self._tags.items() if arn in arns}
        if new := [one for one in arns if one not in known]:
            try:
                answer = await self._elb.call("describe_tags", ResourceArns=new)
            except Conflict as gone:
                raise BackendError("the listener's rules changed while they were read") from gone
            for one in answer["TagDescriptions"]:
                known[one["ResourceArn"]] = {tag["Key"]: tag.get("Value", "") for tag in one["Tags"]}
        self._tags = known

    async def write(
        self,
        seen: ListenerRules,
        position: Position,
        conditions: Conditions,
        action: Mapping[str, Any],
        tags: Mapping[str, str] | None = None,
    ) -> None:
        """Puts another rule at a position. Raises `Conflict` if the one that was seen there is no longer there."""
        before = seen.at(position)
        if before is not None and seen.owned(position) is None:
            raise PermanentBackendError(
                f"the listener has a rule with the priority {before.priority} that is not of {self._owner}",
                remedy=f"give it another priority, or write other `priorities`: {PRIORITIES} from there are ours",
            )
        named = {OWNER: self._owner, POSITION: position.name, **(tags or {})}
        rule = {
            "ListenerArn": self._arn,
            "Conditions": list(conditions),
            "Actions": [action],
            "Tags": [{"Key": key, "Value": value} for key, value in named.items()],
        }
        if before is None:
            await self._create(rule, self._first + position)
        else:
            new, priority = await self._hide(rule, seen.free())
            await self._exchange(new, before, priority)
        # Whoever made these has seen an older rule at the position: what they still try is refused.
        for one in (*filter(None, [before]), *seen.hidden(position)):
            await self._delete(one.arn)

    async def _hide(self, rule: Mapping[str, Any], free: Sequence[int]) -> tuple[str, int]:
        """Makes the rule behind all of ours."""
        for priority in free[:_TRIES]:
            with suppress(Conflict):
                return await self._create(rule, priority), priority
        message = (
            f"the listener has no free priority from {self._first + len(Position)} on, where {PRIORITIES} are ours"
        )
        raise BackendError(message)

    async def _create(self, rule: Mapping[str, Any], priority: int) -> str:
        made: str = (await self._elb.call("create_rule", Priority=priority, **rule))["Rules"][0]["RuleArn"]
        self._tags[made] = {tag["Key"]: tag["Value"] for tag in rule["Tags"]}
        return made

    async def _exchange(self, new: str, before: ListenerRule, priority: int) -> None:
        order = [{"RuleArn": new, "Priority": before.priority}, {"RuleArn": before.arn, "Priority": priority}]
        try:
            await self._elb.call("set_rule_priorities", RulePriorities=order)
        except Conflict:
            await self._delete(new)
            raise

    async def _delete(self, arn: str) -> None:
        """What cannot be deleted now hides behind another rule, and goes with the next write."""
        with suppress(BackendError):
            await self._elb.call("delete_rule", RuleArn=arn)
