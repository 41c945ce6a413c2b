"""Reads and extends `Record.stable_order`, the revisions that were stable.

A revision is listed at most twice: where it first became stable, and where it last did.
"""

from __future__ import annotations

from bluegreen.core.spec import RevisionId

Order = tuple[RevisionId, ...]


def ending_with(order: Order, stable: RevisionId | None) -> Order:
    """Return the order once `stable` is the stable revision."""
    if stable is None or order[-1:] == (stable,):
        return order
    kept = (revision for index, revision in enumerate(order) if revision != stable or index == order.index(stable))
    return (*kept, stable)


def stable_before(order: Order) -> RevisionId | None:
    """Return the revision that was stable before the one that is stable now, or None if that is unknown."""
    return next((revision for revision in reversed(order) if revision != order[-1]), None)


def is_earlier(order: Order, revision: RevisionId | None) -> bool:
    """Return True if `revision` first became stable before the one that is stable now did."""
    return revision in order and order.index(revision) < order.index(order[-1])
