"""Finds the default policies for each attempt of a Rollout. An attempt keeps the defaults that it started with.

A default policy is a RolloutPolicy with `defaultFor`, which applies to a whole namespace or cluster. The defaults of
the current attempt are copied into a condition of the Rollout's status. So an edit takes effect only from the next
attempt, even if the controller restarts. If the condition is missing, the attempt started without default policies.

While the defaults cannot be read, a gate blocks the promotion of a new attempt. Nothing else waits for the defaults.
If the Rollout's own RolloutPolicy cannot be read either, every stage of the release is blocked.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.cache.entry import default_label
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.errors import NotInstalled
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_LABEL, ROLLOUT_POLICY, SERVICE, Object
from bluegreen.backends.kubernetes.routers.marks import marked_rollout
from bluegreen.controller.declaration.fallback_rollout import (
    ClosedAfterGate,
    ClosedGate,
    has_had_dependencies,
    with_windows,
)
from bluegreen.controller.declaration.object_names import stored_names
from bluegreen.controller.declaration.spec_reader import SpecReader
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.status.conditions import Condition, merge_conditions
from bluegreen.controller.status.parser import conditions_in
from bluegreen.core.gates import Stage
from bluegreen.core.record import NO_REVISION, Record
from bluegreen.core.spec import Rollout, RouterSpec
from bluegreen.core.spec.omitted_policy import require_routers_kept
from bluegreen.core.spec.policy import DefaultFor
from bluegreen.errors import PermanentBackendError, RecordConflict
from bluegreen.manifests import Loaded

DEFAULTS: Final = "bluegreen.dev/Defaults"
"""The type of the status condition whose message holds the defaults of the current attempt."""
AGAIN_S: Final = 30.0
"""Seconds before retrying after the policies could not be listed. No watch event signals that listing works again."""
log = logging.getLogger("bluegreen")


@frozen
class Defaults:
    """The RolloutPolicy objects that apply as defaults, or the reason why they could not be read."""

    policies: tuple[Object, ...] = ()
    unreadable: str = ""

    def update_conditions(self, conditions: Sequence[Any], record: Record, now: datetime) -> list[Any]:
        """Return a copy of a Rollout's status `conditions` that stores these default policies for the current attempt.

        One condition holds them as JSON. It is removed if there are no default policies and no read error.
        """
        if self == Defaults():
            return [condition for condition in conditions if condition["type"] != DEFAULTS]
        content: dict[str, Any] = {"attempt": record.attempt}
        policies = [{**policy["metadata"], "spec": policy["spec"]} for policy in self.policies]
        content |= {"unreadable": self.unreadable} if self.unreadable else {"policies": policies}
        message = json.dumps(content, separators=(",", ":"), sort_keys=True)
        status, reason = ("False", "Unreadable") if self.unreadable else ("True", "Resolved")
        desired = [Condition(DEFAULTS, status, reason, message)]
        return merge_conditions({"status": {"conditions": list(conditions)}}, desired, now, without=())


class AttemptDefaults:
    """Finds the default RolloutPolicy objects for each attempt of one Rollout, and applies them to the Rollout's spec.

    `home` is the controller's namespace, which holds the cluster-wide default policy.

    An edit to a default policy applies only from the next attempt, so it normally triggers no reconcile. A Rollout is
    reconciled after such an edit only if it is blocked because the default policies could not be read.
    """

    def __init__(self, informers: Informers, specs: SpecReader, namespace: str, name: str, home: str) -> None:
        self._informers = informers
        self._specs = specs
        self._namespace = namespace
        self._name = name
        self._home = home
        self.current = Defaults()
        """The defaults that the last `read` used."""
        self._next_attempt = 0
        """The number of the attempt that is about to start with the latest defaults."""
        self._logged_problem = ""
        """The last logged reason why promotions are blocked."""
        self.again_s: float | None = None
        """Seconds until the policies should be read again, if no watch event would trigger that."""

    async def read(self, cache: CachedClient, declared: Object, record: Record | None) -> Loaded:
        """Parse the Rollout object `declared`, using the default policies that apply to its current attempt.

        Raises the same errors as `SpecReader.read`.
        """
        self.again_s = None
        self.current = await self._defaults(cache, declared, record)
        why = self.current.unreadable
        stages = {Stage.PRE_PROMOTION}
        lacks_after = False
        try:
            loaded = await self._specs.read(cache, declared, self.current.policies)
        except PermanentBackendError as error:  # the rollout's hooks and gates are unknown too
            if record is None or not await self._has_only_default_router(cache, declared, record):
                raise
            loaded = await self._specs.read(cache, declared, self.current.policies, own_policy=False)
            loaded = evolve(loaded, rollouts=(with_windows(_keep_preview_closed(loaded.rollouts[0], record), record),))
            why = str(error)
            stages = set(Stage)
            lacks_after = has_had_dependencies(record)
            self.again_s = AGAIN_S
        if record is not None:
            require_routers_kept(loaded.rollouts[0].policy, stored_names(declared).router_specs(record))
        before = self._logged_problem
        self._logged_problem = why
        if why and why != before:
            log.warning(
                "%s/%s: promotions are blocked because the default policies cannot be read: %s",
                self._namespace,
                self._name,
                why,
            )
        if not why:
            return loaded
        message = f"waiting until the RolloutPolicy objects can be read: {why}"
        gates = tuple(ClosedGate(stage, message) for stage in Stage if stage in stages)
        gates += (ClosedAfterGate(Stage.PRE_PROMOTION, message),) if lacks_after else ()
        rollout = loaded.rollouts[0]
        return evolve(loaded, rollouts=(evolve(rollout, gates=(*rollout.gates, *gates)),))

    async def check(self, before: Record | None, after: Record) -> None:
        """Prevent a new attempt from starting with outdated default policies.

        `before` is the stored record, and `after` is the record that is about to be saved. Raises `RecordConflict` if
        `after` starts a new attempt and the default policies have changed since they were read. The reconcile is then
        repeated with the latest ones.
        """
        if before is None or after.attempt in (before.attempt, self._next_attempt):
            return
        if await self._latest(CachedClient(self._informers), self.current) != self.current:
            self._next_attempt = after.attempt
            raise RecordConflict("a default RolloutPolicy changed while a new attempt was starting; reconciling again")

    async def _defaults(self, cache: CachedClient, declared: Object, record: Record | None) -> Defaults:
        remembered = remembered_defaults(declared, record) if record else Defaults()
        if record is not None and record.attempt >= self._next_attempt and not remembered.unreadable:
            return remembered
        client = CachedClient(self._informers)
        latest = await self._latest(client, remembered)
        if latest.unreadable:
            cache.marks |= client.marks
        return latest

    async def _latest(self, client: CachedClient, before: Defaults) -> Defaults:
        """Return the default policies that the cluster has now, or the reason why they cannot be read.

        `before` is the previous result. A missing RolloutPolicy CRD normally means that there are no defaults. If there
        were some before, it counts as a read error instead.
        """
        listed = list[Object]()
        try:
            for scope, namespace in ((DefaultFor.NAMESPACE, self._namespace), (DefaultFor.CLUSTER, self._home)):
                labels = f"{ROLLOUT_LABEL}={default_label(scope)}"
                listed += (await client.list(ROLLOUT_POLICY, namespace, labels=labels))[0]
        except (PermanentBackendError, NotInstalled) as error:
            self.again_s = AGAIN_S
            if isinstance(error, NotInstalled) and before == Defaults():
                return before
            return Defaults(unreadable=str(error))
        policies = tuple(
            _stored_policy(body["metadata"]["name"], body["metadata"]["namespace"], body["spec"]) for body in listed
        )
        problems = self._specs.problems_of(policies)
        return Defaults(unreadable=problems) if problems else Defaults(policies)

    async def _has_only_default_router(self, cache: CachedClient, declared: Object, record: Record) -> bool:
        """Return True if the rollout switches traffic only through its active Service, and has no other router.

        The rollout's RolloutPolicy normally lists its routers. This check is used when that policy cannot be read. It
        looks at the routers named in the record, and at the active Service's managed-by annotation.
        """
        strategy = (declared["spec"].get("strategy") or {}).get("blueGreen") or {}
        service = await cache.get(SERVICE, self._namespace, str(strategy.get("activeService", "")))
        routers = {router.name for router in record.layers}
        only_default = routers <= {RouterSpec().name, f"{RouterSpec().name}/preview"}
        return only_default and marked_rollout(service) == self._name


def _keep_preview_closed(rollout: Rollout, record: Record) -> Rollout:
    """Set `closePreview` if the record shows a closed preview, for use while the rollout's policy cannot be read."""
    if record.layer(f"{RouterSpec().name}/preview").on != NO_REVISION:
        return rollout
    return evolve(rollout, policy=evolve(rollout.policy, close_preview=True))


