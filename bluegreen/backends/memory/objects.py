"""What a world in memory is made of: replicas, revisions and layers."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping

import attrs
from attrs import define

from bluegreen.core.snapshot import NOTHING, Shown, Target
from bluegreen.core.spec import JSON, RevisionId

NEVER = float("inf")


def revision_of(template: Mapping[str, JSON]) -> RevisionId:
    """The name of the revision that a template makes: the same for the same template."""
    canonical = json.dumps(template, sort_keys=True, separators=(",", ":"))
    return RevisionId(hashlib.sha256(canonical.encode()).hexdigest()[:10])


def said_of(template: Mapping[str, JSON], known: Mapping[str, float], otherwise: float) -> float:
    """What is known of one of the template's images, or of the revision that it makes."""
    images = [str(one.get("image", "")) for one in template.get("spec", {}).get("containers", ())]
    names = [*images, revision_of(template)] if known else []
    return next((known[name] for name in names if name in known), otherwise)


@define
class Replica:
    """One replica: when it is ready (in the loop's seconds, `NEVER` for one that will not be), where it listens, and
    when it stops being ready for good."""

    ready_at: float
    address: str
    dies_at: float = NEVER

    def ready(self, now: float) -> bool:
        """It is ready now."""
        return self.ready_at <= now < self.dies_at


@define
class MemoryRevision:
    """A revision's replicas, and how new ones behave: ready after `ready_after_s`, `NEVER` for a bad build, and dead
    `dies_after_s` later. Where none was ever ready `gives_up_after_s` after they were asked for, it cannot start."""

    id: RevisionId
    ordinal: int
    template: Mapping[str, JSON]
    version: str
    ready_after_s: float
    dies_after_s: float = NEVER
    gives_up_after_s: float = NEVER
    asked_at: float = 0.0
    wanted: int = 0
    replicas: list[Replica] = attrs.field(factory=list[Replica])

    def cannot_start(self, now: float) -> str:
        """Why more tries are pointless, once they are."""
        hopeless = self.wanted and now >= self.asked_at + self.gives_up_after_s
        ready = any(one.ready_at <= now for one in self.replicas)
        return "each replica ended before it was ready" if hopeless and not ready else ""


@define
class MemoryLayer:
    """A traffic layer. Its data plane follows a write after `converge_after_s`; `probed`,
    `preview_followed` and `settle_s` as in `RouterState`.

    Whoever is connected to a revision when the layer moves stays so for `drains_after_s`; `connected` has until when.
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
        """The revisions beside the active one that somebody is still connected to."""
        return frozenset(one for one, until in self.connected.items() if now < until and one != self.active)
