"""When the preview route must be closed."""

from __future__ import annotations

from bluegreen.core.record import Record, is_given_up
from bluegreen.core.spec import Rollout


def must_be_closed(rollout: Rollout, record: Record) -> bool:
    """Return True if `closePreview` applies because no release is in progress.

    A release lasts until it is Healthy or aborted. It includes the post-promotion gates, which may use the preview,
    and the time for which it is stalled or frozen.
    """
    is_over = record.current == record.stable or is_given_up(record)
    return is_over and rollout.policy.close_preview and bool(rollout.strategy.preview_service)
