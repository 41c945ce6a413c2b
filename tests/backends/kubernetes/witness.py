"""A witness: through a connection of its own it sees what becomes of live traffic, and of those who serve it.

    async with witness(cluster.kubeconfig, namespace) as seen:
        ...  # at the end of the block, what was wrong fails the test, with the whole story
    assert seen.led == ["first", "second"]

All objects of a cluster share one count of versions, so what happened first is known for sure, whoever was told first.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Collection
from contextlib import aclosing, asynccontextmanager
from pathlib import Path
from typing import Any, Final

from attrs import define, field, frozen

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    REPLICA_SET,
    SERVICE,
    VIRTUAL_SERVICE,
    WRITE,
    Kind,
    Object,
)
from bluegreen.core.spec import Rollout, RolloutPolicy
from bluegreen.errors import BackendError
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.replicasets import rollout_of
from tests.support.waiting import until

REPLICAS: Final = 2
SOON_S: Final = 30.0
"""Within this time of a trouble's end all is well."""
KINDS: Final = (SERVICE, REPLICA_SET, VIRTUAL_SERVICE)
ACTIVE, LIVE_ROUTE = "Service shop", "primary"
"""What has live traffic: this Service, and this route of the VirtualService."""


def version(namespace: str, number: int, **strategy: Any) -> Rollout:
    """The shop's release of this number. Its pods are a status and no more, which takes them a moment, so that whoever
    does not wait for them is found out; nothing else is waited for."""
    quick = RolloutPolicy(settle_seconds=0, drain_min_seconds=0)
    strategy = {"scale_down_delay_seconds": 0, **strategy}
    pods = {"test.bluegreen.dev/ready-after": "0.3s"}
    return rollout_of(namespace, f"v{number}", annotations=pods, replicas=REPLICAS, strategy=strategy, policy=quick)


async def expose(api: Api, namespace: str) -> None:
    """Both Services of the shop."""
    for name in ("shop", "shop-preview"):
        await shop.expose(api, namespace, name)


@frozen
class Seen:
    """An object, as it was from some moment on."""

    at: float
    kind: Kind
    body: Object
    gone: bool

    @property
    def version(self) -> int:
        """Which change of the cluster this was."""
        return int(self.body["metadata"]["resourceVersion"])

    @property
    def name(self) -> str:
        """What people call the object."""
        return f"{self.kind.name} {self.body['metadata']['name']}"

    @property
    def mark(self) -> str:
        """Another one after each write of ours, and only then."""
        return str((self.body["metadata"].get("annotations") or {}).get(WRITE, ""))


