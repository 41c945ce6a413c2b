"""Pods that are nothing but a status: thousands of them cost little."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Mapping
from typing import Any

from attrs import define

from tests.cluster.node.back_off import BackOff
from tests.cluster.node.pod import Pod, duration_s
from tests.cluster.node.status import Container, age_s, now, running, terminated, waiting


@define
class _Course:
    """How far a pod has come. Times are the event loop's."""

    back_off: BackOff
    started: float
    """When the container last started."""
    began: str
    """The same moment as a timestamp of the API."""
    restarts: int
    last: Mapping[str, Any]
    """The state in which the container last ended."""
    plan: tuple[str, float] = ("", math.inf)
    """Its fate, and how many seconds it runs before a crash."""
    since: float = 0
    """When that plan took effect."""
    restart_at: float | None = None
    """Set from a crash until the restart."""

    def step(self, script: Mapping[str, str], policy: str, at: float) -> tuple[Container, float]:
        """What its containers do now, and in how many seconds something else, if nobody changes the script."""
        fate, lifetime_s = plan = script.get("fate", ""), _lifetime_s(script, policy)
        if plan != self.plan:
            self.plan, self.since = plan, at
            if self.restart_at is not None:  # a test that ends a crash loop need not wait for the back-off
                self.restart_at = at
        if fate == "image-pull":
            return self._without_image(at)
        # Each time follows from the planned one before it, so that a busy machine does not let pods drift apart.
        if self.restart_at is not None:
            if at < self.restart_at:
                return self._container(self.back_off.state()), self.restart_at - at
            self.started, self.began, self.restart_at = self.restart_at, now(), None
            self.restarts += 1
        crash_at = max(self.started, self.since) + lifetime_s
        if at >= crash_at:
            crashed = self._container(terminated(1, self.began, now()))
            self.last = crashed.state
            self.restart_at = crash_at + self.back_off.next_s(crash_at - self.started)
            return crashed, 0
        container, left_s = self._alive(script, policy, at - self.started)
        return container, min(left_s, crash_at - at)

    def _container(self, state: Mapping[str, Any], *, ready: bool = False) -> Container:
        return Container(state, ready=ready, restarts=self.restarts, last=self.last)

    def _without_image(self, at: float) -> tuple[Container, float]:
        if at - self.since < 1:
            return Container(waiting("ErrImagePull", "the image was not found")), 1
        return Container(waiting("ImagePullBackOff", "Back-off pulling image")), math.inf

    def _alive(self, script: Mapping[str, str], policy: str, ran_s: float) -> tuple[Container, float]:
        if script.get("fate") == "never-ready":
            return self._container(running(self.began)), math.inf
        if policy == "Always":
            left_s = duration_s(script.get("ready-after", "0")) - ran_s
            return self._container(running(self.began), ready=left_s <= 0), left_s if left_s > 0 else math.inf
        failed = script.get("result") == "failure"
        if failed and policy == "OnFailure":  # it ends in a crash
            return self._container(running(self.began), ready=True), math.inf
        if (left_s := duration_s(script.get("after", "0")) - ran_s) > 0:
            return self._container(running(self.began), ready=True), left_s
        return self._container(terminated(int(failed), self.began, now())), math.inf


def _lifetime_s(script: Mapping[str, str], policy: str) -> float:
    """Return how many seconds the container runs before each crash, or infinity if it does not crash."""
    if script.get("fate") == "crash-loop":
        return 0
    if script.get("result") == "failure" and policy == "OnFailure":
        return duration_s(script.get("after", "0"))
    return duration_s(script["crash-after"]) if "crash-after" in script else math.inf


async def play(pod: Pod) -> None:
    """Reports what the pod's script says, until it is deleted."""
    clock = asyncio.get_running_loop().time
    began = pod.seen.get("status", {}).get("startTime") or now()  # an earlier node may have begun it
    last = terminated(1, began, began) if pod.restarts else {}
    course = _Course(BackOff(pod), clock() - age_s(began), began, pod.restarts, last)
    at = clock()
    while not pod.deleted.is_set():
        container, wake_s = course.step(pod.script, pod.policy, at)
        await pod.report(container)
        due = at + wake_s + 0.001
        await (pod.deleted.wait() if pod.over else pod.changed(due - clock() if due < math.inf else None))
        at = min(clock(), due)  # a node that has fallen behind still reports every state
    if pod.seen["metadata"].get("finalizers"):  # somebody, such as the Job controller, waits to hear how it ended
        is_backing_off = course.restart_at is not None
        await pod.report(Container(course.last if is_backing_off else terminated(143, began, now())), over=True)
    await pod.remove()