def remembered_defaults(declared: Object, record: Record) -> Defaults:
    """Return the default RolloutPolicies that the current attempt started with, from a condition in the Rollout status.

    The condition is ignored if it belongs to another attempt. That happens if the current attempt was started by an
    older controller version that does not support default policies.

    Anyone with write access to the status could forge the condition. So it is accepted only if each policy in it is a
    default policy (has `defaultFor`). Default policies cannot run hooks or read secrets.
    """
    text = next(
        (condition.get("message") for condition in conditions_in(declared) if condition["type"] == DEFAULTS), None
    )
    try:
        content: Mapping[str, Any] = json.loads(str(text)) if text else {}
        if content.get("attempt") != record.attempt:
            return Defaults()
        policies = [
            _stored_policy(str(policy["name"]), str(policy["namespace"]), policy["spec"])
            for policy in content.get("policies", ())
        ]
        if all(policy["spec"]["defaultFor"] in set(DefaultFor) for policy in policies):
            return Defaults(tuple(policies), str(content.get("unreadable", "")))
    except ValueError, AttributeError, TypeError, LookupError:
        pass
    return Defaults(unreadable=f"the Rollout's status condition {DEFAULTS} is corrupt")


def _stored_policy(name: str, namespace: str, spec: Object) -> Object:
    """Return a RolloutPolicy object as it is stored in a Rollout's status, with only name and namespace as metadata."""
    typed = {"apiVersion": ROLLOUT_POLICY.version, "kind": ROLLOUT_POLICY.name}
    return {**typed, "metadata": {"name": name, "namespace": namespace}, "spec": spec}