@define
class Witness:
    """What was seen so far. `led` are the revisions that our own writes led live traffic to, in order."""

    led: list[str] = field(factory=list[str])
    wrong: list[str] = field(factory=list[str])
    _story: list[tuple[float, str]] = field(factory=list[tuple[float, str]])
    _seen: dict[tuple[Kind, int], Seen] = field(factory=dict[tuple[Kind, int], Seen])
    _shows: dict[str, str] = field(factory=dict[str, str])
    """The revision that each object leads live traffic to."""
    _replicas: dict[str, tuple[int, int]] = field(factory=dict[str, tuple[int, int]])
    """Of each revision: how many are asked for, and how many are available."""

    def __str__(self) -> str:
        lines = sorted(self._story, key=lambda one: one[0])
        return "\n".join(["What the witness saw:", *(f"{at - lines[0][0]:7.2f} s  {what}" for at, what in lines)])

    def note(self, what: str) -> None:
        """Puts a line of the test's own into the story."""
        self._story.append((asyncio.get_running_loop().time(), what))

    def take(self, kind: Kind, body: Object, *, gone: bool = False) -> None:
        """Remembers a change, which may be told twice."""
        seen = Seen(asyncio.get_running_loop().time(), kind, body, gone)
        self._seen.setdefault((kind, seen.version), seen)

    def knows(self, kind: Kind, body: Object) -> bool:
        """Whether this state of an object was seen."""
        return (kind, int(body["metadata"]["resourceVersion"])) in self._seen

    def judge(self) -> None:
        """Goes through all that was seen, in the order in which it happened."""
        marks = dict[str, str]()
        for one in sorted(self._seen.values(), key=lambda one: one.version):
            ours = one.mark != marks.get(one.name, one.mark)
            marks[one.name] = one.mark
            if one.gone:
                del marks[one.name]
            if one.kind is REPLICA_SET:
                self._scaled(one, ours)
            elif one.kind is VIRTUAL_SERVICE or one.name == ACTIVE:
                self._switched(one, ours)

    def _switched(self, one: Seen, ours: bool) -> None:
        revision = "" if one.gone else _shown(one)
        if revision == self._shows.get(one.name):
            return
        self._shows[one.name] = revision
        self._tell(one, f"{'we lead' if ours else 'somebody leads'} {one.name} to {revision or 'no revision'}")
        if not ours:
            return
        there = self._replicas.get(revision, (0, 0))[1]
        least = 1 if revision in self.led else REPLICAS
        self.led.append(revision)
        if there < least:
            self._wrong(one, f"live traffic is led to {revision or 'nothing'}, of which {there} are available")

    def _scaled(self, one: Seen, ours: bool) -> None:
        revision = one.body["spec"]["template"]["metadata"].get("labels", {}).get(HASH_LABEL, "")
        asked = 0 if one.gone else one.body["spec"]["replicas"]
        now = asked, min(asked, one.body.get("status", {}).get("availableReplicas", 0))
        before = self._replicas.get(revision, (0, 0))
        if now == before:
            return
        self._replicas[revision] = now
        self._tell(one, f"{one.name} has {now[1]} of {asked} available" + (", by a write of ours" if ours else ""))
        if ours and asked < min(before[0], REPLICAS) and revision in self._shows.values():
            self._wrong(one, f"{revision} has live traffic, and was scaled down to {asked}")

    def _tell(self, one: Seen, what: str) -> None:
        self._story.append((one.at, what))

    def _wrong(self, one: Seen, what: str) -> None:
        self.wrong.append(what)
        self._tell(one, f"WRONG: {what}")


def _shown(one: Seen) -> str:
    """The revision that live traffic is led to; empty when that is none in particular."""
    spec = one.body["spec"]
    if one.kind is SERVICE:
        return str((spec.get("selector") or {}).get(HASH_LABEL, ""))
    live = [route["route"][0]["destination"] for route in spec["http"] if route.get("name") == LIVE_ROUTE]
    return str(live[0].get("subset", "")) if live else ""


@asynccontextmanager
async def witness(kubeconfig: Path, namespace: str) -> AsyncGenerator[Witness]:
    """Watches the shop until the block ends. Fails then, with the story, when we did what we must not do."""
    seen = Witness()
    async with connect(kubeconfig=str(kubeconfig)) as api:
        watching = [asyncio.create_task(_watch(api, kind, namespace, seen)) for kind in KINDS]
        try:
            yield seen
            await _all_heard(api, namespace, seen)
        except BaseException as error:
            seen.judge()
            error.add_note(str(seen))
            raise
        finally:
            for task in watching:
                task.cancel()
            await asyncio.wait(watching)
    seen.judge()
    assert not seen.wrong, str(seen)


async def _watch(api: Api, kind: Kind, namespace: str, seen: Witness) -> None:
    while True:
        try:
            found, version = await api.list(kind, namespace)
            for body in found:
                seen.take(kind, body)
            async with aclosing(api.watch(kind, namespace, version)) as events:
                async for what, body in events:
                    if what != "BOOKMARK":
                        seen.take(kind, body, gone=what == "DELETED")
        except BackendError:
            await asyncio.sleep(0.1)  # the server is being killed


async def _listed(api: Api, kind: Kind, namespace: str) -> list[Object]:
    """A server that has just started may take longer for its first answer about a kind than one call waits."""
    async with asyncio.timeout(60):
        while True:
            try:
                return (await api.list(kind, namespace))[0]
            except BackendError as error:
                if error.permanent:
                    raise
                await asyncio.sleep(0.1)


async def _all_heard(api: Api, namespace: str, seen: Witness) -> None:
    for kind in KINDS:
        found = await _listed(api, kind, namespace)

        async def heard(kind: Kind = kind, found: Collection[Object] = found) -> bool:
            return all(seen.knows(kind, body) for body in found)

        await until(heard)
