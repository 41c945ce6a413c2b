"""The target groups: which replicas each of them has, and what AWS says of their health."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.gateways.alb.client import ElbClient
from bluegreen.backends.gateways.common.addresses import join_address, split_address
from bluegreen.errors import PermanentBackendError

STEADY_S: Final = 5.0
"""So often health is asked for while nothing changes. Requests to AWS are few, and shared by the whole account."""
MOVING_S: Final = 2.0
_UNCHECKED: Final = "Target.HealthCheckDisabled"
_AT_ONCE: Final = 100


@frozen
class TargetGroup:
    """One target group at a look: the state of each address, and AWS's reason for it."""

    name: str
    arn: str
    states: Mapping[str, tuple[str, str]]

    @property
    def registered(self) -> frozenset[str]:
        """The addresses that are to get requests, healthy or not."""
        gone = ("draining", "Target.NotRegistered")
        return frozenset(one for one, (state, why) in self.states.items() if state != gone[0] and why != gone[1])

    @property
    def up(self) -> tuple[str, ...]:
        """The addresses that get requests, sorted."""
        return tuple(
            sorted(one for one, (state, why) in self.states.items() if state == "healthy" or why == _UNCHECKED)
        )

    @property
    def draining(self) -> bool:
        """Some of what was deregistered may still have requests in flight."""
        return any("draining" in state for state, _ in self.states.values())


class TargetGroups:
    """The target groups of one rollout, by the names in its manifest."""

    def __init__(self, elb: ElbClient, names: Sequence[str]) -> None:
        self._elb = elb
        self._names = names
        self._arns: dict[str, str] = {}
        self._seen: tuple[TargetGroup, ...] = ()
        self._seen_s = float("-inf")

    @property
    def moving(self) -> bool:
        """Some address is neither healthy nor gone."""
        return any(one.draining or set(one.up) != one.registered for one in self._seen)

    async def look(self) -> tuple[TargetGroup, ...]:
        """All of them, seen a few seconds ago at most."""
        now_s = asyncio.get_running_loop().time()
        if now_s - self._seen_s >= (MOVING_S if self.moving else STEADY_S):
            arns = await self.arns()
            self._seen = tuple(await asyncio.gather(*(self._health(name, arn) for name, arn in arns.items())))
            self._seen_s = now_s
        return self._seen

    async def arns(self) -> Mapping[str, str]:
        """The ARN of each name; asked for once."""
        if not self._arns:
            found = (await self._elb.call("describe_target_groups", Names=list(self._names)))["TargetGroups"]
            if other := next((one for one in found if one.get("TargetType") != "ip"), None):
                message = f"the target group {other['TargetGroupName']} is for {other.get('TargetType')}s"
                remedy = "make one of the target type ip: replicas are registered by their addresses"
                raise PermanentBackendError(message, remedy=remedy)
            self._arns = {one["TargetGroupName"]: one["TargetGroupArn"] for one in found}
        return self._arns

    async def fill(self, group: TargetGroup, addresses: Collection[str]) -> None:
        """The group has these addresses, and no others. New ones come first; those that go finish their requests."""
        new = sorted(set(addresses) - group.registered)
        gone = sorted(group.registered - set(addresses))
        for operation, changed in (("register_targets", new), ("deregister_targets", gone)):
            for first in range(0, len(changed), _AT_ONCE):
                self._seen_s = float("-inf")  # also when it fails or is cancelled
                some = [_target(one) for one in changed[first : first + _AT_ONCE]]
                await self._elb.call(operation, TargetGroupArn=group.arn, Targets=some)

    async def _health(self, name: str, arn: str) -> TargetGroup:
        try:
            answer = await self._elb.call("describe_target_health", TargetGroupArn=arn)
        except PermanentBackendError:
            self._arns = {}  # it may have been made anew, under the same name
            raise
        states = dict[str, tuple[str, str]]()
        for one in answer["TargetHealthDescriptions"]:
            target = one["Target"]
            health = one["TargetHealth"]
            states[join_address(target["Id"], target["Port"])] = (health["State"], health.get("Reason") or "")
        return TargetGroup(name, arn, states)


def _target(address: str) -> dict[str, Any]:
    host, port = split_address(address, "AWS")
    return {"Id": host, "Port": port}
