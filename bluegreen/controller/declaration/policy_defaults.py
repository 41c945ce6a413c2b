"""The defaults that an attempt of a Rollout runs with: those that there were when it began.

They are RolloutPolicy objects with `defaultFor`, and remembered in a condition of the Rollout's status: one that is
changed counts from the next attempt on, after a restart too. Without that condition, no default counted. While they
cannot be known, a gate holds the promotion of a new attempt up. Nothing else waits for them.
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
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_LABEL, ROLLOUT_POLICY, SERVICE, Object, annotations_of
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY
from bluegreen.controller.declaration.fallback_rollout import ClosedGate
from bluegreen.controller.declaration.spec_reader import SpecReader
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.status.conditions import Condition, merge_conditions
from bluegreen.controller.status.parser import conditions_in
from bluegreen.core.decide.connection_draining import UNSERVED
from bluegreen.core.gates import Stage
from bluegreen.core.record import Record
from bluegreen.core.spec import RouterSpec
from bluegreen.errors import PermanentBackendError, RecordConflict
from bluegreen.manifests import Loaded
from bluegreen.manifests.kinds.policy import DefaultFor

DEFAULTS: Final = "bluegreen.dev/Defaults"
"""The type of the condition that has the defaults of the present attempt in its message."""
AGAIN_S: Final = 30.0
"""How soon to look again for policies that could not be listed: nothing tells when they can be."""
log = logging.getLogger("bluegreen")


@frozen
class Defaults:
    """The RolloutPolicy objects that apply as defaults, or the reason why they could not be read."""

    policies: tuple[Object, ...] = ()
    unreadable: str = ""

    def update_conditions(self, conditions: Sequence[Any], record: Record, now: datetime) -> list[Any]:
        """Return the status conditions, updated to store these defaults for the record's current attempt."""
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
    """Finds the defaults for the attempts of one Rollout object, and has its spec read with them.

    `home` is the controller's own namespace, where a default for the cluster is. Reading the newest defaults marks
    nothing, so that a change of theirs has no Rollout reconciled but those that wait for it.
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
        """The attempt that is about to begin, with the newest defaults."""
        self._missing = ""
        """Why promotions are held up, as it was logged last."""
        self.again_s: float | None = None
        """How soon to read again what no change will tell of."""

    async def read(self, cache: CachedClient, declared: Object, record: Record | None) -> Loaded:
        """The rollout that an object declares, with the defaults of its attempt. Raises as `SpecReader.read` does."""
        self.again_s = None
        self.current = await self._defaults(cache, declared, record)
        why = self.current.unreadable
        stages = {Stage.PRE_PROMOTION}
        try:
            loaded = await self._specs.read(cache, declared, self.current.policies)
        except PermanentBackendError as error:  # nor is it known which hooks and gates the rollout has
            if record is None or not await self._has_plain_layer(cache, declared, record):
                raise
            loaded = await self._specs.read(cache, declared, self.current.policies, own_policy=False)
            why = str(error)
            stages = set(Stage)
            self.again_s = AGAIN_S
        before = self._missing
        self._missing = why
        if why and why != before:
            log.warning(
                "%s/%s: nothing is promoted, since the defaults are not known: %s", self._namespace, self._name, why
            )
        if not why:
            return loaded
        gates = tuple(ClosedGate(one, f"waits until policies can be read: {why}") for one in Stage if one in stages)
        rollout = loaded.rollouts[0]
        return evolve(loaded, rollouts=(evolve(rollout, gates=(*rollout.gates, *gates)),))

    async def check(self, before: Record | None, after: Record) -> None:
        """Raises `RecordConflict` when an attempt begins and there are other defaults than were read: it is to be
        decided on with those."""
        if before is None or after.attempt in (before.attempt, self._next_attempt):
            return
        if await self._newest(CachedClient(self._informers), self.current) != self.current:
            self._next_attempt = after.attempt
            raise RecordConflict("the next attempt begins with other defaults")

    async def _defaults(self, cache: CachedClient, declared: Object, record: Record | None) -> Defaults:
        remembered = remembered_defaults(declared, record) if record else Defaults()
        if record is not None and record.attempt >= self._next_attempt and not remembered.unreadable:
            return remembered
        client = CachedClient(self._informers)
        newest = await self._newest(client, remembered)
        if newest.unreadable:
            cache.marks |= client.marks
        return newest

    async def _newest(self, client: CachedClient, before: Defaults) -> Defaults:
        """The defaults that there are now. A cluster without the kind has none, unless some counted `before`."""
        found = list[Object]()
        try:
            for reach, namespace in ((DefaultFor.NAMESPACE, self._namespace), (DefaultFor.CLUSTER, self._home)):
                labels = f"{ROLLOUT_LABEL}={default_label(reach)}"
                found += (await client.list(ROLLOUT_POLICY, namespace, labels=labels))[0]
        except (PermanentBackendError, NotInstalled) as error:
            self.again_s = AGAIN_S
            if isinstance(error, NotInstalled) and before == Defaults():
                return before
            return Defaults(unreadable=str(error))
        policies = tuple(_policy(one["metadata"]["name"], one["metadata"]["namespace"], one["spec"]) for one in found)
        wrong = self._specs.problems_of(policies)
        return Defaults(unreadable=wrong) if wrong else Defaults(policies)

    async def _has_plain_layer(self, cache: CachedClient, declared: Object, record: Record) -> bool:
        """Whether a rollout whose policy is not known has surely no other layer than its active Service."""
        strategy = (declared["spec"].get("strategy") or {}).get("blueGreen") or {}
        service = await cache.get(SERVICE, self._namespace, str(strategy.get("activeService", "")))
        layers = {layer.name for layer in record.layers if not layer.name.startswith(UNSERVED)}
        plain = layers <= {RouterSpec().name, f"{RouterSpec().name}/preview"}
        return plain and annotations_of(service).get(MANAGED_BY) == self._name


def remembered_defaults(declared: Object, record: Record) -> Defaults:
    """What the status says of the present attempt. What a version without defaults has left there is of an old one.

    Whoever may write a status could write anything there: only what is the default for many rollouts is taken from it,
    which has neither hooks nor secrets.
    """
    text = next((one.get("message") for one in conditions_in(declared) if one["type"] == DEFAULTS), None)
    try:
        said: Mapping[str, Any] = json.loads(str(text)) if text else {}
        if said.get("attempt") != record.attempt:
            return Defaults()
        found = [_policy(str(one["name"]), str(one["namespace"]), one["spec"]) for one in said.get("policies", ())]
        if all(one["spec"]["defaultFor"] in set(DefaultFor) for one in found):
            return Defaults(tuple(found), str(said.get("unreadable", "")))
    except (ValueError, AttributeError, TypeError, LookupError):
        pass
    return Defaults(unreadable=f"the condition {DEFAULTS} was damaged")


def _policy(name: str, namespace: str, spec: Object) -> Object:
    """A policy as it is remembered: without the rest of its metadata."""
    typed = {"apiVersion": ROLLOUT_POLICY.version, "kind": ROLLOUT_POLICY.name}
    return {**typed, "metadata": {"name": name, "namespace": namespace}, "spec": spec}
