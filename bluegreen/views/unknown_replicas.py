"""Describes live traffic that goes to replicas which the stored state does not know, as after a restore.

The engine counts only the replicas that it knows, so the messages in its record describe this state as an outage.
"""

from __future__ import annotations

import re

from bluegreen.core.outages import UNKNOWN_REPLICAS_NOTE
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RevisionId
from bluegreen.core.stored_text import NOTHING_AVAILABLE

_RETRY = "Use retry to start a new attempt, or apply a different pod template"
_PROMOTE_FULL = r"[Uu]se promote --full to send traffic to revision \w+"
_CORRECTIONS = (
    (rf", so live traffic reaches no replica\. Restore the stable revision, [^;]*{_PROMOTE_FULL}", f". {_RETRY}"),
    (
        r"neither (revision \w+) nor the revision that is active on [^;]* has available replicas"
        rf"(\. {_PROMOTE_FULL}|; holding still: [^;]*)",
        rf"\1 {NOTHING_AVAILABLE}, so traffic is not rolled back to it. {_RETRY}",
    ),
    (rf"[;.] {_PROMOTE_FULL}", ""),
    (
        r"rolling traffic back to (revision \w+) before starting (revision \w+)",
        r"waiting for the stable \1 to take the traffic back; \2 starts after that, or once \1 has stayed unavailable",
    ),
)
"""Patterns for the parts of a message that assume an outage, each with its replacement."""


def unknown_live_revision(snapshot: Snapshot) -> RevisionId | None:
    """Return the revision whose unknown replicas are seen to serve the live traffic of every router, or None."""
    states = [layer.seen.value for layer in snapshot.layers if isinstance(layer.seen, Observed)]
    targets = {state.active for state in states}
    target = targets.pop() if len(targets) == 1 else None
    is_served = any(UNKNOWN_REPLICAS_NOTE in state.note for state in states)
    return target if is_served and isinstance(target, str) else None


def unknown_replicas_text(revision: RevisionId) -> str:
    """Say that unknown replicas of the revision have the live traffic."""
    return f"revision {revision} serves live traffic unsupervised, because the stored state does not know its replicas"


def without_false_outage(message: str, snapshot: Snapshot) -> str:
    """Correct a message from the record if unknown replicas serve the live traffic. Otherwise return it unchanged."""
    revision = unknown_live_revision(snapshot)
    if revision is None:
        return message
    for pattern, replacement in _CORRECTIONS:
        message = re.sub(pattern, replacement, message)
    message = re.sub(rf"(^|; )revision {re.escape(revision)} \(active on [^)]*\) {NOTHING_AVAILABLE}", "", message)
    return "; ".join(filter(None, (message.removeprefix("; "), unknown_replicas_text(revision))))
