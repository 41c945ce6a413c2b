"""Finds the containers of a pod that fail, and describes why, from the status that the kubelet reports."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object

RECOVERED_S: Final = 600
"""Seconds that a container must run until its last crash no longer counts. The kubelet then resets its back-off."""
UNPULLED: Final = frozenset(
    {"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError"}
)
_REASON_LENGTH: Final = 300
_STARTING: Final = {"ContainerCreating", "PodInitializing", ""}
_STOPPED_CODES: Final = {0, 137, 143}
"""The usual exit codes of a container that the kubelet stops: after a clean shutdown, SIGKILL and SIGTERM."""
_RUNTIME_PREFIX: Final = re.compile(r"^.*container process(?: caused)?: ")


@frozen
class PodContainer:
    """One container of a pod, with its entries in the pod's spec and status."""

    spec: Mapping[str, Any]
    status: Mapping[str, Any]
    is_init: bool

    @property
    def name(self) -> str:
        """The container's name."""
        return str(self.status["name"])

    @property
    def is_sidecar(self) -> bool:
        """True for an init container that keeps running beside the others."""
        return self.is_init and self.spec.get("restartPolicy") == "Always"

    @property
    def is_setup(self) -> bool:
        """True for an init container that must complete before the others start."""
        return self.is_init and not self.is_sidecar

    @property
    def label(self) -> str:
        """The container's kind and name, for messages."""
        return f"{'sidecar' if self.is_sidecar else 'init container' if self.is_init else 'container'} {self.name}"

    @property
    def restarts(self) -> int:
        """The restart count."""
        return int(self.status.get("restartCount", 0))

    @property
    def is_running(self) -> bool:
        """True while the container runs, whether it is ready or not."""
        return "running" in (self.status.get("state") or {})

    @property
    def waiting(self) -> Mapping[str, Any]:
        """The `reason` and `message` of a container that waits to start. It is empty in any other state."""
        return (self.status.get("state") or {}).get("waiting") or {}

    @property
    def ended(self) -> Mapping[str, Any]:
        """The state in which the container last terminated. It is empty if there is none, or it has since recovered."""
        state = self.status.get("state") or {}
        started = (state.get("running") or {}).get("startedAt")
        if started and age_s(started) >= RECOVERED_S:
            return {}
        return state.get("terminated") or (self.status.get("lastState") or {}).get("terminated") or {}

    @property
    def problem(self) -> str:
        """Why the container fails, or "". The text stays the same through all states of a crash loop."""
        reason = self.waiting.get("reason", "")
        if reason in UNPULLED:
            # The kubelet alternates between pulling and backing off. Report both alike, so that the reason is stable.
            cause = reason.replace("ImagePullBackOff", "ErrImagePull")
            return f"image {self.spec.get('image', '')} cannot be pulled ({cause}) for {self.label}"
        if self.ended.get("exitCode") or (self.ended and not self.is_setup):
            return self._crash()
        if reason not in _STARTING:
            return f"{self.label} cannot run: {shorten(self.waiting.get('message') or '') or 'no details'} ({reason})"
        if self.is_running and not self.is_setup and not self.status.get("ready"):
            return f"{self.label} is running but not ready"
        return ""

    def _crash(self) -> str:
        code = self.ended.get("exitCode", 0)
        reason = self.ended.get("reason")
        details = shorten(", ".join(filter(None, (f"exit code {code}", reason, end_message(self.ended)))))
        probes = " or ".join(probe for probe in ("startupProbe", "livenessProbe") if probe in self.spec)
        if probes and code in _STOPPED_CODES and reason in ("Completed", "Error"):
            # Only an Event says that a probe was the cause, and reading Events is an optional permission.
            return f"{self.label} was stopped, probably because its {probes} failed ({details})"
        return f"{self.label} {'is crashing' if code else 'keeps exiting'} ({details})"


def containers_of(pod: Object) -> Iterator[PodContainer]:
    """Yield the containers for which the pod has a status, starting with the init containers."""
    for group, statuses in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        specs = {spec["name"]: spec for spec in pod["spec"].get(group) or ()}
        for status in pod.get("status", {}).get(statuses) or ():
            yield PodContainer(specs.get(status["name"], {}), status, is_init=group == "initContainers")


def end_message(ended: Mapping[str, Any]) -> str:
    """Return a terminated container's message, without the long prefix that the runtime gives a start error."""
    return _RUNTIME_PREFIX.sub("", ended.get("message") or "").removesuffix(": unknown")


def with_restarts(text: str, restarts: int) -> str:
    """Return `text`, followed by the restart count unless that is 0."""
    return f"{text}, restart count {restarts}" if restarts else text


def age_s(timestamp: str) -> float:
    """Return the seconds since a timestamp of the Kubernetes API."""
    return (datetime.now(UTC) - datetime.fromisoformat(timestamp)).total_seconds()


def shorten(text: str) -> str:
    """Return the text on one line, cut to the length that a reason may have."""
    line = " ".join(text.split())
    return line if len(line) <= _REASON_LENGTH else line[: _REASON_LENGTH - 1] + "…"
