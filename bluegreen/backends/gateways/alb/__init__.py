"""The `alb` router, which switches an AWS Application Load Balancer with a listener rule.

clients -> listener -> the rule for live traffic -> one of `targetGroups` -> the replicas of one revision

Each running revision has a target group, which AWS health-checks before any traffic moves. The user's own rule for the
service is never changed. It comes after the router's rule, so deleting the router's rule restores the original routing.
See docs/reference/routers/experimental.md for the required AWS resources.

See also the modules `rules` (safe concurrent updates of listener rules), `takeover` (what is copied from the user's
rules, and what is refused), `overlap` and `patterns` (which requests a rule matches), `target_groups` (replicas and
their health), `options` and `client`.
"""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.gateways.alb.client import ElbClient
from bluegreen.backends.gateways.alb.options import read
from bluegreen.backends.gateways.alb.rules import (
    NO_REQUEST,
    Listener,
    ListenerRule,
    ListenerRules,
    ListenerRuleSettings,
    Position,
)
from bluegreen.backends.gateways.alb.takeover import ListenerTakeover
from bluegreen.backends.gateways.alb.target_groups import TargetGroup, TargetGroups
from bluegreen.backends.gateways.common.options import read_secret
from bluegreen.backends.gateways.common.pools import assign, require_all
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError

GROUP: Final = "bluegreen.dev/group/"
"""Prefix of the ledger rule's tags. Each tag's key ends with a target group's name, and its value is the revision."""
EARLIER: Final = "bluegreen.dev/earlier"
"""The active rule's tag that lists the revisions that were live before, oldest first."""
ROLLBACK: Final = "bluegreen.dev/rollback"
"""The active rule's tag that is `true` if the latest switch returned to one of the `EARLIER` revisions."""
_POSITIONS: Final = {Slot.ACTIVE: Position.ACTIVE, Slot.PREVIEW: Position.PREVIEW}
_RESPOND_503: Final = {
    "Type": "fixed-response",
    "FixedResponseConfig": {"StatusCode": "503", "ContentType": "text/plain", "MessageBody": "nothing to preview"},
}
log = logging.getLogger("bluegreen")


