"""An Application Load Balancer of AWS, switched by a rule of its listener.

    clients -> listener -> the rule for the active slot -> one of `targetGroups` -> the replicas of one revision

Each revision that runs has a target group, whose health AWS checks before any traffic moves. The user's own rule for
the service stays as it is, behind ours: whoever deletes ours is back there. What AWS must have is in docs/gateways.md.

Where to read on: `rules` (the compare-and-swap), `overlap` (other rules for the same requests), `target_groups`
(replicas and their health), `options`, `client`.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from bluegreen.backends.gateways.alb.client import ElbClient
from bluegreen.backends.gateways.alb.options import read
from bluegreen.backends.gateways.alb.overlap import ahead, behind
from bluegreen.backends.gateways.alb.rules import Listener, ListenerRule, ListenerRules, Position
from bluegreen.backends.gateways.alb.target_groups import MOVING_S, STEADY_S, TargetGroup, TargetGroups
from bluegreen.backends.gateways.common.pools import assign, require_all
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError

GROUP: Final = "bluegreen.dev/group/"
"""Before a target group's name: the tag of the ledger that says which revision it is for."""
_NO_REQUEST: Final = ({"Field": "source-ip", "SourceIpConfig": {"Values": ["192.0.2.1/32"]}},)
"""Nobody has this address: it is for documentation (RFC 5737)."""
_POSITIONS: Final = {Slot.ACTIVE: Position.ACTIVE, Slot.PREVIEW: Position.PREVIEW}
_ANSWERS_503: Final = {
    "Type": "fixed-response",
    "FixedResponseConfig": {"StatusCode": "503", "ContentType": "text/plain", "MessageBody": "nothing to preview"},
}


