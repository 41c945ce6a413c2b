"""The kubelet's delay before it restarts a container.

A kubelet restarts it at the pod's next sync, up to 15 s after the delay. Here the delay is exact, so that tests repeat.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from attrs import define

from tests.cluster.node.pod import Pod, duration_s
from tests.cluster.node.status import waiting

MAX_S: Final = 300.0
RESET_S: Final = 600.0
"""The kubelet forgets the delay this long after the container's last start, even while the container waits."""


@define
class BackOff:
    """The delays of one pod: 0, 10, 20, 40 s and so on."""

    pod: Pod
    _delay_s: float = 0
    _next_delay_s: float = 0

    def next_s(self, ran_s: float) -> float:
        """Count the exit of a container that ran for `ran_s` seconds, and return the seconds until its restart."""
        self._delay_s = self._next_delay_s
        self._next_delay_s = min(2 * self._delay_s or self._first_s(), MAX_S)
        if ran_s + self._delay_s > RESET_S:
            self._next_delay_s = self._first_s()
            return max(RESET_S - ran_s, 0)
        return self._delay_s

    def _first_s(self) -> float:
        return duration_s(self.pod.script.get("back-off", "10s"))

    def state(self) -> Mapping[str, Any]:
        """Return the container's state during the current delay."""
        minutes, seconds = divmod(self._delay_s, 60)
        delay = f"{minutes:g}m{seconds:g}s".removeprefix("0m")
        container = self.pod.seen["spec"]["containers"][0]["name"]
        pod = "{name}_{namespace}({uid})".format(**self.pod.seen["metadata"])
        return waiting("CrashLoopBackOff", f"back-off {delay} restarting failed container={container} pod={pod}")
