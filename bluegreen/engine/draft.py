"""A decision made from cached data, which an engine can save without first waiting for an uncached read."""

from __future__ import annotations

from datetime import datetime

from attrs import frozen

from bluegreen.core.actions import Ensure
from bluegreen.core.decide import Decision, decide
from bluegreen.engine.observation import Observation


@frozen
class Draft:
    """A decision that was made at time `now` from cached data, to avoid waiting for an uncached read.

    The engine may save the decision's record and run its scale-ups at once. Any other action runs only if an uncached
    read leads to exactly the same decision.

    Create a draft only if the cache is at least as recent as the data behind the stored record. With an older cache, a
    traffic switch or scale-down that is still in progress could be mistaken for a finished one.
    """

    look: Observation
    decision: Decision
    now: datetime

    @property
    def needs_live_look(self) -> bool:
        """Whether the decision has actions other than scale-ups, and so must be confirmed by an uncached read."""
        return not all(isinstance(action, Ensure) for action in self.decision.actions)

    def is_confirmed_by(self, live: Observation) -> bool:
        """Return True if the uncached observation `live` leads to the same decision as the cached data did."""
        return decide(live.rollout, live.stored.record, live.snapshot, self.now) == self.decision
