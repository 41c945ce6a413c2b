"""ALB target groups: the replicas in each group, and their health according to AWS."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.gateways.alb.client import ElbClient
from bluegreen.backends.gateways.common.addresses import join_address, split_address
from bluegreen.errors import PermanentBackendError

STEADY_S: Final = 5.0
"""Health polling interval while nothing changes, in seconds. The API quota is small and shared by the account."""
MOVING_S: Final = 2.0
"""Health polling interval while a target is unhealthy or draining, in seconds."""
_GROUPS_PER_INTERVAL: Final = 3
"""The number of groups that may be read in each `MOVING_S`. More groups are read less often."""
_UNCHECKED: Final = "Target.HealthCheckDisabled"
_BATCH_SIZE: Final = 100
_WRONG_ZONE: Final = re.compile(r"Availability Zone.*VPC|VPC.*Availability Zone")
"""AWS's messages for an address outside the VPC without the zone `all`, and for an address inside the VPC with it."""


@frozen
class TargetGroup:
    """An observed target group.

    `states` maps each address to its health state and the reason from AWS. `external` has those outside the VPC.
    """

    name: str
    arn: str
    states: Mapping[str, tuple[str, str]]
    external: frozenset[str] = frozenset()

    @property
    def registered(self) -> frozenset[str]:
        """The registered addresses, healthy or not. Draining addresses are excluded."""
        gone = ("draining", "Target.NotRegistered")
        return frozenset(
            address for address, (state, reason) in self.states.items() if state != gone[0] and reason != gone[1]
        )

    @property
    def up(self) -> tuple[str, ...]:
        """The addresses that get requests, sorted."""
        return tuple(
            sorted(
                address
                for address, (state, reason) in self.states.items()
                if state == "healthy" or reason == _UNCHECKED
            )
        )

    @property
    def draining(self) -> bool:
        """True if a deregistered target may still have requests in flight."""
        return any("draining" in state for state, _ in self.states.values())


class TargetGroups:
    """The target groups that one rollout's manifest names."""

    def __init__(self, elb: ElbClient, names: Sequence[str]) -> None:
        self._elb = elb
        self._names = names
        self._arns: dict[str, str] = {}
        self._seen: tuple[TargetGroup, ...] = ()
        self._seen_s = float("-inf")

    @property
    def moving(self) -> bool:
        """True if any target was unhealthy or draining when the groups were last read, so its state may soon change."""
        return any(group.draining or set(group.up) != group.registered for group in self._seen)

    @property
    def interval_s(self) -> float:
        """The current health polling interval, in seconds."""
        return MOVING_S * max(1, len(self._names) / _GROUPS_PER_INTERVAL) if self.moving else STEADY_S

    async def observe(self) -> tuple[TargetGroup, ...]:
        """Return all target groups with their health. The result is cached for a few seconds."""
        now_s = asyncio.get_running_loop().time()
        if now_s - self._seen_s >= self.interval_s:
            arns = await self.arns()
            self._seen = tuple(await asyncio.gather(*(self._health(name, arn) for name, arn in arns.items())))
            self._seen_s = now_s
        return self._seen

    async def arns(self) -> Mapping[str, str]:
        """Return the ARN of each target group by its name. The result is cached."""
        if not self._arns:
            groups = (await self._elb.call("describe_target_groups", Names=list(self._names)))["TargetGroups"]
            if other := next((group for group in groups if group.get("TargetType") != "ip"), None):
                message = (
                    f"the target group {other['TargetGroupName']} has target type {other.get('TargetType')}, not ip"
                )
                remedy = "create a target group with target type ip, because replicas are registered by address"
                raise PermanentBackendError(message, remedy=remedy)
            self._arns = {group["TargetGroupName"]: group["TargetGroupArn"] for group in groups}
        return self._arns

    async def fill(self, group: TargetGroup, addresses: Collection[str]) -> None:
        """Make a group contain exactly these addresses. New ones are registered first, and removed ones drain."""
        new = sorted(set(addresses) - group.registered)
        gone = sorted(group.registered - set(addresses))
        for first in range(0, len(new), _BATCH_SIZE):
            await self._register(group, new[first : first + _BATCH_SIZE])
        for first in range(0, len(gone), _BATCH_SIZE):
            batch = gone[first : first + _BATCH_SIZE]
            targets = [_target(address, is_external=address in group.external) for address in batch]
            await self._change("deregister_targets", group, targets)

    async def _register(self, group: TargetGroup, addresses: Sequence[str]) -> None:
        """Register addresses inside or outside the VPC. Only AWS's rejection tells which they are."""
        for is_external in (False, True):
            try:
                targets = [_target(address, is_external=is_external) for address in addresses]
                return await self._change("register_targets", group, targets)
            except PermanentBackendError as error:
                if not _WRONG_ZONE.search(str(error)) or (is_external and len(addresses) == 1):
                    raise
        middle = len(addresses) // 2  # the addresses are sorted, so few halves have both kinds
        await self._register(group, addresses[:middle])
        return await self._register(group, addresses[middle:])

    async def _change(self, operation: str, group: TargetGroup, targets: list[dict[str, Any]]) -> None:
        self._seen_s = float("-inf")  # invalidate the cache first, in case the call fails or is cancelled
        await self._elb.call(operation, TargetGroupArn=group.arn, Targets=targets)

    async def _health(self, name: str, arn: str) -> TargetGroup:
        try:
            response = await self._elb.call("describe_target_health", TargetGroupArn=arn)
        except PermanentBackendError:
            self._arns = {}  # the group may have been recreated under the same name
            raise
        states = dict[str, tuple[str, str]]()
        external = set[str]()
        for description in response["TargetHealthDescriptions"]:
            target = description["Target"]
            health = description["TargetHealth"]
            address = join_address(target["Id"], target["Port"])
            states[address] = (health["State"], health.get("Reason") or "")
            if target.get("AvailabilityZone") == "all":
                external.add(address)
        return TargetGroup(name, arn, states, frozenset(external))


def _target(address: str, *, is_external: bool) -> dict[str, Any]:
    host, port = split_address(address, "AWS")
    return {"Id": host, "Port": port, **({"AvailabilityZone": "all"} if is_external else {})}
