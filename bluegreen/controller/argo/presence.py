"""Detects a running Argo Rollouts controller by its writes, and stands by in the namespaces where it is active.

`leader_election` watches Argo's Lease, but that is not always enough. This controller may lack permission to read it.
Argo Rollouts up to 1.9.1 uses the same Lease with and without an instance ID. With `--leader-elect=false` there is no
Lease. In those cases only new writes prove that Argo's controller is running, because old writes outlive it.

To provoke such a write, this controller sends a *probe*: it writes a test message into one Rollout's status. A running
Argo controller overwrites that message at once, and nothing else does. For a healthy Rollout it only removes the
message, which leaves no trace in `managedFields`, so the message itself is checked too.

Each namespace is in one of these states:

    unknown     Argo wrote last, and its Lease was not seen to expire. A probe will be sent.
    probed      A probe was sent, and this controller is waiting to see whether Argo overwrites it.
    active      Argo has written something. This controller waits for a minute without such writes, ending in a probe.
    gone        Argo did not overwrite the probe. This controller takes over the namespace's Rollouts.

A Rollout that a user moves to this controller, by changing its instance ID label, arrives with writes by Argo that
prove nothing. It gets a probe of its own, and the other Rollouts of its namespace are reconciled in the meantime.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from attrs import define, field

from bluegreen.backends.kubernetes.cache.entry import is_newer
from bluegreen.backends.kubernetes.cache.managed_fields import written_by_argo
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, Object
from bluegreen.controller.status.conditions import INVALID_SPEC, STANDBY, Condition, merge_conditions
from bluegreen.controller.status.record_condition import has_record
from bluegreen.engine.clock import Clock
from bluegreen.errors import Conflict

SILENT_S: Final = 60.0
"""Seconds after the last write by Argo's controller before its rollouts are taken over."""
ANSWER_S: Final = 10.0
"""Seconds that Argo's controller has to respond to a probe. They are part of `SILENT_S`."""
FIRST_S: Final = 2.0
"""Seconds before the first probe. A response in the same second as Argo's last write could not be detected."""
AGAIN_S: Final = 0.2
"""The minimum delay between two checks, in seconds."""
QUESTION: Final = "bluegreen-controller is checking whether the Argo Rollouts controller overwrites this message"
log = logging.getLogger("bluegreen")


@define
class _Arrival:
    """The probe of a Rollout that has come from Argo's controller into a namespace that is already taken over."""

    probe_at_s: float
    probed_at_s: float | None = None


@define
class _Namespace:
    """The known state of Argo's controller in one namespace."""

    written_at: dict[str, str]
    """The time of its last write to each known Rollout, by the API server's clock."""
    probe_at_s: float
    probed_at_s: float | None = None
    gone: bool = False
    at_work: bool = False
    arrivals: dict[str, _Arrival] = field(factory=dict[str, _Arrival])
    unanswered: dict[str, str] = field(factory=dict[str, str])
    """For each Rollout with an unanswered probe, its resourceVersion just before the probe."""


