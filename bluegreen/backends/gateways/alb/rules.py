"""The rules of an ALB listener, and a compare-and-swap operation on them.

AWS has no conditional writes, so the router relies on rule priorities being unique. Each of the router's rules has a
fixed priority (its `Position`). A write replaces such a rule in three steps:

    1. Create the new rule at a later priority, where the current rule shadows it.
    2. Swap the two priorities in one call. AWS rejects the call if another writer has replaced or deleted the current
       rule, because the priority is in use or the rule is not found.
    3. Delete the old rule.

A delayed write can therefore never bring back a replaced rule, and each position has a rule at all times.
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
"""The tag on resources of the AWS Load Balancer Controller, which deletes every rule that it did not create."""
_TRIES: Final = 3


class Position(IntEnum):
    """The three listener rules that the router owns, as offsets from its first reserved priority.

    The preview rule comes before the active rule, whose conditions may also match preview requests. The ledger rule
    matches no requests. It is used for storage: its tags record the revision of each target group.
    """

    PREVIEW = 0
    ACTIVE = 1
    LEDGER = 2


@frozen
class ListenerRule:
    """One rule of an ALB listener.

    The listener's default rule is given a `priority` above all others, so that it sorts last. `tags` is filled in only
    for rules in the priority range that is reserved for the router.
    """

    arn: str
    priority: int
    conditions: Conditions
    actions: Sequence[Mapping[str, Any]]
    tags: Mapping[str, str] = field(factory=dict[str, str])

    @property
    def forward(self) -> Mapping[str, Any] | None:
        """The rule's last action if that is a forward action, otherwise None."""
        last = self.actions[-1] if self.actions else {}
        return last if last.get("Type") == "forward" else None

    @property
    def version(self) -> str:
        """A hash that is unique to this rule, and changes when its conditions or actions are edited."""
        text = json.dumps([self.arn, self.conditions, self.actions], sort_keys=True)
        return hashlib.sha256(text.encode()).hexdigest()[:20]


@frozen
class ListenerRules:
    """A snapshot of all rules of an ALB listener, in priority order.

    `first` is the start of the range of priorities that is reserved for the router.
    """

    all: tuple[ListenerRule, ...]
    first: int
    owner: str

    def at(self, position: Position) -> ListenerRule | None:
        """Return the listener rule at one of the priorities reserved for this router, or None if there is no rule.

        `position` selects the priority, such as the one for the active rule. The rule's owner is not checked.
        """
        return next((rule for rule in self.all if rule.priority == self.first + position), None)

    def owned(self, position: Position) -> ListenerRule | None:
        """Return one of the listener rules that this router created. `position` says which, such as the active rule.

        Return None if there is no rule at that position's priority, or if this router did not create the rule there.
        """
        rule = self.at(position)
        return rule if rule is not None and rule.tags.get(OWNER) == self.owner else None

    def hidden(self, position: Position) -> list[ListenerRule]:
        """Return leftover copies of one of this router's listener rules. `position` says which, such as the active one.

        An interrupted write can leave such a copy behind. It gets no requests, because the current rule is evaluated
        first.
        """
        behind = range(self.first + len(Position), self.first + PRIORITIES)
        owned = (rule for rule in self.all if rule.priority in behind and rule.tags.get(OWNER) == self.owner)
        return [rule for rule in owned if rule.tags.get(POSITION) == position.name]

    def free(self) -> list[int]:
        """Return the unused listener priorities at which the router can create a temporary rule, in random order.

        They are in the router's reserved range, after the priorities of its permanent rules.
        """
        used = {rule.priority for rule in self.all}
        unused = [
            priority for priority in range(self.first + len(Position), self.first + PRIORITIES) if priority not in used
        ]
        return random.sample(unused, len(unused))


