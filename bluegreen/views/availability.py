"""Says whether a rollout serves its live traffic. The phase does not: it describes the latest release."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from bluegreen.core.outages import UNKNOWN_REPLICAS_NOTE
from bluegreen.core.units import plural
from bluegreen.views.text import one_line

if TYPE_CHECKING:
    from bluegreen.views.rollout import RevisionView, RolloutView

NO_TARGET = "nothing"
"""The value of `LayerView.active` if a router sends traffic to no revision. It is part of the JSON output."""
_PROXY_STOPPED = re.compile(r"the proxy in .* is not running")
"""Matches the error of the local backend's router. Any other error leaves it unknown whether the router serves."""


def live_revision(view: RolloutView) -> RevisionView | None:
    """Return the revision with live traffic, or the least available one while the routers disagree.

    If no router names a revision, return the stable revision, which should have the traffic, unless unknown
    replicas have it.
    """
    live = [revision for revision in view.revisions if revision.live_on]
    stable = [revision for revision in view.revisions if revision.id == view.stable and not has_unknown_replicas(view)]
    return min(live or stable, key=lambda revision: revision.available, default=None)


def has_unknown_replicas(view: RolloutView) -> bool:
    """Return True if live traffic reaches replicas that the stored state does not know, and so does not count."""
    return any(UNKNOWN_REPLICAS_NOTE in layer.note for layer in view.layers)


def outage(view: RolloutView) -> str:
    """Return why live traffic is known to reach no replica, or "" if it does, or if that is unknown.

    A rollout that is scaled to zero, or whose first revision has no traffic yet, has no outage.
    """
    live = live_revision(view)
    if not view.wanted or (live is None and view.stable is None):
        return ""
    causes = ["its proxy is not running" for layer in view.layers if _PROXY_STOPPED.search(layer.error)]
    if view.stable is not None:
        causes += [f"router {layer.name} routes to no revision" for layer in view.layers if layer.active == NO_TARGET]
    if has_unknown_replicas(view):
        return "; ".join(causes)
    if live is None:
        if not view.workloads_error and any(layer.active == view.stable for layer in view.layers):
            causes.append(f"live revision {view.stable} was deleted")
    elif not (live.ready or live.available) and (live.live_on or causes or _nothing_runs(view)):
        replicas = plural(view.wanted, "replica")
        causes.append(f"live revision {live.ordinal} ({images_text(live)}) has 0 of {replicas} available")
    return "; ".join(causes)


def outage_notice(view: RolloutView) -> str:
    """Return `Down: CAUSE`, with a remark if no supervisor can end the outage. Return "" if there is no outage."""
    cause = outage(view)
    return cause and f"Down: {cause}{'' if view.driver else '; no supervisor is running'}"


def available_text(revision: RevisionView) -> str:
    """Return `1 of 2 available`, or `3 available (2 desired)` while a restart or a scale-down leaves extra replicas."""
    if revision.available > revision.replicas:
        return f"{revision.available} available ({revision.replicas} desired)"
    return f"{revision.available} of {revision.replicas} available"


def images_text(revision: RevisionView) -> str:
    """Return a revision's images for text output."""
    return one_line(" ".join(revision.images))


def _nothing_runs(view: RolloutView) -> bool:
    """Return True if no revision could answer, wherever the routers that cannot be observed send the traffic."""
    is_unknown = any(layer.error for layer in view.layers)
    return is_unknown and not any(revision.ready or revision.available for revision in view.revisions)