class ArgoPresence:
    """Decides for each Rollout whether this controller may reconcile it, or must leave it to Argo's controller.

    `rollouts` is a function that takes a namespace and returns the cached Rollouts in it that this controller is
    responsible for. Delays are measured with `clock`.
    """

    def __init__(self, api: Api, rollouts: Callable[[str], Iterable[Object]], clock: Clock) -> None:
        self._api = api
        self._rollouts = rollouts
        self._clock = clock
        self._namespaces: dict[str, _Namespace] = {}
        self.renews_lease: Callable[[], bool | None] = lambda: None
        """Returns True if Argo's controller renews its Lease, False if it has stopped, None if it was never seen."""

    def at_work(self) -> Iterator[str]:
        """Yield the namespaces that are left to Argo's controller. An empty string means all namespaces."""
        yield from [""] if self.renews_lease() else []
        yield from (name for name, state in self._namespaces.items() if state.at_work)

    def forget(self, namespace: str, name: str) -> None:
        """Forget a Rollout that was deleted, or moved to another controller."""
        if (state := self._namespaces.get(namespace)) and name in state.written_at:
            del state.written_at[name]
            state.arrivals.pop(name, None)
            state.unanswered.pop(name, None)
            if not state.written_at:
                del self._namespaces[namespace]

    def wait_s(self, namespace: str) -> float | None:
        """Return the seconds to wait before checking again whether Argo's controller is active in this namespace.

        Returns None if it is not, so that this controller may reconcile the namespace's Rollouts.
        """
        state = self._namespaces.get(namespace) or self._init_namespace(namespace)
        if state.gone:
            return None
        due_s = state.probe_at_s if state.probed_at_s is None else state.probed_at_s + ANSWER_S
        wait_s = due_s - self._clock.uptime_s()
        if wait_s <= 0 and not any(True for _ in self._rollouts(namespace)):  # no Rollout is left to probe with
            del self._namespaces[namespace]
            return None
        return max(wait_s, AGAIN_S)

    async def stand_by(self, declared: Object) -> float | None:
        """Return the seconds to leave this Rollout to Argo's controller, or None if this controller may reconcile it.

        When a check is due, this writes a test message into the Rollout's status, which a running Argo controller would
        overwrite. Raises `BackendError` if that write fails.
        """
        namespace = declared["metadata"]["namespace"]
        now_s = self._clock.uptime_s()
        state = self._namespaces.get(namespace) or self._init_namespace(namespace)
        answered = _take_answer(state, declared)
        if self._is_new_write(state, declared) or answered:
            state.arrivals.clear()
            state.probed_at_s = None
            state.gone = False
            state.probe_at_s = now_s + SILENT_S - ANSWER_S
            self._mark_active(state, declared)
        if state.gone:
            return await self._check_arrival(state, declared)
        if state.probed_at_s is None and now_s >= state.probe_at_s:
            if not await self._probe(state, declared):
                return AGAIN_S
            took_s = self._clock.uptime_s() - now_s
            state.probed_at_s = now_s + 3 * took_s  # if writes are slow, Argo's answer is slow too
        elif state.probed_at_s is not None and now_s >= state.probed_at_s + ANSWER_S:
            state.gone = True
            state.at_work = False
            log.info("namespace %s: the Argo Rollouts controller is no longer active; bluegreen takes over", namespace)
            return None
        elif state.at_work and not _has_standby_condition(declared) and not await self._probe(state, declared):
            return AGAIN_S
        return self.wait_s(namespace)

    def _is_new_write(self, state: _Namespace, declared: Object) -> bool:
        """Note Argo's last write to this Rollout. Return True if it shows that Argo's controller still manages it.

        Writes before the first probe do not count. Argo may have begun them before the Rollout's label changed.
        """
        name = declared["metadata"]["name"]
        written_at = written_by_argo(declared)
        before = state.written_at.get(name)
        state.written_at[name] = max(written_at, before or "")
        if before is None:
            if _is_from_argo(declared) and state.gone and self.renews_lease() is not False:
                state.arrivals[name] = _Arrival(self._clock.uptime_s() + FIRST_S)
            return False
        if arrival := state.arrivals.get(name):
            return written_at > before and arrival.probed_at_s is not None
        return written_at > before and (state.gone or state.at_work or state.probed_at_s is not None)

    async def _check_arrival(self, state: _Namespace, declared: Object) -> float | None:
        """Probe a Rollout that has just come from Argo's controller. Return the seconds to wait for it, or None."""
        name = declared["metadata"]["name"]
        if (arrival := state.arrivals.get(name)) is None:
            return None
        if arrival.probed_at_s is None:
            if self._clock.uptime_s() < arrival.probe_at_s or not await self._probe(state, declared):
                return max(arrival.probe_at_s - self._clock.uptime_s(), AGAIN_S)
            arrival.probed_at_s = self._clock.uptime_s()
        if (wait_s := arrival.probed_at_s + ANSWER_S - self._clock.uptime_s()) > 0:
            return max(wait_s, AGAIN_S)
        state.arrivals.pop(name, None)
        return None

    def _init_namespace(self, namespace: str) -> _Namespace:
        """Start tracking whether Argo's controller is active in a namespace.

        Argo's controller is assumed to be inactive, without a test, in two cases: it was not the last writer of any
        Rollout in the namespace, or it has stopped renewing its leader election Lease. If this controller has already
        taken over some Rollouts, only the others are tested.
        """
        written_at = dict[str, str]()
        from_argo = list[str]()
        taken_over = False
        for body in self._rollouts(namespace):
            name = body["metadata"]["name"]
            written_at[name] = written_by_argo(body)
            taken_over = taken_over or (not written_at[name] and has_record(body))
            if _is_from_argo(body) and self.renews_lease() is not False:
                from_argo.append(name)
        state = _Namespace(written_at, self._clock.uptime_s() + FIRST_S, gone=taken_over or not from_argo)
        if taken_over:
            state.arrivals = {name: _Arrival(state.probe_at_s) for name in from_argo}
        self._namespaces[namespace] = state
        return state

    def _mark_active(self, state: _Namespace, declared: Object) -> None:
        if state.at_work:
            return
        state.at_work = True
        namespace = declared["metadata"]["namespace"]
        name = declared["metadata"]["name"]
        log.warning(
            "namespace %s: standing by because the Argo Rollouts controller is active there (it has just written "
            "Rollout %s), and two controllers would undo each other's changes. Scale the Argo Rollouts controller to "
            "0 replicas; bluegreen takes over the Rollouts one minute after Argo's last write",
            namespace,
            name,
        )

    async def _probe(self, state: _Namespace, declared: Object) -> bool:
        """Test whether Argo's controller is running, by writing a message into the Rollout's status.

        A running Argo controller overwrites the message, which a later reconcile detects. The write also sets a
        condition that tells users that this controller is standing by. Returns False if the write failed because the
        object has changed.
        """
        metadata = declared["metadata"]
        # Remove the InvalidSpec condition, so that Argo's controller also processes a Rollout with an invalid spec.
        conditions = merge_conditions(declared, [_STANDBY_CONDITION], self._clock.now(), without=[INVALID_SPEC])
        status = {"message": QUESTION, "conditions": conditions}
        body = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": status}
        try:
            await self._api.patch(ROLLOUT, metadata["namespace"], metadata["name"], body, part="status")
        except Conflict, NotFound:
            return False
        state.unanswered[metadata["name"]] = metadata["resourceVersion"]
        return True


_STANDBY_CONDITION: Final = Condition(
    STANDBY,
    "True",
    "ArgoRolloutsAtWork",
    "The Argo Rollouts controller wrote this Rollout last. bluegreen takes over one minute after Argo's last write",
)


def _has_standby_condition(declared: Object) -> bool:
    conditions = (declared.get("status") or {}).get("conditions") or ()
    return any(condition.get("type") == STANDBY for condition in conditions)


def _is_from_argo(declared: Object) -> bool:
    """Return True if Argo's controller wrote this Rollout last, apart from probes."""
    return bool(written_by_argo(declared)) or _has_standby_condition(declared)


def _take_answer(state: _Namespace, declared: Object) -> bool:
    """Return True, once for each probe, if the probe's message was overwritten or removed.

    This controller's own writes do not count. They remove the standby condition, which Argo's controller keeps.
    """
    name = declared["metadata"]["name"]
    probed_version = state.unanswered.get(name)
    if probed_version is None or not is_newer(declared["metadata"]["resourceVersion"], probed_version):
        return False
    if (declared.get("status") or {}).get("message") == QUESTION:
        return False
    del state.unanswered[name]
    return _has_standby_condition(declared)