class Alb:
    """One listener. Its options: `listener`, its ARN; `hosts` and `paths`, which say what requests are the rollout's;
    `priorities`, `targetGroups`, and `previewHosts` or `previewHeader`."""

    def __init__(self, layer: RouterContext) -> None:
        self._options = read(layer.options)
        self.name = layer.name
        self._elb = ElbClient(self._options, layer.secrets)
        owner = f"{layer.rollout.namespace}/{layer.rollout.name}/{layer.name}"
        self._listener = Listener(self._elb, self._options.listener, self._options.priority, owner)
        self._groups = TargetGroups(self._elb, self._options.groups)

    async def close(self) -> None:
        """Closes the connection to AWS."""
        await self._elb.close()

    async def changed(self) -> None:
        """Returns when it is time to look again: AWS tells nobody of changes."""
        await asyncio.sleep(MOVING_S if self._groups.moving else STEADY_S)

    async def observe(self) -> RouterState:
        self._elb.throttle.check()
        rules = await self._listener.read()
        groups = await self._groups.look()
        ledger = _ledger(rules)
        prepared = {ledger[one.name]: one for one in groups if one.name in ledger}
        live = _group(rules.at(Position.ACTIVE), groups)
        first = ahead(rules, self._options.active)
        notes = [f"{_words(first)} comes before ours, and takes its requests"] if first else []
        return RouterState(
            active=self._shown(rules, Slot.ACTIVE, groups),
            version=_version(rules, Slot.ACTIVE),
            preview=self._shown(rules, Slot.PREVIEW, groups) if self._options.preview else None,
            preview_version=_version(rules, Slot.PREVIEW) if self._options.preview else None,
            converged=first is None and (live is None or bool(live.up)),
            prepared=frozenset(Target(revision, one.up) for revision, one in prepared.items()),
            drained=not any(one.draining for one in groups if one is not live),
            in_flight=frozenset(revision for revision, one in prepared.items() if one.draining and one is not live),
            note="; ".join([*notes, *_waiting(prepared)]),
            settle_s=self._options.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        self._elb.throttle.check()
        wanted = {one.revision: one.addresses for one in targets}
        rules = await self._listener.read()
        groups = await self._groups.look()
        before = _ledger(rules)
        shown = {self._shown(rules, slot, groups) for slot in Slot}
        ledger = assign(before, wanted, shown, {one.name: one.states for one in groups})
        if rules.owned(Position.LEDGER) is None:
            _refuse_used(groups, {one for each in targets for one in each.addresses})
        if ledger != before or rules.owned(Position.LEDGER) is None:
            tags = {GROUP + name: revision for name, revision in ledger.items()}
            await self._listener.write(rules, Position.LEDGER, _NO_REQUEST, _to_all(groups), tags)
        for group in groups:
            revision = ledger.get(group.name)
            if revision is None or revision in wanted:
                await self._groups.fill(group, wanted[revision] if revision else ())
        require_all(ledger, wanted, "target group", "targetGroups")

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        rules = await self._listener.read()
        position = _POSITIONS[slot]
        if _version(rules, slot) != if_version:
            raise Conflict("the listener's rule changed since it was read")
        conditions = self._options.active if slot is Slot.ACTIVE else self._options.preview
        if conditions is None:
            raise PermanentBackendError(f"layer {self.name} has no preview", remedy="write previewHosts: [HOST]")
        if isinstance(revision, Nothing):
            return await self._listener.write(rules, position, conditions, _ANSWERS_503)
        name = next((name for name, one in _ledger(rules).items() if one == revision), None)
        if name is None:
            raise BackendError(f"revision {revision} is not prepared on layer {self.name} yet")
        if position is Position.ACTIVE and rules.at(position) is None:
            self._check_behind(rules)
        await self._listener.write(rules, position, conditions, _to_one((await self._groups.arns())[name]))

    def _shown(self, rules: ListenerRules, slot: Slot, groups: Collection[TargetGroup]) -> Shown:
        """The revision to which the slot's rule leads. Where there is no rule of ours, somebody else's may serve."""
        rule = rules.at(_POSITIONS[slot])
        if rule is None:
            serves = behind(rules, self._options.active)[0] if slot is Slot.ACTIVE else None
            return Foreign(_words(serves)) if serves and serves.forward else NOTHING
        if rules.owned(_POSITIONS[slot]) and rule.forward is None:
            return NOTHING
        group = _group(rule, groups)
        return _ledger(rules).get(group.name, Foreign(f"target group {group.name}")) if group else Foreign(_words(rule))

    def _check_behind(self, rules: ListenerRules) -> None:
        """Before there is a rule of ours for the first time: it must hide nothing but the one that it replaces."""
        serves, some = behind(rules, self._options.active)
        if some:
            raise PermanentBackendError(
                f"{_words(some[0])} is for some of these requests, and would get none behind ours",
                remedy=f"write `priorities` between {some[-1].priority} and the rule that leads to the service",
            )
        if serves and len(serves.actions) > 1:
            raise PermanentBackendError(
                f"{_words(serves)} has the action {serves.actions[0]['Type']}, and a rule before it would skip that",
                remedy="let the service itself ask for the login, or switch at a layer behind this load balancer",
            )


def _refuse_used(groups: Collection[TargetGroup], ours: Collection[str]) -> None:
    """Before the groups are ours: what is registered there without any replica of ours is somebody else's."""
    if used := next((one for one in groups if one.registered and not one.registered & set(ours)), None):
        raise PermanentBackendError(
            f"the target group {used.name} has targets that are not of this rollout: {min(used.registered)}",
            remedy="name target groups that nothing else uses, or deregister them",
        )


def _to_one(arn: str) -> dict[str, Any]:
    """Leads to one group. Its weight means nothing, and tells our write from what a person makes of the rule."""
    return _forward([{"TargetGroupArn": arn, "Weight": random.randrange(2, 1000)}], {"Enabled": False})


def _to_all(groups: Collection[TargetGroup]) -> dict[str, Any]:
    """Names all groups, since AWS checks the health only of those that some rule names. With stickiness: without, it
    would refuse a group whose targets have it."""
    named = [{"TargetGroupArn": one.arn, "Weight": 1} for one in groups]
    return _forward(named, {"Enabled": True, "DurationSeconds": 1})


def _forward(groups: list[dict[str, Any]], stickiness: Mapping[str, Any]) -> dict[str, Any]:
    config = {"TargetGroups": groups, "TargetGroupStickinessConfig": stickiness}
    return {"Type": "forward", "ForwardConfig": config}


def _group(rule: ListenerRule | None, groups: Collection[TargetGroup]) -> TargetGroup | None:
    """The group that gets all requests of a rule. None where sessions may stay with another one."""
    config = (rule.forward or {}).get("ForwardConfig", {}) if rule else {}
    live = [one["TargetGroupArn"] for one in config.get("TargetGroups", ()) if one.get("Weight", 1)]
    sticky = config.get("TargetGroupStickinessConfig", {}).get("Enabled")
    return next((one for one in groups if [one.arn] == live and not sticky), None)


def _ledger(rules: ListenerRules) -> dict[str, RevisionId]:
    """Which revision each target group is for."""
    rule = rules.owned(Position.LEDGER)
    tags = rule.tags.items() if rule else ()
    return {key.removeprefix(GROUP): RevisionId(value) for key, value in tags if key.startswith(GROUP)}


def _version(rules: ListenerRules, slot: Slot) -> str:
    rule = rules.at(_POSITIONS[slot])
    return rule.version if rule else "none"


def _waiting(prepared: Mapping[RevisionId, TargetGroup]) -> Iterator[str]:
    """Which replicas get no requests yet, and what AWS says why."""
    for revision, group in sorted(prepared.items()):
        for address in sorted(group.registered - set(group.up)):
            state, why = group.states[address]
            yield f"AWS sends nothing to {address} of revision {revision}: {state}" + (f" ({why})" if why else "")


def _words(rule: ListenerRule) -> str:
    return f"the listener's rule {rule.priority}" if rule.conditions else "the listener's default action"
