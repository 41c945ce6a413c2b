"""The kubelet's delay before it restarts a container. It has no jitter, so pods that crash together return together."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from attrs import define

from tests.cluster.node.pod import Pod, duration_s
from tests.cluster.node.status import waiting

MAX_S: Final = 300.0
RESET_S: Final = 600.0
"""A container that has run for longer than this is restarted at once again."""


@define
class BackOff:
    """The delays of one pod: 0, 10, 20, 40 s and so on."""

    pod: Pod
    _delay_s: float | None = None

    def next_s(self, ran_s: float) -> float:
        """Count the exit of a container that ran for `ran_s` seconds, and return the seconds until its restart."""
        if self._delay_s is None or ran_s > RESET_S:
            self._delay_s = 0.0
        else:
            self._delay_s = min(2 * self._delay_s or duration_s(self.pod.script.get("back-off", "10s")), MAX_S)
        return self._delay_s

    def state(self) -> Mapping[str, Any]:
        """Return the container's state during the current delay."""
        minutes, seconds = divmod(self._delay_s or 0, 60)
        delay = f"{minutes:g}m{seconds:g}s".removeprefix("0m")
        container = self.pod.seen["spec"]["containers"][0]["name"]
        pod = "{name}_{namespace}({uid})".format(**self.pod.seen["metadata"])
        return waiting("CrashLoopBackOff", f"back-off {delay} restarting failed container={container} pod={pod}")