class Listener:
    """An ALB listener on which a range of priorities is reserved for the router."""

    def __init__(self, elb: ElbClient, arn: str, first: int, owner: str) -> None:
        self._elb = elb
        self._arn = arn
        self._first = first
        self._owner = owner
        self._tags: dict[str, Mapping[str, str]] = {}
        self._checked = False

    async def read(self) -> ListenerRules:
        """Read the listener's current rules. The tags of each rule are fetched once and then cached."""
        if not self._checked:
            await self._refuse_managed()
        described = list[Mapping[str, Any]]()
        marker = dict[str, str]()
        while True:
            page = await self._elb.call("describe_rules", ListenerArn=self._arn, **marker)
            described += page["Rules"]
            if not page.get("NextMarker"):
                break
            marker = {"Marker": page["NextMarker"]}
        rules = [
            (HIGHEST + 1 if entry["Priority"] == "default" else int(entry["Priority"]), entry) for entry in described
        ]
        reserved = [entry["RuleArn"] for priority, entry in rules if self._first <= priority < self._first + PRIORITIES]
        await self._read_tags(reserved)
        parsed = (
            ListenerRule(
                entry["RuleArn"], priority, entry["Conditions"], entry["Actions"], self._tags.get(entry["RuleArn"], {})
            )
            for priority, entry in rules
        )
        return ListenerRules(tuple(sorted(parsed, key=lambda rule: rule.priority)), self._first, self._owner)

    async def _refuse_managed(self) -> None:
        load_balancer = self._arn.rpartition("/")[0].replace(":listener/", ":loadbalancer/")
        response = await self._elb.call("describe_tags", ResourceArns=[load_balancer, self._arn])
        if MANAGED in [tag["Key"] for description in response["TagDescriptions"] for tag in description["Tags"]]:
            raise PermanentBackendError(
                "the AWS Load Balancer Controller manages this load balancer, and deletes rules that it did not create",
                remedy="replace the alb router with the gatewayApi router and set its `pools` option, "
                "or use a load balancer that no controller manages",
            )
        self._checked = True

    async def _read_tags(self, arns: Sequence[str]) -> None:
        known = {arn: tags for arn, tags in self._tags.items() if arn in arns}
        if new := [arn for arn in arns if arn not in known]:
            try:
                response = await self._elb.call("describe_tags", ResourceArns=new)
            except Conflict as gone:
                raise BackendError("the ALB listener's rules changed while they were being read") from gone
            for description in response["TagDescriptions"]:
                known[description["ResourceArn"]] = {tag["Key"]: tag.get("Value", "") for tag in description["Tags"]}
        self._tags = known

    async def write(
        self,
        seen: ListenerRules,
        position: Position,
        conditions: Conditions,
        action: Mapping[str, Any],
        tags: Mapping[str, str] | None = None,
    ) -> None:
        """Create or replace one of this router's listener rules. `position` says which, such as the active rule.

        `seen` is the caller's earlier read of the rules. Raises `Conflict` if the rule was replaced or deleted since.
        """
        before = seen.at(position)
        if before is not None and seen.owned(position) is None:
            raise PermanentBackendError(
                f"priority collision: the ALB listener rule at priority {before.priority} does not belong to "
                f"{self._owner}",
                remedy="move that rule to another priority, or set the router's `priorities` option to the first of "
                f"{PRIORITIES} consecutive unused priorities",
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
        # The writers of the shadowed rules saw an older rule at this position, so AWS will reject their swaps.
        for obsolete in (*filter(None, [before]), *seen.hidden(position)):
            await self._delete(obsolete.arn)

    async def _hide(self, rule: Mapping[str, Any], free: Sequence[int]) -> tuple[str, int]:
        """Create a replacement listener rule at one of the unused priorities `free`. Return its ARN and priority.

        The new rule gets no requests yet, because the rule that it will replace is evaluated first.
        """
        for priority in free[:_TRIES]:
            with suppress(Conflict):
                return await self._create(rule, priority), priority
        start = self._first + len(Position)
        message = (
            f"cannot update the ALB listener: found no unused rule priority from {start} "
            f"to the end of the {PRIORITIES} priorities reserved for the router"
        )
        raise BackendError(message)

    async def _create(self, rule: Mapping[str, Any], priority: int) -> str:
        arn: str = (await self._elb.call("create_rule", Priority=priority, **rule))["Rules"][0]["RuleArn"]
        self._tags[arn] = {tag["Key"]: tag["Value"] for tag in rule["Tags"]}
        return arn

    async def _exchange(self, new: str, before: ListenerRule, priority: int) -> None:
        order = [{"RuleArn": new, "Priority": before.priority}, {"RuleArn": before.arn, "Priority": priority}]
        try:
            await self._elb.call("set_rule_priorities", RulePriorities=order)
        except Conflict:
            await self._delete(new)
            raise

    async def _delete(self, arn: str) -> None:
        """Delete a listener rule that is no longer needed, ignoring errors.

        A failure is harmless: the current rule is evaluated before the leftover one, and the next write deletes it.
        """
        with suppress(BackendError):
            await self._elb.call("delete_rule", RuleArn=arn)
