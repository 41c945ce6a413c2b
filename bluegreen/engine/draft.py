"""A decision made from cached data, which an engine can save without first waiting for an uncached read."""

from __future__ import annotations

from datetime import datetime

from attrs import frozen

from bluegreen.core.actions import Ensure
from bluegreen.core.decide import Decision, decide
from bluegreen.engine.observation import Observation


@frozen
class Draft:
    """A decision that `decide` made from a cached observation at time `now`.

    The cache must be at least as new as the observation that the stored record was decided on. Otherwise a pending
    write could be mistaken for a finished one. Given that, the draft may be saved, and its scale-ups may run. Any other
    action runs only if an uncached observation gives exactly the same decision.
    """

    look: Observation
    decision: Decision
    now: datetime

    @property
    def needs_live_look(self) -> bool:
        """Whether the decision has actions other than scale-ups, and so must be confirmed by an uncached read."""
        return not all(isinstance(action, Ensure) for action in self.decision.actions)

    def is_confirmed_by(self, live: Observation) -> bool:
        """Return True if an uncached observation with the same record gives the same decision."""
        return decide(live.rollout, live.stored.record, live.snapshot, self.now) == self.decision
