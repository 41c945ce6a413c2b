"""A team with many rollouts, whose people, outsiders and machines do something all the time."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from random import Random
from typing import Any

from attrs import define

from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import (
    ENDPOINT_SLICE,
    HASH_LABEL,
    ROLLOUT,
    ROLLOUT_POLICY,
    SERVICE,
    Object,
)
from bluegreen.controller.controller import Controller
from bluegreen.engine.clock import Clock
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.machinery import Machinery
from tests.controller.simulated.server import Change, Refusal, Server


@define
class Process:
    """A controller that runs."""

    api: SimulatedApi
    task: asyncio.Task[None]

    @staticmethod
    def start(server: Server, lease: str = "") -> Process:
        """A new one, which leads at once."""
        api = SimulatedApi(server)
        return Process(api, asyncio.create_task(_control(api, server, lease), name="a controller"))

    async def kill(self) -> None:
        """As SIGKILL does it: nothing of what it still sends arrives."""
        self.api.gone = True
        self.task.cancel()
        await asyncio.gather(self.task, return_exceptions=True)


async def _control(api: SimulatedApi, server: Server, lease: str = "") -> None:
    async with Informers(api) as caches:
        controller = Controller(Connection(api, caches), clock=Clock(wall=server.now))
        controller.lease = lease
        async with controller.watching():
            await controller.lead()


class Team:
    """Rollouts `shop-0`, `shop-1` and so on, each in a namespace of its name, and who works on them.

    `dark` tells when one had nobody behind its active Service, once it had somebody.
    """

    def __init__(self, server: Server, chance: Random, rollouts: int) -> None:
        self._server, self._chance = server, chance
        Machinery(server)
        self.names = [f"shop-{number}" for number in range(rollouts)]
        self._releases = 0
        self._lit = set[str]()
        self.dark: list[str] = []
        server.heard.append(self._watch)
        for name in self.names:
            self._declare(name)

    def _watch(self, change: Change) -> None:
        name = change.body["metadata"]["name"]
        if change.kind is not ENDPOINT_SLICE or name not in self.names:
            return
        if change.body["endpoints"]:
            self._lit.add(name)
        elif name in self._lit:
            self.dark.append(f"{self._server.now():%d %H:%M:%S} {name}: nobody behind its active Service")

    def _declare(self, name: str) -> None:
        chance = self._chance
        strategy: dict[str, Any] = {
            "activeService": name,
            "previewService": f"{name}-preview" if chance.random() < 0.7 else None,
            "autoPromotionEnabled": chance.random() < 0.7,
            "scaleDownDelaySeconds": chance.choice([0, 5, 30, 600]),
            "abortScaleDownDelaySeconds": chance.choice([0, 30]),
            "previewReplicaCount": chance.choice([None, None, 1]),
        }
        for service in filter(None, (name, strategy["previewService"])):
            self._service(name, service)
        spec = {
            "replicas": chance.randint(1, 4),
            "progressDeadlineSeconds": chance.choice([60, 600]),
            "progressDeadlineAbort": chance.random() < 0.5,
            "selector": {"matchLabels": {"app": name}},
            "strategy": {"blueGreen": {key: value for key, value in strategy.items() if value is not None}},
            "template": _template(name, "shop:v0"),
        }
        self.create(name, spec)

    def act(self) -> None:
        """Somebody does something to one of the rollouts."""
        acts: list[tuple[Callable[[str], None], int]] = [
            (self.release, 10),
            (self.promote, 8),
            (self.scale, 3),
            (self.pause, 1),
            (self.resume, 3),
            (self.abort, 2),
            (self.retry, 2),
            (self.lose_hash, 1),
            (self.spoil, 1),
            (self.lose_preview, 1),
            (self.bring_preview, 10),
            (self.replace, 1),
            (self.change_default, 2),
        ]
        act = self._chance.choices([act for act, _ in acts], [often for _, often in acts])[0]
        act(self._chance.choice(self.names))

    def release(self, name: str) -> None:
        """A new image, which may be slow or broken."""
        self._releases += 1
        manner = self._chance.choices(["", "-ready-after-40", "-broken"], [7, 2, 1])[0]
        strategy = {"blueGreen": {"prePromotionAnalysis": None}}
        template = _template(name, f"shop:v{self._releases}{manner}")
        self.change(name, {"spec": {"strategy": strategy, "template": template}})

    def change_default(self, name: str) -> None:
        """What counts for the whole namespace is another value from now on, or misspelt, or gone."""
        if any(self._server.select(ROLLOUT_POLICY, name)):
            self._server.delete(ROLLOUT_POLICY, name, "defaults")
        value = self._chance.choice([{"settleSeconds": 1}, {"settleSeconds": 4}, {"setleSeconds": 4}, None])
        if value:
            body = {"metadata": {"name": "defaults"}, "spec": {"defaultFor": "namespace", **value}}
            self._server.create(ROLLOUT_POLICY, name, body)

    def mend(self, name: str) -> None:
        """A release that will work, with a preview that whoever promotes can look at."""
        self.bring_preview(name)
        if any(self._server.select(ROLLOUT_POLICY, name)):
            self._server.delete(ROLLOUT_POLICY, name, "defaults")
        self._releases += 1
        strategy = {"blueGreen": {"prePromotionAnalysis": None}}
        template = _template(name, f"shop:v{self._releases}")
        self.change(name, {"spec": {"paused": None, "strategy": strategy, "template": template}})

    def promote(self, name: str) -> None:
        """As Argo's plugin does it."""
        if self.rollout(name).get("status", {}).get("pauseConditions"):
            self.change(name, {"status": {"pauseConditions": None}}, "status")

    def scale(self, name: str) -> None:
        """Other replicas are wanted."""
        self.change(name, {"spec": {"replicas": self._chance.randint(1, 4)}})

    def pause(self, name: str) -> None:
        """By spec.paused."""
        self.change(name, {"spec": {"paused": True}})

    def resume(self, name: str) -> None:
        """And back."""
        self.change(name, {"spec": {"paused": None}})

    def abort(self, name: str) -> None:
        """As Argo's plugin does it."""
        self.change(name, {"status": {"abort": True}}, "status")

    def retry(self, name: str) -> None:
        """As Argo's plugin does it."""
        self.change(name, {"status": {"abort": False}}, "status")

    def lose_hash(self, name: str) -> None:
        """Somebody applies the Service as it was declared."""
        self._server.patch(SERVICE, name, name, {"spec": {"selector": {HASH_LABEL: None}}})

    def spoil(self, name: str) -> None:
        """A declaration that is of no use, until the next one."""
        analysis = {"templates": [{"templateName": "gone"}]}
        self.change(name, {"spec": {"strategy": {"blueGreen": {"prePromotionAnalysis": analysis}}}})

    def lose_preview(self, name: str) -> None:
        """The preview Service is deleted."""
        preview = f"{name}-preview"
        if any(self._server.select(SERVICE, name, name=preview)):
            self._server.delete(SERVICE, name, preview)

    def bring_preview(self, name: str) -> None:
        """It is there again, if it was lost, as it was declared."""
        preview = self.rollout(name)["spec"]["strategy"]["blueGreen"].get("previewService")
        if preview and not any(self._server.select(SERVICE, name, name=preview)):
            self._service(name, preview)

    def replace(self, name: str) -> None:
        """As `kubectl replace --force` does it: with all its pods it is gone, and there is another of its name."""
        self.create(name, self.delete(name))

    def delete(self, name: str) -> Object:
        """The Rollout is deleted. What it declared."""
        self._lit.discard(name)
        spec: Object = self._server.delete(ROLLOUT, name, name)["spec"]
        return spec

    def create(self, name: str, spec: Object) -> None:
        """There is a Rollout that declares this."""
        self._server.create(ROLLOUT, name, {"metadata": {"name": name}, "spec": spec})

    def _service(self, name: str, service: str) -> None:
        self._server.create(SERVICE, name, {"metadata": {"name": service}, "spec": {"selector": {"app": name}}})

    def rollout(self, name: str) -> Object:
        """The object as it is."""
        return self._server.get(ROLLOUT, name, name)

    def shows(self, name: str) -> str:
        """The revision that has the live traffic."""
        return str(self._server.get(SERVICE, name, name)["spec"]["selector"].get(HASH_LABEL, "all"))

    def change(self, name: str, change: dict[str, Any], part: str = "") -> None:
        """Changes the object by a merge patch."""
        try:
            self._server.patch(ROLLOUT, name, name, change, part)
        except Refusal as no:
            raise AssertionError(f"{name}: {no}") from no


def _template(name: str, image: str) -> dict[str, Any]:
    return {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "shop", "image": image}]}}