class Alb:
    """A router for one ALB listener.

    Options: `listener` is the listener's ARN. `hosts` and `paths` select the rollout's requests. `priorities` is the
    first of a range of rule priorities that only this router may use. `targetGroups` lists the target groups that it
    may fill with replicas. `previewHosts` or `previewHeader` selects preview requests. `oidcClientSecret` is the client
    secret of the OIDC login on the application's rule.
    """

    def __init__(self, layer: RouterContext) -> None:
        self._options = read(layer.options)
        self.name = layer.name
        self._secrets = layer.secrets
        self._elb = ElbClient(self._options, layer.secrets)
        owner = f"{layer.rollout.namespace}/{layer.rollout.name}/{layer.name}"
        self._listener = Listener(self._elb, self._options.listener, self._options.priority, owner)
        self._groups = TargetGroups(self._elb, self._options.groups)

    async def close(self) -> None:
        """Close the connection to AWS."""
        await self._elb.close()

    async def changed(self) -> None:
        """Wait for the next polling interval. AWS has no change notifications."""
        await asyncio.sleep(self._groups.interval_s)

    async def observe(self) -> RouterState:
        self._elb.throttle.check()
        rules = await self._listener.read()
        groups = await self._groups.observe()
        ledger = _ledger(rules)
        prepared = {ledger[group.name]: group for group in groups if group.name in ledger}
        live = _group(rules.at(Position.ACTIVE), groups)
        takeover = self._takeover(rules, groups)
        obstacles = dict(_obstacles(takeover, rules, [group for group in prepared.values() if group is not live]))
        active = rules.owned(Position.ACTIVE)
        is_rollback = active is not None and _is_rollback(active.tags)
        warnings = [*obstacles, *_outdated_notes(takeover, active)]
        return RouterState(
            active=self._shown(rules, Slot.ACTIVE, groups),
            version=_version(rules, Slot.ACTIVE),
            preview=self._shown(rules, Slot.PREVIEW, groups) if self._options.preview else None,
            preview_version=_version(rules, Slot.PREVIEW) if self._options.preview else None,
            converged=(is_rollback or not any(obstacles.values())) and (live is None or bool(live.up)),
            prepared=frozenset(Target(revision, group.up) for revision, group in prepared.items()),
            drained=not any(group.draining for group in groups if group is not live),
            in_flight=frozenset(
                revision for revision, group in prepared.items() if group.draining and group is not live
            ),
            note="; ".join([*warnings, *_health_notes(prepared)]),
            _warning="; ".join(warnings),
            settle_s=self._options.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        self._elb.throttle.check()
        desired = {target.revision: target.addresses for target in targets}
        rules = await self._listener.read()
        groups = await self._groups.observe()
        before = _ledger(rules)
        shown = {self._shown(rules, slot, groups) for slot in Slot}
        known = _known_revisions(rules, groups, desired)
        refusal = None
        if desired.keys() - known:
            try:
                await self._plan(rules, groups)
            except BackendError as error:
                if not known:
                    raise
                refusal = error
                desired = {revision: addresses for revision, addresses in desired.items() if revision in known}
        ledger = assign(before, desired, shown, {group.name: group.states for group in groups})
        if rules.owned(Position.LEDGER) is None:
            _refuse_used(groups, {address for target in targets for address in target.addresses})
        if ledger != before or rules.owned(Position.LEDGER) is None:
            tags = {GROUP + name: revision for name, revision in ledger.items()}
            settings = ListenerRuleSettings(NO_REQUEST)
            await self._listener.write(rules, Position.LEDGER, settings, _forward_to_all(groups), tags)
        for group in groups:
            revision = ledger.get(group.name)
            if revision is None or revision in desired:
                await self._groups.fill(group, desired[revision] if revision else ())
        if refusal:
            raise refusal
        require_all(ledger, desired, "target group", "targetGroups")

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        rules = await self._listener.read()
        position = _POSITIONS[slot]
        if _version(rules, slot) != if_version:
            raise Conflict("the ALB listener rule changed since it was read")
        if slot is Slot.PREVIEW and self._options.preview is None:
            raise PermanentBackendError(f"router {self.name} has no preview route", remedy="set previewHosts: [HOST]")
        rules.require_usable(position)
        arns = await self._groups.arns()
        groups = [TargetGroup(name, arn, {}) for name, arn in arns.items()]  # a switch does not wait for their health
        action: Mapping[str, Any] = _RESPOND_503
        tags = dict[str, str]()
        if not isinstance(revision, Nothing):
            name = next((name for name, assigned in _ledger(rules).items() if assigned == revision), None)
            if name is None:
                raise BackendError(f"router {self.name} is not yet configured for revision {revision}")
            action = _forward_to_group(arns[name])
            if slot is Slot.ACTIVE:
                tags = _history_tags(rules, self._shown(rules, slot, groups), revision)
        await self._write(rules, position, groups, action, tags)
        if slot is Slot.ACTIVE and rules.owned(position) is None:
            remedy = "if they are for this application, extend `hosts` and `paths`"
            for note in _outdated_notes(self._takeover(rules, groups), None):
                log.warning("router %s: %s; %s", self.name, note, remedy)

    async def _write(
        self,
        rules: ListenerRules,
        position: Position,
        groups: Collection[TargetGroup],
        action: Mapping[str, Any],
        tags: Mapping[str, str],
    ) -> None:
        """Write the router's active or preview rule. If the rule exists, nothing on the listener prevents that.

        The rule keeps its current settings in a rollback, and if the settings of the user's rule cannot be copied.
        """
        current = rules.owned(position)
        if current is None:
            plan, secret = await self._plan(rules, groups)
            return await self._listener.write(rules, position, plan[position], action, tags, oidc_secret=secret)
        kept = current.settings
        active = rules.owned(Position.ACTIVE)
        if current.forward is None and active:
            kept = evolve(kept, transforms=active.transforms)  # a rule with a fixed response has none
        takeover = self._takeover(rules, groups)
        if not _is_rollback(tags):
            with suppress(PermanentBackendError):
                plan = takeover.plan()
                if not _is_same(plan[position], kept):
                    secret = await self._oidc_secret(plan.values())
                    return await self._listener.write(rules, position, plan[position], action, tags, oidc_secret=secret)
        secret = None
        if takeover.oidc_clients() == {kept.oidc_client}:  # the option holds the secret of no other client
            with suppress(BackendError):
                secret = await self._oidc_secret([kept])
        return await self._listener.write(rules, position, kept, action, tags, oidc_secret=secret)

    async def _plan(
        self, rules: ListenerRules, groups: Collection[TargetGroup]
    ) -> tuple[dict[Position, ListenerRuleSettings], str | None]:
        """Run every check, and return the settings of the router's rules and the OIDC client secret that they need."""
        await self._elb.require_transforms()
        await self._listener.refuse_managed()
        for position in Position:
            if position is not Position.PREVIEW or self._options.preview:
                rules.require_usable(position)
        plan = self._takeover(rules, groups).plan()
        return plan, await self._oidc_secret(plan.values())

    async def _oidc_secret(self, settings: Collection[ListenerRuleSettings]) -> str | None:
        """Return the client secret for rules with these settings, or None if they have no OIDC login."""
        sources = {item.oidc_client: item.source for item in settings if item.oidc_client}
        if not sources:
            return None
        if len(sources) > 1:
            message = f"{' and '.join(sources.values())} use different OIDC clients, but the router has one secret"
            raise PermanentBackendError(message, remedy="use the same issuer and client ID in both rules")
        if self._options.oidc_secret is None:
            raise PermanentBackendError(
                f"{min(sources.values())} has the action authenticate-oidc, which the router must copy to its own "
                "rules, but AWS does not return the client secret",
                remedy="set the router's option oidcClientSecret: {valueFrom: {secretKeyRef: {name: NAME, key: KEY}}}",
            )
        return await read_secret(self._secrets, self._options.oidc_secret, "the OIDC client secret")

    def _takeover(self, rules: ListenerRules, groups: Collection[TargetGroup]) -> ListenerTakeover:
        return ListenerTakeover(rules, self._options, [group.arn for group in groups])

    def _shown(self, rules: ListenerRules, slot: Slot, groups: Collection[TargetGroup]) -> Shown:
        """Return the revision that the router's active or preview listener rule (`slot`) forwards to.

        Until the router has created its active rule, one of the user's own rules handles the live traffic. The result
        is then a `Foreign` value (a destination that bluegreen does not manage) naming the user's rule. It is `NOTHING`
        if the user's rule does not forward requests.
        """
        rule = rules.at(_POSITIONS[slot])
        if rule is None and slot is Slot.PREVIEW and rules.owned(Position.ACTIVE):
            return Foreign("the listener's other rules")  # preview requests may match the live rule
        if rule is None:
            application = self._takeover(rules, groups).application_rule() if slot is Slot.ACTIVE else None
            return Foreign(str(application)) if application else NOTHING
        if rules.owned(_POSITIONS[slot]) and rule.forward is None:
            return NOTHING
        group = _group(rule, groups)
        return _ledger(rules).get(group.name, Foreign(f"target group {group.name}")) if group else Foreign(str(rule))


def _known_revisions(
    rules: ListenerRules, groups: Collection[TargetGroup], desired: Mapping[RevisionId, Collection[str]]
) -> set[RevisionId]:
    """Return the revisions that already have a target group. If the ledger was deleted, their addresses show that."""
    if rules.owned(Position.LEDGER) or not rules.owned(Position.ACTIVE):
        return set(_ledger(rules).values())
    registered = {address for group in groups for address in group.registered}
    return {revision for revision, addresses in desired.items() if not registered.isdisjoint(addresses)}


def _history_tags(rules: ListenerRules, live: Shown, revision: RevisionId) -> dict[str, str]:
    """Return the active rule's tags for a switch from `live` to `revision`. They identify a rollback."""
    current = rules.owned(Position.ACTIVE)
    tags = current.tags if current else {}
    if live == revision:
        return {key: tags[key] for key in (EARLIER, ROLLBACK) if key in tags}
    earlier = [name for name in tags.get(EARLIER, "").split() if name in _ledger(rules).values()]
    if revision in earlier:
        return {EARLIER: " ".join(earlier[: earlier.index(revision)]), ROLLBACK: "true"}
    return {EARLIER: " ".join([*earlier, live] if isinstance(live, str) else earlier), ROLLBACK: "false"}


def _is_rollback(tags: Mapping[str, str]) -> bool:
    return tags.get(ROLLBACK) == "true"


def _obstacles(
    takeover: ListenerTakeover, rules: ListenerRules, idle: Collection[TargetGroup]
) -> Iterator[tuple[str, bool]]:
    """Yield a message for each rule that keeps traffic from the live revision, and whether it holds up a switch.

    `idle` has the groups of the other revisions. A rule for one that has not been live yet must not hold up an abort.
    """
    if rule := takeover.blocking_rule():
        yield f"{rule} is evaluated first and takes the rollout's requests", True
    active = rules.owned(Position.ACTIVE)
    if active is None:
        return
    own = [rule.requests for position in _POSITIONS.values() if (rule := rules.owned(position))]
    earlier = active.tags.get(EARLIER, "").split()
    earlier_arns = {group.arn for group in idle if _ledger(rules)[group.name] in earlier}
    for rule in (*rules.hidden(Position.ACTIVE), *rules.hidden(Position.PREVIEW)):
        if not any(requests.covers(rule.requests) for requests in own):
            yield f"{rule} is left over from a switch and gets requests, so delete it", bool(rule.groups & earlier_arns)
    for group in idle:
        revision = _ledger(rules)[group.name]
        for rule in takeover.rules_reaching([group.arn], own):
            yield f"{rule} still forwards requests to revision {revision}", revision in earlier


def _outdated_notes(takeover: ListenerTakeover, active: ListenerRule | None) -> Iterator[str]:
    """Yield a status message for each rule that stays on the old target group, or whose settings are not in effect."""
    for rule, name in takeover.rules_left_behind():
        yield f"{rule} forwards some requests to target group {name}, and a switch does not move them"
    application = takeover.application_rule()
    if active and application:
        has_filters = all(item in active.requests.filters for item in application.requests.filters)
        if (
            not has_filters
            or application.login not in ((), active.login)
            or application.transforms not in ((), active.transforms)
        ):
            yield f"{application} has settings that are not in effect, because {active} does not have them"


def _is_same(first: ListenerRuleSettings, second: ListenerRuleSettings) -> bool:
    is_same_requests = first.requests.covers(second.requests) and second.requests.covers(first.requests)
    return is_same_requests and (first.login, first.transforms) == (second.login, second.transforms)


def _refuse_used(groups: Collection[TargetGroup], replicas: Collection[str]) -> None:
    """Raise `PermanentBackendError` if a target group seems to belong to another application.

    That is assumed if the group has registered targets, and none of them is in `replicas`, this rollout's addresses.
    The check runs before the router first uses the groups.
    """
    if used := next((group for group in groups if group.registered and not group.registered & set(replicas)), None):
        raise PermanentBackendError(
            f"the target group {used.name} has targets that do not belong to this rollout: {min(used.registered)}",
            remedy="use target groups that nothing else uses, or deregister those targets",
        )


def _forward_to_group(arn: str) -> dict[str, Any]:
    """Return a listener rule action that forwards to the target group `arn`.

    With only one group, the group's weight has no effect on traffic. The router picks a random weight, so that its own
    write can be told apart from a manual edit that selects the same group.
    """
    return _forward([{"TargetGroupArn": arn, "Weight": random.randrange(2, 1000)}], {"Enabled": False})


def _forward_to_all(groups: Collection[TargetGroup]) -> dict[str, Any]:
    """Return a listener rule action that forwards to all of `groups`, so that AWS health-checks them.

    AWS health-checks only the target groups that some rule uses. The action enables group-level stickiness, because AWS
    requires that if any of the groups has sticky sessions of its own.
    """
    named = [{"TargetGroupArn": group.arn, "Weight": 1} for group in groups]
    return _forward(named, {"Enabled": True, "DurationSeconds": 1})


def _forward(groups: list[dict[str, Any]], stickiness: Mapping[str, Any]) -> dict[str, Any]:
    config = {"TargetGroups": groups, "TargetGroupStickinessConfig": stickiness}
    return {"Type": "forward", "ForwardConfig": config}


def _group(rule: ListenerRule | None, groups: Collection[TargetGroup]) -> TargetGroup | None:
    """Return the target group, from `groups`, to which `rule` forwards all of its requests.

    Return None if there is no such group. Also return None if the rule has target group stickiness enabled, because
    existing clients may then stay on another group.
    """
    config = (rule.forward or {}).get("ForwardConfig", {}) if rule else {}
    live = [entry["TargetGroupArn"] for entry in config.get("TargetGroups", ()) if entry.get("Weight", 1)]
    sticky = config.get("TargetGroupStickinessConfig", {}).get("Enabled")
    return next((group for group in groups if [group.arn] == live and not sticky), None)


def _ledger(rules: ListenerRules) -> dict[str, RevisionId]:
    """Return the revision assigned to each target group. This is stored in the tags of a dedicated listener rule."""
    rule = rules.owned(Position.LEDGER)
    tags = rule.tags.items() if rule else ()
    return {key.removeprefix(GROUP): RevisionId(value) for key, value in tags if key.startswith(GROUP)}


def _version(rules: ListenerRules, slot: Slot) -> str:
    rule = rules.at(_POSITIONS[slot])
    return rule.version if rule else "none"


def _health_notes(prepared: Mapping[RevisionId, TargetGroup]) -> Iterator[str]:
    """Yield a status message for each replica that is in a target group but gets no requests yet.

    `prepared` maps each revision to its target group. The message includes the reason that AWS gives.
    """
    for revision, group in sorted(prepared.items()):
        for address in sorted(group.registered - set(group.up)):
            state, reason = group.states[address]
            yield f"AWS is not routing to {address} of revision {revision}: {state}" + (
                f" ({reason})" if reason else ""
            )
