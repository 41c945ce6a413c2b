"""The node's cgroups: one parent in each v1 hierarchy, below the caller's own, so that the caller's limits apply."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from tests.support.waiting import until_blocking

MEMBERSHIP: Final = Path("/proc/self/cgroup")
MOUNTS: Final = Path("/sys/fs/cgroup")
CPU_SHARES: Final = 4096
"""The weight of four processes. By default the whole cluster weighs as much as one, and starves on a busy machine."""


def is_v1() -> bool:
    """Return True if the machine uses cgroup v1. A v2 hierarchy beside it, without the controllers, does not matter."""
    return MEMBERSHIP.exists() and "memory" in _own()


def parents(name: str) -> list[Path]:
    """Return the path that the parent cgroup of this name has in each hierarchy."""
    return [cgroup / name for cgroup in _own().values()]


def create(cgroups: Sequence[Path]) -> None:
    """Create the parent cgroups."""
    for cgroup in cgroups:
        cgroup.mkdir()
        for setting in ("cpuset.cpus", "cpuset.mems"):  # a new cpuset is empty, and accepts no process
            if (cgroup / setting).exists():
                (cgroup / setting).write_text((cgroup.parent / setting).read_text())
        if (cgroup / "cpu.shares").exists():
            (cgroup / "cpu.shares").write_text(str(CPU_SHARES))


def remove(cgroups: Sequence[Path]) -> None:
    """Remove the parent cgroups with all their children, as soon as the killed processes have left them."""

    def removed() -> bool:
        for parent in cgroups:
            # runc freezes a container while it signals it. A process that was left frozen ignores SIGKILL.
            for state in parent.rglob("freezer.state"):
                with suppress(OSError):
                    state.write_text("THAWED")
            for members in sorted(parent.rglob("cgroup.procs"), key=lambda path: -len(path.parts)):
                with suppress(OSError):
                    members.parent.rmdir()
        return not any(parent.exists() for parent in cgroups)

    until_blocking(removed, lambda: f"the removal of {[str(parent) for parent in cgroups if parent.exists()]}")


def _own() -> dict[str, Path]:
    """Return this process's cgroup in each v1 hierarchy, by the hierarchy's controllers."""
    entries = (line.split(":", 2) for line in MEMBERSHIP.read_text().splitlines())
    return {name: MOUNTS / name.removeprefix("name=") / path.lstrip("/") for _, name, path in entries if name}
