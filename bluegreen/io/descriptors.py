"""Keeps a process that supervises many rollouts below its limit of open files."""

from __future__ import annotations

import os
import resource
from collections.abc import Callable
from typing import Final

PER_ROLLOUT: Final = 16
"""The file descriptors that a rollout with a few replicas needs. Each further replica needs one more."""
RESERVE: Final = 256
"""The file descriptors that are kept available for a release: new replicas, probes, hooks and measurements."""


class DescriptorLimit:
    """Raises the process's soft limit of open files, and calls `warn` once if the hard limit is too low.

    The limit is raised only when necessary, because child processes inherit it.
    """

    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._warned = False

    def make_room(self, rollouts: int) -> None:
        """Make sure that the process can open the files for this many more rollouts."""
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        try:
            opened = len(os.listdir("/proc/self/fd"))
        except OSError:  # no descriptor is left for the listing
            opened = soft
        needed = opened + rollouts * PER_ROLLOUT + RESERVE
        if needed > soft:
            resource.setrlimit(resource.RLIMIT_NOFILE, (min(2 * needed, hard), hard))
        if needed > hard and not self._warned:
            self._warned = True
            self._warn(
                f"warning: the rollouts may need {needed} open files, but this process is limited to {hard}, so "
                "releases and restarts can fail. Raise the hard limit with ulimit -Hn, or LimitNOFILE under systemd"
            )
