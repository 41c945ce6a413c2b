"""The simulated objects of the in-memory backend: replicas, revisions and routers."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping

import attrs
from attrs import define, field

from bluegreen.core.snapshot import EVERYTHING, NOTHING, RevisionState, Shown, Target
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.core.units import backoff_s

NEVER = float("inf")
"""An infinite duration, for a simulated event that never happens."""
NO_CAPACITY = "exceeded quota: no capacity for more replicas"
"""The reason that a revision reports while some of its replicas are rejected."""
NOT_ROUTED = "the readiness gate is closed until a route selects the replica"
"""The reason that a revision reports while some of its replicas wait for a route."""
BACKOFF_S = (10.0, 300.0)
"""The kubelet's first and longest wait before it restarts a container, in seconds. The first restart does not wait."""
BACKOFF_RESET_S = 600.0
"""Seconds for which a container must run before the kubelet forgets its earlier crashes."""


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

    Both are event loop times, in seconds. `ready_at` is `NEVER` for a replica that never becomes ready. A
    `gated` replica also waits until a route selects it, like a pod with a load balancer's readiness gate.

    If `restart` is set, the replica is restarted after each crash, with the kubelet's back-off. It holds the seconds
    that each run takes to become ready, and the seconds for which it then stays ready.
    """

    ready_at: float
    address: str
    dies_at: float = NEVER
    gated: bool = False
    restart: tuple[float, float] | None = None
    crashes: int = 0
    restarts: int = 0
    """The number of all restarts. In contrast, `crashes` is reset with the back-off."""
    is_restarting: bool = False
    """True from a crash until the replica is ready again."""

    def advance(self, now: float) -> None:
        """Move `ready_at` and `dies_at` on to the first run that has not crashed by the time `now`."""
        while self.restart and self.dies_at <= now:
            starts_s, stays_s = self.restart
            if starts_s + stays_s > BACKOFF_RESET_S:
                self.crashes = 0
            ready_at = self.dies_at + backoff_s(self.crashes, *BACKOFF_S) + starts_s
            self.ready_at = max(self.ready_at, ready_at)  # a restart does not end an injected failure
            self.dies_at = ready_at + stays_s
            self.crashes += 1
            self.restarts += 1
            self.is_restarting = True
        if self.ready_at <= now:
            self.is_restarting = False

    def exits(self, now: float) -> int:
        """Return how often the replica has died by the time `now`, or 0 if it has been ready since."""
        self.advance(now)
        if self.dies_at <= now:
            return self.restarts + 1
        return self.restarts if self.is_restarting else 0

    def ready(self, now: float, for_s: float = 0.0) -> bool:
        """Return True if, at time `now`, the replica has been ready for `for_s` seconds."""
        self.advance(now)
        return not self.gated and self.ready_at <= now - for_s and now < self.dies_at


@define
class MemoryRevision:
    """A simulated revision: its replicas, and how new replicas behave.

    A new replica becomes ready after `ready_after_s` seconds (`NEVER` simulates a broken image), and dies
    `dies_after_s` seconds later. If no replica becomes ready within `gives_up_after_s` seconds of the scale-up, the
    revision reports that it cannot start.

    `replicas` is shorter than `wanted` while capacity is exhausted.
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
    marked_stable: bool = False

    def state(self, now: float, min_ready_seconds: float) -> RevisionState:
        """Return the revision's state as the engine observes it at time `now`."""
        available = [replica for replica in self.replicas if replica.ready(now, min_ready_seconds)]
        rejected = max(self.wanted - len(self.replicas), 0)
        awaiting = sum(replica.gated and replica.ready_at <= now < replica.dies_at for replica in self.replicas)
        exits = [count for replica in self.replicas if (count := replica.exits(now))]
        return RevisionState(
            id=self.id,
            ordinal=self.ordinal,
            replicas=self.wanted,
            available=len(available),
            version=self.version,
            ready=sum(replica.ready(now) for replica in self.replicas),
            addresses=tuple(sorted(replica.address for replica in available)),
            template=self.template,
            reasons=tuple(reason for reason, count in ((NO_CAPACITY, rejected), (NOT_ROUTED, awaiting)) if count),
            cannot_start=self.cannot_start(now),
            rejected=rejected,
            awaiting_traffic=awaiting,
            marked_stable=self.marked_stable,
            exited=len(exits),
            exits=sum(exits),
        )

    def cannot_start(self, now: float) -> str:
        """Return why the revision cannot start, or "" if it may still become ready."""
        timed_out = self.wanted and now >= self.asked_at + self.gives_up_after_s
        ready = any(replica.ready_at <= now or replica.crashes for replica in self.replicas)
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

    def selects(self, revision: RevisionId) -> bool:
        """Return True if the active or the preview route selects the revision's replicas."""
        return any(shown in (revision, EVERYTHING) for shown in (self.active, self.preview))

    def in_flight(self, now: float) -> frozenset[RevisionId]:
        """Return the revisions, other than the active one, that still have client connections."""
        return frozenset(
            revision for revision, until in self.connected.items() if now < until and revision != self.active
        )
