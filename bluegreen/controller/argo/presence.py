"""Finds out by its writes whether Argo Rollouts' controller is at work in a namespace, and stands by while it is.

Its Lease, which `leader_election` watches, is not always there to be seen: this controller may have no right to read
it, Argo Rollouts up to 1.9.1 has the same one with an instance id as without, and with `--leader-elect=false` there is
none. Then only what it writes tells of it, and only what it writes now: the traces of earlier writes outlive it.

    unknown     it has written last, and was not seen to give up its Lease: it is asked
    asked       a message in the status of one Rollout, which Argo's controller corrects at once, and nobody else does
    at work     it has written something: nothing is done there until it has been silent for a minute, and was asked
    gone        it did not answer: its rollouts are taken over
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from attrs import define

from bluegreen.backends.kubernetes.cache.managed_fields import written_by_argo
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, Object
from bluegreen.controller.status.conditions import INVALID_SPEC, STANDBY, Condition, merge_conditions
from bluegreen.engine.clock import Clock
from bluegreen.errors import Conflict

SILENT_S: Final = 60.0
"""After the last write of Argo's controller its rollouts are left alone for so long."""
ANSWER_S: Final = 10.0
"""It has so long to answer, of that time."""
FIRST_S: Final = 2.0
"""It is asked so long after the first look: an answer within the second of its last write would not be told from it."""
AGAIN_S: Final = 0.2
QUESTION: Final = "bluegreen-controller waits to see whether Argo Rollouts' controller corrects this message"
log = logging.getLogger("bluegreen")


@define
class _Namespace:
    """What is known of Argo's controller in one namespace."""

    written_at: str
    """When it wrote last, by the clock of the API server."""
    ask_at_s: float
    asked_at_s: float | None = None
    gone: bool = False
    at_work: bool = False


class ArgoPresence:
    """Says for each Rollout whether it is this controller's turn.

    `rollouts` gives those of a namespace that belong to it, as the cache has them. All times are the clock's.
    """

    def __init__(self, api: Api, rollouts: Callable[[str], Iterable[Object]], clock: Clock) -> None:
        self._api = api
        self._rollouts = rollouts
        self._clock = clock
        self._namespaces: dict[str, _Namespace] = {}
        self.renews_lease: Callable[[], bool | None] = lambda: None
        """Whether Argo's controller renews its Lease; False: it was seen to, and has stopped; None: it was never seen
        to."""

    def at_work(self) -> Iterator[str]:
        """The namespaces that are left to Argo's controller; an empty one stands for all."""
        yield from [""] if self.renews_lease() else []
        yield from (name for name, one in self._namespaces.items() if one.at_work)

    def wait_s(self, namespace: str) -> float | None:
        """For how long at least nothing is to be done in this namespace; None: it is this controller's turn."""
        here = self._namespaces.get(namespace) or self._look(namespace)
        if here.gone:
            return None
        due_s = here.ask_at_s if here.asked_at_s is None else here.asked_at_s + ANSWER_S
        wait_s = due_s - self._clock.uptime_s()
        if wait_s <= 0 and not any(True for _ in self._rollouts(namespace)):  # nobody is left to be asked about
            del self._namespaces[namespace]
            return None
        return max(wait_s, AGAIN_S)

    async def stand_by(self, declared: Object) -> float | None:
        """For how long this Rollout is to be left alone; None: it is this controller's turn. Raises `BackendError`."""
        namespace = declared["metadata"]["namespace"]
        now_s = self._clock.uptime_s()
        here = self._namespaces.get(namespace) or self._look(namespace)
        if (written_at := written_by_argo(declared)) > here.written_at:
            here.written_at = written_at
            here.asked_at_s = None
            here.gone = False
            here.ask_at_s = now_s + SILENT_S - ANSWER_S
            self._say_at_work(here, declared)
        if here.gone:
            return None
        if here.asked_at_s is None and now_s >= here.ask_at_s:
            if not await self._ask(declared):
                return AGAIN_S
            here.asked_at_s = self._clock.uptime_s()
        elif here.asked_at_s is not None and now_s >= here.asked_at_s + ANSWER_S:
            here.gone = True
            here.at_work = False
            log.info("namespace %s: Argo Rollouts' controller is silent, and its rollouts are taken over", namespace)
            return None
        elif here.at_work and not _is_told(declared) and not await self._ask(declared):
            return AGAIN_S
        return self.wait_s(namespace)

    def _look(self, namespace: str) -> _Namespace:
        """The first look at a namespace. Where this controller has written last, it was in charge, and still is."""
        written_at = max(map(written_by_argo, self._rollouts(namespace)), default="")
        gone = not written_at or self.renews_lease() is False
        here = _Namespace(written_at, self._clock.uptime_s() + FIRST_S, gone=gone)
        self._namespaces[namespace] = here
        return here

    def _say_at_work(self, here: _Namespace, declared: Object) -> None:
        if here.at_work:
            return
        here.at_work = True
        namespace = declared["metadata"]["namespace"]
        name = declared["metadata"]["name"]
        log.warning(
            "namespace %s: stands by, since Argo Rollouts' own controller is at work there: it has just written "
            "Rollout %s, and two would undo each other's work. Scale it to 0: its rollouts are taken over a minute "
            "after its last write",
            namespace,
            name,
        )

    async def _ask(self, declared: Object) -> bool:
        """Writes into the status that this controller stands by, with the message that Argo's corrects: so that one has
        written last again. False when there is a newer version of the object."""
        metadata = declared["metadata"]
        # Without its condition for an invalid spec Argo's controller looks at such a Rollout, too.
        conditions = merge_conditions(declared, [_STANDS_BY], self._clock.now(), without=[INVALID_SPEC])
        status = {"message": QUESTION, "conditions": conditions}
        body = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": status}
        try:
            await self._api.patch(ROLLOUT, metadata["namespace"], metadata["name"], body, part="status")
        except (Conflict, NotFound):
            return False
        return True


_STANDS_BY: Final = Condition(
    STANDBY,
    "True",
    "ArgoRolloutsAtWork",
    "Argo Rollouts' controller has written here last; bluegreen's takes over a minute after its last write",
)


def _is_told(declared: Object) -> bool:
    conditions = (declared.get("status") or {}).get("conditions") or ()
    return any(one.get("type") == STANDBY for one in conditions)
