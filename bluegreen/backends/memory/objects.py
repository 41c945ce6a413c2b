"""The simulated objects of the in-memory backend: replicas, revisions and routers."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping

import attrs
from attrs import define, field

from bluegreen.core.snapshot import NOTHING, Shown, Target
from bluegreen.core.spec import JSON, RevisionId

NEVER = float("inf")
"""An infinite duration, for a simulated event that never happens."""


def revision_of(template: Mapping[str, JSON]) -> RevisionId:
    """Return the revision ID of a pod template. Equal templates have the same ID."""
    canonical = json.dumps(template, sort_keys=True, separators=(",", ":"))
    return RevisionId(hashlib.sha256(canonical.encode()).hexdigest()[:10])


def setting_for(template: Mapping[str, JSON], settings: Mapping[str, float], default: float) -> float:
    """Look up a simulation setting for a pod template, such as its startup time. Return `default` if there is none.

    `settings` is keyed by image name or revision ID. The template's images are tried first.
    """
    images = [str(container.get("image", "")) for container in template.get("spec", {}).get("containers", ())]
    names = [*images, revision_of(template)] if settings else []
    return next((settings[name] for name in names if name in settings), default)


@define
class Replica:
    """A simulated replica, which is ready from `ready_at` until `dies_at`.

    Both are event loop times, in seconds. `ready_at` is `NEVER` for a replica that never becomes ready.
    """

    ready_at: float
    address: str
    dies_at: float = NEVER

    def ready(self, now: float) -> bool:
        """Return True if the replica is ready at time `now`."""
        return self.ready_at <= now < self.dies_at


@define
class MemoryRevision:
    """A simulated revision: its replicas, and how new replicas behave.

    A new replica becomes ready after `ready_after_s` seconds (`NEVER` simulates a broken image), and dies
    `dies_after_s` seconds later. If no replica becomes ready within `gives_up_after_s` seconds of the scale-up, the
    revision reports that it cannot start.
    """

    id: RevisionId
    ordinal: int
    template: Mapping[str, JSON] = field(repr=False)
    version: str
    ready_after_s: float
    dies_after_s: float = NEVER
    gives_up_after_s: float = NEVER
    asked_at: float = 0.0
    wanted: int = 0
    replicas: list[Replica] = attrs.field(factory=list[Replica])

    def cannot_start(self, now: float) -> str:
        """Return why the revision cannot start, or "" if it may still become ready."""
        timed_out = self.wanted and now >= self.asked_at + self.gives_up_after_s
        ready = any(replica.ready_at <= now for replica in self.replicas)
        return "every replica exited before it became ready" if timed_out and not ready else ""


@define
class MemoryLayer:
    """A simulated router. A change propagates to its data plane `converge_after_s` seconds after the write.

    After a switch, clients stay connected to the previous revision for `drains_after_s` seconds. `connected` maps each
    such revision to the time at which its connections close. `probed`, `preview_followed` and `settle_s` are fixed
    values that tell the engine how far it can trust that a change has propagated; `RouterState` documents each.
    """

    name: str
    version: str
    active: Shown = NOTHING
    preview: Shown = NOTHING
    converge_after_s: float = 0.0
    converged_at: float = 0.0
    probed: bool = True
    preview_followed: bool | None = None
    settle_s: float | None = None
    needs_preparing: bool = True
    prepared: frozenset[Target] = frozenset()
    drains_after_s: float = 0.0
    connected: dict[RevisionId, float] = attrs.field(factory=dict[RevisionId, float])

    def in_flight(self, now: float) -> frozenset[RevisionId]:
        """Return the revisions, other than the active one, that still have client connections."""
        return frozenset(
            revision for revision, until in self.connected.items() if now < until and revision != self.active
        )
