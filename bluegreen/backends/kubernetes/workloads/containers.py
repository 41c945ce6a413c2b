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
_PULL_FAILED: Final = {"ErrImagePull", "ImagePullBackOff", "RegistryUnavailable", "SignatureValidationFailed"}
UNPULLED: Final = frozenset({*_PULL_FAILED, "InvalidImageName", "ErrImageNeverPull", "ImageInspectError"})
UNCREATED: Final = frozenset({"CreateContainerConfigError", "CreateContainerError"})
CREATING: Final = frozenset({"ContainerCreating", "PodInitializing"})
NOT_STARTED: Final = frozenset({"StartError", "ContainerCannotRun"})
"""The reasons for which the runtime writes the termination message. Any other message is the program's output.

That output is never quoted. Masking it would need the pod's Secrets, which the account often may not read.
"""
_REASON_LENGTH: Final = 300
_STOPPED_CODES: Final = {0, 137, 143}
"""The usual exit codes of a container that the kubelet stops: after a clean shutdown, SIGKILL and SIGTERM."""
_LOST: Final = {"Unknown", "ContainerStatusUnknown"}
"""The reasons for a container that the runtime has lost, as in a reboot of its node."""
_RUNTIME_PREFIX: Final = re.compile(r"^.*container process(?: caused)?: ")
_LONG_COMMAND: Final = re.compile(r'(?:exec:|executable(?: file)?) (\\?["`])[^=\s\\"`]*+(?!\1(?::| not found| in ))')
"""Matches the first word of a quoted command up to any `=`, if more follows, in a message of the container runtime."""
_EXEC_ERROR: Final = re.compile(r"(?:executable file )?not found in \$PATH|no such file or directory|permission denied")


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
        return self._last_end

    @property
    def _last_end(self) -> Mapping[str, Any]:
        return (self.status.get("state") or {}).get("terminated") or self.previous_end

    @property
    def previous_end(self) -> Mapping[str, Any]:
        """The state in which the run before the current one terminated. It is empty if there is none."""
        return (self.status.get("lastState") or {}).get("terminated") or {}

    @property
    def problem(self) -> str:
        """Why the container fails, or "". The text stays the same through all states of a crash loop."""
        reason = self.waiting.get("reason", "")
        if reason in UNPULLED:
            # The kubelet alternates between pulling and backing off. Report both alike, so that the reason is stable.
            cause = "ErrImagePull" if reason in _PULL_FAILED else reason
            return f"image {self.spec.get('image', '')} cannot be pulled ({cause}) for {self.label}"
        has_completed_setup = self.is_setup and not self.ended.get("exitCode")
        if self.ended and not has_completed_setup and reason not in UNCREATED:
            return self._crash()
        if reason and reason not in CREATING:
            return f"{self.label} cannot run: {shorten(state_message(self.waiting)) or 'no details'} ({reason})"
        if self.is_running and not self.is_setup and not self.status.get("ready"):
            return f"{self.label} is running but not ready"
        return ""

    @property
    def has_crashed(self) -> bool:
        """True if the container is not ready, and its last run ended by itself. Only a setup container may complete."""
        end = self._last_end
        has_completed_setup = self.is_setup and not end.get("exitCode")
        if not end or self.status.get("ready") or has_completed_setup:
            return False
        # The kubelet keeps the state of an earlier run if the runtime loses the container, and creates it again.
        is_lost = end.get("reason") in _LOST or self.waiting.get("reason") in CREATING
        return not is_lost and not self._failed_probes()

    @property
    def has_only_completed(self) -> bool:
        """True for a setup container whose known runs have all succeeded, so that its restarts are no crashes."""
        return self.is_setup and not (self._last_end.get("exitCode") or self.previous_end.get("exitCode"))

    @property
    def ended_at(self) -> str:
        """The timestamp at which the container last terminated. It is empty if that is unknown."""
        return self._last_end.get("finishedAt") or ""

    def exits(self, unready_since: str) -> int:
        """Return how often the container has exited, or 0 if its pod has been ready since the last time.

        `unready_since` is the timestamp at which the pod's containers stopped being ready. The kubelet sets it before
        it restarts a container, so a run that began earlier has been ready.
        """
        state = self.status.get("state") or {}
        # The restart count grows when the next container is created. Until that runs, it waits without a reason.
        if self.has_crashed and ("terminated" in state or self.waiting.get("reason")):
            return self.restarts + 1
        started = (state.get("running") or state.get("terminated") or {}).get("startedAt")
        return 0 if started and started < unready_since else self.restarts

    def _failed_probes(self) -> list[str]:
        """Return the probes for which the kubelet has probably stopped the container's last run.

        Only an Event says that a probe was the cause, and reading Events is an optional permission.
        """
        end = self._last_end
        was_stopped = end.get("exitCode", 0) in _STOPPED_CODES and end.get("reason") in ("Completed", "Error")
        return [probe for probe in ("startupProbe", "livenessProbe") if was_stopped and self._could_fail(probe)]

    def _crash(self) -> str:
        code = self.ended.get("exitCode", 0)
        reason = self.ended.get("reason")
        message = state_message(self.ended)
        if message and reason not in NOT_STARTED:
            message = "kubectl describe pod shows its termination message"
        details = shorten(", ".join(filter(None, (f"exit code {code}", reason, message))))
        if probes := " or ".join(self._failed_probes()):
            return f"{self.label} was stopped, probably because its {probes} failed ({details})"
        return f"{self.label} {'is crashing' if code else 'keeps exiting'} ({details})"

    def _could_fail(self, name: str) -> bool:
        """Return True if the container has this probe, unless its last run was too short for the probe to fail."""
        probe = self.spec.get(name)
        started, finished = self._last_end.get("startedAt"), self._last_end.get("finishedAt")
        if probe is None or not started or not finished:
            return probe is not None
        retries_s = (probe.get("failureThreshold", 3) - 1) * probe.get("periodSeconds", 10)
        run_s = (datetime.fromisoformat(finished) - datetime.fromisoformat(started)).total_seconds()
        return bool(run_s >= probe.get("initialDelaySeconds", 0) + retries_s)


def containers_of(pod: Object) -> Iterator[PodContainer]:
    """Yield the containers for which the pod has a status, starting with the init containers."""
    for group, statuses in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        specs = {spec["name"]: spec for spec in pod["spec"].get(group) or ()}
        for status in pod.get("status", {}).get(statuses) or ():
            yield PodContainer(specs.get(status["name"], {}), status, is_init=group == "initContainers")


def awaited_container(pod: Object) -> PodContainer | None:
    """Return the running init container or sidecar for which the pod's other containers wait, or None."""
    is_pending = pod.get("status", {}).get("phase") == "Pending"
    for container in containers_of(pod):
        is_starting = is_pending and container.is_sidecar and container.status.get("started") is False
        if container.is_running and (container.is_setup or is_starting):
            return container
    return None


def state_message(state: Mapping[str, Any]) -> str:
    """Return the message of a container's state, without the runtime's long prefix or the arguments of a command."""
    message = state.get("message") or ""
    if command := _LONG_COMMAND.search(message):  # The kubelet has expanded each $(VAR), which may be a secret.
        message = ": ".join((f"{message[: command.end()]} …{command[1]}", *_EXEC_ERROR.findall(message)[-1:]))
    return _RUNTIME_PREFIX.sub("", message).removesuffix(": unknown")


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
